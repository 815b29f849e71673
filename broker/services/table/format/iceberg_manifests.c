/* iceberg_manifests.c - manifests and manifest lists, as Avro files with one block. See iceberg.h. */
#include "broker/services/table/format/bounds.h"
#include "broker/services/table/format/iceberg.h"

enum { ENTRY_EXISTING, ENTRY_ADDED };
enum { CONTENT_DATA = 0, SPEC_ID = 0, NOT_NULL = 1 };

#define SYNC_MARKER "cairn-avro-block"

/* clang-format off */
#define FIELD(name, type, id) "{\"name\":\"" name "\",\"type\":" type ",\"field-id\":" #id "}"
#define NULLABLE(name, type, id) "{\"name\":\"" name "\",\"type\":[\"null\"," type "],\"default\":null,\"field-id\":" #id "}"
#define RECORD(name, fields) "{\"type\":\"record\",\"name\":\"" name "\",\"fields\":[" fields "]}"
#define BY_COLUMN(type, key_id, value_id) \
    "{\"type\":\"array\",\"logicalType\":\"map\",\"items\":" \
    RECORD("k" #key_id "_v" #value_id, FIELD("key", INT, key_id) "," FIELD("value", type, value_id)) "}"
#define INT "\"int\""
#define LONG "\"long\""
#define STRING "\"string\""
#define BYTES "\"bytes\""

static const char MANIFEST_SCHEMA[] = RECORD("manifest_entry",
    FIELD("status", INT, 0) ","
    NULLABLE("snapshot_id", LONG, 1) ","
    NULLABLE("sequence_number", LONG, 3) ","
    NULLABLE("file_sequence_number", LONG, 4) ","
    FIELD("data_file", RECORD("r2",
        FIELD("content", INT, 134) ","
        FIELD("file_path", STRING, 100) ","
        FIELD("file_format", STRING, 101) ","
        FIELD("partition", RECORD("r102", ""), 102) ","
        FIELD("record_count", LONG, 103) ","
        FIELD("file_size_in_bytes", LONG, 104) ","
        NULLABLE("value_counts", BY_COLUMN(LONG, 119, 120), 109) ","
        NULLABLE("null_value_counts", BY_COLUMN(LONG, 121, 122), 110) ","
        NULLABLE("lower_bounds", BY_COLUMN(BYTES, 126, 127), 125) ","
        NULLABLE("upper_bounds", BY_COLUMN(BYTES, 129, 130), 128)), 2));

static const char LIST_SCHEMA[] = RECORD("manifest_file",
    FIELD("manifest_path", STRING, 500) ","
    FIELD("manifest_length", LONG, 501) ","
    FIELD("partition_spec_id", INT, 502) ","
    FIELD("content", INT, 517) ","
    FIELD("sequence_number", LONG, 515) ","
    FIELD("min_sequence_number", LONG, 516) ","
    FIELD("added_snapshot_id", LONG, 503) ","
    FIELD("added_files_count", INT, 504) ","
    FIELD("existing_files_count", INT, 505) ","
    FIELD("deleted_files_count", INT, 506) ","
    FIELD("added_rows_count", LONG, 512) ","
    FIELD("existing_rows_count", LONG, 513) ","
    FIELD("deleted_rows_count", LONG, 514));
/* clang-format on */

/* ---- Avro ---- */

static void put_text(struct buf *out, const void *data, size_t size)
{
    buf_put_varint(out, (int64_t)size);
    buf_put(out, data, size);
}

static void put_property(struct buf *out, const char *name, const char *value)
{
    buf_put_varint(out, 1);
    put_text(out, name, strlen(name));
    put_text(out, value, strlen(value));
}

static void begin_file(struct buf *out, const char *schema)
{
    buf_put(out, "Obj\1", 4);
    put_property(out, "avro.schema", schema);
    put_property(out, "avro.codec", "null");
    put_property(out, "format-version", "2");
}

static void end_file(struct buf *out, int64_t count, struct buf *block)
{
    buf_put_varint(out, 0);
    buf_put(out, SYNC_MARKER, strlen(SYNC_MARKER));

    if (count > 0) {
        buf_put_varint(out, count);
        put_text(out, block->data, block->size);
        buf_put(out, SYNC_MARKER, strlen(SYNC_MARKER));
    }
    buf_free(block);
}

static void put_url(struct buf *out, const struct table_state *state, struct object_name name)
{
    struct object_key key = object_key_of(name);
    buf_put_varint(out, state->location.size + 1 + (int64_t)strlen(key.text));
    buf_printf(out, "%.*s/%s", STR_ARG(state->location), key.text);
}

static void put_not_null(struct buf *out, int64_t value)
{
    buf_put_varint(out, NOT_NULL);
    buf_put_varint(out, value);
}

/* ---- manifests ---- */

enum metric { VALUE_COUNTS, NULL_COUNTS, LOWER_BOUNDS, UPPER_BOUNDS, METRICS };

static void put_metric(struct buf *out, const struct table_state_file *file, enum metric metric)
{
    int64_t count = 0;
    for (int32_t i = 0; i < file->bounds.count; i++)
        count += metric < LOWER_BOUNDS || bound_is_known(&file->bounds.items[i]);
    put_not_null(out, count);

    for (int32_t i = 0; i < file->bounds.count; i++) {
        const struct table_state_bound *bound = &file->bounds.items[i];
        if (metric >= LOWER_BOUNDS && !bound_is_known(bound))
            continue;

        buf_put_varint(out, bound->column_id);
        if (metric >= LOWER_BOUNDS)
            bound_put(bound, metric == UPPER_BOUNDS, out);
        else
            buf_put_varint(out, metric == VALUE_COUNTS ? file->rows : bound->null_count);
    }
    if (count > 0)
        buf_put_varint(out, 0);
}

static void put_entry(struct buf *out, const struct table_state *state, const struct table_state_file *file)
{
    buf_put_varint(out, file->sequence == state->sequence ? ENTRY_ADDED : ENTRY_EXISTING);
    put_not_null(out, file->nonce);
    put_not_null(out, file->sequence);
    put_not_null(out, file->sequence);

    buf_put_varint(out, CONTENT_DATA);
    put_url(out, state, object_of_file(file));
    put_text(out, "PARQUET", strlen("PARQUET"));
    buf_put_varint(out, file->rows);
    buf_put_varint(out, file->size);
    for (int metric = 0; metric < METRICS; metric++)
        put_metric(out, file, (enum metric)metric);
}

void iceberg_put_manifest(const struct table_state *state, const struct columns *columns, struct buf *out)
{
    struct buf text = {0}, block = {0};
    begin_file(out, MANIFEST_SCHEMA);
    put_property(out, "content", "data");
    put_property(out, "partition-spec", "[]");
    put_property(out, "partition-spec-id", "0");

    columns_put_json(columns, &text);
    buf_put_u8(&text, 0);
    put_property(out, "schema", (const char *)text.data);

    text.size = 0;
    buf_printf(&text, "%d%c", columns->schema_id, 0);
    put_property(out, "schema-id", (const char *)text.data);
    buf_free(&text);

    for (int32_t i = 0; i < state->files.count; i++)
        put_entry(&block, state, &state->files.items[i]);
    end_file(out, state->files.count, &block);
}

/* ---- manifest lists ---- */

static void put_listed(struct buf *out, const struct table_state *state,
                       const struct table_state_manifest *manifest, struct table_totals added)
{
    const int64_t numbers[] = {manifest->size,
                               SPEC_ID,
                               CONTENT_DATA,
                               manifest->sequence,
                               manifest->min_sequence,
                               manifest->nonce,
                               added.files,
                               manifest->files - added.files,
                               0,
                               added.rows,
                               manifest->rows - added.rows,
                               0};

    put_url(out, state, object_of_manifest(manifest, OBJECT_MANIFEST));
    for (size_t i = 0; i < countof(numbers); i++)
        buf_put_varint(out, numbers[i]);
}

void iceberg_put_manifest_list(const struct table_state *state, int64_t newest_size, struct buf *out)
{
    struct table_state_manifest newest = state_describe_manifest(state);
    struct table_totals added = {0};
    struct buf block = {0};

    newest.size = newest_size;
    for (int32_t i = 0; i < state->files.count; i++)
        if (state->files.items[i].sequence == state->sequence) {
            added.files++;
            added.rows += state->files.items[i].rows;
        }

    if (newest.files > 0)
        put_listed(&block, state, &newest, added);
    for (int32_t i = 0; i < state->manifests.count; i++)
        put_listed(&block, state, &state->manifests.items[i], (struct table_totals){0});

    begin_file(out, LIST_SCHEMA);
    end_file(out, state->manifests.count + (newest.files > 0), &block);
}
