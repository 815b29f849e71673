/* reader.c - see reader.h. */
#include "broker/tools/client/reader.h"

#include "protocol/list_offsets.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    POLL_MS = 500,
    ANSWER_MS = 30000,
    FETCH_BYTES = 8 * 1024 * 1024,
    PARTITION_BYTES = 1024 * 1024,
    UNPACK_MAX = 256 * 1024 * 1024
};

/* A poll that is under way. */
struct question {
    struct reader *reader;
    int32_t broker;
    int64_t since_ms;
    int64_t refused; /* Of one for the start of a log: the offset that was not in it. */
};

static void pump(struct reader *reader);

static bool is_done(const struct reading *reading)
{
    return reading->next >= reading->until;
}

struct place {
    const struct routed_topic *topic;
    int64_t partition;
};

static struct reading *find(const struct reader *reader, struct str topic, int32_t partition)
{
    struct place place = {map_get_str(&reader->routes->topics, topic), partition};
    return map_get(&reader->places, &place, sizeof place);
}

/* ---- places that are gone ---- */

static void on_start_found(void *context, enum err err, void *body, struct arena *arena)
{
    struct question *question = context;
    struct reader *reader = question->reader;
    const struct list_offsets_response *response = body;
    int64_t refused = question->refused;
    (void)arena;
    mem_free(question);
    if (reader->closing)
        return;
    if (!err && response->topics.count == 1 && response->topics.items[0].partitions.count == 1) {
        const struct list_offsets_response_partition *found = &response->topics.items[0].partitions.items[0];
        struct reading *reading = find(reader, response->topics.items[0].name, found->partition_index);
        if (reading && reading->next != refused) /* An earlier answer has helped. */
            reading = NULL;
        if (reading && !found->error_code && found->offset > reading->next) {
            fprintf(stderr, "cairn: %s-%d: offsets %lld to %lld were deleted before they were consumed\n",
                    reading->topic->name, reading->partition, (long long)reading->next,
                    (long long)found->offset - 1);
            if (reading->given == reading->next)
                reading->given = found->offset < reading->until ? found->offset : reading->until;
            reading->next = found->offset;
            reader->left -= is_done(reading);
        } else if (reading && !found->error_code && !reader->failure.size) {
            buf_printf(
                &reader->failure,
                "log truncation detected: %s-%d ends before the consumer's position %lld; records were lost",
                reading->topic->name, reading->partition, (long long)reading->next);
        }
    }
    routes_doubt(reader->routes);
}

/* Where does the log begin by now? */
static void find_start(struct reader *reader, struct reading *reading, int64_t refused)
{
    struct peer *peer = routes_poller(reader->routes, reading->topic, reading->partition);
    if (!peer)
        return;
    struct arena arena = {0};
    struct question *question = mem_zalloc(sizeof *question);
    struct list_offsets_request *request = wire_new(&arena, list_offsets_request);
    question->reader = reader;
    question->refused = refused;
    request->replica_id = -1;
    wire_array(&arena, &request->topics, list_offsets_request_topic, 1);
    request->topics.items[0].name = str_of(reading->topic->name);
    wire_array(&arena, &request->topics.items[0].partitions, list_offsets_request_partition, 1);
    request->topics.items[0].partitions.items[0].partition_index = reading->partition;
    request->topics.items[0].partitions.items[0].timestamp = OFFSET_EARLIEST;
    peer_call(peer, &(struct call){on_start_found, question, API_LIST_OFFSETS, 7, ANSWER_MS}, request);
    arena_free(&arena);
}

/* ---- answers ---- */

typedef struct fetch_response_aborted_transaction aborted_txn;

/* Records that came for one partition. */
struct slice {
    struct reading *reading;
    int64_t from, next;
    int64_t given_count, given_size;
    struct records records;
    const aborted_txn *aborted; /* Transactions that were taken back, by their first offsets. */
    int32_t aborted_count;
    struct map dropped; /* Producers whose records do not count, up to the marker that ends it. */
};

enum { MARKER_ABORT = 0 };
enum { STORAGE_WARNING_MS = 5000 };

/* A transaction was taken back: its records stand between its first offset and its marker. */
static bool is_taken_back(struct slice *slice, const struct record_batch *batch)
{
    for (; slice->aborted_count > 0 && slice->aborted->first_offset <= batch_last_offset(batch);
         slice->aborted++, slice->aborted_count--)
        map_put_int(&slice->dropped, slice->aborted->producer_id, slice);
    if (batch->attributes & BATCH_CONTROL) {
        struct record_iter iter;
        struct record record;
        if (!record_iter_init(&iter, batch, UNPACK_MAX) && record_next(&iter, &record) &&
            record.key.size >= 4 && get_be16(record.key.data + 2) == MARKER_ABORT)
            map_remove_int(&slice->dropped, batch->producer_id);
        record_iter_free(&iter);
    }
    return batch->attributes & BATCH_TRANSACTIONAL && map_get_int(&slice->dropped, batch->producer_id);
}

