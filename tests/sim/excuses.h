/* excuses.h - counts the seeds in which a check or a fault is left out for a known cause. */
#ifndef TESTS_SIM_EXCUSES_H
#define TESTS_SIM_EXCUSES_H

#include <stdint.h>

enum excuse {
    EXCUSE_ONLY_VOTER,
    EXCUSE_ONLY_CLOCK,
    EXCUSE_TIMED_ROLL,
    EXCUSE_UNEVEN_FILES,
    EXCUSE_STALE_COORDINATOR,
    EXCUSE_UNREACHABLE_LEADER,
    EXCUSE_WANTED_DIR,
    EXCUSE_DELETED_START,
    EXCUSE_SLOW_UPLOADS,
    EXCUSE_PENDING_TOPIC,
    EXCUSE_SHUTDOWN_TIMEOUT,
    EXCUSE_FORMER_BACKUP,
    EXCUSE_LOAD_CHANGED,
    EXCUSE_FORMER_BACKUP_KEPT,
    EXCUSES,
};

struct excuse_counts {
    int seeds[EXCUSES];
};

/* In the process of one seed. */
void excuses_note(enum excuse excuse);
uint32_t excuses_take(void); /* A bit for each that was noted since the last call. */

void excuse_counts_add(struct excuse_counts *counts, uint32_t noted);
void excuse_counts_print(const struct excuse_counts *counts);

#endif
