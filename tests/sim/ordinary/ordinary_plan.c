/* ordinary_plan.c - takes the mistakes and the broken hardware out of a plan; see ordinary.h. */
#include "tests/sim/ordinary/ordinary.h"

enum { NTP_SKEW_MS = 50 };

#define YEAR_MS (INT64_C(365) * 24 * 60 * 60 * 1000)

/* features.c has left out those that are features. */
void ordinary_limit_plan(struct plan *plan)
{
    if (!plan_has(plan, WITH_ORDINARY))
        return;

    plan->faults[FAULT_SYNC] = plan->faults[FAULT_DISK] = false;
    plan->balancer.failing = 0;
    plan->tier.faults.wrong_percent = plan->tables.faults.wrong_percent = 0;

    plan->faults[FAULT_CLOCK] = false;
    if (plan->skew_ms > NTP_SKEW_MS)
        plan->skew_ms = NTP_SKEW_MS;

    plan->uneven = false;
    plan->min_isr = plan->replicas == 3 ? 2 : 1;
}

void ordinary_settings(const struct plan *plan, struct buf *out)
{
    if (!plan_has(plan, WITH_ORDINARY))
        return;

    buf_printf(out, "admin.access=full\n"); /* For GET /v1/doctor. */

    /* A later timestamp would roll the internal topics' segments, and the cleaner would run in any plan. */
    if (!plan->compact) {
        excuses_note("I5: a downtime rolls no segment in a plan without compaction");
        buf_printf(out, "log.roll.ms=%lld\n", (long long)(2 * YEAR_MS));
    }
}
