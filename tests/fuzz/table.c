/* table.c - the states of Iceberg tables, and records on their way into rows; see fuzz.h. */
#include "broker/base/metadata/table_claim.h"
#include "broker/services/table/commit.h"
#include "common/crc32c.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/table/file_reader.h"

#include <stdlib.h>

enum { SCHEMAS_MAX = 4, RECORDS_MAX = 16 };

static struct str text_of(const struct buf *buf)
{
    return (struct str){(const char *)buf->data, (int32_t)buf->size};
}

/* ---- records ---- */

struct parts {
    struct str schemas[SCHEMAS_MAX];
    size_t schema_count;
    struct buf batch;
    int32_t record_count;
};

static void add_record(const struct parts *parts, struct str part, struct batch_writer *writer)
{
    struct buf value = {0};
    bool names_schema = part.size > 0 && part.data[0] >= '0' && part.data[0] < '0' + SCHEMAS_MAX;
    if (names_schema) {
        buf_put_u8(&value, 0);
        buf_put_u32(&value, (uint32_t)(part.data[0] - '0' + 1));
    }
    buf_put(&value, part.data + names_schema, (size_t)(part.size - names_schema));

    const struct record_header header = {part, {NULL, -1}};
    batch_add(writer, &(struct record_data){.timestamp = (int64_t)parts->schema_count,
                                            .key = {value.data, (int32_t)value.size},
                                            .value = {value.data, (int32_t)value.size},
                                            .headers = &header,
                                            .header_count = !names_schema});
    buf_free(&value);
}

/*
 * The byte 0x1e ends a part. A part that begins with A, J or P is a schema of that format. One that begins
 * with a digit is a payload of the schema with that index. Any other is a value, and the key of its header.
 */
static void split(struct str rest, struct parts *parts)
{
    struct batch_writer writer = {0};
    while (rest.size > 0) {
        const char *end = memchr(rest.data, 0x1e, (size_t)rest.size);
        struct str part = {rest.data, end ? (int32_t)(end - rest.data) : rest.size};
        int32_t used = part.size + (end != NULL);
        rest = (struct str){rest.data + used, rest.size - used};

        bool is_schema = part.size > 0 && part.data[0] && strchr("AJP", part.data[0]);
        if (is_schema && parts->schema_count < SCHEMAS_MAX)
            parts->schemas[parts->schema_count++] = part;
        else if (writer.count < RECORDS_MAX)
            add_record(parts, part, &writer);
    }

    parts->record_count = writer.count;
    if (writer.count > 0)
        batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &parts->batch);
    buf_free(&writer.records);
}

static void serve_schema(const struct parts *parts, struct schema_cache *cache)
{
    struct buf path = {0}, body = {0};
    buf_printf(&path, "%.*s%c", STR_ARG(schema_cache_wanted(cache)), 0);
    size_t index = strtoul((const char *)path.data + strlen("/schemas/ids/"), NULL, 10) - 1;
    if (strstr((const char *)path.data, "/subjects/"))
        index = 0;

    if (index < SCHEMAS_MAX && parts->schemas[index].data) {
        static const char FORMATS[] = {[SCHEMA_AVRO] = 'A', [SCHEMA_JSON] = 'J', [SCHEMA_PROTOBUF] = 'P', 0};
        struct str part = parts->schemas[index];
        enum schema_type type = (enum schema_type)(strchr(FORMATS, part.data[0]) - FORMATS);

        buf_printf(&body, "{\"schemaType\":\"%s\",\"schema\":", schema_type_name(type));
        buf_put_json(&body, (struct str){part.data + 1, part.size - 1});
        buf_put_u8(&body, '}');
    }

    schema_cache_put(cache, body.size ? 200 : 404, body.size ? text_of(&body) : STR("{}"));
    buf_free(&path);
    buf_free(&body);
}

