/*
 * record_iter.h - the single records of a batch.
 */
#ifndef PROTOCOL_RECORD_ITER_H
#define PROTOCOL_RECORD_ITER_H

#include "common/cursor.h"
#include "protocol/record_batch.h"

struct record {
    int64_t offset, timestamp;
    int32_t offset_delta;
    struct bytes key, value;
    int32_t header_count;
    struct cursor headers; /* See record_next_header(). */
    struct bytes rest;     /* Key, value and headers as they stand, to be copied. */
};

/* No reader unpacks more of one batch: the `limit` of those below. */
enum { BATCH_UNPACKED_MAX = 128 * 1024 * 1024 };

struct record_iter {
    const struct record_batch *batch;
    struct cursor in;
    struct buf unpacked;
    int32_t left;
};

/* ERR_LIMIT: the records unfold to more than `limit` bytes. End it with record_iter_free() always. */
NODISCARD enum err record_iter_init(struct record_iter *iter, const struct record_batch *batch, size_t limit);
/*
 * The same with BATCH_UNPACKED_MAX, and with a topic's max.decompressed.message.bytes; 0: it has none.
 * ERR_RECORD_SIZE: the batch is compressed, and one of its records is larger than that.
 */
NODISCARD enum err record_iter_init_within(struct record_iter *iter, const struct record_batch *batch,
                                           int32_t record_max);
/* false at the end, and at damage: then iter->in.bad is set. Pointers last as long as the iterator. */
bool record_next(struct record_iter *iter, struct record *record);
bool record_next_header(struct record *record, struct record_header *header);
void record_iter_free(struct record_iter *iter);

/* ---- what a leader checks before it takes a batch in ---- */

struct record_judge;

struct record_rules {
    bool keys_required;                   /* The topic is compacted. */
    int64_t min_timestamp, max_timestamp; /* Of CreateTime records. */
    struct codec_spare *spare;            /* Of the thread that checks; may be NULL. */
    struct record_judge *judge;           /* See record_judge.h; NULL: the topic does not validate. */
    int32_t record_max;                   /* max.decompressed.message.bytes; 0: there is no limit. */
};

/* Those that are refused for the same reason, as far as they are near the first one (KIP-467). */
struct bad_records {
    int32_t count; /* 0: it is the batch itself. */
    int32_t first;
    uint8_t marks[32]; /* A bit for each record from the first one on. */
};

struct record_report {
    int64_t max_timestamp; /* The true one. */
    int16_t error;         /* Kafka's code; 0: all is well. */
    struct bad_records bad;
    const char *reason;
    size_t unpacked; /* Bytes of compressed records, as far as they were looked at. */
    bool too_many;   /* ...which was not to their end, since there are more than `limit`. */
};

/*
 * Walks every record through a small window, so that a bomb costs time but no memory, and at most
 * `limit` unpacked bytes. Rules 13 and 14 of Kafka's LogValidator.
 */
void records_check(const struct record_batch *batch, const struct record_rules *rules, size_t limit,
                   struct record_report *report);

#endif
