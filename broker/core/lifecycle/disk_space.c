/* disk_space.c - see disk_space.h. */
#include "broker/core/lifecycle/disk_space.h"

#include "broker/base/metadata/levels.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"

enum { TOPICS_PER_HEARTBEAT = 100, PERCENT = 100 };

/* An empty replica has a directory and two small files. Each segment but the last has two indexes. */
enum { REPLICA_BYTES = 8192, REPLICA_INODES = 1, SEGMENT_INODES = 3 };

struct space {
    int64_t bytes, inodes;
};

static bool is_any(struct space space)
{
    return space.bytes > 0 || space.inodes > 0;
}

static void subtract(struct space *space, struct freed_replica freed)
{
    space->bytes -= freed.bytes + freed.replica_count * REPLICA_BYTES;
    space->inodes -= freed.replica_count * REPLICA_INODES + freed.segment_count * SEGMENT_INODES;
}

static int64_t excess_over_limit(int64_t total, int64_t usable)
{
    return total / PERCENT * (PERCENT - DELETED_DISK_PERCENT_MAX) - usable;
}

/* Replicas that were removed count as free, though their files wait for log.segment.delete.delay.ms. */
static struct space excess_of(struct replicas *replicas, const struct log_dir *dir)
{
    const struct disk_ops *ops = dir->disk->ops;
    struct space excess = {0};
    int64_t total;
    int64_t usable;
    if (dir->failed)
        return excess;

    if (ops->inodes && !ops->inodes(dir->disk, dir->path, &total, &usable))
        excess.inodes = excess_over_limit(total, usable);

    /* A disk without inodes reports no usable bytes, however many it has. */
    if (!ops->space(dir->disk, dir->path, &total, &usable) && (usable > 0 || excess.inodes <= 0))
        excess.bytes = excess_over_limit(total, usable);

    /* A user's quota shows in no figure of the disk. */
    if (dir->full && !is_any(excess))
        excess.bytes = dir->reserve;

    subtract(&excess, moving_freeing(replicas, dir));
    return excess;
}

static struct freed_replica replicas_in(const struct replicas *replicas, const struct log_dir *dir,
                                        const struct topic *topic)
{
    struct freed_replica sum = {.dir = dir};

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct partition *partition = replicas_peek(replicas, topic->id, i);
        if (!partition || !partition->log || partition->dir != dir)
            continue;

        struct partition_figures figures = partition_figures(partition);
        sum.bytes += figures.size;
        sum.segment_count += figures.segments;
        sum.replica_count++;
    }
    return sum;
}

/* Replicas that a full disk had no room for take the next that is freed. */
static void add_uncreated(const struct replicas *replicas, const struct topic *topic, struct space *excess)
{
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct partition *partition = replicas_peek(replicas, topic->id, i);
        if (ids_has(&topic->partitions[i].replicas, replicas->node_id) && !(partition && partition->log))
            subtract(excess, (struct freed_replica){.replica_count = -1, .segment_count = -1});
    }
}

static void add_topics(struct replicas *replicas, const struct log_dir *dir,
                       struct broker_heartbeat_request *request)
{
    struct space excess = excess_of(replicas, dir);
    if (!is_any(excess))
        return;

    request->has_full_disk = image_feature(replicas->settings->image, CAIRN_FEATURE) >= CAIRN_JOURNAL;
    deleted_topic_list list = image_deleted_topics(replicas->settings->image);
    for (size_t i = 0; dir->full && i < list.count; i++)
        add_uncreated(replicas, list.items[i].topic, &excess);

    for (size_t i = 0;
         i < list.count && is_any(excess) && request->disk_space_topics.count < TOPICS_PER_HEARTBEAT; i++) {
        struct freed_replica freed = replicas_in(replicas, dir, list.items[i].topic);
        if (freed.replica_count > 0)
            request->disk_space_topics.items[request->disk_space_topics.count++] = list.items[i].topic->id;
        subtract(&excess, freed);
    }
    vec_free(&list);
}

void disk_space_put_heartbeat(struct replicas *replicas, struct arena *arena,
                              struct broker_heartbeat_request *request)
{
    if (!replicas->settled)
        return;

    request->disk_space_topics.items = arena_alloc(arena, TOPICS_PER_HEARTBEAT * sizeof(struct uuid));
    request->disk_space_topics.count = 0;
    for (size_t i = 0; i < replicas->dirs.count; i++)
        add_topics(replicas, replicas->dirs.items[i], request);
}
