/* commit.c - see commit.h. */
#include "broker/services/table/commit.h"

#include "common/bugs.h"
#include "common/marks.h"

static enum err put_and_clear(struct next_commit *commit, enum object_kind kind, int32_t number,
                              struct buf *bytes)
{
    enum err err =
        objects_put(commit->access,
                    (struct object_name){kind, commit->state.sequence, commit->state.nonce, number}, bytes);
    bytes->size = 0;
    return err;
}

/* ---- full manifests ---- */

/* It writes a manifest of the files of `listed`, all from earlier commits, and adds it to the state. */
static enum err add_full_manifest(struct next_commit *commit, const struct table_state *listed)
{
    const struct table_state list = {.sequence = commit->state.sequence,
                                     .nonce = commit->state.nonce,
                                     .location = commit->state.location,
                                     .schema_id = ++commit->manifest_count,
                                     .files = {listed->files.items, listed->files.count}};
    struct table_state_manifest manifest = state_describe_manifest(&list);
    struct buf bytes = {0};
    manifest.number = commit->manifest_count;

    manifest.size =
        iceberg_put_manifest(&list, commit->columns, CONTENT_DATA, &(struct removals){0}, &bytes).size;
    enum err err = put_and_clear(commit, OBJECT_MANIFEST, manifest.number, &bytes);

    state_encode(&list, &bytes);
    manifest.list_size = (int64_t)bytes.size;
    if (!err)
        err = put_and_clear(commit, OBJECT_FILE_LIST, manifest.number, &bytes);

    *state_add(&commit->arena, &commit->state.manifests) = manifest;
    buf_free(&bytes);
    return err;
}

/* Any file of an upsert table may get deletes, so all stay in the newest manifest. */
static enum err split_newest_manifest(struct next_commit *commit)
{
    if (state_has_upserts(&commit->state))
        return OK;

    const struct table_state moved = upkeep_split_files(&commit->state, &commit->arena, &commit->limits);
    mark_if(moved.files.count > 0, "tables", "files of a table move to a full manifest");
    return moved.files.count > 0 ? add_full_manifest(commit, &moved) : OK;
}

/* Takes a full manifest out of the state, and reads its files. */
static enum err take_full_manifest(struct next_commit *commit, int32_t index, struct table_state **listed)
{
    struct table_state *state = &commit->state;
    const struct table_state_manifest old = state->manifests.items[index];
    struct object_name name = object_of_manifest(&old, OBJECT_FILE_LIST);

    enum err err = objects_get_state(commit->access, name, (struct object_range){0, old.list_size},
                                     &commit->arena, listed);
    if (err || (*listed)->schema_id != old.number)
        return err ? err : objects_report_damage(commit->access, name);

    state->manifests.items =
        state_grow(&commit->arena, state->manifests.items, state->manifests.count, sizeof old);
    vec_remove(&state->manifests, index);
    return OK;
}

static enum err drop_from_full_manifest(struct next_commit *commit, int32_t index)
{
    struct table_state *listed = NULL;
    enum err err = take_full_manifest(commit, index, &listed);
    if (err)
        return err;

    mark_reached("tables", "files of a full manifest expire");
    upkeep_drop_files(listed, &commit->arena, &commit->ages, &commit->removals);
    return listed->files.count > 0 ? add_full_manifest(commit, listed) : OK;
}

/* ---- the end of each commit ---- */

static enum err add_snapshot(struct next_commit *commit, enum table_operation operation)
{
    struct manifest_summary newest[MANIFEST_CONTENTS];
    struct buf bytes = {0};
    enum err err = OK;
    upkeep_add_snapshot(&commit->state, &commit->arena, operation, &commit->removals);

    for (int content = 0; content < MANIFEST_CONTENTS; content++) {
        newest[content] = iceberg_put_manifest(&commit->state, commit->columns,
                                               (enum manifest_content)content, &commit->removals, &bytes);
        if (!err && !manifest_is_empty(&newest[content]))
            err = put_and_clear(commit, OBJECT_MANIFEST, content, &bytes);
        bytes.size = 0;
    }

    iceberg_put_manifest_list(&commit->state, newest, &bytes);
    if (!err)
        err = put_and_clear(commit, OBJECT_MANIFEST_LIST, 0, &bytes);
    buf_free(&bytes);
    return err;
}

