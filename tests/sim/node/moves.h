/* moves.h - tells the checkers when all nodes start in new places at once, as a copy of the disks would. */
#ifndef TESTS_SIM_NODE_MOVES_H
#define TESTS_SIM_NODE_MOVES_H

#include "broker/base/metadata/store_holds.h"
#include "tests/sim/world.h"

enum { MOVE_DELAY_MS = 16000 }; /* The nodes' remote.move.delete.delay.ms. */

struct move_watch {
    bool is_pending; /* No node has registered since the move, so an earlier controller's records may follow.
                      */
    int64_t lowest_ms, highest_ms; /* What the nodes' clocks have shown since then. */
};

/* Can a machine identify its files? Otherwise each start is in a new place. */
bool moves_are_identified(const struct world *world);
void moves_on_node_start(struct machine *machine); /* Before it has a process. */

/* For each committed record, before it is applied. true: it is the first registration after a move. */
bool move_watch_on_metadata(struct move_watch *watch, const struct world *world,
                            const struct meta_record *record);
bool move_watch_is_recent(struct move_watch *watch, const struct world *world); /* By every node's clock. */

/*
 * Do two clocks differ by more than the delay, and by up to a day? A hold's end is dated by the controller's
 * own clock or a later one (end_of_new_hold()), and reached by the agreed time or an earlier one
 * (cluster_time_for_deletion()). So it lasts longer by that difference, for which a run has no time.
 */
bool moves_may_outlast_run(const struct world *world);

#endif
