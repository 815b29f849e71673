/* optional.c - the last two goals: rack spread, and even load; see plan.h. */
#include "broker/core/balancer/planner.h"

#include "common/bugs.h"

enum { UNEVEN_PERCENT = 20, EMPTY_DIVISOR = 4 };

static bool is_healthy(const struct planner *planner)
{
    const struct balancer_plan *plan = planner->plan;
    for (size_t i = 0; i < plan->brokers.count; i++) {
        const struct plan_broker *broker = &plan->brokers.items[i];
        if (broker->replica_count > 0 && (broker->is_down || broker->is_stopping))
            return false;
    }
    return plan->is_settled && plan->has_all_sizes && planner->is_replicated && !planner->is_repairing &&
           !planner->has_needed_work;
}

static bool is_changed(const struct planner *planner, int32_t index)
{
    const struct balance_partition *placed = &planner->balance.partitions[index];
    return !planner->partitions[index].is_planned && !ids_eq(&placed->before, &placed->after);
}

static bool has_changes(const struct planner *planner)
{
    for (int32_t index = 0; index < planner->balance.partition_count; index++)
        if (is_changed(planner, index))
            return true;
    return false;
}

static void add_changes(struct planner *planner, enum move_reason reason)
{
    for (int32_t index = 0; index < planner->balance.partition_count; index++)
        if (is_changed(planner, index))
            planner_add_move(planner, index, reason);
}

/* ---- rack spread ---- */

/* After balance_settle(), only a lack of room keeps a replica from a rack that has none. */
static bool lacks_room_to_spread(const struct planner *planner, int32_t index)
{
    const struct balance_partition *placed = &planner->balance.partitions[index];
    const struct balance_broker *brokers = planner->balance.brokers;
    bool shares_rack = false;

    for (int32_t slot = 0; slot < placed->after.count && !placed->stuck; slot++)
        shares_rack |= brokers[placed->after.ids[slot]].role == BALANCE_TAKES &&
                       balance_crowd(planner->work, index, slot) > 0;

    for (int32_t place = 0; shares_rack && place < planner->balance.broker_count; place++)
        if (brokers[place].role == BALANCE_TAKES && !ids_has(&placed->after, place) &&
            !planner_has_rack(planner, index, -1, brokers[place].rack))
            return true;
    return false;
}

/* Running moves may still free the room. */
static void note_unspread(struct planner *planner)
{
    const struct stall stall = {.cause = STALL_NO_DISK_SPACE, .reason = MOVE_RACK, .broker_id = -1};
    for (int32_t index = 0; !planner->has_optional_moves && index < planner->balance.partition_count; index++)
        if (lacks_room_to_spread(planner, index))
            planner_stall(planner, index, stall);
}

/* ---- even load ---- */

static bool calls_for_evening(const struct planner *planner, int32_t place, int64_t average)
{
    const struct balance_broker *broker = &planner->balance.brokers[place];
    if (broker->role != BALANCE_TAKES)
        return false;

    return planner->plan->brokers.items[place].was_empty ||
           broker->before.replicas < average / EMPTY_DIVISOR ||
           (planner->plan->settings.evens_any_load && balance_was_off(planner->work, place, UNEVEN_PERCENT));
}

static int64_t average_replicas(const struct planner *planner)
{
    int64_t sum = 0, count = 0;
    for (int32_t place = 0; place < planner->balance.broker_count; place++)
        if (planner->balance.brokers[place].role == BALANCE_TAKES) {
            sum += planner->balance.brokers[place].before.replicas;
            count++;
        }
    return count ? sum / count : 0;
}

/*
 * With `helped`, the plan must also change the load of the broker that calls for it. Otherwise one that can
 * take nothing, for its disk or its rack, would keep the others moving.
 */
static bool is_evening_wanted(const struct planner *planner, bool helped)
{
    int64_t average = average_replicas(planner);
    if (planner->plan->is_evening)
        return true;

    for (int32_t place = 0; place < planner->balance.broker_count; place++) {
        const struct balance_broker *broker = &planner->balance.brokers[place];
        bool changes = memcmp(&broker->before, &broker->after, sizeof broker->before) != 0;
        if ((changes || !helped) && calls_for_evening(planner, place, average))
            return true;
    }
    return false;
}

static void move_any_replica(struct planner *planner)
{
    for (int32_t index = 0; index < planner->balance.partition_count; index++) {
        int32_t home =
            planner->balance.partitions[index].stuck ? -1 : balance_find_home(planner->work, index, 0, NULL);
        if (home >= 0) {
            balance_put(planner->work, index, 0, home);
            return;
        }
    }
}

/* Leaders come last, when no replica moves any more. */
static void even_out(struct planner *planner)
{
    balance_even_load(planner->work);
    if (!planner->has_optional_moves && !has_changes(planner))
        balance_even_leaders(planner->work);
    if (has_bug(BUG_BALANCE_ENDLESS) && !has_changes(planner))
        move_any_replica(planner);

    if (is_evening_wanted(planner, true))
        add_changes(planner, MOVE_BALANCE);
}

void plan_optional(struct planner *planner)
{
    struct balancer_plan *plan = planner->plan;
    if (!is_healthy(planner)) {
        if (!planner->has_needed_work && is_evening_wanted(planner, false) && average_replicas(planner) > 0)
            planner_stall(
                planner, -1,
                (struct stall){.cause = STALL_WAITING_FOR_BROKERS, .reason = MOVE_BALANCE, .broker_id = -1});
        return;
    }

    balance_settle(planner->work);
    add_changes(planner, MOVE_RACK);
    if (plan->waiting[MOVE_RACK].count)
        return;

    note_unspread(planner);
    if (is_evening_wanted(planner, false))
        even_out(planner);
    plan->is_even =
        !planner->lacks_size && !planner->has_optional_moves && !plan->waiting[MOVE_BALANCE].count;
}
