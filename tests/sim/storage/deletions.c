/*
 * deletions.c - D1 and D2; see deletions.h.
 *
 *   D1  a log start offset advances only over batches that exceed the retention limits, by a replica's files
 *       and its machine's clock, to an offset that a client sent in DeleteRecords, or to the start of a
 *       mirror's source; O4 and O5 check tiered topics instead, and Q6 __share_group_state
 *   D2  a topic or a replica is removed only at a client's request, or by a move of the balancer that has
 *       passed B5; no broker deletes its only directory of a replica in the ISR
 */
#include "tests/sim/storage/deletions.h"

#include "broker/core/replica/strays.h"
#include "tests/sim/balancer/balancer.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/mirror/source.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/storage/cleaned.h"
#include "tests/sim/storage/keys.h"
#include "tests/sim/storage/retention_waits.h"
#include "tests/sim/tier/tier.h"

#include <stdio.h>

/* Requests name their topic, so one that arrives late may apply to a later topic of that name. */
struct sent_request {
    char topic[64];
    int32_t index;
    int64_t offset; /* Of DeleteRecords; -1 in a reassignment. */
    int64_t at_us;
    uint64_t left_out; /* A bit for each broker that a reassignment does not name. */
};

struct deletions {
    VEC(struct sent_request) requests;
    const struct disk_ops *disk_ops;
    struct disk_ops checked_ops; /* The same, with rename_checked(). */
};

void deletions_begin(struct world *world)
{
    world->truth->deletions = mem_zalloc(sizeof(struct deletions));
}

void deletions_end(struct world *world)
{
    vec_free(&world->truth->deletions->requests);
    mem_free(world->truth->deletions);
}

static struct history *find_history(const struct world *world, struct place place)
{
    return map_get(&world->truth->partitions, &place, sizeof place);
}

static void allow_start(struct history *history, int64_t offset)
{
    if (history && offset > history->allowed_start)
        history->allowed_start = offset;
}

/* ---- what clients have asked for ---- */

static void note_request(struct world *world, struct str name, struct sent_request sent)
{
    snprintf(sent.topic, sizeof sent.topic, "%.*s", STR_ARG(name));
    sent.at_us = world->now_us;
    vec_push(&world->truth->deletions->requests, sent);

    const struct topic *topic = image_topic(brokers_image(world), name);
    struct history *history = topic ? find_history(world, (struct place){topic->id, sent.index}) : NULL;
    if (history && sent.offset <= history->end)
        allow_start(history, sent.offset);
}

static void note_delete_records(struct world *world, const struct delete_records_request_topic *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct delete_records_request_partition *asked = &topic->partitions.items[i];
        note_request(world, topic->name,
                     (struct sent_request){.index = asked->partition_index, .offset = asked->offset});
    }
}

static void note_reassignment(struct world *world,
                              const struct alter_partition_reassignments_request_topic *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct alter_partition_reassignments_request_partition *asked = &topic->partitions.items[i];
        struct sent_request sent = {.index = asked->partition_index, .offset = -1, .left_out = UINT64_MAX};
        for (int32_t r = 0; r < asked->replicas.count; r++)
            sent.left_out &= ~((uint64_t)1 << asked->replicas.items[r]);
        note_request(world, topic->name, sent);
    }
}

void deletions_on_request(struct world *world, int16_t key, const void *request)
{
    if (key == API_DELETE_RECORDS) {
        const struct delete_records_request *asked = request;
        for (int32_t i = 0; i < asked->topics.count; i++)
            note_delete_records(world, &asked->topics.items[i]);
    } else if (key == API_ALTER_PARTITION_REASSIGNMENTS) {
        const struct alter_partition_reassignments_request *asked = request;
        for (int32_t i = 0; i < asked->topics.count; i++)
            note_reassignment(world, &asked->topics.items[i]);
    }
}

/* Iterates over the requests for one partition. `*at` starts at 0. */
static const struct sent_request *next_request(const struct world *world, const char *topic, int32_t index,
                                               size_t *at)
{
    const struct deletions *deletions = world->truth->deletions;
    while (*at < deletions->requests.count) {
        const struct sent_request *sent = &deletions->requests.items[(*at)++];
        if (sent->index == index && strcmp(sent->topic, topic) == 0)
            return sent;
    }
    return NULL;
}

static bool is_requested(const struct world *world, const struct history *history, int64_t offset)
{
    const struct sent_request *sent;
    for (size_t at = 0; (sent = next_request(world, history->topic, history->place.index, &at));)
        if (sent->offset == offset)
            return true;
    return false;
}

/* ---- for other checkers ---- */

int64_t deletions_requested(const struct world *world, struct place place)
{
    const struct history *history = find_history(world, place);
    const char *topic = history ? history->topic : NULL;
    if (unclean_is_at(world, place))
        topic = UNCLEAN_TOPIC;

    const struct sent_request *sent;
    int64_t offset = 0;
    for (size_t at = 0; topic && (sent = next_request(world, topic, place.index, &at));)
        offset = sent->offset > offset ? sent->offset : offset;
    return offset;
}

