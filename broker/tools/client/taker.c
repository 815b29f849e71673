/* taker.c - see taker.h. */
#include "broker/tools/client/taker.h"

enum {
    RETRY_MS = 50,
    POLL_MS = 500,
    ANSWER_MS = 30000,
    LEAVE_MS = 10000,
    RECORDS = 500,
    BYTES = 8 * 1024 * 1024,
    UNPACK_MAX = 256 * 1024 * 1024
};

struct session { /* With a leader. */
    struct taker *taker;
    int32_t broker, epoch; /* The latter 0: it has to be opened. */
    bool busy, idle;       /* It owes an answer; it leads nothing that is read here. */
    int64_t retry_ms;
};

typedef struct share_fetch_request_partition asked_partition;

static int64_t now_of(const struct taker *taker)
{
    return client_now(taker->member.reader->routes->client);
}

void taker_init(struct taker *taker, struct reader *reader, const char *group)
{
    *taker = (struct taker){.records_max = RECORDS, .fate = FATE_ACCEPT};
    member_init(&taker->member, reader, group, (struct when){0});
}

void taker_subscribe(struct taker *taker, const char *topic)
{
    member_subscribe(&taker->member, routes_find(taker->member.reader->routes, topic, false), false);
}

/* ---- the group ---- */

static struct stand *find_stand(const struct taker *taker, struct uuid topic, int32_t partition)
{
    struct partition_key key = {topic, partition};
    return map_get(&taker->places, &key, sizeof key);
}

static void beat(struct taker *taker, int32_t epoch)
{
    struct arena arena = {0};
    struct member *member = &taker->member;
    struct share_group_heartbeat_request *request = wire_new(&arena, share_group_heartbeat_request);
    request->group_id = str_of(member->group);
    request->member_id = str_of(member->id);
    request->member_epoch = epoch;
    if (epoch == 0) {
        request->subscribed_topic_names.count = (int32_t)member->topics.count;
        request->subscribed_topic_names.items = member_topic_names(member, &arena);
    }
    const struct share_group_heartbeat_response *response =
        member_ask(member, API_SHARE_GROUP_HEARTBEAT, 1, request, &arena);
    if (response && epoch >= 0 && member_is_fine(member, response->error_code, response->error_message)) {
        member->epoch = response->member_epoch;
        member->beat_ms = now_of(taker) + response->heartbeat_interval_ms;
        if (response->assignment)
            member->wanted.count = 0;
        for (int32_t t = 0; response->assignment && t < response->assignment->topic_partitions.count; t++)
            for (int32_t p = 0; p < response->assignment->topic_partitions.items[t].partitions.count; p++)
                vec_push(&member->wanted,
                         ((struct partition_key){
                             response->assignment->topic_partitions.items[t].topic_id,
                             response->assignment->topic_partitions.items[t].partitions.items[p]}));
    }
    arena_free(&arena);
}

/* Takes up what the group wants to be read here, and drops what it does not. */
static void choose(struct taker *taker)
{
    const struct member *member = &taker->member;
    for (size_t i = 0; i < taker->stands.count; i++)
        taker->stands.items[i]->wanted = false;
    for (size_t i = 0; i < member->wanted.count; i++) {
        const struct partition_key *wanted = &member->wanted.items[i];
        struct routed_topic *topic = member_topic(member, wanted->topic_id);
        struct stand *stand = find_stand(taker, wanted->topic_id, wanted->index);
        if (!topic || wanted->index >= topic->known) { /* Newer than what we know of the cluster. */
            routes_doubt(member->reader->routes);
            continue;
        }
        routes_grow(topic);
        if (!stand) {
            stand = mem_zalloc(sizeof *stand);
            stand->reading.topic = topic;
            stand->reading.id = wanted->topic_id;
            stand->reading.partition = wanted->index;
            stand->broker = -1;
            vec_push(&taker->stands, stand);
            map_put(&taker->places, wanted, sizeof *wanted, stand);
        }
        stand->wanted = true;
    }
    size_t kept = 0;
    for (size_t i = 0; i < taker->stands.count; i++) {
        struct stand *stand = taker->stands.items[i];
        struct partition_key key = {stand->reading.id, stand->reading.partition};
        if (stand->wanted || stand->broker >= 0) {
            taker->stands.items[kept++] = stand;
            continue;
        }
        map_remove(&taker->places, &key, sizeof key);
        vec_free(&stand->lent);
        mem_free(stand);
    }
    taker->stands.count = kept;
}

/* ---- records ---- */

