/* groups_messages.c - the requests to group coordinators, and their responses; see groups.h. */
#include "broker/base/metadata/image.h"
#include "broker/coordinators/group/consumer_protocol.h"
#include "broker/front/operations/groups.h"
#include "protocol/kafka_error.h"

/* ---- requests ---- */

struct groups_request groups_describe_request(enum group_type type, struct str *ids, int32_t count,
                                              struct arena *arena)
{
    if (type == GROUP_TYPE_CONSUMER) {
        struct consumer_group_describe_request *body = arena_alloc(arena, sizeof *body);
        *body = (struct consumer_group_describe_request){.group_ids = {ids, count}};
        return (struct groups_request){API_CONSUMER_GROUP_DESCRIBE, 1, body};
    }
    if (type == GROUP_TYPE_SHARE) {
        struct share_group_describe_request *body = arena_alloc(arena, sizeof *body);
        *body = (struct share_group_describe_request){.group_ids = {ids, count}};
        return (struct groups_request){API_SHARE_GROUP_DESCRIBE, 1, body};
    }
    if (type == GROUP_TYPE_STREAMS) {
        struct streams_group_describe_request *body = arena_alloc(arena, sizeof *body);
        *body = (struct streams_group_describe_request){.group_ids = {ids, count}};
        return (struct groups_request){API_STREAMS_GROUP_DESCRIBE, 0, body};
    }

    struct describe_groups_request *body = arena_alloc(arena, sizeof *body);
    *body = (struct describe_groups_request){.groups = {ids, count}};
    return (struct groups_request){API_DESCRIBE_GROUPS, 6, body};
}

struct groups_request groups_offsets_request(enum group_type type, const struct str *ids, int32_t count,
                                             struct arena *arena)
{
    if (type == GROUP_TYPE_SHARE) {
        struct describe_share_group_offsets_request *body =
            wire_new(arena, describe_share_group_offsets_request);
        wire_array(arena, &body->groups, describe_share_group_offsets_request_group, count);
        for (int32_t i = 0; i < count; i++) {
            body->groups.items[i].group_id = ids[i];
            body->groups.items[i].topics.count = -1;
        }
        return (struct groups_request){API_DESCRIBE_SHARE_GROUP_OFFSETS, 1, body};
    }

    struct offset_fetch_request *body = wire_new(arena, offset_fetch_request);
    wire_array(arena, &body->groups, offset_fetch_request_group, count);
    for (int32_t i = 0; i < count; i++) {
        body->groups.items[i].group_id = ids[i];
        body->groups.items[i].topics.count = -1;
    }
    return (struct groups_request){API_OFFSET_FETCH, 9, body};
}

/* ---- members ---- */

static struct str keep(const struct groups_reader *reader, struct str text)
{
    return reader->copies_text ? arena_str(reader->arena, text) : text;
}

struct description {
    enum group_type type;
    struct str state, assignor, rebalances;
    int32_t epoch, assignment_epoch;
};

/* A group that changes its type may be described twice. The later description replaces the earlier one. */
static void begin(const struct groups_reader *reader, struct described_group *group, struct description from)
{
    for (; group->members.count; group->members.count--) {
        vec_free(&vec_last(&group->members).assigned);
        vec_free(&vec_last(&group->members).target);
    }
    group->assignments.count = 0;

    group->is_described = true;
    group->type = from.type;
    group->protocol_type = str_of(group_type_names[from.type]);
    group->state = keep(reader, from.state);
    group->assignor = keep(reader, from.assignor);
    group->rebalances = keep(reader, from.rebalances);
    group->epoch = from.epoch;
    group->assignment_epoch = from.assignment_epoch;
}

/* Returns NULL if the member is only counted. */
static struct described_member *add_member(const struct groups_reader *reader, struct described_group *group,
                                           struct described_member from)
{
    struct described_member *member = vec_add(&group->members);
    if (reader->only_counts_members)
        return NULL;

    *member = (struct described_member){keep(reader, from.id),        keep(reader, from.instance_id),
                                        keep(reader, from.client_id), keep(reader, from.host),
                                        .epoch = from.epoch,          .type = from.type};
    return member;
}

/* A member of a classic group can name anything. */
static void assign(const struct groups_reader *reader, struct member_partitions *to, struct str topic,
                   const int32_t *indexes, int32_t count)
{
    if (topic.size > TOPIC_NAME_MAX)
        return;

    int32_t shown = reader->shown_partitions ? reader->shown_partitions(reader->context, topic) : 0;
    topic = keep(reader, topic);
    for (int32_t i = 0; i < count; i++)
        if (!reader->shown_partitions || (indexes[i] >= 0 && indexes[i] < shown))
            vec_push(to, ((struct topic_partition_id){topic, indexes[i]}));
}

