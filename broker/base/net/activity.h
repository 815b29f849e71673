/*
 * activity.h - what a connection has done, for `cairn connection list`.
 *
 * A request costs a few additions and comparisons: there is no timer or lock, and a text is copied only when
 * it changes. The last minute is estimated from two buckets, which the next request rotates.
 *
 * PURE. OWNER: struct conn, by value. THREAD: the loop that has the connection.
 */
#ifndef BROKER_NET_ACTIVITY_H
#define BROKER_NET_ACTIVITY_H

#include "common/str.h"
#include "common/uuid.h"
#include "protocol/connections.h"

enum { ACTIVITY_MINUTE_MS = 60000, ACTIVITY_TOPICS_MAX = 8, ACTIVITY_TEXT_MAX = 256 };
enum topic_use { TOPIC_WRITTEN = 1, TOPIC_READ = 2 };

struct used_topic {
    struct uuid id;
    uint32_t used_s; /* Since the connection was opened. */
    uint32_t uses;   /* A set of enum topic_use. 0: the entry is empty. */
};

struct activity { /* Times are those of env_now(). Texts are owned, and empty until they are known. */
    int64_t bucket_end_ms;
    int64_t current[CONNECTION_COUNTERS];
    struct str client_id, transactional_id, rack, group_id;
    struct used_topic topics[ACTIVITY_TOPICS_MAX]; /* The latest first. */
    int64_t previous[CONNECTION_COUNTERS], earlier[CONNECTION_COUNTERS];
    int64_t opened_ms, closed_ms, error_ms;
    int16_t acks, error, error_key;
    bool has_acks;

    /* These outlast conn->sasl. */
    bool awaits_login;
    const char *mechanism;
    struct str claimed_user; /* In a login that has failed. */
    int64_t login_end_ms;    /* 0: the login does not expire. */

    const char *close_reason; /* A constant. */
};
_Static_assert(sizeof(struct activity) <= 512, "a broker may have 100,000 connections");

void activity_begin(struct activity *activity, int64_t now_ms);
void activity_free(struct activity *activity);

void activity_rotate(struct activity *activity, int64_t now_ms);
int64_t activity_total(const struct activity *activity, enum connection_counter counter);
int64_t activity_last_minute(const struct activity *activity, enum connection_counter counter,
                             int64_t now_ms);

struct str activity_cut(struct str text); /* The part of it that is kept. */
void activity_replace_text(struct str *kept, struct str text);
void activity_put_topic_first(struct activity *activity, struct uuid id);

/* An empty text changes nothing. */
static inline void activity_note_text(struct str *kept, struct str text)
{
    if (text.size > 0 && !str_eq(*kept, text))
        activity_replace_text(kept, text);
}

static inline void activity_note_request(struct activity *activity, struct str client_id, int64_t now_ms)
{
    if (now_ms >= activity->bucket_end_ms)
        activity_rotate(activity, now_ms);
    activity->current[COUNTER_REQUESTS]++;
    activity_note_text(&activity->client_id, client_id);
}

static inline void activity_note_topic(struct activity *activity, struct uuid id, enum topic_use use,
                                       int64_t now_ms)
{
    if (!uuid_eq(activity->topics[0].id, id))
        activity_put_topic_first(activity, id);
    activity->topics[0].uses |= use;
    activity->topics[0].used_s = (uint32_t)((uint64_t)(now_ms - activity->opened_ms) / 1000);
}

/* The first reason stands, since the others follow from it. */
static inline void activity_note_end(struct activity *activity, const char *reason)
{
    if (!activity->close_reason)
        activity->close_reason = reason;
}

#endif