static void note(struct stand *stand, int64_t first, int64_t last, enum fate fate)
{
    struct lent *before = stand->lent.count ? &vec_last(&stand->lent) : NULL;
    if (first > last)
        return;
    if (before && before->fate == fate && before->last + 1 == first)
        before->last = last;
    else
        vec_push(&stand->lent, ((struct lent){first, last, fate}));
}

struct loan { /* What an answer lends of one partition. */
    struct stand *stand;
    const struct share_fetch_response_acquired_record *ranges;
    int32_t count;
    int64_t next; /* The first offset of ranges[0] that nothing was said of yet. */
};

/* Offsets that were lent and have no record, as where something was compacted away, are told as gaps. */
static void pass(struct loan *loan, int64_t offset)
{
    while (loan->count && loan->next < offset) {
        int64_t last = loan->ranges->last_offset < offset ? loan->ranges->last_offset : offset - 1;
        note(loan->stand, loan->next, last, FATE_GAP);
        loan->next = last + 1;
        if (loan->next > loan->ranges->last_offset && --loan->count)
            loan->next = (++loan->ranges)->first_offset;
    }
}

static void hand_out(struct taker *taker, struct loan *loan, struct record *record)
{
    struct reader *reader = taker->member.reader;
    enum fate usual = taker->fate;
    pass(loan, record->offset);
    if (!loan->count || record->offset != loan->next)
        return; /* It is with somebody else, or done with. */
    loan->stand->reading.deliveries = loan->ranges->delivery_count;
    reader->on_record(reader->context, &loan->stand->reading, record);
    note(loan->stand, record->offset, record->offset, taker->fate);
    taker->fate = usual;
    if (loan->next++ == loan->ranges->last_offset && --loan->count)
        loan->next = (++loan->ranges)->first_offset;
}

static void take_partition(struct taker *taker, struct stand *stand,
                           const struct share_fetch_response_partition *from)
{
    struct reader *reader = taker->member.reader;
    struct loan loan = {stand, from->acquired_records.items, from->acquired_records.count, 0};
    size_t size = from->records.size > 0 ? (size_t)from->records.size : 0;
    struct record_batch batch;
    loan.next = loan.count ? loan.ranges->first_offset : 0;
    for (size_t at = 0; at < size && !reader->stopped && loan.count; at += (size_t)batch.size) {
        struct record_iter iter;
        struct record record;
        if (batch_view(from->records.data + at, size - at, &batch))
            break;
        if (batch.attributes & BATCH_CONTROL)
            continue;
        if (!batch_crc_ok(&batch) || record_iter_init(&iter, &batch, UNPACK_MAX)) {
            if (!reader->failure.size)
                buf_printf(&reader->failure, "%s-%d: the record batch at offset %lld is corrupt",
                           stand->reading.topic->name, stand->reading.partition,
                           (long long)batch.base_offset);
            return;
        }
        stand->reading.append_time = batch.attributes & BATCH_APPEND_TIME;
        while (!reader->stopped && record_next(&iter, &record))
            hand_out(taker, &loan, &record);
        record_iter_free(&iter);
    }
    if (!reader->stopped)
        pass(&loan, INT64_MAX);
}

/* ---- sessions ---- */

/* What it had lent comes again. */
static void lose(struct session *session)
{
    struct taker *taker = session->taker;
    session->epoch = 0;
    session->retry_ms = now_of(taker) + RETRY_MS;
    for (size_t i = 0; i < taker->stands.count; i++)
        if (taker->stands.items[i]->broker == session->broker) {
            taker->stands.items[i]->broker = -1;
            taker->stands.items[i]->lent.count = 0;
        }
    routes_doubt(taker->member.reader->routes);
}

static bool is_lost(int16_t error)
{
    return error == KE_SHARE_SESSION_NOT_FOUND || error == KE_INVALID_SHARE_SESSION_EPOCH ||
           error == KE_SHARE_SESSION_LIMIT_REACHED || routes_heal(error);
}

static void on_records(void *context, enum err err, void *body, struct arena *arena)
{
    struct session *session = context;
    struct taker *taker = session->taker;
    struct reader *reader = taker->member.reader;
    const struct share_fetch_response *response = body;
    (void)arena;
    session->busy = false;
    if (err || response->error_code) {
        if (!err && !is_lost(response->error_code) && !reader->failure.size)
            buf_printf(&reader->failure, "group %s: %s", taker->member.group,
                       kafka_error_name(response->error_code));
        lose(session);
        return;
    }
    session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    for (int32_t t = 0; t < response->responses.count; t++)
        for (int32_t p = 0; p < response->responses.items[t].partitions.count; p++) {
            const struct share_fetch_response_partition *from =
                &response->responses.items[t].partitions.items[p];
            struct stand *stand =
                find_stand(taker, response->responses.items[t].topic_id, from->partition_index);
            if (from->error_code == KE_TOPIC_AUTHORIZATION_FAILED && !reader->failure.size) {
                buf_printf(&reader->failure, "%s", kafka_error_name(from->error_code));
            } else if (from->error_code) { /* It leads no more, or not yet. */
                session->retry_ms = now_of(taker) + RETRY_MS;
                routes_doubt(reader->routes);
            } else if (stand && stand->broker == session->broker) {
                take_partition(taker, stand, from);
            }
        }
}

