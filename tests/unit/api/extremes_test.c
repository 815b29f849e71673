/* extremes_test.c - the largest numbers, and one thing named a million times; see also hostile_test.c. */
#include "broker/base/net/header.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <sys/resource.h>
#include <unistd.h>

static struct arena arena;
static int16_t error;

static void take_created(const void *body)
{
    error = ((const struct create_topics_response *)body)->topics.items[0].error_code;
}

/* With the topic "t", and less memory than such a request took. AddressSanitizer wants more than there is. */
static void begin(const char *settings)
{
#ifndef __SANITIZE_ADDRESS__
    cr_assert_eq(setrlimit(RLIMIT_AS, &(struct rlimit){1200L << 20, 1200L << 20}), 0);
#endif
    struct create_topics_request_topic made = {
        .name = STR("t"), .num_partitions = 2, .replication_factor = 1};
    /* It stands for ever. Criterion would leak a limit of its own that a shorter one overtakes. */
    alarm(120);
    lab_begin_with(1, settings);
    lab_be("root");
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&made, 1}}, take_created);
    cr_assert_eq(error, KE_NONE);
}

static void end(void)
{
    lab_end();
    arena_free(&arena);
}

static struct str text_of(int32_t size, char each)
{
    return (struct str){memset(arena_alloc(&arena, (size_t)size), each, (size_t)size), size};
}

static int32_t *zeros(int32_t count)
{
    return arena_zalloc(&arena, (size_t)count * sizeof(int32_t));
}

static void take_coordinator(const void *body)
{
    error = ((const struct find_coordinator_response *)body)->coordinators.items[0].error_code;
}

static void await_coordinator(int8_t type, struct str key)
{
    do {
        lab_ask(1, API_FIND_COORDINATOR, 6,
                &(struct find_coordinator_request){.key_type = type, .coordinator_keys = {&key, 1}},
                take_coordinator);
        lab_wait_ms(100);
    } while (error);
}

/* ---- groups ---- */

static void take_committed(const void *body)
{
    error = ((const struct offset_commit_response *)body)->topics.items[0].partitions.items[0].error_code;
}

static int16_t commit(struct str group, struct str metadata)
{
    struct offset_commit_request_partition partition = {.committed_metadata = metadata};
    struct offset_commit_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    lab_ask(1, API_OFFSET_COMMIT, 4,
            &(struct offset_commit_request){group, -1, STR(""), STR_NULL, INT64_MAX, {&topic, 1}},
            take_committed);
    return error;
}

static bool is_answered(int16_t key, int16_t version, const void *body)
{
    struct tube *tube = lab_dial(LAB_CLIENTS);
    struct buf request = {0}, answer = {0};
    buf_put_u32(&request, 0);
    header_put(&request, &(struct request_header){key, version, 1, STR("c"), {0}});
    wire_encode(wire_apis[key].request, version, body, &request, NULL);
    put_be32(request.data, (uint32_t)request.size - 4);
    bool open = lab_say(tube, request.data, request.size, 1000, &answer);
    cr_assert_eq(open, answer.size > 0);
    lab_hang_up(tube);
    buf_free(&request);
    buf_free(&answer);
    return open;
}

Test(extremes, an_answer_of_gigabytes_costs_its_own_connection)
{
    struct offset_fetch_request_topic topic = {STR("t"), {zeros(600000), 600000}};
    struct offset_fetch_request request = {.group_id = STR("g"), .topics = {&topic, 1}};
    begin("");
    await_coordinator(COORDINATOR_GROUP, request.group_id);
    cr_assert_eq(commit(request.group_id, text_of(4096, 'm')), KE_NONE);
    cr_expect_not(is_answered(API_OFFSET_FETCH, 5, &request));
    topic.partition_indexes.count = 100;
    cr_expect(is_answered(API_OFFSET_FETCH, 5, &request));
    end();
}

