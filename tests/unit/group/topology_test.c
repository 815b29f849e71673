/* topology_test.c - which topics a Streams application needs, and how large they have to be. */
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>
#include <stdio.h>

typedef struct streams_group_topology_value_subtopology subtopology;

static struct arena arena;
static struct task_plan plan;

/* Names with spaces between them, or nothing. */
static struct str *split(const char *names, int32_t *count)
{
    struct str *items = arena_alloc(&arena, 8 * sizeof *items);
    *count = 0;
    for (const char *at = names; *at; at += *at == ' ') {
        size_t size = strcspn(at, " ");
        items[(*count)++] = (struct str){at, (int32_t)size};
        at += size;
    }
    return items;
}

/* Repartition topics that start with a digit have that size. */
static topology_topic *describe(const char *names, int32_t *count)
{
    const struct str *items = split(names, count);
    topology_topic *topics = arena_zalloc(&arena, 8 * sizeof *topics);
    for (int32_t i = 0; i < *count; i++) {
        topics[i].name = items[i];
        topics[i].partitions = items[i].data[0] <= '9' ? items[i].data[0] - '0' : 0;
    }
    return topics;
}

static subtopology part(const char *id, const char *from, const char *internal, const char *to,
                        const char *logs)
{
    subtopology part = {.subtopology_id = str_of(id)};
    part.source_topics.items = split(from, &part.source_topics.count);
    part.repartition_source_topics.items = describe(internal, &part.repartition_source_topics.count);
    part.repartition_sink_topics.items = split(to, &part.repartition_sink_topics.count);
    part.state_changelog_topics.items = (void *)describe(logs, &part.state_changelog_topics.count);
    return part;
}

/* All that it reads is joined. */
static subtopology join(subtopology part)
{
    static int16_t numbers[] = {0, 1, 2, 3};
    wire_array(&arena, &part.copartition_groups, streams_group_topology_value_copartition_group, 1);
    part.copartition_groups.items->source_topics.items = numbers;
    part.copartition_groups.items->source_topics.count = part.source_topics.count;
    part.copartition_groups.items->repartition_source_topics.items = numbers;
    part.copartition_groups.items->repartition_source_topics.count = part.repartition_source_topics.count;
    return part;
}

static topology_value make(subtopology *parts, int32_t count)
{
    topology_value topology = {0};
    topology.subtopologies.items = parts;
    topology.subtopologies.count = count;
    return topology;
}

#define TOPOLOGY(...) \
    make((subtopology[]){__VA_ARGS__}, (int32_t)(sizeof((subtopology[]){__VA_ARGS__}) / sizeof(subtopology)))

/* "name:partitions" of what is missing, or the status and the reason. */
static const char *expect(topology_value topology, enum streams_status status)
{
    static char text[256];
    const char *fault = topology_find_fault(&topology, &arena);
    cr_assert_null(fault, "%s", fault);
    plan_make(&plan, &topology, group_world.image);
    cr_assert_eq(plan.status, status, "%d: %s", plan.status, plan.why);
    text[0] = 0;
    for (size_t i = 0; i < plan.missing.count; i++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "%.*s:%d ",
                 STR_ARG(plan.missing.items[i].topic->name), plan.missing.items[i].partitions);
    return plan.missing.count ? text : plan.why;
}

static void begin(void)
{
    group_world_begin(1);
    group_world_topic("three", 3);
    group_world_topic("five", 5);
}

static void end(void)
{
    plan_free(&plan);
    arena_free(&arena);
    group_world_end();
}

TestSuite(topology, .init = begin, .fini = end);

Test(topology, internal_topics_follow_what_is_read)
{
    cr_assert_str_eq(expect(TOPOLOGY(part("0", "three five", "", "r", ""), part("1", "", "r", "", "log")),
                            STREAMS_MISSING_INTERNAL_TOPICS),
                     "r:5 log:5 ");
    cr_assert(plan.tasks.count == 2 && plan.tasks.items[0] == 5 && plan.tasks.items[1] == 5);
    /* Along a chain, in whatever order its parts come, and with a size that was asked for. */
    cr_assert_str_eq(expect(TOPOLOGY(part("2", "", "s", "", "log"), part("1", "", "7r", "s", ""),
                                     part("0", "three", "", "7r", "")),
                            STREAMS_MISSING_INTERNAL_TOPICS),
                     "7r:7 s:7 log:7 ");
    group_world_topic("r", 5);
    group_world_topic("log", 5);
    expect(TOPOLOGY(part("0", "three five", "", "r", ""), part("1", "", "r", "", "log")), STREAMS_FINE);
}

