/* tier_plan.h - what a seed with tiered storage draws besides the rest of plan.h. */
#ifndef TESTS_SIM_TIER_PLAN_H
#define TESTS_SIM_TIER_PLAN_H

#include "common/buf.h"
#include "common/prng.h"

/* In a seed with this bit the clients' topics are tiered. It is written "t7". */
#define SEED_TIERED ((uint64_t)1 << 62)

struct store_faults {
    int call_us;                                    /* The longest that a call to a healthy store takes. */
    int error_percent, slow_percent, wrong_percent; /* Of the calls. */
    int outage_percent;                             /* Five times a second. */
};

struct tier_plan {
    uint64_t seed;  /* Of the random stream of store.h; 0: there is no store. */
    bool is_tiered; /* The clients' topics are. Otherwise the store is only for the backup. */
    int segment_bytes, chunk_bytes, page_segments, cache_bytes, reader_threads, upload_ms;
    int64_t local_bytes, local_ms; /* local.retention.* */
    bool skips_uploaded;           /* follower.fetch.last.tiered.offset.enable */
    bool switches;                 /* Uploads stop and go on. With plan.trim, tiering is also disabled. */
    bool enabled_later;            /* Topics are created without it. */
    struct store_faults faults;
};

struct plan;

struct store_faults store_faults_draw(struct prng *prng);
void store_faults_print(const struct store_faults *faults, struct buf *out);

void plan_add_tiers(struct plan *plan, struct prng *prng);
void plan_add_store(struct plan *plan, struct prng *prng); /* Without tiered topics. */
void tier_plan_print(const struct tier_plan *plan, struct buf *out);
void tier_plan_settings(const struct tier_plan *plan, struct buf *out); /* For a node's file. */

#endif
