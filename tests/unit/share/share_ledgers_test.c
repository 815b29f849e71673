/* share_ledgers_test.c - how a share group's coordinator sees to ledgers that others keep, and are late with.
 */
#include "messages.h"
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

struct asked { /* A letter that the test has not answered. */
    struct call call;
    int32_t partition, state_epoch;
    int64_t start;
};

static VEC(struct asked) asked;
static struct group *group;
static struct uuid topic_id;
static int32_t told;    /* Of how many partitions the caller was told; -1: of none yet. */
static int16_t told_of; /* What, of the last one. */

static void take_letter(void *node, int32_t id, const struct call *call, const void *request)
{
    const struct share_question *question = request;
    const struct initialize_share_group_state_request_partition *partition =
        question->topics.items[0].partitions.items;
    bool begins = call->key == API_INITIALIZE_SHARE_GROUP_STATE;
    (void)node;
    cr_assert_eq(id, 1);
    vec_push(&asked, ((struct asked){*call, partition->partition, begins ? partition->state_epoch : -1,
                                     begins ? partition->start_offset : -1}));
}

/* The oldest letter about this partition. */
static struct asked answer(int32_t partition, int16_t error)
{
    size_t i = 0;
    while (i < asked.count && asked.items[i].partition != partition)
        i++;
    cr_assert_lt(i, asked.count, "nobody asks for %d", partition);
    struct asked letter = asked.items[i];
    struct share_result result = {partition, error};
    struct share_topic topic = {topic_id, {&result, 1}};
    vec_remove(&asked, i);
    letter.call.on_reply(letter.call.context, OK, &(struct share_answer){{&topic, 1}}, NULL);
    return letter;
}

static void on_told(void *context, const struct share_stop *stops, int32_t count)
{
    (void)context;
    told = count;
    told_of = stops[count - 1].error;
}

static const struct share_change change = {on_told, NULL};

static void begin(int32_t partitions)
{
    group_world_begin(1);
    group_world.coordinators.ask_broker = take_letter;
    group_world_topic(share_kind.topic, 1);
    group_world_topic("t", partitions);
    topic_id = image_topic(group_world.image, STR("t"))->id;
    group = group_make(group_world.groups, STR("g"));
    share_group_make(group);
    told = -1;
}

static void finish(void)
{
    while (asked.count) { /* They would be sent again, but nobody is interested any more. */
        struct asked letter = vec_last(&asked);
        asked.count--;
        letter.call.on_reply(letter.call.context, ERR_CLOSED, NULL, NULL);
    }
    vec_free(&asked);
    group_world_end();
}

static struct share_member *join(void)
{
    struct share_member *member = share_member_add(group, STR("m"));
    const struct str name = STR("t");
    names_set(&member->names, &name, 1);
    member->client_id = mem_copy_str(STR("m"));
    member->client_host = mem_copy_str(STR("/here"));
    group->share->resolved = false;
    share_group_begin_ledgers(group);
    share_group_retarget(group, true);
    return member;
}

/* A group of which one ledger had no leader got nothing at all. */
Test(share_ledgers, one_that_is_late_holds_up_no_other)
{
    begin(2);
    struct share_member *member = join();
    cr_assert_eq(asked.count, 2);
    answer(0, KE_NONE);
    cr_expect_eq(member->target.list.count, 0);
    group_world_pass(3001);
    cr_assert_eq(member->target.list.count, 1);
    answer(1, KE_NONE); /* The first letter, which nobody waits for any more. */
    cr_expect_eq(member->target.list.count, 1);
    cr_expect_eq(answer(1, KE_NONE).start, -1);
    cr_expect_eq(member->target.list.count, 2);
    finish();
}

/* By default groups begin at the end: records were lost that came before the first look. */
Test(share_ledgers, a_new_partition_is_read_from_its_first_record_on)
{
    begin(2);
    join();
    cr_expect_eq(answer(0, KE_NONE).start, -1);
    cr_expect_eq(answer(1, KE_NONE).start, -1);
    group_world_topic("t", 3);
    cr_assert(share_group_begin_ledgers(group));
    cr_expect_eq(answer(2, KE_NONE).start, 0);
    finish();
}

