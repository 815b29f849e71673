/* controller_test.c - what the controller decides: topics, placement, leaders, moves and settings. */
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>
#include <stdio.h>

/* ---- settings ---- */

Test(configs, lists_of_any_length_are_edited_as_a_whole)
{
    cluster_begin(3, NULL);
    cluster_create_t(1, 3);
    const char *key = "leader.replication.throttled.replicas";
    struct buf expected = {0};
    for (int i = 0; i < 200; i++) {
        char item[16];
        snprintf(item, sizeof item, "%d:%d", i, i % 3 + 1);
        cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", key, CONFIG_APPEND, item), KE_NONE);
        buf_printf(&expected, "%s%s", i ? "," : "", item);
    }
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", key, CONFIG_APPEND, "7:2,199:2"),
                 KE_NONE); /* Both are there. */
    buf_put_u8(&expected, 0);
    cr_assert_str_eq(image_config(cluster.controller->image, RESOURCE_TOPIC, STR("t"), key),
                     (char *)expected.data);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", key, CONFIG_SUBTRACT, "0:1, 1:2 ,9:9"), KE_NONE);
    cr_assert_str_eq(image_config(cluster.controller->image, RESOURCE_TOPIC, STR("t"), key),
                     (char *)expected.data + 8);
    buf_free(&expected);
    cluster_end();
}

Test(configs, appending_begins_with_the_default)
{
    cluster_begin(1, NULL);
    cluster_create_t(1, 1);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "cleanup.policy", CONFIG_APPEND, "compact"), KE_NONE);
    cr_assert_str_eq(image_config(cluster.controller->image, RESOURCE_TOPIC, STR("t"), "cleanup.policy"),
                     "delete,compact");
    cluster_end();
}

static int warnings;

static int64_t no_time(struct env *env)
{
    (void)env;
    return 0;
}

static void count_warning(struct env *env, const char *line, size_t size)
{
    (void)env;
    warnings += line && size > 0;
}

Test(configs, a_retired_one_is_dropped_with_one_warning)
{
    static const struct env_ops ops = {.wall_ms = no_time, .log = count_warning};
    struct create_topics_request_config old = {STR("message.format.version"), STR("2.8")};
    cluster_begin(1, NULL);
    cluster.logger = (struct logger){.env = &(struct env){.ops = &ops}, .level = LOG_WARN};
    cluster_create((struct create_topics_request_topic){
        .name = STR("t"), .num_partitions = 1, .replication_factor = 1, .configs = {&old, 1}});
    cr_expect_eq(warnings, 1);
    for (int i = 0; i < 2; i++)
        cr_expect_eq(cluster_config(RESOURCE_TOPIC, "t", "message.downconversion.enable", CONFIG_SET, "true"),
                     KE_NONE);
    cr_expect_eq(warnings, 2);
    cluster_end();
}

static struct create_topics_response_config config_of(const struct create_topics_response_topic *topic,
                                                      const char *name)
{
    int32_t i = 0;
    while (i < topic->configs.count && !str_is(topic->configs.items[i].name, name))
        i++;
    cr_assert_lt(i, topic->configs.count, "%s is missing", name);
    return topic->configs.items[i];
}

Test(configs, who_creates_a_topic_is_told_its_settings)
{
    struct buf why = {0};
    cr_assert_eq(config_set(&cluster.config, STR("log.retention.hours"), STR("2"), &why), OK);
    cr_assert_eq(config_set(&cluster.config, STR("log.segment.bytes"), STR("2000000"), &why), OK);
    cluster_begin(1, NULL);
    cluster_config(RESOURCE_BROKER, "", "message.max.bytes", CONFIG_SET, "5000");
    struct create_topics_request_config own = {STR("cleanup.policy"), STR("compact")};
    struct create_topics_response_topic created = cluster_create((struct create_topics_request_topic){
        .name = STR("t"), .num_partitions = 1, .replication_factor = 1, .configs = {&own, 1}});
    const struct {
        const char *name, *value;
        int8_t source;
    } expected[] = {{"cleanup.policy", "compact", SETTING_TOPIC},
                    {"max.message.bytes", "5000", SETTING_ALL_BROKERS},
                    {"segment.bytes", "2000000", SETTING_STATIC},
                    {"retention.ms", "7200000", SETTING_DEFAULT}, /* As Kafka has it: the name is not set. */
                    {"segment.ms", "604800000", SETTING_DEFAULT}};
    for (size_t i = 0; i < countof(expected); i++) {
        struct create_topics_response_config config = config_of(&created, expected[i].name);
        cr_expect(str_is(config.value, expected[i].value), "%s", expected[i].name);
        cr_expect_eq(config.config_source, expected[i].source, "%s", expected[i].name);
    }
    cluster_end();
}