/* Decodes the file's pages, and copies every other row to a file with the table's last columns. */
static void check_rewrite(const struct data_file *file, const struct columns *columns)
{
    struct arena arena = {0};
    struct buf scratch = {0}, bytes = {0};
    const struct table_state *index =
        state_decode((struct bytes){file->bytes.data + file->entry.index_pos, file->entry.index_size},
                     object_of_file(&file->entry), &arena);
    struct columns *own = columns_read(index);
    struct parquet_leaf *leaves = arena_zalloc(&arena, (size_t)own->leaf_count * sizeof *leaves);
    const uint8_t is_deleted[RECORDS_MAX] = {[1] = true, [3] = true};
    const uint8_t *chunk = file->bytes.data + PARQUET_MAGIC_SIZE;

    bool is_one_page = true;
    for (int32_t i = 0; i < own->leaf_count; chunk += index->chunks.items[i++].size) {
        struct cursor in = cursor_of(chunk, (size_t)index->chunks.items[i].size);
        int64_t count = parquet_read_page(own->leaves[i], &in, &leaves[i], &scratch);
        verify(count > 0);
        is_one_page &= count == file->entry.rows;
    }

    struct rows *rows = rows_new(columns);
    struct table_state_file entry = file->entry;
    if (is_one_page) {
        verify(rows_add_stored(rows, &(struct stored_rows){own, leaves, entry.rows, is_deleted}));
        rows_finish(rows, &arena, &entry, &bytes);
        file_reader_check(&entry, &bytes);
    }

    for (int32_t i = 0; i < own->leaf_count; i++)
        parquet_leaf_free(&leaves[i]);
    rows_free(rows);
    columns_free(own);
    buf_free(&scratch);
    buf_free(&bytes);
    arena_free(&arena);
}

/* Each record has to give one row, in columns that can be stored. Only an event may give none. */
static void copy_records(struct str input, const struct columns *columns, enum table_mode mode)
{
    struct parts parts = {0};
    struct arena arena = {0};
    struct table_state_position position = {0};
    struct table_state state = {.sequence = 1, .mode = (int8_t)mode, .positions = {&position, 1}};
    struct table_copy copy = {
        .state = &state,
        .arena = &arena,
        .decoding = {.columns = columns_clone(columns), .topic = STR("t"), .mode = mode, .is_typed = true},
        .limits = TABLE_LIMITS};
    split(input, &parts);

    const struct fetch_response_partition fetched = {
        .last_stable_offset = parts.record_count,
        .records = {.data = parts.batch.data, .size = (int32_t)parts.batch.size}};
    enum copy_result result;
    while ((result = copy_fetched(&copy, &fetched)) == COPY_WANTS_SCHEMA || copy.decoding.next_columns) {
        if (result == COPY_WANTS_SCHEMA) {
            serve_schema(&parts, copy.decoding.wanting);
        } else {
            copy_end_file(&copy);
            decoding_take_columns(&copy.decoding);
        }
    }
    verify(result == COPY_DONE);
    copy_end_file(&copy);

    int64_t rows = 0;
    for (size_t i = 0; i < copy.files.count; i++) {
        file_reader_check(&copy.files.items[i].entry, &copy.files.items[i].bytes);
        check_rewrite(&copy.files.items[i], copy.decoding.columns);
        rows += copy.files.items[i].entry.rows;
    }
    verify(rows == parts.record_count || mode != TABLE_APPENDS);
    verify(position.offset == parts.record_count && state.gap_count == 0);

    table_copy_free(&copy);
    buf_free(&parts.batch);
    arena_free(&arena);
}

void fuzz_table_rows(const uint8_t *data, size_t size)
{
    struct columns *columns = columns_new();
    for (int mode = TABLE_APPENDS; mode < TABLE_MODES; mode += mode == TABLE_APPENDS ? TABLE_UPSERTS : 1)
        copy_records((struct str){(const char *)data, (int32_t)size}, columns, (enum table_mode)mode);
    columns_free(columns);
}

