/* coordinator.c - see coordinator.h. */
#include "broker/coordinators/coordinator/coordinator.h"

#include "broker/coordinators/coordinator/owners.h"
#include "broker/coordinators/coordinator/shard_record.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "messages.h"

enum { REPLAY_BYTES = 1024 * 1024, UNPACK_MAX = 128 * 1024 * 1024 };
enum { REPLAY_DECOMPRESSED_BYTES = 8 * REPLAY_BYTES }; /* After so many, loading yields to other work. */
/* A larger batch is written uncompressed: it would block the thread, and readers limit what they decompress.
 */
enum { COMPRESS_INPUT_MAX = 32 * 1024 * 1024 };
_Static_assert((int)COMPRESS_INPUT_MAX < (int)UNPACK_MAX, "what is written can be loaded");

int32_t coordinator_partition(struct str key, int32_t partitions)
{
    /* String.hashCode over UTF-16: below 0x80, where ids live as a rule, a byte is a character. */
    uint32_t hash = 0;
    for (int32_t i = 0; i < key.size;) {
        uint32_t c = (uint8_t)key.data[i++];
        int more = c >= 0xf0 ? 3 : c >= 0xe0 ? 2 : c >= 0xc0 ? 1 : 0;
        if (more)
            c &= 0x3fu >> more;
        for (; more > 0 && i < key.size; more--)
            c = c << 6 | ((uint8_t)key.data[i++] & 0x3f);
        if (c >= 0x10000) {
            hash = hash * 31 + (0xd800 + ((c - 0x10000) >> 10));
            c = 0xdc00 + ((c - 0x10000) & 0x3ff);
        }
        hash = hash * 31 + c;
    }
    int32_t value = (int32_t)hash;
    return (value == INT32_MIN ? 0 : value < 0 ? -value : value) % partitions;
}

/* ---- life of a shard ---- */

static void set_loading(struct shard *shard, bool loading)
{
    __atomic_add_fetch(&shard->coordinators->loading, loading - shard->loading, __ATOMIC_RELAXED);
    shard->loading = loading;
}

static void drop_shard(struct shard *shard)
{
    struct coordinators *coordinators = shard->coordinators;
    map_remove_int(&coordinators->shards[shard->type], shard->partition->index);
    timer_cancel(coordinators->timers, &shard->timer);
    mark_if(!list_empty(&shard->replies), "", "a coordinator unloads while it waits for a commit");
    list_each_safe(&shard->replies, link) {
        struct shard_wait *wait = container_of(link, struct shard_wait, link);
        list_unlink(&wait->wait.link);
        list_unlink(link);
        wait->done(wait, KE_NOT_COORDINATOR);
    }
    shard->kind->destroy(shard, shard->state);
    set_loading(shard, false);
    buf_free(&shard->batch.records);
    mem_free(shard);
}

/* Returns how many bytes it had to decompress. */
static size_t replay_batch(struct shard *shard, const struct record_batch *batch)
{
    if (batch->attributes & BATCH_CONTROL) {
        struct txn_marker marker;
        if (shard->kind->on_marker && txn_marker_read(batch, &marker))
            shard->kind->on_marker(shard->state, batch->producer_id, batch->producer_epoch, marker.commit);
        return 0;
    }
    struct record_iter iter = {0};
    struct record record;
    enum err err = batch_crc_ok(batch) ? record_iter_init(&iter, batch, UNPACK_MAX) : ERR_CORRUPT;
    while (!err && record_next(&iter, &record))
        shard->kind->replay(shard->state, &record, batch);
    mark_if(err || iter.in.bad, "bit-rot", "a loading coordinator skips a corrupt batch");
    if (err || iter.in.bad)
        log_event(shard->coordinators->logger, LOG_ERROR, "coordinator",
                  "skipped a corrupt batch while loading coordinator state",
                  "topic=%s partition=%d offset=%lld", shard->kind->topic, shard->partition->index,
                  (long long)batch->base_offset);
    size_t decompressed = iter.unpacked.size;
    record_iter_free(&iter);
    return decompressed;
}

