/* plan.c - the order of the goals, and what a plan records; see plan.h. */
#include "broker/core/balancer/planner.h"

/* Brokers within this of the average are within 10% of each other. */
enum { EVEN_PERCENT = 4 };
enum { STALLS_BY_TOPIC_MAX = 100 };

/* ---- results ---- */

static struct planned_move move_of(const struct planner *planner, int32_t index, enum move_reason reason)
{
    const struct meta_partition *state = planner->partitions[index].state;
    return (struct planned_move){.key = {state->topic_id, state->index},
                                 .partition_epoch = state->partition_epoch,
                                 .reason = reason,
                                 .size = planner->balance.partitions[index].size};
}

static void add(struct planner *planner, int32_t index, const struct planned_move *move)
{
    verify(!planner->partitions[index].is_planned);
    verify(planner->partitions[index].has_leader);

    planner->partitions[index].is_planned = true;
    planner->has_needed_work |= move->reason < MOVE_RACK;
    if (planner->plan->moves.count < PLAN_MOVES_MAX)
        vec_push(&planner->plan->moves, *move);
}

void planner_add_move(struct planner *planner, int32_t index, enum move_reason reason)
{
    const struct balance_partition *placed = &planner->balance.partitions[index];
    struct planned_move move = move_of(planner, index, reason);

    for (int32_t slot = 0; slot < placed->after.count; slot++) {
        ids_add(&move.target, planner->plan->brokers.items[placed->after.ids[slot]].id);
        move.added_count += !ids_has(&placed->before, placed->after.ids[slot]);
    }

    planner->plan->waiting[reason].count++;
    planner->plan->waiting[reason].bytes += move.size * move.added_count;
    add(planner, index, &move);
}

void planner_add_withdrawal(struct planner *planner, int32_t index, const struct id_list *target)
{
    struct planned_move move = move_of(planner, index, planner->partitions[index].state->move_reason);
    move.target = *target;
    move.is_withdrawal = true;
    add(planner, index, &move);
}

void planner_stall(struct planner *planner, int32_t index, struct stall stall)
{
    struct balancer_plan *plan = planner->plan;
    const struct meta_partition *state = index < 0 ? NULL : planner->partitions[index].state;
    struct stall *same = NULL;

    /* Each change of a replication factor has its own stalls, as far as there is room for them. */
    bool is_by_topic = stall.reason == MOVE_REPLICATION && (plan->stalls.count < STALLS_BY_TOPIC_MAX ||
                                                            planner_topic(planner, index)->is_on_trial);

    for (size_t i = 0; i < plan->stalls.count && !same; i++) {
        struct stall *known = &plan->stalls.items[i];
        bool is_same_topic = !state || uuid_eq(known->first.topic_id, state->topic_id);
        if (known->cause == stall.cause && known->reason == stall.reason &&
            known->broker_id == stall.broker_id && (is_same_topic || !is_by_topic))
            same = known;
    }
    if (!same) {
        vec_push(&plan->stalls, stall);
        same = &vec_last(&plan->stalls);
    }

    if (state && same->partition_count++ == 0)
        same->first = (struct move_key){state->topic_id, state->index};
}

bool planner_has_rack(const struct planner *planner, int32_t index, int32_t slot, struct str rack)
{
    const struct id_list *after = &planner->balance.partitions[index].after;
    for (int32_t i = 0; rack.size >= 0 && i < after->count; i++)
        if (i != slot && str_eq(planner->plan->brokers.items[after->ids[i]].rack, rack))
            return true;
    return false;
}

enum stall_cause planner_why_homeless(const struct planner *planner, int32_t index)
{
    const struct meta_partition *state = planner->partitions[index].state;
    const struct id_list *after = &planner->balance.partitions[index].after;
    enum stall_cause cause = STALL_NO_SPARE_BROKER;

    for (int32_t place = 0; place < planner->balance.broker_count; place++) {
        const struct plan_broker *broker = &planner->plan->brokers.items[place];
        if (broker->is_cordoned || broker->is_unreachable || ids_has(after, place) ||
            ids_has(&state->replicas, broker->id))
            continue;

        if (broker->is_down || broker->is_stopping)
            cause = STALL_WAITING_FOR_BROKERS;
        else if (!broker->report)
            return STALL_WAITING_FOR_SIZES;
        else if (cause == STALL_NO_SPARE_BROKER)
            cause = STALL_NO_DISK_SPACE;
    }
    return cause;
}

/* ---- the plan ---- */

/* What the goals so far have planned stays, and the later ones fill disks less. */
static void restrict_to_optional(struct planner *planner)
{
    for (int32_t place = 0; place < planner->balance.broker_count; place++) {
        const struct planner_broker *own = &planner->brokers.items[place];
        struct balance_broker *broker = &planner->balance.brokers[place];
        broker->room -= own->needed_room - own->optional_room;
        broker->size_max = own->optional_size_max > 0 ? own->optional_size_max : 1;
    }

    for (int32_t index = 0; index < planner->balance.partition_count; index++) {
        const struct planner_partition *partition = &planner->partitions[index];
        planner->balance.partitions[index].stuck = partition->is_planned || partition->is_excluded ||
                                                   !partition->has_size || partition->copied ||
                                                   !partition->has_leader;
    }
}

void balancer_plan_run(struct balancer_plan *plan)
{
    struct planner planner = {.plan = plan};
    planner_survey(&planner);
    planner.work = balance_begin(&planner.balance,
                                 (struct balance_tolerance){EVEN_PERCENT, plan->settings.uneven_bytes_min});

    for (size_t place = 0; place < plan->brokers.count; place++)
        plan->brokers.items[place].bytes =
            plan->has_all_sizes ? planner.balance.brokers[place].before.bytes : -1;

    plan_withdrawals(&planner);
    plan_needed(&planner);
    if (plan->settings.is_enabled && !plan->is_trial) {
        restrict_to_optional(&planner);
        plan_relief(&planner);
        plan_optional(&planner);
    }

    balance_end(planner.work);
    planner_free(&planner);
}

void usage_report_unref(struct usage_report *report)
{
    if (!report || --report->refs > 0)
        return;
    vec_free(&report->disks);
    vec_free(&report->replicas);
    mem_free(report);
}

void balancer_plan_release_inputs(struct balancer_plan *plan)
{
    for (size_t i = 0; i < plan->topics.count; i++)
        topic_unref(plan->topics.items[i].topic);
    vec_free(&plan->topics);

    for (size_t i = 0; i < plan->brokers.count; i++) {
        usage_report_unref(plan->brokers.items[i].report);
        plan->brokers.items[i].report = NULL;
    }
}

void balancer_plan_free(struct balancer_plan *plan)
{
    if (!plan)
        return;
    balancer_plan_release_inputs(plan);
    vec_free(&plan->brokers);
    vec_free(&plan->moves);
    vec_free(&plan->own_moves);
    vec_free(&plan->stalls);
    vec_free(&plan->finished_topics);
    map_free(&plan->running);
    arena_free(&plan->texts);
    arena_free(&plan->results);
    mem_free(plan);
}
