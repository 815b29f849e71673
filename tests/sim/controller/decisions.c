/*
 * decisions.c - see decisions.h.
 *
 *   P7  an ISR change applies once, to the state that it was proposed in; ISR members are replicas, and the
 *       leader is one; an invalid change is rejected for the first of its errors, in Kafka's order
 *   P8  each change has the next partition epoch; each leader has its own leader epoch, and appends and is
 *       followed only in that
 *   P12 an elected replica is unfenced and complete, or is marked as recovering when all complete ones have
 *       crashed: it is then one of those, unless each that has returned has lost committed records and has
 *       fewer than it; a replica that crashes is no longer complete
 *   X1  the controller records a loss only for a topic that has lost records
 */
#include "tests/sim/controller/decisions.h"

#include "broker/base/metadata/reach.h"
#include "broker/core/cluster/replay.h"
#include "broker/core/controller/lost_records.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/controller/new_epochs.h"
#include "tests/sim/excuses.h"
#include "tests/sim/replica/replication.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/storage/undelete.h"
#include "tests/sim/tier/tier.h"

#include <stdio.h>

struct lives {        /* Of a broker, by the epochs of their registrations; 0: none. */
    int64_t present;  /* As of its last turn. */
    bool stopped;     /* It had ended its work by then. */
    int64_t crashed;  /* The last one that had not... */
    int64_t blown;    /* ...and the last one whose last turn was not seen. */
    int64_t newcomer; /* The registered one, until it has been in service... */
    bool doubtful;    /* ...and it follows on a crash. */
};

struct decisions {
    const struct world *world;
    struct image *image; /* Behind the history: some records were in a snapshot before they were seen. */
    struct lives lives[MACHINES_MAX + 1];
};

struct step { /* From one state of a partition to the next. */
    const struct decisions *decisions;
    const struct meta_partition *old, *next;
    char name[80];
};

void decisions_init(struct world *world)
{
    struct decisions *decisions = mem_zalloc(sizeof *decisions);
    decisions->world = world;
    decisions->image = image_new();
    world->truth->decisions = decisions;
}

void decisions_free(struct world *world)
{
    image_free(world->truth->decisions->image);
    mem_free(world->truth->decisions);
}

/* ---- one step ---- */

static bool is_in_service(const struct step *step, int32_t id)
{
    const struct meta_broker *broker = image_broker(step->decisions->image, id);
    return broker && !broker->fenced && !broker->in_shutdown && !ids_has(&step->next->offline, id);
}

static bool is_complete(const struct meta_partition *state, int32_t id)
{
    return ids_has(&state->isr, id) || ids_has(&state->eligible, id);
}

/* P8. A leader may get a new epoch as well: that makes him forget what his followers had. */
static void check_epochs(const struct step *step)
{
    const struct meta_partition *old = step->old, *next = step->next;
    int32_t rise = next->leader_epoch - old->leader_epoch;
    if (next->partition_epoch != old->partition_epoch + 1)
        world_fail(step->decisions->world, "P8", "%s: partition epoch %d follows on %d", step->name,
                   next->partition_epoch, old->partition_epoch);
    /* The epoch of a mirrored partition overtakes the source's, and a promotion gives one to a whole topic.
     */
    const struct image *image = step->decisions->image;
    struct mirrored_topic mirrored =
        image_mirrored_topic(image, str_of(image_topic_by_id(image, next->topic_id)->name));
    bool may_jump =
        mirrored.set && (!mirrored.promoted_epoch || next->leader_epoch == mirrored.promoted_epoch);
    may_jump |= tier_is_disabled(image, image_topic_by_id(image, next->topic_id)->name); /* So does that. */
    may_jump |= backup_may_have_ended(step->decisions->world, image, next->topic_id);
    /* An undeleted topic begins above all topics that were deleted. */
    if (next->leader_epoch == image->fresh_epoch && next->leader == old->leader && rise > 0 &&
        undelete_is_kept(step->decisions->world, next->topic_id))
        return;
    if (rise > 1 && next->leader == old->leader &&
        excused(may_jump, "P8: a mirror, or the end of uploads, may skip leader epochs"))
        return;
    if (rise != 1 && (rise != 0 || next->leader != old->leader))
        world_fail(step->decisions->world, "P8", "%s: leader %d in epoch %d follows on leader %d in epoch %d",
                   step->name, next->leader, next->leader_epoch, old->leader, old->leader_epoch);
}

