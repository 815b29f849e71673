/*
 * replication.h - whether leaders and followers keep the rules by which records are copied.
 *
 * WHY. That a record is lost shows only when several faults meet. A broken rule shows at once: so each
 * replica is compared, after each turn of its node, with what it was after the last one, with the logs that
 * the others really have, and with what the controller has decided (decisions.h).
 *
 * Much can happen in one turn, in an order that cannot be seen. What any order would explain is let pass.
 */
#ifndef TESTS_SIM_REPLICATION_H
#define TESTS_SIM_REPLICATION_H

#include "broker/core/replica/partition.h"
#include "tests/sim/truth.h"

/* After a turn, when what it has committed is history. */
void replication_watch(const struct world *world, const struct machine *machine,
                       const struct partition *partition, struct history *history);
/* A batch below a replica's watermark, before it is compared with the history. The last one ended at `from`.
 */
void replication_check_batch(const struct world *world, const struct machine *machine,
                             const struct history *history, const struct log_walk *walk, int64_t from);
void replication_forget(struct history *history, const struct machine *machine); /* Its process is gone. */

struct nomination {          /* A leader wants a follower among those in sync... */
    int32_t partition_epoch; /* ...as he knew the partition then; -1: nobody ever did... */
    int64_t broker_epoch;    /* ...for what this life of it has told him. */
};
struct nomination replication_nomination(const struct world *world, struct place place,
                                         int32_t id); /* The latest. */
/* Was `id` last seen without some committed records, and with fewer than `other` (if that still lives)? */
bool replication_has_lost(const struct world *world, struct place place, int32_t id, int32_t other);
/* The last partition epoch in which this leader proposed anything; -1: none. */
int32_t replication_proposed_in(const struct world *world, struct place place, int32_t leader);

#endif
