/*
 * clean_filter.h - what compaction keeps of each batch.
 *
 * OF A RECORD'S KEY the last one stays. A tombstone, a record without a value, stays readable for
 * delete.retention.ms after older records of its key have gone, so that whoever reads along learns of the
 * deletion. The batch notes until when: its delete horizon (KIP-534).
 *
 * OF AN ABORTED TRANSACTION nothing stays. The end marker of any transaction goes like a tombstone, and its
 * horizon is set only when no batch of the transaction is left. A marker whose batch has to stay keeps its
 * record, because some consumers fail at a control batch without one.
 *
 * FOR A REPLICA THAT IS BEHIND tombstones and markers stay beyond their horizon. It may have the records that
 * they end, and would keep a deleted key or an open transaction for ever. Kafka goes by the clock alone.
 *
 * OF A PRODUCER THAT IS ALIVE the batches that it may send again stay, without records if need be, as their
 * sequence numbers must survive (KIP-98). Kafka keeps the last one only: see producers.h for why that is too
 * few.
 *
 * OF A LEADER'S EPOCH the first batch stays, without records if need be. Who copies the log learns from it
 * where that epoch began. Kafka does not do so, and a follower may then keep records that only a deposed
 * leader had.
 *
 * First all batches of the new part of a log pass through clean_filter_note(), then, after
 * clean_filter_rewind(), all batches of the log through clean_filter_copy(), each time in their order.
 */
#ifndef STORAGE_CLEAN_FILTER_H
#define STORAGE_CLEAN_FILTER_H

#include "protocol/record_iter.h"
#include "storage/key_map.h"
#include "storage/offset_ranges.h"
#include "storage/producers.h"
#include "storage/segment.h"

struct clean_txn {
    struct aborted_txn txn;
    bool seen; /* Some batch of it was still there. */
};

struct last_word { /* Of a producer: one for each batch that is remembered. */
    int64_t producer_id;
    int64_t offset; /* Of the batch's last record; -1: only an end marker tells of him... */
    int16_t epoch;  /* ...the one of this epoch. */
};

struct clean_filter {
    struct key_map keys;
    offset_ranges only; /* If there are any, records go by their offsets and not by their keys. */
    int64_t keys_end;   /* Records from here on are in no map yet, and so all of them stay. */
    int64_t wall_ms, delete_retention_ms;
    int32_t record_max;               /* max.decompressed.message.bytes; 0: there is no limit. */
    bool wall_doubted;                /* No horizon is set by it. */
    bool awaited;                     /* Some replica may be behind. */
    VEC(struct last_word) last_words; /* By producer and offset. */
    VEC(struct clean_txn) aborted;    /* By first offset. */
    size_t aborted_next;              /* The first that has not begun where we are. */
    struct map aborting, committing;  /* Producers in the middle of a transaction. */
    int32_t epoch;                    /* Of the batch before. */
    aborted_list index;               /* For the .txnindex: aborted ones of which something was there. */
    VEC(struct record) kept;
    struct buf head, records;
};

/* Takes `aborted` and what is known of the producers; `keys` and the times are the caller's to set. */
void clean_filter_init(struct clean_filter *filter, const aborted_list *aborted,
                       const struct producers *producers);
void clean_filter_free(struct clean_filter *filter);

/* Puts the keys of records from `from` on into the map. ERR_LIMIT: it is full, and keys_end says how far it
 * goes. */
NODISCARD enum err clean_filter_note(struct clean_filter *filter, const struct record_batch *batch,
                                     int64_t from);
void clean_filter_rewind(struct clean_filter *filter);
/* Appends what stays of `batch` to `out`; of the `last` one at least its offsets. ERR_CORRUPT, ERR_LIMIT:
 * unreadable. */
NODISCARD enum err clean_filter_copy(struct clean_filter *filter, const struct record_batch *batch, bool last,
                                     struct buf *out);

#endif
