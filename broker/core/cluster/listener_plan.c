/* listener_plan.c - see listener_plan.h. */
#include "broker/core/cluster/listener_plan.h"

#include "broker/base/sasl/oauth.h"
#include "broker/base/sasl/providers.h"

#define PROTOCOL_MAP "listener.security.protocol.map"

/* ---- configs ---- */

static enum err put_general(const struct cluster_view *view, const struct map *own, struct config *config,
                            struct buf *why)
{
    struct str name;
    const char *value;
    enum err err = OK;
    for (size_t at = 0; !err && map_next_key(&view->runtime->config->values, &at, &name, &value);)
        err = config_set(config, name, str_of(value), why);
    for (const char *const *key = dynamic_marked_keys; !err && *key; key++) {
        value = listener_marked_value(own, *key);
        if (value)
            err = config_set(config, str_of(*key), str_of(value), why);
    }
    return err;
}

/* An older version may have stored them. Kafka's validator ignores the options of Strimzi's. */
static enum err reject_local_configs(const struct config *config, const struct map *own, const char *listener,
                                     struct buf *why)
{
    const struct sasl_setup setup = {.config = config, .listener = listener, .mechanism = SASL_OAUTHBEARER};
    bool for_strimzi = strimzi_is_validator(sasl_config(&setup, "sasl.server.callback.handler.class"));
    struct str name;
    const char *value;

    for (size_t at = 0; map_next_key(own, &at, &name, &value);)
        if (listener_key_is_of(listener, name) && oauth_config_is_local(name, str_of(value), for_strimzi)) {
            buf_printf(why, "%.*s: " OAUTH_LOCAL_ONLY, STR_ARG(name));
            return ERR_INVALID;
        }
    return OK;
}

/* No request has added it, so it came from the file, and its protection may have left the file with it. */
static bool has_left_file(const struct cluster_view *view, const struct map *own,
                          const struct listener *listener)
{
    struct str name;
    const char *value;

    for (size_t at = 0; map_next_key(&view->runtime->config->values, &at, &name, &value);)
        if (listener_key_is_of(listener->name, name))
            return false;
    return listener->security != SECURITY_PLAINTEXT &&
           !listener_is_listed(listeners_marked_as_added(own), listener->name);
}

enum err listener_config(const struct cluster_view *view, const struct map *own,
                         const struct listener *listener, struct config *config, struct buf *why)
{
    struct str name;
    const char *value;
    enum err err = put_general(view, own, config, why);
    if (err || !own || !listener->added)
        return err;

    if (has_left_file(view, own, listener)) {
        buf_printf(
            why,
            "listener %s and its configs were removed from server.properties, but the dynamic config "
            "listeners still names it; set listeners without it, or again with its TLS and SASL configs",
            listener->name);
        return ERR_INVALID;
    }

    for (size_t at = 0; !err && map_next_key(own, &at, &name, &value);)
        if (listener_key_is_of(listener->name, name) && !option_is_key(name))
            err = config_set(config, name, str_of(value), why);
    return err ? err : reject_local_configs(config, own, listener->name, why);
}

bool listener_has_dynamic_configs(const struct map *own, const struct listener *listener)
{
    for (const char *const *key = dynamic_marked_keys; *key; key++)
        if (!dynamic_defines_listeners(str_of(*key)) && listener_marked_value(own, *key))
            return true;
    return listener->added;
}

/* ---- the plan ---- */

int listeners_find(const struct listeners *listeners, const char *name)
{
    for (int i = 0; i < listeners->count; i++)
        if (!listeners->list[i].removed && strcmp(listeners->list[i].name, name) == 0)
            return i;
    return -1;
}

static enum err check_removals(const struct cluster_view *view, const struct config *config, bool starting,
                               struct buf *why)
{
    const char *advertised = config_given(config, "advertised.listeners");
    for (int i = 0; i < view->listeners.count; i++) {
        const struct listener *old = &view->listeners.list[i];
        if (old->removed || listener_is_listed(config_text(config, "listeners"), old->name))
            continue;
        const char *reason =
            old->controller                     ? "it is in controller.listener.names"
            : i == view->listeners.inter_broker ? "it is the inter-broker listener"
            : listener_is_listed(advertised, old->name)
                ? "it is in advertised.listeners; remove it there in server.properties and restart first"
            : !advertised && !starting
                ? "every listener counts as advertised while advertised.listeners is not set; set that in "
                  "server.properties without this listener and restart first"
                : NULL;
        if (reason) {
            buf_printf(why, "listeners: listener %s cannot be removed, because %s", old->name, reason);
            return ERR_INVALID;
        }
    }
    return OK;
}

