/*
 * table_upkeep_test.c - a month of commits, one a minute, leaves few small files and little metadata.
 *
 * The files are only entries. As in a run of a broker, each commit is followed by one step of upkeep.
 */
#include "broker/services/table/commit.h"
#include "broker/services/table/format/bounds.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS, DAY_MINUTES = 24 * 60, MINUTES = 30 * DAY_MINUTES };
enum { SMALL_FILES_MAX = 200, METADATA_SIZE_MAX = 200000, KB = 1000, MB = 1000 * KB, FULL = 34 * MB };

struct traffic {
    uint64_t seed;
    int64_t size;       /* Of a commit, on average. */
    int full_percent;   /* Of the commits, which have a full file instead. */
    int full_days;      /* At the start, on which all commits have one. */
    int schema_minutes; /* Between two schemas, on average. 0: there is one. */
    int retention_days; /* 0: all rows are kept. */
};

struct month {
    const struct traffic *traffic;
    struct prng prng;
    struct table_limits limits;
    struct table_ages ages;

    struct arena arena, list_arena;
    struct table_state state;
    struct removals removals;
    struct table_state lists[MINUTES / 100]; /* The files of the state's full manifests. */

    int64_t *rows_before; /* For each minute, the rows of all earlier commits. */
    int64_t dropped_rows, written_size, rewritten_size;
};

static void begin_commit(struct month *month, int minute)
{
    int64_t now_ms = (int64_t)minute * MINUTE_MS;
    int64_t retention_ms = (int64_t)month->traffic->retention_days * DAY_MINUTES * MINUTE_MS;

    month->ages = (struct table_ages){retention_ms ? retention_ms : -1, now_ms - retention_ms,
                                      now_ms - HOUR_MS, INT64_MIN};
    month->state.time_ms = now_ms;
    month->state.sequence++;
    month->state.nonce = (int64_t)(prng_next(&month->prng) >> 1 | 1);
}

static void end_commit(struct month *month, enum table_operation operation)
{
    upkeep_add_snapshot(&month->state, &month->arena, operation, &month->removals);
    vec_free(&month->removals.files);
    upkeep_expire_snapshots(&month->state, &month->ages);
}

/* Moves the state to a new arena, as each commit of a broker does. */
static void renew_arena(struct month *month)
{
    struct table_state *state = &month->state;
    struct arena arena = {0};

    state->files.items =
        state_grow(&arena, state->files.items, state->files.count, sizeof *state->files.items);
    state->manifests.items =
        state_grow(&arena, state->manifests.items, state->manifests.count, sizeof *state->manifests.items);
    state->snapshots.items =
        state_grow(&arena, state->snapshots.items, state->snapshots.count, sizeof *state->snapshots.items);
    arena_free(&month->arena);
    month->arena = arena;
}

static void add_full_manifest(struct month *month, struct table_state list)
{
    if (list.files.count == 0)
        return;

    verify(month->state.manifests.count < (int32_t)countof(month->lists));
    list.files.items =
        state_grow(&month->list_arena, list.files.items, list.files.count, sizeof *list.files.items);
    month->lists[month->state.manifests.count] = list;
    *state_add(&month->arena, &month->state.manifests) = state_describe_manifest(&list);
}

static void append(struct month *month, int minute)
{
    const struct traffic *traffic = month->traffic;
    struct table_state *state = &month->state;
    bool is_full = minute < traffic->full_days * DAY_MINUTES ||
                   (int)prng_below(&month->prng, 100) < traffic->full_percent;
    int64_t size = is_full ? FULL : 1 + (int64_t)prng_below(&month->prng, 2 * traffic->size);
    int64_t rows = 1 + size / 100;

    begin_commit(month, minute);
    add_full_manifest(month, upkeep_split_files(state, &month->arena, &month->limits));
    state->schema_id += traffic->schema_minutes && prng_below(&month->prng, traffic->schema_minutes) == 0;

    *state_add(&month->arena, &state->files) = (struct table_state_file){.sequence = state->sequence,
                                                                         .nonce = state->nonce,
                                                                         .schema_id = state->schema_id,
                                                                         .rows = rows,
                                                                         .size = size,
                                                                         .newest_ms = state->time_ms,
                                                                         .oldest_ms = state->time_ms};
    month->rows_before[minute + 1] = month->rows_before[minute] + rows;
    month->written_size += size;
    end_commit(month, TABLE_APPEND);
}

