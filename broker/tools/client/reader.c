/* reader.c - see reader.h. */
#include "broker/tools/client/reader.h"

#include "common/minmax.h"
#include "protocol/list_offsets.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    FETCH_VERSION = 13,
    POLL_MS = 500,
    CLOSE_MS = 200, /* For all fetch sessions together. */
    ANSWER_MS = 30000,
    FETCH_BYTES = 8 * 1024 * 1024,
    PARTITION_BYTES = 1024 * 1024,
    UNPACK_MAX = 256 * 1024 * 1024
};

/* A broker that leads, or has led, partitions that are read. */
struct source {
    struct reader_session session; /* First. */
    struct reader *reader;
    int32_t broker;
    bool is_polled;
    int64_t polled_ms;
    bool is_deposed; /* It has lost a partition since that poll was sent. */
    bool again;      /* The last poll failed, and the next waits for an answer about routes. */
};

/* A request for the start of a log that is under way. */
struct question {
    struct reader *reader;
    struct partition_key key;
    int64_t refused; /* The offset that was not in the log. */
};

static void pump(struct reader *reader);

static bool is_done(const struct reading *reading)
{
    return reading->next >= reading->until;
}

struct reading *reader_find(const struct reader *reader, struct partition_key key)
{
    return map_get(&reader->places, &key, sizeof key);
}

static struct source *source_of(struct reader *reader, int32_t broker)
{
    struct source *source = map_get_int(&reader->sources, broker);
    if (!source) {
        source = mem_zalloc(sizeof *source);
        reader_session_init(&source->session);
        source->reader = reader;
        source->broker = broker;
        map_put_int(&reader->sources, broker, source);
    }
    return source;
}

/* Puts it into the session with its leader, or into none. Call it when something about it has changed. */
static void place(struct reader *reader, struct reading *reading)
{
    struct source *former = (struct source *)(void *)reading->fetched.session;
    int32_t leader = reading->topic->partitions[reading->partition].leader;
    bool is_wanted = !is_done(reading) && !reading->again;
    if (former && former->broker != leader)
        former->is_deposed = true;
    if (is_wanted && leader < 0)
        routes_doubt(reader->routes);

    if (!is_wanted || leader < 0)
        reader_session_leave(&reading->fetched);
    else if (!former || former->broker != leader || reading->fetched.offset != reading->next)
        reader_session_put(&source_of(reader, leader)->session, &reading->fetched, reading->next);
}

/* ---- places that are gone ---- */

static void on_start_found(void *context, enum err err, void *body, struct arena *arena)
{
    struct question *question = context;
    struct reader *reader = question->reader;
    const struct list_offsets_response *response = body;
    struct reading *reading = reader_find(reader, question->key);
    int64_t refused = question->refused;
    (void)arena;
    mem_free(question);
    if (reader->closing)
        return;
    if (!err && response->topics.count == 1 && response->topics.items[0].partitions.count == 1) {
        const struct list_offsets_response_partition *found = &response->topics.items[0].partitions.items[0];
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
            place(reader, reading);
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
    question->key = reading->fetched.key;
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
                reading->topic->name, reading->partition, (long long)reading->next);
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
        find_start(reader, reading, reading->next);
    else if (routes_heal(from->error_code))
        routes_doubt(reader->routes);
    else if (!reader->failure.size)
        buf_printf(&reader->failure, "%s-%d: %s", reading->topic->name, reading->partition,
                   kafka_error_name(from->error_code));
}

/* Returns the slices of records that the response has for the reader, and sets `count`. */
static struct slice *take_response(struct source *source, const struct fetch_response *response,
                                   struct arena *arena, size_t *count)
{
    struct reader *reader = source->reader;
    size_t room = 1;
    for (int32_t t = 0; t < response->topics.count; t++)
        room += (size_t)max_of(response->topics.items[t].partitions.count, 0);
    struct slice *slices = arena_alloc(arena, room * sizeof *slices);

    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct fetch_response_partition *from = &response->topics.items[t].partitions.items[p];
            struct reading *reading = reader_find(
                reader, (struct partition_key){response->topics.items[t].topic_id, from->partition_index});
            if (!reading || reading->fetched.session != &source->session || !reading->fetched.is_known)
                continue;

            take_partition(reader, reading, from, &slices[(*count)++]);
            if (from->records.size > 0) /* Also without a whole batch, or the broker need not look again. */
                reader_session_put(&source->session, &reading->fetched, reading->next);
            place(reader, reading);
        }
    return slices;
}

static bool is_session_error(int16_t error)
{
    return error == KE_FETCH_SESSION_ID_NOT_FOUND || error == KE_INVALID_FETCH_SESSION_EPOCH ||
           error == KE_FETCH_SESSION_TOPIC_ID_ERROR;
}

static void on_reply(void *context, enum err err, void *body, struct arena *arena)
{
    struct source *source = context;
    struct reader *reader = source->reader;
    const struct fetch_response *response = err ? NULL : body;
    source->is_polled = false;
    if (reader->closing)
        return;

    if (!response || response->error_code) {
        bool has_lost_session =
            response && source->session.epoch > 0 && is_session_error(response->error_code);
        reader_session_advance(&source->session, response);
        source->again = !has_lost_session;
        if (has_lost_session)
            pump(reader);
        else
            routes_doubt(reader->routes);
        return;
    }

    size_t count = 0;
    tally_add(&reader->tallies.latency_ms, client_now(reader->routes->client) - source->polled_ms);
    tally_add(&reader->tallies.throttle_ms, response->throttle_time_ms);
    struct slice *slices = take_response(source, response, arena, &count);
    reader_session_advance(&source->session, response);
    pump(reader);
    hand_out_all(reader, slices, count);
}

