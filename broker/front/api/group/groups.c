/* groups.c - JoinGroup, SyncGroup, Heartbeat, LeaveGroup; DescribeGroups, ListGroups, DeleteGroups. */
#include "broker/coordinators/group/group.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/api_common.h"
#include "broker/front/api/common/group_lookup.h"
#include "broker/front/api/group/group_api.h"
#include "common/marks.h"

#include <ctype.h>

static void join_group_again(struct request *request)
{
    handle_join_group(group_api_of(request), request);
}

void handle_join_group(struct group_api *api, struct request *request)
{
    const struct join_group_request *body = request->body;
    struct groups *groups;
    if (loads_first(api->common, request, COORDINATOR_GROUP, body->group_id, join_group_again))
        return;
    int16_t error = find_groups_unless_empty(api->common, body->group_id, &groups);
    if (!error) {
        classic_join(groups, request);
        return;
    }
    struct join_group_response *response = wire_new(&request->arena, join_group_response);
    response->error_code = error;
    response->member_id = body->member_id;
    response->protocol_name = request->version >= 7 ? STR_NULL : STR("");
    request_reply(request, response);
}

void handle_sync_group(struct group_api *api, struct request *request)
{
    const struct sync_group_request *body = request->body;
    struct groups *groups;
    int16_t error = find_groups_unless_empty(api->common, body->group_id, &groups);
    /* From version 5 on clients must name what they believe in (KIP-559). */
    if (request->version >= 5 && (body->protocol_type.size < 0 || body->protocol_name.size < 0))
        error = KE_INCONSISTENT_GROUP_PROTOCOL;
    if (!error) {
        classic_sync(groups, request);
        return;
    }
    struct sync_group_response *response = wire_new(&request->arena, sync_group_response);
    mark_if(error == KE_COORDINATOR_LOAD_IN_PROGRESS, "groups", "SyncGroup reaches a loading coordinator");
    /* Who was to hear of his share has lost that with the old shard. Kafka's clients take any other word for
     * a fault of the broker, and end. */
    response->error_code = error == KE_COORDINATOR_LOAD_IN_PROGRESS ? KE_REBALANCE_IN_PROGRESS : error;
    request_reply(request, response);
}

void handle_heartbeat(struct group_api *api, struct request *request)
{
    const struct heartbeat_request *body = request->body;
    struct heartbeat_response *response = wire_new(&request->arena, heartbeat_response);
    struct groups *groups;
    int16_t error = find_groups_unless_empty(api->common, body->group_id, &groups);
    mark_if(error == KE_COORDINATOR_LOAD_IN_PROGRESS, "groups", "Heartbeat reaches a loading coordinator");
    /* While the shard loads nobody can be told anything about his membership, so he keeps it. */
    response->error_code = error == KE_COORDINATOR_LOAD_IN_PROGRESS ? KE_NONE
                           : error                                  ? error
                                                                    : classic_heartbeat(groups, body);
    request_reply(request, response);
}

void handle_leave_group(struct group_api *api, struct request *request)
{
    const struct leave_group_request *body = request->body;
    struct leave_group_response *response = wire_new(&request->arena, leave_group_response);
    struct groups *groups = NULL;
    response->error_code = find_groups_unless_empty(api->common, body->group_id, &groups);
    struct group *group = response->error_code ? NULL : group_find(groups, body->group_id);
    mark_if(!response->error_code && !coordinator_writable(groups->shard), "groups",
            "LeaveGroup reaches a coordinator that cannot write");
    if (!response->error_code && !coordinator_writable(groups->shard))
        response->error_code = KE_COORDINATOR_NOT_AVAILABLE;
    if (response->error_code) {
        request_reply(request, response);
        return;
    }
    bool left = false;
    if (request->version < 3) {
        response->error_code = classic_leave(group, &(struct leaver){body->member_id, STR_NULL, STR("")});
        left = !response->error_code;
    }
    wire_array(&request->arena, &response->members, leave_group_response_member, body->members.count);
    for (int32_t i = 0; i < body->members.count; i++) {
        const struct leave_group_request_member *member = &body->members.items[i];
        struct leave_group_response_member *out = &response->members.items[i];
        out->member_id = member->member_id;
        out->group_instance_id = member->group_instance_id;
        out->error_code = classic_leave(
            group, &(struct leaver){member->member_id, member->group_instance_id, member->reason});
        left |= !out->error_code;
    }
    if (left)
        classic_after_leave(group);
    coordinator_reply(groups->shard, request, response);
}