/* P7: what no request may bring about. */
static void check_members(const struct step *step)
{
    const struct world *world = step->decisions->world;
    const struct meta_partition *next = step->next;
    for (int32_t i = 0; i < next->isr.count; i++)
        if (!ids_has(&next->replicas, next->isr.ids[i]))
            world_fail(world, "P7", "%s: n%d is in sync, and no replica", step->name, next->isr.ids[i]);
    if (next->leader >= 0 && !ids_has(&next->isr, next->leader))
        world_fail(world, "P7", "%s: n%d leads, and is not in sync", step->name, next->leader);
    if (next->recovering && next->isr.count > 1)
        world_fail(world, "P7", "%s: %d are in sync with a leader who recovers", step->name, next->isr.count);
}

/* He may have asked for anything in the turn in which he died, or in which he lost the disk of this replica.
 */
static bool is_leader_unseen(const struct step *step)
{
    const struct meta_partition *old = step->old;
    const struct meta_broker *leader = image_broker(step->decisions->image, old->leader);
    if (!leader)
        return false;
    const struct node *node = broker_node(&step->decisions->world->machines[leader->id]);
    const struct partition *replica = node ? replicas_find(&node->replicas, old->topic_id, old->index) : NULL;
    return step->decisions->lives[leader->id].blown == leader->epoch || (replica && !replica->log);
}

/*
 * P7: under one leader, a replica in service leaves those in sync only at his word, and only for his word is
 * a state said once more. He has to have known the state before: no request counts twice, or late.
 */
static void check_asked(const struct step *step)
{
    const struct world *world = step->decisions->world;
    const struct meta_partition *old = step->old, *next = step->next;
    if (old->leader < 0 || next->leader_epoch != old->leader_epoch ||
        excused(is_leader_unseen(step), "P7: the leader may have proposed a change unseen"))
        return;
    bool asked = ids_eq(&old->isr, &next->isr) && ids_eq(&old->replicas, &next->replicas) &&
                 ids_eq(&old->eligible, &next->eligible) &&
                 ids_eq(&old->last_eligible, &next->last_eligible) && ids_eq(&old->adding, &next->adding) &&
                 ids_eq(&old->removing, &next->removing) && ids_eq(&old->offline, &next->offline) &&
                 ids_eq(&old->blank, &next->blank) && old->damaged == next->damaged &&
                 old->move_reason == next->move_reason &&
                 memcmp(old->directories, next->directories, sizeof old->directories) == 0;
    for (int32_t i = 0; i < old->isr.count; i++)
        asked |= !ids_has(&next->isr, old->isr.ids[i]) && is_in_service(step, old->isr.ids[i]);
    int32_t known = replication_proposed_in(world, (struct place){old->topic_id, old->index}, old->leader);
    if (asked && known < old->partition_epoch)
        world_fail(world, "P7",
                   "%s: a proposal is taken in partition epoch %d, and the last one was made in %d",
                   step->name, old->partition_epoch, known);
}

/*
 * P7: only the leader brings somebody in, and only while he knows the state before: with each one that he
 * hears of he stops waiting for those that he had proposed. P6: it is the life of that broker which he has
 * heard.
 */
static void check_joiner(const struct step *step, int32_t id)
{
    const struct decisions *decisions = step->decisions;
    const struct world *world = decisions->world;
    const struct meta_partition *old = step->old;
    struct nomination asked = replication_nomination(world, (struct place){old->topic_id, old->index}, id);
    if (!is_in_service(step, id))
        world_fail(world, "P6", "%s: n%d joins those in sync, and is not in service", step->name, id);
    if (excused(is_leader_unseen(step), "P6: the leader may have proposed a replica unseen (also P7)"))
        return;
    if (asked.partition_epoch < old->partition_epoch)
        world_fail(world, "P7", "%s: n%d joins behind partition epoch %d, and was last proposed in %d",
                   step->name, id, old->partition_epoch, asked.partition_epoch);
    if (asked.broker_epoch < image_broker(decisions->image, id)->epoch)
        world_fail(world, "P6", "%s: n%d joins those in sync for what an earlier life of it had", step->name,
                   id);
}

