/* routes.c - see routes.h. */
#include "broker/tools/client/routes.h"

#include "broker/front/operations/reset.h"
#include "common/backoff.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    ASK_MS = 2000,
    PAUSE_MAX_MS = 200,
    CREATED_MS = 300,
    NOTICE_MS = 1500,
    ELECTION_MS = 3000,
    AGE_MS = 5000
};

static void ask(struct timer *timer);

void routes_init(struct routes *routes, struct client *client)
{
    *routes = (struct routes){.client = client, .timer = {.fire = ask}, .age_ms = AGE_MS, .find_ms = CALL_MS};
    list_init(&routes->watches);
}

void routes_free(struct routes *routes)
{
    struct routed_topic *topic;
    timer_cancel(&routes->client->timers, &routes->timer);
    for (size_t at = 0; map_next(&routes->topics, &at, &topic);) {
        mem_free(topic->partitions);
        mem_free(topic->name);
        mem_free(topic);
    }
    map_free(&routes->topics);
    map_free(&routes->by_id);
    pattern_free(routes->include);
    routes->include = NULL;
}

void routes_watch(struct routes *routes, struct routes_watch *watch,
                  void (*changed)(struct routes_watch *watch))
{
    watch->changed = changed;
    list_push(&routes->watches, &watch->link);
}

/* ---- what the cluster answers ---- */

static bool take_partition(struct routed_topic *topic, const struct metadata_response_partition *from)
{
    struct route *route = &topic->partitions[from->partition_index];
    /* The broker that was asked may be behind the one asked before. */
    if (from->leader_epoch < route->epoch ||
        (from->leader_id == route->leader && from->leader_epoch == route->epoch))
        return false;
    *route = (struct route){from->leader_id, from->leader_epoch};
    return true;
}

struct routed_topic *routes_topic_by_id(const struct routes *routes, struct uuid id)
{
    return map_get(&routes->by_id, &id, sizeof id);
}

static void reshape(struct routes *routes, struct routed_topic *topic, struct uuid id, int32_t known)
{
    if (routes_topic_by_id(routes, topic->id) == topic) /* An undeleted topic may have its id by now. */
        map_remove(&routes->by_id, &topic->id, sizeof topic->id);
    map_put(&routes->by_id, &id, sizeof id, topic);

    int32_t room = known > topic->count ? known : topic->count;
    topic->partitions = mem_realloc(topic->partitions, ((size_t)room + 1) * sizeof *topic->partitions);
    /* Of one that was deleted and made again nothing holds. */
    for (int32_t i = uuid_eq(topic->id, id) ? topic->known : 0; i < room; i++)
        topic->partitions[i] = (struct route){-1, -1};
    topic->id = id;
    topic->known = known;
}

static bool take_topic(struct routes *routes, struct routed_topic *topic,
                       const struct metadata_response_topic *from)
{
    bool news = topic->error != from->error_code;
    topic->error = from->error_code;
    if (from->error_code)
        return news;
    if (!uuid_eq(topic->id, from->topic_id) || from->partitions.count > topic->known) {
        reshape(routes, topic, from->topic_id, from->partitions.count);
        routes->reshapings++;
        news = true;
    }
    for (int32_t i = 0; i < from->partitions.count; i++)
        if (from->partitions.items[i].partition_index >= 0 &&
            from->partitions.items[i].partition_index < topic->known)
            news |= take_partition(topic, &from->partitions.items[i]);
    return news;
}

/* Of an answer about all topics, in which those that are gone do not stand. */
static void take_included(struct routes *routes, const struct metadata_response *response)
{
    struct map listed = {0};
    struct routed_topic *topic;
    for (int32_t i = 0; i < response->topics.count; i++) {
        const struct metadata_response_topic *from = &response->topics.items[i];
        if (str_empty(from->name))
            continue;
        map_put_str(&listed, from->name, routes);
        if ((routes->internal || !from->is_internal) && pattern_matches(routes->include, from->name))
            routes_add(routes, from->name)->included = true;
    }
    for (size_t at = 0; map_next(&routes->topics, &at, &topic);)
        if (!map_get_str(&listed, str_of(topic->name)))
            topic->error = KE_UNKNOWN_TOPIC_OR_PARTITION;
    map_free(&listed);
}

static void schedule(struct routes *routes)
{
    if (!timer_is_set(&routes->timer))
        timer_set(&routes->client->timers, &routes->timer, client_now(routes->client) + routes->pause_ms);
}

