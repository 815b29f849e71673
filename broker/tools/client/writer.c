/* writer.c - see writer.h. */
#include "broker/tools/client/writer.h"

#include "common/murmur2.h"
#include "common/sort.h"
#include "protocol/record_iter.h"
#include <stdio.h>
#include <stdlib.h>

enum { BATCH_LEAST = 16 * 1024, RECORD_OVERHEAD = 32, ANSWER_MS = 30000 };

struct batch {
    struct list link; /* First: in lane->sealed. */
    struct lane *lane;
    struct buf data;
    int64_t first; /* Number of its first record in the lane. */
    int32_t count;
    size_t plain_size; /* Of its records before compression. */
    int64_t opened_ms, born_ms, sent_ms;
    bool sent, tried; /* The latter stays when it has to go again. */
    int unsettled;    /* Attempts that may have written it: all but those that were rejected for certain. */
    struct writer_ranges numbers;
};

/* What goes to one partition. */
struct lane {
    struct writer *writer;
    int32_t partition;
    struct batch_writer open;
    struct writer_ranges open_numbers;
    int64_t opened_ms;
    struct list sealed; /* Not acknowledged yet, oldest first. */
    int sealed_count, in_flight;
    bool again; /* One failed: all of them go out again when the answers are in and the routes were asked. */
    bool known; /* The log has something of ours, so it refuses gaps. */
    int16_t error; /* Why the last one failed. */
    int64_t next;  /* Number of the first record that is not sealed yet. */
    int32_t sent_to;
    int64_t sent_ms;
};

static void pump(struct lane *lane);
static void split(struct batch *batch);

/* ---- beginning and end ---- */

static void get_id(struct writer *writer)
{
    struct client *client = writer->routes->client;
    struct init_producer_id_response *response;
    int64_t until = client_now(client) + CALL_MS;
    do {
        struct arena arena = {0};
        struct init_producer_id_request *request = wire_new(&arena, init_producer_id_request);
        request->transactional_id = STR_NULL;
        request->transaction_timeout_ms = INT32_MAX;
        response = client_must_ask(client, ANY_BROKER, API_INIT_PRODUCER_ID, 4, request, &arena);
        writer->id = response->producer_id;
        writer->epoch = response->producer_epoch;
        int16_t error = response->error_code;
        arena_free(&arena);
        if (!error)
            return;
        if (!routes_heal(error) || client_now(client) > until)
            exit(client_complain("cannot get a producer id for", str_of(writer->topic->name), error,
                                 STR_NULL));
    } while (true);
}

/* The topic's max.message.bytes, so that no batch is refused for what it gathered. */
static int64_t largest_batch(struct writer *writer)
{
    struct arena arena = {0};
    struct describe_configs_request *request = wire_new(&arena, describe_configs_request);
    void *body;
    int64_t most = INT32_MAX;
    wire_array(&arena, &request->resources, describe_configs_request_resource, 1);
    struct describe_configs_request_resource *resource = &request->resources.items[0];
    resource->resource_type = 2;
    resource->resource_name = str_of(writer->topic->name);
    struct str *key = arena_alloc(&arena, sizeof *key);
    *key = STR("max.message.bytes");
    resource->configuration_keys.items = key;
    resource->configuration_keys.count = 1;
    if (!client_ask(writer->routes->client, ANY_BROKER, API_DESCRIBE_CONFIGS, 4, request, &arena, &body)) {
        const struct describe_configs_response *response = body;
        if (response->results.count == 1 && response->results.items[0].configs.count == 1) {
            struct str value = arena_str(&arena, response->results.items[0].configs.items[0].value);
            most = value.size > 0 ? atoll(value.data) : most;
        }
    }
    arena_free(&arena);
    return most;
}

