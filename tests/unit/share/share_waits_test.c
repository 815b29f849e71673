/* share_waits_test.c - back-off and delays: a share-partition against a model with one entry for each record.
 */
#include "broker/coordinators/share/share_waits.h"
#include "common/check.h"
#include "common/prng.h"
#include "protocol/kafka_error.h"

#include <criterion/criterion.h>

enum { RECORDS = 240, BATCH = 4, STEPS = 500, SEEDS = 400, LOCK_MS = 3000, WALL_MS = 1000000 };
enum fate { UNFINISHED, HELD, FINISHED };

struct entry {
    enum fate fate;
    int16_t deliveries, stored_deliveries;
    int64_t timestamp;
    int64_t failed_ms; /* When its back-off began; -1: it has none. */
    int64_t lock_ms;
    bool is_second_member;
};

struct trial {
    uint64_t seed;
    struct prng prng;
    struct share share;
    struct share_limits limits;
    struct wait_clock clock;
    struct entry entries[RECORDS];
    share_batches stored;
    int64_t stored_start;
};

static int64_t draw(struct trial *trial, int64_t count)
{
    return (int64_t)prng_below(&trial->prng, (uint64_t)count);
}

/* ---- the model ---- */

static int64_t least_backoff_ms(const struct trial *trial, const struct entry *entry)
{
    const struct wait_rules *rules = &trial->limits.waits;
    int64_t wait_ms = entry->failed_ms < 0 ? 0 : rules->backoff_ms << (entry->deliveries - 1);
    return wait_ms < rules->backoff_ms_max ? wait_ms : rules->backoff_ms_max;
}

static bool is_delayed(const struct trial *trial, const struct entry *entry, int64_t slack_ms)
{
    const struct wait_rules *rules = &trial->limits.waits;
    return rules->has_delay && entry->timestamp + rules->delay_ms + slack_ms > trial->clock.wall_ms;
}

static bool is_surely_due(const struct trial *trial, const struct entry *entry)
{
    int64_t wait_ms = least_backoff_ms(trial, entry) * 6 / 5 + WAIT_STEP_MS;
    return entry->fate == UNFINISHED && !is_delayed(trial, entry, WAIT_STEP_MS) &&
           (entry->failed_ms < 0 || entry->failed_ms + wait_ms < trial->clock.now_ms);
}

static void fail_delivery(struct trial *trial, struct entry *entry, bool backs_off)
{
    entry->fate = entry->deliveries < trial->limits.deliveries ? UNFINISHED : FINISHED;
    entry->failed_ms = backs_off ? trial->clock.now_ms : -1;
    entry->stored_deliveries = entry->deliveries;
}

/* ---- steps ---- */

static void note_deliveries(struct trial *trial, const share_batches *got, bool is_second_member)
{
    for (size_t i = 0; i < got->count; i++)
        for (int64_t offset = got->items[i].first; offset <= got->items[i].last; offset++) {
            struct entry *entry = &trial->entries[offset];
            cr_assert(entry->fate == UNFINISHED && !is_delayed(trial, entry, 0), "seed %lu", trial->seed);
            cr_assert(entry->failed_ms + least_backoff_ms(trial, entry) <= trial->clock.now_ms, "seed %lu",
                      trial->seed);
            cr_assert_eq(got->items[i].deliveries, ++entry->deliveries, "seed %lu", trial->seed);

            entry->fate = HELD;
            entry->lock_ms = trial->clock.now_ms + LOCK_MS;
            entry->is_second_member = is_second_member;
        }
}

/* Returns false if there was nothing to read. */
static bool fetch(struct trial *trial)
{
    struct share_found found[RECORDS / BATCH];
    struct share_delayed delayed[RECORDS];
    bool is_second_member = draw(trial, 2);
    struct share_want want = {.member = is_second_member ? "b" : "a",
                              .from = share_next(&trial->share),
                              .max_records = 1 + (int32_t)draw(trial, 12),
                              .strict = draw(trial, 2),
                              .batch_size = 5,
                              .now_ms = trial->clock.now_ms,
                              .delayed = delayed};
    if (want.from < 0 || want.from == RECORDS)
        return false;

    size_t count = 0, count_max = 1 + (size_t)draw(trial, 6);
    for (int64_t first = want.from / BATCH * BATCH; first < RECORDS && count < count_max; first += BATCH)
        found[count++] = (struct share_found){first, first + BATCH - 1, false};
    for (int64_t offset = want.from; count > 0 && offset <= found[count - 1].last; offset++)
        if (is_delayed(trial, &trial->entries[offset], 0))
            delayed[want.delayed_count++] =
                (struct share_delayed){offset, offset, trial->entries[offset].timestamp};

    share_batches got = {0};
    share_acquire(&trial->share, &want, found, count, &got);
    note_deliveries(trial, &got, is_second_member);
    vec_free(&got);
    return true;
}

