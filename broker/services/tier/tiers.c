/* tiers.c - the tiered partitions of this broker, and when each gets its turn; see tiers.h. */
#include "broker/services/tier/tiers.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/base/metadata/recovery.h"
#include "broker/core/replica/ownership.h"
#include "broker/services/tier/work.h"

/* ---- turns ---- */

void tiers_start_tasks(struct tiers *tiers)
{
    while (!list_empty(&tiers->remote->tiered.due) &&
           tiers->remote->slots.count < tiers->remote->slot_limit) {
        struct tier_work *work = tier_work_of(task_queue_take_due(&tiers->remote->tiered));
        if (!partition_defer_timer(work->base.partition,
                                   &tiers->retry)) /* Otherwise that makes it due again. */
            work_start_task(work);
    }
    readbacks_start(tiers);
    work_share_quota(tiers);
}

void tiers_begin_pass(struct tiers *tiers)
{
    list_each(&tiers->remote->tiered.all, link) {
        struct tier_work *work = container_of(link, struct tier_work, base.in_all);
        window_review(work);
        if (work_stays_idle(work)) {
            tiers->remote->hooks.require_checkpoint(&work->base);
            continue;
        }
        if (partition_defer_timer(work->base.partition, &tiers->retry) || !work->base.partition->log ||
            partition_dir_failed(work->base.partition))
            continue;
        work->idle.was_visited = true;
        tiered_trim(work->base.partition);
        readback_review(work);
        retention_without_store(work);
        work_make_due(work);
    }
}

void tiers_end_pass(struct tiers *tiers)
{
    list_each(&tiers->remote->tiered.all, link)
        work_note_if_idle(container_of(link, struct tier_work, base.in_all));
}

bool tiers_need_passes(const struct tiers *tiers)
{
    return !list_empty(&tiers->remote->tiered.all) || !list_empty(&tiers->searches);
}

const char *tiers_readback_problem(const struct tiers *tiers)
{
    list_each(&tiers->remote->tiered.all, link) {
        const struct buf *problem = &container_of(link, struct tier_work, base.in_all)->readback.problem;
        if (problem->size)
            return (const char *)problem->data;
    }
    return NULL;
}

/* ---- after a recovery of the quorum ---- */

/* Returns false if the replica has no RECOVERY_TIER_FILE, or none that it still needs. */
static bool read_former_state(const struct partition *partition, struct tier_state *former)
{
    struct disk *disk = partition->log->disk;
    char path[SEGMENT_PATH_MAX];
    struct buf text = {0};
    snprintf(path, sizeof path, "%s/" RECOVERY_TIER_FILE, partition->log->dir);

    enum err err = plog_read_file(disk, path, &text);
    if (!err && !tier_state_parse((struct str){(const char *)text.data, (int32_t)text.size}, former))
        err = ERR_CORRUPT;
    buf_free(&text);

    bool is_needed = !err && former->head.end > partition->tier->state.head.end;
    if (!err && !is_needed)
        err = disk->ops->remove(disk, path);
    if (err && err != ERR_MISSING)
        log_event(partition->replicas->logger, LOG_WARN, "tier",
                  "cannot use the list of remote segments from before the recovery of the quorum",
                  "path=%s error=\"%s\"", path, err_text(err));
    return is_needed;
}

/* A hole before the local log would count as deleted, so the leader serves nothing until it is filled. */
static void propose_former_state(struct tier_work *work)
{
    struct partition *partition = work->base.partition;
    struct tiered *tier = partition->tier;
    struct tier_state former;
    if (!partition->log || !image_recovery(work->tiers->view->image).ms ||
        !read_former_state(partition, &former))
        return;

    int64_t local = partition->log->start_offset;
    bool has_hole = local > tier->state.head.end && local > tier->state.start;
    if (partition->role != PARTITION_LEADER || !has_hole || !tier_covers(&former, local - 1))
        return;

    log_event(partition->replicas->logger, LOG_INFO, "tier",
              "adding remote segments that the recovered metadata lacks",
              "topic=%s partition=%d end_offset=%lld", partition->topic, partition->index,
              (long long)former.head.end);
    former.version = tier->state.version + 1;
    work->proposed = former;
    tier->behind = true;
}

/* ---- the hooks ---- */

static void on_change(void *owner, struct partition *partition)
{
    struct tiers *tiers = owner;
    struct tier_work *work = partition->tier->work;
    if (!work) {
        work = partition->tier->work = mem_zalloc(sizeof *work);
        *work = (struct tier_work){
            .base = {.remote = tiers->remote, .queue = &tiers->remote->tiered, .partition = partition},
            .tiers = tiers};
        task_work_join(&work->base);
    }
    if (task_work_is_outdated(&work->base))
        work_reset(work);
    propose_former_state(work);
    window_review(work);
    if (!work->base.coverage.samples.count)
        task_work_sample(&work->base);
    work_make_due(work);
    remote_go_soon(tiers->remote);
    remote_arm_pass(tiers->remote);
}

