/* registry_follow_test.c - how the leader of _schemas loads its own log. */
#include "broker/node/node.h"
#include "broker/services/registry/parts.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

enum { BATCHES = 16, VALUE_BYTES = 200 * 1024 }; /* Each batch takes a read of its own. */

static void fill_topic(void)
{
    static uint8_t value[VALUE_BYTES];
    struct create_topics_request_topic created = {
        .name = STR(REGISTRY_TOPIC), .num_partitions = 1, .replication_factor = 1};
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&created, 1}}, NULL);
    lab_wait_ms(100);

    struct batch_writer writer = {0};
    struct buf batch = {0};
    batch_add(&writer,
              &(struct record_data){.timestamp = env_wall(lab_env(1)), .value = {value, VALUE_BYTES}});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);

    struct produce_request_partition partition = {0, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR(REGISTRY_TOPIC), .partitions = {&partition, 1}};
    struct produce_request request = {
        .transactional_id = STR_NULL, .acks = -1, .timeout_ms = 5000, .topics = {&topic, 1}};
    for (int i = 0; i < BATCHES; i++)
        lab_ask(1, API_PRODUCE, 9, &request, NULL);

    buf_free(&writer.records);
    buf_free(&batch);
}

Test(registry_follow, an_idle_leader_does_not_pause_between_reads)
{
    lab_begin(1);
    struct registry *registry = lab_node(1)->registry;
    registry->is_wanted = true;
    fill_topic();

    follow_reset(registry);
    lab_ask(1, API_METADATA, 1, &(struct metadata_request){0}, NULL); /* It wakes the loop. */
    lab_wait_ms(BATCHES);

    cr_expect(registry->follower.is_loaded);
    cr_expect_eq(registry->follower.next_offset, BATCHES);
    lab_end();
}

struct answer {
    int status;
    int64_t asked_ms, after_ms;
};

static bool allows_all(void *context, const struct registry_right *right)
{
    (void)context;
    (void)right;
    return true;
}

static void on_done(void *context, const struct registry_outcome *outcome)
{
    struct answer *answer = context;
    answer->status = outcome->response->status;
    answer->after_ms = env_now(lab_env(1)) - answer->asked_ms;
}

/* Lists the subjects during a slow load. Reading takes no time in the lab, so the test moves the offset on.
 */
static struct answer ask_during_load(int64_t pause_ms)
{
    lab_begin(1);
    struct registry *registry = lab_node(1)->registry;
    registry->is_wanted = registry->has_listener = true;
    fill_topic();

    struct answer answer = {.asked_ms = registry_now(registry)};
    const struct registry_request request = {
        .method = STR("GET"), .path = STR("/subjects"), .caller = {allows_all, NULL}};
    follow_reset(registry);
    cr_assert(registry_submit(registry, &request, on_done, &answer));

    struct registry_follower *follower = &registry->follower;
    for (int64_t offset = 1; !answer.status; offset++) {
        cr_assert_lt(offset, BATCHES);
        follower->next_offset = offset;
        follower->synced_ms = registry_now(registry);
        follower->retry_ms = offset == BATCHES - 1 ? 0 : registry_now(registry) + REGISTRY_TIMEOUT_MS;

        lab_ask(1, API_METADATA, 1, &(struct metadata_request){0}, NULL); /* It wakes the loop. */
        if (!answer.status)
            lab_wait_ms(pause_ms);
    }

    lab_end();
    return answer;
}

Test(registry_follow, a_call_waits_for_a_load_that_ends_in_time)
{
    struct answer answer = ask_during_load(200);
    cr_expect_eq(answer.status, 200);
    cr_expect_gt(answer.after_ms, 1000);
}

Test(registry_follow, a_call_is_refused_early_if_the_load_takes_too_long)
{
    struct answer answer = ask_during_load(3000);
    cr_expect_eq(answer.status, 503);
    cr_expect_lt(answer.after_ms, 4000);
}