static void damaged(struct reader *reader, const struct reading *reading, int64_t offset)
{
    if (!reader->failure.size)
        buf_printf(&reader->failure, "%s-%d: the record batch at offset %lld is corrupt",
                   reading->topic->name, reading->partition, (long long)offset);
}

static void hand_out_batch(struct reader *reader, struct slice *slice, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    if (is_taken_back(slice, batch) || batch->attributes & BATCH_CONTROL)
        return;
    slice->reading->append_time = batch->attributes & BATCH_APPEND_TIME;
    enum err err = batch_crc_ok(batch) ? record_iter_init(&iter, batch, UNPACK_MAX) : ERR_CORRUPT;
    if (err) {
        damaged(reader, slice->reading, batch->base_offset);
        return;
    }
    for (const uint8_t *at = iter.in.at; !reader->stopped && record_next(&iter, &record); at = iter.in.at) {
        if (record.offset < slice->from || record.offset >= slice->reading->until)
            continue;
        slice->reading->given = record.offset + 1;
        slice->given_count++;
        slice->given_size += iter.in.at - at;
        reader->on_record(reader->context, slice->reading, &record);
    }
    if (iter.in.bad)
        damaged(reader, slice->reading, batch->base_offset);
    record_iter_free(&iter);
}

static void hand_out(struct reader *reader, struct slice *slice)
{
    struct record_batch batch;
    size_t size = slice->records.size > 0 ? (size_t)slice->records.size : 0;
    for (size_t at = 0; at < size && !reader->stopped && !reader->failure.size; at += (size_t)batch.size) {
        if (batch_view(slice->records.data + at, size - at, &batch))
            break; /* The last one is cut off, or damaged() was said when it came. */
        hand_out_batch(reader, slice, &batch);
    }
    if (!reader->stopped && !reader->failure.size) /* Markers, and what was compacted away, count as read. */
        slice->reading->given = slice->next;
    map_free(&slice->dropped);
}

static void hand_out_all(struct reader *reader, struct slice *slices, size_t count)
{
    int64_t records = 0, bytes = 0;
    for (size_t i = 0; i < count; i++) {
        const struct reading *reading = slices[i].reading;
        hand_out(reader, &slices[i]);
        records += slices[i].given_count;
        bytes += slices[i].given_size;
        if (reading->end >= reading->given)
            tally_add(&reader->tallies.lag, reading->end - reading->given);
    }
    tally_add(&reader->tallies.records, records);
    tally_add(&reader->tallies.bytes, bytes);
}

/* Moves on behind the last whole batch. */
static void move_on(struct reader *reader, struct reading *reading, const struct records *records)
{
    struct record_batch batch;
    size_t size = records->size > 0 ? (size_t)records->size : 0;
    bool was_done = is_done(reading);
    for (size_t at = 0; at < size; at += (size_t)batch.size) {
        enum err err = batch_view(records->data + at, size - at, &batch);
        if (err && err != ERR_RANGE)
            damaged(reader, reading, reading->next);
        if (err)
            break;
        reading->next = batch_next_offset(&batch);
    }
    reader->left -= !was_done && is_done(reading);
}

static int compare_aborted(const void *a, const void *b)
{
    int64_t first = ((const aborted_txn *)a)->first_offset, second = ((const aborted_txn *)b)->first_offset;
    return (first > second) - (first < second);
}

/* The error passes when another replica leads, but not if the partition's only copy of a record is lost. */
static void watch_storage(const struct reader *reader, struct reading *reading, int16_t error)
{
    int64_t now = client_now(reader->routes->client);
    if (error != KE_KAFKA_STORAGE_ERROR) {
        reading->warn_ms = 0;
    } else if (reading->warn_ms == 0) {
        reading->warn_ms = now + STORAGE_WARNING_MS;
    } else if (now >= reading->warn_ms) {
        fprintf(stderr,
                "cairn: warning: %s-%d: the broker cannot read offset %lld (KAFKA_STORAGE_ERROR); retrying. "
                "`cairn doctor` shows the cause\n",
                reading->topic->name, reading->partition, (long long)reading->asked_from);
        reading->warn_ms = INT64_MAX;
    }
}

