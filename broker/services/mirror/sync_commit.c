/* sync_commit.c - sending the source's group offsets to our coordinators; see sync_offsets.h. */
#include "broker/services/mirror/sync_offsets.h"

#include "broker/coordinators/coordinator/coordinator.h"
#include "common/bugs.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"

enum { WAVE_GROUPS = 1000, WAVE_BYTES = 512 * 1024, OFFSET_BYTES = 48 };

/* A partition that was truncated since offsets were last lowered. */
struct cut {
    struct offset_key key;
    uintptr_t notes;
};

struct commit_work {
    struct cut *cuts;
    int32_t cut_count;
    size_t at; /* In the groups: where the next wave begins. */
};

/* One request. */
struct delivery {
    int32_t broker_id;
    struct source_group **groups;
    struct commit_mirror_offsets_request *request; /* Until it is sent. */
    int32_t count;
};

/* NULL: its offsets are not copied at present. */
static const struct topic *open_topic(const struct sync_task *task, struct uuid id,
                                      struct mirrored_topic *mirrored)
{
    const struct topic *topic = image_topic_by_id(sync_image(task), id);
    topic = topic ? sync_topic(task, str_of(topic->name), mirrored) : NULL;
    return topic && (!task->sync->paused || mirrored->forced) ? topic : NULL;
}

static void on_committed(struct sync_task *task, void *item, const void *body)
{
    const struct commit_mirror_offsets_response *response = body;
    const struct delivery *delivery = item;
    struct source_offset *offset;
    if (response->error_code || response->group_errors.count != delivery->count) {
        sync_retry(task, "broker %d of this cluster refuses group offsets with %s", delivery->broker_id,
                   kafka_error_name(response->error_code));
        return;
    }
    for (int32_t i = 0; i < delivery->count; i++) {
        int16_t error = response->group_errors.items[i];
        if (delivery->groups[i]->share && (error == KE_NON_EMPTY_GROUP || error == KE_GROUP_ID_NOT_FOUND)) {
            sync_problem(task, "start offsets of share group %s are not copied: %s", delivery->groups[i]->id,
                         error == KE_NON_EMPTY_GROUP
                             ? "it has members here; stop them until this problem is gone"
                             : "a group of another type has that id here; delete it");
            continue;
        }
        if (error && error != KE_NON_EMPTY_GROUP) {
            sync_retry(task, "the coordinator here refuses the offsets of group %s with %s",
                       delivery->groups[i]->id, kafka_error_name(error));
            continue;
        }
        for (size_t at = 0; map_next(&delivery->groups[i]->offsets, &at, &offset);)
            if (offset->sent)
                offset->change = OFFSET_UNCHANGED;
    }
}

static struct delivery *delivery_to(struct sync_task *task, struct map *deliveries, int32_t broker_id,
                                    struct arena *arena)
{
    struct delivery *delivery = map_get_int(deliveries, broker_id);
    if (delivery)
        return delivery;
    delivery = arena_alloc(&task->arena, sizeof *delivery);
    *delivery =
        (struct delivery){.broker_id = broker_id, .request = wire_new(arena, commit_mirror_offsets_request)};
    delivery->request->broker_id = task->sync->mirror->mirrors->runtime->id;
    delivery->request->name = str_of(task->sync->mirror->name);
    delivery->request->mirror_id = task->sync->mirror->id;
    delivery->request->metadata_offset = sync_image(task)->next_offset;
    delivery->request->sent_ms = env_now(task->sync->mirror->mirrors->runtime->env);
    map_put_int(deliveries, broker_id, delivery);
    return delivery;
}

static void deliver(struct sync_task *task, struct map *deliveries, struct arena *arena)
{
    struct delivery *delivery;
    for (size_t at = 0; map_next(deliveries, &at, &delivery);) {
        delivery->request->groups.count = delivery->count;
        sync_call_broker(
            task,
            &(struct sync_call){delivery->broker_id, API_COMMIT_MIRROR_OFFSETS, 0, 0, on_committed, delivery},
            delivery->request);
        delivery->request = NULL;
    }
    map_free(deliveries);
    arena_free(arena);
}

