/* cluster.c - see cluster.h. */
#include "broker/tools/client/cluster.h"

#include "broker/base/metadata/image.h"
#include "broker/tools/client/client.h"

#include <stdio.h>
#include <stdlib.h>

static int compare_brokers(const void *a, const void *b)
{
    int32_t first = ((const struct describe_cluster_response_broker *)a)->broker_id,
            second = ((const struct describe_cluster_response_broker *)b)->broker_id;
    return (first > second) - (first < second);
}

void cluster_sort_brokers(const struct describe_cluster_response *cluster)
{
    if (cluster->brokers.count > 1)
        qsort(cluster->brokers.items, (size_t)cluster->brokers.count, sizeof *cluster->brokers.items,
              compare_brokers);
}

const struct describe_cluster_response_broker *cluster_broker(const struct describe_cluster_response *cluster,
                                                              int32_t id)
{
    for (int32_t i = 0; i < cluster->brokers.count; i++)
        if (cluster->brokers.items[i].broker_id == id)
            return &cluster->brokers.items[i];
    return NULL;
}

const struct describe_cluster_response *cluster_brokers(struct client *client, bool fenced,
                                                        struct arena *arena)
{
    struct describe_cluster_request *request = wire_new(arena, describe_cluster_request);
    request->include_fenced_brokers = fenced;
    const struct describe_cluster_response *cluster =
        client_must_ask(client, ANY_BROKER, API_DESCRIBE_CLUSTER, 2, request, arena);
    cluster_sort_brokers(cluster);
    for (int32_t i = 0; i < cluster->brokers.count; i++)
        client_learn(client, cluster->brokers.items[i].broker_id, cluster->brokers.items[i].host,
                     cluster->brokers.items[i].port);
    return cluster;
}

int16_t cluster_coordinator(struct client *client, enum coordinator_of what, const char *name,
                            int32_t *broker)
{
    struct arena arena = {0};
    struct find_coordinator_request *request = wire_new(&arena, find_coordinator_request);
    struct str key = str_of(name);
    request->key_type = (int8_t)what;
    void *response;
    request->coordinator_keys.items = &key;
    request->coordinator_keys.count = 1;
    int16_t error = KE_NETWORK_EXCEPTION;
    enum err err = client_ask(client, ANY_BROKER, API_FIND_COORDINATOR, 4, request, &arena, &response);
    const struct find_coordinator_response *answer = err ? NULL : response;
    if (answer && answer->coordinators.count == 1) {
        const struct find_coordinator_response_coordinator *found = &answer->coordinators.items[0];
        error = found->error_code;
        *broker = found->node_id;
        if (!error)
            client_learn(client, found->node_id, found->host, found->port);
    }
    arena_free(&arena);
    return error;
}

const struct incremental_alter_configs_request *config_request(struct arena *arena, int8_t type,
                                                               struct str name,
                                                               const struct config_change *changes,
                                                               int32_t count)
{
    enum { OP_SET, OP_DELETE };
    struct incremental_alter_configs_request *request = wire_new(arena, incremental_alter_configs_request);
    wire_array(arena, &request->resources, incremental_alter_configs_request_resource, 1);
    struct incremental_alter_configs_request_resource *resource = &request->resources.items[0];
    resource->resource_type = type;
    resource->resource_name = name;
    wire_array(arena, &resource->configs, incremental_alter_configs_request_config, count);
    for (int32_t i = 0; i < count; i++) {
        resource->configs.items[i].name = changes[i].name;
        resource->configs.items[i].value = changes[i].value;
        resource->configs.items[i].config_operation =
            (int8_t)(changes[i].value.size < 0 ? OP_DELETE : OP_SET);
    }
    return request;
}

void cluster_warn_unchecked(int8_t type, struct str name, const struct config_change *changes, int32_t count)
{
    for (int32_t i = 0; type == RESOURCE_BROKER && !str_empty(name) && i < count; i++)
        if (option_is_key(changes[i].name))
            fprintf(stderr,
                    "cairn: %.*s is not sent to node %.*s itself, so the store may not be checked; look for "
                    "errors in that node's log\n",
                    STR_ARG(changes[i].name), STR_ARG(name));
}

const struct incremental_alter_configs_response_response *
cluster_alter(struct client *client, struct arena *arena, int8_t type, struct str name,
              const struct config_change *changes, int32_t count)
{
    int32_t broker = type == RESOURCE_BROKER && !str_empty(name) ? atoi(arena_str(arena, name).data) : -1;
    const struct incremental_alter_configs_request *request =
        config_request(arena, type, name, changes, count);
    void *answer = NULL;
    if (!client_peer(client, broker) ||
        client_ask(client, broker, API_INCREMENTAL_ALTER_CONFIGS, 1, request, arena, &answer)) {
        client_exit_if_no_controller(client);
        cluster_warn_unchecked(type, name, changes, count);
        answer = client_must_ask(client, ANY_BROKER, API_INCREMENTAL_ALTER_CONFIGS, 1, request, arena);
    }
    return client_first(((const struct incremental_alter_configs_response *)answer)->responses);
}

void reassign_add(struct arena *arena, struct alter_partition_reassignments_request *request,
                  struct str topic, int32_t partition, int32_t *replicas, int32_t count)
{
    struct alter_partition_reassignments_request_topic *moved =
        &request->topics.items[request->topics.count++];
    moved->name = topic;
    wire_array(arena, &moved->partitions, alter_partition_reassignments_request_partition, 1);
    moved->partitions.items[0].partition_index = partition;
    moved->partitions.items[0].replicas.items = replicas;
    moved->partitions.items[0].replicas.count = count;
}

