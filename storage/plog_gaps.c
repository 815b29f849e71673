/*
 * plog_gaps.c - offsets that are missing between the segments of a log that Kafka wrote.
 *
 * WHY. Cairn's segments touch: each ends where the next begins, so a hole is damage. Kafka's cleaner drops
 * the last batches of a segment, or all of them, and a Kafka follower names a segment after the first batch
 * that it copies. The records do not tell such a gap from a loss, and neither do cleanup.policy and the
 * cleaner's checkpoint. Who wrote the log does.
 *
 * Kafka wrote it last if leader-epoch-checkpoint has entries and no checksum. The ends of its segments are
 * then read once, the end of the last gap goes into NAME-N/kafka-gaps-checkpoint, and the list of epochs gets
 * its checksum. Both are synced before the first append, so a hole that appears later is damage again. A log
 * without any digest is read in the same way, but only as far as it was flushed.
 *
 * int16 version 0, uint32 CRC-32C of what follows, int64 log->gaps_end. Logs without such gaps have no file.
 *
 * INVARIANT. gaps_end is at most the base offset of the active segment.
 */
#include "storage/plog.h"

#include "common/crc32c.h"
#include "common/minmax.h"
#include "storage/epochs_text.h"

#include <stdio.h>

enum { GAPS_VERSION = 0, GAPS_CRC_AT = 2, GAPS_BODY_AT = 6, GAPS_SIZE = 14 };

const char plog_gaps_name[] = "kafka-gaps-checkpoint";

static void path_in(const struct plog *log, const char *name, char path[SEGMENT_PATH_MAX])
{
    int size = snprintf(path, SEGMENT_PATH_MAX, "%s/%s", log->dir, name);
    verify(size > 0 && size < SEGMENT_PATH_MAX);
}

/* ERR_CORRUPT: the file is damaged. */
static enum err load_gaps_end(struct plog *log)
{
    char path[SEGMENT_PATH_MAX];
    struct buf bytes = {0};
    path_in(log, plog_gaps_name, path);
    enum err err = plog_read_file(log->disk, path, &bytes);
    if (!err && (bytes.size != GAPS_SIZE || get_be16(bytes.data) != GAPS_VERSION ||
                 get_be32(bytes.data + GAPS_CRC_AT) !=
                     crc32c(0, bytes.data + GAPS_BODY_AT, GAPS_SIZE - GAPS_BODY_AT)))
        err = ERR_CORRUPT;
    if (!err)
        log->gaps_end = (int64_t)get_be64(bytes.data + GAPS_BODY_AT);
    buf_free(&bytes);
    return err;
}

static enum err save_gaps_end(struct plog *log, int64_t end)
{
    char path[SEGMENT_PATH_MAX];
    uint8_t bytes[GAPS_SIZE];
    path_in(log, plog_gaps_name, path);
    put_be16(bytes, GAPS_VERSION);
    put_be64(bytes + GAPS_BODY_AT, (uint64_t)end);
    put_be32(bytes + GAPS_CRC_AT, crc32c(0, bytes + GAPS_BODY_AT, GAPS_SIZE - GAPS_BODY_AT));
    enum err err = end > 0 ? plog_write_safely(log->disk, path, bytes, sizeof bytes)
                           : log->disk->ops->remove(log->disk, path);
    if (!err && end <= 0)
        err = plog_sync_parent(log->disk, path);
    if (err && err != ERR_MISSING)
        return err;
    log->gaps_end = end;
    return OK;
}

enum err plog_limit_gaps(struct plog *log, int64_t offset)
{
    return log->gaps_end > offset ? save_gaps_end(log, offset) : OK;
}

/* *found: this segment ends with a whole batch, or is empty, and the next one begins at a later offset. */
static enum err find_gap_after(const struct plog *log, size_t number, bool *found)
{
    const struct segment *segment = log->segments.items[number];
    /* A copy, so that the log keeps no descriptor and nothing from a digest that is out of date. */
    struct segment *copy = segment_new(log->disk, log->dir, segment->base);
    struct batch_scan scan;
    struct record_batch batch;
    int64_t next = segment->base;
    copy->size = segment->size;
    enum err err = segment_scan(copy, INT64_MAX, log->config.index_interval_bytes, false, &scan);
    while (!err && !(err = scan_next(&scan, &batch)))
        next = batch_next_offset(&batch);
    *found = err == ERR_RANGE && scan.pos == segment->size && next < log->segments.items[number + 1]->base;
    scan_free(&scan);
    segment_free(copy);
    return err == ERR_IO || err_may_pass(err) ? err : OK; /* Damage is reported by whatever reads it. */
}

/* Kafka leaves a digest in place when it compacts the segment. */
static enum err drop_digest(struct plog *log, const struct segment *segment)
{
    char path[SEGMENT_PATH_MAX];
    segment_path(segment, ".digest", path);
    return plog_set_aside(log, path);
}

