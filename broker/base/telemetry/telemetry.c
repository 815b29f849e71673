/* telemetry.c - who may send what, and what is kept of it; see telemetry.h. */
#include "broker/base/telemetry/telemetry.h"

#include "protocol/kafka_error.h"

enum { SILENCE_MIN_MS = 60000, SWEEP_MS = 1000, UNPACKED_MAX = 2 * 1024 * 1024, TRAIT_MAX = 255 };
static const int64_t NEVER = INT64_MIN / 4;

/* ---- clients come and go ---- */

static void drop_figures(struct telemetry *telemetry, struct telemetry_client *client)
{
    telemetry->bytes -= client->figures.packed.cap;
    figures_free(&client->figures);
    client->told_ms = -1;
}

static void forget(struct telemetry *telemetry, struct telemetry_client *client)
{
    drop_figures(telemetry, client);
    list_unlink(&client->link);
    map_remove(&telemetry->by_id, client->id.bytes, sizeof client->id.bytes);
    if (map_get_int(&telemetry->by_conn, (intptr_t)client->conn) == client)
        map_remove_int(&telemetry->by_conn, (intptr_t)client->conn);
    mem_free(client->texts);
    mem_free(client);
}

static void note_traits(struct telemetry_client *client, const struct str traits[TRAITS])
{
    char id[UUID_TEXT];
    struct buf texts = {0};
    int32_t at[TRAITS];
    memcpy(client->traits, traits, sizeof client->traits);
    client->traits[TRAIT_INSTANCE] = str_of(uuid_print(client->id, id));
    for (int i = 0; i < TRAITS; i++) {
        struct str *trait = &client->traits[i];
        trait->size = trait->size < TRAIT_MAX ? trait->size : TRAIT_MAX;
        at[i] = (int32_t)texts.size;
        if (trait->size > 0)
            buf_put(&texts, trait->data, (size_t)trait->size);
    }
    mem_free(client->texts);
    client->texts = (char *)texts.data; /* There is an id at least. */
    for (int i = 0; i < TRAITS; i++)
        client->traits[i].data = client->texts + at[i];
}

/* One program has one id: who goes on under another one does not fill the memory with them. */
static void note_conn(struct telemetry *telemetry, struct telemetry_client *client,
                      const struct telemetry_caller *caller)
{
    struct telemetry_client *other = map_get_int(&telemetry->by_conn, (intptr_t)caller->conn);
    if (other == client)
        return;
    if (other)
        forget(telemetry, other);
    if (client->conn)
        map_remove_int(&telemetry->by_conn, (intptr_t)client->conn);
    map_put_int(&telemetry->by_conn, (intptr_t)caller->conn, client);
    client->conn = caller->conn;
    note_traits(client, caller->traits);
}

/* It is asked for what holds now. What it did before does not count any more. */
static void begin(struct telemetry *telemetry, struct telemetry_client *client)
{
    struct wanted wanted = {.id = 0};
    subscriptions_match(&telemetry->subscriptions, client->id, client->traits, &wanted);
    client->version = telemetry->subscriptions.version;
    client->subscription_id = wanted.id;
    client->interval_ms = wanted.interval_ms;
    client->asked_ms = client->pushed_ms = NEVER;
    client->invited = client->terminating = false;
    client->error = KE_NONE;
    if (wanted.metrics.count == 0)
        drop_figures(telemetry, client);
    vec_free(&wanted.metrics);
}

static struct telemetry_client *create(struct telemetry *telemetry, struct uuid id)
{
    struct telemetry_client *client = mem_zalloc(sizeof *client);
    if (telemetry->by_id.count == TELEMETRY_CLIENTS_MAX)
        forget(telemetry, (struct telemetry_client *)(void *)telemetry->clients.next);
    client->id = id;
    client->told_ms = -1;
    map_put(&telemetry->by_id, id.bytes, sizeof id.bytes, client);
    return client;
}

/* NULL: nobody is asked for anything. */
static struct telemetry_client *find(struct telemetry *telemetry, const struct image *image,
                                     const struct telemetry_caller *caller)
{
    subscriptions_update(&telemetry->subscriptions, image);
    if (caller->now_ms - telemetry->swept_ms >= SWEEP_MS)
        telemetry_sweep(telemetry, caller->now_ms);
    struct telemetry_client *client = map_get(&telemetry->by_id, caller->id.bytes, sizeof caller->id.bytes);
    if (telemetry->subscriptions.list.count == 0) {
        if (client)
            forget(telemetry, client);
        return NULL;
    }
    if (!client)
        client = create(telemetry, caller->id);
    note_conn(telemetry, client, caller);
    if (client->version != telemetry->subscriptions.version)
        begin(telemetry, client);
    client->heard_ms = caller->now_ms;
    list_unlink(&client->link);
    list_push(&telemetry->clients, &client->link);
    return client;
}

void telemetry_sweep(struct telemetry *telemetry, int64_t now_ms)
{
    telemetry->swept_ms = now_ms;
    list_each_safe(&telemetry->clients, link) {
        struct telemetry_client *client = (struct telemetry_client *)(void *)link;
        int64_t patience_ms = (int64_t)client->interval_ms * 3;
        if (now_ms - client->heard_ms > (patience_ms > SILENCE_MIN_MS ? patience_ms : SILENCE_MIN_MS))
            forget(telemetry, client);
    }
}

