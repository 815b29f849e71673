/* export_state.c - see export_state.h. */
#include "broker/tools/cli/migrate/export_state.h"

#include "broker/base/metadata/kraft_records.h"
#include "broker/core/cluster/replay.h"
#include "common/crc32c.h"
#include "messages.h"
#include "protocol/record_iter.h"
#include "storage/plog.h"

#include <stdio.h>
#include <stdlib.h>

enum { PATH_SIZE = SEGMENT_PATH_MAX + 64 };

struct snapshot_id {
    long long offset;
    int epoch;
};

struct reader {
    struct disk *disk;
    const char *dir;
    struct export_state *state;
    VEC(struct snapshot_id) snapshots; /* Ascending, as are the segments. */
    VEC(int64_t) segments;
    char path[PATH_SIZE]; /* Of the file that is being read. */
};

/* ---- batches ---- */

static void take_voters(struct export_state *state, const struct voters_record *record)
{
    state->voters.count = 0;
    for (int32_t i = 0; i < record->voters.count; i++) {
        const struct voters_record_voter *from = &record->voters.items[i];
        struct export_voter *voter = vec_add(&state->voters);
        voter->place.id = from->voter_id;
        voter->directory = from->voter_directory_id;
        if (from->endpoints.count <= 0)
            continue;
        snprintf(voter->place.host, HOST_MAX, "%.*s", STR_ARG(from->endpoints.items[0].host));
        voter->place.port = from->endpoints.items[0].port;
    }
}

/* `types` gets a bit for each control record. */
static enum err read_control(struct export_state *state, const struct record_batch *batch, unsigned *types)
{
    struct record_iter iter;
    struct record record;
    struct arena arena = {0};
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record)) {
        unsigned type = record.key.size == 4 ? get_be16(record.key.data + 2) : 0;
        *types |= type <= CONTROL_VOTERS ? 1u << type : 0;
        if (type != CONTROL_VOTERS)
            continue;
        void *voters;
        struct cursor in =
            cursor_of(record.value.data, record.value.size > 0 ? (size_t)record.value.size : 0);
        err = wire_decode(&voters_record_message, 0, &in, &arena, &voters);
        if (!err)
            take_voters(state, voters);
    }
    if (!err && iter.in.bad)
        err = ERR_CORRUPT;
    record_iter_free(&iter);
    arena_free(&arena);
    return err;
}

static enum err apply_batch(struct export_state *state, const struct record_batch *batch, unsigned *types)
{
    if (batch->base_offset < 0 || batch->base_offset > INT64_MAX / 2)
        return ERR_CORRUPT;
    enum err err = batch->attributes & BATCH_CONTROL ? read_control(state, batch, types) : OK;
    return err ? err : quorum_replay(state->image, batch, NULL, NULL);
}

enum err export_state_load(struct export_state *state, const uint8_t *data, size_t size)
{
    struct record_batch batch;
    unsigned types = 0;
    for (size_t pos = 0; pos < size; pos += (size_t)batch.size) {
        if (batch_view(data + pos, size - pos, &batch) || !batch_crc_ok(&batch))
            return ERR_CORRUPT;
        enum err err = apply_batch(state, &batch, &types);
        if (err)
            return err;
    }
    bool is_cut = (types & 1u << CONTROL_HEADER) && !(types & 1u << CONTROL_FOOTER);
    return size == 0 || is_cut ? ERR_CORRUPT : OK;
}

/* ---- files ---- */

static void note_name(void *context, const char *name)
{
    static const char digits[] = "0123456789";
    struct reader *reader = context;
    if (strspn(name, digits) != 20)
        return;
    long long offset = strtoll(name, NULL, 10);
    const char *rest = name + 20;
    if (strcmp(rest, ".log") == 0)
        vec_push(&reader->segments, offset);
    if (*rest != '-' || strspn(rest + 1, digits) != 10 || strcmp(rest + 11, ".checkpoint") != 0)
        return;
    long long epoch = strtoll(rest + 1, NULL, 10);
    if (epoch < INT32_MAX)
        vec_push(&reader->snapshots, ((struct snapshot_id){offset, (int)epoch}));
}

static enum err read_snapshot(struct reader *reader, struct snapshot_id id)
{
    struct buf bytes = {0};
    snprintf(reader->path, PATH_SIZE, "%s/%020lld-%010d.checkpoint", reader->dir, id.offset, id.epoch);
    enum err err = plog_read_file(reader->disk, reader->path, &bytes);
    if (!err)
        err = export_state_load(reader->state, bytes.data, bytes.size);
    reader->state->image->next_offset = id.offset;
    reader->state->image->epoch = id.epoch;
    buf_free(&bytes);
    return err;
}

