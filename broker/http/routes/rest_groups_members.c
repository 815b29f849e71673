/* rest_groups_members.c - members, assignments and offsets from the responses of coordinators; see
 * rest_groups.h. */
#include "broker/group/consumer_protocol.h"
#include "broker/http/routes/rest_groups.h"

#include <stdlib.h>

static int has_id(const void *id, const void *group)
{
    return str_cmp(*(const struct str *)id, ((const struct described_group *)group)->id);
}

/* NULL: it was not asked for, or has an error. That is put into `last`, unless the group is of another type,
 * or the feature of this type is disabled. */
static struct described_group *find(struct rest_call *call, struct str id, int16_t error, int16_t *last)
{
    struct group_query *query = call->state;
    if (error && error != KE_GROUP_ID_NOT_FOUND && error != KE_UNSUPPORTED_VERSION)
        *last = error;
    return error || !query->list.count
               ? NULL
               : bsearch(&id, query->list.items, query->list.count, sizeof *query->list.items, has_id);
}

/* ---- members ---- */

static void begin(struct described_group *group, enum group_type type, struct str state, struct str assignor,
                  int32_t epoch, struct str rebalances)
{
    group->is_described = true;
    group->type = type;
    group->protocol_type = str_of(group_type_names[type]);
    group->state = state;
    group->assignor = assignor;
    group->epoch = epoch;
    group->rebalances = rebalances;
    group->members.count = group->assignments.count = 0;
}

/* To the latest member. A member of a classic group can name anything. */
static void assign(struct rest_call *call, struct described_group *group, struct str name,
                   const int32_t *partitions, int32_t count)
{
    const struct topic *topic = image_topic(call->admin->view->image, name);
    if (!topic || !rest_may_describe_topic(call, name))
        return;
    for (int32_t i = 0; i < count; i++)
        if (topic_partition(topic, partitions[i]))
            vec_push(&group->assignments,
                     ((struct group_assignment){{name, partitions[i]}, (int32_t)group->members.count - 1}));
}

static void take_classic(struct rest_call *call, struct described_group *group,
                         const struct describe_groups_response_group *from)
{
    begin(group, GROUP_TYPE_CLASSIC, from->group_state, from->protocol_data, -1, from->error_message);
    group->protocol_type = from->protocol_type;
    for (int32_t m = 0; m < from->members.count; m++) {
        const struct describe_groups_response_member *member = &from->members.items[m];
        vec_push(&group->members, ((struct described_member){member->member_id, member->group_instance_id,
                                                             member->client_id, member->client_host}));
        const struct consumer_protocol_assignment *assignment =
            str_is(from->protocol_type, "consumer")
                ? consumer_assignment_read(member->member_assignment, &call->arena)
                : NULL;
        for (int32_t t = 0; assignment && t < assignment->assigned_partitions.count; t++)
            assign(call, group, assignment->assigned_partitions.items[t].topic,
                   assignment->assigned_partitions.items[t].partitions.items,
                   assignment->assigned_partitions.items[t].partitions.count);
    }
}

static void take_consumer(struct rest_call *call, struct described_group *group,
                          const struct consumer_group_describe_response_group *from)
{
    begin(group, GROUP_TYPE_CONSUMER, from->group_state, from->assignor_name, from->group_epoch,
          from->error_message);
    for (int32_t m = 0; m < from->members.count; m++) {
        const struct consumer_group_describe_response_member *member = &from->members.items[m];
        vec_push(&group->members, ((struct described_member){member->member_id, member->instance_id,
                                                             member->client_id, member->client_host}));
        for (int32_t t = 0; t < member->assignment.topic_partitions.count; t++) {
            const struct consumer_group_describe_response_topic_partition *topic =
                &member->assignment.topic_partitions.items[t];
            assign(call, group, topic->topic_name, topic->partitions.items, topic->partitions.count);
        }
    }
}

static void take_share(struct rest_call *call, struct described_group *group,
                       const struct share_group_describe_response_group *from)
{
    begin(group, GROUP_TYPE_SHARE, from->group_state, from->assignor_name, from->group_epoch,
          from->error_message);
    for (int32_t m = 0; m < from->members.count; m++) {
        const struct share_group_describe_response_member *member = &from->members.items[m];
        vec_push(&group->members, ((struct described_member){member->member_id, STR_NULL, member->client_id,
                                                             member->client_host}));
        for (int32_t t = 0; t < member->assignment.topic_partitions.count; t++) {
            const struct share_group_describe_response_topic_partition *topic =
                &member->assignment.topic_partitions.items[t];
            assign(call, group, topic->topic_name, topic->partitions.items, topic->partitions.count);
        }
    }
}

/* The partitions that an active task reads. */
static void assign_task(struct rest_call *call, struct described_group *group,
                        const struct streams_group_describe_response_topology *topology,
                        const struct streams_group_describe_response_active_task *task)
{
    for (int32_t s = 0; topology && s < topology->subtopologies.count; s++) {
        const struct streams_group_describe_response_subtopology *part = &topology->subtopologies.items[s];
        if (!str_eq(part->subtopology_id, task->subtopology_id))
            continue;
        for (int32_t t = 0; t < part->source_topics.count; t++)
            assign(call, group, part->source_topics.items[t], task->partitions.items, task->partitions.count);
        for (int32_t t = 0; t < part->repartition_source_topics.count; t++)
            assign(call, group, part->repartition_source_topics.items[t].name, task->partitions.items,
                   task->partitions.count);
    }
}

