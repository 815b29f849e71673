/* txn_test.c - transactional ids that live longer than the epochs of a producer id (T9). */
#include "broker/coordinators/txn/txn.h"
#include "messages.h"
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

enum { LAST = INT16_MAX - 1, TIMEOUT_MS = 60000 };

static struct {
    int64_t next_id; /* Ids as the controller gives them. */
    bool slow;       /* Markers get no answer until answer() is called. */
    bool asked;
    struct call call; /* Of the markers under way... */
    struct txn_producer marked;
    bool commit;
} world;

/* ---- the partition's leader ---- */

static void answer(void)
{
    struct arena arena = {0};
    struct write_txn_markers_response *response = wire_new(&arena, write_txn_markers_response);
    cr_assert(world.asked);
    world.asked = false;
    wire_array(&arena, &response->markers, write_txn_markers_response_marker, 1);
    wire_array(&arena, &response->markers.items[0].topics, write_txn_markers_response_topic, 1);
    struct write_txn_markers_response_topic *topic = &response->markers.items[0].topics.items[0];
    topic->name = STR("t");
    wire_array(&arena, &topic->partitions, write_txn_markers_response_partition, 1);
    world.call.on_reply(world.call.context, OK, response, &arena);
    arena_free(&arena);
}

static void take_markers(void *node, int32_t id, const struct call *call, const void *body)
{
    const struct write_txn_markers_request *request = body;
    (void)node;
    cr_assert(id == 1 && call->key == API_WRITE_TXN_MARKERS && request->markers.count == 1);
    if (world.asked) /* Those of the coordinator before the failover. */
        world.call.on_reply(world.call.context, ERR_CLOSED, NULL, NULL);
    world.asked = true;
    world.call = *call;
    world.marked = (struct txn_producer){request->markers.items[0].producer_id,
                                         request->markers.items[0].producer_epoch};
    world.commit = request->markers.items[0].transaction_result;
    if (!world.slow)
        answer();
}

/* ---- the producer ---- */

static struct txns *txns(void)
{
    return group_world.shard.state;
}

static struct txn *txn(void)
{
    return txn_find(txns(), STR("p"));
}

/* `old` NULL: a new life. Otherwise it goes on after an error (KIP-360). */
static int16_t init(const struct txn_producer *old, struct txn_producer *producer)
{
    struct txn *found = NULL;
    struct txn_init how = {.id = STR("p"),
                           .timeout_ms = TIMEOUT_MS,
                           .producer_id = old ? old->id : -1,
                           .epoch = old ? old->epoch : -1,
                           .fresh_id = -1};
    if (txn_wants_id(txns(), &how))
        how.fresh_id = world.next_id++;
    int16_t error = txn_init(txns(), &how, &found);
    if (!error)
        *producer = (struct txn_producer){found->producer_id, found->epoch};
    coordinator_write(&group_world.shard);
    return error;
}

static int16_t add(const struct txn_producer *producer)
{
    int16_t error = txn_check_producer(txn(), producer);
    if (error)
        return error;
    txn_add_partition(txn(), STR("t"), 0);
    txn_record(txn());
    return KE_NONE;
}

/* Of the second generation, which goes on as `next`. */
static int16_t end_as(const struct txn_producer *producer, bool commit, struct txn_producer *next)
{
    struct txn_end how = {.producer = *producer, .commit = commit, .raises_epoch = true, .fresh_id = -1};
    if (txn_end_wants_id(txn(), &how))
        how.fresh_id = world.next_id++;
    int16_t error = txn_end(txn(), &how);
    if (!error)
        *next = txn_next_producer(txn());
    coordinator_write(&group_world.shard);
    return error;
}

static int16_t end(const struct txn_producer *producer, struct txn_producer *next)
{
    return end_as(producer, true, next);
}

static bool is(const struct txn_producer *producer, int64_t id, int16_t epoch)
{
    return producer->id == id && producer->epoch == epoch;
}

