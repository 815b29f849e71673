/* disk_space.c - see disk_space.h. */
#include "broker/lifecycle/disk_space.h"

#include "broker/replica/ownership.h"
#include "broker/replica/replicas.h"

enum { TOPICS_PER_HEARTBEAT = 100, PERCENT = 100 };

/* Replicas that were removed count as free, though their files wait for log.segment.delete.delay.ms. */
static int64_t excess_bytes(struct replicas *replicas, const struct log_dir *dir)
{
    int64_t total;
    int64_t usable;
    if (dir->failed || dir->disk->ops->space(dir->disk, dir->path, &total, &usable))
        return 0;

    /* A user's quota shows in no figure of the disk. */
    int64_t excess = total / PERCENT * (PERCENT - DELETED_DISK_PERCENT_MAX) - usable;
    if (dir->full && excess <= 0)
        excess = dir->reserve;
    return excess - moving_freeing_bytes(replicas, dir);
}

static int64_t bytes_in(const struct replicas *replicas, const struct log_dir *dir, const struct topic *topic)
{
    int64_t bytes = 0;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct partition *partition = replicas_peek(replicas, topic->id, i);
        if (partition && partition->log && partition->dir == dir)
            bytes += partition_figures(partition).size;
    }
    return bytes;
}

static void add_topics(struct replicas *replicas, const struct log_dir *dir,
                       struct broker_heartbeat_request *request)
{
    int64_t excess = excess_bytes(replicas, dir);
    if (excess <= 0)
        return;

    deleted_topic_list list = image_deleted_topics(replicas->settings->image);
    for (size_t i = 0;
         i < list.count && excess > 0 && request->disk_space_topics.count < TOPICS_PER_HEARTBEAT; i++) {
        int64_t bytes = bytes_in(replicas, dir, list.items[i].topic);
        if (bytes > 0)
            request->disk_space_topics.items[request->disk_space_topics.count++] = list.items[i].topic->id;
        excess -= bytes;
    }
    vec_free(&list);
}

void disk_space_put_heartbeat(struct replicas *replicas, struct arena *arena,
                              struct broker_heartbeat_request *request)
{
    if (replicas->settings->image->deleted.count == 0 || !replicas->settled)
        return;

    request->disk_space_topics.items = arena_alloc(arena, TOPICS_PER_HEARTBEAT * sizeof(struct uuid));
    request->disk_space_topics.count = 0;
    for (size_t i = 0; i < replicas->dirs.count; i++)
        add_topics(replicas, replicas->dirs.items[i], request);
}
