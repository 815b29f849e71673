/* backup_plan.h - what a seed with the feature `backup` draws, besides the store of tier_plan.h. */
#ifndef TESTS_SIM_BACKUP_PLAN_H
#define TESTS_SIM_BACKUP_PLAN_H

#include "common/buf.h"
#include "common/prng.h"

enum backup_start {
    BACKUP_IN_ALL_FILES,
    BACKUP_IN_ONE_FILE, /* Only the last broker's has remote.backup.enable=true. */
    BACKUP_BY_CLIENT,   /* The admin client sets it during the faults. */
};

struct backup_plan {
    uint64_t seed; /* Of the random stream of backup.h; 0: the seed has no backup. */
    enum backup_start start;
    bool switches;       /* The admin client switches it off and on, for the cluster and for topics. */
    bool shuts_down;     /* The run ends with a controlled shutdown of all nodes. */
    int delete_delay_ms; /* remote.backup.delete.delay.ms */
};

struct plan;

void plan_add_backup(struct plan *plan, struct prng *prng); /* After plan_add_tiers(). */
void backup_plan_print(const struct plan *plan, struct buf *out);
void backup_plan_settings(int node, const struct plan *plan, struct buf *out); /* For that node's file. */

#endif
