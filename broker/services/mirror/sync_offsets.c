/* sync_offsets.c - reading the source's groups and their offsets; see sync_offsets.h. */
#include "broker/services/mirror/sync_offsets.h"

#include "common/minmax.h"
#include "protocol/kafka_error.h"

enum { LIST_GROUPS_MAX = 5, DESCRIBE_ACLS_MIN = 1, DESCRIBE_ACLS_MAX = 3 };
/* From 2 on it yields all topics, from 8 on of several groups; 10 has no topic names. */
enum { OFFSET_FETCH_MIN = 2, OFFSET_FETCH_BATCHES = 8, OFFSET_FETCH_MAX = 9 };
enum { BATCH_GROUPS = 100, SINGLE_CALLS = 32 }; /* At one broker in one wave. */
enum { GROUP_ID_BYTES = 1024, ENTRY_BYTES = 128, HELD_MB_MAX = 256 };

/* A broker of the source, which coordinates the groups that it lists. */
struct listing {
    int32_t broker_id;
    struct source_group **groups;
    int32_t count, next;
    int open_calls; /* After a wave: those that failed. */
    bool single;    /* Its OffsetFetch takes one group. */
};

struct fetch_work {
    struct listing *listings;
    int32_t count;
};

struct batch {
    struct listing *listing;
    int32_t first, count;
};

/* ---- what is held ---- */

static void remove_offset(struct source_groups *groups, struct source_group *group,
                          struct source_offset *offset)
{
    groups->bytes -= ENTRY_BYTES + (int64_t)strlen(offset->metadata);
    map_remove(&group->offsets, &offset->key, sizeof offset->key);
    mem_free(offset);
}

static void remove_group(struct source_groups *groups, struct source_group *group)
{
    struct source_offset *offset;
    for (size_t at = 0; map_next(&group->offsets, &at, &offset);)
        remove_offset(groups, group, offset);
    groups->bytes -= ENTRY_BYTES + (int64_t)strlen(group->id);
    map_remove_str(&groups->by_id, str_of(group->id));
    map_free(&group->offsets);
    mem_free(group);
}

static void free_state(struct sync_task *task)
{
    struct source_groups *groups = task->state;
    struct source_group *group;
    if (!groups)
        return;
    for (size_t at = 0; map_next(&groups->by_id, &at, &group);)
        remove_group(groups, group);
    verify(groups->bytes == 0);
    map_free(&groups->by_id);
    map_free(&groups->lowered);
    mem_free(groups);
    task->state = NULL;
}

static bool take_room(struct sync_task *task, struct str text)
{
    struct source_groups *groups = task->state;
    if (groups->bytes + ENTRY_BYTES + text.size > (int64_t)HELD_MB_MAX << 20) {
        sync_fail(task, "the source's group offsets take more than %d MiB; narrow mirror.groups.include",
                  HELD_MB_MAX);
        return false;
    }
    groups->bytes += ENTRY_BYTES + text.size;
    return true;
}

/* ---- OffsetFetch ---- */

static void note_error(struct sync_task *task, const struct source_group *group, int16_t error)
{
    if (error == KE_GROUP_AUTHORIZATION_FAILED)
        sync_problem(
            task,
            "the offsets of group %s are not copied: the mirror's user needs the Describe right on it at "
            "the source",
            group->id);
    else
        sync_retry(task,
                   "the source answers %s for group %s with %s; if that lasts, leave the group out of "
                   "mirror.groups.include",
                   group->share ? "DescribeShareGroupOffsets" : "OffsetFetch", group->id,
                   kafka_error_name(error));
}

