/*
 * scenario.h - short lives of a small cluster, in each of which one disk operation fails.
 *
 * WHY. Chance breaks what happens often. Here the k-th operation of the first node's disk fails, for every k
 * and in every way, so each line that has to bear an error has to prove it (`make faults`). Whatever fails:
 * nothing that was acknowledged is lost, no invariant breaks, somebody is told, and the cluster gets well
 * once the disk is good again. For want of room or of descriptors no node may end, either.
 *
 * One of them is called SCENARIO:FLAW:K, with a + behind FLAW if all that comes after fails as well; and it
 * runs wherever a seed does: make sim SEED=compact:full+:12
 */
#ifndef TESTS_SIM_SCENARIO_H
#define TESTS_SIM_SCENARIO_H

#include "tests/sim/flaw.h"
#include "tests/sim/plan.h"

struct world;

struct scenario {
    const char *name;
    const char *where;                /* What of the disk may fail; NULL: all of it. */
    void (*shape)(struct plan *plan); /* Changes what is not as in all the others. */
    void (*act)(struct world *world); /* When half of the time is over. May be NULL. */
};

extern const struct scenario scenarios[];
extern const int scenario_count;

struct trial { /* What one run of the simulator is about. */
    uint64_t seed;
    int scenario; /* -1: none. Chance draws everything. */
    enum flaw_kind kind;
    bool lasts;
    int64_t at;
    size_t entry; /* Its place in a file of seeds, which may have one seed with different features. */
};

enum { TRIAL_TEXT = 80 };

bool trial_parse(const char *text, struct trial *trial); /* A seed or a name as above; the rest is ignored. */
void trial_print(const struct trial *trial, char text[TRIAL_TEXT]);
void scenario_plan(const struct scenario *scenario, struct plan *plan);

#endif