Test(extremes, commits_make_no_more_groups_than_there_is_room_for)
{
    int32_t made = 0;
    begin("queued.max.request.bytes=10000000\noffsets.topic.num.partitions=1\n");
    await_coordinator(COORDINATOR_GROUP, STR("g"));
    cr_assert_eq(commit(STR("g"), STR("")), KE_NONE);
    while (made < 100000 && !commit(arena_printf(&arena, "%01000d", made), STR("")))
        made++;
    cr_expect(made > 10000 && error == KE_COORDINATOR_NOT_AVAILABLE, "%d %d", made, error);
    cr_expect_eq(commit(STR("g"), STR("")), KE_NONE);
    end();
}

static int32_t described, put_off;

static void take_described(const void *body)
{
    const struct describe_share_group_offsets_response *response = body;
    error = response->groups.items[0].error_code;
    described = put_off = 0;
    for (int32_t i = 0; i < response->groups.count; i++) {
        described += response->groups.items[i].error_code == KE_NONE;
        put_off += response->groups.items[i].error_code == KE_COORDINATOR_LOAD_IN_PROGRESS;
    }
}

Test(extremes, only_so_many_ledgers_are_asked_at_once)
{
    enum { GROUPS = 50000 };
    struct describe_share_group_offsets_request_topic topic = {STR("t"), {zeros(500000), 500000}};
    struct describe_share_group_offsets_request request;
    begin("offsets.topic.num.partitions=1\n");
    await_coordinator(COORDINATOR_GROUP, STR("g"));
    await_coordinator(COORDINATOR_SHARE, STR("g:AAAAAAAAAAAAAAAAAAAAAQ:0"));
    wire_array(&arena, &request.groups, describe_share_group_offsets_request_group, GROUPS);
    for (int32_t i = 0; i < GROUPS; i++)
        request.groups.items[i] = (struct describe_share_group_offsets_request_group){
            arena_printf(&arena, "group-%d", i), {&topic, 1}};
    request.groups.count = 1;
    lab_ask(1, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, &request, take_described);
    cr_expect_eq(error, KE_INVALID_REQUEST);
    request.groups.count = GROUPS;
    topic.partitions.count = 1;
    lab_ask(1, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, &request, take_described);
    cr_expect(described == 10000 && put_off == GROUPS - described, "%d %d", described, put_off);
    end();
}

static void take_ended(const void *body)
{
    error = ((const struct delete_share_group_state_response *)body)
                ->results.items[0]
                .partitions.items[0]
                .error_code;
}

Test(extremes, no_ledger_has_a_longer_name_than_a_group)
{
    struct delete_share_group_state_request_topic topic = {0};
    struct delete_share_group_state_request request = {text_of(32000, 'g'), {&topic, 1}};
    begin("");
    wire_array(&arena, &topic.partitions, delete_share_group_state_request_partition, 100000);
    lab_ask(1, API_DELETE_SHARE_GROUP_STATE, 0, &request, take_ended);
    cr_expect_eq(error, KE_INVALID_REQUEST);
    end();
}

/* ---- records ---- */

static int32_t with_records;

static void take_fetched(const void *body)
{
    const struct fetch_response_topic *topic = &((const struct fetch_response *)body)->topics.items[0];
    with_records = 0;
    for (int32_t i = 0; i < topic->partitions.count; i++)
        with_records += topic->partitions.items[i].records.size > 0;
}

Test(extremes, the_least_of_all_sizes_is_room_for_one_batch)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    struct produce_request_topic full = {.name = STR("t")};
    struct fetch_request *request = wire_new(&arena, fetch_request);
    begin("");
    batch_add(&writer, &(struct record_data){.timestamp = 1800000000000});
    batch_finish(&writer, &(struct batch_meta){.producer_id = INT64_MAX}, &batch);
    wire_array(&arena, &full.partitions, produce_request_partition, 2);
    wire_array(&arena, &request->topics, fetch_request_topic, 1);
    wire_array(&arena, &request->topics.items[0].partitions, fetch_request_partition, 2);
    for (int32_t i = 0; i < 2; i++) {
        full.partitions.items[i] =
            (struct produce_request_partition){i, {.data = batch.data, .size = (int32_t)batch.size}};
        request->topics.items[0].partitions.items[i].partition = i;
        request->topics.items[0].partitions.items[i].partition_max_bytes = INT32_MAX;
    }
    lab_ask(1, API_PRODUCE, 9, &(struct produce_request){STR_NULL, -1, 1000, {&full, 1}}, NULL);
    request->topics.items[0].topic = STR("t");
    lab_ask(1, API_FETCH, 12, request, take_fetched);
    cr_expect_eq(with_records, 2);
    request->max_bytes = INT32_MIN;
    lab_ask(1, API_FETCH, 12, request, take_fetched);
    cr_expect_eq(with_records, 1);
    buf_free(&writer.records);
    buf_free(&batch);
    end();
}

