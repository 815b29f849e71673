/*
 * round.h - one errand to the ledgers of many partitions of a share group.
 *
 * It ends when all have answered, or when none has for three seconds: elections take less, and Kafka's
 * commands wait for five. Who has not answered by then has KE_COORDINATOR_NOT_AVAILABLE, and may still do
 * what he was asked for if the letter has reached him.
 */
#ifndef BROKER_SHARE_ROUND_H
#define BROKER_SHARE_ROUND_H

#include "broker/coordinators/share/letter.h"

struct share_round;

struct share_stop {
    struct share_round *round;
    struct letter *letter; /* NULL: it is answered. */
    struct uuid topic_id;
    int32_t partition;
    int64_t start; /* Where to begin, or where the group is; -1: not known, as at first. */
    int32_t done, leader_epoch;
    int16_t error;
};

struct share_round {
    struct list link; /* The owner's. */
    struct coordinators *coordinators;
    struct share_stop *stops;
    int32_t count, left;
    int16_t key;
    struct timer timer;
    struct shard_wait sure; /* The owner's, for what has to be committed before it is sent. */
    int32_t sure_epoch;     /* The group's epoch that is committed then. A later one may not be. */
    void (*done)(struct share_round *round); /* The round is freed behind it. */
    void (*lost)(struct share_round *round); /* It was dropped before. May be NULL. */
    void *context, *caller;
};

/* API_INITIALIZE_SHARE_GROUP_STATE, API_DELETE_SHARE_GROUP_STATE or API_READ_SHARE_GROUP_STATE_SUMMARY. Its
 * time begins now. */
struct share_round *share_round_new(struct coordinators *coordinators, int16_t key, int32_t count);
/* `done` is not called before this returns, and there has to be a stop. */
void share_round_send(struct share_round *round, struct str group, int32_t state_epoch);
void share_round_drop(struct share_round *round); /* `lost` is called instead of `done`. */

#endif
