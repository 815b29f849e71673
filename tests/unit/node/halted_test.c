/* halted_test.c - nodes that did nothing for a while decide nothing from their own deafness. */
#include "broker/core/replica/journals.h"
#include "broker/node/node.h"
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <stdlib.h>

enum { PARTITIONS = 3, HALT_MS = 40000 };

static int32_t leader_epochs, least_in_sync;
static int64_t producer_id;
static int16_t epoch, error;

static void halt(int nodes, int64_t ms)
{
    lab_punctual = true; /* All timers are overdue, and fire before anything is read. */
    for (int node = 1; node <= nodes; node++)
        lab_hang(node, true);
    lab_wait_ms(ms);
    for (int node = 1; node <= nodes; node++)
        lab_hang(node, false);
}

/* Each node leads one partition. */
static void begin(int nodes)
{
    int32_t ids[] = {1, 2, 3, 1, 2};
    struct create_topics_request_assignment places[PARTITIONS];
    struct create_topics_request_topic topic = {.name = STR("t"),
                                                .num_partitions = -1,
                                                .replication_factor = -1,
                                                .assignments = {places, PARTITIONS}};
    for (int32_t i = 0; i < PARTITIONS; i++)
        places[i] = (struct create_topics_request_assignment){i, {&ids[i % nodes], nodes}};
    lab_begin_with(nodes, "offsets.topic.replication.factor=1\noffsets.retention.check.interval.ms=1000\n"
                          "log.retention.check.interval.ms=1000\n"
                          "transaction.remove.expired.transaction.cleanup.interval.ms=1000\n"
                          "transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n");
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, NULL);
    lab_wait_ms(1000);
}

/* ---- the whole cluster at once, as on one machine ---- */

static void take_partitions(const void *body)
{
    const struct metadata_response *response = body;
    leader_epochs = 0;
    cr_assert_eq(response->topics.items[0].partitions.count, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        const struct metadata_response_partition *partition = &response->topics.items[0].partitions.items[i];
        leader_epochs += partition->leader_epoch;
        if (partition->isr_nodes.count < least_in_sync)
            least_in_sync = partition->isr_nodes.count;
    }
}

static int32_t look(void)
{
    struct metadata_request_topic topic = {.name = STR("t")};
    lab_ask(1, API_METADATA, 9, &(struct metadata_request){.topics = {&topic, 1}}, take_partitions);
    return leader_epochs;
}

Test(halted, a_cluster_that_was_halted_goes_on_as_it_was)
{
    for (int nodes = 1; nodes <= 3; nodes += 2) {
        begin(nodes);
        least_in_sync = nodes;
        int32_t before = look();
        halt(nodes, HALT_MS);
        for (int i = 0; i < 100; i++) {
            lab_wait_ms(50);
            cr_assert_eq(look(), before, "%d nodes: a partition had another leader", nodes);
        }
        cr_expect_eq(least_in_sync, nodes, "%d nodes", nodes);
        lab_end();
    }
}

static void write_record(int32_t partition)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {(uint8_t *)"value", 5}});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);
    struct produce_request_partition to = {partition, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&to, 1}};
    lab_ask(1, API_PRODUCE, 7,
            &(struct produce_request){
                .transactional_id = STR_NULL, .acks = 1, .timeout_ms = 5000, .topics = {&topic, 1}},
            NULL);
    buf_free(&writer.records);
    buf_free(&batch);
}

/* Of the first node. `name` stands between a line's end and a space. */
static long metric(const char *name)
{
    static const char question[] = "GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n";
    struct buf answer = {0};
    struct tube *tube = lab_dial_http(lab_http_parser());
    lab_say(tube, question, sizeof question - 1, 100, &answer);
    buf_put(&answer, "", 1);
    const char *at = strstr((char *)answer.data, name);
    cr_assert(at, "%s", (char *)answer.data);
    long count = strtol(at + strlen(name), NULL, 10);
    buf_free(&answer);
    lab_hang_up(tube);
    return count;
}