static void take_partition(struct reader *reader, struct reading *reading,
                           const struct fetch_response_partition *from, struct slice *slice)
{
    *slice = (struct slice){.reading = reading,
                            .from = reading->next,
                            .next = reading->next,
                            .records = from->records,
                            .aborted = from->aborted_transactions.items,
                            .aborted_count = from->aborted_transactions.count};
    if (from->aborted_transactions.count > 1) /* They come in the order in which they ended. */
        qsort(from->aborted_transactions.items, (size_t)from->aborted_transactions.count,
              sizeof *from->aborted_transactions.items, compare_aborted);
    watch_storage(reader, reading, from->error_code);
    if (!from->error_code) {
        reading->end = from->high_watermark;
        move_on(reader, reading, &from->records);
        slice->next = reading->next < reading->until ? reading->next : reading->until;
        return;
    }
    slice->records.size = 0;
    reading->again = true;
    if (from->error_code == KE_OFFSET_OUT_OF_RANGE)
        find_start(reader, reading, reading->asked_from);
    else if (routes_heal(from->error_code))
        routes_doubt(reader->routes);
    else if (!reader->failure.size)
        buf_printf(&reader->failure, "%s-%d: %s", reading->topic->name, reading->partition,
                   kafka_error_name(from->error_code));
}

static void on_reply(void *context, enum err err, void *body, struct arena *arena)
{
    struct question *question = context;
    struct reader *reader = question->reader;
    const struct fetch_response *response = body;
    struct slice *slices = NULL;
    size_t count = 0;
    bool failed = err || response->error_code;
    if (!failed) {
        tally_add(&reader->tallies.latency_ms, client_now(reader->routes->client) - question->since_ms);
        tally_add(&reader->tallies.throttle_ms, response->throttle_time_ms);
    }
    map_remove_int(&reader->questions, question->broker);
    for (size_t i = 0; i < reader->readings.count; i++) {
        struct reading *reading = reader->readings.items[i];
        reading->answered = reading->asked == question->broker;
        if (!reading->answered)
            continue;
        reading->asked = -1;
        reading->again = failed;
    }
    mem_free(question);
    if (reader->closing)
        return;
    if (failed) {
        routes_doubt(reader->routes);
        return;
    }
    slices = arena_alloc(arena, (reader->readings.count + 1) * sizeof *slices);
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct fetch_response_partition *from = &response->topics.items[t].partitions.items[p];
            struct reading *reading = find(reader, response->topics.items[t].topic, from->partition_index);
            if (reading && reading->answered && count < reader->readings.count)
                take_partition(reader, reading, from, &slices[count++]);
        }
    pump(reader);
    hand_out_all(reader, slices, count);
}

/* ---- questions ---- */

static void ask(struct reader *reader, int32_t broker, struct peer *peer)
{
    struct arena arena = {0};
    struct fetch_request *request = wire_new(&arena, fetch_request);
    struct fetch_request_topic *topic = NULL;
    const struct routed_topic *last = NULL;
    size_t count = reader->readings.count;
    request->max_wait_ms = POLL_MS;
    request->min_bytes = 1;
    request->max_bytes = FETCH_BYTES;
    request->rack_id = STR("");
    request->isolation_level = reader->committed;
    wire_array(&arena, &request->topics, fetch_request_topic, (int32_t)count);
    request->topics.count = 0;
    for (size_t i = 0; i < count; i++) {
        struct reading *reading = reader->readings.items[(reader->turn + i) % count];
        if (is_done(reading) || reading->again || reading->asked >= 0 ||
            reading->topic->partitions[reading->partition].leader != broker)
            continue;
        if (reading->topic != last) {
            topic = &request->topics.items[request->topics.count++];
            topic->topic = str_of(reading->topic->name);
            wire_array(&arena, &topic->partitions, fetch_request_partition, reading->topic->count);
            topic->partitions.count = 0;
            last = reading->topic;
        }
        struct fetch_request_partition *partition = &topic->partitions.items[topic->partitions.count++];
        partition->partition = reading->partition;
        partition->fetch_offset = reading->next;
        partition->partition_max_bytes = PARTITION_BYTES;
        reading->asked = broker;
        reading->asked_from = reading->next;
    }
    reader->turn++;
    struct question *question = mem_alloc(sizeof *question);
    *question = (struct question){reader, broker, client_now(reader->routes->client), -1};
    map_put_int(&reader->questions, broker, question);
    peer_call(peer, &(struct call){on_reply, question, API_FETCH, 12, POLL_MS + ANSWER_MS}, request);
    arena_free(&arena);
}

