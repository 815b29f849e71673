/* topology.c - see topology.h. */
#include "broker/coordinators/group/topology.h"

#include "broker/base/metadata/settings.h"
#include "common/buf.h"

#include <stdlib.h>

typedef struct streams_group_topology_value_subtopology subtopology;

/* Changelogs are described like repartition topics. */
#define CHANGELOG(part, i) ((const topology_topic *)(const void *)&(part)->state_changelog_topics.items[i])
_Static_assert(sizeof(struct streams_group_topology_value_state_changelog_topic) == sizeof(topology_topic),
               "another layout");

static int by_id(const void *a, const void *b)
{
    return str_cmp(((const subtopology *)a)->subtopology_id, ((const subtopology *)b)->subtopology_id);
}

int32_t topology_find(const topology_value *topology, struct str subtopology_id)
{
    const subtopology wanted = {.subtopology_id = subtopology_id};
    const subtopology *found = topology && subtopology_id.size > 0 && topology->subtopologies.count
                                   ? bsearch(&wanted, topology->subtopologies.items,
                                             (size_t)topology->subtopologies.count, sizeof wanted, by_id)
                                   : NULL;
    return found ? (int32_t)(found - topology->subtopologies.items) : -1;
}

bool topology_next_source(const topology_value *topology, int32_t index, size_t *at, struct str *name)
{
    const subtopology *part = &topology->subtopologies.items[index];
    int32_t i = (int32_t)(*at)++, outside = part->source_topics.count;
    if (i >= outside + part->repartition_source_topics.count)
        return false;
    *name =
        i < outside ? part->source_topics.items[i] : part->repartition_source_topics.items[i - outside].name;
    return true;
}

bool topology_part_reads(const topology_value *topology, int32_t part, struct str topic)
{
    struct str name;
    for (size_t at = 0; topology_next_source(topology, part, &at, &name);)
        if (str_eq(name, topic))
            return true;
    return false;
}

bool topology_next_topic(const topology_value *topology, size_t *at, struct str *name)
{
    int32_t i = (int32_t)*at;
    for (int32_t p = 0; p < topology->subtopologies.count; p++) {
        const subtopology *part = &topology->subtopologies.items[p];
        const int32_t counts[] = {part->source_topics.count, part->repartition_sink_topics.count,
                                  part->repartition_source_topics.count, part->state_changelog_topics.count};
        const int32_t all = counts[0] + counts[1] + counts[2] + counts[3];
        if (i >= all) {
            i -= all;
            continue;
        }
        ++*at;
        if (i < counts[0])
            *name = part->source_topics.items[i];
        else if ((i -= counts[0]) < counts[1])
            *name = part->repartition_sink_topics.items[i];
        else if ((i -= counts[1]) < counts[2])
            *name = part->repartition_source_topics.items[i].name;
        else
            *name = part->state_changelog_topics.items[i - counts[2]].name;
        return true;
    }
    return false;
}

/* ---- sizes of topics ---- */

struct sizes {
    const struct image *image;
    struct map decided; /* Topic -> partitions that it should have. */
};

static int32_t decided(const struct sizes *sizes, struct str topic)
{
    return (int32_t)(intptr_t)map_get_str(&sizes->decided, topic);
}

static void decide(struct sizes *sizes, struct str topic, int32_t partitions)
{
    if (partitions > 0)
        map_put_str(&sizes->decided, topic, (void *)(intptr_t)partitions);
}

/* 0: nobody knows. */
static int32_t size_of(const struct sizes *sizes, struct str name)
{
    const struct topic *topic = sizes->image ? image_topic(sizes->image, name) : NULL;
    return topic ? topic->partition_count : decided(sizes, name);
}

static void grow(int32_t *largest, int32_t partitions)
{
    *largest = partitions > *largest ? partitions : *largest;
}

/* What a part reads makes what it writes as large. */
static int32_t width(const struct sizes *sizes, const subtopology *part)
{
    int32_t largest = 0;
    for (int32_t i = 0; i < part->source_topics.count; i++)
        grow(&largest, size_of(sizes, part->source_topics.items[i]));
    for (int32_t i = 0; i < part->repartition_source_topics.count; i++)
        grow(&largest, decided(sizes, part->repartition_source_topics.items[i].name));
    return largest;
}

