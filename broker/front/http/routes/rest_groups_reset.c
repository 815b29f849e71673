/*
 * rest_groups_reset.c - POST /v1/groups/{group}/reset-offsets; see rest_groups.h.
 *
 * As in kafka-consumer-groups, a group with members is refused even in a dry run, and a new offset is kept
 * between the partition's start and end. The coordinator refuses the commit if a member joins meanwhile.
 */
#include "broker/front/http/routes/rest_groups.h"
#include "broker/front/operations/reset.h"
#include "common/sort.h"

#include <jansson.h>

struct reset_call {
    struct group_query groups; /* First. */
    struct reset plan;         /* Its partitions are sorted. The lookups are in the same order. */
    struct str topic;          /* Null: all with a committed offset. */
    json_t *indexes;           /* NULL: all of the topic. */
    json_t *offsets;           /* NULL unless the request has an offset for each partition. */
    bool dry_run;

    struct offset_lookups lookups[RESET_LOOKUPS];
    int lookup_retries;
    struct rest_answer *commit;
};

static void fail_active(struct rest_call *call)
{
    rest_fail(call, 409, "NON_EMPTY_GROUP",
              "offsets can be reset only while the group has no members; stop its consumers first");
}

static void put_effect(struct json_out *out, const struct described_group *group,
                       const struct reset_partition *partition)
{
    const struct described_partition *before = group_find_partition(group, partition->id);
    int64_t unfinished = INT64_MAX;
    if (group->type == GROUP_TYPE_SHARE && before)
        unfinished = before->lag < 0 ? -1 : sum_capped(before->lag, max_of(before->waiting, 0));

    struct reset_effect effect = reset_effect_of(partition, unfinished);
    json_out_int(out, "repeated", effect.repeated);
    json_out_int(out, "skipped", effect.skipped);
    json_out_bool(out, "exact", effect.is_exact);
}

static void reply_offsets(struct rest_call *call)
{
    const struct reset_call *reset = call->state;
    struct json_out *out = &call->out;
    json_out_object(out, NULL);
    json_out_bool(out, "dryRun", reset->dry_run);
    json_out_array(out, "partitions");
    for (size_t i = 0; i < reset->plan.partitions.count; i++) {
        const struct reset_partition *partition = &reset->plan.partitions.items[i];
        json_out_object(out, NULL);
        json_out_str(out, "topic", partition->id.topic);
        json_out_int(out, "partition", partition->id.index);
        json_out_count(out, "oldOffset", partition->committed);
        json_out_int(out, "newOffset", partition->offset);
        json_out_int(out, "endOffset", partition->found[RESET_END]);
        put_effect(out, reset->groups.list.items, partition);
        json_out_end(out);
    }
    json_out_end(out);
    json_out_end(out);
    rest_reply(call, 200);
}

/* ---- the commit ---- */

static bool is_share_group(const struct reset_call *reset)
{
    return reset->groups.list.items[0].type == GROUP_TYPE_SHARE;
}

static rest_step find_coordinator;

/* A retry commits the same offsets, so a shift is applied once. */
static void on_committed(struct rest_call *call)
{
    const struct reset_call *reset = call->state;
    const void *response = reset->commit->response;
    struct str message;
    int16_t error = response ? reset_commit_error(is_share_group(reset), response, &message) : KE_NONE;
    if (group_query_retry(call, reset->commit, error, find_coordinator))
        return;
    if (reset_error_means_members(error))
        fail_active(call);
    else if (!rest_fails_with(call, error, STR_NULL))
        reply_offsets(call);
}

static void commit(struct rest_call *call)
{
    struct reset_call *reset = call->state;
    int32_t coordinator = reset->groups.list.items[0].coordinator;
    struct reset_commit made =
        reset_commit(&reset->plan, call->params[0], is_share_group(reset), &call->arena);
    reset->commit = rest_ask(call, coordinator, made.key, made.version, made.request);
    rest_then(call, on_committed);
}

static void find_coordinator(struct rest_call *call)
{
    group_query_find_coordinator(call, true, commit);
}

/* ---- the new offsets ---- */

static rest_step look_up_offsets;

/* Returns a lookup that has failed, or NULL. */
static const struct offset_lookup *take_lookups(struct rest_call *call, struct reset_call *reset)
{
    for (enum reset_lookup kind = RESET_START; kind < RESET_LOOKUPS; kind++) {
        struct offset_lookups *lookups = &reset->lookups[kind];
        offset_lookups_take(call, lookups);
        for (size_t i = 0; i < lookups->count; i++) {
            if (lookups->items[i].error)
                return &lookups->items[i];
            reset->plan.partitions.items[i].found[kind] = lookups->items[i].offset;
        }
    }
    return NULL;
}

