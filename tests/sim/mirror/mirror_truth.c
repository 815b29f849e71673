/* mirror_truth.c - see mirror.h. */
#include "tests/sim/mirror/mirror.h"

#include "broker/core/replica/mirrored.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/loops.h"
#include "tests/sim/replica/replication.h"
#include "tests/sim/storage/spoil.h"

enum { RESPONSE_US_MAX = 3000000 }; /* A response from before a cut has arrived by then. */

struct mirrored_partition {
    uint32_t histories[MACHINES_MAX + 1]; /* Those that fit each machine's log, as far as it was compared. */
    uint64_t changes[MACHINES_MAX + 1];   /* A sum that changes when its log is cut or replaced. */
    int32_t cut_epoch;
    bool cut_pending;
    int32_t promotion_checked_in; /* A leader epoch. */
    struct mirror_extent extent;
    uint32_t left_histories; /* Earlier ones that the leader's log has ruled out since the last cut... */
    int64_t cut_us;          /* ...which was at this time. */
};

struct mirror_truth {
    struct mirrored_partition partitions[SOURCE_TOPICS][SOURCE_PARTITIONS];
    struct mirrored_topic topics[SOURCE_TOPICS]; /* As the committed metadata has them... */
    int64_t topics_at;                           /* ...up to this offset. */
    bool may_truncate;
};

struct replica { /* One that is being looked at. */
    const struct world *world;
    const char *who;
    struct place place;
    bool skips_empty;              /* As in struct mirror_read. */
    const struct machine *machine; /* NULL, like the next, for a struct mirror_read. */
    const struct partition *partition;
    const struct source_partition *source;
    struct mirrored_partition *known;
    struct mirrored_topic topic; /* By all committed metadata. */
};

struct comparison {
    int64_t next;       /* Behind the last batch that was compared. */
    int64_t copied_end; /* Behind the last one of the source. */
    uint32_t histories;
    bool at_own; /* The batch at `next` was produced here. */
};

void mirror_begin(struct world *world)
{
    if (!world->plan.source_brokers)
        return;
    world->truth->mirror = mem_zalloc(sizeof *world->truth->mirror);
    for (int t = 0; t < SOURCE_TOPICS; t++)
        for (int p = 0; p < SOURCE_PARTITIONS; p++)
            world->truth->mirror->partitions[t][p].extent =
                (struct mirror_extent){.copied_end = INT64_MAX, .own_start = INT64_MAX};
    source_begin(world);
}

void mirror_end(struct world *world)
{
    if (world->source)
        source_end(world);
    mem_free(world->truth->mirror);
}

void mirror_allow_truncation(struct world *world)
{
    world->truth->mirror->may_truncate = true;
}

bool mirror_may_truncate(const struct world *world)
{
    return world->truth->mirror->may_truncate;
}

static struct mirrored_topic committed_state(const struct world *world, const struct source_topic *topic)
{
    struct mirror_truth *truth = world->truth->mirror;
    for (int i = 0; truth->topics_at != world->truth->metadata.end && i < world->source->topic_count; i++)
        truth->topics[i] = image_mirrored_topic(brokers_image(world), str_of(world->source->topics[i].name));
    truth->topics_at = world->truth->metadata.end;
    return truth->topics[topic - world->source->topics];
}

int32_t mirror_own_epoch(const struct world *world, const char *topic)
{
    if (!source_topic(world, str_of(topic)))
        return 0;
    int32_t epoch = image_mirrored_topic(brokers_image(world), str_of(topic)).promoted_epoch;
    return epoch ? epoch : INT32_MAX;
}

bool mirror_cut_is_pending(const struct world *world, const struct history *history)
{
    const struct source_topic *topic = source_topic(world, str_of(history->topic));
    return topic &&
           world->truth->mirror->partitions[topic - world->source->topics][history->place.index].cut_pending;
}

bool mirror_copies_in(const struct world *world, const char *topic, int32_t leader_epoch)
{
    const struct source_topic *source = source_topic(world, str_of(topic));
    int32_t detached = source ? committed_state(world, source).detached_epoch : 0;
    return source && (!detached || leader_epoch < detached);
}

struct mirror_extent mirror_extent(const struct world *world, const struct source_partition *source)
{
    return world->truth->mirror->partitions[source->topic - world->source->topics][source->index].extent;
}

static struct replica view_of(const struct world *world, const struct source_topic *topic, struct place place,
                              const char *who)
{
    return (struct replica){.world = world,
                            .who = who,
                            .place = place,
                            .source = &topic->partitions[place.index],
                            .known =
                                &world->truth->mirror->partitions[topic - world->source->topics][place.index],
                            .topic = committed_state(world, topic)};
}