static enum err put_state(struct next_commit *commit)
{
    struct object_name name = {OBJECT_STATE, commit->state.sequence, commit->state.nonce, 0};
    struct buf bytes = {0};
    upkeep_expire_snapshots(&commit->state, &commit->ages);
    columns_write(commit->columns, &commit->arena, &commit->state);

    bool is_typed = state_is_converting(&commit->state) || columns_have_integer_decimals(commit->columns);
    if (is_typed && commit->state.mode == TABLE_APPENDS)
        commit->state.mode = TABLE_APPENDS_TYPED;
    state_encode(&commit->state, &bytes);

    /* A state that could not be read back is never committed. */
    commit->written = bytes.size <= STATE_SIZE_MAX ? loaded_state_take(&bytes, name) : NULL;
    buf_free(&bytes);
    if (!commit->written) {
        buf_printf(&commit->access->why,
                   "the table's state exceeds its limits; drop the table to begin a new one");
        return ERR_LIMIT;
    }

    if (has_bug(BUG_TABLE_PUBLISHED_EARLY) &&
        objects_publish(commit->access, &commit->state, commit->columns))
        return ERR_IO;
    return objects_put(commit->access, name, &commit->written->bytes);
}

/* ---- converting ---- */

static void begin_converting(struct next_commit *commit, const struct columns *next)
{
    struct table_state *state = &commit->state;
    struct buf json = {0};
    columns_put_json(commit->columns, &json);

    mark_reached("tables,table-schemas", "the files of a table are converted");
    state->converts_since = state->sequence;
    state->former_schema_id = commit->columns->schema_id;
    state->former_schema = arena_str(&commit->arena, buf_text(&json));
    commit->columns = next;
    buf_free(&json);
}

static int32_t first_unconverted_file(const struct table_state *state)
{
    for (int32_t i = 0; i < state->files.count; i++)
        if (state->files.items[i].schema_id <= state->former_schema_id)
            return i;
    return -1;
}

static int32_t first_unconverted_manifest(const struct table_state *state)
{
    for (int32_t i = 0; i < state->manifests.count; i++)
        if (state->manifests.items[i].sequence <= state->converts_since)
            return i;
    return -1;
}

/* The converted files make room for those of the next full manifest. */
static enum err open_full_manifest(struct next_commit *commit, int32_t index)
{
    struct table_state *state = &commit->state, *listed = NULL;
    enum err err = split_newest_manifest(commit);
    if (!err)
        err = take_full_manifest(commit, index, &listed);
    if (err)
        return err;

    size_t own = (size_t)state->files.count, added = (size_t)listed->files.count;
    struct table_state_file *files = arena_alloc(&commit->arena, (own + added) * sizeof *files);
    for (size_t i = 0; i < own + added; i++)
        files[i] = i < added ? listed->files.items[i] : state->files.items[i - added];

    state->files.items = files;
    state->files.count += listed->files.count;
    return OK;
}

static enum err convert_some(struct next_commit *commit)
{
    struct table_state *state = &commit->state;
    int32_t manifest = first_unconverted_manifest(state), index;
    enum err err =
        first_unconverted_file(state) < 0 && manifest >= 0 ? open_full_manifest(commit, manifest) : OK;

    int64_t size = 0;
    for (int count = 0; !err && (index = first_unconverted_file(state)) >= 0; count++) {
        if (size >= commit->limits.merged_size || count >= commit->limits.merged_files)
            return OK;
        size += state->files.items[index].size;
        err = rewrite_files(commit, &(struct merge_plan){{index}, 1});
    }
    if (err || first_unconverted_manifest(state) >= 0)
        return err;

    state->converts_since = state->former_schema_id = 0;
    state->former_schema = STR("");
    commit->removals.files.count = commit->removals.deletes.count = 0;

    err = add_snapshot(commit, TABLE_OVERWRITE);
    vec_last(&state->snapshots).parent_id = 0;
    return err;
}

/* ---- the kinds of commits ---- */

/* The last commit was published. If it no longer is, the next run finds out what else is missing. */
static enum err check_last_commit(struct table_access *access)
{
    bool is_published = false;
    enum err err = objects_examine(access, &is_published);
    if (err || is_published || access->record.commit.sequence == 0)
        return err;

