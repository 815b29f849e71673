/*
 * replication.c - see replication.h.
 *
 *   P4  the high watermark waits for all replicas that are in the ISR, eligible or proposed, and does not
 *       advance while the ISR is too small
 *   P5  a leader's high watermark does not decrease; no client is told of more than is committed, or of less
 *       than before
 *   P6  a replica that joins the ISR is unfenced, and has shown this leader in this incarnation that it has
 *       all committed records
 *   P9  a follower truncates no committed record, except compacted ones at the log's start while it cannot
 *       be elected; its list of epochs matches its records, also after a crash
 */
#include "tests/sim/replica/replication.h"

#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/controller/decisions.h"
#include "tests/sim/excuses.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/replica/acks1.h"
#include "tests/sim/replica/fetch_offsets.h"
#include "tests/sim/replica/proposals.h"
#include "tests/sim/storage/deletions.h"
#include "tests/sim/storage/keys.h"
#include "tests/sim/tier/tier.h"

enum { EPOCHS_KEPT = 4 };

struct sighting {    /* A replica as it was after a turn. */
    uint64_t number; /* Of its struct partition; 0: this process has shown none. */
    bool leads;
    bool enough; /* So many were in sync that something could be committed. */
    int32_t leader_epoch, partition_epoch;
    int64_t start, end, watermark;
    struct epoch_start epochs[EPOCHS_KEPT]; /* The last ones of its log, the latest first. */
    size_t epoch_count;
};

struct hearing { /* What a leader knew of a follower then. */
    int64_t end, broker_epoch;
    bool proposed;
};

struct watched { /* One machine's part in a partition. */
    struct sighting last;
    uint32_t proposals;
    struct hearing heard[REPLICAS_MAX]; /* In the order of its struct isr. */
    bool nominated;
    struct nomination nomination;
    int32_t asked_in; /* The last partition epoch in which it proposed something, plus one; 0: none. */
};

struct look { /* At one replica. */
    const struct world *world;
    const struct machine *machine;
    const struct partition *partition;
    struct history *history;
    struct watched *watched;
};

/* ---- who must have what is committed ---- */

/* Might the controller let this broker lead the partition, by the committed metadata? */
static bool is_candidate(const struct world *world, const struct node *node,
                         const struct partition *partition)
{
    const struct image *image = brokers_image(world);
    const struct topic *topic = image_topic_by_id(image, partition->topic_id);
    const struct meta_broker *broker = image_broker(image, node->runtime.id);
    return topic && broker && !broker->fenced && broker->epoch == node->replicas.broker_epoch &&
           (ids_has(&topic->partitions[partition->index].isr, node->runtime.id) ||
            ids_has(&topic->partitions[partition->index].eligible, node->runtime.id)) &&
           !excused(world->truth->metadata.unseen, "P2: a controller may have removed a replica unseen");
}

/* By the plan and the metadata, whatever the node has made of them. */
static bool has_enough(const struct look *look)
{
    const struct plan *plan = &look->world->plan;
    const struct meta_partition *state = &look->partition->state;
    int32_t least = plan->min_isr;
    if (plan->uneven && look->machine->number % 2 && !plan_brokers_own(look->history->topic))
        least++;
    return (state->isr.count >= least || state->isr.count == state->replicas.count) &&
           state->eligible.count == 0;
}

/* ---- a leader and his followers ---- */

/* The replica of the very life that the leader has heard; NULL: that is over, or has none any more. */
static const struct partition *replica_of(const struct look *look, const struct follower *follower)
{
    const struct node *node = broker_node(&look->world->machines[follower->id]);
    if (!node || node->replicas.broker_epoch != follower->broker_epoch)
        return NULL;
    return replicas_find(&node->replicas, look->partition->topic_id, look->partition->index);
}

/* P8: what a follower says in another epoch may be about another history. */
static void check_heard(const struct look *look, const struct follower *follower)
{
    const struct partition *replica = replica_of(look, follower);
    if (replica && replica->state.leader_epoch < look->partition->state.leader_epoch)
        world_fail(look->world, "P8", "%s: %s leads in epoch %d, and serves n%d, which is in epoch %d",
                   look->history->name, look->machine->host, look->partition->state.leader_epoch,
                   follower->id, replica->state.leader_epoch);
}