static struct replica replica_of(struct world *world, const struct machine *machine,
                                 const struct partition *partition)
{
    struct replica replica = view_of(world, source_topic(world, str_of(partition->topic)),
                                     (struct place){partition->topic_id, partition->index}, machine->host);
    replica.machine = machine;
    replica.partition = partition;
    return replica;
}

static _Noreturn void fail(const struct replica *replica, const char *invariant, const char *what,
                           int64_t offset)
{
    world_fail(replica->world, invariant, "%s-%d: %s %s (offset %lld)", replica->source->topic->name,
               replica->place.index, replica->who, what, (long long)offset);
}

/* ---- L1: batches ---- */

static bool is_copy_of(const struct replica *replica, const struct record_batch *batch,
                       const struct source_batch *of)
{
    if (of->base != batch->base_offset || of->next != batch_next_offset(batch) ||
        of->epoch != batch->leader_epoch)
        return false;
    /* A flipped bit is the business of rot.c. */
    bool rotted = excused(rot_was_in(replica->world, replica->place), "L1: the partition has had bit rot");
    for (size_t i = 0; i < of->versions.count; i++)
        if (of->versions.items[i].size == (size_t)batch->size &&
            memcmp(of->versions.items[i].data, batch->data,
                   rotted ? BATCH_ATTRIBUTES_AT : (size_t)batch->size) == 0)
            return true;
    return replica->source->topic->policy == SOURCE_COMPACTS &&
           ((rotted && !batch_crc_ok(batch)) || source_is_part_of(batch, of));
}

/* The histories that have this batch, and nothing between `from` and it. */
static uint32_t histories_with(const struct replica *replica, const struct record_batch *batch, int64_t from)
{
    const struct source_partition *source = replica->source;
    bool compacted = source->topic->policy == SOURCE_COMPACTS;
    bool bridges = batch_is_filler(batch);
    int64_t gap_end = bridges ? batch_next_offset(batch) : batch->base_offset;
    uint32_t with = bridges ? UINT32_MAX : 0, skipped = 0;
    for (size_t i = 0; i < source->all.count; i++) {
        const struct source_batch *other = source->all.items[i];
        if (other->base == batch->base_offset && is_copy_of(replica, batch, other))
            with |= other->histories;
        else if (other->next > from && other->next <= gap_end && !other->removed &&
                 other->next > source->highest_start && (other->kept || !replica->skips_empty) &&
                 !excused(compacted, "L1: a compacted topic may lack any batch"))
            skipped |= other->histories;
    }
    if (!with)
        fail(replica, "L1", "has a committed batch that the source never had", batch->base_offset);
    if (!(with & ~skipped))
        fail(replica, "L1", "lacks batches of the source", from);
    return with & ~skipped;
}

static void check_marker(const struct replica *replica, const struct record_batch *batch)
{
    struct txn_marker marker;
    if (!(batch->attributes & BATCH_CONTROL) || (txn_marker_read(batch, &marker) && marker.commit))
        fail(replica, "L2", "has something other than an abort marker from the promotion",
             batch->base_offset);
    if (!replica->source->topic->forced &&
        !excused(source_has_deleted_open_txn(replica->world->source, replica->source, batch),
                 "L2: the source has deleted an open transaction"))
        fail(replica, "L2", "has aborted a transaction in a planned promotion", batch->base_offset);
}

/* What the source has deleted, it can no longer show to be of another history. */
static void compare(const struct replica *replica, int64_t end, struct comparison *state)
{
    const struct plog *log = replica->partition->log;
    const struct mirrored_topic *topic = &replica->topic;
    struct log_walk walk;
    state->next = state->next > log->start_offset ? state->next : log->start_offset;
    log_walk_init(&walk, replica->machine, log, state->next);
    while (log_walk_next(&walk) && walk.batch.base_offset < end) {
        const struct record_batch *batch = &walk.batch;
        bool is_copy = !topic->detached_epoch || batch->leader_epoch < topic->detached_epoch;
        if (!is_copy && batch->base_offset < replica->known->extent.copied_end)
            replica->known->extent.copied_end = batch->base_offset;
        state->at_own = topic->promoted_epoch && batch->leader_epoch >= topic->promoted_epoch;
        if (state->at_own && batch->base_offset < replica->known->extent.own_start)
            replica->known->extent.own_start = batch->base_offset;
        if (state->at_own)
            return;
        if (!walk.is_stand_in && epochs_at(&log->epochs, batch_last_offset(batch)) != batch->leader_epoch)
            fail(replica, "P9", "has a batch of another epoch than its list says", batch->base_offset);
        if (!is_copy) {
            check_marker(replica, batch);
        } else {
            uint32_t histories = histories_with(replica, batch, state->next);
            state->copied_end = batch_next_offset(batch);
            if (state->copied_end > replica->source->highest_start)
                state->histories &= histories;
        }
        state->next = batch_next_offset(batch);
    }
}

