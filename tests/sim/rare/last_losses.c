/*
 * last_losses.c - a partition loses committed records for good, and the operator elects what is left; see
 * rare.h.
 *
 * The other checkers know no such partition, so this ends a run: the clients are stopped, and the topic
 * becomes the plan's lossy one. Either one replica is left, whose log is corrupt, or only the remote store.
 *
 *   U1  a corrupt log is elected only by the operator
 *   U2  it keeps the committed batches up to its corruption
 *   X1  its other intact segments stay on the disk
 *   O3  an uploaded transaction whose marker is lost ends again as it was decided
 */
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/replica/log_dirs.h"
#include "tests/sim/storage/spoil.h"
#include "tests/sim/tier/tier.h"

enum {
    POLL_US = 1000,
    OFFLINE_US = 3000000,
    WRITING_US = 12000000,
    WRITING_STEP_US = 10000,
    PATIENCE_US = 90000000
};

static const struct history *history_at(const struct world *world, struct place place)
{
    return map_get(&world->truth->partitions, &place, sizeof place);
}

static const struct meta_partition *state_at(const struct world *world, struct place place)
{
    return topic_partition(image_topic_by_id(brokers_image(world), place.topic_id), place.index);
}

/* NULL: no running node leads it with an open log. */
static const struct partition *leader_at(const struct world *world, struct place place)
{
    int32_t id = state_at(world, place)->leader;
    const struct node *node = id > 0 ? broker_node(&world->machines[id]) : NULL;
    const struct partition *partition =
        node ? replicas_find(&node->replicas, place.topic_id, place.index) : NULL;

    return partition && partition->role == PARTITION_LEADER && partition->log ? partition : NULL;
}

/* All nodes are killed, and all but `spared` lose the replica. That one is down already, or NULL. */
static void lose_replicas(struct world *world, struct place place, const struct machine *spared)
{
    const struct history *history = history_at(world, place);
    world_say(world, "--- all nodes are killed, and lose %s", history->name);
    world->plan.lossy_topic = history->topic;

    for (int i = 1; i <= world->machine_count; i++) {
        struct machine *machine = &world->machines[i];
        if (i == world->plan.nodes + 1) /* This producer lends its process to the operator. */
            continue;

        machine->stays_down = i > world->plan.nodes;
        process_kill(machine);
        if (i <= world->plan.nodes && machine != spared)
            log_dirs_lose_replica(machine, str_of(history->name));
    }
}

static void await(struct world *world, int64_t since_us, const char *what)
{
    if (world->now_us > since_us + PATIENCE_US)
        world_fail(world, "P15", "the operator has accepted a loss, and %s", what);
    world_run(world, world->now_us + POLL_US);
}

/* ---- the election of a corrupt log ---- */

struct remains {
    const struct inode *dir;
    int64_t intact_end;               /* The log has every batch before this offset. */
    VEC(const struct inode *) intact; /* Copies of all segments but the corrupt one. */
};

static bool has_plan_topic(const struct world *world, const struct partition *partition)
{
    const struct history *history = history_at(world, (struct place){partition->topic_id, partition->index});
    return plan_has_topic(partition->topic) && history && strcmp(history->topic, partition->topic) == 0;
}

typedef VEC(struct inode *) inode_list;

/* The segments that begin with a whole batch. */
static void list_segments(const struct inode *dir, inode_list *files)
{
    struct inode *inode;
    struct str name;
    struct record_batch first;

    for (size_t at = 0; map_next_key(&dir->names, &at, &name, &inode);) {
        char text[SEGMENT_PATH_MAX];
        text_join(text, sizeof text, name, "");
        if (text_ends_with(text, ".log") && !batch_view(inode->cache.data, inode->cache.size, &first))
            vec_push(files, inode);
    }
}

static int64_t first_offset_of(const struct inode *file)
{
    return (int64_t)get_be64(file->cache.data);
}