/* What became of the records that we had of it. */
static void tell(struct stand *stand, struct arena *arena, asked_partition *partition)
{
    partition->partition_index = stand->reading.partition;
    wire_array(arena, &partition->acknowledgement_batches, share_fetch_request_acknowledgement_batche,
               (int32_t)stand->lent.count);
    for (size_t i = 0; i < stand->lent.count; i++) {
        struct share_fetch_request_acknowledgement_batche *batch =
            &partition->acknowledgement_batches.items[i];
        batch->first_offset = stand->lent.items[i].first;
        batch->last_offset = stand->lent.items[i].last;
        batch->acknowledge_types.count = 1;
        batch->acknowledge_types.items = arena_alloc(arena, 1);
        batch->acknowledge_types.items[0] = (int8_t)stand->lent.items[i].fate;
    }
    stand->lent.count = 0;
}

static bool is_led_by(const struct stand *stand, int32_t broker)
{
    return stand->wanted && stand->reading.topic->partitions[stand->reading.partition].leader == broker;
}

static bool is_needed(const struct session *session)
{
    const struct taker *taker = session->taker;
    for (size_t i = 0; i < taker->stands.count; i++)
        if (taker->stands.items[i]->broker == session->broker ||
            is_led_by(taker->stands.items[i], session->broker))
            return true;
    return false;
}

/* Yields how many partitions the session has then. */
static int32_t put_changes(struct session *session, struct arena *arena, struct share_fetch_request *request)
{
    struct taker *taker = session->taker;
    int32_t most = (int32_t)taker->stands.count, left = 0;
    wire_array(arena, &request->topics, share_fetch_request_topic, most);
    wire_array(arena, &request->forgotten_topics_data, share_fetch_request_forgotten_topics_data, most);
    request->topics.count = request->forgotten_topics_data.count = 0;
    for (size_t i = 0; i < taker->stands.count; i++) {
        struct stand *stand = taker->stands.items[i];
        bool here = is_led_by(stand, session->broker), was = stand->broker == session->broker;
        if ((was && stand->lent.count) || (here && stand->broker < 0)) {
            struct share_fetch_request_topic *topic = &request->topics.items[request->topics.count++];
            topic->topic_id = stand->reading.id;
            wire_array(arena, &topic->partitions, share_fetch_request_partition, 1);
            tell(stand, arena, &topic->partitions.items[0]);
        }
        if (was && !here) {
            struct share_fetch_request_forgotten_topics_data *topic =
                &request->forgotten_topics_data.items[request->forgotten_topics_data.count++];
            topic->topic_id = stand->reading.id;
            topic->partitions.items = &stand->reading.partition;
            topic->partitions.count = 1;
            stand->broker = -1;
        } else if (here && stand->broker < 0) {
            stand->broker = session->broker;
        }
        left += stand->broker == session->broker;
    }
    return left;
}

static void ask(struct session *session)
{
    struct taker *taker = session->taker;
    struct reader *reader = taker->member.reader;
    struct peer *peer = client_poller(reader->routes->client, session->broker);
    struct arena arena = {0};
    session->idle = !is_needed(session);
    if (session->idle)
        return;
    if (!peer || !client_can_call(reader->routes->client, peer)) {
        lose(session);
        return;
    }
    struct share_fetch_request *request = wire_new(&arena, share_fetch_request);
    int32_t partitions = put_changes(session, &arena, request);
    request->group_id = str_of(taker->member.group);
    request->member_id = str_of(taker->member.id);
    request->share_session_epoch = session->epoch;
    request->max_wait_ms = partitions ? POLL_MS : 0;
    request->min_bytes = 1;
    request->max_bytes = BYTES;
    request->max_records = request->batch_size = taker->records_max;
    request->share_acquire_mode =
        taker->records_max < RECORDS; /* Not one more: it would count as delivered. */
    session->busy = true;
    peer_call(peer, &(struct call){on_records, session, API_SHARE_FETCH, 2, POLL_MS + ANSWER_MS}, request);
    arena_free(&arena);
}

