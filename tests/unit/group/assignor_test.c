/* assignor_test.c - who reads what: random groups against what must hold for each of them. */
#include "broker/coordinators/group/assignor.h"
#include "common/check.h"
#include "common/prng.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

enum { MEMBERS_MAX = 12, TOPICS_MAX = 6 };

struct world {
    struct prng prng;
    struct assign_topic topics[TOPICS_MAX]; /* All there are, sorted. */
    size_t topic_count;
    char names[MEMBERS_MAX][8];
    struct assign_topic subscribed[MEMBERS_MAX][TOPICS_MAX];
    struct assign_member members[MEMBERS_MAX];
    size_t count;
};

static size_t draw(struct world *world, size_t limit)
{
    return (size_t)prng_below(&world->prng, limit);
}

static struct assign_member *member_of(struct world *world, const char *id)
{
    for (size_t m = 0; m < world->count; m++)
        if (strcmp(world->members[m].id, id) == 0)
            return &world->members[m];
    return NULL;
}

static void subscribe(struct world *world, struct assign_member *member, bool same)
{
    size_t row = (size_t)atoi(member->id + 1);
    member->topics = world->subscribed[row];
    member->topic_count = 0;
    for (size_t t = 0; t < world->topic_count; t++)
        if (same || draw(world, 3))
            world->subscribed[row][member->topic_count++] = world->topics[t];
}

static void join(struct world *world, size_t number, bool same)
{
    struct assign_member *member = &world->members[world->count++];
    snprintf(world->names[number], sizeof world->names[number], "m%02zu", number);
    *member = (struct assign_member){.id = world->names[number]};
    subscribe(world, member, same);
}

static void leave(struct world *world, size_t at)
{
    pset_free(&world->members[at].target);
    world->members[at] = world->members[--world->count];
}

static bool reads(const struct assign_member *member, struct uuid topic)
{
    for (size_t t = 0; t < member->topic_count; t++)
        if (uuid_eq(member->topics[t].id, topic))
            return true;
    return false;
}

/* Each partition that somebody reads has one reader, who subscribes to it. */
static void check_complete(struct world *world)
{
    size_t assigned = 0, wanted = 0;
    for (size_t t = 0; t < world->topic_count; t++) {
        bool read = false;
        for (size_t m = 0; m < world->count; m++)
            read |= reads(&world->members[m], world->topics[t].id);
        wanted += read ? (size_t)world->topics[t].partitions : 0;
        for (int32_t p = 0; read && p < world->topics[t].partitions; p++) {
            int owners = 0;
            for (size_t m = 0; m < world->count; m++)
                if (pset_has(&world->members[m].target, partition_of(world->topics[t].id, p))) {
                    cr_assert(reads(&world->members[m], world->topics[t].id));
                    owners++;
                }
            cr_assert_eq(owners, 1, "partition %d of topic %zu has %d readers", p, t, owners);
        }
    }
    for (size_t m = 0; m < world->count; m++)
        assigned += world->members[m].target.list.count;
    cr_assert_eq(assigned, wanted);
}

/* Nobody has two more than another one who could take one of them. */
static void check_even(struct world *world)
{
    for (size_t m = 0; m < world->count; m++)
        for (size_t i = 0; i < world->members[m].target.list.count; i++)
            for (size_t o = 0; o < world->count; o++)
                cr_assert(!reads(&world->members[o], world->members[m].target.list.items[i].topic_id) ||
                              world->members[o].target.list.count + 2 > world->members[m].target.list.count,
                          "%s has %zu partitions, %s has %zu", world->members[m].id,
                          world->members[m].target.list.count, world->members[o].id,
                          world->members[o].target.list.count);
}

static void shuffle(struct world *world)
{
    for (size_t i = 0; i < world->count; i++) {
        size_t other = draw(world, world->count);
        struct assign_member member = world->members[i];
        world->members[i] = world->members[other];
        world->members[other] = member;
    }
}

