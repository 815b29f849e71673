/* table_plan.c - see table_plan.h. */
#include "tests/sim/table/table_plan.h"

#include "broker/base/metadata/tables.h"
#include "common/minmax.h"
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

/* A commit takes at least a third of a second of the load. */
static void draw_upserts(struct plan *plan, struct prng *prng)
{
    enum { BATCH_MIN = 3, ROWS_MIN = 16 };
    struct table_plan *tables = &plan->tables;
    plan->keys = PICK(10, 100, 400);
    plan->batch_max = max_of(plan->batch_max, BATCH_MIN);

    int rows_per_second = plan->producers * (plan->batch_max + 1) / 2 * 1000 / plan->pause_ms;
    tables->limits.file_rows = ROWS_MIN + rows_per_second * PICK(1, 3, 100) / 3;
    tables->limits.part_keys = PICK(4, 30, 500);
    tables->limits.skipped_size = PICK(0, 0, 2048, 1 << 20);

    tables->tombstone_percent = plan->compact ? 0 : PICK(0, 10, 50);
    tables->erasure_ms = plan->compact ? PICK(2000, 8000) : 0;
}

/* A table begins only at the cairn.version that has conversions, so no topic is created with one. */
static void draw_schemas(struct plan *plan, struct prng *prng)
{
    enum { AVRO_SIZE = 60, EMBEDDED_SIZE = 500 };
    struct table_plan *tables = &plan->tables;
    tables->at_creation = false;
    tables->uses_registry = plan_has(plan, WITH_SCHEMAS) && PICK(0, 1, 1, 1, 1);
    plan->record_max = max_of(plan->record_max, tables->uses_registry ? AVRO_SIZE : EMBEDDED_SIZE);

    for (int i = 0; i < SCHEMA_CHANGES; i++) {
        uint64_t other = prng_below(prng, (uint64_t)i + 1);
        tables->change_versions[i] = tables->change_versions[other];
        tables->change_versions[other] = i + 1;
    }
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
    if (plan_has(plan, WITH_UPSERTS))
        draw_upserts(plan, prng);
    if (plan_has(plan, WITH_TABLE_SCHEMAS))
        draw_schemas(plan, prng);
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

    if (plan->limits.file_rows < FILE_ROWS_MAX)
        buf_printf(out, "; upserts: rows=%d keys=%d skipped=%d erasure=%d", plan->limits.file_rows,
                   plan->limits.part_keys, plan->limits.skipped_size, plan->erasure_ms);
    if (plan->uses_registry)
        buf_printf(out, "; tables use the registry");
}

void table_plan_settings(const struct table_plan *plan, struct buf *out)
{
    if (plan->seed)
        buf_printf(out, TABLE_URL "=" TABLE_STORE_URL "\n" TABLE_INTERVAL "=%d\n" HOLD_DELAY "=%d\n",
                   plan->interval_ms, MOVE_DELAY_MS);
}
