/*
 * restore_guards.c - is the restored cluster as protected as the lost one was? See plan.h.
 *
 * The checks do not change the plan, so the nodes have the same metadata whichever of them skip them.
 */
#include "broker/base/config/guards.h"
#include "broker/base/config/listener_keys.h"
#include "broker/core/cluster/listener_plan.h"
#include "broker/services/checkpoint/encryption.h"
#include "broker/services/restore/plan.h"

#define FLAG "--allow-weaker-security"
#define CLIENT_AUTH "ssl.client.auth"
#define PROTOCOL_MAP "listener.security.protocol.map"

static void report(struct restore *restore, struct str problem)
{
    if (restore->options.allow_weaker_security)
        restore_warn(restore, problem);
    else
        findings_refuse(restore->findings, "%s", problem.data);
}

static bool conclude(struct restore *restore)
{
    if (restore->findings->refusals.count == 0)
        return true;

    findings_refuse(
        restore->findings,
        "clients that were refused could get in. Correct %s and run the restore again, or add " FLAG,
        restore->file);
    return false;
}

static void ask_for_line(struct restore *restore, const struct listener *listener, const char *key,
                         const char *value)
{
    report(restore,
           arena_printf(&restore->arena, "listener %s would lose a dynamic config; put into the file: %s=%s",
                        listener->name, key, value));
}

/* `in_file` may be NULL. */
static bool is_weaker(const char *name, const char *dynamic, const char *in_file)
{
    if (strcmp(name, CLIENT_AUTH) == 0 && in_file && str_is_any_case(str_of(in_file), "required"))
        return false;
    if (strcmp(name, "sasl.enabled.mechanisms") == 0 && listener_is_listed(in_file, "GSSAPI") &&
        !listener_is_listed(dynamic, "GSSAPI"))
        return true;
    if (text_ends_with(name, ".rules") && in_file)
        return strcmp(dynamic, in_file) != 0;

    return guard_is_lost(name, dynamic, in_file);
}

/* A SASL_SSL listener does not inherit ssl.client.auth (KIP-684). */
static bool inherits(const struct listener *listener, const char *name)
{
    if (strncmp(name, "ssl.", 4) != 0)
        return listener->security >= SECURITY_SASL_PLAINTEXT;

    return listener->security == SECURITY_SSL ||
           (listener->security == SECURITY_SASL_SSL && strcmp(name, CLIENT_AUTH) != 0);
}

static void check_general(struct restore *restore, const struct map *dynamic, const struct listener *listener)
{
    for (const char *const *key = dynamic_marked_keys; *key; key++) {
        const char *value = listener_intended_value(dynamic, *key);
        if (!value || dynamic_defines_listeners(str_of(*key)) || !inherits(listener, *key))
            continue;

        char own[OPTION_NAME_MAX];
        listener_option_name(listener->name, *key, own);
        if (!config_given(restore->config, own) && is_weaker(*key, value, config_text(restore->config, *key)))
            ask_for_line(restore, listener, *key, value);
    }
}

/* A listener that was added at run time had configs of its own. Its truststore stays in force. */
static void check_prefixed(struct restore *restore, const struct map *dynamic,
                           const struct listener *listener)
{
    struct str stored;
    const char *value;

    for (size_t at = 0; map_next_key(dynamic, &at, &stored, &value);) {
        if (!listener_key_is_of(listener->name, stored) ||
            dynamic_config_of(stored).effect == DYNAMIC_APPLIED)
            continue;

        const char *key = arena_str(&restore->arena, stored).data;
        struct listener_key_meaning meaning;
        listener_key_interpret(restore->config, key, &meaning);
        if (!meaning.option || !meaning.option->per_listener)
            continue;

        const char *in_file = config_given(restore->config, key);
        if (!in_file && inherits(listener, meaning.option->name))
            in_file = config_listener_text(restore->config, listener->name, meaning.option->name);
        if (is_weaker(meaning.option->name, value, in_file))
            ask_for_line(restore, listener, key, value);
    }
}

static bool binds_all(const struct listener *listener)
{
    return !*listener->host || strcmp(listener->host, "0.0.0.0") == 0 || strcmp(listener->host, "::") == 0;
}