static void pump(struct reader *reader)
{
    for (size_t i = 0; i < reader->readings.count && !reader_done(reader); i++) {
        struct reading *reading = reader->readings.items[i];
        int32_t leader = reading->topic->partitions[reading->partition].leader;
        if (is_done(reading) || reading->again || reading->asked >= 0 ||
            map_get_int(&reader->questions, leader))
            continue;
        struct peer *peer = routes_poller(reader->routes, reading->topic, reading->partition);
        if (peer)
            ask(reader, leader, peer);
    }
}

/* The cluster has said how things are: a good moment to try again what failed. */
static void on_routes(struct routes_watch *watch)
{
    struct reader *reader = (struct reader *)(void *)watch;
    int64_t now = client_now(reader->routes->client);
    for (size_t i = 0; i < reader->readings.count; i++) {
        struct reading *reading = reader->readings.items[i];
        int32_t leader = reading->topic->partitions[reading->partition].leader;
        const struct question *question =
            reading->asked >= 0 ? map_get_int(&reader->questions, reading->asked) : NULL;
        reading->again = !uuid_eq(reading->id, reading->topic->id);
        if (reading->again && !reader->shared && !reader->failure.size)
            buf_printf(&reader->failure, "topic %s was deleted and recreated", reading->topic->name);
        if (question && leader >= 0 && leader != reading->asked &&
            now - question->since_ms > POLL_MS + HANG_MS)
            peer_disconnect(client_poller(reader->routes->client, reading->asked)); /* It hangs. */
    }
    pump(reader);
}

static void look_for_hanging(struct timer *timer)
{
    struct reader *reader = container_of(timer, struct reader, timer);
    struct client *client = reader->routes->client;
    struct question *question;
    for (size_t at = 0; map_next(&reader->questions, &at, &question);)
        if (client_now(client) - question->since_ms > POLL_MS + HANG_MS)
            routes_doubt(reader->routes);
    timer_set(&client->timers, timer, client_now(client) + LOOK_MS);
}

/* ---- what others call ---- */

void reader_init(struct reader *reader, struct routes *routes)
{
    *reader = (struct reader){.routes = routes, .timer = {.fire = look_for_hanging}};
    routes_watch(routes, &reader->watch, on_routes);
    look_for_hanging(&reader->timer);
}

void reader_free(struct reader *reader)
{
    struct peer *poller;
    reader->closing = true;
    timer_cancel(&reader->routes->client->timers, &reader->timer);
    for (size_t at = 0; map_next(&reader->routes->client->pollers, &at, &poller);)
        peer_disconnect(poller); /* Nobody is told of answers any more. */
    vec_free_with_items(&reader->readings);
    map_free(&reader->questions);
    map_free(&reader->places);
    list_unlink(&reader->watch.link);
    buf_free(&reader->failure);
}

struct reading *reader_add(struct reader *reader, const struct routed_topic *topic, int32_t partition,
                           int64_t from, int64_t until)
{
    struct reading *reading = mem_alloc(sizeof *reading);
    struct place place = {topic, partition};
    *reading = (struct reading){.topic = topic,
                                .id = topic->id,
                                .partition = partition,
                                .next = from,
                                .given = from,
                                .until = until,
                                .end = -1,
                                .asked = -1};
    vec_push(&reader->readings, reading);
    map_put(&reader->places, &place, sizeof place, reading);
    reader->left += !is_done(reading);
    return reading;
}

void reader_remove(struct reader *reader, struct reading *reading)
{
    struct place place = {reading->topic, reading->partition};
    for (size_t i = 0; i < reader->readings.count; i++)
        if (reader->readings.items[i] == reading) {
            vec_remove(&reader->readings, i);
            break;
        }
    map_remove(&reader->places, &place, sizeof place);
    reader->left -= !is_done(reading);
    mem_free(reading);
}

void reader_start(struct reader *reader)
{
    pump(reader);
}

void reader_follow(struct reader *reader)
{
    struct routed_topic *topic;
    routes_refresh(reader->routes);
    if (reader->reshapings == reader->routes->reshapings)
        return;
    reader->reshapings = reader->routes->reshapings;
    for (size_t at = 0; map_next(&reader->routes->topics, &at, &topic);) {
        int32_t before = topic->count;
        routes_grow(topic);
        for (int32_t i = before; i < topic->count; i++)
            reader_add(reader, topic, i, 0, INT64_MAX);
    }
    pump(reader);
}
