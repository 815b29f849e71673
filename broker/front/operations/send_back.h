/*
 * send_back.h - writes one dead letter to its source partition again.
 *
 * Everyone who may write to a dead-letter topic can forge its headers, so they are checked against the
 * original record. The original is also what is sent, because a dead letter lacks its headers, and often its
 * key and value. The dead letter itself is never changed or deleted.
 *
 *                                              send_back_write()
 *     LETTER --> ORIGINAL --> COMMITTED --> READY ---------------> WRITING --> SENT
 *
 * Each state with a request may also end in SKIPPED or FAILED, and LETTER in ABSENT. A front end sends
 * `request` to `broker` and passes the response to send_back_take(), as long as there is a request.
 *
 * PURE. The responses must live as long as the arena.
 */
#ifndef BROKER_OPERATIONS_SEND_BACK_H
#define BROKER_OPERATIONS_SEND_BACK_H

#include "broker/front/operations/groups.h"

enum send_back_state {
    SEND_BACK_LETTER,
    SEND_BACK_ORIGINAL,
    SEND_BACK_COMMITTED,
    SEND_BACK_READY,
    SEND_BACK_WRITING,
    SEND_BACK_SENT,
    SEND_BACK_ABSENT,  /* There is no such dead letter before `next`. */
    SEND_BACK_SKIPPED, /* It must not be sent. */
    SEND_BACK_FAILED,
};

struct send_back_topic {
    int16_t error;
    struct uuid id;
    bool has_partition;
    int32_t leader; /* Of that partition, or -1. */
};

struct send_back {
    /* The caller sets these. The first dead letter in [from, until) is taken. */
    struct topic_partition_id letters;
    int64_t from, until;
    struct str group; /* Only its dead letters count; null: all do. */
    bool allows_unverified;
    struct send_back_topic (*find)(void *context, struct topic_partition_id id);
    void *context;
    struct arena *arena;

    enum send_back_state state;
    int32_t broker;
    struct groups_request request; /* Its body is NULL if there is none. */

    const struct search_records_response_record *letter; /* NULL: none has been found. */
    int64_t next;                                        /* Where to look for the next one. */
    struct topic_partition_id source;                    /* Its topic is null unless the headers are valid. */
    int64_t source_offset;
    struct str original_id; /* From READY on. All dead letters of one record have the same. */
    struct str note;        /* What is sent, or why nothing is. */
    int16_t error;          /* Of FAILED. */
    bool is_temporary;      /* Of SKIPPED: the cause is an open transaction or a missing right. */
    bool may_be_written;    /* The write has not been refused for certain. */
    int64_t sent_offset;

    /* Private. */
    struct send_back_topic target;
    struct search_records_response_record content;
};

void send_back_begin(struct send_back *self);
void send_back_take(struct send_back *self, const void *response); /* NULL: there was no response. */
void send_back_write(struct send_back *self, int64_t now_ms);      /* The record gets this timestamp. */

#endif