static void take_answer(struct routes *routes, enum err err, const struct metadata_response *response,
                        bool is_of_all)
{
    struct client *client = routes->client;
    bool news = false;
    if (err) {
        client->silent = client->peers.items[0]; /* Whom the user has named first. */
        client->silence = err;
    }
    if (err == ERR_TIMEOUT) /* Another one was asked long ago. */
        return;
    routes->asking = false;
    timer_cancel(&client->timers, &routes->timer);
    if (err) {
        client->next_peer++;
        routes_doubt(routes);
        return;
    }
    for (int32_t i = 0; i < response->brokers.count; i++)
        client_learn(client, response->brokers.items[i].node_id, response->brokers.items[i].host,
                     response->brokers.items[i].port);
    if (routes->include && is_of_all)
        take_included(routes, response);
    for (int32_t i = 0; i < response->topics.count; i++) {
        struct routed_topic *topic = map_get_str(&routes->topics, response->topics.items[i].name);
        news |= topic && take_topic(routes, topic, &response->topics.items[i]);
    }
    int64_t now = client_now(client);
    if (!news)
        client
            ->next_peer++; /* A broker that is cut off from the others goes on telling what it last heard. */
    if (news || now - routes->answered_ms > 1000)
        routes->pause_ms = 0;
    else
        routes->pause_ms = backoff_next_ms(routes->pause_ms, 2, PAUSE_MAX_MS);
    routes->answered_ms = now;
    routes->answers++;
    if (is_of_all) {
        routes->refreshed_ms = now;
        routes->is_doubted = false;
    } else if (routes->is_doubted) {
        schedule(routes);
    }
    list_each_safe(&routes->watches, link)
        ((struct routes_watch *)(void *)link)->changed((struct routes_watch *)(void *)link);
}

static void on_all_topics(void *context, enum err err, void *body, struct arena *arena)
{
    (void)arena;
    take_answer(context, err, body, true);
}

static void on_sought_topic(void *context, enum err err, void *body, struct arena *arena)
{
    (void)arena;
    take_answer(context, err, body, false);
}

static void name_topic(struct metadata_request *request, const struct routed_topic *topic)
{
    request->topics.items[request->topics.count++].name = str_of(topic->name);
    request->allow_auto_topic_creation |= topic->create;
}

static void ask(struct timer *timer)
{
    struct routes *routes = container_of(timer, struct routes, timer);
    struct arena arena = {0};
    struct metadata_request *request = wire_new(&arena, metadata_request);
    struct routed_topic *topic;
    bool is_of_all = routes->is_doubted || !routes->sought;
    if (routes->asking)
        routes->client->next_peer++; /* It may hang. */
    request->allow_auto_topic_creation = false;
    wire_array(&arena, &request->topics, metadata_request_topic,
               is_of_all ? (int32_t)routes->topics.count : 1);
    request->topics.count = 0;
    for (size_t at = 0; is_of_all && map_next(&routes->topics, &at, &topic);)
        name_topic(request, topic);
    if (!is_of_all)
        name_topic(request, routes->sought);
    else if (routes->include)
        request->topics.count = -1;
    routes->asking = true;
    peer_call(client_any(routes->client),
              &(struct call){.on_reply = is_of_all ? on_all_topics : on_sought_topic,
                             .context = routes,
                             .key = API_METADATA,
                             .version = 12,
                             .timeout_ms = ASK_MS},
              request);
    timer_set(&routes->client->timers, timer, client_now(routes->client) + HANG_MS);
    arena_free(&arena);
}

void routes_doubt(struct routes *routes)
{
    routes->is_doubted = true;
    schedule(routes);
}

static bool is_stale(const struct routes *routes)
{
    return client_now(routes->client) - routes->refreshed_ms > routes->age_ms;
}

void routes_refresh(struct routes *routes)
{
    if (is_stale(routes))
        routes_doubt(routes);
}

/* ---- what others ask ---- */

static struct peer *if_callable(struct routes *routes, struct peer *peer)
{
    if (peer && client_can_call(routes->client, peer))
        return peer;
    routes_doubt(routes);
    return NULL;
}

struct peer *routes_leader(struct routes *routes, const struct routed_topic *topic, int32_t partition)
{
    return if_callable(routes, client_peer(routes->client, topic->partitions[partition].leader));
}

struct peer *routes_poller(struct routes *routes, const struct routed_topic *topic, int32_t partition)
{
    return if_callable(routes, client_poller(routes->client, topic->partitions[partition].leader));
}

