/* cluster_rules_test.c - what the controller derives from the nodes' configs and address checks. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/base/metadata/reach.h"
#include "broker/base/metadata/rules.h"
#include "broker/core/controller/policies/cluster_rules.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#define STANDARD "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
#define REPORT(id, ...) report(id, (const char *[]){__VA_ARGS__, NULL})

enum { BROKERS = 4 };

/* `lines` are names and values in turn. A line without a value is missing. */
static void report(int32_t id, const char *const *lines)
{
    struct broker_registration_request_config configs[8] = {{STR("process.roles"), STR("broker")}};
    struct broker_registration_request request = {.broker_id = id, .configs = {configs, 1}};
    for (; *lines; lines += 2)
        if (lines[1])
            configs[request.configs.count++] =
                (struct broker_registration_request_config){str_of(lines[0]), str_of(lines[1])};

    cluster_rules_on_broker(cluster.controller, &request);
}

static void begin(int32_t brokers, const char *name, const char *value)
{
    cluster_begin(brokers, NULL);
    controller_raise_level(cluster.controller, CAIRN_NODE_CHECKS);
    for (int32_t id = 1; id <= brokers; id++)
        REPORT(id, name, value);
    cluster_create_t(1, (int16_t)brokers);
}

static const char *in_force(const char *topic_config)
{
    static char number[NUMBER_TEXT];
    return topic_setting(&cluster.controller->settings, STR("t"), topic_config, number);
}

static const char *access_value(const char *name)
{
    return rules_value(cluster.controller->image, RULES_ACCESS, name);
}

TestSuite(cluster_rules, .fini = cluster_end);

Test(cluster_rules, the_table_has_the_defaults_of_the_options)
{
    char number[NUMBER_TEXT];
    for (size_t i = 0; i < RULE_COUNT; i++) {
        const struct cluster_rule *rule = &cluster_rules[i];
        const struct topic_option *option = rule->topic_name ? topic_option(str_of(rule->topic_name)) : NULL;
        const char *value = option ? config_topic_default(&cluster.config, option, number)
                                   : config_text(&cluster.config, rule->name);

        /* Its default is in the metadata. Files are compared with that of a new cluster. */
        if (strcmp(rule->name, DELETED_RETENTION) == 0) {
            cr_assert_null(value);
            value = DELETED_RETENTION_DEFAULT;
        }
        if (rule->kind == RULE_MIN_ISR) { /* Its default depends on the partition. */
            cr_assert_null(rule->fallback);
            cr_assert_eq(strtol(value, NULL, 10), MIN_ISR_DEFAULT);
            continue;
        }
        cr_assert_str_eq(rule->fallback, value ? value : "", "%s", rule->name);
        cr_assert_str_eq(rule_normalize(rule, str_of(rule->fallback), &cluster.arena), rule->fallback);
        cr_assert(!option || strcmp(option->broker_name, rule->name) == 0);
    }
}

Test(cluster_rules, other_spellings_are_no_difference)
{
    struct buf why = {0};
    cr_assert_eq(config_set(&cluster.config, STR("log.retention.hours"), STR("2"), &why), OK);
    cr_assert_eq(config_set(&cluster.config, STR("super.users"), STR("User:b; User:a;User:b"), &why), OK);
    cr_assert_eq(config_set(&cluster.config, STR("log.cleanup.policy"), STR("delete, compact"), &why), OK);

    const char *expected[][2] = {{"log.retention.ms", "7200000"},
                                 {"super.users", "User:a;User:b"},
                                 {"log.cleanup.policy", "compact,delete"}};
    for (size_t i = 0; i < countof(expected); i++)
        cr_assert_str_eq(rule_in_file(rule_named(str_of(expected[i][0])), &cluster.config, &cluster.arena),
                         expected[i][1]);
}

Test(cluster_rules, write_caching_is_compared_only_while_all_nodes_know_it)
{
    enum { SAFE_DOWNGRADE = 2 };
    begin(3, LOG_WRITE_CACHING, "true");
    const struct image *image = cluster.controller->image;
    REPORT(2, LOG_WRITE_CACHING, NULL);
    cr_expect_null(rules_value(image, RULES_IN_FORCE, LOG_WRITE_CACHING));
    cr_expect_null(broker_differs_in(image, 2));

    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_JOURNAL, 1), KE_NONE);
    cr_expect_str_eq(rules_value(image, RULES_IN_FORCE, LOG_WRITE_CACHING), "false");
    cr_expect_str_eq(broker_differs_in(image, 2), LOG_WRITE_CACHING);

    REPORT(2, LOG_WRITE_CACHING, "true");
    cr_expect_str_eq(in_force(WRITE_CACHING), "true");

    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS, SAFE_DOWNGRADE), KE_NONE);
    cr_expect_null(rules_value(image, RULES_IN_FORCE, LOG_WRITE_CACHING));
}

