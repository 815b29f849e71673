/*
 * reassign.h - the parts of `kafka-reassign-partitions`.
 */
#ifndef BROKER_CLI_KAFKA_REASSIGN_H
#define BROKER_CLI_KAFKA_REASSIGN_H

#include "broker/tools/cli/kafka/places.h"

struct move { /* Where a partition shall stand. */
    struct str topic;
    int32_t partition;
    int32_t *replicas;
    struct str *dirs; /* Of each replica; null: any. */
    int32_t count;
};

struct moves {
    VEC(struct move) items; /* Sorted by topic and partition. */
};

typedef struct list_partition_reassignments_response_partition active_move;

/* reassign.c */
int moves_compare(const void *a, const void *b); /* By topic and partition. */
int32_t *moves_current(const struct metadata_response *all, const struct move *move, int32_t *count);
/* `active` must be sorted by topic and partition. */
const active_move *moves_active(const struct list_partition_reassignments_response *active,
                                const struct move *move); /* NULL: it does not move. */

/* reassign_dirs.c: directories of replicas. */
struct dir_view {
    struct str current, future; /* Null: there is none. */
};
struct dir_view moves_dirs_find(struct admin *admin, struct str topic, int32_t partition, int32_t broker);
/* Prints how far moves between directories are. Yields whether all are done. */
bool moves_dirs_report(struct admin *admin, const struct moves *moves);
/* Starts them, waiting for replicas that come from other brokers first; or takes back those under way. */
void moves_dirs_move(struct admin *admin, const struct moves *moves, bool back);
/* {"version":1,"partitions":[...]}, in which `replicas` stand now; with their directories if `dirs`. */
void moves_dirs_print(struct admin *admin, const struct moves *moves, bool dirs);

/* reassign_throttle.c: limits for what is copied meanwhile. */
void moves_throttle_set(struct admin *admin, const struct moves *moves, const struct metadata_response *all,
                        const struct list_partition_reassignments_response *active);
void moves_throttle_clear(struct admin *admin, const struct moves *moves);

#endif
