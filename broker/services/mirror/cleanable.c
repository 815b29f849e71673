/*
 * cleanable.c - how much of a mirrored partition the log cleaner may compact.
 *
 * WHY. The topic's configs here are stale while the mirror is paused or the source is unreachable, and
 * somebody may have changed them here. Compacting by them could remove records that the source keeps. So each
 * broker asks the source every topic.config.sync.ms. If its configs keep no more than those here, the cleaner
 * may do what was due at the time of the request: see partition_mirror.cleanable.
 *
 * THREAD: the control loop.
 */
#include "broker/services/mirror/mirrors.h"

#include <stdlib.h>

#include "broker/core/replica/ownership.h"

enum { CONFIGS_MIN = 1, CONFIGS_MAX = 4, REQUEST_TOPICS = 500 };

struct cleanable {
    struct mirror *mirror;
    struct source *source; /* NULL: nothing was asked yet. */
    struct timer timer;
    int64_t interval_ms;
    int calls;
    bool closing;
};

/* This broker's replica; NULL: it has none that is mirrored and compacted. */
static struct partition *find_compacted(const struct cleanable *self, const struct topic *topic,
                                        int32_t index)
{
    struct partition *partition = replicas_peek(self->mirror->mirrors->replicas, topic->id, index);
    if (!partition || !partition->keys_required || partition->mirror.phase != PHASE_COPYING)
        return NULL;

    return partition->log ? partition : NULL;
}

/* An empty text if the source does not have this config. */
static const char *value_of(const struct describe_configs_response_result *result, const char *name,
                            struct arena *arena)
{
    for (int32_t i = 0; i < result->configs.count; i++)
        if (str_is(result->configs.items[i].name, name) && result->configs.items[i].value.size > 0)
            return arena_str(arena, result->configs.items[i].value).data;
    return "";
}

static void take_result(struct cleanable *self, const struct describe_configs_response_result *result,
                        struct arena *arena)
{
    const struct image *image = self->mirror->mirrors->view->image;
    const struct topic *topic = image_topic(image, result->resource_name);
    if (!topic || result->error_code ||
        !str_is(str_of(self->mirror->name), image_mirrored_topic(image, result->resource_name).mirror))
        return;

    bool compacts = strstr(value_of(result, "cleanup.policy", arena), "compact") != NULL;
    int64_t lag_ms = strtoll(value_of(result, "min.compaction.lag.ms", arena), NULL, 10);
    int64_t tombstone_ms = strtoll(value_of(result, "delete.retention.ms", arena), NULL, 10);
    if (tombstone_ms < 0) /* Redpanda's value for never. */
        tombstone_ms = INT64_MAX;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct partition *partition = find_compacted(self, topic, i);
        if (!partition)
            continue;
        const struct plog_config *own = &partition->log->config;
        bool agrees =
            compacts && lag_ms <= own->min_compaction_lag_ms && tombstone_ms <= own->delete_retention_ms;

        /* Its loop may see one new value beside an old one, which permits no more than both new or both old.
         */
        struct log_moment moment = agrees ? partition->mirror.asked : (struct log_moment){0};
        __atomic_store_n(&partition->mirror.cleanable.stable_offset, moment.stable_offset, __ATOMIC_RELAXED);
        __atomic_store_n(&partition->mirror.cleanable.wall_ms, moment.wall_ms, __ATOMIC_RELAXED);
    }
}

static void on_configs(void *context, enum err err, void *body, struct arena *arena)
{
    struct cleanable *self = context;
    const struct describe_configs_response *response = body;
    self->calls--;
    for (int32_t i = 0; !err && !self->closing && i < response->results.count; i++)
        take_result(self, &response->results.items[i], arena);
}

/* false: the source need not be asked about this topic. */
static bool note_moment(struct cleanable *self, const struct topic *topic)
{
    bool any = false;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct partition *partition = find_compacted(self, topic, i);
        if (!partition)
            continue;
        partition->mirror.asked = (struct log_moment){partition_figures(partition).stable_offset,
                                                      replicas_wall(partition->replicas)};
        any = true;
    }
    return any;
}

/* Asks about the next topics from `at` on. false: they were the last ones. */
static bool ask(struct cleanable *self, size_t *at)
{
    struct mirror *mirror = self->mirror;
    const struct topic *topic = NULL;
    struct arena arena = {0};
    struct describe_configs_request *request = wire_new(&arena, describe_configs_request);
    wire_array(&arena, &request->resources, describe_configs_request_resource, REQUEST_TOPICS);
    request->resources.count = 0;

    struct str *keys = arena_alloc(&arena, 3 * sizeof *keys);
    keys[0] = STR("cleanup.policy");
    keys[1] = STR("min.compaction.lag.ms");
    keys[2] = STR("delete.retention.ms");
    while (request->resources.count < REQUEST_TOPICS &&
           (topic = image_next_mirrored(mirror->mirrors->view->image, str_of(mirror->name), at)))
        if (note_moment(self, topic))
            request->resources.items[request->resources.count++] = (struct describe_configs_request_resource){
                RESOURCE_TOPIC, arena_str(&arena, str_of(topic->name)), {keys, 3}};
    if (request->resources.count == 0) {
        arena_free(&arena);
        return false;
    }

    if (!self->source)
        self->source = source_new(mirror->mirrors->loops->at[CONTROL_LOOP]->server, mirror->access);
    self->calls++;
    source_call(self->source, SOURCE_ANY,
                &(struct call){on_configs, self, API_DESCRIBE_CONFIGS, CONFIGS_MAX, SOURCE_TIMEOUT_MS},
                CONFIGS_MIN, &arena, request);
    return topic != NULL;
}

static void on_timer(struct timer *timer)
{
    struct cleanable *self = container_of(timer, struct cleanable, timer);
    struct runtime *runtime = self->mirror->mirrors->runtime;
    timer_set(&runtime->timers, timer, env_now(runtime->env) + self->interval_ms);
    if (self->calls || self->mirror->paused)
        return;

    for (size_t at = 0; ask(self, &at);)
        continue;
}

void cleanable_configure(struct mirror *mirror, const struct config_set *set)
{
    struct runtime *runtime = mirror->mirrors->runtime;
    int64_t interval_ms = mirror_setting_int(set, "topic.config.sync.ms");
    if (!mirror->cleanable) {
        mirror->cleanable = mem_alloc(sizeof *mirror->cleanable);
        *mirror->cleanable = (struct cleanable){.mirror = mirror, .timer.fire = on_timer};
    }

    if (mirror->cleanable->interval_ms != interval_ms)
        timer_set(&runtime->timers, &mirror->cleanable->timer, env_now(runtime->env));
    mirror->cleanable->interval_ms = interval_ms;
}

void cleanable_close(struct mirror *mirror)
{
    struct cleanable *self = mirror->cleanable;
    if (!self)
        return;

    self->closing = true;
    if (self->source)
        source_free(self->source);
    timer_cancel(&mirror->mirrors->runtime->timers, &self->timer);
    mem_free(self);
    mirror->cleanable = NULL;
}
