/*
 * leaders_test.c - no leader lacks what was committed, whatever befalls the brokers.
 *
 * A model of the data runs beside a real controller: how much each replica holds, and what counts as
 * committed by the leader's rule. Then chance crashes brokers, moves replicas, changes settings and elects
 * leaders.
 */
#include "common/prng.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { BROKERS = 5, PARTITIONS = 3 };

struct copy {                  /* Of one partition. */
    int64_t ends[BROKERS + 1]; /* By broker. */
    int64_t committed;
    int32_t leader_epoch, partition_epoch;
};

struct world {
    struct prng prng;
    struct copy copies[PARTITIONS];
    bool up[BROKERS + 1], power_lost;
    bool no_disk[BROKERS + 1][PARTITIONS];  /* Until the broker is started again. */
    bool blank[BROKERS + 1][PARTITIONS];    /* It came with its other disk, and was not in sync since. */
    int64_t shelf[BROKERS + 1][PARTITIONS]; /* What is on that. */
    int64_t min_isr;
    int losses, moves, disks;
    char did[80];
};

static int32_t draw(struct world *world, int32_t limit)
{
    return (int32_t)prng_below(&world->prng, (uint64_t)limit);
}

static bool within(const struct id_list *small, const struct id_list *large)
{
    for (int32_t i = 0; i < small->count; i++)
        if (!ids_has(large, small->ids[i]))
            return false;
    return true;
}

static const char *show(const struct meta_partition *p)
{
    struct buf out = {0};
    const struct id_list *lists[] = {&p->replicas, &p->isr,      &p->eligible, &p->last_eligible,
                                     &p->adding,   &p->removing, &p->offline};
    static const char *const names[] = {"replicas", "isr",      "eligible", "last eligible",
                                        "adding",   "removing", "offline"};
    buf_printf(&out, "leader %d", p->leader);
    for (size_t l = 0; l < countof(lists); l++) {
        buf_printf(&out, ", %s", names[l]);
        for (int32_t i = 0; i < lists[l]->count; i++)
            buf_printf(&out, " %d", lists[l]->ids[i]);
    }
    return (char *)out.data;
}

static void check_shape(const struct world *world, const struct meta_partition *p)
{
    const struct image *image = cluster.controller->image;
    int64_t least = world->min_isr < p->replicas.count ? world->min_isr : p->replicas.count;
    cr_assert_gt(p->replicas.count, 0);
    cr_assert(within(&p->isr, &p->replicas), "%s: %s", world->did, show(p));
    cr_assert(within(&p->eligible, &p->replicas), "%s: %s", world->did, show(p));
    cr_assert(within(&p->adding, &p->replicas) && within(&p->removing, &p->replicas), "%s: %s", world->did,
              show(p));
    cr_assert(p->leader < 0 || (ids_has(&p->isr, p->leader) && image_broker_alive(image, p->leader)),
              "%s: %s", world->did, show(p));
    for (int32_t i = 0; i < p->isr.count; i++) {
        cr_assert(image_broker_alive(image, p->isr.ids[i]), "%s: %s", world->did, show(p));
        cr_assert_not(ids_has(&p->eligible, p->isr.ids[i]), "%s: %s", world->did, show(p));
        cr_assert_not(ids_has(&p->offline, p->isr.ids[i]), "%s: %s", world->did, show(p));
    }
    cr_assert(p->isr.count < least || p->eligible.count == 0, "%s: %s", world->did, show(p));
}

static bool has_any(const struct world *world, int32_t index)
{
    const struct meta_partition *p = cluster_partition(index);
    for (int32_t i = 0; i < p->replicas.count; i++)
        if (!world->blank[p->replicas.ids[i]][index])
            return true;
    return false;
}

