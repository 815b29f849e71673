/* copy.c - see copy.h. */
#include "broker/services/table/copy.h"

#include "broker/base/schema/proto_message_name.h"
#include "broker/core/cluster/aborted_list.h"
#include "common/bugs.h"
#include "common/minmax.h"

enum {
    FILES_MAX = 32,
    LOOKUPS_MAX = 2000, /* Of schemas, for one commit. */
    UNPACKED_IN_PACKED =
        8, /* A file also ends when its rows take so many times its size before compression. */
    BINDINGS_SIZE_MAX = 16 * 1024 * 1024,
};

struct bound_schema { /* One of the two is set. */
    const struct binding *binding;
    struct str error;
};

/* ---- files ---- */

void copy_end_file(struct table_copy *copy)
{
    if (!copy->rows)
        return;

    struct data_file *file = vec_add(&copy->files);
    file->entry = (struct table_state_file){.sequence = copy->state->sequence,
                                            .nonce = copy->state->nonce,
                                            .number = (int32_t)copy->files.count - 1,
                                            .newest_ms = copy->state->time_ms};
    rows_finish(copy->rows, copy->arena, &file->entry, &file->bytes);
    copy->finished_size += file->entry.size;

    rows_free(copy->rows);
    copy->rows = NULL;
}

static bool is_full(const struct table_copy *copy)
{
    struct rows_size size = copy->rows ? rows_size_of(copy->rows) : (struct rows_size){0};
    return copy->finished_size + size.packed >= copy->file_size ||
           size.unpacked >= UNPACKED_IN_PACKED * copy->file_size || copy->files.count >= FILES_MAX ||
           copy->lookups >= LOOKUPS_MAX;
}

/* ---- schemas ---- */

static void forget_bindings(struct table_copy *copy)
{
    map_free(&copy->bindings);
    arena_free(&copy->binding_arena);
    copy->bindings = (struct map){0};
    copy->binding_arena = (struct arena){0};
    copy->last_bound = NULL;
}

/* The open file keeps its columns, so a clone is tried first. false: the table would be too wide. */
static bool evolve(struct table_copy *copy, const struct shape *shape)
{
    struct columns *clone = columns_clone(copy->columns);
    struct arena arena = {0};
    const struct binding *binding;

    enum binding_result result = binding_make(clone, shape, &arena, &binding);
    if (result == BINDING_EVOLVED) {
        copy_end_file(copy);
        map_free(&copy->bindings);
        copy->bindings = (struct map){0};
        columns_free(copy->columns);
        copy->columns = clone;
    } else {
        columns_free(clone);
    }

    arena_free(&arena);
    return result != BINDING_TOO_WIDE;
}

static struct bound_schema bind_schema(struct table_copy *copy, const struct row *row)
{
    struct bound_schema bound = {0};
    copy->why.size = 0;

    struct shape *shape = schema_shape(row->schema, row->payload, &copy->binding_arena, &copy->why);
    if (shape && !copy->last_id.is_guid)
        shape->schema_id = copy->last_id.id;
    if (shape && !evolve(copy, shape))
        buf_printf(&copy->why, "With this schema the table would have more than %d columns.", COLUMNS_MAX);
    if (copy->why.size) {
        bound.error = arena_str(&copy->binding_arena, buf_text(&copy->why));
        return bound;
    }

    /* Names that are cut to the same text can make a second attempt differ from the first. */
    struct columns *clone = columns_clone(copy->columns);
    if (binding_make(clone, shape, &copy->binding_arena, &bound.binding) == BINDING_FITS)
        binding_make(copy->columns, shape, &copy->binding_arena, &bound.binding);
    else
        bound =
            (struct bound_schema){.error = STR("The schema's fields cannot be told apart by their names.")};

    columns_free(clone);
    return bound;
}

static const struct bound_schema *find_binding(struct table_copy *copy, const struct row *row)
{
    struct str message = proto_message_name(row->schema, row->payload);
    copy->key.size = 0;
    buf_put_u32(&copy->key, (uint32_t)copy->last_id.id);
    buf_put(&copy->key, copy->last_id.guid, copy->last_id.is_guid ? SCHEMA_GUID_SIZE : 0);
    buf_put(&copy->key, message.data, (size_t)message.size);

    struct bound_schema *bound = map_get_str(&copy->bindings, buf_text(&copy->key));
    if (bound)
        return bound;

    if (copy->binding_arena.total > BINDINGS_SIZE_MAX)
        forget_bindings(copy);
    bound = arena_alloc(&copy->binding_arena, sizeof *bound);
    *bound = bind_schema(copy, row);
    map_put_str(&copy->bindings, buf_text(&copy->key), bound);
    return bound;
}

static bool is_last_id(const struct table_copy *copy, const struct schema_id *id)
{
    return copy->last_schema && id->id == copy->last_id.id && id->is_guid == copy->last_id.is_guid &&
           (!id->is_guid || memcmp(id->guid, copy->last_id.guid, SCHEMA_GUID_SIZE) == 0);
}

static struct schema_field field_of(const struct table_copy *copy, const struct record *record)
{
    struct schema_field field = {.topic = copy->topic,
                                 .data = {(const char *)record->value.data, record->value.size},
                                 .header = STR_NULL};
    struct record rest = *record;

    for (struct record_header header; record_next_header(&rest, &header);)
        if (str_eq(header.key, STR(SCHEMA_VALUE_HEADER)))
            field.header = (struct str){(const char *)header.value.data, header.value.size};
    return field;
}

