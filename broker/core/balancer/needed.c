/* needed.c - the second goal: lost replicas, brokers that are being removed, replication factors. */
#include "broker/base/metadata/min_isr.h"
#include "broker/core/balancer/planner.h"
#include "common/marks.h"
#include "common/minmax.h"

#include <stdlib.h>

struct need {
    int32_t index;
    enum move_reason reason;
    int32_t broker_id; /* Of a replica that has to go; -1: only the factor changes. */
    int32_t isr_count;
    int64_t size;
};

static const struct plan_broker *broker_in(const struct planner *planner, int32_t index, int32_t slot)
{
    return &planner->plan->brokers.items[planner->balance.partitions[index].after.ids[slot]];
}

static bool is_failed(const struct planner *planner, int32_t index, const struct plan_broker *broker)
{
    const struct meta_partition *state = planner->partitions[index].state;
    return broker->is_down || (ids_has(&state->offline, broker->id) && state->leader != broker->id);
}

/* MOVE_MANUAL: it stays. An adding replica is withdrawn, not replaced. */
static enum move_reason reason_to_leave(const struct planner *planner, int32_t index, int32_t slot)
{
    const struct meta_partition *state = planner->partitions[index].state;
    const struct plan_broker *broker = broker_in(planner, index, slot);

    if (ids_has(&state->adding, broker->id) && state->move_reason != MOVE_MANUAL)
        return MOVE_MANUAL;
    if (broker->is_removing)
        return MOVE_REMOVE;
    if (is_failed(planner, index, broker) && broker->repair == REPAIR_DUE && !planner->are_too_many_down)
        return MOVE_REPAIR;
    return MOVE_MANUAL;
}

/* A rack usually returns. Until its threshold, only a partition that takes no writes gives one up. */
static bool waits_for_rack(const struct planner *planner, int32_t index, int32_t slot, int32_t home)
{
    const struct meta_partition *state = planner->partitions[index].state;
    bool takes_writes = state->isr.count >= min_isr_of(planner_topic(planner, index)->min_isr, state);

    return takes_writes && !broker_in(planner, index, slot)->is_rack_given_up &&
           balance_crowd(planner->work, index, slot) == 0 &&
           planner_has_rack(planner, index, slot, planner->plan->brokers.items[home].rack);
}

/* Counts a failed replica for its broker. Unless it leaves now, a stall says what it waits for. */
static void note_failed(struct planner *planner, int32_t index, int32_t slot, bool stays)
{
    static const enum stall_cause causes[] = {[REPAIR_AFTER_THRESHOLD] = STALL_WAITING_FOR_THRESHOLD,
                                              [REPAIR_AFTER_MAINTENANCE] = STALL_MAINTENANCE,
                                              [REPAIR_DUE] = STALL_TOO_MANY_DOWN};
    struct plan_broker *broker = planner_broker(planner, broker_in(planner, index, slot)->id);
    bool is_adding = ids_has(&planner->partitions[index].state->adding, broker->id);
    if (broker->repair == REPAIR_NEVER || !is_failed(planner, index, broker) || is_adding)
        return;

    int32_t home = broker->is_rack_given_up ? -1 : balance_find_home(planner->work, index, slot, NULL);
    bool waits = home >= 0 && waits_for_rack(planner, index, slot, home);
    broker->failed_count++;
    broker->rack_wait_count += waits;

    struct stall stall = {.cause = causes[broker->repair], .reason = MOVE_REPAIR, .broker_id = broker->id};
    if (waits && broker->repair == REPAIR_AFTER_THRESHOLD)
        stall.cause = STALL_WAITING_FOR_RACK;
    if (stays)
        planner_stall(planner, index, stall);
}

static bool may_have_need(const struct planner *planner, int32_t index)
{
    const struct planner_partition *partition = &planner->partitions[index];
    for (int32_t slot = 0; slot < partition->places.count; slot++) {
        const struct plan_broker *broker = &planner->plan->brokers.items[partition->places.ids[slot]];
        if (broker->is_down || broker->is_removing)
            return true;
    }
    return partition->offline || planner_topic(planner, index)->wanted_factor;
}

