/* objects.c - see objects.h. */
#include "broker/services/table/objects.h"

#include "common/crc32c.h"
#include "common/marks.h"
#include "common/minmax.h"

#include <stdio.h>

enum { SWEPT_MAX = 100 * STORE_REMOVE_MAX }; /* Objects that one listing selects. */

struct full_key {
    char text[STORE_KEY_MAX];
    size_t prefix_size; /* Of the table's path and a slash. */
};

void table_put_path(const struct table_record *record, struct buf *out)
{
    char id[UUID_TEXT];
    buf_printf(out, "%s/%s", record->first_name, uuid_print(record->id, id));
}

static struct full_key key_of(const struct table_access *access, const char *rest)
{
    struct full_key key;
    struct buf path = {0};
    table_put_path(&access->record, &path);
    buf_put_u8(&path, '/');

    key.prefix_size = path.size;
    text_join(key.text, sizeof key.text, (struct str){(const char *)path.data, (int32_t)path.size}, rest);
    buf_free(&path);
    return key;
}

static struct object_name name_of_commit(const struct table_access *access, enum object_kind kind)
{
    return (struct object_name){kind, access->record.commit.sequence, access->record.commit.nonce, 0};
}

/* ---- states ---- */

struct loaded_state *loaded_state_take(struct buf *bytes, struct object_name name)
{
    struct loaded_state *loaded = mem_alloc(sizeof *loaded);
    *loaded = (struct loaded_state){.refs = 1, .bytes = *bytes};
    *bytes = (struct buf){0};

    loaded->state =
        state_decode((struct bytes){loaded->bytes.data, (int32_t)loaded->bytes.size}, name, &loaded->arena);
    loaded->columns = loaded->state ? columns_read(loaded->state) : NULL;
    if (loaded->columns)
        return loaded;

    loaded_state_unref(loaded);
    return NULL;
}

struct loaded_state *loaded_state_ref(struct loaded_state *loaded)
{
    loaded->refs++;
    return loaded;
}

void loaded_state_unref(struct loaded_state *loaded)
{
    if (!loaded || --loaded->refs > 0)
        return;

    columns_free(loaded->columns);
    arena_free(&loaded->arena);
    buf_free(&loaded->bytes);
    mem_free(loaded);
}

/* ---- single objects ---- */

enum err objects_put(struct table_access *access, struct object_name name, const struct buf *bytes)
{
    const struct store_body body = {
        .data = bytes->data, .size = (int64_t)bytes->size, .crc = crc32c(0, bytes->data, bytes->size)};
    return access->store->ops->put(access->store, key_of(access, object_key_of(name).text).text, &body,
                                   &access->why);
}

enum err objects_get(struct table_access *access, struct object_name name, int64_t pos,
                     const struct iovec *parts, int count)
{
    struct full_key key = key_of(access, object_key_of(name).text);
    enum err err = access->store->ops->get(access->store, key.text, pos, parts, count, &access->why);
    if (err != ERR_MISSING)
        return err;

    access->why.size = 0;
    buf_printf(
        &access->why,
        "%s lacks the object %s. All brokers need the same iceberg.url, and a directory has to be shared "
        "between them. If the object was deleted, put it back, or drop the table to begin a new one",
        access->store->url, key.text);
    return err;
}

enum err objects_report_damage(struct table_access *access, struct object_name name)
{
    buf_printf(
        &access->why,
        "the object %s in %s is damaged. Put an intact copy back, or drop the table to begin a new one",
        key_of(access, object_key_of(name).text).text, access->store->url);
    return ERR_CORRUPT;
}

enum err objects_get_state(struct table_access *access, struct object_name name, struct object_range range,
                           struct arena *arena, struct table_state **state)
{
    if (range.size <= 0 || range.size > STATE_SIZE_MAX)
        return objects_report_damage(access, name);

    struct iovec part = {arena_alloc(arena, (size_t)range.size), (size_t)range.size};
    enum err err = objects_get(access, name, range.pos, &part, 1);
    if (err)
        return err;

    *state = state_decode((struct bytes){part.iov_base, (int32_t)range.size}, name, arena);
    return *state ? OK : objects_report_damage(access, name);
}

enum err objects_load(struct table_access *access, struct loaded_state **loaded)
{
    struct object_name name = name_of_commit(access, OBJECT_STATE);
    int64_t size = access->record.commit.state_size;
    if (size <= 0 || size > STATE_SIZE_MAX)
        return objects_report_damage(access, name);