static void take_streams(struct rest_call *call, struct described_group *group,
                         const struct streams_group_describe_response_group *from)
{
    begin(group, GROUP_TYPE_STREAMS, from->group_state, STR_NULL, from->group_epoch, from->error_message);
    for (int32_t m = 0; m < from->members.count; m++) {
        const struct streams_group_describe_response_member *member = &from->members.items[m];
        vec_push(&group->members, ((struct described_member){member->member_id, member->instance_id,
                                                             member->client_id, member->client_host}));
        for (int32_t t = 0; t < member->assignment.active_tasks.count; t++)
            assign_task(call, group, from->topology, &member->assignment.active_tasks.items[t]);
    }
}

/* ---- offsets: the coordinator leaves out the topics that the principal may not describe ---- */

static void add_partition(struct described_group *group, struct topic_partition_id id, int64_t committed,
                          int64_t lag)
{
    vec_push(&group->partitions,
             ((struct group_partition){id, committed, .end = -1, .lag = lag, .age_ms = -1}));
}

static void take_committed(struct rest_call *call, struct described_group *group,
                           const struct offset_fetch_response_group *from)
{
    (void)call;
    for (int32_t t = 0; t < from->topics.count; t++)
        for (int32_t p = 0; p < from->topics.items[t].partitions.count; p++) {
            const struct offset_fetch_response_group_topic_partition *partition =
                &from->topics.items[t].partitions.items[p];
            if (!partition->error_code && partition->committed_offset >= 0)
                add_partition(
                    group,
                    (struct topic_partition_id){from->topics.items[t].name, partition->partition_index},
                    partition->committed_offset, -1);
        }
}

static void take_start_offsets(struct rest_call *call, struct described_group *group,
                               const struct describe_share_group_offsets_response_group *from)
{
    (void)call;
    for (int32_t t = 0; t < from->topics.count; t++)
        for (int32_t p = 0; p < from->topics.items[t].partitions.count; p++) {
            const struct describe_share_group_offsets_response_partition *partition =
                &from->topics.items[t].partitions.items[p];
            if (!partition->error_code && partition->start_offset >= 0)
                add_partition(
                    group,
                    (struct topic_partition_id){from->topics.items[t].topic_name, partition->partition_index},
                    partition->start_offset, partition->lag);
        }
}

/* All of these responses have the same names for their groups, ids and errors. */
#define TAKE_EACH(type, take)                                                                 \
    for (int32_t i = 0; i < ((const struct type##_response *)response)->groups.count; i++) {  \
        const struct type##_response_group *from =                                            \
            &((const struct type##_response *)response)->groups.items[i];                     \
        struct described_group *group = find(call, from->group_id, from->error_code, &error); \
        if (group)                                                                            \
            take(call, group, from);                                                          \
    }

int16_t group_query_take_response(struct rest_call *call, int16_t key, const void *response)
{
    int16_t error = KE_NONE;
    switch (key) {
    case API_DESCRIBE_GROUPS: TAKE_EACH(describe_groups, take_classic) break;
    case API_CONSUMER_GROUP_DESCRIBE: TAKE_EACH(consumer_group_describe, take_consumer) break;
    case API_SHARE_GROUP_DESCRIBE: TAKE_EACH(share_group_describe, take_share) break;
    case API_STREAMS_GROUP_DESCRIBE: TAKE_EACH(streams_group_describe, take_streams) break;
    case API_OFFSET_FETCH: TAKE_EACH(offset_fetch, take_committed) break;
    default: TAKE_EACH(describe_share_group_offsets, take_start_offsets) break;
    }
    return error;
}

/* ---- the order ---- */

static int by_partition_and_member(const void *a, const void *b)
{
    const struct group_assignment *one = a, *other = b;
    int order = compare_partition_ids(a, b);
    return order ? order : compare_ints(one->member, other->member);
}

static int committed_first(const void *a, const void *b)
{
    const struct group_partition *one = a, *other = b;
    int order = compare_partition_ids(a, b);
    return order ? order : compare_ints(other->committed, one->committed);
}

void group_sort_partitions(struct described_group *group)
{
    struct group_assignment *assignments = group->assignments.items;
    size_t kept = 0;
    if (group->assignments.count)
        qsort(assignments, group->assignments.count, sizeof *assignments, by_partition_and_member);
    for (size_t i = 0; i < group->assignments.count; i++)
        if (!kept || by_partition_and_member(&assignments[kept - 1], &assignments[i])) {
            assignments[kept++] = assignments[i];
            add_partition(group, assignments[i].id, -1, -1);
        }
    group->assignments.count = kept;
    struct group_partition *partitions = group->partitions.items;
    if (group->partitions.count)
        qsort(partitions, group->partitions.count, sizeof *partitions, committed_first);
    kept = 0;
    for (size_t i = 0; i < group->partitions.count; i++)
        if (!kept || compare_partition_ids(&partitions[kept - 1], &partitions[i]))
            partitions[kept++] = partitions[i];
    group->partitions.count = kept;
}