int64_t deletions_first_request_us(const struct world *world, const struct history *history)
{
    const struct sent_request *sent;
    for (size_t at = 0; (sent = next_request(world, history->topic, history->place.index, &at));)
        if (sent->offset > 0)
            return sent->at_us;
    return world->now_us;
}

int64_t deletions_start(const struct world *world, struct place place)
{
    const struct history *history = find_history(world, place);
    int64_t local = history ? history->allowed_start : 0, remote = tier_start(world, place, 0);
    return local > remote ? local : remote;
}

bool deletions_may_lack(const struct world *world, struct place place, int64_t offset)
{
    const struct history *history = find_history(world, place);
    return truth_is_gone(world, place) || offset < deletions_start(world, place) ||
           (history && keys_may_miss(history, offset));
}

/* ---- D1: the log start offset ---- */

static int64_t size_on_disk(const struct log_walk *walk)
{
    int64_t size = 0;
    for (size_t i = 0; i < walk->log->segments.count; i++) {
        const struct buf *bytes = log_segment_bytes(walk->disk, walk->log->segments.items[i]);
        size += bytes ? (int64_t)bytes->size : 0;
    }
    return size;
}

/* Returns the offset of the first batch that retention has to keep on this machine. */
static int64_t find_retained(const struct machine *machine, const struct plog *log)
{
    const struct plan *plan = &machine->world->plan;
    struct log_walk walk = {.disk = &machine->disk, .log = log};
    int64_t wall_ms = mistakes_wall_ms(machine), size = size_on_disk(&walk);

    while (log_walk_next(&walk)) {
        size -= walk.batch.size;
        bool is_excess = plan->retention_bytes >= 0 && size >= plan->retention_bytes;
        bool is_old = plan->retention_ms >= 0 && wall_ms - walk.batch.max_timestamp > plan->retention_ms;
        if (!is_excess && !is_old && batch_next_offset(&walk.batch) > log->start_offset)
            return walk.batch.base_offset;
    }
    return log->end_offset;
}

void deletions_retain(const struct machine *machine, struct partition *partition,
                      void (*retain)(struct partition *partition))
{
    struct world *world = machine->world;
    const struct plog *log = partition->log;
    bool expires = world->plan.trim && !plan_brokers_own(partition->topic);
    int64_t before = log->start_offset, retained = expires ? find_retained(machine, log) : 0;
    struct awaited awaited = retention_waits_find(machine, partition);

    retain(partition);
    if (log->start_offset > before)
        retention_waits_check(machine, partition, awaited);

    /* deletions_watch() reports a start offset that is not allowed here. */
    if (log->start_offset > before && log->start_offset <= retained) {
        allow_start(find_history(world, (struct place){partition->topic_id, partition->index}),
                    log->start_offset);
        if (strcmp(partition->topic, UNCLEAN_TOPIC) == 0 &&
            log->start_offset > world->truth->unclean->expired_end)
            world->truth->unclean->expired_end = log->start_offset;
        world_exercise(world, WITH_RETENTION);
    }
}

void deletions_watch(const struct machine *machine, const struct partition *partition,
                     struct history *history)
{
    struct world *world = machine->world;
    int64_t start = partition->log->start_offset;
    cleaned_note_clock(machine, history);
    if (start <= history->allowed_start || truth_is_gone(world, history->place))
        return;

    const struct source_topic *source = source_topic(world, str_of(history->topic));
    /* O4 and O5 check tiered topics instead, and Q6 checks __share_group_state. */
    if (source ? source->tiered : world->plan.tier.is_tiered && plan_has_topic(history->topic))
        return;

    /* The share coordinator deletes the records that a later snapshot replaces. */
    bool has_own_rule = (source && start <= source->partitions[history->place.index].highest_start) ||
                        strcmp(history->topic, "__share_group_state") == 0;

    if (!has_own_rule && !is_requested(world, history, start))
        world_fail(world, "D1", "%s: the log of %s starts at %lld; retention and DeleteRecords allow %lld",
                   history->name, machine->host, (long long)start, (long long)history->allowed_start);
    allow_start(history, start);
}

/* ---- D2: topics and replicas ---- */

static bool is_left_out(const struct world *world, const char *topic, int32_t index, int32_t id)
{
    const struct sent_request *sent;
    for (size_t at = 0; (sent = next_request(world, topic, index, &at));)
        if (sent->left_out >> id & 1)
            return true;
    return false;
}

/* Returns NULL unless the directory has the index and the topic id of a known partition. */
static const struct history *find_owner(const struct world *world, const struct inode *dir, struct str name)
{
    static const char prefix[] = "version: 0\ntopic_id: ";
    const struct inode *file = dir ? map_get_str(&dir->names, STR("partition.metadata")) : NULL;
    const struct history *history;
    struct uuid id;
    if (!file || file->cache.size < strlen(prefix) + UUID_TEXT - 1 ||
        !uuid_parse((struct str){(const char *)file->cache.data + strlen(prefix), UUID_TEXT - 1}, &id))
        return NULL;

    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);)
        if (uuid_eq(history->place.topic_id, id) && strays_index_of(name) == history->place.index)
            return history;
    return NULL;
}