/* Some of those that had everything are back, and each of them without it. */
static bool have_all_lost(const struct step *step)
{
    const struct meta_partition *old = step->old;
    struct place place = {old->topic_id, old->index};
    bool any = false;
    for (int32_t i = 0; i < old->last_eligible.count; i++) {
        int32_t id = old->last_eligible.ids[i];
        if (!is_in_service(step, id))
            continue;
        if (!replication_has_lost(step->decisions->world, place, id, step->next->leader))
            return false;
        any = true;
    }
    return any;
}

/*
 * P12: who leads was known to be complete. When all of those have crashed, one of them is the best there is
 * (KIP-966), unless they have lost what another one has; and the metadata says that records may be lost.
 */
static void check_election(const struct step *step, bool joins)
{
    const struct decisions *decisions = step->decisions;
    const struct meta_partition *old = step->old, *next = step->next;
    if (!is_in_service(step, next->leader))
        world_fail(decisions->world, "P12", "%s: n%d is elected, and is not in service", step->name,
                   next->leader);
    if (joins || is_complete(old, next->leader) || decisions_trust_flushed(old, next))
        return;
    /* Another may lead if each that has returned has lost committed records and has fewer than it. */
    if (!ids_has(&old->last_eligible, next->leader) &&
        !excused(have_all_lost(step), "P12: all complete replicas that returned had lost records"))
        world_fail(decisions->world, "P12", "%s: n%d is elected, which nobody took for complete", step->name,
                   next->leader);
    if (!next->recovering)
        world_fail(decisions->world, "P12", "%s: n%d is elected after a crash, and nobody is told",
                   step->name, next->leader);
    for (int32_t i = 0; i < next->replicas.count; i++) {
        int32_t id = next->replicas.ids[i];
        const struct meta_broker *broker = image_broker(decisions->image, id);
        /* This very step may be the one that stops counting on a broker that has just registered. */
        if (is_complete(old, id) && broker &&
            !excused(broker->epoch == decisions->lives[id].newcomer,
                     "P12: a complete replica has just registered"))
            world_fail(decisions->world, "P12", "%s: n%d is elected after a crash, and n%d is complete",
                       step->name, next->leader, id);
    }
}

bool decisions_trust_flushed(const struct meta_partition *old, const struct meta_partition *next)
{
    return old->eligible.count > 0 && ids_has(&old->last_eligible, next->leader) && !next->recovering;
}

bool decisions_hand_over(const struct image *image, const struct meta_partition *old,
                         const struct meta_partition *next)
{
    const struct meta_broker *leader = image_broker(image, old->leader);
    if (old->leader >= 0 && !ids_has(&next->replicas, old->leader))
        return true;
    if (!leader || next->leader == leader->id || !ids_has(&next->isr, leader->id))
        return false;

    /* The controller treats a leader that other brokers cannot reach like one in maintenance. */
    bool is_unreachable = broker_reach(image, leader->id) == REACH_NO;
    if (is_unreachable && !is_complete(old, next->leader))
        excuses_note("U1: an unreachable leader handed over to a replica as it joined the ISR");
    return leader->in_maintenance || is_unreachable;
}

static bool may_lose_records(const struct decisions *decisions, const struct topic *topic)
{
    return strcmp(topic->name, UNCLEAN_TOPIC) == 0 ||
           str_is(str_of(topic->name), decisions->world->plan.lossy_topic);
}

