/*
 * lookout.c - what happens to disks behind a broker's back; see replicas.h.
 *
 * A file that is open takes records as ever when it has been removed, or its disk unmounted. No write fails,
 * and all of them are lost: only its name tells.
 */
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"
#include "storage/plog_changes.h"

static void look_at_dir(struct replicas *replicas, struct log_dir *dir)
{
    if (!dir->failed && log_dir_is_gone(dir))
        replicas_dir_failed(replicas, dir, ERR_MISSING);
    log_dir_trim_ballast(dir);
    log_dir_measure(dir);
}

void lookout_dirs(struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        look_at_dir(replicas, replicas->dirs.items[i]);
        replicas->offline_changed |= replicas->dirs.items[i]->full; /* Others should lead what is there. */
    }
    if (replicas->dir_apart)
        look_at_dir(replicas, replicas->dir_apart);
}

/* Of the segments from `offset` on. NULL: none. */
static const char *find_missing(const struct plog *log, int64_t offset)
{
    for (size_t i = plog_segment_at(log, offset); i < log->segments.count; i++) {
        const struct segment *segment = log->segments.items[i];
        /* Without room or descriptors a log that has begun anew has no file yet. */
        const char *path = segment->size ? segment->path : log->dir;
        if (path_is_gone(log->disk, path))
            return path;
    }
    return NULL;
}

/* All of the directory fails, as with Kafka: so the next start trusts nothing in it. */
void lookout_log(struct partition *partition)
{
    if (plog_has_changes(partition->log))
        return;
    const char *path = partition->dir->failed ? NULL : find_missing(partition->log, partition->looked_base);
    partition->looked_base = plog_active(partition->log)->base;
    partition->looked_end = partition->log->end_offset;
    if (!path)
        return;
    log_event(partition->replicas->logger, LOG_ERROR, "replica",
              "a log segment in use was deleted externally; marking its log directory as failed", "file=%s",
              path);
    partition_fail_dir(partition, ERR_MISSING);
}

void lookout_if_written(struct partition *partition, int64_t second)
{
    enum { LOOKS_EACH_SECOND = 1000 };
    uint64_t seconds = 1 + partition->replicas->partitions.count / LOOKS_EACH_SECOND;
    if (partition->looked_end != partition->log->end_offset &&
        ((uint64_t)second + partition->number) % seconds == 0)
        lookout_log(partition);
}

void lookout_oldest(struct partition *partition)
{
    struct plog *log = partition->log;
    size_t first = 0, last = log->segments.count - 1;
    if (plog_has_changes(log))
        return;
    while (first < last && log->segments.items[first]->size == 0)
        first++;
    if (first < last && path_is_gone(log->disk, log->segments.items[first]->path))
        partition_suspect(partition, log->segments.items[first]->base, log->segments.items[first + 1]->base);
}
