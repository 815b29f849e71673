/* unclean_test.c - what the controller logs of unclean elections. */
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>
#include <stdio.h>

static int warnings;

static int64_t no_time(struct env *env)
{
    (void)env;
    return 0;
}

static void count_unclean(struct env *env, const char *line, size_t size)
{
    char text[400];
    (void)env;
    text_join(text, sizeof text, (struct str){line, (int32_t)size}, "");
    warnings += strstr(text, "UNCLEAN") != NULL;
}

Test(leaders, warn_of_each_unclean_election_in_a_row)
{
    static const struct env_ops ops = {.wall_ms = no_time, .log = count_unclean};
    cluster_begin(3, NULL);
    cluster_create_t(1, 3);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "1"), KE_NONE);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "unclean.leader.election.enable", CONFIG_SET, "true"),
                 KE_NONE);
    cr_assert_eq(cluster_alter_isr(0, (int32_t[]){cluster_partition(0)->leader}, 1), KE_NONE);
    cluster.logger = (struct logger){.env = &(struct env){.ops = &ops}, .level = LOG_WARN};

    for (int i = 1; i <= 2; i++) {
        controller_fence(cluster.controller, cluster_partition(0)->leader, "it hangs");
        cr_expect_eq(warnings, i);
    }
    cluster_end();
}