static void check(struct world *world)
{
    for (int32_t i = 0; i < PARTITIONS; i++) {
        const struct meta_partition *p = cluster_partition(i);
        struct copy *copy = &world->copies[i];
        check_shape(world, p);
        for (int32_t id = 1; id <= BROKERS; id++)
            if (!ids_has(&p->replicas, id))
                copy->ends[id] = world->blank[id][i] = 0; /* It was told to delete what it had. */
        cr_assert_geq(p->leader_epoch, copy->leader_epoch);
        cr_assert_geq(p->partition_epoch, copy->partition_epoch);
        if (p->leader >= 0 && copy->ends[p->leader] < copy->committed) {
            /* Only after all who had it may have lost it, and it has to be said. */
            cr_assert(p->recovering && world->power_lost,
                      "partition %d: leader %d has %lld of %lld committed records after: %s", i, p->leader,
                      (long long)copy->ends[p->leader], (long long)copy->committed, world->did);
            cr_assert(!world->blank[p->leader][i] || !has_any(world, i), "%s: %s", world->did, show(p));
            copy->committed = copy->ends[p->leader];
            world->losses++;
        }
        for (int32_t j = 0; p->leader >= 0 && j < p->isr.count; j++)
            world->blank[p->isr.ids[j]][i] = false;
        copy->leader_epoch = p->leader_epoch;
        copy->partition_epoch = p->partition_epoch;
    }
}

/* ---- what happens ---- */

static void write_and_copy(struct world *world, int32_t index)
{
    const struct meta_partition *p = cluster_partition(index);
    struct copy *copy = &world->copies[index];
    if (p->leader < 0 || !world->up[p->leader])
        return;
    copy->ends[p->leader] += draw(world, 5);
    for (int32_t i = 0; i < p->replicas.count; i++)
        if (world->up[p->replicas.ids[i]] && !world->no_disk[p->replicas.ids[i]][index] && draw(world, 3))
            copy->ends[p->replicas.ids[i]] =
                copy->ends[p->leader]; /* It cuts off what the leader never had. */
    int64_t least = world->min_isr < p->replicas.count ? world->min_isr : p->replicas.count, safe = INT64_MAX;
    for (int32_t i = 0; i < p->isr.count; i++)
        if (copy->ends[p->isr.ids[i]] < safe)
            safe = copy->ends[p->isr.ids[i]];
    if (p->isr.count >= least && safe > copy->committed)
        copy->committed = safe;
}

static void change_isr(struct world *world, int32_t index)
{
    const struct meta_partition *p = cluster_partition(index);
    const struct copy *copy = &world->copies[index];
    if (p->leader < 0 || !world->up[p->leader])
        return;
    struct id_list isr = p->isr;
    int32_t id = p->replicas.ids[draw(world, p->replicas.count)];
    if (id == p->leader)
        return;
    if (ids_has(&isr, id))
        ids_remove(&isr, id);
    else if (world->up[id] && copy->ends[id] >= copy->ends[p->leader])
        ids_add(&isr, id);
    int16_t error = cluster_alter_isr(index, isr.ids, isr.count);
    cr_assert(error == KE_NONE || error == KE_INELIGIBLE_REPLICA, "%d", error);
}

static void stop(struct world *world, int32_t id)
{
    world->up[id] = false;
    if (draw(world, 3)) /* Otherwise it is noticed when the process is back. */
        controller_fence(cluster.controller, id, "test");
}

static void start(struct world *world, int32_t id)
{
    bool lost = world->power_lost && draw(world, 2);
    bool replaced = lost && !draw(world, 8);
    int64_t previous = lost ? -1 : cluster_epoch(id);
    for (int32_t i = 0; lost && i < PARTITIONS; i++) {
        int64_t left = draw(world, (int32_t)world->copies[i].ends[id] + 1);
        world->copies[i].ends[id] = replaced ? world->shelf[id][i] : left;
        world->shelf[id][i] = replaced ? left : world->shelf[id][i];
        world->blank[id][i] ^= replaced && ids_has(&cluster_partition(i)->replicas, id);
    }
    /* The process before this one could not end in order on all of its disks. */
    for (int32_t i = 0; i < PARTITIONS; i++) {
        previous = world->no_disk[id][i] ? -1 : previous;
        world->no_disk[id][i] = false;
    }
    world->up[id] = true;
    cluster.disks[id].bytes[0] ^= replaced;
    cluster_start(id, NULL, previous);
    for (int32_t i = 0; i < PARTITIONS; i++)
        if (ids_has(&cluster_partition(i)->offline, id))
            cluster_disk(id, i, UUID_ZERO);
}

