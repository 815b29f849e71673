/* balance_test.c - plans that let brokers carry about the same. */
#include "broker/core/controller/balance.h"
#include "broker/core/controller/controller.h"
#include "common/mem.h"
#include "common/prng.h"

#include <criterion/criterion.h>
#include <stdlib.h>

enum { BROKERS = 12, PARTITIONS = 400, GIB = 1 << 30 };

static struct balance_broker brokers[BROKERS];
static struct balance_partition partitions[PARTITIONS];
static struct balance balance;

static void begin(int32_t broker_count)
{
    balance = (struct balance){.brokers = brokers, .broker_count = broker_count, .partitions = partitions};
    for (int32_t i = 0; i < BROKERS; i++)
        brokers[i] = (struct balance_broker){.rack = STR_NULL, .room = INT64_MAX / 2};
}

/* A topic as the controller places it, on the first `among` brokers. */
static void add_topic(int32_t count, int32_t replicas, int32_t among, int32_t start, int64_t size)
{
    struct meta_broker all[BROKERS];
    const struct meta_broker *ring[BROKERS];
    struct id_list placed[PARTITIONS];
    for (int32_t i = 0; i < among; i++) {
        all[i] = (struct meta_broker){.id = i, .rack = brokers[i].rack};
        ring[i] = &all[i];
    }
    place_partitions(ring, among, &(struct placement){0, count, replicas, start}, placed);
    for (int32_t i = 0; i < count; i++)
        partitions[balance.partition_count++] =
            (struct balance_partition){.topic = balance.topic_count, .size = size, .before = placed[i]};
    balance.topic_count++;
}

static int32_t crowded(const struct id_list *homes) /* Pairs of replicas in one rack. */
{
    int32_t pairs = 0;
    for (int32_t a = 0; a < homes->count; a++)
        for (int32_t b = 0; b < a; b++)
            pairs += brokers[homes->ids[a]].rack.size >= 0 &&
                     str_eq(brokers[homes->ids[a]].rack, brokers[homes->ids[b]].rack);
    return pairs;
}

/* Plans, checks what holds for any plan, and yields the bytes that it copies. */
static int64_t plan(void)
{
    int64_t bytes = 0;
    balance_plan(&balance);
    for (int32_t i = 0; i < balance.partition_count; i++) {
        const struct id_list *before = &partitions[i].before, *after = &partitions[i].after;
        bool forced = false;
        cr_assert_eq(after->count, before->count);
        for (int32_t r = 0; r < before->count; r++)
            forced |= brokers[before->ids[r]].role == BALANCE_LEAVES;
        for (int32_t r = 0; r < after->count; r++) {
            for (int32_t other = 0; other < r; other++)
                cr_assert_neq(after->ids[r], after->ids[other], "two replicas on one broker");
            if (ids_has(before, after->ids[r]))
                continue;
            cr_assert_eq(brokers[after->ids[r]].role, BALANCE_TAKES);
            bytes += partitions[i].size;
        }
        cr_assert(forced || crowded(after) <= crowded(before), "racks got fewer");
    }
    return bytes;
}

static int64_t heaviest(bool before, size_t load)
{
    int64_t most = 0;
    for (int32_t i = 0; i < balance.broker_count; i++) {
        const struct balance_load *all = before ? &brokers[i].before : &brokers[i].after;
        int64_t value = *(const int64_t *)(const void *)((const char *)all + load);
        most = value > most ? value : most;
    }
    return most;
}

static int64_t mean(size_t load)
{
    int64_t sum = 0;
    for (int32_t i = 0; i < balance.broker_count; i++)
        sum += *(const int64_t *)(const void *)((const char *)&brokers[i].after + load);
    return (sum + balance.broker_count - 1) / balance.broker_count;
}

static void expect_empty_plan(const char *why, int seed)
{
    for (int32_t i = 0; i < balance.partition_count; i++)
        partitions[i].before = partitions[i].after;
    for (int32_t i = 0; i < balance.broker_count; i++)
        brokers[i].room = INT64_MAX / 2;
    balance_plan(&balance);
    for (int32_t i = 0; i < balance.partition_count; i++)
        cr_assert(ids_eq(&partitions[i].before, &partitions[i].after), "%s (seed %d, partition %d)", why,
                  seed, i);
}

