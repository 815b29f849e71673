/*
 * share_sessions.h - members of share groups that read from this broker (ShareFetch, ShareAcknowledge).
 *
 * A session remembers which partitions a member reads here, and ends with its connection: then what the
 * member holds is for the others at once. Two things can give a member something to read, the log and the
 * others; a slot's reader watches both for one partition (share_readers.h).
 */
#ifndef BROKER_API_SHARE_SHARE_SESSIONS_H
#define BROKER_API_SHARE_SHARE_SESSIONS_H

#include "broker/front/api/share/share_readers.h"

struct sharing {               /* Of one event loop. */
    struct share_homes *homes; /* The control loop owns it. */
    struct share_leaders leaders;
    struct map sessions;
    struct list woken, orphans; /* Sessions. */
    int32_t looks;      /* At so many batches they may look before everybody else has had his turn... */
    struct timer rest;  /* ...which is over when this one fires. */
    struct list rounds; /* Letters of share_offsets.c that are under way. */
};

struct share_slot {
    struct share_reader *reader; /* NULL: nothing was read yet. */
    bool is_ready;               /* Its reader may have something, and is not going to report that. */
    uint64_t pass;               /* The last one that came to it. */
    struct share_session *session;
    struct uuid topic_id;
    int32_t index;
};

struct share_session {
    struct share_api *api;
    struct share_identity *who;
    uint64_t passes;    /* So far. */
    uint64_t conn;      /* Its number; 0: it has closed, and the session ends when the turn is over. */
    struct list orphan; /* In sharing->orphans. */
    int32_t epoch;
    struct map
        slots; /* Who had something goes to the end, so that a busy partition does not starve others. */
    struct share_task *fetch; /* That waits for records; NULL: none. */
    struct list woken;        /* In sharing->woken. */
    struct timer retry;       /* Set while the loop of one of its partitions is stalled. */
};

struct share_pass { /* See share_serve.c. While there are `reads`, another loop uses the first three. */
    struct job job;
    struct share_demand demand;
    VEC(struct share_read) reads;
    VEC(struct share_slot *) served;
    bool is_expired; /* The fetch waits no longer. */
    bool is_last;    /* That was so when the pass began. */
    bool is_urgent;  /* The fetch is answered even without records. */
    bool stays_here; /* No other loop is asked. */
    bool repeats;    /* Something has changed since the pass began. */
};

/* A request until everything it asked for is there. In its arena. */
struct share_task {
    struct share_api *api;
    struct request *request;
    struct share_session *session; /* Of a fetch, as long as that waits for records. */
    struct map parts;              /* struct share_part, as they stand in the answer. */
    int32_t waiting;               /* For so many things, and one more while they are still being counted. */
    struct share_pass pass;
    bool uncertain; /* Nobody knows whether an acknowledgement counted: then a lost answer is the best one. */
    const void *(*answer)(struct share_task *task); /* Yields the response. */
};

struct share_part {
    struct share_task *task;
    struct uuid topic_id;
    int32_t index;
    bool acknowledged;
    int16_t ack_error, error;
    struct share_taken taken;
};

struct share_task *share_task_new(struct share_api *api, struct request *request,
                                  const void *(*answer)(struct share_task *task));
struct share_part *share_task_part(struct share_task *task, struct uuid topic_id, int32_t index);
void share_task_done(struct share_task *task); /* One thing less to wait for. */
const struct meta_partition *
share_part_state(const struct share_part *part); /* NULL: there is no such one. */

/* Is this somebody who may ask? `epoch` is that of the session. */
int16_t share_check_member(const struct share_api *api, struct str group, struct str member);
struct share_session *share_session_find(struct share_api *api, struct str group, struct str member);
/* The next request of a session, if `epoch` says so; -1 is its last. */
int16_t share_session_next(struct share_session *session, int32_t epoch);
struct share_session *share_session_new(struct share_api *api, struct request *request, struct str group,
                                        struct str member);
/* What the member holds goes back. */
void share_session_end(struct share_session *session);
void share_session_add(struct share_session *session, struct uuid topic_id, int32_t index);
void share_session_remove(struct share_session *session, struct uuid topic_id, int32_t index);
void share_slot_to_end(struct share_slot *slot);
void share_session_wake(struct share_session *session); /* There may be something for its fetch. */

/* ---- share_acknowledge.c ---- */

struct share_acks { /* A field of both requests, whose generated types have this layout. */
    struct share_acks_batch {
        int64_t first_offset, last_offset;
        struct {
            int8_t *items;
            int32_t count;
        } acknowledge_types;
    } * items;
    int32_t count;
};
struct share_acker {
    struct str group;
    struct str member;
    bool renews; /* The request may have ACK_RENEW in it. */
};
/* Notes in task->parts how it went, and lets the task wait until that is safe. */
void share_acknowledge_part(struct share_task *task, const struct share_acker *who, struct uuid topic_id,
                            int32_t index, const struct share_acks *acks);

/* ---- share_serve.c ---- */

/* Gives the fetch that waits what there is for it. `expired`: it waits no longer, even for nothing. */
void share_fetch_serve(struct share_session *session, bool expired);
void share_fetch_end(struct share_session *session); /* The session has no fetch afterwards. */

#endif