static void merge(struct month *month)
{
    struct merge_plan plan = upkeep_plan_merge(&month->state, &month->limits, &month->ages);
    struct table_state_file merged = upkeep_merged_file(&month->state, &plan, &month->arena);

    merged.size = 0;
    for (int32_t i = 0; i < plan.count; i++) {
        const struct table_state_file *file = &month->state.files.items[plan.indexes[i]];
        verify(file->schema_id == merged.schema_id);
        verify(file->newest_ms <= merged.newest_ms);
        merged.size += file->size;
    }

    verify(merged.size <= month->limits.merged_size);
    month->rewritten_size += merged.size;
    upkeep_replace(&month->state, &month->arena, &plan, &merged);
    end_commit(month, TABLE_REPLACE);
}

static void drop_from(struct month *month, struct table_state *list)
{
    for (int32_t i = 0; i < list->files.count; i++)
        if (list->files.items[i].newest_ms < month->ages.files_before_ms)
            month->dropped_rows += list->files.items[i].rows;
    upkeep_drop_files(list, &month->arena, &month->ages, &month->removals);
}

static void drop(struct month *month)
{
    struct table_state *state = &month->state;
    int32_t index = upkeep_expired_manifest(state, &month->ages);
    drop_from(month, state);

    if (index >= 0) {
        struct table_state list = month->lists[index];
        vec_remove(&state->manifests, index);
        memmove(&month->lists[index], &month->lists[index + 1],
                (size_t)(state->manifests.count - index) * sizeof list);
        drop_from(month, &list);
        add_full_manifest(month, list);
    }
    end_commit(month, TABLE_DELETE);
}

static int count_small_files(const struct month *month, const struct table_state *list)
{
    int count = 0;
    for (int32_t i = 0; i < list->files.count; i++)
        count += list->files.items[i].size < month->limits.file_size;
    return count;
}

static void check_files(const struct month *month, int minute)
{
    int small = count_small_files(month, &month->state);
    for (int32_t i = 0; i < month->state.manifests.count; i++)
        small += count_small_files(month, &month->lists[i]);
    cr_assert_lt(small, SMALL_FILES_MAX, "%d small files in minute %d", small, minute);

    /* A merged file spans a quarter of the retention, and waits for one merge at most. */
    int retention = month->traffic->retention_days ? month->traffic->retention_days * DAY_MINUTES : MINUTES;
    int first_kept = minute - retention, first_left = first_kept - retention / 4 - 10;
    cr_assert_eq(state_totals(&month->state).rows + month->dropped_rows, month->rows_before[minute + 1]);
    cr_assert_leq(month->dropped_rows, month->rows_before[first_kept > 0 ? first_kept : 0]);
    cr_assert_geq(month->dropped_rows, month->rows_before[first_left > 0 ? first_left : 0]);
}

/* What a reader fetches before it chooses among the manifests. */
static void check_metadata(const struct month *month)
{
    struct columns *columns = columns_new();
    struct buf bytes = {0};
    iceberg_put_metadata(&month->state, columns, (struct uuid){0}, &bytes);
    iceberg_put_manifest_list(&month->state, (struct manifest_summary[MANIFEST_CONTENTS]){0}, &bytes);

    cr_assert_lt(bytes.size, METADATA_SIZE_MAX);
    cr_assert_leq(month->state.files.count, month->limits.manifest_files);
    cr_assert_leq(month->state.snapshots.items[0].time_ms,
                  month->state.time_ms > HOUR_MS ? month->ages.snapshots_before_ms : 0);
    buf_free(&bytes);
    columns_free(columns);
}