Test(configs, refuses_what_is_no_setting)
{
    cluster_begin(1, NULL);
    cluster_create_t(1, 1);
    char *longest = mem_zalloc(40000);
    memset(longest, 'x', 39999);
    char zeros[1000] = "";
    memset(zeros, '0', sizeof zeros - 1);
    const struct {
        int8_t type;
        const char *name, *key;
        int8_t operation;
        const char *value;
        int16_t error;
    } cases[] = {
        {RESOURCE_TOPIC, "t", "retention.ms", CONFIG_SET, "5", KE_NONE},
        {RESOURCE_TOPIC, "t", "retention.ms", CONFIG_SET, "5x", KE_INVALID_CONFIG},
        {RESOURCE_TOPIC, "t", "retention.ms", CONFIG_SET, NULL, KE_INVALID_REQUEST},
        {RESOURCE_TOPIC, "t", "retention.ms", CONFIG_DELETE, NULL, KE_NONE},
        {RESOURCE_TOPIC, "t", "retention.ms", CONFIG_APPEND, "5", KE_INVALID_CONFIG},
        {RESOURCE_TOPIC, "t", "retention.ms", 4, "5", KE_INVALID_REQUEST},
        {RESOURCE_TOPIC, "t", "retention.ms", -1, "5", KE_INVALID_REQUEST},
        {RESOURCE_TOPIC, "t", "cleanup.policy", CONFIG_APPEND, NULL, KE_INVALID_REQUEST},
        {RESOURCE_TOPIC, "t", "cleanup.policy", CONFIG_SUBTRACT, NULL, KE_INVALID_REQUEST},
        {RESOURCE_TOPIC, "t", "nonsense", CONFIG_SET, "5", KE_INVALID_CONFIG},
        {RESOURCE_TOPIC, "t", "nonsense", CONFIG_DELETE, NULL, KE_NONE},
        {RESOURCE_TOPIC, "t", "leader.replication.throttled.replicas", CONFIG_SET, longest,
         KE_INVALID_CONFIG},
        {RESOURCE_TOPIC, "t", "leader.replication.throttled.replicas", CONFIG_SET, "0:1, 10:2", KE_NONE},
        {RESOURCE_TOPIC, "t", "leader.replication.throttled.replicas", CONFIG_SET, "*", KE_NONE},
        {RESOURCE_TOPIC, "t", "leader.replication.throttled.replicas", CONFIG_SET, "*,0:1",
         KE_INVALID_CONFIG},
        {RESOURCE_TOPIC, "t", "leader.replication.throttled.replicas", CONFIG_SET, "0:x", KE_INVALID_CONFIG},
        {RESOURCE_BROKER, "1", "max.connections.per.ip", CONFIG_SET, "0", KE_INVALID_REQUEST},
        {RESOURCE_BROKER, "1", "max.connections.per.ip.overrides", CONFIG_SET, "10.0.0.1:5,::1:7", KE_NONE},
        {RESOURCE_BROKER, "1", "max.connections.per.ip.overrides", CONFIG_SET, "host:5", KE_NONE},
        {RESOURCE_BROKER, "1", "max.connections.per.ip.overrides", CONFIG_SET, "host", KE_INVALID_REQUEST},
        {RESOURCE_BROKER, "1", "max.connections.per.ip.overrides", CONFIG_SET, "a/b:5", KE_INVALID_REQUEST},
        {RESOURCE_BROKER, "1", "max.connections.per.ip.overrides", CONFIG_SET, "1.2.3.256:5",
         KE_INVALID_REQUEST},
        {RESOURCE_BROKER, "1", "listener.name.a.max.connections", CONFIG_SET, "5", KE_NONE},
        {RESOURCE_BROKER, "1", "listener.name.a.max.connections", CONFIG_SET, "-5", KE_INVALID_REQUEST},
        {RESOURCE_BROKER, "1", "listener.name.a.num.partitions", CONFIG_SET, "5", KE_NONE},
        {RESOURCE_TOPIC, "u", "retention.ms", CONFIG_SET, "5", KE_UNKNOWN_TOPIC_OR_PARTITION},
        {RESOURCE_BROKER, "", "min.insync.replicas", CONFIG_SET, "2", KE_NONE},
        {RESOURCE_BROKER, "1", "min.insync.replicas", CONFIG_SET, "2", KE_INVALID_CONFIG},
        {RESOURCE_BROKER, "1", "listener.name.A.max.connections", CONFIG_SET, "5", KE_INVALID_REQUEST},
        {RESOURCE_BROKER, "", "group.share.assignment.interval.ms", CONFIG_SET, "15000", KE_NONE},
        {RESOURCE_BROKER, "", "group.share.assignment.interval.ms", CONFIG_SET, "15001", KE_INVALID_REQUEST},
        {RESOURCE_BROKER, "x", "min.insync.replicas", CONFIG_SET, "2", KE_INVALID_REQUEST},
        {RESOURCE_BROKER, "0000000000000001x", "min.insync.replicas", CONFIG_SET, "2", KE_INVALID_REQUEST},
        {RESOURCE_BROKER, zeros, "min.insync.replicas", CONFIG_SET, "2", KE_INVALID_REQUEST},
        {RESOURCE_BROKER, "1", "node.id", CONFIG_SET, "2", KE_INVALID_REQUEST},
        {99, "1", "node.id", CONFIG_SET, "2", KE_INVALID_REQUEST},
    };
    for (size_t i = 0; i < countof(cases); i++)
        cr_expect_eq(
            cluster_config(cases[i].type, cases[i].name, cases[i].key, cases[i].operation, cases[i].value),
            cases[i].error, "case %zu", i);
    mem_free(longest);
    cluster_end();
}

