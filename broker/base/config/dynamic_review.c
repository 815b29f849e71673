/* dynamic_review.c - see dynamic_review.h. */
#include "broker/base/config/dynamic_review.h"

#include "broker/base/config/guards.h"
#include "broker/base/config/listener_keys.h"
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/sasl/oauth.h"

#include <stdio.h>

/* A broker as its file and its dynamic configs describe it. */
struct setup {
    const struct map *own;
    struct config config; /* The values that are in force, or will be when a listener opens. */
    struct listeners
        fixed; /* The listeners that read no dynamic config under their prefix but their stores. */
    bool has_admin_tls, has_registry_tls;
};

static const char *value_in(const struct map *set, struct str key)
{
    return set ? map_get_str(set, key) : NULL;
}

/* ---- what is in force ---- */

/* An invalid value is left out. The controller's check of values reports it. */
static void put(struct config *config, struct str key, const char *value)
{
    struct buf why = {0};

    if (value && config_set(config, key, str_of(value), &why))
        verify(why.size > 0);
    buf_free(&why);
}

static void read_registration(struct setup *setup, const struct meta_broker *broker)
{
    struct buf names = {0};

    for (int32_t i = 0; i < broker->endpoint_count && i < LISTENERS_MAX; i++) {
        struct listener *listener = &setup->fixed.list[setup->fixed.count++];
        text_join(listener->name, sizeof listener->name, broker->endpoints[i].listener, "");
        listener->security = broker->endpoints[i].security;
        buf_printf(&names, "%s,", listener->name);
    }

    buf_put_u8(&names, 0);
    put(&setup->config, STR("listeners"), (const char *)names.data);
    buf_free(&names);
}

static void read_file(struct setup *setup, const struct config *file, const struct meta_broker *registered)
{
    struct buf why = {0};
    struct str key;
    const char *value;

    for (size_t at = 0; map_next_key(&file->values, &at, &key, &value);)
        put(&setup->config, key, value);

    const char *admin = config_given(file, "admin.listeners");
    setup->has_admin_tls = admin && strstr(admin, "https:");
    const char *registry = config_given(file, "schema.registry.listeners");
    setup->has_registry_tls = registry && strstr(registry, "https:");

    if (registered)
        read_registration(setup, registered);
    else if (listeners_parse(file, roles_parse(file), &setup->fixed, &why))
        setup->fixed.count = 0;
    buf_free(&why);
}

/* The listener that `key` is for and that never reads it. NULL: there is none. */
static const struct listener *find_fixed(const struct setup *setup, struct str key)
{
    /* It may take a password in spite of the general ssl.client.auth, as a SASL_SSL listener does. */
    static const struct listener admin = {.name = "ADMIN", .security = SECURITY_SASL_SSL};
    static const struct listener registry = {.name = "REGISTRY", .security = SECURITY_SASL_SSL};
    const char *wanted = listener_marked_value(setup->own, "listeners");

    if (option_is_key(key) || (wanted && listener_key_is_of_added(setup->own, key)))
        return NULL;

    for (int i = 0; i < setup->fixed.count; i++) {
        const struct listener *listener = &setup->fixed.list[i];
        if (listener_key_is_of(listener->name, key))
            return !wanted || listener_is_listed(wanted, listener->name) ? listener : NULL;
    }
    if (setup->has_registry_tls && listener_key_is_of(registry.name, key))
        return &registry;
    return setup->has_admin_tls && listener_key_is_of(admin.name, key) ? &admin : NULL;
}

/* The caller frees setup->config. */
static void setup_init(struct setup *setup, const struct config *file, const struct meta_broker *registered,
                       const struct map *own)
{
    struct str key;
    const char *value;

    *setup = (struct setup){.own = own};
    read_file(setup, file, registered);

    for (const char *const *name = dynamic_marked_keys; *name; name++)
        put(&setup->config, str_of(*name), listener_marked_value(own, *name));
    for (size_t at = 0; own && map_next_key(own, &at, &key, &value);)
        if (dynamic_has_listener_prefix(key) && !find_fixed(setup, key))
            put(&setup->config, key, value);
}

