/*
 * tier.h - what must hold for tiered topics (O1 to O7).
 *
 * Each remote segment is compared with the committed batches when the metadata commits it. The checker keeps
 * a list of its own, and the keys that this refers to.
 *
 * WHAT DIFFERS for the other checkers. A log's local start is not the partition's: see tier_start(). A leader
 * whose log does not continue the remote segments is no leader to them until it has begun anew after those.
 *
 * All of this does nothing in a seed without a store. With a store for the backup alone, only what is about
 * the store itself applies.
 *
 * The clients' topics are tiered, so the usual clients read from the store. P15 includes that uploads catch
 * up, that local logs shrink, that new leaders delete orphans and the objects of deleted topics, and that
 * producers and consumers of the local log go on while the store is down.
 */
#ifndef TESTS_SIM_TIER_H
#define TESTS_SIM_TIER_H

#include "tests/sim/client.h"

/* ---- tier_truth.c ---- */

void tier_begin(struct world *world);
void tier_end(struct world *world);
void tier_note(struct world *world, const struct meta_record *record); /* It is committed, and not applied. */
void tier_on_object_lost(const struct world *world, const char *key, int machine, bool removed);
/* After each turn of its node. false: it leads by the metadata, and serves nothing yet. */
bool tier_watch(struct world *world, const struct machine *machine, const struct partition *partition,
                const struct history *history);
/* The same for the partition of unclean.h, of which only O4 is checked here. */
void tier_watch_unclean(const struct machine *machine, const struct partition *partition);

/* The first offset that must be readable; without tiered storage `local_start`. */
int64_t tier_start(const struct world *world, struct place place, int64_t local_start);
int64_t tier_remote_end(const struct world *world, struct place place); /* As it is committed. */
bool tier_is_disabled(const struct image *image, const char *topic);    /* It has been switched off. */

/* The replicas of this partition are about to lose their logs... */
void tier_note_loss(struct world *world, struct place place);
/* ...so one without the committed records may be elected, as long as the store has them all. */
bool tier_stands_in(const struct world *world, const struct history *history);

/* A consumer that asked for `offset` got an error, or a batch; `hidden`: -1 unless it is read_committed. */
void tier_check_error(const struct world *world, struct place place, int64_t offset, int16_t error);
void tier_check_read(const struct world *world, struct place place, const struct record_batch *batch,
                     int hidden);

/* Uploads have caught up, and local logs have shrunk. If so, each list is walked through the store. */
bool tier_is_well(struct world *world, struct buf *why);
/* After all nodes have started. The operator confirms the store, which must have no garbage from then on. */
void tier_expect_sweep(struct world *world, void (*get_well)(struct world *world));

/* ---- tier_pruning.c ---- */

void tier_check_pruned(const struct world *world, const char *key, int machine); /* Before it is removed. */
/* When the machine asks for that. */
void tier_check_delayed(const struct world *world, const char *key, const struct machine *machine);

/* ---- tier_ending.c ---- */

/* A dead store, the loss of all replicas of a partition, a move, and the sweeps. `get_well` follows each. */
void tier_ending(struct world *world, void (*get_well)(struct world *world));

/* ---- tier_client.c ---- */

extern const struct role tier_client_role;

enum tiering { TIERING_ON, TIERING_PAUSED, TIERING_OFF };

struct client;
void tier_client_switch(struct client *client, const char *topic, enum tiering wanted);

#endif