/* All that one request changes is one batch of the metadata, and each record has the name of its resource. */
Test(configs, nobody_fills_the_log_with_nothing)
{
    struct incremental_alter_configs_request_config change = {STR("min.insync.replicas"), CONFIG_SET,
                                                              STR("1")};
    struct incremental_alter_configs_request_resource resources[] = {
        {RESOURCE_TOPIC, STR("t"), {&change, 1}},
        {RESOURCE_TOPIC, STR("t"), {&change, 1}},
        {RESOURCE_BROKER, STR(""), {&change, 1}}};
    const struct incremental_alter_configs_request request = {.resources = {resources, 3}};
    struct incremental_alter_configs_response response = {0};
    struct alter_client_quotas_request_entity entity = {STR("user"), STR("alice")};
    struct alter_client_quotas_request_op ops[10];
    struct alter_client_quotas_request_entry entry = {{&entity, 1}, {ops, countof(ops)}};
    struct alter_client_quotas_response altered = {0};
    cluster_begin(1, NULL);
    cluster_create_t(1, 1);
    int64_t before = cluster.controller->image->next_offset;
    cr_expect_eq(cluster_config(RESOURCE_TOPIC, "t", "whatever", CONFIG_DELETE, NULL), KE_NONE);
    for (size_t i = 0; i < countof(ops); i++)
        ops[i] = (struct alter_client_quotas_request_op){.key = STR("producer_byte_rate"), .value = 1};
    controller_alter_quotas(cluster.controller, &(struct alter_client_quotas_request){.entries = {&entry, 1}},
                            &cluster.arena, &altered);
    cr_expect_eq(altered.entries.items[0].error_code, KE_INVALID_REQUEST);
    cr_expect_eq(cluster.controller->image->next_offset, before);
    controller_change_configs(cluster.controller, &request, &cluster.arena, &response);
    for (int i = 0; i < 3; i++)
        cr_expect_eq(response.responses.items[i].error_code, i < 2 ? KE_INVALID_REQUEST : KE_NONE);
    cr_expect_eq(cluster.controller->image->next_offset, before + 1);
    cluster_end();
}

