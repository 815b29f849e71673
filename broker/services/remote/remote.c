/* remote.c - see remote.h. */
#include "broker/services/remote/remote.h"
#include "broker/base/metadata/drill.h"
#include "broker/base/metadata/store_holds.h"
#include "common/minmax.h"

enum { PASS_MS_MIN = 50, PASS_MS_MAX = 1000, COPIERS = 4, COMPLAIN_MS = 30000 };

/* ---- for the other files ---- */

struct tier_place remote_place(const struct remote_store *remote, struct uuid topic_id, int32_t index)
{
    struct tier_place place = {.topic_id = topic_id, .index = index};
    tier_place_cluster(&place, image_store_cluster_id(remote->view->image));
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

void remote_note_result(struct remote_store *remote, enum err err, const struct buf *why)
{
    int64_t now = env_now(remote->runtime->env);
    struct str text = why->size ? (struct str){(char *)why->data, (int32_t)why->size} : str_of(err_text(err));
    mem_free(remote->problem);
    remote->problem = err ? mem_copy_text(text.data, (size_t)text.size) : NULL;
    if (!err || now < remote->complain_ms)
        return;
    remote->complain_ms = now + COMPLAIN_MS;
    log_event(&remote->runtime->logger, LOG_WARN, "tier",
              "a request to the remote store failed and is retried; local segments are kept until they are "
              "uploaded",
              "error=\"%s\"", remote->problem);
}

void remote_describe_error(enum err err, const struct buf *why, struct buf *out)
{
    if (why->size)
        buf_put(out, why->data, why->size);
    else
        buf_printf(out, "%s", err_text(err));
}

/* The leader epochs that set a held deletion's objects apart say nothing of inherited ones. */
int remote_sweep_generations(const struct remote_store *remote, struct uuid topic_id,
                             struct tier_generations *generations)
{
    *generations = image_tier_generations(remote->view->image);
    if (generations->count > 1 &&
        (!remote->fence.view.inherited_is_idle || image_holds_deletion(remote->view->image, topic_id) ||
         !broker_setting_bool(&remote->view->settings, "remote.log.storage.delete.restored.enable")))
        generations->count = 1;
    return generations->count;
}

static void add_request(struct tier_counts *counts, enum err err, int64_t bytes)
{
    traffic_count(&counts->requests, 1);
    traffic_count(err ? &counts->errors : &counts->bytes, err ? 1 : (uint64_t)bytes);
}

void remote_count(struct remote_store *remote, enum tier_operation operation, enum err err, int64_t bytes)
{
    add_request(&remote->counts[operation], err, bytes);
}

void remote_count_for(struct remote_store *remote, const struct partition *partition,
                      enum tier_operation operation, enum err err, int64_t bytes)
{
    remote_count(remote, operation, err, bytes);
    if (partition)
        add_request(&partition->traffic->remote[operation], err, bytes);
}

/* ---- turns ---- */

void remote_go_soon(struct remote_store *remote)
{
    if (!remote->runtime->closing)
        timer_set(&remote->runtime->timers, &remote->soon, env_now(remote->runtime->env));
}

void remote_pass_now(struct remote_store *remote)
{
    if (!remote->runtime->closing)
        timer_set(&remote->runtime->timers, &remote->pass, env_now(remote->runtime->env));
}

void remote_arm_pass(struct remote_store *remote)
{
    int64_t ms = config_int(remote->runtime->config, "remote.log.manager.task.interval.ms");
    int64_t upload_ms =
        broker_setting_int(&remote->view->settings, "remote.log.upload.interval.ms") / TIER_PASSES;
    ms = min_of(ms, upload_ms);
    ms = min_of(ms, PASS_MS_MAX);
    if (!timer_is_set(&remote->pass) && !remote->runtime->closing)
        timer_set(&remote->runtime->timers, &remote->pass,
                  env_now(remote->runtime->env) + max_of(ms, PASS_MS_MIN));
}

/* ---- the whole ---- */

int remote_thread_count(const struct remote_store *remote, const char *name, int fallback)
{
    int64_t count = broker_setting_int(&remote->view->settings, name);
    if (count < 1)
        return fallback;
    return count < TIER_THREADS_MAX ? (int)count : TIER_THREADS_MAX;
}

void remote_set_rate(const struct remote_store *remote, struct shared_rate *rate, const char *name)
{
    double per_second = (double)broker_setting_int(&remote->view->settings, name);
    shared_rate_set(rate, &(struct shared_rate_limit){max_of(per_second, 1), 1, INT32_MAX},
                    env_now(remote->runtime->env));
}

void remote_configure(struct remote_store *remote)
{
    remote->slot_limit = remote_thread_count(remote, "remote.log.manager.copier.thread.pool.size", COPIERS);
    remote_set_rate(remote, &remote->copy_rate, "remote.log.manager.copy.max.bytes.per.second");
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

void remote_note_store_use(struct remote_store *remote)
{
    struct store *store = remote->store;
    if (!store || !store->ops->expect_used || remote->store_is_used || !has_segments(remote->view->image))
        return;
    remote->store_is_used = true;
    store->ops->expect_used(store);
}

void remote_init(struct remote_store *remote)
{
    remote->store = remote->runtime->env->store;
    remote_configure(remote);
}

void remote_free(struct remote_store *remote)
{
    deletions_free(remote);
    fence_free(remote);
    timer_cancel(&remote->runtime->timers, &remote->pass);
    timer_cancel(&remote->runtime->timers, &remote->soon);
    timer_cancel(&remote->runtime->timers, &remote->probe.timer);
    mem_free(remote->probe.problem);
    mem_free(remote->problem);
}