/* The log has lost its end, so it does not open. Only the recovery after the election finds this bit. */
static void corrupt_earlier(const struct victim *victim, struct remains *remains)
{
    struct world *world = victim->machine->world;
    struct record_batch batch;
    inode_list files = {0};
    list_segments(victim_dir(victim), &files);
    struct inode *file =
        files.count && rare_draw(world, 4) ? files.items[rare_draw(world, files.count)] : NULL;
    size_t pos = file ? rare_draw(world, file->cache.size) : 0;

    for (size_t i = 0; i < files.count; i++) {
        const struct buf *bytes = &files.items[i]->cache;
        if (files.items[i] != file)
            vec_push(&remains->intact, sim_disk_copy(&victim->machine->disk, files.items[i]));
        if (file && first_offset_of(files.items[i]) > first_offset_of(file))
            continue;

        for (size_t at = 0; !batch_view(bytes->data + at, bytes->size - at, &batch);
             at += (size_t)batch.size) {
            size_t end = at + (size_t)batch.size;
            if (file && files.items[i] == file && end > pos) {
                file->platter.data[end - 1] = file->cache.data[end - 1] ^= 1;
                world_say(world, "--- a bit flips in the batch at %lld", (long long)batch.base_offset);
                break;
            }
            if (batch_next_offset(&batch) > remains->intact_end)
                remains->intact_end = batch_next_offset(&batch);
        }
    }
    vec_free(&files);
}

/* What waits for its deletion does not count. */
static bool has_file(const struct inode *inode, const struct buf *bytes)
{
    const struct inode *child;
    struct str name;

    for (size_t at = 0; map_next_key(&inode->names, &at, &name, (void *)&child);) {
        char text[SEGMENT_PATH_MAX];
        text_join(text, sizeof text, name, "");
        if (!text_ends_with(text, ".deleted") && !text_ends_with(text, "-delete") && has_file(child, bytes))
            return true;
    }
    return inode->cache.size >= bytes->size && memcmp(inode->cache.data, bytes->data, bytes->size) == 0;
}

static void check_salvaged(struct world *world, const struct victim *victim, const struct remains *remains)
{
    const struct partition *leader = leader_at(world, victim->place);
    const struct plog *log = leader->log;
    const char *name = truth_name(world, victim->place), *host = victim->machine->host;

    /* A node whose metadata still names another leader sets all of the log aside. */
    bool is_in_place = victim_dir(victim) == remains->dir;
    if (is_in_place &&
        (leader->replicas->node_id != victim->machine->number || log->end_offset < remains->intact_end))
        world_fail(world, "U2",
                   "%s: n%d is elected with a log up to %lld, and %s had intact records up to %lld", name,
                   leader->replicas->node_id, (long long)log->end_offset, host,
                   (long long)remains->intact_end);

    struct log_walk walk;
    int64_t next = log->start_offset;
    for (log_walk_init(&walk, &world->machines[leader->replicas->node_id], log, next);
         log_walk_next(&walk) && walk.batch.leader_epoch < leader->state.leader_epoch;
         next = batch_next_offset(&walk.batch)) {
        if (!batch_crc_ok(&walk.batch))
            world_fail(world, "U2", "%s: %s is elected, and keeps the corrupt batch at %lld", name, host,
                       (long long)walk.batch.base_offset);
        truth_read(world, victim->place, next, &walk.batch, host);
    }

    for (size_t i = 0; i < remains->intact.count; i++) {
        const struct inode *file = remains->intact.items[i];
        if (first_offset_of(file) >= log->end_offset && !has_file(victim->machine->disk.root, &file->cache))
            world_fail(world, "X1", "%s: %s is elected, and erases its intact records from %lld on", name,
                       host, (long long)first_offset_of(file));
    }
}

static void elect_corrupt_log(struct world *world)
{
    struct victim victim;
    struct remains remains = {0};
    if (!victim_choose(world, has_plan_topic, &victim))
        return;

    spoil_take_down(world, victim.machine, rare_draw(world, 3) > 0);
    sim_disk_write_back(&victim.machine->disk);
    if (!victim_dir(&victim) ||
        !victim_lose_records(&victim, (enum record_loss)rare_draw(world, RECORD_LOSSES)))
        return;

    world_say(world, "--- %s of %s loses its end", victim.path, victim.machine->host);
    remains.dir = victim_dir(&victim);
    corrupt_earlier(&victim, &remains);
    lose_replicas(world, victim.place, victim.machine);
    broker_start(victim.machine);
    world_run(world, world->now_us + OFFLINE_US);
    if (leader_at(world, victim.place))
        world_fail(world, "U1", "%s has only a corrupt log, and gets a leader by itself",
                   truth_name(world, victim.place));

    for (int64_t since_us = world->now_us; !leader_at(world, victim.place);) {
        mistakes_accept_loss(world, victim.place);
        await(world, since_us, "a partition with a corrupt log gets no leader");
    }
    check_salvaged(world, &victim, &remains);
    rare_exercise(world, WITH_BROKEN_LOGS);
    vec_free(&remains.intact);
}

