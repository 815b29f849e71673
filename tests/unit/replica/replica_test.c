/* replica_test.c - what becomes of records when disks, clocks and elections are not what they should be. */
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/partition.h"
#include "broker/node/node.h"
#include "common/crc32c.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

static const int64_t NOW_MS = 1800000000000; /* When the lab opens. */
static const char log_path[] = "/data/t-0/00000000000000000000.log";

static int64_t told;

/* ---- what a client asks ---- */

static void take_created(const void *body)
{
    const struct create_topics_response *response = body;
    cr_assert_eq(response->topics.items[0].error_code, KE_NONE);
}

static void create_by(int node, int32_t *nodes, int32_t count)
{
    struct create_topics_request_assignment assignment = {0, {nodes, count}};
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = -1, .replication_factor = -1, .assignments = {&assignment, 1}};
    lab_ask(node, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, take_created);
    lab_wait_ms(100);
}

static void create(int32_t *nodes, int32_t count)
{
    create_by(nodes[0], nodes, count);
}

static void take_produced(const void *body)
{
    const struct produce_response *response = body;
    cr_assert_eq(response->topics.items[0].partitions.items[0].error_code, KE_NONE);
}

static void produce_as(int node, const struct batch_meta *meta, int64_t timestamp)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    batch_add(&writer, &(struct record_data){
                           .timestamp = timestamp, .key = {NULL, -1}, .value = {(uint8_t *)"value", 5}});
    batch_finish(&writer, meta, &batch);
    struct produce_request_partition partition = {0, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    struct produce_request request = {
        .transactional_id = STR_NULL, .acks = -1, .timeout_ms = 5000, .topics = {&topic, 1}};
    lab_ask(node, API_PRODUCE, 9, &request, take_produced);
    buf_free(&writer.records);
    buf_free(&batch);
}

/* One record in each batch. */
static void produce(int node, int records, int64_t timestamp)
{
    for (int i = 0; i < records; i++)
        produce_as(node, &(struct batch_meta)BATCH_META_NONE, timestamp);
}

static void take_offset(const void *body)
{
    const struct list_offsets_response_partition *partition =
        &((const struct list_offsets_response *)body)->topics.items[0].partitions.items[0];
    told = partition->error_code ? -1 : partition->offset;
}

/* -2: the first offset; -1: the end. Yields -1 when the node does not lead it. */
static int64_t offset_of(int node, int64_t timestamp)
{
    struct list_offsets_request_partition partition = {0, -1, timestamp};
    struct list_offsets_request_topic topic = {STR("t"), {&partition, 1}};
    lab_ask(node, API_LIST_OFFSETS, 5,
            &(struct list_offsets_request){.replica_id = -1, .topics = {&topic, 1}}, take_offset);
    return told;
}

/* ---- regular visits ---- */

/* A count that grew with each pass would soon expire producers early, and delay new ones. */
Test(replica, each_pass_of_a_data_loop_counts_its_producers_anew)
{
    lab_begin_with(1, "num.io.threads=2\n");
    create((int32_t[]){1}, 1);
    produce_as(1, &(struct batch_meta){.producer_id = 7}, NOW_MS);

    lab_wait_ms(5000);
    cr_expect_eq(lab_node(1)->replicas.producers, 1);
    lab_end();
}

static struct plog *first_log(void)
{
    return replicas_peek_named(&lab_node(1)->replicas, STR("t"), 0)->log;
}

Test(replica, a_log_keeps_its_file_open_through_a_short_pause)
{
    lab_begin(1);
    create((int32_t[]){1}, 1);
    produce(1, 1, NOW_MS);

    lab_wait_ms(30000);
    cr_expect_not_null(first_log()->segments.items[0]->file);

    lab_wait_ms(200000);
    cr_expect_null(first_log()->segments.items[0]->file);
    lab_end();
}

/* ---- configs ---- */

Test(replica, a_log_gets_the_configured_retention_of_tombstones)
{
    lab_begin_with(1, "log.cleaner.delete.retention.ms=12345\n");
    create((int32_t[]){1}, 1);
    produce(1, 1, NOW_MS);

    cr_expect_eq(first_log()->config.delete_retention_ms, 12345);
    lab_end();
}

/* ---- damage in fresh records ---- */

static void take_fetched_size(const void *body)
{
    const struct fetch_response *response = body;
    told = response->topics.items[0].partitions.items[0].records.size;
}

static bool gets_records(int node)
{
    struct fetch_request_partition partition = {.partition_max_bytes = 1000};
    struct fetch_request_topic topic = {.topic = STR("t"), .partitions = {&partition, 1}};
    struct fetch_request request = {.replica_id = -1, .max_bytes = 1000, .topics = {&topic, 1}};
    lab_ask(node, API_FETCH, 4, &request, take_fetched_size);
    return told > 0;
}

