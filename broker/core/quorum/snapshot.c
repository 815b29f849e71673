/*
 * snapshot.c - the metadata as a file, so that the log needs not be kept for ever (KIP-630).
 *
 * OFFSET-EPOCH.checkpoint holds the same records as the log, as few as describe the state below OFFSET.
 * It is written beside its name, synced and renamed: a file with the right name is whole. Its batches have
 * checksums, and a header promises a footer; a rotten one is passed over for an older one, or fetched again.
 *
 * A new one ends the old one and the log behind that. So a leader puts it off while somebody catches up by
 * those two, or a slow one would begin anew for ever; but not for one who is silent, and not beyond
 * metadata.max.retention.bytes of log.
 */
#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/tiers.h"
#include "broker/core/cluster/identity.h"
#include "broker/core/cluster/replay.h"
#include "broker/core/controller/controller.h"
#include "broker/core/quorum/quorum.h"
#include "common/bugs.h"
#include "protocol/record_iter.h"
#include "storage/plog_changes.h"
#include "storage/plog_rolling.h"

#include <stdio.h>
#include <stdlib.h>

enum { BATCH_BYTES = 512 * 1024, FETCH_BYTES = 1024 * 1024 };
enum { MAKE_AGAIN_MS = 10000 };               /* After a failure: all metadata is written each time. */
enum { SILENT_MS = SNAPSHOT_PART_MS + 5000 }; /* Who asks for nothing so long does not catch up any more. */

static void path_in(const char *dir, struct metadata_snapshot id, const char *ending,
                    char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/%020lld-%010d.checkpoint%s", dir, (long long)id.offset, id.epoch,
             ending);
}

static void path_of(const struct quorum *quorum, struct metadata_snapshot id, const char *ending,
                    char path[SEGMENT_PATH_MAX])
{
    path_in(quorum->dir, id, ending, path);
}

void snapshot_path(const struct quorum *quorum, struct metadata_snapshot id, char path[SEGMENT_PATH_MAX])
{
    path_of(quorum, id, "", path);
}

/* ---- reading ---- */

static bool begins_with(const struct record_batch *batch, enum control_type type)
{
    struct record_iter iter;
    struct record record;
    if (!(batch->attributes & BATCH_CONTROL))
        return false;
    bool does = !record_iter_init(&iter, batch, BATCH_UNPACKED_MAX) && record_next(&iter, &record) &&
                record.key.size == 4 && get_be16(record.key.data + 2) == type;
    record_iter_free(&iter);
    return does;
}

enum err snapshot_decode(const struct buf *bytes, struct metadata_snapshot id,
                         struct snapshot_content *content)
{
    struct image *image = image_new();
    enum err err = OK;
    struct record_batch batch = {0}, first = {0};
    for (size_t at = 0; !err && at < bytes->size; at += (size_t)batch.size) {
        err = batch_view(bytes->data + at, bytes->size - at, &batch);
        if (!err && !batch_crc_ok(&batch))
            err = ERR_CORRUPT;
        if (at == 0)
            first = batch;
        /* Before the first record there is no metadata: see bootstrap.c. */
        if (!err && (id.offset > 0 || (batch.attributes & BATCH_CONTROL)))
            err = quorum_replay(image, &batch, NULL, NULL);
    }
    if (!err &&
        (!bytes->size || (begins_with(&first, CONTROL_HEADER) && !begins_with(&batch, CONTROL_FOOTER))))
        err = ERR_CORRUPT;
    if (err) {
        image_free(image);
        return err;
    }

    image->next_offset = id.offset;
    image->epoch = id.epoch;
    content->image = image;
    buf_put(&content->first_batch, bytes->data, (size_t)first.size);
    return OK;
}

void snapshot_content_free(struct snapshot_content *content)
{
    image_free(content->image);
    buf_free(&content->first_batch);
}

