/* fetcher.h - what fetcher.c, which asks the leaders, shares with fetcher_answer.c. */
#ifndef BROKER_REPLICATION_FETCHER_H
#define BROKER_REPLICATION_FETCHER_H

#include "broker/base/net/peer.h"
#include "broker/core/replication/replication.h"
#include "messages.h"

enum { RETRY_FIRST_MS = 2, RETRY_MS = 50, TIER_RETRY_MS = 250, STORAGE_RETRY_MS = 1000 };

struct reservation { /* What a request has taken from the throttle: see fetcher_throttle.c. */
    int64_t bytes, received;
    bool blocks; /* It has put the rate into debt. */
};

struct fetcher {
    struct replication *replication;
    int32_t leader_id;
    int32_t number;     /* Among those of this loop for that leader: see num.replica.fetchers. */
    int deferred_count; /* Responses that wait for the control loop. */
    struct peer peer;
    struct list due, resting; /* struct fetched. Of those that rest the leader knows all there is to know. */
    int64_t broker_epoch;     /* Of this node, when they were put to rest. */
    uint32_t speed_changes;   /* Of the replicas, at that time. */
    int32_t session_id, session_epoch;
    VEC(struct partition_id) forgotten; /* To be told with the next request. */
    int in_flight;                      /* Requests that wait for their answers: at most two. */
    int64_t asked, answered;            /* How many there were; answers come in order. */
    struct timer timer;                 /* For partitions that pause. */
    int64_t missed_until_ms; /* Its connection broke, or none came about; 0: it has answered since. */
    int64_t responded_ms;    /* When its last good response arrived; 0: none has. */
    struct reservation reservations[2]; /* For the requests in flight. */
    struct reservation settling;        /* For the response that is being appended. */
    int64_t queued_ms, tried_ms; /* When it first and last tried to reserve in this turn; 0: it has not. */
    int64_t turn_count;          /* Its reservations in this turn. */
    int64_t yields_until_ms;     /* It reserves nothing before this time. */
    int64_t move_named_in;       /* The last request that has named a partition that moves in. */
    bool is_appending;           /* A response has begun, and not all of it is taken: no request is sent. */
    int32_t step_bytes;          /* replica.fetch.max.bytes, as of its last request. */
    struct list kept;            /* Responses that wait for steps, the oldest first: see fetcher_steps.c. */
    struct bulk_worker appender; /* It takes those steps. */
};

struct partition_id {
    struct uuid topic_id;
    int32_t index;
};

struct fetched {                  /* A partition as its leader last heard of it. */
    struct partition_watch watch; /* First. */
    struct list link;             /* In one of the fetcher's two lists. */
    bool rests;
    struct fetcher *fetcher;
    struct partition *partition;
    bool in_session;
    int64_t named_in; /* The last request that named it, and what that said: */
    int64_t offset, start_offset;
    int32_t leader_epoch, last_epoch;
    int64_t broker_epoch; /* Of this node: the leader counts only on who has the present one (KIP-903). */
    bool full;            /* It asked for no bytes. */
    int8_t disk_speed;
    int64_t pause_until_ms;
    int64_t retry_ms;     /* How long it paused last; 0: all is well. */
    bool awaits_flush;    /* That, or a checkpoint, is why it pauses. */
    int64_t disk_wait_ms; /* When fetched_await_disk() was first called for the current changes. */
    struct move_pace pace;
};

/* ---- fetcher.c ---- */

void fetched_set_rest(struct fetched *fetched, bool rests);
void fetched_pause(struct fetched *fetched, int64_t ms);
void fetched_await_disk(struct fetched *fetched); /* A short pause, for a change of its log's files. */
/* For a good response whose partitions are taken before fetcher_on_response(). */
void fetcher_begin_response(struct fetcher *fetcher, const struct fetch_response *response);
void fetcher_on_response(struct fetcher *fetcher, enum err err, const struct fetch_response *response);

/* ---- fetcher_throttle.c ---- */

static inline struct reservation *fetcher_reservation(struct fetcher *fetcher, int64_t request_number)
{
    return &fetcher->reservations[request_number & 1];
}

/* Tries to reserve bytes for the throttled partitions of the next request, whose wait it may shorten. */
void fetcher_reserve(struct fetcher *fetcher, struct fetch_request *request);
/* For how long the partition must stay out of requests; 0: it need not. */
int64_t fetched_throttle_ms(const struct fetched *fetched, bool needs_reservation);
void fetched_count(struct fetched *fetched, int64_t bytes); /* Of a throttled partition, in this response. */
void fetcher_release(struct fetcher *fetcher, struct reservation *reservation);

/* ---- fetcher_deferred.c ---- */

/* Does this part of a response truncate a log of the fetcher's loop, or move its start? */
bool fetcher_needs_checkpoint(const struct fetcher *fetcher, struct uuid topic_id,
                              const struct fetch_response_partition *answer);
/* Calls fetcher_on_response(), or leaves that to the control loop with a copy. */
void fetcher_deliver(struct fetcher *fetcher, enum err err, const struct fetch_response *response);

/* ---- fetcher_steps.c ---- */

void fetcher_steps_init(struct fetcher *fetcher); /* After its peer. */
/* For on_reply(). true: it has taken the response, and delivers it later. */
bool fetcher_keeps(struct fetcher *fetcher, enum err err, struct fetch_response *response,
                   struct arena *arena);
void fetcher_steps_free(struct fetcher *fetcher);

/* ---- fetcher_answer.c ---- */

/* Logs grow by it, or are cut. */
void fetcher_take(struct fetcher *fetcher, const struct fetch_response *response);

#endif