void sync_take_offset(struct sync_task *task, struct source_group *group, const struct topic *topic,
                      const struct offset_fetch_response_partition *told)
{
    struct offset_key key = {topic->id, told->partition_index};
    struct source_offset *before = map_get(&group->offsets, &key, sizeof key);
    struct str metadata = told->metadata;
    if (told->error_code) {
        note_error(task, group, told->error_code);
        if (before)
            before->round = task->round;
    }
    if (told->error_code || told->committed_offset < 0 || told->partition_index < 0)
        return;
    if (metadata.size < 0 || metadata.size > INT16_MAX || str_has_nul(metadata)) /* It could not be stored. */
        metadata = STR("");
    enum offset_change change = !before                                    ? OFFSET_FIRST_SEEN
                                : before->offset != told->committed_offset ? OFFSET_MOVED
                                                                           : before->change;
    if (before)
        remove_offset(task->state, group, before);
    if (!take_room(task, metadata))
        return;
    struct source_offset *offset = mem_zalloc(sizeof *offset + (size_t)metadata.size + 1);
    offset->key = key;
    offset->leader_epoch = told->committed_leader_epoch;
    offset->offset = told->committed_offset;
    offset->round = task->round;
    offset->change = change;
    text_join(offset->metadata, (size_t)metadata.size + 1, metadata, "");
    map_put(&group->offsets, &key, sizeof key, offset);
}

const struct topic *sync_copied_topic(const struct sync_task *task, struct str name)
{
    struct mirrored_topic mirrored;
    const struct topic *topic = sync_topic(task, name, &mirrored);
    return topic && sync_source_of(task, name, &mirrored) ? topic : NULL;
}

void sync_end_group(struct sync_task *task, struct source_group *group, int16_t error)
{
    struct source_offset *offset;
    if (error && error != KE_GROUP_ID_NOT_FOUND) { /* Deleted since it was listed, or a share group. */
        note_error(task, group, error);
        return;
    }
    for (size_t at = 0; map_next(&group->offsets, &at, &offset);)
        if (offset->round != task->round)
            remove_offset(task->state, group, offset);
}

static void take_single(struct sync_task *task, struct source_group *group,
                        const struct offset_fetch_response *response)
{
    for (int32_t t = 0; !response->error_code && t < response->topics.count; t++) {
        const struct topic *topic = sync_copied_topic(task, response->topics.items[t].name);
        for (int32_t p = 0; topic && p < response->topics.items[t].partitions.count; p++)
            sync_take_offset(task, group, topic, &response->topics.items[t].partitions.items[p]);
    }
    sync_end_group(task, group, response->error_code);
}

static void take_batched(struct sync_task *task, struct source_group *group,
                         const struct offset_fetch_response_group *told)
{
    for (int32_t t = 0; !told->error_code && t < told->topics.count; t++) {
        const struct topic *topic = sync_copied_topic(task, told->topics.items[t].name);
        for (int32_t p = 0; topic && p < told->topics.items[t].partitions.count; p++) {
            const struct offset_fetch_response_group_topic_partition *one =
                &told->topics.items[t].partitions.items[p];
            sync_take_offset(task, group, topic,
                             &(struct offset_fetch_response_partition){
                                 one->partition_index, one->committed_offset, one->committed_leader_epoch,
                                 one->metadata, one->error_code});
        }
    }
    sync_end_group(task, group, told->error_code);
}

static void on_offsets(struct sync_task *task, void *item, const void *body)
{
    const struct offset_fetch_response *response = body;
    const struct batch *batch = item;
    struct source_group **asked = batch->listing->groups + batch->first;
    batch->listing->open_calls--;
    if (source_reply_version(task->sync->source) < OFFSET_FETCH_BATCHES) {
        take_single(task, asked[0], response);
        if (!batch->listing->single)
            batch->listing->next = batch->first + 1;
        batch->listing->single = true;
        return;
    }
    for (int32_t i = 0; i < batch->count; i++) {
        int32_t g = 0;
        while (g < response->groups.count && !str_is(response->groups.items[g].group_id, asked[i]->id))
            g++;
        if (g < response->groups.count)
            take_batched(task, asked[i], &response->groups.items[g]);
        else
            note_error(task, asked[i], KE_UNKNOWN_SERVER_ERROR);
    }
}

