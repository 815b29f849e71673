/* refusals_test.c - a gap in a producer's batches that the broker itself has made. */
#include "broker/core/replica/partition.h"
#include "broker/front/api/data/refusals.h"

#include <criterion/criterion.h>

static struct refusals refusals;
static struct plog log_of_t;
static struct partition partition = {.log = &log_of_t};
static uint64_t conn = 1;

static struct record_batch batch_of(int64_t producer, int32_t sequence)
{
    return (struct record_batch){.producer_id = producer, .base_sequence = sequence, .count = 1};
}

static struct offer *offer_of(int64_t producer, int32_t sequence)
{
    static struct offer offer;
    offer = (struct offer){&partition, batch_of(producer, sequence), conn, false};
    return &offer;
}

static void write_one(int64_t producer, int32_t sequence)
{
    struct record_batch batch = batch_of(producer, sequence);
    struct ended_txn ended;
    producers_note(&log_of_t.producers, &batch, 1, &ended);
}

static void refuse_one(int64_t producer, int32_t sequence, int16_t error)
{
    refusals_note(&refusals, offer_of(producer, sequence), error);
}

static const char *explain(int64_t producer, int32_t sequence)
{
    return kafka_error_name(refusals_explain(&refusals, offer_of(producer, sequence)));
}

static void forget(void)
{
    refusals_free(&refusals);
    producers_clear(&log_of_t.producers);
}

Test(refusals, what_follows_gets_the_same_error_until_the_first_has_come, .fini = forget)
{
    write_one(7, 0);
    write_one(8, 0);
    refuse_one(7, 1, KE_NOT_LEADER_OR_FOLLOWER);
    refuse_one(7, 2, KE_NOT_ENOUGH_REPLICAS); /* The first is still the one that has to come. */
    cr_expect_str_eq(explain(7, 2), "NOT_LEADER_OR_FOLLOWER");
    cr_expect_str_eq(explain(7, 3), "NOT_LEADER_OR_FOLLOWER");
    cr_expect_str_eq(explain(8, 3), "OUT_OF_ORDER_SEQUENCE_NUMBER", "that is another producer");
    write_one(7, 1);
    cr_expect_str_eq(explain(7, 3), "OUT_OF_ORDER_SEQUENCE_NUMBER", "nobody has refused the second");
    refuse_one(7, 2, KE_REQUEST_TIMED_OUT);
    cr_expect_str_eq(explain(7, 4), "REQUEST_TIMED_OUT");
}

Test(refusals, the_second_explains_a_gap_if_the_first_comes_by_replication, .fini = forget)
{
    write_one(7, 0);
    refuse_one(7, 1, KE_NOT_LEADER_OR_FOLLOWER);
    refuse_one(7, 2, KE_NOT_LEADER_OR_FOLLOWER);
    write_one(7, 1);
    cr_expect_str_eq(explain(7, 3), "NOT_LEADER_OR_FOLLOWER");

    write_one(7, 2);
    cr_expect_str_eq(explain(7, 4), "OUT_OF_ORDER_SEQUENCE_NUMBER", "nobody has refused the third");
}

Test(refusals, a_truncated_batch_explains_a_gap_and_overtakes_nothing, .fini = forget)
{
    struct offer truncated = {&partition, batch_of(7, 1), conn, true};
    write_one(7, 0);
    refusals_note(&refusals, &truncated, KE_NOT_LEADER_OR_FOLLOWER);

    cr_expect_str_eq(explain(7, 2), "NOT_LEADER_OR_FOLLOWER");
    cr_expect_not(refusals_is_back(&refusals, offer_of(7, 1)));
}

/* Its transaction was aborted, say. */
Test(refusals, the_gap_is_told_when_the_first_does_not_come_again, .fini = forget)
{
    write_one(7, 0);
    refuse_one(7, 1, KE_NOT_LEADER_OR_FOLLOWER);
    for (int i = 0; i < 4; i++)
        cr_expect_str_eq(explain(7, 2), "NOT_LEADER_OR_FOLLOWER");
    cr_expect_str_eq(explain(7, 2), "OUT_OF_ORDER_SEQUENCE_NUMBER");
    refuse_one(7, 2, KE_NOT_ENOUGH_REPLICAS);
    cr_expect_str_eq(explain(7, 3), "OUT_OF_ORDER_SEQUENCE_NUMBER");
}