/* ---- placement ---- */

/* How far the brokers with most and with least are apart. */
static int32_t led_by(int32_t id)
{
    int32_t count = 0;
    for (int32_t i = 0; i < 4; i++)
        count += cluster_partition(i)->leader == id;
    return count;
}

Test(leaders, are_given_back_when_too_many_stand_elsewhere)
{
    struct buf why = {0};
    struct str name = STR("leader.imbalance.per.broker.percentage");
    cr_assert_eq(config_set(&cluster.config, name, STR("100"), &why), OK);
    cluster_begin(2, NULL);
    cluster_create_t(4, 2);
    int32_t led = led_by(1);
    cr_assert_gt(led, 0);
    cluster_beat(1, true);
    cluster_start(1, NULL, -1);
    cluster_beat(1, false);
    for (int32_t i = 0; i < 4; i++)
        cr_assert_eq(cluster_alter_isr(i, (const int32_t[]){2, 1}, 2), KE_NONE);
    controller_balance(cluster.controller);
    cr_assert_eq(led_by(1), 0);
    cr_assert_eq(config_set(&cluster.config, name, STR("99"), &why), OK);
    controller_balance(cluster.controller);
    cr_assert_eq(led_by(1), led);
    cluster_end();
}

/* KIP-966: nobody remembers how its last process has ended, so it may have lost what it had. */
Test(leaders, were_never_unregistered_since_they_had_all_records)
{
    cluster_begin(2, NULL);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    cluster_create_t(1, 2);
    int32_t leader = cluster_partition(0)->leader, other = 3 - leader;
    controller_fence(cluster.controller, other, "test");
    cr_assert(ids_has(&cluster_partition(0)->eligible, other));
    cr_assert_eq(controller_unregister(cluster.controller, other), KE_NONE);
    cluster_start(other, NULL, -1);
    cr_expect(!ids_has(&cluster_partition(0)->eligible, other));
    cluster_beat(other, false);
    controller_fence(cluster.controller, leader, "test");
    cr_expect_eq(cluster_partition(0)->leader, -1);
    cluster_end();
}

static void set_in_file(const char *name, const char *value)
{
    struct buf why = {0};
    cr_assert_eq(config_set(&cluster.config, str_of(name), str_of(value), &why), OK);
}

/* As long as others may lead, the leader commits nothing. */
Test(controller, goes_by_its_own_file_and_not_by_that_of_the_last_one)
{
    set_in_file("min.insync.replicas", "2");
    cluster_begin(3, NULL);
    cluster_create_t(1, 3);
    controller_fence(cluster.controller, 2, "it was killed");
    controller_fence(cluster.controller, 3, "it was killed");
    cr_assert_eq(cluster_partition(0)->eligible.count, 1);
    set_in_file("min.insync.replicas", "1");
    struct controller *last = cluster.controller;
    cluster.controller = controller_new(controller_policies, last->image, &cluster.config, 0, &cluster.logger,
                                        43, cluster.now_ms);
    controller_tick(cluster.controller, cluster.now_ms);
    cr_expect_eq(cluster_partition(0)->eligible.count, 0);
    controller_free(last);
    cluster_end();
}

/* It would look every millisecond whether the time has come. */
Test(controller, rests_when_it_shall_not_balance_leaders)
{
    set_in_file("auto.leader.rebalance.enable", "false");
    cluster_begin(0, NULL);
    int64_t later_ms = controller_deadline(cluster.controller);
    controller_tick(cluster.controller, later_ms);
    cr_expect_gt(controller_deadline(cluster.controller), later_ms);
    cluster_end();
}

