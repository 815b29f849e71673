/* logs.c - DescribeLogDirs, AlterReplicaLogDirs and DescribeProducers: the logs as an operator sees them. */
#include "broker/core/cluster/dirs.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"
#include "broker/front/api/admin/admin_api.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/services/remote/remote.h"
#include "broker/services/remote/stuck.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    WANTED_DIRS_MAX = 10000
}; /* Beyond so many, the directory of an unknown partition is not remembered. */

/* Partitions that are here and were asked for, each once. */
static void find_wanted(struct admin_api *api, const struct describe_log_dirs_request *asked,
                        struct map *wanted)
{
    for (int32_t t = 0; t < asked->topics.count; t++)
        for (int32_t p = 0; p < asked->topics.items[t].partitions.count; p++) {
            struct partition *partition = replicas_peek_named(api->replicas, asked->topics.items[t].topic,
                                                              asked->topics.items[t].partitions.items[p]);
            if (partition)
                map_put_int(wanted, (intptr_t)partition, partition);
        }
}

struct found { /* A log in the directory that is being described. */
    const struct partition *partition;
    const struct plog *log;
};

static int by_topic(const void *a, const void *b)
{
    const struct partition *left = ((const struct found *)a)->partition;
    const struct partition *right = ((const struct found *)b)->partition;
    int order = strcmp(left->topic, right->topic);
    return order ? order : left->index - right->index;
}

static struct describe_log_dirs_response_partition describe_log(const struct found *found)
{
    const struct partition *partition = found->partition;
    bool future = found->log != partition->log;
    struct partition_figures figures = partition_figures(partition);
    int64_t lag =
        future ? figures.end_offset - found->log->end_offset : figures.high_watermark - figures.end_offset;
    return (struct describe_log_dirs_response_partition){.partition_index = partition->index,
                                                         .partition_size =
                                                             future ? plog_size(found->log) : figures.size,
                                                         .offset_lag = lag > 0 ? lag : 0,
                                                         .is_future_key = future};
}

static void describe_dir(struct admin_api *api, const struct log_dir *dir, const struct map *wanted,
                         struct arena *arena, struct describe_log_dirs_response_result *result)
{
    struct found *list = arena_alloc(arena, (wanted->count + 1) * sizeof *list);
    struct partition *partition;
    int32_t count = 0, topics = 0;
    result->log_dir = dirs_absolute_path(api->log_dirs, dir, arena);
    if (dir->failed) {
        result->error_code = KE_KAFKA_STORAGE_ERROR;
        return;
    }
    result->is_cordoned = dir->cordoned;
    for (size_t at = 0; map_next(wanted, &at, &partition);) {
        const struct plog *log = partition->dir == dir ? partition->log : partition_moving_to(partition, dir);
        if (log && !partition->is_deleted)
            list[count++] = (struct found){partition, log};
    }
    qsort(list, (size_t)count, sizeof *list, by_topic);
    wire_array(arena, &result->topics, describe_log_dirs_response_topic, count);
    for (int32_t i = 0; i < count; i++) {
        struct describe_log_dirs_response_topic *topic = &result->topics.items[topics];
        if (i > 0 && strcmp(list[i].partition->topic, list[i - 1].partition->topic) == 0) {
            topic = &result->topics.items[topics - 1];
        } else {
            int32_t end = i + 1;
            while (end < count && strcmp(list[i].partition->topic, list[end].partition->topic) == 0)
                end++;
            topics++;
            topic->name = str_of(list[i].partition->topic);
            wire_array(arena, &topic->partitions, describe_log_dirs_response_partition, end - i);
            topic->partitions.count = 0;
        }
        topic->partitions.items[topic->partitions.count++] = describe_log(&list[i]);
    }
    result->topics.count = topics;
    int64_t total, free_bytes;
    if (!api->runtime->env->disk->ops->space(api->runtime->env->disk, dir->path, &total, &free_bytes)) {
        result->total_bytes = total;
        result->usable_bytes = free_bytes;
    }
}

void handle_describe_log_dirs(struct admin_api *api, struct request *request)
{
    const struct describe_log_dirs_request *asked = request->body;
    struct describe_log_dirs_response *response = wire_new(&request->arena, describe_log_dirs_response);
    struct map wanted = {0};
    find_wanted(api, asked, &wanted);
    wire_array(&request->arena, &response->results, describe_log_dirs_response_result,
               (int32_t)api->log_dirs->dirs.count);
    for (size_t i = 0; i < api->log_dirs->dirs.count; i++)
        describe_dir(api, api->log_dirs->dirs.items[i],
                     asked->topics.count < 0 ? &api->replicas->partitions : &wanted, &request->arena,
                     &response->results.items[i]);
    map_free(&wanted);
    /* Only on request: some clients fail on a tagged field that they do not know. */
    if (asked->check_store && remote_problem(api->remote))
        response->store_problem = arena_str(&request->arena, str_of(remote_problem(api->remote)));
    if (asked->check_store)
        remote_describe_stuck(api->remote, &request->arena, response);
    request_reply(request, response);
}

/* As in Kafka, a replica of a partition that is created later begins in that directory. */
static void remember_dir(struct admin_api *api, struct log_dir *dir, struct str topic, int32_t index)
{
    char name[SEGMENT_PATH_MAX];
    if (topic_name_fault(topic) || index < 0 || api->replicas->wanted_dirs.count >= WANTED_DIRS_MAX)
        return;

    snprintf(name, sizeof name, "%.*s-%d", STR_ARG(topic), index);
    replicas_want_dir(api->replicas, name, dir);
}