/* ---- administration ---- */

static void describe(const struct group *group, struct arena *arena,
                     struct describe_groups_response_group *out)
{
    const struct classic *classic = &group->classic;
    bool chosen = classic->state == CLASSIC_STABLE;
    struct classic_member *member;
    int32_t count = 0;
    out->group_state = str_of(group_state(group));
    out->protocol_type = str_of(classic->protocol_type ? classic->protocol_type : "");
    out->protocol_data = str_of(chosen && classic->protocol ? classic->protocol : "");
    wire_array(arena, &out->members, describe_groups_response_member, classic_size(group));
    for (size_t at = 0; map_next(&classic->members, &at, &member);)
        if (!member->pending)
            out->members.items[count++] = (struct describe_groups_response_member){
                .member_id = str_of(member->id),
                .group_instance_id = str_of(member->instance_id),
                .client_id = str_of(member->client_id),
                .client_host = str_of(member->client_host),
                .member_metadata = chosen ? classic_metadata(group, member) : (struct bytes){NULL, 0},
                .member_assignment = {member->assignment.data, (int32_t)member->assignment.size}};
}

void handle_describe_groups(struct group_api *api, struct request *request)
{
    const struct describe_groups_request *body = request->body;
    struct arena *arena = &request->arena;
    struct describe_groups_response *response = wire_new(arena, describe_groups_response);
    struct shard **shards = arena_alloc(arena, ((size_t)body->groups.count + 1) * sizeof *shards);
    int32_t shard_count = 0;
    wire_array(arena, &response->groups, describe_groups_response_group, body->groups.count);
    for (int32_t i = 0; i < body->groups.count; i++) {
        if (request_outgrows(request))
            return;
        struct describe_groups_response_group *out = &response->groups.items[i];
        struct groups *groups;
        out->group_id = body->groups.items[i];
        out->error_code = check_access(request, ACL_DESCRIBE, ACL_GROUP, out->group_id);
        if (!out->error_code)
            out->error_code = find_groups(api->common, out->group_id, &groups);
        if (out->error_code)
            continue;
        const struct group *group = group_find(groups, out->group_id);
        if (group &&
            (group->consumer || group->share || group->streams)) /* Other requests tell about those. */
            group = NULL;
        shards[shard_count++] = groups->shard;
        if (body->include_authorized_operations)
            out->authorized_operations = operations_on(request, ACL_GROUP, out->group_id);
        if (group) {
            out->error_message = rebalance_history(group, request);
            describe(group, arena, out);
            continue;
        }
        out->group_state = STR("Dead");
        if (request->version >= 6) {
            out->error_code = KE_GROUP_ID_NOT_FOUND;
            out->error_message = arena_printf(arena, "Group %.*s not found.", STR_ARG(out->group_id));
        }
    }
    coordinator_reply_all(shards, shard_count, request, response);
}

/* Large letters are like small ones. */
static struct str lower(struct str text, char out[32])
{
    int32_t size = text.size < 32 ? text.size : 0; /* No state or type has such a name. */
    for (int32_t i = 0; i < size; i++)
        out[i] = (char)tolower((unsigned char)text.data[i]);
    return (struct str){out, size};
}

static void note_words(struct map *words, const struct str *list, int32_t count)
{
    char word[32];
    for (int32_t i = 0; i < count; i++)
        map_put_str(words, lower(list[i], word), words);
}

static bool is_wanted(const struct map *words, const char *text)
{
    char word[32];
    return words->count == 0 || map_get_str(words, lower(str_of(text), word));
}