/* How many partitions have another reader, when the group is asked to share again? */
static size_t assign_and_count(struct world *world)
{
    struct partition_set before[MEMBERS_MAX] = {{{0}}};
    size_t moved = 0;
    for (size_t m = 0; m < world->count; m++)
        pset_copy(&before[atoi(world->members[m].id + 1)], &world->members[m].target);
    shuffle(world);
    assign_uniform(world->members, world->count);
    for (size_t m = 0; m < world->count; m++) {
        struct partition_set *old = &before[atoi(world->members[m].id + 1)], lost = {0};
        pset_split(old, &world->members[m].target, NULL, &lost);
        moved += lost.list.count;
        pset_free(&lost);
    }
    for (size_t m = 0; m < MEMBERS_MAX; m++)
        pset_free(&before[m]);
    return moved;
}

static void begin(struct world *world, uint64_t seed)
{
    *world = (struct world){.prng = {seed}};
    world->topic_count = 1 + draw(world, TOPICS_MAX);
    for (size_t t = 0; t < world->topic_count; t++) {
        world->topics[t].id.bytes[0] = (uint8_t)(t * 40);
        world->topics[t].partitions = (int32_t)draw(world, 13);
    }
}

static void end(struct world *world)
{
    while (world->count)
        leave(world, 0);
}

Test(assignor, uniform_is_complete_even_and_sticky_in_groups_that_read_the_same)
{
    for (uint64_t seed = 0; seed < 500; seed++) {
        struct world world;
        size_t number = 0, total = 0;
        begin(&world, seed);
        for (size_t t = 0; t < world.topic_count; t++)
            total += (size_t)world.topics[t].partitions;
        while (number < 1 + seed % 8)
            join(&world, number++, true);
        assign_and_count(&world);
        for (int round = 0; round < 6; round++) {
            check_complete(&world);
            check_even(&world);
            cr_assert_eq(assign_and_count(&world), 0,
                         "seed %llu: nothing has changed, but somebody's share has",
                         (unsigned long long)seed);
            if (draw(&world, 2) && number < MEMBERS_MAX) {
                join(&world, number++, true);
                cr_assert_leq(assign_and_count(&world), total / world.count + 1,
                              "Only what the new one gets has to move.");
            } else if (world.count > 1) {
                leave(&world, draw(&world, world.count));
                cr_assert_eq(assign_and_count(&world), 0, "seed %llu: who stays keeps all that he has",
                             (unsigned long long)seed);
            }
        }
        end(&world);
    }
}

Test(assignor, uniform_is_complete_and_even_whatever_each_one_reads)
{
    for (uint64_t seed = 0; seed < 1000; seed++) {
        struct world world;
        size_t number = 0;
        begin(&world, seed);
        while (number < 1 + seed % 8)
            join(&world, number++, false);
        for (int round = 0; round < 6; round++) {
            assign_and_count(&world);
            check_complete(&world);
            check_even(&world);
            cr_assert_eq(assign_and_count(&world), 0, "seed %llu", (unsigned long long)seed);
            size_t at = draw(&world, world.count);
            if (draw(&world, 3) == 0 && number < MEMBERS_MAX)
                join(&world, number++, false);
            else if (draw(&world, 2) && world.count > 1)
                leave(&world, at);
            else
                subscribe(&world, &world.members[at], false);
            if (draw(&world, 4) == 0) { /* A topic has grown; its readers hear of it. */
                size_t t = draw(&world, world.topic_count);
                world.topics[t].partitions += 3;
                for (size_t m = 0; m < world.count; m++)
                    for (size_t i = 0; i < world.members[m].topic_count; i++)
                        if (uuid_eq(world.members[m].topics[i].id, world.topics[t].id))
                            world.subscribed[atoi(world.members[m].id + 1)][i] = world.topics[t];
            }
        }
        end(&world);
    }
}

Test(assignor, range_gives_neighbours_and_the_same_numbers_of_each_topic)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct world world;
        begin(&world, seed);
        for (size_t t = 0; t < world.topic_count; t++)
            world.topics[t].partitions = 7;
        for (size_t m = 0; m < 1 + seed % 10; m++)
            join(&world, m, seed % 2);
        shuffle(&world);
        assign_range(world.members, world.count);
        check_complete(&world);
        for (size_t m = 0; m < world.count; m++) {
            const struct assign_member *member = &world.members[m];
            size_t per_topic =
                seed % 2 && world.topic_count ? member->target.list.count / world.topic_count : 0;
            for (size_t i = 1; i < member->target.list.count; i++) {
                struct group_partition before = member->target.list.items[i - 1],
                                       one = member->target.list.items[i];
                cr_assert(!uuid_eq(before.topic_id, one.topic_id) || one.index == before.index + 1);
                cr_assert(!per_topic || i < per_topic ||
                          one.index == member->target.list.items[i - per_topic].index);
            }
        }
        cr_assert_not_null(member_of(&world, "m00"));
        end(&world);
    }
}