/* Takes the image out of `content`, and puts the snapshot's voters in the place of those in the log. */
static struct image *take_content(struct quorum *quorum, struct snapshot_content *content)
{
    struct record_batch first;
    if (!batch_view(content->first_batch.data, content->first_batch.size, &first))
        voters_note(quorum, &first, -1);

    struct image *image = content->image;
    content->image = NULL;
    return image;
}

static enum err read_content(struct quorum *quorum, struct metadata_snapshot id,
                             struct snapshot_content *content)
{
    char path[SEGMENT_PATH_MAX];
    path_of(quorum, id, "", path);

    struct buf bytes = {0};
    enum err err = plog_read_file(quorum->runtime->env->disk, path, &bytes);
    if (!err)
        err = snapshot_decode(&bytes, id, content);
    buf_free(&bytes);

    if (err)
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft", "cannot read a metadata snapshot",
                  "file=%s error=\"%s\"", path, err_text(err));
    return err;
}

struct listing {
    VEC(struct metadata_snapshot) found;
};

static void note(void *context, const char *name)
{
    long long offset;
    int epoch, used = 0;
    if (sscanf(name, "%20lld-%10d.checkpoint%n", &offset, &epoch, &used) == 2 && used && !name[used])
        vec_push(&((struct listing *)context)->found, ((struct metadata_snapshot){offset, epoch}));
}

/* One that never became whole, when this node or its leader ended, or the way was cut. */
static void drop_part(void *context, const char *name)
{
    const struct quorum *quorum = context;
    struct disk *disk = quorum->runtime->env->disk;
    char path[SEGMENT_PATH_MAX + 256];
    snprintf(path, sizeof path, "%s/%s", quorum->dir, name);
    if (text_ends_with(name, ".checkpoint.part") && disk->ops->remove(disk, path))
        log_event(&quorum->runtime->logger, LOG_WARN, "raft", "cannot delete an incomplete metadata snapshot",
                  "file=%s", path);
}

enum err snapshot_load(struct quorum *quorum)
{
    struct listing listing = {0};
    struct image *image = NULL;
    struct disk *disk = quorum->runtime->env->disk;
    enum err err = disk->ops->list(disk, quorum->dir, drop_part, quorum);
    if (!err)
        err = disk->ops->list(disk, quorum->dir, note, &listing);
    for (size_t i = listing.found.count; i > 0 && !image && err != ERR_IO && !err_may_pass(err); i--) {
        struct snapshot_content content = {0};
        err = read_content(quorum, listing.found.items[i - 1], &content);
        if (!err) {
            image = take_content(quorum, &content);
            quorum->snapshot = listing.found.items[i - 1];
        }
        snapshot_content_free(&content);
    }
    vec_free(&listing.found);
    if (image)
        quorum->hooks.adopt(quorum->hooks.owner, image);
    return err == ERR_IO || err_may_pass(err) ? err : OK;
}

static enum err set_older_aside(struct plog_change *change)
{
    struct listing listing = {0};
    enum err err = change->disk->ops->list(change->disk, change->path, note, &listing);
    for (size_t i = 0; !err && i < listing.found.count; i++) {
        char path[SEGMENT_PATH_MAX];
        path_in(change->path, listing.found.items[i], "", path);
        if (listing.found.items[i].offset < change->first)
            err = change_set_aside(change, path);
    }
    vec_free(&listing.found);
    return err;
}

struct removal {
    struct job job; /* First. */
    struct quorum *quorum;
    char *path;
    enum err err;
};

static void remove_work(struct job *job)
{
    struct removal *removal = (struct removal *)(void *)job;
    struct disk *disk = removal->quorum->runtime->env->disk;
    removal->err = disk->ops->remove(disk, removal->path);
}

static void remove_done(struct job *job)
{
    struct removal *removal = (struct removal *)(void *)job;
    if (removal->err && removal->err != ERR_MISSING) /* The next process finds it again. */
        log_event(&removal->quorum->runtime->logger, LOG_WARN, "raft", "cannot delete an old metadata file",
                  "file=%s error=\"%s\"", removal->path, err_text(removal->err));
    mem_free(removal->path);
    mem_free(removal);
}

