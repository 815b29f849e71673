/*
 * rest_groups_list.c - GET /v1/consumer-groups; see rest_groups.h.
 *
 * Only the groups of the page are described, unless the filter or the order depends on their offsets.
 */
#include "broker/front/http/routes/rest_groups.h"

#include <stdlib.h>

enum { LIMIT_DEFAULT = 100, LIMIT_MAX = 1000 };

struct listing {
    struct group_query groups;  /* First. */
    struct str topic, contains; /* Null: any. */
    size_t offset, limit, total;
    bool by_lag;
};

struct ranked_group {
    const struct described_group *group;
    int64_t lag;
    struct lag_bounds bounds;
};

static bool is_paged_early(const struct listing *listing)
{
    return listing->topic.size < 0 && !listing->by_lag;
}

static bool uses_topic(const struct described_group *group, struct str topic)
{
    for (size_t i = 0; i < group->partitions.count; i++)
        if (str_eq(group->partitions.items[i].id.topic, topic))
            return true;
    return false;
}

static int highest_lag_first(const void *a, const void *b)
{
    const struct ranked_group *one = a, *other = b;
    int order = compare_ints(max_of(other->bounds.least, other->bounds.most),
                             max_of(one->bounds.least, one->bounds.most));
    return order ? order : str_cmp(one->group->id, other->group->id);
}

static void put_summary(struct json_out *out, const struct ranked_group *ranked)
{
    const struct described_group *group = ranked->group;
    const struct described_partition *partitions = group->partitions.items;
    json_out_object(out, NULL);
    rest_put_group_identity(out, group);
    json_out_count(out, "members", group->is_described ? (int64_t)group->members.count : -1);
    json_out_array(out, "topics");
    for (size_t i = 0; i < group->partitions.count; i++)
        if (i == 0 || !str_eq(partitions[i - 1].id.topic, partitions[i].id.topic))
            json_out_str(out, NULL, partitions[i].id.topic);
    json_out_end(out);
    json_out_count(out, "lag", ranked->lag);
    rest_put_lag_bounds(out, ranked->bounds);
    json_out_end(out);
}

/* No broker lists the groups in a partition of the offsets topic that has no leader. */
static bool lacks_coordinator(const struct admin *admin)
{
    const struct topic *topic =
        image_topic(admin->view->image, str_of(admin->coordinators->kinds[COORDINATOR_GROUP]->topic));
    for (int32_t i = 0; topic && i < topic->partition_count; i++) {
        const struct meta_partition *partition = topic_partition(topic, i);
        if (partition && partition->leader < 0)
            return true;
    }
    return false;
}

static void reply_list(struct rest_call *call)
{
    const struct listing *listing = call->state;
    const struct group_query *query = &listing->groups;
    size_t count = query->list.count, first = is_paged_early(listing) ? 0 : listing->offset;
    struct ranked_group *ranked = arena_alloc(&call->arena, (count + 1) * sizeof *ranked);
    for (size_t i = 0; i < count; i++) {
        const struct described_group *group = &query->list.items[i];
        ranked[i] = (struct ranked_group){
            group, group_lag(group, listing->topic),
            group_lag_bounds(group->partitions.items, group->partitions.count, listing->topic)};
    }
    if (listing->by_lag)
        qsort(ranked, count, sizeof *ranked, highest_lag_first);
    json_out_object(&call->out, NULL);
    json_out_int(&call->out, "total", (int64_t)listing->total);
    json_out_array(&call->out, "groups");
    for (size_t i = first; i < count && i - first < listing->limit; i++)
        put_summary(&call->out, &ranked[i]);
    json_out_end(&call->out);
    json_out_ints(&call->out, "unreachable", query->unreachable.items, (int32_t)query->unreachable.count);
    json_out_bool(&call->out, "complete", !query->unreachable.count && !lacks_coordinator(call->admin));
    json_out_end(&call->out);
    rest_reply(call, 200);
}

static void filter_by_topic(struct rest_call *call)
{
    struct listing *listing = call->state;
    struct group_query *query = &listing->groups;
    size_t kept = 0;
    for (size_t i = 0; i < query->list.count; i++)
        if (listing->topic.size < 0 || uses_topic(&query->list.items[i], listing->topic))
            query->list.items[kept++] = query->list.items[i];
        else
            described_group_free(&query->list.items[i]);
    listing->total -= query->list.count - kept;
    query->list.count = kept;
    if (kept > 1 && group_query_count_offsets(query) > GROUP_OFFSETS_MAX)
        rest_fail(call, 413, "MESSAGE_TOO_LARGE",
                  "these groups have more than %d offsets; narrow the list by contains, or ask for a smaller "
                  "limit without topic and sort",
                  GROUP_OFFSETS_MAX);
    else
        group_query_find_lags(call, reply_list);
}

static void filter_by_id(struct rest_call *call)
{
    struct listing *listing = call->state;
    struct group_query *query = &listing->groups;
    size_t kept = 0;
    for (size_t i = 0; i < query->list.count; i++) {
        if (!str_empty(listing->contains) &&
            !str_contains_any_case(query->list.items[i].id, listing->contains))
            continue;
        if (!is_paged_early(listing) || (listing->total >= listing->offset && kept < listing->limit))
            query->list.items[kept++] = query->list.items[i];
        listing->total++;
    }
    query->list.count = kept;
    group_query_describe(call, filter_by_topic);
}

void rest_list_groups(struct rest_call *call)
{
    struct listing *listing = call->state = arena_zalloc(&call->arena, sizeof *listing);
    struct str sort = rest_query(call, "sort"), topic = rest_query(call, "topic");
    call->on_free = group_query_free;
    rest_allow_parameters(call, "topic,contains,offset,limit,sort");
    listing->topic = str_empty(topic) ? STR_NULL : topic;
    listing->contains = rest_query(call, "contains");
    listing->offset = (size_t)rest_query_int(call, "offset", (struct rest_range){0, INT32_MAX, 0});
    listing->limit = (size_t)rest_query_int(call, "limit", (struct rest_range){1, LIMIT_MAX, LIMIT_DEFAULT});
    listing->by_lag = str_is(sort, "-lag");
    if (!str_empty(sort) && !listing->by_lag && !str_is(sort, "id"))
        rest_fail(call, 400, "INVALID_REQUEST", "sort must be id or -lag");
    if (topic.size > TOPIC_NAME_MAX || listing->contains.size > TOPIC_NAME_MAX)
        rest_fail(call, 400, "INVALID_REQUEST", "topic and contains have at most %d bytes each",
                  TOPIC_NAME_MAX);
    group_query_list(call, filter_by_id);
}
