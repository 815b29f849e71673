/* import_batches.c - the frames, transactions and control records of Kafka's metadata log; see
 * import_metadata.h. */
#include "broker/tools/cli/migrate/import_metadata.h"

#include "broker/base/metadata/kraft_records.h"
#include "messages.h"
#include "protocol/record_iter.h"

/* Decodes a value, and applies it if `now`. */
static enum err read_value(struct kafka_metadata *metadata, struct cursor in, bool now, uint64_t *type,
                           struct buf *why)
{
    if (cursor_left(&in) > 0 && *in.at > BOOTSTRAP_FRAME_VERSION) {
        buf_printf(why,
                   "the record is not one of Apache Kafka. If these are Cairn's directories, `cairn server` "
                   "starts on them without an import");
        return ERR_UNSUPPORTED;
    }
    uint64_t frame = cursor_uvarint(&in);
    *type = cursor_uvarint(&in);
    uint64_t version = cursor_uvarint(&in);
    const struct kafka_record_type *known = kafka_record_type(*type);
    if (in.bad || frame != BOOTSTRAP_FRAME_VERSION || !known ||
        version > (uint64_t)known->message->max_version) {
        buf_printf(why,
                   "unknown metadata record (frame %llu, type %llu, version %llu). This Cairn imports the "
                   "records of Apache Kafka 3.7 to 4.4; use a newer Cairn, or `cairn mirror`",
                   (unsigned long long)frame, (unsigned long long)*type, (unsigned long long)version);
        return ERR_UNSUPPORTED;
    }
    struct arena arena = {0};
    void *body;
    enum err err = wire_decode(known->message, (int16_t)version, &in, &arena, &body);
    if (err || (now && known->apply && !known->apply(metadata, body, &arena))) {
        buf_printf(why, "a record of type %llu (%s) %s", (unsigned long long)*type, known->message->name,
                   err ? "is malformed" : "has an unknown value, or contradicts the records before it");
        err = ERR_CORRUPT;
    }
    arena_free(&arena);
    return err;
}

/* The records of a transaction count only once it has ended (KIP-868). */
static enum err apply_value(struct kafka_metadata *metadata, struct cursor value, struct buf *why)
{
    uint64_t type;
    enum err err = read_value(metadata, value, !metadata->in_transaction, &type, why);
    if (err)
        return err;
    if (type < BEGIN_TRANSACTION || type > ABORT_TRANSACTION) {
        if (metadata->in_transaction) {
            buf_put_u32(&metadata->pending, (uint32_t)cursor_left(&value));
            buf_put(&metadata->pending, value.at, cursor_left(&value));
        }
        return OK;
    }
    metadata->in_transaction = type == BEGIN_TRANSACTION;
    struct cursor in =
        cursor_of(metadata->pending.data, type == END_TRANSACTION ? metadata->pending.size : 0);
    while (!err && cursor_left(&in) > 0) {
        size_t size = cursor_u32(&in);
        err = read_value(metadata, cursor_of(cursor_take(&in, size), size), true, &type, why);
    }
    buf_free(&metadata->pending);
    return err;
}

static enum err apply_control(struct kafka_metadata *metadata, struct bytes key, struct cursor value,
                              struct buf *why)
{
    int type = key.size == 4 ? get_be16(key.data + 2) : -1;
    if (type < CONTROL_LEADER || type > CONTROL_VOTERS) {
        buf_printf(why, "unknown control record (type %d); use a newer Cairn, or `cairn mirror`", type);
        return ERR_UNSUPPORTED;
    }
    if (type != CONTROL_VOTERS && type != CONTROL_KRAFT_VERSION)
        return OK;
    struct arena arena = {0};
    struct cursor in = value;
    void *body;
    enum err err =
        wire_decode(type == CONTROL_VOTERS ? &voters_record_message : &kraft_version_record_message, 0, &in,
                    &arena, &body);
    if (err) {
        buf_printf(why, "a control record of type %d is malformed", type);
    } else if (type == CONTROL_VOTERS) {
        metadata->voters.size = 0;
        buf_put(&metadata->voters, value.at, cursor_left(&value));
    } else {
        metadata->kraft_version = ((const struct kraft_version_record *)body)->kraft_version;
    }
    arena_free(&arena);
    return err ? ERR_CORRUPT : OK;
}

enum err import_batch_apply(struct kafka_metadata *metadata, const struct record_batch *batch,
                            struct buf *why)
{
    struct record_iter iter;
    struct record record;
    bool readable = !record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    enum err err = OK;
    while (readable && !err && record_next(&iter, &record)) {
        struct cursor value =
            cursor_of(record.value.data, record.value.size > 0 ? (size_t)record.value.size : 0);
        err = batch->attributes & BATCH_CONTROL ? apply_control(metadata, record.key, value, why)
                                                : apply_value(metadata, value, why);
    }
    if (!err && (!readable || iter.in.bad)) {
        buf_printf(why, "the records of the batch are malformed");
        err = ERR_CORRUPT;
    }
    record_iter_free(&iter);
    metadata->timestamp = batch->max_timestamp;
    return err;
}
