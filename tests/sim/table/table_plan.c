/* table_plan.c - see table_plan.h. */
#include "tests/sim/table/table_plan.h"

#include "broker/base/metadata/tables.h"
#include "common/store_config.h"
#include "tests/sim/node/moves.h"
#include "tests/sim/plan.h"

#define PICK(...) \
    ((const int[]){__VA_ARGS__})[prng_below(prng, sizeof((const int[]){__VA_ARGS__}) / sizeof(int))]

/* A commit takes one file, so a file holds at least a second of the load. */
static void draw_limits(struct plan *plan, struct prng *prng)
{
    struct table_limits *limits = &plan->tables.limits;
    int64_t load = plan->producers * plan_producer_load(plan);

    *limits = TABLE_LIMITS;
    limits->file_size = load + PICK(2000, 8000, 1 << 20);
    limits->merged_size = limits->file_size * PICK(2, 4);
    limits->merged_files = PICK(2, 3, 8);
    limits->manifest_files = PICK(5, 12, 1000);
}

void plan_add_tables(struct plan *plan, struct prng *prng)
{
    struct table_plan *tables = &plan->tables;
    if (!plan_has(plan, WITH_TABLES))
        return;

    tables->seed = prng_next(prng) | 1;
    tables->faults = store_faults_draw(prng);
    draw_limits(plan, prng);

    tables->interval_ms = PICK(200, 1000, 3000);
    tables->snapshot_ms = PICK(1000, 3000, 20000);
    tables->at_creation = PICK(0, 1);
    tables->switches = PICK(0, 0, 1);
    tables->retention_ms = PICK(-1, -1, 4000, 15000);
}

void table_plan_print(const struct table_plan *plan, struct buf *out)
{
    if (!plan->seed)
        return;

    buf_printf(out,
               "; tables%s%s: interval=%d snapshots=%d retention=%d file=%lld merged=%d manifest=%d; their "
               "store has ",
               plan->at_creation ? "" : " later", plan->switches ? ", on and off" : "", plan->interval_ms,
               plan->snapshot_ms, plan->retention_ms, (long long)plan->limits.file_size,
               plan->limits.merged_files, plan->limits.manifest_files);
    store_faults_print(&plan->faults, out);
}

void table_plan_settings(const struct table_plan *plan, struct buf *out)
{
    if (plan->seed)
        buf_printf(out, TABLE_URL "=" TABLE_STORE_URL "\n" TABLE_INTERVAL "=%d\n" HOLD_DELAY "=%d\n",
                   plan->interval_ms, MOVE_DELAY_MS);
}
