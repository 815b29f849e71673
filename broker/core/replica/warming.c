/*
 * warming.c - who reads old records waits for the disk, and the node does not; see storage/cold.h.
 *
 * A partition has one helper at most for each kind of them, however many ask: so consumers that catch up keep
 * nobody else from his turn. When it comes back they look again.
 */
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"

enum { WARM_MS = 1000 };

struct warming {
    struct job job; /* First. */
    struct replicas *replicas;
    struct log_dir *dir;
    struct uuid topic_id;
    int32_t index;
    enum warmth_kind kind;
    int loop;       /* On which the job ends. */
    int64_t sought; /* An offset or a time. */
    struct cold cold;
};

static void work(struct job *job)
{
    cold_work(&((struct warming *)(void *)job)->cold);
}

static void wake(struct partition *partition, struct warming *warming)
{
    struct warmth *warmth = &partition->warmth[warming->kind];
    warmth->at_work = false;
    if (!partition->log || !cold_take(&warming->cold, partition->log)) {
        warmth->failed = warming->cold.err != OK;
        warmth->tried = warming->sought;
        warmth->read = warming->cold.ranges[0];
        warmth->until_ms = env_now(partition->replicas->env) + WARM_MS;
    }
    if (warming->kind == WARMTH_RETENTION && partition->log &&
        (!partition->tier || warming->loop == CONTROL_LOOP))
        partition_retain(partition);
    if (warming->kind == WARMTH_COMPACTION && partition->log && !warming->cold.err)
        partition_dirt_is_cold(partition); /* The next round. */
    if (warming->kind != WARMTH_READERS)
        return;
    list_each_safe(&partition->watches, link)
        ((struct partition_watch *)(void *)link)->moved((struct partition_watch *)(void *)link, true);
}

static void done(struct job *job)
{
    struct warming *warming = (struct warming *)(void *)job;
    if (warming->cold.err == ERR_IO)
        replicas_dir_failed(warming->replicas, warming->dir, ERR_IO);
    struct partition *partition = replicas_peek(warming->replicas, warming->topic_id, warming->index);
    if (partition_defer_job(partition, job))
        return;
    if (partition && (warming->loop == CONTROL_LOOP || warming->loop == partition->loop))
        wake(partition, warming);
    cold_free(&warming->cold);
    mem_free(warming);
}

/* Takes `cold` over. */
static void send_for(struct partition *partition, enum warmth_kind kind, int64_t sought, struct cold *cold)
{
    struct replicas *replicas = partition->replicas;
    struct warmth *warmth = &partition->warmth[kind];
    if (warmth->at_work) {
        cold_free(cold);
        return;
    }
    struct warming *warming = mem_alloc(sizeof *warming);
    /* These come for all partitions at once, and are in no hurry. */
    bool idle = kind == WARMTH_RETENTION || kind == WARMTH_COMPACTION;
    bool ends_on_owner = kind == WARMTH_READERS || loops_on_data_loop(replicas->loops);
    const void *lane = idle ? (const void *)&partition->dir->id : partition->dir->path;
    *warming = (struct warming){.job = {.work = work, .done = done, .lane = lane},
                                .replicas = replicas,
                                .dir = partition->dir,
                                .topic_id = partition->topic_id,
                                .index = partition->index,
                                .kind = kind,
                                .loop = ends_on_owner ? partition->loop : CONTROL_LOOP,
                                .sought = sought,
                                .cold = *cold};
    warmth->at_work = true;
    warmth->begun_ms = env_now(replicas->env);
    struct env *env = warming->loop ? partition_env(partition) : replicas->env;
    env->ops->submit(env, &warming->job);
}

static bool is_cold(struct partition *partition, enum warmth_kind kind, struct cold_want want, int64_t now_ms)
{
    struct cold cold;
    const struct warmth *warmth = &partition->warmth[kind];
    int64_t sought = want.offset < 0 ? want.timestamp : want.offset;
    bool lately = now_ms < warmth->until_ms;
    if (lately)
        want.read = warmth->read;
    if (plog_is_fresh(partition->log, want.offset, now_ms) ||
        (lately && (warmth->failed || sought == warmth->tried)) || !cold_find(partition->log, &want, &cold))
        return false;
    send_for(partition, kind, sought, &cold);
    return true;
}

bool partition_is_cold(struct partition *partition, int64_t offset, int64_t bytes, int64_t now_ms)
{
    return is_cold(partition, WARMTH_READERS, (struct cold_want){.offset = offset, .bytes = bytes}, now_ms);
}

void partition_wake_readers_soon(struct partition *partition)
{
    send_for(partition, WARMTH_READERS, -1, &(struct cold){.round = COLD_RECORDS});
}

int64_t partition_cold_wait_ms(struct partition *partition, int64_t offset, int64_t bytes)
{
    int64_t now = env_now(partition->replicas->env);
    if (offset < partition->log->start_offset || offset >= partition->log->end_offset ||
        !is_cold(partition, WARMTH_CHORES, (struct cold_want){.offset = offset, .bytes = bytes}, now))
        return 0;
    int64_t waited = env_now(partition->replicas->env) - partition->warmth[WARMTH_CHORES].begun_ms;
    return 1 + (waited < WARM_MS ? waited : WARM_MS) / 4;
}

bool partition_upload_is_cold(struct partition *partition, int64_t offset)
{
    return offset >= partition->log->start_offset && offset < partition->log->end_offset &&
           is_cold(partition, WARMTH_UPLOADS, (struct cold_want){.offset = offset},
                   env_now(partition->replicas->env));
}

bool partition_time_is_cold(struct partition *partition, int64_t timestamp, int64_t now_ms)
{
    return (timestamp >= 0 || timestamp == OFFSET_MAX_TIMESTAMP) && !partition_check_leader(partition, -1) &&
           is_cold(partition, WARMTH_SEARCHES, (struct cold_want){.offset = -1, .timestamp = timestamp},
                   now_ms);
}

int64_t partition_warm_ages(struct partition *partition, int64_t wall_ms)
{
    struct cold cold;
    if (!cold_find_old(partition->log, wall_ms, &cold))
        return INT64_MAX;
    int64_t end = cold.twins.items[0]->base;
    send_for(partition, WARMTH_RETENTION, wall_ms, &cold);
    return end;
}

bool partition_dirt_is_cold(struct partition *partition)
{
    struct cold cold;
    if (!cold_find_dirty(partition->log, &cold))
        return false;
    send_for(partition, WARMTH_COMPACTION, -1, &cold);
    return true;
}