static int16_t alter_dir(struct admin_api *api, struct map *seen, struct log_dir *dir, struct str topic_name,
                         int32_t index)
{
    char name[SEGMENT_PATH_MAX];
    const struct topic *topic = image_topic(api->view->image, topic_name);
    if (!dir)
        return KE_LOG_DIR_NOT_FOUND;
    if (dir->failed)
        return KE_KAFKA_STORAGE_ERROR;
    struct partition *partition = topic ? replicas_find(api->replicas, topic->id, index) : NULL;
    bool calls_off = partition && partition->move && partition->dir == dir;
    if (dir->cordoned && !calls_off)
        return KE_INVALID_REPLICA_ASSIGNMENT;
    if (!topic_partition(topic, index)) {
        remember_dir(api, dir, topic_name, index);
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (topic_partition_again(seen, topic, index))
        return KE_INVALID_REQUEST;
    snprintf(name, sizeof name, "%s-%d", topic->name, index);
    replicas_want_dir(api->replicas, name, dir);
    if (!partition)
        return KE_REPLICA_NOT_AVAILABLE; /* When it comes, it comes there. */
    if (!partition->log || partition_start_move(partition, dir))
        return KE_KAFKA_STORAGE_ERROR;
    return KE_NONE;
}

void handle_alter_replica_log_dirs(struct admin_api *api, struct request *request)
{
    struct arena *arena = &request->arena;
    const struct alter_replica_log_dirs_request *asked = request->body;
    struct alter_replica_log_dirs_response *response = wire_new(arena, alter_replica_log_dirs_response);
    struct map seen = {0};
    int32_t count = 0;
    for (int32_t d = 0; d < asked->dirs.count; d++)
        count += asked->dirs.items[d].topics.count;
    wire_array(arena, &response->results, alter_replica_log_dirs_response_result, count);
    count = 0;
    int16_t refused = check_access(request, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME);
    for (int32_t d = 0; d < asked->dirs.count; d++) {
        struct log_dir *dir = dirs_named(api->log_dirs, asked->dirs.items[d].path);
        for (int32_t t = 0; t < asked->dirs.items[d].topics.count; t++) {
            const struct alter_replica_log_dirs_request_topic *topic = &asked->dirs.items[d].topics.items[t];
            struct alter_replica_log_dirs_response_result *result = &response->results.items[count++];
            result->topic_name = topic->name;
            wire_array(arena, &result->partitions, alter_replica_log_dirs_response_partition,
                       topic->partitions.count);
            for (int32_t p = 0; p < topic->partitions.count; p++)
                result->partitions.items[p] = (struct alter_replica_log_dirs_response_partition){
                    topic->partitions.items[p],
                    refused ? refused : alter_dir(api, &seen, dir, topic->name, topic->partitions.items[p])};
        }
    }
    map_free(&seen);
    request_reply(request, response);
}

static void describe_producers(const struct partition *partition, struct arena *arena,
                               struct describe_producers_response_partition *result)
{
    const struct producers *producers = &partition->log->producers;
    const struct producer *producer;
    int32_t count = 0;
    wire_array(arena, &result->active_producers, describe_producers_response_active_producer,
               (int32_t)producers->by_id.count);
    for (size_t at = 0; map_next(&producers->by_id, &at, &producer);) {
        const struct producer_batch *last =
            producer->batch_count ? &producer->batches[producer->batch_count - 1] : NULL;
        result->active_producers.items[count++] =
            (struct describe_producers_response_active_producer){producer->id,
                                                                 producer->epoch,
                                                                 last ? last->last_sequence : -1,
                                                                 producer->last_ms,
                                                                 producer->coordinator_epoch,
                                                                 producer->txn_first_offset};
    }
}

void handle_describe_producers(struct admin_api *api, struct request *request)
{
    const struct describe_producers_request *asked = request->body;
    struct describe_producers_response *response = wire_new(&request->arena, describe_producers_response);
    wire_array(&request->arena, &response->topics, describe_producers_response_topic, asked->topics.count);
    for (int32_t t = 0; t < asked->topics.count; t++) {
        const struct describe_producers_request_topic *topic = &asked->topics.items[t];
        struct describe_producers_response_topic *out = &response->topics.items[t];
        out->name = topic->name;
        wire_array(&request->arena, &out->partitions, describe_producers_response_partition,
                   topic->partition_indexes.count);
        int16_t refused = check_access(request, ACL_READ, ACL_TOPIC, topic->name);
        for (int32_t p = 0; p < topic->partition_indexes.count; p++) {
            if (request_outgrows(request))
                return;
            struct describe_producers_response_partition *result = &out->partitions.items[p];
            struct partition *partition =
                replicas_peek_named(api->replicas, topic->name, topic->partition_indexes.items[p]);
            result->partition_index = topic->partition_indexes.items[p];
            /* Any replica knows them, and a tool may want to compare. */
            result->error_code = topic_name_fault(topic->name) ? KE_INVALID_TOPIC_EXCEPTION
                                 : refused                     ? refused
                                 : !partition     ? absent_error(image_topic(api->view->image, topic->name),
                                                                 result->partition_index)
                                 : partition->log ? KE_NONE
                                                  : KE_KAFKA_STORAGE_ERROR;
            if (!result->error_code && !partition_try_pause(partition))
                result->error_code = KE_REQUEST_TIMED_OUT;
            if (!result->error_code)
                describe_producers(partition, &request->arena, result);
        }
    }
    request_reply(request, response);
}