/* P6: who is proposed has asked this leader, and really has all that is committed or may have been. */
static void check_joiner(const struct look *look, const struct follower *follower)
{
    const struct partition *leader = look->partition, *replica = replica_of(look, follower);
    int64_t needed = leader->isr.high_watermark > leader->isr.epoch_start ? leader->isr.high_watermark
                                                                          : leader->isr.epoch_start;
    if (excused(mirror_cut_is_pending(look->world, look->history) && needed > look->history->end,
                "P6: a mirror's truncation is pending"))
        needed = look->history->end;
    if (follower->broker_epoch < 0)
        world_fail(look->world, "P6", "%s: %s proposes n%d, which has not fetched in this epoch",
                   look->history->name, look->machine->host, follower->id);
    if (replica && replica->log && replica->state.leader_epoch == leader->state.leader_epoch &&
        replica->log->end_offset < needed)
        world_fail(look->world, "P6", "%s: %s proposes n%d, which has %lld of the %lld records that it needs",
                   look->history->name, look->machine->host, follower->id,
                   (long long)replica->log->end_offset, (long long)needed);
}

/* `anew`: what was heard before is about other followers, or from another epoch. */
static void watch_followers(const struct look *look, bool anew)
{
    const struct partition *partition = look->partition;
    struct watched *watched = look->watched;
    bool proposes = watched->proposals != partition->isr.proposals || anew;
    watched->proposals = partition->isr.proposals;
    if (partition->isr.proposing || partition->isr.unsure)
        watched->asked_in = partition->state.partition_epoch + 1;
    for (int32_t i = 0; i < partition->isr.count; i++) {
        const struct follower *follower = &partition->isr.followers[i];
        struct hearing *heard = &watched->heard[i];
        if (follower->broker_epoch >= 0 && (anew || follower->broker_epoch != heard->broker_epoch))
            check_heard(look, follower);
        if (proposes && follower->proposed && !ids_has(&partition->state.isr, follower->id)) {
            struct watched *other = &look->history->watched[follower->id];
            if (anew || !heard->proposed)
                check_joiner(look, follower);
            if (!other->nominated || other->nomination.partition_epoch <= partition->state.partition_epoch)
                other->nomination =
                    (struct nomination){partition->state.partition_epoch, follower->broker_epoch};
            other->nominated = true;
        }
        *heard = (struct hearing){follower->end_offset, follower->broker_epoch, follower->proposed};
    }
}

static bool is_awaited(const struct look *look, const struct meta_partition *decided, int32_t id)
{
    const struct meta_partition *known = &look->partition->state;
    return ids_has(&known->isr, id) || ids_has(&decided->isr, id) || ids_has(&decided->eligible, id) ||
           proposals_include(look->world, known, id);
}

static void check_reached(const struct look *look, int32_t id, int64_t end)
{
    int64_t watermark = look->partition->isr.high_watermark;
    if (end < watermark)
        world_fail(look->world, "P4", "%s: %s commits up to %lld without n%d, which has told of %lld",
                   look->history->name, look->machine->host, (long long)watermark, id, (long long)end);
}

/*
 * P4: the watermark has moved. It waits for everybody whom the controller may let lead under this leader: by
 * what it has decided, though he may not have heard of that, and by what he has asked it for.
 */
static void check_maximal_isr(const struct look *look)
{
    const struct partition *partition = look->partition;
    const struct meta_partition *decided = decisions_partition(look->world, look->history->place);
    if (!decided || decided->leader_epoch != partition->state.leader_epoch)
        decided = &partition->state;

    for (int32_t id = 1; id <= look->world->plan.nodes; id++) {
        if (is_awaited(look, decided, id) && id != look->machine->number)
            check_reached(
                look, id,
                fetch_offsets_highest(look->world, look->history->place, decided->leader_epoch, id));
    }

    /* The leader's own record shows a request that was sent and has not arrived. */
    for (int32_t i = 0; i < partition->isr.count; i++) {
        const struct follower *follower = &partition->isr.followers[i];
        const struct hearing *heard = &look->watched->heard[i];
        /* Its next life may have told of less since. */
        bool has_restarted =
            follower->broker_epoch != heard->broker_epoch && heard->end > follower->end_offset;
        if (follower->proposed || is_awaited(look, decided, follower->id))
            check_reached(look, follower->id, has_restarted ? heard->end : follower->end_offset);
    }
}

/* P13: only a batch with acks=1 may be taken. Markers and the records of coordinators are the brokers' own.
 */
static void check_refusal(const struct look *look, int64_t from)
{
    struct log_walk walk;
    if (excused(topic_is_internal(str_of(look->history->topic)), "P13: the topic is internal"))
        return;
    log_walk_init(&walk, look->machine, look->partition->log, from);
    while (log_walk_next(&walk))
        if (!(walk.batch.attributes & BATCH_CONTROL) &&
            !acks1_was_sent(look->world, look->history->place, rewritten_sent_crc(look->world, &walk.batch)))
            world_fail(look->world, "P13", "%s: %s takes records at %lld, and only %d replicas are in sync",
                       look->history->name, look->machine->host, (long long)walk.batch.base_offset,
                       look->partition->state.isr.count);
}

