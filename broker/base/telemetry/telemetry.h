/*
 * telemetry.h - what clients say of themselves, and how often they are let (KIP-714).
 *
 * WHY. When reading is slow, one half of the truth is with the client. Apache Kafka passes what clients send
 * on to a plugin; a broker of Cairn keeps what each one sent last and shows it, in /metrics and by `cairn
 * clients`.
 *
 *   a client asks what is wanted          -> metrics, interval and a number for both
 *   it sends them, once in an interval    -> kept in the place of what it sent before
 *   the subscriptions change              -> its number is not known any more, and it asks again
 *
 * A client is forgotten when its connection ends, or when nothing is heard of it for three intervals. Without
 * any subscription nothing is kept at all.
 *
 * BOUNDS. So many clients, and so much memory for what they sent; whoever comes too late is listed without
 * it.
 *
 * PURE. Time comes in. OWNER: the node. SPEC: Kafka's ClientMetricsManager.
 */
#ifndef BROKER_TELEMETRY_TELEMETRY_H
#define BROKER_TELEMETRY_TELEMETRY_H

#include "broker/base/telemetry/figures.h"
#include "broker/base/telemetry/subscriptions.h"
#include "common/list.h"

enum { TELEMETRY_CLIENTS_MAX = 16384 };
enum { TELEMETRY_MEMORY_MAX = 16 * 1024 * 1024, TELEMETRY_OF_ONE_MAX = 1024 * 1024 };

struct telemetry_client {
    struct list link; /* First. */
    struct uuid id;
    struct str traits[TRAITS];
    char *texts;      /* What they point to. */
    const void *conn; /* Over which it came last. */
    struct figures figures;
    int64_t told_ms;  /* When it sent them; -1: nothing yet. */
    int64_t since_ms; /* From then on they are counted here, see telemetry_counts(). */
    uint64_t version; /* Of the subscriptions that the next two are made of. */
    int32_t subscription_id, interval_ms;
    int64_t heard_ms;            /* Whatever it wanted. */
    int64_t asked_ms, pushed_ms; /* When it last was let. */
    bool invited;                /* It has asked since it last sent something: it may do so at once. */
    bool terminating;            /* That was its last word. */
    int16_t error;               /* What it was told last. */
};

struct telemetry {
    struct subscriptions subscriptions;
    struct list clients; /* Who was heard last stands at the end. */
    struct map by_id, by_conn;
    size_t bytes; /* That all figures take. */
    int64_t swept_ms;
    uint64_t unknown_subscriptions, throttled; /* Answers of that kind. */
};

struct telemetry_caller {
    struct uuid id;
    const struct str *traits; /* TRAITS of them; the instance id is filled in here. */
    const void *conn;
    int64_t now_ms;
};

struct telemetry_push {
    int32_t subscription_id;
    bool terminating;
    int8_t compression;
    struct bytes metrics;
    int64_t max_bytes; /* telemetry.max.bytes */
};

void telemetry_init(struct telemetry *telemetry);
void telemetry_free(struct telemetry *telemetry);

/* Both yield Kafka's error. Free wanted->metrics, which is all zero at first. */
int16_t telemetry_ask(struct telemetry *telemetry, const struct image *image,
                      const struct telemetry_caller *caller, struct wanted *wanted);
int16_t telemetry_push(struct telemetry *telemetry, const struct image *image,
                       const struct telemetry_caller *caller, const struct telemetry_push *push);

void telemetry_conn_closed(struct telemetry *telemetry, const void *conn);
void telemetry_sweep(struct telemetry *telemetry, int64_t now_ms); /* Forgets the silent. Before you look. */

/*
 * Whoever adds up what all brokers say shall count each client once. Java's go from one broker to another
 * without a word when they are busy. The last one goes on telling of them until they are an interval late,
 * and only then does the next one begin.
 */
static inline bool telemetry_counts(const struct telemetry_client *client, int64_t now_ms)
{
    return client->told_ms >= 0 && now_ms >= client->since_ms &&
           now_ms - client->told_ms < 2 * (int64_t)client->interval_ms;
}

#endif
