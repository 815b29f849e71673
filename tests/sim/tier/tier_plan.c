/* tier_plan.c - see tier_plan.h. */
#include "tests/sim/tier/tier_plan.h"

#include "tests/sim/node/moves.h"
#include "tests/sim/plan.h"

#define PICK(...) \
    ((const int[]){__VA_ARGS__})[prng_below(prng, sizeof((const int[]){__VA_ARGS__}) / sizeof(int))]

/* Local retention may not exceed the total. */
static void draw_retention(struct plan *plan, struct prng *prng)
{
    struct tier_plan *tier = &plan->tier;
    plan->compact = false;
    plan->segment_bytes = PICK(2000, 2000, 4096, 16384);
    if (plan->is_mixed) {
        plan->retention_bytes = plan->retention_bytes < 0 ? -1 : 6 * plan->segment_bytes;
        plan->retention_ms = plan->retention_ms < 0 ? -1 : 8000;
    } else {
        plan->trim = !plan->groups && !plan->takers && prng_below(prng, 4);
        plan->admin |= plan->trim && prng_below(prng, 2);
        plan->retention_bytes = plan->trim && prng_below(prng, 2) ? 6 * plan->segment_bytes : -1;
        plan->retention_ms = plan->trim ? PICK(-1, -1, 8000) : -1;
    }
    tier->local_bytes = PICK(-2, 0, 0, (int)plan->segment_bytes);
    tier->local_ms = tier->local_bytes < 0 ? PICK(200, 2000) : PICK(-2, -2, 200, 2000);
}

static void draw_limits(struct plan *plan, struct prng *prng)
{
    struct tier_plan *tier = &plan->tier;
    plan->truncation_seed = 0;
    plan->chaos_ms = PICK(10000, 20000, 30000);
    tier->seed = prng_next(prng) | 1;
    tier->segment_bytes = PICK(1000, 5000, 1 << 20);
    tier->chunk_bytes = PICK(64, 1000, 1 << 20);
    tier->page_segments = PICK(2, 3, 8, 64);
    tier->cache_bytes = PICK(8192, 65536, 1 << 25);
    tier->reader_threads = PICK(1, 3, 10);
    tier->upload_ms = PICK(200, 1000, 3000);
}

struct store_faults store_faults_draw(struct prng *prng)
{
    struct store_faults faults;
    faults.call_us = PICK(200, 2000, 20000);
    faults.error_percent = PICK(0, 2, 15);
    faults.slow_percent = PICK(0, 0, 1, 5);
    faults.wrong_percent = PICK(0, 2, 15);
    faults.outage_percent = PICK(0, 0, 2);
    return faults;
}

void store_faults_print(const struct store_faults *faults, struct buf *out)
{
    buf_printf(out, "%d %% errors, %d %% slow calls, %d %% wrong bytes%s", faults->error_percent,
               faults->slow_percent, faults->wrong_percent, faults->outage_percent ? " and outages" : "");
}

void plan_add_tiers(struct plan *plan, struct prng *prng)
{
    struct tier_plan *tier = &plan->tier;
    tier->is_tiered = true;
    draw_retention(plan, prng);
    plan->readers++; /* The last one is that of tier_client.c. */
    plan->clients++;

    draw_limits(plan, prng);
    tier->skips_uploaded = PICK(0, 0, 1);
    tier->switches = plan->trim ? PICK(0, 1) : PICK(0, 0, 0, 1);
    tier->enabled_later = tier->switches && PICK(0, 1);
    tier->faults = store_faults_draw(prng);
}

void plan_add_store(struct plan *plan, struct prng *prng)
{
    plan->tier.local_bytes = plan->tier.local_ms = -2;
    draw_limits(plan, prng);
    plan->tier.faults = store_faults_draw(prng);
}

void tier_plan_print(const struct tier_plan *plan, struct buf *out)
{
    if (!plan->seed)
        return;
    buf_printf(out,
               "; %s%s%s: segment=%d chunk=%d page=%d cache=%d upload=%d, locally %lld bytes and %lld ms; "
               "the store has ",
               plan->is_tiered ? "tiered" : "a store", plan->enabled_later ? " later" : "",
               plan->switches ? ", on and off" : "", plan->segment_bytes, plan->chunk_bytes,
               plan->page_segments, plan->cache_bytes, plan->upload_ms, (long long)plan->local_bytes,
               (long long)plan->local_ms);
    store_faults_print(&plan->faults, out);
}

void tier_plan_settings(const struct tier_plan *plan, struct buf *out)
{
    if (!plan->seed)
        return;
    buf_printf(out,
               "remote.log.storage.system.enable=true\nremote.log.segment.bytes=%d\n"
               "remote.log.chunk.bytes=%d\nremote.log.index.page.segments=%d\n"
               "remote.log.reader.cache.bytes=%d\nremote.log.reader.threads=%d\n"
               "remote.log.upload.interval.ms=%d\nlog.local.retention.bytes=%lld\n"
               "log.local.retention.ms=%lld\nfollower.fetch.last.tiered.offset.enable=%s\n"
               "remote.log.manager.task.retry.backoff.ms=100\n"
               "remote.log.manager.task.retry.backoff.max.ms=2000\n",
               plan->segment_bytes, plan->chunk_bytes, plan->page_segments, plan->cache_bytes,
               plan->reader_threads, plan->upload_ms, (long long)plan->local_bytes, (long long)plan->local_ms,
               plan->skips_uploaded ? "true" : "false");
    buf_printf(out, HOLD_DELAY "=%d\n", MOVE_DELAY_MS);
}