/* ---- pages ---- */

/* The input is a page's body, which gets a valid header, and is also tried as a chunk of a delete file. */
void fuzz_table_pages(const uint8_t *data, size_t size)
{
    static const struct column COLUMNS[] = {{.kind = SHAPE_LONG},
                                            {.kind = SHAPE_BOOLEAN, .definition = 1},
                                            {.kind = SHAPE_STRING, .definition = 3, .repetition = 1}};
    struct parquet_leaf written = {0}, read = {0};
    struct buf scratch = {0};
    row_list rows = {0};
    int32_t count = size > 0 ? 1 + data[0] : 1;

    buf_put_zero(&written.levels, (size_t)count * sizeof(struct parquet_level));
    buf_put(&written.values, data + (size > 0), size - (size > 0));
    parquet_close_page(&COLUMNS[0], &written, &scratch);
    for (size_t i = 0; i < countof(COLUMNS); i++) {
        struct cursor in = cursor_of(written.pages.data, written.pages.size);
        verify(parquet_read_page(&COLUMNS[i], &in, &read, &scratch) <= count);
    }

    const struct table_state_delete deletes = {.rows = count};
    const struct bytes chunks[] = {{written.pages.data, (int32_t)written.pages.size}, {data, (int32_t)size}};
    for (size_t i = 0; i < countof(chunks); i++, rows.count = 0)
        verify(!deletes_read(chunks[i], &deletes, FILE_ROWS_MAX, &rows) || rows.count == (size_t)count);

    parquet_leaf_free(&written);
    parquet_leaf_free(&read);
    buf_free(&scratch);
    vec_free(&rows);
}

/* ---- states ---- */

static void write_iceberg_files(const struct table_state *state, const struct columns *columns)
{
    struct buf out = {0};
    const struct removals none = {0};
    const struct manifest_summary newest[] = {
        iceberg_put_manifest(state, columns, CONTENT_DATA, &none, &out),
        iceberg_put_manifest(state, columns, CONTENT_DELETES, &none, &out)};
    iceberg_put_manifest_list(state, newest, &out);
    columns_put_notes(columns, &out);
    iceberg_put_metadata(state, columns, (struct uuid){0}, &out);
    column_put_type(columns->root, &out);
    buf_free(&out);
}

static void check_merge(struct table_state *state, struct arena *arena, const struct table_limits *limits,
                        const struct table_ages *ages)
{
    struct table_totals before = state_totals(state);
    struct merge_plan plan = upkeep_plan_merge(state, limits, ages);
    if (plan.count == 0)
        return;

    struct table_state_file merged = upkeep_merged_file(state, &plan, arena);
    upkeep_replace(state, arena, &plan, &merged);
    verify(state_totals(state).rows == before.rows);
    verify(state_totals(state).files == before.files - plan.count + 1);
}

static void check_upkeep(const struct loaded_state *loaded, int64_t retention_ms)
{
    const struct table_limits limits = {1 << 20, 4 << 20, 3, 5, 1000, 100, 0};
    const struct table_ages ages = {retention_ms, loaded->state->time_ms - retention_ms,
                                    loaded->state->time_ms, loaded->state->time_ms};
    struct removals removals = {0};
    struct table_state state = *loaded->state;
    struct arena arena = {0};

    commit_choose_upkeep(&state, &limits, &ages);
    check_merge(&state, &arena, &limits, &ages);

    int64_t rows = state_totals(&state).rows;
    const struct table_state moved = upkeep_split_files(&state, &arena, &limits);
    verify(state_totals(&state).rows + state_describe_manifest(&moved).rows == rows);

    upkeep_drop_files(&state, &arena, &ages, &removals);
    verify(upkeep_has_expired_files(&state, &ages) == (upkeep_expired_manifest(&state, &ages) >= 0));

    upkeep_add_snapshot(&state, &arena, TABLE_DELETE, &removals);
    vec_free(&removals.files);
    vec_free(&removals.deletes);
    upkeep_expire_snapshots(&state, &ages);
    verify(vec_last(&state.snapshots).id == state.nonce);

    state_add_gap(&state, &arena, &(struct table_state_gap){0});
    write_iceberg_files(&state, loaded->columns);
    arena_free(&arena);
}

