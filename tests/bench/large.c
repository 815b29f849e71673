/*
 * large.c - what the metadata of a large cluster costs a controller and a broker.
 *
 *   large PARTITIONS [ROW...]
 *
 * Whole nodes run in the lab, with one event loop each. Each row prints a JSON object that has, for the
 * broker and for the busiest controller, the CPU time and the longest iteration of the control loop in
 * milliseconds, and the peak heap in megabytes. Background jobs count as CPU time only, and so does what a
 * starting node does before its loop runs.
 */
#include "tests/bench/large.h"

#include <stdio.h>
#include <stdlib.h>

enum { MINUTE_MS = 60000, QUIET_MS = 3000, METADATA_VERSION = 12, REQUEST_TOPICS = 100 };

static int standby(void)
{
    return cluster_controller() % CONTROLLERS + 1;
}

/* ---- the controller ---- */

static void idle(void)
{
    lab_wait_ms(MINUTE_MS);
}

static void fence_mock(int32_t id)
{
    cluster_kill_mock(id);
    cluster_wait_for_broker(id, false);
}

static void fence(void)
{
    fence_mock(FIRST_MOCK);
    cluster_settle();
}

static void register_again(void)
{
    fence();

    meter_begin_row();
    cluster_start_mock(FIRST_MOCK);
    cluster_wait_for_broker(FIRST_MOCK, true);
    cluster_settle();
}

static void fail_over(void)
{
    lab_kill(cluster_controller());
    cluster_settle();
    lab_wait_ms(QUIET_MS);
}

static void on_created(const void *body)
{
    const struct create_topics_response *response = body;
    for (int32_t i = 0; i < REQUEST_TOPICS; i++)
        verify(response->topics.items[i].error_code == KE_NONE);
}

static void create_topics(void)
{
    struct arena arena = {0};
    struct create_topics_request_topic topics[REQUEST_TOPICS];
    for (int32_t i = 0; i < REQUEST_TOPICS; i++)
        topics[i] = (struct create_topics_request_topic){.name = arena_printf(&arena, "new-%d", i),
                                                         .num_partitions = TOPIC_PARTITIONS,
                                                         .replication_factor = FACTOR};

    struct create_topics_request request = {.topics = {topics, REQUEST_TOPICS}, .timeout_ms = MINUTE_MS};
    lab_ask(REAL_BROKER, API_CREATE_TOPICS, 7, &request, on_created);
    cluster_settle();
    arena_free(&arena);
}

/* ---- snapshots ---- */

static void write_snapshot(int node)
{
    struct quorum *quorum = &lab_node(node)->quorum;
    int64_t usual_bytes = quorum->snapshot_bytes, offset = quorum->view->image->next_offset;

    quorum->snapshot_bytes = 1;
    while (quorum->snapshot.offset < offset)
        cluster_step();
    quorum->snapshot_bytes = usual_bytes;
}

static void write_snapshots(void)
{
    write_snapshot(cluster_controller());
    write_snapshot(REAL_BROKER);
}

/* The broker is cut off until the leader's log no longer has the records that it lacks. */
static void fetch_snapshot(void)
{
    lab_hang(REAL_BROKER, true);
    cluster_wait_for_broker(REAL_BROKER, false);
    fence_mock(FIRST_MOCK + 1);
    write_snapshot(cluster_controller());

    meter_begin_row();
    lab_hang(REAL_BROKER, false);
    cluster_wait_for_broker(REAL_BROKER, true);
    cluster_settle();
    verify(lab_node(REAL_BROKER)->quorum.snapshot.offset ==
           lab_node(cluster_controller())->quorum.snapshot.offset);
}

/* The node starts from a snapshot, and from a log in which some brokers have failed and come back. */
static void restart(int node, int32_t first_fenced)
{
    enum { FENCED = 5 };
    write_snapshot(node);
    for (int32_t id = first_fenced; id < first_fenced + FENCED; id++) {
        fence_mock(id);
        cluster_start_mock(id);
        cluster_wait_for_broker(id, true);
    }
    lab_stop(node);
    cluster_settle();

    meter_begin_row();
    lab_start(node);
    cluster_settle();
    lab_wait_ms(QUIET_MS);
}

static void start_controller(void)
{
    restart(standby(), FIRST_MOCK + 10);
}

static void start_broker(void)
{
    restart(REAL_BROKER, FIRST_MOCK + 20);
}

/* ---- Metadata ---- */

static void on_one_topic(const void *body)
{
    const struct metadata_response *response = body;
    verify(response->topics.items[0].partitions.count == TOPIC_PARTITIONS);
}

static void describe_one_topic(void)
{
    struct metadata_request_topic topic = {.name = STR("topic-0")};
    lab_ask(REAL_BROKER, API_METADATA, METADATA_VERSION, &(struct metadata_request){.topics = {&topic, 1}},
            on_one_topic);
}

static void on_all_topics(const void *body)
{
    const struct metadata_response *response = body;
    int64_t count = 0;
    for (int32_t i = 0; i < response->topics.count; i++)
        count += response->topics.items[i].partitions.count;
    verify(count == lab_node(REAL_BROKER)->view.image->partition_count);
}

static void describe_all_topics(void)
{
    describe_one_topic();
    list_each(&lab_node(REAL_BROKER)->server.conns, link)
        meter_watch_socket(container_of(link, struct conn, link)->stream.socket);

    meter_begin_row();
    lab_ask(REAL_BROKER, API_METADATA, METADATA_VERSION, &(struct metadata_request){.topics = {NULL, -1}},
            on_all_topics);
}

/* ---- the table ---- */

/* Fencing follows the failover, because the first change costs a new controller most. */
static const struct row {
    const char *name;
    void (*run)(void); /* It calls meter_begin_row() if it has to prepare something. */
} rows[] = {{"idle-minute", idle},
            {"metadata-one", describe_one_topic},
            {"metadata-all", describe_all_topics},
            {"create-topics", create_topics},
            {"snapshot-write", write_snapshots},
            {"snapshot-fetch", fetch_snapshot},
            {"controller-start", start_controller},
            {"broker-start", start_broker},
            {"failover", fail_over},
            {"fence", fence},
            {"register", register_again}};

int main(int argc, char **argv)
{
    int32_t partitions = argc > 1 ? (int32_t)strtol(argv[1], NULL, 10) : 0;
    if (partitions < TOPIC_PARTITIONS) {
        fprintf(stderr, "usage: large PARTITIONS [ROW...]\n");
        return 2;
    }

    cluster_begin(partitions);
    for (const struct row *row = rows; row < rows + countof(rows); row++) {
        bool is_wanted = argc == 2;
        for (int i = 2; i < argc; i++)
            is_wanted |= strcmp(argv[i], row->name) == 0;
        if (!is_wanted)
            continue;

        lab_wait_ms(QUIET_MS);
        meter_begin_row();
        row->run();
        meter_print_row(row->name);
    }
    return 0;
}