/* Each member has something, and no partition has two readers more than another. */
static void check_shared(struct world *world)
{
    size_t least = SIZE_MAX, most = 0, given = 0, counted = 0;
    for (size_t t = 0; t < world->topic_count; t++)
        for (int32_t p = 0; p < world->topics[t].partitions; p++) {
            size_t readers = 0;
            for (size_t m = 0; m < world->count; m++)
                readers += pset_has(&world->members[m].target, partition_of(world->topics[t].id, p));
            least = readers < least ? readers : least;
            most = readers > most ? readers : most;
            counted += readers;
        }
    for (size_t m = 0; m < world->count; m++) {
        cr_assert(world->members[m].target.list.count > 0);
        given += world->members[m].target.list.count;
    }
    cr_assert(least > 0 && most - least <= 1 && given == counted);
}

Test(assignor, shared_leaves_nobody_out_and_is_even_and_steady)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct world world;
        struct partition_set before[MEMBERS_MAX] = {{{0}}};
        begin(&world, seed);
        world.topic_count = 1 + seed % 2;
        world.topics[1].id.bytes[0] = 40;
        for (size_t t = 0; t < world.topic_count; t++)
            world.topics[t].partitions = 1 + (int32_t)draw(&world, 4);

        for (size_t number = 0; number < MEMBERS_MAX; number++) {
            join(&world, number, true);
            if (world.count > 1 && draw(&world, 4) == 0)
                leave(&world, draw(&world, world.count));
            assign_shared(world.members, world.count);
            check_shared(&world);

            for (size_t m = 0; m < world.count; m++)
                pset_copy(&before[atoi(world.members[m].id + 1)], &world.members[m].target);
            shuffle(&world);
            assign_shared(world.members, world.count);
            for (size_t m = 0; m < world.count; m++)
                cr_assert(pset_equal(&before[atoi(world.members[m].id + 1)], &world.members[m].target),
                          "seed %llu", (unsigned long long)seed);
        }
        for (size_t m = 0; m < MEMBERS_MAX; m++)
            pset_free(&before[m]);
        end(&world);
    }
}

Test(partition_set, is_a_set)
{
    struct prng prng = {5};
    struct partition_set sets[2] = {{{0}}}, common = {0}, rest = {0};
    bool has[2][64] = {{0}};
    for (int i = 0; i < 2000; i++) {
        int which = (int)prng_below(&prng, 2), number = (int)prng_below(&prng, 64);
        struct group_partition partition = partition_of((struct uuid){{(uint8_t)(number / 8)}}, number % 8);
        has[which][number] = prng_below(&prng, 2);
        if (has[which][number])
            pset_add(&sets[which], partition);
        else
            pset_remove(&sets[which], partition);
        common.list.count = rest.list.count = 0;
        pset_split(&sets[0], &sets[1], &common, &rest);
        for (number = 0; number < 64; number++) {
            partition = partition_of((struct uuid){{(uint8_t)(number / 8)}}, number % 8);
            cr_assert_eq(pset_has(&sets[0], partition), has[0][number]);
            cr_assert_eq(pset_has(&common, partition), has[0][number] && has[1][number]);
            cr_assert_eq(pset_has(&rest, partition), has[0][number] && !has[1][number]);
        }
        for (int topic = 0; topic < 8; topic++) {
            int32_t leading = 0;
            while (leading < 8 && has[0][topic * 8 + leading])
                leading++;
            cr_assert_eq(pset_count_leading(&sets[0], (struct uuid){{(uint8_t)topic}}), leading);
        }
        struct arena arena = {0};
        struct partition_set back = {0};
        int32_t count;
        const struct topic_partitions *topics = pset_write(&sets[0], &arena, &count);
        pset_read(&back, topics, count);
        cr_assert(pset_equal(&back, &sets[0]));
        pset_free(&back);
        arena_free(&arena);
    }
    pset_free(&sets[0]);
    pset_free(&sets[1]);
    pset_free(&common);
    pset_free(&rest);
}