static void begin(void)
{
    group_world_begin_as(&txn_kind, 1);
    group_world_topic("t", 1);
    image_apply(group_world.image,
                &(struct meta_record){.type = META_FEATURE, .feature = {STR("transaction.version"), 2}});
    group_world.coordinators.ask_broker = take_markers;
    group_world.coordinators.last_epoch = LAST;
    map_put_int(&group_world.coordinators.shards[COORDINATOR_TXN], 0, &group_world.shard);
}

static void finish(void)
{
    map_free(&group_world.coordinators.shards[COORDINATOR_TXN]);
    group_world_end();
}

/* A producer that has every epoch but the last one behind it. */
static struct txn_producer begin_at_last(void)
{
    struct txn_producer producer;
    begin();
    cr_assert_eq(init(NULL, &producer), KE_NONE);
    for (int16_t epoch = 0; epoch < LAST; epoch++) {
        cr_assert(is(&producer, 0, epoch), "it got %lld, %d", (long long)producer.id, producer.epoch);
        cr_assert_eq(add(&producer), KE_NONE);
        cr_assert_eq(end(&producer, &producer), KE_NONE);
        cr_assert(is(&world.marked, 0, epoch + 1) && world.commit);
    }
    cr_assert(is(&producer, 0, LAST) && world.next_id == 1);
    return producer;
}

/* ---- tests ---- */

Test(txn, after_the_last_epoch_a_producer_gets_a_new_id)
{
    struct txn_producer last = begin_at_last(), next, again;
    cr_assert_eq(add(&last), KE_NONE);
    world.slow = true;
    cr_assert_eq(end(&last, &next), KE_NONE);
    cr_assert(is(&next, 1, 0));
    cr_assert(is(&world.marked, 0, INT16_MAX) && world.commit, "the marker is the old id's");
    cr_assert_eq(add(&next), KE_CONCURRENT_TRANSACTIONS, "its turn comes when the transaction has ended");
    cr_assert_eq(end(&next, &again), KE_CONCURRENT_TRANSACTIONS);
    cr_assert_eq(init(&next, &again), KE_CONCURRENT_TRANSACTIONS);

    /* The answer was lost: whoever coordinates now, and however far the markers are, it is the same. */
    for (int stage = 0; stage < 4; stage++) {
        cr_assert_eq(end(&last, &again), KE_NONE);
        cr_assert(is(&again, 1, 0), "stage %d: %lld, %d", stage, (long long)again.id, again.epoch);
        if (stage == 1)
            answer();
        else
            group_world_fail_over();
    }
    cr_assert_eq(txn()->state, TXN_COMPLETE_COMMIT);
    cr_assert_eq(add(&next), KE_NONE);
    cr_assert_eq(end(&last, &again), KE_INVALID_PRODUCER_ID_MAPPING, "that belongs to the one before");
    cr_assert_eq(end(&next, &next), KE_NONE);
    cr_assert(is(&next, 1, 1) && is(&world.marked, 1, 1) && world.next_id == 2);
    finish();
}

Test(txn, who_did_not_hear_of_the_new_id_may_ask_for_it)
{
    struct txn_producer last = begin_at_last(), next, again;
    cr_assert_eq(add(&last), KE_NONE);
    cr_assert_eq(end(&last, &next), KE_NONE);
    cr_assert_eq(init(&last, &again), KE_NONE);
    cr_assert(is(&again, 1, 0) && world.next_id == 2);

    /* The same question, late, when it works under the new id. */
    cr_assert_eq(add(&next), KE_NONE);
    cr_assert_eq(init(&last, &again), KE_PRODUCER_FENCED);
    cr_assert_eq(txn()->state, TXN_ONGOING, "a late request has ended a transaction");
    finish();
}

