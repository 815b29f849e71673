/*
 * rest_groups_reset.c - POST /v1/groups/{group}/reset-offsets; see rest_groups.h.
 *
 * As in kafka-consumer-groups, a group with members is refused even in a dry run, and a new offset is kept
 * between the partition's start and end. The coordinator refuses the commit if a member joins meanwhile.
 */
#include "broker/http/routes/rest_groups.h"
#include "protocol/list_offsets.h"

#include <jansson.h>
#include <stdlib.h>

enum target { TO_EARLIEST, TO_LATEST, TO_OFFSET, TO_TIMESTAMP, TO_SHIFT, TARGETS };

struct reset_partition {
    struct topic_partition_id id;
    int64_t old_offset, new_offset, end;
};

struct reset {
    struct group_query groups; /* First. */
    enum target target;
    int64_t value;
    struct str topic; /* Null: all with a committed offset. */
    json_t *indexes;  /* NULL: all of the topic. */
    bool dry_run;

    struct reset_partition *partitions; /* Sorted. The lookups are in the same order. */
    size_t count;
    struct offset_lookups starts, ends, times;
    int lookup_retries;
    struct rest_answer *commit;
};

static void fail_active(struct rest_call *call)
{
    rest_fail(call, 409, "NON_EMPTY_GROUP",
              "offsets can be reset only while the group has no members; stop its consumers first");
}

static void reply_offsets(struct rest_call *call)
{
    const struct reset *reset = call->state;
    struct json_out *out = &call->out;
    json_out_object(out, NULL);
    json_out_bool(out, "dryRun", reset->dry_run);
    json_out_array(out, "partitions");
    for (size_t i = 0; i < reset->count; i++) {
        json_out_object(out, NULL);
        json_out_str(out, "topic", reset->partitions[i].id.topic);
        json_out_int(out, "partition", reset->partitions[i].id.index);
        json_out_count(out, "oldOffset", reset->partitions[i].old_offset);
        json_out_int(out, "newOffset", reset->partitions[i].new_offset);
        json_out_int(out, "endOffset", reset->partitions[i].end);
        json_out_end(out);
    }
    json_out_end(out);
    json_out_end(out);
    rest_reply(call, 200);
}

/* ---- the commit ---- */

static int16_t commit_error(const struct offset_commit_response *response)
{
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++)
            if (response->topics.items[t].partitions.items[p].error_code)
                return response->topics.items[t].partitions.items[p].error_code;
    return KE_NONE;
}

static int16_t alter_error(const struct alter_share_group_offsets_response *response)
{
    for (int32_t t = 0; !response->error_code && t < response->responses.count; t++)
        for (int32_t p = 0; p < response->responses.items[t].partitions.count; p++)
            if (response->responses.items[t].partitions.items[p].error_code)
                return response->responses.items[t].partitions.items[p].error_code;
    return response->error_code;
}

static bool is_share_group(const struct reset *reset)
{
    return reset->groups.list.items[0].type == GROUP_TYPE_SHARE;
}

static rest_step find_coordinator;

/* A retry commits the same offsets, so a shift is applied once. */
static void on_committed(struct rest_call *call)
{
    const struct reset *reset = call->state;
    int16_t error = KE_NONE;
    if (reset->commit->response)
        error = is_share_group(reset) ? alter_error(reset->commit->response)
                                      : commit_error(reset->commit->response);
    if (group_query_retry(call, reset->commit, error, find_coordinator))
        return;
    if (error == KE_UNKNOWN_MEMBER_ID || error == KE_REBALANCE_IN_PROGRESS || error == KE_NON_EMPTY_GROUP)
        fail_active(call);
    else if (!rest_fails_with(call, error, STR_NULL))
        reply_offsets(call);
}

static bool begins_topic(const struct reset *reset, size_t i)
{
    return i == 0 || !str_eq(reset->partitions[i - 1].id.topic, reset->partitions[i].id.topic);
}

static const struct offset_commit_request *commit_request(struct rest_call *call, const struct reset *reset)
{
    struct offset_commit_request *request = wire_new(&call->arena, offset_commit_request);
    struct offset_commit_request_partition *partitions =
        arena_alloc(&call->arena, reset->count * sizeof *partitions);
    request->group_id = call->params[0];
    request->topics.items = arena_alloc(&call->arena, reset->count * sizeof *request->topics.items);
    for (size_t i = 0; i < reset->count; i++) {
        if (begins_topic(reset, i))
            request->topics.items[request->topics.count++] = (struct offset_commit_request_topic){
                .name = reset->partitions[i].id.topic, .partitions = {&partitions[i], 0}};
        partitions[i] = (struct offset_commit_request_partition){
            reset->partitions[i].id.index, reset->partitions[i].new_offset, -1, STR("")};
        request->topics.items[request->topics.count - 1].partitions.count++;
    }
    return request;
}

