/*
 * instructions.c - what a request costs in instructions, a figure that is the same on a busy machine.
 *
 *   instructions [KIND]     each kind of request 20 times, or only those whose name begins so
 *
 * Callgrind collects while trace() runs. tests/bench/instructions.py runs it and compares.
 */
#include "tests/bench/lab.h"

#include "protocol/record_batch.h"

#include <stdio.h>
#include <string.h>

enum { NODES = 3, TIMES = 20 };

static struct arena arena;
static struct uuid topic_id;
static char member[128];

static const char *kind = "";

/* Callgrind knows it by its name. */
__attribute__((noinline)) static void trace(int node)
{
    lab_repeat(node, TIMES);
}

static void count(const char *name, int node)
{
    if (strncmp(name, kind, strlen(kind)) != 0)
        return;
    trace(node);
    printf("%s\n", name);
}

/* ---- topics ---- */

static void take_created(const void *body)
{
    const struct create_topics_response *response = body;
    for (int32_t i = 0; i < response->topics.count; i++)
        verify(response->topics.items[i].error_code == KE_NONE);
    topic_id = response->topics.items[0].topic_id;
}

/* All partitions are led by node 1. `name` is followed by a number if there are several. */
static void create_topics(const char *name, int count, int partitions, int replicas)
{
    static int32_t nodes[NODES] = {1, 2, 3};
    struct create_topics_request *request = wire_new(&arena, create_topics_request);
    wire_array(&arena, &request->topics, create_topics_request_topic, count);
    for (int i = 0; i < count; i++) {
        struct create_topics_request_topic *topic = &request->topics.items[i];
        topic->name = count > 1 ? arena_printf(&arena, "%s%d", name, i) : str_of(name);
        topic->num_partitions = topic->replication_factor = -1;
        wire_array(&arena, &topic->assignments, create_topics_request_assignment, partitions);
        for (int j = 0; j < partitions; j++) {
            topic->assignments.items[j].partition_index = j;
            topic->assignments.items[j].broker_ids.items = nodes;
            topic->assignments.items[j].broker_ids.count = replicas;
        }
    }
    lab_ask(1, API_CREATE_TOPICS, 7, request, take_created);
    lab_wait_ms(100); /* Until all have heard of it. */
}

/* ---- what clients ask ---- */

static void take_produced(const void *body)
{
    const struct produce_response *response = body;
    verify(response->topics.items[0].partitions.items[0].error_code == KE_NONE);
}

static void produce_to(const char *name, const char *topic_name, int partitions, int16_t acks, int records)
{
    static const uint8_t value[1024];
    struct produce_request *request = wire_new(&arena, produce_request);
    struct batch_writer writer = {0};
    struct buf batch = {0};
    for (int i = 0; i < records; i++)
        batch_add(&writer, &(struct record_data){.timestamp = 1800000000000,
                                                 .key = {NULL, -1},
                                                 .value = {value, sizeof value}});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);
    request->acks = acks;
    request->timeout_ms = 10000;
    wire_array(&arena, &request->topics, produce_request_topic, 1);
    request->topics.items[0].name = str_of(topic_name);
    wire_array(&arena, &request->topics.items[0].partitions, produce_request_partition, partitions);
    for (int i = 0; i < partitions; i++)
        request->topics.items[0].partitions.items[i] =
            (struct produce_request_partition){i, {.data = batch.data, .size = (int32_t)batch.size}};
    lab_ask(1, API_PRODUCE, 9, request, take_produced);
    count(name, 1);
    buf_free(&batch);
}

static void produce(const char *name, const char *topic_name, int16_t acks, int records)
{
    produce_to(name, topic_name, 1, acks, records);
}

/* One thread plays them all here: this is what messages between loops cost, without the waking of threads. */
static void produce_by_loops(int loops)
{
    char settings[32], name[64];
    snprintf(settings, sizeof settings, "num.io.threads=%d\n", loops);
    snprintf(name, sizeof name, "produce 8 times 16 KiB, loops: %d", loops);
    lab_begin_with(1, settings);
    create_topics("eight", 1, 8, 1);
    produce_to(name, "eight", 8, 1, 16);
    lab_end();
}

static int32_t fetched;

static void take_fetched(const void *body)
{
    const struct fetch_response *response = body;
    fetched = 0;
    for (int32_t i = 0; i < response->topics.items[0].partitions.count; i++) {
        verify(response->topics.items[0].partitions.items[i].error_code == KE_NONE);
        fetched += response->topics.items[0].partitions.items[i].records.size;
    }
}

/* Without a session, so that each request names all partitions. */
static void fetch(const char *name, int partitions, int32_t bytes)
{
    struct fetch_request *request = wire_new(&arena, fetch_request);
    request->max_bytes = bytes;
    request->session_epoch = -1;
    wire_array(&arena, &request->topics, fetch_request_topic, 1);
    request->topics.items[0].topic_id = topic_id;
    wire_array(&arena, &request->topics.items[0].partitions, fetch_request_partition, partitions);
    for (int i = 0; i < partitions; i++) {
        request->topics.items[0].partitions.items[i].partition = i;
        request->topics.items[0].partitions.items[i].partition_max_bytes = bytes;
    }
    lab_ask(1, API_FETCH, 16, request, take_fetched);
    verify(partitions > 1 ? fetched == 0 : fetched >= bytes / 2);
    count(name, 1);
}