static void lose_disk(struct world *world, int32_t id, int32_t index)
{
    if (!ids_has(&cluster_partition(index)->replicas, id))
        return;
    world->no_disk[id][index] = true;
    cluster_disk(id, index, DIRECTORY_LOST);
    world->disks++;
}

static int taken_over; /* From a full disk. */

/* Whoever leads with a full disk goes on only if there is nobody else. */
static void fill_disk(int32_t id, int32_t index)
{
    const struct meta_partition *p = cluster_partition(index);
    if (!ids_has(&p->replicas, id) || ids_has(&p->offline, id))
        return;
    int32_t before = p->isr.count, leader = p->leader;
    cluster_disk(id, index, DIRECTORY_FULL);
    p = cluster_partition(index);
    cr_assert(leader < 0 || p->leader >= 0, "a full disk is better than none");
    cr_assert(p->leader != id || before == 1 || p->isr.count == before);
    taken_over += leader == id && p->leader != id;
}

static int thrown_away; /* Replicas with damaged records. */

static void damage(struct world *world, int32_t id, int32_t index)
{
    const struct meta_partition *p = cluster_partition(index);
    if (!ids_has(&p->replicas, id) || ids_has(&p->offline, id))
        return;
    int32_t epoch = p->leader_epoch;
    cluster_disk(id, index, DIRECTORY_DAMAGED);
    p = cluster_partition(index);
    if (p->leader_epoch == epoch || ids_has(&p->isr, id) || ids_has(&p->eligible, id))
        return;
    cr_assert(p->leader >= 0 && p->leader != id);
    world->copies[index].ends[id] = 0;
    thrown_away++;
}

static void move(struct world *world, int32_t index)
{
    int32_t ids[BROKERS], count = 1 + draw(world, BROKERS - 1);
    for (int32_t i = 0; i < BROKERS; i++)
        ids[i] = i + 1;
    for (int32_t i = 0; i < BROKERS; i++) {
        int32_t other = draw(world, BROKERS), id = ids[i];
        ids[i] = ids[other];
        ids[other] = id;
    }
    world->moves += cluster_reassign(index, ids, draw(world, 4) ? count : -1) == KE_NONE;
}

static void set_min_isr(struct world *world)
{
    static const char *const texts[] = {"1", "2", "3"};
    int32_t number = draw(world, 3);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, texts[number]),
                 KE_NONE);
    world->min_isr = number + 1;
}

static void step(struct world *world)
{
    int32_t id = 1 + draw(world, BROKERS), index = draw(world, PARTITIONS), what = draw(world, 42);
    snprintf(world->did, sizeof world->did, "event %d of broker %d, partition %d", what, id, index);
    if (what < 14)
        write_and_copy(world, index);
    else if (what < 26)
        change_isr(world, index);
    else if (what < 35 && !world->up[id])
        start(world, id);
    else if (what < 29)
        stop(world, id);
    else if (what < 35 && image_broker(cluster.controller->image, id)->fenced)
        cluster_beat(id, false);
    else if (what == 35)
        move(world, index);
    else if (what == 36)
        set_min_isr(world);
    else if (what == 37)
        controller_balance(cluster.controller);
    else if (what == 38 && world->up[id])
        cluster_beat(id, !image_broker(cluster.controller->image, id)->fenced && draw(world, 2));
    else if (what == 39 && world->up[id] && draw(world, 2))
        lose_disk(world, id, index);
    else if (what == 40 && world->up[id])
        fill_disk(id, index);
    else if (what == 41 && world->up[id])
        damage(world, id, index);
}

static void run(uint64_t seed, bool power_lost, int *losses, int *moves)
{
    struct world world = {.prng = {seed}, .min_isr = 1, .power_lost = power_lost};
    cluster_begin(BROKERS, NULL);
    cluster_create_t(PARTITIONS, 3);
    for (int32_t id = 1; id <= BROKERS; id++)
        world.up[id] = true;
    for (int i = 0; i < 2000; i++) {
        step(&world);
        check(&world);
    }
    cr_assert_gt(world.disks, 0);
    *losses += world.losses;
    *moves += world.moves;
    cluster_end();
    cluster.arena = (struct arena){0};
}