/* ---- one key ---- */

/* Connection limits, throttles and the like are applied as they are. */
static bool may_be_guard(struct str key)
{
    return dynamic_config_of(key).effect != DYNAMIC_APPLIED || option_is_key(key);
}

static bool stops_start(const struct setup *setup, struct str key, const char *value, struct buf *why)
{
    return may_be_guard(key) && !dynamic_is_mark(key) &&
           config_review_rejects(&setup->config, key, str_of(value), why);
}

/* What `listener` has for the config `name`. NULL: it is unset. */
static const char *in_force(const struct setup *setup, const struct listener *listener, const char *name)
{
    char own[OPTION_NAME_MAX];

    /* Only an SSL listener is sure to inherit ssl.client.auth (KIP-684). */
    listener_option_name(listener->name, name, own);
    if (strcmp(name, "ssl.client.auth") == 0 && listener->security != SECURITY_SSL)
        return config_given(&setup->config, own);
    return config_listener_text(&setup->config, listener->name, name);
}

static bool is_lost_on_listener(const struct setup *setup, struct str key, const char *value, struct buf *why)
{
    const struct listener *listener = find_fixed(setup, key);
    if (!listener)
        return false;

    char name[OPTION_NAME_MAX];
    struct listener_key_meaning meaning;
    text_join(name, sizeof name, key, "");
    listener_key_interpret(&setup->config, name, &meaning);
    if (!meaning.option)
        return false;

    const char *config = meaning.option->name;
    bool has_tls = listener->security == SECURITY_SSL || listener->security == SECURITY_SASL_SSL;
    bool applies = strncmp(config, "ssl.", 4) == 0 ? has_tls : listener->security >= SECURITY_SASL_PLAINTEXT;
    if (!applies || !guard_is_lost(config, value, in_force(setup, listener, config)))
        return false;

    if (oauth_config_is_local(key, str_of(value), false)) {
        buf_printf(why, "%s: " OAUTH_LOCAL_ONLY, name);
        return true;
    }

    buf_printf(why,
               "%s: the existing listener %s reads this config only from server.properties, so it would run "
               "without it; set it there and restart, or add another listener",
               name, listener->name);
    return true;
}

/* A general config counts only beside the mark that its broker adds to the request. */
static bool lacks_mark(const struct setup *before, const struct setup *after, const char *name,
                       struct buf *why)
{
    const char *value = value_in(after->own, str_of(name));
    if (!dynamic_needs_mark(str_of(name)) || listener_marked_value(after->own, name))
        return false;

    bool replaces_applied = listener_marked_value(before->own, name) != NULL;
    bool restricts = strncmp(name, "ssl.", 4) == 0 || strncmp(name, "sasl.kerberos.", 14) == 0;
    bool is_new = !str_is(str_of(value_in(before->own, str_of(name))), value);
    if (!replaces_applied && !(is_new && restricts && guard_is_lost(name, value, NULL)))
        return false;

    buf_printf(
        why,
        "%s: only the broker that it is for can check and apply this change; send it there while it runs",
        name);
    return true;
}

/* The listener's own ssl.truststore.certificates count before a file. */
static bool is_hidden_truststore(const struct setup *setup, const char *name, struct buf *why)
{
    char other[OPTION_NAME_MAX];
    if (!text_ends_with(name, ".ssl.truststore.location") || !config_given(&setup->config, name))
        return false;

    (void)snprintf(other, sizeof other, "%.*scertificates", (int)(strlen(name) - strlen("location")), name);
    if (!config_given(&setup->config, other))
        return false;

    buf_printf(why, "%s: it would have no effect beside %s; set that to an empty value too", name, other);
    return true;
}

