/* backup_plan.c - see backup_plan.h. */
#include "tests/sim/backup/backup_plan.h"

#include "broker/services/restore/cut.h"
#include "tests/sim/plan.h"

#define PICK(...) \
    ((const int[]){__VA_ARGS__})[prng_below(prng, sizeof((const int[]){__VA_ARGS__}) / sizeof(int))]

/* The cut needs clocks that differ by no more than its margin. A single broker has no margin. */
static void limit_clocks(struct plan *plan)
{
    int64_t most_ms = plan->brokers > 1 ? cut_margin_ms(plan->tier.upload_ms) / 2 : 0;
    plan->skew_ms = plan->skew_ms < most_ms ? plan->skew_ms : most_ms;
    plan->faults[FAULT_CLOCK] = false;
}

void plan_add_backup(struct plan *plan, struct prng *prng)
{
    struct backup_plan *backup = &plan->backup;
    if (!plan->tier.seed)
        plan_add_store(plan, prng);
    plan->tier.upload_ms = PICK(400, 1000, 1000, 3000);
    limit_clocks(plan);

    backup->seed = prng_next(prng) | 1;
    backup->start = (enum backup_start)PICK(BACKUP_IN_ALL_FILES, BACKUP_IN_ALL_FILES, BACKUP_IN_ONE_FILE,
                                            BACKUP_BY_CLIENT);
    backup->switches = PICK(0, 0, 0, 1);
    backup->delete_delay_ms = plan->tier.upload_ms * PICK(0, 0, 1, 3);
    backup->shuts_down = PICK(0, 1, 1);
}

void backup_plan_print(const struct plan *plan, struct buf *out)
{
    static const char *const starts[] = {"in all files", "in one file", "by a client"};
    if (plan->backup.seed)
        buf_printf(out, "; backup enabled %s%s, delay=%d skew=%lld", starts[plan->backup.start],
                   plan->backup.switches ? ", on and off" : "", plan->backup.delete_delay_ms,
                   (long long)plan->skew_ms);
}

void backup_plan_settings(int node, const struct plan *plan, struct buf *out)
{
    const struct backup_plan *backup = &plan->backup;
    if (!backup->seed)
        return;

    buf_printf(out, "remote.backup.delete.delay.ms=%d\n", backup->delete_delay_ms);
    if (backup->start == BACKUP_IN_ALL_FILES || (backup->start == BACKUP_IN_ONE_FILE && node == plan->nodes))
        buf_printf(out, "remote.backup.enable=true\n");
}
