/*
 * writer.h - writing to a topic: many requests in flight, every record once and in order.
 *
 * WHEN IT SENDS. Records gather in an open batch for each partition. It goes out when it is full, or when the
 * caller has no more at hand (writer_flush) and the partition waits for nothing: a single record leaves at
 * once, and under load batches grow by themselves.
 *
 * Records without a key begin at a random partition, and move to the next one with each batch.
 *
 * RETRIES. A log knows the last five batches of each producer by their sequence numbers: it takes one that
 * comes twice as one, and refuses one before which another is missing. So at most five are under way for a
 * partition; when one fails, nothing new is sent until all answers are in, and then all that were not
 * acknowledged go out again in order. Until the first one is acknowledged, the log takes any number: that
 * one goes alone.
 *
 * A batch that is rejected as too large is split, unless an earlier attempt may have written it. Its records
 * keep their sequence numbers.
 *
 * With acks=1 there are no sequence numbers: one batch is under way, and a retry may write it twice.
 */
#ifndef BROKER_CLIENT_WRITER_H
#define BROKER_CLIENT_WRITER_H

#include "broker/tools/client/client_txn.h"
#include "broker/tools/client/routes.h"
#include "broker/tools/client/tally.h"
#include "protocol/record_batch.h"

enum { WRITER_IN_FLIGHT = 5, WRITER_BATCH = 512 * 1024, WRITER_BYTES = 64 * 1024 * 1024 };

/* Records `first` to `first + count - 1` of all that were put into this partition are safe. */
struct writer_ack {
    int32_t partition, count;
    int64_t first, base_offset; /* base_offset -1: it was written earlier than the log remembers. */
};

struct writer_how {
    bool all;                     /* acks=all; otherwise the leader alone. */
    const struct client_txn *txn; /* In which records go, if `all`. NULL: none. */
    enum codec codec;
    int64_t give_up_ms;                                         /* After so long without success. */
    void (*acked)(void *context, const struct writer_ack *ack); /* May be NULL. */
    void *context;
};

struct writer_tallies { /* Of requests, which have one batch each. What is sent again counts again. */
    struct tally records, bytes;
    struct tally queue_ms;                /* From its first record until it left. */
    struct tally packed_ppm;              /* What compression left of its records. */
    struct tally latency_ms, throttle_ms; /* Of those that were answered. */
    int64_t retried;                      /* Records. */
};

/* Records by their numbers: the first record that was put in, for whichever partition, has the number 1. */
struct writer_range {
    int64_t first;
    int32_t count;
    bool is_uncertain; /* They were sent, and may be in the log. */
};

struct writer_ranges {
    struct writer_range *items;
    size_t count, cap;
};

struct lane;

struct writer {
    struct routes_watch watch; /* First. */
    struct routes *routes;
    struct routed_topic *topic;
    struct writer_how how;
    struct timer timer; /* Looks for brokers that hang. */
    int64_t id;
    int16_t epoch;
    size_t batch_max, bytes;  /* In all batches. */
    VEC(struct lane *) lanes; /* One for each partition. */
    int32_t sticky;           /* Where records without a key go at the moment. */
    bool flushing, closing;
    bool has_lost;         /* A log lacks records that were acknowledged. */
    bool said;             /* That records wait for a leader. */
    int32_t open;          /* Partitions that have something to be acknowledged. */
    struct buf failure;    /* Why it gave up; empty: it did not. */
    int64_t failed_number; /* The first record of the batch that it gave up on. */
    int32_t failed_count;  /* The records in that batch. */
    int32_t in_flight;     /* Requests, of all partitions. */
    int64_t count;         /* Records that were put in, and numbers that were skipped. */
    int64_t acked_count;   /* Records that were acknowledged. */
    int64_t acked_number;  /* The highest number of a record that was acknowledged. */
    int64_t safe_size; /* The topic's max.message.bytes, or the size of a full batch if that is unknown. */
    struct writer_tallies tallies;
};

/* Ends the command with a message when the cluster gives no producer id. */
struct writer *writer_new(struct routes *routes, struct routed_topic *topic, const struct writer_how *how);
void writer_free(struct writer *writer); /* What was not acknowledged is dropped. */

enum { ANY_PARTITION = -1 }; /* By the key, as Kafka's Java clients do; without one, whichever has room. */

/* false: there is no room now. Flush, let client_turn() run, and try again. */
bool writer_put(struct writer *writer, int32_t partition, const struct record_data *record);
void writer_flush(struct writer *writer);       /* Nothing more is at hand. */
void writer_skip_number(struct writer *writer); /* No record gets the next number. */

bool writer_may_be_too_large(const struct writer *writer, const struct record_data *record);
/* Fills an empty list, in the order of the numbers. The caller frees it by vec_free(). */
void writer_list_unacknowledged(const struct writer *writer, struct writer_ranges *ranges);

static inline bool writer_idle(const struct writer *writer) /* All is acknowledged, or it gave up. */
{
    return writer->open == 0 || writer->failure.size;
}

#endif
