/* reset.c - see reset.h. */
#include "broker/front/operations/reset.h"

#include "common/minmax.h"
#include "protocol/kafka_error.h"

struct reset_partition *reset_add(struct reset *reset, struct topic_partition_id id, int64_t committed)
{
    struct reset_partition *partition = vec_add(&reset->partitions);
    *partition = (struct reset_partition){.id = id, .committed = committed, .value = reset->value};
    return partition;
}

const struct reset_partition *reset_find_unshiftable(const struct reset *reset)
{
    for (size_t i = 0; reset->target == RESET_SHIFT && i < reset->partitions.count; i++)
        if (reset->partitions.items[i].committed < 0)
            return &reset->partitions.items[i];
    return NULL;
}

bool reset_needs(const struct reset *reset, enum reset_lookup lookup, int64_t *timestamp)
{
    /* A negative time would have one of the special meanings. */
    const int64_t timestamps[] = {OFFSET_EARLIEST, OFFSET_LATEST, max_of(reset->value, 0)};
    *timestamp = timestamps[lookup];

    switch (lookup) {
    case RESET_START: return reset->target != RESET_LATEST && reset->target != RESET_CURRENT;
    case RESET_END: return reset->target != RESET_EARLIEST;
    default: return reset->target == RESET_TIMESTAMP;
    }
}

static int64_t wanted_offset(enum reset_target target, const struct reset_partition *partition)
{
    int64_t committed = partition->committed, value = partition->value, end = partition->found[RESET_END];
    switch (target) {
    case RESET_EARLIEST: return partition->found[RESET_START];
    case RESET_OFFSET: return value;
    case RESET_TIMESTAMP: return partition->found[RESET_BY_TIME] < 0 ? end : partition->found[RESET_BY_TIME];
    case RESET_SHIFT: return value > INT64_MAX - committed ? INT64_MAX : committed + value;
    case RESET_LAST: return end - value;
    case RESET_CURRENT: return committed < 0 ? end : committed;
    default: return end;
    }
}

static void plan_partition(enum reset_target target, struct reset_partition *partition)
{
    partition->offset = partition->wanted = wanted_offset(target, partition);
    partition->outcome = RESET_AS_ASKED;
    if (target == RESET_EARLIEST || target == RESET_LATEST || target == RESET_CURRENT)
        return;

    if (partition->offset < partition->found[RESET_START])
        partition->offset = partition->found[RESET_START];
    if (partition->offset > partition->found[RESET_END])
        partition->offset = partition->found[RESET_END];

    /* The last 100 records of a shorter partition are all of its records, which is what was asked. */
    if ((target == RESET_OFFSET || target == RESET_SHIFT) && partition->offset != partition->wanted)
        partition->outcome = partition->wanted < partition->offset ? RESET_BEFORE_START : RESET_AFTER_END;
    if (target == RESET_TIMESTAMP && partition->found[RESET_BY_TIME] < 0)
        partition->outcome = RESET_NO_LATER_RECORD;
}

void reset_plan(struct reset *reset)
{
    verify(!reset_find_unshiftable(reset));
    for (size_t i = 0; i < reset->partitions.count; i++)
        plan_partition(reset->target, &reset->partitions.items[i]);
}

struct reset_effect reset_effect_of(const struct reset_partition *partition, int64_t unfinished)
{
    int64_t end = partition->found[RESET_END];
    int64_t from = min_of(max_of(partition->committed, partition->found[RESET_START]), end);
    int64_t to = min_of(partition->offset, end);
    int64_t back = max_of(from - to, 0), passed = max_of(to - from, 0), ahead = end - from;

    if (partition->committed < 0)
        return (struct reset_effect){.skipped = passed, .is_exact = true};
    if (unfinished < 0)
        return (struct reset_effect){.repeated = end - to, .skipped = passed};

