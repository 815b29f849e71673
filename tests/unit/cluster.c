/* cluster.c - see cluster.h. */
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

struct cluster cluster;

int64_t cluster_epoch(int32_t id)
{
    return image_broker(cluster.controller->image, id)->epoch;
}

void cluster_start(int32_t id, const char *rack, int64_t previous_epoch)
{
    struct broker_registration_request_listener listener = {STR("PLAINTEXT"), STR("localhost"), 9092, 0};
    struct broker_registration_request_feature supported[FEATURES_MAX];
    for (size_t i = 0; i < feature_count; i++)
        supported[i] = (struct broker_registration_request_feature){str_of(features[i].name), features[i].min,
                                                                    features[i].max};
    struct broker_registration_request request = {.broker_id = id,
                                                  .features = {supported, (int32_t)feature_count},
                                                  .listeners = {&listener, 1},
                                                  .rack = str_of(rack),
                                                  .log_dirs = {&cluster.disks[id % CLUSTER_MAX], 1},
                                                  .previous_broker_epoch = previous_epoch};
    cluster.now_ms += cluster.controller->session_ms; /* Whoever had this id has been silent for long. */
    memcpy(request.incarnation_id.bytes, &cluster.now_ms, sizeof cluster.now_ms);
    int64_t epoch;
    cr_assert_eq(controller_register(cluster.controller, &request, cluster.now_ms, &epoch), KE_NONE);
    cr_assert_eq(epoch, cluster_epoch(id));
}

static struct broker_heartbeat_response beat(int32_t id, bool want_shut_down, idle_log *log)
{
    struct broker_heartbeat_request request = {.broker_id = id,
                                               .broker_epoch = cluster_epoch(id),
                                               .current_metadata_offset =
                                                   cluster.controller->image->next_offset,
                                               .want_shut_down = want_shut_down,
                                               .idle_logs = {log, log ? 1 : -1}};
    struct broker_heartbeat_response response = {0};
    cr_assert_eq(controller_heartbeat(cluster.controller, &request, cluster.now_ms, &response), KE_NONE);
    return response;
}

struct broker_heartbeat_response cluster_beat(int32_t id, bool want_shut_down)
{
    return beat(id, want_shut_down, NULL);
}

void cluster_tell_log(int32_t id, idle_log log)
{
    log.topic_id = cluster_partition(log.partition_index)->topic_id;
    log.leader_epoch += cluster_partition(log.partition_index)->leader_epoch;
    beat(id, false, &log);
}

void cluster_begin(int32_t count, const char *const *racks)
{
    struct image *empty = image_new();
    cluster.controller =
        controller_new(controller_policies, empty, &cluster.config, 0, &cluster.logger, 42, 0);
    image_free(empty);
    controller_found_cluster(cluster.controller, STR("cluster"), NULL, NULL);
    for (int32_t id = 1; id <= count; id++) {
        cluster_start(id, racks ? racks[id - 1] : NULL, -1);
        cluster_beat(id, false);
    }
}

void cluster_end(void)
{
    controller_free(cluster.controller);
    arena_free(&cluster.arena);
    config_free(&cluster.config);
}

struct create_topics_response_topic cluster_create(struct create_topics_request_topic topic)
{
    struct create_topics_request request = {.topics = {&topic, 1}};
    struct create_topics_response response = {0};
    controller_create_topics(cluster.controller, &request, &cluster.arena, &response);
    return response.topics.items[0];
}

void cluster_create_t(int32_t partitions, int16_t replicas)
{
    struct create_topics_response_topic created = cluster_create((struct create_topics_request_topic){
        .name = STR("t"), .num_partitions = partitions, .replication_factor = replicas});
    cr_assert_eq(created.error_code, KE_NONE, "%.*s", STR_ARG(created.error_message));
}

const struct meta_partition *cluster_partition(int32_t index)
{
    return &image_topic(cluster.controller->image, STR("t"))->partitions[index];
}

int16_t cluster_config(int8_t type, const char *name, const char *key, int8_t operation, const char *value)
{
    struct incremental_alter_configs_request_config change = {str_of(key), operation, str_of(value)};
    struct incremental_alter_configs_request_resource resource = {type, str_of(name), {&change, 1}};
    struct incremental_alter_configs_request request = {.resources = {&resource, 1}};
    struct incremental_alter_configs_response response = {0};
    controller_change_configs(cluster.controller, &request, &cluster.arena, &response);
    return response.responses.items[0].error_code;
}

void cluster_disk(int32_t id, int32_t index, struct uuid directory)
{
    struct assign_replicas_to_dirs_request_partition partition = {index};
    struct assign_replicas_to_dirs_request_topic topic = {cluster_partition(index)->topic_id,
                                                          {&partition, 1}};
    struct assign_replicas_to_dirs_request_directory dir = {directory, {&topic, 1}};
    struct assign_replicas_to_dirs_request request = {id, cluster_epoch(id), {&dir, 1}};
    struct assign_replicas_to_dirs_response response = {0};
    controller_assign_dirs(cluster.controller, &request, &cluster.arena, &response);
    cr_assert_eq(response.error_code, KE_NONE);
    cr_assert_eq(response.directories.items[0].topics.items[0].partitions.items[0].error_code, KE_NONE);
}

int16_t cluster_alter_isr(int32_t index, const int32_t *isr, int32_t count)
{
    const struct meta_partition *partition = cluster_partition(index);
    struct alter_partition_request_new_isr_with_epoch members[REPLICAS_MAX];
    for (int32_t i = 0; i < count; i++)
        members[i] = (struct alter_partition_request_new_isr_with_epoch){isr[i], cluster_epoch(isr[i])};
    struct alter_partition_request_partition change = {.partition_index = index,
                                                       .leader_epoch = partition->leader_epoch,
                                                       .partition_epoch = partition->partition_epoch,
                                                       .new_isr_with_epochs = {members, count}};
    struct alter_partition_request_topic topic = {partition->topic_id, {&change, 1}};
    struct alter_partition_request request = {
        partition->leader, cluster_epoch(partition->leader), {&topic, 1}};
    struct alter_partition_response response = {0};
    controller_alter_partition(cluster.controller, &request, &cluster.arena, &response);
    return response.error_code ? response.error_code
                               : response.topics.items[0].partitions.items[0].error_code;
}

int16_t cluster_reassign(int32_t index, const int32_t *replicas, int32_t count)
{
    struct alter_partition_reassignments_request_partition move = {index,
                                                                   {(int32_t *)(uintptr_t)replicas, count}};
    struct alter_partition_reassignments_request_topic topic = {STR("t"), {&move, 1}};
    struct alter_partition_reassignments_request request = {.allow_replication_factor_change = true,
                                                            .topics = {&topic, 1}};
    struct alter_partition_reassignments_response response = {0};
    controller_reassign(cluster.controller, &request, &cluster.arena, &response);
    return response.responses.items[0].partitions.items[0].error_code;
}

int16_t cluster_level(const char *feature, int16_t level, int8_t how)
{
    struct update_features_request_feature_update change = {str_of(feature), level, false, how};
    struct update_features_request request = {.feature_updates = {&change, 1}};
    struct update_features_response response = {0};
    controller_update_features(cluster.controller, cluster.voters, &request, 2, &cluster.arena, &response);
    return response.error_code;
}