Test(halted, a_leader_that_was_halted_sends_no_replica_away)
{
    begin(3);
    lab_hang(2, true);
    lab_hang(3, true);
    write_record(0); /* Nobody else has it yet. */
    halt(1, HALT_MS);
    lab_wait_ms(500); /* The others wake a little later. */
    lab_hang(2, false);
    lab_hang(3, false);
    lab_wait_ms(5000);
    cr_expect_eq(metric("\nkafka_server_replicamanager_isrshrinks_total "), 0);
    lab_end();
}

/* ---- what has happened meanwhile ---- */

/* The first node takes two records, and hears so much later that it does not lead any more. */
static void write_when_deposed(int64_t ms)
{
    halt(1, HALT_MS);
    lab_hang(2, true); /* Nobody tells it. */
    lab_hang(3, true);
    lab_wait_ms(200); /* Its overdue timers fire. */
    write_record(0);
    write_record(0);
    lab_wait_ms(ms);
    lab_hang(2, false);
    lab_hang(3, false);
    lab_wait_ms(10000);
}

Test(halted, what_a_deposed_leader_acknowledged_alone_is_counted)
{
    begin(3);
    write_when_deposed(0);
    cr_expect_eq(metric("\ncairn_log_truncated_records_total "), 2);
    lab_end();
}

static enum err (*rename_file)(struct disk *disk, const char *from, const char *to);
static struct checkpoint_watch {
    int by_loop;
    int early_lowerings; /* Of the recovery point, while the log still had its records. */
    long recovery_point;
    size_t log_size;
} watch;

static enum err watch_renames(struct disk *disk, const char *from, const char *to)
{
    enum err err = rename_file(disk, from, to);
    if (err || !text_ends_with(to, "recovery-point-offset-checkpoint"))
        return err;

    const struct buf *file = lab_file(1, to);
    char *text = mem_copy_text((const char *)file->data, file->size);
    const char *line = strstr(text, "\nt 0 ");
    long recovery_point = line ? strtol(line + strlen("\nt 0 "), NULL, 10) : 0;
    size_t log_size = lab_file(1, "/data/t-0/00000000000000000000.log")->size;
    mem_free(text);

    watch.by_loop += !lab_is_in_job;
    watch.early_lowerings += recovery_point < watch.recovery_point && log_size == watch.log_size;
    watch.recovery_point = recovery_point;
    watch.log_size = log_size;
    return OK;
}

Test(halted, a_cut_waits_for_a_job_if_a_checkpoint_has_to_come_down)
{
    struct incremental_alter_configs_request_config durable = {.name = STR("flush.messages"),
                                                               .value = STR("1")};
    struct incremental_alter_configs_request_resource topic = {2, STR("t"), {&durable, 1}};
    for (int noted = 0; noted <= 1; noted++) {
        begin(3);
        lab_ask(1, API_INCREMENTAL_ALTER_CONFIGS, 1,
                &(struct incremental_alter_configs_request){.resources = {&topic, 1}}, NULL);
        /* Records in a journal would not move the recovery point. */
        lab_node(1)->replicas.dirs.items[0]->journal->journal.failure = ERR_UNSUPPORTED;
        struct disk_ops ops = *lab_disk(1)->ops;
        rename_file = ops.rename;
        ops.rename = watch_renames;
        lab_disk(1)->ops = &ops;
        watch = (struct checkpoint_watch){0};
        write_when_deposed(noted ? 7000 : 10);
        cr_expect_eq(watch.by_loop, 0);
        cr_expect_eq(watch.early_lowerings, noted);
        cr_expect_eq(metric("\ncairn_log_truncated_records_total "), 2);
        lab_end();
    }
}