/* The next batches, as they were written: an offset that has become too large would end the loading. */
static enum err read_good(struct shard *shard, const struct plog_want *want, struct buf *bytes)
{
    size_t whole = 0;
    enum err err = plog_read_into(shard->partition->log, want, bytes);
    if (!err && bytes->size && (batches_whole(bytes->data, bytes->size, &whole) || !whole))
        err = ERR_CORRUPT;
    if (err == ERR_CORRUPT)
        partition_suspect(shard->partition, want->offset, want->offset + 1);
    bytes->size = whole;
    return err;
}

/*
 * A piece at a time, so that a long log does not hold up everything else on this thread. Damaged records come
 * back from another replica after a while (replication/mend.c). Where there is none, it has to do without
 * them.
 */
static void replay_some(struct timer *timer)
{
    struct shard *shard = container_of(timer, struct shard, timer);
    struct coordinators *coordinators = shard->coordinators;
    struct plog *log = shard->partition->log;
    struct buf bytes = {0};
    struct record_batch batch;
    if (shard->next_offset < log->start_offset)
        shard->next_offset = log->start_offset;
    int64_t wait_ms = partition_cold_wait_ms(shard->partition, shard->next_offset, REPLAY_BYTES);
    if (wait_ms) {
        timer_set(coordinators->timers, timer, env_now(coordinators->env) + wait_ms);
        return;
    }
    bool alone = shard->partition->state.replicas.count == 1;
    struct plog_want want = {shard->next_offset, log->end_offset, REPLAY_BYTES, true, .careful = true};
    enum err err = alone ? plog_read_raw(log, &want, &bytes) : read_good(shard, &want, &bytes);
    size_t decompressed = 0;
    for (size_t at = 0; !err && at < bytes.size && decompressed < REPLAY_DECOMPRESSED_BYTES;
         at += (size_t)batch.size) {
        if (batch_view(bytes.data + at, bytes.size - at, &batch))
            break;
        if (batch_last_offset(&batch) >= shard->next_offset) {
            decompressed += replay_batch(shard, &batch);
            shard->next_offset = batch_next_offset(&batch);
        }
    }
    bool done = !err && (bytes.size == 0 || shard->next_offset >= log->end_offset);
    buf_free(&bytes);
    mark_if(err, "", "a loading coordinator cannot read its log");
    if (err)
        log_event(coordinators->logger, LOG_ERROR, "coordinator",
                  "cannot load coordinator state from its partition; retrying",
                  "topic=%s partition=%d error=\"%s\"", shard->kind->topic, shard->partition->index,
                  err_text(err));
    if (!done) {
        timer_set(coordinators->timers, timer, env_now(coordinators->env) + (err ? 1000 : 0));
        return;
    }
    set_loading(shard, false);
    shard->last_offset = log->end_offset;
    if (shard->kind->loaded)
        shard->kind->loaded(shard->state);
}

/* Kafka has no such config for __transaction_state, which it never compresses. */
static enum codec codec_of(const struct coordinators *coordinators, enum coordinator_type type)
{
    static const char *const keys[COORDINATOR_TYPES] = {
        [COORDINATOR_GROUP] = "offsets.topic.compression.codec",
        [COORDINATOR_SHARE] = "share.coordinator.state.topic.compression.codec"};
    return keys[type] ? (enum codec)config_int(coordinators->settings->config, keys[type]) : CODEC_NONE;
}

void coordinators_on_role(struct coordinators *coordinators, struct partition *partition)
{
    for (int type = 0; type < COORDINATOR_TYPES; type++) {
        const struct coordinator_kind *kind = coordinators->kinds[type];
        if (!kind || strcmp(partition->topic, kind->topic) != 0)
            continue;
        struct shard *shard = map_get_int(&coordinators->shards[type], partition->index);
        bool leads = partition->role == PARTITION_LEADER && partition->log;
        if (shard && leads && shard->leader_epoch == partition->state.leader_epoch &&
            shard->partition == partition)
            return;
        mark_if(shard && shard->loading, "", "a coordinator's leadership ends while it loads");
        if (shard)
            drop_shard(shard);
        if (!leads)
            return;
        shard = mem_zalloc(sizeof *shard);
        shard->coordinators = coordinators;
        shard->kind = kind;
        shard->type = (enum coordinator_type)type;
        shard->partition = partition;
        shard->leader_epoch = partition->state.leader_epoch;
        shard->codec = codec_of(coordinators, shard->type);
        set_loading(shard, true);
        shard->timer.fire = replay_some;
        list_init(&shard->replies);
        shard->state = kind->create(shard);
        map_put_int(&coordinators->shards[type], partition->index, shard);
        timer_set(coordinators->timers, &shard->timer, env_now(coordinators->env));
    }
}

