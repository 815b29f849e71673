/*
 * searcher.h - a reader's SearchRecords requests, and what must hold for their responses.
 *
 *   N1  a search returns only committed records of its range that pass its filter, in order and as they were
 *       written; with read_committed none of an open or aborted transaction
 *   N2  it leaves out none of those in the part that it says it has searched, unless retention or compaction
 *       may have removed it
 *
 * All of this does nothing unless plan.searches is set. Mirrored partitions are searched, but not checked.
 */
#ifndef TESTS_SIM_SEARCHER_H
#define TESTS_SIM_SEARCHER_H

#include "tests/sim/client.h"

struct searcher {
    struct client *client;
    struct timer next;
};

void searcher_start(struct searcher *searcher, struct client *client);
/* The batch is committed. */
void searcher_note(const struct world *world, struct history *history, const struct record_batch *batch);

#endif
