/*
 * unclean_truth.c - the tree of batches, the elections and the replicas' logs; see unclean.h.
 *
 *   U1  an election is unclean only if no ISR member or eligible replica is available, and a client has
 *       allowed it or all of those have crashed
 *   U2  only an unclean election loses committed records, and none that the new leader or the store has
 *   U3  a log has records of one history, and in the end of the leader's; a record that compaction has
 *       removed may stay removed when its successor is lost
 */
#include "broker/base/metadata/tiers.h"
#include "common/crc32c.h"
#include "protocol/record_iter.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/controller/decisions.h"
#include "tests/sim/excuses.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/replica/commits.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/storage/deletions.h"

void unclean_begin(struct world *world)
{
    if (!plan_has(&world->plan, WITH_UNCLEAN_ELECTIONS))
        return;

    world->truth->unclean = mem_zalloc(sizeof *world->truth->unclean);
    world->truth->unclean->world = world;
    unclean_outages_begin(world->truth->unclean);
}

void unclean_end(struct world *world)
{
    struct unclean *unclean = world->truth->unclean;
    if (!unclean)
        return;

    timer_cancel(&world->events, &unclean->step);
    for (size_t i = 0; i < unclean->branches.count; i++)
        mem_free(unclean->branches.items[i]);
    for (size_t i = 0; i < unclean->epochs.count; i++)
        mem_free(unclean->epochs.items[i]);
    vec_free(&unclean->branches);
    vec_free(&unclean->epochs);
    mem_free(unclean);
    world->truth->unclean = NULL;
}

bool unclean_is_at(const struct world *world, struct place place)
{
    const struct unclean *unclean = world->truth->unclean;
    return unclean && uuid_eq(unclean->place.topic_id, place.topic_id) && !uuid_is_zero(place.topic_id);
}

const struct meta_partition *unclean_state(const struct unclean *unclean)
{
    return topic_partition(image_topic(brokers_image(unclean->world), STR(UNCLEAN_TOPIC)), 0);
}

struct unclean_epoch *unclean_epoch(struct unclean *unclean, int32_t epoch)
{
    verify(epoch >= 0);
    while (unclean->epochs.count <= (size_t)epoch)
        vec_push(&unclean->epochs, mem_zalloc(sizeof(struct unclean_epoch)));
    return unclean->epochs.items[epoch];
}

const struct unclean_epoch *unclean_latest(struct unclean *unclean)
{
    for (size_t i = unclean->epochs.count; i > 0; i--)
        if (unclean->epochs.items[i - 1]->has_begun)
            return unclean->epochs.items[i - 1];
    return unclean_epoch(unclean, 0);
}

/* ---- the tree ---- */

const struct branch *branch_at(const struct branch *tip, int64_t offset)
{
    while (tip && tip->batch.base > offset)
        tip = tip->parent;
    return tip && offset < tip->batch.next ? tip : NULL;
}

const struct committed *unclean_batch(struct unclean *unclean, int64_t offset)
{
    const struct branch *branch = branch_at(unclean_latest(unclean)->tip, offset);
    return branch ? &branch->batch : NULL;
}

bool branch_has(const struct branch *tip, const struct branch *part)
{
    return !part || branch_at(tip, part->batch.base) == part;
}

static const struct branch *find_branch(const struct unclean *unclean, int32_t epoch, int64_t offset)
{
    if (epoch < 0 || (size_t)epoch >= unclean->epochs.count)
        return NULL;

    const struct branch *branch = branch_at(unclean->epochs.items[epoch]->tip, offset);
    return branch && branch->batch.epoch == epoch ? branch : NULL;
}

const struct branch *unclean_identify(const struct unclean *unclean, const struct record_batch *batch,
                                      const char *who)
{
    bool is_compacted = unclean->world->plan.compact && batch->count <= batch->last_offset_delta;
    if (is_compacted && batch->count == 0)
        return NULL;

    const struct branch *branch = find_branch(unclean, batch->leader_epoch, batch->base_offset);
    if (!branch || branch->batch.base != batch->base_offset ||
        branch->batch.next != batch_next_offset(batch) || (branch->batch.crc != batch->crc && !is_compacted))
        world_fail(unclean->world, "U3", "%s has a batch at %lld that the leader of epoch %d did not append",
                   who, (long long)batch->base_offset, batch->leader_epoch);
    return branch;
}