/* The log in front of the snapshot is needed no more, nor are older snapshots. */
static void cut_log(struct quorum *quorum)
{
    plog_cut_start(quorum->log, quorum->snapshot.offset);
    plog_change_later(quorum->log, &(struct plog_change){.work = set_older_aside,
                                                         .complaint = "cannot rename a file for deletion",
                                                         .path = quorum->dir,
                                                         .first = quorum->snapshot.offset});
}

void snapshot_remove_garbage(struct quorum *quorum)
{
    plog_collect_changes(quorum->log);
    for (size_t i = 0; i < quorum->log->garbage.count; i++) {
        struct removal *removal = mem_zalloc(sizeof *removal);
        /* To free a large file can last: neither syncs nor the next snapshot shall wait for that. */
        removal->job = (struct job){.work = remove_work, .done = remove_done, .lane = &quorum->snapshot};
        removal->quorum = quorum;
        removal->path = quorum->log->garbage.items[i];
        quorum->runtime->env->ops->submit(quorum->runtime->env, &removal->job);
    }
    quorum->log->garbage.count = 0;
}

/* ---- those who catch up ---- */

static void wait_for(struct quorum *quorum, int32_t id)
{
    enum { MOST = 10000 }; /* Anybody can name ever new ids. */
    if (id >= 0 && (quorum->latecomers.count < MOST || map_get_int(&quorum->latecomers, id)))
        map_put_int(&quorum->latecomers, id, (void *)(intptr_t)(env_now(quorum->runtime->env) + SILENT_MS));
}

void snapshot_note_fetch(struct quorum *quorum, const struct raft_fetch *fetch,
                         const struct raft_fetch_answer *answer)
{
    if (answer->verdict || answer->diverged)
        return;
    if (!answer->snapshot && fetch->offset >= quorum->raft.high_watermark) /* No snapshot goes further. */
        map_remove_int(&quorum->latecomers, fetch->id);
    else if (answer->snapshot || map_get_int(&quorum->latecomers, fetch->id))
        wait_for(quorum, fetch->id);
}

static bool is_put_off(struct quorum *quorum)
{
    int64_t most = config_int(quorum->runtime->config, "metadata.max.retention.bytes");
    void *until_ms;
    for (size_t at = 0; quorum->raft.role == RAFT_LEADER && map_next(&quorum->latecomers, &at, &until_ms);)
        if (env_now(quorum->runtime->env) < (intptr_t)until_ms)
            return most < 0 || plog_size(quorum->log) < most;
    map_free(&quorum->latecomers);
    return false;
}

/* ---- making ---- */

struct making {
    struct job job; /* First. */
    struct quorum *quorum;
    struct metadata_snapshot id;
    struct buf bytes;
    struct image *image; /* A clone, which the job encodes. Only the control loop may free it. */
    struct batch_writer writer, footer;
    int64_t next, wall_ms;
    char path[SEGMENT_PATH_MAX];
    char dir[SEGMENT_PATH_MAX];
    enum err err;
};

static void finish_batch(struct making *making, int16_t attributes)
{
    if (making->writer.count == 0)
        return;
    int32_t count = making->writer.count;
    batch_finish(&making->writer,
                 &(struct batch_meta){.base_offset = making->next,
                                      .leader_epoch = making->id.epoch,
                                      .attributes = attributes,
                                      .producer_id = -1,
                                      .producer_epoch = -1,
                                      .base_sequence = -1},
                 &making->bytes);
    making->next += count;
}

static void put_record(void *context, const struct meta_record *record)
{
    struct making *making = context;
    struct buf value = {0};
    meta_encode(record, &value);
    batch_add(&making->writer, &(struct record_data){.timestamp = making->wall_ms,
                                                     .key = {NULL, -1},
                                                     .value = {value.data, (int32_t)value.size}});
    buf_free(&value);
    if (making->writer.records.size > BATCH_BYTES)
        finish_batch(making, 0);
}