static void add_lanes(struct writer *writer)
{
    while (writer->lanes.count < (size_t)writer->topic->count) {
        struct lane *lane = mem_zalloc(sizeof *lane);
        lane->writer = writer;
        lane->partition = (int32_t)writer->lanes.count;
        list_init(&lane->sealed);
        vec_push(&writer->lanes, lane);
    }
    /* Many partitions share the same memory. */
    size_t fair = WRITER_BYTES / (writer->lanes.count * (WRITER_IN_FLIGHT + 1));
    fair = fair < BATCH_LEAST ? BATCH_LEAST : fair;
    writer->batch_max = fair < writer->batch_max ? fair : writer->batch_max;
}

static void free_batch(struct batch *batch)
{
    struct lane *lane = batch->lane;
    list_unlink(&batch->link);
    lane->sealed_count--;
    lane->writer->bytes -= batch->data.size;
    lane->writer->open -= lane->sealed_count == 0 && lane->open.count == 0;
    buf_free(&batch->data);
    vec_free(&batch->numbers);
    mem_free(batch);
}

void writer_free(struct writer *writer)
{
    writer->closing = true;
    timer_cancel(&writer->routes->client->timers, &writer->timer);
    for (size_t i = 0; i < writer->lanes.count; i++) {
        struct lane *lane = writer->lanes.items[i];
        if (lane->in_flight)
            peer_disconnect(client_peer(writer->routes->client, lane->sent_to));
        while (!list_empty(&lane->sealed))
            free_batch((struct batch *)(void *)lane->sealed.next);
        buf_free(&lane->open.records);
        vec_free(&lane->open_numbers);
        mem_free(lane);
    }
    vec_free(&writer->lanes);
    list_unlink(&writer->watch.link);
    buf_free(&writer->failure);
    mem_free(writer);
}

static void give_up(struct writer *writer, const struct batch *batch, int16_t error, struct str why)
{
    if (writer->failure.size)
        return;
    writer->failed_number = batch->numbers.items[0].first;
    writer->failed_count = batch->count;
    buf_printf(&writer->failure, "partition %d of %s: %s%s%.*s%s", batch->lane->partition,
               writer->topic->name, kafka_error_name(error), why.size > 0 ? " (" : "", STR_ARG(why),
               why.size > 0 ? ")" : "");
}

/* ---- answers ---- */

static void acknowledge(struct batch *batch, int64_t base_offset)
{
    struct writer *writer = batch->lane->writer;
    struct writer_ack ack = {batch->lane->partition, batch->count, batch->first, base_offset};
    const struct writer_range *last = &vec_last(&batch->numbers);
    if (last->first + last->count > writer->acked_number)
        writer->acked_number = last->first + last->count - 1;
    writer->acked_count += batch->count;

    batch->lane->known = true;
    free_batch(batch);
    if (writer->how.acked)
        writer->how.acked(writer->how.context, &ack);
}

/* Other errors may follow the append, as NOT_LEADER_OR_FOLLOWER does when the leader changes before the
 * commit. */
static bool precedes_append(int16_t error)
{
    switch (error) {
    case KE_MESSAGE_TOO_LARGE:
    case KE_RECORD_LIST_TOO_LARGE:
    case KE_CORRUPT_MESSAGE:
    case KE_INVALID_RECORD:
    case KE_INVALID_TIMESTAMP:
    case KE_INVALID_TOPIC_EXCEPTION:
    case KE_POLICY_VIOLATION:
    case KE_TOPIC_AUTHORIZATION_FAILED:
    case KE_CLUSTER_AUTHORIZATION_FAILED:
    case KE_NOT_ENOUGH_REPLICAS:
    case KE_OUT_OF_ORDER_SEQUENCE_NUMBER: return true;
    default: return false;
    }
}