Test(leaders, have_all_that_was_committed)
{
    int losses = 0, moves = 0;
    for (uint64_t seed = 0; seed < 50; seed++)
        run(seed, false, &losses, &moves);
    cr_assert(losses == 0 && moves > 100, "%d losses, %d moves", losses, moves);
    cr_assert_gt(taken_over, 10, "%d", taken_over);
}

Test(leaders, say_when_records_may_be_gone)
{
    int losses = 0, moves = 0;
    for (uint64_t seed = 0; seed < 50; seed++)
        run(seed, true, &losses, &moves);
    cr_assert(losses > 0 && moves > 100, "%d losses, %d moves", losses, moves);
}

/* Yields the broker, which alone was in sync. Its next life begins without a record, and is not in service.
 */
static int32_t lose_disk_of_leader(void)
{
    int32_t leader = cluster_partition(0)->leader;
    cr_assert_eq(cluster_alter_isr(0, &leader, 1), KE_NONE);
    cluster.disks[leader].bytes[0]++;
    cluster_start(leader, NULL, -1);
    return leader;
}

/* The others would cut their logs to nothing. */
Test(leaders, with_a_new_disk_take_nothing_from_others)
{
    cluster_begin(2, NULL);
    cluster_create_t(1, 2);
    int32_t leader = lose_disk_of_leader(), other = 3 - leader;
    cluster_beat(leader, false);
    cr_expect_eq(cluster_partition(0)->leader, -1);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "unclean.leader.election.enable", CONFIG_SET, "true"),
                 KE_NONE);
    cr_expect_eq(cluster_partition(0)->leader, other);
    cr_expect_eq(cluster_alter_isr(0, (int32_t[]){other, leader}, 2), KE_NONE);
    cr_expect_eq(cluster_partition(0)->blank.count, 0);
    cluster_end();
}

/* The only one in sync of a partition that was made while the other was away. */
Test(leaders, with_a_new_disk_are_replaced_if_nothing_was_ever_committed)
{
    struct create_topics_request_config config = {STR("min.insync.replicas"), STR("2")};
    cluster_begin(2, NULL);
    controller_fence(cluster.controller, 2, "it hangs");
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = 1, .replication_factor = 2, .configs = {&config, 1}};
    cr_assert_eq(cluster_create(topic).error_code, KE_NONE);
    cr_assert_eq(lose_disk_of_leader(), 1);
    cluster_beat(1, false);
    cr_expect_eq(cluster_partition(0)->leader, -1);
    cluster_beat(2, false);
    cr_expect_eq(cluster_partition(0)->leader, 2);
    cluster_end();
}

/* It was not mounted. */
Test(leaders, have_all_again_when_their_disk_is_back)
{
    cluster_begin(2, NULL);
    cluster_create_t(1, 2);
    int32_t leader = lose_disk_of_leader();
    cluster_beat(leader, false);
    cr_expect_eq(cluster_partition(0)->leader, -1);
    cluster.disks[leader].bytes[0]--;
    cluster_start(leader, NULL, -1);
    cluster_beat(leader, false);
    cr_expect_eq(cluster_partition(0)->leader, leader);
    cluster_end();
}

/* Who is the last of those that crashed together is only a matter of who registers last. */
Test(leaders, that_crashed_together_do_not_wait_for_one_whose_log_is_damaged)
{
    cluster_begin(3, NULL);
    cluster_create_t(1, 3);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    for (int32_t id = 1; id <= 3; id++) {
        controller_fence(cluster.controller, id, "it has crashed");
        cluster_start(id, NULL, -1);
    }
    cluster_disk(3, 0, DIRECTORY_UNREADABLE);
    cluster_beat(1, false);
    cluster_beat(3, false);
    cr_expect_eq(cluster_partition(0)->leader, -1, "records were committed without the first one");
    cluster_beat(2, false);
    cr_expect_eq(cluster_partition(0)->leader, 2);
    cluster_end();
}

static int32_t elect_uncleanly(void)
{
    struct meta_partition next = *cluster_partition(0);
    controller_settle(cluster.controller, image_topic(cluster.controller->image, STR("t")), &next,
                      ELECT_UNCLEAN);
    return cluster_partition(0)->leader;
}

