/* lag.c - see lag.h. */
#include "broker/cli/lag.h"

#include "broker/client/cluster.h"
#include "protocol/list_offsets.h"
#include "protocol/record_iter.h"

/* The first batch at or after the offset. ERR_MISSING: there is none. */
static enum err fetch_batch(struct routes *routes, const struct routed_topic *topic, int32_t partition,
                            int64_t offset, struct arena *arena, struct record_batch *batch)
{
    struct fetch_request *request = wire_new(arena, fetch_request);
    wire_array(arena, &request->topics, fetch_request_topic, 1);
    wire_array(arena, &request->topics.items[0].partitions, fetch_request_partition, 1);
    request->replica_id = -1;
    request->max_bytes = 1;
    request->session_epoch = -1;
    request->topics.items[0].topic_id = topic->id;
    request->topics.items[0].partitions.items[0].partition = partition;
    request->topics.items[0].partitions.items[0].fetch_offset = offset;
    request->topics.items[0].partitions.items[0].partition_max_bytes = 1;
    void *body;
    if (topic->partitions[partition].leader < 0 ||
        client_ask(routes->client, topic->partitions[partition].leader, API_FETCH, 13, request, arena, &body))
        return ERR_CLOSED;
    const struct fetch_response *response = body;
    if (!response->topics.count || client_first(response->topics.items[0].partitions)->error_code)
        return ERR_INVALID;
    const struct records *records = &response->topics.items[0].partitions.items[0].records;
    return records->size > 0 ? batch_view(records->data, (size_t)records->size, batch) : ERR_MISSING;
}

/* Where its log begins; -1: nobody can tell. */
static int64_t find_start(struct routes *routes, const struct routed_topic *topic, int32_t partition,
                          struct arena *arena)
{
    struct list_offsets_request_partition place = {partition, -1, OFFSET_EARLIEST};
    struct list_offsets_request_topic name = {str_of(topic->name), {&place, 1}};
    struct list_offsets_response *response;
    if (topic->partitions[partition].leader < 0 ||
        client_ask(routes->client, topic->partitions[partition].leader, API_LIST_OFFSETS, 6,
                   &(struct list_offsets_request){.replica_id = -1, .topics = {&name, 1}}, arena,
                   (void **)&response))
        return -1;
    const struct list_offsets_response_topic *told = client_first(response->topics);
    return client_first(told->partitions)->offset;
}

int64_t lag_time_at(struct routes *routes, const struct routed_topic *topic, int32_t partition,
                    int64_t offset)
{
    enum { MARKERS_MAX = 20 }; /* Of transactions: nobody reads them. */
    int64_t time = -1;
    for (int i = 0; i < MARKERS_MAX && time < 0; i++) {
        struct arena arena = {0};
        struct record_batch batch;
        struct record_iter iter;
        struct record record;
        enum err failure = fetch_batch(routes, topic, partition, offset, &arena, &batch);
        int64_t start = failure ? find_start(routes, topic, partition, &arena) : -1;
        if (start > offset) /* Who is furthest behind has lost records already. */
            failure = fetch_batch(routes, topic, partition, offset = start, &arena, &batch);
        bool got = !failure;
        time = got || failure == ERR_MISSING ? LAG_NO_RECORD : LAG_UNREADABLE;
        bool control = got && batch.attributes & BATCH_CONTROL;
        if (got && !control) {
            enum err err = record_iter_init(&iter, &batch, BATCH_UNPACKED_MAX);
            while (!err && time < 0 && record_next(&iter, &record))
                time = record.offset >= offset ? record.timestamp : -1;
            record_iter_free(&iter);
        }
        /* Compaction may have left this batch no record from `offset` on. */
        offset = got ? batch_next_offset(&batch) : offset;
        arena_free(&arena);
        if (!got)
            break;
    }
    return time;
}

/* ---- groups ---- */

struct search {
    struct client *client;
    struct routes routes;
    struct map ends; /* Topic -> the offsets behind its last records. */
    struct arena *arena;
    struct diagnosis *diagnosis;
    const struct map *topics;
    bool is_known; /* The lag of the group in hand, in all of its partitions so far. */
};

