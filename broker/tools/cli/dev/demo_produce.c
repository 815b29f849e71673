/* demo_produce.c - the demo's topics, and a shop that writes to them; see demo.h. */
#include "broker/base/metadata/tables.h"
#include "broker/tools/cli/dev/demo.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/writer.h"
#include "common/prng.h"
#include "protocol/list_offsets.h"

#include <stdio.h>

enum { ORDER_EVERY_MS = 50, ORDERS_AT_ONCE = 4, FIRST_NUMBER = 1000, CUSTOMERS = 500 };
/* The console's charts scale to their highest 2 seconds, so the first orders are no more than that time's. */
enum { FIRST_ORDERS = 2000 / ORDER_EVERY_MS };
enum { GIVE_UP_MS = 15000, RETRY_MS = 20, TOPIC_RESOURCE = 2 };
enum { ORDERS, PAYMENTS, STOCK, SHIPMENTS, TOPICS };

/* The configs keep each partition within a few MiB. */
static const struct sample_topic {
    const char *name;
    int32_t partitions;
    const char *configs[3][2];
} topics[TOPICS] = {
    [ORDERS] = {DEMO_ORDERS,
                6,
                {{"cleanup.policy", "delete"}, {"segment.bytes", "1048576"}, {"retention.bytes", "2097152"}}},
    [PAYMENTS] = {DEMO_PAYMENTS,
                  3,
                  {{"cleanup.policy", "delete"},
                   {"segment.bytes", "1048576"},
                   {"retention.bytes", "2097152"}}},
    [STOCK] = {DEMO_STOCK,
               1,
               {{"cleanup.policy", "compact"}, {"segment.bytes", "1048576"}, {"segment.ms", "600000"}}},
    [SHIPMENTS] = {DEMO_SHIPMENTS,
                   1,
                   {{"cleanup.policy", "delete"},
                    {"segment.bytes", "1048576"},
                    {"retention.bytes", "2097152"}}},
};

static const struct product {
    const char *name;
    int cents;
} products[] = {{"backpack", 8900}, {"boots", 14950}, {"compass", 2400}, {"headlamp", 3590},
                {"map", 1200},      {"rope", 6450},   {"stove", 5200},   {"tent", 27900}};

struct shop {
    struct client *client;
    struct routes routes;
    struct writer *writers[TOPICS];
    int topic_count;            /* Without a schema registry, SHIPMENTS is left out. */
    struct demo_schema *schema; /* It is NULL while no shipments are written. */
    struct prng prng;
    int64_t order_count;
};

/* ---- topics ---- */

/* A topic that exists is left as it is. */
static bool create_topic(struct client *client, const struct sample_topic *sample)
{
    struct arena arena = {0};
    struct create_topics_request *request = wire_new(&arena, create_topics_request);
    wire_array(&arena, &request->topics, create_topics_request_topic, 1);
    struct create_topics_request_topic *topic = &request->topics.items[0];
    topic->name = str_of(sample->name);
    topic->num_partitions = sample->partitions;
    topic->replication_factor = -1;

    wire_array(&arena, &topic->configs, create_topics_request_config, (int32_t)countof(sample->configs));
    for (size_t i = 0; i < countof(sample->configs); i++)
        topic->configs.items[i] = (struct create_topics_request_config){str_of(sample->configs[i][0]),
                                                                        str_of(sample->configs[i][1])};

    const struct create_topics_response *response =
        client_must_ask(client, ANY_BROKER, API_CREATE_TOPICS, 7, request, &arena);
    const struct create_topics_response_topic *result = client_first(response->topics);
    bool exists = result->error_code == KE_TOPIC_ALREADY_EXISTS ||
                  !client_complain("cannot create", topic->name, result->error_code, result->error_message);
    arena_free(&arena);
    return exists;
}