/* ---- turns ---- */

static struct session *session_with(struct taker *taker, int32_t broker)
{
    struct session *session = map_get_int(&taker->sessions, broker);
    if (!session) {
        session = mem_zalloc(sizeof *session);
        session->taker = taker;
        session->broker = broker;
        map_put_int(&taker->sessions, broker, session);
    }
    return session;
}

int64_t taker_due_ms(const struct taker *taker)
{
    const struct member *member = &taker->member;
    int64_t due = member->beat_ms > member->retry_ms ? member->beat_ms : member->retry_ms;
    struct session *session;
    for (size_t at = 0; map_next(&taker->sessions, &at, &session);)
        if (!session->busy && !session->idle && session->retry_ms < due)
            due = session->retry_ms;
    return due;
}

void taker_turn(struct taker *taker)
{
    struct member *member = &taker->member;
    struct session *session;
    int64_t now = now_of(taker);
    if (now >= member->retry_ms && now >= member->beat_ms && member_find_coordinator(member))
        beat(taker, member->epoch);
    choose(taker);
    for (size_t i = 0; i < taker->stands.count; i++) {
        const struct stand *stand = taker->stands.items[i];
        int32_t leader = stand->reading.topic->partitions[stand->reading.partition].leader;
        if (stand->wanted && leader >= 0)
            session_with(taker, leader);
        else if (stand->wanted)
            routes_doubt(member->reader->routes);
    }
    if (!member->flush(member->reader->context)) /* Only what was printed counts as taken. */
        return;
    for (size_t at = 0; map_next(&taker->sessions, &at, &session) && !member->reader->stopped;)
        if (!session->busy && now_of(taker) >= session->retry_ms)
            ask(session);
}

/* ---- the end ---- */

static void on_ended(void *context, enum err err, void *body, struct arena *arena)
{
    (void)err, (void)body, (void)arena;
    ((struct session *)context)->busy = false;
}

static void end_session(struct session *session, bool say)
{
    struct taker *taker = session->taker;
    struct arena arena = {0};
    struct share_acknowledge_request *request = wire_new(&arena, share_acknowledge_request);
    request->group_id = str_of(taker->member.group);
    request->member_id = str_of(taker->member.id);
    request->share_session_epoch = -1;
    wire_array(&arena, &request->topics, share_acknowledge_request_topic, (int32_t)taker->stands.count);
    request->topics.count = 0;
    for (size_t i = 0; i < taker->stands.count; i++) {
        struct stand *stand = taker->stands.items[i];
        if (!say || stand->broker != session->broker || !stand->lent.count)
            continue;
        struct share_acknowledge_request_topic *topic = &request->topics.items[request->topics.count++];
        topic->topic_id = stand->reading.id;
        wire_array(&arena, &topic->partitions, share_acknowledge_request_partition, 1);
        tell(stand, &arena, (asked_partition *)(void *)topic->partitions.items); /* The same fields. */
    }
    session->busy = true;
    peer_call(client_poller(taker->member.reader->routes->client, session->broker),
              &(struct call){on_ended, session, API_SHARE_ACKNOWLEDGE, 2, LEAVE_MS}, request);
    arena_free(&arena);
}

/* false: somebody owes an answer. */
static bool is_quiet(const struct taker *taker)
{
    struct session *session;
    for (size_t at = 0; map_next(&taker->sessions, &at, &session);)
        if (session->busy)
            return false;
    return true;
}

void taker_leave(struct taker *taker, bool say)
{
    struct member *member = &taker->member;
    struct client *client = member->reader->routes->client;
    struct session *session;
    int64_t until = client_now(client) + LEAVE_MS;
    member->reader->stopped = true;
    for (int step = 0; step < 2; step++) {
        while (!is_quiet(taker) && client_now(client) < until)
            client_turn(client, until);
        for (size_t at = 0; map_next(&taker->sessions, &at, &session) && !step;)
            if (session->epoch > 0 && !session->busy)
                end_session(session, say);
    }
    if (member->epoch > 0 && member->coordinator >= 0)
        beat(taker, -1);
    for (size_t at = 0; map_next(&taker->sessions, &at, &session);) {
        if (session->busy)
            peer_disconnect(client_poller(client, session->broker));
        mem_free(session);
    }
    map_free(&taker->sessions);
    for (size_t i = 0; i < taker->stands.count; i++) {
        vec_free(&taker->stands.items[i]->lent);
        mem_free(taker->stands.items[i]);
    }
    vec_free(&taker->stands);
    map_free(&taker->places);
    member_free(member);
}
