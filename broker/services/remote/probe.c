/*
 * probe.c - checks that this broker can use the store, before any topic depends on it.
 *
 * A probe writes CLUSTER/probe/NODE/ID, reads it, lists it and deletes it. It runs at the start, at
 * intervals, and soon after another request to the store has failed.
 *
 * It deletes another probe's object only if the previous probe has listed that too: a restored copy of the
 * cluster has the same prefix, and its probe may be in flight.
 */
#include "broker/base/metadata/encryption.h"
#include "broker/services/remote/task.h"

#include "broker/base/metadata/drill.h"
#include "common/backoff.h"
#include "common/crc32c.h"

#include <stdio.h>

enum {
    TICK_MS = 1000,
    HEALTHY_MS = 300000,
    SUSPECT_MS = 10000,     /* After other requests have failed, or other objects were listed. */
    BACKOFF_MS_MAX = 30000, /* After probes have. */
    STALE_MS = 60000,       /* A task that still fails would have failed again by then. */
};

struct probing {
    struct job job;
    struct remote_store *remote;
    struct store *store;
    char prefix[STORE_KEY_MAX], key[STORE_KEY_MAX];
    char listed[PROBE_LEFT_MAX][STORE_KEY_MAX];
    size_t listed_count;
    struct probe_leftovers previous, leftovers;
    enum err err;
    struct buf why;
};

static bool note_listed(void *context, const struct store_object *object)
{
    struct probing *self = context;
    text_join(self->listed[self->listed_count++], STORE_KEY_MAX, str_of(object->key), "");
    return self->listed_count < PROBE_LEFT_MAX;
}

/* The object's content is its key. Reading from its second byte shows that ranges work. */
static enum err write_and_read(struct probing *self)
{
    struct store *store = self->store;
    char copy[STORE_KEY_MAX];
    size_t size = strlen(self->key);
    const struct store_body body = {
        .data = self->key, .size = (int64_t)size, .crc = crc32c(0, self->key, size)};
    enum err err = store->ops->put(store, self->key, &body, &self->why);
    if (!err)
        err = store->ops->get(store, self->key, 1, &(struct iovec){copy, size - 1}, 1, &self->why);
    if (err || memcmp(copy, self->key + 1, size - 1) == 0)
        return err;
    buf_printf(&self->why, "%s returned other bytes than were written; check the store and any proxy",
               store->url);
    return ERR_CORRUPT;
}

/* Returns whether the previous probe has listed it too. */
static bool note_leftover(struct probing *self, const char *key)
{
    uint32_t crc = crc32c(0, key, strlen(key));
    self->leftovers.key_crcs[self->leftovers.count++] = crc;
    for (size_t i = 0; i < self->previous.count; i++)
        if (self->previous.key_crcs[i] == crc)
            return true;
    return false;
}

static enum err list_and_remove(struct probing *self)
{
    struct store *store = self->store;
    const char *keys[PROBE_LEFT_MAX + 1] = {self->key};
    size_t count = 1;
    enum err err = store->ops->list(store, self->prefix, "", note_listed, self, &self->why);
    for (size_t i = 0; i < self->listed_count; i++)
        if (strcmp(self->listed[i], self->key) != 0 && note_leftover(self, self->listed[i]))
            keys[count++] = self->listed[i];
    err = err ? err : store->ops->remove(store, keys, count, &self->why);
    if (err || self->leftovers.count < self->listed_count || self->listed_count == PROBE_LEFT_MAX)
        return err;
    buf_printf(&self->why, "%s does not list an object that was just written; its lists must be consistent",
               store->url);
    return ERR_MISSING;
}

static void run_probe(struct job *job)
{
    struct probing *self = container_of(job, struct probing, job);
    self->err = write_and_read(self);
    self->err = self->err ? self->err : list_and_remove(self);
}

static void log_change(struct remote_store *remote, const char *problem)
{
    const struct logger *logger = &remote->runtime->logger;
    if (problem && !remote->probe.problem)
        log_event(logger, LOG_WARN, "tier",
                  "the remote store cannot be used; local segments are kept until it can", "error=\"%s\"",
                  problem);
    else if (!problem && (remote->probe.problem || !remote->probe.has_run))
        log_event(logger, LOG_INFO, "tier", "the remote store works", "url=%s", remote->store->url);
}

