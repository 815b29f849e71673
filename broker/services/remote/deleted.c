/*
 * deleted.c - the objects of topics that were deleted, or whose tiered storage was disabled.
 *
 * One broker sweeps them: at once, and again at growing intervals, because an upload that was under way may
 * still arrive. After a sweep that began GRACE_MS after the first, the controller forgets the topic. With a
 * backup, the first sweep waits for a metadata checkpoint that has the deletion, and for the delete delay.
 * It also waits for the end of a hold (metadata/store_holds.h).
 */
#include "broker/base/metadata/encryption.h"
#include "broker/base/metadata/remote_deletions.h"
#include "broker/base/metadata/store_holds.h"
#include "broker/services/remote/task.h"
#include "common/bugs.h"
#include "common/marks.h"

#include <stdlib.h>

enum { AGAIN_MS = 2000, GRACE_MS = 600000 };

struct tier_deletion {
    char *text; /* As the metadata has it. */
    int64_t first_ms, due_ms;
    int64_t metadata_offset; /* The metadata that ends here has the deletion. */
    bool swept, to_report;
};

struct topic_sweep {
    struct job job;
    struct remote_store *remote;
    int slot;
    int64_t begun_ms;
    char id[UUID_TEXT];
    struct tier_access access;
    struct tier_sweep sweep;
    struct tier_generations generations;
    enum err err;
};

static void forget(struct remote_store *remote, struct str id)
{
    struct tier_deletion *deletion = map_remove_str(&remote->deletions, id);
    mem_free(deletion->text);
    mem_free(deletion);
}

static void run_sweep(struct job *job)
{
    struct topic_sweep *self = container_of(job, struct topic_sweep, job);
    for (int i = 0; !self->err && !self->sweep.more && i < self->generations.count; i++) {
        self->sweep.generation = self->generations.ids[i];
        self->sweep.is_own = i == 0;
        self->err = tier_sweep_topic(&self->access, &self->sweep);
    }
}

static void on_swept(struct job *job)
{
    struct topic_sweep *self = container_of(job, struct topic_sweep, job);
    struct remote_store *remote = self->remote;
    struct tier_deletion *deletion = map_get_str(&remote->deletions, str_of(self->id));
    int64_t now = env_now(remote->runtime->env);
    tier_slot_return(&remote->slots, self->slot);
    remote->is_deleting = false;
    if (self->err || self->sweep.removed)
        remote_count(remote, TIER_DELETE, self->err, 0);
    remote_note_result(remote, self->err, &self->access.why);
    mark_if(self->err, "tiers,topic-deletion", "the removal of a deleted topic's objects fails");
    if (deletion && deletion->first_ms <= self->begun_ms && (self->err || !self->sweep.more)) {
        deletion->swept = !self->err && self->begun_ms - deletion->first_ms >= GRACE_MS;
        deletion->due_ms = now + AGAIN_MS + (self->err ? 0 : now - deletion->first_ms);
    }
    tier_access_free(&self->access);
    mem_free(self);
    if (!remote->runtime->closing)
        deletions_review(remote);
}

/* A deletion does not cover the partitions that were added after it, whose leader epochs begin at 0. */
static int32_t partition_count_of(const char *text)
{
    const char *count = strrchr(text, ' ');
    return count ? (int32_t)strtol(count, NULL, 10) : 0;
}

static void start_sweep(struct remote_store *remote, struct str id, const struct tier_deletion *deletion)
{
    struct uuid topic_id;
    if (!uuid_parse(id, &topic_id))
        return;
    struct topic_sweep *self = mem_zalloc(sizeof *self);
    struct tier_place place = remote_place(remote, topic_id, -1);
    self->job = (struct job){.work = run_sweep, .done = on_swept};
    self->remote = remote;
    self->begun_ms = env_now(remote->runtime->env);
    uuid_print(topic_id, self->id);
    tier_access_init(&self->access, remote->store, &place, &(struct tier_state){0});
    self->sweep.leader_epoch = (int32_t)strtol(deletion->text, NULL, 10);
    self->sweep.partition_count = partition_count_of(deletion->text);
    remote_sweep_generations(remote, topic_id, &self->generations);
    self->slot = tier_slot_take(&remote->slots, &self->job);
    remote->is_deleting = true;
    remote->runtime->env->ops->submit(remote->runtime->env, &self->job);
}