static int32_t shard_leader(struct sync_task *task, const struct topic *offsets, int32_t index)
{
    if (offsets->partitions[index].leader < 0)
        sync_retry(task, "a partition of __consumer_offsets here has no leader");
    return offsets->partitions[index].leader;
}

/* ---- the source's offsets ---- */

/* false: it is not sent. */
static bool put_offset(struct sync_task *task, const struct source_offset *offset,
                       struct commit_mirror_offsets_request_offset *out)
{
    struct mirrored_topic mirrored;
    int32_t index = offset->key.index;
    const struct topic *topic = open_topic(task, offset->key.topic_id, &mirrored);
    /* The source's offsets in a failed partition may be about other records. */
    if (!topic_partition(topic, index) || mirrored_note(&mirrored, NOTE_FAILED, index))
        return false;
    const leader_status *status = sync_status(task, topic, index);
    if (!status) {
        if (mirrored.promoting || !task->good_round)
            sync_retry(task, "group offsets of topic %s wait for a leader of partition %d here", topic->name,
                       index);
        return false;
    }
    int64_t end = min_of(status->high_watermark, status->copied_end_offset);
    if (has_bug(BUG_OFFSET_UNCOPIED))
        end = offset->offset;
    /* A Java consumer ignores metadata with a lower epoch than the one that its group has committed. */
    bool exact = offset->offset <= end && offset->leader_epoch <= status->leader_epoch;
    *out = (struct commit_mirror_offsets_request_offset){.topic_id = topic->id,
                                                         .index = index,
                                                         .offset = min_of(offset->offset, end),
                                                         .leader_epoch = exact ? offset->leader_epoch : -1,
                                                         .metadata = str_of(offset->metadata),
                                                         .change = (int8_t)offset->change,
                                                         .source_offset = offset->offset};
    return true;
}

/* Yields about how many bytes they take. */
static int64_t put_offsets(struct sync_task *task, const struct source_group *group, struct arena *arena,
                           struct commit_mirror_offsets_request_group *out)
{
    struct source_offset *offset;
    int64_t bytes = 0;
    out->group_id = str_of(group->id);
    out->share = group->share;
    wire_array(arena, &out->offsets, commit_mirror_offsets_request_offset, (int32_t)group->offsets.count);
    out->offsets.count = 0;
    for (size_t at = 0; map_next(&group->offsets, &at, &offset);) {
        offset->sent = put_offset(task, offset, &out->offsets.items[out->offsets.count]);
        out->offsets.count += offset->sent;
        bytes += OFFSET_BYTES + out->group_id.size + (int64_t)strlen(offset->metadata);
    }
    return bytes;
}

static void commit_wave(struct sync_task *task)
{
    const struct source_groups *groups = task->state;
    const struct topic *offsets = image_topic(sync_image(task), OFFSETS_TOPIC);
    struct commit_work *work = task->work;
    struct source_group *group;
    struct map deliveries = {0};
    struct arena arena = {0};
    int64_t bytes = 0;
    for (int n = 0; n < WAVE_GROUPS && bytes < WAVE_BYTES && map_next(&groups->by_id, &work->at, &group);
         n++) {
        struct commit_mirror_offsets_request_group out = {0};
        task->next = commit_wave;
        bytes += put_offsets(task, group, &arena, &out);
        if (out.offsets.count == 0 || (group->share && !sync_carries_shares(task)))
            continue;
        /* Any broker creates the topic when it is asked. */
        int32_t leader =
            offsets && offsets->partition_count
                ? shard_leader(task, offsets, coordinator_partition(out.group_id, offsets->partition_count))
                : task->sync->mirror->mirrors->runtime->id;
        if (leader < 0)
            continue;
        struct delivery *delivery = delivery_to(task, &deliveries, leader, &arena);
        if (!delivery->groups) {
            delivery->groups = arena_alloc(&task->arena, WAVE_GROUPS * sizeof(struct source_group *));
            wire_array(&arena, &delivery->request->groups, commit_mirror_offsets_request_group, WAVE_GROUPS);
        }
        delivery->groups[delivery->count] = group;
        delivery->request->groups.items[delivery->count++] = out;
    }
    deliver(task, &deliveries, &arena);
}

/* ---- truncated partitions ---- */