static int16_t set_quota(struct str user, struct str client_id)
{
    struct alter_client_quotas_request_entity names[] = {{STR("user"), user}, {STR("client-id"), client_id}};
    struct alter_client_quotas_request_op rate = {STR("producer_byte_rate"), 1000, false};
    struct alter_client_quotas_request_entry entry = {{names, 2}, {&rate, 1}};
    struct alter_client_quotas_request request = {.entries = {&entry, 1}};
    struct alter_client_quotas_response response = {0};
    controller_alter_quotas(cluster.controller, &request, &cluster.arena, &response);
    return response.entries.items[0].error_code;
}

/* It would end there in the metadata, and nobody could read what is left of the entity. */
Test(quotas, are_for_nobody_with_a_nul_in_his_name)
{
    cluster_begin(1, NULL);
    cr_expect_eq(set_quota(STR("a"), STR("c")), KE_NONE);
    cr_expect_eq(set_quota(STR("a\0b"), STR("c")), KE_INVALID_REQUEST);
    cr_expect_eq(set_quota(STR("a"), STR("c\0")), KE_INVALID_REQUEST);
    cluster_end();
}

static void set_twice(struct str first_key, struct str second_key, struct str second_user, int16_t *errors)
{
    struct alter_client_quotas_request_entity names[] = {{STR("user"), STR("u")}, {STR("user"), second_user}};
    struct alter_client_quotas_request_op rates[] = {{first_key, 1000, false}, {second_key, 2000, false}};
    struct alter_client_quotas_request_entry entries[] = {{{&names[0], 1}, {rates, 2}},
                                                          {{&names[1], 1}, {rates, 1}}};
    struct alter_client_quotas_request request = {.entries = {entries, 2}};
    struct alter_client_quotas_response response = {0};
    controller_alter_quotas(cluster.controller, &request, &cluster.arena, &response);
    for (int i = 0; i < 2; i++)
        errors[i] = response.entries.items[i].error_code;
}

Test(quotas, are_set_once_by_a_request)
{
    int16_t errors[2];
    struct str in = STR("producer_byte_rate"), out = STR("consumer_byte_rate");
    cluster_begin(1, NULL);
    set_twice(in, in, STR("v"), errors);
    cr_expect(errors[0] == KE_INVALID_REQUEST && errors[1] == KE_NONE);
    set_twice(in, out, STR("u"), errors);
    cr_expect(errors[0] == KE_INVALID_REQUEST && errors[1] == KE_INVALID_REQUEST);
    set_twice(in, out, STR("v"), errors);
    cr_expect(errors[0] == KE_NONE && errors[1] == KE_NONE);
    cluster_end();
}

/* ---- requests that name something twice ---- */

static const struct delete_topics_response_response *
delete_these(const struct delete_topics_request_topic *topics, int32_t count)
{
    static struct delete_topics_response response;
    struct delete_topics_request request = {.topics = {(void *)topics, count}};
    response = (struct delete_topics_response){0};
    controller_delete_topics(cluster.controller, &request, 6, &cluster.arena, &response);
    return response.responses.items;
}

Test(topics, are_not_deleted_when_they_are_named_twice)
{
    cluster_begin(1, NULL);
    cluster_create_t(1, 1);
    struct uuid id = cluster_partition(0)->topic_id;
    const struct delete_topics_request_topic by_name = {STR("t"), UUID_ZERO}, by_id = {STR_NULL, id},
                                             both = {STR("t"), id}, neither = {STR_NULL, UUID_ZERO};
    const struct delete_topics_request_topic wrong[][2] = {
        {by_name, by_name}, {by_id, by_id}, {by_id, by_name}, {both, neither}};
    for (size_t i = 0; i < countof(wrong); i++) {
        const struct delete_topics_response_response *results = delete_these(wrong[i], 2);
        cr_expect(results[0].error_code == KE_INVALID_REQUEST && results[1].error_code == KE_INVALID_REQUEST,
                  "%zu: %d, %d", i, results[0].error_code, results[1].error_code);
    }
    cr_expect(image_topic(cluster.controller->image, STR("t")));
    cr_expect_eq(delete_these(&by_id, 1)->error_code, KE_NONE);
    cluster_end();
}

