/*
 * warming.c - who reads old records waits for the disk, and the node does not; see storage/cold.h.
 *
 * A partition has one helper at most, however many ask. When it comes back all readers look again.
 */
#include "broker/replica/replicas.h"

enum { WARM_MS = 1000 };

struct warming {
    struct job job; /* First. */
    struct replicas *replicas;
    struct log_dir *dir;
    struct uuid topic_id;
    int32_t index;
    struct cold_want want;
    struct cold cold;
};

static void work(struct job *job)
{
    cold_work(&((struct warming *)(void *)job)->cold);
}

static void wake_readers(struct partition *partition, const struct warming *warming)
{
    partition->warming.at_work = false;
    if (!partition->log || !cold_take(&warming->cold, partition->log)) {
        partition->warming.tried = warming->want;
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

bool partition_is_cold(struct partition *partition, struct cold_want want, int64_t now_ms)
{
    struct replicas *replicas = partition->replicas;
    struct cold cold;
    bool tried = now_ms < partition->warming.until_ms && want.offset == partition->warming.tried.offset &&
                 want.timestamp == partition->warming.tried.timestamp;
    if (tried || plog_is_fresh(partition->log, want.offset, now_ms) ||
        !cold_find(partition->log, &want, &cold))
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
                                .want = want,
                                .cold = cold};
    partition->warming.at_work = true;
    partition->warming.begun_ms = now_ms;
    replicas->env->ops->submit(replicas->env, &warming->job);
    return true;
}

bool partition_time_is_cold(struct partition *partition, int64_t timestamp, int64_t now_ms)
{
    return (timestamp >= 0 || timestamp == OFFSET_MAX_TIMESTAMP) && !partition_check_leader(partition, -1) &&
           partition_is_cold(partition, (struct cold_want){.offset = -1, .timestamp = timestamp}, now_ms);
}