static const struct alter_share_group_offsets_request *alter_request(struct rest_call *call,
                                                                     const struct reset *reset)
{
    struct alter_share_group_offsets_request *request =
        wire_new(&call->arena, alter_share_group_offsets_request);
    struct alter_share_group_offsets_request_partition *partitions =
        arena_alloc(&call->arena, reset->count * sizeof *partitions);
    request->group_id = call->params[0];
    request->topics.items = arena_alloc(&call->arena, reset->count * sizeof *request->topics.items);
    for (size_t i = 0; i < reset->count; i++) {
        if (begins_topic(reset, i))
            request->topics.items[request->topics.count++] = (struct alter_share_group_offsets_request_topic){
                reset->partitions[i].id.topic, {&partitions[i], 0}};
        partitions[i] = (struct alter_share_group_offsets_request_partition){reset->partitions[i].id.index,
                                                                             reset->partitions[i].new_offset};
        request->topics.items[request->topics.count - 1].partitions.count++;
    }
    return request;
}

static void commit(struct rest_call *call)
{
    struct reset *reset = call->state;
    int32_t coordinator = reset->groups.list.items[0].coordinator;
    reset->commit =
        is_share_group(reset)
            ? rest_ask(call, coordinator, API_ALTER_SHARE_GROUP_OFFSETS, 0, alter_request(call, reset))
            : rest_ask(call, coordinator, API_OFFSET_COMMIT, 9, commit_request(call, reset));
    rest_then(call, on_committed);
}

static void find_coordinator(struct rest_call *call)
{
    group_query_find_coordinator(call, true, commit);
}

/* ---- the new offsets ---- */

static int64_t new_offset(const struct reset *reset, size_t i)
{
    int64_t start = reset->starts.items[i].offset, end = reset->ends.items[i].offset, wanted = reset->value;
    if (reset->target == TO_EARLIEST)
        return start;
    if (reset->target == TO_TIMESTAMP)
        wanted = reset->times.items[i].offset;
    if (reset->target == TO_LATEST || (reset->target == TO_TIMESTAMP && wanted < 0) ||
        (reset->target == TO_SHIFT &&
         __builtin_add_overflow(reset->partitions[i].old_offset, reset->value, &wanted)))
        return end;
    return wanted > end ? end : wanted < start ? start : wanted;
}

static rest_step look_up_offsets;

/* Returns a lookup that has failed, or NULL. */
static const struct offset_lookup *take_lookups(struct rest_call *call, struct reset *reset)
{
    struct offset_lookups *all[] = {&reset->starts, &reset->ends, &reset->times};
    for (size_t l = 0; l < countof(all); l++) {
        offset_lookups_take(call, all[l]);
        for (size_t i = 0; i < all[l]->count; i++)
            if (all[l]->items[i].error)
                return &all[l]->items[i];
    }
    return NULL;
}

static void on_looked_up(struct rest_call *call)
{
    enum { RETRY_MS = 100, RETRIES_MAX = 20 }; /* For a leader that is new. */
    struct reset *reset = call->state;
    const struct offset_lookup *failed = take_lookups(call, reset);
    if (failed && !reset->groups.unreachable.count && reset->lookup_retries++ < RETRIES_MAX) {
        rest_then_after(call, RETRY_MS, look_up_offsets);
        return;
    }
    if (failed) {
        rest_fails_with(call, failed->error,
                        arena_printf(&call->arena,
                                     "cannot get the offsets of %.*s-%d from its leader; nothing was changed",
                                     STR_ARG(failed->id.topic), failed->id.index));
        return;
    }
    for (size_t i = 0; i < reset->count; i++) {
        reset->partitions[i].end = reset->ends.items[i].offset;
        reset->partitions[i].new_offset = new_offset(reset, i);
    }
    if (reset->dry_run)
        reply_offsets(call);
    else
        find_coordinator(call);
}

static void look_up(struct rest_call *call, struct offset_lookups *lookups, int64_t timestamp)
{
    const struct reset *reset = call->state;
    if (!lookups->items)
        lookups->items = arena_alloc(&call->arena, reset->count * sizeof *lookups->items);
    lookups->count = reset->count;
    for (size_t i = 0; i < reset->count; i++)
        lookups->items[i].id = reset->partitions[i].id;
    offset_lookups_ask(call, lookups, timestamp);
}

static void look_up_offsets(struct rest_call *call)
{
    struct reset *reset = call->state;
    call->timeout_ms = REST_TIMEOUT_MS; /* A search by time may have to read the remote store. */
    look_up(call, &reset->starts, OFFSET_EARLIEST);
    look_up(call, &reset->ends, OFFSET_LATEST);
    if (reset->target == TO_TIMESTAMP)
        look_up(call, &reset->times, reset->value);
    rest_then(call, on_looked_up);
}

/* ---- the partitions ---- */

static int32_t index_at(struct rest_call *call, const struct reset *reset, size_t i)
{
    return (int32_t)rest_value_int(call, json_array_get(reset->indexes, i), "a partition",
                                   (struct rest_range){0, INT32_MAX, 0});
}

