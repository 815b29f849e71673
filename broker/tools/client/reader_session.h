/*
 * reader_session.h - a reader's fetch session with one broker (KIP-227).
 *
 * WHY. The broker remembers the partitions and offsets of a session, so a request names only what has
 * changed, and a response only what has news. Idle partitions then cost neither side anything.
 *
 * A partition of the session is *known* if the last request has left the broker with its offset, and
 * *changed* otherwise. Only a known one may take what a response has for it.
 *
 *     join, or new offset --> changed --request--> known
 *     any response after which the broker has no session: all are changed, and the next request is a full one
 *
 * PURE. The reader sends the requests, one at a time.
 */
#ifndef BROKER_CLIENT_READER_SESSION_H
#define BROKER_CLIENT_READER_SESSION_H

#include "common/arena.h"
#include "common/list.h"
#include "common/map.h"
#include "messages.h"

/* It has no padding, so that it can be the key of a map. */
struct partition_key {
    struct uuid topic_id;
    int32_t index;
};

struct session_partition {
    struct list link;               /* It is first, and in one of the session's lists. */
    struct reader_session *session; /* NULL: it is in none. */
    struct partition_key key;
    int64_t offset;
    bool is_known;
};

struct reader_session {
    int32_t id;    /* The broker has chosen it. With epoch 0, it is a former session that is to be closed. */
    int32_t epoch; /* Of the next request, or of the one that awaits its response. 0 makes that a full one. */
    struct list known, changed;
    size_t count;
    struct map forgotten; /* Its keys are the partitions that have left since the last request. */
};

void reader_session_init(struct reader_session *session);
void reader_session_free(struct reader_session *session);

/* The next request names the partition with this offset. It leaves another session that it is in. */
void reader_session_put(struct reader_session *session, struct session_partition *partition, int64_t offset);
void reader_session_leave(struct session_partition *partition); /* It may be in no session. */

/* Fills in the session's id and epoch, and the partitions. The request must have version 13 or later. */
void reader_session_fill(struct reader_session *session, int32_t partition_max_bytes, struct arena *arena,
                         struct fetch_request *request);
/*
 * Call it once for each request, after the partitions have taken their part of the response. `response` is
 * NULL if there is none.
 */
void reader_session_advance(struct reader_session *session, const struct fetch_response *response);

#endif
