/* lag.c - see lag.h. */
#include "broker/tools/cli/lag.h"

#include "broker/front/operations/groups.h"
#include "protocol/record_iter.h"

enum { REMOTE_WAIT_MS = 3000 };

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

    /* Records in the remote store come only to a fetch that waits, and none must wait at the log's end. */
    for (int attempt = 0; attempt < 2; attempt++) {
        void *body;
        if (topic->partitions[partition].leader < 0 ||
            client_ask(routes->client, topic->partitions[partition].leader, API_FETCH, 13, request, arena,
                       &body))
            return ERR_CLOSED;
        const struct fetch_response *response = body;
        if (!response->topics.count || client_first(response->topics.items[0].partitions)->error_code)
            return ERR_INVALID;

        const struct records *records = &response->topics.items[0].partitions.items[0].records;
        if (records->size > 0)
            return batch_view(records->data, (size_t)records->size, batch);
        if (offset >= response->topics.items[0].partitions.items[0].high_watermark)
            return ERR_MISSING;

        request->min_bytes = 1;
        request->max_wait_ms = REMOTE_WAIT_MS;
    }
    return ERR_TIMEOUT;
}

/* Where its log begins; -1: nobody can tell. */
static int64_t find_start(struct routes *routes, const struct routed_topic *topic, int32_t partition,
                          struct arena *arena)
{
    struct topic_partition_id id = {str_of(topic->name), partition};
    struct offset_lookup start = offsets_lookup(id, topic->partitions[partition].leader);
    const struct offset_batch *batch =
        offsets_plan(&(struct offset_query){&start, 1, .timestamp = OFFSET_EARLIEST}, arena);
    void *response;
    if (batch &&
        !client_ask(routes->client, batch->leader, API_LIST_OFFSETS, 6, &batch->request, arena, &response))
        offsets_take(batch, response);
    return start.offset;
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
    int64_t now_ms; /* The ages in one group are measured from the same moment. */
};

/* The ends of the topic's partitions are followed by their starts. */
static const int64_t *ends_of(struct search *search, struct routed_topic *topic)
{
    int64_t *ends = map_get_str(&search->ends, str_of(topic->name));
    if (!ends) {
        ends = arena_alloc(search->arena, (2 * (size_t)topic->count + 1) * sizeof *ends);
        routes_offsets(&search->routes, topic, OFFSET_EARLIEST, ends + topic->count);
        routes_offsets(&search->routes, topic, OFFSET_LATEST, ends);
        map_put_str(&search->ends, str_of(topic->name), ends);
    }
    return ends;
}

/* Returns whether its lag is known. */
static bool look_at_partition(struct search *search, const struct described_group *group,
                              struct described_partition *partition, struct lag *worst)
{
    struct topic_partition_id id = partition->id;
    if (!map_get_str(search->topics, id.topic))
        return false;

    struct routed_topic *topic = map_get_str(&search->routes.topics, id.topic);
    if (!topic)
        topic = routes_find(&search->routes, arena_str(search->arena, id.topic).data, false);
    if (!topic || !topic->count)
        return false;

    if (id.index >= 0 && id.index < topic->count) {
        int64_t end = ends_of(search, topic)[id.index];
        if (end < 0)
            return false;
        partition->log_start = max_of(ends_of(search, topic)[topic->count + id.index], 0);
        group_set_end(group, partition, end);
    }
    if (partition->lag <= 0)
        return true;

    int64_t written = lag_time_at(&search->routes, topic, id.index, partition->committed);
    if (written >= 0 && search->now_ms - written > worst->age_ms)
        *worst = (struct lag){.group = group->id,
                              .topic = id.topic,
                              .partition = id.index,
                              .records = partition->lag,
                              .age_ms = search->now_ms - written};
    return written != LAG_UNREADABLE;
}

/* Returns whether all of its lag is known. */
static bool look_at_group(struct search *search, struct described_group *group)
{
    struct groups_request request = groups_offsets_request(group->type, &group->id, 1, search->arena);
    void *response;
    if (client_ask(search->client, group->coordinator, request.key, request.version, request.body,
                   search->arena, &response))
        return false;

    struct groups_reader reader = {.arena = search->arena, .only = group};
    struct groups_outcome outcome = groups_take(&reader, request.key, response);
    client_expect(outcome.count > 0);

    struct lag worst = {.group = group->id};
    bool is_known = !outcome.error;
    search->now_ms = env_wall(&search->client->shell.env);
    for (size_t p = 0; p < group->partitions.count; p++)
        is_known &= look_at_partition(search, group, &group->partitions.items[p], &worst);

    diagnose_lag(search->diagnosis, &worst);
    return is_known;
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
        struct described_group group = group_from_listing(&response->groups.items[g], broker);
        if (group_is_diagnosed(&group))
            unknown += !look_at_group(search, &group);
        described_group_free(&group);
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
    search.routes.goes_on = true;
    for (size_t i = 0; i < diagnosis->brokers.count; i++)
        if (map_get_int(brokers, diagnosis->brokers.items[i].id))
            unknown += look_at_broker(&search, diagnosis->brokers.items[i].id);

    diagnose_unknown_lag(diagnosis, unknown);
    map_free(&search.ends);
    routes_free(&search.routes);
}
