/* upkeep.c - see upkeep.h. */
#include "broker/services/table/format/upkeep.h"

#include "broker/services/table/format/bounds.h"
#include "common/minmax.h"

/* A merged file spans at most this part of the retention, because it is dropped as a whole. */
enum { SPANS_IN_RETENTION = 4 };

/* At most this part of the newest manifest's files stays in it when it is split. */
enum { KEPT_PART = 5 };

/* ---- merging ---- */

/* An earlier schema gets no more files, so all of its levels are merged at once. */
static bool is_alike(const struct table_state *state, const struct table_state_file *first,
                     const struct table_state_file *other)
{
    return other->schema_id == first->schema_id && other->bounds.count == first->bounds.count &&
           (other->level == first->level || first->schema_id != state->schema_id);
}

static struct merge_plan plan_from(const struct table_state *state, int32_t start,
                                   const struct table_limits *limits, const struct table_ages *ages)
{
    const struct table_state_file *first = &state->files.items[start];
    int64_t size = 0, oldest_ms = first->oldest_ms, newest_ms = first->newest_ms;
    struct merge_plan plan = {0};
    bool is_complete = first->schema_id != state->schema_id;

    for (int32_t i = start; i < state->files.count && plan.count < limits->merged_files; i++) {
        const struct table_state_file *file = &state->files.items[i];
        if (file->size >= limits->file_size || !is_alike(state, first, file))
            continue;

        size += file->size;
        oldest_ms = min_of(file->oldest_ms, oldest_ms);
        newest_ms = max_of(file->newest_ms, newest_ms);
        bool is_too_wide =
            ages->retention_ms >= 0 && newest_ms - oldest_ms > ages->retention_ms / SPANS_IN_RETENTION;
        if (size > limits->merged_size || is_too_wide) {
            is_complete = true;
            break;
        }
        plan.indexes[plan.count++] = i;
    }

    if (plan.count < 2 || !(is_complete || plan.count == limits->merged_files))
        plan.count = 0;
    return plan;
}

struct merge_plan upkeep_plan_merge(const struct table_state *state, const struct table_limits *limits,
                                    const struct table_ages *ages)
{
    struct merge_plan plan = {0};
    verify(limits->merged_files <= MERGED_FILES_MAX);

    for (int32_t i = 0; i < state->files.count && !plan.count; i++)
        if (state->files.items[i].size < limits->file_size)
            plan = plan_from(state, i, limits, ages);
    return plan;
}

struct table_state_file upkeep_merged_file(const struct table_state *state, const struct merge_plan *plan,
                                           struct arena *arena)
{
    struct table_state_file merged = state->files.items[plan->indexes[0]];
    merged.bounds.items =
        state_grow(arena, merged.bounds.items, merged.bounds.count, sizeof *merged.bounds.items);

    for (int32_t i = 1; i < plan->count; i++) {
        const struct table_state_file *file = &state->files.items[plan->indexes[i]];
        merged.rows += file->rows;
        merged.level = max_of(file->level, merged.level);
        merged.oldest_ms = min_of(file->oldest_ms, merged.oldest_ms);
        merged.newest_ms = max_of(file->newest_ms, merged.newest_ms);
        for (int32_t b = 0; b < merged.bounds.count; b++)
            bound_add(&merged.bounds.items[b], &file->bounds.items[b]);
    }

    merged.level++;
    return merged;
}

void upkeep_replace(struct table_state *state, struct arena *arena, const struct merge_plan *plan,
                    const struct table_state_file *merged)
{
    struct table_state_file *files = arena_alloc(arena, (size_t)state->files.count * sizeof *files);
    int32_t count = 0;

    for (int32_t i = 0, next = 0; i < state->files.count; i++) {
        bool is_source = next < plan->count && plan->indexes[next] == i;
        if (!is_source || next == 0)
            files[count++] = is_source ? *merged : state->files.items[i];
        next += is_source;
    }

    state->files.items = files;
    state->files.count = count;
}

/* ---- full manifests ---- */