static struct comparison compare_all(const struct replica *replica, int64_t end)
{
    struct comparison state = {.histories = UINT32_MAX, .copied_end = replica->partition->log->start_offset};
    compare(replica, end, &state);
    if (!state.histories)
        fail(replica, "L1", "has committed batches of two histories of the source", state.next);
    return state;
}

/* ---- L5 ---- */

/* Has the batch's transaction this outcome, if the copy is of that history? */
static bool may_end_so(const struct replica *view, const struct source_batch *batch, uint32_t history,
                       bool aborted)
{
    const struct source_batch *marker = source_marker(view->source, batch, history);
    int64_t end = view->known->extent.copied_end;

    /* At a gap the mirror writes a marker of its own, which aborts if the source has no record left. */
    bool is_gone = !batch->kept || batch->base < view->source->highest_start;
    if (marker && batch->base < view->source->highest_cleaned &&
        (aborted ? excused(is_gone, "L5: the source has removed a transaction's batch") : marker->commit))
        return true;
    if (marker && marker->base < end)
        return marker->commit != aborted;
    return aborted && end != INT64_MAX;
}

static const struct source_topic *topic_at(const struct world *world, struct place place)
{
    const struct topic *topic = image_topic_by_id(brokers_image(world), place.topic_id);
    return topic ? source_topic(world, str_of(topic->name)) : NULL;
}

bool mirror_check_read(const struct world *world, struct place place, const struct mirror_read *read)
{
    const struct source_topic *topic = topic_at(world, place);
    const struct record_batch *batch = read->batch;
    if (!topic || batch->leader_epoch >= mirror_own_epoch(world, topic->name))
        return false;

    struct replica view = view_of(world, topic, place, read->who);
    view.skips_empty = read->skips_empty;
    if (!mirror_copies_in(world, topic->name, batch->leader_epoch)) {
        check_marker(&view, batch);
        return true;
    }

    uint32_t histories = batch->count ? histories_with(&view, batch, read->from) : 0;
    if (histories &&
        !excused(world->now_us - view.known->cut_us <= RESPONSE_US_MAX,
                 "L5: a read may precede a truncation") &&
        batch->base_offset >= view.source->highest_start) {
        histories &= ~view.known->left_histories;
        if (!histories)
            fail(&view, "L5", "gets a batch of another history than the leader's", batch->base_offset);
    }
    if (!histories || (batch->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) != BATCH_TRANSACTIONAL ||
        (view.topic.detached_epoch &&
         excused(truth_may_go_on(world, place), "L5: a leader may have committed unseen markers")))
        return true;

    for (size_t i = 0; i < view.source->all.count; i++) {
        const struct source_batch *of = view.source->all.items[i];
        for (uint32_t bit = 1; of->base == batch->base_offset && bit <= view.source->history; bit <<= 1)
            if ((bit & histories & of->histories) && may_end_so(&view, of, bit, read->hidden))
                return true;
    }
    fail(&view, "L5",
         read->hidden ? "skips records that are not aborted" : "gets records that are not committed",
         batch->base_offset);
}

bool mirror_check_start(const struct world *world, struct place place, int64_t start)
{
    const struct source_topic *topic = topic_at(world, place);
    if (!topic || start <= topic->partitions[place.index].highest_start)
        return topic != NULL;

    if (!committed_state(world, topic).promoted_epoch || !plan_has(&world->plan, WITH_RETENTION))
        world_fail(world, "L1", "%s starts at %lld, and the source has records before that",
                   truth_name(world, place), (long long)start);
    return false;
}

/* ---- L2 ---- */

static void check_none_open(const struct replica *replica)
{
    const struct plog *log = replica->partition->log;
    int64_t first = log->producers.open.count ? log->producers.open.items[0].first_offset : INT64_MAX;
    if (first < replica->known->extent.copied_end &&
        epochs_at(&log->epochs, first) < replica->topic.promoted_epoch)
        fail(replica, "L2", "has a transaction of the source open after the promotion", first);
}