/* ---- the controller ---- */

static void take_altered(const void *body)
{
    error = ((const struct alter_configs_response *)body)->responses.items[0].error_code;
}

Test(extremes, the_settings_of_a_topic_are_not_copied_for_each_mention)
{
    enum { TIMES = 1000000 };
    struct alter_configs_request_resource resource = {.resource_type = RESOURCE_TOPIC,
                                                      .resource_name = STR("t")};
    struct alter_configs_request request = {.resources = {&resource, 1}};
    begin("");
    wire_array(&arena, &resource.configs, alter_configs_request_config, (int32_t)topic_option_count);
    resource.configs.count = 0;
    for (size_t i = 0; i < topic_option_count; i++)
        if (topic_options[i].option.type == OPTION_LONG && topic_options[i].option.max == INT64_MAX)
            resource.configs.items[resource.configs.count++] = (struct alter_configs_request_config){
                str_of(topic_options[i].name), STR("9223372036854775807")};
    lab_ask(1, API_ALTER_CONFIGS, 2, &request, take_altered);
    cr_assert_eq(error, KE_NONE);
    lab_wait_ms(2000);
    resource.configs.count = 0;
    wire_array(&arena, &request.resources, alter_configs_request_resource, TIMES);
    for (int32_t i = 0; i < TIMES; i++)
        request.resources.items[i] = resource;
    lab_ask(1, API_ALTER_CONFIGS, 1, &request, take_altered);
    cr_expect_eq(error, KE_INVALID_REQUEST);
    end();
}

Test(extremes, a_broker_has_only_so_many_settings)
{
    struct alter_configs_request_resource resource = {.resource_type = RESOURCE_BROKER,
                                                      .resource_name = STR("")};
    begin("");
    wire_array(&arena, &resource.configs, alter_configs_request_config, 100000);
    for (int32_t i = 0; i < resource.configs.count; i++)
        resource.configs.items[i] = (struct alter_configs_request_config){
            arena_printf(&arena, "listener.name.x%d.max.connections", i), STR("1")};
    lab_ask(1, API_ALTER_CONFIGS, 2, &(struct alter_configs_request){.resources = {&resource, 1}},
            take_altered);
    cr_expect_eq(error, KE_INVALID_REQUEST);
    resource.configs.count = 100;
    lab_ask(1, API_ALTER_CONFIGS, 2, &(struct alter_configs_request){.resources = {&resource, 1}},
            take_altered);
    cr_expect_eq(error, KE_NONE);
    end();
}

static void take_last_created(const void *body)
{
    const struct create_topics_response *response = body;
    cr_expect_eq(response->topics.items[0].error_code, KE_NONE);
    error = response->topics.items[response->topics.count - 1].error_code;
}

Test(extremes, one_request_decides_no_more_than_others_can_fetch)
{
    struct create_topics_request_config configs[100];
    struct create_topics_request request = {.timeout_ms = 1000};
    begin("");
    for (size_t i = 0; i < countof(configs); i++)
        configs[i] = (struct create_topics_request_config){STR("flush.ms"), STR("1")};
    wire_array(&arena, &request.topics, create_topics_request_topic, 1000);
    for (int32_t i = 0; i < request.topics.count; i++)
        request.topics.items[i] =
            (struct create_topics_request_topic){.name = arena_printf(&arena, "%0249d", i),
                                                 .num_partitions = 1,
                                                 .replication_factor = 1,
                                                 .configs = {configs, countof(configs)}};
    lab_ask(1, API_CREATE_TOPICS, 4, &request, take_last_created);
    cr_expect_eq(error, KE_POLICY_VIOLATION);
    end();
}