/* Waiting records hold up no others: what is due is left only at a limit, and only if it is new. */
static void fetch_all(struct trial *trial)
{
    for (int fetches = 0; fetch(trial); fetches++)
        cr_assert_lt(fetches, 2 * RECORDS, "seed %lu", trial->seed);

    int64_t held = 0, waiting = 0;
    for (int64_t offset = 0; offset < trial->share.end; offset++) {
        cr_assert(!is_surely_due(trial, &trial->entries[offset]), "seed %lu", trial->seed);
        held += trial->entries[offset].fate == HELD;
        waiting += trial->entries[offset].fate == UNFINISHED;
    }

    struct share_figures figures = share_figures(&trial->share);
    cr_assert_eq(figures.waiting, waiting, "seed %lu", trial->seed);
    cr_assert_eq(figures.is_at_limit, waiting >= trial->limits.waits.records_max, "seed %lu", trial->seed);
    cr_assert(trial->share.end == RECORDS || figures.is_at_limit || held >= trial->limits.in_flight,
              "seed %lu", trial->seed);
}

static void acknowledge(struct trial *trial)
{
    for (int64_t offset = 0; offset < RECORDS; offset++) {
        struct entry *entry = &trial->entries[offset];
        int8_t type = draw(trial, 3) ? ACK_ACCEPT : ACK_RELEASE;
        if (entry->fate != HELD || draw(trial, 2))
            continue;

        cr_assert_eq(share_acknowledge(&trial->share, entry->is_second_member ? "b" : "a",
                                       &(struct share_ack){offset, offset, &type, 1}, 1, trial->clock.now_ms),
                     KE_NONE);
        if (type == ACK_ACCEPT)
            entry->fate = FINISHED;
        else
            fail_delivery(trial, entry, true);
    }
}

static void leave(struct trial *trial)
{
    share_release(&trial->share, "b");
    for (struct entry *entry = trial->entries; entry < trial->entries + RECORDS; entry++)
        if (entry->fate == HELD && entry->is_second_member)
            fail_delivery(trial, entry, false);
}

static void pass_time(struct trial *trial)
{
    int64_t ms = draw(trial, 700);
    trial->clock.now_ms += ms;
    trial->clock.wall_ms += ms + (draw(trial, 20) ? 0 : draw(trial, 6000) - 3000);
    trial->clock.jitter = (uint8_t)draw(trial, 256);
    share_advance(&trial->share, trial->clock);

    share_expire(&trial->share, trial->clock.now_ms);
    for (struct entry *entry = trial->entries; entry < trial->entries + RECORDS; entry++)
        if (entry->fate == HELD && entry->lock_ms <= trial->clock.now_ms)
            fail_delivery(trial, entry, true);
}

static void trim(struct trial *trial)
{
    int64_t start = trial->share.start + draw(trial, 6), waiting = 0;
    start = start < RECORDS ? start : RECORDS;
    fetch_all(trial);

    for (int64_t offset = 0; offset < start; offset++) {
        waiting += trial->entries[offset].fate == UNFINISHED && offset < trial->share.end;
        trial->entries[offset].fate = FINISHED;
    }
    trial->share.deleted_waits = 0;
    share_trim(&trial->share, start);
    cr_assert_eq(trial->share.deleted_waits, waiting, "seed %lu", trial->seed);
}

static void store(struct trial *trial)
{
    share_batches news = {0};
    struct share_news told = share_tell(&trial->share, &news);
    share_merge(&trial->stored, told.start, news.items, news.count);
    trial->stored_start = told.start;
    vec_free(&news);

    int64_t start = 0, finished = 0;
    while (start < RECORDS && trial->entries[start].fate == FINISHED)
        start++;
    for (int64_t offset = start; offset < RECORDS; offset++)
        finished += trial->entries[offset].fate == FINISHED;
    cr_assert(told.start == start && told.done == finished, "seed %lu", trial->seed);
}

/* A new leader begins each back-off anew. */
static void fail_over(struct trial *trial)
{
    share_free(&trial->share);
    trial->share = (struct share){.limits = trial->limits};
    share_advance(&trial->share, trial->clock);
    cr_assert(share_load(&trial->share, trial->stored_start, trial->stored.items, trial->stored.count));

    for (struct entry *entry = trial->entries; entry < trial->entries + RECORDS; entry++)
        if (entry->fate != FINISHED) {
            entry->fate = UNFINISHED;
            entry->deliveries = entry->stored_deliveries;
            entry->failed_ms = entry->deliveries > 0 ? trial->clock.now_ms : -1;
        }
}