static void check_partition(struct decisions *decisions, const struct meta_partition *next)
{
    const struct topic *topic = image_topic_by_id(decisions->image, next->topic_id);
    struct step step = {decisions, topic_partition(topic, next->index), next, ""};
    const struct meta_partition *old = step.old;
    snprintf(step.name, sizeof step.name, "%s-%d", topic->name, next->index);
    check_members(&step);
    if (!old) { /* Who is fenced may be eligible for a new one: no crash has taken anything of that. */
        for (int32_t i = 0; i < next->eligible.count; i++)
            decisions->lives[next->eligible.ids[i]].doubtful = false;
        return;
    }
    check_epochs(&step);
    if (excused(may_lose_records(decisions, topic), "P7: the topic has unclean elections (also P6, P12)"))
        return;
    check_asked(&step);
    bool joins = decisions_hand_over(decisions->image, old, next) && !is_complete(old, next->leader);
    if (next->leader >= 0 && next->leader != old->leader)
        check_election(&step, joins);
    for (int32_t i = 0; i < next->isr.count; i++)
        if (!ids_has(&old->isr, next->isr.ids[i]) && (joins || next->isr.ids[i] != next->leader))
            check_joiner(&step, next->isr.ids[i]);
}

/* P12: a crash may have taken records along. By the time that it could lead, nobody counts on it any more. */
static void check_broker(struct decisions *decisions, const struct meta_broker *next)
{
    const struct meta_broker *old = image_broker(decisions->image, next->id);
    struct lives *lives = &decisions->lives[next->id];
    const struct topic *topic;
    if (!old || old->epoch != next->epoch) {
        lives->newcomer = next->epoch;
        lives->doubtful |= old && old->epoch == lives->crashed;
    }
    if (next->fenced)
        return;
    for (size_t at = 0; lives->doubtful && map_next(&decisions->image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (is_complete(&topic->partitions[i], next->id))
                world_fail(decisions->world, "P12", "%s-%d: n%d has crashed, and still counts as complete",
                           topic->name, i, next->id);
    lives->newcomer = 0;
    lives->doubtful = false;
}

/* P3 shows that no other topic ever loses a committed record, whichever machines crash. */
static void check_lost_records(const struct decisions *decisions)
{
    const struct topic *topic;
    for (size_t at = 0; lost_records_next(decisions->image, &at, &topic);)
        if (!may_lose_records(decisions, topic))
            world_fail(decisions->world, "X1", "`cairn doctor` fails for %s, which has lost nothing",
                       topic->name);
}

/* ---- following the metadata ---- */

static void on_record(void *context, const struct meta_record *record)
{
    struct decisions *decisions = context;
    if (record->type == META_PARTITION)
        check_partition(decisions, &record->partition);
    if (record->type == META_BROKER)
        check_broker(decisions, &record->broker);
    image_apply(decisions->image, record);
    if (record->type == META_CONFIG)
        check_lost_records(decisions);
}

void decisions_note(const struct world *world, const struct record_batch *batch)
{
    struct decisions *decisions = world->truth->decisions;
    if (batch->base_offset != decisions->image->next_offset)
        return;

    struct epochs_before before = new_epochs_note(decisions->image);
    if (quorum_replay(decisions->image, batch, on_record, decisions))
        world_fail(world, "R6", "the committed metadata at %lld makes no sense",
                   (long long)batch->base_offset);
    new_epochs_check(world, &before, decisions->image);
}

void decisions_watch(const struct world *world, const struct node *node)
{
    struct decisions *decisions = world->truth->decisions;
    decisions->lives[node->runtime.id].present = node->replicas.broker_epoch;
    decisions->lives[node->runtime.id].stopped = node->runtime.state == NODE_STOPPED;
    if (node->view.image->next_offset <= decisions->image->next_offset)
        return;
    /* What was missed is taken as it is. */
    image_free(decisions->image);
    decisions->image = image_clone(brokers_image(world));
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct meta_broker *broker = image_broker(decisions->image, i);
        decisions->lives[i].newcomer = broker && broker->fenced ? broker->epoch : 0;
        decisions->lives[i].doubtful = false;
    }
}

void decisions_restart(const struct world *world, const struct machine *machine)
{
    struct lives *lives = &world->truth->decisions->lives[machine->number];
    if (lives->present > 0 && !lives->stopped)
        lives->crashed = lives->present;
    if (lives->present > 0 && machine->blown)
        lives->blown = lives->present;
    lives->present = 0;
}

const struct meta_partition *decisions_partition(const struct world *world, struct place place)
{
    const struct image *image = world->truth->decisions->image;
    if (image->next_offset < world->truth->metadata.end)
        return NULL;
    return topic_partition(image_topic_by_id(image, place.topic_id), place.index);
}