/* The controller closed the connection with the broker's heartbeats on it, and was asked again for 30 s. */
Test(extremes, what_the_controller_cannot_read_costs_only_the_client_his_connection)
{
    struct buf request = {0}, answer = {0};
    enum { NAMES = 400000 };
    begin("");
    buf_put_u32(&request, 0);
    header_put(&request, &(struct request_header){API_DELETE_TOPICS, 5, 1, STR("c"), {0}});
    buf_put_uvarint(&request, NAMES + 1);
    for (int i = 0; i < NAMES; i++)
        buf_put(&request, "\x03\xc0\x80", 3); /* It is passed on as a NUL, which takes more memory to read. */
    buf_put(&request, "\0\0\0\0\0", 5);
    put_be32(request.data, (uint32_t)request.size - 4);
    struct tube *tube = lab_dial(LAB_CLIENTS);
    cr_expect_not(lab_say(tube, request.data, request.size, 1000, &answer));
    lab_hang_up(tube);
    buf_free(&request);
    buf_free(&answer);
    end();
}

static void take_moved(const void *body)
{
    const struct alter_partition_reassignments_response_response *topic =
        ((const struct alter_partition_reassignments_response *)body)->responses.items;
    cr_expect_eq(topic->partitions.items[0].error_code, KE_NONE);
    error = topic->partitions.items[1].error_code;
}

Test(extremes, a_partition_moves_once_in_a_request)
{
    struct alter_partition_reassignments_request_partition moves[2] = {{0, {&(int32_t){1}, 1}},
                                                                       {0, {&(int32_t){1}, 1}}};
    struct alter_partition_reassignments_request_topic topic = {STR("t"), {moves, 2}};
    begin("");
    lab_ask(1, API_ALTER_PARTITION_REASSIGNMENTS, 0,
            &(struct alter_partition_reassignments_request){.timeout_ms = 1000, .topics = {&topic, 1}},
            take_moved);
    cr_expect_eq(error, KE_INVALID_REQUEST);
    end();
}

static void take_updated(const void *body)
{
    error = ((const struct update_features_response *)body)->error_code;
}

Test(extremes, a_feature_does_not_change_a_hundred_thousand_times)
{
    enum { TIMES = 100000 };
    struct update_features_request request = {.timeout_ms = 1000};
    begin("");
    wire_array(&arena, &request.feature_updates, update_features_request_feature_update, TIMES);
    for (int32_t i = 0; i < TIMES; i++)
        request.feature_updates.items[i] = (struct update_features_request_feature_update){
            STR("eligible.leader.replicas.version"), 1, .upgrade_type = 1};
    lab_ask(1, API_UPDATE_FEATURES, 1, &request, take_updated);
    cr_expect_eq(error, KE_INVALID_REQUEST);
    end();
}

static void take_deleted(const void *body)
{
    error = ((const struct delete_acls_response *)body)->filter_results.items[0].error_code;
}

Test(extremes, what_filters_find_is_not_gathered_beyond_what_may_be_deleted)
{
    enum { ACLS = 1000, FILTERS = 10000, ANY = 1 };
    struct create_acls_request create;
    struct delete_acls_request delete;
    begin("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
          "super.users=User:node;User:root\n");
    wire_array(&arena, &create.creations, create_acls_request_creation, ACLS);
    for (int32_t i = 0; i < ACLS; i++)
        create.creations.items[i] = (struct create_acls_request_creation){
            ACL_TOPIC, arena_printf(&arena, "%0200d", i), ACL_LITERAL, STR("User:u"), STR("*"), ACL_READ,
            ACL_ALLOW};
    lab_ask(1, API_CREATE_ACLS, 3, &create, NULL);
    wire_array(&arena, &delete.filters, delete_acls_request_filter, FILTERS);
    for (int32_t i = 0; i < FILTERS; i++)
        delete.filters.items[i] =
            (struct delete_acls_request_filter){ANY, STR_NULL, ANY, STR_NULL, STR_NULL, ANY, ANY};
    lab_ask(1, API_DELETE_ACLS, 3, &delete, take_deleted);
    cr_expect_eq(error, KE_INVALID_REQUEST);
    end();
}