/* Gives each repartition topic a size. false: some wait for one another, or nothing is written to them. */
static bool size_repartition_topics(struct sizes *sizes, const topology_value *topology)
{
    bool goes_on = true, open = true;
    for (int32_t p = 0; p < topology->subtopologies.count; p++) {
        const subtopology *part = &topology->subtopologies.items[p];
        for (int32_t i = 0; i < part->repartition_source_topics.count; i++)
            if (part->repartition_source_topics.items[i].partitions > 0)
                decide(sizes, part->repartition_source_topics.items[i].name,
                       part->repartition_source_topics.items[i].partitions);
    }
    while (open && goes_on) {
        open = goes_on = false;
        for (int32_t p = 0; p < topology->subtopologies.count; p++) {
            const subtopology *part = &topology->subtopologies.items[p];
            int32_t largest = -1;
            for (int32_t i = 0; i < part->repartition_sink_topics.count && largest != 0; i++) {
                struct str sink = part->repartition_sink_topics.items[i];
                if (decided(sizes, sink))
                    continue;
                largest = largest < 0 ? width(sizes, part) : largest;
                if (largest > 0)
                    decide(sizes, sink, largest);
                goes_on |= largest > 0;
                open |= largest == 0;
            }
        }
    }
    for (int32_t p = 0; p < topology->subtopologies.count; p++)
        for (int32_t i = 0; i < topology->subtopologies.items[p].repartition_source_topics.count; i++)
            open |= !decided(sizes, topology->subtopologies.items[p].repartition_source_topics.items[i].name);
    return !open;
}

/* ---- what is no topology at all ---- */

static bool has_bad_index(const int16_t *indexes, int32_t count, int32_t limit)
{
    for (int32_t i = 0; i < count; i++)
        if (indexes[i] < 0 || indexes[i] >= limit)
            return true;
    return false;
}

/* What it reads, it reads once. */
static bool has_twin(const subtopology *part)
{
    struct map seen = {0};
    bool twin = false;
    for (int32_t i = 0; i < part->source_topics.count; i++)
        twin |= map_put_str(&seen, part->source_topics.items[i], &seen) != NULL;
    for (int32_t i = 0; i < part->repartition_source_topics.count; i++)
        twin |= map_put_str(&seen, part->repartition_source_topics.items[i].name, &seen) != NULL;
    map_free(&seen);
    return twin;
}

static const char *find_part_fault(const subtopology *part, struct arena *arena)
{
    if (part->subtopology_id.size > SUBTOPOLOGY_ID_MAX)
        return arena_printf(arena, "A subtopology id is longer than %d bytes.", SUBTOPOLOGY_ID_MAX).data;
    if (has_twin(part))
        return arena_printf(arena, "Subtopology %.*s lists a source topic more than once.",
                            STR_ARG(part->subtopology_id))
            .data;
    if (part->source_topics.count + part->repartition_source_topics.count == 0)
        return arena_printf(arena, "Subtopology %.*s has no source topics.", STR_ARG(part->subtopology_id))
            .data;
    for (int32_t i = 0; i < part->state_changelog_topics.count; i++)
        if (part->state_changelog_topics.items[i].partitions != 0)
            return arena_printf(arena,
                                "Changelog topic %.*s must not specify a number of partitions: it is derived "
                                "from the source topics.",
                                STR_ARG(part->state_changelog_topics.items[i].name))
                .data;
    for (int32_t i = 0; i < part->copartition_groups.count; i++)
        if (has_bad_index(part->copartition_groups.items[i].source_topics.items,
                          part->copartition_groups.items[i].source_topics.count, part->source_topics.count) ||
            has_bad_index(part->copartition_groups.items[i].repartition_source_topics.items,
                          part->copartition_groups.items[i].repartition_source_topics.count,
                          part->repartition_source_topics.count))
            return "A copartition group refers to a topic that is not in its subtopology.";
    return NULL;
}

static const char *find_topic_fault(const topology_value *topology, struct arena *arena)
{
    struct str topic;
    for (size_t at = 0; topology_next_topic(topology, &at, &topic);) {
        if (at > TOPOLOGY_TOPICS_MAX)
            return arena_printf(arena, "The topology has more than %d topics.", TOPOLOGY_TOPICS_MAX).data;
        if (topic_is_internal(topic))
            return arena_printf(arena, "The topology cannot use the Kafka internal topic %.*s.",
                                STR_ARG(topic))
                .data;
        if (topic_name_fault(topic))
            return topic_name_fault(topic);
    }
    return NULL;
}

