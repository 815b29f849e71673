/* fetch_plan.c - see fetch_plan.h. */
#include "tests/sim/api/fetch_plan.h"

#include "tests/sim/api/throttles.h"

const char *fetch_plan_rack(const struct world *world, int machine)
{
    static const char *const racks[FETCH_PLAN_RACKS] = {"r0", "r1", "r2"};
    return plan_has(&world->plan, WITH_FOLLOWER_FETCHING) ? racks[(size_t)machine % countof(racks)] : "";
}

void fetch_plan_settings(const struct machine *machine, struct buf *out)
{
    static const int slots[] = {1, 2, 3, 4, 6, 10, 1000};
    struct world *world = machine->world;
    if (plan_has(&world->plan, WITH_FETCH_SESSIONS))
        buf_printf(out, "max.incremental.fetch.session.cache.slots=%d\n",
                   slots[world_draw(world, countof(slots))]);

    if (plan_has(&world->plan, WITH_FOLLOWER_FETCHING))
        buf_printf(out,
                   "broker.rack=%s\nreplica.selector.class=org.apache.kafka.common.replica."
                   "RackAwareReplicaSelector\n",
                   fetch_plan_rack(world, machine->number));

    /* A throttle does not show if a replica catches up with one response. */
    if (plan_has(&world->plan, WITH_THROTTLES))
        buf_printf(out, "quota.window.num=%d\nreplica.fetch.response.max.bytes=%d\n", QUOTA_WINDOWS,
                   300 << 2 * world_draw(world, 3));
}
