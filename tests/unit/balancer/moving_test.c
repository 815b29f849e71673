/* moving_test.c - the throttle of the balancer's moves, and where their fetches end. */
#include "broker/core/replica/replicas.h"
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>

enum { MIB = 1 << 20, SECOND_MS = 1000 };

static struct replicas replicas;
static struct partition partition = {.replicas = &replicas, .moves_in = true};

struct copying_run {
    int64_t bytes;
    int32_t largest_fetch;
};

/* A replica fetches for ten seconds, and each response takes `round_trip_ms`. */
static struct copying_run copy_for_ten_seconds(int64_t round_trip_ms)
{
    struct move_pace pace = {0};
    struct copying_run run = {0};

    for (int64_t now_ms = 1; now_ms < 10L * SECOND_MS;) {
        int64_t wait_ms = move_pace_wait_ms(&pace, &partition, now_ms);
        now_ms += wait_ms;
        if (wait_ms)
            continue;

        int32_t bytes = move_pace_fetch_bytes(&pace, &partition, MIB, now_ms);
        now_ms += round_trip_ms;
        move_pace_count(&pace, &partition, bytes, now_ms);
        run.bytes += bytes;
        run.largest_fetch = bytes > run.largest_fetch ? bytes : run.largest_fetch;
    }
    return run;
}

Test(moving, replicas_share_the_rate_on_short_and_long_links)
{
    static const int64_t round_trips_ms[] = {0, 1, 5, 40};
    replicas.moves_in = (struct moves_in){.bytes_per_second = 50L * MIB, .count = 5};

    for (size_t i = 0; i < countof(round_trips_ms); i++) {
        int64_t bytes = copy_for_ten_seconds(round_trips_ms[i]).bytes;
        cr_assert(bytes >= 97L * MIB && bytes <= 101L * MIB, "%d ms: %d MiB", (int)round_trips_ms[i],
                  (int)(bytes / MIB));
    }
    cr_assert_leq(copy_for_ten_seconds(0).largest_fetch, 32 * 1024);
}

Test(moving, replicas_with_large_batches_take_turns_at_the_full_rate)
{
    enum { COUNT = 5, TURN_MS = 20 };
    struct move_pace paces[COUNT] = {0};
    int64_t last_ms = 0, fetches = 0;
    replicas.moves_in = (struct moves_in){.bytes_per_second = 50L * MIB, .count = COUNT};

    for (int64_t now_ms = 1; now_ms <= 10L * SECOND_MS; now_ms++)
        for (int i = 0; i < COUNT; i++) {
            if (move_pace_wait_ms(&paces[i], &partition, now_ms))
                continue;

            cr_assert(now_ms == 1 || now_ms - last_ms >= TURN_MS - 1, "at %d ms", (int)now_ms);
            move_pace_count(&paces[i], &partition, MIB, now_ms);
            last_ms = now_ms;
            fetches++;
        }
    cr_assert(fetches >= 495 && fetches <= 505, "%d", (int)fetches);
}

Test(moving, a_higher_rate_shortens_a_pause_that_has_begun)
{
    struct move_pace pace = {0};
    replicas.moves_in = (struct moves_in){.bytes_per_second = 1024, .count = 1};
    move_pace_count(&pace, &partition, MIB, 1);
    cr_assert_eq(move_pace_wait_ms(&pace, &partition, 60L * SECOND_MS), SECOND_MS);

    replicas.moves_in.bytes_per_second = 100L * MIB;
    cr_assert_leq(move_pace_wait_ms(&pace, &partition, 60L * SECOND_MS), 10);

    replicas.moves_in.bytes_per_second = -1;
    cr_assert_eq(move_pace_wait_ms(&pace, &partition, 60L * SECOND_MS), 0);
    cr_assert_eq(move_pace_fetch_bytes(&pace, &partition, MIB, 60L * SECOND_MS), MIB);
}

/* Returns where the batch that has this position in the slice's file begins. */
static int64_t batch_start(struct plog *log, int64_t offset, const struct plog_slice *slice, int64_t pos)
{
    struct segment *segment = log->segments.items[plog_segment_at(log, offset)];
    int64_t start = slice->pos;
    int32_t size = 0;

    while (start + size <= pos)
        cr_assert_eq(plog_locate(log, segment, offset++, &start, &size), OK);
    return start;
}

Test(moving, a_trimmed_slice_ends_between_batches_and_keeps_its_first)
{
    int trimmed = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world logs;
        begin_world(&logs, seed);
        write_some(&logs, 200);

        for (int64_t offset = 0; offset < logs.log->end_offset; offset++) {
            struct plog_want want = {offset, logs.log->end_offset, 1 + draw(&logs, 1500), true, false};
            struct plog_slice slice;
            cr_assert_eq(plog_read(logs.log, &want, &slice), OK);

            int32_t whole = slice.size;
            moving_trim_slice(logs.log, offset, &slice);
            cr_assert(slice.size > 0 && slice.size <= whole);
            if (slice.size < whole)
                cr_assert_eq(batch_start(logs.log, offset, &slice, slice.pos + slice.size),
                             slice.pos + slice.size);
            trimmed += slice.size < whole;
            file_unref(slice.file);
        }
        end_world(&logs);
    }
    cr_assert_gt(trimmed, 100);
}
