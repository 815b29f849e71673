/* balancer_plan.h - what a seed with the feature `balancer` draws; see balancer.h. */
#ifndef TESTS_SIM_BALANCER_PLAN_H
#define TESTS_SIM_BALANCER_PLAN_H

#include "common/buf.h"
#include "common/prng.h"

struct machine;
struct plan;

struct balancer_plan {
    bool is_enabled;     /* balancer.enable */
    bool evens_any_load; /* ANY_UNEVEN_LOAD */
    int threshold_ms, uneven_bytes, moves_max;
    int64_t throttle_bytes; /* 0: the default. */
    int racks;              /* 0: brokers have none, unless consumers fetch from followers. */

    int disk_percent;   /* balancer.disk.max.load */
    int64_t disk_bytes; /* Of each log directory while the faults last; 0: it is huge. */

    /* Each of these is a broker's id, or 0. */
    int crowded;     /* Another program keeps its disks above the limit while the faults last. */
    int late;        /* It starts late. */
    int failing;     /* Its second disk fails. */
    bool loses;      /* A broker is lost during the faults. */
    bool commands;   /* The admin client sends AlterBalancer during the faults. */
    bool fails_over; /* Controllers are killed when they have started a move. */
};

void plan_add_balancer(struct plan *plan, struct prng *prng);
int balancer_plan_racks(
    const struct plan *plan); /* Node N is in rack N % this. 0: no racks, or no balancer. */
int balancer_plan_rack_threshold_ms(const struct plan *plan); /* Without racks, the broker's threshold. */
void balancer_plan_settings(const struct machine *machine, struct buf *out);
void balancer_plan_print(const struct plan *plan, struct buf *out);

#endif
