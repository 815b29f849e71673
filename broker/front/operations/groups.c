/* groups.c - the partitions of a described group, and their lag; see groups.h. */
#include "broker/front/operations/groups.h"

#include "common/map.h"
#include "common/minmax.h"
#include "common/sort.h"

const char *const group_type_names[GROUP_TYPES] = {"classic", "consumer", "share", "streams"};

void described_group_free(struct described_group *group)
{
    for (size_t m = 0; m < group->members.count; m++) {
        vec_free(&group->members.items[m].assigned);
        vec_free(&group->members.items[m].target);
    }
    vec_free(&group->members);
    vec_free(&group->assignments);
    vec_free(&group->partitions);
}

/* Each line is "MS REASON". Any other line is skipped. */
bool group_next_rebalance(struct str *lines, struct group_rebalance *rebalance)
{
    enum { DIGITS_MAX = 18 };
    while (lines->size > 0) {
        const char *line = lines->data, *end = memchr(line, '\n', (size_t)lines->size);
        int32_t size = end ? (int32_t)(end - line) : lines->size;
        *lines = end ? (struct str){end + 1, lines->size - size - 1} : STR("");

        int64_t at_ms = 0;
        int32_t digits = 0;
        for (; digits < size && digits < DIGITS_MAX && line[digits] >= '0' && line[digits] <= '9'; digits++)
            at_ms = at_ms * 10 + (line[digits] - '0');

        if (digits > 0 && digits < size && line[digits] == ' ') {
            *rebalance = (struct group_rebalance){at_ms, {line + digits + 1, size - digits - 1}};
            return true;
        }
    }
    return false;
}

/* ---- partitions ---- */

static int by_partition_and_member(const void *a, const void *b)
{
    const struct group_assignment *one = a, *other = b;
    int order = compare_partition_ids(a, b);
    return order ? order : compare_ints(one->member, other->member);
}

/* Sorts the items, and keeps one of those that are equal. */
static void sort_unique(void *items, size_t *count, size_t size, sort_compare compare)
{
    char *bytes = items;
    size_t kept = 0;
    sort_items(items, (int64_t)*count, size, compare);
    for (size_t i = 0; i < *count; i++)
        if (!kept || compare(bytes + (kept - 1) * size, bytes + i * size))
            memmove(bytes + kept++ * size, bytes + i * size, size);
    *count = kept;
}

void group_sort_partitions(struct described_group *group)
{
    for (size_t m = 0; m < group->members.count; m++) {
        const struct member_partitions *assigned = &group->members.items[m].assigned;
        for (size_t i = 0; i < assigned->count; i++)
            vec_push(&group->assignments, ((struct group_assignment){assigned->items[i], (int32_t)m}));
    }
    sort_unique(group->assignments.items, &group->assignments.count, sizeof *group->assignments.items,
                by_partition_and_member);

    const size_t size = sizeof *group->partitions.items;
    sort_unique(group->partitions.items, &group->partitions.count, size, compare_partition_ids);

    size_t listed = group->partitions.count;
    for (size_t i = 0; i < group->assignments.count; i++) {
        struct topic_partition_id id = group->assignments.items[i].id;
        if (!sort_find(&id, group->partitions.items, listed, size, compare_partition_ids))
            vec_push(&group->partitions, ((struct described_partition){id, -1, -1, -1, -1, .age_ms = -1}));
    }
    if (group->partitions.count > listed)
        sort_unique(group->partitions.items, &group->partitions.count, size, compare_partition_ids);
}

struct described_partition *group_find_partition(const struct described_group *group,
                                                 struct topic_partition_id id)
{
    return sort_find(&id, group->partitions.items, group->partitions.count, sizeof *group->partitions.items,
                     compare_partition_ids);
}

int64_t group_committed_offset(const struct described_group *group, struct str topic, int32_t index)
{
    const struct described_partition *partition =
        group_find_partition(group, (struct topic_partition_id){topic, index});
    return partition ? partition->committed : -1;
}

const struct group_assignment *group_first_assignment(const struct described_group *group,
                                                      struct topic_partition_id id)
{
    const struct group_assignment *all = group->assignments.items;
    const struct group_assignment *one =
        sort_find(&id, all, group->assignments.count, sizeof *all, compare_partition_ids);
    while (one && one > all && !compare_partition_ids(one - 1, &id))
        one--;
    return one;
}

/* ---- lag ---- */

/* Many groups may read the same partitions, so repetitions are dropped before the sort. */
struct offset_query groups_end_lookups(const struct described_group *groups, size_t count,
                                       struct arena *arena)
{
    struct map distinct = {0};
    struct buf key = {0};
    struct topic_partition_id *id;
    for (size_t g = 0; g < count; g++)
        for (size_t p = 0; p < groups[g].partitions.count; p++) {
            id = &groups[g].partitions.items[p].id;
            key.size = 0;
            buf_put(&key, &id->index, sizeof id->index);
            buf_put(&key, id->topic.data, (size_t)id->topic.size);
            map_put(&distinct, key.data, key.size, id);
        }

    struct offset_query query = {.timestamp = OFFSET_LATEST};
    query.items = arena_alloc(arena, (distinct.count + 1) * sizeof *query.items);
    for (size_t at = 0; map_next(&distinct, &at, &id);)
        query.items[query.count++] = offsets_lookup(*id, -1);
    sort_array(&query, compare_partition_ids);

