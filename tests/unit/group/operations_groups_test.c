/* operations_groups_test.c - the model of a group, from responses that the tests build. */
#include "broker/front/operations/groups.h"
#include "common/prng.h"
#include "protocol/kafka_error.h"

#include <criterion/criterion.h>

static struct arena arena;
static struct described_group group;
static struct groups_reader reader;

static void reset(void)
{
    described_group_free(&group);
    arena_free(&arena);
    group = (struct described_group){0};
    reader = (struct groups_reader){.arena = &arena, .only = &group};
}

TestSuite(operations_groups, .init = reset, .fini = reset);

/* Makes a wire array of one zeroed item, and returns the item. */
#define ONE(array) ((array).count = 1, (array).items = arena_zalloc(&arena, sizeof *(array).items))

static const char *text_of(const struct member_partitions *partitions)
{
    struct str text = STR("");
    for (size_t i = 0; i < partitions->count; i++)
        text = arena_printf(&arena, "%s%s%.*s:%d", text.data, i ? " " : "",
                            STR_ARG(partitions->items[i].topic), partitions->items[i].index);
    return text.data;
}

static void take_offset(struct topic_partition_id id, int64_t offset, int16_t error)
{
    struct offset_fetch_response response = {0};
    struct offset_fetch_response_group *from = ONE(response.groups);
    ONE(from->topics)->name = id.topic;
    *ONE(from->topics.items->partitions) =
        (struct offset_fetch_response_group_topic_partition){.partition_index = id.index,
                                                             .committed_offset = offset,
                                                             .committed_leader_epoch = 3,
                                                             .error_code = error};
    cr_assert_eq(groups_take(&reader, API_OFFSET_FETCH, &response).error, KE_NONE);
}

/* Its member has the partitions 1, -1 and 7 of "t", and 0 of "u". `cut` bytes are missing at the end. */
static void take_classic(const char *protocol, int32_t cut)
{
    static const char bytes[] = "\0\0\0\0\0\2"
                                "\0\1t\0\0\0\3\0\0\0\1\377\377\377\377\0\0\0\7"
                                "\0\1u\0\0\0\1\0\0\0\0"
                                "\377\377\377\377";
    struct describe_groups_response response = {0};
    ONE(response.groups)->protocol_type = str_of(protocol);
    ONE(response.groups.items->members)->member_assignment =
        (struct bytes){(const uint8_t *)bytes, (int32_t)sizeof bytes - 1 - cut};
    groups_take(&reader, API_DESCRIBE_GROUPS, &response);
    cr_assert_eq(group.members.count, 1);
}

static int32_t two_of_t(void *context, struct str topic)
{
    (void)context;
    return str_is(topic, "t") ? 2 : 0;
}

Test(operations_groups, each_type_has_its_requests)
{
    const int16_t expected[GROUP_TYPES][4] = {
        {API_DESCRIBE_GROUPS, 6, API_OFFSET_FETCH, 9},
        {API_CONSUMER_GROUP_DESCRIBE, 1, API_OFFSET_FETCH, 9},
        {API_SHARE_GROUP_DESCRIBE, 1, API_DESCRIBE_SHARE_GROUP_OFFSETS, 1},
        {API_STREAMS_GROUP_DESCRIBE, 0, API_OFFSET_FETCH, 9}};
    struct str ids[] = {STR("a"), STR("b")};
    for (enum group_type type = 0; type < GROUP_TYPES; type++) {
        struct groups_request describe = groups_describe_request(type, ids, 2, &arena);
        struct groups_request offsets = groups_offsets_request(type, ids, 2, &arena);
        const int16_t sent[] = {describe.key, describe.version, offsets.key, offsets.version};
        cr_assert_arr_eq(sent, expected[type], sizeof sent);

        struct list_groups_response_group listed = {.group_type = str_of(group_type_names[type])};
        cr_assert_eq(group_from_listing(&listed, 1).type, type);
    }

    const struct offset_fetch_request *fetch =
        groups_offsets_request(GROUP_TYPE_CLASSIC, ids, 2, &arena).body;
    const struct offset_fetch_request_group *last = &fetch->groups.items[1];
    cr_assert(str_is(last->group_id, "b") && last->topics.count == -1);
    cr_assert(last->member_id.size == -1 && last->member_epoch == -1);
}