static void on_leave(void *owner, struct partition *partition)
{
    struct tier_work *work = partition->tier->work;
    (void)owner;
    work_reset(work);
    task_work_leave(&work->base);
    readback_free(&work->readback);
    window_free(&work->window);
    mem_free(work);
}

struct wish {
    struct job job;
    struct tiers *tiers;
    struct partition_key key;
};

static void take_wish(struct tiers *tiers, struct partition *partition)
{
    if (partition && partition->tier) {
        work_make_due(partition->tier->work);
        remote_go_soon(tiers->remote);
    }
}

static void on_posted_wish(struct job *job)
{
    struct wish *wish = container_of(job, struct wish, job);
    if (!wish->tiers->runtime->closing &&
        partition_defer_job(replicas_peek(wish->tiers->replicas, wish->key.id, wish->key.index), job))
        return;
    if (!wish->tiers->runtime->closing)
        take_wish(wish->tiers, replicas_find(wish->tiers->replicas, wish->key.id, wish->key.index));
    mem_free(wish);
}

static void on_wish(void *owner, struct partition *partition)
{
    struct tiers *tiers = owner;
    if (!loops_on_data_loop(tiers->loops)) {
        take_wish(tiers, partition);
        return;
    }
    struct wish *wish = mem_alloc(sizeof *wish);
    *wish = (struct wish){{.done = on_posted_wish}, tiers, {partition->topic_id, partition->index}};
    loop_post(tiers->loops->at[partition->loop], CONTROL_LOOP, &wish->job);
}

/* ---- the whole ---- */

void tiers_init(struct tiers *tiers)
{
    tiers->hooks = (struct tier_hooks){.owner = tiers,
                                       .on_change = on_change,
                                       .on_leave = on_leave,
                                       .on_wish = on_wish,
                                       .read = cache_read,
                                       .aborted = cache_aborted,
                                       .search = search_time,
                                       .keep = tier_chunk_keep,
                                       .is_uploading = work_is_uploading};
    tiers->replicas->tier_hooks = &tiers->hooks;
    tiers->memory = mem_zalloc(sizeof *tiers->memory);
    tiers->memory->refs = 1;
    task_queue_init(&tiers->remote->tiered, &tiered_kind, tiers);
    list_init(&tiers->awaiting_quota);
    list_init(&tiers->searches);
    list_init(&tiers->readbacks);
    tiers_configure(tiers);
}

void tiers_configure(struct tiers *tiers)
{
    tiers->download_limit = remote_thread_count(tiers->remote, "remote.log.reader.threads", 1);
    tiers->cache_limit = broker_setting_int(&tiers->view->settings, "remote.log.reader.cache.bytes");
    remote_set_rate(tiers->remote, &tiers->fetch_rate, "remote.log.manager.fetch.max.bytes.per.second");
}

void tiers_on_record(struct tiers *tiers, const struct meta_record *record)
{
    char key[TIER_INDEX_KEY];
    text_join(key, sizeof key, record->config.key, "");
    struct partition *partition =
        replicas_find_any(tiers->replicas, record->config.name, (int32_t)strtol(key, NULL, 10));
    if (partition)
        tiered_take_state(partition);
}

void tiers_free(struct tiers *tiers)
{
    verify(list_empty(&tiers->remote->tiered.all));
    for (size_t number = 0; number < countof(tiers->caches); number++)
        if (tiers->caches[number])
            cache_free(tiers->caches[number]);
    verify(tiers->memory->index_bytes == 0);
    searches_review(tiers, true);
    timer_cancel(&tiers->runtime->timers, &tiers->retry);
    tier_memory_unref(tiers->memory);
}

void tiers_check(const struct tiers *tiers)
{
    verify(tiers->remote->slots.count >= 0 && tiers->downloads >= 0 && tiers->memory->bytes >= 0);
    verify(tiers->memory->slow_bytes >= 0 && tiers->memory->slow_bytes <= tiers->memory->bytes);
    verify(tiers->memory->index_bytes >= 0);
    task_queue_check(&tiers->remote->tiered);
    list_each(&tiers->remote->tiered.all, link) {
        const struct tier_work *work = container_of(link, struct tier_work, base.in_all);
        const struct partition *partition = work->base.partition;
        const struct tiered *tier = partition->tier;
        verify(implies(tier->behind, partition->role == PARTITION_LEADER));
        verify(implies(tier->resume_at, partition->role == PARTITION_FOLLOWER));
        verify(!tier->resume_at || !partition->log || tier->resume_at > partition->log->end_offset);
    }
}