    buf_printf(&access->why, "the metadata.json of the table's last commit has disappeared from %s",
               access->store->url);
    return ERR_MISSING;
}

enum err commit_append(struct next_commit *commit, struct table_copy *copy, bool is_complete)
{
    bool has_deleted = false;
    copy_end_file(copy);
    commit->columns = copy->decoding.columns;

    enum err err = check_last_commit(commit->access);
    if (!err)
        err = split_newest_manifest(commit);

    for (size_t i = 0; !err && i < copy->files.count; i++) {
        struct data_file *file = &copy->files.items[i];
        err = objects_put(commit->access, object_of_file(&file->entry), &file->bytes);
        *state_add(&commit->arena, &commit->state.files) = file->entry;
        buf_free(&file->bytes);
    }

    if (!err && copy->changes.count > 0)
        err = upsert_commit(commit, &copy->changes, is_complete, &has_deleted);

    enum table_operation with_deletes = copy->files.count > 0 ? TABLE_OVERWRITE : TABLE_DELETE;
    if (!err)
        err = add_snapshot(commit, has_deleted ? with_deletes : TABLE_APPEND);
    if (!err && copy->decoding.next_columns)
        begin_converting(commit, copy->decoding.next_columns);
    return err ? err : put_state(commit);
}

/*
 * A file may expire before every run, so a drop has to give way to a merge. It does so only for a small part
 * of the retention, because the merge may fail every time.
 */
static bool can_drop_later(const struct table_state *state, const struct table_limits *limits,
                           const struct table_ages *ages)
{
    struct table_ages overdue = *ages;
    overdue.files_before_ms -= ages->retention_ms / limits->merged_files;
    return !upkeep_has_expired_files(state, &overdue);
}

enum upkeep_kind commit_choose_upkeep(const struct table_state *state, const struct table_limits *limits,
                                      const struct table_ages *ages)
{
    if (state_is_converting(state))
        return UPKEEP_CONVERT;
    if (state_has_upserts(state) && upkeep_plan_rewrite(state, limits, ages).count > 0)
        return UPKEEP_REWRITE;

    bool can_merge = !state_has_upserts(state) && upkeep_plan_merge(state, limits, ages).count > 0;
    if (upkeep_has_expired_files(state, ages))
        return can_merge && can_drop_later(state, limits, ages) ? UPKEEP_MERGE : UPKEEP_DROP_FILES;
    if (can_merge)
        return UPKEEP_MERGE;
    return upkeep_has_only_expired_snapshots(state, ages) ? UPKEEP_EXPIRE_SNAPSHOTS : UPKEEP_NONE;
}

enum err commit_upkeep(struct next_commit *commit, enum upkeep_kind kind)
{
    bool is_published = false;
    enum err err = objects_examine(commit->access, &is_published);
    if (err)
        return err;

    if (kind == UPKEEP_MERGE) {
        struct merge_plan plan = upkeep_plan_merge(&commit->state, &commit->limits, &commit->ages);
        err = merge_files(commit, &plan);
    } else if (kind == UPKEEP_REWRITE) {
        struct merge_plan plan = upkeep_plan_rewrite(&commit->state, &commit->limits, &commit->ages);
        err = rewrite_files(commit, &plan);
    } else if (kind == UPKEEP_CONVERT) {
        err = convert_some(commit);
    } else if (kind == UPKEEP_DROP_FILES) {
        int32_t index = upkeep_expired_manifest(&commit->state, &commit->ages);
        upkeep_drop_files(&commit->state, &commit->arena, &commit->ages, &commit->removals);
        err = index >= 0 ? drop_from_full_manifest(commit, index) : OK;
    }

    if (!err && kind != UPKEEP_EXPIRE_SNAPSHOTS && kind != UPKEEP_CONVERT)
        err = add_snapshot(commit, kind == UPKEEP_DROP_FILES ? TABLE_DELETE : TABLE_REPLACE);
    return err ? err : put_state(commit);
}

void commit_free(struct next_commit *commit)
{
    loaded_state_unref(commit->written);
    vec_free(&commit->removals.files);
    vec_free(&commit->removals.deletes);
    vec_free(&commit->key_parts);
    arena_free(&commit->arena);
    *commit = (struct next_commit){0};
}