static void on_looked_up(struct rest_call *call)
{
    enum { RETRY_MS = 100, RETRIES_MAX = 20 }; /* For a leader that is new. */
    struct reset_call *reset = call->state;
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
    reset_plan(&reset->plan);
    if (reset->dry_run)
        reply_offsets(call);
    else
        find_coordinator(call);
}

static void look_up(struct rest_call *call, struct offset_lookups *lookups, int64_t timestamp)
{
    const struct reset_call *reset = call->state;
    if (!lookups->items)
        lookups->items = arena_alloc(&call->arena, reset->plan.partitions.count * sizeof *lookups->items);
    lookups->count = reset->plan.partitions.count;
    for (size_t i = 0; i < reset->plan.partitions.count; i++)
        lookups->items[i].id = reset->plan.partitions.items[i].id;
    offset_lookups_ask(call, lookups, timestamp);
}

static void look_up_offsets(struct rest_call *call)
{
    struct reset_call *reset = call->state;
    call->timeout_ms = REST_TIMEOUT_MS; /* A search by time may have to read the remote store. */
    for (enum reset_lookup kind = RESET_START; kind < RESET_LOOKUPS; kind++) {
        int64_t timestamp;
        if (reset_needs(&reset->plan, kind, &timestamp) || kind != RESET_BY_TIME) /* The reply needs both. */
            look_up(call, &reset->lookups[kind], timestamp);
    }
    rest_then(call, on_looked_up);
}

/* ---- the partitions ---- */

static int32_t index_at(struct rest_call *call, const struct reset_call *reset, size_t i)
{
    return (int32_t)rest_value_int(call, json_array_get(reset->indexes, i), "a partition",
                                   (struct rest_range){0, INT32_MAX, 0});
}

static struct reset_partition *add_partition(struct reset_call *reset, struct topic_partition_id id)
{
    const struct described_group *group = reset->groups.list.items;
    return reset_add(&reset->plan, id, group_committed_offset(group, id.topic, id.index));
}

static void choose_of_topic(struct rest_call *call, struct reset_call *reset)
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
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (chosen[i] || !reset->indexes)
            add_partition(reset, (struct topic_partition_id){reset->topic, i});
}

static void choose_listed(struct rest_call *call, struct reset_call *reset)
{
    for (size_t i = 0; i < json_array_size(reset->offsets) && !call->ended; i++) {
        json_t *item = json_array_get(reset->offsets, i);
        rest_allow_members(call, item, "topic,partition,offset");
        struct str topic = rest_member_str(call, item, "topic", true);
        int64_t index = rest_member_int(call, item, "partition", (struct rest_range){0, INT32_MAX, -1});
        int64_t offset = rest_member_int(call, item, "offset", (struct rest_range){0, INT64_MAX, -1});
        if (index < 0 || offset < 0)
            rest_fail(call, 400, "INVALID_REQUEST", "each of offsets needs a topic, partition and offset");
        if (call->ended || !rest_authorize(call, ACL_DESCRIBE, ACL_TOPIC, topic))
            return;

        if (!topic_partition(image_topic(call->admin->view->image, topic), (int32_t)index))
            rest_fail(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "there is no partition %.*s-%d",
                      STR_ARG(topic), (int32_t)index);
        add_partition(reset, (struct topic_partition_id){topic, (int32_t)index})->value = offset;
    }

    sort_array(&reset->plan.partitions, compare_partition_ids);
    const struct reset_partition *all = reset->plan.partitions.items;
    for (size_t i = 1; i < reset->plan.partitions.count; i++)
        if (compare_partition_ids(&all[i - 1], &all[i]) == 0)
            rest_fail(call, 400, "INVALID_REQUEST", "offsets names %.*s-%d twice", STR_ARG(all[i].id.topic),
                      all[i].id.index);
}

static void choose_committed(struct rest_call *call, struct reset_call *reset,
                             const struct described_group *group)
{
    for (size_t i = 0; i < group->partitions.count; i++) {
        struct topic_partition_id id = group->partitions.items[i].id;
        if (topic_partition(image_topic(call->admin->view->image, id.topic), id.index))
            add_partition(reset, id);
    }
    if (!group->is_described)
        rest_fail(call, 404, "GROUP_ID_NOT_FOUND", "there is no group %.*s; to create it, name a topic",
                  STR_ARG(group->id));
    else if (!reset->plan.partitions.count)
        rest_fail(call, 409, "NO_OFFSET_FOR_PARTITION",
                  "the group has no committed offsets on topics that you may describe; name a topic");
}

