/* flush_marker.c - see flush_marker.h. */
#include "broker/core/replica/flush_marker.h"

#include "broker/core/replica/replicas.h"
#include "storage/plog_changes.h"

#include <stdio.h>

static void locate(const char *dir, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/.flushed", dir);
}

bool flush_marker_exists(struct disk *disk, const char *dir)
{
    char path[SEGMENT_PATH_MAX];
    struct file *file = NULL;
    locate(dir, path);

    enum err err = disk->ops->open(disk, path, 0, &file);
    file_unref(file);
    return !err;
}

/* Metadata from before this process was unfenced may still show the last one in the ISR. */
static bool is_state_current(const struct partition *partition)
{
    const struct replicas *replicas = partition->replicas;
    const struct meta_broker *self = image_broker(replicas->settings->image, replicas->node_id);
    bool is_unfenced = self && self->epoch == replicas->broker_epoch && !self->fenced;

    return is_unfenced && partition->state.leader >= 0;
}

static bool is_in_sync(const struct partition *partition)
{
    return is_state_current(partition) && ids_has(&partition->state.isr, partition->replicas->node_id);
}

/* The controller will count on it only after it has joined the ISR with this log. */
static bool is_being_added(const struct partition *partition)
{
    int32_t id = partition->replicas->node_id;
    return is_state_current(partition) && ids_has(&partition->state.adding, id) &&
           !meta_counts_on(&partition->state, id);
}

bool flush_marker_is_due(const struct partition *partition)
{
    const struct flush_marker *marker = &partition->flush_marker;
    if (marker->is_wanted)
        return marker->state != FLUSH_MARKER_PRESENT && is_in_sync(partition);
    return marker->state != FLUSH_MARKER_ABSENT && partition->configured;
}

bool flush_marker_holds(const struct partition *partition)
{
    const struct flush_marker *marker = &partition->flush_marker;
    return partition->log && marker->is_wanted && marker->state != FLUSH_MARKER_ABSENT;
}

void flush_marker_add_to_new(struct partition *partition)
{
    char path[SEGMENT_PATH_MAX];
    bool is_new = partition->created && partition->log->end_offset == 0 && partition->log->cuts == 0;
    if (partition->flush_marker.state != FLUSH_MARKER_ABSENT || !is_new || !partition->flush_marker.is_wanted)
        return;
    if (!is_in_sync(partition) && !is_being_added(partition))
        return;

    locate(partition->log->dir, path);
    partition->flush_marker.state = FLUSH_MARKER_PRESENT;
    plog_change_later(partition->log, &(struct plog_change){.work = change_write_file, .path = path});
}

enum err flush_marker_remove(struct disk *disk, const char *dir)
{
    char path[SEGMENT_PATH_MAX];
    locate(dir, path);

    enum err err = disk->ops->remove(disk, path);
    return err == ERR_MISSING ? OK : err;
}

struct flush_marker_change flush_marker_begin(struct partition *partition)
{
    if (!flush_marker_is_due(partition))
        return (struct flush_marker_change){0};

    verify(partition->durable);
    partition->flush_marker.state = FLUSH_MARKER_CHANGING;
    return (struct flush_marker_change){.dir = mem_copy_str(str_of(partition->log->dir)),
                                        .creates = partition->flush_marker.is_wanted,
                                        .err = ERR_SCARCE};
}

void flush_marker_work(struct disk *disk, struct flush_marker_change *change)
{
    char path[SEGMENT_PATH_MAX];
    struct file *file = NULL;
    if (!change->dir)
        return;

    locate(change->dir, path);
    change->err =
        change->creates ? disk->ops->open(disk, path, FILE_CREATE, &file) : disk->ops->remove(disk, path);
    file_unref(file);

    if (!change->err || change->err == ERR_MISSING)
        change->err = disk->ops->sync_dir(disk, change->dir);
}

void flush_marker_end(struct partition *partition, struct flush_marker_change *change)
{
    if (partition && change->dir && !change->err) {
        partition->flush_marker.state = change->creates ? FLUSH_MARKER_PRESENT : FLUSH_MARKER_ABSENT;
        partition->durable = change->creates || partition->flush_marker.is_wanted;
    }
    mem_free(change->dir);
}