static void draw_cluster(struct prng *prng)
{
    static const char *const racks[] = {"a", "b", "c", "d"};
    begin(1 + (int32_t)prng_below(prng, BROKERS));
    size_t rack_count = prng_below(prng, countof(racks) + 1);
    for (int32_t i = 0; i < balance.broker_count && rack_count; i++)
        brokers[i].rack = str_of(racks[prng_below(prng, rack_count)]);
    int32_t topics = 1 + (int32_t)prng_below(prng, 12);
    for (int32_t t = 0; t < topics; t++) {
        int32_t count = 1 + (int32_t)prng_below(prng, PARTITIONS / 12);
        int32_t replicas = 1 + (int32_t)prng_below(prng, balance.broker_count < 4 ? balance.broker_count : 4);
        for (int32_t p = 0; p < count; p++) { /* Anywhere. */
            struct balance_partition *partition = &partitions[balance.partition_count++];
            *partition = (struct balance_partition){.topic = t};
            partition->size = (int64_t)prng_below(prng, prng_below(prng, 4) ? GIB : 20LL * GIB);
            partition->stuck = prng_below(prng, 50) == 0;
            while (partition->before.count < replicas)
                ids_add(&partition->before, (int32_t)prng_below(prng, (uint64_t)balance.broker_count));
        }
        balance.topic_count++;
    }
}

Test(balance, any_cluster_gets_better_or_stays)
{
    for (int seed = 1; seed <= 2000; seed++) {
        struct prng prng = {(uint64_t)seed};
        draw_cluster(&prng);
        plan();
        bool racks = brokers[0].rack.size >= 0; /* To part replicas may cost balance. */
        const size_t loads[] = {offsetof(struct balance_load, replicas), offsetof(struct balance_load, bytes),
                                offsetof(struct balance_load, leaders)};
        for (size_t l = 0; l < countof(loads) && !racks; l++) {
            int64_t limit = mean(loads[l]) + mean(loads[l]) * BALANCE_PERCENT / 100 +
                            (loads[l] == offsetof(struct balance_load, bytes) ? BALANCE_BYTES : 0);
            int64_t before = heaviest(true, loads[l]), after = heaviest(false, loads[l]);
            cr_assert(after <= (before > limit ? before : limit), "seed %d: load %zu from %lld to %lld", seed,
                      l, (long long)before, (long long)after);
        }
        expect_empty_plan("a plan that was carried out leaves nothing to do", seed);
    }
}

Test(balance, what_the_controller_placed_stays)
{
    for (int32_t count = 3; count <= BROKERS; count++) {
        begin(count);
        for (int32_t t = 0; t < 8; t++)
            add_topic(count * 4, 3, count, t * 5 % count, GIB);
        cr_assert_eq(plan(), 0);
        for (int32_t i = 0; i < balance.partition_count; i++)
            cr_assert(ids_eq(&partitions[i].before, &partitions[i].after));
    }
}

Test(balance, who_joins_takes_a_share_and_nothing_else_moves)
{
    begin(4);
    for (int32_t t = 0; t < 6; t++)
        add_topic(12, 3, 3, t, (t + 1) * (int64_t)GIB / 4);
    int64_t bytes = plan(), fair = mean(offsetof(struct balance_load, bytes));
    cr_assert_eq(brokers[3].before.replicas, 0);
    cr_assert_eq(brokers[3].after.bytes, bytes, "only the new broker gets any");
    cr_assert(bytes >= fair * 9 / 10 && bytes <= fair * 11 / 10);
    for (int32_t i = 0; i < 4; i++) {
        cr_assert(brokers[i].after.replicas >= 48 && brokers[i].after.replicas <= 60);
        cr_assert(brokers[i].after.leaders >= 16 && brokers[i].after.leaders <= 20);
    }
    int32_t topics[6] = {0};
    for (int32_t i = 0; i < balance.partition_count; i++)
        topics[partitions[i].topic] += ids_has(&partitions[i].after, 3);
    for (int32_t t = 0; t < 6; t++)
        cr_assert(topics[t] >= 4 && topics[t] <= 12, "it has %d replicas of topic %d", topics[t], t);
}

