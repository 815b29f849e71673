/*
 * plog_swap.c - putting a compacted segment in the place of others, whenever a crash may come.
 *
 * 1. N.log.cleaned and its indexes are written and synced.
 * 2. They become N.*.swap. As long as one .cleaned is left, the next start sets all of them aside.
 * 3. The old segments are set aside.
 * 4. N.*.swap become N.*, the .log first. From 2 on, the next start goes on where a crash came.
 *
 * Kafka uses the same names with the same meaning, and either can finish what the other began.
 */
#include "storage/plog.h"

#include "common/bugs.h"
#include "storage/plog_changes.h"

#include <stdio.h>
#include <stdlib.h>

static enum err rename_one(struct plog *log, const char *path, const char *from, const char *to)
{
    char old[SEGMENT_PATH_MAX + 16], new[SEGMENT_PATH_MAX + 16];
    text_join(old, sizeof old, str_of(path), from);
    text_join(new, sizeof new, str_of(path), to);
    return log->disk->ops->rename(log->disk, old, new);
}

static enum err rename_log(struct plog_change *change)
{
    return change->disk->ops->rename(change->disk, change->path, change->new_path);
}

static enum err rename_if_there(struct plog_change *change)
{
    enum err err = rename_log(change);
    return err == ERR_MISSING ? OK : err;
}

static void rename_files(struct plog *log, const struct segment *segment, const char *from, const char *to)
{
    for (int i = 0; i < SEGMENT_FILES; i++) {
        char path[SEGMENT_PATH_MAX], old[SEGMENT_PATH_MAX + 16], new[SEGMENT_PATH_MAX + 16];
        segment_path(segment, segment_endings[i], path);
        text_join(old, sizeof old, str_of(path), from);
        text_join(new, sizeof new, str_of(path), to);
        plog_change_later(log, &(struct plog_change){.work = i == 0 ? rename_log : rename_if_there,
                                                     .failure = CHANGE_FINAL,
                                                     .complaint = "cannot rename a compacted segment file",
                                                     .path = old,
                                                     .new_path = new});
    }
}

enum err plog_swap(struct plog *log, size_t first, size_t count, struct segment *next)
{
    verify(count > 0 && first + count < log->segments.count &&
           log->segments.items[first]->base == next->base);
    plog_forget_rot(log, next->base, log->segments.items[first + count]->base);
    log->swaps++;
    if (log->epochs_unsaved) /* The first records of one may be among those that go. */
        plog_save_epochs(log);
    /* Not only when all is compacted: it may never come to that. */
    plog_keep_snapshots(log, log->segments.items[first + count]->base, log->end_offset);
    struct segment_range range = segment_range_of(log, 0, log->segments.count);
    range.count -= (int64_t)count - 1;
    segment_range_save(log, range);
    rename_files(log, next, ".cleaned", ".swap");
    for (size_t i = first; i < first + count; i++)
        plog_discard_later(log, log->segments.items[i], true);
    rename_files(log, next, ".swap", "");
    log->segments.items[first] = next;
    memmove(&log->segments.items[first + 1], &log->segments.items[first + count],
            (log->segments.count - first - count) * sizeof log->segments.items[0]);
    log->segments.count -= count - 1;
    plog_tally(log, next);
    if (log->tally_unsaved) /* No flush need follow, and the next start would read all from here on. */
        plog_save_tally(log);
    return log->behind == ERR_IO ? ERR_IO : OK;
}

/* ---- at the start ---- */

struct leftovers {
    VEC(char *) names; /* Of all files that are named after an offset. */
    int64_t first_cleaned;
    bool any;
};

static void take_name(void *context, const char *name)
{
    struct leftovers *left = context;
    bool cleaned = text_ends_with(name, ".cleaned");
    int64_t base = segment_name_offset(name);
    if (base < 0)
        return;
    if (cleaned && base < left->first_cleaned)
        left->first_cleaned = base;
    left->any |= cleaned || text_ends_with(name, ".swap");
    vec_push(&left->names, mem_copy_text(name, strlen(name)));
}

static void path_in(const struct plog *log, const char *name, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/%s", log->dir, name);
}

/* Sets aside what ends in `ending`, from `base` on. */
static enum err abandon(struct plog *log, struct leftovers *left, const char *ending, int64_t base)
{
    enum err err = OK;
    for (size_t i = 0; i < left->names.count && !err; i++) {
        char path[SEGMENT_PATH_MAX], *name = left->names.items[i];
        path_in(log, name, path);
        if (text_ends_with(name, ending) && strtoll(name, NULL, 10) >= base) {
            err = plog_set_aside(log, path);
            *name = '\0'; /* It is gone. */
        }
    }
    return err;
}

static enum err find_end(struct plog *log, const char *path, int64_t base, int64_t *end)
{
    struct file *file;
    enum err err = log->disk->ops->open(log->disk, path, FILE_READ_ONLY, &file);
    if (err)
        return err;
    struct batch_scan scan;
    struct record_batch batch;
    *end = base;
    scan_init(&scan, file, 0, file->ops->size(file), false);
    while (!(err = scan_next(&scan, &batch)))
        *end = batch_next_offset(&batch);
    bool whole = scan.pos == scan.end;
    scan_free(&scan);
    file_unref(file);
    return err != ERR_RANGE ? err : whole ? OK : ERR_CORRUPT;
}

static bool is_of_segment(const char *name)
{
    for (int i = 0; i < SEGMENT_FILES; i++)
        if (strlen(name) > 20 && strcmp(name + 20, segment_endings[i]) == 0)
            return true;
    return false;
}

/* The old segments that `swapped`, a .log.swap, stands for must not come back. */
static enum err drop_replaced(struct plog *log, struct leftovers *left, const char *swapped)
{
    char path[SEGMENT_PATH_MAX];
    int64_t base = strtoll(swapped, NULL, 10), end = base;
    path_in(log, swapped, path);
    enum err err = find_end(log, path, base, &end);
    for (size_t i = 0; i < left->names.count && !err; i++) {
        const char *name = left->names.items[i];
        int64_t offset = strtoll(name, NULL, 10);
        path_in(log, name, path);
        if (is_of_segment(name) && offset >= base && (offset < end || offset == base))
            err = plog_set_aside(log, path);
    }
    return err;
}

static enum err finish(struct plog *log, struct leftovers *left)
{
    enum err err = abandon(log, left, ".swap", has_bug(BUG_SWAP_ABANDONED) ? 0 : left->first_cleaned);
    if (!err)
        err = abandon(log, left, ".cleaned", 0);
    for (size_t i = 0; i < left->names.count && !err; i++)
        if (text_ends_with(left->names.items[i], ".log.swap"))
            err = drop_replaced(log, left, left->names.items[i]);
    for (size_t i = 0; i < left->names.count && !err; i++) {
        char *name = left->names.items[i], path[SEGMENT_PATH_MAX];
        if (!text_ends_with(name, ".swap"))
            continue;
        name[strlen(name) - strlen(".swap")] = '\0';
        path_in(log, name, path);
        err = rename_one(log, path, ".swap", "");
    }
    return err;
}

enum err plog_finish_swap(struct plog *log)
{
    struct leftovers left = {.first_cleaned = INT64_MAX};
    enum err err = log->disk->ops->list(log->disk, log->dir, take_name, &left);
    if (!err && left.any) {
        log_event(log->logger, LOG_INFO, "storage",
                  "recovering from a log compaction that a crash interrupted", "dir=%s", log->dir);
        err = finish(log, &left);
    }
    vec_free_with_items(&left.names);
    return err;
}