static void choose_of_topic(struct rest_call *call, struct reset *reset)
{
    const struct topic *topic = image_topic(call->admin->view->image, reset->topic);
    if (!topic || !topic->partition_count) {
        rest_fail(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "there is no topic %.*s", STR_ARG(reset->topic));
        return;
    }
    bool *chosen = arena_zalloc(&call->arena, (size_t)topic->partition_count * sizeof *chosen);
    for (size_t i = 0; i < json_array_size(reset->indexes); i++) {
        int32_t index = index_at(call, reset, i);
        if (topic_partition(topic, index))
            chosen[index] = true;
        else
            rest_fail(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "topic %s has no partition %d", topic->name,
                      index);
    }
    reset->partitions = arena_alloc(&call->arena, (size_t)topic->partition_count * sizeof *reset->partitions);
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (chosen[i] || !reset->indexes)
            reset->partitions[reset->count++].id = (struct topic_partition_id){reset->topic, i};
}

static void choose_committed(struct rest_call *call, struct reset *reset, const struct described_group *group)
{
    reset->partitions = arena_alloc(&call->arena, (group->partitions.count + 1) * sizeof *reset->partitions);
    for (size_t i = 0; i < group->partitions.count; i++) {
        struct topic_partition_id id = group->partitions.items[i].id;
        if (topic_partition(image_topic(call->admin->view->image, id.topic), id.index))
            reset->partitions[reset->count++].id = id;
    }
    if (!group->is_described)
        rest_fail(call, 404, "GROUP_ID_NOT_FOUND", "there is no group %.*s; to create it, name a topic",
                  STR_ARG(group->id));
    else if (!reset->count)
        rest_fail(call, 409, "NO_OFFSET_FOR_PARTITION", "the group has no committed offsets; name a topic");
}

static void choose_partitions(struct rest_call *call)
{
    struct reset *reset = call->state;
    const struct described_group *group = reset->groups.list.items;
    if (group->members.count)
        fail_active(call);
    else if (reset->topic.size >= 0)
        choose_of_topic(call, reset);
    else
        choose_committed(call, reset, group);
    for (size_t i = 0; i < reset->count && !call->ended; i++) {
        struct reset_partition *partition = &reset->partitions[i];
        const struct group_partition *known =
            group->partitions.count ? bsearch(partition, group->partitions.items, group->partitions.count,
                                              sizeof *known, compare_partition_ids)
                                    : NULL;
        partition->old_offset = known ? known->committed : -1;
        if (!reset->dry_run &&
            begins_topic(reset, i)) /* Before the commit, which would do the other topics. */
            rest_authorize(call, ACL_READ, ACL_TOPIC, partition->id.topic);
        if (reset->target == TO_SHIFT && partition->old_offset < 0)
            rest_fail(call, 409, "NO_OFFSET_FOR_PARTITION",
                      "the group has no committed offset to shift in %.*s-%d", STR_ARG(partition->id.topic),
                      partition->id.index);
    }
    if (!call->ended)
        look_up_offsets(call);
}

/* ---- the request ---- */

static void read_target(struct rest_call *call, struct reset *reset)
{
    static const char *const names[TARGETS] = {"earliest", "latest", "offset", "timestamp", "shift"};
    struct str to = rest_member_str(call, call->body, "to", true);
    int target = 0;
    while (target < TARGETS && !str_is(to, names[target]))
        target++;
    reset->target = (enum target)target;
    if (target == TARGETS)
        rest_fail(call, 400, "INVALID_REQUEST", "to must be earliest, latest, offset, timestamp or shift");
    bool needs_value = target != TO_EARLIEST && target != TO_LATEST;
    if (rest_member(call, call->body, "value", needs_value) && !needs_value)
        rest_fail(call, 400, "INVALID_REQUEST", "earliest and latest take no value");
    reset->value = rest_member_int(call, call->body, "value",
                                   (struct rest_range){target == TO_SHIFT ? INT64_MIN : 0, INT64_MAX, 0});
}

void rest_reset_offsets(struct rest_call *call)
{
    struct reset *reset = call->state = arena_zalloc(&call->arena, sizeof *reset);
    call->on_free = group_query_free;
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "to,value,topic,partitions,dryRun");
    read_target(call, reset);
    reset->dry_run = rest_member_bool(call, call->body, "dryRun", false);
    reset->indexes = rest_member(call, call->body, "partitions", false);
    reset->topic = rest_member_str(call, call->body, "topic", reset->indexes != NULL);
    if (reset->indexes && json_array_size(reset->indexes) == 0)
        rest_fail(call, 400, "INVALID_REQUEST", "partitions must be an array of at least one number");
    for (size_t i = 0; i < json_array_size(reset->indexes); i++)
        index_at(call, reset, i);
    if (!call->ended &&
        rest_authorize(call, reset->dry_run ? ACL_DESCRIBE : ACL_READ, ACL_GROUP, call->params[0]) &&
        (reset->topic.size < 0 || rest_authorize(call, ACL_DESCRIBE, ACL_TOPIC, reset->topic)))
        group_query_find_one(call, choose_partitions);
}
