/* state.c - see state.h. */
#include "broker/services/table/format/state.h"

#include "common/crc32c.h"
#include "common/minmax.h"

#include <stdio.h>
#include <stdlib.h>

enum { VERSION = 0, LATER_MODES_VERSION = 1, VERSION_SIZE = 2, CRC_SIZE = 4 };

static const struct {
    const char *folder, *ending;
} KEYS[OBJECT_KINDS] = {
    [OBJECT_DATA] = {"data", "parquet"},
    [OBJECT_MANIFEST] = {"manifests", "avro"},
    [OBJECT_MANIFEST_LIST] = {"manifests", "list.avro"},
    [OBJECT_FILE_LIST] = {"state", "files"},
    [OBJECT_STATE] = {"state", "state"},
    [OBJECT_METADATA] = {"metadata", "metadata.json"},
    [OBJECT_DELETES] = {"data", "deletes.parquet"},
    [OBJECT_KEYS] = {"state", "keys"},
};

struct object_key object_key_of(struct object_name name)
{
    struct object_key key;
    (void)snprintf(key.text, sizeof key.text, "%s/%010lld-%016llx-%d.%s", KEYS[name.kind].folder,
                   (long long)name.sequence, (unsigned long long)name.nonce, name.number,
                   KEYS[name.kind].ending);
    return key;
}

bool object_name_parse(const char *key, struct object_name *name)
{
    const char *slash = strchr(key, '/');
    char *end = NULL;
    if (!slash)
        return false;

    name->sequence = strtoll(slash + 1, &end, 10);
    name->nonce = *end ? (int64_t)strtoull(end + 1, &end, 16) : 0;
    name->number = *end ? (int32_t)strtol(end + 1, &end, 10) : 0;

    for (int kind = 0; kind < OBJECT_KINDS; kind++) {
        name->kind = (enum object_kind)kind;
        if (name->sequence > 0 && strcmp(object_key_of(*name).text, key) == 0)
            return true;
    }
    return false;
}

const char *gap_reason_name(int reason)
{
    static const char *const NAMES[GAP_REASONS] = {"deleted", "truncated", "unreadable"};
    return reason >= 0 && reason < GAP_REASONS ? NAMES[reason] : "unknown";
}

static uint16_t version_of(const struct table_state *state)
{
    return state->mode == TABLE_APPENDS ? VERSION : LATER_MODES_VERSION;
}

void state_encode(const struct table_state *state, struct buf *out)
{
    size_t start = out->size;
    buf_put_u16(out, version_of(state));
    wire_encode(&table_state_message, VERSION, state, out, NULL);
    buf_put_u32(out, crc32c(0, out->data + start, out->size - start));
}

/* Sums and differences of these numbers cannot overflow, as a state has fewer than 2^20 files. */
static bool is_amount(int64_t number)
{
    return number >= 0 && number < INT64_C(1) << 42;
}

static bool is_time(int64_t ms)
{
    return ms > INT64_MIN / 2 && ms < INT64_MAX / 2;
}

static bool has_valid_deletes(const struct table_state_file *file)
{
    int64_t rows = 0;
    for (int32_t i = 0; i < file->deletes.count; i++) {
        const struct table_state_delete *deletes = &file->deletes.items[i];
        bool has_sizes = is_amount(deletes->size) && is_amount(deletes->chunk_pos) &&
                         deletes->chunk_size > 0 && deletes->chunk_size <= STATE_SIZE_MAX;
        if (!has_sizes || deletes->rows <= 0 || deletes->rows > FILE_ROWS_MAX)
            return false;
        rows += deletes->rows;
    }
    return rows <= file->rows && is_time(file->deleted_ms);
}

static bool has_valid_upserts(const struct table_state *state)
{
    bool is_valid = state->mode >= 0 && state->mode < TABLE_MODES && state->last_file_id >= 0;
    for (int32_t i = 0; i < state->files.count; i++) {
        const struct table_state_file *file = &state->files.items[i];
        is_valid &= has_valid_deletes(file) && (!state_has_upserts(state) || file->rows <= FILE_ROWS_MAX);
    }

    for (int32_t i = 0; i < state->key_parts.count; i++) {
        const struct table_state_key_part *part = &state->key_parts.items[i];
        is_valid &= part->depth >= 0 && part->depth <= KEY_DEPTH_MAX && part->count > 0 &&
                    part->count <= KEY_PART_COUNT_MAX;
    }
    return is_valid;
}

static bool is_valid_file(const struct table_state_file *file)
{
    for (int32_t i = 0; i < file->bounds.count; i++)
        if (!is_amount(file->bounds.items[i].null_count))
            return false;

    return is_amount(file->rows) && is_amount(file->size) && is_amount(file->index_pos) &&
           file->index_size >= 0 && file->index_pos + file->index_size <= file->size &&
           file->level < INT32_MAX && is_time(file->newest_ms) && is_time(file->oldest_ms);
}

static bool is_valid_position(const struct table_state_position *position)
{
    bool is_valid = position->starts.count <= STATE_EPOCHS_MAX;
    for (int32_t i = 0; i < position->starts.count; i++)
        is_valid &= position->starts.items[i].offset <= position->offset;
    return is_valid;
}

