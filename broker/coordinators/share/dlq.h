/*
 * dlq.h - writes a share partition's ARCHIVING records to its group's dead-letter topic (KIP-1191).
 *
 *           the coordinator has stored ARCHIVING        a write may start
 *     IDLE --------------------------------------> QUEUED ---------------> WRITING
 *      ^                                             ^                      |  |
 *      |                                             +------ BACKOFF <------+  | committed:
 *      +--------------------------------------------------------- it failed --+ ARCHIVED
 *
 * A record becomes ARCHIVED only after the dead-letter topic has committed it, or when the group has no such
 * topic any more. A leader that fails in between leaves it ARCHIVING, and the next leader writes it again:
 * delivery is at least once. Kafka archives a record that it cannot write; here the write is retried, and the
 * record counts as in flight meanwhile.
 *
 * ACCESS. The broker writes as its own principal, so the rules of dead_letter_topic_refusal() are all that
 * keeps whoever may configure a group from writing to any topic. They are checked directly before each
 * Produce request, which names the topic by its id.
 *
 * MEMORY. A broker has at most DLQ_WRITES_MAX writes under way, each of one batch. Its data loops
 * divide them, and each has at least one.
 *
 * OWNER: struct share_leader and struct share_leaders, by value. THREAD: the partition's loop; source records
 * are read and decompressed on a background thread. SPEC: ShareGroupDLQStateManager of Kafka 4.4.
 */
#ifndef BROKER_SHARE_DLQ_H
#define BROKER_SHARE_DLQ_H

#include "broker/coordinators/share/dlq_counts.h"

enum { DLQ_WRITES_MAX = 8 };

struct share_leader;
struct share_leaders;

struct dlq {                 /* Of one share partition. */
    struct list queued;      /* In dlq_writer.queue. */
    struct dlq_write *write; /* NULL: none is under way. */
    struct timer backoff;
    struct partition_watch source; /* Ends the backoff when the originals may have become readable. */
    int32_t failures;              /* In a row. */
    int32_t too_large;             /* How many of them were for the size of the batch. */
    bool is_failing;               /* It is counted in dlq_counts.failing. */
};

struct dlq_writer { /* Of an event loop. */
    struct list queue, writes;
    int32_t write_count, write_count_max;
    struct timer start;
};

bool dlq_is_enabled(const struct settings *settings, struct str group);
void dlq_resume(struct share_leader *leader); /* After each change of an active leader. */
void dlq_stop(struct share_leader *leader);   /* The result of a write that is under way is ignored. */

void dlq_writer_init(struct share_leaders *leaders);
void dlq_writer_free(struct share_leaders *leaders); /* After all leaders have stopped. */
void dlq_check(const struct share_leaders *leaders);

#endif