/* Each list begins with the safest value. The default is in it too, at `missing`. */
static const struct {
    const char *name, *topic_name, *values[4];
    size_t missing;
} orders[] = {
    {"log.retention.ms", "retention.ms", {"-1", "999999999999", "604800000", "5"}, 2},
    {"log.retention.bytes", "retention.bytes", {"-1", "1000", "10", "0"}, 0},
    {"log.local.retention.ms", "local.retention.ms", {"-1", "-2", "1000", "10"}, 1},
    {"log.cleaner.delete.retention.ms", "delete.retention.ms", {"999999999", "86400000", "7", "0"}, 1},
    {"log.cleaner.min.compaction.lag.ms", "min.compaction.lag.ms", {"900", "80", "7", "0"}, 3},
    {"min.insync.replicas", "min.insync.replicas", {"4", "3", "2", "1"}, 3},
    {"log.flush.interval.messages", "flush.messages", {"1", "20", "300", "9223372036854775807"}, 3},
};

Test(cluster_rules, an_unset_min_insync_replicas_is_between_1_and_2)
{
    const char *const others[] = {"1", NULL, "2"};
    const int32_t expected[] = {MIN_ISR_UNSET, MIN_ISR_UNSET, 2};
    begin(3, MIN_ISR_CONFIG, NULL);
    cr_assert_eq(min_isr_config(&cluster.controller->settings, STR("t")), 1, "beside an older release");

    controller_raise_level(cluster.controller, CAIRN_JOURNAL);
    for (size_t i = 0; i < countof(others); i++) {
        REPORT(2, MIN_ISR_CONFIG, others[i]);
        cr_expect_eq(min_isr_config(&cluster.controller->settings, STR("t")), expected[i]);
        cr_expect_str_eq(in_force(MIN_ISR_CONFIG), "2");
    }
}

Test(cluster_rules, the_safest_value_of_all_brokers_holds_after_any_changes)
{
    begin(BROKERS, "log.retention.ms", NULL);
    for (uint64_t seed = 0; seed < 20 * countof(orders); seed++) {
        struct prng prng = {seed};
        size_t order = seed % countof(orders), has[BROKERS];
        for (int32_t id = 1; id <= BROKERS; id++) {
            REPORT(id, orders[order].name, NULL);
            has[id - 1] = orders[order].missing;
        }

        for (int step = 0; step < 20; step++) {
            size_t who = prng_below(&prng, BROKERS), pick = prng_below(&prng, 5), safest = SIZE_MAX;
            has[who] = pick < 4 ? pick : orders[order].missing;
            REPORT((int32_t)who + 1, orders[order].name, pick < 4 ? orders[order].values[pick] : NULL);

            bool differs = false, is_marked = false;
            for (size_t i = 0; i < BROKERS; i++) {
                safest = has[i] < safest ? has[i] : safest;
                differs |= has[i] != has[0];
                is_marked |= broker_differs_in(cluster.controller->image, (int32_t)i + 1) != NULL;
            }
            cr_assert_str_eq(in_force(orders[order].topic_name), orders[order].values[safest], "seed %d",
                             (int)seed);
            cr_assert_eq(is_marked, differs, "seed %d", (int)seed);
        }
    }
}

Test(cluster_rules, compact_and_delete_together_remove_nothing)
{
    begin(2, "log.cleanup.policy", "compact");
    REPORT(2, "log.cleanup.policy", NULL);
    cr_assert_str_eq(in_force("cleanup.policy"), "");

    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "cleanup.policy", CONFIG_SET, "delete"), KE_NONE);
    cr_assert_str_eq(in_force("cleanup.policy"), "delete");
}

Test(cluster_rules, a_stopped_broker_counts_until_it_is_unregistered)
{
    begin(2, "log.retention.ms", "1000");
    REPORT(2, "log.retention.ms", "-1");
    controller_fence(cluster.controller, 2, "test");
    cluster_rules_review(cluster.controller);
    cr_assert_str_eq(in_force("retention.ms"), "-1");

    cr_assert_eq(controller_unregister(cluster.controller, 2), KE_NONE);
    cluster_rules_review(cluster.controller);
    cr_assert_str_eq(in_force("retention.ms"), "1000");
    cr_assert_not(node_has_report(cluster.controller->image, 2));
}