static enum err check_listener(const struct cluster_view *view, const struct listener *listener,
                               const struct listener *in_file, bool starting, struct buf *why)
{
    int index = listeners_find(&view->listeners, listener->name);
    const struct listener *open = index >= 0 && !starting ? &view->listeners.list[index] : NULL;
    if (listener->controller && !in_file) {
        buf_printf(why, "listeners: %s is a controller listener, which only server.properties can add",
                   listener->name);
        return ERR_INVALID;
    }
    if (!listener->added && in_file->security != listener->security) {
        buf_printf(why,
                   PROTOCOL_MAP ": Security protocol cannot be updated for existing listener %s; add a "
                                "listener of another name, or change server.properties and delete this "
                                "dynamic config",
                   listener->name);
        return ERR_INVALID;
    }
    /* An open listener keeps its protocol, even if it was added in the place of one of the file. */
    if (open && open->security != listener->security) {
        buf_printf(why,
                   PROTOCOL_MAP ": Security protocol cannot be updated for existing listener %s; remove it "
                                "from listeners first",
                   listener->name);
        return ERR_INVALID;
    }
    return OK;
}

static enum err check_listeners(const struct cluster_view *view, const struct map *own,
                                const struct config *config, bool starting, struct listeners *wanted,
                                struct buf *why)
{
    const char *added = listener_marked_value(own, "listeners") ? listeners_marked_as_added(own) : NULL;
    const char *map = config_given(config, PROTOCOL_MAP);
    struct listeners file;
    enum err err = listeners_parse(view->runtime->config, view->runtime->roles, &file, why);
    for (int i = 0; !err && i < wanted->count; i++) {
        struct listener *listener = &wanted->list[i];
        int index = listeners_find(&file, listener->name);
        listener->added = index < 0 || (listener_is_listed(added, listener->name) && !listener->controller &&
                                        index != file.inter_broker);
        /* A file may leave out a listener that is named after its protocol. Kafka does not allow that. */
        if (map && !listener_is_listed(map, listener->name) &&
            (listener->added || listener_marked_value(own, PROTOCOL_MAP))) {
            buf_printf(why, PROTOCOL_MAP ": no security protocol for listener %s; add %s:PROTOCOL",
                       listener->name, listener->name);
            return ERR_INVALID;
        }
        err = check_listener(view, listener, index < 0 ? NULL : &file.list[index], starting, why);
    }
    return err;
}

enum err listener_plan(const struct cluster_view *view, const struct map *own, bool starting,
                       struct listeners *wanted, struct buf *why)
{
    struct config config = {0};
    verify(view->runtime->roles.broker);
    enum err err = put_general(view, own, &config, why);
    if (!err)
        err = check_removals(view, &config, starting, why);
    if (!err)
        err = listeners_parse(&config, view->runtime->roles, wanted, why);
    if (!err)
        err = check_listeners(view, own, &config, starting, wanted, why);
    config_free(&config);
    return err;
}

void listener_plan_of_file(const struct cluster_view *view, const struct map *own, struct listeners *wanted)
{
    const char *dynamic = listener_marked_value(own, "listeners");
    const char *advertised = config_given(view->runtime->config, "advertised.listeners");

    *wanted = view->listeners;
    for (int i = 0; dynamic && i < wanted->count; i++) {
        struct listener *listener = &wanted->list[i];

        /* An advertised listener cannot have been removed, so the file has gained it since. */
        bool is_removed =
            !listener_is_listed(dynamic, listener->name) && !listener_is_listed(advertised, listener->name);
        bool is_replaced = listener_is_listed(listeners_marked_as_added(own), listener->name);
        if (!listener->controller && i != wanted->inter_broker)
            listener->removed |= is_removed || is_replaced;
    }
}