/* The lists of topics have different types, but each has a name and `partitions`. */
#define ASSIGN_EACH(to, topics, name)                                              \
    for (int32_t t = 0; t < (topics).count; t++)                                   \
    assign(reader, to, (topics).items[t].name, (topics).items[t].partitions.items, \
           (topics).items[t].partitions.count)

static void take_classic(const struct groups_reader *reader, struct described_group *group,
                         const struct describe_groups_response_group *from)
{
    begin(reader, group,
          (struct description){GROUP_TYPE_CLASSIC, from->group_state, from->protocol_data,
                               from->error_message, -1, -1});
    group->protocol_type = keep(reader, from->protocol_type);

    for (int32_t m = 0; m < from->members.count; m++) {
        const struct describe_groups_response_member *one = &from->members.items[m];
        struct described_member *member =
            add_member(reader, group,
                       (struct described_member){one->member_id, one->group_instance_id, one->client_id,
                                                 one->client_host, .epoch = -1, .type = -1});
        if (!member || !str_is(from->protocol_type, "consumer"))
            continue;

        const struct consumer_protocol_assignment *assignment =
            consumer_assignment_read(one->member_assignment, reader->arena);
        if (assignment)
            ASSIGN_EACH(&member->assigned, assignment->assigned_partitions, topic);
    }
}

static void take_consumer(const struct groups_reader *reader, struct described_group *group,
                          const struct consumer_group_describe_response_group *from)
{
    begin(reader, group,
          (struct description){GROUP_TYPE_CONSUMER, from->group_state, from->assignor_name,
                               from->error_message, from->group_epoch, from->assignment_epoch});

    for (int32_t m = 0; m < from->members.count; m++) {
        const struct consumer_group_describe_response_member *one = &from->members.items[m];
        struct described_member *member = add_member(
            reader, group,
            (struct described_member){one->member_id, one->instance_id, one->client_id, one->client_host,
                                      .epoch = one->member_epoch, .type = one->member_type});
        if (!member)
            continue;

        ASSIGN_EACH(&member->assigned, one->assignment.topic_partitions, topic_name);
        ASSIGN_EACH(&member->target, one->target_assignment.topic_partitions, topic_name);
    }
}

static void take_share(const struct groups_reader *reader, struct described_group *group,
                       const struct share_group_describe_response_group *from)
{
    begin(reader, group,
          (struct description){GROUP_TYPE_SHARE, from->group_state, from->assignor_name, from->error_message,
                               from->group_epoch, from->assignment_epoch});

    for (int32_t m = 0; m < from->members.count; m++) {
        const struct share_group_describe_response_member *one = &from->members.items[m];
        struct described_member *member =
            add_member(reader, group,
                       (struct described_member){one->member_id, STR_NULL, one->client_id, one->client_host,
                                                 .epoch = one->member_epoch, .type = -1});
        if (member)
            ASSIGN_EACH(&member->assigned, one->assignment.topic_partitions, topic_name);
    }
}

/* Adds the partitions that an active task reads. */
static void assign_task(const struct groups_reader *reader, struct member_partitions *to,
                        const struct streams_group_describe_response_topology *topology,
                        const struct streams_group_describe_response_active_task *task)
{
    for (int32_t s = 0; topology && s < topology->subtopologies.count; s++) {
        const struct streams_group_describe_response_subtopology *part = &topology->subtopologies.items[s];
        if (!str_eq(part->subtopology_id, task->subtopology_id))
            continue;

        for (int32_t t = 0; t < part->source_topics.count; t++)
            assign(reader, to, part->source_topics.items[t], task->partitions.items, task->partitions.count);
        for (int32_t t = 0; t < part->repartition_source_topics.count; t++)
            assign(reader, to, part->repartition_source_topics.items[t].name, task->partitions.items,
                   task->partitions.count);
    }
}

static void take_streams(const struct groups_reader *reader, struct described_group *group,
                         const struct streams_group_describe_response_group *from)
{
    begin(reader, group,
          (struct description){GROUP_TYPE_STREAMS, from->group_state, STR_NULL, from->error_message,
                               from->group_epoch, from->assignment_epoch});

    for (int32_t m = 0; m < from->members.count; m++) {
        const struct streams_group_describe_response_member *one = &from->members.items[m];
        struct described_member *member =
            add_member(reader, group,
                       (struct described_member){one->member_id, one->instance_id, one->client_id,
                                                 one->client_host, .epoch = one->member_epoch, .type = -1});
        for (int32_t t = 0; member && t < one->assignment.active_tasks.count; t++)
            assign_task(reader, &member->assigned, from->topology, &one->assignment.active_tasks.items[t]);

        /* A target task has another type with the same fields. */
        for (int32_t t = 0; member && t < one->target_assignment.active_tasks.count; t++)
            assign_task(reader, &member->target, from->topology,
                        (const void *)&one->target_assignment.active_tasks.items[t]);
    }
}