/* The version is not known before the first response, so the request has the fields of both forms. */
static void fetch_batch(struct sync_task *task, struct listing *listing, int32_t most)
{
    struct batch *batch = arena_alloc(&task->arena, sizeof *batch);
    struct arena arena = {0};
    struct offset_fetch_request *request = wire_new(&arena, offset_fetch_request);
    int32_t left = listing->count - listing->next;
    *batch = (struct batch){listing, listing->next, min_of(left, most)};
    listing->next += batch->count;
    listing->open_calls++;
    wire_array(&arena, &request->groups, offset_fetch_request_group, batch->count);
    for (int32_t i = 0; i < batch->count; i++) {
        request->groups.items[i].group_id = arena_str(&arena, str_of(listing->groups[batch->first + i]->id));
        request->groups.items[i].topics.count = -1;
    }
    request->group_id = request->groups.items[0].group_id;
    request->topics.count = -1;
    sync_call_source(task,
                     &(struct sync_call){listing->broker_id, API_OFFSET_FETCH, OFFSET_FETCH_MIN,
                                         OFFSET_FETCH_MAX, on_offsets, batch},
                     &arena, request);
}

static void fetch_wave(struct sync_task *task)
{
    struct fetch_work *work = task->work;
    task->next = sync_read_shares;
    for (int32_t i = 0; i < work->count; i++) {
        struct listing *listing = &work->listings[i];
        if (listing->open_calls) /* Each further wave might wait for a timeout. */
            continue;
        for (int n = listing->single ? SINGLE_CALLS : 1; n > 0 && listing->next < listing->count; n--) {
            fetch_batch(task, listing, listing->single ? 1 : BATCH_GROUPS);
            task->next = fetch_wave;
        }
    }
}

/* ---- ListGroups ---- */

static struct source_group *take_group(struct sync_task *task, struct str id)
{
    struct source_groups *groups = task->state;
    struct source_group *group = map_get_str(&groups->by_id, id);
    if (id.size > GROUP_ID_BYTES || str_has_nul(id)) {
        sync_problem(task,
                     "a group of the source is not copied: its id has more than %d bytes, or a NUL character",
                     GROUP_ID_BYTES);
        return NULL;
    }
    if (!group && take_room(task, id)) {
        group = mem_zalloc(sizeof *group + (size_t)id.size + 1);
        text_join(group->id, (size_t)id.size + 1, id, "");
        map_put_str(&groups->by_id, id, group);
    }
    if (group)
        group->round = task->round;
    return group;
}

static bool is_selected(const struct sync_task *task, struct str id)
{
    return selection_has_group(&task->sync->selection, id);
}

/* The source may have deleted a group and made one of the other type with its id. */
static void set_type(struct sync_task *task, struct source_group *group, bool share)
{
    struct source_offset *offset;

    for (size_t at = 0; group->share != share && map_next(&group->offsets, &at, &offset);)
        remove_offset(task->state, group, offset);
    group->share = share;
}

static void on_groups(struct sync_task *task, void *item, const void *body)
{
    const struct list_groups_response *response = body;
    struct listing *listing = item;
    if (response->error_code == KE_CLUSTER_AUTHORIZATION_FAILED ||
        response->error_code == KE_GROUP_AUTHORIZATION_FAILED)
        sync_fail(task,
                  "group offsets are not copied: the mirror's user needs the Describe right on the source "
                  "cluster; or set consumer.offset.sync.enable=false");
    else if (response->error_code)
        sync_retry(task,
                   "the source broker %d answers ListGroups with %s; if that lasts, set "
                   "consumer.offset.sync.enable=false",
                   listing->broker_id, kafka_error_name(response->error_code));
    listing->groups =
        arena_alloc(&task->arena, (size_t)response->groups.count * sizeof(struct source_group *));
    for (int32_t i = 0; i < response->groups.count; i++) {
        const struct list_groups_response_group *told = &response->groups.items[i];
        if (!is_selected(task, told->group_id))
            continue;
        struct source_group *group = take_group(task, told->group_id);
        if (!group)
            continue;

        set_type(task, group,
                 str_is(told->protocol_type, "share") || str_is_any_case(told->group_type, "share"));
        group->broker_id = listing->broker_id;
        if (!group->share)
            listing->groups[listing->count++] = group;
    }
}

static void forget_unlisted(struct sync_task *task)
{
    struct source_groups *groups = task->state;
    struct source_group *group;
    bool complete = !task->source_failed && !task->incomplete;
    for (size_t at = 0; map_next(&groups->by_id, &at, &group);)
        if (group->round != task->round && (complete || !is_selected(task, str_of(group->id))))
            remove_group(groups, group);
    fetch_wave(task);
}