void handle_list_groups(struct group_api *api, struct request *request)
{
    const struct list_groups_request *body = request->body;
    struct list_groups_response *response = wire_new(&request->arena, list_groups_response);
    VEC(struct list_groups_response_group) list = {0};
    struct shard *shard;
    struct map states = {0}, types = {0};
    bool all = may_quietly(request, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME);
    note_words(&states, body->states_filter.items, body->states_filter.count);
    note_words(&types, body->types_filter.items, body->types_filter.count);
    for (size_t at = 0; map_next(&api->coordinators->shards[COORDINATOR_GROUP], &at, &shard);) {
        const struct groups *groups = shard->state;
        struct group *group;
        if (shard->loading)
            response->error_code = KE_COORDINATOR_LOAD_IN_PROGRESS;
        for (size_t g = 0; !shard->loading && map_next(&groups->by_id, &g, &group);) {
            const char *state = group_state(group);
            const char *type = group_type(group);
            const char *protocol = strcmp(type, "classic") == 0 ? group->classic.protocol_type : type;
            if ((all || may_quietly(request, ACL_DESCRIBE, ACL_GROUP, str_of(group->id))) &&
                is_wanted(&states, state) && is_wanted(&types, type))
                vec_push(&list, ((struct list_groups_response_group){str_of(group->id),
                                                                     str_of(protocol ? protocol : ""),
                                                                     str_of(state), str_of(type)}));
        }
    }
    response->groups.items = list.items;
    response->groups.count = (int32_t)list.count;
    request_reply(request, response);
    vec_free(&list);
    map_free(&states);
    map_free(&types);
}

static int16_t delete_group(struct request *request, const struct audit_author *author, struct groups *groups,
                            struct str id)
{
    const struct group *group = group_find(groups, id);
    const char *type = group ? group_type(group) : "";

    int16_t error = group_delete(groups, id);
    if (!error)
        audit_by(&request->server->audit, AUDIT_CHANGE, "group deleted", *author,
                 "resource_type=GROUP resource=%.*s group_type=%s", STR_ARG(audit_text(id)), type);
    return error;
}

static void delete_groups(struct group_api *api, struct request *request, const struct audit_author *author)
{
    const struct delete_groups_request *body = request->body;
    struct arena *arena = &request->arena;
    struct delete_groups_response *response = wire_new(arena, delete_groups_response);
    struct shard **shards = arena_alloc(arena, ((size_t)body->groups_names.count + 1) * sizeof *shards);
    int32_t shard_count = 0;
    wire_array(arena, &response->results, delete_groups_response_result, body->groups_names.count);
    for (int32_t i = 0; i < body->groups_names.count; i++) {
        struct delete_groups_response_result *out = &response->results.items[i];
        struct groups *groups;
        out->group_id = body->groups_names.items[i];
        out->error_code = check_access(request, ACL_DELETE, ACL_GROUP, out->group_id);
        if (!out->error_code)
            out->error_code = find_groups(api->common, out->group_id, &groups);
        if (out->error_code)
            continue;
        out->error_code = coordinator_writable(groups->shard)
                              ? delete_group(request, author, groups, out->group_id)
                              : KE_COORDINATOR_NOT_AVAILABLE;
        if (!out->error_code)
            shards[shard_count++] = groups->shard;
    }
    coordinator_reply_all(shards, shard_count, request, response);
}

struct clearing { /* Share groups lose their ledgers first. In the request's arena. */
    struct request *request;
    int32_t waiting;
    struct audit_author author;
};

static void on_cleared(void *context, const struct share_stop *stops, int32_t count)
{
    struct clearing *clearing = context;
    (void)stops;
    (void)count; /* What has not gone keeps its group. */
    if (--clearing->waiting == 0)
        delete_groups(group_api_of(clearing->request), clearing->request, &clearing->author);
}

void handle_delete_groups(struct group_api *api, struct request *request)
{
    const struct delete_groups_request *body = request->body;
    struct clearing *clearing = arena_zalloc(&request->arena, sizeof *clearing);
    const struct share_change change = {on_cleared, clearing};
    *clearing = (struct clearing){.request = request, .waiting = 1};
    distinct_groups_keep(request->body);
    if (audit_is_on(&request->server->audit))
        clearing->author = audit_author_copy(request);
    for (int32_t i = 0; i < body->groups_names.count; i++) {
        struct str name = body->groups_names.items[i];
        struct groups *groups;
        struct group *group =
            may_quietly(request, ACL_DELETE, ACL_GROUP, name) && !find_groups(api->common, name, &groups)
                ? group_find(groups, name)
                : NULL;
        if (group && group->share)
            create_ledger_topic(api->common);
        clearing->waiting++;
        if (!group || !group->share || share_group_clear(group, NULL, change))
            clearing->waiting--;
        else
            audit_share_change(request, group);
    }
    on_cleared(clearing, NULL, 0);
}