Test(replica, scrub_on_read_all_checks_what_was_just_written)
{
    lab_begin_with(1, "log.scrub.on.read=all\nlog.scrub.interval.ms=-1\n");
    create((int32_t[]){1}, 1);
    produce(1, 1, NOW_MS);
    cr_assert(gets_records(1));

    struct buf *bytes = lab_file(1, log_path);
    bytes->data[bytes->size - 2] ^= 1;
    cr_expect_not(gets_records(1));
    lab_end();
}

/* ---- damage below what was flushed ---- */

/* Ten records that were flushed, the third one damaged since, and five more when the process was killed. */
static size_t begin_damaged(void)
{
    int32_t one[] = {1};
    lab_begin(1);
    create(one, 1);
    produce(1, 10, NOW_MS);
    lab_stop(1);
    lab_start(1);
    produce(1, 5, NOW_MS);
    struct buf *bytes = lab_file(1, log_path);
    bytes->data[bytes->size / 15 * 3 - 1] ^= 1;
    lab_kill(1);
    lab_start(1);
    cr_assert_eq(offset_of(1, -1), -1, "it takes the damage for a torn end");
    return bytes->size;
}

Test(replica, damage_is_not_cut_away_by_the_start_after_next)
{
    size_t size = begin_damaged();
    lab_wait_ms(20000); /* Checkpoints are written meanwhile. */
    lab_kill(1);
    lab_start(1);
    cr_expect_eq(lab_file(1, log_path)->size, size, "12 good records are gone");
    cr_expect_eq(offset_of(1, -1), -1);
    lab_end();
}

Test(replica, an_orderly_end_does_not_vouch_for_a_log_that_was_never_opened)
{
    size_t size = begin_damaged();
    lab_stop(1);
    lab_start(1);
    cr_expect_eq(lab_file(1, log_path)->size, size);
    cr_expect_eq(offset_of(1, -1), -1, "nobody has looked at it since the crash");
    lab_end();
}

static void take_elected(const void *body)
{
    const struct elect_leaders_response *response = body;
    told = response->replica_election_results.items[0].partition_result.items[0].error_code;
}

static void elect_uncleanly(void)
{
    struct elect_leaders_request_topic_partition topic = {STR("t"), {(int32_t[]){0}, 1}};
    lab_ask(1, API_ELECT_LEADERS, 2, &(struct elect_leaders_request){1, {&topic, 1}, 1000}, take_elected);
    cr_assert_eq(told, KE_NONE);
    lab_wait_ms(1000);
}

Test(replica, a_corrupt_log_outside_the_isr_can_be_elected_when_the_others_are_blank)
{
    lab_begin_with(3, "min.insync.replicas=1\n");
    create((int32_t[]){2, 3}, 2);
    produce(2, 10, NOW_MS);
    lab_stop(3);
    lab_file(3, log_path)->size /= 2;
    lab_stop(2);
    cr_assert_eq(lab_disk(2)->ops->rename(lab_disk(2), "/data/t-0", "/data/gone"), OK);
    lab_start(3);
    lab_start(2);
    lab_wait_ms(5000);
    elect_uncleanly();
    cr_expect_eq(offset_of(3, -1), 5);
    lab_end();
}

/* There is no other replica, and somebody says that what is left will do. */
Test(replica, an_operator_goes_on_with_what_is_left_of_a_damaged_log)
{
    for (int clean = 0; clean < 2; clean++) {
        begin_damaged();
        if (clean) {
            lab_stop(1);
            lab_start(1);
        }
        elect_uncleanly();
        cr_expect_eq(offset_of(1, -1), 2);
        produce(1, 3, NOW_MS);
        lab_kill(1);
        lab_start(1);
        cr_expect_eq(offset_of(1, -1), 5);
        lab_end();
    }
}

static int in_sync;

static void take_in_sync(const void *body)
{
    in_sync = ((const struct metadata_response *)body)->topics.items[0].partitions.items[0].isr_nodes.count;
}

