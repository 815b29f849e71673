/*
 * withdrawals.c - the first goal: adding replicas that should not be completed; see plan.h.
 *
 * A replica is withdrawn only while the partition has a leader, and only if no election could count on it.
 * If one is still needed, the next plan chooses another broker.
 */
#include "broker/core/balancer/planner.h"

#include "broker/base/metadata/min_isr.h"
#include "common/bugs.h"
#include "common/marks.h"

static int32_t next_kept(const struct meta_partition *partition, const struct id_list *target,
                         const struct id_list *kept)
{
    const struct id_list *choices[] = {kept, &partition->isr, &partition->removing};
    for (size_t c = 0; c < countof(choices); c++)
        for (int32_t i = 0; i < choices[c]->count; i++)
            if (ids_has(&partition->removing, choices[c]->ids[i]) && !ids_has(target, choices[c]->ids[i]))
                return choices[c]->ids[i];
    return -1;
}

struct id_list move_target_without(const struct meta_partition *partition, const struct id_list *withdrawn,
                                   const struct id_list *kept)
{
    struct id_list target = meta_target(partition);
    if (withdrawn->count == partition->adding.count)
        return meta_origin(partition);

    for (int32_t i = 0; i < withdrawn->count; i++) {
        int32_t id = withdrawn->ids[i], back = next_kept(partition, &target, kept);
        verify(ids_has(&partition->adding, id));
        verify(!ids_has(&partition->isr, id));

        for (int32_t slot = 0; back >= 0 && slot < target.count; slot++)
            target.ids[slot] = target.ids[slot] == id ? back : target.ids[slot];
        ids_remove(&target, id);
    }
    return target;
}

/* The disk has filled up since the move began. A replica that fits takes its part of the room. */
static bool overfills(struct planner *planner, int32_t index, int32_t slot)
{
    const struct planner_partition *partition = &planner->partitions[index];
    int32_t place = planner_place(planner, partition->state->replicas.ids[slot]);
    int8_t number = partition->disk[slot];
    if (number < 0 || has_bug(BUG_DISK_OVERFILLED))
        return false;

    const reported_disk *reported = &planner->plan->brokers.items[place].report->disks.items[number];
    struct planner_disk *disk = &planner->brokers.items[place].disks[number];
    int64_t left = planner->balance.partitions[index].size - partition->copied[slot];
    if (reported->total_bytes <= 0)
        return false;
    mark_if(reported->is_full || left > disk->room, "balancer",
            "a move's target disk no longer has space for it");
    if (reported->is_full || left > disk->room)
        return true;

    disk->room -= left;
    return false;
}

static bool is_bad_target(struct planner *planner, int32_t index, int32_t id)
{
    const struct meta_partition *state = planner->partitions[index].state;
    const struct plan_broker *broker = planner_broker(planner, id);
    return broker->is_unreachable || broker->is_removing || ids_has(&state->offline, id) ||
           overfills(planner, index, planner_slot(&planner->partitions[index], planner_place(planner, id)));
}

static bool is_unwanted(const struct planner *planner, int32_t index)
{
    const struct meta_partition *state = planner->partitions[index].state;
    const struct plan_topic *topic = planner_topic(planner, index);

    if (state->move_reason == MOVE_REPLICATION)
        return topic->wanted_factor < meta_target(state).count;
    return state->move_reason >= MOVE_RACK &&
           (planner->is_repairing || state->isr.count < min_isr_of(topic->min_isr, state));
}

/* The replicas that a repair or a drain replaces, and that are in sync and may stay after all. */
static struct id_list returned_replicas(const struct planner *planner, const struct meta_partition *state)
{
    struct id_list returned = {0};
    if (state->move_reason != MOVE_REPAIR && state->move_reason != MOVE_REMOVE)
        return returned;

    for (int32_t i = 0; i < state->removing.count; i++) {
        int32_t id = state->removing.ids[i];
        if (ids_has(&state->isr, id) && !planner_broker(planner, id)->is_removing)
            ids_add(&returned, id);
    }
    return returned;
}

/* An eligible replica may be the only other one with the committed records. An operator can give it up. */
static bool may_withdraw(const struct planner *planner, const struct meta_partition *state, int32_t id)
{
    const struct plan_broker *broker = planner_broker(planner, id);
    return !meta_counts_on(state, id) ||
           (!ids_has(&state->isr, id) && broker->is_down && broker->is_removing);
}

static void review_own(struct planner *planner, int32_t index)
{
    const struct meta_partition *state = planner->partitions[index].state;
    struct id_list returned = returned_replicas(planner, state), withdrawn = {0}, filling = {0};
    bool unwanted = is_unwanted(planner, index);

    for (int32_t i = 0; i < state->adding.count; i++) {
        int32_t id = state->adding.ids[i];
        if (may_withdraw(planner, state, id))
            ids_add(unwanted || is_bad_target(planner, index, id) ? &withdrawn : &filling, id);
    }
    for (int32_t i = 0; i < filling.count && withdrawn.count < returned.count; i++)
        ids_add(&withdrawn, filling.ids[i]);

    /* A move that only removes waits for all other replicas, so it is planned again without the lost one. */
    if (withdrawn.count || state->adding.count == 0) {
        mark_if(unwanted, "balancer", "the balancer withdraws a move that is no longer wanted");
        mark_if(returned.count > 0, "balancer", "the balancer withdraws a move as the old replica may stay");
        mark_if(withdrawn.count && !unwanted && !returned.count, "balancer",
                "the balancer withdraws a move to an unusable broker");
        struct id_list target = move_target_without(state, &withdrawn, &returned);
        planner_add_withdrawal(planner, index, &target);
    }
}

static void note_down_target(struct planner *planner, int32_t index)
{
    const struct meta_partition *state = planner->partitions[index].state;
    for (int32_t i = 0; i < state->adding.count; i++) {
        const struct plan_broker *broker = planner_broker(planner, state->adding.ids[i]);
        if (broker->is_down) {
            enum stall_cause cause = broker->is_unreachable ? STALL_TARGET_DOWN : STALL_WAITING_FOR_BROKERS;
            planner_stall(
                planner, index,
                (struct stall){.cause = cause, .reason = state->move_reason, .broker_id = broker->id});
            return;
        }
    }
}

static bool is_repair_due(const struct planner *planner)
{
    for (size_t i = 0; i < planner->plan->brokers.count; i++) {
        const struct plan_broker *broker = &planner->plan->brokers.items[i];
        if (broker->repair == REPAIR_DUE &&
            (broker->is_down ? broker->replica_count > 0 : broker->has_offline_replicas))
            return true;
    }
    return false;
}

void plan_withdrawals(struct planner *planner)
{
    planner->is_repairing |= is_repair_due(planner);

    for (int32_t index = 0; index < planner->balance.partition_count; index++) {
        const struct meta_partition *state = planner->partitions[index].state;
        if (!planner->partitions[index].copied)
            continue;

        if (state->move_reason != MOVE_MANUAL && state->leader >= 0)
            review_own(planner, index);
        mark_if(state->leader < 0, "balancer", "the balancer finds a reassignment without a leader");
        if (state->leader < 0)
            planner_stall(
                planner, index,
                (struct stall){.cause = STALL_NO_LEADER, .reason = state->move_reason, .broker_id = -1});
        else if (!planner->partitions[index].is_planned)
            note_down_target(planner, index);
    }
}