static void note_lowered(struct sync_task *task)
{
    struct source_groups *groups = task->state;
    const struct commit_work *work = task->work;
    for (int32_t i = 0; !task->incomplete && i < work->cut_count; i++)
        map_put(&groups->lowered, &work->cuts[i].key, sizeof work->cuts[i].key, (void *)work->cuts[i].notes);
    commit_wave(task);
}

static void lower_offsets(struct sync_task *task)
{
    const struct topic *offsets = image_topic(sync_image(task), OFFSETS_TOPIC);
    struct commit_work *work = task->work;
    struct map deliveries = {0};
    struct arena arena = {0};
    struct commit_mirror_offsets_request_end *ends =
        arena_alloc(&arena, (size_t)work->cut_count * sizeof *ends);
    int32_t count = 0;
    for (int32_t i = 0; i < work->cut_count; i++) {
        struct mirrored_topic mirrored;
        struct cut cut = work->cuts[i];
        const struct topic *topic = open_topic(task, cut.key.topic_id, &mirrored);
        const leader_status *status = topic ? sync_status(task, topic, cut.key.index) : NULL;
        if (status) {
            ends[count] = (struct commit_mirror_offsets_request_end){topic->id, cut.key.index,
                                                                     status->copied_end_offset};
            work->cuts[count++] = cut;
        } else if (topic && mirrored.promoting) {
            sync_retry(task, "group offsets of topic %s wait for a leader of partition %d here", topic->name,
                       cut.key.index);
        }
    }
    work->cut_count = count;
    for (int32_t i = 0; count && offsets && i < offsets->partition_count; i++) {
        int32_t leader = shard_leader(task, offsets, i);
        if (leader < 0)
            continue;
        struct commit_mirror_offsets_request *request =
            delivery_to(task, &deliveries, leader, &arena)->request;
        if (!request->shards.items)
            request->shards.items = arena_alloc(&arena, (size_t)offsets->partition_count * sizeof(int32_t));
        request->shards.items[request->shards.count++] = i;
        request->ends.items = ends;
        request->ends.count = count;
    }
    deliver(task, &deliveries, &arena);
    task->next = note_lowered;
}

/* 0: it was never truncated. It changes with each truncation, and when the topic is detached. */
static uintptr_t hash_notes(const struct mirrored_topic *mirrored, int32_t index)
{
    const char *truncated = mirrored_note(mirrored, NOTE_TRUNCATED, index);
    const char *recopied = mirrored_note(mirrored, NOTE_RECOPIED, index);
    uint32_t hash = (uint32_t)mirrored->detached_epoch;
    if (truncated)
        hash = crc32c(hash, truncated, strlen(truncated) + 1);
    if (recopied)
        hash = crc32c(hash, recopied, strlen(recopied));
    return truncated || recopied ? (uintptr_t)hash | 1 : 0;
}

void sync_commit_offsets(struct sync_task *task)
{
    const struct source_groups *groups = task->state;
    const struct image *image = sync_image(task);
    const struct topic *topic;
    struct commit_work *work = task->work = arena_zalloc(&task->arena, sizeof *work);
    VEC(struct cut) cuts = {0};
    for (size_t at = 0; (topic = image_next_mirrored(image, str_of(task->sync->mirror->name), &at));) {
        struct mirrored_topic mirrored;
        size_t before = cuts.count;
        if (!open_topic(task, topic->id, &mirrored))
            continue;
        for (int32_t i = 0; i < topic->partition_count; i++) {
            struct cut cut = {{topic->id, i}, hash_notes(&mirrored, i)};
            if (cut.notes && cut.notes != (uintptr_t)map_get(&groups->lowered, &cut.key, sizeof cut.key))
                vec_push(&cuts, cut);
        }
        if (groups->by_id.count || cuts.count > before)
            sync_ask_leaders(task, topic);
    }
    work->cuts = arena_alloc(&task->arena, cuts.count * sizeof *work->cuts);
    work->cut_count = (int32_t)cuts.count;
    if (cuts.items)
        memcpy(work->cuts, cuts.items, cuts.count * sizeof *work->cuts);
    vec_free(&cuts);
    task->next = lower_offsets;
}
