/* table_world.c - see table_world.h. */
#include "tests/unit/table/table_world.h"

#include "common/sort.h"
#include "tests/unit/table/file_reader.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

struct table_world table_world;

static struct table_world *const world = &table_world;
static VEC(struct schema_source) sources;

static struct str text_of(const struct buf *buf)
{
    return (struct str){buf->size ? (const char *)buf->data : "", (int32_t)buf->size};
}

/* ---- the store ---- */

static void free_object(struct buf *object)
{
    if (object)
        buf_free(object);
    mem_free(object);
}

static enum err put(struct store *store, const char *key, const struct store_body *body, struct buf *why)
{
    struct buf *object = mem_zalloc(sizeof *object);
    (void)store;
    (void)why;

    world->moved_bytes += body->size;
    buf_put(object, body->data, (size_t)body->size);
    free_object(map_put_str(&world->objects, str_of(key), object));
    return OK;
}

static enum err get(struct store *store, const char *key, int64_t pos, const struct iovec *parts, int count,
                    struct buf *why)
{
    const struct buf *object = map_get_str(&world->objects, str_of(key));
    (void)store;
    (void)why;
    if (!object)
        return ERR_MISSING;

    for (int i = 0; i < count; pos += (int64_t)parts[i++].iov_len) {
        if ((size_t)pos + parts[i].iov_len > object->size)
            return ERR_RANGE;
        memcpy(parts[i].iov_base, object->data + pos, parts[i].iov_len);
        world->moved_bytes += (int64_t)parts[i].iov_len;
    }
    return OK;
}

static int by_key(const void *a, const void *b)
{
    return strcmp(((const struct store_object *)a)->key, ((const struct store_object *)b)->key);
}

static enum err list(struct store *store, const char *prefix, const char *after,
                     bool (*each)(void *context, const struct store_object *object), void *context,
                     struct buf *why)
{
    VEC(struct store_object) found = {0};
    struct arena arena = {0};
    const struct buf *object;
    struct str key;
    (void)store;
    (void)why;

    for (size_t at = 0; map_next_key(&world->objects, &at, &key, (void *)&object);) {
        const char *text = arena_str(&arena, key).data;
        if (strncmp(text, prefix, strlen(prefix)) == 0 && strcmp(text, after) > 0)
            vec_push(&found, ((struct store_object){text, (int64_t)object->size}));
    }

    sort_array(&found, by_key);
    for (size_t i = 0; i < found.count; i++)
        if (!each(context, &found.items[i]))
            break;

    vec_free(&found);
    arena_free(&arena);
    return OK;
}

static enum err remove_keys(struct store *store, const char *const *keys, size_t count, struct buf *why)
{
    (void)store;
    (void)why;
    for (size_t i = 0; i < count; i++)
        free_object(map_remove_str(&world->objects, str_of(keys[i])));
    return OK;
}

struct buf *table_object(struct object_name name)
{
    struct buf key = {0};
    table_put_path(&world->access.record, &key);
    buf_printf(&key, "/%s", object_key_of(name).text);

    struct buf *object = map_get_str(&world->objects, text_of(&key));
    buf_free(&key);
    return object;
}

void table_world_begin(void)
{
    static const struct store_ops OPS = {.put = put, .get = get, .list = list, .remove = remove_keys};
    static struct store store = {&OPS, "memory://"};

    *world = (struct table_world){.limits = TABLE_LIMITS,
                                  .now_ms = 1800000000000,
                                  .retention_ms = -1,
                                  .snapshot_ms = 3600000,
                                  .access = {.store = &store, .record.first_name = "orders"}};
}

void table_world_end(void)
{
    struct buf *object;
    for (size_t at = 0; map_next(&world->objects, &at, (void *)&object);)
        free_object(object);
    map_free(&world->objects);

    loaded_state_unref(world->loaded);
    buf_free(&world->access.why);
    buf_free(&world->log);
    vec_free(&sources);
    avro_tools_free();
}

/* ---- the registry ---- */

/* As in the registry, a schema that is known keeps its id. */
int32_t table_register(enum schema_type type, const char *text)
{
    for (size_t i = 0; i < sources.count; i++)
        if (sources.items[i].type == type && str_eq(sources.items[i].text, avro_with_quotes(text)))
            return (int32_t)i + 1;

    vec_push(&sources, ((struct schema_source){.type = type, .text = avro_with_quotes(text)}));
    return (int32_t)sources.count;
}

int32_t table_register_fields(const char *fields)
{
    return table_register(SCHEMA_AVRO, avro_text("{'type':'record','name':'R','fields':[%s]}", fields));
}