static void run_month(const struct traffic *traffic)
{
    struct month *month = mem_zalloc(sizeof *month);
    month->traffic = traffic;
    month->prng.state = traffic->seed;
    month->limits = TABLE_LIMITS;
    month->state.location = STR("s3://analytics-production/cairn/tables/orders/q3Zf0Yk9Tq2m1c8bXv7LwA");
    month->rows_before = mem_zalloc((MINUTES + 1) * sizeof *month->rows_before);

    for (int minute = 0; minute < MINUTES; minute++) {
        append(month, minute);
        begin_commit(month, minute);
        enum upkeep_kind kind = commit_choose_upkeep(&month->state, &month->limits, &month->ages);
        if (kind == UPKEEP_MERGE)
            merge(month);
        else if (kind == UPKEEP_DROP_FILES)
            drop(month);

        if (minute % 59 == 0 || minute == MINUTES - 1) {
            check_files(month, minute);
            check_metadata(month);
            renew_arena(month);
        }
    }

    cr_assert_leq(month->rewritten_size, 4 * month->written_size);
    arena_free(&month->arena);
    arena_free(&month->list_arena);
    mem_free(month->rows_before);
    mem_free(month);
}

Test(table_upkeep, a_month_of_a_few_records_a_minute)
{
    run_month(&(struct traffic){.seed = 1, .size = 2 * (int64_t)KB});
}

Test(table_upkeep, a_month_with_a_new_schema_each_day)
{
    run_month(&(struct traffic){.seed = 2, .size = 100 * (int64_t)KB, .schema_minutes = DAY_MINUTES});
}

Test(table_upkeep, a_month_of_megabytes_with_a_week_of_retention)
{
    run_month(&(struct traffic){.seed = 3, .size = 3 * (int64_t)MB, .retention_days = 7});
}

Test(table_upkeep, small_files_between_full_ones_are_merged)
{
    run_month(&(struct traffic){.seed = 4, .size = 10 * (int64_t)KB, .full_percent = 50});
}

Test(table_upkeep, files_are_merged_while_one_expires_every_minute)
{
    run_month(&(struct traffic){.seed = 5, .size = 10 * (int64_t)KB, .full_days = 1, .retention_days = 1});
}

Test(table_upkeep, times_that_a_wrong_clock_has_written_are_taken_back)
{
    enum { PAST_MS = 500, NOW_MS = 1000, AHEAD_MS = 1000000 };
    struct table_state_snapshot snapshots[] = {
        {.time_ms = PAST_MS}, {.time_ms = AHEAD_MS}, {.time_ms = AHEAD_MS + 1}};
    struct table_state_file files[] = {{.deleted_ms = PAST_MS}, {.deleted_ms = AHEAD_MS}};
    struct table_state next = {.time_ms = AHEAD_MS + 1, .snapshots = {snapshots, 3}, .files = {files, 2}};
    struct arena own = {0};

    upkeep_take_back_times(&next, &own, NOW_MS);
    cr_assert_eq(next.time_ms, NOW_MS - 1);
    cr_assert_eq(next.snapshots.items[0].time_ms, PAST_MS);
    cr_assert_lt(next.snapshots.items[1].time_ms, next.snapshots.items[2].time_ms);
    cr_assert(upkeep_has_only_expired_snapshots(&next, &(struct table_ages){.snapshots_before_ms = NOW_MS}));

    cr_assert_eq(next.files.items[0].deleted_ms, PAST_MS);
    cr_assert_eq(next.files.items[1].deleted_ms, NOW_MS - 1);
    cr_assert(snapshots[1].time_ms == AHEAD_MS && files[1].deleted_ms == AHEAD_MS,
              "the last commit is unchanged");
    arena_free(&own);
}