/* He has led in this epoch before the turn, too. */
static void check_leader(const struct look *look, const struct sighting *was, const struct sighting *is)
{
    const char *name = look->history->name, *host = look->machine->host;
    /* Between the two he may have known a third state. */
    bool too_few = !was->enough && !is->enough &&
                   !excused(is->partition_epoch - was->partition_epoch > 1,
                            "P4: a leader may have had a larger ISR unseen (also P13)");
    if (is->watermark < was->watermark)
        world_fail(look->world, "P5", "%s: the watermark of %s fell from %lld to %lld", name, host,
                   (long long)was->watermark, (long long)is->watermark);
    if (is->start < was->start)
        world_fail(look->world, "P11", "%s: the start of %s fell from %lld to %lld", name, host,
                   (long long)was->start, (long long)is->start);
    /* A log that restarts at the start of a mirror's source commits no record by that. L1 checks the start.
     */
    bool skips = look->history->mirrored && is->start > was->end && is->watermark == is->start;
    bool commits =
        is->watermark > was->watermark && !excused(skips, "P4: a mirror skipped to its source's start");
    if (commits && too_few)
        world_fail(look->world, "P4", "%s: %s commits up to %lld, and only %d replicas are in sync", name,
                   host, (long long)is->watermark, look->partition->state.isr.count);
    if (commits)
        check_maximal_isr(look);
    if (excused(mirror_copies_in(look->world, look->history->topic, is->leader_epoch),
                "P8: the leader copies from a mirror's source (also P13)"))
        return; /* What it appends is the source's: see mirror.h. */
    if (is->end > was->end && is->epoch_count && is->epochs[0].epoch != is->leader_epoch)
        world_fail(look->world, "P8", "%s: %s leads in epoch %d, and writes in epoch %d", name, host,
                   is->leader_epoch, is->epochs[0].epoch);
    if (is->end > was->end && too_few)
        check_refusal(look, was->end);
}

/* ---- logs ---- */

/*
 * P9: a log has become shorter, and the first record that went was not the one that is committed there. Who
 * follows a leader that is deposed may be told so of any; but nobody counts on what he has.
 */
static void check_cut(const struct look *look, const struct sighting *was, const struct sighting *is)
{
    struct place place = look->history->place;
    const struct meta_partition *decided = decisions_partition(look->world, place);
    int64_t start = truth_start(look->world, place), first = is->end > was->start ? is->end : was->start;
    /* The leader that has deleted them may have died since. */
    if (deletions_start(look->world, place) > start) {
        excuses_note("P9: the log start offset was that of a leader that had died");
        start = deletions_start(look->world, place);
    }
    first = first > start ? first : start;

    /* A leader knows no epochs in a gap that begins its log, so a replica that cannot be elected drops its
     * own. */
    bool may_drop_gap = look->history->compacted && first == start && decided &&
                        !meta_counts_on(decided, look->partition->replicas->node_id);
    while (may_drop_gap && first < was->end && truth_batch(look->world, place, first) &&
           excused(keys_may_miss(look->history, first),
                   "P9: a replica that cannot be elected dropped compacted records"))
        first++;

    const struct committed *known = truth_batch(look->world, place, first);
    if (!decided || first >= was->end || !known || known->base > first ||
        excused(decided->leader_epoch != is->leader_epoch, "P9: a replica followed a deposed leader"))
        return;
    size_t i = 0;
    while (i < was->epoch_count && was->epochs[i].offset > first)
        i++;
    if (first < was->watermark || (i < was->epoch_count && was->epochs[i].epoch == known->epoch))
        world_fail(look->world, "P9",
                   "%s: %s cuts its log from %lld to %lld, and had what is committed at %lld",
                   look->history->name, look->machine->host, (long long)was->end, (long long)is->end,
                   (long long)first);
}

void replication_check_batch(const struct world *world, const struct machine *machine,
                             const struct history *history, const struct log_walk *walk, int64_t from)
{
    const struct record_batch *batch = &walk->batch;
    /* A list that was rebuilt from the records lacks the epochs of a removed segment. */
    int32_t listed =
        walk->is_stand_in ? batch->leader_epoch : epochs_at(&walk->log->epochs, batch_last_offset(batch));
    bool falls = batch->base_offset >= history->end && history->batches.count &&
                 batch->leader_epoch < vec_last(&history->batches).epoch;
    /* The last markers of the mirrored part may have expired since the promotion. */
    if (history->mirrored && history->batches.count && from < history->batches.items[0].base)
        from = history->batches.items[0].base;
    bool gap =
        !history->compacted && ((batch->base_offset > from && batch->base_offset > walk->log->start_offset) ||
                                batch->count != batch->last_offset_delta + 1);
    if ((listed == batch->leader_epoch && !falls && !gap) || truth_is_remnant(machine, history->place))
        return;
    if (falls)
        world_fail(world, "P10", "%s: %s commits records of epoch %d behind those of epoch %d", history->name,
                   machine->host, batch->leader_epoch, vec_last(&history->batches).epoch);
    if (gap)
        world_fail(world, "P10", "%s: %s lacks records between %lld and %lld", history->name, machine->host,
                   (long long)from, (long long)batch_next_offset(batch));
    world_fail(world, "P9", "%s: %s has records of epoch %d at %lld, and its list of epochs says %d",
               history->name, machine->host, batch->leader_epoch, (long long)batch->base_offset, listed);
}

