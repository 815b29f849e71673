/* sync_calls.c - a task's calls to the source, to our brokers and to the controller; see sync.h. */
#include "broker/services/mirror/sync.h"

#include "broker/core/quorum/channel.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"

enum { METADATA_MIN = 4, METADATA_MAX = 12 }; /* From 4 on, asking creates no topic. */
enum { BROKER_TIMEOUT_MS = 10000, CLUSTER_ID_MAX = 256 };

enum callee { TO_SOURCE, TO_BROKER, TO_CONTROLLER };

/* It lives until its callback, which may come after the task has gone. */
struct open_call {
    struct list link;
    struct sync_task *task; /* NULL: it was dropped. */
    struct sync_call call;
    enum callee callee;
    sync_unsupported *on_unsupported; /* May be NULL. */
};

static void fail_source_call(struct sync_task *task, const struct open_call *open, enum err err)
{
    const char *problem = source_problem(task->sync->source), *setting = task->kind->enable;
    const char *api = wire_apis[open->call.key].name;

    if (err == ERR_UNSUPPORTED && open->on_unsupported)
        open->on_unsupported(task, open->call.item);
    else if (!setting || open->call.key == API_METADATA)
        sync_fail(task, "%s", problem);
    else if (err == ERR_UNSUPPORTED)
        sync_fail(task, "the source does not support %s; set %s=false to mirror and promote without it", api,
                  setting);
    else
        sync_fail(task, "%s failed: %s. If only this request fails, set %s=false", api, problem, setting);
}

static void on_reply(void *context, enum err err, void *response, struct arena *arena)
{
    struct open_call *open = context;
    struct sync_task *task = open->task;
    (void)arena;
    if (task) {
        list_unlink(&open->link);
        if (!err)
            open->call.on_reply(task, open->call.item, response);
        else if (open->callee == TO_SOURCE)
            fail_source_call(task, open, err);
        else if (open->callee == TO_BROKER)
            sync_retry(task, "broker %d of this cluster does not respond", open->call.broker_id);
        else
            sync_retry(task, "the controller of this cluster does not respond");
        sync_wake(task);
    }
    mem_free(open);
}

static struct call open_call(struct sync_task *task, const struct sync_call *call, enum callee callee)
{
    struct open_call *open = mem_alloc(sizeof *open);
    verify(task->running);
    *open = (struct open_call){.task = task, .call = *call, .callee = callee};
    list_push(&task->calls, &open->link);
    return (struct call){on_reply, open, call->key, call->max_version,
                         callee == TO_SOURCE ? SOURCE_TIMEOUT_MS : BROKER_TIMEOUT_MS};
}

int sync_drop_calls(struct sync_task *task, bool only_source)
{
    int count = 0;
    list_each_safe(&task->calls, link) {
        struct open_call *open = container_of(link, struct open_call, link);
        if (only_source && open->callee != TO_SOURCE)
            continue;
        list_unlink(link);
        open->task = NULL;
        count++;
    }
    return count;
}

void sync_check_calls(const struct sync_task *task)
{
    list_each(&task->calls, link) {
        const struct open_call *open = container_of(link, struct open_call, link);
        verify(open->task == task);
        verify(open->callee != TO_SOURCE || task->sync->source);
    }
}

void sync_call_source(struct sync_task *task, const struct sync_call *call, struct arena *arena,
                      const void *request)
{
    sync_call_optional(task, call, NULL, arena, request);
}

void sync_call_optional(struct sync_task *task, const struct sync_call *call,
                        sync_unsupported *on_unsupported, struct arena *arena, const void *request)
{
    struct sync *sync = task->sync;
    if (sync_now(task) >= task->source_deadline_ms) {
        sync_fail(task, "the source did not respond in time for a forced promotion");
        arena_free(arena);
        return;
    }
    if (!sync->source)
        sync->source = source_new(sync->mirror->mirrors->peers->server, sync->mirror->access);
    struct call made = open_call(task, call, TO_SOURCE);
    ((struct open_call *)made.context)->on_unsupported = on_unsupported;
    source_call(sync->source, call->broker_id, &made, call->min_version, arena, request);
}

void sync_call_broker(struct sync_task *task, const struct sync_call *call, const void *request)
{
    struct call made = open_call(task, call, TO_BROKER);
    ask_broker(task->sync->mirror->mirrors->peers, call->broker_id, &made, request);
}