Test(share_ledgers, also_when_it_has_to_be_asked_for_again)
{
    begin(1);
    join();
    answer(0, KE_NONE);
    group_world_topic("t", 2);
    cr_assert(share_group_begin_ledgers(group));
    group_world_pass(3001);
    answer(1, KE_NONE); /* The first letter, which nobody waits for any more. */
    cr_expect_eq(answer(1, KE_NONE).start, 0);
    finish();
}

Test(share_ledgers, a_topic_that_comes_while_a_deleted_one_is_initialized_is_not_forgotten)
{
    begin(1);
    struct share_member *member = join();
    struct former_topics gone = {0};
    former_topics_add(&gone, image_topic_by_id(coordinators_of(group->groups)->settings->image, topic_id));
    share_group_topics_gone(group, &gone);
    former_topics_clear(&gone);
    group_world_topic("u", 1);
    names_set(&member->names, &STR("u"), 1);
    share_group_retarget(group, true);

    group_world.stuck = true;
    answer(0, KE_NONE);
    group_world.stuck = false;

    cr_assert(share_group_begin_ledgers(group));
    answer(0, KE_NONE);
    cr_expect_eq(member->target.list.count, 1);
    finish();
}

Test(share_ledgers, those_of_a_deleted_topic_keep_no_group_alive)
{
    begin(1);
    vec_push(&group->share->ending, ((struct uuid){{9}}));
    cr_expect_eq(share_group_clear(group, NULL, change), KE_UNKNOWN_TOPIC_OR_PARTITION);
    cr_expect_eq(group_delete(group_world.groups, STR("g")), KE_NONE);
    finish();
}

/* It never got any partition. */
Test(share_ledgers, who_joins_while_they_are_removed_gets_new_ones)
{
    begin(1);
    pset_add(&group->share->ready, partition_of(topic_id, 0));
    cr_assert_eq(share_group_clear(group, NULL, change), KE_NONE);
    struct share_member *member = join();
    cr_assert_eq(answer(0, KE_NONE).call.key, API_DELETE_SHARE_GROUP_STATE);
    cr_assert_eq(told, 1);
    cr_assert_eq(answer(0, KE_NONE).call.key, API_INITIALIZE_SHARE_GROUP_STATE);
    cr_expect_eq(member->target.list.count, 1);
    finish();
}

Test(share_ledgers, what_could_not_be_removed_is_not_forgotten)
{
    begin(2);
    pset_add(&group->share->ready, partition_of(topic_id, 0));
    pset_add(&group->share->ready, partition_of(topic_id, 1));
    cr_assert_eq(share_group_clear(group, NULL, change), KE_NONE);
    answer(0, KE_NONE);
    group_world_pass(3001);
    cr_assert(told == 2 && told_of == KE_COORDINATOR_NOT_AVAILABLE);
    cr_assert(share_group_is_used(group));
    cr_assert_eq(share_group_clear(group, NULL, change), KE_NONE);
    answer(1, KE_NONE);
    answer(1, KE_NONE);
    answer(0, KE_NONE);
    cr_assert(told == 2 && told_of == KE_NONE);
    cr_assert_not(share_group_is_used(group));
    finish();
}

/* Or its next coordinator would believe in ledgers that are gone, and the group would never read again. */
Test(share_ledgers, they_go_when_the_group_has_written_it_down)
{
    begin(1);
    pset_add(&group->share->ready, partition_of(topic_id, 0));
    group_world.commits_late = true;
    cr_assert_eq(share_group_clear(group, NULL, change), KE_NONE);
    cr_assert_eq(asked.count, 0);
    group_world.late->done(group_world.late, KE_NONE);
    answer(0, KE_NONE);
    cr_assert_eq(told, 1);
    finish();
}

Test(share_ledgers, of_two_alterations_the_later_one_counts)
{
    begin(1);
    const struct share_stop stop = {.topic_id = topic_id, .start = 5};
    cr_assert_eq(share_group_move(group, &stop, 1, change), KE_NONE);
    struct asked first = answer(0, KE_NONE);
    cr_assert_eq(share_group_move(group, &stop, 1, change), KE_NONE);
    cr_expect_gt(answer(0, KE_NONE).state_epoch, first.state_epoch);
    finish();
}
