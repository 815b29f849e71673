/*
 * reader.h - reading partitions from their leaders: to each broker one long poll at a time, in a fetch
 * session.
 *
 * The next question leaves before the records of the last answer are handed out, so the network and the
 * caller work at the same time, and what is in memory is never more than two answers for each broker.
 */
#ifndef BROKER_CLIENT_READER_H
#define BROKER_CLIENT_READER_H

#include "broker/tools/client/reader_session.h"
#include "broker/tools/client/routes.h"
#include "broker/tools/client/tally.h"
#include "protocol/record_iter.h"

struct reading { /* One partition. */
    const struct routed_topic *topic;
    struct uuid id; /* Of the topic: the name may come to mean another one. */
    int32_t partition;
    int64_t next;                     /* Offset to ask for. */
    int64_t until;                    /* Done when it is reached; INT64_MAX: never. */
    int64_t given;                    /* All before it went to on_record. */
    int64_t end;                      /* Of what can be read, as the leader last said; -1: not heard yet. */
    struct session_partition fetched; /* Its place in the session with its leader. */
    size_t position;                  /* In the reader's `readings`. */
    bool append_time;   /* The record that is handed out bears the time of its arrival, not the producer's. */
    int16_t deliveries; /* How often the record that is handed out was given to somebody; 0: not counted. */
    bool again;         /* It failed, and waits for the next answer about routes. */
    int64_t warn_ms;    /* When to report that storage errors persist; 0: the last response had none. */
};

struct reader_tallies {          /* Of polls that were answered. */
    struct tally records, bytes; /* That were handed out; as they stand in a batch that is unpacked. */
    struct tally latency_ms, throttle_ms;
    struct tally lag; /* Of each partition in it, afterwards. */
};

struct reader {
    struct routes_watch watch; /* First. */
    struct routes *routes;
    struct timer timer; /* Looks for brokers that hang. */
    VEC(struct reading *) readings;
    struct map places;  /* struct partition_key -> struct reading. */
    struct map sources; /* Broker id -> struct source. */
    size_t left;        /* Partitions that are not done. */
    int64_t reshapings; /* Of the routes, which reader_follow() has seen. */
    bool stopped;       /* Set by on_record when it has enough. */
    bool closing;
    bool shared;        /* A group decides what is read: topics may go. */
    bool committed;     /* Leaves out what transactions took back, and waits for those that are open. */
    struct buf failure; /* Why it gave up; empty: it did not. */
    struct reader_tallies tallies;
    /* In order for each partition. Must not block for long if others wait for the client. */
    void (*on_record)(void *context, const struct reading *from, struct record *record);
    void *context;
};

void reader_init(struct reader *reader, struct routes *routes);
void reader_free(
    struct reader *reader); /* It closes the fetch sessions, so the routes must still be there. */
struct reading *reader_add(struct reader *reader, const struct routed_topic *topic, int32_t partition,
                           int64_t from, int64_t until);
struct reading *reader_find(const struct reader *reader,
                            struct partition_key key);              /* NULL: it is not read. */
void reader_remove(struct reader *reader, struct reading *reading); /* Not from on_record. */
void reader_start(struct reader *reader);                           /* After something was added. */
/* For who reads all of his topics for ever, in each turn: adds partitions that are new, from their start. */
void reader_follow(struct reader *reader);

static inline bool reader_done(const struct reader *reader)
{
    return reader->stopped || reader->left == 0 || reader->failure.size;
}

#endif
