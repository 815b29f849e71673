/*
 * store.h - the object store of tiered storage: one for the world, which each node reaches in its own way.
 *
 * Until the faults end, a call may fail or take long, and a node may have an outage. A put or a remove that
 * failed may take effect all the same, at once or later. A get may return damaged bytes or another object's,
 * and a listing may fail halfway. All of it comes from a random stream of its own.
 *
 * Each change is reported to tier.h, which knows what the metadata refers to. Iceberg tables have a second
 * store with faults of the same kinds, whose changes are reported to table.h.
 */
#ifndef TESTS_SIM_STORE_H
#define TESTS_SIM_STORE_H

#include "common/store.h"
#include "tests/sim/world.h"

void store_begin(struct world *world); /* Both do nothing if the plan has no store. */
void store_end(struct world *world);
struct store *store_of(const struct machine *machine); /* NULL: there is none. */

/* A job does all its work at one moment, so the time that it takes comes before that and after it. */
int64_t store_wait_us(const struct process *process, const struct job *job);
int64_t store_spent_us(const struct world *world); /* By the calls since it was last asked. */

void store_set_dead(struct world *world, bool dead); /* For all nodes, also after the faults have ended. */
void store_fail_last_upload(const struct machine *machine); /* One call of its next controlled shutdown. */
bool store_is_settled(const struct world *world);           /* No failed call is still to take effect. */
void store_settle(struct world *world);                     /* Those that are do so now. */

enum store_view {
    STORE_WHOLE,
    STORE_LACKS_CLAIMS, /* As a copy of the store that has all but them. */
    STORE_ONLY_LISTS,   /* No get finds its object. */
    STORE_LOOKS_EMPTY,  /* Nor does a listing, as in a directory that is not mounted. */
};

void store_set_view(struct world *world, enum store_view view); /* For all nodes. */
bool store_lacks_claims(const struct world *world);
/* Gets and listings, also direct ones, miss the segments that were put since then. 0 ends that. */
void store_hide_segments(struct world *world, int64_t since_us);
/* They also miss this object. NULL ends that. The key is borrowed. */
void store_hide_object(struct world *world, const char *key);

/* ---- for the checkers, without faults ---- */

struct store *store_direct(const struct world *world);
/* Had a node begun to put another checkpoint with this ending, from `after` on in its folder, by this time?
 */
bool store_had_successor(const struct world *world, const char *key, const char *after, int64_t at_us);
const struct buf *store_peek(const struct world *world, const char *key); /* NULL: no such object. */

/* ---- the store of Iceberg tables ---- */

void table_store_begin(struct world *world);
void table_store_end(struct world *world);
struct store *table_store_of(const struct machine *machine);                    /* NULL: there is none. */
const struct buf *table_store_peek(const struct world *world, const char *key); /* NULL: no such object. */
int table_store_author(const struct world *world, const char *key); /* The node that has put it, or 0. */
const char *table_store_key_after(const struct world *world, const char *key); /* NULL: it is the last. */
void table_store_add_empty(struct world *world, const char *key);              /* As no node does. */

#endif