/* As in Kafka, compaction is not undone when the record that replaced another is lost. */
static bool is_replaced(const struct unclean *unclean, const struct branch *old)
{
    for (size_t i = 0; unclean->world->plan.compact && i < unclean->branches.count; i++) {
        const struct branch *other = unclean->branches.items[i];
        if (other != old && other->key == old->key && branch_has(other, old))
            return true;
    }
    return false;
}

bool unclean_may_skip(const struct unclean *unclean, const struct branch *branch, int64_t from)
{
    for (; branch->batch.base > from; branch = branch->parent) {
        if (!branch->parent)
            return excused(unclean->world->plan.compact && unclean->world->plan.trim,
                           "U3: a gap before a history's first batch, with compaction and deletions");
        /* A record that compaction has removed may stay removed when its successor is lost. */
        if (!excused(is_replaced(unclean, branch->parent),
                     "U3: a missing record has a successor in some history"))
            return false;
    }
    return true;
}

/* ---- U1: who may be elected ---- */

static bool is_available(const struct world *world, const struct meta_partition *state, int32_t id)
{
    const struct meta_broker *broker = image_broker(brokers_image(world), id);
    return broker && !broker->fenced && !broker->in_shutdown && ids_has(&state->replicas, id) &&
           !ids_has(&state->offline, id);
}

static bool is_complete(const struct meta_partition *state, int32_t id)
{
    return ids_has(&state->isr, id) || ids_has(&state->eligible, id);
}

/* KIP-966: when all complete replicas have crashed, one of them leads, or one with a longer log than theirs.
 */
static bool is_recovery(const struct unclean *unclean, const struct meta_partition *old,
                        const struct meta_partition *next)
{
    const struct unclean_replica *elected = &unclean->replicas[next->leader];
    if (ids_has(&old->last_eligible, next->leader))
        return true;

    for (int32_t i = 0; i < old->last_eligible.count; i++) {
        int32_t id = old->last_eligible.ids[i];
        if (is_available(unclean->world, next, id) && unclean->replicas[id].end < elected->end)
            return true;
    }
    return false;
}

static void check_election(const struct unclean *unclean, const struct meta_partition *old,
                           const struct meta_partition *next)
{
    const struct world *world = unclean->world;
    for (int32_t i = 0; i < old->replicas.count; i++) {
        int32_t id = old->replicas.ids[i];
        if (is_complete(old, id) && is_available(world, next, id))
            world_fail(world, "U1", "n%d is elected uncleanly, though n%d is complete and available",
                       next->leader, id);
    }

    const char *config = image_config(brokers_image(world), RESOURCE_TOPIC, STR(UNCLEAN_TOPIC),
                                      "unclean.leader.election.enable");
    bool is_enabled = unclean->may_be_enabled && config && strcmp(config, "true") == 0;
    if (!is_enabled && !unclean->may_be_asked && !is_recovery(unclean, old, next))
        world_fail(world, "U1", "n%d is elected uncleanly, and no client has allowed that", next->leader);

    bool is_alone = next->isr.count == 1 && next->eligible.count == 0;
    if (!is_alone || !next->recovering)
        world_fail(world, "U1",
                   "n%d is elected uncleanly, and is not recovering or not the only complete replica",
                   next->leader);
}

