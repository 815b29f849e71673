/*
 * refusals.c - what follows a batch that was refused is refused for the same reason, until that one is back.
 *
 * WHY. A producer has several batches under way. When the first comes too early for a new leader and the
 * second does not, the second one's sequence has a gap, and Kafka says so. Versions of librdkafka before 2.3
 * give up for ever on that, if the first may have been written by the old leader. Our leaders change within
 * moments, so it would meet them often. Told the first one's error, they send both again, in order.
 *
 * A follower may still copy the first from the old leader before it leads. Then the next one that it has
 * refused explains the gap. Otherwise librdkafka would bump its epoch, and write the first batch a second
 * time.
 *
 * That holds for those batches alone that were under way already. One whose transaction was aborted does not
 * come again: then only the truth about the gap lets the producer go on. They are counted for one connection:
 * when a cut link is whole again, those that the producer has given up bring the same batches many times.
 *
 * There are producers of whom a partition knows nothing, and who do not begin with 0. Either their first
 * batch was overtaken and is still to come, or they are right: they wrote to an earlier topic of this name,
 * perhaps in a transaction whose end marker is all that stands here, or to what an unclean election has lost.
 * Clients send again in the old order. So such a batch is sent back once, and if it comes again there is none
 * in front of it.
 */
#include "broker/front/api/data/refusals.h"

#include "broker/core/replica/partition.h"
#include "protocol/kafka_error.h"

enum { IN_FLIGHT_MAX = 5 }; /* Of an idempotent producer, for a partition. */
enum { PARTITION_KEY_SIZE = 16 + 4, KEY_SIZE = PARTITION_KEY_SIZE + 8 + 2 };

/* A producer has at most one for a partition: the first that it has to repeat. */
struct refusal {
    int32_t sequence;
    int32_t behind; /* So many more may have been under way behind it... */
    uint64_t conn;  /* ...on this connection. */
    int16_t error;
    bool was_appended;
    int32_t later[IN_FLIGHT_MAX - 1]; /* The sequences behind it that a follower has refused. */
    int32_t later_count;
};

/* Who gets another error does not send the same again. */
static bool may_pass(int16_t error)
{
    return error == KE_NOT_LEADER_OR_FOLLOWER || error == KE_NOT_ENOUGH_REPLICAS ||
           error == KE_REQUEST_TIMED_OUT || error == KE_KAFKA_STORAGE_ERROR;
}

static void make_key(const struct offer *offer, uint8_t key[KEY_SIZE])
{
    memcpy(key, offer->partition->topic_id.bytes, 16);
    put_be32(key + 16, (uint32_t)offer->partition->index);
    put_be64(key + 20, (uint64_t)offer->batch.producer_id);
    put_be16(key + 28, (uint16_t)offer->batch.producer_epoch);
}

static struct refusal *find(const struct refusals *refusals, const struct offer *offer)
{
    uint8_t key[KEY_SIZE];
    make_key(offer, key);
    return map_get(&refusals->all, key, sizeof key);
}

static int32_t patience(const struct refusal *refusal, const struct offer *offer)
{
    return refusal->conn == offer->conn ? refusal->behind : IN_FLIGHT_MAX - 1;
}

static bool is_next(const struct offer *offer, int32_t sequence)
{
    struct record_batch batch = offer->batch;
    const struct producer_batch *duplicate;
    batch.base_sequence = sequence;
    return !producers_check(&offer->partition->log->producers, &batch, &duplicate) && !duplicate;
}

static bool is_later_one_next(const struct refusal *refusal, const struct offer *offer)
{
    for (int32_t i = 0; refusal->conn == offer->conn && i < refusal->later_count; i++)
        if (refusal->later[i] != offer->batch.base_sequence && is_next(offer, refusal->later[i]))
            return true;
    return false;
}

static void note_later(struct refusal *refusal, const struct offer *offer)
{
    if (refusal->later_count < (int32_t)countof(refusal->later))
        refusal->later[refusal->later_count++] = offer->batch.base_sequence;
}

/* Is there one of another batch, and is that still the one that has to come next? */
static bool is_awaited(const struct refusal *refusal, const struct offer *offer)
{
    const struct producers *producers = &offer->partition->log->producers;
    const struct record_batch *batch = &offer->batch;
    if (!refusal || refusal->sequence == batch->base_sequence || patience(refusal, offer) == 0)
        return false;
    if (producers_lack(producers, batch)) /* The one in front. After the last number they begin anew. */
        return (((int64_t)batch->base_sequence - refusal->sequence) & INT32_MAX) < INT32_MAX / 2;
    return is_next(offer, refusal->sequence) || is_later_one_next(refusal, offer);
}

static void forget_oldest(struct refusals *refusals)
{
    struct str key;
    struct refusal *refusal;
    size_t at = 0;
    if (map_next_key(&refusals->all, &at, &key, &refusal))
        mem_free(map_remove_str(&refusals->all, key));
}

void refusals_note(struct refusals *refusals, const struct offer *offer, int16_t error)
{
    struct refusal *refusal = find(refusals, offer);
    if (!may_pass(error))
        return;
    if (is_awaited(refusal, offer)) {
        if (error == KE_NOT_LEADER_OR_FOLLOWER && !offer->was_appended)
            note_later(refusal, offer);
        return;
    }
    if (!refusal) {
        uint8_t key[KEY_SIZE];
        if (refusals->all.count == REFUSALS)
            forget_oldest(refusals);
        make_key(offer, key);
        refusal = mem_alloc(sizeof *refusal);
        map_put(&refusals->all, key, sizeof key, refusal);
    }
    *refusal = (struct refusal){.sequence = offer->batch.base_sequence,
                                .behind = IN_FLIGHT_MAX - 1,
                                .conn = offer->conn,
                                .error = error,
                                .was_appended = offer->was_appended};
}

int16_t refusals_explain(struct refusals *refusals, const struct offer *offer)
{
    struct refusal *refusal = find(refusals, offer);
    if (is_awaited(refusal, offer)) {
        refusal->behind = patience(refusal, offer) - 1;
        refusal->conn = offer->conn;
        return refusal->error;
    }
    if (!producers_lack(&offer->partition->log->producers, &offer->batch))
        return KE_OUT_OF_ORDER_SEQUENCE_NUMBER;
    refusals_note(refusals, offer, KE_NOT_ENOUGH_REPLICAS);
    return KE_NOT_ENOUGH_REPLICAS;
}

bool refusals_await_another(const struct refusals *refusals, const struct offer *offer)
{
    return refusals->all.count && producers_lack(&offer->partition->log->producers, &offer->batch) &&
           is_awaited(find(refusals, offer), offer);
}

bool refusals_is_back(const struct refusals *refusals, const struct offer *offer)
{
    const struct refusal *refusal = find(refusals, offer);
    return refusal && !refusal->was_appended && refusal->sequence == offer->batch.base_sequence;
}

void refusals_move(struct refusals *from, struct refusals *to, const struct partition *partition)
{
    uint8_t prefix[KEY_SIZE];
    struct str key;
    struct refusal *refusal;
    make_key(&(struct offer){.partition = partition}, prefix);
    for (size_t at = 0; map_next_key(&from->all, &at, &key, &refusal);) {
        if (memcmp(key.data, prefix, PARTITION_KEY_SIZE) != 0)
            continue;
        mem_free(map_remove_str(&to->all, key));
        if (to->all.count == REFUSALS)
            forget_oldest(to);
        map_put_str(&to->all, key, refusal);
        map_remove_str(&from->all, key);
    }
}

void refusals_free(struct refusals *refusals)
{
    map_free_with_values(&refusals->all);
}