Test(operations_groups, a_classic_assignment_is_decoded_and_filtered)
{
    take_classic("consumer", 0);
    cr_assert_str_eq(text_of(&group.members.items->assigned), "t:1 t:-1 t:7 u:0");

    reader.shown_partitions = two_of_t;
    take_classic("consumer", 0);
    cr_assert_str_eq(text_of(&group.members.items->assigned), "t:1");

    take_classic("connect", 0);
    cr_assert_eq(group.members.items->assigned.count, 0);
    take_classic("consumer", 6);
    cr_assert_eq(group.members.items->assigned.count, 0);

    reader.only_counts_members = true;
    take_classic("consumer", 0);
    cr_assert_eq(group.members.items->assigned.count, 0);
}

Test(operations_groups, a_consumer_group_has_epochs_and_targets_and_outlives_the_response)
{
    char text[] = "t";
    struct consumer_group_describe_response response = {0};
    *ONE(response.groups) = (struct consumer_group_describe_response_group){
        .group_state = str_of(text), .group_epoch = 5, .assignment_epoch = 4};
    struct consumer_group_describe_response_member *from = ONE(response.groups.items->members);
    *from = (struct consumer_group_describe_response_member){
        .member_id = str_of(text), .member_epoch = 3, .member_type = 1};
    ONE(from->assignment.topic_partitions)->topic_name = str_of(text);
    *ONE(from->assignment.topic_partitions.items->partitions) = 0;
    ONE(from->target_assignment.topic_partitions)->topic_name = str_of(text);
    *ONE(from->target_assignment.topic_partitions.items->partitions) = 1;

    reader.copies_text = true;
    groups_take(&reader, API_CONSUMER_GROUP_DESCRIBE, &response);
    take_offset((struct topic_partition_id){str_of(text), 0}, 8, KE_NONE);
    text[0] = 'x';
    group_sort_partitions(&group);

    const struct described_member *member = group.members.items;
    cr_assert(group.type == GROUP_TYPE_CONSUMER && group.epoch == 5 && group.assignment_epoch == 4);
    cr_assert(str_is(group.state, "t") && str_is(member->id, "t") && member->epoch == 3 && member->type == 1);
    cr_assert_str_eq(text_of(&member->assigned), "t:0");
    cr_assert_str_eq(text_of(&member->target), "t:1");
    cr_assert(group.partitions.count == 1 && group.partitions.items->leader_epoch == 3);
    cr_assert_eq(group_committed_offset(&group, STR("t"), 0), 8);
}

Test(operations_groups, a_task_reads_the_sources_of_its_subtopology)
{
    struct streams_group_describe_response_topology topology = {0};
    ONE(topology.subtopologies)->subtopology_id = STR("0");
    *ONE(topology.subtopologies.items->source_topics) = STR("in");
    ONE(topology.subtopologies.items->repartition_source_topics)->name = STR("again");

    struct streams_group_describe_response response = {0};
    ONE(response.groups)->topology = &topology;
    struct streams_group_describe_response_member *from = ONE(response.groups.items->members);
    ONE(from->assignment.active_tasks)->subtopology_id = STR("0");
    *ONE(from->assignment.active_tasks.items->partitions) = 2;
    ONE(from->target_assignment.active_tasks)->subtopology_id = STR("unknown");
    *ONE(from->target_assignment.active_tasks.items->partitions) = 2;

    groups_take(&reader, API_STREAMS_GROUP_DESCRIBE, &response);
    cr_assert_str_eq(text_of(&group.members.items->assigned), "in:2 again:2");
    cr_assert_eq(group.members.items->target.count, 0);
}

Test(operations_groups, the_lag_of_a_share_group_is_the_coordinators)
{
    struct share_group_describe_response description = {0};
    ONE(description.groups)->group_state = STR("Stable");
    groups_take(&reader, API_SHARE_GROUP_DESCRIBE, &description);

    struct describe_share_group_offsets_response response = {0};
    struct describe_share_group_offsets_response_group *from = ONE(response.groups);
    ONE(from->topics)->topic_name = STR("t");
    *ONE(from->topics.items->partitions) =
        (struct describe_share_group_offsets_response_partition){.start_offset = 2, .lag = 5};
    groups_take(&reader, API_DESCRIBE_SHARE_GROUP_OFFSETS, &response);

    group_set_end(&group, group.partitions.items, 10);
    cr_assert_eq(group_lag(&group, STR_NULL), 5);
    cr_assert_not(group_is_diagnosed(&group));
}

