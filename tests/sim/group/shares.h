/*
 * shares.h - what a consumer group was promised of each partition, and whether it is kept.
 *
 * Members tell here what they do and what they are told. Invariants by the ids that failures have:
 *   G1  what is committed is what the next owner gets, and the group passes over no record
 *   G2  nobody commits from an earlier generation once a later one has begun to read
 *   G3  a partition has one owner
 *   G4  in the end each partition has one, and he has read and committed all of it
 */
#ifndef TESTS_SIM_SHARES_H
#define TESTS_SIM_SHARES_H

#include "tests/sim/truth.h"

struct member_name { /* Who speaks. */
    int group, machine;
    int32_t epoch; /* Generation, or member epoch. */
};

void shares_take(struct world *world, const struct member_name *who, struct place place);
void shares_drop(struct world *world, const struct member_name *who, struct place place);
/* The group's coordinator, `node`, still counts on this member: it may not give away what he has until then.
 */
void shares_heard(struct world *world, const struct member_name *who, int32_t node, int64_t asked_us,
                  int64_t until_us);
void shares_gone(struct world *world, int machine); /* It has ended, or has given up everything. */

/* Yields a number by which to tell what became of it. An open one may still count, or not. */
uint64_t shares_commit(struct world *world, const struct member_name *who, struct place place,
                       int64_t offset);
enum outcome { COMMIT_DONE, COMMIT_REFUSED };
void shares_committed(struct world *world, const struct member_name *who, struct place place, uint64_t number,
                      enum outcome outcome);
/* The owner is told to begin at `offset`; -1: nothing is committed, and it begins at 0. */
void shares_begin(struct world *world, const struct member_name *who, struct place place, int64_t offset);
void shares_read(struct world *world, const struct member_name *who, struct place place, int64_t next);

/* ---- for a client that changes a group whose members have all ended ---- */

/* Until when the coordinator has to count on the member that runs there; 0: it need not. */
int64_t shares_counted_on_us(const struct world *world, int machine);
void shares_stop(struct world *world, int group); /* The epochs of its next members may be any. */
int64_t shares_last_offset(struct world *world, int group, struct place place); /* -1: none is known. */
/* The group has this offset now, or perhaps the one before. -1 is none. */
void shares_reset(struct world *world, int group, struct place place, int64_t offset, bool is_certain);

/* Has each partition one owner in each group? */
bool shares_are_well(struct world *world, struct buf *why);
void shares_free(struct world *world);

#endif
