/* relief.c - the third goal: a disk above the limit gives replicas away until it is well below it. */
#include "broker/core/balancer/planner.h"

#include <stdlib.h>

/* A replica below this part of the average on its disk is not worth a move. */
enum { TINY_DIVISOR = 10 };

struct candidate {
    int32_t index;
    int64_t size;
};

struct crowded_disk {
    int32_t place;
    int8_t number;
    int64_t excess; /* Above the goal. */
    int64_t margin; /* Between the goal and the limit. */
    VEC(struct candidate) candidates;
    enum stall_cause cause; /* Why one of its replicas stays... */
    int32_t stuck_index;    /* ...and which; -1: none does. */
};

static int largest_first(const void *a, const void *b)
{
    const struct candidate *first = a, *second = b;
    if (first->size != second->size)
        return first->size < second->size ? 1 : -1;
    return first->index - second->index;
}

static void note_stuck(struct crowded_disk *disk, int32_t index, enum stall_cause cause)
{
    if (disk->stuck_index < 0) {
        disk->cause = cause;
        disk->stuck_index = index;
    }
}

/* A replica that an earlier goal moves away counts as gone. */
static void find_candidates(const struct planner *planner, struct crowded_disk *disk)
{
    int64_t sum = 0;

    for (int32_t index = 0; index < planner->balance.partition_count; index++) {
        const struct planner_partition *partition = &planner->partitions[index];
        const struct balance_partition *placed = &planner->balance.partitions[index];
        int32_t slot = planner_slot(partition, disk->place);
        if (slot < 0 || partition->disk[slot] != disk->number || !ids_has(&placed->before, disk->place))
            continue;

        if (!ids_has(&placed->after, disk->place)) {
            disk->excess -= placed->size;
        } else if (placed->size > 0) {
            vec_push(&disk->candidates, ((struct candidate){index, placed->size}));
            sum += placed->size;
        }
    }
    if (!disk->candidates.count)
        return;

    int64_t tiny = sum / (int64_t)disk->candidates.count / TINY_DIVISOR;
    qsort(disk->candidates.items, disk->candidates.count, sizeof *disk->candidates.items, largest_first);
    while (vec_last(&disk->candidates).size < tiny)
        disk->candidates.count--;
}

static enum stall_cause why_stuck(const struct planner *planner, int32_t index)
{
    const struct planner_partition *partition = &planner->partitions[index];
    if (partition->is_excluded)
        return STALL_EXCLUDED_TOPIC;
    if (partition->state->leader < 0)
        return STALL_NO_LEADER;
    if (meta_is_moving(partition->state) && partition->state->move_reason == MOVE_MANUAL)
        return STALL_MANUAL_REASSIGNMENT;
    return partition->has_size ? STALL_WAITING_FOR_BROKERS : STALL_WAITING_FOR_SIZES;
}

static void move_away(struct planner *planner, struct crowded_disk *disk, int32_t index)
{
    struct balance_partition *placed = &planner->balance.partitions[index];
    if (!ids_has(&placed->after, disk->place))
        return;
    if (placed->stuck) {
        note_stuck(disk, index, why_stuck(planner, index));
        return;
    }

    int32_t slot = 0;
    while (placed->after.ids[slot] != disk->place)
        slot++;
    int32_t home = balance_find_home(planner->work, index, slot, NULL);
    if (home < 0) {
        note_stuck(disk, index, planner_why_homeless(planner, index));
        return;
    }

    balance_put(planner->work, index, slot, home);
    planner_add_move(planner, index, MOVE_DISK);
    placed->stuck = true;
    disk->excess -= placed->size;
}

/* First go those that do not overshoot the goal, and then the smallest of the rest. */
static void relieve(struct planner *planner, struct crowded_disk *disk)
{
    find_candidates(planner, disk);

    for (size_t i = 0; i < disk->candidates.count && disk->excess > 0; i++) {
        bool has_smaller_match =
            i + 1 < disk->candidates.count && disk->candidates.items[i + 1].size >= disk->excess;
        if (!has_smaller_match)
            move_away(planner, disk, disk->candidates.items[i].index);
    }
    for (size_t i = disk->candidates.count; i-- > 0 && disk->excess > 0;)
        move_away(planner, disk, disk->candidates.items[i].index);

    vec_free(&disk->candidates);
}

/* Returns whether the disk is being relieved. */
static bool review_disk(struct planner *planner, int32_t place, int8_t number, bool was_relieving)
{
    const struct plan_broker *broker = &planner->plan->brokers.items[place];
    const reported_disk *reported = &broker->report->disks.items[number];
    const struct planner_disk *own = &planner->brokers.items[place].disks[number];
    if (own->same_as != number || reported->total_bytes <= 0)
        return false;

    double goal = planner->plan->settings.disk_load_max - OPTIONAL_MARGIN;
    struct crowded_disk disk = {
        .place = place,
        .number = number,
        .excess = -disk_room_below(reported->total_bytes, reported->usable_bytes + own->leaving_bytes, goal),
        .margin = reported->is_full ? 0 : (int64_t)((double)reported->total_bytes * OPTIONAL_MARGIN),
        .cause = STALL_NO_DISK_SPACE,
        .stuck_index = -1};
    if (disk.excess <= (was_relieving ? 0 : disk.margin))
        return false;

    size_t planned = (size_t)planner->plan->waiting[MOVE_DISK].count;
    relieve(planner, &disk);
    if (disk.excess > disk.margin)
        planner_stall(planner, disk.stuck_index,
                      (struct stall){.cause = disk.cause, .reason = MOVE_DISK, .broker_id = broker->id});
    return (size_t)planner->plan->waiting[MOVE_DISK].count > planned;
}

void plan_relief(struct planner *planner)
{
    if (!planner->plan->has_all_sizes)
        return;

    for (int32_t place = 0; place < planner->balance.broker_count; place++) {
        struct plan_broker *broker = &planner->plan->brokers.items[place];
        bool was_relieving = broker->is_relieving;

        broker->is_relieving = false;
        for (size_t number = 0; broker->report && number < broker->report->disks.count; number++)
            broker->is_relieving |= review_disk(planner, place, (int8_t)number, was_relieving);
    }
}
