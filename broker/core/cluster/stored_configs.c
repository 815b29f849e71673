/* stored_configs.c - see stored_configs.h. */
#include "broker/core/cluster/stored_configs.h"

#include "broker/base/metadata/dynamic_configs.h"
#include "broker/core/cluster/listener_plan.h"

#include <stdio.h>

/* true: the key is one of this broker's listeners, and has been logged if it needs to be. */
static bool log_of_listeners(const struct cluster_view *view, const char *name, bool is_new)
{
    const struct map *own = node_own_settings(view, view->image);
    struct str key = str_of(name);
    bool general = dynamic_needs_mark(key), unmarked = general && !listener_marked_value(own, name);
    if (!general && !listener_key_is_of_added(own, key))
        return false;
    bool waits = general && !dynamic_defines_listeners(key);
    for (int i = 0; i < view->listeners.count; i++)
        waits |= !view->listeners.list[i].removed && listener_key_is_of(view->listeners.list[i].name, key);
    waits &= is_new;
    log_event(
        &view->runtime->logger, unmarked || waits ? LOG_WARN : LOG_INFO, "config",
        unmarked
            ? "dynamic config is stored but has no effect, even after a restart, because this broker has "
              "not checked it; set it again to apply it, or delete it"
        : waits ? "dynamic config does not change a listener that is open; restart the broker to apply it"
                : "dynamic config takes precedence over server.properties",
        "setting=%s of=\"%d\"", name, view->runtime->id);
    return true;
}

/* `owner`: this node's id, or empty for the defaults of all brokers. */
static void log_unapplied(const struct cluster_view *view, struct str owner, struct str key, bool is_new)
{
    struct dynamic_config config = dynamic_config_of(key);
    enum dynamic_effect effect = config.effect;
    if (effect == DYNAMIC_APPLIED || dynamic_is_mark(key))
        return;
    char name[OPTION_NAME_MAX];
    (void)snprintf(name, sizeof name, "%.*s", STR_ARG(key));
    bool is_read =
        effect == DYNAMIC_STATIC_ONLY || (effect == DYNAMIC_UNKNOWN && strstr(name, ".oauthbearer.sasl."));
    if (is_read && view->runtime->roles.broker && !str_empty(owner) && log_of_listeners(view, name, is_new))
        return;
    const char *message = effect == DYNAMIC_INERT ? "config is accepted but has no effect in Cairn"
                          : effect == DYNAMIC_UNKNOWN
                              ? "unknown dynamic config is stored and has no effect; check its name"
                              : "dynamic config is stored but has no effect, even after a restart; set it in "
                                "server.properties and restart";
    bool harmless = effect == DYNAMIC_INERT && strncmp(config.option->name, "ssl.", 4) != 0 &&
                    strncmp(config.option->name, "sasl.", 5) != 0;
    log_event(&view->runtime->logger, harmless ? LOG_INFO : LOG_WARN, "config", message,
              "setting=%.*s of=\"%.*s\"", STR_ARG(key), STR_ARG(owner));
}

void stored_configs_on_record(const struct cluster_view *view, const struct meta_record *record)
{
    char id[16];
    if (record->type != META_CONFIG || record->config.type != RESOURCE_BROKER ||
        record->config.value.size < 0)
        return;
    (void)snprintf(id, sizeof id, "%d", view->runtime->id);
    if (str_empty(record->config.name) || str_is(record->config.name, id))
        log_unapplied(view, record->config.name, record->config.key, true);
}

static void log_set(const struct cluster_view *view, struct str owner)
{
    const struct config_set *set = image_config_set(view->image, RESOURCE_BROKER, owner);
    struct str key;
    char *value;
    for (size_t at = 0; set && map_next_key(&set->values, &at, &key, &value);)
        log_unapplied(view, owner, key, false);
}

void stored_configs_log_all(const struct cluster_view *view)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%d", view->runtime->id);
    log_set(view, STR(""));
    log_set(view, str_of(id));
}