static void check_key(const uint8_t *data, size_t size)
{
    char *key = mem_copy_text(size ? (const char *)data : "", size);
    struct object_name name;
    if (object_name_parse(key, &name))
        verify(name.sequence > 0 && strcmp(object_key_of(name).text, key) == 0);
    mem_free(key);
}

/* An input is a state without its checksum and its version, which its nonce chooses. It is also tried as a
 * key. */
void fuzz_table_state(const uint8_t *data, size_t size)
{
    struct cursor in = cursor_of(data, size);
    struct object_name name = {.kind = OBJECT_STATE};
    name.sequence = (int64_t)cursor_u64(&in);
    name.nonce = (int64_t)cursor_u64(&in);
    check_key(data, size);

    struct buf bytes = {0};
    buf_put_u16(&bytes, name.nonce % 4 == 2);
    buf_put(&bytes, data, size);
    buf_put_u32(&bytes, crc32c(0, bytes.data, bytes.size));
    struct loaded_state *loaded = loaded_state_take(&bytes, name);
    if (!loaded)
        return;

    write_iceberg_files(loaded->state, loaded->columns);
    check_upkeep(loaded, -1);
    check_upkeep(loaded, 3600000);
    copy_records(STR("A{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"a\",\"type\":\"long\"},"
                     "{\"name\":\"m\",\"type\":{\"type\":\"map\",\"values\":\"float\"}}]}\0360\2\0\036text"),
                 loaded->columns, (enum table_mode)loaded->state->mode);
    loaded_state_unref(loaded);
}

/* ---- the metadata ---- */

static bool store_and_read(struct image *image, struct str text, struct table_record *table)
{
    const struct uuid id = {{1}};
    char key[UUID_TEXT];
    image_apply(image, &(struct meta_record){.type = META_CONFIG,
                                             .config = {.type = RESOURCE_TABLE,
                                                        .name = STR(""),
                                                        .key = str_of(uuid_print(id, key)),
                                                        .value = text}});
    return image_table(image, id, table);
}

static void read_claim(struct image *image, struct str text)
{
    const struct str name = STR(TABLE_CLAIM_NAME);
    char printed[TABLE_CLAIM_TEXT];
    struct table_claim listed;
    image_apply(image,
                &(struct meta_record){.type = META_CONFIG, .config = {RESOURCE_TABLE, name, name, text}});

    struct table_claim claim = image_table_claim(image);
    if (!claim.number)
        return;

    verify(strcmp(table_claim_print(&claim, printed), image_config(image, RESOURCE_TABLE, name, name.data)) ==
           0);
    verify(table_claim_parse_name(table_claim_print_name(&claim, printed), &listed));
    verify(listed.nonce == claim.nonce && listed.made_offset == 0);
}

/* An input is the value of a table's Config record, or of the claim's. */
void fuzz_table_record(const uint8_t *data, size_t size)
{
    struct image *image = image_new();
    struct table_record table, again;
    char text[TABLE_RECORD_TEXT], text_again[TABLE_RECORD_TEXT];
    const struct str input = {size ? (const char *)data : "", (int32_t)size};

    read_claim(image, input);
    if (store_and_read(image, input, &table)) {
        verify(table_status_of(image, &table) < TABLE_STATUSES);
        verify(table_name_of(image, &table).size > 0);
        verify(table_writer_of(image, &table) == -1);

        verify(store_and_read(image, str_of(table_record_print(&table, text)), &again));
        verify(strcmp(table_record_print(&again, text_again), text) == 0);
    }
    image_free(image);
}