/* The groups commit every second, and only full segments are compacted, which by default have 100 MiB. */
static bool limit_offsets_topic(struct client *client)
{
    int32_t coordinator;
    int64_t until_ms = client_now(client) + GIVE_UP_MS;
    while (cluster_coordinator(client, COORDINATOR_OF_GROUP, DEMO_HEALTHY_GROUP, &coordinator) &&
           client_now(client) < until_ms)
        cluster_pause(client, RETRY_MS); /* The first request creates the topic. */

    struct arena arena = {0};
    const struct str name = STR("__consumer_offsets");
    const struct config_change change = {STR("segment.bytes"), STR("4194304")};
    const struct incremental_alter_configs_response_response *result =
        cluster_alter(client, &arena, TOPIC_RESOURCE, name, &change, 1);
    bool is_set =
        !client_complain("cannot set segment.bytes of", name, result->error_code, result->error_message);
    arena_free(&arena);
    return is_set;
}

/* The demo goes without it in a cluster that has no iceberg.url. */
static void enable_table(struct client *client)
{
    const struct config_change changes[] = {{STR(TABLE_ENABLE), STR("true")},
                                            {STR(TABLE_INTERVAL), STR("10000")},
                                            {STR(TABLE_RETENTION), STR("3600000")},
                                            {STR(TABLE_SNAPSHOT_RETENTION), STR("300000")}};
    struct arena arena = {0};

    cluster_alter(client, &arena, TOPIC_RESOURCE, STR(DEMO_SHIPMENTS), changes, (int32_t)countof(changes));
    arena_free(&arena);
}

static int64_t count_records(struct routes *routes, struct routed_topic *topic)
{
    int64_t count = 0, *ends = mem_alloc((size_t)topic->count * sizeof *ends);
    routes_offsets(routes, topic, OFFSET_LATEST, ends);
    for (int32_t i = 0; i < topic->count; i++)
        count += ends[i];
    mem_free(ends);
    return count;
}

/* ---- records ---- */

static int pick(struct shop *shop, size_t count)
{
    return (int)prng_below(&shop->prng, count);
}

/* A null value is a tombstone. While the writer has no room, records are left out. */
static void put(struct writer *writer, int64_t timestamp, struct str key, struct str value)
{
    static const char type[] = "application/json";
    const struct record_header header = {STR("content-type"), {(const uint8_t *)type, sizeof type - 1}};
    writer_put(writer, ANY_PARTITION,
               &(struct record_data){.timestamp = timestamp,
                                     .key = {(const uint8_t *)key.data, key.size},
                                     .value = {(const uint8_t *)value.data, value.size},
                                     .headers = &header,
                                     .header_count = value.size >= 0});
}

static void put_shipment(struct shop *shop, int64_t timestamp, struct str order, struct arena *arena)
{
    static const char *const carriers[] = {"POST", "POST", "COURIER", "FREIGHT"};
    static const char *const cities[] = {"Ghent", "Graz", "Kraków", "Leeds", "Lisbon", "Oslo", "Turin"};
    const char *carrier = carriers[pick(shop, countof(carriers))],
               *city = cities[pick(shop, countof(cities))];
    struct str json =
        arena_printf(arena, "{\"order\":\"%s\",\"carrier\":\"%s\",\"city\":\"%s\",\"grams\":%d}", order.data,
                     carrier, city, 100 + 10 * pick(shop, 500));

    struct str value = demo_schema_encode(shop->schema, json);
    if (value.size < 0) {
        demo_schema_free(shop->schema);
        shop->schema = NULL;
        return;
    }

    writer_put(shop->writers[SHIPMENTS], ANY_PARTITION,
               &(struct record_data){.timestamp = timestamp,
                                     .key = {(const uint8_t *)order.data, order.size},
                                     .value = {(const uint8_t *)value.data, value.size}});
}