static void serve_schema(struct schema_cache *cache)
{
    const char *path = avro_text("%.*s", STR_ARG(schema_cache_wanted(cache)));
    size_t index = strtoul(path + strlen("/schemas/ids/"), NULL, 10) - 1;
    if (strstr(path, "/subjects/"))
        index = (size_t)(strstr(path, "-key/") ? world->key_subject_id : world->value_subject_id) - 1;
    if (index >= sources.count) {
        schema_cache_put(cache, 404, STR("{\"message\":\"Schema not found.\"}"));
        return;
    }

    struct buf body = {0};
    buf_printf(&body, "{\"id\":%zu,\"schemaType\":\"%s\",\"schema\":", index + 1,
               schema_type_name(sources.items[index].type));
    buf_put_json(&body, sources.items[index].text);
    buf_put_u8(&body, '}');
    schema_cache_put(cache, 200, text_of(&body));
    buf_free(&body);
}

/* ---- the log ---- */

void table_produce(const struct record_data *record)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    meta.base_offset = world->end_offset++;

    batch_add(&writer, record);
    batch_finish(&writer, &meta, &world->log);
    buf_free(&writer.records);
}

void table_produce_value(struct str value)
{
    table_produce(&(struct record_data){
        .timestamp = world->now_ms, .key = {NULL, -1}, .value = {(const uint8_t *)value.data, value.size}});
}

void table_produce_keyed(const char *key, const char *value)
{
    struct str key_text = key ? avro_with_quotes(key) : STR_NULL,
               value_text = value ? avro_with_quotes(value) : STR_NULL;
    table_produce(&(struct record_data){.timestamp = world->now_ms,
                                        .key = {(const uint8_t *)key_text.data, key_text.size},
                                        .value = {(const uint8_t *)value_text.data, value_text.size}});
}

void table_produce_payload(int32_t schema_id, struct str payload)
{
    struct buf value = {0};
    buf_put_u8(&value, 0);
    buf_put_u32(&value, (uint32_t)schema_id);
    buf_put(&value, payload.data, (size_t)payload.size);

    table_produce_value(text_of(&value));
    buf_free(&value);
}

void table_produce_json(int32_t schema_id, const char *json)
{
    struct schema *schema = NULL;
    struct buf payload = {0}, why = {0};
    enum err err = schema_parse(&sources.items[schema_id - 1], SCHEMA_STORED, &schema, &why);
    if (!err)
        err = schema_encode(schema, &(struct schema_input){.json = avro_with_quotes(json)}, &payload, &why);
    cr_assert_eq(err, OK, "%s", avro_text_take(&why));

    table_produce_payload(schema_id, text_of(&payload));
    schema_free(schema);
    buf_free(&payload);
}

/* ---- commits ---- */

static void begin_commit(struct next_commit *commit)
{
    *commit =
        (struct next_commit){.access = &world->access,
                             .limits = world->limits,
                             .ages = {world->retention_ms, world->now_ms - world->retention_ms,
                                      world->now_ms - world->snapshot_ms, world->erased_before_ms},
                             .state = {.location = STR("memory://orders"), .mode = (int8_t)world->mode}};
    if (world->loaded) {
        commit->state = *world->loaded->state;
        commit->columns = world->loaded->columns;
    }

    commit->state.sequence++;
    commit->state.nonce = commit->state.sequence * 1000003;
    commit->state.time_ms = world->now_ms;
}

static void accept_commit(const struct next_commit *commit)
{
    const struct table_state *state = commit->written->state;
    loaded_state_unref(world->loaded);
    world->loaded = loaded_state_ref(commit->written);

    world->access.record.commit = (struct table_commit){.sequence = state->sequence, .nonce = state->nonce};
    cr_assert_eq(objects_publish(&world->access, state, world->loaded->columns), OK);

    for (int32_t i = 0; i < state->files.count; i++)
        if (state->files.items[i].sequence == state->sequence)
            file_reader_check(&state->files.items[i], table_object(object_of_file(&state->files.items[i])));
}

static enum copy_result append_some(const struct fetch_response_partition *fetched)
{
    struct next_commit commit;
    begin_commit(&commit);
    wire_array(&commit.arena, &commit.state.positions, table_state_position, 1);
    commit.state.positions.items[0].offset =
        world->loaded ? world->loaded->state->positions.items[0].offset : 0;

    struct table_copy copy = {
        .state = &commit.state,
        .arena = &commit.arena,
        .decoding = {.columns = world->loaded ? columns_clone(world->loaded->columns) : columns_new(),
                     .topic = STR("orders"),
                     .mode = world->mode,
                     .is_typed = world->is_typed},
        .limits = world->limits,
        .table_id = world->access.record.id};
    enum copy_result result;
    while ((result = copy_fetched(&copy, fetched)) == COPY_WANTS_SCHEMA)
        serve_schema(copy.decoding.wanting);

    cr_assert_neq(result, COPY_CORRUPT);
    cr_assert_eq(commit_append(&commit, &copy, result == COPY_DONE), OK, "%s",
                 avro_text_take(&world->access.why));
    accept_commit(&commit);

    table_copy_free(&copy);
    commit_free(&commit);
    return result;
}

bool table_append_some(void)
{
    const struct fetch_response_partition fetched = {
        .last_stable_offset = world->end_offset,
        .records = {.data = world->log.data, .size = (int32_t)world->log.size}};
    return append_some(&fetched) != COPY_FULL;
}