static void take_leaders(const void *body)
{
    const struct metadata_response_topic *topic = &((const struct metadata_response *)body)->topics.items[0];
    error = topic->partitions.items[1].error_code;
    cr_expect_eq(topic->partitions.items[1].leader_id, error ? -1 : 2);
    cr_expect_eq(topic->partitions.items[2].leader_id, 3);
}

static int16_t ask_who_leads(int16_t version)
{
    struct metadata_request_topic topic = {.name = STR("t")};
    lab_ask(1, API_METADATA, version, &(struct metadata_request){.topics = {&topic, 1}}, take_leaders);
    return error;
}

/* Old answers of a node that wakes make librdkafka do so: `make drill W=astray`. */
Test(halted, who_stays_with_a_former_leader_hears_once_that_there_is_none)
{
    begin(3);
    write_record(2); /* Of this one he learns better. */
    write_record(1);
    write_record(1);
    lab_wait_ms(2000);
    cr_expect_eq(ask_who_leads(4), KE_NONE);
    write_record(1);
    cr_expect_eq(ask_who_leads(7), KE_NONE);
    cr_expect_eq(ask_who_leads(4), KE_LEADER_NOT_AVAILABLE);
    cr_expect_eq(ask_who_leads(4), KE_NONE);
    lab_end();
}

/* ---- clients who were in time ---- */

static void take_coordinator(const void *body)
{
    error = ((const struct find_coordinator_response *)body)->coordinators.items[0].error_code;
}

static void find(int8_t type, struct str key)
{
    for (error = -1; error; lab_wait_ms(100))
        lab_ask(1, API_FIND_COORDINATOR, 6,
                &(struct find_coordinator_request){.key_type = type, .coordinator_keys = {&key, 1}},
                take_coordinator);
}

static void take_producer(const void *body)
{
    const struct init_producer_id_response *response = body;
    error = response->error_code;
    producer_id = response->producer_id;
    epoch = response->producer_epoch;
}

static void take_added(const void *body)
{
    const struct add_partitions_to_txn_response *response = body;
    error =
        response->results_by_topic_v3_and_below.items[0].results_by_partition.items[0].partition_error_code;
}

static void take_ended(const void *body)
{
    error = ((const struct end_txn_response *)body)->error_code;
}

Test(halted, a_transaction_that_was_committed_in_time_is_committed)
{
    struct init_producer_id_request init = {STR("x"), 5000, -1, -1, false, false};
    int32_t partition = 0;
    struct add_partitions_to_txn_request_v3_and_below_topic topic = {STR("t"), {&partition, 1}};
    begin(1);
    find(1, STR("x"));
    for (error = -1; error; lab_wait_ms(100))
        lab_ask(1, API_INIT_PRODUCER_ID, 4, &init, take_producer);
    lab_ask(1, API_ADD_PARTITIONS_TO_TXN, 3,
            &(struct add_partitions_to_txn_request){.v3_and_below_transactional_id = STR("x"),
                                                    .v3_and_below_producer_id = producer_id,
                                                    .v3_and_below_producer_epoch = epoch,
                                                    .v3_and_below_topics = {&topic, 1}},
            take_added);
    cr_assert_eq(error, KE_NONE);
    lab_hang(1, true);
    lab_ask_ahead(1, API_END_TXN, 3, &(struct end_txn_request){STR("x"), producer_id, epoch, true},
                  take_ended);
    halt(1, 10000);
    lab_ask(1, API_API_VERSIONS, 0, &(struct api_versions_request){0}, NULL);
    cr_expect_eq(error, KE_NONE, "%s", kafka_error_name(error));
    lab_end();
}

/* ---- a disk that hangs while a client is served ---- */

static struct disk_ops stalling;
static enum err (*look_for_space)(struct disk *disk, const char *path, int64_t *total, int64_t *free);
static int32_t pause_ms;

