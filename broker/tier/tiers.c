/* tiers.c - the tiered partitions of this broker, and when each gets its turn; see tiers.h. */
#include "broker/tier/tiers.h"

#include <stdlib.h>

#include "broker/metadata/registry_topic.h"
#include "broker/replica/ownership.h"
#include "broker/tier/work.h"

enum { PASS_MS_MIN = 50, PASS_MS_MAX = 1000, COPIERS = 4, COMPLAIN_MS = 30000 };

/* ---- for the other files ---- */

struct tier_place tiers_place(const struct tiers *tiers, struct uuid topic_id, int32_t index)
{
    struct tier_place place = {.topic_id = topic_id, .index = index};
    tier_place_cluster(&place, tiers->view->image->cluster_id);
    return place;
}

int tier_slot_take(struct tier_slots *slots, struct job *job)
{
    int slot = 0;
    verify(slots->count < TIER_THREADS_MAX);
    while (slots->taken[slot])
        slot++;
    slots->taken[slot] = true;
    slots->count++;
    job->lane = &slots->taken[slot];
    return slot;
}

void tier_slot_return(struct tier_slots *slots, int slot)
{
    verify(slots->taken[slot]);
    slots->taken[slot] = false;
    slots->count--;
}

void tiers_note_result(struct tiers *tiers, enum err err, const struct buf *why)
{
    int64_t now = env_now(tiers->runtime->env);
    struct str text = why->size ? (struct str){(char *)why->data, (int32_t)why->size} : str_of(err_text(err));
    if (!tiers->problem)
        tiers->problem_ms = now;
    mem_free(tiers->problem);
    tiers->problem = err ? mem_copy_text(text.data, (size_t)text.size) : NULL;
    if (!err || now < tiers->complain_ms)
        return;
    tiers->complain_ms = now + COMPLAIN_MS;
    log_event(&tiers->runtime->logger, LOG_WARN, "tier",
              "a request to the remote store failed and is retried; local segments are kept until they are "
              "uploaded",
              "error=\"%s\"", tiers->problem);
}

void tiers_describe_error(enum err err, const struct buf *why, struct buf *out)
{
    if (why->size)
        buf_put(out, why->data, why->size);
    else
        buf_printf(out, "%s", err_text(err));
}

int tiers_sweep_generations(const struct tiers *tiers, struct tier_generations *generations)
{
    *generations = image_tier_generations(tiers->view->image);
    if (generations->count > 1 &&
        (!tiers->fence.view.inherited_is_idle ||
         !broker_setting_bool(&tiers->view->settings, "remote.log.storage.delete.restored.enable")))
        generations->count = 1;
    return generations->count;
}

/* ---- turns ---- */

void tiers_go_soon(struct tiers *tiers)
{
    if (!tiers->runtime->closing)
        timer_set(&tiers->runtime->timers, &tiers->soon, env_now(tiers->runtime->env));
}

void tiers_pass_now(struct tiers *tiers)
{
    if (!tiers->runtime->closing)
        timer_set(&tiers->runtime->timers, &tiers->pass, env_now(tiers->runtime->env));
}

static void go(struct tiers *tiers)
{
    tiers->backups.goes_first = !tiers->backups.goes_first;
    if (tiers->backups.goes_first)
        backups_start_tasks(tiers);
    while (!list_empty(&tiers->due) && tiers->slots.count < tiers->slot_limit) {
        struct tier_work *work = container_of(tiers->due.next, struct tier_work, in_due);
        list_unlink(&work->in_due);
        if (!partition_defer_timer(work->partition, &tiers->retry)) /* Otherwise that makes it due again. */
            work_start_task(work);
    }
    readbacks_start(tiers);
    work_share_quota(tiers);
    backups_start_tasks(tiers);
    tiers_report(tiers);
}

static void on_soon(struct timer *timer)
{
    go(container_of(timer, struct tiers, soon));
}

void tiers_arm_pass(struct tiers *tiers)
{
    int64_t ms = config_int(tiers->runtime->config, "remote.log.manager.task.interval.ms");
    int64_t upload_ms =
        broker_setting_int(&tiers->view->settings, "remote.log.upload.interval.ms") / TIER_PASSES;
    ms = ms < upload_ms ? ms : upload_ms;
    ms = ms < PASS_MS_MAX ? ms : PASS_MS_MAX;
    if (!timer_is_set(&tiers->pass) && !tiers->runtime->closing)
        timer_set(&tiers->runtime->timers, &tiers->pass,
                  env_now(tiers->runtime->env) + (ms > PASS_MS_MIN ? ms : PASS_MS_MIN));
}

