/* upkeep.c - see upkeep.h. */
#include "broker/services/table/format/upkeep.h"

#include "broker/services/table/format/bounds.h"
#include "common/bugs.h"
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
        if (!is_source || (next == 0 && merged))
            files[count++] = is_source ? *merged : state->files.items[i];
        next += is_source;
    }

    state->files.items = files;
    state->files.count = count;
}

/* ---- rewriting ---- */

struct rewriting {
    struct merge_plan plan;
    int64_t rows, size; /* Of the result. */
};

/* The first file is always taken. Returns false if there is no room for this one. */
static bool take_for_rewrite(struct rewriting *self, const struct table_state *state, int32_t index,
                             const struct table_limits *limits)
{
    const struct table_state_file *file = &state->files.items[index];
    int64_t rows = file->rows - file_deleted_rows(file), size = rows > 0 ? file->size / file->rows * rows : 0;
    bool has_room = self->plan.count < MERGED_FILES_MAX && self->rows + rows <= limits->file_rows &&
                    self->size + size <= limits->file_size;
    if (self->plan.count > 0 && !has_room)
        return false;

    self->plan.indexes[self->plan.count++] = index;
    self->rows += rows;
    self->size += size;
    return true;
}

static bool needs_rewrite(const struct table_state_file *file, const struct table_ages *ages)
{
    int64_t deleted = file_deleted_rows(file);
    bool is_overdue = file->deleted_ms < ages->erased_before_ms && !has_bug(BUG_UPSERT_NEVER_ERASES);
    return deleted > 0 && (2 * deleted >= file->rows || is_overdue);
}

/* A file's level is that of its rows here, as deletes make files shrink. Returns -1 for a large one. */
static int32_t small_level_of(const struct table_state_file *file, const struct table_limits *limits)
{
    int64_t rows = file->rows - file_deleted_rows(file);
    int32_t level = 0;
    if (file->size > limits->file_size / REWRITTEN_FILES || rows > limits->file_rows / REWRITTEN_FILES)
        return -1;

    for (; rows >= REWRITTEN_FILES; rows /= REWRITTEN_FILES)
        level++;
    return level;
}

struct merge_plan upkeep_plan_rewrite(const struct table_state *state, const struct table_limits *limits,
                                      const struct table_ages *ages)
{
    enum { LEVELS = 8 };
    struct rewriting needed = {0}, small[LEVELS] = {0};

    for (int32_t i = 0; i < state->files.count; i++) {
        int32_t level = small_level_of(&state->files.items[i], limits);
        if (needs_rewrite(&state->files.items[i], ages))
            take_for_rewrite(&needed, state, i, limits);
        else if (level >= 0 && level < LEVELS)
            take_for_rewrite(&small[level], state, i, limits);
    }

    for (int level = 0; level < LEVELS && !needed.plan.count; level++)
        if (small[level].plan.count >= min_of(REWRITTEN_FILES, limits->merged_files))
            return small[level].plan;
    return needed.plan;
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

void upkeep_drop_files(struct table_state *state, struct arena *arena, const struct table_ages *ages,
                       struct removals *removals)
{
    struct table_state_file *files = arena_alloc(arena, ((size_t)state->files.count + 1) * sizeof *files);
    int32_t count = 0;

    for (int32_t i = 0; i < state->files.count; i++)
        if (has_expired(state->files.items[i].newest_ms, ages))
            removals_add_file(removals, &state->files.items[i]);
        else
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

    for (int32_t i = 2; i < state->snapshots.count - SNAPSHOTS_LISTED_MAX; i++)
        if (all[i + 1].time_ms - all[i - 1].time_ms < all[least + 1].time_ms - all[least - 1].time_ms)
            least = i;

    state->snapshots.count--;
    memmove(&all[least], &all[least + 1], (size_t)(state->snapshots.count - least) * sizeof *all);
}

void upkeep_add_snapshot(struct table_state *state, struct arena *arena, enum table_operation operation,
                         const struct removals *removals)
{
    struct table_totals totals = state_totals(state);
    int32_t count = state->snapshots.count;
    struct table_state_snapshot snapshot = {.sequence = state->sequence,
                                            .id = state->nonce,
                                            .parent_id = count ? state->snapshots.items[count - 1].id : 0,
                                            .time_ms = state->time_ms,
                                            .operation = (int8_t)operation,
                                            .rows = totals.rows,
                                            .files = totals.files,
                                            .bytes = totals.bytes,
                                            .delete_files = totals.delete_files,
                                            .deleted_rows = totals.deleted_rows,
                                            .removed_files = (int64_t)removals->files.count};

    for (size_t i = 0; i < removals->files.count; i++)
        snapshot.removed_rows += removals->files.items[i].rows;
    for (int32_t i = 0; i < state->files.count; i++) {
        bool is_added = state->files.items[i].sequence == state->sequence;
        snapshot.added_files += is_added;
        snapshot.added_rows += is_added ? state->files.items[i].rows : 0;
    }

    *state_add(arena, &state->snapshots) = snapshot;
    if (state->snapshots.count > SNAPSHOTS_MAX)
        thin_snapshots(state);
}

void upkeep_take_back_times(struct table_state *state, struct arena *arena, int64_t now_ms)
{
    int32_t count = state->snapshots.count;
    state->time_ms = min_of(state->time_ms, now_ms - 1);

    state->snapshots.items = state_grow(arena, state->snapshots.items, count, sizeof *state->snapshots.items);
    for (int32_t i = 0; i < count; i++)
        state->snapshots.items[i].time_ms = min_of(state->snapshots.items[i].time_ms, now_ms - (count - i));

    state->files.items =
        state_grow(arena, state->files.items, state->files.count, sizeof *state->files.items);
    for (int32_t i = 0; i < state->files.count; i++)
        state->files.items[i].deleted_ms = min_of(state->files.items[i].deleted_ms, state->time_ms);
}

int32_t upkeep_first_listed_snapshot(const struct table_state *state)
{
    const struct table_state_snapshot *all = state->snapshots.items;
    int32_t first = max_of(state->snapshots.count - 1, 0);
    while (first > 0 && state->snapshots.count - first < SNAPSHOTS_LISTED_MAX &&
           all[first].parent_id == all[first - 1].id)
        first--;
    return first;
}