bool routes_heal(int16_t error)
{
    switch (error) {
    case KE_UNKNOWN_TOPIC_OR_PARTITION: /* The broker has not heard of it yet. */
    case KE_UNKNOWN_TOPIC_ID:
    case KE_INCONSISTENT_TOPIC_ID:
    case KE_LEADER_NOT_AVAILABLE:
    case KE_NOT_LEADER_OR_FOLLOWER:
    case KE_FENCED_LEADER_EPOCH:
    case KE_UNKNOWN_LEADER_EPOCH:
    case KE_OFFSET_NOT_AVAILABLE:
    case KE_REPLICA_NOT_AVAILABLE:
    case KE_REQUEST_TIMED_OUT:
    case KE_NETWORK_EXCEPTION:
    case KE_NOT_ENOUGH_REPLICAS:
    case KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case KE_COORDINATOR_LOAD_IN_PROGRESS:
    case KE_COORDINATOR_NOT_AVAILABLE:
    case KE_KAFKA_STORAGE_ERROR: return true;
    default: return false;
    }
}

/* With `only`, the request is about that topic alone, unless somebody has a doubt. */
static void await_answer(struct routes *routes, const struct routed_topic *only, int64_t until_ms)
{
    int64_t before = routes->answers;
    routes->sought = only;
    schedule(routes);
    while (routes->answers == before && client_now(routes->client) < until_ms)
        client_turn(routes->client, until_ms);
    routes->sought = NULL;
}

void routes_await(struct routes *routes, int64_t until_ms)
{
    routes_doubt(routes);
    await_answer(routes, NULL, until_ms);
}

/*
 * Can the command begin? `since_ms` is when it began to wait. An election takes less than ELECTION_MS, so who
 * is without a leader then lacks the broker that has its records, and the user hears of it once.
 */
static bool is_led(const struct routes *routes, const struct routed_topic *topic, int64_t since_ms,
                   bool *said)
{
    int32_t lacking = 0;
    bool any = false;
    for (int32_t i = 0; i < topic->known; i++)
        any |= topic->partitions[i].leader >= 0;
    while (lacking < topic->known && topic->partitions[lacking].leader >= 0)
        lacking++;
    if (topic->error || topic->known == 0 || lacking == topic->known || (any && routes->writing) ||
        routes->needs_no_leaders)
        return !topic->error && topic->known > 0;
    if (client_now(routes->client) - since_ms < ELECTION_MS)
        return false;
    if (!*said)
        fprintf(stderr,
                "cairn: %s-%d has no leader: no replica that has all committed records is online. See `cairn "
                "doctor`\n",
                topic->name, lacking);
    *said = true;
    return routes->partial;
}

/* The first answer of all. The cluster may be about to start, so it has time, but the user hears of it. */
static void wait_for_anybody(struct routes *routes, int64_t until_ms)
{
    struct client *client = routes->client;
    routes_await(routes, client_now(client) + NOTICE_MS);
    if (routes->answers > 0)
        return;
    if (!client->silent)
        client->silent = client->peers.items[0];
    if (!client->complained) {
        fprintf(stderr, "cairn: no response yet from %s\n", client_silence(client));
        routes_await(routes, until_ms);
    }
    if (routes->answers > 0)
        return;
    if (!client->complained)
        fprintf(stderr, "cairn: timed out waiting for a response from the bootstrap servers: %s\n",
                client_silence(client));
    exit(1);
}

static struct routed_topic *topic_named(struct routes *routes, struct str name)
{
    struct routed_topic *topic = map_get_str(&routes->topics, name);
    if (!topic) {
        topic = mem_zalloc(sizeof *topic);
        topic->name = mem_copy_text(name.data, (size_t)name.size);
        map_put_str(&routes->topics, name, topic);
    }
    return topic;
}

struct routed_topic *routes_add(struct routes *routes, struct str name)
{
    if (!map_get_str(&routes->topics, name))
        routes_doubt(routes);
    return topic_named(routes, name);
}

bool routes_grow(struct routed_topic *topic)
{
    if (topic->known <= topic->count)
        return false;
    topic->count = topic->known;
    return true;
}

struct routed_topic *routes_find(struct routes *routes, const char *name, bool create)
{
    struct routed_topic *topic = topic_named(routes, str_of(name));
    topic->create |= create;
    int64_t start = client_now(routes->client), until = start + routes->find_ms;
    bool said = false;
    if (routes->answers == 0)
        wait_for_anybody(routes, until);
    else if (is_stale(routes))
        routes_await(routes, until);
    else if (topic->error || !topic->known)
        await_answer(routes, topic, until);
    for (; client_now(routes->client) < until; await_answer(routes, topic, until)) {
        /* A topic that was made a moment ago may not have come round yet. */
        bool missing = topic->error == KE_UNKNOWN_TOPIC_OR_PARTITION && !create;
        bool is_absent = missing && client_now(routes->client) - start > CREATED_MS;
        if (is_absent && routes->awaits_topics)
            return NULL;
        if (is_absent || (topic->error && !routes_heal(topic->error)))
            break;
        if (!is_led(routes, topic, start, &said))
            continue;
        if (!topic->count)
            routes_grow(topic);
        return topic;
    }
    if (routes->goes_on || (routes->awaits_topics && topic->error == KE_UNKNOWN_TOPIC_OR_PARTITION))
        return NULL;
    client_complain("topic", str_of(name), topic->error ? topic->error : KE_LEADER_NOT_AVAILABLE, STR_NULL);
    exit(1);
}