const char *topology_find_fault(topology_value *topology, struct arena *arena)
{
    const char *fault = NULL;
    int32_t count = topology->subtopologies.count;
    if (topology->epoch < 0)
        return "The topology epoch can't be negative.";
    if (count > SUBTOPOLOGIES_MAX)
        return arena_printf(arena, "The topology has more than %d subtopologies.", SUBTOPOLOGIES_MAX).data;
    struct buf bytes = {0};
    wire_encode(&streams_group_topology_value_message, 0, topology, &bytes, NULL);
    bool large = bytes.size > TOPOLOGY_BYTES_MAX;
    buf_free(&bytes);
    if (large)
        return arena_printf(arena, "The topology is larger than %d bytes.", TOPOLOGY_BYTES_MAX).data;
    for (int32_t i = 0; i < count && !fault; i++)
        fault = str_empty(topology->subtopologies.items[i].subtopology_id)
                    ? "A subtopology has no id."
                    : find_part_fault(&topology->subtopologies.items[i], arena);
    fault = fault ? fault : find_topic_fault(topology, arena);
    if (fault || count == 0)
        return fault;
    qsort(topology->subtopologies.items, (size_t)count, sizeof *topology->subtopologies.items, by_id);
    for (int32_t i = 1; i < count; i++)
        if (by_id(&topology->subtopologies.items[i - 1], &topology->subtopologies.items[i]) == 0)
            return "Two subtopologies have the same id.";
    struct sizes sizes = {0}; /* As if each topic that comes from outside had one partition. */
    for (int32_t p = 0; p < count; p++)
        for (int32_t i = 0; i < topology->subtopologies.items[p].source_topics.count; i++)
            decide(&sizes, topology->subtopologies.items[p].source_topics.items[i], 1);
    if (!size_repartition_topics(&sizes, topology))
        fault = "Cannot determine the partition counts of the repartition topics: they form a cycle, or no "
                "subtopology writes to one of them.";
    map_free(&sizes.decided);
    return fault;
}

/* ---- plans ---- */

static void blame(struct task_plan *plan, enum streams_status status, struct buf *why)
{
    plan->status = status;
    mem_free(plan->why);
    plan->why = mem_copy_text((char *)why->data, why->size);
    buf_free(why);
}

/* Names the first few of many. */
struct naming {
    struct buf text;
    int count;
};

static void name_topic(struct naming *naming, struct str topic)
{
    if (++naming->count <= 3)
        buf_printf(&naming->text, "%s%.*s", naming->count > 1 ? ", " : "", STR_ARG(topic));
}

static void end_naming(struct naming *naming)
{
    if (naming->count > 3)
        buf_printf(&naming->text, " and %d more", naming->count - 3);
}

static bool find_missing_sources(struct task_plan *plan, const topology_value *topology,
                                 const struct image *image)
{
    struct naming naming = {0};
    buf_printf(&naming.text, "Source topics are missing: ");
    for (int32_t p = 0; p < topology->subtopologies.count; p++)
        for (int32_t i = 0; i < topology->subtopologies.items[p].source_topics.count; i++)
            if (!image_topic(image, topology->subtopologies.items[p].source_topics.items[i]))
                name_topic(&naming, topology->subtopologies.items[p].source_topics.items[i]);
    end_naming(&naming);
    if (naming.count)
        blame(plan, STREAMS_MISSING_SOURCE_TOPICS, &naming.text);
    buf_free(&naming.text);
    return naming.count > 0;
}

/* Topics that are joined have as many partitions: repartition topics follow the others. */
static void copartition(struct task_plan *plan, struct sizes *sizes, const subtopology *part, int32_t group)
{
    const struct streams_group_topology_value_copartition_group *joined =
        &part->copartition_groups.items[group];
    int32_t wanted = 0, largest = 0;
    bool same = true;
    for (int32_t i = 0; i < joined->source_topics.count; i++) {
        int32_t size = size_of(sizes, part->source_topics.items[joined->source_topics.items[i]]);
        same &= wanted == 0 || size == wanted;
        wanted = size;
    }
    for (int32_t i = 0; i < joined->repartition_source_topics.count; i++) {
        const topology_topic *topic =
            &part->repartition_source_topics.items[joined->repartition_source_topics.items[i]];
        grow(&largest, size_of(sizes, topic->name));
        if (topic->partitions > 0) {
            same &= wanted == 0 || topic->partitions == wanted;
            wanted = topic->partitions;
        }
    }
    for (int32_t i = 0; i < joined->repartition_source_topics.count; i++)
        decide(sizes, part->repartition_source_topics.items[joined->repartition_source_topics.items[i]].name,
               wanted ? wanted : largest);
    if (same)
        return;
    struct naming naming = {0};
    buf_printf(&naming.text,
               "Copartitioned topics of subtopology %.*s have different numbers of partitions: ",
               STR_ARG(part->subtopology_id));
    for (int32_t i = 0; i < joined->source_topics.count; i++)
        name_topic(&naming, part->source_topics.items[joined->source_topics.items[i]]);
    for (int32_t i = 0; i < joined->repartition_source_topics.count; i++)
        name_topic(&naming,
                   part->repartition_source_topics.items[joined->repartition_source_topics.items[i]].name);
    end_naming(&naming);
    blame(plan, STREAMS_INCORRECTLY_PARTITIONED_TOPICS, &naming.text);
}

