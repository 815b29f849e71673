/* offsets_test.c - how long committed offsets are kept, and those of a transaction that has not ended. */
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

static const int64_t DAY_MS = 86400000;

static struct group *group(void)
{
    return group_find(group_world.groups, STR("g"));
}

static void commit(int64_t offset, int64_t producer_id, int64_t expire_ms)
{
    group_commit(group_make(group_world.groups, STR("g")), &(struct commit){.topic = STR("t"),
                                                                            .partition = 1,
                                                                            .offset = offset,
                                                                            .leader_epoch = 4,
                                                                            .metadata = STR("x"),
                                                                            .producer_id = producer_id,
                                                                            .expire_ms = expire_ms});
    if (producer_id < 0)
        coordinator_write(&group_world.shard);
}

static int64_t committed(void)
{
    const struct group_offset *offset = group() ? group_committed(group(), STR("t"), 1) : NULL;
    return offset ? offset->offset : -1;
}

Test(offsets, are_forgotten_a_week_after_the_last_reader)
{
    group_world_begin(1);
    group_world_topic("t", 2);
    commit(7, -1, -1);
    group_world_pass(6 * DAY_MS);
    cr_assert_eq(committed(), 7);
    commit(8, -1, -1);
    group_world_fail_over();
    const struct group_offset *offset = group_committed(group(), STR("t"), 1);
    cr_assert(offset->offset == 8 && offset->leader_epoch == 4 && strcmp(offset->metadata, "x") == 0);
    group_world_pass(6 * DAY_MS);
    cr_assert_eq(committed(), 8, "The last commit counts.");
    group_world_pass(2 * DAY_MS);
    cr_assert_eq(committed(), -1);
    cr_assert_null(group());
    group_world_fail_over();
    cr_assert_null(group());
    group_world_end();
}

/* Its last record came long before its last member left. */
Test(offsets, of_a_group_of_the_new_protocol_are_kept_for_a_week_as_well)
{
    struct str topic = STR("t");
    group_world_begin(1);
    group_world_topic("t", 2);
    commit(7, -1, -1);
    consumer_make(group());
    struct consumer_member *member = consumer_add(group(), STR("a"));
    member->client_id = mem_copy_str(STR("c"));
    member->client_host = mem_copy_str(STR("/h"));
    consumer_set_names(member, &topic, 1);
    consumer_resolve(member);
    consumer_put_subscription(member);
    consumer_retarget(group(), true);
    group_world_pass(30 * DAY_MS);
    cr_assert_eq(committed(), 7);
    consumer_remove(member);
    consumer_after_leave(group());
    coordinator_write(&group_world.shard);
    group_world_pass(DAY_MS);
    cr_assert_eq(committed(), 7);
    group_world_fail_over();
    group_world_pass(5 * DAY_MS);
    cr_assert_eq(committed(), 7);
    group_world_pass(2 * DAY_MS);
    cr_assert_eq(committed(), -1);
    group_world_end();
}

Test(offsets, may_say_themselves_when_they_go)
{
    group_world_begin(1);
    group_world_topic("t", 2);
    commit(7, -1, group_world.now_ms + DAY_MS);
    group_world_fail_over();
    group_world_pass(DAY_MS / 2);
    cr_assert_eq(committed(), 7);
    group_world_pass(DAY_MS);
    cr_assert_eq(committed(), -1);
    group_world_end();
}

Test(offsets, of_a_transaction_count_when_it_is_committed)
{
    group_world_begin(1);
    group_world_topic("t", 2);
    commit(7, -1, -1);
    commit(8, 42, -1);
    cr_assert(committed() == 7 && group_is_unstable(group(), STR("t"), 1));
    group_kind.on_marker(group_world.groups, 42, 0, false);
    cr_assert(committed() == 7 && !group_is_unstable(group(), STR("t"), 1));
    commit(9, 42, -1);
    group_kind.on_marker(group_world.groups, 42, 0, true);
    cr_assert(committed() == 9 && !group_is_unstable(group(), STR("t"), 1));
    commit(10, 42, -1);
    group_forget_offset(group(), STR("t"), 1);
    group_kind.on_marker(group_world.groups, 42, 0, true);
    cr_assert_eq(committed(), -1, "The log has nothing after the end of this offset.");
    coordinator_write(&group_world.shard);
    group_world_end();
}

Test(offsets, of_open_transactions_are_deleted_with_their_group)
{
    group_world_begin(1);
    group_world_topic("t", 2);
    commit(8, 42, -1);
    commit(9, 43, -1);
    for (int32_t partition = 2; partition < 100; partition++)
        group_commit(group(), &(struct commit){.topic = STR("t"), .partition = partition, .producer_id = 43});

    cr_assert_eq(group_delete(group_world.groups, STR("g")), KE_NONE);
    cr_assert_null(group());
    cr_assert_eq(group_world.coordinators.lasting_bytes[LASTING_PENDING], 0);
    group_kind.on_marker(group_world.groups, 42, 0, true);
    group_kind.on_marker(group_world.groups, 43, 0, true);
    cr_assert_null(group(), "A commit has brought the group back.");

    coordinator_write(&group_world.shard);
    group_world_fail_over();
    cr_assert_null(group(), "An offset has no tombstone.");
    group_world_end();
}

static size_t count_by_scan(const struct topic *topic)
{
    const struct group *one;
    const struct group_offset *offset;
    size_t count = 0;

    for (size_t g = 0; map_next(&group_world.groups->by_id, &g, &one);)
        for (size_t at = 0; map_next(&one->offsets, &at, &offset);)
            count += uuid_eq(offset->topic_id, topic->id) || strcmp(offset->topic, topic->name) == 0;
    return count;
}

Test(offsets, of_a_topic_are_found_by_its_id_or_name_and_no_others)
{
    static const char *const names[] = {"a", "b", "c", "d"};
    offset_list found = {0};
    group_world_begin(1);
    for (size_t i = 0; i < 3; i++)
        group_world_topic(names[i], 2);

    for (int step = 0; step < 2000; step++) {
        uint64_t dice = prng_next(&group_world.prng);
        struct group *one = group_make(group_world.groups, str_of(names[dice % 4]));
        const struct topic *by_id = image_topic(group_world.image, str_of(names[dice / 4 % 4]));
        struct commit next = {.topic = str_of(names[dice / 16 % 4]),
                              .topic_id = by_id ? by_id->id : UUID_ZERO,
                              .partition = (int32_t)(dice / 64 % 2),
                              .expire_ms = -1,
                              .producer_id = -1};
        if (dice / 128 % 2)
            group_commit(one, &next);
        else if (dice / 256 % 8)
            group_forget_offset(one, next.topic, next.partition);
        else
            group_delete(group_world.groups, str_of(names[dice % 4]));
        coordinator_write(&group_world.shard);
        if (step % 500 == 499)
            group_world_fail_over();

        const struct topic *topic = image_topic(group_world.image, str_of(names[step % 3]));
        offsets_of_topic(group_world.groups, topic, &found);
        cr_assert_eq(found.count, count_by_scan(topic), "step %d", step);
        for (size_t i = 0; i < found.count; i++)
            cr_assert(uuid_eq(found.items[i]->topic_id, topic->id) ||
                      strcmp(found.items[i]->topic, topic->name) == 0);
    }
    vec_free(&found);
    group_world_end();
}
