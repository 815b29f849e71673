/*
 * large_cluster.c - three controllers and a broker in the lab, and 99 mock brokers; see large.h.
 *
 * A mock registers and sends heartbeats by calls into the active controller. It fetches nothing, and a
 * connection to it is never established.
 */
#include "tests/bench/large.h"

#include <stdio.h>

enum { HEARTBEAT_MS = 500, STEP_MS = 50, GIVE_UP_MS = 1000000, BATCH_TOPICS = 100 };

static bool is_running[REAL_BROKER + BROKERS]; /* Of the mocks, by id. */
static struct env_ops plain_env, mocked_env;

int cluster_controller(void)
{
    for (int node = 1; node <= CONTROLLERS; node++)
        if (lab_node(node) && lab_node(node)->quorum.controller)
            return node;
    return 0;
}

/* Begins an iteration of the active controller's loop. */
static struct controller *enter_controller(void)
{
    meter_switch(cluster_controller());
    return lab_node(cluster_controller())->quorum.controller;
}

static void leave_controller(void)
{
    struct node *node = lab_node(cluster_controller());
    int64_t end;
    quorum_append_decided(&node->quorum, &end);
    node_settle(node);
    meter_end_iteration();
}

/* ---- mocks ---- */

static void send_heartbeats(void)
{
    struct controller *controller = enter_controller();
    for (int32_t id = FIRST_MOCK; id < (int32_t)countof(is_running); id++) {
        if (!is_running[id])
            continue;

        struct broker_heartbeat_request request = {.broker_id = id,
                                                   .broker_epoch = image_broker(controller->image, id)->epoch,
                                                   .current_metadata_offset = controller->image->next_offset};
        struct broker_heartbeat_response response = {0};
        verify(controller_heartbeat(controller, &request, lab_now_ms(), &response) == KE_NONE);
    }
    leave_controller();
}

void cluster_start_mock(int32_t id)
{
    static uint8_t starts;
    struct broker_registration_request_listener listener = {STR("PLAINTEXT"), STR("mock"), 9092, 0};
    struct broker_registration_request_feature supported[FEATURES_MAX];
    for (size_t i = 0; i < feature_count; i++)
        supported[i] = (struct broker_registration_request_feature){str_of(features[i].name), features[i].min,
                                                                    features[i].max};

    struct uuid directory = {{1, (uint8_t)id}};
    struct broker_registration_request request = {.broker_id = id,
                                                  .incarnation_id = {{2, ++starts}},
                                                  .features = {supported, (int32_t)feature_count},
                                                  .listeners = {&listener, 1},
                                                  .log_dirs = {&directory, 1},
                                                  .rack = {&"abc"[id % 3], 1},
                                                  .previous_broker_epoch = -1};
    int64_t epoch;
    verify(controller_register(enter_controller(), &request, lab_now_ms(), &epoch) == KE_NONE);
    leave_controller();
    is_running[id] = true;
}

void cluster_kill_mock(int32_t id)
{
    is_running[id] = false;
}

static void want_nothing(struct socket *socket, int events)
{
    (void)socket;
    (void)events;
}

static void close_socket(struct socket *socket)
{
    mem_free(socket);
}

static struct socket *connect_to(struct env *env, const char *host, int port, enum remote remote)
{
    static const struct socket_ops silent = {.want = want_nothing, .close = close_socket};
    if (strcmp(host, "mock") != 0)
        return plain_env.connect(env, host, port, remote);
    return mem_copy(&(struct socket){.ops = &silent}, sizeof(struct socket));
}

/* ---- nodes ---- */

static void configure(int node, struct buf *properties)
{
    if (node == REAL_BROKER)
        buf_printf(properties, "process.roles=broker\nlisteners=PLAINTEXT://n%d:9092\nbroker.rack=b\n", node);
    else
        buf_printf(properties, "process.roles=controller\nlisteners=CONTROLLER://n%d:9093\n", node);

    /* The mocks stay in sync without fetching, and snapshots are written only when a row asks for one. */
    buf_printf(properties,
               "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093\n"
               "replica.lag.time.max.ms=%d\n"
               "metadata.log.max.record.bytes.between.snapshots=2000000000\n"
               "leader.imbalance.check.interval.seconds=60\n"
               "log.retention.check.interval.ms=60000\n",
               GIVE_UP_MS);

    if (!plain_env.connect) {
        mocked_env = plain_env = *lab_env(node)->ops;
        mocked_env.connect = connect_to;
    }
    lab_env(node)->ops = &mocked_env;
    meter_on_start(node);
}

static bool run(int node, bool (*iterate)(struct place *place), struct place *place)
{
    static int64_t heartbeats_ms;
    if (node == 0 && lab_now_ms() >= heartbeats_ms && cluster_controller()) {
        heartbeats_ms = lab_now_ms() + HEARTBEAT_MS;
        send_heartbeats();
    }

    meter_switch(node);
    bool has_worked = iterate(place);
    meter_end_iteration();
    return has_worked;
}

/* ---- waiting ---- */

void cluster_step(void)
{
    verify(lab_now_ms() < GIVE_UP_MS);
    lab_wait_ms(STEP_MS);
}

static bool is_settled(void)
{
    if (!cluster_controller())
        return false;

    int64_t end = lab_node(cluster_controller())->quorum.log->end_offset;
    for (int id = 1; id <= REAL_BROKER; id++) {
        const struct node *node = lab_node(id);
        if (node && (node->view.image->next_offset < end || backlog_has_work_below(&node->replicas, end)))
            return false;
    }
    return true;
}

void cluster_settle(void)
{
    do
        cluster_step();
    while (!is_settled());
}

void cluster_wait_for_broker(int32_t id, bool is_alive)
{
    while (image_broker_alive(lab_node(cluster_controller())->view.image, id) != is_alive)
        cluster_step();
}

/* ---- the beginning ---- */

/* Each broker gets the same number of replicas, and shares partitions with all others. */
static void add_topic(struct controller *controller, int32_t number)
{
    char name[32];
    snprintf(name, sizeof name, "topic-%d", number);
    struct uuid id = controller_new_id(controller);
    controller_decide(controller,
                      &(struct meta_record){.type = META_TOPIC, .topic = {.id = id, .name = str_of(name)}});

    int32_t stride = 1 + number % (BROKERS / 2 - 1);
    for (int32_t index = 0; index < TOPIC_PARTITIONS; index++) {
        struct meta_partition partition = {.topic_id = id, .index = index};
        for (int32_t i = 0; i < FACTOR; i++) {
            int32_t broker = REAL_BROKER + (number + index + i * stride) % BROKERS;
            ids_add(&partition.replicas, broker);
            if (broker != REAL_BROKER)
                partition.directories[i] = (struct replica_directory){.first = 1, .last = 1};
        }

        partition.isr = partition.replicas;
        partition.leader = partition.replicas.ids[0];
        controller_decide(controller, &(struct meta_record){.type = META_PARTITION, .partition = partition});
    }
}

void cluster_begin(int32_t partitions)
{
    lab_hooks = (struct lab_hooks){.configure = configure, .run = run, .work = meter_work};
    lab_begin(REAL_BROKER);
    for (int32_t id = FIRST_MOCK; id < (int32_t)countof(is_running); id++)
        cluster_start_mock(id);
    cluster_wait_for_broker(FIRST_MOCK, true);

    for (int32_t number = 0, count = partitions / TOPIC_PARTITIONS; number < count;) {
        struct controller *controller = enter_controller();
        for (int32_t i = 0; i < BATCH_TOPICS && number < count; i++)
            add_topic(controller, number++);
        leave_controller();
        cluster_settle();
    }
}