Test(extremes, the_metadata_is_asked_for_at_any_offset)
{
    static const int64_t offsets[] = {-1, INT64_MIN, INT64_MAX};
    struct fetch_request *request = wire_new(&arena, fetch_request);
    begin("");
    wire_array(&arena, &request->topics, fetch_request_topic, 1);
    wire_array(&arena, &request->topics.items[0].partitions, fetch_request_partition, 1);
    request->topics.items[0].topic = STR("__cluster_metadata");
    request->replica_id = 1000;
    for (size_t i = 0; i < countof(offsets); i++) {
        request->topics.items[0].partitions.items[0].fetch_offset = offsets[i];
        lab_ask(-1, API_FETCH, 12, request, NULL);
    }
    cr_expect(lab_is_up());
    end();
}

/* A time that has run over is the earliest of all, and its timer lets no other one fire. */
Test(extremes, never_is_a_setting_like_any_other)
{
    for (size_t i = 0; i < broker_option_count; i++) {
        const struct option *option = &broker_options[i];
        if (option->type != OPTION_LONG || option->max != INT64_MAX || option->refused)
            continue;
        struct fetch_request *request = wire_new(&arena, fetch_request);
        wire_array(&arena, &request->topics, fetch_request_topic, 1);
        wire_array(&arena, &request->topics.items[0].partitions, fetch_request_partition, 1);
        request->topics.items[0].topic = STR("t");
        request->min_bytes = 1;
        request->max_wait_ms = 900;
        begin(arena_printf(&arena, "offsets.topic.num.partitions=1\n%s=9223372036854775807\n", option->name)
                  .data);
        lab_wait_ms(1000); /* Nothing runs over while the clock shows zero. */
        lab_stop(1);
        lab_start(1);
        await_coordinator(COORDINATOR_GROUP, STR("g"));
        cr_assert_eq(commit(STR("g"), STR("")), KE_NONE, "%s", option->name);
        lab_wait_ms(40000);
        cr_assert(is_answered(API_FETCH, 12, request), "%s", option->name);
        end();
    }
}

/* ---- what stays for days ---- */

static void take_init(const void *body)
{
    error = ((const struct init_producer_id_response *)body)->error_code;
}

static int16_t init(int32_t number)
{
    lab_ask(1, API_INIT_PRODUCER_ID, 4,
            &(struct init_producer_id_request){arena_printf(&arena, "%030000d", number), 60000, -1, -1, false,
                                               false},
            take_init);
    return error;
}

Test(extremes, transactional_ids_take_no_more_memory_than_there_is)
{
    int32_t made = 0;
    begin("queued.max.request.bytes=10000000\ntransaction.state.log.num.partitions=1\n");
    await_coordinator(COORDINATOR_TXN, STR("x"));
    while (made < 2000 && !init(made))
        made++;
    cr_expect(made > 1000 && error == KE_COORDINATOR_NOT_AVAILABLE, "%d %d", made, error);
    cr_expect_eq(init(0), KE_NONE);
    lab_ask(1, API_INIT_PRODUCER_ID, 4,
            &(struct init_producer_id_request){STR("modest"), 60000, -1, -1, false, false}, take_init);
    cr_expect_eq(error, KE_NONE);
    end();
}

Test(extremes, nor_do_committed_offsets)
{
    int32_t made = 0;
    begin("queued.max.request.bytes=10000000\noffsets.topic.num.partitions=1\noffset.metadata.max.bytes="
          "30000\n");
    struct str text = text_of(30000, 'm');
    await_coordinator(COORDINATOR_GROUP, STR("g"));
    while (made < 4000 && !commit(arena_printf(&arena, "%d", made), text))
        made++;
    cr_expect(made > 2000 && error == KE_COORDINATOR_NOT_AVAILABLE, "%d %d", made, error);
    cr_expect_eq(commit(STR("0"), text), KE_NONE);
    cr_expect_eq(commit(STR("modest"), STR("")), KE_NONE);
    cr_expect_eq(commit(STR("0"), STR("")) | commit(STR("1"), STR("")), KE_NONE);
    cr_expect_eq(commit(STR("new"), text), KE_NONE, "those have made room");
    end();
}