/* ---- questions ---- */

static struct fetch_request *new_fetch(struct arena *arena)
{
    struct fetch_request *request = wire_new(arena, fetch_request);
    request->max_bytes = FETCH_BYTES;
    request->rack_id = STR("");
    return request;
}

static void poll_source(struct source *source, struct peer *peer)
{
    struct arena arena = {0};
    struct fetch_request *request = new_fetch(&arena);
    request->max_wait_ms = POLL_MS;
    request->min_bytes = 1;
    request->isolation_level = source->reader->committed;
    reader_session_fill(&source->session, PARTITION_BYTES, &arena, request);

    source->is_polled = true;
    source->is_deposed = false;
    source->polled_ms = client_now(source->reader->routes->client);
    peer_call(peer, &(struct call){on_reply, source, API_FETCH, FETCH_VERSION, POLL_MS + ANSWER_MS}, request);
    arena_free(&arena);
}

static void pump(struct reader *reader)
{
    struct client *client = reader->routes->client;
    struct source *source;
    for (size_t at = 0; !reader_done(reader) && map_next(&reader->sources, &at, &source);) {
        if (source->is_polled || source->again || source->session.count == 0)
            continue;

        struct peer *peer = client_poller(client, source->broker);
        if (peer && client_can_call(client, peer))
            poll_source(source, peer);
        else
            routes_doubt(reader->routes);
    }
}

static bool is_overdue(const struct source *source)
{
    return source->is_polled &&
           client_now(source->reader->routes->client) - source->polled_ms > POLL_MS + HANG_MS;
}

/* The cluster has said how things are: a good moment to try again what failed. */
static void on_routes(struct routes_watch *watch)
{
    struct reader *reader = (struct reader *)(void *)watch;
    struct source *source;
    for (size_t i = 0; i < reader->readings.count; i++) {
        struct reading *reading = reader->readings.items[i];
        reading->again = !uuid_eq(reading->id, reading->topic->id);
        if (reading->again && !reader->shared && !reader->failure.size)
            buf_printf(&reader->failure, "topic %s was deleted and recreated", reading->topic->name);
        place(reader, reading);
    }

    for (size_t at = 0; map_next(&reader->sources, &at, &source);) {
        source->again = false;
        if (source->is_deposed && is_overdue(source))
            peer_disconnect(client_poller(reader->routes->client, source->broker)); /* It hangs. */
    }
    pump(reader);
}

static void look_for_hanging(struct timer *timer)
{
    struct reader *reader = container_of(timer, struct reader, timer);
    struct client *client = reader->routes->client;
    struct source *source;
    for (size_t at = 0; map_next(&reader->sources, &at, &source);)
        if (is_overdue(source))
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

/* The event loop has woken up, which is all that is needed. */
static void on_alarm(struct timer *timer)
{
    (void)timer;
}

/* A broker has a limited number of sessions, and keeps an abandoned one for minutes. */
static void close_sessions(struct reader *reader)
{
    struct client *client = reader->routes->client;
    const struct patience patience = {&(bool){false}, client_now(client) + CLOSE_MS};
    struct timer alarm = {.fire = on_alarm};
    struct source *source;
    client->patience = &patience;
    timer_set(&client->timers, &alarm, patience.until_ms);

    for (size_t at = 0; client_now(client) < patience.until_ms && map_next(&reader->sources, &at, &source);) {
        if (source->session.epoch == 0)
            continue;

        struct arena arena = {0};
        struct fetch_request *request = new_fetch(&arena);
        void *response;
        request->session_id = source->session.id;
        request->session_epoch = -1;
        if (client_ask(client, source->broker, API_FETCH, FETCH_VERSION, request, &arena, &response) == OK)
            reader_session_advance(&source->session, response);
        arena_free(&arena);
    }

    timer_cancel(&client->timers, &alarm);
    client->patience = NULL;
}

void reader_free(struct reader *reader)
{
    struct peer *poller;
    struct source *source;
    reader->closing = true;
    timer_cancel(&reader->routes->client->timers, &reader->timer);
    for (size_t at = 0; map_next(&reader->routes->client->pollers, &at, &poller);)
        peer_disconnect(poller); /* Nobody is told of answers any more. */
    list_unlink(&reader->watch.link);
    close_sessions(reader);

    for (size_t at = 0; map_next(&reader->sources, &at, &source);)
        reader_session_free(&source->session);
    map_free_with_values(&reader->sources);
    vec_free_with_items(&reader->readings);
    map_free(&reader->places);
    buf_free(&reader->failure);
}

struct reading *reader_add(struct reader *reader, const struct routed_topic *topic, int32_t partition,
                           int64_t from, int64_t until)
{
    struct reading *reading = mem_alloc(sizeof *reading);
    *reading = (struct reading){.topic = topic,
                                .id = topic->id,
                                .partition = partition,
                                .next = from,
                                .given = from,
                                .until = until,
                                .end = -1,
                                .fetched.key = {topic->id, partition},
                                .position = reader->readings.count};
    vec_push(&reader->readings, reading);
    map_put(&reader->places, &reading->fetched.key, sizeof reading->fetched.key, reading);
    reader->left += !is_done(reading);
    place(reader, reading);
    return reading;
}

void reader_remove(struct reader *reader, struct reading *reading)
{
    struct reading *last = vec_last(&reader->readings);
    last->position = reading->position;
    reader->readings.items[last->position] = last;
    reader->readings.count--;

    reader_session_leave(&reading->fetched);
    map_remove(&reader->places, &reading->fetched.key, sizeof reading->fetched.key);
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