    map_free(&distinct);
    buf_free(&key);
    return query;
}

void group_take_starts(struct described_group *group, const struct offset_lookup *starts, size_t count)
{
    for (size_t p = 0; p < group->partitions.count; p++) {
        struct described_partition *partition = &group->partitions.items[p];
        const struct offset_lookup *start =
            sort_find(partition, starts, count, sizeof *starts, compare_partition_ids);
        partition->log_start = start ? max_of(start->offset, 0) : 0;
    }
}

void group_take_ends(struct described_group *group, const struct offset_lookup *ends, size_t count)
{
    for (size_t p = 0; p < group->partitions.count; p++) {
        struct described_partition *partition = &group->partitions.items[p];
        const struct offset_lookup *end =
            sort_find(partition, ends, count, sizeof *ends, compare_partition_ids);
        group_set_end(group, partition, end ? end->offset : -1);
    }
}

void group_set_end(const struct described_group *group, struct described_partition *partition, int64_t end)
{
    partition->end = end;

    /* A share group may be done with records after its start offset, so its coordinator counts. */
    int64_t first = max_of(partition->committed, partition->log_start);
    if (group->type != GROUP_TYPE_SHARE && end >= 0 && partition->committed >= 0)
        partition->lag = end > first ? end - first : 0;
}

struct search_records_request *group_age_request(const struct described_partition *partition,
                                                 struct uuid topic_id, struct arena *arena)
{
    enum { SEARCH_BYTES = 64 * 1024, SEARCH_MS = 500 };
    struct search_records_request *request = wire_new(arena, search_records_request);

    request->topic = partition->id.topic;
    request->topic_id = topic_id;
    request->partition = partition->id.index;
    request->begin_offset = first_lagging_offset(partition);
    request->isolation_level = 0;
    request->max_records = 1;
    request->max_bytes = SEARCH_BYTES;
    request->max_field_bytes = 1;
    request->max_scan_bytes = SEARCH_BYTES;
    request->max_time_ms = SEARCH_MS;
    return request;
}

void group_take_age(struct described_partition *partition, const struct search_records_response *response,
                    int64_t now_ms)
{
    if (!response || response->error_code)
        return;

    int64_t written_ms = -1; /* The oldest timestamp. */
    for (int32_t i = 0; i < response->records.count; i++) {
        int64_t timestamp = response->records.items[i].timestamp;
        if (timestamp >= 0 && (written_ms < 0 || timestamp < written_ms))
            written_ms = timestamp;
    }

    if (written_ms >= 0)
        partition->age_ms = now_ms > written_ms ? now_ms - written_ms : 0;
    else if (response->records.count <= 0 && response->next_offset >= partition->end)
        partition->age_ms = 0; /* Only transaction markers are left. */
}

int64_t group_lag(const struct described_group *group, struct str topic)
{
    int64_t sum = -1;
    for (size_t i = 0; i < group->partitions.count; i++) {
        const struct described_partition *partition = &group->partitions.items[i];
        if (partition->committed < 0 || (topic.size >= 0 && !str_eq(partition->id.topic, topic)))
            continue;
        if (partition->lag < 0)
            return -1;
        sum = sum_capped(max_of(sum, 0), partition->lag);
    }
    return sum;
}

struct lag_bounds group_lag_bounds(const struct described_partition *partitions, size_t count,
                                   struct str topic)
{
    struct lag_bounds sum = {0};
    bool has_known = false, has_unknown = false;

    for (size_t i = 0; i < count; i++) {
        const struct described_partition *partition = &partitions[i];
        if (topic.size >= 0 && !str_eq(partition->id.topic, topic))
            continue;

        int64_t most = partition->lag;
        if (partition->committed < 0 && partition->end >= 0)
            most = max_of(partition->end - partition->log_start, 0);
        has_known |= most >= 0;
        has_unknown |= most < 0;

        sum.least = sum_capped(sum.least, max_of(partition->lag, 0));
        sum.most = sum_capped(sum.most, max_of(most, 0));
        if (partition->committed >= 0 && partition->committed < partition->log_start)
            sum.missed = sum_capped(sum.missed, partition->log_start - partition->committed);
    }

    sum.least = has_known ? sum.least : -1;
    sum.most = has_known && !has_unknown ? sum.most : -1;
    return sum;
}

struct waiting_sum group_waiting(const struct described_group *group,
                                 const struct described_partition *partitions, size_t count)
{
    struct waiting_sum sum = {0, -1};
    bool is_known = group->type == GROUP_TYPE_SHARE;

    for (size_t i = 0; i < count; i++) {
        const struct described_partition *partition = &partitions[i];
        is_known &= partition->committed < 0 || partition->lag >= 0;
        if (partition->waiting <= 0)
            continue;

        sum.records = sum_capped(sum.records, partition->waiting);
        if (sum.next_due_ms < 0 || partition->next_due_ms < sum.next_due_ms)
            sum.next_due_ms = partition->next_due_ms;
    }

    sum.records = is_known ? sum.records : -1;
    return sum;
}

bool group_is_diagnosed(const struct described_group *group)
{
    return !str_is(group->state, "Empty") && group->type != GROUP_TYPE_SHARE;
}
