/*
 * placement.c - which brokers get the replicas of new partitions.
 *
 * The brokers stand in a ring in which racks alternate. Each partition is led by the one after the last
 * leader, so leaders are spread evenly; followers go to new racks first, and there to whoever has least. The
 * first leader is drawn, so that small topics do not all sit on the first brokers. While a whole rack is
 * absent, absent_racks.h applies.
 */
#include "broker/base/metadata/cordons.h"
#include "broker/core/controller/absent_racks.h"
#include "broker/core/controller/controller.h"

struct ring {
    const struct meta_broker **brokers;
    int32_t *loads; /* Replicas that each has got of the topic in hand. */
    int32_t *racks; /* For each, the first position with its rack; its own if it has no rack. */
    int32_t count;
};

static bool same_rack(const struct meta_broker *a, const struct meta_broker *b)
{
    return a->rack.size >= 0 && str_eq(a->rack, b->rack);
}

/* Racks take turns: each place goes to the broker whose rack was seen least so far. */
static void order_by_rack(struct ring *ring)
{
    int32_t *seen = mem_zalloc((size_t)ring->count * sizeof *seen); /* By position, as the brokers are. */

    for (int32_t place = 1; place < ring->count; place++) {
        int32_t best = place;
        for (int32_t i = place; i < ring->count; i++) {
            seen[i] += same_rack(ring->brokers[place - 1], ring->brokers[i]);
            if (seen[i] < seen[best])
                best = i;
        }

        const struct meta_broker *broker = ring->brokers[best];
        for (int32_t i = best; i > place; i--) {
            ring->brokers[i] = ring->brokers[i - 1];
            seen[i] = seen[i - 1];
        }
        ring->brokers[place] = broker;
    }
    mem_free(seen);
}

static void number_racks(struct ring *ring)
{
    for (int32_t i = 0; i < ring->count; i++) {
        int32_t first = 0;
        while (first < i && !same_rack(ring->brokers[first], ring->brokers[i]))
            first++;
        ring->racks[i] = first;
    }
}

static bool is_away(const struct meta_broker *broker)
{
    return broker->fenced || broker->in_shutdown || broker->in_maintenance;
}

/*
 * The leader is whoever stands at `start`. Its followers are living ones, and from other racks, while there
 * are any, and among those whoever has got least so far. Where that leaves a choice, the search begins
 * further on each round, or the same brokers would always pair up.
 */
static void place_one(const struct ring *ring, int32_t start, int32_t step, int32_t replicas,
                      struct id_list *placed)
{
    *placed = (struct id_list){0};
    ids_add(placed, ring->brokers[start]->id);
    struct id_list racks = {.count = 1, .ids = {ring->racks[start]}};

    while (placed->count < replicas) {
        int32_t best = -1;
        int best_flaws = 0;
        int32_t at = (start + step % (ring->count - 1)) % ring->count;
        for (int32_t i = 0; i < ring->count; i++) {
            at = at + 1 < ring->count ? at + 1 : 0;
            if (ids_has(placed, ring->brokers[at]->id))
                continue;
            int flaws = 2 * is_away(ring->brokers[at]) + ids_has(&racks, ring->racks[at]);
            if (best < 0 || flaws < best_flaws ||
                (flaws == best_flaws && ring->loads[at] < ring->loads[best])) {
                best = at;
                best_flaws = flaws;
            }
        }

        ids_add(placed, ring->brokers[best]->id);
        ids_add(&racks, ring->racks[best]);
        ring->loads[best]++;
    }
}

void place_partitions(const struct meta_broker **brokers, int32_t count, const struct placement *how,
                      struct id_list *placed)
{
    struct ring ring = {.brokers = brokers,
                        .loads = mem_zalloc((size_t)count * sizeof *ring.loads),
                        .racks = mem_alloc((size_t)count * sizeof *ring.racks),
                        .count = count};
    order_by_rack(&ring);
    number_racks(&ring);

    for (int32_t i = 0; i < how->partitions; i++) /* Followers make up for what leaders leave uneven. */
        ring.loads[(how->start + how->first + i) % count]++;
    for (int32_t i = 0; i < how->partitions; i++)
        place_one(&ring, (how->start + how->first + i) % count, (how->first + i) / count, how->replicas,
                  &placed[i]);

    mem_free(ring.loads);
    mem_free(ring.racks);
}

const char *controller_place(struct controller *controller, int32_t first, int32_t partitions,
                             int32_t replicas, struct id_list *placed, struct arena *arena)
{
    struct ring ring = {0};
    ring.brokers = arena_alloc(arena, controller->image->brokers.count * sizeof *ring.brokers);
    /* Living brokers come first; one that is away, or leaving, is used only if there are too few. */
    for (int away = 0; away < 2 && (ring.count < replicas || !away); away++) {
        struct image_broker *broker;
        for (size_t at = 0; map_next(&controller->image->brokers, &at, &broker);)
            if (broker_is_absent(controller->image, &broker->info) == away &&
                !broker_is_cordoned(controller->image, &broker->info))
                ring.brokers[ring.count++] = &broker->info;
    }
    if (replicas > ring.count)
        return arena_printf(
                   arena,
                   "Unable to replicate the partition %d time(s): only %d broker(s) are registered and "
                   "not cordoned.",
                   replicas, ring.count)
            .data;
    if (replicas > REPLICAS_MAX)
        return arena_printf(arena, "The replication factor cannot be larger than %d.", REPLICAS_MAX).data;
    int32_t start = (int32_t)prng_below(&controller->prng, (uint64_t)ring.count);
    place_partitions(ring.brokers, ring.count, &(struct placement){first, partitions, replicas, start},
                     placed);
    return NULL;
}