static void put_order(struct shop *shop, int64_t timestamp)
{
    static const char *const methods[] = {"card", "card", "invoice", "transfer"};
    const struct product *product = &products[pick(shop, countof(products))];
    int quantity = 1 + pick(shop, 3), cents = quantity * product->cents;
    struct arena arena = {0};
    struct str order = arena_printf(&arena, "A-%lld", FIRST_NUMBER + (long long)shop->order_count++);
    struct str customer = arena_printf(&arena, "customer-%d", 1 + pick(shop, CUSTOMERS));

    put(shop->writers[ORDERS], timestamp, customer,
        arena_printf(&arena,
                     "{\"order\":\"%s\",\"customer\":\"%s\",\"product\":\"%s\",\"quantity\":%d,\"cents\":%d}",
                     order.data, customer.data, product->name, quantity, cents));

    const char *method = methods[pick(shop, countof(methods))],
               *status = pick(shop, 20) ? "paid" : "declined";
    put(shop->writers[PAYMENTS], timestamp, order,
        arena_printf(&arena, "{\"order\":\"%s\",\"method\":\"%s\",\"cents\":%d,\"status\":\"%s\"}",
                     order.data, method, cents, status));

    if (shop->order_count % 5 == 0) {
        int left = pick(shop, 40);
        struct str stock = arena_printf(&arena, "{\"product\":\"%s\",\"in_stock\":%d}", product->name, left);
        put(shop->writers[STOCK], timestamp, str_of(product->name), left ? stock : STR_NULL);
    }

    if (shop->schema && shop->order_count % 2 == 0)
        put_shipment(shop, timestamp, order, &arena);
    arena_free(&arena);
}

/* Returns false if a writer has given up. */
static bool deliver(struct shop *shop)
{
    for (int i = 0; i < shop->topic_count; i++)
        writer_flush(shop->writers[i]);

    for (int i = 0; i < shop->topic_count; i++) {
        const struct writer *writer = shop->writers[i];
        while (!writer_idle(writer))
            client_turn(shop->client, INT64_MAX);
        if (writer->failure.size) {
            fprintf(stderr, "cairn: cannot produce to %.*s\n", (int)writer->failure.size,
                    writer->failure.data);
            return false;
        }
    }
    return true;
}

/* ---- the worker ---- */

static void run(struct shop *shop, const struct demo_worker *worker)
{
    struct env *env = &shop->client->shell.env;
    env->ops->random(env, &shop->prng.state, sizeof shop->prng.state);
    shop->order_count = count_records(&shop->routes, shop->writers[ORDERS]->topic);

    /* A new shop begins with a past, so that each topic has records and a group lags at once. */
    int64_t now_ms = env_wall(env);
    for (int64_t left = shop->order_count ? 0 : FIRST_ORDERS; left > 0; left--)
        put_order(shop, now_ms - left * ORDER_EVERY_MS);
    if (!deliver(shop))
        return;
    worker->on_ready();

    do {
        cluster_pause(shop->client, ORDERS_AT_ONCE * ORDER_EVERY_MS);
        for (int left = 1 + pick(shop, 2 * ORDERS_AT_ONCE - 1); left > 0; left--)
            put_order(shop, env_wall(env));
    } while (deliver(shop));
}

static bool create_topics(const struct shop *shop)
{
    for (int i = 0; i < shop->topic_count; i++)
        if (!create_topic(shop->client, &topics[i]))
            return false;

    if (shop->schema)
        enable_table(shop->client);
    return limit_offsets_topic(shop->client);
}

void demo_produce(const struct demo_worker *worker)
{
    struct shop shop = {.client = worker->client, .schema = demo_schema_register(worker->client)};
    shop.topic_count = shop.schema ? TOPICS : SHIPMENTS;
    if (!create_topics(&shop)) {
        demo_schema_free(shop.schema);
        return;
    }

    routes_init(&shop.routes, shop.client);
    for (int i = 0; i < shop.topic_count; i++)
        shop.writers[i] = writer_new(&shop.routes, routes_find(&shop.routes, topics[i].name, false),
                                     &(struct writer_how){.all = true, .give_up_ms = GIVE_UP_MS});

    run(&shop, worker);

    for (int i = 0; i < shop.topic_count; i++)
        writer_free(shop.writers[i]);
    routes_free(&shop.routes);
    demo_schema_free(shop.schema);
}