    struct buf bytes = {mem_alloc((size_t)size), (size_t)size, (size_t)size};
    enum err err = objects_get(access, name, 0, &(struct iovec){bytes.data, bytes.size}, 1);
    *loaded = err ? NULL : loaded_state_take(&bytes, name);

    buf_free(&bytes);
    return err || *loaded ? err : objects_report_damage(access, name);
}

enum err objects_publish(struct table_access *access, const struct table_state *state,
                         const struct columns *columns)
{
    struct buf json = {0};
    iceberg_put_metadata(state, columns, access->record.id, &json);

    enum err err =
        objects_put(access, (struct object_name){OBJECT_METADATA, state->sequence, state->nonce, 0}, &json);
    buf_free(&json);
    return err;
}

/* ---- what is published ---- */

struct examining {
    const struct table_commit *commit;
    size_t prefix_size;
    bool is_published, has_foreign;
};

static bool examine_object(void *context, const struct store_object *object)
{
    struct examining *self = context;
    struct object_name name;
    if (!object_name_parse(object->key + self->prefix_size, &name) || name.sequence < self->commit->sequence)
        return true;

    bool is_own = name.sequence == self->commit->sequence && name.nonce == self->commit->nonce;
    self->is_published |= is_own;
    self->has_foreign |= !is_own;
    return is_own;
}

enum err objects_examine(struct table_access *access, bool *is_published)
{
    struct store *store = access->store;
    struct object_key first = object_key_of(name_of_commit(access, OBJECT_METADATA));
    struct full_key folder = key_of(access, "metadata/");
    struct examining examining = {&access->record.commit, folder.prefix_size, false, false};

    *strchr(first.text, '-') = '\0';
    enum err err = store->ops->list(store, folder.text, key_of(access, first.text).text, examine_object,
                                    &examining, &access->why);

    *is_published = examining.is_published;
    if (err || !examining.has_foreign)
        return err;

    char id[UUID_TEXT];
    buf_printf(
        &access->why,
        "the store has a commit of this table that the cluster does not know. Another copy of the cluster "
        "writes it, or this one was started from old disks. To begin a new table and leave those files "
        "alone, set " TABLE_ENABLE
        "=false, run `cairn table drop %s --id %s --keep-files`, and set it to true again",
        access->record.first_name, uuid_print(access->record.id, id));
    return ERR_EXISTS;
}

/* ---- deleting ---- */

struct sweeping {
    struct table_access *access;
    struct arena arena;
    size_t prefix_size;
    struct object_name floor; /* Of its state. */
    int64_t floor_size;
    struct map needed; /* Keys below the table's location. */
    VEC(const char *) garbage;
};

static void need(struct sweeping *self, struct object_name name)
{
    map_put_str(&self->needed, str_of(object_key_of(name).text), self);
}

static void need_files(struct sweeping *self, const struct table_state *state)
{
    for (int32_t i = 0; i < state->files.count; i++) {
        const struct table_state_file *file = &state->files.items[i];
        need(self, object_of_file(file));
        for (int32_t d = 0; d < file->deletes.count; d++)
            need(self, object_of_deletes(&file->deletes.items[d]));
    }

    for (int32_t i = 0; i < state->key_parts.count; i++)
        need(self, object_of_keys(&state->key_parts.items[i]));
}

static enum err need_manifest(struct sweeping *self, const struct table_state_manifest *manifest)
{
    struct object_name list = object_of_manifest(manifest, OBJECT_FILE_LIST);
    struct table_state *listed = NULL;
    struct arena arena = {0};
    need(self, list);
    need(self, object_of_manifest(manifest, OBJECT_MANIFEST));

    enum err err =
        objects_get_state(self->access, list, (struct object_range){0, manifest->list_size}, &arena, &listed);
    if (!err && listed->schema_id != manifest->number)
        err = objects_report_damage(self->access, list);
    if (!err)
        need_files(self, listed);
    arena_free(&arena);
    return err;
}

static bool take_floor_size(void *context, const struct store_object *object)
{
    struct sweeping *self = context;
    self->floor_size = object->size;
    return false;
}

static enum err find_needed(struct sweeping *self, struct object_name name)
{
    struct table_access *access = self->access;
    struct full_key key = key_of(access, object_key_of(name).text);
    struct table_state *state = NULL;
    self->floor_size = 0;
    need(self, name);

