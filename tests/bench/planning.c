/*
 * planning.c - the CPU time of the balancer's plans, and of its calls on the control loop.
 *
 *   planning repair PARTITIONS     one of 9 brokers is lost
 *   planning grow PARTITIONS       3 empty brokers join 9
 *
 * A real controller and balancer run on a simulated clock. This program plays the brokers: they report their
 * sizes when asked, and catch up with each move within a second. It ends some seconds after the first move,
 * and prints one JSON object with the longest time of each call, in milliseconds.
 */
#include "broker/base/metadata/balancing.h"
#include "broker/core/balancer/balancer.h"
#include "broker/core/balancer/plan.h"
#include "broker/core/controller/policies/policies.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { BROKERS = 9, BROKERS_GROWN = 12, FACTOR = 3, TOPIC_PARTITIONS = 100 };
enum { PAGE_REPLICAS = 2000 }; /* As in broker/core/lifecycle/usage.c. */
enum { STEP_MS = 250, CATCH_UP_MS = 1000, FOLLOW_MS = 15000, GIVE_UP_MS = 600000 };

#define DISK_BYTES ((int64_t)16 << 40)

enum call { CALL_RUN, CALL_BEGIN, CALL_TAKE, CALL_TICK, CALL_HEARTBEAT, CALLS };

struct broker {
    bool is_running;
    int64_t serial;
    struct broker_heartbeat_request_usage_disk disk;
    VEC(struct broker_heartbeat_request_usage_replica) replicas;
};

struct world {
    struct config config;
    struct logger logger;
    struct arena arena;
    struct controller *controller;
    struct balancer *balancer;
    struct broker brokers[BROKERS_GROWN + 1]; /* By id, from 1. */
    int64_t now_ms;
    int64_t ended_count; /* Of moves. */
    double longest_ms[CALLS];
};

/* ---- measuring ---- */

static double cpu_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static void note_call(struct world *world, enum call call, double begin_ms)
{
    double spent_ms = cpu_ms() - begin_ms;
    if (spent_ms > world->longest_ms[call])
        world->longest_ms[call] = spent_ms;
}

/* A node would append the records to the metadata log. */
static void forget_decided(struct world *world)
{
    buf_free(&world->controller->decided.records);
    world->controller->decided = (struct batch_writer){0};
    arena_free(&world->arena);
}

/* ---- the brokers ---- */

static int64_t epoch_of(const struct world *world, int32_t id)
{
    return image_broker(world->controller->image, id)->epoch;
}

/* From 1 to 256 MiB, and mostly small. */
static int64_t size_of(const struct topic *topic, int32_t index)
{
    int64_t draw = (topic->id.bytes[0] * 31 + index * 97) % 16 + 1;
    return draw * draw << 20;
}