Test(topics, do_not_grow_when_they_are_named_twice)
{
    cluster_begin(1, NULL);
    cluster_create_t(1, 1);
    struct create_partitions_request_topic topics[] = {{STR("t"), 2, {NULL, -1}}, {STR("t"), 3, {NULL, -1}}};
    for (int32_t count = 2; count > 0; count--) {
        struct create_partitions_request request = {.topics = {topics, count}};
        struct create_partitions_response response = {0};
        controller_create_partitions(cluster.controller, &request, &cluster.arena, &response);
        cr_expect_eq(response.results.items[0].error_code, count == 2 ? KE_INVALID_REQUEST : KE_NONE);
        cr_expect_eq(image_topic(cluster.controller->image, STR("t"))->partition_count, count == 2 ? 1 : 2);
    }
    cluster_end();
}

Test(configs, are_not_for_nodes_that_are_not_there)
{
    cluster_begin(1, NULL);
    cr_expect_eq(cluster_config(RESOURCE_BROKER, "1", "log.cleaner.threads", CONFIG_SET, "2"), KE_NONE);
    cr_expect_eq(cluster_config(RESOURCE_BROKER, "7", "log.cleaner.threads", CONFIG_SET, "2"),
                 KE_BROKER_ID_NOT_REGISTERED);
    ids_add(&cluster.controller->voters, 7);
    cr_expect_eq(cluster_config(RESOURCE_BROKER, "7", "log.cleaner.threads", CONFIG_SET, "2"), KE_NONE);
    cluster.controller->voters.count = 0;
    cr_expect_eq(cluster_config(RESOURCE_BROKER, "7", "log.cleaner.threads", CONFIG_DELETE, NULL), KE_NONE);
    cluster_end();
}

Test(leaders, are_not_elected_in_ways_that_nobody_knows)
{
    cluster_begin(1, NULL);
    for (int8_t type = -1; type < 3; type++) {
        struct elect_leaders_request request = {.election_type = type, .topic_partitions = {NULL, -1}};
        struct elect_leaders_response response = {0};
        controller_elect(cluster.controller, &request, &cluster.arena, &response);
        cr_expect_eq(response.error_code, type == 0 || type == 1 ? KE_NONE : KE_INVALID_REQUEST);
    }
    cluster_end();
}

static int16_t elect_uncleanly(void)
{
    int32_t index = 0;
    struct elect_leaders_request_topic_partition topic = {STR("t"), {&index, 1}};
    struct elect_leaders_request request = {.election_type = 1, .topic_partitions = {&topic, 1}};
    struct elect_leaders_response response = {0};
    controller_elect(cluster.controller, &request, &cluster.arena, &response);
    return response.replica_election_results.items[0].partition_result.items[0].error_code;
}

/* It was said to lead again, and went offline a moment later. */
Test(leaders, need_a_disk_that_works)
{
    cluster_begin(1, NULL);
    cluster_create_t(1, 1);
    cluster_disk(1, 0, DIRECTORY_LOST);
    cr_expect_eq(elect_uncleanly(), KE_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    cr_expect_eq(cluster_partition(0)->leader, -1);
    cluster_disk(1, 0, DIRECTORY_UNREADABLE);
    cr_expect_eq(cluster_partition(0)->leader, -1);
    cr_expect_eq(elect_uncleanly(), KE_NONE);
    cr_expect_eq(cluster_partition(0)->leader, 1);
    cluster_end();
}

/* What an operator does who has lost the only replica that had everything. */
Test(leaders, are_there_at_once_when_they_may_lack_records)
{
    cluster_begin(2, NULL);
    cluster_create_t(1, 2);
    int32_t leader = cluster_partition(0)->leader, other = 3 - leader;
    cr_assert_eq(cluster_alter_isr(0, &leader, 1), KE_NONE);
    controller_fence(cluster.controller, leader, "test");
    cr_assert_eq(cluster_partition(0)->leader, -1);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "unclean.leader.election.enable", CONFIG_SET, "true"),
                 KE_NONE);
    cr_expect_eq(cluster_partition(0)->leader, other);
    cr_expect(cluster_partition(0)->recovering);
    cluster_end();
}

