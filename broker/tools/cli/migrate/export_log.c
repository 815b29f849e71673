/* export_log.c - see export_log.h. */
#include "broker/tools/cli/migrate/export_log.h"

#include "common/minmax.h"
#include "storage/plog_changes.h"
#include "storage/plog_rolling.h"

#include <stdio.h>

static const struct plog_config log_config = {.segment_bytes = 1 << 30,
                                              .segment_ms = INT64_MAX,
                                              .index_interval_bytes = 4096,
                                              .segment_index_bytes = 10 << 20,
                                              .retention_ms = -1,
                                              .retention_bytes = -1};

static const char flush_marker_name[] = ".flushed"; /* See broker/core/replica/flush_marker.h. */

/* Is it OFFSET, an ending that Kafka knows, and then `suffix`? */
static bool is_segment_file(const char *name, const char *suffix)
{
    static const char *const endings[] = {".log", ".index", ".timeindex", ".txnindex", ".snapshot"};
    const char *ending = segment_name_offset(name) >= 0 ? strchr(name, '.') : "";
    for (size_t i = 0; i < countof(endings); i++)
        if (strncmp(ending, endings[i], strlen(endings[i])) == 0 &&
            strcmp(ending + strlen(endings[i]), suffix) == 0)
            return true;
    return false;
}

bool export_log_needs(const char *name)
{
    return is_segment_file(name, "") || is_segment_file(name, ".swap") || is_segment_file(name, ".cleaned") ||
           (segment_name_offset(name) >= 0 && strstr(name, ".digest") && !text_ends_with(name, ".deleted")) ||
           strcmp(name, "leader-epoch-checkpoint") == 0 || strcmp(name, plog_tally_name) == 0 ||
           strcmp(name, plog_gaps_name) == 0 || segment_range_parse(name).count > 0 ||
           start_marker_parse(name) > 0 || plog_is_prepared_name(name) ||
           strcmp(name, flush_marker_name) == 0;
}

/* Closes the files that wait for a sync. A log may have more of them than a process may open. */
static void close_written(struct plog *log)
{
    for (size_t i = 0; i < log->dirty.count; i++)
        file_unref(log->dirty.items[i]);
    log->dirty.count = 0;
}

static enum err check_indexes(struct plog *log)
{
    enum err err = OK;
    for (size_t i = 0; !err && i + 1 < log->segments.count; i++) {
        struct segment *segment = log->segments.items[i];
        err = segment_load_index(segment, log_config.index_interval_bytes);
        if (!err && segment->flawed)
            err = ERR_CORRUPT;
        if (!err && !segment->index_saved)
            err = plog_save_index(log, segment);
        close_written(log);
        segment_forget_index(segment);
        segment_close_files(segment);
    }
    return err;
}

struct sweep {
    struct disk *disk;
    const char *dir;
    enum err err;
};

static void remove_unless_segment(void *context, const char *name)
{
    struct sweep *sweep = context;
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", sweep->dir, name);
    if (!sweep->err && !is_segment_file(name, ""))
        sweep->err = sweep->disk->ops->remove(sweep->disk, path);
}

static enum err write_text(const struct plog *log, const char *name, struct buf *text)
{
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", log->dir, name);
    enum err err = plog_write_file(log->disk, path, text->data, text->size, NULL);
    buf_free(text);
    return err;
}

/* Without Cairn's checksums, which Kafka would not keep up to date. */
static enum err write_small_files(const struct plog *log, struct uuid topic_id)
{
    char id[UUID_TEXT];
    struct buf epochs = {0}, metadata = {0};
    buf_printf(&epochs, "0\n%zu\n", log->epochs.list.count);
    for (size_t i = 0; i < log->epochs.list.count; i++)
        buf_printf(&epochs, "%d %lld\n", log->epochs.list.items[i].epoch,
                   (long long)log->epochs.list.items[i].offset);
    buf_printf(&metadata, "version: 0\ntopic_id: %s", uuid_print(topic_id, id));
    enum err err = write_text(log, "leader-epoch-checkpoint", &epochs);
    return err_worse(err, write_text(log, "partition.metadata", &metadata));
}

/* After a crash only the flushed part is sure to be what was committed: see broker/core/replica/home.c. */
static void update_offsets(const struct plog *log, int64_t flushed, int64_t offsets[CHECKPOINT_COUNT])
{
    int64_t watermark = min_of(offsets[CHECKPOINT_WATERMARK], flushed);
    offsets[CHECKPOINT_WATERMARK] = max_of(watermark, log->start_offset);
    offsets[CHECKPOINT_RECOVERY] = log->end_offset;
    offsets[CHECKPOINT_START] = log->start_offset;
    if (offsets[CHECKPOINT_CLEANER] > log->end_offset || offsets[CHECKPOINT_CLEANER] < log->start_offset)
        offsets[CHECKPOINT_CLEANER] = 0;
}

/* As at a start: see broker/core/replica/home.c. */
static int64_t find_durable_end(struct disk *disk, const char *dir, const struct export_log *exported)
{
    char path[SEGMENT_PATH_MAX];
    struct file *marker;
    snprintf(path, sizeof path, "%s/%s", dir, flush_marker_name);
    if (disk->ops->open(disk, path, FILE_READ_ONLY, &marker))
        return 0;
    file_unref(marker);

    int64_t end = exported->offsets[CHECKPOINT_WATERMARK];
    for (size_t i = 0; exported->journals[i]; i++)
        end = journal_durable_end(exported->journals[i], exported->key, end);
    return end;
}

enum err export_log_convert(struct disk *disk, const char *dir, bool is_clean, struct export_log *exported)
{
    static const struct logger silent;
    struct sweep sweep = {.disk = disk, .dir = dir};
    struct plog_config config = log_config;
    struct plog *log;
    config.promoted_epoch = exported->promoted_epoch;
    enum err err = plog_open(&(struct plog_how){.disk = disk,
                                                .logger = &silent,
                                                .dir = dir,
                                                .config = &config,
                                                .recovery_point = exported->offsets[CHECKPOINT_RECOVERY],
                                                .start_offset = exported->offsets[CHECKPOINT_START],
                                                .durable_end = find_durable_end(disk, dir, exported),
                                                .clean = is_clean && !exported->journals[0],
                                                .lacks_start = exported->offsets[CHECKPOINT_START] <= 0},
                             &log);
    if (err)
        return err;

    for (size_t i = 0; !err && exported->journals[i]; i++)
        err = journal_replay(exported->journals[i], exported->key, log);
    update_offsets(log, log->recovery_point, exported->offsets);
    /* If nothing was written since the promotion, the last snapshot must forget the source's producers. */
    plog_cross_promotion(log, &log->producers, config.promoted_epoch, log->end_offset);
    if (!err)
        err = check_indexes(log);
    if (!err)
        err = plog_save(log);
    if (!err)
        err = disk->ops->list(disk, dir, remove_unless_segment, &sweep);
    if (!err)
        err = sweep.err ? sweep.err : write_small_files(log, exported->key.topic_id);
    plog_close(log);
    return err;
}
