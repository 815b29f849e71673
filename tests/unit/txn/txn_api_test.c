/* txn_api_test.c - what transactional producers hear from a coordinator: see api/txn/txns.c. */
#include "broker/coordinators/txn/txn.h"
#include "broker/front/api/common/seekers.h"
#include "broker/front/api/txn/txn_api.h"
#include "broker/node/node.h"
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

static struct node *node;
static struct api_common common;
static struct txn_api api;
static struct conn conn;
static int16_t told;
static int answers;
static int made; /* Topics that the controller was asked for. */

void __wrap_create_missing_topics(struct api_common *of, const struct request *client,
                                  const struct str *names, int32_t count);
void __real_create_missing_topics(struct api_common *of, const struct request *client,
                                  const struct str *names, int32_t count);

void __wrap_create_missing_topics(struct api_common *of, const struct request *client,
                                  const struct str *names, int32_t count)
{
    if (of == &common)
        made += count == 1 && str_is(names[0], "__consumer_offsets");
    else
        __real_create_missing_topics(of, client, names, count);
}

static void take_answer(struct request *request, const void *body)
{
    const struct add_partitions_to_txn_response *added = body;
    const struct add_offsets_to_txn_response *offsets = body;
    const struct end_txn_response *ended = body;
    told = request->key == API_END_TXN              ? ended->error_code
           : request->key == API_ADD_OFFSETS_TO_TXN ? offsets->error_code
                                                    : added->results_by_transaction.items[0]
                                                          .topic_results.items[0]
                                                          .results_by_partition.items[0]
                                                          .partition_error_code;
    answers++;
}

static void begin(void)
{
    group_world_begin_as(&txn_kind, 1);
    group_world_topic("__transaction_state", 1);
    group_world_topic("t", 1);
    group_world.on_reply = take_answer;
    node = mem_zalloc(sizeof *node);
    node->runtime.env = &group_world.env;
    node->server.owner = &common;
    loops_init(&node->loops, &group_world.env, &node->runtime.timers);
    node->loops.control.replication = &node->replication;
    node->replication = (struct replication){.runtime = &node->runtime, .loop = &node->loops.control};
    common = (struct api_common){.runtime = &node->runtime,
                                 .view = &node->view,
                                 .coordinators = &node->coordinators,
                                 .replication = &node->replication,
                                 .families.txn = &api};
    api = (struct txn_api){.runtime = &node->runtime,
                           .view = &node->view,
                           .common = &common,
                           .coordinators = &node->coordinators};
    node->view.image = group_world.image;
    node->coordinators = group_world.coordinators;
    node->coordinators.kinds[COORDINATOR_TXN] = &txn_kind;
    node->coordinators.kinds[COORDINATOR_GROUP] = &group_kind;
    map_put_int(&node->coordinators.shards[COORDINATOR_TXN], 0, &group_world.shard);
    list_init(&common.seekers);
}

static void end(void)
{
    vec_free(&node->runtime.timers.heap);
    map_free(&node->coordinators.shards[COORDINATOR_TXN]);
    mem_free(node);
    group_world_end();
}

static struct request request_of(int16_t key, int16_t version, void *body)
{
    return (struct request){
        .key = key, .version = version, .body = body, .server = &node->server, .conn = &conn};
}

/*
 * Producers give up at that. Whoever is out of office does not know an id that his successor has met, so a
 * record has to be committed first.
 */
Test(txn_api, that_an_id_is_not_known_only_a_coordinator_in_office_says, .init = begin, .fini = end)
{
    int32_t partition = 0;
    struct add_partitions_to_txn_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    struct add_partitions_to_txn_request_transaction txn = {
        .transactional_id = STR("p"), .producer_id = 7, .topics = {&topic, 1}};
    struct add_partitions_to_txn_request add = {.transactions = {&txn, 1}};
    struct add_offsets_to_txn_request offsets = {STR("p"), 7, 0, STR("g")};
    struct end_txn_request ending = {STR("p"), 7, 0, true};
    struct request requests[] = {request_of(API_ADD_PARTITIONS_TO_TXN, 5, &add),
                                 request_of(API_ADD_OFFSETS_TO_TXN, 4, &offsets),
                                 request_of(API_END_TXN, 5, &ending)};
    group_world_topic("__consumer_offsets", 1);
    handle_add_partitions_to_txn(&api, &requests[0]);
    cr_expect(answers == 1 && told == KE_INVALID_PRODUCER_ID_MAPPING);
    cr_expect_eq(group_world.batches.count, 1);
    handle_add_offsets_to_txn(&api, &requests[1]);
    cr_expect(answers == 2 && told == KE_INVALID_PRODUCER_ID_MAPPING);
    cr_expect_eq(group_world.batches.count, 2);
    handle_end_txn(&api, &requests[2]);
    cr_expect(answers == 3 && told == KE_INVALID_PRODUCER_ID_MAPPING);
    cr_expect_eq(group_world.batches.count, 3);
    group_world_fail_over();
    cr_expect_null(txn_find(group_world.shard.state, STR("p")));
    for (size_t i = 0; i < countof(requests); i++)
        arena_free(&requests[i].arena);
}

/* Not every client asks again when the topic of a new cluster's first offsets is still being made. */
Test(txn_api, the_first_offsets_wait_for_their_topic, .init = begin, .fini = end)
{
    struct txn *txn = NULL;
    struct add_offsets_to_txn_request body = {STR("p"), 7, 0, STR("g")};
    struct request request = request_of(API_ADD_OFFSETS_TO_TXN, 1, &body);
    cr_assert_eq(txn_init(group_world.shard.state,
                          &(struct txn_init){STR("p"), .timeout_ms = 60000, .producer_id = -1, .fresh_id = 7},
                          &txn),
                 KE_NONE);
    handle_add_offsets_to_txn(&api, &request);
    for (int turn = 0; turn < 30; turn++, group_world.now_ms += 100)
        seekers_settle(&common);
    cr_assert(made == 1 && answers == 0);
    group_world_topic("__consumer_offsets", 1);
    seekers_settle(&common);
    cr_assert(answers == 1 && told == KE_NONE);
    cr_assert(txn_has_partition(txn, STR("__consumer_offsets"), 0));
    timer_cancel(&node->runtime.timers, &request.timer);
    arena_free(&request.arena);
}