Test(txn, a_late_request_to_go_on_does_not_end_what_came_after_it)
{
    struct txn_producer first, second, again;
    begin();
    cr_assert_eq(init(NULL, &first), KE_NONE);
    cr_assert_eq(add(&first), KE_NONE);
    cr_assert_eq(end(&first, &first), KE_NONE);
    cr_assert_eq(init(&first, &second), KE_NONE);
    cr_assert(is(&second, first.id, first.epoch + 1));
    cr_assert_eq(init(&first, &again), KE_NONE, "the answer was lost");
    cr_assert(is(&again, second.id, second.epoch));
    cr_assert_eq(add(&second), KE_NONE);
    cr_assert_eq(init(&first, &again), KE_PRODUCER_FENCED);
    cr_assert_eq(txn()->state, TXN_ONGOING);
    cr_assert_eq(end(&second, &second), KE_NONE);
    finish();
}

Test(txn, another_coordinator_knows_who_did_not_hear_of_his_new_epoch)
{
    struct txn_producer first, second, again;
    begin();
    cr_assert_eq(init(NULL, &first), KE_NONE);
    cr_assert_eq(init(&first, &second), KE_NONE);
    group_world_fail_over();
    cr_assert_eq(init(&first, &again), KE_NONE);
    cr_assert(is(&again, second.id, second.epoch));
    cr_assert_eq(init(NULL, &again), KE_NONE);
    group_world_fail_over();
    cr_assert_eq(init(&second, &again), KE_PRODUCER_FENCED, "that was a new life, and not his");
    finish();
}

Test(txn, or_of_his_new_id)
{
    struct txn_producer last = begin_at_last(), next, again;
    cr_assert_eq(init(&last, &next), KE_NONE);
    group_world_fail_over();
    cr_assert_eq(init(&last, &again), KE_NONE);
    cr_assert(is(&again, next.id, 0) && next.id != last.id);
    finish();
}

Test(txn, a_new_life_after_the_last_epoch_has_a_new_id)
{
    struct txn_producer last = begin_at_last(), next;
    cr_assert_eq(add(&last), KE_NONE);
    world.slow = true;
    cr_assert_eq(init(NULL, &next), KE_CONCURRENT_TRANSACTIONS, "the open transaction has to end first");
    cr_assert(is(&world.marked, 0, INT16_MAX) && !world.commit);
    cr_assert_eq(end(&last, &next), KE_PRODUCER_FENCED);
    answer();
    cr_assert_eq(init(NULL, &next), KE_NONE);
    cr_assert(is(&next, 1, 0));
    finish();
}

Test(txn, the_epoch_that_nobody_was_given_does_not_overflow)
{
    struct txn_producer last = begin_at_last(), next;
    cr_assert_eq(add(&last), KE_NONE);
    world.slow = true;
    cr_assert_eq(init(NULL, &next), KE_CONCURRENT_TRANSACTIONS);
    answer();
    last.epoch = INT16_MAX;
    cr_assert_eq(add(&last), KE_PRODUCER_FENCED);
    txn_add_partition(txn(), STR("t"), 0); /* As a log may have it. */
    cr_assert_eq(end(&last, &next), KE_NONE);
    cr_assert(is(&world.marked, 0, INT16_MAX) && is(&next, 1, 0));
    finish();
}

Test(txn, a_producer_whose_time_was_over_aborts_and_goes_on)
{
    struct txn_producer slow, next;
    begin();
    cr_assert_eq(init(NULL, &slow), KE_NONE);
    cr_assert_eq(add(&slow), KE_NONE);
    world.slow = true;
    group_world_pass(TIMEOUT_MS + 1);
    cr_assert(is(&world.marked, slow.id, slow.epoch + 1) && !world.commit);
    for (int stage = 0; stage < 3; stage++) {
        cr_assert_eq(end_as(&slow, true, &next), KE_PRODUCER_FENCED, "nothing of it can be committed");
        cr_assert_eq(end_as(&slow, false, &next), KE_NONE, "stage %d", stage);
        cr_assert(is(&next, slow.id, slow.epoch + 1));
        if (stage == 1)
            answer();
        else
            group_world_fail_over();
    }
    world.slow = false;
    cr_assert_eq(add(&next), KE_NONE);
    cr_assert_eq(end_as(&slow, false, &slow), KE_PRODUCER_FENCED, "that came late");
    cr_assert_eq(end(&next, &next), KE_NONE);
    cr_assert(world.commit);
    finish();
}