void telemetry_conn_closed(struct telemetry *telemetry, const void *conn)
{
    struct telemetry_client *client = map_get_int(&telemetry->by_conn, (intptr_t)conn);
    if (client)
        forget(telemetry, client);
}

/* ---- what is wanted ---- */

int16_t telemetry_ask(struct telemetry *telemetry, const struct image *image,
                      const struct telemetry_caller *caller, struct wanted *wanted)
{
    struct telemetry_client *client = find(telemetry, image, caller);
    if (client) {
        int64_t last_ms = client->asked_ms > client->pushed_ms ? client->asked_ms : client->pushed_ms;
        bool sent_back =
            client->error == KE_UNKNOWN_SUBSCRIPTION_ID || client->error == KE_UNSUPPORTED_COMPRESSION_TYPE;
        if (caller->now_ms - last_ms < client->interval_ms && !sent_back) {
            telemetry->throttled++;
            return KE_THROTTLING_QUOTA_EXCEEDED;
        }
        client->asked_ms = caller->now_ms;
        client->invited = true;
        client->error = KE_NONE;
    }
    subscriptions_match(&telemetry->subscriptions, caller->id, client ? client->traits : caller->traits,
                        wanted);
    if (client) { /* It may have come by another way than the last time. */
        client->subscription_id = wanted->id;
        client->interval_ms = wanted->interval_ms;
    }
    return KE_NONE;
}

/* ---- what comes ---- */

static int16_t check(struct telemetry *telemetry, struct telemetry_client *client, int64_t now_ms,
                     const struct telemetry_push *push)
{
    if (client->terminating)
        return KE_INVALID_REQUEST;
    bool in_time = client->invited || now_ms - client->pushed_ms >= client->interval_ms;
    if (in_time) {
        client->pushed_ms = now_ms;
        client->invited = false;
    } else if (!push->terminating) {
        telemetry->throttled++;
        return KE_THROTTLING_QUOTA_EXCEEDED;
    }
    if (push->subscription_id != client->subscription_id) {
        telemetry->unknown_subscriptions++;
        return KE_UNKNOWN_SUBSCRIPTION_ID;
    }
    if (push->compression < 0 || push->compression >= CODEC_COUNT)
        return KE_UNSUPPORTED_COMPRESSION_TYPE;
    return push->metrics.size > push->max_bytes ? KE_TELEMETRY_TOO_LARGE : KE_NONE;
}

/* What it says now is all that it says: a series that is missing has ended. */
static int16_t keep(struct telemetry *telemetry, struct telemetry_client *client, int64_t now_ms,
                    const struct telemetry_push *push)
{
    struct figures figures = {.count = 0};
    size_t others = telemetry->bytes - client->figures.packed.cap;
    size_t room = others < TELEMETRY_MEMORY_MAX ? TELEMETRY_MEMORY_MAX - others : 0;
    size_t unpacked_max = push->max_bytes > UNPACKED_MAX ? (size_t)push->max_bytes : UNPACKED_MAX;
    enum err err = figures_read((enum codec)push->compression, push->metrics, unpacked_max,
                                room < TELEMETRY_OF_ONE_MAX ? room : TELEMETRY_OF_ONE_MAX, &figures);
    if (err) {
        figures_free(&figures);
        return err == ERR_LIMIT ? KE_TELEMETRY_TOO_LARGE : KE_INVALID_RECORD;
    }
    drop_figures(telemetry, client);
    client->figures = figures;
    client->told_ms = now_ms;
    telemetry->bytes += figures.packed.cap;
    return KE_NONE;
}

/* Who has not asked here, and did not tell here the last time, comes from another broker. */
static int64_t counted_since(const struct telemetry_client *client, int64_t now_ms)
{
    if (client->invited)
        return now_ms;
    bool stays = client->told_ms >= 0 && now_ms - client->told_ms < 2 * (int64_t)client->interval_ms;
    return stays ? client->since_ms : now_ms + client->interval_ms;
}

int16_t telemetry_push(struct telemetry *telemetry, const struct image *image,
                       const struct telemetry_caller *caller, const struct telemetry_push *push)
{
    struct telemetry_client *client = find(telemetry, image, caller);
    if (!client) {
        telemetry->unknown_subscriptions++;
        return KE_UNKNOWN_SUBSCRIPTION_ID;
    }
    int64_t since_ms = counted_since(client, caller->now_ms);
    client->error = check(telemetry, client, caller->now_ms, push);
    client->terminating = push->terminating;
    if (!client->error && push->metrics.size > 0) {
        client->error = keep(telemetry, client, caller->now_ms, push);
        client->since_ms = client->error ? client->since_ms : since_ms;
    }
    return client->error;
}

/* ---- the whole ---- */

void telemetry_init(struct telemetry *telemetry)
{
    *telemetry = (struct telemetry){.subscriptions.stale = true};
    list_init(&telemetry->clients);
}

void telemetry_free(struct telemetry *telemetry)
{
    list_each_safe(&telemetry->clients, link)
        forget(telemetry, (struct telemetry_client *)(void *)link);
    map_free(&telemetry->by_id);
    map_free(&telemetry->by_conn);
    subscriptions_free(&telemetry->subscriptions);
}