Test(cluster_rules, a_dynamic_default_overrides_all_files)
{
    begin(2, "log.retention.ms", "-1");
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "1", "log.retention.ms", CONFIG_SET, "50"), KE_NONE);
    cr_assert_str_eq(in_force("retention.ms"), "-1");

    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", "log.retention.ms", CONFIG_SET, "50"), KE_NONE);
    cr_assert_str_eq(in_force("retention.ms"), "50");
    cr_assert_null(broker_differs_in(cluster.controller->image, 1));
    cr_assert_null(broker_differs_in(cluster.controller->image, 2));
}

Test(cluster_rules, the_only_broker_has_to_state_a_shorter_retention)
{
    begin(1, "log.retention.ms", "-1");
    REPORT(1, "log.retention.ms", NULL);
    cr_assert_str_eq(in_force("retention.ms"), "-1");

    REPORT(1, "log.retention.ms", "604800000");
    cr_assert_str_eq(in_force("retention.ms"), "604800000");
}

Test(cluster_rules, the_brokers_that_changed_differ_even_if_they_are_more)
{
    begin(3, "log.retention.ms", "-1");
    REPORT(1, "log.retention.ms", NULL);
    REPORT(2, "log.retention.ms", NULL);

    cr_assert(broker_is_misconfigured(cluster.controller->image, 1));
    cr_assert(broker_is_misconfigured(cluster.controller->image, 2));
    cr_assert_not(broker_is_misconfigured(cluster.controller->image, 3));
}

Test(cluster_rules, eligible_replicas_follow_the_brokers_min_insync_replicas)
{
    begin(2, "min.insync.replicas", "2");
    controller_fence(cluster.controller, 2, "test");
    cr_assert(ids_has(&cluster_partition(0)->eligible, 2));

    REPORT(1, "min.insync.replicas", NULL);
    cr_assert(ids_has(&cluster_partition(0)->eligible, 2));
    REPORT(2, "min.insync.replicas", NULL);
    cr_assert_eq(cluster_partition(0)->eligible.count, 0);
}

Test(cluster_rules, invalid_values_count_as_not_set)
{
    begin(2, "min.insync.replicas", NULL);
    const char *values[] = {"0", "-5", "99999999999", "2x", ""};
    for (size_t i = 0; i < countof(values); i++) {
        REPORT(1, "min.insync.replicas", values[i], "no.such.config", "1");
        cr_assert_str_eq(in_force("min.insync.replicas"), "1");
    }
}

Test(cluster_rules, the_authorizer_stays_until_it_is_switched_off)
{
    begin(3, AUTHORIZER_CONFIG, NULL);
    REPORT(1, AUTHORIZER_CONFIG, STANDARD, SUPER_USERS_CONFIG, "User:a;User:b");
    cr_assert_null(access_value(AUTHORIZER_CONFIG));

    REPORT(2, AUTHORIZER_CONFIG, STANDARD, SUPER_USERS_CONFIG, "User:a", ALLOW_EVERYONE_CONFIG, "true");
    cr_assert_str_eq(access_value(SUPER_USERS_CONFIG), "User:a");
    cr_assert_str_eq(access_value(ALLOW_EVERYONE_CONFIG), "false");

    REPORT(2, AUTHORIZER_CONFIG, NULL);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", AUTHORIZER_CONFIG, CONFIG_DELETE, NULL),
                 KE_INVALID_CONFIG);
    REPORT(1, AUTHORIZER_CONFIG, NULL);
    cr_assert_str_eq(access_value(AUTHORIZER_CONFIG), STANDARD);

    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", AUTHORIZER_CONFIG, CONFIG_DELETE, NULL), KE_NONE);
    cr_assert_null(access_value(AUTHORIZER_CONFIG));
}

static enum reach check_of_1(int32_t by, enum reach result)
{
    struct broker_heartbeat_request_reached_broker item = {1, cluster_epoch(1), (int8_t)result};
    struct broker_heartbeat_request request = {.broker_id = by, .reached_brokers = {&item, 1}};
    reachability_policy.after_heartbeat(cluster.controller, &request, cluster.now_ms);
    return broker_reach(cluster.controller->image, 1);
}

Test(cluster_rules, one_broker_that_reaches_another_is_enough)
{
    begin(3, "log.retention.ms", NULL);
    cr_assert_eq(check_of_1(1, REACH_YES), REACH_UNKNOWN);
    cr_assert(broker_awaits_check(cluster.controller->image, 1));
    cr_assert_eq(check_of_1(2, REACH_NO), REACH_NO);
    cr_assert_eq(check_of_1(3, REACH_YES), REACH_YES);
    cr_assert_eq(check_of_1(2, REACH_NO), REACH_YES);

    cluster.now_ms += cluster.controller->session_ms;
    cr_assert_eq(check_of_1(2, REACH_NO), REACH_NO);
    cluster_start(1, NULL, -1);
    cr_assert_eq(broker_reach(cluster.controller->image, 1), REACH_UNKNOWN);
}
