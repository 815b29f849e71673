/* catch_up_test.c - how much a follower that is far behind appends in one loop iteration. */
#include "broker/core/replica/ownership.h"
#include "broker/node/node.h"
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

enum { LEADER = 1, FOLLOWER = 3, PARTITIONS = 10, BATCHES = 2, RECORD_SIZE = 900000 };

static struct {
    int64_t most_batches; /* That the follower has appended in one iteration. */
    bool stops_halfway;   /* The follower hangs once it has three batches. */
} seen;

static int64_t batch_count(int node)
{
    int64_t count = 0;
    for (int32_t index = 0; lab_node(node) && index < PARTITIONS; index++) {
        const struct partition *partition = replicas_peek_named(&lab_node(node)->replicas, STR("t"), index);
        count += partition && partition->log ? partition->log->end_offset : 0;
    }
    return count;
}

static bool watch(int node, bool (*iterate)(struct place *place), struct place *place)
{
    if (node != FOLLOWER)
        return iterate(place);

    int64_t before = batch_count(FOLLOWER);
    bool is_busy = iterate(place);
    int64_t after = batch_count(FOLLOWER);

    if (after - before > seen.most_batches)
        seen.most_batches = after - before;
    if (seen.stops_halfway && after >= 3)
        lab_hang(FOLLOWER, true);
    return is_busy;
}

static void produce(int32_t index)
{
    static uint8_t value[RECORD_SIZE];
    struct batch_writer writer = {0};
    struct buf batch = {0};
    struct batch_meta meta = BATCH_META_NONE;
    batch_add(&writer, &(struct record_data){.timestamp = env_wall(lab_env(LEADER)),
                                             .key = {NULL, -1},
                                             .value = {value, RECORD_SIZE}});
    batch_finish(&writer, &meta, &batch);

    struct produce_request_partition partition = {index, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    struct produce_request request = {
        .transactional_id = STR_NULL, .acks = 1, .timeout_ms = 1000, .topics = {&topic, 1}};
    lab_ask(LEADER, API_PRODUCE, 9, &request, NULL);

    buf_free(&writer.records);
    buf_free(&batch);
}

/* The follower is stopped, and the others have all batches. */
static void fall_behind(const char *settings)
{
    int32_t ids[] = {LEADER, 2, FOLLOWER};
    struct create_topics_request_assignment assignments[PARTITIONS];
    for (int32_t index = 0; index < PARTITIONS; index++)
        assignments[index] = (struct create_topics_request_assignment){index, {ids, 3}};
    struct create_topics_request_topic topic = {.name = STR("t"),
                                                .num_partitions = -1,
                                                .replication_factor = -1,
                                                .assignments = {assignments, PARTITIONS}};

    lab_begin_with(3, settings);
    lab_ask(LEADER, API_CREATE_TOPICS, 6,
            &(struct create_topics_request){.topics = {&topic, 1}, .timeout_ms = 10000}, NULL);
    lab_wait_ms(1000);
    lab_stop(FOLLOWER);
    lab_wait_ms(3000);

    for (int32_t i = 0; i < PARTITIONS * BATCHES; i++)
        produce(i % PARTITIONS);
    lab_wait_ms(1000);
    cr_assert_eq(batch_count(2), PARTITIONS * BATCHES);
    lab_hooks.run = watch;
}

static void expect_caught_up(int64_t loops)
{
    lab_wait_ms(5000);
    cr_expect_eq(batch_count(FOLLOWER), PARTITIONS * BATCHES);
    cr_expect(seen.most_batches >= 1 && seen.most_batches <= loops, "%d", (int)seen.most_batches);
    node_check(lab_node(FOLLOWER));
    lab_end();
}

static void hang_halfway(void)
{
    fall_behind("num.io.threads=1\n");
    seen.stops_halfway = true;
    lab_start(FOLLOWER);
    lab_wait_ms(100);
    cr_assert_eq(batch_count(FOLLOWER), 3);
    seen.stops_halfway = false;
}

Test(catch_up, one_loop_appends_a_megabyte_in_an_iteration)
{
    fall_behind("num.io.threads=1\n");
    lab_start(FOLLOWER);
    expect_caught_up(1);
}

Test(catch_up, each_data_loop_appends_a_megabyte_in_an_iteration)
{
    fall_behind("num.io.threads=2\n");
    lab_start(FOLLOWER);
    expect_caught_up(2);
}

Test(catch_up, the_leader_may_fail_amid_a_response)
{
    hang_halfway();
    lab_kill(LEADER);
    lab_hang(FOLLOWER, false);
    expect_caught_up(1);
}

Test(catch_up, the_follower_may_end_amid_a_response)
{
    hang_halfway();
    lab_hooks.run = NULL;
    lab_end();
}
