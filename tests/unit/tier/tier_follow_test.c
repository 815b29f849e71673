/* tier_follow_test.c - when a follower waits to restart its log from the store; see replica/tiered.h. */
#include "broker/core/controller/policies/tiers.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

enum { LOG_END = 50, REMOTE_END = 80 };

static struct replicas replicas;
static struct plog empty_log = {.start_offset = LOG_END, .end_offset = LOG_END};
static struct tiered tier;
static struct partition follower = {
    .replicas = &replicas, .topic = "t", .log = &empty_log, .tier = &tier, .role = PARTITION_FOLLOWER};

static void ignore(void *owner, struct partition *partition)
{
    (void)owner;
    (void)partition;
}

static void begin(void)
{
    static const struct tier_hooks hooks = {.on_change = ignore, .on_wish = ignore};
    const struct tier_state state = {
        .version = 1, .first_sequence = 1, .head = {.sequence = 1, .end = REMOTE_END, .size = 100}};
    struct buf text = {0};
    cluster_begin(1, NULL);
    cluster_create_t(1, 1);
    tier_state_print(&state, &text);
    controller_set_config(cluster.controller, RESOURCE_TIER, STR("t"), STR("0"),
                          (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);

    replicas.settings = &cluster.controller->settings;
    replicas.tier_hooks = &hooks;
    list_init(&replicas.touched);
    tiered_take_state(&follower);
}

TestSuite(tier_follow, .init = begin, .fini = cluster_end);

Test(tier_follow, the_wait_ends_with_the_leader_epoch)
{
    cr_assert(tiered_follow(&follower, LOG_END + 10));
    follower.state.partition_epoch++;
    tiered_take_state(&follower);
    cr_expect_eq(tier.resume_at, LOG_END + 10);

    follower.state.leader_epoch++;
    tiered_take_state(&follower);
    cr_expect_eq(tier.resume_at, 0);
}

Test(tier_follow, a_restart_backwards_is_never_left_for_later)
{
    cr_expect_not(tiered_follow(&follower, LOG_END - 1));
    cr_expect_not(tiered_follow(&follower, LOG_END));
    cr_expect_eq(tier.resume_at, 0);
}
