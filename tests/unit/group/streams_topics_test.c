/* streams_topics_test.c - who waits for the topics of his application hears why they are not made. */
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <string.h>

static struct arena arena;
static int16_t error;
static int32_t epoch;
static char detail[512];

static void take_beat(const void *body)
{
    const struct streams_group_heartbeat_response *response = body;
    error = response->error_code;
    epoch = response->member_epoch;
    detail[0] = 0;
    for (int32_t i = 0; !error && i < response->status.count; i++)
        if (response->status.items[i].status_code == 3)
            memcpy(detail, response->status.items[i].status_detail.data,
                   (size_t)response->status.items[i].status_detail.size);
}

static void take_coordinator(const void *body)
{
    error = ((const struct find_coordinator_response *)body)->coordinators.items[0].error_code;
}

static void take_created(const void *body)
{
    error = ((const struct create_topics_response *)body)->topics.items[0].error_code;
}

Test(streams_topics, that_cannot_be_made_are_explained)
{
    struct str in[] = {STR("in")};
    struct streams_group_heartbeat_request_topology topology = {.epoch = 0};
    struct streams_group_heartbeat_request request = {.group_id = STR("g"),
                                                      .member_id = STR("m"),
                                                      .instance_id = STR_NULL,
                                                      .rack_id = STR_NULL,
                                                      .process_id = STR("p"),
                                                      .rebalance_timeout_ms = 1000,
                                                      .topology = &topology,
                                                      .client_tags = {NULL, -1},
                                                      .task_offsets = {NULL, -1},
                                                      .task_end_offsets = {NULL, -1}};
    struct create_topics_request_topic made = {.name = in[0], .num_partitions = 1, .replication_factor = 1};
    lab_begin(1);
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&made, 1}}, take_created);
    cr_assert_eq(error, KE_NONE);
    wire_array(&arena, &topology.subtopologies, streams_group_heartbeat_request_subtopology, 1);
    struct streams_group_heartbeat_request_subtopology *part = topology.subtopologies.items;
    part->subtopology_id = STR("0");
    part->source_topics.items = in;
    part->source_topics.count = 1;
    wire_array(&arena, &part->state_changelog_topics, streams_group_heartbeat_request_state_changelog_topic,
               1);
    part->state_changelog_topics.items->name = STR("log");
    part->state_changelog_topics.items->replication_factor = 5;
    do {
        lab_ask(1, API_FIND_COORDINATOR, 6,
                &(struct find_coordinator_request){.coordinator_keys = {&request.group_id, 1}},
                take_coordinator);
        lab_wait_ms(100);
    } while (error);
    lab_ask(1, API_STREAMS_GROUP_HEARTBEAT, 0, &request, take_beat);
    cr_assert_eq(error, KE_NONE, "%d", error);
    request.topology = NULL;
    request.member_epoch = epoch;
    request.active_tasks.count = request.standby_tasks.count = request.warmup_tasks.count = -1;
    lab_wait_ms(500);
    lab_ask(1, API_STREAMS_GROUP_HEARTBEAT, 0, &request, take_beat);
    cr_assert_eq(error, KE_NONE);
    cr_assert(strstr(detail, "log"), "%s", detail);
    cr_assert(strstr(detail, "Unable to replicate"), "%s", detail);
    arena_free(&arena);
    lab_end();
}
