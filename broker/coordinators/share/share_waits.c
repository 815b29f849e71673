/* share_waits.c - see share_waits.h. */
#include "broker/coordinators/share/share_parts.h"

#include "common/bugs.h"
#include "common/check.h"
#include "common/minmax.h"

/* The coordinator stores the number of finished records from the start offset on in 32 bits. */
enum { SPAN_MAX = INT32_MAX - (1 << 24) };

/* Finished runs stay until they are told, so a coordinator that hangs has to stop the intake. */
enum { UNTOLD_MAX = 2 * SHARE_UNFINISHED_MAX };

/* ---- from runs to waiting, and back ---- */

static void move_to_waiting(struct share *share, struct share_run *run, struct waiting_range range)
{
    verify(run->batch.state == SHARE_AVAILABLE);
    range.first = run->batch.first;
    range.last = run->batch.last;
    range.deliveries = run->batch.deliveries;
    waiting_add(&share->waiting, range, &share->clock);

    if (run->untold) {
        vec_push(&share->untold_waits, run->batch);
        share->untold = true;
    }
    run->batch.state = SHARE_MOVED;
}

void share_back_off(struct share *share, struct share_run *run, int64_t now_ms)
{
    move_to_waiting(share, run, (struct waiting_range){.since_ms = now_ms, .jitter = share->clock.jitter});
}

/* The coordinator is told of new ones, so that the next leader can count those that retention deletes. */
void share_delay(struct share *share, const struct share_want *want)
{
    for (size_t d = 0; d < want->delayed_count && want->delayed[d].first < share->end; d++) {
        const struct share_delayed *delayed = &want->delayed[d];
        size_t end;

        for (size_t i = share_cut_out(share, delayed->first, delayed->last, &end); i < end; i++) {
            struct share_run *run = &share->runs.items[i];
            if (run->batch.state != SHARE_AVAILABLE)
                continue;

            run->untold |= !run->has_waited;
            move_to_waiting(share, run,
                            (struct waiting_range){.since_ms = delayed->timestamp, .is_delay = true});
        }
    }
}

static int64_t count_available(const struct share *share)
{
    int64_t count = 0;
    for (size_t i = 0; i < share->runs.count; i++)
        if (share->runs.items[i].batch.state == SHARE_AVAILABLE)
            count += share_length(&share->runs.items[i].batch);
    return count;
}

/* Members get no more than that at once, and the rest would only make each change slower. */
void share_offer_due(struct share *share)
{
    for (int64_t offered = count_available(share);
         share->waiting.due.count > 0 && offered < share->limits.in_flight;) {
        struct waiting_range range = waiting_take_due(&share->waiting);
        size_t at = share_run_at(share, range.first);

        vec_add(&share->runs);
        struct share_run *run = &share->runs.items[at];
        memmove(run + 1, run, (share->runs.count - 1 - at) * sizeof *run);
        *run = (struct share_run){.batch = {range.first, range.last, SHARE_AVAILABLE, range.deliveries},
                                  .has_waited = true,
                                  .until_ms = range.due_ms};
        offered += share_length(&run->batch);
    }
}

void share_advance(struct share *share, struct wait_clock clock)
{
    share->clock = clock;
    waiting_advance(&share->waiting, &share->limits.waits, &clock);
    if (share->waiting.due.count > 0)
        share_settle(share);
}

/* ---- the limits ---- */

struct room { /* For new records. */
    int64_t in_flight, waiting, all;
};

static struct room room_of(const struct share *share)
{
    int64_t in_flight = share_in_flight(share);
    struct room room = {.in_flight = share->limits.in_flight - in_flight,
                        .waiting = share->limits.waits.records_max - share->waiting.early.records,
                        .all = SHARE_UNFINISHED_MAX - in_flight - waiting_records(&share->waiting)};

    if (share->end - share->start >= SPAN_MAX)
        room.all = 0;
    if (share->runs.count + share->untold_waits.count >= UNTOLD_MAX)
        room.in_flight = 0;
    return room;
}

static bool is_open(struct room room)
{
    return room.in_flight > 0 && room.waiting > 0 && room.all > 0;
}

