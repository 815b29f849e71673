/* failover_history_test.c - broker/front/health/failovers.h against a model, under random failures and
 * returns.
 */
#include "broker/front/health/failovers.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { BROKERS = 4, PARTITIONS = 12, STEPS = 300, SEEDS = 50 };

struct expected {
    int32_t broker, offline, taken[BROKERS];
    bool controlled;
    int64_t fenced_ms, returned_ms;
};

static const struct uuid TOPIC_ID = {{7}};

static struct model {
    struct image *image;
    struct failovers failovers;
    struct prng prng;
    int64_t now_ms;
    struct expected all[STEPS];
    int count;
    struct expected *open[BROKERS], *offline_since[PARTITIONS];
} model;

static struct failover *apply(struct meta_record record)
{
    struct failover *failed = failovers_on_record(&model.failovers, model.image, &record, model.now_ms);
    image_apply(model.image, &record);
    return failed;
}

static struct failover *set_broker(int32_t id, int64_t epoch, bool fenced, bool in_shutdown)
{
    return apply((struct meta_record){
        .type = META_BROKER,
        .broker = {
            .id = id, .epoch = epoch, .rack = STR_NULL, .fenced = fenced, .in_shutdown = in_shutdown}});
}

static void set_leader(int32_t index, int32_t leader)
{
    struct meta_partition partition = {.topic_id = TOPIC_ID, .index = index, .leader = leader};
    for (int32_t id = 0; id < BROKERS; id++)
        ids_add(&partition.replicas, id);
    if (leader >= 0)
        ids_add(&partition.isr, leader);
    apply((struct meta_record){.type = META_PARTITION, .partition = partition});
}

static int32_t leader_of(int32_t index)
{
    return image_topic_by_id(model.image, TOPIC_ID)->partitions[index].leader;
}

static void create_topic(int32_t leader)
{
    apply((struct meta_record){.type = META_TOPIC, .topic = {TOPIC_ID, STR("t")}});
    for (int32_t index = 0; index < PARTITIONS; index++)
        set_leader(index, leader);
}

static void leave(int32_t id)
{
    struct expected *expected = &model.all[model.count++];
    *expected = (struct expected){
        .broker = id, .controlled = prng_below(&model.prng, 2), .fenced_ms = model.now_ms, .returned_ms = -1};
    model.open[id] = expected;
    if (expected->controlled)
        cr_assert_null(set_broker(id, 0, false, true));
    cr_assert_eq(set_broker(id, 0, true, false) == NULL, expected->controlled);
    for (int32_t index = 0; index < PARTITIONS; index++) {
        int32_t next = (int32_t)prng_below(&model.prng, BROKERS);
        if (leader_of(index) != id)
            continue;
        set_leader(index, model.open[next] ? -1 : next);
        model.offline_since[index] = model.open[next] ? expected : NULL;
        ++*(model.open[next] ? &expected->offline : &expected->taken[next]);
    }
}

/* Some partitions stay offline for long, also beyond the memory of their failover. */
static void come_back(int32_t id)
{
    model.open[id]->returned_ms = model.now_ms;
    model.open[id] = NULL;
    set_broker(id, 0, false, false);
    for (int32_t index = 0; index < PARTITIONS; index++) {
        struct expected *cause = model.offline_since[index];
        if (prng_below(&model.prng, 3 + 4 * (uint64_t)index) != 0 || (leader_of(index) < 0 && !cause))
            continue;
        set_leader(index, id); /* With a leader before, it is a preferred election. */
        model.offline_since[index] = NULL;
        if (cause) {
            cause->offline--;
            cause->taken[id]++;
        }
    }
}

static void replace_topic(int32_t leader)
{
    apply((struct meta_record){.type = META_TOPIC_GONE, .topic = {.id = TOPIC_ID}});
    for (int32_t index = 0; index < PARTITIONS; index++) {
        if (model.offline_since[index])
            model.offline_since[index]->offline--;
        model.offline_since[index] = NULL;
    }
    create_topic(leader);
}

static void compare(void)
{
    failovers_check(&model.failovers);
    cr_assert_eq(model.failovers.count, (uint64_t)model.count);
    for (int i = model.count - (int)failovers_kept(&model.failovers); i < model.count; i++) {
        const struct failover *found = &model.failovers.list[i % FAILOVERS_KEPT];
        const struct expected *expected = &model.all[i];
        int32_t taken[BROKERS] = {0};
        for (size_t t = 0; t < found->takeovers.count; t++)
            taken[found->takeovers.items[t].broker] = found->takeovers.items[t].partitions;
        bool same = found->broker == expected->broker && found->controlled == expected->controlled &&
                    found->offline == expected->offline && found->fenced_ms == expected->fenced_ms &&
                    found->returned_ms == expected->returned_ms &&
                    memcmp(taken, expected->taken, sizeof taken) == 0;
        if (!same)
            cr_assert_fail("failover %d differs at %lld ms", i, (long long)model.now_ms);
    }
}

static void begin(uint64_t seed)
{
    model = (struct model){.image = image_new(), .prng = {seed}};
    for (int32_t id = 0; id < BROKERS; id++) {
        set_broker(id, 0, true, false);
        set_broker(id, 0, false, false);
    }
    create_topic(0);
}

static void end(void)
{
    failovers_free(&model.failovers);
    image_free(model.image);
}

Test(failover_history, each_partition_counts_for_the_failover_that_took_its_leader)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(seed);
        for (int step = 0; step < STEPS; step++) {
            int32_t id = (int32_t)prng_below(&model.prng, BROKERS);
            model.now_ms += 10;
            model.image->next_offset++;
            if (model.open[id])
                come_back(id);
            else if (prng_below(&model.prng, 50) == 0)
                replace_topic(id);
            else
                leave(id);
            compare();
        }
        cr_assert_gt(model.count, FAILOVERS_KEPT);
        end();
    }
}

Test(failover_history, the_silence_is_unknown_if_the_restart_caused_the_fencing)
{
    begin(1);
    struct failover *at_once = set_broker(1, 0, true, false), *later = set_broker(2, 0, true, false);
    at_once->silent_ms = later->silent_ms = 3;
    set_broker(1, 10, true, false);
    model.image->next_offset++;
    set_broker(2, 11, true, false);
    cr_assert_eq(at_once->silent_ms, -1);
    cr_assert_eq(later->silent_ms, 3);
    end();
}