/* ---- offsets by time ---- */

/* Asks each leader once about all of its partitions. Yields whether some are still open. */
static bool ask_offsets(struct routes *routes, const struct routed_topic *topic,
                        const struct offset_query *query)
{
    struct arena arena = {0};
    void *response;
    for (size_t i = 0; i < query->count; i++)
        query->items[i].leader = topic->partitions[query->items[i].id.index].leader;

    for (const struct offset_batch *batch = offsets_plan(query, &arena); batch; batch = batch->next)
        if (if_callable(routes, client_peer(routes->client, batch->leader)) &&
            !client_ask(routes->client, batch->leader, API_LIST_OFFSETS, 7, &batch->request, &arena,
                        &response))
            offsets_take(batch, response);
    arena_free(&arena);

    bool left = false;
    for (size_t i = 0; i < query->count; i++)
        if (routes_heal(query->items[i].error))
            left = true;
        else if (!routes->goes_on && client_complain("cannot list the offsets of", str_of(topic->name),
                                                     query->items[i].error, STR_NULL))
            exit(1);
    return left;
}

/* `query` has the timestamp and the isolation level, and no items yet. */
static void list_offsets(struct routes *routes, struct routed_topic *topic, struct offset_query query,
                         int64_t *offsets)
{
    query.items = mem_alloc((size_t)topic->count * sizeof *query.items);
    int64_t until = client_now(routes->client) + CALL_MS;
    for (int32_t i = 0; i < topic->count; i++) {
        if (i < topic->known && (!routes->partial || topic->partitions[i].leader >= 0))
            query.items[query.count++] =
                offsets_lookup((struct topic_partition_id){str_of(topic->name), i}, -1);
        offsets[i] = -1;
    }
    while (ask_offsets(routes, topic, &query) &&
           !(routes->fickle && topic->error == KE_UNKNOWN_TOPIC_OR_PARTITION)) {
        if (client_now(routes->client) >= until) {
            if (routes->goes_on)
                break;
            client_complain("cannot list the offsets of", str_of(topic->name), KE_LEADER_NOT_AVAILABLE,
                            STR_NULL);
            exit(1);
        }
        routes_await(routes, until);
    }
    for (size_t i = 0; i < query.count; i++)
        offsets[query.items[i].id.index] = query.items[i].offset;
    mem_free(query.items);
}

void routes_offsets(struct routes *routes, struct routed_topic *topic, int64_t timestamp, int64_t *offsets)
{
    list_offsets(routes, topic,
                 (struct offset_query){.timestamp = timestamp, .read_committed = routes->committed}, offsets);
}

void routes_plan(struct routes *routes, struct routed_topic *topic, struct when when, struct reset *reset)
{
    static const enum reset_target targets[] = {[WHEN_EARLIEST] = RESET_EARLIEST,
                                                [WHEN_LATEST] = RESET_LATEST,
                                                [WHEN_OFFSET] = RESET_OFFSET,
                                                [WHEN_LAST] = RESET_LAST,
                                                [WHEN_TIME] = RESET_TIMESTAMP};
    size_t first = reset->partitions.count;
    reset->target = targets[when.kind];
    reset->value = when.value;
    for (int32_t i = 0; i < topic->count; i++)
        reset_add(reset, (struct topic_partition_id){str_of(topic->name), i}, -1);

    /* An offset or a time inside an open transaction must not be moved back to where that begins. */
    bool committed = routes->committed && (when.kind == WHEN_LATEST || when.kind == WHEN_LAST);
    int64_t timestamp, *found = mem_alloc((size_t)topic->count * sizeof *found);
    for (enum reset_lookup kind = RESET_START; kind < RESET_LOOKUPS; kind++) {
        if (!reset_needs(reset, kind, &timestamp))
            continue;
        list_offsets(routes, topic,
                     (struct offset_query){.timestamp = timestamp, .read_committed = committed}, found);
        for (size_t i = first; i < reset->partitions.count; i++)
            reset->partitions.items[i].found[kind] = found[i - first];
    }
    mem_free(found);

    reset_plan(reset);
}

void routes_places(struct routes *routes, struct routed_topic *topic, struct when when, int64_t *offsets)
{
    struct reset reset = {0};
    routes_plan(routes, topic, when, &reset);
    for (size_t i = 0; i < reset.partitions.count; i++)
        offsets[i] = reset.partitions.items[i].offset;
    vec_free(&reset.partitions);
}