/* ---- watching ---- */

static bool is_as_it_was(const struct partition *partition, const struct sighting *was)
{
    return was->number == partition->number && was->partition_epoch == partition->state.partition_epoch &&
           was->leads == (partition->role == PARTITION_LEADER) &&
           was->watermark == partition->isr.high_watermark && was->end == partition->log->end_offset &&
           was->start == partition->log->start_offset;
}

/* true: see watch_followers(). */
static bool check_change(const struct look *look)
{
    const struct partition *partition = look->partition;
    const struct epochs *epochs = &partition->log->epochs;
    struct sighting *was = &look->watched->last;
    struct sighting is = {.number = partition->number,
                          .leads = partition->role == PARTITION_LEADER,
                          .leader_epoch = partition->state.leader_epoch,
                          .partition_epoch = partition->state.partition_epoch,
                          .start = partition->log->start_offset,
                          .end = partition->log->end_offset,
                          .watermark = partition->isr.high_watermark};
    is.enough = is.leads && has_enough(look);
    for (; is.epoch_count < EPOCHS_KEPT && is.epoch_count < epochs->list.count; is.epoch_count++)
        is.epochs[is.epoch_count] = epochs->list.items[epochs->list.count - 1 - is.epoch_count];
    bool goes_on = was->leads && is.leads && was->leader_epoch == is.leader_epoch;
    if (goes_on)
        check_leader(look, was, &is);
    /* One that is damaged begins anew under another number. In a new epoch it is the last leader's word. */
    if (is.end < was->end && was->number == is.number && was->leader_epoch == is.leader_epoch)
        check_cut(look, was, &is);
    bool anew = !goes_on || was->partition_epoch != is.partition_epoch;
    *was = is;
    return anew;
}

void replication_watch(const struct world *world, const struct machine *machine,
                       const struct partition *partition, struct history *history)
{
    if (!history->watched)
        history->watched = mem_zalloc((size_t)(world->plan.nodes + 1) * sizeof *history->watched);
    const struct look look = {world, machine, partition, history, &history->watched[machine->number]};
    bool anew = !is_as_it_was(partition, &look.watched->last) && check_change(&look);
    if (partition->role == PARTITION_LEADER)
        watch_followers(&look, anew);
    if (partition->log->end_offset < history->end &&
        !excused(tier_stands_in(world, history), "P2: only the store has the committed records") &&
        is_candidate(world, broker_node(machine), partition))
        world_fail(world, "P2", "%s: %s may lead any time, and has %lld of %lld committed records",
                   history->name, machine->host, (long long)partition->log->end_offset,
                   (long long)history->end);
}

void replication_forget(struct history *history, const struct machine *machine)
{
    if (history->watched)
        history->watched[machine->number].last = (struct sighting){0};
}

struct nomination replication_nomination(const struct world *world, struct place place, int32_t id)
{
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    return history && history->watched && history->watched[id].nominated ? history->watched[id].nomination
                                                                         : (struct nomination){-1, -1};
}

bool replication_has_lost(const struct world *world, struct place place, int32_t id, int32_t other)
{
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    if (!history || !history->watched)
        return false;
    const struct sighting *own = &history->watched[id].last, *others = &history->watched[other].last;
    /* A mirror's leader has moved on to the source's start offset, and this replica has not followed yet. */
    bool missed_cut = mirror_cut_is_pending(world, history) && own->end < others->start;
    /* A replica that missed a cut reports its high watermark from before it. Only a later epoch shows that.
     */
    bool has_later_epoch =
        own->epoch_count && others->epoch_count && own->epochs[0].epoch > others->epochs[0].epoch;
    missed_cut |=
        !has_later_epoch && mirror_own_epoch(world, history->topic) == INT32_MAX &&
        mirror_extent(world, &source_topic(world, str_of(history->topic))->partitions[place.index]).was_cut;
    return (own->end < history->end ||
            excused(history->unseen, "P12: a leader may have committed unseen records") ||
            excused(missed_cut, "P12: a replica may have missed a mirror's truncation")) &&
           (own->end < others->end || !others->number);
}

int32_t replication_proposed_in(const struct world *world, struct place place, int32_t leader)
{
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    return history && history->watched ? history->watched[leader].asked_in - 1 : -1;
}