Test(reassignment, keeps_the_number_of_replicas_when_it_shall)
{
    int32_t two[] = {2, 3}, one[] = {3};
    struct alter_partition_reassignments_request_partition moves[] = {{0, {two, 2}}, {0, {one, 1}}};
    cluster_begin(3, NULL);
    cluster_create_t(1, 2);
    for (int32_t i = 0; i < 2; i++) {
        struct alter_partition_reassignments_request_topic topic = {STR("t"), {&moves[i], 1}};
        struct alter_partition_reassignments_request request = {.topics = {&topic, 1}};
        struct alter_partition_reassignments_response response = {0};
        controller_reassign(cluster.controller, &request, &cluster.arena, &response);
        cr_expect_eq(response.responses.items[0].partitions.items[0].error_code,
                     i ? KE_INVALID_REPLICATION_FACTOR : KE_NONE);
    }
    cr_expect_eq(cluster_reassign(0, one, 1), KE_NONE);
    cluster_end();
}

/* It deletes what it has, and may come back before the leader has noticed: he must not go by the old log. */
Test(reassignment, begins_another_epoch_when_a_replica_goes)
{
    const int32_t first[] = {1, 2, 4}, second[] = {1, 2, 5}, back[] = {1, 2, 4};
    cluster_begin(5, NULL);
    const int32_t home[] = {1, 2, 3};
    cluster_create_t(1, 3);
    cr_assert_eq(cluster_reassign(0, home, 3), KE_NONE);
    while (cluster_partition(0)->adding.count || cluster_partition(0)->removing.count) {
        struct id_list all = cluster_partition(0)->replicas;
        cr_assert_eq(cluster_alter_isr(0, all.ids, all.count), KE_NONE);
    }
    int32_t epoch = cluster_partition(0)->leader_epoch;
    cr_assert_eq(cluster_reassign(0, first, 3), KE_NONE);
    cr_expect_eq(cluster_partition(0)->leader_epoch, epoch, "4 has come, and nobody has gone yet");
    cr_assert_eq(cluster_reassign(0, second, 3), KE_NONE);
    cr_expect(!ids_has(&cluster_partition(0)->replicas, 4) && cluster_partition(0)->replicas.count == 4);
    cr_expect_eq(cluster_partition(0)->leader_epoch, epoch + 1);
    cr_assert_eq(cluster_reassign(0, back, 3), KE_NONE);
    cr_expect_eq(cluster_partition(0)->leader_epoch, epoch + 2);
    cluster_end();
}

/* A leader that is not sure what became of an earlier question repeats how it is. */
Test(leaders, are_answered_with_a_new_epoch_of_the_partition)
{
    cluster_begin(3, NULL);
    cluster_create_t(1, 3);
    struct meta_partition before = *cluster_partition(0);
    cr_assert_eq(cluster_alter_isr(0, before.isr.ids, before.isr.count), KE_NONE);
    cr_expect_eq(cluster_partition(0)->partition_epoch, before.partition_epoch + 1);
    cr_expect_eq(cluster_partition(0)->leader_epoch, before.leader_epoch);
    cluster_end();
}

static void delete_t(void)
{
    struct delete_topics_request_topic topic = {.name = STR("t")};
    struct delete_topics_request request = {.topics = {&topic, 1}};
    struct delete_topics_response response = {0};
    controller_delete_topics(cluster.controller, &request, 6, &cluster.arena, &response);
    cr_assert_eq(response.responses.items[0].error_code, KE_NONE);
}