static void check_definition(struct restore *restore, const struct map *dynamic,
                             const struct listener *listener)
{
    const char *at = listener_intended_value(dynamic, "listeners");
    const char *protocols = listener_intended_value(dynamic, PROTOCOL_MAP);
    if (!at)
        return;

    for (struct listener former; listeners_next(restore->config, protocols, &at, &former);) {
        if (!str_is_any_case(str_of(former.name), listener->name))
            continue;

        if (protocols && former.security > SECURITY_PLAINTEXT && former.security != listener->security)
            ask_for_line(restore, listener, PROTOCOL_MAP, protocols);
        if (binds_all(listener) && !binds_all(&former))
            report(restore, arena_printf(&restore->arena,
                                         "listener %s would open on all interfaces instead of %s; give it a "
                                         "host in listeners in the file",
                                         listener->name, former.host));

        check_prefixed(restore, dynamic, listener);
        return;
    }

    report(restore,
           arena_printf(&restore->arena,
                        "listener %s would open, though the dynamic config listeners kept it closed; "
                        "remove it from listeners in the file",
                        listener->name));
}

/* A cluster with tiered topics alone only gets a warning, as earlier releases restore it. */
static void check_authorizer(struct restore *restore)
{
    static const char problem[] = "the cluster has ACLs, which this node would not enforce; set "
                                  "authorizer.class.name and super.users in the file";
    if (!restore->plan.metadata.image->acls.count || config_given(restore->config, "authorizer.class.name"))
        return;

    if (restore->plan.has_backups)
        report(restore, str_of(problem));
    else
        restore_warn(restore, str_of(problem));
}

bool restore_guards_check(struct restore *restore)
{
    const struct config_set *own = image_config_set(restore->plan.metadata.image, RESOURCE_BROKER,
                                                    arena_printf(&restore->arena, "%d", restore->node_id));
    if (restore->options.drill && !restore_addresses_check_drill(restore))
        return false;

    check_authorizer(restore);
    if (!own || !restore->roles.broker)
        return conclude(restore);

    const char *at = config_text(restore->config, "listeners");
    for (struct listener listener; listeners_next(restore->config, NULL, &at, &listener);) {
        if (listener.controller)
            continue;

        check_general(restore, &own->values, &listener);
        check_definition(restore, &own->values, &listener);
    }
    return conclude(restore) && restore_secrets_check(restore, &own->values);
}

bool restore_guards_check_dropped(struct restore *restore, const struct image *source)
{
    const struct config_set *set;

    for (size_t at = 0; map_next(&source->configs, &at, &set);) {
        int32_t id;
        if (set->type != RESOURCE_BROKER || !item_number(str_of(set->name), &id) ||
            !image_broker(source, id) || image_broker(restore->plan.metadata.image, id))
            continue;

        for (const char *const *key = dynamic_marked_keys; *key; key++) {
            const char *value = listener_intended_value(&set->values, *key);
            if (value && (strcmp(*key, "listeners") == 0 ||
                          is_weaker(*key, value, config_text(restore->config, *key))))
                report(restore,
                       arena_printf(
                           &restore->arena,
                           "broker %d is not restored, so its dynamic config protects neither listeners "
                           "nor the HTTP API; name it in --brokers, or give every broker's file the "
                           "protection of %s=%s",
                           id, *key, value));
        }
    }
    return conclude(restore);
}

/* Earlier releases restore a cluster with tiered topics alone and without a key, so that is only reported. */
bool restore_guards_check_damaged(struct restore *restore, const struct checkpoint_set *set)
{
    char time[TIME_TEXT];
    bool is_guarded = restore->plan.has_backups || set->is_encrypted || encryption_key_of(restore->config);

    for (size_t i = 0; is_guarded && i < set->damaged.count; i++)
        if (text_ends_with(set->damaged.items[i], ".metadata"))
            report(restore,
                   arena_printf(&restore->arena,
                                "checkpoint %s is damaged, and the metadata of %s may have users and "
                                "ACLs that were removed since",
                                set->damaged.items[i],
                                restore_time_print(set->metadata->stamp.written_ms, time)));
    if (restore->findings->refusals.count == 0)
        return true;

    findings_refuse(restore->findings, "put an intact copy of it back; or add " FLAG
                                       ", and check the users and ACLs before clients connect");
    return false;
}
