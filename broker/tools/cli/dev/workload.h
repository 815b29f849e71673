/*
 * workload.h - a topic that is written and read all the time, and what became of every record of it.
 *
 * A thousand times a second a numbered record goes to each partition with acks=all. The longest time in which
 * a partition acknowledged nothing is how long it could not be written; reading goes on beside it. In the end
 * the whole topic is read: every number that was acknowledged must be there, once, and in order.
 */
#ifndef BROKER_CLI_WORKLOAD_H
#define BROKER_CLI_WORKLOAD_H

#include "broker/tools/client/reader.h"
#include "broker/tools/client/writer.h"

enum { WORKLOAD_PARTITIONS = 6, WORKLOAD_REPLICAS = 3 };

/* Numbers as they were read from one partition. */
struct ledger {
    VEC(uint8_t) seen;
    int64_t next; /* One past the highest. */
};

struct track {                   /* One partition. */
    int64_t put, acked;          /* Numbers. */
    int64_t mark;                /* What was put when the round began to end. */
    int64_t acked_ms, read_ms;   /* The last time. */
    int64_t write_gap, read_gap; /* The longest since the round began, in ms. */
    struct ledger live, final;
};

struct workload {
    struct client *client;
    char name[64];
    struct routes routes;
    struct routed_topic *topic;
    struct writer *writer;
    struct reader reader;
    struct timer clock;
    struct track tracks[WORKLOAD_PARTITIONS];
    int64_t acknowledged, lost, duplicated, reordered;
};

/* Makes a topic and begins. false: it cannot, and has said why. */
bool workload_start(struct workload *workload, struct client *client);

/* Rounds: the gaps count from workload_begin(). */
void workload_begin(struct workload *workload);
void workload_mark(struct workload *workload);          /* From now on it must go on everywhere ... */
bool workload_goes_on(const struct workload *workload); /* ... and it does: later records are acknowledged. */
void workload_gaps(const struct workload *workload, int64_t *write_ms,
                   int64_t *read_ms); /* The worst ones. */

/* Lets everything go on until `done` says so. false: that took a minute, the writer gave up, or Ctrl-C came.
 */
typedef bool workload_test(void *context);
bool workload_wait(struct workload *workload, workload_test *done, void *context);
bool workload_interrupted(void);

/*
 * Stops writing, waits for the last answers, reads everything and fills in the totals; the topic goes if all
 * is well. false: that was not possible, or something is lost, doubled or out of order.
 */
bool workload_end(struct workload *workload);
void workload_free(struct workload *workload); /* After that, and before the client is closed. */

#endif
