/* iceberg_manifests.c - manifests and manifest lists, as Avro files with one block. See iceberg.h. */
#include "broker/services/table/format/bounds.h"
#include "broker/services/table/format/iceberg.h"
#include "common/minmax.h"

enum { SPEC_ID = 0, NOT_NULL = 1 };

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
        NULLABLE("column_sizes", BY_COLUMN(LONG, 117, 118), 108) ","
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

static void put_sizes(struct buf *out, const struct table_state_file *file)
{
    put_not_null(out, file->sizes.count);
    for (int32_t i = 0; i < file->sizes.count; i++) {
        buf_put_varint(out, file->sizes.items[i].column_id);
        buf_put_varint(out, file->sizes.items[i].size);
    }
    if (file->sizes.count > 0)
        buf_put_varint(out, 0);
}

struct manifest_writer {
    const struct table_state *state;
    struct manifest_summary summary;
    struct buf block;
};

struct entry {
    struct object_name name;
    int64_t rows, size;
    bool is_removed;
};

/* The entry of a file that goes names the snapshot that removes it, and keeps the file's sequence number. */
static void begin_entry(struct manifest_writer *self, struct entry entry)
{
    struct buf *out = &self->block;
    enum entry_status status = entry.name.sequence == self->state->sequence ? ENTRY_ADDED : ENTRY_EXISTING;
    if (entry.is_removed)
        status = ENTRY_DELETED;
    else
        self->summary.min_sequence = min_of(self->summary.min_sequence, entry.name.sequence);
    self->summary.files[status]++;
    self->summary.rows[status] += entry.rows;

    buf_put_varint(out, status);
    put_not_null(out, entry.is_removed ? self->state->nonce : entry.name.nonce);
    put_not_null(out, entry.name.sequence);
    put_not_null(out, entry.name.sequence);

    buf_put_varint(out, entry.name.kind == OBJECT_DATA ? CONTENT_DATA : CONTENT_DELETES);
    put_url(out, self->state, entry.name);
    put_text(out, "PARQUET", strlen("PARQUET"));
    buf_put_varint(out, entry.rows);
    buf_put_varint(out, entry.size);
}

/* A file that goes has no bounds, as they may be the values of an erased row. */
static void put_data_entry(struct manifest_writer *self, const struct table_state_file *file, bool is_removed)
{
    const struct table_state_file unbounded = {0};

    begin_entry(self, (struct entry){object_of_file(file), file->rows, file->size, is_removed});
    put_sizes(&self->block, file);
    for (int metric = 0; metric < METRICS; metric++)
        put_metric(&self->block, is_removed && metric >= LOWER_BOUNDS ? &unbounded : file,
                   (enum metric)metric);
}

/* Both bounds of the path are the data file's, by which readers know that it applies to no other. */
static void put_delete_entries(struct manifest_writer *self, const struct table_state_file *file,
                               bool is_removed)
{
    for (int32_t i = 0; i < file->deletes.count; i++) {
        const struct table_state_delete *deletes = &file->deletes.items[i];
        begin_entry(self,
                    (struct entry){object_of_deletes(deletes), deletes->rows, deletes->size, is_removed});
        put_sizes(&self->block, &(struct table_state_file){0});

        for (int metric = 0; metric < METRICS; metric++) {
            put_not_null(&self->block, 1);
            buf_put_varint(&self->block, DELETE_PATH_ID);
            if (metric >= LOWER_BOUNDS)
                put_url(&self->block, self->state, object_of_file(file));
            else
                buf_put_varint(&self->block, metric == VALUE_COUNTS ? deletes->rows : 0);
            buf_put_varint(&self->block, 0);
        }
    }
}

static void begin_manifest(struct buf *out, const struct columns *columns, enum manifest_content content)
{
    struct buf text = {0};
    begin_file(out, MANIFEST_SCHEMA);
    put_property(out, "content", content == CONTENT_DATA ? "data" : "deletes");
    put_property(out, "partition-spec", "[]");
    put_property(out, "partition-spec-id", "0");

    columns_put_json(columns, &text);
    buf_put_u8(&text, 0);
    put_property(out, "schema", (const char *)text.data);

    text.size = 0;
    buf_printf(&text, "%d%c", columns->schema_id, 0);
    put_property(out, "schema-id", (const char *)text.data);
    buf_free(&text);
}

struct manifest_summary iceberg_put_manifest(const struct table_state *state, const struct columns *columns,
                                             enum manifest_content content, const struct removals *removals,
                                             struct buf *out)
{
    struct manifest_writer self = {.state = state, .summary.min_sequence = state->sequence};
    const file_list *removed = content == CONTENT_DATA ? &removals->files : &removals->deletes;
    void (*put)(struct manifest_writer *, const struct table_state_file *, bool) =
        content == CONTENT_DATA ? put_data_entry : put_delete_entries;

    for (int32_t i = 0; i < state->files.count; i++)
        put(&self, &state->files.items[i], false);
    for (size_t i = 0; i < removed->count; i++)
        put(&self, &removed->items[i], true);

    size_t start = out->size;
    const int64_t *files = self.summary.files;
    begin_manifest(out, columns, content);
    end_file(out, files[ENTRY_EXISTING] + files[ENTRY_ADDED] + files[ENTRY_DELETED], &self.block);
    self.summary.size = (int64_t)(out->size - start);
    return self.summary;
}

/* ---- manifest lists ---- */

static void put_listed(struct manifest_writer *self, struct object_name name, enum manifest_content content,
                       const struct manifest_summary *summary)
{
    const int64_t numbers[] = {summary->size,
                               SPEC_ID,
                               content,
                               name.sequence,
                               summary->min_sequence,
                               name.nonce,
                               summary->files[ENTRY_ADDED],
                               summary->files[ENTRY_EXISTING],
                               summary->files[ENTRY_DELETED],
                               summary->rows[ENTRY_ADDED],
                               summary->rows[ENTRY_EXISTING],
                               summary->rows[ENTRY_DELETED]};

    put_url(&self->block, self->state, name);
    for (size_t i = 0; i < countof(numbers); i++)
        buf_put_varint(&self->block, numbers[i]);
}

void iceberg_put_manifest_list(const struct table_state *state,
                               const struct manifest_summary newest[MANIFEST_CONTENTS], struct buf *out)
{
    struct manifest_writer self = {.state = state};
    int64_t count = state->manifests.count;

    for (int content = 0; content < MANIFEST_CONTENTS; content++) {
        if (manifest_is_empty(&newest[content]))
            continue;
        put_listed(&self, (struct object_name){OBJECT_MANIFEST, state->sequence, state->nonce, content},
                   (enum manifest_content)content, &newest[content]);
        count++;
    }

    for (int32_t i = 0; i < state->manifests.count; i++) {
        const struct table_state_manifest *full = &state->manifests.items[i];
        const struct manifest_summary summary = {full->size,
                                                 full->min_sequence,
                                                 {[ENTRY_EXISTING] = full->files},
                                                 {[ENTRY_EXISTING] = full->rows}};
        put_listed(&self, object_of_manifest(full, OBJECT_MANIFEST), CONTENT_DATA, &summary);
    }

    begin_file(out, LIST_SCHEMA);
    end_file(out, count, &self.block);
}