static void begin(struct trial *trial)
{
    int64_t backoff_ms = 150 * draw(trial, 4);
    trial->limits = (struct share_limits){.in_flight = 8 + (int32_t)draw(trial, 30),
                                          .deliveries = 2 + (int32_t)draw(trial, 5),
                                          .lock_ms = LOCK_MS,
                                          .waits = {.backoff_ms = backoff_ms,
                                                    .backoff_ms_max = 500 + draw(trial, 3000),
                                                    .delay_ms = 500 * draw(trial, 3),
                                                    .records_max = 1 + (int32_t)draw(trial, 60),
                                                    .has_delay = backoff_ms == 0 || draw(trial, 2)}};
    trial->clock = (struct wait_clock){.now_ms = 1, .wall_ms = WALL_MS};

    for (int64_t offset = 0; offset < RECORDS; offset++)
        trial->entries[offset].timestamp = WALL_MS + (draw(trial, 4) ? -5000 : 100 * draw(trial, 300));
    fail_over(trial);
}

Test(share_waits, does_what_a_list_of_single_records_would)
{
    static void (*const steps[])(struct trial * trial) = {fetch_all,   fetch_all, acknowledge, acknowledge,
                                                          acknowledge, pass_time, pass_time,   pass_time,
                                                          leave,       trim,      fail_over};

    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct trial trial = {.seed = seed, .prng = {seed}};
        begin(&trial);

        for (int step = 0; step < STEPS && trial.share.start < RECORDS; step++) {
            if (draw(&trial, 2))
                fetch(&trial);
            else
                steps[draw(&trial, countof(steps))](&trial);
            share_waits_check(&trial.share);
            store(&trial);
        }
        share_free(&trial.share);
        vec_free(&trial.stored);
    }
}

/* ---- examples ---- */

Test(share_waits, the_wait_doubles_up_to_its_limit)
{
    const struct wait_rules rules = {.backoff_ms = 1000, .backoff_ms_max = 5000};

    cr_expect_eq(wait_backoff_ms(&rules, 1, 0), 1000);
    cr_expect_eq(wait_backoff_ms(&rules, 1, UINT8_MAX), 1200);
    cr_expect_eq(wait_backoff_ms(&rules, 3, 0), 4000);
    cr_expect_eq(wait_backoff_ms(&rules, 4, 0), 5000);
    cr_expect_eq(wait_backoff_ms(&rules, INT16_MAX, UINT8_MAX), 5000);
}

/* Of each three records, the first is released, and the others end in different states. */
static void release_every_third(struct share *share, share_batches *stored)
{
    static const int8_t types[] = {ACK_RELEASE, ACK_ACCEPT, ACK_REJECT};
    struct share_want want = {.member = "a", .from = share_next(share), .max_records = 3000, .batch_size = 1};
    struct share_found found = {want.from, want.from + 2999, false};
    share_batches batches = {0};

    int64_t count = share_acquire(share, &want, &found, 1, &batches);
    for (int64_t offset = want.from; offset < want.from + count; offset++)
        cr_assert_eq(
            share_acknowledge(share, "a", &(struct share_ack){offset, offset, &types[offset % 3], 1}, 1, 0),
            KE_NONE);

    batches.count = 0;
    struct share_news news = share_tell(share, &batches);
    share_merge(stored, news.start, batches.items, batches.count);
    vec_free(&batches);
}

Test(share_waits, the_widest_state_fits_a_record_of_one_mebibyte)
{
    enum { BATCH_BYTES = 20, KEY_BYTES = INT16_MAX + 200 };
    struct share share = {
        .limits = {.in_flight = 10000,
                   .deliveries = 5,
                   .lock_ms = LOCK_MS,
                   .waits = {.backoff_ms = 1000, .backoff_ms_max = 1000, .records_max = 20000}}};
    share_batches stored = {0};
    share_advance(&share, (struct wait_clock){0});
    cr_assert(share_load(&share, 0, NULL, 0));

    while (share_next(&share) >= 0)
        release_every_third(&share, &stored);
    cr_assert_geq(share_figures(&share).waiting, 20000);
    cr_assert_leq((int64_t)stored.count, 2 * share_figures(&share).waiting);
    cr_assert_lt(2 * SHARE_UNFINISHED_MAX * BATCH_BYTES + KEY_BYTES, 1 << 20);

    share_free(&share);
    vec_free(&stored);
}