/* Accepts the gaps that end at `limit` or before it. */
static enum err accept_gaps(struct plog *log, int64_t limit, bool from_kafka)
{
    int64_t end = 0;
    for (size_t i = 0; i + 1 < log->segments.count && log->segments.items[i + 1]->base <= limit; i++) {
        bool found;
        enum err err = find_gap_after(log, i, &found);
        if (!err && found && from_kafka)
            err = drop_digest(log, log->segments.items[i]);
        if (err)
            return err;
        end = found ? log->segments.items[i + 1]->base : end;
    }
    if (end > 0)
        log_event(log->logger, LOG_INFO, "storage",
                  "offsets are missing between segments, as after compaction by Kafka; the gaps are accepted",
                  "dir=%s last_gap_end=%lld", log->dir, (long long)end);
    return save_gaps_end(log, end);
}

/* If Kafka wrote the list of epochs, `signed_text` gets the same list with a checksum. */
static enum err read_kafka_epochs(const struct plog *log, const char *path, struct buf *signed_text)
{
    struct buf text = {0};
    struct epochs epochs = {0};
    enum err err = plog_read_file(log->disk, path, &text);
    size_t size = text.size;
    buf_put_u8(&text, 0);
    if (!err && epochs_text_read((char *)text.data, size, &epochs) && epochs.list.count > 0 &&
        text.data[size - 2] != ' ' && text.data[size - 2] != '\t')
        epochs_text_put(&epochs, signed_text);
    epochs_free(&epochs);
    buf_free(&text);
    return err_may_pass(err) ? err : OK;
}

enum err plog_find_gaps(struct plog *log, const struct plog_how *how, bool has_gaps_file, bool has_digests)
{
    char path[SEGMENT_PATH_MAX];
    struct buf epochs = {0};
    path_in(log, "leader-epoch-checkpoint", path);
    enum err err = read_kafka_epochs(log, path, &epochs);
    if (epochs.size) {
        err = accept_gaps(log, INT64_MAX, true);
        if (!err)
            err = plog_write_safely(log->disk, path, epochs.data, epochs.size);
        buf_free(&epochs);
    } else if (!err && has_gaps_file) {
        err = load_gaps_end(log);
        if (err == ERR_CORRUPT) {
            log_event(log->logger, LOG_WARN, "storage",
                      "the checkpoint of offset gaps from Kafka's compaction is corrupt; rebuilding it from "
                      "the segments",
                      "file=%s/%s", log->dir, plog_gaps_name);
            err = accept_gaps(log, INT64_MAX, false);
        }
    } else if (!err && !has_digests && !log->lacks_segments && log->segments.count > 1) {
        err = accept_gaps(log, how->clean ? INT64_MAX : how->recovery_point, false);
    }
    return err ? err : plog_limit_gaps(log, plog_active(log)->base);
}

/* ---- a gap at the end of the log ---- */

static enum err write_empty_batch(const struct plog *log, struct segment *segment)
{
    struct buf bytes = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct batch_writer writer = {.base_timestamp = -1, .max_timestamp = -1};
    int32_t epoch = epochs_at(&log->epochs, segment->base);
    meta.base_offset = segment->base;
    meta.leader_epoch = max_of(epoch, 0);
    batch_finish(&writer, &meta, &bytes);
    enum err err = plog_write_safely(log->disk, segment->path, bytes.data, bytes.size);
    segment->size = (int64_t)bytes.size;
    buf_free(&bytes);
    return err;
}

/*
 * Consumers, followers, coordinators and moves reach the log end offset only by a batch that ends there. So a
 * final gap gets what Kafka's cleaner keeps for the same reason: a batch without records at its last offset.
 * It has a segment of its own, and no file with records changes.
 */
enum err plog_close_final_gap(struct plog *log)
{
    struct segment *active = plog_active(log);
    size_t count = log->segments.count;
    bool found = false;
    if (count < 2 || active->size > 0 || active->base > log->gaps_end || active->base <= log->start_offset)
        return OK;
    enum err err = find_gap_after(log, count - 2, &found);
    const struct segment *before = log->segments.items[count - 2];
    if (err || !found || (before->size > 0 && before->base == active->base - 1))
        return err; /* The latter has a damaged offset, and must not be replaced. */
    struct segment *segment = segment_new(log->disk, log->dir, active->base - 1);
    err = write_empty_batch(log, segment);
    if (err) {
        segment_free(segment);
        return err;
    }
    log->segments.count--;
    if (vec_last(&log->segments)->base == segment->base) { /* An empty file had this name. */
        segment_free(vec_last(&log->segments));
        log->segments.count--;
    }
    vec_push(&log->segments, segment);
    vec_push(&log->segments, active);
    plog_check(log);
    err = segment_rebuild_index(segment, log->config.index_interval_bytes);
    return err ? err : plog_save_index(log, segment);
}
