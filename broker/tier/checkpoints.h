/*
 * checkpoints.h - when this broker writes its checkpoints (checkpoint.h), and what they say.
 *
 * COVERAGE. A leader samples its log end offset. Once the remote segments reach a sample, and no transaction
 * is open in them before it, the store has every transaction that was decided before the sample's time. A
 * sample counts only if the broker turns out to be still the leader after it. So a round is:
 *
 *     IDLE --due--> ASKING --the controller's end offset--> CATCHING_UP --applied--> WRITING --> IDLE
 *
 * The first is IDLE --> OPENING --> IDLE: it takes over the coverage that the last process has written.
 *
 * OWNER: struct tiers. THREAD: the control loop.
 */
#ifndef BROKER_TIER_CHECKPOINTS_H
#define BROKER_TIER_CHECKPOINTS_H

#include "broker/tier/checkpoint_writer.h"
#include "common/env.h"
#include "common/timers.h"

struct tiers;
struct tier_work;

struct end_sample {
    int64_t wall_ms, end_offset;
};

struct coverage {                   /* Of one partition. */
    VEC(struct end_sample) samples; /* Of the present leader epoch, oldest first. */
    int64_t covered_ms;             /* See struct checkpoint_partition. It outlasts the leadership. */
};

enum round_phase { ROUND_IDLE, ROUND_OPENING, ROUND_ASKING, ROUND_CATCHING_UP, ROUND_WRITING };

struct checkpoints {
    enum round_phase phase;
    bool opened;
    struct timer tick, applied;
    int64_t due_ms;        /* Of the next round. */
    int64_t asked_ms;      /* Since 1970. */
    int64_t wanted_offset; /* Of the metadata. */
    int64_t complain_ms;
    /* The job's, while it is OPENING or WRITING: */
    struct job job;
    struct checkpoint_writer writer;
    struct checkpoint_round round;
    enum err err;
};

void checkpoints_refresh(struct tiers *tiers);   /* The cluster may have a generation, or another interval. */
void checkpoints_sample(struct tier_work *work); /* Its loop is paused. */
void checkpoints_free(struct tiers *tiers);
void checkpoints_check(const struct tiers *tiers);

#endif