    enum err err = access->store->ops->list(access->store, key.text, "", take_floor_size, self, &access->why);
    if (!err)
        err =
            objects_get_state(access, name, (struct object_range){0, self->floor_size}, &self->arena, &state);
    if (err)
        return err;

    /* The current snapshot of a held commit may be of an earlier one, with other files if they were
     * converted. */
    if (state->snapshots.count > 0) {
        const struct table_state_snapshot *current = &state->snapshots.items[state->snapshots.count - 1];
        need(self, (struct object_name){OBJECT_MANIFEST_LIST, current->sequence, current->id, 0});
        for (int content = 0; content < MANIFEST_CONTENTS; content++)
            need(self, (struct object_name){OBJECT_MANIFEST, current->sequence, current->id, content});
        if (state_is_converting(state) && current->sequence < state->sequence)
            err = find_needed(self, (struct object_name){OBJECT_STATE, current->sequence, current->id, 0});
    }

    need_files(self, state);
    for (int32_t i = 0; !err && i < state->manifests.count; i++)
        err = need_manifest(self, &state->manifests.items[i]);
    return err;
}

static bool select_garbage(void *context, const struct store_object *object)
{
    struct sweeping *self = context;
    const char *key = object->key + self->prefix_size;
    struct object_name name;
    if (!object_name_parse(key, &name) || name.sequence > self->floor.sequence)
        return true;

    bool is_of_floor = name.sequence == self->floor.sequence && name.nonce == self->floor.nonce;
    if (!is_of_floor && !map_get_str(&self->needed, str_of(key)))
        vec_push(&self->garbage, arena_str(&self->arena, str_of(object->key)).data);
    return self->garbage.count < SWEPT_MAX;
}

static bool take_lost_claim(void *context, const struct store_object *object)
{
    struct table_access *access = context;
    struct table_claim found;
    if (!table_claim_parse_name(object->key + strlen(access->claims.folder), &found) || found.nonce != 0 ||
        found.generation != access->claims.claim.generation)
        return true;

    access->is_shared = true;
    buf_printf(&access->why,
               "another copy of the cluster has used this store, and may be the original. Once no other "
               "copy needs the tables, delete the object %s from %s",
               object->key, access->store->url);
    return false;
}

/* An inherited table is of another generation, and claim.h guards its drop. */
static enum err check_unshared(struct table_access *access)
{
    struct store *store = access->store;
    if (access->record.was_inherited || !access->claims.claim.number)
        return OK;

    enum err err = store->ops->list(store, access->claims.folder, "", take_lost_claim, access, &access->why);
    return access->is_shared ? ERR_EXISTS : err;
}

static enum err remove_garbage(struct sweeping *self)
{
    struct store *store = self->access->store;
    struct full_key folder = key_of(self->access, "");
    enum err err = OK;
    self->prefix_size = folder.prefix_size;

    do {
        self->garbage.count = 0;
        err = store->ops->list(store, folder.text, "", select_garbage, self, &self->access->why);
        if (!err && self->garbage.count > 0)
            err = check_unshared(self->access);

        for (size_t at = 0; !err && at < self->garbage.count; at += STORE_REMOVE_MAX) {
            size_t left = self->garbage.count - at;
            err = store->ops->remove(store, self->garbage.items + at, min_of(left, STORE_REMOVE_MAX),
                                     &self->access->why);
        }
    } while (!err && self->garbage.count >= SWEPT_MAX);
    return err;
}

static void sweeping_free(struct sweeping *self)
{
    map_free(&self->needed);
    mem_free((void *)self->garbage.items);
    arena_free(&self->arena);
}

enum err objects_sweep(struct table_access *access, const struct table_state_snapshot *floor)
{
    struct sweeping sweeping = {.access = access, .floor = {OBJECT_STATE, floor->sequence, floor->id, 0}};
    bool is_published = false;

    enum err err = objects_examine(access, &is_published);
    if (!err && is_published)
        err = find_needed(&sweeping, sweeping.floor);
    if (!err && is_published)
        err = remove_garbage(&sweeping);

    mark_if(!err && sweeping.garbage.count > 0, "tables", "a sweep deletes objects of a table");
    sweeping_free(&sweeping);
    return err;
}

enum err objects_delete_all(struct table_access *access)
{
    struct sweeping sweeping = {.access = access, .floor.sequence = INT64_MAX};
    enum err err = remove_garbage(&sweeping);

    sweeping_free(&sweeping);
    return err;
}