static bool has_deletions(const struct tiers *tiers)
{
    return image_config_set(tiers->view->image, RESOURCE_TIER_DELETED, STR("")) != NULL;
}

static void on_pass(struct timer *timer)
{
    struct tiers *tiers = container_of(timer, struct tiers, pass);
    list_each(&tiers->all, link) {
        struct tier_work *work = container_of(link, struct tier_work, in_all);
        if (work_stays_idle(work)) {
            checkpoints_require(work);
            continue;
        }
        if (partition_defer_timer(work->partition, &tiers->retry) || !work->partition->log ||
            partition_dir_failed(work->partition))
            continue;
        work->idle.was_visited = true;
        tiered_trim(work->partition);
        readback_review(work);
        retention_without_store(work);
        work_make_due(work);
    }
    backups_pass(tiers);
    deletions_review(tiers);
    searches_review(tiers, false);
    go(tiers);
    list_each(&tiers->all, link)
        work_note_if_idle(container_of(link, struct tier_work, in_all));
    if (!list_empty(&tiers->all) || !list_empty(&tiers->searches) || has_deletions(tiers) ||
        backups_need_passes(tiers))
        tiers_arm_pass(tiers);
}

static void on_retry(struct timer *timer)
{
    on_pass(&container_of(timer, struct tiers, retry)->pass);
}

/* ---- the hooks ---- */

static void on_change(void *owner, struct partition *partition)
{
    struct tiers *tiers = owner;
    struct tier_work *work = partition->tier->work;
    if (!work) {
        work = partition->tier->work = mem_zalloc(sizeof *work);
        *work = (struct tier_work){.tiers = tiers, .partition = partition, .leader_epoch = -1};
        list_push(&tiers->all, &work->in_all);
    }
    if (work->leader_epoch != partition->state.leader_epoch || !work->serial)
        work_reset(work);
    if (!work->coverage.samples.count)
        checkpoints_sample(work);
    work_make_due(work);
    tiers_go_soon(tiers);
    tiers_arm_pass(tiers);
}

static void on_leave(void *owner, struct partition *partition)
{
    struct tier_work *work = partition->tier->work;
    (void)owner;
    work_reset(work);
    list_unlink(&work->in_all);
    list_unlink(&work->in_due);
    readback_free(&work->readback);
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
        tiers_go_soon(tiers);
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
                                       .is_uploading = work_is_uploading,
                                       .on_backup_change = backups_on_change,
                                       .on_backup_state = backups_on_state,
                                       .on_backup_leave = backups_on_leave};
    tiers->replicas->tier_hooks = &tiers->hooks;
    tiers->store = tiers->runtime->env->store;
    tiers->pass.fire = on_pass;
    tiers->retry.fire = on_retry;
    tiers->soon.fire = on_soon;
    tiers->memory = mem_zalloc(sizeof *tiers->memory);
    tiers->memory->refs = 1;
    list_init(&tiers->all);
    list_init(&tiers->due);
    list_init(&tiers->awaiting_quota);
    list_init(&tiers->reporting);
    list_init(&tiers->searches);
    list_init(&tiers->readbacks);
    backups_init(tiers);
    closing_init(tiers);
    tiers_configure(tiers);
}

static int thread_count(const struct tiers *tiers, const char *name, int fallback)
{
    int64_t count = broker_setting_int(&tiers->view->settings, name);
    if (count < 1)
        return fallback;
    return count < TIER_THREADS_MAX ? (int)count : TIER_THREADS_MAX;
}

static void set_rate(const struct tiers *tiers, struct shared_rate *rate, const char *name)
{
    double per_second = (double)broker_setting_int(&tiers->view->settings, name);
    shared_rate_set(rate, &(struct shared_rate_limit){per_second > 1 ? per_second : 1, 1, INT32_MAX},
                    env_now(tiers->runtime->env));
}

void tiers_configure(struct tiers *tiers)
{
    tiers->slot_limit = thread_count(tiers, "remote.log.manager.copier.thread.pool.size", COPIERS);
    tiers->download_limit = thread_count(tiers, "remote.log.reader.threads", 1);
    tiers->cache_limit = broker_setting_int(&tiers->view->settings, "remote.log.reader.cache.bytes");
    set_rate(tiers, &tiers->copy_rate, "remote.log.manager.copy.max.bytes.per.second");
    set_rate(tiers, &tiers->fetch_rate, "remote.log.manager.fetch.max.bytes.per.second");
}

static bool has_segments(const struct image *image)
{
    const struct config_set *set;
    const char *text;
    struct tier_state state;
    if (image_restore_point(image).bytes > 0)
        return true;

    for (size_t at = 0; map_next(&image->configs, &at, &set);)
        for (size_t i = 0; set->type == RESOURCE_TIER && map_next(&set->values, &i, &text);)
            if (tier_state_parse(str_of(text), &state) && state.head.sequence)
                return true;
    return false;
}