bool share_takes_in(const struct share *share)
{
    return is_open(room_of(share));
}

struct intake {
    struct room room;
    int64_t at; /* The records before this offset are taken in. */
    const struct share_delayed *delayed;
    size_t delayed_count;
};

/* As without waits, the last batch may exceed the limit of records in flight. */
static void take_in_batch(struct intake *intake, int64_t last)
{
    while (intake->at <= last && intake->room.waiting > 0 && intake->room.all > 0) {
        for (; intake->delayed_count > 0 && intake->delayed->last < intake->at; intake->delayed_count--)
            intake->delayed++;

        int64_t next_delayed = intake->delayed_count > 0 ? intake->delayed->first : INT64_MAX;
        int64_t count = min_of(last + 1 - intake->at, intake->room.all);
        if (next_delayed > intake->at) {
            count = min_of(count, next_delayed - intake->at);
            intake->room.in_flight -= count;
        } else {
            count = min_of(min_of(count, intake->delayed->last + 1 - intake->at), intake->room.waiting);
            intake->room.waiting -= count;
        }

        intake->room.all -= count;
        intake->at += count;
    }
}

int64_t share_intake_end(const struct share *share, const struct share_want *want,
                         const struct share_found *found, size_t count)
{
    struct intake intake = {room_of(share), share->end, want->delayed, want->delayed_count};

    for (size_t i = 0; i < count && is_open(intake.room); i++) {
        if (found[i].last < intake.at)
            continue;

        if (found[i].hidden)
            intake.at = found[i].last + 1;
        else if (found[i].first > intake.at)
            intake.at = found[i].first;
        take_in_batch(&intake, found[i].last);
    }
    return intake.at;
}

/* ---- for the owner ---- */

bool share_has_waits(const struct share *share)
{
    if (waiting_records(&share->waiting) > 0)
        return true;

    for (size_t i = 0; wait_rules_are_on(&share->limits.waits) && i < share->runs.count; i++) {
        const struct share_run *run = &share->runs.items[i];
        bool is_retry = share->limits.waits.backoff_ms > 0 && run->batch.deliveries > 0;
        if (run->batch.state == SHARE_AVAILABLE && (is_retry || run->has_waited))
            return true;
    }
    return false;
}

struct share_figures share_figures(const struct share *share)
{
    struct room room = room_of(share);
    int64_t wall_offset_ms = share->clock.wall_ms - share->clock.now_ms;
    struct share_figures figures = {.waiting = share->waiting.early.records,
                                    .next_due_ms = -1,
                                    .due_since_ms = -1,
                                    .lag_offset = share->end};

    if (figures.waiting > 0) {
        figures.next_due_ms = waiting_next_due_ms(&share->waiting) + wall_offset_ms;
        figures.is_at_limit = room.waiting <= 0 || share->end - share->start >= SPAN_MAX;
    }

    for (size_t i = 0; i < share->runs.count && figures.due_since_ms < 0; i++) {
        const struct share_run *run = &share->runs.items[i];
        if (!share_is_finished(&run->batch))
            figures.lag_offset = min_of(figures.lag_offset, run->batch.first);
        if (run->has_waited)
            figures.due_since_ms = run->until_ms + wall_offset_ms;
    }
    return figures;
}

static void check_ranges(const struct share *share, const struct range_heap *heap)
{
    for (size_t i = 0; i < heap->count; i++) {
        const struct waiting_range *range = &heap->items[i];
        size_t next = share_run_at(share, range->first);

        verify(range->first >= share->start || has_bug(BUG_WAITING_PASSED));
        verify(range->last < share->end);
        verify(next == share->runs.count || share->runs.items[next].batch.first > range->last);
    }
}

void share_waits_check(const struct share *share)
{
    waiting_check(&share->waiting);
    check_ranges(share, &share->waiting.early);
    check_ranges(share, &share->waiting.due);
    verify(implies(share->untold_waits.count > 0, share->untold));
    verify(implies(share->waiting.due.count > 0, count_available(share) > 0));
}