Test(balance, who_leaves_is_emptied)
{
    begin(4);
    add_topic(24, 3, 4, 0, GIB);
    brokers[1].role = BALANCE_LEAVES;
    int64_t had = 18 * (int64_t)GIB;
    cr_assert_eq(plan(), had, "what it had, and nothing else");
    cr_assert_eq(brokers[1].after.replicas, 0);
    brokers[2].role = BALANCE_KEEPS; /* Two are left for three replicas. */
    plan();
    cr_assert_gt(brokers[1].after.replicas, 0);
}

Test(balance, racks_are_used)
{
    begin(6);
    add_topic(12, 2, 6, 0, GIB);
    for (int32_t i = 0; i < 6; i++)
        brokers[i].rack = i < 3 ? STR("east") : STR("west");
    plan();
    for (int32_t i = 0; i < balance.partition_count; i++)
        cr_assert_eq(crowded(&partitions[i].after), 0);
}

Test(balance, leads_are_handed_on_for_nothing)
{
    static const struct {
        int32_t leader, follower, count;
    } pairs[] = {
        {0, 1, 8}, {0, 2, 4}, {1, 3, 4}, {2, 3, 8}}; /* 0 leads too much, and 3 shares nothing with it. */
    begin(4);
    balance.topic_count = 1;
    for (size_t i = 0; i < countof(pairs); i++)
        for (int32_t n = 0; n < pairs[i].count; n++)
            partitions[balance.partition_count++] =
                (struct balance_partition){.size = GIB, .before = {2, {pairs[i].leader, pairs[i].follower}}};
    cr_assert_eq(plan(), 0);
    for (int32_t i = 0; i < 4; i++)
        cr_assert_eq(brokers[i].after.leaders, 6, "broker %d leads %lld", i,
                     (long long)brokers[i].after.leaders);
}

Test(balance, a_disk_is_not_filled)
{
    begin(3);
    add_topic(20, 1, 2, 0, GIB);
    brokers[2].room = 3 * (int64_t)GIB;
    cr_assert_eq(plan(), 3 * (int64_t)GIB);
    brokers[2].role = BALANCE_KEEPS;
    cr_assert_eq(plan(), 0);
}

static void draw_partitions(struct prng *prng)
{
    for (int32_t p = 0; p < balance.partition_count; p++) {
        partitions[p] = (struct balance_partition){.size = (int64_t)prng_below(prng, GIB)};
        for (uint64_t draws = 1 + prng_below(prng, 3); draws > 0; draws--)
            ids_add(&partitions[p].before, (int32_t)prng_below(prng, (uint64_t)balance.broker_count - 1));
    }
}

static int64_t bytes_added_to(int32_t broker)
{
    int64_t bytes = 0;
    for (int32_t p = 0; p < balance.partition_count; p++)
        if (ids_has(&partitions[p].after, broker) && !ids_has(&partitions[p].before, broker))
            bytes += partitions[p].size;
    return bytes;
}

Test(balance, fills_no_disk_beyond_the_limit)
{
    int near_limit = 0;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct prng prng = {seed};
        int64_t total[BROKERS], used[BROKERS];
        balance =
            (struct balance){brokers, 3 + (int32_t)prng_below(&prng, 5), partitions, 60, 1, BALANCE_ALL};
        for (int32_t i = 0; i < balance.broker_count; i++) {
            total[i] = (int64_t)(1 + prng_below(&prng, 40)) * GIB;
            used[i] = (int64_t)prng_below(&prng, (uint64_t)total[i]);
            brokers[i] =
                (struct balance_broker){.rack = STR_NULL,
                                        .role = prng_below(&prng, 4) ? BALANCE_TAKES : BALANCE_LEAVES,
                                        .room = balance_disk_room(total[i], total[i] - used[i])};
        }
        draw_partitions(&prng);

        balance_plan(&balance);
        for (int32_t i = 0; i < balance.broker_count; i++) {
            int64_t added = bytes_added_to(i);
            cr_assert(!added || (used[i] + added) * 100 <= total[i] * 85, "seed %d, broker %d", (int)seed, i);
            near_limit += added && (used[i] + added) * 100 > total[i] * 84;
        }
    }
    cr_assert_gt(near_limit, 50);
}

