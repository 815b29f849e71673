/*
 * lookout.c - what happens to disks behind a broker's back; see replicas.h.
 *
 * A file that is open takes records as ever when it has been removed, or its disk unmounted. No write fails,
 * and all of them are lost: only its name tells.
 */
#include "broker/replica/replicas.h"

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

/* All of the directory fails, as with Kafka: so the next start trusts nothing in it. */
void lookout_log(struct partition *partition)
{
    const struct segment *last = plog_active(partition->log);
    struct disk *disk = partition->dir->disk;
    /* Without room or descriptors a log that has begun anew has no file yet. */
    const char *path = last->size ? last->path : partition->log->dir;
    partition->looked_end = partition->log->end_offset;
    if (partition->dir->failed || !disk->ops->lacks || !disk->ops->lacks(disk, path))
        return;
    log_event(partition->replicas->logger, LOG_ERROR, "replica", "somebody has removed a log that is in use",
              "file=%s", path);
    replicas_dir_failed(partition->replicas, partition->dir, ERR_MISSING);
}

void lookout_if_written(struct partition *partition, int64_t second)
{
    enum { LOOKS_EACH_SECOND = 1000 };
    uint64_t seconds = 1 + partition->replicas->partitions.count / LOOKS_EACH_SECOND;
    if (partition->looked_end != partition->log->end_offset &&
        ((uint64_t)second + partition->number) % seconds == 0)
        lookout_log(partition);
}