void unclean_note_partition(const struct world *world, const struct meta_partition *next)
{
    struct unclean *unclean = world->truth->unclean;
    if (!unclean || strcmp(image_topic_by_id(brokers_image(world), next->topic_id)->name, UNCLEAN_TOPIC) != 0)
        return;

    const struct meta_partition *old = unclean_state(unclean);
    struct unclean_epoch *epoch = unclean_epoch(unclean, next->leader_epoch);
    unclean->place = (struct place){next->topic_id, next->index};
    epoch->leader = next->leader;
    world_say(world, "u0-0 has the leader %d in epoch %d, %d in the ISR and %d eligible", next->leader,
              next->leader_epoch, next->isr.count, next->eligible.count);
    if (!old || next->leader < 0 || is_complete(old, next->leader) || decisions_trust_flushed(old, next))
        return;

    if (decisions_hand_over(brokers_image(world), old, next) && is_available(world, old, old->leader))
        return;

    epoch->is_unclean = true;
    check_election(unclean, old, next);
}

/* ---- U2: what a leader has ---- */

/* A leader whose records were all deleted begins a new tree after them. */
static bool continues(const struct unclean *unclean, const struct unclean_epoch *epoch,
                      const struct branch *part)
{
    if (branch_has(epoch->tip, part))
        return true;
    return excused(unclean->world->plan.trim && part->batch.next <= epoch->begin &&
                       !branch_at(epoch->tip, part->batch.base),
                   "U2: all of a leader's records may have been deleted");
}

/* What was committed in epoch `from` stays until the next unclean election. */
static void check_survival(struct unclean *unclean, size_t from)
{
    const struct branch *committed = unclean->epochs.items[from]->committed;
    bool may_be_lost = false;
    for (size_t i = from + 1; i < unclean->epochs.count && unclean->epochs.items[i]->leader; i++) {
        const struct unclean_epoch *epoch = unclean->epochs.items[i];
        may_be_lost |= epoch->is_unclean;
        if (!epoch->has_begun || continues(unclean, epoch, committed))
            continue;

        if (!may_be_lost)
            world_fail(unclean->world, "U2",
                       "n%d is elected cleanly in epoch %zu, and lacks the committed batch at %lld",
                       epoch->leader, i, (long long)committed->batch.base);
        unclean->has_lost = true;
        world_exercise(unclean->world, WITH_UNCLEAN_ELECTIONS);
        return;
    }
}

void unclean_committed(struct unclean *unclean, int32_t number, const struct branch *branch)
{
    struct unclean_epoch *epoch = unclean_epoch(unclean, number);
    if (epoch->committed && epoch->committed->batch.next >= branch->batch.next)
        return;

    epoch->committed = branch;
    check_survival(unclean, (size_t)number);
}

/* NULL: the log has no batch. */
static const struct branch *tip_of(const struct machine *machine, const struct plog *log)
{
    struct log_walk walk;
    if (log->end_offset == log->start_offset)
        return NULL;

    log_walk_init(&walk, machine, log, log->end_offset - 1);
    if (!log_walk_next(&walk))
        world_fail(machine->world, "U3", "the log of %s ends at %lld, and its batches end before",
                   machine->host, (long long)log->end_offset);
    return find_branch(machine->world->truth->unclean, walk.batch.leader_epoch, log->end_offset - 1);
}

/* In one iteration a replica may both truncate for its last leader and be elected. */
static void check_own_records(const struct machine *machine, const struct partition *partition,
                              const struct unclean_epoch *epoch)
{
    struct unclean *unclean = machine->world->truth->unclean;
    const struct unclean_replica *was = &unclean->replicas[machine->number];
    if (was->log != partition->log || was->number != partition->number || continues(unclean, epoch, was->tip))
        return;

    const struct unclean_epoch *followed = unclean_epoch(unclean, was->epoch < 0 ? 0 : was->epoch);
    if (followed->leader < 0 || branch_has(followed->tip, was->tip))
        world_fail(machine->world, "U2",
                   "%s had records up to %lld when it was elected, and leads from %lld on", machine->host,
                   (long long)was->end, (long long)epoch->begin);
}