static bool has_share_configs(const struct image *image, struct str group)
{
    const struct config_set *set = image_config_set(image, RESOURCE_GROUP, group);
    struct str name;
    char *value;

    for (size_t at = 0; set && map_next_key(&set->values, &at, &name, &value);)
        if (reset_config_means_share(name))
            return true;
    return false;
}

static void choose_partitions(struct rest_call *call)
{
    struct reset_call *reset = call->state;
    struct described_group *group = reset->groups.list.items;
    if (!group->is_described && has_share_configs(call->admin->view->image, group->id))
        group->type = GROUP_TYPE_SHARE;

    if (group->members.count)
        fail_active(call);
    else if (reset->offsets)
        choose_listed(call, reset);
    else if (reset->topic.size >= 0)
        choose_of_topic(call, reset);
    else
        choose_committed(call, reset, group);

    /* The coordinator would commit the other topics if it refused one. */
    const struct reset_partition *all = reset->plan.partitions.items;
    for (size_t i = 0; !reset->dry_run && i < reset->plan.partitions.count && !call->ended; i++)
        if (i == 0 || !str_eq(all[i - 1].id.topic, all[i].id.topic))
            rest_authorize(call, ACL_READ, ACL_TOPIC, all[i].id.topic);

    const struct reset_partition *lacking = reset_find_unshiftable(&reset->plan);
    if (lacking)
        rest_fail(call, 409, "NO_OFFSET_FOR_PARTITION",
                  "the group has no committed offset to shift in %.*s-%d", STR_ARG(lacking->id.topic),
                  lacking->id.index);
    if (!call->ended)
        look_up_offsets(call);
}

/* ---- the request ---- */

static void read_target(struct rest_call *call, struct reset_call *reset)
{
    static const char *const names[] = {[RESET_EARLIEST] = "earliest",
                                        [RESET_LATEST] = "latest",
                                        [RESET_OFFSET] = "offset",
                                        [RESET_TIMESTAMP] = "timestamp",
                                        [RESET_SHIFT] = "shift"};
    struct str to = rest_member_str(call, call->body, "to", true);
    size_t target = 0;
    while (target < countof(names) && !str_is(to, names[target]))
        target++;
    reset->plan.target = (enum reset_target)target;
    if (target == countof(names))
        rest_fail(call, 400, "INVALID_REQUEST", "to must be earliest, latest, offset, timestamp or shift");
    bool needs_value = target != RESET_EARLIEST && target != RESET_LATEST && !reset->offsets;
    if (rest_member(call, call->body, "value", needs_value) && !needs_value)
        rest_fail(call, 400, "INVALID_REQUEST", "earliest, latest and offsets take no value");
    reset->plan.value = rest_member_int(
        call, call->body, "value", (struct rest_range){target == RESET_SHIFT ? INT64_MIN : 0, INT64_MAX, 0});
}

static void free_reset(struct rest_call *call)
{
    struct reset_call *reset = call->state;
    vec_free(&reset->plan.partitions);
    group_query_free(call);
}

void rest_reset_offsets(struct rest_call *call)
{
    struct reset_call *reset = call->state = arena_zalloc(&call->arena, sizeof *reset);
    call->on_free = free_reset;
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "to,value,topic,partitions,offsets,dryRun");
    reset->offsets = rest_member_array(call, call->body, "offsets", GROUP_OFFSETS_MAX);
    read_target(call, reset);
    reset->dry_run = rest_member_bool(call, call->body, "dryRun", false);
    reset->indexes = rest_member(call, call->body, "partitions", false);
    reset->topic = rest_member_str(call, call->body, "topic", reset->indexes != NULL);
    if (reset->offsets && (reset->plan.target != RESET_OFFSET || reset->topic.size >= 0))
        rest_fail(call, 400, "INVALID_REQUEST",
                  "with offsets, to must be offset, and topic must be left out");
    if (reset->indexes && json_array_size(reset->indexes) == 0)
        rest_fail(call, 400, "INVALID_REQUEST", "partitions must be an array of at least one number");
    for (size_t i = 0; i < json_array_size(reset->indexes); i++)
        index_at(call, reset, i);
    if (!call->ended &&
        rest_authorize(call, reset->dry_run ? ACL_DESCRIBE : ACL_READ, ACL_GROUP, call->params[0]) &&
        (reset->topic.size < 0 || rest_authorize(call, ACL_DESCRIBE, ACL_TOPIC, reset->topic)))
        group_query_find_one(call, choose_partitions);
}