    /* Only the number of the finished records is known, and not on which side of the new offset they are. */
    int64_t finished = max_of(ahead - unfinished, 0);
    int64_t after_most = min_of(finished, ahead - passed), after_least = max_of(finished - passed, 0);
    return (struct reset_effect){.repeated = back + after_most,
                                 .skipped = passed - (finished - after_most),
                                 .is_exact = after_most == after_least};
}

/* ---- the commit ---- */

bool reset_config_means_share(struct str name)
{
    return str_take_prefix(&name, "share.") || str_take_prefix(&name, "errors.deadletterqueue.");
}

static const void *commit_request(const struct reset *reset, struct str group, struct arena *arena)
{
    size_t room = reset->partitions.count + 1;
    struct offset_commit_request *request = wire_new(arena, offset_commit_request);
    struct offset_commit_request_topic *topic = NULL;
    struct offset_commit_request_partition *partitions = arena_alloc(arena, room * sizeof *partitions);
    request->group_id = group;
    request->topics.items = arena_alloc(arena, room * sizeof *topic);

    for (size_t i = 0; i < reset->partitions.count; i++) {
        const struct reset_partition *from = &reset->partitions.items[i];
        if (!topic || !str_eq(topic->name, from->id.topic)) {
            topic = &request->topics.items[request->topics.count++];
            *topic = (struct offset_commit_request_topic){.name = from->id.topic,
                                                          .partitions = {&partitions[i], 0}};
        }
        partitions[i] = (struct offset_commit_request_partition){from->id.index, from->offset, -1, STR("")};
        topic->partitions.count++;
    }
    return request;
}

static const void *alter_request(const struct reset *reset, struct str group, struct arena *arena)
{
    size_t room = reset->partitions.count + 1;
    struct alter_share_group_offsets_request *request = wire_new(arena, alter_share_group_offsets_request);
    struct alter_share_group_offsets_request_topic *topic = NULL;
    struct alter_share_group_offsets_request_partition *partitions =
        arena_alloc(arena, room * sizeof *partitions);
    request->group_id = group;
    request->topics.items = arena_alloc(arena, room * sizeof *topic);

    for (size_t i = 0; i < reset->partitions.count; i++) {
        const struct reset_partition *from = &reset->partitions.items[i];
        if (!topic || !str_eq(topic->topic_name, from->id.topic)) {
            topic = &request->topics.items[request->topics.count++];
            *topic = (struct alter_share_group_offsets_request_topic){from->id.topic, {&partitions[i], 0}};
        }
        partitions[i] = (struct alter_share_group_offsets_request_partition){from->id.index, from->offset};
        topic->partitions.count++;
    }
    return request;
}

struct reset_commit reset_commit(const struct reset *reset, struct str group, bool is_share,
                                 struct arena *arena)
{
    if (is_share)
        return (struct reset_commit){API_ALTER_SHARE_GROUP_OFFSETS, 0, alter_request(reset, group, arena)};
    return (struct reset_commit){API_OFFSET_COMMIT, 9, commit_request(reset, group, arena)};
}

static int16_t commit_error(const struct offset_commit_response *response)
{
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++)
            if (response->topics.items[t].partitions.items[p].error_code)
                return response->topics.items[t].partitions.items[p].error_code;
    return KE_NONE;
}

static int16_t alter_error(const struct alter_share_group_offsets_response *response, struct str *message)
{
    int16_t error = response->error_code;
    *message = response->error_message;
    for (int32_t t = 0; t < response->responses.count; t++)
        for (int32_t p = 0; !error && p < response->responses.items[t].partitions.count; p++) {
            error = response->responses.items[t].partitions.items[p].error_code;
            *message = response->responses.items[t].partitions.items[p].error_message;
        }
    return error;
}

int16_t reset_commit_error(bool is_share, const void *response, struct str *message)
{
    *message = STR_NULL;
    return is_share ? alter_error(response, message) : commit_error(response);
}

bool reset_error_means_members(int16_t error)
{
    return error == KE_UNKNOWN_MEMBER_ID || error == KE_REBALANCE_IN_PROGRESS || error == KE_NON_EMPTY_GROUP;
}