/* A restore from earlier metadata would miss the objects, and move the cut of all other topics back. */
static bool require_checkpoint(struct remote_store *remote, const struct tier_deletion *deletion)
{
    if (!image_backup_since_ms(remote->view->image) && !strstr(deletion->text, DELETION_OF_BACKUP))
        return true;
    if (remote->hooks.stored_offset(remote) < deletion->metadata_offset) {
        remote->hooks.hurry_checkpoint(remote);
        return false;
    }

    /* A copy of the store that is under way may have the earlier metadata. */
    return env_now(remote->runtime->env) - deletion->first_ms >=
           backup_delete_delay_ms(&remote->view->settings);
}

bool deletions_are_pending(const struct remote_store *remote)
{
    return image_config_set(remote->view->image, RESOURCE_TIER_DELETED, STR("")) != NULL;
}

int32_t deletions_delayed_epoch(const struct remote_store *remote, struct uuid topic_id, int32_t index)
{
    const char *text = image_deletion_of(remote->view->image, topic_id);
    bool is_delayed =
        text && index < partition_count_of(text) &&
        (strstr(text, DELETION_OF_BACKUP) || image_holds_deletion(remote->view->image, topic_id));
    return is_delayed ? (int32_t)strtol(text, NULL, 10) : 0;
}

static bool is_still_needed(const struct image *image, struct str id)
{
    struct uuid topic_id;
    return uuid_parse(id, &topic_id) && image_needs_former_backup(image, image_topic_by_id(image, topic_id));
}

static bool is_held(const struct image *image, struct str id)
{
    struct uuid topic_id;
    return uuid_parse(id, &topic_id) && image_holds_deletion(image, topic_id) && !has_bug(BUG_HOLD_SWEPT);
}

void deletions_review(struct remote_store *remote)
{
    const struct image *image = remote->view->image;
    const struct config_set *set = image_config_set(image, RESOURCE_TIER_DELETED, STR(""));
    int64_t now = env_now(remote->runtime->env);
    struct tier_deletion *deletion;
    struct str id;
    const char *text;
    int32_t sweeper =
        image_checkpoint_broker(image) >= 0 ? image_checkpoint_broker(image) : mirror_sync_broker(image);
    if (!remote->store || sweeper != remote->runtime->id)
        set = NULL;
    for (size_t at = 0; map_next_key(&remote->deletions, &at, &id, &deletion);)
        if (!set || !str_is(str_of(deletion->text), map_get_str(&set->values, id)) || is_held(image, id))
            forget(remote, id);
    for (size_t at = 0; set && map_next_key(&set->values, &at, &id, &text);) {
        deletion = map_get_str(&remote->deletions, id);
        if (!deletion && (is_still_needed(image, id) || is_held(image, id)))
            continue;
        if (!deletion) {
            deletion = mem_alloc(sizeof *deletion);
            *deletion = (struct tier_deletion){
                mem_copy_text(text, strlen(text)), now, now, image->next_offset, false, false};
            map_put_str(&remote->deletions, id, deletion);
        }
        deletion->to_report = deletion->swept;
        /* It may exceed the limit by one, or busy uploads would keep it waiting. */
        if (!deletion->swept && now >= deletion->due_ms && !remote->is_deleting && fence_may_delete(remote) &&
            remote->slots.count < TIER_THREADS_MAX && require_checkpoint(remote, deletion))
            start_sweep(remote, id, deletion);
    }
}

void deletions_put_swept(struct remote_store *remote, struct arena *arena,
                         struct update_tier_request *request)
{
    struct tier_deletion *deletion;
    struct str id;
    wire_array(arena, &request->swept, update_tier_request_swept, (int32_t)remote->deletions.count);
    request->swept.count = 0;
    for (size_t at = 0; map_next_key(&remote->deletions, &at, &id, &deletion);) {
        if (deletion->to_report)
            request->swept.items[request->swept.count++] =
                (struct update_tier_request_swept){id, str_of(deletion->text)};
        deletion->to_report = false;
    }
}

void deletions_free(struct remote_store *remote)
{
    struct tier_deletion *deletion;
    struct str id;
    for (size_t at = 0; map_next_key(&remote->deletions, &at, &id, &deletion);)
        forget(remote, id);
    map_free(&remote->deletions);
}