static struct need need_of(struct planner *planner, int32_t index)
{
    const struct balance_partition *placed = &planner->balance.partitions[index];
    int32_t factor = planner_topic(planner, index)->wanted_factor;
    struct need need = {index, MOVE_REASONS, -1, planner->partitions[index].state->isr.count, placed->size};

    if (factor && factor != placed->after.count)
        need.reason = MOVE_REPLICATION;

    for (int32_t slot = 0; slot < placed->after.count; slot++) {
        enum move_reason reason = reason_to_leave(planner, index, slot);
        note_failed(planner, index, slot, reason == MOVE_MANUAL);
        if (reason != MOVE_MANUAL && reason < need.reason) {
            need.reason = reason;
            need.broker_id = broker_in(planner, index, slot)->id;
        }
    }
    return need;
}

/* Those with the fewest replicas in sync come first. Then the largest do, since small ones fill the gaps. */
static int most_urgent_first(const void *a, const void *b)
{
    const struct need *first = a, *second = b;
    if (first->reason != second->reason)
        return (int)first->reason - (int)second->reason;
    if (first->isr_count != second->isr_count)
        return first->isr_count - second->isr_count;
    if (first->size != second->size)
        return first->size < second->size ? 1 : -1;
    return first->index - second->index;
}

/* ---- another factor while a rack is absent ---- */

/* Whether the broker stands for a rack that is to have a replica, even while it is absent. */
static bool is_awaited(const struct plan_broker *broker)
{
    return broker->rack.size >= 0 && !broker->is_cordoned && !broker->is_rack_given_up;
}

static int32_t wanted_min_isr(const struct planner *planner, int32_t index)
{
    const struct plan_topic *topic = planner_topic(planner, index);
    return min_isr_for(topic->min_isr, topic->wanted_factor);
}

/* A replica that this plan adds counts, since its broker is running. */
static int32_t count_present(const struct planner *planner, int32_t index)
{
    const struct meta_partition *state = planner->partitions[index].state;
    int32_t count = 0;

    for (int32_t slot = 0; slot < planner->balance.partitions[index].after.count; slot++) {
        const struct plan_broker *broker = broker_in(planner, index, slot);
        bool is_behind = ids_has(&state->replicas, broker->id) && !ids_has(&state->isr, broker->id);
        count += !is_behind && !broker->is_stopping;
    }
    return count;
}

/* The awaited racks in which the partition has replicas, but none in sync. */
static int32_t count_racks_behind(const struct planner *planner, int32_t index)
{
    const struct meta_partition *state = planner->partitions[index].state;
    int32_t replicas = planner->balance.partitions[index].after.count, count = 0;

    for (int32_t slot = 0; slot < replicas; slot++) {
        const struct plan_broker *broker = broker_in(planner, index, slot);
        bool counts = is_awaited(broker);
        for (int32_t i = 0; counts && i < replicas; i++) {
            const struct plan_broker *other = broker_in(planner, index, i);
            counts = !str_eq(other->rack, broker->rack) || (i >= slot && !ids_has(&state->isr, other->id));
        }
        count += counts;
    }
    return count;
}

/* ---- fewer replicas ---- */

/* Each of these outweighs all that follow it. */
static int drop_rank(const struct planner *planner, int32_t index, int32_t slot)
{
    const struct meta_partition *state = planner->partitions[index].state;
    const struct plan_broker *broker = broker_in(planner, index, slot);
    bool is_behind = !ids_has(&state->isr, broker->id);
    bool shares_rack = balance_crowd(planner->work, index, slot) > 0;
    bool keeps_rack =
        !shares_rack && is_awaited(broker) && count_present(planner, index) > wanted_min_isr(planner, index);
    const bool flaws[] = {is_behind && !keeps_rack,
                          broker->is_removing,
                          broker->is_stopping && !keeps_rack,
                          shares_rack,
                          is_behind,
                          broker->is_stopping,
                          broker->id != state->leader,
                          slot != 0};
    int rank = 0;

    for (size_t i = 0; i < countof(flaws); i++)
        rank = 2 * rank + flaws[i];
    return rank;
}