Test(balance, bytes_are_shared_by_the_size_of_the_disks)
{
    begin(3);
    for (int32_t t = 0; t < 120; t++)
        add_topic(1, 1, 3, t % 3, t < 30 ? GIB : 0);
    for (int32_t i = 0; i < 3; i++)
        brokers[i].capacity = (i == 2 ? 400 : 100) * (int64_t)GIB;

    plan();
    for (int32_t i = 0; i < 3; i++) {
        int64_t share = (i == 2 ? 20 : 5) * (int64_t)GIB;
        cr_assert(brokers[i].after.bytes >= share - GIB && brokers[i].after.bytes <= share + GIB);
    }
    expect_empty_plan("the shares are stable", 0);
}

Test(balance, a_repair_moves_nothing_else)
{
    begin(6);
    add_topic(120, 3, 4, 0, GIB);
    brokers[0].role = BALANCE_LEAVES;
    cr_assert_gt(plan(), 90 * (int64_t)GIB);

    balance.scope = BALANCE_LEAVING_ONLY;
    cr_assert_eq(plan(), 90 * (int64_t)GIB);
    cr_assert_eq(brokers[0].after.replicas, 0);
    for (int32_t i = 0; i < balance.partition_count; i++)
        cr_assert(ids_has(&partitions[i].before, 0) || ids_eq(&partitions[i].before, &partitions[i].after));
}

Test(balance, a_large_cluster_is_evened_from_few_candidates)
{
    enum { MANY = 20000, OLD = 9 };
    struct prng prng = {1};
    struct balance_partition *many = mem_zalloc(MANY * sizeof *many);
    begin(BROKERS);
    balance = (struct balance){brokers, BROKERS, many, MANY, MANY / 10, BALANCE_ALL};
    for (int32_t p = 0; p < MANY; p++) {
        many[p] = (struct balance_partition){.topic = p / 10, .size = (int64_t)prng_below(&prng, GIB)};
        while (many[p].before.count < 3)
            ids_add(&many[p].before, (int32_t)prng_below(&prng, OLD));
    }

    balance_plan(&balance);
    int64_t bytes = mean(offsetof(struct balance_load, bytes));
    for (int32_t i = 0; i < BROKERS; i++) {
        cr_assert(llabs(brokers[i].after.bytes - bytes) <= bytes / 10 + 1, "broker %d", i);
        cr_assert(llabs(brokers[i].after.replicas - MANY * 3 / BROKERS) <= MANY * 3 / BROKERS / 10);
        cr_assert(llabs(brokers[i].after.leaders - MANY / BROKERS) <= MANY / BROKERS / 10);
    }
    mem_free(many);
}

/* The third broker has returned, and leads nothing. */
Test(balance, leaders_are_evened_out_within_each_topic_too)
{
    enum { TOPICS = 3, ALL = 9 + 51 + 600 };
    static const int32_t sizes[TOPICS] = {9, 51, 600};
    struct balance_broker three[3] = {{.rack = STR("a")}, {.rack = STR("b")}, {.rack = STR("c")}};
    struct balance_partition all[ALL];
    int32_t count = 0, led[TOPICS] = {0};

    for (int32_t topic = 0; topic < TOPICS; topic++)
        for (int32_t i = 0; i < sizes[topic]; i++)
            all[count++] = (struct balance_partition){.topic = topic,
                                                      .before = {.count = 3, .ids = {i % 2, 1 - i % 2, 2}}};

    struct balance returned = {three, 3, all, ALL, TOPICS, BALANCE_ALL};
    struct balance_work *work = balance_begin(&returned, (struct balance_tolerance){0});
    balance_even_leaders(work);
    balance_end(work);

    for (int32_t i = 0; i < ALL; i++)
        led[all[i].topic] += all[i].after.ids[0] == 2;
    for (int32_t topic = 0; topic < TOPICS; topic++)
        cr_assert_leq(abs(led[topic] - sizes[topic] / 3), 1 + sizes[topic] / 30, "%d of %d", led[topic],
                      sizes[topic]);
}
