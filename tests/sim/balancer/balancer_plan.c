/* balancer_plan.c - see balancer_plan.h. */
#include "tests/sim/balancer/balancer_plan.h"

#include "tests/sim/api/fetch_plan.h"
#include "tests/sim/world.h"

#define PICK(...) \
    ((const int[]){__VA_ARGS__})[prng_below(prng, sizeof((const int[]){__VA_ARGS__}) / sizeof(int))]

enum { THROTTLE_MIN = 8192, DISK_MIN = 256 << 10, RACK_WAIT_MS = 4000 };

static int any_broker(const struct plan *plan, struct prng *prng)
{
    return plan->nodes - (int)prng_below(prng, (uint64_t)plan->brokers);
}

/* The last node is never a voter, so it can start late and be unregistered. */
static void add_spares(struct plan *plan, struct prng *prng)
{
    int added = plan->replicas + PICK(1, 2) - plan->brokers;
    if (added <= 0)
        added = plan->nodes == plan->controllers;

    plan->brokers += added;
    plan->nodes += added;
}

static void draw_configs(struct plan *plan, struct prng *prng)
{
    struct balancer_plan *balancer = &plan->balancer;
    int64_t load = plan_producer_load(plan) * plan->producers;

    balancer->is_enabled = PICK(0, 1, 1, 1, 1, 1);
    balancer->evens_any_load = PICK(0, 1);
    balancer->threshold_ms = PICK(1000, 3000, 6000) + 2 * plan->heartbeat_ms;
    balancer->uneven_bytes = PICK(0, 2000, 50000);
    balancer->moves_max = PICK(1, 2, 5);
    balancer->racks = plan_has(plan, WITH_FOLLOWER_FETCHING) ? 0 : PICK(0, 0, 2, 3);
    if (PICK(0, 1))
        balancer->throttle_bytes = THROTTLE_MIN + load * PICK(1, 4);

    balancer->disk_percent = PICK(30, 50);
    if (PICK(0, 1))
        balancer->disk_bytes = DISK_MIN + load * plan->chaos_ms / 1000 * PICK(1, 2, 4);
}

static void draw_events(struct plan *plan, struct prng *prng)
{
    struct balancer_plan *balancer = &plan->balancer;

    balancer->crowded = balancer->disk_bytes && PICK(0, 1) ? any_broker(plan, prng) : 0;
    balancer->late = PICK(0, 0, 1) ? plan->nodes : 0;
    balancer->loses = PICK(0, 0, 1);
    balancer->commands = PICK(0, 1) || !balancer->is_enabled;
    balancer->fails_over = PICK(0, 1);

    /* With one replica in sync, the disk would take the only copy of acknowledged records along. */
    if (!balancer->loses && plan->min_isr > 1 && PICK(0, 0, 1)) {
        balancer->failing = any_broker(plan, prng);
        plan->disks = 2;
    }
}

void plan_add_balancer(struct plan *plan, struct prng *prng)
{
    if (!plan_has(plan, WITH_BALANCER))
        return;

    add_spares(plan, prng);
    draw_configs(plan, prng);
    draw_events(plan, prng);
}

int balancer_plan_racks(const struct plan *plan)
{
    if (!plan_has(plan, WITH_BALANCER))
        return 0;
    return plan_has(plan, WITH_FOLLOWER_FETCHING) ? FETCH_PLAN_RACKS : plan->balancer.racks;
}

int balancer_plan_rack_threshold_ms(const struct plan *plan)
{
    return plan->balancer.threshold_ms + (balancer_plan_racks(plan) ? RACK_WAIT_MS : 0);
}

void balancer_plan_settings(const struct machine *machine, struct buf *out)
{
    const struct balancer_plan *plan = &machine->world->plan.balancer;
    if (!plan_has(&machine->world->plan, WITH_BALANCER))
        return;

    buf_printf(out,
               "balancer.enable=%s\nbalancer.heal.broker.failure.threshold.ms=%d\n"
               "balancer.heal.uneven.load.trigger=%s\nbalancer.uneven.min.bytes=%d\n"
               "balancer.max.moves.per.broker=%d\nbalancer.disk.max.load=0.%02d\n",
               plan->is_enabled ? "true" : "false", plan->threshold_ms,
               plan->evens_any_load ? "ANY_UNEVEN_LOAD" : "EMPTY_BROKER", plan->uneven_bytes, plan->moves_max,
               plan->disk_percent);
    if (plan->throttle_bytes)
        buf_printf(out, "balancer.throttle.bytes.per.second=%lld\n", (long long)plan->throttle_bytes);
    if (balancer_plan_racks(&machine->world->plan))
        buf_printf(out, "balancer.heal.rack.failure.threshold.ms=%d\n",
                   balancer_plan_rack_threshold_ms(&machine->world->plan));
    if (plan->racks)
        buf_printf(out, "broker.rack=r%d\n", machine->number % plan->racks);
}

void balancer_plan_print(const struct plan *plan, struct buf *out)
{
    const struct balancer_plan *balancer = &plan->balancer;
    if (!plan_has(plan, WITH_BALANCER))
        return;

    buf_printf(out,
               "; balancer %s: threshold=%d any-load=%d uneven=%d moves=%d throttle=%lld racks=%d disks=%lld "
               "limit=%d%% crowded=%d late=%d failing=%d loses=%d commands=%d failovers=%d",
               balancer->is_enabled ? "on" : "off", balancer->threshold_ms, balancer->evens_any_load,
               balancer->uneven_bytes, balancer->moves_max, (long long)balancer->throttle_bytes,
               balancer->racks, (long long)balancer->disk_bytes, balancer->disk_percent, balancer->crowded,
               balancer->late, balancer->failing, balancer->loses, balancer->commands, balancer->fails_over);
}
