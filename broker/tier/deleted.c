/*
 * deleted.c - the objects of topics that were deleted, or whose tiered storage was disabled.
 *
 * One broker sweeps them: at once, and again at growing intervals, because an upload that was under way may
 * still arrive. After a sweep that began GRACE_MS after the first, the controller forgets the topic. With a
 * backup, the first sweep waits for a metadata checkpoint that has the deletion.
 */
#include "broker/metadata/encryption.h"
#include "broker/tier/work.h"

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
    struct tiers *tiers;
    int slot;
    int64_t begun_ms;
    char id[UUID_TEXT];
    struct tier_access access;
    struct tier_sweep sweep;
    struct tier_generations generations;
    enum err err;
};

static void forget(struct tiers *tiers, struct str id)
{
    struct tier_deletion *deletion = map_remove_str(&tiers->deletions, id);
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
    struct tiers *tiers = self->tiers;
    struct tier_deletion *deletion = map_get_str(&tiers->deletions, str_of(self->id));
    int64_t now = env_now(tiers->runtime->env);
    tier_slot_return(&tiers->slots, self->slot);
    tiers->is_deleting = false;
    if (self->err || self->sweep.removed)
        tiers_count(tiers, TIER_DELETE, self->err, 0);
    tiers_note_result(tiers, self->err, &self->access.why);
    if (deletion && deletion->first_ms <= self->begun_ms && (self->err || !self->sweep.more)) {
        deletion->swept = !self->err && self->begun_ms - deletion->first_ms >= GRACE_MS;
        deletion->due_ms = now + AGAIN_MS + (self->err ? 0 : now - deletion->first_ms);
    }
    tier_access_free(&self->access);
    mem_free(self);
    if (!tiers->runtime->closing)
        deletions_review(tiers);
}

static void start_sweep(struct tiers *tiers, struct str id, const struct tier_deletion *deletion)
{
    struct uuid topic_id;
    if (!uuid_parse(id, &topic_id))
        return;
    struct topic_sweep *self = mem_zalloc(sizeof *self);
    struct tier_place place = tiers_place(tiers, topic_id, -1);
    self->job = (struct job){.work = run_sweep, .done = on_swept};
    self->tiers = tiers;
    self->begun_ms = env_now(tiers->runtime->env);
    uuid_print(topic_id, self->id);
    tier_access_init(&self->access, tiers->store, &place, &(struct tier_state){0});
    self->sweep.leader_epoch = (int32_t)strtol(deletion->text, NULL, 10);
    const char *count = strrchr(deletion->text, ' ');
    self->sweep.partition_count = count ? (int32_t)strtol(count, NULL, 10) : 0;
    tiers_sweep_generations(tiers, &self->generations);
    self->slot = tier_slot_take(&tiers->slots, &self->job);
    tiers->is_deleting = true;
    tiers->runtime->env->ops->submit(tiers->runtime->env, &self->job);
}

/* A restore from earlier metadata would miss the objects, and move the cut of all other topics back. */
static bool require_checkpoint(struct tiers *tiers, const struct tier_deletion *deletion)
{
    if (!image_backup_since_ms(tiers->view->image))
        return true;
    if (tiers->checkpoints.written_offset < deletion->metadata_offset) {
        checkpoints_hurry(tiers);
        return false;
    }

    /* A copy of the store that is under way may have the earlier metadata. */
    return env_now(tiers->runtime->env) - deletion->first_ms >=
           backup_delete_delay_ms(&tiers->view->settings);
}

void deletions_review(struct tiers *tiers)
{
    const struct image *image = tiers->view->image;
    const struct config_set *set = image_config_set(image, RESOURCE_TIER_DELETED, STR(""));
    int64_t now = env_now(tiers->runtime->env);
    struct tier_deletion *deletion;
    struct str id;
    const char *text;
    int32_t sweeper =
        image_checkpoint_broker(image) >= 0 ? image_checkpoint_broker(image) : mirror_sync_broker(image);
    if (!tiers->store || sweeper != tiers->runtime->id)
        set = NULL;
    for (size_t at = 0; map_next_key(&tiers->deletions, &at, &id, &deletion);)
        if (!set || !str_is(str_of(deletion->text), map_get_str(&set->values, id)))
            forget(tiers, id);
    for (size_t at = 0; set && map_next_key(&set->values, &at, &id, &text);) {
        deletion = map_get_str(&tiers->deletions, id);
        if (!deletion) {
            deletion = mem_alloc(sizeof *deletion);
            *deletion = (struct tier_deletion){
                mem_copy_text(text, strlen(text)), now, now, image->next_offset, false, false};
            map_put_str(&tiers->deletions, id, deletion);
        }
        deletion->to_report = deletion->swept;
        /* It may exceed the limit by one, or busy uploads would keep it waiting. */
        if (!deletion->swept && now >= deletion->due_ms && !tiers->is_deleting && fence_may_delete(tiers) &&
            tiers->slots.count < TIER_THREADS_MAX && require_checkpoint(tiers, deletion))
            start_sweep(tiers, id, deletion);
    }
}

void deletions_put_swept(struct tiers *tiers, struct arena *arena, struct update_tier_request *request)
{
    struct tier_deletion *deletion;
    struct str id;
    wire_array(arena, &request->swept, update_tier_request_swept, (int32_t)tiers->deletions.count);
    request->swept.count = 0;
    for (size_t at = 0; map_next_key(&tiers->deletions, &at, &id, &deletion);) {
        if (deletion->to_report)
            request->swept.items[request->swept.count++] =
                (struct update_tier_request_swept){id, str_of(deletion->text)};
        deletion->to_report = false;
    }
}

void deletions_free(struct tiers *tiers)
{
    struct tier_deletion *deletion;
    struct str id;
    for (size_t at = 0; map_next_key(&tiers->deletions, &at, &id, &deletion);)
        forget(tiers, id);
    map_free(&tiers->deletions);
}