Test(operations_groups, nothing_is_taken_from_an_error)
{
    struct describe_groups_response response = {0};
    *ONE(response.groups) = (struct describe_groups_response_group){.error_code = KE_NOT_COORDINATOR,
                                                                    .error_message = STR("moved")};
    struct groups_outcome outcome = groups_take(&reader, API_DESCRIBE_GROUPS, &response);
    cr_assert(outcome.count == 1 && outcome.error == KE_NOT_COORDINATOR && str_is(outcome.message, "moved"));
    cr_assert_not(group.is_described || group_may_have_other_type(outcome.error));

    struct topic_partition_id id = {STR("t"), 0};
    take_offset(id, 5, KE_UNSTABLE_OFFSET_COMMIT);
    cr_assert_eq(group.partitions.count, 0);

    reader.keeps_unknown_offsets = true;
    take_offset(id, 5, KE_UNSTABLE_OFFSET_COMMIT);
    cr_assert(group.partitions.count == 1 && group.partitions.items->committed == -1);
}

Test(operations_groups, malformed_rebalances_are_skipped)
{
    struct str lines = STR("12 a member left\n\n7\nsoon x\n99999999999999999999 x\n5 ");
    struct group_rebalance one;
    cr_assert(group_next_rebalance(&lines, &one) && one.at_ms == 12 && str_is(one.reason, "a member left"));
    cr_assert(group_next_rebalance(&lines, &one) && one.at_ms == 5 && str_is(one.reason, ""));
    cr_assert_not(group_next_rebalance(&lines, &one));
}

/* ---- random groups ---- */

enum { PARTITIONS = 6, MEMBERS = 3 };

struct truth {
    struct topic_partition_id id;
    int64_t committed, end;
    int32_t first_member; /* It is MEMBERS if the partition is not assigned. */
};

static struct truth draw_partition(struct prng *prng, int32_t index)
{
    const int64_t offsets[] = {-1, 0, 3, 10, INT64_MAX};
    struct truth truth = {{index % 2 ? STR("t") : STR("tt"), index}, .first_member = MEMBERS};
    truth.committed = offsets[prng_below(prng, countof(offsets))];
    truth.end = offsets[prng_below(prng, countof(offsets))];
    take_offset(truth.id, truth.committed, KE_NONE);

    for (uint64_t left = prng_below(prng, 4); left; left--) {
        int32_t member = (int32_t)prng_below(prng, MEMBERS);
        vec_push(&group.members.items[member].assigned, truth.id);
        truth.first_member = member < truth.first_member ? member : truth.first_member;
    }
    return truth;
}

static void check_partitions(const struct truth *truths)
{
    int64_t sum = 0;
    bool has_offset = false, has_ends = true;
    for (const struct truth *truth = truths; truth < truths + PARTITIONS; truth++) {
        const struct described_partition *partition = group_find_partition(&group, truth->id);
        const struct group_assignment *first = group_first_assignment(&group, truth->id);
        cr_assert_eq(first ? first->member : MEMBERS, truth->first_member);
        cr_assert_eq(partition != NULL, first || truth->committed >= 0);
        if (!partition)
            continue;

        int64_t lag = -1;
        if (truth->committed >= 0 && truth->end >= 0)
            lag = truth->end < truth->committed ? 0 : truth->end - truth->committed;
        cr_assert(partition->committed == truth->committed && partition->end == truth->end &&
                  partition->lag == lag);

        has_offset |= truth->committed >= 0;
        has_ends &= truth->committed < 0 || truth->end >= 0;
        if (lag > 0)
            sum = lag > INT64_MAX - sum ? INT64_MAX : sum + lag;
    }
    cr_assert_eq(group_lag(&group, STR_NULL), has_offset && has_ends ? sum : -1);
    cr_assert_eq(group_lag(&group, STR("other")), -1);
}

Test(operations_groups, lag_is_known_exactly_where_both_offsets_are)
{
    for (uint64_t seed = 0; seed < 500; seed++, reset()) {
        struct prng prng = {seed};
        struct truth truths[PARTITIONS];
        for (int m = 0; m < MEMBERS; m++)
            vec_push(&group.members, (struct described_member){0});
        for (int32_t p = PARTITIONS - 1; p >= 0; p--)
            truths[p] = draw_partition(&prng, p);
        group_sort_partitions(&group);

        const struct described_group twice[] = {group, group};
        struct offset_query ends = groups_end_lookups(twice, 2, &arena);
        cr_assert_eq(ends.count, group.partitions.count);
        for (size_t i = 0; i < ends.count; i++)
            ends.items[i].offset = truths[ends.items[i].id.index].end;
        group_take_ends(&group, ends.items, ends.count);

        check_partitions(truths);
    }
}
