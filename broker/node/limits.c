/* limits.c - how many may connect, as the settings have it; see net/admission.h. */
#include "broker/node/node.h"
#include "common/address.h"

_Static_assert((int)ADMISSION_LISTENERS_MAX >= (int)LISTENERS_MAX, "each listener needs limits");

void limits_apply(struct node *node)
{
    const struct settings *settings = &node->settings;
    const struct listeners *listeners = &node->listeners;
    struct admission *admission = &node->server.admission;
    int64_t now = env_now(node->env);
    int for_clients = 0;
    admission_set(&admission->all, broker_setting_int(settings, "max.connections"),
                  broker_setting_int(settings, "max.connection.creation.rate"), now);
    for (int i = 0; i < listeners->count; i++) {
        const char *name = listeners->list[i].name;
        for_clients += !listeners->list[i].controller;
        admission_set(&admission->listeners[i], listener_setting_int(settings, name, "max.connections"),
                      listener_setting_int(settings, name, "max.connection.creation.rate"), now);
    }
    admission->reserved = for_clients > 1 ? listeners->inter_broker : -1;
    admission->most_per_ip = broker_setting_int(settings, "max.connections.per.ip");
    map_free(&admission->ip_limits);
    const char *at = broker_setting(settings, "max.connections.per.ip.overrides");
    struct str item, ip;
    int32_t most;
    char spelt[ADDRESS_TEXT];
    while (list_next(&at, &item))
        if (item_split(item, &ip, &most))
            map_put_str(&admission->ip_limits, address_spell(ip, spelt), (void *)((intptr_t)most + 1));
    server_make_room(&node->server);
}