Test(topology, joined_topics_are_of_one_size)
{
    cr_assert_str_eq(
        expect(TOPOLOGY(part("0", "five", "", "r", ""), join(part("1", "three", "r", "", "log"))),
               STREAMS_MISSING_INTERNAL_TOPICS),
        "r:3 log:3 ");
    cr_assert_str_eq(expect(TOPOLOGY(part("0", "five", "", "r", ""), part("1", "three", "", "s", ""),
                                     join(part("2", "", "r s", "", ""))),
                            STREAMS_MISSING_INTERNAL_TOPICS),
                     "r:5 s:5 ");
    cr_assert_str_eq(
        expect(TOPOLOGY(join(part("0", "three five", "", "", ""))), STREAMS_INCORRECTLY_PARTITIONED_TOPICS),
        "Copartitioned topics of subtopology 0 have different numbers of partitions: three, five");
    expect(TOPOLOGY(part("0", "five", "", "2r", ""), join(part("1", "three", "2r", "", ""))),
           STREAMS_INCORRECTLY_PARTITIONED_TOPICS);
    cr_assert_eq(plan.missing.count, 0);
}

/* With topology.optimization a table is restored from the topic that it is read from. */
Test(topology, a_changelog_that_is_read_keeps_its_size)
{
    expect(TOPOLOGY(part("0", "three five", "", "", "three")), STREAMS_FINE);
    cr_assert_eq(plan.tasks.items[0], 5);
    cr_assert_str_eq(expect(TOPOLOGY(part("0", "three", "", "r", ""), part("1", "five", "r", "", "r log")),
                            STREAMS_MISSING_INTERNAL_TOPICS),
                     "r:3 log:5 ");
}

Test(topology, says_what_is_wrong_with_the_topics)
{
    cr_assert_str_eq(expect(TOPOLOGY(part("0", "a three b", "", "", ""), part("1", "c d", "", "", "")),
                            STREAMS_MISSING_SOURCE_TOPICS),
                     "Source topics are missing: a, b, c and 1 more");
    group_world_topic("log", 2);
    cr_assert_str_eq(
        expect(TOPOLOGY(part("0", "three", "", "", "log")), STREAMS_INCORRECTLY_PARTITIONED_TOPICS),
        "Topic log has 2 partitions, but the topology requires 3.");
    subtopology parts[SUBTOPOLOGIES_MAX];
    char ids[SUBTOPOLOGIES_MAX][12];
    group_world_topic("large", TASKS_MAX / SUBTOPOLOGIES_MAX + 1);
    for (int i = 0; i < SUBTOPOLOGIES_MAX; i++) {
        snprintf(ids[i], sizeof ids[i], "%d", i);
        parts[i] = part(ids[i], "large", "", "", "");
    }
    expect(make(parts, SUBTOPOLOGIES_MAX), STREAMS_INCORRECTLY_PARTITIONED_TOPICS);
    cr_assert_str_eq(plan.why, "The topology has 100500 tasks; the maximum for a group is 100000.");
}

/* It ended the node, and every one that loaded the group afterwards. */
Test(topology, a_topic_is_read_both_as_its_own_and_as_one_from_outside)
{
    expect(TOPOLOGY(part("0", "three", "", "", ""), part("1", "", "three", "y", ""),
                    part("2", "", "y", "", "log")),
           STREAMS_INCORRECTLY_PARTITIONED_TOPICS);
}

Test(topology, refuses_what_is_none)
{
    subtopology twice = part("0", "a", "", "", ""), outside = join(part("0", "a", "", "", ""));
    outside.copartition_groups.items->source_topics.count = 2;
    topology_value bad[] = {
        TOPOLOGY(part("", "a", "", "", "")),                                /* No id. */
        TOPOLOGY(part("0", "", "", "", "log")),                             /* It reads nothing. */
        TOPOLOGY(part("0", "a a", "", "", "")),                             /* The same twice. */
        TOPOLOGY(part("0", "a", "", "", "3log")),                           /* A changelog with a size. */
        TOPOLOGY(part("0", "a!", "", "", "")),                              /* No topic has this name. */
        TOPOLOGY(part("0", "__consumer_offsets", "", "", "")),              /* Nobody's business. */
        TOPOLOGY(part("0", "a", "r", "", "")),                              /* Nothing writes to r. */
        TOPOLOGY(part("0", "", "r", "s", ""), part("1", "", "s", "r", "")), /* A circle. */
        TOPOLOGY(twice, twice),
        TOPOLOGY(outside),
    };
    for (size_t i = 0; i < countof(bad); i++)
        cr_assert_not_null(topology_find_fault(&bad[i], &arena), "%zu", i);
    topology_value large =
        make(arena_zalloc(&arena, (SUBTOPOLOGIES_MAX + 1) * sizeof(subtopology)), SUBTOPOLOGIES_MAX + 1);
    cr_assert_not_null(topology_find_fault(&large, &arena));
    topology_value long_one = TOPOLOGY(part("0", "a", "", "", "log"));
    char *text = arena_zalloc(&arena, INT16_MAX);
    wire_array(&arena, &long_one.subtopologies.items->state_changelog_topics.items->topic_configs,
               streams_group_topology_value_topic_config, TOPOLOGY_BYTES_MAX / INT16_MAX + 1);
    for (int i = 0; i <= TOPOLOGY_BYTES_MAX / INT16_MAX; i++)
        long_one.subtopologies.items->state_changelog_topics.items->topic_configs.items[i].value =
            (struct str){text, INT16_MAX};
    cr_assert_not_null(topology_find_fault(&long_one, &arena));
}
