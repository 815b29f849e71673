/* reign.c - see reign.h. */
#include "tests/sim/txn/reign.h"

#include "tests/sim/client.h"

static struct reign *reign_of(const struct world *world, const struct claim *claim)
{
    return &world->truth->reigns[claim->number];
}

void reign_choose(struct world *world, struct claim *claim, bool any)
{
    int last = client_last_member(world), first = last - world->plan.copiers + 1;
    reign_end(world, claim);
    claim->number = first + (int)world_draw(world, (uint64_t)world->plan.copiers);
    while (!any && reign_of(world, claim)->copiers)
        claim->number = claim->number < last ? claim->number + 1 : first;
    reign_of(world, claim)->copiers++;
}

bool reign_is_shared(const struct world *world, const struct claim *claim)
{
    return reign_of(world, claim)->copiers > 1;
}

void reign_ask(struct world *world, struct claim *claim)
{
    struct reign *reign = reign_of(world, claim);
    reign->asking += !claim->asks;
    claim->asks = true;
    claim->asked_us = world->now_us;
    claim->told = reign->told + 1;
}

void reign_lost(struct world *world, const struct claim *claim)
{
    reign_of(world, claim)->lost++;
}

void reign_begin(struct world *world, struct claim *claim)
{
    struct reign *reign = reign_of(world, claim);
    reign->asking--;
    reign->told++;
    if (claim->asked_us > reign->asked_us)
        reign->asked_us = claim->asked_us;
    claim->asks = false;
    claim->since_us = world->now_us;
}

/* Even an answer that sent it away can have fenced the producer, and he may not know yet. */
void reign_end(struct world *world, struct claim *claim)
{
    struct reign *reign = reign_of(world, claim);
    reign->copiers -= claim->number > 0;
    reign->asking -= claim->asks;
    reign->lost += claim->asks;
    *claim = (struct claim){0};
}

bool reign_is_over(const struct world *world, const struct claim *claim)
{
    return !claim->asks && reign_of(world, claim)->asked_us > claim->since_us;
}

bool reign_may_be_over(struct world *world, const struct claim *claim)
{
    struct reign *reign = reign_of(world, claim);
    if (reign->asking || reign->told != claim->told)
        return true;
    if (!reign->lost)
        return false;
    reign->lost--;
    return true;
}