static int32_t slot_to_drop(const struct planner *planner, int32_t index)
{
    const struct id_list *after = &planner->balance.partitions[index].after;
    const struct balance_broker *brokers = planner->balance.brokers;
    int32_t best = 0;

    for (int32_t slot = 1; slot < after->count; slot++) {
        int ahead = drop_rank(planner, index, slot) - drop_rank(planner, index, best);
        if (ahead > 0 || (ahead == 0 && brokers[after->ids[slot]].after.replicas >=
                                            brokers[after->ids[best]].after.replicas))
            best = slot;
    }
    return best;
}

/*
 * The replicas that stay must be in sync, except one for each other rack if min.insync.replicas are. Then the
 * move ends as it starts.
 */
static bool drop_replicas(struct planner *planner, int32_t index, int32_t factor)
{
    const struct meta_partition *state = planner->partitions[index].state;
    bool takes_writes = state->isr.count >= wanted_min_isr(planner, index);
    int32_t may_stay = state->isr.count + (takes_writes ? count_racks_behind(planner, index) : 0);
    if (meta_is_moving(state) || may_stay < factor)
        return false;

    while (planner->balance.partitions[index].after.count > factor)
        balance_drop(planner->work, index, slot_to_drop(planner, index));
    planner_add_move(planner, index, MOVE_REPLICATION);
    return true;
}

/* ---- other and more replicas ---- */

/*
 * As for a new partition (absent_racks.h), an absent rack comes before a second replica in another one, once
 * min.insync.replicas are present. Nothing can be copied there, so the new replica waits.
 */
static bool belongs_in_absent_rack(const struct planner *planner, int32_t index, int32_t home)
{
    const struct plan_broker *brokers = planner->plan->brokers.items;
    if (!planner_has_rack(planner, index, -1, brokers[home].rack) ||
        count_present(planner, index) < wanted_min_isr(planner, index))
        return false;

    for (size_t i = 0; i < planner->plan->brokers.count; i++)
        if ((brokers[i].is_down || brokers[i].is_stopping) && is_awaited(&brokers[i]) &&
            !planner_has_rack(planner, index, -1, brokers[i].rack))
            return true;
    return false;
}

static bool put_replica(struct planner *planner, int32_t index, int32_t slot, struct stall stall)
{
    const struct meta_partition *state = planner->partitions[index].state;
    const struct balance_partition *placed = &planner->balance.partitions[index];
    struct id_list avoided = {0};
    int32_t count = state->replicas.count;

    for (int32_t i = 0; i < state->replicas.count; i++)
        ids_add(&avoided, planner_place(planner, state->replicas.ids[i]));
    for (int32_t i = 0; i < placed->after.count; i++)
        count += !ids_has(&avoided, placed->after.ids[i]);

    int32_t home = count < REPLICAS_MAX ? balance_find_home(planner->work, index, slot, &avoided) : -1;
    if (home >= 0 && stall.reason == MOVE_REPAIR && waits_for_rack(planner, index, slot, home)) {
        mark_reached("balancer", "a repair waits for a rack");
        stall.cause = STALL_WAITING_FOR_RACK;
        planner_stall(planner, index, stall);
        return false;
    }
    if (home >= 0 && stall.reason == MOVE_REPLICATION && belongs_in_absent_rack(planner, index, home)) {
        stall.cause = STALL_RACK_ABSENT;
        planner_stall(planner, index, stall);
        return false;
    }
    if (home >= 0) {
        balance_put(planner->work, index, slot, home);
        return true;
    }

    stall.cause = count < REPLICAS_MAX ? planner_why_homeless(planner, index) : STALL_TOO_MANY_REPLICAS;
    planner_stall(planner, index, stall);
    return false;
}