Test(txn, who_goes_on_without_an_end_ends_only_his_own)
{
    struct txn_producer first, next, again;
    begin();
    cr_assert_eq(init(NULL, &first), KE_NONE);
    cr_assert_eq(add(&first), KE_NONE, "he did not hear that");
    world.slow = true;
    cr_assert_eq(init(&first, &next), KE_CONCURRENT_TRANSACTIONS);
    cr_assert(is(&world.marked, first.id, first.epoch + 1) && !world.commit);
    answer();
    cr_assert_eq(init(&first, &next), KE_NONE);
    cr_assert(is(&next, first.id, first.epoch + 1));
    group_world_fail_over();
    cr_assert_eq(init(&first, &again), KE_NONE, "the answer was lost");
    cr_assert(is(&again, next.id, next.epoch));
    cr_assert_eq(init(NULL, &again), KE_NONE);
    cr_assert_eq(init(&first, &again), KE_PRODUCER_FENCED);
    finish();
}

static struct txn_producer time_out_at_last(void)
{
    struct txn_producer last = begin_at_last();
    cr_assert_eq(add(&last), KE_NONE);
    world.slow = true;
    group_world_pass(TIMEOUT_MS + 1);
    cr_assert(is(&world.marked, 0, INT16_MAX) && !world.commit);
    return last;
}

Test(txn, who_was_too_slow_in_the_last_epoch_aborts_and_gets_a_new_id)
{
    struct txn_producer last = time_out_at_last(), next;
    cr_assert_eq(end_as(&last, true, &next), KE_PRODUCER_FENCED);
    cr_assert_eq(end_as(&last, false, &next), KE_CONCURRENT_TRANSACTIONS);
    answer();
    for (int i = 0; i < 2; i++) { /* The first answer is lost. */
        group_world_fail_over();
        cr_assert_eq(end_as(&last, false, &next), KE_NONE);
        cr_assert(is(&next, 1, 0) && world.next_id == 2);
    }
    cr_assert_eq(add(&next), KE_NONE);
    finish();
}

Test(txn, or_asks_for_it)
{
    struct txn_producer last = time_out_at_last(), next;
    cr_assert_eq(init(&last, &next), KE_CONCURRENT_TRANSACTIONS);
    answer();
    for (int i = 0; i < 2; i++) {
        group_world_fail_over();
        cr_assert_eq(init(&last, &next), KE_NONE);
        cr_assert(is(&next, 1, 0) && world.next_id == 2);
    }
    cr_assert_eq(init(NULL, &next), KE_NONE);
    cr_assert_eq(init(&last, &next), KE_PRODUCER_FENCED);
    finish();
}

/* A coordinator that takes over may have the first block of ids, and not have used it. */
Test(txn, the_new_id_may_be_zero)
{
    struct txn_producer last, next;
    begin();
    group_world.coordinators.last_epoch = 1;
    world.next_id = 1000;
    cr_assert_eq(init(NULL, &last), KE_NONE);
    cr_assert_eq(init(NULL, &last), KE_NONE);
    cr_assert_eq(add(&last), KE_NONE);

    world.next_id = 0;
    world.slow = true;
    cr_assert_eq(end(&last, &next), KE_NONE);
    cr_assert(is(&next, 0, 0));
    cr_assert_eq(add(&next), KE_CONCURRENT_TRANSACTIONS);

    answer();
    cr_assert_eq(add(&next), KE_NONE);
    finish();
}