static void take_report(struct world *world, int32_t id)
{
    struct broker *broker = &world->brokers[id];
    broker->serial++;
    broker->replicas.count = 0;
    broker->disk = (struct broker_heartbeat_request_usage_disk){
        .total_bytes = DISK_BYTES, .usable_bytes = DISK_BYTES, .is_open = true};

    const struct topic *topic;
    for (size_t at = 0; map_next(&world->controller->image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            if (!ids_has(&topic->partitions[i].isr, id))
                continue;
            vec_push(&broker->replicas,
                     ((struct broker_heartbeat_request_usage_replica){.topic_id = topic->id,
                                                                      .partition_index = i,
                                                                      .size = size_of(topic, i),
                                                                      .is_in_sync = true}));
            broker->disk.usable_bytes -= size_of(topic, i);
        }
}

/* Brings the page that begins with replica `first`, or none for -1. Returns the one that is wanted next. */
static int32_t send_heartbeat(struct world *world, int32_t id, int32_t first)
{
    struct broker *broker = &world->brokers[id];
    struct broker_heartbeat_request request = {.broker_id = id,
                                               .broker_epoch = epoch_of(world, id),
                                               .current_metadata_offset =
                                                   world->controller->image->next_offset,
                                               .usage_total = -1};
    if (first == 0)
        take_report(world, id);
    if (first >= 0) {
        int32_t total = (int32_t)broker->replicas.count, left = total - first;
        request.usage_total = total;
        request.usage_first = first;
        request.usage_serial = broker->serial;
        request.usage_disks.items = &broker->disk;
        request.usage_disks.count = 1;
        request.usage_replicas.items = total ? broker->replicas.items + first : NULL;
        request.usage_replicas.count = left < PAGE_REPLICAS ? left : PAGE_REPLICAS;
    }

    struct broker_heartbeat_response response = {0};
    verify(controller_heartbeat(world->controller, &request, world->now_ms, &response) == KE_NONE);

    double begin_ms = cpu_ms();
    int32_t wanted = balancer_on_heartbeat(world->balancer, &request, world->now_ms);
    note_call(world, CALL_HEARTBEAT, begin_ms);
    return wanted;
}

static void start_broker(struct world *world, int32_t id)
{
    struct broker_registration_request_listener listener = {STR("PLAINTEXT"), STR("localhost"), 9092, 0};
    struct broker_registration_request_feature supported[FEATURES_MAX];
    for (size_t i = 0; i < feature_count; i++)
        supported[i] = (struct broker_registration_request_feature){str_of(features[i].name), features[i].min,
                                                                    features[i].max};

    struct uuid own = {{1, (uint8_t)id}};
    struct broker_registration_request request = {.broker_id = id,
                                                  .incarnation_id = own,
                                                  .features = {supported, (int32_t)feature_count},
                                                  .listeners = {&listener, 1},
                                                  .log_dirs = {&own, 1},
                                                  .previous_broker_epoch = -1};
    int64_t epoch;
    verify(controller_register(world->controller, &request, world->now_ms, &epoch) == KE_NONE);
    world->brokers[id].is_running = true;
    send_heartbeat(world, id, -1);
}

/* Its leader reports that the adding replicas are in sync. */
static void end_move(struct world *world, const struct meta_partition *partition, int32_t index)
{
    struct id_list isr = partition->isr;
    for (int32_t i = 0; i < partition->adding.count; i++)
        ids_add(&isr, partition->adding.ids[i]);

    struct alter_partition_request_new_isr_with_epoch members[REPLICAS_MAX];
    for (int32_t i = 0; i < isr.count; i++)
        members[i] =
            (struct alter_partition_request_new_isr_with_epoch){isr.ids[i], epoch_of(world, isr.ids[i])};

    struct alter_partition_request_partition change = {.partition_index = index,
                                                       .leader_epoch = partition->leader_epoch,
                                                       .partition_epoch = partition->partition_epoch,
                                                       .new_isr_with_epochs = {members, isr.count}};
    struct alter_partition_request_topic topic = {partition->topic_id, {&change, 1}};
    struct alter_partition_request request = {
        partition->leader, epoch_of(world, partition->leader), {&topic, 1}};
    struct alter_partition_response response = {0};
    controller_alter_partition(world->controller, &request, &world->arena, &response);
    world->ended_count++;
}

static void end_moves(struct world *world)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&world->controller->image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (meta_is_moving(&topic->partitions[i]))
                end_move(world, &topic->partitions[i], i);
}

/* ---- the controller ---- */

static void create_topic(struct world *world, int32_t number)
{
    struct create_topics_request_topic topic = {.name = arena_printf(&world->arena, "topic-%d", number),
                                                .num_partitions = TOPIC_PARTITIONS,
                                                .replication_factor = FACTOR};
    struct create_topics_request request = {.topics = {&topic, 1}};
    struct create_topics_response response = {0};
    controller_create_topics(world->controller, &request, &world->arena, &response);
    verify(response.topics.items[0].error_code == KE_NONE);
    forget_decided(world);
}