/* The clock of the leader is behind, so he has what the others have deleted. */
Test(replica, a_follower_gets_past_damaged_records_that_nobody_else_has_any_more)
{
    int32_t all[] = {1, 2, 3};
    struct metadata_request_topic topic = {.name = STR("t")};
    lab_begin_with(3, "log.retention.ms=5000\nlog.retention.check.interval.ms=500\n");
    lab_turn_clock(1, -1800000);
    create(all, 3);
    produce(1, 10, NOW_MS);
    lab_wait_ms(20000);
    struct buf *bytes = lab_file(1, log_path);
    bytes->data[bytes->size / 10 * 3 - 1] ^= 1;
    lab_kill(3);
    lab_wait_ms(3000);
    lab_start(3);
    lab_wait_ms(30000);
    lab_ask(1, API_METADATA, 9, &(struct metadata_request){.topics = {&topic, 1}}, take_in_sync);
    cr_expect_eq(in_sync, 3);
    cr_expect_eq(offset_of(1, -2), 0, "the leader has deleted good records for it");
    lab_end();
}

static struct disk_ops poor;
static enum err (*open_file)(struct disk *disk, const char *path, int flags, struct file **file);
static int64_t rich_ms;

static enum err open_later(struct disk *disk, const char *path, int flags, struct file **file)
{
    return lab_now_ms() < rich_ms && strcmp(path, log_path) == 0 ? ERR_SCARCE
                                                                 : open_file(disk, path, flags, file);
}

/* Nobody could look into it when the broker came back: there were no descriptors. */
Test(replica, damage_that_is_found_late_is_fetched_anew)
{
    int32_t all[] = {1, 2, 3};
    struct metadata_request_topic topic = {.name = STR("t")};
    lab_begin(3);
    create(all, 3);
    produce(1, 10, NOW_MS);
    lab_wait_ms(1000);
    lab_stop(3);
    lab_start(3);
    lab_wait_ms(1000);
    produce(1, 5, NOW_MS);
    lab_wait_ms(1000);
    struct buf *bytes = lab_file(3, log_path);
    bytes->data[bytes->size / 15 * 3 - 1] ^= 1;
    lab_kill(3);
    struct disk *disk = lab_disk(3);
    poor = *disk->ops;
    open_file = poor.open;
    poor.open = open_later;
    disk->ops = &poor;
    rich_ms = lab_now_ms() + 5000;
    lab_start(3);
    lab_wait_ms(20000);
    lab_ask(1, API_METADATA, 9, &(struct metadata_request){.topics = {&topic, 1}}, take_in_sync);
    cr_expect_eq(in_sync, 3);
    lab_end();
}

static enum err (*list_dir)(struct disk *disk, const char *path,
                            void (*each)(void *context, const char *name), void *context);

static int64_t begun_ms;
static int missed;

/* Its logs are open by then, and somebody looks whose they are. */
static enum err list_later(struct disk *disk, const char *path, void (*each)(void *context, const char *name),
                           void *context)
{
    bool looks = lab_now_ms() > begun_ms && strcmp(path, "/data/t-0") == 0;
    return looks && missed++ == 0 ? ERR_SCARCE : list_dir(disk, path, each, context);
}

/* The topic was deleted and made anew while the broker was away, and then it could not see what it had. */
Test(replica, a_new_topic_has_no_records_of_an_older_one)
{
    int32_t three[] = {3};
    struct str name = STR("t");
    lab_begin(3);
    create(three, 1);
    produce(3, 10, NOW_MS);
    lab_kill(3);
    lab_wait_ms(2000);
    lab_ask(1, API_DELETE_TOPICS, 5,
            &(struct delete_topics_request){.topic_names = {&name, 1}, .timeout_ms = 5000}, NULL);
    create_by(1, three, 1);
    struct disk *disk = lab_disk(3);
    poor = *disk->ops;
    list_dir = poor.list;
    poor.list = list_later;
    disk->ops = &poor;
    begun_ms = lab_now_ms();
    lab_start(3);
    lab_wait_ms(20000);
    cr_assert_gt(missed, 0);
    produce(3, 1, NOW_MS);
    cr_expect_eq(offset_of(3, -1), 1);
    lab_stop(3);
    lab_start(3);
    lab_wait_ms(2000);
    cr_expect_eq(offset_of(3, -1), 1);
    lab_end();
}

/* Without them nothing in any log could be trusted. */
Test(replica, recovery_points_outlive_a_power_failure)
{
    int32_t one[] = {1};
    for (uint64_t seed = 0; seed < 20; seed++) {
        lab_begin_with(1, "log.write.caching=true\n");
        create(one, 1);
        produce(1, 10, NOW_MS);
        lab_stop(1);
        lab_start(1);
        produce(1, 1, NOW_MS);
        lab_wait_ms(12000);
        lab_cut_power(1, seed);
        const struct buf *file = lab_file(1, "/data/recovery-point-offset-checkpoint");
        char *text = file ? mem_copy_text((char *)file->data, file->size) : NULL;
        cr_expect(text && strstr(text, "t 0 10\n"), "seed %d", (int)seed);
        mem_free(text);
        lab_end();
    }
}