void unclean_note_leader(const struct machine *machine, const struct partition *partition)
{
    struct unclean *unclean = machine->world->truth->unclean;
    if (partition->role != PARTITION_LEADER ||
        unclean_epoch(unclean, partition->state.leader_epoch)->has_begun)
        return;

    /* The uploaded records survive every election, so an epoch begins only with a log that continues them. */
    struct tier_state remote = image_tier_state(broker_node(machine)->view.image, STR(UNCLEAN_TOPIC), 0);
    const struct branch *uploaded = remote.head.end > remote.start
                                        ? find_branch(unclean, remote.head.last_epoch, remote.head.end - 1)
                                        : NULL;
    const struct branch *tip = tip_of(machine, partition->log);
    int64_t end = partition->log->end_offset;
    if (!tip && end == remote.head.end)
        tip = uploaded;
    if (!branch_has(tip, uploaded) || end < remote.start || end < remote.head.end)
        return;

    struct unclean_epoch *epoch = unclean_epoch(unclean, partition->state.leader_epoch);
    epoch->has_begun = true;
    epoch->begin = epoch->end = end;
    epoch->tip = tip;
    world_say(machine->world, "%s leads u0-0 in epoch %d from %lld on, after epoch %d", machine->host,
              partition->state.leader_epoch, (long long)end, tip ? tip->batch.epoch : -1);
    if (branch_has(unclean->replicas[machine->number].tip, uploaded))
        check_own_records(machine, partition, epoch);
}

static uint32_t key_of(const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    bool has_record = !record_iter_init(&iter, batch, BATCH_UNPACKED_MAX) && record_next(&iter, &record);
    verify(has_record);

    uint32_t key = crc32c(0, record.key.data, (size_t)record.key.size);
    record_iter_free(&iter);
    return key;
}

void unclean_appended(const struct machine *machine, const struct record_batch *batch)
{
    const struct world *world = machine->world;
    struct unclean *unclean = world->truth->unclean;
    struct unclean_epoch *epoch = unclean_epoch(unclean, batch->leader_epoch);
    if (!epoch->has_begun || batch->base_offset != epoch->end)
        world_fail(world, "U2",
                   "%s appends at %lld in epoch %d, which continues not its log or not the store",
                   machine->host, (long long)batch->base_offset, batch->leader_epoch);

    struct branch *branch = mem_alloc(sizeof *branch);
    *branch = (struct branch){.batch = {.base = batch->base_offset,
                                        .next = batch_next_offset(batch),
                                        .epoch = batch->leader_epoch,
                                        .crc = batch->crc,
                                        .max_timestamp = batch->max_timestamp},
                              .parent = epoch->tip,
                              .key = key_of(batch)};
    vec_push(&unclean->branches, branch);
    epoch->tip = branch;
    epoch->end = branch->batch.next;
}

/* ---- U3: the replicas ---- */

/* The log is one branch from `from` on, where `last` ends. */
static void check_log(const struct machine *machine, const struct plog *log, int64_t from,
                      const struct branch *last)
{
    const struct unclean *unclean = machine->world->truth->unclean;
    struct log_walk walk;
    for (log_walk_init(&walk, machine, log, from); log_walk_next(&walk);) {
        const struct branch *branch = unclean_identify(unclean, &walk.batch, machine->host);
        if (!branch)
            continue;

        if (!branch_has(branch, last) && branch_at(branch, from - 1))
            world_fail(machine->world, "U3", "%s has records of two histories before and after %lld",
                       machine->host, (long long)from);
        if (!unclean_may_skip(unclean, branch, from))
            world_fail(machine->world, "U3", "%s lacks records between %lld and %lld", machine->host,
                       (long long)from, (long long)branch->batch.base);
        last = branch;
        from = branch->batch.next;
    }
}

static void watch_leader(const struct machine *machine, const struct partition *partition)
{
    struct unclean *unclean = machine->world->truth->unclean;
    int32_t number = partition->state.leader_epoch;
    struct unclean_epoch *epoch = unclean_epoch(unclean, number);
    if (partition->isr.high_watermark > epoch->watermark)
        commits_check(machine, partition);
    epoch->watermark = partition->isr.high_watermark;

    if (epoch->is_checked || !epoch->has_begun || !epoch->leader)
        return;

    epoch->is_checked = true;
    for (size_t i = 0; i < (size_t)number; i++)
        check_survival(unclean, i);
}