/* ERR_RANGE: the log ends in this segment, with a torn write or with records that a snapshot replaced. */
static enum err read_segment(struct reader *reader, int64_t base)
{
    const struct image *image = reader->state->image;
    struct file *file;
    struct batch_scan scan;
    struct record_batch batch;
    unsigned types = 0;
    snprintf(reader->path, PATH_SIZE, "%s/%020lld.log", reader->dir, (long long)base);
    enum err err = reader->disk->ops->open(reader->disk, reader->path, FILE_READ_ONLY, &file);
    if (err)
        return err;
    scan_init(&scan, file, 0, file->ops->size(file), true);
    while (!err && scan.pos < scan.end) {
        err = scan_next(&scan, &batch);
        if (!err && batch.base_offset < image->next_offset && batch_next_offset(&batch) <= image->next_offset)
            continue;
        if (err == ERR_CORRUPT || err == ERR_UNSUPPORTED ||
            (!err && (batch.base_offset != image->next_offset || batch.leader_epoch < image->epoch)))
            err = ERR_RANGE;
        if (!err)
            err = apply_batch(reader->state, &batch, &types);
    }
    scan_free(&scan);
    file_unref(file);
    return err;
}

static enum err read_log(struct reader *reader)
{
    enum err err = OK;
    for (size_t i = 0; !err && i < reader->segments.count; i++) {
        int64_t next = reader->state->image->next_offset;
        if (i + 1 < reader->segments.count && reader->segments.items[i + 1] <= next)
            continue;
        if (reader->segments.items[i] > next)
            break;
        err = read_segment(reader, reader->segments.items[i]);
    }
    return err == ERR_RANGE ? OK : err;
}

static int64_t number_of(const char *json, const char *name)
{
    const char *at = strstr(json, name);
    return at ? strtoll(at + strlen(name), NULL, 10) : 0;
}

/* Up to where the log is known to have been on disk: see broker/core/quorum/quorum_state.c. */
static int64_t read_flushed(struct reader *reader)
{
    char path[PATH_SIZE];
    struct buf text = {0}, note = {0};
    int64_t flushed = 0;
    snprintf(path, sizeof path, "%s/quorum-state", reader->dir);
    if (!plog_read_file(reader->disk, path, &text)) {
        buf_put_u8(&text, 0);
        int64_t epoch = number_of((char *)text.data, "\"leaderEpoch\":");
        flushed = number_of((char *)text.data, "\"flushed\":");
        reader->state->quorum_epoch = epoch > 0 && epoch < INT32_MAX ? (int32_t)epoch : 0;
        reader->state->is_partial = number_of((char *)text.data, "\"lostRecords\":") != 0;
    }
    snprintf(path, sizeof path, "%s/quorum-flushed", reader->dir);
    if (!plog_read_file(reader->disk, path, &note) && note.size == 12 &&
        get_be32(note.data + 8) == crc32c(0, note.data, 8) && (int64_t)get_be64(note.data) > flushed)
        flushed = (int64_t)get_be64(note.data);
    buf_free(&text);
    buf_free(&note);
    return flushed;
}

enum err export_state_read(struct disk *disk, const char *dir, struct export_state *state, struct buf *why)
{
    struct reader reader = {.disk = disk, .dir = dir, .state = state};
    *state = (struct export_state){.image = image_new()};
    snprintf(reader.path, PATH_SIZE, "%s", dir);
    enum err err = disk->ops->list(disk, dir, note_name, &reader);
    if (!err && reader.snapshots.count)
        err = read_snapshot(&reader, vec_last(&reader.snapshots));
    if (!err)
        err = read_log(&reader);
    int64_t flushed = err ? 0 : read_flushed(&reader);
    if (err == ERR_UNSUPPORTED) {
        buf_printf(why,
                   "%s has a metadata record that this version does not know; export with the version "
                   "of Cairn that the cluster ran",
                   reader.path);
    } else if (err) {
        buf_printf(why, "cannot read the cluster metadata in %s: %s", reader.path, err_text(err));
    } else if (state->image->next_offset < flushed) {
        buf_printf(why,
                   "%s is corrupt: the metadata log ends at offset %lld, but was flushed up to %lld. Start "
                   "the cluster so that the node repairs it, then stop it again",
                   reader.path, (long long)state->image->next_offset, (long long)flushed);
        err = ERR_CORRUPT;
    }
    vec_free(&reader.snapshots);
    vec_free(&reader.segments);
    return err;
}

struct voters_record *export_state_voters(const struct export_state *state, const char *listener,
                                          struct arena *arena)
{
    struct voters_record *record = wire_new(arena, voters_record);
    wire_array(arena, &record->voters, voters_record_voter, (int32_t)state->voters.count);
    for (size_t i = 0; i < state->voters.count; i++) {
        const struct export_voter *from = &state->voters.items[i];
        struct voters_record_voter *voter = &record->voters.items[i];
        voter->voter_id = from->place.id;
        voter->voter_directory_id = from->directory;
        voter->kraft_version_feature.max_supported_version = KRAFT_VERSION;
        wire_array(arena, &voter->endpoints, voters_record_endpoint, 1);
        voter->endpoints.items[0] = (struct voters_record_endpoint){
            str_of(listener), str_of(from->place.host), (uint16_t)from->place.port};
    }
    return record;
}

const struct export_voter *export_state_voter(const struct export_state *state, int32_t id)
{
    for (size_t i = 0; i < state->voters.count; i++)
        if (state->voters.items[i].place.id == id)
            return &state->voters.items[i];
    return NULL;
}

void export_state_free(struct export_state *state)
{
    image_free(state->image);
    vec_free(&state->voters);
    state->image = NULL;
}