void coordinators_on_marker(struct coordinators *coordinators, struct partition *partition,
                            int64_t producer_id, int16_t epoch, bool commit)
{
    for (int type = 0; type < COORDINATOR_TYPES; type++) {
        struct shard *shard = map_get_int(&coordinators->shards[type], partition->index);
        if (!shard || shard->partition != partition)
            continue;
        shard->last_offset = partition->log->end_offset;
        mark_if(shard->loading, "transactions", "a transaction marker reaches a loading coordinator");
        /* A shard that is still loading meets the marker in the log. */
        if (!shard->loading && shard->kind->on_marker)
            shard->kind->on_marker(shard->state, producer_id, epoch, commit);
    }
}

void coordinators_free(struct coordinators *coordinators)
{
    for (int type = 0; type < COORDINATOR_TYPES; type++) {
        struct shard *shard;
        for (size_t at = 0; map_next(&coordinators->shards[type], &at, &shard);)
            drop_shard(shard);
        map_free(&coordinators->shards[type]);
    }
}

int16_t coordinator_find(const struct coordinators *coordinators, enum coordinator_type type, struct str key,
                         struct shard **shard)
{
    const struct coordinator_kind *kind = coordinators->kinds[type];
    const struct topic *topic = kind ? image_topic(coordinators->settings->image, str_of(kind->topic)) : NULL;
    if (!topic)
        return KE_NOT_COORDINATOR;
    *shard = map_get_int(&coordinators->shards[type], coordinator_partition(key, topic->partition_count));
    if (!*shard)
        return KE_NOT_COORDINATOR;
    return (*shard)->loading ? KE_COORDINATOR_LOAD_IN_PROGRESS : KE_NONE;
}

/* ---- writing ---- */

bool coordinators_may_keep(struct coordinators *coordinators, enum lasting what, int quarters)
{
    enum { LEAST = 64 * 1024 * 1024, COMPLAIN_MS = 60 * 1000 };
    static const char *const names[LASTING_KINDS] = {"committed offsets", "offsets of open transactions",
                                                     "transactional ids", "partitions of share groups"};
    int64_t used = coordinators->lasting_bytes[what] + coordinators_used_elsewhere(coordinators, (int)what);
    if (used / quarters < LEAST || used / quarters < budget_whole(coordinators->budget) / 4)
        return true;
    int64_t now = env_now(coordinators->env);
    if (now >= coordinators->complain_ms) {
        coordinators->complain_ms = now + COMPLAIN_MS;
        log_event(coordinators->logger, LOG_WARN, "coordinator",
                  "the coordinator's memory limit is reached, so new entries of this kind are rejected; "
                  "raise queued.max.request.bytes",
                  "of=\"%s\" used=%lld", names[what], (long long)used);
    }
    return false;
}

bool coordinator_writable(const struct shard *shard)
{
    return !shard->lost && !shard->partition->dir->full && isr_suffices(&shard->partition->isr);
}

static void encode(const struct wire_message *type, int16_t version, const void *data, struct buf *out)
{
    buf_put_u16(out, (uint16_t)version);
    wire_encode(type, version, data, out, NULL);
}

/* A restore compares an offset's record with its cut. The offset expires by the time in its value. */
static int64_t record_time(const struct shard *shard, const struct wire_message *key_type)
{
    const struct replicas *replicas = shard->coordinators->replicas;
    return key_type == &offset_commit_key_message ? replicas_cut_time(replicas) : replicas_stamp(replicas);
}