static void note_store_use(struct tiers *tiers)
{
    struct store *store = tiers->store;
    if (!store || !store->ops->expect_used || tiers->store_is_used || !has_segments(tiers->view->image))
        return;
    tiers->store_is_used = true;
    store->ops->expect_used(store);
}

void tiers_on_record(struct tiers *tiers, const struct meta_record *record)
{
    char key[TIER_INDEX_KEY];
    if (record->type == META_CONFIG && record->config.type == RESOURCE_TIER_DELETED)
        tiers_arm_pass(tiers);
    if (record->type == META_CONFIG && record->config.type == RESOURCE_TIER_CLUSTER)
        fence_refresh(tiers);
    if (record->type == META_BROKER || (record->type == META_CONFIG && record->config.type == RESOURCE_TIER))
        tiers->fence.view.has_changes = true;
    /* A restore that knows nothing of the registry would give its first ids again. */
    if (record->type == META_CONFIG && record->config.type == RESOURCE_TOPIC &&
        str_is(record->config.key, REGISTRY_MANAGED))
        checkpoints_hurry(tiers);
    if (record->type == META_CONFIG && record->config.type == RESOURCE_BACKUP) {
        tiers->fence.view.has_changes |= record->config.name.size > 0;
        if (str_is(record->config.key, BACKUP_KEY_POINT))
            note_store_use(tiers);
        backups_on_record(tiers, record);
    }
    if (record->type != META_CONFIG || record->config.type != RESOURCE_TIER)
        return;
    note_store_use(tiers);
    text_join(key, sizeof key, record->config.key, "");
    struct partition *partition =
        replicas_find_named(tiers->replicas, record->config.name, (int32_t)strtol(key, NULL, 10));
    if (partition)
        tiered_take_state(partition);
}

void tiers_refresh(struct tiers *tiers)
{
    tiers_configure(tiers);
    note_store_use(tiers);
    probe_begin(tiers);
    fence_refresh(tiers);
    checkpoints_refresh(tiers);
    if (has_deletions(tiers) || backups_need_passes(tiers))
        tiers_arm_pass(tiers);
}

enum final_checkpoint tiers_stop(struct tiers *tiers)
{
    if (backups_delay_stop(tiers))
        return FINAL_COLLECTING;

    tiers->is_stopping = true;
    enum final_checkpoint progress = checkpoints_finish(tiers);
    return progress == FINAL_DONE && !fence_release(tiers) ? FINAL_WRITING : progress;
}

void tiers_free(struct tiers *tiers)
{
    verify(list_empty(&tiers->all));
    for (size_t number = 0; number < countof(tiers->caches); number++)
        if (tiers->caches[number])
            cache_free(tiers->caches[number]);
    verify(tiers->memory->index_bytes == 0);
    searches_review(tiers, true);
    deletions_free(tiers);
    checkpoints_free(tiers);
    backups_free(tiers);
    closing_free(tiers);
    fence_free(tiers);
    timer_cancel(&tiers->runtime->timers, &tiers->pass);
    timer_cancel(&tiers->runtime->timers, &tiers->soon);
    timer_cancel(&tiers->runtime->timers, &tiers->retry);
    timer_cancel(&tiers->runtime->timers, &tiers->probe.timer);
    mem_free(tiers->probe.problem);
    tier_memory_unref(tiers->memory);
    mem_free(tiers->problem);
}

void tiers_check(const struct tiers *tiers)
{
    verify(tiers->slots.count >= 0 && tiers->downloads >= 0 && tiers->memory->bytes >= 0);
    verify(tiers->memory->slow_bytes >= 0 && tiers->memory->slow_bytes <= tiers->memory->bytes);
    verify(tiers->memory->index_bytes >= 0);
    checkpoints_check(tiers);
    fence_check(tiers);
    backups_check(tiers);
    closing_check(tiers);
    list_each(&tiers->all, link) {
        const struct tier_work *work = container_of(link, struct tier_work, in_all);
        const struct partition *partition = work->partition;
        const struct tiered *tier = partition->tier;
        verify(tier && tier->work == work);
        verify(work->leader_epoch == partition->state.leader_epoch);
        verify(implies(work->busy, work->proposed.version <= tier->state.version));
        verify(implies(tier->behind, partition->role == PARTITION_LEADER));
        verify(implies(tier->resume_at, partition->role == PARTITION_FOLLOWER));
        verify(!tier->resume_at || !partition->log || tier->resume_at > partition->log->end_offset);
    }
}