/* ---- an unclean election ---- */

Test(replica, a_log_of_which_all_was_deleted_does_not_join_another_history_in_the_middle)
{
    int32_t two[] = {1, 3};
    lab_begin_with(3, "unclean.leader.election.enable=true\nlog.retention.ms=1000\n"
                      "log.retention.check.interval.ms=500\n");
    create(two, 2);
    produce(1, 2, NOW_MS);
    lab_kill(3);
    lab_wait_ms(2000);
    produce(1, 3, NOW_MS);
    lab_wait_ms(3000);
    cr_assert_eq(offset_of(1, -2), 5, "all records of 1 are too old");
    lab_kill(1);
    lab_start(3);
    lab_wait_ms(2000);
    produce(3, 6, NOW_MS + 1800000); /* From offset 2 on. */
    cr_assert_eq(offset_of(3, -1), 8);
    lab_start(1);
    lab_wait_ms(3000);
    produce(3, 1, NOW_MS + 1800000);
    lab_kill(3);
    lab_wait_ms(3000);
    cr_expect_leq(offset_of(1, -2), 2, "the new leader lacks records that were acknowledged");
    cr_expect_eq(offset_of(1, -1), 9);
    lab_end();
}

/* ---- a new leader ---- */

/* It would name an earlier record than its predecessor, or none. */
Test(replica, a_leader_that_does_not_know_yet_what_is_committed_does_not_say_which_record_is_the_latest)
{
    static struct plog log;
    struct partition partition = {
        .log = &log, .role = PARTITION_LEADER, .isr = {.high_watermark = 1, .epoch_start = 2}};
    const int64_t asked[] = {OFFSET_LATEST, OFFSET_MAX_TIMESTAMP, NOW_MS};
    struct plog_time found;
    for (size_t i = 0; i < countof(asked); i++)
        cr_expect_eq(partition_find_offset(
                         &partition, &(struct offset_want){.timestamp = asked[i], .replica_id = -1}, &found),
                     KE_OFFSET_NOT_AVAILABLE, "%lld", (long long)asked[i]);
}

Test(replica, but_it_finds_a_time_among_what_is_known_to_be_committed)
{
    int32_t two[] = {1, 2};
    lab_begin_with(3, "min.insync.replicas=2\n");
    create(two, 2);
    produce(1, 2, NOW_MS);
    lab_wait_ms(6000);
    produce(1, 1, NOW_MS + 1);
    lab_kill(1); /* Before the other one hears that the last record is committed. */
    lab_wait_ms(5000);
    cr_assert_eq(offset_of(2, -1), -1);
    cr_expect_eq(offset_of(2, NOW_MS), 0);
    lab_end();
}

static enum err (*sync_dir)(struct disk *disk, const char *path);
static int syncs;

static enum err count_sync(struct disk *disk, const char *path)
{
    syncs += !lab_is_in_job;
    return sync_dir(disk, path);
}

/* The node's own thread waits for each of them. */
Test(replica, a_topic_that_comes_back_costs_the_loop_no_sync)
{
    static struct disk_ops counting;
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = 50, .replication_factor = 1};
    struct create_topics_request request = {.topics = {&topic, 1}, .timeout_ms = 5000};
    lab_begin(1);
    lab_ask(1, API_CREATE_TOPICS, 7, &request, take_created);
    lab_stop(1);
    lab_start(1);
    lab_ask(1, API_DELETE_TOPICS, 5,
            &(struct delete_topics_request){.topic_names = {&topic.name, 1}, .timeout_ms = 5000}, NULL);
    counting = *lab_disk(1)->ops;
    sync_dir = counting.sync_dir;
    counting.sync_dir = count_sync;
    lab_disk(1)->ops = &counting;
    lab_ask(1, API_CREATE_TOPICS, 7, &request, take_created);
    cr_expect_eq(syncs, 0);
    lab_end();
}

Test(replica, a_broker_does_not_wait_to_leave_for_what_nobody_can_take_over)
{
    int32_t three[] = {3};
    lab_begin(3);
    create(three, 1);
    int64_t begin_ms = lab_now_ms();
    lab_stop(3);
    cr_expect_lt(lab_now_ms() - begin_ms, 1000);
    lab_end();
}

/* ---- clocks ---- */

/* In steps that the cluster takes for the passing of time. */
static void pass_hours(int nodes, int64_t from, int64_t to)
{
    for (int64_t minutes = from * 60; minutes <= to * 60; minutes += 5) {
        for (int node = 1; node <= nodes; node++)
            lab_turn_clock(node, minutes * 60000);
        lab_wait_ms(1000);
    }
}