static void encode_image(struct making *making)
{
    image_each_record(making->image, put_record, making);
    finish_batch(making, 0);
    buf_free(&making->writer.records);

    making->writer = making->footer;
    making->footer = (struct batch_writer){0};
    finish_batch(making, BATCH_CONTROL);
}

static void write_work(struct job *job)
{
    struct making *making = (struct making *)(void *)job;
    struct disk *disk = making->quorum->runtime->env->disk;
    char part[SEGMENT_PATH_MAX + 8];
    struct file *file;
    encode_image(making);

    snprintf(part, sizeof part, "%s.part", making->path);
    making->err = disk->ops->open(disk, part, FILE_CREATE, &file);
    if (making->err)
        return;
    making->err = file->ops->truncate(file, 0);
    if (!making->err)
        making->err = file->ops->write(file, 0, making->bytes.data, making->bytes.size);
    if (!making->err && !has_bug(BUG_SNAPSHOT_UNSYNCED))
        making->err = file->ops->sync(file);
    if (!making->err)
        making->err = disk->ops->rename(disk, part, making->path);
    if (!making->err)
        making->err = disk->ops->sync_dir(disk, making->dir);
    file_unref(file);
}

static void write_done(struct job *job)
{
    struct making *making = (struct making *)(void *)job;
    struct quorum *quorum = making->quorum;
    quorum->making_snapshot = false;
    if (making->err) {
        quorum->snapshot_ms = env_now(quorum->runtime->env) + MAKE_AGAIN_MS;
        log_event(&quorum->runtime->logger, LOG_WARN, "raft", "cannot write a metadata snapshot",
                  "file=%s error=\"%s\"", making->path, err_text(making->err));
        if (making->err == ERR_IO)
            dirs_metadata_failed(quorum->log_dirs, quorum->dir, making->err);
    } else if (making->id.offset >= quorum->snapshot.offset) {
        quorum->snapshot = making->id;
        quorum->made_bytes = (int64_t)making->bytes.size;
        quorum->scrubber.snapshot_rotten = false;
        log_event(&quorum->runtime->logger, LOG_INFO, "raft", "wrote a metadata snapshot",
                  "offset=%lld bytes=%zu", (long long)making->id.offset, making->bytes.size);
        cut_log(quorum);
    }
    image_free(making->image);
    buf_free(&making->writer.records);
    buf_free(&making->footer.records);
    buf_free(&making->bytes);
    mem_free(making);
}

static struct job *begin_making(struct quorum *quorum)
{
    const struct image *image = quorum->view->image;
    struct making *making = mem_zalloc(sizeof *making);
    making->job = (struct job){.work = write_work, .done = write_done};
    making->quorum = quorum;
    making->id = (struct metadata_snapshot){image->next_offset, image->epoch};
    making->wall_ms = env_wall(quorum->runtime->env);
    path_of(quorum, making->id, "", making->path);
    snprintf(making->dir, sizeof making->dir, "%s", quorum->dir);
    quorum_add_control(
        quorum, &making->writer, CONTROL_HEADER, &snapshot_header_record_message,
        &(struct snapshot_header_record){.last_contained_log_timestamp = quorum->view->decided_ms});
    voters_add_record(quorum, &making->writer, making->id.offset);
    finish_batch(making, BATCH_CONTROL);
    making->image =
        image_clone(has_bug(BUG_SNAPSHOT_AHEAD) && quorum->controller ? quorum->controller->image : image);
    quorum_add_control(quorum, &making->footer, CONTROL_FOOTER, &snapshot_footer_record_message,
                       &(struct snapshot_footer_record){0});
    quorum->making_snapshot = true;
    /* The next segment starts here, so that this one can go as a whole. */
    if (plog_roll(quorum->log))
        log_event(&quorum->runtime->logger, LOG_WARN, "raft", "cannot roll a new segment of the metadata log",
                  "%s", "");
    return &making->job;
}

