/* mirror_plan.c - what a seed with a mirror draws, and which machines have its clients; see mirror.h. */
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/mirror/mirror_groups.h"

enum { NARROW_CLIENTS = 5, ROLES_MAX = 8 };

static bool has_groups(const struct plan *plan)
{
    if (plan->is_mixed)
        return plan_has(plan, WITH_MIRRORED_OFFSETS);
    return plan->source_brokers && plan->clients > NARROW_CLIENTS + plan->source_brokers;
}

bool source_has_groups(const struct world *world)
{
    return has_groups(&world->plan);
}

/* They are listed from the last machine backwards. */
static int list_roles(const struct plan *plan, const struct role *roles[ROLES_MAX])
{
    int count = 0;
    if (!plan->source_brokers)
        return 0;

    while (count < plan->source_brokers)
        roles[count++] = &source_broker_role;
    roles[count++] = &mirror_writer_role;
    roles[count++] = &mirror_admin_role;

    if (has_groups(plan))
        roles[count++] = &mirror_groups_role;
    if (plan->is_mixed)
        roles[count++] = &mirror_consumer_role;
    if (plan_has(plan, WITH_PROMOTION))
        roles[count++] = &mirror_txns_role;
    return count;
}

const struct role *mirror_role(const struct machine *machine)
{
    const struct role *roles[ROLES_MAX];
    int index = source_last_machine(machine->world) - machine->number;
    return index >= 0 && index < list_roles(&machine->world->plan, roles) ? roles[index] : NULL;
}

/* In an "m" seed the other load shrinks to one topic with one producer and one reader. */
static void narrow(struct plan *plan, struct prng *prng)
{
    plan->groups = plan->members = plan->copiers = plan->takers = 0;
    plan->streams = plan->counts = plan->dlq = false;
    plan->topics = plan->partitions = plan->producers = plan->readers = 1;
    plan->pause_ms = 300;
    plan->truncation_seed = 0;
    plan->clients = NARROW_CLIENTS + plan->source_brokers;

    plan->compact = !plan->trim && prng_below(prng, 2);
    plan->admin = prng_below(prng, 2);
    plan->chaos_ms = prng_below(prng, 2) ? 40000 : 20000;
    plan->fault_ms = prng_below(prng, 3) == 2 ? 1000 : 300;
}

void plan_add_mirror(struct plan *plan, struct prng *prng)
{
    const struct role *roles[ROLES_MAX];

    plan->source_brokers = 1 + (int)prng_below(prng, 3);
    if (!plan->is_mixed) {
        narrow(plan, prng);
        return;
    }

    plan->clients += list_roles(plan, roles);
    plan->chaos_ms = prng_below(prng, 2) ? 25000 : 15000;
    if (!plan->last_epoch)
        plan->last_epoch = INT16_MAX - 1;
}

void plan_add_source_groups(struct plan *plan, uint64_t seed)
{
    if (plan->source_brokers && !plan->is_mixed)
        plan->clients += plan_seed_number(seed) % 5 == 0;
}