static const int64_t *ends_of(struct search *search, struct routed_topic *topic)
{
    int64_t *ends = map_get_str(&search->ends, str_of(topic->name));
    if (!ends) {
        ends = arena_alloc(search->arena, ((size_t)topic->count + 1) * sizeof *ends);
        routes_offsets(&search->routes, topic, OFFSET_LATEST, ends);
        map_put_str(&search->ends, str_of(topic->name), ends);
    }
    return ends;
}

static void look_at_topic(struct search *search, const struct offset_fetch_response_group_topic *committed,
                          struct lag *worst)
{
    struct routed_topic *topic =
        routes_find(&search->routes, arena_str(search->arena, committed->name).data, false);
    const int64_t *ends = ends_of(search, topic);
    int64_t now_ms = env_wall(&search->client->shell.env);
    for (int32_t i = 0; i < committed->partitions.count; i++) {
        int32_t partition = committed->partitions.items[i].partition_index;
        int64_t offset = committed->partitions.items[i].committed_offset;
        if (offset < 0 || partition < 0 || partition >= topic->count || ends[partition] <= offset)
            continue;
        int64_t written = lag_time_at(&search->routes, topic, partition, offset);
        search->is_known &= written != LAG_UNREADABLE;
        if (written < 0 || now_ms - written <= worst->age_ms)
            continue;
        worst->topic = arena_str(search->arena, committed->name);
        worst->partition = partition;
        worst->records = ends[partition] - offset;
        worst->age_ms = now_ms - written;
    }
}

/* Returns whether all of its lag is known. */
static bool look_at_group(struct search *search, int32_t coordinator, struct str name)
{
    struct offset_fetch_request *request = wire_new(search->arena, offset_fetch_request);
    struct lag worst = {.group = arena_str(search->arena, name)};
    void *body;
    wire_array(search->arena, &request->groups, offset_fetch_request_group, 1);
    request->groups.items[0].group_id = name;
    request->groups.items[0].topics.count = -1;
    if (client_ask(search->client, coordinator, API_OFFSET_FETCH, 9, request, search->arena, &body))
        return false;

    const struct offset_fetch_response_group *group =
        client_first(((const struct offset_fetch_response *)body)->groups);
    search->is_known = !group->error_code;
    for (int32_t t = 0; t < group->topics.count; t++)
        if (map_get_str(search->topics, group->topics.items[t].name))
            look_at_topic(search, &group->topics.items[t], &worst);
        else
            search->is_known = false;

    diagnose_lag(search->diagnosis, &worst);
    return search->is_known;
}

/* Returns the number of groups whose lag is not known. */
static int32_t look_at_broker(struct search *search, int32_t broker)
{
    struct arena *arena = search->arena;
    void *body;
    enum err err = client_ask(search->client, broker, API_LIST_GROUPS, 5,
                              wire_new(arena, list_groups_request), arena, &body);
    const struct list_groups_response *response = err ? NULL : body;
    if (diagnosis_error_of(response))
        diagnose_failed_check(search->diagnosis, arena_printf(arena, "the groups of broker %d", broker),
                              diagnosis_error_of(response));

    int32_t unknown = 0;
    for (int32_t g = 0; response && g < response->groups.count; g++) {
        const struct list_groups_response_group *group = &response->groups.items[g];
        if (!str_is(group->group_state, "Empty") && !str_is(group->group_type, "share"))
            unknown += !look_at_group(search, broker, group->group_id);
    }
    return unknown;
}

void lag_diagnose(struct client *client, const struct map *brokers, const struct map *topics,
                  struct diagnosis *diagnosis)
{
    struct search search = {
        .client = client, .arena = &diagnosis->arena, .diagnosis = diagnosis, .topics = topics};
    int32_t unknown = 0;
    routes_init(&search.routes, client);
    for (size_t i = 0; i < diagnosis->brokers.count; i++)
        if (map_get_int(brokers, diagnosis->brokers.items[i].id))
            unknown += look_at_broker(&search, diagnosis->brokers.items[i].id);

    diagnose_unknown_lag(diagnosis, unknown);
    map_free(&search.ends);
    routes_free(&search.routes);
}