void snapshot_make_now(struct quorum *quorum)
{
    if (quorum->making_snapshot || quorum->view->image->next_offset == 0)
        return;
    struct job *job = begin_making(quorum);
    write_work(job);
    write_done(job);
}

/*
 * Each upload to the remote store adds a record that replaces the last one, so the log grows while the
 * metadata does not. A start would mostly replay records that no longer count.
 */
static bool is_log_long(const struct quorum *quorum)
{
    enum { TIERED_BYTES_MIN = 512 << 10, SNAPSHOTS_IN_LOG = 4 };
    int64_t size = plog_size(quorum->log);
    return size >= quorum->snapshot_bytes ||
           (size >= TIERED_BYTES_MIN && size >= SNAPSHOTS_IN_LOG * quorum->made_bytes &&
            image_tier_generations(quorum->view->image).count &&
            !config_given(quorum->runtime->config, "metadata.log.max.record.bytes.between.snapshots"));
}

void snapshot_make_if_due(struct quorum *quorum)
{
    const struct image *image = quorum->view->image;
    bool due = image->next_offset > quorum->snapshot.offset && is_log_long(quorum) && !is_put_off(quorum);
    if (quorum->making_snapshot || quorum->incoming || !(due || quorum_wants_snapshot(quorum)) ||
        env_now(quorum->runtime->env) < quorum->snapshot_ms)
        return;
    if (!quorum_wants_snapshot(quorum) && !plog_prepare_roll(quorum->log))
        return;
    if (due && quorum->latecomers.count)
        log_event(&quorum->runtime->logger, LOG_WARN, "raft",
                  "the metadata log exceeds metadata.max.retention.bytes; nodes that are still catching up "
                  "must start again from a new snapshot",
                  "bytes=%lld", (long long)plog_size(quorum->log));
    quorum->runtime->env->ops->submit(quorum->runtime->env, begin_making(quorum));
}

/* ---- giving it to a follower ---- */

/* To take all of it can last, and a voter fetches nothing else meanwhile. It has not left its leader. */
static void note_follower(struct quorum *quorum, int32_t id,
                          const struct fetch_snapshot_request_partition *asked)
{
    struct raft *raft = &quorum->raft;
    struct raft_voter *voter = raft_voter_of(raft, id);
    if (raft->role == RAFT_LEADER && asked->current_leader_epoch == raft->durable.epoch && voter &&
        uuid_eq(voter->directory, asked->replica_directory_id))
        voter->fetched_ms = env_now(quorum->runtime->env);
}