static void copy_record(void *image, const struct meta_record *record)
{
    struct buf bytes = {0};
    struct meta_record back;
    meta_encode(record, &bytes);
    cr_assert_eq(meta_decode(bytes.data, bytes.size, &cluster.arena, &back), OK);
    image_apply(image, &back);
    buf_free(&bytes);
}

/* Clients go by the name of the topic, and take a lower epoch for old news. */
Test(leaders, of_a_topic_that_is_made_anew_begin_above_its_last_epoch)
{
    cluster_begin(2, NULL);
    cluster_create_t(1, 1);
    cr_expect_eq(cluster_partition(0)->leader_epoch, 0);
    int32_t other = 3 - cluster_partition(0)->leader;
    cr_assert_eq(cluster_reassign(0, &other, 1), KE_NONE);
    struct id_list both = cluster_partition(0)->replicas;
    cr_assert_eq(cluster_alter_isr(0, both.ids, both.count), KE_NONE);
    int32_t last = cluster_partition(0)->leader_epoch;
    cr_assert(cluster_partition(0)->leader == other && last > 0);
    delete_t();
    struct image *snapshot = image_new();
    image_each_record(cluster.controller->image, copy_record, snapshot);
    cr_expect_eq(snapshot->fresh_epoch, last + 1, "the next controller has to know it as well");
    image_free(snapshot);
    cluster_create_t(1, 1);
    cr_expect_eq(cluster_partition(0)->leader_epoch, last + 1);
    cluster_end();
}

/* Kafka Streams ends when one of its topics can't be made. */
Test(placement, goes_on_while_a_broker_is_restarted)
{
    cluster_begin(3, NULL);
    cluster_beat(1, true);
    cluster_create_t(3, 3);
    for (int32_t i = 0; i < 3; i++) {
        const struct meta_partition *partition = cluster_partition(i);
        cr_expect_eq(partition->replicas.count, 3);
        cr_expect(partition->isr.count == 2 && !ids_has(&partition->isr, 1));
        cr_expect_eq(partition->leader, partition->isr.ids[0]);
    }
    cluster_end();
}

static int32_t spread(const int32_t *counts, int32_t brokers)
{
    int32_t least = INT32_MAX, most = 0;
    for (int32_t id = 1; id <= brokers; id++) {
        least = counts[id] < least ? counts[id] : least;
        most = counts[id] > most ? counts[id] : most;
    }
    return most - least;
}

Test(placement, spreads_replicas_over_racks_and_brokers)
{
    static const char *const pairs[] = {"a", "a", "b", "b", "c", "c"}, *const one_each[] = {"a", "b", "c"},
                             *const mixed[] = {"b", "a", "a", "c", "c", "b"};
    static const struct {
        int32_t brokers, partitions;
        const char *const *names;
    } cases[] = {{6, 12, pairs},   {6, 12, mixed}, {6, 90, mixed}, {6, 60, pairs},
                 {3, 7, one_each}, {5, 50, NULL},  {9, 90, NULL}};
    for (size_t c = 0; c < countof(cases); c++) {
        int32_t leaders[10] = {0}, replicas[10] = {0};
        cluster_begin(cases[c].brokers, cases[c].names);
        cluster_create_t(cases[c].partitions, 3);
        for (int32_t i = 0; i < cases[c].partitions; i++) {
            const struct id_list *placed = &cluster_partition(i)->replicas;
            cr_assert_eq(placed->count, 3);
            leaders[placed->ids[0]]++;
            for (int32_t r = 0; r < 3; r++) {
                replicas[placed->ids[r]]++;
                for (int32_t other = 0; other < r && cases[c].names; other++)
                    cr_assert_str_neq(cases[c].names[placed->ids[r] - 1],
                                      cases[c].names[placed->ids[other] - 1]);
            }
        }
        cr_expect_leq(spread(leaders, cases[c].brokers), 1, "case %zu: leaders", c);
        cr_expect_leq(spread(replicas, cases[c].brokers), 1, "case %zu: replicas", c);
        cluster_end();
        memset(&cluster, 0, sizeof cluster);
    }
}
