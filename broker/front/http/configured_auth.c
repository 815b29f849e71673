/* configured_auth.c - see configured_auth.h. */
#include "broker/front/http/configured_auth.h"

#include "broker/core/cluster/listener_plan.h"
#include "common/crc32c.h"

#include <stdio.h>

#define CLIENT_AUTH "ssl.client.auth"

/* ---- one listener; `dynamic` is its broker's dynamic configs, and may be NULL ---- */

static const struct map *dynamic_configs_of(const struct cluster_view *view, int32_t broker)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%d", broker);
    const struct config_set *set = image_config_set(view->image, RESOURCE_BROKER, str_of(id));
    return set ? &set->values : NULL;
}

static const char *own_listeners(const struct cluster_view *view)
{
    const char *dynamic = listener_marked_value(node_own_settings(view, view->image), "listeners");
    return dynamic ? dynamic : config_text(view->runtime->config, "listeners");
}

/* Reads the name and the protocol of the next entry of `listeners`. The protocol is -1 if no map has it. */
static bool next_listener(const struct cluster_view *view, const struct map *dynamic, const char **at,
                          struct listener *listener)
{
    const char *protocols = listener_marked_value(dynamic, "listener.security.protocol.map");
    return listeners_next(view->runtime->config, protocols, at, listener);
}

/* The same by the protocol map from before a restore or an import, if there is one. */
static bool next_intended(const struct cluster_view *view, const struct map *dynamic, const char **at,
                          struct listener *listener)
{
    const char *protocols = listener_intended_value(dynamic, "listener.security.protocol.map");
    return listeners_next(view->runtime->config, protocols, at, listener);
}

bool configured_is_client_auth(const char *value)
{
    return value && *value && !str_is_any_case(str_of(value), "none");
}

static const char *dynamic_client_auth(const struct map *dynamic, const char *listener)
{
    char key[OPTION_NAME_MAX];
    listener_option_name(listener, CLIENT_AUTH, key);
    return dynamic ? map_get_str(dynamic, str_of(key)) : NULL;
}

/* Any config that asks for certificates counts, since one that overrides it may not have been applied. */
static bool authenticates(const struct cluster_view *view, const struct map *dynamic,
                          const struct listener *listener)
{
    if (listener->security != SECURITY_SSL)
        return listener->security >= SECURITY_SASL_PLAINTEXT;

    const char *in_file = config_listener_text(view->runtime->config, listener->name, CLIENT_AUTH);
    return configured_is_client_auth(in_file) ||
           configured_is_client_auth(dynamic_client_auth(dynamic, listener->name)) ||
           (dynamic && configured_is_client_auth(map_get_str(dynamic, STR(CLIENT_AUTH))));
}

/* ---- this node ---- */

bool configured_https_client_auth(const struct cluster_view *view, const char *listener)
{
    struct listener https = {.security = SECURITY_SSL};
    text_join(https.name, sizeof https.name, str_of(listener), "");
    return authenticates(view, node_own_settings(view, view->image), &https);
}

static void note_own(const struct cluster_view *view, const struct listener *listener,
                     struct configured_auth *auth)
{
    const struct listeners *open = &view->listeners;
    if (listener->security >= 0 && !authenticates(view, node_own_settings(view, view->image), listener))
        return;

    auth->in_cluster = true;
    if (open->inter_broker >= 0 && strcmp(listener->name, open->ways[REMOTE_BROKER].listener) == 0)
        auth->between_brokers = true;
    else if (!listener->controller)
        auth->for_clients = true;
}

static void read_own(const struct cluster_view *view, struct configured_auth *auth)
{
    const struct map *dynamic = node_own_settings(view, view->image);
    struct listener listener;

    for (const char *at = own_listeners(view); next_listener(view, dynamic, &at, &listener);)
        note_own(view, &listener, auth);

    const char *intended = listener_intended_value(dynamic, "listeners");
    while (next_intended(view, dynamic, &intended, &listener))
        note_own(view, &listener, auth);

    /* A listener stays open if the configs that remove it cannot be applied. */
    for (int i = 0; i < view->listeners.count; i++)
        if (!view->listeners.list[i].removed)
            note_own(view, &view->listeners.list[i], auth);

    auth->in_cluster |= view->listeners.ways[REMOTE_CONTROLLER].security >= SECURITY_SASL_PLAINTEXT;
}

