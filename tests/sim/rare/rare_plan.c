/* rare_plan.c - what the parts of rare.h share, and the two smallest ones. */
#include "tests/sim/rare/rare.h"

#include "messages.h"

void rare_begin(struct world *world)
{
    enum { STREAM = 0x72617265 };
    if (!plan_has(&world->plan, WITH_RARE_PATHS))
        return;

    struct rare *self = world->rare = mem_zalloc(sizeof *self);
    self->world = world;
    self->prng.state = world->prng.state ^ STREAM;
    disk_errors_begin(self);
    odd_requests_begin(self);
    rewritten_begin(self);
}

void rare_end(struct world *world)
{
    if (!world->rare)
        return;

    timer_cancel(&world->events, &world->rare->request);
    timer_cancel(&world->events, &world->rare->repair);
    map_free(&world->rare->operations);
    mem_free(world->rare);
    world->rare = NULL;
}

void rare_exercise(struct world *world, enum sim_feature part)
{
    world_exercise(world, WITH_RARE_PATHS);
    world_exercise(world, part);
}

uint64_t rare_draw(struct world *world, uint64_t limit)
{
    return prng_below(&world->rare->prng, limit);
}

/* ---- the log cleaner ---- */

/* Its map has about 40,000 slots, so one pass takes from one key to a few dozen. */
void plan_add_tiny_cleaner(struct plan *plan, struct prng *prng)
{
    static const int loads_ppm[] = {10, 200, 1000}, lags_ms[] = {1000, 4000};
    if (!plan_has(plan, WITH_TINY_CLEANER))
        return;

    plan->cleaner_load_ppm = loads_ppm[prng_below(prng, countof(loads_ppm))];
    plan->compaction_lag_ms = lags_ms[prng_below(prng, countof(lags_ms))];
}

void rare_settings(const struct plan *plan, struct buf *out)
{
    /* Only scrubbing finds damage that nobody reads. */
    if (plan_has(plan, WITH_BROKEN_LOGS) && !plan->scrub_ms)
        buf_printf(out, "log.scrub.interval.ms=10000\nlog.scrub.bytes.per.second=1000000000\n");
    if (plan->cleaner_load_ppm)
        buf_printf(out, "log.cleaner.io.buffer.load.factor=0.%06d\nlog.cleaner.max.compaction.lag.ms=%d\n",
                   plan->cleaner_load_ppm, plan->compaction_lag_ms);
}

/* ---- the source of a mirror ---- */

/* The checksum covers the attributes of every batch, so the first one is always corrupt. */
static void corrupt_first_batch(struct world *world, const struct records *records)
{
    uint8_t *data = (uint8_t *)(uintptr_t)records->data;
    if (records->size >= BATCH_HEADER)
        data[BATCH_ATTRIBUTES_AT + rare_draw(world, BATCH_HEADER - BATCH_ATTRIBUTES_AT)] ^=
            (uint8_t)(1 << rare_draw(world, 8));
}

/* A broker that throttles a consumer responds at once, without records. */
void faulty_source_change(struct world *world, struct fetch_response *response)
{
    enum { ONE_IN = 12, THROTTLE_MS_MAX = 300 };
    if (!plan_has(&world->plan, WITH_FAULTY_SOURCE) || world->mended || rare_draw(world, ONE_IN))
        return;

    bool throttles = rare_draw(world, 2);
    if (throttles)
        response->throttle_time_ms = 1 + (int32_t)rare_draw(world, THROTTLE_MS_MAX);

    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            struct records *records = &response->topics.items[t].partitions.items[p].records;
            if (records->size <= 0)
                continue;

            world_say(world, "--- the source %s its records", throttles ? "withholds" : "corrupts");
            rare_exercise(world, WITH_FAULTY_SOURCE);
            if (throttles)
                records->size = 0;
            else
                corrupt_first_batch(world, records);
        }
}