Test(replica, a_clock_that_leaps_ahead_deletes_nothing)
{
    static const int64_t hour_ms = 3600000;
    int32_t one[] = {1};
    lab_begin_with(1, "log.retention.hours=12\nlog.retention.check.interval.ms=1000\n");
    create(one, 1);
    produce(1, 3, NOW_MS);
    lab_wait_ms(2000);
    lab_turn_clock(1, 10000 * hour_ms);
    lab_wait_ms(5000);
    cr_expect_eq(offset_of(1, -2), 0, "by that clock they are a year old");
    lab_turn_clock(1, 13 * hour_ms);
    lab_wait_ms(5000);
    cr_expect_eq(offset_of(1, -2), 0, "a step does not age them");
    pass_hours(1, 13, 26);
    cr_expect_eq(offset_of(1, -2), 3, "time does pass");
    lab_end();
}

Test(replica, a_clock_that_is_far_ahead_from_the_start_deletes_nothing)
{
    static const int64_t hour_ms = 3600000;
    int32_t three[] = {3};
    lab_begin_with(3, "log.retention.hours=12\nlog.retention.check.interval.ms=1000\n");
    create(three, 1);
    produce(3, 3, NOW_MS);
    lab_stop(3);
    lab_turn_clock(3, 10000 * hour_ms);
    lab_start(3);
    lab_wait_ms(5000);
    cr_expect_eq(offset_of(3, -2), 0, "by that clock they are a year old");
    lab_turn_clock(3, 13 * hour_ms);
    lab_wait_ms(5000);
    cr_expect_eq(offset_of(3, -2), 0, "one clock of three is no proof");
    lab_turn_clock(1, 13 * hour_ms);
    lab_wait_ms(5000);
    cr_expect_eq(offset_of(3, -2), 0, "a step does not age them");
    pass_hours(3, 13, 26);
    cr_expect_eq(offset_of(3, -2), 3, "time does pass");
    lab_end();
}

/* ---- what an old Kafka has left ---- */

Test(replica, messages_of_before_batches_are_left_as_they_are)
{
    int32_t one[] = {1};
    struct buf old = {0};
    cr_assert_eq(crc32_legacy(crc32_legacy(0, "1234", 4), "56789", 5), 0xcbf43926);
    buf_put_u64(&old, 0);
    buf_put_u32(&old, 22 + 100000);
    buf_put_u32(&old, 0);
    buf_put_u16(&old, 1 << 8); /* Format 1, not packed. */
    buf_put_u64(&old, (uint64_t)NOW_MS);
    buf_put_u32(&old, UINT32_MAX);
    buf_put_u32(&old, 100000);
    buf_put_zero(&old, 100000);
    put_be32(old.data + 12, crc32_legacy(0, old.data + 16, old.size - 16));
    lab_begin(1);
    create(one, 1);
    lab_kill(1);
    buf_put(lab_file(1, log_path), old.data, old.size);
    lab_start(1);
    cr_expect_eq(offset_of(1, -1), -1);
    cr_expect_eq(lab_file(1, log_path)->size, old.size);
    lab_kill(1);
    lab_file(1, log_path)->data[100] ^= 1; /* Now it is any torn end. */
    lab_start(1);
    lab_wait_ms(5000);
    cr_expect_eq(lab_file(1, log_path)->size, 0);
    buf_free(&old);
    lab_end();
}

static enum err open_but_more(struct disk *disk, const char *path, int flags, struct file **file)
{
    return strncmp(path, "/more/", 6) == 0 ? ERR_IO : open_file(disk, path, flags, file);
}

Test(replica, moves_to_a_broker_that_comes_back_with_a_dead_directory)
{
    int32_t one[] = {1}, three[] = {3};
    struct alter_partition_reassignments_request_partition move = {0, {three, 1}};
    struct alter_partition_reassignments_request_topic topic = {STR("t"), {&move, 1}};
    lab_begin_with(3, "log.dirs=/data,/more\n");
    create(one, 1);
    produce(1, 10, NOW_MS);
    lab_kill(3);
    lab_wait_ms(3000);
    lab_ask(1, API_ALTER_PARTITION_REASSIGNMENTS, 0,
            &(struct alter_partition_reassignments_request){.timeout_ms = 5000, .topics = {&topic, 1}}, NULL);
    struct disk *disk = lab_disk(3);
    poor = *disk->ops;
    open_file = poor.open;
    poor.open = open_but_more;
    disk->ops = &poor;
    lab_start(3);
    lab_wait_ms(20000);
    cr_expect_eq(offset_of(3, -1), 10);
    lab_end();
}