void table_append(void)
{
    while (!table_append_some())
        while (state_is_converting(world->loaded->state))
            table_upkeep(NULL);

    cr_assert_eq(world->loaded->state->positions.items[0].offset, world->end_offset);
    world->log.size = 0;
}

enum upkeep_kind table_upkeep(enum err *err)
{
    struct next_commit commit;
    begin_commit(&commit);
    world->access.why.size = 0;

    enum upkeep_kind kind = commit_choose_upkeep(&commit.state, &commit.limits, &commit.ages);
    enum err result = kind ? commit_upkeep(&commit, kind) : OK;
    if (err)
        *err = result;
    else
        cr_assert_eq(result, OK, "%s", avro_text_take(&world->access.why));
    if (kind && !result)
        accept_commit(&commit);
    commit_free(&commit);

    cr_assert_eq(objects_sweep(&world->access, &world->loaded->state->snapshots.items[0]), OK);
    return kind;
}

/* ---- reading ---- */

const char *table_columns(void)
{
    struct buf out = {0};
    const struct column *column = world->loaded->columns->of_record[RECORD_COLUMNS - 1]->next;

    for (; column; column = column->next) {
        buf_printf(&out, "%s%.*s: ", out.size ? ", " : "", STR_ARG(column->name));
        column_put_type(column, &out);
    }
    return avro_text_take(&out);
}

const struct column *table_column(const char *path)
{
    const struct column *column = world->loaded->columns->root;
    for (const char *rest = path; *rest; rest += *rest == '.') {
        struct str name = {rest, (int32_t)strcspn(rest, ".")};
        for (column = column->first_child; column && !str_eq(column->name, name);)
            column = column->next;

        cr_assert_not_null(column, "there is no %s in %s", path, table_columns());
        rest += name.size;
    }
    return column;
}

static void print_files(const struct table_state *state, int32_t id, struct buf *out)
{
    for (int32_t i = 0; i < state->files.count; i++) {
        const struct buf *bytes = table_object(object_of_file(&state->files.items[i]));
        cr_assert_not_null(bytes);

        buf_put(out, " ", out->size > 0);
        file_reader_print(&state->files.items[i], bytes, id, out);
    }
}

const char *table_values(const char *path)
{
    const struct table_state *state = world->loaded->state;
    int32_t id = table_column(path)->id;
    struct arena arena = {0};
    struct buf out = {0};

    for (int32_t i = 0; i < state->manifests.count; i++) {
        const struct table_state_manifest *manifest = &state->manifests.items[i];
        struct table_state *listed = NULL;
        cr_assert_not_null(table_object(object_of_manifest(manifest, OBJECT_MANIFEST)));
        cr_assert_eq(objects_get_state(&world->access, object_of_manifest(manifest, OBJECT_FILE_LIST),
                                       (struct object_range){0, manifest->list_size}, &arena, &listed),
                     OK);
        print_files(listed, id, &out);
    }

    print_files(state, id, &out);
    arena_free(&arena);
    return avro_text_take(&out);
}

static void print_live_rows(const struct table_state_file *file, int32_t id, struct buf *out)
{
    struct next_commit commit = {.access = &world->access};
    struct buf all = {0};
    row_list rows = {0};
    for (int32_t i = 0; i < file->deletes.count; i++)
        cr_assert_eq(upsert_read_deletes(&commit, file, i, &rows), OK);

    bool *is_deleted = mem_zalloc((size_t)file->rows);
    for (size_t i = 0; i < rows.count; i++) {
        cr_assert_not(is_deleted[rows.items[i]], "a row is deleted twice");
        is_deleted[rows.items[i]] = true;
    }

    file_reader_print(file, table_object(object_of_file(file)), id, &all);
    const char *rest = avro_text_take(&all);
    for (int64_t row = 0; row < file->rows; row++) {
        int size = (int)strcspn(rest, " ");
        if (!is_deleted[row])
            buf_printf(out, "%s%.*s", out->size ? " " : "", size, rest);
        rest += size + (rest[size] == ' ');
    }

    mem_free(is_deleted);
    vec_free(&rows);
}

const char *table_live_values(const char *path)
{
    struct buf out = {0};
    for (int32_t i = 0; i < world->loaded->state->files.count; i++)
        print_live_rows(&world->loaded->state->files.items[i], table_column(path)->id, &out);
    return avro_text_take(&out);
}

const char *table_notes(void)
{
    struct buf notes = {0}, out = {0};
    columns_put_notes(world->loaded->columns, &notes);

    for (size_t at = 0; at < notes.size; at += strlen((const char *)notes.data + at) + 1) {
        const char *note = (const char *)notes.data + at, *first = note + strlen("The column ");
        const char *last = strrchr(note, ' ') + 1;
        buf_printf(&out, "%s%.*s lacks %.*s", at ? "; " : "", (int)strcspn(first, " "), first,
                   (int)strlen(last) - 1, last);
    }

    buf_free(&notes);
    return avro_text_take(&out);
}
