/*
 * producers.h - what a partition remembers of its idempotent and transactional producers.
 *
 * WHY. A producer that hears nothing sends again. The last batches of each are kept, so that a repeated
 * one is answered with where it already stands, and a gap is refused. Five can be under way, but they need
 * not be neighbours: when four time out and the fifth is acknowledged, a sixth follows. So ten are kept.
 * Leaders and followers build the same state from the same log, so a new leader goes on where the old one
 * ended.
 *
 * TRANSACTIONS. A first transactional batch opens one, an end marker closes it. Consumers that read
 * committed data stop at the first that is open, or ended but not yet replicated: the last stable
 * offset.
 *
 * SPEC: KIP-98, KIP-360, KIP-890; reliability rules I1 to I4, T3.
 */
#ifndef STORAGE_PRODUCERS_H
#define STORAGE_PRODUCERS_H

#include "common/env.h"
#include "common/map.h"
#include "common/vec.h"
#include "protocol/record_batch.h"

enum { PRODUCER_WINDOW = 10 };

struct producer_batch {
    int32_t first_sequence, last_sequence;
    int64_t last_offset;
    int32_t offset_delta;
    int64_t timestamp;
};

struct producer {
    int64_t id;
    int16_t epoch;             /* -1: only a marker's coordinator is known. */
    int32_t coordinator_epoch; /* -1: none. */
    int64_t txn_first_offset;  /* -1: no open transaction. */
    int64_t last_ms;           /* Timestamp of the last batch or marker. */
    int64_t heard_ms;          /* When it was appended, by the monotonic clock; 0: before this process. */
    bool outdated;             /* See producers_doubt(). */
    int32_t batch_count;
    struct producer_batch batches[PRODUCER_WINDOW]; /* Oldest first. */
};

struct ended_txn {
    int64_t producer_id;
    int64_t first_offset, last_offset; /* The latter is the marker's. */
    int64_t stable_offset;             /* Before it ended. */
    bool aborted;
};

struct open_txn {
    int64_t producer_id, first_offset;
};

struct producers {
    struct map by_id;
    int64_t from;              /* Made from a snapshot of this offset: what ended before is not listed. */
    int64_t unknown_before;    /* No snapshot told of the batches below it; 0: none are left out. */
    int64_t gap_end;           /* Of the last gap in what this process has copied from a compacted log. */
    VEC(struct open_txn) open; /* By first_offset. */
    VEC(struct ended_txn) unreplicated; /* Ended above the high watermark, by last_offset. */
    bool ends_known; /* To whoever replays a log into this: they are not listed once more. */
};

struct producer *producers_find(const struct producers *producers, int64_t id);

/*
 * May the leader append this batch? Yields Kafka's error code. *duplicate is set when the batch is
 * in the log already: answer with its place. The batch is not control.
 */
int16_t producers_check(const struct producers *producers, const struct record_batch *batch,
                        const struct producer_batch **duplicate);
/*
 * Compaction takes the last batches of a producer that has expired, and may leave earlier ones. Who copies
 * that log knows him again, by too low a sequence. So of one who is silent since before `expired_ms`, by his
 * timestamps, and since before a gap, later batches may be lacking.
 */
void producers_doubt(struct producers *producers, int64_t id, int64_t expired_ms);
/* Nothing is known of what the batch's producer wrote last before it in its epoch. */
bool producers_lack(const struct producers *producers, const struct record_batch *batch);

/*
 * An end marker's right to be appended. `raised`: its epoch is later than that of the records that it ends,
 * so in the epoch of the next ones it is a late copy (KIP-1228).
 */
int16_t producers_check_marker(const struct producers *producers, int64_t id, int16_t epoch, bool raised,
                               int32_t coordinator_epoch);

/* Takes note of a batch that stands in the log. true: it ended a transaction, told in `ended`. */
bool producers_note(struct producers *producers, const struct record_batch *batch, int64_t heard_ms,
                    struct ended_txn *ended);

/* Used where a snapshot is read. */
void producers_open_txn(struct producers *producers, struct producer *producer, int64_t first_offset);

/* What end markers say. */
struct txn_marker {
    bool commit;
    int32_t coordinator_epoch;
};
bool txn_marker_read(const struct record_batch *batch, struct txn_marker *marker);
void txn_marker_write(int64_t producer_id, int16_t epoch, struct txn_marker marker, int64_t timestamp,
                      struct buf *out);

/* Forgets ended transactions below the high watermark. */
void producers_replicated(struct producers *producers, int64_t high_watermark);
/* First offset that a transaction keeps from readers of committed data; INT64_MAX: none does. */
int64_t producers_first_unstable(const struct producers *producers);
/* Timestamps are the client's, and can be old when it copies old records: so both times must have passed. */
void producers_expire(struct producers *producers, int64_t last_ms, int64_t heard_ms);
void producers_clear(struct producers *producers);

/* NNN.snapshot, in Kafka's format. */
void producers_save(const struct producers *producers, struct buf *out);
NODISCARD enum err producers_load(struct producers *producers, const void *data, size_t size);

#endif