static void take_metadata(const void *body)
{
    verify(((const struct metadata_response *)body)->topics.count > 1000);
}

static void take_versions(const void *body)
{
    verify(((const struct api_versions_response *)body)->error_code == KE_NONE);
}

/* ---- a group with one member ---- */

static int32_t generation, coordinator = -1;

static void take_joined(const void *body)
{
    const struct join_group_response *response = body;
    verify(response->error_code == KE_NONE || response->error_code == KE_MEMBER_ID_REQUIRED);
    snprintf(member, sizeof member, "%.*s", STR_ARG(response->member_id));
    generation = response->generation_id;
}

static void take_synced(const void *body)
{
    verify(((const struct sync_group_response *)body)->error_code == KE_NONE);
}

static void take_beat(const void *body)
{
    verify(((const struct heartbeat_response *)body)->error_code == KE_NONE);
}

static void take_committed(const void *body)
{
    const struct offset_commit_response *response = body;
    verify(response->topics.items[0].partitions.items[0].error_code == KE_NONE);
}

static void take_coordinator(const void *body)
{
    const struct find_coordinator_response *response = body;
    coordinator = response->coordinators.items[0].error_code ? -1 : response->coordinators.items[0].node_id;
}

static void find_coordinator(void)
{
    struct find_coordinator_request *request = wire_new(&arena, find_coordinator_request);
    struct str group = str_of("g");
    request->coordinator_keys.items = &group;
    request->coordinator_keys.count = 1;
    for (; coordinator < 0; lab_wait_ms(100)) /* Its topic has to be made first. */
        lab_ask(1, API_FIND_COORDINATOR, 4, request, take_coordinator);
}

static void join(void)
{
    struct join_group_request *request = wire_new(&arena, join_group_request);
    struct sync_group_request *sync = wire_new(&arena, sync_group_request);
    request->group_id = sync->group_id = str_of("g");
    request->session_timeout_ms = request->rebalance_timeout_ms = 300000;
    request->protocol_type = str_of("consumer");
    wire_array(&arena, &request->protocols, join_group_request_protocol, 1);
    request->protocols.items[0].name = str_of("range");
    for (generation = -1; generation < 0;) {
        request->member_id = str_of(member);
        lab_ask(coordinator, API_JOIN_GROUP, 5, request, take_joined);
    }
    sync->generation_id = generation;
    sync->member_id = str_of(member);
    lab_ask(coordinator, API_SYNC_GROUP, 3, sync, take_synced);
}

static void group(void)
{
    struct heartbeat_request beat = {str_of("g"), 0, str_of(member), STR_NULL};
    struct offset_commit_request *commit = wire_new(&arena, offset_commit_request);
    find_coordinator();
    join();
    beat.member_id = commit->member_id = str_of(member);
    beat.generation_id = commit->generation_id_or_member_epoch = generation;
    lab_ask(coordinator, API_HEARTBEAT, 3, &beat, take_beat);
    count("a heartbeat", coordinator);
    commit->group_id = str_of("g");
    wire_array(&arena, &commit->topics, offset_commit_request_topic, 1);
    commit->topics.items[0].name = str_of("one");
    wire_array(&arena, &commit->topics.items[0].partitions, offset_commit_request_partition, 1);
    lab_ask(coordinator, API_OFFSET_COMMIT, 7, commit, take_committed);
    count("commit an offset, three replicas", coordinator);
}

static void metadata(void)
{
    struct metadata_request *request = wire_new(&arena, metadata_request);
    create_topics("m", 1000, 1, 1);
    request->topics.count = -1;
    lab_ask(1, API_METADATA, 12, request, take_metadata);
    count("metadata of 1,000 topics", 1);
}

static void cache_writes(int node, struct buf *properties)
{
    (void)node;
    buf_printf(properties, "log.write.caching=true\n");
}

int main(int argc, char **argv)
{
    kind = argc > 1 ? argv[1] : "";
    lab_hooks.configure = cache_writes;
    lab_begin(NODES);
    lab_wait_ms(1); /* The brokers' first directory stamps are still being recorded. */
    struct api_versions_request *versions = wire_new(&arena, api_versions_request);
    versions->client_software_name = versions->client_software_version = str_of("lab");
    lab_ask(1, API_API_VERSIONS, 3, versions, take_versions);
    count("versions", 1);
    create_topics("one", 1, 1, 1);
    produce("produce 1 KiB", "one", 1, 1);
    produce("produce 64 KiB", "one", 1, 64);
    fetch("fetch 64 KiB", 1, 65536);
    create_topics("all", 1, 1, 3);
    produce("produce 1 KiB, three replicas", "all", -1, 1);
    produce("produce 64 KiB, three replicas", "all", -1, 64);
    create_topics("many", 1, 100, 1);
    fetch("fetch from 100 partitions, none has news", 100, 65536);
    group();
    metadata();
    create_topics("idle", 1, 1000, 3);
    produce("produce 1 KiB, three replicas, 1,000 rest", "all", -1, 1);
    lab_end();
    for (int loops = 1; loops <= 4; loops *= 2)
        produce_by_loops(loops);
    arena_free(&arena);
    return 0;
}
