/* run.h - the course of one seed: its faults, the recovery, and what follows that. */
#ifndef TESTS_SIM_RUN_H
#define TESTS_SIM_RUN_H

#include "tests/sim/marks.h"
#include "tests/sim/world.h"

struct result {
    uint64_t hash;
    int64_t simulated_us;
    int64_t operations;          /* Of the disk in a scenario. */
    char broken[INVARIANT_TEXT]; /* Empty: none, though a signal may have ended it. */
    uint64_t exercised;          /* See world_exercise(). */
    struct seed_marks marks;
};

void run_trial(const struct trial *trial, bool trace, struct result *result);

#endif