/* ---- offsets ---- */

static void add_partition(const struct groups_reader *reader, struct described_group *group, int16_t error,
                          struct described_partition partition)
{
    partition.end = partition.age_ms = -1;
    if (error)
        partition.committed = partition.lag = -1;
    if (partition.committed >= 0 || reader->keeps_unknown_offsets)
        vec_push(&group->partitions, partition);
}

static void take_committed(const struct groups_reader *reader, struct described_group *group,
                           const struct offset_fetch_response_group *from)
{
    for (int32_t t = 0; t < from->topics.count; t++) {
        struct str topic = keep(reader, from->topics.items[t].name);
        for (int32_t p = 0; p < from->topics.items[t].partitions.count; p++) {
            const struct offset_fetch_response_group_topic_partition *one =
                &from->topics.items[t].partitions.items[p];
            struct topic_partition_id id = {topic, one->partition_index};
            add_partition(reader, group, one->error_code,
                          (struct described_partition){id, one->committed_offset, one->committed_leader_epoch,
                                                       .lag = -1});
        }
    }
}

static void take_start_offsets(const struct groups_reader *reader, struct described_group *group,
                               const struct describe_share_group_offsets_response_group *from)
{
    group->dead_letter_fault = keep(reader, from->dead_letter_fault);
    group->starts_at_end = from->starts_at_end;

    for (int32_t t = 0; t < from->topics.count; t++) {
        struct str topic = keep(reader, from->topics.items[t].topic_name);
        for (int32_t p = 0; p < from->topics.items[t].partitions.count; p++) {
            const struct describe_share_group_offsets_response_partition *one =
                &from->topics.items[t].partitions.items[p];
            struct topic_partition_id id = {topic, one->partition_index};
            add_partition(reader, group, one->error_code,
                          (struct described_partition){id, one->start_offset, one->leader_epoch,
                                                       .lag = one->lag, .waiting = one->waiting,
                                                       .next_due_ms = one->next_due_ms,
                                                       .lag_offset = one->lag_offset});
        }
    }
}

/* ---- responses ---- */

/* Returns NULL if the group has an error, or was not asked for. */
static struct described_group *find(const struct groups_reader *reader, struct str id, int16_t error,
                                    struct str message, struct groups_outcome *outcome)
{
    outcome->count++;
    if (!error)
        return reader->only ? reader->only : reader->find(reader->context, id);

    outcome->error = error;
    outcome->message = message;
    return NULL;
}

/* All of these responses have the same names for their groups, ids and errors. */
#define TAKE_EACH(type, take, message)                                                                     \
    for (int32_t i = 0; i < ((const struct type##_response *)response)->groups.count; i++) {               \
        const struct type##_response_group *from =                                                         \
            &((const struct type##_response *)response)->groups.items[i];                                  \
        struct described_group *group = find(reader, from->group_id, from->error_code, message, &outcome); \
        if (group)                                                                                         \
            take(reader, group, from);                                                                     \
    }

struct groups_outcome groups_take(const struct groups_reader *reader, int16_t key, const void *response)
{
    struct groups_outcome outcome = {.message = STR_NULL};
    switch (key) {
    case API_DESCRIBE_GROUPS: TAKE_EACH(describe_groups, take_classic, from->error_message) break;
    case API_CONSUMER_GROUP_DESCRIBE:
        TAKE_EACH(consumer_group_describe, take_consumer, from->error_message) break;
    case API_SHARE_GROUP_DESCRIBE: TAKE_EACH(share_group_describe, take_share, from->error_message) break;
    case API_STREAMS_GROUP_DESCRIBE:
        TAKE_EACH(streams_group_describe, take_streams, from->error_message) break;
    case API_OFFSET_FETCH: TAKE_EACH(offset_fetch, take_committed, STR_NULL) break;
    default:
        verify(key == API_DESCRIBE_SHARE_GROUP_OFFSETS);
        TAKE_EACH(describe_share_group_offsets, take_start_offsets, from->error_message)
    }
    return outcome;
}

bool group_may_have_other_type(int16_t error)
{
    return error == KE_GROUP_ID_NOT_FOUND || error == KE_UNSUPPORTED_VERSION;
}

struct described_group group_from_listing(const struct list_groups_response_group *listed,
                                          int32_t coordinator)
{
    struct described_group group = {.id = listed->group_id,
                                    .state = listed->group_state,
                                    .protocol_type = listed->protocol_type,
                                    .coordinator = coordinator};
    for (int type = 0; type < GROUP_TYPES; type++)
        if (str_is_any_case(listed->group_type, group_type_names[type]))
            group.type = (enum group_type)type;
    return group;
}
