/* plan_features.c - turns the features that a seed has drawn into its plan; see plan.h. */
#include "tests/sim/plan.h"

#define PICK(...) \
    ((const int[]){__VA_ARGS__})[prng_below(prng, sizeof((const int[]){__VA_ARGS__}) / sizeof(int))]

static void add_admin(struct plan *plan, struct prng *prng)
{
    (void)prng;
    plan->admin = plan_has(plan, WITH_TOPIC_DELETION) || plan_has(plan, WITH_REASSIGNMENT);

    /* A replica can only move to a broker that has none. */
    if (plan_has(plan, WITH_REASSIGNMENT) && plan->brokers == 3) {
        plan->brokers++;
        plan->nodes++;
    }
}

static void add_groups(struct plan *plan, struct prng *prng)
{
    if (!plan_has(plan, WITH_GROUPS) && !plan_has(plan, WITH_TRANSACTIONS))
        return;

    plan->groups = plan_has(plan, WITH_GROUPS) ? PICK(1, 1, 2) : 1;
    plan->members = plan_has(plan, WITH_GROUPS) ? plan->groups * PICK(1, 2, 3) : 1;
    plan->protocols = (enum protocols)prng_below(prng, 3);
    plan->group_session_ms = PICK(1000, 3000, 6000);
    plan->rebalance_ms = plan->group_session_ms * PICK(3, 5);
    plan->group_logs = PICK(1, 3);
    plan->streams = (!plan->admin || plan_has(plan, WITH_BUSY_TOPICS)) && PICK(0, 0, 1);
    /* An application with topics of its own stands still once its input has more or fewer partitions. */
    plan->counts = plan->streams && !plan->admin && PICK(0, 1);

    if (plan_has(plan, WITH_TRANSACTIONS)) {
        plan->copiers = PICK(1, 2, 3);
        plan->members += plan->copiers;
        plan->txn_ms = PICK(2000, 5000, 20000);
        plan->last_epoch = PICK(1, 3, INT16_MAX - 1);
        plan->topics++;
    }
    plan->clients += plan->members;
}

static void add_share_groups(struct plan *plan, struct prng *prng)
{
    if (!plan_has(plan, WITH_SHARE_GROUPS))
        return;

    plan->takers = PICK(1, 2, 4);
    plan->clients += plan->takers;
    plan->deliveries = PICK(5, 10);
    plan->lock_ms = PICK(1000, 5000);
    plan->dlq = plan_has(plan, WITH_DEAD_LETTERS);
    plan->takes_committed = PICK(0, 1, 1);
    plan->member_records = PICK(0, 0, 7, 40);
    if (!plan_has(plan, WITH_SHARE_WAITS))
        return;

    plan->waits.backoff_ms = PICK(0, 150, 1000, 3000);
    plan->waits.backoff_ms_max = plan->waits.backoff_ms * PICK(1, 3);
    plan->waits.has_delay = plan->waits.backoff_ms == 0 || PICK(0, 1);
    plan->waits.delay_ms = PICK(0, 700, 3000);
    plan->waits.records_max = PICK(30, 200, 10000);
}

static void add_cleanup(struct plan *plan, struct prng *prng)
{
    plan->compact = plan_has(plan, WITH_COMPACTION);
    plan->keys = PICK(1, 10, 100);
    plan->cleaner_ms = PICK(500, 3000);

    if (plan_has(plan, WITH_TOMBSTONES)) {
        plan->batch_max = PICK(3, 5, 20);
        plan->tombstone_percent = PICK(5, 20, 50);
        plan->delete_retention_ms = PICK(200, 1000, 5000);
    }
    if ((plan->compact || plan_has(plan, WITH_RETENTION)) && plan->segment_bytes > 4096)
        plan->segment_bytes = PICK(2000, 2000, 4096, 16384);

    plan->trim = plan_has(plan, WITH_RETENTION) || plan_has(plan, WITH_DELETE_RECORDS);
    plan->retention_bytes = plan->retention_ms = -1;
    if (plan_has(plan, WITH_RETENTION)) {
        plan->retention_bytes = PICK(-1, 0, (int)plan->segment_bytes);
        plan->retention_ms = plan->retention_bytes < 0 ? PICK(1000, 10000) : PICK(-1, 1000, 10000);
    }
}

static void add_disks(struct plan *plan, struct prng *prng)
{
    plan->disks = plan_has(plan, WITH_DISKS) ? 2 : 1;
    plan->faults[FAULT_ROT] = plan_has(plan, WITH_BIT_ROT) && plan->replicas >= 3;
    plan->scrub_ms = plan->faults[FAULT_ROT] ? PICK(200, 2000, 10000) : 0;
}

static void add_loops(struct plan *plan, struct prng *prng)
{
    plan->loops = plan_has(plan, WITH_LOOPS) ? PICK(2, 4) : 1;
    plan->loops = plan_forced_loops() ? plan_forced_loops() : plan->loops;
    plan->uneven_loops = PICK(0, 0, 1);
    plan->fetchers = PICK(1, 1, 1, 1, 1, 2, 8);
    plan->blocks = plan_has(plan, WITH_BLOCKED_LOOP) && plan->loops > 1;
}

static void add_schemas(struct plan *plan, struct prng *prng)
{
    (void)prng;
    if (plan_has(plan, WITH_SCHEMAS))
        plan->clients += SCHEMA_CLIENTS;
}

static void add_aimed(struct plan *plan, struct prng *prng)
{
    (void)prng;
    plan->clients += plan_has(plan, WITH_AIMED_FAULTS);
    plan->clients += plan_has(plan, WITH_MIXED_COMMITS) ? COMMITTERS : 0;
}

/* Each round takes a block, so the least size wraps after 15. */
static void add_durable(struct plan *plan, struct prng *prng)
{
    if (!plan_has(plan, WITH_DURABLE))
        return;

    plan->flush = true;
    plan->journal_bytes = PICK(64 << 10, 64 << 10, 128 << 10, 512 << 10, 2 << 20);
}

/* Each step has its own random stream, so that a change of one leaves the others' draws as they are. */
void plan_add_features(struct plan *plan, struct prng prng)
{
    static void (*const steps[])(struct plan * plan, struct prng * prng) = {
        add_admin,   add_groups,        add_share_groups, add_cleanup,     add_disks,   add_loops,
        add_schemas, plan_add_balancer, add_aimed,        plan_add_tables, add_durable, plan_add_tiny_cleaner,
    };

    plan->is_mixed = true;
    plan->features = features_draw(&(struct prng){prng_next(&prng)});
    for (size_t i = 0; i < countof(steps); i++)
        steps[i](plan, &(struct prng){prng_next(&prng)});
}