/* ---- the controller ---- */

struct update_mirror_request *sync_new_update(struct sync_task *task)
{
    const struct mirror *mirror = task->sync->mirror;
    struct update_mirror_request *request = wire_new(&task->arena, update_mirror_request);
    request->broker_id = mirror->mirrors->runtime->id;
    request->broker_epoch = mirror->mirrors->replicas->broker_epoch;
    request->name = str_of(mirror->name);
    request->mirror_id = mirror->id;
    request->source_cluster_id = task->cluster_id;
    return request;
}

static void on_updated(struct sync_task *task, void *item, const void *body)
{
    const struct update_mirror_response *response = body;
    (void)item;
    if (response->error_code)
        sync_retry(task, "the controller refuses the mirror's changes with %s",
                   kafka_error_name(response->error_code));
    if (response->metadata_offset > task->metadata_offset)
        task->metadata_offset = response->metadata_offset;
    for (int32_t i = 0; i < response->refusals.count; i++) {
        struct mirrored_topic mirrored;
        sync_problem(task, "topic %.*s cannot be made like the source's: %.*s",
                     STR_ARG(response->refusals.items[i].topic),
                     STR_ARG(response->refusals.items[i].message));

        /* A planned promotion waits, since the old configs may delete records that the source keeps. */
        if (task->job == SYNC_CONFIGS && sync_topic(task, response->refusals.items[i].topic, &mirrored) &&
            mirrored.promoting)
            task->source_failed = true;
    }
    for (int32_t i = 0; i < response->group_refusals.count; i++)
        sync_problem(task, "%.*s", STR_ARG(response->group_refusals.items[i]));
}

void sync_send_update(struct sync_task *task, const struct update_mirror_request *request)
{
    struct call made =
        open_call(task, &(struct sync_call){.key = API_UPDATE_MIRROR, .on_reply = on_updated}, TO_CONTROLLER);
    channel_call(task->sync->mirror->mirrors->quorum, &made, request);
}

/* ---- the source's Metadata ---- */

static bool is_our_source(struct sync_task *task, struct str id)
{
    const struct image *image = sync_image(task);
    const char *bound =
        image_config(image, RESOURCE_MIRROR, str_of(task->sync->mirror->name), MIRROR_KEY_CLUSTER);
    if (id.size > CLUSTER_ID_MAX || str_has_nul(id))
        sync_fail(task, "the source's cluster id is longer than %d bytes or has a NUL character",
                  CLUSTER_ID_MAX);
    else if (str_is(id, image->cluster_id))
        sync_fail(task,
                  "bootstrap.servers leads to a cluster with this cluster's own id %s, and a cluster cannot "
                  "mirror itself. A cluster made by `cairn import` has the id of the Kafka cluster that it "
                  "came from, so it cannot mirror that one either; mirror into a new cluster",
                  image->cluster_id);
    else if (bound && !str_is(id, bound))
        sync_fail(task,
                  "bootstrap.servers leads to the cluster %.*s, not to this mirror's source %s; nothing is "
                  "copied until it is corrected",
                  STR_ARG(id), bound);
    else
        return true;
    return false;
}

static void take_topic(struct sync_task *task, const struct metadata_response_topic *told)
{
    struct source_topic *topic = arena_alloc(&task->arena, sizeof *topic);
    int32_t count = max_of(told->partitions.count, 0);
    *topic = (struct source_topic){.name = arena_str(&task->arena, told->name),
                                   .id = told->topic_id,
                                   .error = told->error_code,
                                   .internal = told->is_internal,
                                   .partition_count = count,
                                   .leaders = arena_alloc(&task->arena, (size_t)count * sizeof(int32_t))};
    for (int32_t i = 0; i < count; i++)
        topic->leaders[i] = -1;
    for (int32_t i = 0; i < count; i++) {
        const struct metadata_response_partition *partition = &told->partitions.items[i];
        if (partition->partition_index >= 0 && partition->partition_index < count &&
            map_get_int(&task->source_brokers, partition->leader_id))
            topic->leaders[partition->partition_index] = partition->leader_id;
        if (i == 0 || partition->replica_nodes.count < topic->replicas) /* One that is moving has more. */
            topic->replicas = partition->replica_nodes.count;
    }
    map_put_str(&task->source_topics, topic->name, topic);
}

