/* placement_test.c - a digest of many placements shows whether a change moves any replica. */
#include "broker/core/controller/controller.h"

#include <criterion/criterion.h>

enum { CLUSTERS = 500, BROKERS_MAX = 30, PARTITIONS = 70 };

/* Racks are uneven, some brokers have none, and some are fenced. */
static void place_at_random(struct prng *prng, struct id_list placed[PARTITIONS])
{
    struct meta_broker brokers[BROKERS_MAX];
    const struct meta_broker *ring[BROKERS_MAX];
    int32_t count = 1 + (int32_t)prng_below(prng, BROKERS_MAX);
    uint64_t racks = 1 + prng_below(prng, 6);
    for (int32_t i = 0; i < count; i++) {
        uint64_t rack = prng_below(prng, racks);
        brokers[i] = (struct meta_broker){.id = 3 * i, .fenced = prng_below(prng, 8) == 0};
        brokers[i].rack = rack ? (struct str){&"abcdef"[rack], 1} : STR_NULL;
        ring[i] = &brokers[i];
    }

    struct placement how = {.partitions = PARTITIONS};
    how.first = (int32_t)prng_below(prng, 1000);
    how.replicas = 1 + (int32_t)prng_below(prng, count < REPLICAS_MAX ? count : REPLICAS_MAX);
    how.start = (int32_t)prng_below(prng, count);
    place_partitions(ring, count, &how, placed);
}

Test(placement, keeps_its_results)
{
    struct prng prng = {1};
    uint32_t digest = 0;
    for (int cluster = 0; cluster < CLUSTERS; cluster++) {
        struct id_list placed[PARTITIONS];
        place_at_random(&prng, placed);
        for (int32_t p = 0; p < PARTITIONS; p++)
            for (int32_t i = 0; i < placed[p].count; i++)
                digest = digest * 31 + (uint32_t)placed[p].ids[i];
    }
    cr_expect_eq(digest, 1843642070U, "%u", digest);
}