/* Is it there, and as it should be? */
static void look_for(struct task_plan *plan, struct sizes *sizes, struct map *seen,
                     const topology_topic *topic)
{
    int32_t partitions = topic->partitions > 0 ? topic->partitions : decided(sizes, topic->name);
    const struct topic *there = image_topic(sizes->image, topic->name);
    if (map_put_str(seen, topic->name, sizes))
        return;
    if (!there) {
        vec_add(&plan->missing)->topic = topic;
        vec_last(&plan->missing).partitions = partitions;
    } else if (there->partition_count != partitions && plan->status == STREAMS_FINE) {
        struct buf why = {0};
        buf_printf(&why, "Topic %s has %d partitions, but the topology requires %d.", there->name,
                   there->partition_count, partitions);
        blame(plan, STREAMS_INCORRECTLY_PARTITIONED_TOPICS, &why);
    }
}

static void count_tasks(struct task_plan *plan, struct sizes *sizes, const topology_value *topology)
{
    int64_t tasks = 0;
    for (int32_t p = 0; p < topology->subtopologies.count; p++) {
        const subtopology *part = &topology->subtopologies.items[p];
        int32_t largest = 0;
        for (int32_t i = 0; i < part->source_topics.count; i++)
            grow(&largest, size_of(sizes, part->source_topics.items[i]));
        for (int32_t i = 0; i < part->repartition_source_topics.count; i++)
            grow(&largest, size_of(sizes, part->repartition_source_topics.items[i].name));
        for (int32_t i = 0; i < part->state_changelog_topics.count; i++)
            if (!decided(sizes, part->state_changelog_topics.items[i].name))
                decide(sizes, part->state_changelog_topics.items[i].name, largest);
        vec_push(&plan->tasks, largest);
        tasks += largest;
    }
    if (tasks <= TASKS_MAX || plan->status != STREAMS_FINE)
        return;
    struct buf why = {0};
    buf_printf(&why, "The topology has %lld tasks; the maximum for a group is %d.", (long long)tasks,
               TASKS_MAX);
    blame(plan, STREAMS_INCORRECTLY_PARTITIONED_TOPICS, &why);
}

static void find_missing_topics(struct task_plan *plan, struct sizes *sizes, const topology_value *topology)
{
    struct map seen = {0};
    for (int32_t p = 0; p < topology->subtopologies.count; p++) {
        const subtopology *part = &topology->subtopologies.items[p];
        for (int32_t i = 0; i < part->repartition_source_topics.count; i++)
            look_for(plan, sizes, &seen, &part->repartition_source_topics.items[i]);
        /* A table can be restored from the topic that it is read from. That one has its size already. */
        for (int32_t i = 0; i < part->source_topics.count; i++)
            map_put_str(&seen, part->source_topics.items[i], sizes);
        for (int32_t i = 0; i < part->state_changelog_topics.count; i++)
            look_for(plan, sizes, &seen, CHANGELOG(part, i));
    }
    map_free(&seen);
    if (plan->missing.count == 0 || plan->status != STREAMS_FINE)
        return;
    struct naming naming = {0};
    buf_printf(&naming.text, "Internal topics are missing: ");
    for (size_t i = 0; i < plan->missing.count; i++)
        name_topic(&naming, plan->missing.items[i].topic->name);
    end_naming(&naming);
    blame(plan, STREAMS_MISSING_INTERNAL_TOPICS, &naming.text);
}

void plan_make(struct task_plan *plan, const topology_value *topology, const struct image *image)
{
    struct sizes sizes = {.image = image};
    plan_free(plan);
    if (find_missing_sources(plan, topology, image))
        return;
    if (!size_repartition_topics(&sizes, topology)) { /* One is also read as if it came from outside. */
        struct buf why = {0};
        buf_printf(&why, "Cannot determine the partition counts of the repartition topics.");
        blame(plan, STREAMS_INCORRECTLY_PARTITIONED_TOPICS, &why);
    }
    for (int32_t p = 0; p < topology->subtopologies.count; p++)
        for (int32_t i = 0; i < topology->subtopologies.items[p].copartition_groups.count; i++)
            copartition(plan, &sizes, &topology->subtopologies.items[p], i);
    count_tasks(plan, &sizes, topology);
    find_missing_topics(plan, &sizes, topology);
    map_free(&sizes.decided);
    if (plan->status != STREAMS_MISSING_INTERNAL_TOPICS)
        plan->missing.count = 0;
}

bool plan_is_same(const struct task_plan *a, const struct task_plan *b)
{
    return a->status == b->status && a->tasks.count == b->tasks.count &&
           (a->tasks.count == 0 ||
            memcmp(a->tasks.items, b->tasks.items, a->tasks.count * sizeof *a->tasks.items) == 0);
}

void plan_free(struct task_plan *plan)
{
    mem_free(plan->why);
    vec_free(&plan->tasks);
    vec_free(&plan->missing);
    *plan = (struct task_plan){.status = STREAMS_FINE};
}