static void add_replicas(struct planner *planner, int32_t index)
{
    const struct meta_partition *state = planner->partitions[index].state;
    const struct balance_partition *placed = &planner->balance.partitions[index];
    enum move_reason done = state->move_reason == MOVE_MANUAL ? MOVE_REASONS : state->move_reason;

    for (int32_t slot = 0; slot < placed->after.count; slot++) {
        enum move_reason reason = reason_to_leave(planner, index, slot);
        struct stall stall = {.reason = reason, .broker_id = broker_in(planner, index, slot)->id};
        if (reason != MOVE_MANUAL && put_replica(planner, index, slot, stall) && reason < done)
            done = reason;
    }

    struct stall stall = {.reason = MOVE_REPLICATION, .broker_id = -1};
    while (!meta_is_moving(state) && placed->after.count < planner_topic(planner, index)->wanted_factor &&
           put_replica(planner, index, placed->after.count, stall))
        done = min_of(done, MOVE_REPLICATION);

    if (!ids_eq(&placed->before, &placed->after))
        planner_add_move(planner, index, done);
}

/* ---- all of it ---- */

/* STALL_CAUSES: there is none. */
static enum stall_cause obstacle_of(const struct planner *planner, int32_t index)
{
    const struct meta_partition *state = planner->partitions[index].state;
    if (meta_is_moving(state) && state->move_reason == MOVE_MANUAL)
        return STALL_MANUAL_REASSIGNMENT;
    if (state->leader < 0)
        return STALL_NO_LEADER;
    return planner->partitions[index].has_size ? STALL_CAUSES : STALL_WAITING_FOR_SIZES;
}

static void meet_need(struct planner *planner, const struct need *need)
{
    const struct meta_partition *state = planner->partitions[need->index].state;
    int32_t factor = planner_topic(planner, need->index)->wanted_factor;
    bool shrinks = factor && factor < planner->balance.partitions[need->index].after.count;
    struct stall stall = {
        .cause = obstacle_of(planner, need->index), .reason = need->reason, .broker_id = need->broker_id};

    if (stall.cause != STALL_CAUSES) {
        planner_stall(planner, need->index, stall);
        return;
    }
    if (shrinks && drop_replicas(planner, need->index, factor))
        return;

    if (shrinks && !meta_is_moving(state))
        planner_stall(
            planner, need->index,
            (struct stall){.cause = STALL_OUT_OF_SYNC, .reason = MOVE_REPLICATION, .broker_id = -1});
    add_replicas(planner, need->index);
}

static void note_finished_topics(struct balancer_plan *plan)
{
    for (size_t t = 0; t < plan->topics.count; t++) {
        const struct plan_topic *topic = &plan->topics.items[t];
        bool is_finished = topic->wanted_factor > 0;

        for (int32_t i = 0; is_finished && i < topic->topic->partition_count; i++) {
            const struct meta_partition *state = &topic->topic->partitions[i];
            is_finished = state->replicas.count == topic->wanted_factor && !meta_is_moving(state);
        }
        if (is_finished)
            vec_push(&plan->finished_topics, topic->topic->id);
        plan->has_factor_changes |= topic->wanted_factor > 0;
    }
}

void plan_needed(struct planner *planner)
{
    VEC(struct need) needs = {0};
    for (int32_t index = 0; index < planner->balance.partition_count; index++) {
        if (!may_have_need(planner, index))
            continue;

        struct need need = need_of(planner, index);
        if (need.reason != MOVE_REASONS && !planner->partitions[index].is_planned)
            vec_push(&needs, need);
    }

    if (needs.count)
        qsort(needs.items, needs.count, sizeof *needs.items, most_urgent_first);
    for (size_t i = 0; i < needs.count; i++)
        meet_need(planner, &needs.items[i]);

    vec_free(&needs);
    note_finished_topics(planner->plan);
}