/* Of a leader that accepts producers. */
static void check_promotion(const struct replica *replica)
{
    const struct plog *log = replica->partition->log;
    const struct source_partition *source = replica->source;
    check_none_open(replica);
    if (source->topic->forced)
        return;
    struct comparison state = compare_all(replica, log->end_offset);
    if (replica->topic.promoted_partitions != source->topic->partition_count)
        fail(replica, "L2", "leads after a planned promotion that left out a partition", 0);
    /* The cleaner or retention here may have removed the last ones since. */
    int64_t end =
        replica->known->extent.copied_end == INT64_MAX ? state.copied_end : replica->known->extent.copied_end;
    if (!source->topic->stopped || !source_ends_at(source, end) || !(state.histories & source->history))
        fail(replica, "L2", "leads after a planned promotion without the source's log", source->end);
}

/* ---- watching ---- */

static bool all_have_followed(const struct partition *leader)
{
    for (int32_t i = 0; i < leader->isr.count; i++) {
        const struct follower *follower = &leader->isr.followers[i];
        if ((follower->member || follower->proposed) && follower->end_offset < leader->isr.high_watermark)
            return false;
    }
    return isr_suffices(&leader->isr);
}

static void watch_leader(const struct replica *replica, struct history *history, int64_t committed)
{
    const struct partition *partition = replica->partition;
    struct mirrored_partition *known = replica->known;
    int32_t epoch = partition->state.leader_epoch;
    if (epoch < known->cut_epoch)
        return;
    if (known->cut_pending && all_have_followed(partition)) {
        known->cut_pending = false;
        known->cut_epoch = epoch;
    }
    if (!known->cut_pending && committed > history->end)
        history->end = committed;
    if (!known->cut_pending && known->histories[replica->machine->number] != UINT32_MAX)
        known->left_histories = ~known->histories[replica->machine->number] &
                                (UINT32_MAX >> __builtin_clz(known->histories[replica->machine->number]));
    if (epoch > known->promotion_checked_in && replica->topic.promoted_epoch &&
        epoch >= replica->topic.promoted_epoch) {
        known->promotion_checked_in = epoch;
        check_promotion(replica);
    }
}

bool mirror_watch(struct world *world, const struct machine *machine, const struct partition *partition,
                  struct history *history)
{
    const struct replica replica = replica_of(world, machine, partition);
    struct mirrored_partition *known = replica.known;
    int64_t watermark = partition->isr.high_watermark, *agreed = &history->agreed[machine->number];
    uint64_t changes = (partition->number << 32) + partition->log->cuts;
    struct comparison state = {.next = *agreed, .histories = known->histories[machine->number]};
    if (*agreed == 0 || watermark < *agreed || changes != known->changes[machine->number])
        state = compare_all(&replica, watermark);
    else if (watermark > *agreed)
        compare(&replica, watermark, &state);
    if (!state.histories) /* The start offset may have passed the older one. */
        state = compare_all(&replica, watermark);
    known->histories[machine->number] = state.histories;
    known->changes[machine->number] = changes;
    final_gap_check(world, replica.source, partition->log->end_offset, &replica.topic);
    if (partition->log->end_offset > known->extent.highest_end)
        known->extent.highest_end = partition->log->end_offset;
    if (!replica.source->topic->tiered && partition->log->start_offset > replica.source->highest_start)
        mirror_check_start(world, history->place, partition->log->start_offset);
    *agreed = state.at_own ? state.next : watermark;
    if (partition->role == PARTITION_LEADER)
        watch_leader(&replica, history, *agreed);
    if (state.at_own && !history->batches.count && history->end < state.next)
        history->end = state.next;
    return state.at_own;
}

enum err __real_mirrored_cut(struct partition *partition, int64_t offset, bool restart);
enum err __wrap_mirrored_cut(struct partition *partition, int64_t offset, bool restart);

/* L1: each cut has its reason at the source. */
enum err __wrap_mirrored_cut(struct partition *partition, int64_t offset, bool restart)
{
    struct process *process = process_of(partition->replicas->env);
    struct world *world = process->world;
    const struct replica replica = replica_of(world, process->machine, partition);
    struct place place = {partition->topic_id, partition->index};
    struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    bool forward = offset > partition->log->end_offset;
    if (process->dead || !history)
        return __real_mirrored_cut(partition, offset, restart);
    world_say(world, "%s cuts %s to %lld%s", process->machine->host, history->name, (long long)offset,
              restart ? " and drops all of it" : "");
    bool has_reason = replica.source->history > 1 ||
                      offset >= source_compacted_txns(replica.source, partition->log->end_offset);
    replica.known->extent.was_cut = true;
    replica.known->left_histories = 0;
    replica.known->cut_us = world->now_us;
    if (!restart && (!has_reason || !mirror_may_truncate(world)))
        fail(&replica, "L1", "truncates without a truncation at the source, or without permission", offset);
    if (restart && (offset > replica.source->highest_start || !forward))
        fail(&replica, "L1", "drops records that the source has", offset);
    enum err err = __real_mirrored_cut(partition, offset, restart);
    if (spoil_is_checkpointed_beyond_end(process->machine, partition))
        fail(&replica, "L1", "truncates below its checkpoints", partition->log->end_offset);
    int64_t end =
        partition->log->end_offset < offset ? partition->log->end_offset : offset; /* Whole batches go. */
    if (!forward && end <= partition->log->start_offset)
        end = 0; /* No record stays, and a follower may cut further on its way there. */
    if (partition->state.leader_epoch >= replica.known->cut_epoch) {
        replica.known->cut_epoch = partition->state.leader_epoch;
        replica.known->cut_pending = true;
        history->end = end < history->end ? end : history->end;
    }
    replication_forget(history, process->machine);
    return err;
}

