/*
 * mistakes.h - what an operator gets wrong, one mistake at a time, and what has to hold then.
 *
 *   wrong-volumes   volumes.c        a volume is missing, swapped, rolled back or back late
 *                   volumes.c        a partition's directory is removed
 *                   old_metadata.c   a voter's metadata volume is rolled back while another voter lags
 *   cloned-node     clone.c          a second process has a broker's id, with a copied or an empty disk
 *   differing-file  files.c          one node's file lacks a line, or has another value in one
 *   wrong-clock     mistakes.c       one machine's clock is a month ahead
 *
 *   X1  after one mistake and any crashes, every acknowledged record is readable,
 *       or is on a disk while `cairn doctor` fails
 *   X2  a line that is missing from one file lets nobody in
 *
 * Each mistake is made among the other faults and again on the calm cluster; the clone runs only at the end.
 * With wrong-volumes the metadata has a volume of its own. A wrong clock lasts from a boot or a jump until
 * the faults end, and D1, D3 and O4 go by the other clocks. A single node may follow its clock once it has
 * run for the retention since the step.
 *
 * X1 means that no replica leads without such a record, an offline partition's missing directory is named, a
 * replica that truncates below its high watermark has set those records aside, and a clone is never
 * registered. P15 shows that the records are back once the mistake is undone.
 */
#ifndef TESTS_SIM_MISTAKES_H
#define TESTS_SIM_MISTAKES_H

#include "tests/sim/truth.h"

typedef void get_well_function(struct world *world);

void mistakes_begin(struct world *world); /* With the faults, among which they happen. */
void mistakes_end(struct world *world);   /* Also with them. */
/* On the calm cluster: those that need a certain order of events. */
void mistakes_ending(struct world *world, get_well_function *get_well);
void mistakes_free(struct world *world);

void mistakes_settings(const struct machine *machine, struct buf *out);
/* Whether the node is right to refuse to run. */
bool mistakes_explain_exit(const struct machine *machine);
/* The latest time by which the node may delete: its own, unless its clock is wrong. */
int64_t mistakes_wall_ms(const struct machine *machine);
/* After each turn of a node, for each of its replicas. */
void mistakes_watch(const struct machine *machine, const struct partition *partition,
                    const struct history *history);
/* The same for a replica of unclean.h, which had this high watermark after the last turn. */
void mistakes_check_set_aside(const struct machine *machine, const struct partition *partition,
                              int64_t watermark);
/* After all nodes were killed: asks for an unclean election until the partition has a new leader. */
void mistakes_accept_loss(struct world *world, struct place place);

/* ---- for the files above ---- */

void mistakes_write_for(struct world *world, int64_t us);
struct machine *mistakes_any_broker(struct world *world);
/* By SIGTERM or SIGKILL. No process starts there until mistakes_start(). */
void mistakes_take_down(struct machine *machine, bool is_clean);
void mistakes_start(struct machine *machine);
/* X1, for a partition without a leader: `cairn doctor` has to say which directory is missing. */
void mistakes_check_offline(struct world *world);

void volumes_begin(struct world *world);
void volumes_end(struct world *world);
void volumes_ending(struct world *world, get_well_function *get_well);
bool volumes_are_wrong(const struct world *world);
bool volumes_are_foreign(const struct machine *machine); /* It has another broker's volume. */

void old_metadata_ending(struct world *world, get_well_function *get_well);

void files_begin(struct world *world);
void files_end(struct world *world);
void files_ending(struct world *world, get_well_function *get_well);
void files_settings(const struct machine *machine, struct buf *out);

void clone_ending(struct world *world, get_well_function *get_well);

#endif
