/*
 * txn.h - transactions: several partitions change together, or not at all.
 *
 * A transactional id lives in the shard of __transaction_state that it hashes to, in Kafka's own records.
 *
 *             a first partition              the producer, or time, ends it       all markers are written
 *     EMPTY ------------------> ONGOING --------------------> PREPARE_COMMIT ------------> COMPLETE_COMMIT
 *       ^                          ^                          PREPARE_ABORT  ------------> COMPLETE_ABORT
 *       | a new life: epoch + 1    | a first partition                                       |       |
 *       +--------------------------+---------------------------------------------------------+-------+
 *
 * The decision is made when the record of PREPARE_* is committed, and no marker leaves before that (T2).
 * From then on it is carried out whatever fails: the next coordinator goes on where this one ended.
 *
 * TWO GENERATIONS. Older clients add partitions themselves and keep their epoch. Since KIP-890 (version 2)
 * the partitions' leaders add them, and each end raises the epoch, so that nothing of an old transaction can
 * slip into the next one.
 *
 * SPEC: KIP-98, KIP-360, KIP-447, KIP-890. OWNER: the shard. PURE but for the calls that carry markers.
 */
#ifndef BROKER_TXN_TXN_H
#define BROKER_TXN_TXN_H

#include "broker/coordinators/coordinator/coordinator.h"

/* Kafka's numbers, as they stand in the log. */
enum txn_state {
    TXN_EMPTY,
    TXN_ONGOING,
    TXN_PREPARE_COMMIT,
    TXN_PREPARE_ABORT,
    TXN_COMPLETE_COMMIT,
    TXN_COMPLETE_ABORT,
};

/* The state of one shard. */
struct txns {
    struct shard *shard;
    struct map by_id;
    size_t deferred_count; /* Those of them that have is_deferred. */
    struct timer regular;
};

struct txn_partition {
    char *topic;
    int32_t partition;
    bool marking;   /* A marker is on its way... */
    int32_t broker; /* ...to this one. */
};

struct txn {
    struct txns *txns;
    char *id;
    int64_t producer_id;
    /*
     * The producer id before this one, of a producer that may not have heard of the change; this one, if it
     * may not have heard of its new epoch; -1: he has, or is another.
     */
    int64_t previous_id;
    int64_t next_id; /* Takes over when this transaction has ended: the epochs are used up. -1: no. */
    int16_t epoch;
    int16_t last_epoch; /* Before InitProducerId raised it; -1: not known. */
    int32_t timeout_ms;
    int8_t version;   /* Of the protocol by which it last ended: 2 raises the epoch. */
    bool raised;      /* The epoch in which it ends is later than that of its records. */
    bool is_deferred; /* It is only a marker for a deleted topic; see deferred_markers.c. */
    enum txn_state state;
    int64_t start_ms, update_ms; /* Since 1970; the former -1: none has begun. */
    int64_t begun_ms;            /* Of an ongoing one, by this node's monotonic clock; see timeout.h. */
    int64_t metadata_offset; /* What this node had applied when it began; 0: not known. See namesakes.c. */
    struct map partitions;   /* struct txn_partition: without a marker yet, once it ends. */
    struct timer timer;      /* For its timeout, or for the next try to write markers. */
    struct list waiting;     /* Requests that want to begin something when this has ended. */
};

extern const struct coordinator_kind txn_kind;

struct txn *txn_find(const struct txns *txns, struct str id); /* NULL: none. */
const char *txn_state_name(enum txn_state state);
bool txn_state_parse(struct str name, enum txn_state *state);
static inline bool txn_is_ending(const struct txn *txn)
{
    return txn->state == TXN_PREPARE_COMMIT || txn->state == TXN_PREPARE_ABORT;
}

/* ---- txn.c: what requests do; each yields Kafka's error code ---- */

struct txn_init {
    struct str id;
    int32_t timeout_ms;
    int64_t producer_id; /* Of a producer that goes on after an error (KIP-360); -1: a new life. */
    int16_t epoch;
    int64_t fresh_id; /* When txn_wants_id() said so. */
};
bool txn_wants_id(const struct txns *txns, const struct txn_init *init);
/* KE_CONCURRENT_TRANSACTIONS: it still has to end, ask again then. */
int16_t txn_init(struct txns *txns, const struct txn_init *init, struct txn **txn);

struct txn_producer {
    int64_t id;
    int16_t epoch;
};
int16_t txn_check_producer(const struct txn *txn,
                           const struct txn_producer *producer); /* `txn` may be NULL. */
void txn_add_partition(struct txn *txn, struct str topic, int32_t partition);
bool txn_has_partition(const struct txn *txn, struct str topic, int32_t partition);

struct txn_end {
    struct txn_producer producer;
    bool commit;
    bool raises_epoch; /* The client speaks version 2. */
    int64_t fresh_id;  /* When txn_end_wants_id() said so. */
};
bool txn_end_wants_id(const struct txn *txn, const struct txn_end *end);
/* Decides; the markers follow once that is committed. */
int16_t txn_end(struct txn *txn, const struct txn_end *end);
/* As whom the producer goes on after the end. */
struct txn_producer txn_next_producer(const struct txn *txn);

/* Takes up the request again when the transaction has ended, or refuses it after a while. */
void txn_wait_for_end(struct txn *txn, struct request *request, void (*again)(struct request *request),
                      void (*refuse)(struct request *request, int16_t error));

/* ---- inside ---- */
struct txn *txn_make(struct txns *txns, struct str id);
void txn_free(struct txn *txn);
void txn_record(struct txn *txn);
/* Writes what it knows of this id, if only that it knows nothing: for answers that only a coordinator in
 * office may give. */
void txn_prove(struct txns *txns, struct str id);
void txn_begin_end(struct txn *txn, bool commit); /* And raises nothing. */
void txn_ended(struct txn *txn);                  /* Frees a deferred one. */
void txn_mark(struct txn *txn);                   /* markers.c: sends what is missing. */
/* Aborts it under a new epoch. `goes_on`: as which its producer may go on, when he has heard of it. */
void txn_fence(struct txn *txn, const char *why, bool goes_on);

/* ---- deferred_markers.c ---- */

bool deferred_markers_own_id(struct str transactional_id);
/* Does this partition still lack the marker of an earlier transaction of this producer? */
bool deferred_markers_have(const struct txn *txn, const struct topic *topic, int32_t index);
/* For a decided transaction. true: it need not write this partition's marker. */
bool deferred_markers_take(struct txn *txn, const struct topic *topic, int32_t index);

/* ---- namesakes.c ---- */

/* For each partition whose marker is yet to be sent. They are added under their topics' reserved names. */
void txn_add_namesakes(struct txn *txn, const struct image *image);

/* ---- txn_check.c ---- */

struct coordinators;

/* It assumes that only coordinators have written the records that were loaded. */
void txns_check(const struct coordinators *coordinators);

#endif
