/* addresses.c - whether this node advertises an address of the source's brokers; see plan.h. */
#include "broker/services/restore/plan.h"

#define ADDRESS_KEY "drill.address." /* In RESOURCE_TIER_CLUSTER, with each HOST:PORT of the original. */

static const char *key_of(struct arena *arena, struct str host, int port)
{
    return arena_printf(arena, ADDRESS_KEY "%.*s:%d", STR_ARG(host), port).data;
}

void restore_addresses_note(struct restore *restore, const struct image *source, struct image *image)
{
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&source->brokers, &at, &broker);)
        for (int32_t i = 0; i < broker->info.endpoint_count; i++) {
            const struct endpoint *endpoint = &broker->info.endpoints[i];
            restore_image_set(image, RESOURCE_TIER_CLUSTER, "",
                              key_of(&restore->arena, endpoint->host, endpoint->port), "true");
        }
}

static bool is_noted(struct restore *restore, const struct image *image, const struct listener *listener)
{
    return image_config(image, RESOURCE_TIER_CLUSTER, STR(""),
                        key_of(&restore->arena, str_of(listener->advertised), listener->advertised_port));
}

/* A file whose listeners cannot be parsed starts no node. */
static void parse_own(const struct restore *restore, struct listeners *own)
{
    struct buf why = {0};
    if (listeners_parse(restore->config, restore->roles, own, &why))
        own->count = 0;
    buf_free(&why);
}

bool restore_addresses_are_shared(struct restore *restore, const struct image *source)
{
    struct image *noted = image_new();
    struct listeners own;
    bool are_shared = false;

    restore_addresses_note(restore, source, noted);
    parse_own(restore, &own);
    for (int i = 0; i < own.count; i++)
        are_shared |= is_noted(restore, noted, &own.list[i]);

    image_free(noted);
    return are_shared;
}

/* Nothing else can listen at an address that this node binds. */
static bool is_bound(const struct listener *listener)
{
    bool binds_all = !*listener->host || strcmp(listener->host, "0.0.0.0") == 0;
    return listener->port == listener->advertised_port &&
           (strcmp(listener->host, listener->advertised) == 0 ||
            (binds_all && host_is_loopback(listener->advertised)));
}

bool restore_addresses_check_drill(struct restore *restore)
{
    struct listeners own;
    parse_own(restore, &own);

    for (int i = 0; i < own.count; i++)
        if (is_noted(restore, restore->plan.metadata.image, &own.list[i]) && !is_bound(&own.list[i]))
            findings_refuse(restore->findings,
                            "listener %s advertises %s:%d, an address of the original, so the drill's "
                            "clients would write to that cluster. Change advertised.listeners in %s",
                            own.list[i].name, own.list[i].advertised, own.list[i].advertised_port,
                            restore->file);
    return restore->findings->refusals.count == 0;
}