static void create_cluster(struct world *world, int32_t partitions)
{
    struct image *empty = image_new();
    world->controller = controller_new(controller_policies, empty, &world->config, 0, &world->logger, 42, 0);
    image_free(empty);
    controller_found_cluster(world->controller, STR("cluster"), NULL, NULL);
    world->balancer = balancer_new(world->controller, world->now_ms);

    for (int32_t id = 1; id <= BROKERS; id++)
        start_broker(world, id);
    for (int32_t number = 0; number < partitions / TOPIC_PARTITIONS; number++)
        create_topic(world, number);

    controller_set_config(world->controller, RESOURCE_BROKER, STR(""), STR("balancer.enable"), STR("true"));
    controller_set_config(world->controller, RESOURCE_BROKER, STR(""),
                          STR("balancer.heal.broker.failure.threshold.ms"), STR("5000"));
}

static void run_plan(struct world *world)
{
    double begin_ms = cpu_ms();
    struct balancer_plan *plan = balancer_begin_plan(world->balancer, world->now_ms);
    note_call(world, CALL_BEGIN, begin_ms);
    if (!plan)
        return;

    begin_ms = cpu_ms();
    balancer_plan_run(plan);
    note_call(world, CALL_RUN, begin_ms);

    begin_ms = cpu_ms();
    balancer_take_plan(world->balancer, plan, world->now_ms);
    note_call(world, CALL_TAKE, begin_ms);
}

static void step(struct world *world)
{
    world->now_ms += STEP_MS;
    world->controller->wall_ms = world->now_ms;
    if (world->now_ms % CATCH_UP_MS == 0)
        end_moves(world);

    for (int32_t id = 1; id <= BROKERS_GROWN; id++)
        for (int32_t first = -1; world->brokers[id].is_running;)
            if ((first = send_heartbeat(world, id, first)) < 0)
                break;

    double begin_ms = cpu_ms();
    balancer_tick(world->balancer, world->now_ms);
    note_call(world, CALL_TICK, begin_ms);

    run_plan(world);
    forget_decided(world);
}

/* Those that have ended, run or wait. */
static int64_t count_moves(struct world *world)
{
    const struct voter_health voters = {0};
    const struct balancer_call call = {.voters = &voters, .arena = &world->arena, .now_ms = world->now_ms};
    struct describe_balancer_response status = {0};
    balancer_describe(world->balancer, &call, 0, &status);
    return world->ended_count + status.running_count + status.waiting_count;
}

int main(int argc, char **argv)
{
    static struct world world;
    int32_t partitions = argc == 3 ? (int32_t)strtol(argv[2], NULL, 10) : 0;
    bool grows = argc == 3 && strcmp(argv[1], "grow") == 0;
    if (partitions < TOPIC_PARTITIONS || (!grows && strcmp(argv[1], "repair") != 0)) {
        fprintf(stderr, "usage: planning repair|grow PARTITIONS\n");
        return 2;
    }

    create_cluster(&world, partitions);
    for (int32_t id = BROKERS + 1; grows && id <= BROKERS_GROWN; id++)
        start_broker(&world, id);
    if (!grows) {
        world.brokers[BROKERS].is_running = false;
        controller_fence(world.controller, BROKERS, "it is lost");
    }
    forget_decided(&world);

    while (!world.ended_count && world.now_ms < GIVE_UP_MS)
        step(&world);
    if (!world.ended_count) {
        fprintf(stderr, "planning: the balancer has moved nothing in %d seconds\n", GIVE_UP_MS / 1000);
        return 1;
    }

    int64_t moves = count_moves(&world);
    for (int64_t end_ms = world.now_ms + FOLLOW_MS; world.now_ms < end_ms;)
        step(&world);

    const double *longest = world.longest_ms;
    printf("{\"moves\":%lld,\"plan_run\":%.3f,\"balancer_begin_plan\":%.3f,\"balancer_take_plan\":%.3f,"
           "\"balancer_tick\":%.3f,\"balancer_on_heartbeat\":%.3f}\n",
           (long long)moves, longest[CALL_RUN], longest[CALL_BEGIN], longest[CALL_TAKE], longest[CALL_TICK],
           longest[CALL_HEARTBEAT]);
    return 0;
}
