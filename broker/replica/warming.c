/*
 * warming.c - who reads old records waits for the disk, and the node does not; see storage/cold.h.
 *
 * A partition has one helper at most, however many ask. When it comes back all readers look again.
 */
#include "broker/replica/replicas.h"

#include "storage/cold.h"

enum { WARM_MS = 1000 };

struct warming {
    struct job job; /* First. */
    struct replicas *replicas;
    struct log_dir *dir;
    struct uuid topic_id;
    int32_t index;
    int64_t offset;
    struct cold cold;
};

static void work(struct job *job)
{
    cold_work(&((struct warming *)(void *)job)->cold);
}

/* true: there is an index now, and the records that it leads to come next. */
static bool load_index(struct plog *log, int64_t offset)
{
    return log && offset >= log->start_offset && offset < log->end_offset &&
           !segment_load_index(log->segments.items[plog_segment_at(log, offset)],
                               log->config.index_interval_bytes);
}

static void wake_readers(struct partition *partition, const struct warming *warming)
{
    partition->warming.at_work = false;
    if (!warming->cold.unindexed || !load_index(partition->log, warming->offset)) {
        partition->warming.offset = warming->offset;
        partition->warming.until_ms = env_now(partition->replicas->env) + WARM_MS;
    }
    list_each_safe(&partition->watches, link)
        ((struct partition_watch *)(void *)link)->moved((struct partition_watch *)(void *)link, true);
}

static void done(struct job *job)
{
    struct warming *warming = (struct warming *)(void *)job;
    if (warming->cold.err == ERR_IO)
        replicas_dir_failed(warming->replicas, warming->dir, ERR_IO);
    struct partition *partition = replicas_find(warming->replicas, warming->topic_id, warming->index);
    if (partition)
        wake_readers(partition, warming);
    cold_free(&warming->cold);
    mem_free(warming);
}

bool partition_is_cold(struct partition *partition, int64_t offset, int64_t now_ms)
{
    struct replicas *replicas = partition->replicas;
    struct cold cold;
    bool tried = offset == partition->warming.offset && now_ms < partition->warming.until_ms;
    if (tried || plog_is_fresh(partition->log, offset, now_ms) || !cold_find(partition->log, offset, &cold))
        return false;
    if (partition->warming.at_work) {
        cold_free(&cold);
        return true;
    }
    struct warming *warming = mem_alloc(sizeof *warming);
    *warming = (struct warming){.job = {.work = work, .done = done, .lane = partition->dir->path},
                                .replicas = replicas,
                                .dir = partition->dir,
                                .topic_id = partition->topic_id,
                                .index = partition->index,
                                .offset = offset,
                                .cold = cold};
    partition->warming.at_work = true;
    partition->warming.begun_ms = now_ms;
    replicas->env->ops->submit(replicas->env, &warming->job);
    return true;
}