Test(leaders, with_new_disks_wait_for_an_operator_if_nobody_has_anything)
{
    cluster_begin(2, NULL);
    cluster_create_t(1, 2);
    for (int32_t id = 1; id <= 2; id++) {
        cluster.disks[id].bytes[0]++;
        cluster_start(id, NULL, -1);
    }
    cluster_beat(1, false);
    cluster_beat(2, false);
    cr_expect_eq(cluster_partition(0)->leader, -1);
    cr_expect_geq(elect_uncleanly(), 1);
    cluster_end();
}

/* Without KIP-966 it is still called in sync. */
Test(leaders, with_a_new_disk_are_not_preferred)
{
    enum { SAFE_DOWNGRADE = 2 };
    cluster_begin(2, NULL);
    cluster_create_t(1, 2);
    cr_assert_eq(cluster_level("eligible.leader.replicas.version", 0, SAFE_DOWNGRADE), KE_NONE);
    cluster_beat(lose_disk_of_leader(), false);
    controller_balance(cluster.controller);
    cr_expect_eq(cluster_partition(0)->leader, -1);
    cluster_end();
}

Test(leaders, with_a_new_disk_are_elected_on_request_once_the_others_are_unregistered)
{
    cluster_begin(2, NULL);
    cluster_create_t(1, 2);
    int32_t leader = lose_disk_of_leader();
    cluster_beat(leader, false);
    controller_fence(cluster.controller, 3 - leader, "it is down");
    cr_expect_eq(elect_uncleanly(), -1, "the other one may have the records");
    cr_assert_eq(controller_unregister(cluster.controller, 3 - leader), KE_NONE);
    cluster_beat(leader, false);
    cr_expect_eq(cluster_partition(0)->leader, -1);
    cr_expect_eq(elect_uncleanly(), leader);
    cluster_end();
}

/* ---- brokers that are unregistered ---- */

Test(leaders, are_not_waited_for_once_they_are_unregistered)
{
    cluster_begin(2, NULL);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    cluster_create_t(1, 2);
    controller_fence(cluster.controller, 1, "it has burnt");
    cluster_start(2, NULL, -1);
    cluster_beat(2, false);
    cr_assert_eq(cluster_partition(0)->leader, -1);
    cr_assert_eq(controller_unregister(cluster.controller, 1), KE_NONE);
    cluster_tell_log(2, (idle_log){0});
    cr_expect_eq(cluster_partition(0)->leader, 2);
    cluster_end();
}

Test(leaders, that_were_unregistered_are_known_by_their_disks)
{
    for (int replaced = 0; replaced < 2; replaced++) {
        cluster.disks[1].bytes[0] = 10;
        cluster_begin(2, NULL);
        cluster_create_t(1, 2);
        controller_fence(cluster.controller, 2, "it is serviced");
        cr_assert_eq(controller_unregister(cluster.controller, 1), KE_NONE);
        cluster.disks[1].bytes[0] += (uint8_t)replaced;
        cluster_start(1, NULL, -1);
        cluster_tell_log(1, (idle_log){0});
        cr_expect_eq(cluster_partition(0)->leader, replaced ? -1 : 1);
        cr_expect_null(image_config_set(cluster.controller->image, RESOURCE_UNREGISTERED, STR("1")));
        cluster.disks[1].bytes[0] -= (uint8_t)replaced; /* It was not mounted. */
        cluster_start(1, NULL, -1);
        cluster_tell_log(1, (idle_log){0});
        cr_expect_eq(cluster_partition(0)->leader, 1);
        cluster_end();
    }
}

Test(leaders, that_live_are_waited_for_though_they_are_unregistered)
{
    cluster_begin(2, NULL);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    cluster_create_t(1, 2);
    cluster.disks[2].bytes[0]++;
    cluster_start(2, NULL, -1);
    cluster_beat(2, false);
    cr_assert_eq(controller_unregister(cluster.controller, 1), KE_NONE);
    cluster_tell_log(2, (idle_log){0});
    cr_expect_eq(cluster_partition(0)->leader, -1, "it would cut all that 1 has, who is back at once");
    cluster_end();
}