static int64_t last_end_below(const struct machine *machine, const struct plog *log, int64_t offset)
{
    struct log_walk walk;
    if (offset <= log->start_offset || !machine->world->plan.compact)
        return offset;

    log_walk_init(&walk, machine, log, offset - 1);
    if (log_walk_next(&walk) && walk.batch.base_offset < offset)
        return offset;

    int64_t end = log->start_offset;
    for (log_walk_init(&walk, machine, log, end); log_walk_next(&walk) && walk.batch.base_offset < offset;)
        end = batch_next_offset(&walk.batch);
    return end;
}

/* A truncation in a gap ends the log at the batch before it, and erases nothing by that. */
static void check_erasure(const struct machine *machine, const struct partition *partition,
                          const struct unclean_replica *was)
{
    int64_t end = partition->log->end_offset;
    if (end < was->watermark &&
        !excused(end >= was->committed_end, "X1: the log had no batch in the truncated committed range"))
        mistakes_check_set_aside(machine, partition, was->watermark);
}

static void check_start(const struct machine *machine, int64_t start)
{
    const struct world *world = machine->world;
    const struct unclean *unclean = world->truth->unclean;
    if (start <= unclean->highest_start || start <= unclean->expired_end ||
        start <= deletions_requested(world, unclean->place))
        return;

    if (!excused(world->plan.tier.is_tiered, "U3: the start of a tiered log is not checked"))
        world_fail(world, "U3",
                   "the log of %s starts at %lld, and neither retention nor DeleteRecords allows that",
                   machine->host, (long long)start);
}

void unclean_watch(const struct machine *machine, const struct partition *partition)
{
    const struct world *world = machine->world;
    struct unclean *unclean = world->truth->unclean;
    struct unclean_replica *was = &unclean->replicas[machine->number];
    const struct plog *log = partition->log;
    plog_check(log);
    backup_watch(machine, partition, NULL);
    unclean_note_leader(machine, partition);
    if (partition->role == PARTITION_LEADER)
        watch_leader(machine, partition);
    check_start(machine, log->start_offset);

    uint32_t changes = log->cuts + log->swaps;
    bool has_only_grown = was->log == log && was->number == partition->number && was->changes == changes;
    if (log->start_offset > unclean->highest_start)
        unclean->highest_start = log->start_offset;
    if (was->log == log && was->number == partition->number && was->watermark > unclean->highest_start)
        check_erasure(machine, partition, was);
    if (!has_only_grown || was->watermark != partition->isr.high_watermark)
        was->committed_end = last_end_below(machine, log, partition->isr.high_watermark);
    was->epoch = partition->state.leader_epoch;
    was->watermark = partition->isr.high_watermark;
    if (has_only_grown && was->end == log->end_offset)
        return;

    if (has_only_grown && was->end > log->start_offset)
        check_log(machine, log, was->end, was->tip);
    else
        check_log(machine, log, log->start_offset, NULL);
    *was = (struct unclean_replica){log,
                                    partition->number,
                                    changes,
                                    was->epoch,
                                    log->end_offset,
                                    tip_of(machine, log),
                                    was->watermark,
                                    was->committed_end};
    world_say(world, "%s has u0-0 from %lld to %lld of epoch %d", machine->host, (long long)log->start_offset,
              (long long)was->end, was->tip ? was->tip->batch.epoch : -1);
}

void unclean_restart(const struct world *world, const struct machine *machine)
{
    if (world->truth->unclean)
        world->truth->unclean->replicas[machine->number].log = NULL;
}

void unclean_check_final(struct unclean *unclean, const struct record_batch *batch, const char *who)
{
    if (!continues(unclean, unclean_latest(unclean), unclean_identify(unclean, batch, who)))
        world_fail(unclean->world, "U3",
                   "%s is in the ISR with a batch of epoch %d at %lld that the leader lacks", who,
                   batch->leader_epoch, (long long)batch->base_offset);
}