/* A link was cut, and now it brings what the producer has sent on the connections that he gave up. */
Test(refusals, late_repetitions_use_up_nobodys_patience, .fini = forget)
{
    write_one(7, 0);
    refuse_one(7, 1, KE_NOT_ENOUGH_REPLICAS);
    for (conn = 2; conn < 5; conn++)
        for (int32_t sequence = 2; sequence < 6; sequence++)
            cr_expect_str_eq(explain(7, sequence), "NOT_ENOUGH_REPLICAS");
    conn = 1;
    for (int32_t sequence = 2; sequence < 6; sequence++)
        cr_expect_str_eq(explain(7, sequence), "NOT_ENOUGH_REPLICAS");
    cr_expect_str_eq(explain(7, 2), "OUT_OF_ORDER_SEQUENCE_NUMBER");
}

Test(refusals, an_error_that_stays_explains_nothing, .fini = forget)
{
    write_one(7, 0);
    refuse_one(7, 1, KE_MESSAGE_TOO_LARGE);
    cr_expect_str_eq(explain(7, 2), "OUT_OF_ORDER_SEQUENCE_NUMBER");
}

Test(refusals, many_producers_push_out_the_oldest_only, .fini = forget)
{
    for (int64_t id = 0; id <= REFUSALS; id++) {
        write_one(id, 0);
        for (int32_t sequence = 1; sequence < 5; sequence++)
            refuse_one(id, sequence, KE_NOT_LEADER_OR_FOLLOWER);
    }
    cr_expect_str_eq(explain(0, 2), "OUT_OF_ORDER_SEQUENCE_NUMBER");
    for (int64_t id = 1; id <= REFUSALS; id++)
        cr_expect_str_eq(explain(id, 2), "NOT_LEADER_OR_FOLLOWER");
}

static bool is_back(int64_t producer, int32_t sequence)
{
    return refusals_is_back(&refusals, offer_of(producer, sequence));
}

/* It wrote to an earlier topic of this name, and five batches were under way. */
Test(refusals, who_is_not_known_begins_with_the_first_that_he_sends_again, .fini = forget)
{
    cr_expect_not(is_back(7, 50));
    for (int32_t sequence = 50; sequence < 55; sequence++)
        cr_expect_str_eq(explain(7, sequence), "NOT_ENOUGH_REPLICAS");
    cr_expect(is_back(7, 50));
    cr_expect_not(is_back(7, 51));
    cr_expect_str_eq(explain(7, 56), "NOT_ENOUGH_REPLICAS", "he has given up the others");
    cr_expect(is_back(7, 56));
}

/* It was deleted in the middle of a transaction. */
Test(refusals, an_end_marker_tells_nothing_of_a_producer, .fini = forget)
{
    struct buf marker = {0};
    struct record_batch batch;
    struct ended_txn ended;
    txn_marker_write(7, 0, (struct txn_marker){.commit = true}, 1, &marker);
    cr_assert_eq(batch_view(marker.data, marker.size, &batch), OK);
    producers_note(&log_of_t.producers, &batch, 1, &ended);
    cr_expect_str_eq(explain(7, 50), "NOT_ENOUGH_REPLICAS");
    cr_expect(is_back(7, 50));
    buf_free(&marker);
}

Test(refusals, of_two_that_are_not_known_the_first_goes_first, .fini = forget)
{
    explain(7, 1);
    refuse_one(7, 0, KE_NOT_ENOUGH_REPLICAS);
    cr_expect_not(is_back(7, 1), "or the two would change places");
    explain(8, 2);
    explain(8, INT32_MAX); /* After which they begin with 0. */
    cr_expect_not(is_back(8, 2));
    cr_expect(is_back(8, INT32_MAX));
}

static bool overtakes(int64_t producer, int32_t sequence)
{
    return refusals_await_another(&refusals, offer_of(producer, sequence));
}

/* Where old records are compacted away, one that is not known may begin with any. */
Test(refusals, the_first_that_was_refused_is_not_overtaken, .fini = forget)
{
    cr_expect_not(overtakes(7, 2));
    refuse_one(7, 0, KE_NOT_ENOUGH_REPLICAS);
    refuse_one(7, 1, KE_NOT_ENOUGH_REPLICAS);
    cr_expect(overtakes(7, 2));
    cr_expect_not(overtakes(7, 0));
    cr_expect_not(overtakes(8, 2), "that is another producer");
    for (int i = 0; i < 4; i++)
        explain(7, 2);
    cr_expect_not(overtakes(7, 2), "he has given it up");
}