static void on_probed(struct job *job)
{
    struct probing *self = container_of(job, struct probing, job);
    struct remote_store *remote = self->remote;
    struct tier_probe *probe = &remote->probe;
    if (self->err && !self->why.size)
        buf_printf(&self->why, "%s", err_text(self->err));
    char *problem = self->err ? mem_copy_text((char *)self->why.data, self->why.size) : NULL;
    probe->leftovers = self->leftovers;
    buf_free(&self->why);
    mem_free(self);
    if (remote->runtime->closing) {
        mem_free(problem);
        return;
    }
    log_change(remote, problem);
    mem_free(probe->problem);
    probe->problem = problem;
    probe->has_run = true;
    probe->ended_ms = env_now(remote->runtime->env);
    probe->backoff_ms = problem ? backoff_next_steep_ms(probe->backoff_ms, TICK_MS, BACKOFF_MS_MAX) : 0;
    timer_set(&remote->runtime->timers, &probe->timer, probe->ended_ms + TICK_MS);
}

static void start_probe(struct remote_store *remote)
{
    struct env *env = remote->runtime->env;
    struct probing *self = mem_zalloc(sizeof *self);
    struct tier_place place = remote_place(remote, (struct uuid){0}, -1);
    char name[NUMBER_TEXT];
    unsigned long long id;
    env->ops->random(env, &id, sizeof id);
    self->job = (struct job){.work = run_probe, .done = on_probed, .lane = &remote->probe};
    self->remote = remote;
    self->store = remote->store;
    self->previous = remote->probe.leftovers;
    snprintf(self->prefix, sizeof self->prefix, "%s" STORE_PROBE_PART "%d/", place.cluster,
             remote->runtime->id);
    snprintf(name, sizeof name, "%016llx", id);
    text_join(self->key, sizeof self->key, str_of(self->prefix), name);
    env->ops->submit(env, &self->job);
}

static void on_tick(struct timer *timer)
{
    struct remote_store *remote = container_of(timer, struct remote_store, probe.timer);
    struct tier_probe *probe = &remote->probe;
    int64_t now = env_now(remote->runtime->env);
    uint64_t errors = 0;
    for (int i = 0; i < TIER_OPERATIONS; i++)
        errors += __atomic_load_n(&remote->counts[i].errors, __ATOMIC_RELAXED);
    probe->error_ms = errors != probe->errors ? now : probe->error_ms;
    probe->errors = errors;
    if (remote->problem && !probe->problem && now - probe->error_ms >= STALE_MS)
        remote_note_result(remote, OK, &(struct buf){0});
    int64_t wait_ms = probe->problem                                                ? probe->backoff_ms
                      : probe->error_ms > probe->ended_ms || probe->leftovers.count ? SUSPECT_MS
                                                                                    : HEALTHY_MS;
    if (now - probe->ended_ms >= wait_ms)
        start_probe(remote);
    else
        timer_set(&remote->runtime->timers, timer, now + TICK_MS);
}

void probe_begin(struct remote_store *remote)
{
    const char *cluster_id = remote->view->image->cluster_id;
    if (!remote->store || remote->probe.timer.fire || !cluster_id || !*cluster_id || remote->runtime->closing)
        return;

    remote->probe.timer.fire = on_tick;
    if (!image_is_drill(remote->view->image)) {
        start_probe(remote);
        return;
    }

    remote->probe.has_run = true;
    log_event(&remote->runtime->logger, LOG_WARN, "backup",
              "this cluster is a drill: it has no backup, and only reads the remote store",
              "original_cluster=%s", image_store_cluster_id(remote->view->image));
}

bool remote_lacks_store(const struct remote_store *remote)
{
    if (remote->store || !remote->runtime->roles.broker)
        return false;
    return !list_empty(&remote->tiered.all) || !list_empty(&remote->backed_up.all) ||
           broker_setting_bool(&remote->view->settings, BACKUP_ENABLE);
}

const char *remote_problem(const struct remote_store *remote)
{
    if (remote_lacks_store(remote) && list_empty(&remote->tiered.all))
        return "this broker has a backup to upload and no remote store. Set "
               "remote.log.storage.system.enable=true and the cluster's remote.log.storage.url, then restart "
               "it";
    if (remote_lacks_store(remote))
        return "this broker has tiered partitions and no remote store. Set "
               "remote.log.storage.system.enable=true "
               "and the cluster's remote.log.storage.url, then restart it";
    if (remote->probe.problem)
        return remote->probe.problem;
    if (remote->fence.problem.size)
        return (const char *)remote->fence.problem.data;

    struct remote_problems others = remote->hooks.problems(remote);
    if (others.readback)
        return others.readback;
    if (!remote->problem && others.checkpoint)
        return others.checkpoint;
    if (!remote->problem && image_checkpoint_broker(remote->view->image) == remote->runtime->id)
        return others.keys;
    return remote->problem;
}