int64_t coordinator_put_record(struct shard *shard, const struct shard_record *record)
{
    struct buf key = {0}, value = {0};
    int64_t offset = shard->partition->log->end_offset + shard->batch.count;

    encode(record->key_type, record->key_type->max_version, record->key, &key);
    if (record->value)
        encode(record->value_type, record->version, record->value, &value);

    batch_add(&shard->batch,
              &(struct record_data){.timestamp = record_time(shard, record->key_type),
                                    .key = {key.data, (int32_t)key.size},
                                    .value = {value.data, record->value ? (int32_t)value.size : -1},
                                    .headers = record->header,
                                    .header_count = record->header ? 1 : 0});
    buf_free(&key);
    buf_free(&value);
    return offset;
}

int64_t coordinator_put(struct shard *shard, const struct wire_message *key_type, const void *key,
                        const struct wire_message *value_type, int16_t version, const void *value)
{
    struct shard_record record = {
        .key_type = key_type, .key = key, .value_type = value_type, .version = version, .value = value};
    return coordinator_put_record(shard, &record);
}

void *coordinator_decode(const struct wire_message *type, struct bytes bytes, struct arena *arena)
{
    struct cursor in = cursor_of(bytes.data, bytes.size > 0 ? (size_t)bytes.size : 0);
    int16_t version = (int16_t)cursor_u16(&in);
    void *data = NULL;
    if (in.bad || version < type->min_version || version > type->max_version ||
        wire_decode(type, version, &in, arena, &data))
        return NULL;
    return data;
}

struct arena coordinator_arena(const struct record *record, const struct record_batch *batch)
{
    size_t size = (size_t)batch->size + (size_t)(record->value.size > 0 ? record->value.size : 0);
    if (batch_codec(batch) != CODEC_NONE) /* Its size does not include the record's. */
        size += (size_t)(record->rest.size > 0 ? record->rest.size : 0);
    return (struct arena){.limit = 64 * 1024 + size * 16};
}

static void start_anew(struct timer *timer)
{
    enum { PAUSE_MS = 250 };
    struct shard *shard = container_of(timer, struct shard, timer);
    struct coordinators *coordinators = shard->coordinators;
    struct partition *partition = shard->partition;
    enum coordinator_type type = shard->type;
    drop_shard(shard);
    coordinators_on_role(coordinators, partition);
    shard = map_get_int(&coordinators->shards[type], partition->index);
    if (shard) /* What is overdue is written as soon as it is loaded, and may fail again. */
        timer_set(coordinators->timers, &shard->timer, env_now(coordinators->env) + PAUSE_MS);
}

static void write_batch(struct shard *shard, const struct batch_meta *meta)
{
    struct coordinators *coordinators = shard->coordinators;
    struct buf batch = {0};
    if (shard->batch.count == 0)
        return;
    struct batch_meta compressed = *meta;
    if (shard->batch.records.size <= COMPRESS_INPUT_MAX)
        compressed.attributes = (int16_t)(meta->attributes | (int16_t)shard->codec);
    batch_finish(&shard->batch, &compressed, &batch);
    struct append_how how = {.internal = true,
                             .now_ms = env_now(coordinators->env),
                             .wall_ms = replicas_stamp(coordinators->replicas)};
    struct append_result result;
    int16_t error = shard->lost ? KE_NOT_COORDINATOR
                                : partition_append(shard->partition, &how, batch.data, batch.size, &result);
    buf_free(&batch);
    mark_if(shard->lost, "", "a coordinator drops records after a failed write");
    if (!error) {
        shard->last_offset = result.wait_offset;
    } else if (!shard->lost) {
        log_event(coordinators->logger, LOG_WARN, "coordinator",
                  "cannot write coordinator records; reloading the state from the log",
                  "topic=%s partition=%d error=%s", shard->kind->topic, shard->partition->index,
                  kafka_error_name(error));
        mark_if(shard->type == COORDINATOR_GROUP, "groups", "a write to __consumer_offsets fails");
        mark_if(shard->type == COORDINATOR_TXN, "transactions", "a write to __transaction_state fails");
        mark_if(shard->type == COORDINATOR_SHARE, "share-groups", "a write to __share_group_state fails");
        shard->lost = true;
        shard->timer.fire = start_anew;
        timer_set(coordinators->timers, &shard->timer, env_now(coordinators->env));
    }
}

