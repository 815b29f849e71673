/* lab_disks.c - in the lab no disk fails. Unit tests have their own, which break them. */
#include "tests/sim/world.h"

bool machine_sync_fails(struct machine *machine)
{
    (void)machine;
    return false;
}

bool machine_disk_op(struct machine *machine)
{
    (void)machine;
    return true;
}

uint64_t world_draw(struct world *world, uint64_t limit)
{
    (void)world;
    return limit / 2;
}
