/* excuses.c - see excuses.h. */
#include "tests/sim/excuses.h"

#include <stdio.h>

static const char *const texts[EXCUSES] = {
    [EXCUSE_ONLY_VOTER] = "X1: no clone, as it would be of the only voter, or no machine is free",
    [EXCUSE_ONLY_CLOCK] = "D1: no wrong clock while the cluster has one node",
    [EXCUSE_TIMED_ROLL] = "I5: a wrong clock rolls no segment in a plan without compaction",
    [EXCUSE_UNEVEN_FILES] = "B1: no differing min.insync.replicas beside the balancer",
    [EXCUSE_STALE_COORDINATOR] = "L4: a read waited for the broker's metadata",
    [EXCUSE_UNREACHABLE_LEADER] = "U1: an unreachable leader handed over to a replica as it joined the ISR",
    [EXCUSE_WANTED_DIR] = "B4: a broker forgot the log directories that a client had asked for",
    [EXCUSE_DELETED_START] = "P9: the log start offset was that of a leader that had died",
    [EXCUSE_SLOW_UPLOADS] = "P15: the recovery got more time while the backup made progress",
    [EXCUSE_PENDING_TOPIC] = "P15: the last wrong volume waited until a deleted topic was created again",
    [EXCUSE_SHUTDOWN_TIMEOUT] = "V10: steady uploads of the smallest segments outlasted a shutdown",
    [EXCUSE_FORMER_BACKUP] = "V8: a topic that had become tiered no longer needed its former backup",
    [EXCUSE_LOAD_CHANGED] = "B3: the load changed during a rolling restart with ANY_UNEVEN_LOAD",
    [EXCUSE_FORMER_BACKUP_KEPT] = "P15: a tiered topic with remote.log.copy.disable kept its former backup",
};

static uint32_t noted_bits;

void excuses_note(enum excuse excuse)
{
    noted_bits |= 1U << excuse;
}

uint32_t excuses_take(void)
{
    uint32_t bits = noted_bits;
    noted_bits = 0;
    return bits;
}

void excuse_counts_add(struct excuse_counts *counts, uint32_t noted)
{
    for (int i = 0; i < EXCUSES; i++)
        counts->seeds[i] += (noted >> i & 1U) != 0;
}

void excuse_counts_print(const struct excuse_counts *counts)
{
    printf("Seeds that left something out\n");
    for (int i = 0; i < EXCUSES; i++)
        printf("%6d  %s\n", counts->seeds[i], texts[i]);
}