static int count_copies(const struct machine *machine, const struct history *history, struct str name)
{
    const struct inode *log_dir;
    int count = 0;
    for (size_t at = 0; map_next(&machine->disk.root->names, &at, &log_dir);)
        count += find_owner(machine->world, map_get_str(&log_dir->names, name), name) == history;
    return count;
}

/* A compacted replica that a reassignment adds may have missed tombstones, so it starts from nothing. */
static bool is_copied_again(const struct machine *machine, const struct history *history)
{
    const struct image *image = brokers_image(machine->world);
    const struct meta_partition *state =
        topic_partition(image_topic_by_id(image, history->place.topic_id), history->place.index);
    const char *policy =
        state ? image_config(image, RESOURCE_TOPIC, str_of(image_topic_by_id(image, state->topic_id)->name),
                             "cleanup.policy")
              : NULL;
    return state && ids_has(&state->adding, machine->number) && policy && strstr(policy, "compact");
}

/* A controller may commit the balancer's record and delete its replica in one iteration. B5 sees it next. */
static bool is_moved_away(const struct machine *machine, struct place place)
{
    const struct world *world = machine->world;
    const struct node *node = broker_node(machine);
    if (balancer_truth_has_dropped(world, place, machine->number))
        return true;
    if (!world->truth->balancer || !node ||
        node->quorum.raft.high_watermark <= brokers_image(world)->next_offset)
        return false;

    const struct meta_partition *state =
        topic_partition(image_topic_by_id(node->view.image, place.topic_id), place.index);
    return excused(state && !ids_has(&state->replicas, machine->number),
                   "D2: the balancer may have moved a replica unseen");
}

static void check_removal(const struct machine *machine, const char *path)
{
    const struct world *world = machine->world;
    struct str name = str_of(strrchr(path, '/') + 1);
    const struct history *history = find_owner(world, sim_disk_find(&machine->disk, path), name);
    if (!history || truth_is_gone(world, history->place) || count_copies(machine, history, name) > 1)
        return;
    if (!is_left_out(world, history->topic, history->place.index, machine->number) &&
        !excused(is_copied_again(machine, history),
                 "D2: an adding replica of a compacted topic began again") &&
        !is_moved_away(machine, history->place))
        world_fail(world, "D2", "%s deletes its replica of %s, and no client has asked for that",
                   machine->host, history->name);

    /* A controller may have committed the end of the reassignment in this very iteration. */
    const struct node *node = broker_node(machine);
    const struct image *image = brokers_image(world);
    const struct meta_partition *state =
        topic_partition(image_topic_by_id(image, history->place.topic_id), history->place.index);
    if (node && state && ids_has(&state->isr, machine->number) &&
        !excused(node->quorum.raft.high_watermark > image->next_offset,
                 "D2: a reassignment may have ended unseen"))
        world_fail(world, "D2", "%s deletes its replica of %s, which is in the ISR", machine->host,
                   history->name);
}

static enum err rename_checked(struct disk *disk, const char *from, const char *to)
{
    const struct machine *machine = container_of(disk, struct sim_disk, disk)->machine;
    if (text_ends_with(to, "-delete") && machine->process && !machine->process->dead)
        check_removal(machine, from);
    return machine->world->truth->deletions->disk_ops->rename(disk, from, to);
}

void deletions_watch_disk(struct machine *machine)
{
    struct deletions *deletions = machine->world->truth->deletions;
    if (!deletions->disk_ops) {
        deletions->disk_ops = machine->disk.disk.ops;
        deletions->checked_ops = *deletions->disk_ops;
        deletions->checked_ops.rename = rename_checked;
    }
    machine->disk.disk.ops = &deletions->checked_ops;
}

static void note_assignment(struct world *world, const struct meta_partition *next)
{
    const struct topic *topic = image_topic_by_id(brokers_image(world), next->topic_id);
    const struct meta_partition *old = topic_partition(topic, next->index);
    if (!old)
        return;

    for (int32_t i = 0; i < old->replicas.count; i++) {
        int32_t id = old->replicas.ids[i];
        if (ids_has(&next->replicas, id) || balancer_truth_is_dropping(world, id))
            continue;
        if (!is_left_out(world, brokers_first_name(world, topic->id), next->index, id))
            world_fail(world, "D2", "%s-%d loses its replica on n%d, and no client has asked for that",
                       topic->name, next->index, id);
        world_exercise(world, WITH_REASSIGNMENT);
    }
}

void deletions_on_metadata(struct world *world, const struct meta_record *record)
{
    if (record->type == META_PARTITION)
        note_assignment(world, &record->partition);
    if (record->type != META_TOPIC_GONE && record->type != META_TOPIC_RENAMED)
        return;

    if (!truth_is_deleted(world, (struct place){record->topic.id, 0}))
        world_fail(world, "D2", "%s is deleted, and no client has asked for that",
                   image_topic_by_id(brokers_image(world), record->topic.id)->name);
    world_exercise(world, WITH_TOPIC_DELETION);
}