/* Fills in how the row's value is decoded. false: the cache wants a schema first. */
static bool prepare_row(struct table_copy *copy, struct row *row)
{
    struct schema_field field = field_of(copy, row->record);
    struct schema_id id;
    if (!schema_field_id(&field, &id))
        return true;

    row->schema_id = id.id;
    if (copy->lacks_registry) {
        row->error = STR("The value names a schema, but the cluster has no schema registry.");
        return true;
    }

    if (!is_last_id(copy, &id)) {
        copy->why.size = 0;
        copy->last_id = id;
        copy->last_bound = NULL;
        enum schema_outcome outcome = schema_cache_find(copy->cache, &field, &copy->last_schema, &copy->why);
        if (outcome != SCHEMA_DONE) {
            row->error = buf_text(&copy->why);
            return outcome != SCHEMA_WANTED;
        }
    }

    row->schema = copy->last_schema;
    row->payload = schema_cache_payload(copy->cache, &field, &id);
    const struct proto_message *message = proto_message_of(row->schema, row->payload);
    if (row->schema->type == SCHEMA_PROTOBUF && !message) {
        row->error = STR("The value's message indexes name no message of its schema.");
        return true;
    }

    if (!copy->last_bound || message != copy->last_message)
        copy->last_bound = find_binding(copy, row);
    copy->last_message = message;
    row->binding = copy->last_bound->binding;
    row->error = copy->last_bound->error;
    return true;
}

/* ---- records ---- */

static enum copy_result copy_record(struct table_copy *copy, int32_t partition, const struct record *record)
{
    struct row row = {.partition = partition, .record = record, .schema_id = -1};
    if (is_full(copy))
        return COPY_FULL;
    if (!prepare_row(copy, &row)) {
        copy->lookups++;
        return COPY_WANTS_SCHEMA;
    }

    if (!copy->rows)
        copy->rows = rows_new(copy->columns);
    rows_add(copy->rows, &row);
    return COPY_DONE;
}

static enum copy_result copy_batch(struct table_copy *copy, int32_t partition,
                                   const struct record_batch *batch)
{
    struct table_state_position *position = &copy->state->positions.items[partition];
    struct record_iter iter = {0};
    struct record record;
    enum copy_result result = COPY_DONE;

    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && !result && record_next(&iter, &record)) {
        if (record.offset < position->offset)
            continue;

        result = copy_record(copy, partition, &record);
        if (!result)
            position_advance(position, copy->arena, record.offset + 1, batch->leader_epoch);
    }

    /* Its checksum is right, so every replica has these bytes, and no consumer can read them either. */
    if (!result && (err || iter.in.bad) && position->offset < batch_next_offset(batch)) {
        int64_t first = max_of(position->offset, batch->base_offset);
        state_add_gap(copy->state, copy->arena,
                      &(struct table_state_gap){partition, first, batch_next_offset(batch), GAP_UNREADABLE,
                                                copy->state->time_ms});
    }

    record_iter_free(&iter);
    return result;
}

static enum copy_result copy_batches(struct table_copy *copy, const struct fetch_response_partition *fetched,
                                     struct aborted_filter *filter)
{
    struct table_state_position *position = &copy->state->positions.items[fetched->partition_index];
    size_t size = fetched->records.size > 0 ? (size_t)fetched->records.size : 0;
    struct record_batch batch;

    for (size_t at = 0; at < size; at += (size_t)batch.size) {
        enum err err = batch_view(fetched->records.data + at, size - at, &batch);
        if (err == ERR_RANGE)
            return COPY_DONE;
        if (err)
            return COPY_CORRUPT;

        bool is_shown = aborted_filter_shows(filter, &batch) ||
                        (has_bug(BUG_TABLE_SHOWS_ABORTED) && !(batch.attributes & BATCH_CONTROL));
        if (batch_last_offset(&batch) < position->offset)
            continue;
        if (!batch_crc_ok(&batch))
            return COPY_CORRUPT;
        if (batch_last_offset(&batch) >= fetched->last_stable_offset)
            return COPY_DONE;

        enum copy_result result = is_shown ? copy_batch(copy, fetched->partition_index, &batch) : COPY_DONE;
        if (result)
            return result;
        position_advance(position, copy->arena, batch_next_offset(&batch), batch.leader_epoch);
    }
    return COPY_DONE;
}

int32_t fetched_first_epoch(const struct fetch_response_partition *fetched)
{
    struct record_batch batch;
    if (fetched->records.size <= 0 ||
        batch_view(fetched->records.data, (size_t)fetched->records.size, &batch))
        return -1;
    return batch.leader_epoch;
}

enum copy_result copy_fetched(struct table_copy *copy, const struct fetch_response_partition *fetched)
{
    verify(fetched->partition_index >= 0);
    verify(fetched->partition_index < copy->state->positions.count);
    if (!copy->cache)
        copy->cache = schema_cache_new();

    aborted_list aborted = aborted_list_of(fetched);
    struct aborted_filter filter = aborted_filter_of(&aborted);
    enum copy_result result = copy_batches(copy, fetched, &filter);

    aborted_filter_free(&filter);
    vec_free(&aborted);
    return result;
}

void table_copy_free(struct table_copy *copy)
{
    for (size_t i = 0; i < copy->files.count; i++)
        buf_free(&copy->files.items[i].bytes);
    vec_free(&copy->files);

    rows_free(copy->rows);
    forget_bindings(copy);
    columns_free(copy->columns);
    schema_cache_free(copy->cache);
    buf_free(&copy->key);
    buf_free(&copy->why);
    *copy = (struct table_copy){0};
}