void quorum_on_fetch_snapshot(struct quorum *quorum, struct request *request)
{
    const struct fetch_snapshot_request *asked = request->body;
    struct arena *arena = &request->arena;
    struct fetch_snapshot_response *response = wire_new(arena, fetch_snapshot_response);
    bool stranger = node_is_stranger(quorum->log_dirs, asked->cluster_id, request);
    if (stranger || asked->topics.count != 1 || asked->topics.items[0].partitions.count != 1) {
        response->error_code = stranger ? KE_INCONSISTENT_CLUSTER_ID : KE_INVALID_REQUEST;
        request_reply(request, response);
        return;
    }
    const struct fetch_snapshot_request_partition *want = &asked->topics.items[0].partitions.items[0];
    struct metadata_snapshot id = {want->snapshot_id.end_offset, want->snapshot_id.epoch};
    note_follower(quorum, asked->replica_id, want);
    wire_array(arena, &response->topics, fetch_snapshot_response_topic, 1);
    response->topics.items[0].name = STR(METADATA_TOPIC);
    wire_array(arena, &response->topics.items[0].partitions, fetch_snapshot_response_partition, 1);
    struct fetch_snapshot_response_partition *partition = &response->topics.items[0].partitions.items[0];
    partition->snapshot_id.end_offset = id.offset;
    partition->snapshot_id.epoch = id.epoch;
    partition->current_leader.leader_id = quorum->raft.durable.leader_id;
    partition->current_leader.leader_epoch = quorum->raft.durable.epoch;
    char path[SEGMENT_PATH_MAX];
    path_of(quorum, id, "", path);
    struct file *file = NULL;
    if (quorum->raft.role != RAFT_LEADER)
        partition->error_code = KE_NOT_LEADER_OR_FOLLOWER;
    else if (quorum->runtime->env->disk->ops->open(quorum->runtime->env->disk, path, FILE_READ_ONLY, &file))
        partition->error_code = KE_SNAPSHOT_NOT_FOUND;
    else if (want->position < 0 || want->position > file->ops->size(file))
        partition->error_code = KE_POSITION_OUT_OF_RANGE;
    if (!partition->error_code) {
        int64_t left = file->ops->size(file) - want->position;
        int32_t most =
            asked->max_bytes > 0 && asked->max_bytes < FETCH_BYTES ? asked->max_bytes : FETCH_BYTES;
        wait_for(quorum, asked->replica_id);
        partition->size = file->ops->size(file);
        partition->position = want->position;
        if (left > 0)
            partition->unaligned_records = (struct records){
                .size = (int32_t)(left < most ? left : most), .file = file_ref(file), .pos = want->position};
    }
    file_unref(file);
    request_reply(request, response);
}

/* ---- taking one from the leader ---- */

struct file *snapshot_open_part(struct quorum *quorum, struct metadata_snapshot id)
{
    char part[SEGMENT_PATH_MAX];
    path_of(quorum, id, ".part", part);
    struct disk *disk = quorum->runtime->env->disk;
    struct file *file = NULL;
    enum err err = quorum->making_snapshot ? OK : disk->ops->list(disk, quorum->dir, drop_part, quorum);
    if (!err)
        err = disk->ops->open(disk, part, FILE_CREATE, &file);
    if (!err)
        err = file->ops->truncate(file, 0);
    if (err) {
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft", "cannot write a metadata snapshot",
                  "file=%s error=\"%s\"", part, err_text(err));
        file_unref(file);
    }
    return err ? NULL : file;
}

enum err snapshot_install(struct quorum *quorum, struct metadata_snapshot id, struct file *file,
                          struct snapshot_content *content)
{
    struct disk *disk = quorum->runtime->env->disk;
    char part[SEGMENT_PATH_MAX], path[SEGMENT_PATH_MAX];
    path_of(quorum, id, ".part", part);
    path_of(quorum, id, "", path);
    enum err err = file->ops->sync(file);
    if (!err) /* Once it has its name the old log goes, be it at the next start: see open_log(). */
        err = state_writer_lower_now(quorum, id.offset);
    if (!err)
        err = disk->ops->rename(disk, part, path);
    if (!err)
        err = disk->ops->sync_dir(disk, quorum->dir);
    if (!err && !content->image)
        err = read_content(quorum, id, content);
    if (err)
        return err;

    struct image *image = take_content(quorum, content);
    /* Only now, with the state safe, does the old log go. */
    err = plog_restart(quorum->log, id.offset);
    if (err) {
        image_free(image);
        return err;
    }
    quorum->snapshot = id;
    quorum->scrubber.snapshot_rotten = false;
    spare_image_drop(quorum);
    quorum->hooks.adopt(quorum->hooks.owner, image);
    raft_on_flushed(&quorum->raft, quorum->log->recovery_point);
    if (quorum->raft.high_watermark < id.offset)
        quorum->raft.high_watermark = id.offset;
    cut_log(quorum);
    log_event(&quorum->runtime->logger, LOG_INFO, "raft",
              "loaded a metadata snapshot fetched from the quorum leader", "offset=%lld",
              (long long)id.offset);
    return OK;
}
