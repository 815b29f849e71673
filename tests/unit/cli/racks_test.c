/* racks_test.c - the cost of a rack's loss, against taking each rack away and looking at what is left. */
#include "broker/front/diagnosis/racks.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { RACKS = 4, NO_RACK = RACKS, BROKERS = 8, CONTROLLERS = 3, PARTITIONS = 6, SEEDS = 3000 };

static const char *const names[RACKS + 1] = {"a", "b", "c", "d", ""};

struct world {
    struct prng prng;
    struct racks racks;
    int32_t brokers;
    int rack_of[BROKERS + CONTROLLERS];
    bool takes_replicas[RACKS + 1];
    int voters, live_voters[RACKS + 1];
    int64_t offline[RACKS + 1], under_min_isr[RACKS + 1], leaders[RACKS + 1], replicas[RACKS + 1];
};

static int draw(struct world *world, int limit)
{
    return (int)prng_below(&world->prng, (uint64_t)limit);
}

static void draw_nodes(struct world *world)
{
    int kinds = 1 + draw(world, RACKS + 1);
    world->brokers = 1 + draw(world, BROKERS);

    for (int32_t id = 0; id < world->brokers + CONTROLLERS; id++) {
        int rack = world->rack_of[id] = draw(world, kinds);
        bool is_broker = id < world->brokers, takes = is_broker && draw(world, 4) > 0;
        world->takes_replicas[rack] |= takes;
        if (is_broker)
            racks_add_broker(&world->racks, id, str_of(names[rack]), takes);
    }

    for (int32_t id = 0; id < world->brokers + CONTROLLERS; id++) {
        bool is_live = draw(world, 6) > 0;
        if (draw(world, 2))
            continue;
        racks_add_voter(&world->racks, id, id < world->brokers ? STR_NULL : str_of(names[world->rack_of[id]]),
                        is_live);
        world->voters++;
        world->live_voters[world->rack_of[id]] += is_live;
    }
}

static void check_partition(struct world *world)
{
    int32_t replicas[BROKERS], isr[BROKERS], has[RACKS + 1] = {0}, in_sync[RACKS + 1] = {0};
    struct racked_partition partition = {.replicas = replicas, .isr = isr, .min_isr = 1 + draw(world, 3)};

    for (int32_t id = 0; id < world->brokers; id++) {
        if (draw(world, 2))
            continue;
        replicas[partition.replica_count++] = id;
        has[world->rack_of[id]]++;
        world->replicas[world->rack_of[id]]++;
        if (draw(world, 4) == 0)
            continue;
        isr[partition.isr_count++] = id;
        in_sync[world->rack_of[id]]++;
    }
    partition.leader = partition.isr_count && draw(world, 8) ? isr[draw(world, partition.isr_count)] : -1;
    if (partition.leader >= 0)
        world->leaders[world->rack_of[partition.leader]]++;

    bool shares = false, lacks = false, has_isr_in_one = false;
    for (int lost = 0; lost < RACKS; lost++) {
        int32_t left = partition.isr_count - in_sync[lost];
        bool is_lost = partition.leader >= 0 && left == 0;
        bool is_writable = partition.leader >= 0 && partition.isr_count >= partition.min_isr;
        world->offline[lost] += is_lost;
        world->under_min_isr[lost] += is_writable && !is_lost && left < partition.min_isr;
        shares |= has[lost] > 1;
        lacks |= has[lost] == 0 && world->takes_replicas[lost];
        has_isr_in_one |= is_lost && has[lost] + has[NO_RACK] < partition.replica_count;
    }

    struct rack_spread spread = racks_add_partition(&world->racks, &partition);
    cr_assert_eq(spread.shares_needlessly, shares && lacks);
    cr_assert_eq(spread.has_isr_in_one, has_isr_in_one);
}

/* The voters without a rack may all be in the lost one, or none of them. */
static enum quorum_fate plain_fate(const struct world *world, int lost)
{
    int left = 0;
    for (int rack = 0; rack < RACKS; rack++)
        left += rack == lost ? 0 : world->live_voters[rack];

    bool at_worst = 2 * left > world->voters,
         at_best = 2 * (left + world->live_voters[NO_RACK]) > world->voters;
    if (lost == NO_RACK || world->voters == 0 || at_worst != at_best)
        return QUORUM_FATE_UNKNOWN;
    return at_worst ? QUORUM_FATE_SURVIVES : QUORUM_FATE_STOPS;
}

Test(racks, the_cost_is_what_taking_the_rack_away_leaves)
{
    for (int seed = 1; seed <= SEEDS; seed++) {
        struct world world = {.prng = {(uint64_t)seed}};
        draw_nodes(&world);
        for (int i = 0; i < PARTITIONS; i++)
            check_partition(&world);

        int previous = -1;
        for (size_t i = 0; i < world.racks.all.count; i++) {
            const struct rack *rack = world.racks.all.items[i];
            int lost = str_empty(rack->name) ? NO_RACK : rack->name.data[0] - 'a';
            cr_assert_gt(lost, previous, "seed %d", seed);
            cr_assert_eq(rack->offline, world.offline[lost], "seed %d", seed);
            cr_assert_eq(rack->under_min_isr, world.under_min_isr[lost], "seed %d", seed);
            cr_assert_eq(rack->leaders, world.leaders[lost], "seed %d", seed);
            cr_assert_eq(rack->replicas, world.replicas[lost], "seed %d", seed);
            cr_assert_eq(racks_quorum_without(&world.racks, rack), plain_fate(&world, lost), "seed %d", seed);
            previous = lost;
        }
        racks_free(&world.racks);
    }
}