/* ---- when the faults have ended ---- */

/* Yields how many; 0: one has no log, or has not committed all of it. */
static int32_t find_replicas(struct world *world, const struct source_partition *source,
                             struct replica replicas[REPLICAS_MAX], struct buf *why)
{
    const struct topic *topic = image_topic(brokers_image(world), str_of(source->topic->name));
    const struct meta_partition *state = topic_partition(topic, source->index);
    if (!state)
        buf_printf(why, "%s-%d was not created", source->topic->name, source->index);
    for (int32_t i = 0; state && i < state->replicas.count; i++) {
        const struct machine *machine = &world->machines[state->replicas.ids[i]];
        const struct node *node = broker_node(machine);
        const struct partition *partition =
            node ? replicas_find(&node->replicas, topic->id, source->index) : NULL;
        if (!partition || !partition->log || partition->isr.high_watermark != partition->log->end_offset ||
            !ids_has(&state->isr, machine->number) || partition->state.leader_epoch != state->leader_epoch) {
            buf_printf(why, "%s has not committed all of %s-%d", machine->host, topic->name, source->index);
            return 0;
        }
        replicas[i] = replica_of(world, machine, partition);
    }
    return state ? state->replicas.count : 0;
}

bool mirror_has_caught_up(struct world *world, const struct source_partition *source, struct buf *why)
{
    struct replica replicas[REPLICAS_MAX];
    int32_t count = find_replicas(world, source, replicas, why);
    /* Such keys are removed once the log reaches the source's end, to which only the promotion takes it. */
    bool is_stale = count && mirrored_note(&replicas[0].topic, NOTE_STALE, source->index);
    if (is_stale && source->final_gap)
        return true;
    if (is_stale) {
        buf_printf(why, "%s-%d may have deleted keys: %s", source->topic->name, source->index,
                   mirrored_note(&replicas[0].topic, NOTE_STALE, source->index));
        return false;
    }
    for (int32_t i = 0; i < count; i++) {
        const struct plog *log = replicas[i].partition->log;
        if (log->end_offset == (source->final_gap ? source->final_gap : source->end) &&
            log->start_offset >= source->start && source_stable_offset(source) == source->end &&
            !log->producers.open.count && compare_all(&replicas[i], source->end).histories & source->history)
            continue;
        const struct mirror_copy *copy = replicas[i].partition->mirror.copy;
        buf_printf(why,
                   "%s%s has %s-%d from %lld to %lld with %zu open transactions; the source %lld to %lld",
                   copy ? "the leader " : "", replicas[i].machine->host, source->topic->name, source->index,
                   (long long)log->start_offset, (long long)log->end_offset, log->producers.open.count,
                   (long long)source->start, (long long)source->end);
        return false;
    }
    for (int32_t i = 0; i < count; i++) {
        if (!excused(world->truth->rot.machine, "L1: some log has bit rot") &&
            !excused(replicas[i].partition->log->start_offset != source->start, "L1: a copy starts later"))
            last_values_check(replicas[i].machine, replicas[i].partition->log, source);
    }
    return count > 0;
}

bool mirror_replicas_agree(struct world *world, const struct source_partition *source, struct buf *why)
{
    struct replica replicas[REPLICAS_MAX];
    int32_t count = find_replicas(world, source, replicas, why);
    uint32_t histories = UINT32_MAX;
    for (int32_t i = 0; i < count; i++) {
        histories &= compare_all(&replicas[i], INT64_MAX).histories;
        if (!histories)
            fail(&replicas[i], "L1", "has another history of the source than a replica in sync with it", 0);
        check_none_open(&replicas[i]);
    }
    return count > 0;
}