static void refused(struct batch *batch, int16_t error, struct str why)
{
    struct lane *lane = batch->lane;
    struct writer *writer = lane->writer;
    bool oldest = lane->sealed.next == &batch->link;
    bool too_large = error == KE_MESSAGE_TOO_LARGE || error == KE_RECORD_LIST_TOO_LARGE;
    bool follows_failure = !oldest && (too_large || error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    batch->unsettled -= precedes_append(error);
    writer->has_lost |= error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER && oldest;
    if (error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER && oldest)
        give_up(writer, batch, error, STR("acknowledged records are missing from the log"));
    else if (too_large && batch->count > 1 && !batch->unsettled)
        split(batch);
    else if (!follows_failure && !routes_heal(error))
        give_up(writer, batch, error, why);
    lane->error = error;
    lane->again = true;
}

static void on_reply(void *context, enum err err, void *body, struct arena *arena)
{
    struct batch *batch = context;
    struct lane *lane = batch->lane;
    struct writer *writer = lane->writer;
    const struct produce_response *response = body;
    const struct produce_response_partition *result = NULL;
    (void)arena;
    lane->in_flight--;
    writer->in_flight--;
    if (writer->closing)
        return;
    if (err == ERR_CLOSED && client_peer(writer->routes->client, lane->sent_to)->refused)
        batch->unsettled--; /* There was no connection to send it on. */
    if (!err) {
        tally_add(&writer->tallies.latency_ms, client_now(writer->routes->client) - batch->sent_ms);
        tally_add(&writer->tallies.throttle_ms, response->throttle_time_ms);
    }
    if (!err && response->topics.count == 1 && response->topics.items[0].partitions.count == 1)
        result = &response->topics.items[0].partitions.items[0];
    if (!result)
        refused(batch, KE_NETWORK_EXCEPTION, STR_NULL);
    else if (result->error_code && result->error_code != KE_DUPLICATE_SEQUENCE_NUMBER)
        refused(batch, result->error_code, result->error_message);
    else
        acknowledge(batch, result->base_offset);
    pump(lane);
}

/* ---- sending ---- */

static void note_sending(struct batch *batch, int64_t now)
{
    struct writer_tallies *tallies = &batch->lane->writer->tallies;
    int64_t size = (int64_t)batch->data.size;
    tally_add(&tallies->records, batch->count);
    tally_add(&tallies->bytes, size);
    tally_add(&tallies->queue_ms, now - batch->opened_ms);
    tally_add(&tallies->packed_ppm, (size - BATCH_HEADER) * 1000000 / (int64_t)batch->plain_size);
    tallies->retried += batch->tried ? batch->count : 0;
    batch->tried = true;
    batch->sent_ms = now;
}

static void send_batch(struct batch *batch, struct peer *peer)
{
    struct lane *lane = batch->lane;
    struct writer *writer = lane->writer;
    struct arena arena = {0};
    struct produce_request *request = wire_new(&arena, produce_request);
    request->transactional_id = writer->how.txn ? str_of(writer->how.txn->id) : STR_NULL;
    request->acks = writer->how.all ? -1 : 1;
    request->timeout_ms = ANSWER_MS;
    wire_array(&arena, &request->topics, produce_request_topic, 1);
    request->topics.items[0].name = str_of(writer->topic->name);
    wire_array(&arena, &request->topics.items[0].partitions, produce_request_partition, 1);
    request->topics.items[0].partitions.items[0].index = lane->partition;
    request->topics.items[0].partitions.items[0].records =
        (struct records){.data = batch->data.data, .size = (int32_t)batch->data.size};
    batch->sent = true;
    batch->unsettled++;
    lane->in_flight++;
    writer->in_flight++;
    lane->sent_to = writer->topic->partitions[lane->partition].leader;
    lane->sent_ms = client_now(writer->routes->client);
    note_sending(batch, lane->sent_ms);
    peer_call(peer,
              &(struct call){.on_reply = on_reply,
                             .context = batch,
                             .key = API_PRODUCE,
                             .version = 10,
                             .timeout_ms = ANSWER_MS + HANG_MS},
              request);
    arena_free(&arena);
}

/* Empties `records` and `numbers` into a new batch, which the caller links into lane->sealed. */
static struct batch *new_batch(struct lane *lane, int64_t first, struct batch_writer *records,
                               struct writer_ranges *numbers)
{
    struct writer *writer = lane->writer;
    struct batch *batch = mem_zalloc(sizeof *batch);
    struct batch_meta meta = BATCH_META_NONE;
    meta.attributes = (int16_t)(writer->how.codec | (writer->how.txn ? BATCH_TRANSACTIONAL : 0));
    if (writer->how.all) {
        meta.producer_id = writer->id;
        meta.producer_epoch = writer->epoch;
        meta.base_sequence = (int32_t)(first & INT32_MAX);
    }

    *batch = (struct batch){.lane = lane, .first = first, .count = records->count, .numbers = *numbers};
    *numbers = (struct writer_ranges){0};
    batch->plain_size = records->records.size;
    batch->born_ms = client_now(writer->routes->client);
    batch_finish(records, &meta, &batch->data);
    writer->bytes += batch->data.size;
    lane->sealed_count++;
    return batch;
}

static void seal(struct lane *lane)
{
    struct writer *writer = lane->writer;
    struct batch *batch = new_batch(lane, lane->next, &lane->open, &lane->open_numbers);
    batch->opened_ms = lane->opened_ms;
    writer->bytes -= batch->plain_size;
    lane->next += batch->count;
    list_push(&lane->sealed, &batch->link);
    if (writer->sticky == lane->partition)
        writer->sticky = (int32_t)((size_t)(lane->partition + 1) % writer->lanes.count);
}

static void pump(struct lane *lane)
{
    struct writer *writer = lane->writer;
    if (lane->again || writer->failure.size) {
        if (!lane->in_flight && !writer->failure.size)
            routes_doubt(writer->routes);
        return;
    }
    if (writer->flushing && lane->open.count && !lane->sealed_count)
        seal(lane);
    if (!lane->sealed_count)
        return;
    struct peer *peer = routes_leader(writer->routes, writer->topic, lane->partition);
    bool moved = lane->in_flight && lane->sent_to != writer->topic->partitions[lane->partition].leader;
    int most = writer->how.all && lane->known ? WRITER_IN_FLIGHT : 1;
    list_each(&lane->sealed, link) {
        struct batch *batch = (struct batch *)(void *)link;
        if (!peer || moved || lane->in_flight >= most)
            break;
        if (!batch->sent)
            send_batch(batch, peer);
    }
}

/* The cluster has said how things are: a good moment to try again what failed. */
static void on_routes(struct routes_watch *watch)
{
    struct writer *writer = (struct writer *)(void *)watch;
    struct client *client = writer->routes->client;
    for (size_t i = 0; i < writer->lanes.count; i++) {
        struct lane *lane = writer->lanes.items[i];
        const struct route *route = &writer->topic->partitions[i];
        if (lane->in_flight && client_now(client) - lane->sent_ms > HANG_MS && route->leader >= 0 &&
            route->leader != lane->sent_to)
            peer_disconnect(client_peer(client, lane->sent_to)); /* It hangs, and another one leads by now. */
        if (lane->again && !lane->in_flight &&
            routes_leader(writer->routes, writer->topic, lane->partition)) {
            lane->again = false;
            list_each(&lane->sealed, link)
                ((struct batch *)(void *)link)->sent = false;
        }
        pump(lane);
    }
}

/* An election takes less time: whoever is without a leader then lacks the broker that has its records. */
static void tell_of_waiting(struct writer *writer, const struct lane *lane)
{
    enum { ELECTION_MS = 3000 };
    const struct batch *oldest = (struct batch *)(void *)lane->sealed.next;
    if (writer->said || writer->topic->partitions[lane->partition].leader >= 0 ||
        client_now(writer->routes->client) - oldest->born_ms < ELECTION_MS)
        return;
    writer->said = true;
    fprintf(stderr, "cairn: waiting to produce: %s-%d has no leader. See `cairn doctor`\n",
            writer->topic->name, lane->partition);
}

static void look_for_trouble(struct timer *timer)
{
    struct writer *writer = container_of(timer, struct writer, timer);
    int64_t now = client_now(writer->routes->client);
    for (size_t i = 0; i < writer->lanes.count; i++) {
        struct lane *lane = writer->lanes.items[i];
        if (lane->in_flight && now - lane->sent_ms > HANG_MS)
            routes_doubt(writer->routes);
        if (lane->sealed_count)
            tell_of_waiting(writer, lane);
        if (lane->sealed_count &&
            now - ((struct batch *)(void *)lane->sealed.next)->born_ms > writer->how.give_up_ms)
            give_up(writer, (struct batch *)(void *)lane->sealed.next,
                    lane->error ? lane->error : KE_REQUEST_TIMED_OUT, STR("the delivery timeout expired"));
    }
    timer_set(&writer->routes->client->timers, timer, now + LOOK_MS);
}

static int32_t random_partition(const struct writer *writer)
{
    struct env *env = &writer->routes->client->shell.env;
    uint32_t number;
    env->ops->random(env, &number, sizeof number);
    return (int32_t)(number % writer->lanes.count);
}

struct writer *writer_new(struct routes *routes, struct routed_topic *topic, const struct writer_how *how)
{
    struct writer *writer = mem_zalloc(sizeof *writer);
    *writer =
        (struct writer){.routes = routes, .topic = topic, .how = *how, .timer = {.fire = look_for_trouble}};
    if (how->txn) {
        writer->id = how->txn->producer_id;
        writer->epoch = how->txn->producer_epoch;
    } else if (how->all) {
        get_id(writer);
    }
    int64_t limit = largest_batch(writer), most = limit - BATCH_HEADER;
    writer->safe_size = limit == INT32_MAX ? WRITER_BATCH : limit;
    writer->batch_max = most < WRITER_BATCH ? (size_t)(most > 0 ? most : 0) : WRITER_BATCH;
    add_lanes(writer);
    writer->sticky = random_partition(writer);
    routes_watch(routes, &writer->watch, on_routes);
    look_for_trouble(&writer->timer);
    return writer;
}

/* ---- putting records in ---- */

static struct lane *choose(struct writer *writer, int32_t partition, struct bytes key)
{
    bool may_need_more = partition == ANY_PARTITION || (size_t)partition >= writer->lanes.count;
    if (may_need_more && routes_grow(writer->topic))
        add_lanes(writer);
    if (partition != ANY_PARTITION)
        return writer->lanes.items[partition];

    size_t count = writer->lanes.count;
    if (key.size >= 0)
        return writer->lanes.items[murmur2_partition(key, (int32_t)count)];
    for (size_t i = 0; i < count; i++) {
        struct lane *lane = writer->lanes.items[((size_t)writer->sticky + i) % count];
        if (!lane->again && writer->topic->partitions[lane->partition].leader >= 0) {
            writer->sticky = lane->partition;
            return lane;
        }
    }
    return writer->lanes.items[writer->sticky];
}

static size_t size_of(const struct record_data *record)
{
    size_t size = RECORD_OVERHEAD;
    size += (size_t)(record->key.size > 0 ? record->key.size : 0) +
            (size_t)(record->value.size > 0 ? record->value.size : 0);
    for (int32_t i = 0; i < record->header_count; i++)
        size += (size_t)record->headers[i].key.size + (size_t)record->headers[i].value.size + 10;
    return size;
}

bool writer_may_be_too_large(const struct writer *writer, const struct record_data *record)
{
    return (int64_t)size_of(record) + BATCH_HEADER > writer->safe_size;
}

static void add_range(struct writer_ranges *ranges, struct writer_range range)
{
    struct writer_range *last = ranges->count ? &vec_last(ranges) : NULL;
    if (last && last->first + last->count == range.first && last->is_uncertain == range.is_uncertain)
        last->count += range.count;
    else
        vec_push(ranges, range);
}

bool writer_put(struct writer *writer, int32_t partition, const struct record_data *record)
{
    struct lane *lane = choose(writer, partition, record->key);
    if (writer->bytes >= WRITER_BYTES || writer->failure.size)
        return false;
    while (lane->open.count && lane->open.records.size + size_of(record) > writer->batch_max) {
        if (lane->sealed_count >= WRITER_IN_FLIGHT)
            return false;
        seal(lane);
        pump(lane);
        lane = choose(writer, partition, record->key);
    }
    if (partition == ANY_PARTITION && !lane->open.count)
        routes_refresh(writer->routes);
    if (!lane->open.count)
        lane->opened_ms = client_now(writer->routes->client);
    writer->flushing = false;
    writer->open += lane->sealed_count == 0 && lane->open.count == 0;
    size_t before = lane->open.records.size;
    batch_add(&lane->open, record);
    add_range(&lane->open_numbers, (struct writer_range){.first = ++writer->count, .count = 1});
    writer->bytes += lane->open.records.size - before;
    return true;
}

void writer_skip_number(struct writer *writer)
{
    writer->count++;
}

void writer_flush(struct writer *writer)
{
    if (writer->flushing)
        return;
    writer->flushing = true;
    for (size_t i = 0; i < writer->lanes.count; i++)
        if (writer->lanes.items[i]->open.count)
            pump(writer->lanes.items[i]);
}

/* ---- batches that are too large ---- */

static void copy_record(struct batch_writer *to, struct record *record)
{
    VEC(struct record_header) headers = {0};
    for (struct record_header header; record_next_header(record, &header);)
        vec_push(&headers, header);
    batch_add(to, &(struct record_data){record->timestamp, record->key, record->value, headers.items,
                                        (int32_t)headers.count});
    vec_free(&headers);
}

static void add_part(struct batch *whole, struct batch_writer *records, struct writer_ranges *numbers)
{
    struct batch *part = new_batch(whole->lane, whole->first, records, numbers);
    part->opened_ms = whole->opened_ms;
    part->tried = true;
    whole->first += part->count;
    list_push(&whole->link, &part->link); /* This puts it just before `whole`. */
}

/* Replaces the batch by at least two, and makes later batches as small. */
static void split(struct batch *batch)
{
    struct writer *writer = batch->lane->writer;
    if (writer->batch_max > batch->plain_size / 2)
        writer->batch_max = batch->plain_size / 2;

    struct record_batch view;
    struct record_iter iter;
    verify(!batch_view(batch->data.data, batch->data.size, &view));
    verify(!record_iter_init(&iter, &view, BATCH_UNPACKED_MAX));

    struct batch_writer records = {0};
    struct writer_ranges numbers = {0};
    for (size_t i = 0; i < batch->numbers.count; i++) {
        struct writer_range range = batch->numbers.items[i];
        for (int64_t number = range.first; number < range.first + range.count; number++) {
            struct record record;
            verify(record_next(&iter, &record));
            size_t size = records.records.size + (size_t)record.rest.size + RECORD_OVERHEAD;
            if (records.count && size > writer->batch_max)
                add_part(batch, &records, &numbers);
            copy_record(&records, &record);
            add_range(&numbers, (struct writer_range){.first = number, .count = 1});
        }
    }
    add_part(batch, &records, &numbers);

    buf_free(&records.records);
    record_iter_free(&iter);
    free_batch(batch);
}

/* ---- what is not acknowledged ---- */

static void add_ranges(struct writer_ranges *to, const struct writer_ranges *from, bool is_uncertain)
{
    for (size_t i = 0; i < from->count; i++)
        add_range(to, (struct writer_range){from->items[i].first, from->items[i].count, is_uncertain});
}

static int compare_ranges(const void *a, const void *b)
{
    return compare_ints(((const struct writer_range *)a)->first, ((const struct writer_range *)b)->first);
}

void writer_list_unacknowledged(const struct writer *writer, struct writer_ranges *ranges)
{
    struct writer_ranges all = {0};
    for (size_t i = 0; i < writer->lanes.count; i++) {
        struct lane *lane = writer->lanes.items[i];
        list_each(&lane->sealed, link) {
            const struct batch *batch = (struct batch *)(void *)link;
            add_ranges(&all, &batch->numbers, batch->unsettled > 0);
        }
        add_ranges(&all, &lane->open_numbers, false);
    }

    sort_array(&all, compare_ranges);
    for (size_t i = 0; i < all.count; i++)
        add_range(ranges, all.items[i]);
    vec_free(&all);
}