struct table_state upkeep_split_files(struct table_state *state, struct arena *arena,
                                      const struct table_limits *limits)
{
    const struct table_state all = *state;
    struct table_state moved = {0};
    if (all.files.count < limits->manifest_files)
        return moved;

    int32_t small_left = 0;
    for (int32_t i = 0; i < all.files.count; i++)
        small_left += all.files.items[i].size < limits->file_size;

    size_t size = (size_t)all.files.count * sizeof *all.files.items;
    moved.files.items = arena_alloc(arena, size);
    state->files.items = arena_alloc(arena, size);
    state->files.count = 0;

    for (int32_t i = 0; i < all.files.count; i++) {
        bool is_small = all.files.items[i].size < limits->file_size;
        struct table_state *target = is_small && small_left <= all.files.count / KEPT_PART ? state : &moved;
        target->files.items[target->files.count++] = all.files.items[i];
        small_left -= is_small;
    }
    return moved;
}

/* ---- retention ---- */

static bool has_expired(int64_t newest_ms, const struct table_ages *ages)
{
    return ages->retention_ms >= 0 && newest_ms < ages->files_before_ms;
}

int32_t upkeep_expired_manifest(const struct table_state *state, const struct table_ages *ages)
{
    for (int32_t i = 0; i < state->manifests.count; i++)
        if (has_expired(state->manifests.items[i].oldest_ms, ages))
            return i;
    return -1;
}

bool upkeep_has_expired_files(const struct table_state *state, const struct table_ages *ages)
{
    for (int32_t i = 0; i < state->files.count; i++)
        if (has_expired(state->files.items[i].newest_ms, ages))
            return true;
    return upkeep_expired_manifest(state, ages) >= 0;
}

void upkeep_drop_files(struct table_state *state, struct arena *arena, const struct table_ages *ages)
{
    struct table_state_file *files = arena_alloc(arena, ((size_t)state->files.count + 1) * sizeof *files);
    int32_t count = 0;

    for (int32_t i = 0; i < state->files.count; i++)
        if (!has_expired(state->files.items[i].newest_ms, ages))
            files[count++] = state->files.items[i];

    state->files.items = files;
    state->files.count = count;
}

/* ---- snapshots ---- */

bool upkeep_has_only_expired_snapshots(const struct table_state *state, const struct table_ages *ages)
{
    int32_t count = state->snapshots.count;
    return count > 1 && state->snapshots.items[count - 1].time_ms < ages->snapshots_before_ms;
}

void upkeep_expire_snapshots(struct table_state *state, const struct table_ages *ages)
{
    while (state->snapshots.count > 1 && state->snapshots.items[1].time_ms < ages->snapshots_before_ms) {
        state->snapshots.items++;
        state->snapshots.count--;
    }
}

/* The oldest one stays, and protects the files of all later ones. */
static void thin_snapshots(struct table_state *state)
{
    struct table_state_snapshot *all = state->snapshots.items;
    int32_t least = 1;

    for (int32_t i = 2; i < state->snapshots.count - 1; i++)
        if (all[i + 1].time_ms - all[i - 1].time_ms < all[least + 1].time_ms - all[least - 1].time_ms)
            least = i;

    state->snapshots.count--;
    memmove(&all[least], &all[least + 1], (size_t)(state->snapshots.count - least) * sizeof *all);
}

void upkeep_add_snapshot(struct table_state *state, struct arena *arena, enum table_operation operation)
{
    struct table_totals totals = state_totals(state);
    int32_t count = state->snapshots.count;
    const struct table_state_snapshot snapshot = {.sequence = state->sequence,
                                                  .id = state->nonce,
                                                  .parent_id =
                                                      count ? state->snapshots.items[count - 1].id : 0,
                                                  .time_ms = state->time_ms,
                                                  .operation = (int8_t)operation,
                                                  .rows = totals.rows,
                                                  .files = totals.files,
                                                  .bytes = totals.bytes};

    *state_add(arena, &state->snapshots) = snapshot;
    if (state->snapshots.count > SNAPSHOTS_MAX)
        thin_snapshots(state);
}
