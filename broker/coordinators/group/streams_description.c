/* streams_description.c - see streams_description.h. */
#include "broker/coordinators/group/streams_description.h"

#include "broker/coordinators/group/group.h"

enum { REQUEST_AGAIN_MS = 30000 };
enum { NODE_SOURCE = 1, NODE_PROCESSOR, NODE_SINK };
enum { STATUS_NOT_STORED = 1, STATUS_AVAILABLE = 3 };

static const struct wire_message *const TYPE = &streams_group_topology_description_update_request_message;

bool description_request(const struct streams_member *member)
{
    struct streams *streams = member->group->streams;
    struct streams_description *description = &streams->description;
    int64_t now = env_now(coordinators_of(member->group->groups)->env);
    bool is_stale = streams_info(member)->topology_epoch != streams_topology(streams)->epoch;

    if (is_stale || description->pushed.value || description->refused || now < description->request_ms)
        return false;
    description->request_ms = now + REQUEST_AGAIN_MS;
    return true;
}

static bool has_known_node_types(const description_update *update)
{
    const struct streams_group_topology_description_update_request_topology_description *all =
        &update->topology_description;

    for (int32_t s = 0; s < all->subtopologies.count; s++)
        for (int32_t n = 0; n < all->subtopologies.items[s].nodes.count; n++) {
            int8_t type = all->subtopologies.items[s].nodes.items[n].node_type;
            if (type < NODE_SOURCE || type > NODE_SINK)
                return false;
        }
    for (int32_t g = 0; g < all->global_stores.count; g++)
        if (all->global_stores.items[g].source.node_type != NODE_SOURCE ||
            all->global_stores.items[g].processor.node_type != NODE_PROCESSOR)
            return false;
    return true;
}

static bool is_too_large(const description_update *update)
{
    struct buf bytes = {0};
    wire_encode(TYPE, 0, update, &bytes, NULL);
    bool too_large = bytes.size > TOPOLOGY_BYTES_MAX;
    buf_free(&bytes);
    return too_large;
}

static int16_t check_update(const struct group *group, const description_update *update, const char **why)
{
    if (!streams_find(group, update->member_id)) {
        *why = "The coordinator is not aware of this member.";
        return KE_UNKNOWN_MEMBER_ID;
    }
    if (update->topology_epoch != streams_topology(group->streams)->epoch) {
        *why = "The topology epoch does not match the group's current topology epoch.";
        return KE_INVALID_REQUEST;
    }
    if (!has_known_node_types(update)) {
        *why = "The topology description has a node of an unknown or misplaced type.";
        return KE_INVALID_REQUEST;
    }
    return KE_NONE;
}

int16_t description_store(struct group *group, const description_update *update, const char **why)
{
    struct streams_description *description = &group->streams->description;
    int16_t error = check_update(group, update, why);
    if (error)
        return error;

    if (is_too_large(update)) {
        description->refused = true;
        *why = "The topology description is larger than 1 MiB. The application runs without it.";
        return KE_STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED;
    }

    struct kept pushed = {0};
    kept_set(&pushed, TYPE, update);
    if (room_lacks(group->groups, description->counted, kept_room(&pushed))) {
        kept_free(&pushed);
        *why = "The broker has reached its memory limit for groups. It asks for the description again later.";
        return KE_STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED;
    }

    kept_free(&description->pushed);
    description->pushed = pushed;
    room_count(group->groups, &description->counted, kept_room(&pushed));
    return KE_NONE;
}

void description_show(const struct group *group, struct streams_group_describe_response_group *out)
{
    description_update *update = group->streams->description.pushed.value;
    _Static_assert(sizeof *out->topology_description == sizeof update->topology_description &&
                       sizeof *out->topology_description->subtopologies.items->nodes.items ==
                           sizeof *update->topology_description.subtopologies.items->nodes.items &&
                       sizeof *out->topology_description->global_stores.items ==
                           sizeof *update->topology_description.global_stores.items,
                   "another layout");

    out->topology_description_status = update ? STATUS_AVAILABLE : STATUS_NOT_STORED;
    out->topology_description = update ? (void *)&update->topology_description : NULL;
}

void description_forget(struct group *group)
{
    struct streams_description *description = &group->streams->description;
    room_count(group->groups, &description->counted, 0);
    kept_free(&description->pushed);
    *description = (struct streams_description){0};
}