void coordinator_write(struct shard *shard)
{
    write_batch(shard, &(struct batch_meta)BATCH_META_NONE);
}

void coordinator_write_txn(struct shard *shard, int64_t producer_id, int16_t epoch)
{
    write_batch(shard, &(struct batch_meta){.attributes = BATCH_TRANSACTIONAL,
                                            .producer_id = producer_id,
                                            .producer_epoch = epoch,
                                            .base_sequence = -1});
}

/* ---- answering ---- */

static void on_committed(struct commit_wait *commit, int16_t error)
{
    struct shard_wait *wait = (struct shard_wait *)(void *)commit;
    list_unlink(&wait->link);
    wait->done(wait, error ? KE_NOT_COORDINATOR : KE_NONE);
}

void coordinator_wait(struct shard *shard, struct shard_wait *wait)
{
    coordinator_write(shard);
    wait->shard = shard;
    wait->wait.offset = shard->last_offset;
    wait->wait.done = on_committed;
    list_push(&shard->replies, &wait->link);
    partition_wait(shard->partition, &wait->wait);
}

struct reply { /* In the request's arena. */
    struct request *request;
    int32_t waits;
    bool failed;
    struct reply_part {
        struct shard_wait wait; /* First. */
        struct reply *reply;
    } parts[];
};

#define SAY_MOVED(request, message)                                   \
    do {                                                              \
        struct message *moved = wire_new(&(request)->arena, message); \
        moved->error_code = KE_NOT_COORDINATOR;                       \
        buf_free(&(request)->reply);                                  \
        request_reply(request, moved);                                \
    } while (0)

/* franz-go gives up when a connection ends at its first request, and these often are the first. */
static void take_back(struct request *request)
{
    mark_reached("", "a coordinator withdraws a response that was not committed");
    switch (request->key) {
    case API_INIT_PRODUCER_ID: SAY_MOVED(request, init_producer_id_response); break;
    case API_ADD_OFFSETS_TO_TXN: SAY_MOVED(request, add_offsets_to_txn_response); break;
    case API_END_TXN: SAY_MOVED(request, end_txn_response); break;
    case API_JOIN_GROUP: SAY_MOVED(request, join_group_response); break;
    case API_SYNC_GROUP: SAY_MOVED(request, sync_group_response); break;
    default: request_abort(request);
    }
}

static void part_done(struct shard_wait *wait, int16_t error)
{
    struct reply *reply = ((struct reply_part *)(void *)wait)->reply;
    reply->failed |= error != KE_NONE;
    if (--reply->waits > 0)
        return;
    if (reply->failed)
        take_back(reply->request);
    else
        request_send(reply->request);
}

void coordinator_reply_all(struct shard **shards, int32_t count, struct request *request,
                           const void *response)
{
    request_prepare(request, response);
    struct reply *reply =
        arena_zalloc(&request->arena, sizeof *reply + (size_t)count * sizeof reply->parts[0]);
    reply->request = request;
    reply->waits = 1;
    for (int32_t i = 0; i < count; i++) {
        struct shard *shard = shards[i];
        coordinator_write(shard);
        reply->failed |= shard->lost;
        if (shard->lost || shard->last_offset <= shard->partition->isr.high_watermark ||
            has_bug(BUG_UNCOMMITTED_TOLD))
            continue;
        reply->waits++;
        reply->parts[i] = (struct reply_part){{.done = part_done}, reply};
        coordinator_wait(shard, &reply->parts[i].wait);
    }
    /* One more than there are, so that nothing ends while waits are still being added. */
    struct reply_part last = {.reply = reply};
    part_done(&last.wait, KE_NONE);
}

void coordinator_reply(struct shard *shard, struct request *request, const void *response)
{
    coordinator_reply_all(&shard, 1, request, response);
}
