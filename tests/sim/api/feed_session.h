/*
 * feed_session.h - a consumer's fetch session with one broker (KIP-227), and what the broker owes it.
 *
 *   K1  a response names only partitions of the session, each once, and a full response names all of them
 *   K2  no partition with new records or a new high watermark is starved
 *
 * Consumers use limits from 1 byte, forget partitions and reopen sessions. A broker has 1 to 1,000 slots, so
 * followers evict consumers. A correct consumer gets no error but that.
 */
#ifndef TESTS_SIM_FEED_SESSION_H
#define TESTS_SIM_FEED_SESSION_H

#include "tests/sim/client.h"

enum { FEED_PARTITIONS_MAX = 30 };

struct session_partition {
    struct place place;
    int64_t offset;
    int32_t leader_epoch, last_epoch;
    int64_t watermark;    /* The last one that the broker has reported. */
    int64_t readable_end; /* The same, or the last stable offset with read_committed. */
    bool is_owed;         /* The broker had something for it when the current request was sent. */
    int skipped;          /* The number of responses in a row that did not bring what was owed. */
    int64_t waited_us;    /* In those requests. The consumer may ask other brokers between them. */
};

struct feed_session {
    struct world *world;
    int32_t node;
    int32_t id, epoch; /* Of the next request. Epoch 0 opens a session, and closes the one with this id. */
    int32_t max_bytes; /* Of incremental responses. */
    bool committed_only;
    int64_t asked_us; /* When the last request was made. */
    struct session_partition partitions[FEED_PARTITIONS_MAX];
    int32_t count;
};

/*
 * Turns a full request, which has one partition in each topic entry, into the session's next one. Both
 * functions do nothing in a seed without fetch sessions.
 */
void feed_session_prepare(struct feed_session *session, struct fetch_request *request, struct arena *arena);
/* `response` is NULL if the request has failed. */
void feed_session_on_response(struct feed_session *session, const struct fetch_response *response);

#endif
