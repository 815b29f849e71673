/* gap_probe_test.c - a source that is slow at random times shows no gap; see gap_probe.h. */
#include "broker/services/mirror/gap_probe.h"

#include "broker/core/replica/mirrored.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { SEEDS = 500, OFFSETS = 200, GAP = 150, REQUESTS = 600, REQUEST_MS = 100 };

struct source_log {
    bool has_batch[OFFSETS];
    int batches_per_response;
};

static int draw(struct prng *prng, int below)
{
    return (int)(prng_next(prng) % (uint64_t)below);
}

/* Returns how many batches it has before GAP. */
static int make_log(struct prng *prng, struct source_log *log, bool ends_in_gap)
{
    int kept_end = draw(prng, GAP + 1), count = 0;
    *log = (struct source_log){.batches_per_response = 1 + draw(prng, 20)};
    for (int offset = 0; offset < kept_end; offset++) {
        log->has_batch[offset] = draw(prng, 3) == 0;
        count += log->has_batch[offset];
    }

    log->has_batch[GAP + draw(prng, OFFSETS - GAP)] = !ends_in_gap;
    return count;
}

enum outcome { WAITS, FINDS_GAP, GETS_RECORDS };

static enum outcome ask(struct gap_probe *probe, const struct source_log *log, bool is_slow, int64_t now_ms)
{
    int64_t from = gap_probe_offset(probe, GAP);
    struct buf bytes = {0};
    cr_assert(from >= 0 && from <= GAP);
    for (int64_t at = from, left = is_slow ? 0 : log->batches_per_response; at < OFFSETS && left; at++)
        if (log->has_batch[at]) {
            mirrored_put_filler(at, 0, &bytes);
            left--;
        }

    struct fetch_response_partition answer = {.high_watermark = OFFSETS,
                                              .records = {.data = bytes.data, .size = (int32_t)bytes.size}};
    enum outcome outcome = WAITS;
    if (gap_probe_is_due(probe, GAP))
        gap_probe_take_control(probe, &answer);
    else if (bytes.size)
        outcome = GETS_RECORDS;
    else if (gap_probe_take_empty(probe, GAP, &answer, now_ms))
        outcome = FINDS_GAP;

    buf_free(&bytes);
    return outcome;
}

Test(gap_probe, finds_a_gap_exactly_where_there_is_one_after_a_batch)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {seed};
        struct source_log log;
        struct gap_probe probe = {0};
        bool ends_in_gap = draw(&prng, 2);
        int earlier = make_log(&prng, &log, ends_in_gap), slow_until = draw(&prng, REQUESTS / 2);

        enum outcome outcome = WAITS;
        for (int i = 0; i < REQUESTS && outcome == WAITS; i++)
            outcome = ask(&probe, &log, i < slow_until, (int64_t)i * REQUEST_MS);

        enum outcome at_gap = earlier ? FINDS_GAP : WAITS;
        cr_assert_eq(outcome, ends_in_gap ? at_gap : GETS_RECORDS, "seed %d", (int)seed);
    }
}