/* ---- other brokers ---- */

/* Of an SSL listener that this node lacks, the other broker's file may ask for certificates. */
static bool is_foreign_ssl(const struct cluster_view *view, const struct listener *listener)
{
    const struct map *dynamic = node_own_settings(view, view->image);
    struct listener own;
    if (listener->security != SECURITY_SSL)
        return false;

    for (const char *at = own_listeners(view); next_listener(view, dynamic, &at, &own);)
        if (own.security == SECURITY_SSL && str_is_any_case(str_of(own.name), listener->name))
            return false;
    return true;
}

static bool is_advertised(const struct meta_broker *broker, const char *listener)
{
    for (int32_t i = 0; i < broker->endpoint_count; i++)
        if (str_is_any_case(broker->endpoints[i].listener, listener))
            return true;
    return false;
}

static void read_broker(const struct cluster_view *view, const struct meta_broker *broker,
                        struct configured_auth *auth)
{
    const struct map *dynamic = dynamic_configs_of(view, broker->id);
    struct listener listener = {0};

    for (int32_t i = 0; i < broker->endpoint_count; i++) {
        text_join(listener.name, sizeof listener.name, broker->endpoints[i].listener, "");
        listener.security = broker->endpoints[i].security;
        auth->in_cluster |= authenticates(view, dynamic, &listener) || is_foreign_ssl(view, &listener);
    }

    const char *at = listener_intended_value(dynamic, "listeners");
    while (next_intended(view, dynamic, &at, &listener)) {
        bool is_unmapped = listener.security < 0 && !is_advertised(broker, listener.name);
        bool may_ask = is_foreign_ssl(view, &listener) && !dynamic_client_auth(dynamic, listener.name);

        auth->in_cluster |= authenticates(view, dynamic, &listener);
        auth->is_uncertain |= !listener.controller && (is_unmapped || may_ask);
    }
}

struct configured_auth configured_auth_read(const struct cluster_view *view)
{
    struct configured_auth auth = {0};
    const struct image_broker *broker;

    read_own(view, &auth);
    for (size_t at = 0; !auth.in_cluster && map_next(&view->image->brokers, &at, &broker);)
        read_broker(view, &broker->info, &auth);
    return auth;
}

/* ---- the listener of a session ---- */

uint32_t configured_listener_id(struct str name)
{
    return crc32c(0, name.data, (size_t)name.size);
}

static bool is_listed(const struct cluster_view *view, const char *listeners, uint32_t listener_id)
{
    struct listener listener;
    while (next_listener(view, NULL, &listeners, &listener))
        if (configured_listener_id(str_of(listener.name)) == listener_id)
            return true;
    return false;
}

static bool broker_has(const struct cluster_view *view, const struct meta_broker *broker,
                       uint32_t listener_id)
{
    const char *listeners = listener_marked_value(dynamic_configs_of(view, broker->id), "listeners");
    if (listeners)
        return is_listed(view, listeners, listener_id);

    for (int32_t i = 0; i < broker->endpoint_count; i++)
        if (configured_listener_id(broker->endpoints[i].listener) == listener_id)
            return true;
    return false;
}

bool configured_only_elsewhere(const struct cluster_view *view, uint32_t listener_id)
{
    const struct image_broker *broker;
    if (is_listed(view, own_listeners(view), listener_id))
        return false;

    for (size_t at = 0; map_next(&view->image->brokers, &at, &broker);)
        if (broker->info.id != view->runtime->id && broker_has(view, &broker->info, listener_id))
            return true;
    return false;
}
