/* stored_configs.c - see stored_configs.h. */
#include "broker/cluster/stored_configs.h"

#include "broker/cluster/view.h"
#include "broker/metadata/dynamic_configs.h"

#include <stdio.h>

/* `owner`: this node's id, or empty for the defaults of all brokers. */
static void log_unapplied(const struct cluster_view *view, struct str owner, struct str key)
{
    struct dynamic_config config = dynamic_config_of(key);
    enum dynamic_effect effect = config.effect;
    if (effect == DYNAMIC_APPLIED)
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
        log_unapplied(view, record->config.name, record->config.key);
}

static void log_set(const struct cluster_view *view, struct str owner)
{
    const struct config_set *set = image_config_set(view->image, RESOURCE_BROKER, owner);
    struct str key;
    char *value;
    for (size_t at = 0; set && map_next_key(&set->values, &at, &key, &value);)
        log_unapplied(view, owner, key);
}

void stored_configs_log_all(const struct cluster_view *view)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%d", view->runtime->id);
    log_set(view, STR(""));
    log_set(view, str_of(id));
}