static bool is_lost_host_check(const struct setup *setup, const char *name, const char *value,
                               struct buf *why)
{
    if (strcmp(name, "ssl.endpoint.identification.algorithm") != 0 ||
        !guard_is_lost(name, value, config_listener_text(&setup->config, NULL, name)))
        return false;

    buf_printf(why, "%s: a node reads this config only from server.properties; set it there and restart",
               name);
    return true;
}

/* ---- a request ---- */

static bool is_same(const char *value, const char *other)
{
    return other && strcmp(value, other) == 0;
}

static bool has_other_guards(const struct map *set, const struct map *other)
{
    struct str key;
    const char *value;

    for (size_t at = 0; set && map_next_key(set, &at, &key, &value);)
        if (!is_same(value, value_in(other, key)) && may_be_guard(key))
            return true;
    return false;
}

static bool is_rejected(const struct setup *before, const struct setup *after, struct str key,
                        struct buf *why)
{
    const char *value = value_in(after->own, key);
    char name[OPTION_NAME_MAX];

    text_join(name, sizeof name, key, "");
    if (lacks_mark(before, after, name, why))
        return true;

    /* A key that stays can become a mistake, when a listener is added or its correct spelling is deleted. */
    if (is_same(value, value_in(before->own, key))) {
        struct buf former = {0};
        bool was_wrong = stops_start(before, key, value, &former);
        buf_free(&former);
        return !was_wrong && stops_start(after, key, value, why);
    }

    return stops_start(after, key, value, why) || is_lost_on_listener(after, key, value, why) ||
           is_hidden_truststore(after, name, why) || is_lost_host_check(after, name, value, why);
}

enum err dynamic_review_change(const struct dynamic_change *change, struct buf *why)
{
    if (!has_other_guards(change->after, change->before) && !has_other_guards(change->before, change->after))
        return OK;

    struct setup before, after;
    setup_init(&before, change->file, change->registered, change->before);
    setup_init(&after, change->file, change->registered, change->after);

    struct str key;
    const char *value;
    bool rejected = false;
    for (size_t at = 0; !rejected && change->after && map_next_key(change->after, &at, &key, &value);)
        rejected = is_rejected(&before, &after, key, why);

    config_free(&before.config);
    config_free(&after.config);
    return rejected ? ERR_INVALID : OK;
}

/* ---- a listener that opens ---- */

/* A key that names no listener may be meant for any that has TLS or SASL. */
static bool may_be_for(const struct setup *setup, struct str key, const struct listener *listener)
{
    char name[OPTION_NAME_MAX];
    struct listener_key_meaning meaning = {0};

    text_join(name, sizeof name, key, "");
    if (dynamic_has_listener_prefix(key))
        listener_key_interpret(&setup->config, name, &meaning);

    if (!meaning.has_listener)
        return listener->security != SECURITY_PLAINTEXT;
    return listener_key_resembles(name, listener->name, &meaning);
}

enum err dynamic_review_listener(const struct dynamic_state *state, const struct listener *listener,
                                 struct buf *why)
{
    /* The file is reviewed again because a key in it may be meant for a listener that it does not have. */
    const struct map *const sets[] = {state->own, state->defaults, &state->file->values};
    const char *const places[] = {"a dynamic config of this broker", "a dynamic config of all brokers",
                                  "in server.properties"};
    struct setup setup;
    struct str key;
    const char *value;
    bool rejected = false;

    setup_init(&setup, state->file, NULL, state->own);
    for (size_t i = 0; i < countof(sets) && !rejected; i++) {
        for (size_t at = 0; !rejected && sets[i] && map_next_key(sets[i], &at, &key, &value);)
            rejected = may_be_for(&setup, key, listener) && stops_start(&setup, key, value, why);
        if (rejected)
            buf_printf(why, " (%s)", places[i]);
    }

    config_free(&setup.config);
    return rejected ? ERR_INVALID : OK;
}
