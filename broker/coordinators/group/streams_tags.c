/*
 * streams_tags.c - the client tags that streams.rack.aware.assignment.tags asks of a streams group's members.
 *
 * As in Kafka 4.4, whose sticky assignor does not read tags either, a member that lacks one is only told so.
 */
#include "broker/coordinators/group/streams.h"

#include "broker/coordinators/group/group.h"
#include "common/minmax.h"

enum { LISTED_BYTES_MAX = 1024 }; /* Of the keys in one status. */

const char *streams_missing_tags(const struct streams_member *member, struct arena *arena)
{
    const struct streams_group_member_metadata_value *info = streams_info(member);
    const char *wanted = group_setting(coordinators_of(member->group->groups)->settings,
                                       str_of(member->group->id), "streams.rack.aware.assignment.tags");
    if (!*wanted)
        return NULL;

    struct map own = {0};
    for (int32_t i = 0; i < info->client_tags.count; i++)
        map_put_str(&own, info->client_tags.items[i].key, &own);

    struct buf missing = {0};
    for (struct str key; missing.size < LISTED_BYTES_MAX && list_next(&wanted, &key);) {
        if (map_get_str(&own, key))
            continue;
        key.size = min_of(key.size, LISTED_BYTES_MAX);
        buf_printf(&missing, "%s%.*s", missing.size ? ", " : "", STR_ARG(key));
    }

    const char *detail = NULL;
    if (missing.size)
        detail = arena_printf(arena,
                              "Missing required client tags for rack-aware standby assignment: [%.*s]. "
                              "Configure them via 'client.tag.<tagKey>' in your Streams config.",
                              (int)missing.size, (const char *)missing.data)
                     .data;
    buf_free(&missing);
    map_free(&own);
    return detail;
}