static void on_metadata(struct sync_task *task, void *item, const void *body)
{
    const struct metadata_response *response = body;
    struct str id = response->cluster_id.size < 0 ? STR("") : response->cluster_id;
    (void)item;
    if (!is_our_source(task, id))
        return;
    if (response->brokers.count <= 0 || !source_take_brokers(task->sync->source, response)) {
        sync_fail(task, "the source lists no brokers, or more than %d", SOURCE_BROKERS_MAX);
        return;
    }
    task->cluster_id = arena_str(&task->arena, id);
    for (int32_t i = 0; i < response->brokers.count; i++)
        if (source_knows_broker(task->sync->source, response->brokers.items[i].node_id))
            map_put_int(&task->source_brokers, response->brokers.items[i].node_id, task);
    for (int32_t i = 0; i < response->topics.count; i++)
        if (response->topics.items[i].name.size > 0)
            take_topic(task, &response->topics.items[i]);
}

void sync_ask_metadata(struct sync_task *task, const struct str *topics, int32_t count)
{
    struct arena arena = {0};
    struct metadata_request *request = wire_new(&arena, metadata_request);
    request->allow_auto_topic_creation = false;
    request->topics.count = count;
    if (count > 0)
        wire_array(&arena, &request->topics, metadata_request_topic, count);
    for (int32_t i = 0; i < count; i++)
        request->topics.items[i].name = arena_str(&arena, topics[i]);
    sync_call_source(
        task, &(struct sync_call){SOURCE_ANY, API_METADATA, METADATA_MIN, METADATA_MAX, on_metadata, NULL},
        &arena, request);
}

const struct source_topic *sync_source_of(const struct sync_task *task, struct str name,
                                          const struct mirrored_topic *mirrored)
{
    const struct source_topic *topic = map_get_str(&task->source_topics, name);
    if (!topic || topic->error)
        return NULL;
    return uuid_is_zero(topic->id) || uuid_is_zero(mirrored->source_id) ||
                   uuid_eq(topic->id, mirrored->source_id)
               ? topic
               : NULL;
}

/* ---- our leaders ---- */

struct status_key {
    struct uuid topic_id;
    int32_t index, broker_id;
};
_Static_assert(sizeof(struct status_key) == sizeof(struct uuid) + 2 * sizeof(int32_t), "no padding");

static void on_statuses(struct sync_task *task, void *item, const void *body)
{
    const struct describe_mirrors_response *response = body;
    int32_t broker_id = (int32_t)(intptr_t)item;
    if (response->error_code || response->mirrors.count != 1) {
        sync_retry(task, "broker %d of this cluster answers DescribeMirrors with %s", broker_id,
                   kafka_error_name(response->error_code));
        return;
    }
    const struct describe_mirrors_response_mirror *mirror = &response->mirrors.items[0];
    for (int32_t t = 0; t < mirror->topics.count; t++) {
        const struct describe_mirrors_response_topic *topic = &mirror->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            leader_status *status = arena_alloc(&task->arena, sizeof *status);
            *status = topic->partitions.items[p];
            status->state = arena_str(&task->arena, status->state);
            status->problem = arena_str(&task->arena, status->problem);
            struct status_key key = {topic->topic_id, status->index, broker_id};
            map_put(&task->statuses, &key, sizeof key, status);
        }
    }
}

void sync_ask_leaders(struct sync_task *task, const struct topic *topic)
{
    struct describe_mirrors_request request = {.name = str_of(task->sync->mirror->name)};
    for (int32_t i = 0; i < topic->partition_count; i++) {
        int32_t leader = topic->partitions[i].leader;
        if (leader >= 0 && !map_put_int(&task->asked_leaders, leader, task))
            sync_call_broker(task,
                             &(struct sync_call){leader, API_DESCRIBE_MIRRORS, 0, 0, on_statuses,
                                                 (void *)(intptr_t)leader},
                             &request);
    }
}

const leader_status *sync_status(const struct sync_task *task, const struct topic *topic, int32_t index)
{
    const struct meta_partition *partition = topic_partition(topic, index);
    struct status_key key = {topic->id, index, partition ? partition->leader : -1};
    const leader_status *status = partition ? map_get(&task->statuses, &key, sizeof key) : NULL;
    return status && status->leader_epoch == partition->leader_epoch ? status : NULL;
}