const struct describe_quorum_request *quorum_request(struct arena *arena)
{
    struct describe_quorum_request *request = wire_new(arena, describe_quorum_request);
    wire_array(arena, &request->topics, describe_quorum_request_topic, 1);
    request->topics.items[0].topic_name = STR("__cluster_metadata");
    wire_array(arena, &request->topics.items[0].partitions, describe_quorum_request_partition, 1);
    return request;
}

const struct describe_quorum_response_partition *
quorum_partition(const struct describe_quorum_response *response)
{
    if (response->error_code == KE_CLUSTER_AUTHORIZATION_FAILED) {
        client_complain("cannot describe", STR("the metadata quorum"), response->error_code,
                        response->error_message);
        exit(1);
    }
    return !response->error_code && response->topics.count == 1 &&
                   response->topics.items[0].partitions.count == 1 &&
                   !response->topics.items[0].partitions.items[0].error_code
               ? &response->topics.items[0].partitions.items[0]
               : NULL;
}

const struct describe_quorum_response_partition *cluster_quorum(struct client *client, struct arena *arena)
{
    void *response;
    enum err err =
        client_ask(client, ANY_BROKER, API_DESCRIBE_QUORUM, 2, quorum_request(arena), arena, &response);
    return err ? NULL : quorum_partition(response);
}

struct uuid quorum_observer_directory(const struct describe_quorum_response_partition *quorum, int32_t id)
{
    for (int32_t i = 0; quorum && i < quorum->observers.count; i++)
        if (quorum->observers.items[i].replica_id == id)
            return quorum->observers.items[i].replica_directory_id;
    return UUID_ZERO;
}

int32_t cluster_controller(struct client *client)
{
    struct arena arena = {0};
    const struct describe_quorum_response_partition *quorum = cluster_quorum(client, &arena);
    int32_t leader = quorum ? quorum->leader_id : -1;
    arena_free(&arena);
    return leader;
}

/* ---- ready ---- */

int32_t cluster_count_in_service(const struct describe_cluster_response *cluster)
{
    int32_t count = 0;
    for (int32_t i = 0; i < cluster->brokers.count; i++)
        count += !cluster->brokers.items[i].is_fenced;
    return cluster->error_code ? -1 : count;
}

/*
 * A voter that the leader has not heard may be a broker that is still to register. Nobody tells its roles, so
 * it is taken to be like the others: where no voter is a broker, it is none. -1: nobody has to be waited for.
 */
static int32_t awaited_voter(const struct describe_quorum_response_partition *quorum,
                             const struct describe_cluster_response *cluster)
{
    int32_t unheard = -1;
    bool combined = false;
    for (int32_t i = 0; quorum && i < quorum->current_voters.count; i++) {
        const struct describe_quorum_response_current_voter *voter = &quorum->current_voters.items[i];
        combined |= cluster_broker(cluster, voter->replica_id) != NULL;
        if (voter->log_end_offset < 0 && unheard < 0)
            unheard = voter->replica_id;
    }
    return combined ? unheard : -1;
}

/* Holds as long as what client_silence() says. */
static const char *name_lack(struct client *client, const char *role, int32_t id, const char *lack)
{
    client->said.size = 0;
    buf_printf(&client->said, "%s %d %s", role, id, lack);
    buf_put_u8(&client->said, 0);
    return (const char *)client->said.data;
}

/* `quorum` becomes null for whoever may not see it. */
static const char *quorum_lacks(struct client *client, struct arena *arena,
                                const struct describe_quorum_response_partition **quorum)
{
    void *response;
    if (client_ask(client, ANY_BROKER, API_DESCRIBE_QUORUM, 2, quorum_request(arena), arena, &response))
        return client_silence(client);
    /* To whoever may not see the quorum, its leader says so itself: there is one. */
    bool hidden =
        ((const struct describe_quorum_response *)response)->error_code == KE_CLUSTER_AUTHORIZATION_FAILED;
    *quorum = hidden ? NULL : quorum_partition(response);
    return *quorum || hidden ? NULL : "the quorum has no leader";
}

const char *cluster_find_lack(struct client *client, int64_t brokers, struct arena *arena,
                              int32_t *in_service)
{
    const struct describe_quorum_response_partition *quorum = NULL;
    const char *lack = quorum_lacks(client, arena, &quorum);
    if (lack)
        return lack;
    void *response;
    struct describe_cluster_request *request = wire_new(arena, describe_cluster_request);
    request->include_fenced_brokers = true;
    if (client_ask(client, ANY_BROKER, API_DESCRIBE_CLUSTER, 2, request, arena, &response))
        return client_silence(client);
    const struct describe_cluster_response *cluster = response;
    *in_service = cluster_count_in_service(cluster);
    if (cluster->error_code == KE_MISMATCHED_ENDPOINT_TYPE)
        return "this is a controller listener; connect to a broker listener";
    cluster_sort_brokers(cluster);
    for (int32_t i = 0; i < cluster->brokers.count; i++)
        if (cluster->brokers.items[i].is_fenced)
            return name_lack(client, "broker", cluster->brokers.items[i].broker_id, "is fenced");
    int32_t voter = awaited_voter(quorum, cluster);
    if (voter >= 0)
        return name_lack(client, "voter", voter, "has not fetched from the quorum leader yet");
    return cluster->brokers.count < brokers ? "some brokers have not registered" : NULL;
}

const char *cluster_lacks(struct client *client, int64_t brokers)
{
    struct arena arena = {0};
    int32_t in_service;
    const char *lack = cluster_find_lack(client, brokers, &arena, &in_service);
    arena_free(&arena);
    return lack;
}

void cluster_pause(struct client *client, int64_t ms)
{
    int64_t until = client_now(client) + ms;
    while (client_now(client) < until)
        client_turn(client, until);
}
