/* txn_list_test.c - ListTransactions, and what a client's pattern costs a turn of the node: see txn_list.c.
 */
#include "broker/coordinators/txn/txn.h"
#include "broker/front/api/txn/txn_api.h"
#include "broker/node/node.h"
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { TXNS = 100, TURN_STEPS = 50000 + PATTERN_STEPS + 1 };

static struct node *node;
static struct api_common common;
static struct txn_api api;
static struct conn conn;
static struct request requests[2];
static int32_t listed;
static int answers;

static void take_answer(struct request *request, const void *body)
{
    const struct list_transactions_response *response = body;
    listed = response->transaction_states.count;
    answers++;
    arena_free(&request->arena);
}

static void begin(void)
{
    char name[64];
    group_world_begin_as(&txn_kind, 1);
    group_world.on_reply = take_answer;
    node = mem_zalloc(sizeof *node);
    node->runtime.env = &group_world.env;
    node->coordinators.replicas = group_world.shard.coordinators->replicas;
    node->server.owner = &common;
    common = (struct api_common){.runtime = &node->runtime,
                                 .view = &node->view,
                                 .coordinators = &node->coordinators,
                                 .families.txn = &api};
    api = (struct txn_api){.runtime = &node->runtime,
                           .view = &node->view,
                           .common = &common,
                           .coordinators = &node->coordinators};
    node->view.image = group_world.image;
    listings_init(&api);
    map_put_int(&node->coordinators.shards[COORDINATOR_TXN], 0, &group_world.shard);
    for (int i = 0; i < TXNS; i++) {
        snprintf(name, sizeof name, "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa%d", i);
        txn_make(group_world.shard.state, str_of(name));
    }
}

static void end(void)
{
    listings_free(&api);
    vec_free(&node->runtime.timers.heap);
    map_free(&node->coordinators.shards[COORDINATOR_TXN]);
    mem_free(node);
    group_world_end();
}

static void ask(int which, const char *pattern)
{
    static struct list_transactions_request bodies[2];
    bodies[which] = (struct list_transactions_request){.duration_filter = -1,
                                                       .transactional_id_pattern = str_of(pattern)};
    requests[which] = (struct request){.key = API_LIST_TRANSACTIONS,
                                       .version = 2,
                                       .body = &bodies[which],
                                       .server = &node->server,
                                       .conn = &conn};
    handle_list_transactions(&api, &requests[which]);
}

Test(txn_list, gives_those_that_match, .init = begin, .fini = end)
{
    ask(0, NULL);
    cr_assert(answers == 1 && listed == TXNS);
    ask(0, "a+1.");
    listings_settle(&api);
    cr_assert(answers == 2 && listed == 10);
}

Test(txn_list, a_pattern_never_holds_up_a_turn, .init = begin, .fini = end)
{
    int turns = 0;
    ask(0, "(a+)+[bc]");
    ask(1, "a+1.");
    txn_free(txn_find(group_world.shard.state, STR("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa12")));
    for (; answers < 2; turns++) {
        cr_assert_lt(turns, 100);
        group_world.steps = 0;
        listings_settle(&api);
        cr_assert_leq(group_world.steps, TURN_STEPS);
        cr_assert(answers == 2 || timers_next(&node->runtime.timers) <= group_world.now_ms,
                  "There is a next turn.");
        if (answers == 1)
            cr_assert_eq(listed, 10, "The quick one does not wait for the other.");
    }
    cr_assert(turns > 5 && listed == 0);
}