static bool has_planned_promotion(const struct sync_task *task)
{
    const struct topic *topic;
    struct mirrored_topic mirrored;

    for (size_t at = 0;
         (topic = image_next_mirrored(sync_image(task), str_of(task->sync->mirror->name), &at));)
        if (sync_topic(task, str_of(topic->name), &mirrored) && mirrored.promoting && !mirrored.forced)
            return true;
    return false;
}

static void on_cluster_right(struct sync_task *task, void *item, const void *body)
{
    const struct describe_acls_response *response = body;
    (void)item;
    if (response->error_code != KE_CLUSTER_AUTHORIZATION_FAILED)
        return;

    sync_problem(task,
                 "group offsets may be missing: the source lists only the groups that the mirror's user "
                 "may describe; give it the Describe right on the source cluster, or name the groups in "
                 "mirror.groups.include");
    task->source_failed |= has_planned_promotion(task);
}

static void on_unknown_right(struct sync_task *task, void *item)
{
    (void)task;
    (void)item;
}

/*
 * Without Describe on the cluster, ListGroups leaves out groups and reports no error. DescribeAcls needs the
 * same right, and does report it. A user who has chosen the groups knows which ones to expect.
 */
static void ask_cluster_right(struct sync_task *task)
{
    if (map_get_str(&sync_settings(task)->values, STR("mirror.groups.include")))
        return;

    struct arena arena = {0};
    struct describe_acls_request *request = wire_new(&arena, describe_acls_request);
    request->resource_type_filter = ACL_CLUSTER;
    request->pattern_type_filter = request->operation = request->permission_type = ACL_ANY;
    request->resource_name_filter = request->principal_filter = request->host_filter = STR_NULL;
    sync_call_optional(task,
                       &(struct sync_call){SOURCE_ANY, API_DESCRIBE_ACLS, DESCRIBE_ACLS_MIN,
                                           DESCRIBE_ACLS_MAX, on_cluster_right, NULL},
                       on_unknown_right, &arena, request);
}

static void list_groups(struct sync_task *task)
{
    const struct source_topic *offsets = map_get_str(&task->source_topics, OFFSETS_TOPIC);
    struct fetch_work *work = task->work = arena_zalloc(&task->arena, sizeof *work);
    struct str key;
    void *unused;
    for (int32_t i = 0; offsets && i < offsets->partition_count; i++)
        if (offsets->leaders[i] < 0) /* No broker lists its groups. */
            sync_retry(task, "a partition of the source's __consumer_offsets has no leader");
    work->listings = arena_zalloc(&task->arena, task->source_brokers.count * sizeof *work->listings);
    for (size_t at = 0; map_next_key(&task->source_brokers, &at, &key, &unused);) {
        struct listing *listing = &work->listings[work->count++];
        struct arena arena = {0};
        struct list_groups_request *request = wire_new(&arena, list_groups_request);
        listing->broker_id = sync_broker_id(key);
        sync_call_source(
            task,
            &(struct sync_call){listing->broker_id, API_LIST_GROUPS, 0, LIST_GROUPS_MAX, on_groups, listing},
            &arena, request);
    }
    ask_cluster_right(task);
    task->next = forget_unlisted;
}

static void begin(struct sync_task *task)
{
    if (!task->state)
        task->state = mem_zalloc(sizeof(struct source_groups));
    sync_ask_metadata(task, NULL, -1);
    task->next = list_groups;
}

static void check(const struct sync_task *task)
{
    const struct source_groups *groups = task->state;
    const struct source_group *group;
    const struct source_offset *offset;
    int64_t bytes = 0;
    for (size_t at = 0; groups && map_next(&groups->by_id, &at, &group);) {
        bytes += ENTRY_BYTES + (int64_t)strlen(group->id);
        for (size_t next = 0; map_next(&group->offsets, &next, &offset);)
            bytes += ENTRY_BYTES + (int64_t)strlen(offset->metadata);
    }
    verify(bytes == (groups ? groups->bytes : 0));
}

const struct sync_kind sync_offsets_kind = {.enable = "consumer.offset.sync.enable",
                                            .interval = "consumer.offset.sync.ms",
                                            .begin = begin,
                                            .free_state = free_state,
                                            .check = check};