static bool has_valid_numbers(const struct table_state *state)
{
    bool is_valid = is_amount(state->sequence) && is_amount(state->gap_count) && is_time(state->time_ms) &&
                    state->schema_id < INT32_MAX / 2 && state->files.count + state->manifests.count < 1 << 20;

    for (int32_t i = 0; i < state->files.count; i++)
        is_valid &= is_valid_file(&state->files.items[i]);
    for (int32_t i = 0; i < state->snapshots.count; i++)
        is_valid &= is_time(state->snapshots.items[i].time_ms);
    for (int32_t i = 0; i < state->positions.count; i++)
        is_valid &= is_valid_position(&state->positions.items[i]);
    for (int32_t i = 0; i < state->gaps.count; i++)
        is_valid &= state->gaps.items[i].end_offset > INT64_MIN;

    for (int32_t i = 0; i < state->manifests.count; i++) {
        const struct table_state_manifest *manifest = &state->manifests.items[i];
        is_valid &= is_amount(manifest->rows) && is_amount(manifest->bytes) && manifest->files >= 0;
    }
    for (int32_t i = 0; i < state->chunks.count; i++) {
        const struct table_state_chunk *chunk = &state->chunks.items[i];
        is_valid &=
            is_amount(chunk->size) && is_amount(chunk->unpacked_size) && is_amount(chunk->value_count);
    }
    return is_valid;
}

struct table_state *state_decode(struct bytes bytes, struct object_name name, struct arena *arena)
{
    if (bytes.size < VERSION_SIZE + CRC_SIZE || get_be16(bytes.data) > LATER_MODES_VERSION)
        return NULL;

    size_t size = (size_t)bytes.size - CRC_SIZE;
    struct cursor in = cursor_of(bytes.data + VERSION_SIZE, size - VERSION_SIZE);
    void *decoded = NULL;
    if (get_be32(bytes.data + size) != crc32c(0, bytes.data, size) ||
        wire_decode(&table_state_message, VERSION, &in, arena, &decoded))
        return NULL;

    struct table_state *state = decoded;
    bool is_named = state->sequence == name.sequence && state->nonce == name.nonce;
    bool is_valid =
        get_be16(bytes.data) == version_of(state) && has_valid_numbers(state) && has_valid_upserts(state);
    return is_named && is_valid ? state : NULL;
}

void *state_grow(struct arena *arena, const void *items, int32_t count, size_t item_size)
{
    void *grown = arena_zalloc(arena, ((size_t)count + 1) * item_size);
    if (count > 0)
        memcpy(grown, items, (size_t)count * item_size);
    return grown;
}

void state_add_gap(struct table_state *state, struct arena *arena, const struct table_state_gap *gap)
{
    if (state->gaps.count >= STATE_GAPS_MAX) {
        state->gaps.items++;
        state->gaps.count--;
    }

    *state_add(arena, &state->gaps) = *gap;
    state->gap_count++;
}

void position_advance(struct table_state_position *position, struct arena *arena, int64_t offset,
                      int32_t epoch)
{
    int32_t count = position->starts.count;
    if (count <= 0 || position->starts.items[count - 1].epoch != epoch) {
        if (count >= STATE_EPOCHS_MAX) {
            position->starts.items++;
            position->starts.count--;
        }
        *state_add(arena, &position->starts) = (struct table_state_start){epoch, position->offset};
    }

    position->offset = offset;
    position->epoch = epoch;
}

int64_t position_end_of_epoch(const struct table_state_position *position, int32_t epoch)
{
    int64_t end = position->offset;
    for (int32_t i = position->starts.count; i > 0 && position->starts.items[i - 1].epoch > epoch; i--)
        end = position->starts.items[i - 1].offset;
    return end;
}

void position_rewind(struct table_state_position *position, int64_t offset, int32_t epoch)
{
    while (position->starts.count > 0 && position->starts.items[position->starts.count - 1].offset >= offset)
        position->starts.count--;

    int32_t last =
        position->starts.count > 0 ? position->starts.items[position->starts.count - 1].epoch : epoch;
    position->offset = offset;
    position->epoch = min_of(last, epoch);
}

int64_t file_deleted_rows(const struct table_state_file *file)
{
    int64_t rows = 0;
    for (int32_t i = 0; i < file->deletes.count; i++)
        rows += file->deletes.items[i].rows;
    return rows;
}

void removals_add_file(struct removals *removals, const struct table_state_file *file)
{
    vec_push(&removals->files, *file);
    if (file->deletes.count > 0)
        vec_push(&removals->deletes, *file);
}

struct table_totals state_totals(const struct table_state *state)
{
    struct table_totals totals = {.files = state->files.count};
    for (int32_t i = 0; i < state->files.count; i++) {
        const struct table_state_file *file = &state->files.items[i];
        totals.rows += file->rows;
        totals.bytes += file->size;
        totals.deleted_rows += file_deleted_rows(file);
        totals.delete_files += file->deletes.count;
        for (int32_t d = 0; d < file->deletes.count; d++)
            totals.bytes += file->deletes.items[d].size;
    }

    for (int32_t i = 0; i < state->manifests.count; i++) {
        totals.rows += state->manifests.items[i].rows;
        totals.files += state->manifests.items[i].files;
        totals.bytes += state->manifests.items[i].bytes;
    }
    return totals;
}

struct table_state_manifest state_describe_manifest(const struct table_state *state)
{
    struct table_state_manifest manifest = {.sequence = state->sequence,
                                            .nonce = state->nonce,
                                            .min_sequence = state->sequence,
                                            .files = state->files.count,
                                            .oldest_ms = INT64_MAX};

    for (int32_t i = 0; i < state->files.count; i++) {
        const struct table_state_file *file = &state->files.items[i];
        manifest.rows += file->rows;
        manifest.bytes += file->size;
        manifest.min_sequence = min_of(file->sequence, manifest.min_sequence);
        manifest.oldest_ms = min_of(file->newest_ms, manifest.oldest_ms);
    }
    return manifest;
}