static enum err stall(struct disk *disk, const char *path, int64_t *total, int64_t *free)
{
    stalling.space = look_for_space; /* Once. */
    lab_hang(1, true);
    lab_wait_ms(10000);
    lab_hang(1, false);
    return look_for_space(disk, path, total, free);
}

static void take_pause(const void *body)
{
    pause_ms = ((const struct api_versions_response *)body)->throttle_time_ms;
}

Test(halted, a_client_does_not_pay_for_a_disk_that_hung)
{
    struct alter_client_quotas_request_entity who = {STR("client-id"), STR_NULL};
    struct alter_client_quotas_request_op limit = {STR("request_percentage"), 10, false};
    struct alter_client_quotas_request_entry entry = {{&who, 1}, {&limit, 1}};
    begin(1);
    lab_ask(1, API_ALTER_CLIENT_QUOTAS, 1, &(struct alter_client_quotas_request){{&entry, 1}, false}, NULL);
    stalling = *lab_disk(1)->ops;
    look_for_space = stalling.space;
    stalling.space = stall;
    lab_disk(1)->ops = &stalling;
    lab_ask(1, API_DESCRIBE_LOG_DIRS, 4, &(struct describe_log_dirs_request){.topics.count = -1}, NULL);
    cr_assert_eq(stalling.space, look_for_space);
    lab_wait_ms(5000);
    lab_ask(1, API_API_VERSIONS, 1, &(struct api_versions_request){0}, take_pause);
    cr_expect_eq(pause_ms, 0);
    lab_end();
}

/* ---- clocks that are wrong ---- */

static int64_t offset;

static void take_committed(const void *body)
{
    const struct offset_commit_response *response = body;
    error = response->topics.items[0].partitions.items[0].error_code;
}

static void take_offset(const void *body)
{
    const struct offset_fetch_response *response = body;
    offset = response->groups.items[0].topics.items[0].partitions.items[0].committed_offset;
}

Test(halted, what_a_group_has_committed_outlives_a_leap_of_the_clock)
{
    struct offset_commit_request_partition at = {.partition_index = 0, .committed_offset = 7};
    struct offset_commit_request_topic topic = {.name = STR("t"), .partitions = {&at, 1}};
    int32_t partition = 0;
    struct offset_fetch_request_group_topic wanted = {.name = STR("t"), .partition_indexes = {&partition, 1}};
    struct offset_fetch_request_group group = {
        .group_id = STR("g"), .member_epoch = -1, .topics = {&wanted, 1}};
    begin(1);
    find(0, STR("g"));
    for (error = -1; error; lab_wait_ms(100))
        lab_ask(1, API_OFFSET_COMMIT, 8,
                &(struct offset_commit_request){.group_id = STR("g"),
                                                .generation_id_or_member_epoch = -1,
                                                .group_instance_id = STR_NULL,
                                                .topics = {&topic, 1}},
                take_committed);
    lab_wait_ms(3000);
    lab_turn_clock(1, 30LL * 24 * 60 * 60 * 1000);
    lab_wait_ms(3000);
    lab_ask(1, API_OFFSET_FETCH, 8, &(struct offset_fetch_request){.groups = {&group, 1}}, take_offset);
    cr_expect_eq(offset, 7);
    lab_end();
}

Test(halted, a_transactional_id_outlives_a_leap_of_the_clock)
{
    struct init_producer_id_request init = {STR("x"), 5000, -1, -1, false, false};
    begin(1);
    find(1, STR("x"));
    for (error = -1; error; lab_wait_ms(100))
        lab_ask(1, API_INIT_PRODUCER_ID, 4, &init, take_producer);
    int64_t first = producer_id;
    lab_wait_ms(3000);
    lab_turn_clock(1, 30LL * 24 * 60 * 60 * 1000);
    lab_wait_ms(3000);
    lab_ask(1, API_INIT_PRODUCER_ID, 4, &init, take_producer);
    cr_expect(producer_id == first && epoch == 1, "nobody knows what it did before");
    lab_end();
}