/* ---- lost markers ---- */

/* Is the batch uploaded, and the marker of its transaction not? */
static bool lacks_marker(const struct committed *batch, int64_t start, int64_t remote_end)
{
    return batch->base >= start && batch->base < remote_end && batch->marker_offset >= remote_end;
}

static const struct history *find_split_transaction(const struct world *world, bool only_aborted)
{
    const struct history *history;
    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);) {
        const struct topic *topic = image_topic_by_id(brokers_image(world), history->place.topic_id);
        if (!topic || !plan_has_topic(topic->name) || strcmp(topic->name, history->topic) != 0 ||
            truth_is_deleted(world, history->place))
            continue;

        int64_t remote_end = tier_remote_end(world, history->place);
        int64_t start = tier_start(world, history->place, 0);
        for (size_t i = 0; i < history->batches.count; i++) {
            const struct committed *batch = &history->batches.items[i];
            if (lacks_marker(batch, start, remote_end) && (!only_aborted || batch->fate == FATE_ABORTED))
                return history;
        }
    }
    return NULL;
}

static void check_marker(const struct world *world, const struct partition *leader,
                         const struct committed *batch)
{
    struct log_walk walk;
    struct txn_marker marker;
    log_walk_init(&walk, &world->machines[leader->replicas->node_id], leader->log, leader->log->start_offset);

    bool is_found = false;
    while (!is_found && log_walk_next(&walk))
        is_found = walk.batch.producer_id == batch->producer_id && txn_marker_read(&walk.batch, &marker);

    if (!is_found || marker.commit != (batch->fate == FATE_COMMITTED))
        world_fail(world, "O3", "%s-%d: the uploaded transaction at %lld has lost its marker, and gets %s",
                   leader->topic, leader->index, (long long)batch->base,
                   is_found ? "the opposite one" : "none");
}

/* Aborted transactions are the fewer, so at first only those count. NULL: none has come about. */
static const struct history *await_split_transaction(struct world *world)
{
    const struct history *history = NULL;
    int64_t since_us = world->now_us;

    world->quiet = false;
    while (!history && world->now_us < since_us + WRITING_US) {
        world_run(world, world->now_us + WRITING_STEP_US);
        history = find_split_transaction(world, world->now_us < since_us + WRITING_US * 2 / 3);
    }
    world->quiet = true;
    return history;
}

static void lose_markers(struct world *world)
{
    const struct history *history = await_split_transaction(world);
    if (!history)
        return;

    struct place place = history->place;
    lose_replicas(world, place, NULL);
    world_run(world, world->now_us + OFFLINE_US);
    int64_t since_us = world->now_us, remote_end = tier_remote_end(world, place);
    while (!leader_at(world, place) || leader_at(world, place)->tier->behind) {
        mistakes_accept_loss(world, place);
        await(world, since_us, "a tiered partition does not go on after its remote segments");
    }

    for (size_t i = 0; i < history->batches.count; i++)
        if (lacks_marker(&history->batches.items[i], tier_start(world, place, 0), remote_end)) {
            check_marker(world, leader_at(world, place), &history->batches.items[i]);
            rare_exercise(world, WITH_LOST_TAILS);
        }
}

/* A backup or a table would copy the records that take the place of the lost ones. */
void last_losses_ending(struct world *world, void (*get_well)(struct world *world))
{
    const struct plan *plan = &world->plan;
    bool elects = plan_has(plan, WITH_BROKEN_LOGS) && !world->store;
    bool loses_markers = plan_has(plan, WITH_LOST_TAILS) && plan->tier.is_tiered && plan->copiers;
    if ((!elects && !loses_markers) || plan->backup.seed || plan->tables.seed)
        return;

    get_well(world);
    if (!rot_is_mended(world, true))
        return;

    if (elects)
        elect_corrupt_log(world);
    else
        lose_markers(world);
}
