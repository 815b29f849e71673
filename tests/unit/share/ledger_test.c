/* ledger_test.c - what a share group has read, as the next coordinator finds it, and who may change it. */
#include "broker/coordinators/share/ledger.h"
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

static struct segment segment; /* A log has one at least. */

static struct share_id begin(void)
{
    group_world_begin_as(&share_kind, 1);
    group_world_topic("t", 2);
    vec_push(&group_world.log.segments, &segment);
    return (struct share_id){STR("g"), image_topic(group_world.image, STR("t"))->id, 1};
}

static void finish(void)
{
    vec_free(&group_world.log.segments);
    group_world_end();
}

static struct ledgers *ledgers(void)
{
    return group_world.shard.state;
}

static int16_t put(struct share_id id, int32_t leader_epoch, int64_t start, struct share_batch batch)
{
    struct ledger_news news = {
        .state_epoch = 3, .leader_epoch = leader_epoch, .start = start, .batches = &batch, .count = 1};
    int16_t error = ledger_write(ledgers(), id, &news);
    coordinator_write(&group_world.shard);
    return error;
}

Test(ledger, the_next_coordinator_knows_what_was_delivered)
{
    struct share_id id = begin();
    struct ledger *ledger;
    cr_assert_eq(ledger_begin(ledgers(), id, 3, 10), KE_NONE);
    cr_assert_eq(ledger_lead(ledgers(), id, 5, &ledger), KE_NONE);
    for (int64_t i = 0; i < 1000; i++) /* Many updates, and a snapshot now and then. */
        cr_assert_eq(put(id, 5, 10 + i, (struct share_batch){11 + i, 12 + i, 2, 1}), KE_NONE);
    group_world_fail_over();
    ledger = ledger_find(ledgers(), id);
    cr_assert(ledger && ledger->state_epoch == 3 && ledger->leader_epoch == 5 && ledger->start == 1009);
    cr_assert_eq(ledger->batches.count, 1);
    cr_assert(ledger->batches.items[0].first == 1009 && ledger->batches.items[0].last == 1011);
    cr_assert_eq(ledger_end(ledgers(), id), KE_NONE);
    coordinator_write(&group_world.shard);
    group_world_fail_over();
    cr_assert_null(ledger_find(ledgers(), id));
    finish();
}

Test(ledger, a_late_request_to_begin_forgets_nothing)
{
    struct share_id id = begin();
    struct ledger *ledger;
    cr_assert_eq(ledger_begin(ledgers(), id, 3, -1), KE_NONE);
    cr_assert_eq(ledger_lead(ledgers(), id, 5, &ledger), KE_NONE);
    cr_assert_eq(put(id, 5, 10, (struct share_batch){11, 12, 2, 1}), KE_NONE);
    cr_assert_eq(ledger_begin(ledgers(), id, 3, -1), KE_NONE);
    cr_assert(ledger->start == 10 && ledger->leader_epoch == 5 && ledger->batches.count == 1);
    cr_assert_eq(ledger_begin(ledgers(), id, 4, -1), KE_NONE); /* The group's next life. */
    cr_assert(ledger->start == -1 && ledger->batches.count == 0);
    finish();
}

/* The first copy of the letter comes last, and by then somebody reads. */
Test(ledger, a_late_alteration_forgets_nothing)
{
    struct share_id id = begin();
    struct ledger *ledger;
    cr_assert_eq(ledger_begin(ledgers(), id, 3, 7), KE_NONE);
    cr_assert_eq(ledger_begin(ledgers(), id, 3, 5), KE_NONE); /* Nobody has led it yet. */
    cr_assert_eq(ledger_lead(ledgers(), id, 0, &ledger), KE_NONE);
    cr_assert_eq(ledger->start, 5);
    cr_assert_eq(put(id, 0, 10, (struct share_batch){11, 12, 2, 1}), KE_NONE);
    group_world_fail_over();
    cr_assert_eq(ledger_begin(ledgers(), id, 3, 5), KE_NONE);
    ledger = ledger_find(ledgers(), id);
    cr_assert(ledger->start == 10 && ledger->batches.count == 1);
    cr_assert_eq(ledger_begin(ledgers(), id, 4, 5), KE_NONE); /* A new one counts. */
    cr_assert(ledger->start == 5 && ledger->batches.count == 0);
    finish();
}

/* It read for a group that was deleted, and one of the same name has begun. */
Test(ledger, who_led_an_earlier_group_writes_no_more)
{
    struct share_id id = begin();
    cr_assert_eq(ledger_begin(ledgers(), id, 1, -1), KE_NONE);
    cr_assert_eq(put(id, 0, 10, (struct share_batch){11, 12, 2, 1}), KE_FENCED_STATE_EPOCH);
    finish();
}

Test(ledger, who_led_before_writes_no_more)
{
    struct share_id id = begin(), other = id;
    const struct share_batch batch = {11, 12, 2, 1};
    struct ledger *ledger;
    other.partition = 2;
    cr_assert_eq(ledger_begin(ledgers(), other, 3, 0), KE_UNKNOWN_TOPIC_OR_PARTITION);
    cr_assert_eq(put(id, 1, 0, batch), KE_INVALID_REQUEST);
    cr_assert_eq(ledger_lead(ledgers(), id, 1, &ledger), KE_INVALID_REQUEST);
    cr_assert_eq(ledger_begin(ledgers(), id, 3, 0), KE_NONE);
    cr_assert_eq(ledger_begin(ledgers(), id, 2, 0), KE_FENCED_STATE_EPOCH);
    cr_assert_eq(ledger_lead(ledgers(), id, 5, &ledger), KE_NONE);
    cr_assert_eq(ledger_lead(ledgers(), id, 4, &ledger), KE_FENCED_LEADER_EPOCH);
    cr_assert_eq(put(id, 4, 0, batch), KE_FENCED_LEADER_EPOCH);
    cr_assert_eq(put(id, 5, 0, (struct share_batch){12, 11, 2, 1}), KE_INVALID_REQUEST);
    cr_assert_eq(put(id, 5, 0, (struct share_batch){12, INT64_MAX, 2, 1}), KE_INVALID_REQUEST);
    cr_assert_eq(put(id, 5, 0, batch), KE_NONE);
    finish();
}

/* Whoever may read makes one for each partition, with each name of a group that he thinks of. */
Test(ledger, only_so_many_are_kept)
{
    struct share_id id = begin(), other = {id.group, id.topic_id, 0};
    int64_t *used = &group_world.coordinators.lasting_bytes[LASTING_LEDGERS];
    group_world.budget.most = 1;
    cr_assert_eq(ledger_begin(ledgers(), id, 3, 10), KE_NONE);
    cr_assert_geq(*used, (int64_t)sizeof(struct ledger));
    int64_t elsewhere = (128 << 20) - *used; /* As if other shards had the rest. */
    *used += elsewhere;
    cr_expect_eq(ledger_begin(ledgers(), other, 3, 10), KE_COORDINATOR_NOT_AVAILABLE);
    cr_expect_eq(ledger_begin(ledgers(), id, 4, 10), KE_NONE, "that one is there already");
    cr_assert_eq(ledger_end(ledgers(), id), KE_NONE);
    cr_expect_eq(*used, elsewhere);
    cr_expect_eq(ledger_begin(ledgers(), other, 3, 10), KE_NONE);
    coordinator_write(&group_world.shard);
    finish();
}
