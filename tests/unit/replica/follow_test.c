/* follow_test.c - what a follower takes from whom it takes for the leader; see follow.c. */
#include "broker/core/replica/replicas.h"
#include "tests/bench/lab.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

static void put_batch(struct buf *out, int64_t offset, int32_t epoch)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {(uint8_t *)"value", 5}});
    meta.base_offset = offset;
    meta.leader_epoch = epoch;
    batch_finish(&writer, &meta, out);
    buf_free(&writer.records);
}

/*
 * A leader sends his records straight from the file. When he is none any more, he may have cut away the
 * second one and the third, and have those of his successor in their places before all of the answer has
 * left.
 */
Test(follow, nothing_comes_from_a_leader_that_was_not_asked)
{
    static const struct logger quiet;
    static const struct plog_config config = {
        .segment_bytes = 1 << 20, .segment_ms = INT64_MAX, .segment_index_bytes = 1 << 20};
    struct disk *disk = disk_begin(1);
    struct log_dir dir = {.disk = disk, .logger = &quiet, .room = INT64_MAX};
    struct topic_traffic traffic = {0};
    struct replicas replicas = {0};
    struct partition partition = {
        .replicas = &replicas, .dir = &dir, .traffic = &traffic, .state.leader_epoch = 5};
    struct buf answer = {0};
    list_init(&replicas.touched);
    cr_assert_eq(
        plog_open(&(struct plog_how){.disk = disk, .logger = &quiet, .dir = "/t-0", .config = &config},
                  &partition.log),
        OK);
    put_batch(&answer, 0, 4);
    put_batch(&answer, 1, 5);
    cr_assert_eq(partition_copy(&partition, &(struct intake){.data = answer.data, .size = answer.size}, 1),
                 OK);
    cr_expect_eq(partition.log->end_offset, 1, "an epoch begins with an answer");
    answer.size = 0;
    put_batch(&answer, 1, 5);
    put_batch(&answer, 2, 6);
    cr_assert_eq(partition_copy(&partition, &(struct intake){.data = answer.data, .size = answer.size}, 1),
                 OK);
    cr_expect_eq(partition.log->end_offset, 2, "the new leader would believe that both logs are the same");
    cr_expect_eq(epochs_last(&partition.log->epochs), 5);
    answer.size = 0;
    put_batch(&answer, 2, 6);
    cr_expect_eq(partition_copy(&partition, &(struct intake){.data = answer.data, .size = answer.size}, 1),
                 ERR_CORRUPT);
    cr_expect_eq(partition.log->end_offset, 2);
    buf_free(&answer);
    plog_close(partition.log);
    disk_end();
}

/* ---- the same with the cluster's metadata ---- */

enum { LATER_EPOCH = 1000 };

static int32_t controller;

static void take_quorum(const void *body)
{
    controller =
        ((const struct describe_quorum_response *)body)->topics.items[0].partitions.items[0].leader_id;
}

static void create(const char *name)
{
    struct create_topics_request_topic topic = {
        .name = str_of(name), .num_partitions = 1, .replication_factor = 1};
    lab_ask(controller, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, NULL);
}

/* The last batch in the metadata of a node. */
static uint8_t *last_batch(int node, struct record_batch *batch)
{
    const struct buf *file = lab_file(node, "/data/__cluster_metadata-0/00000000000000000000.log");
    size_t last = 0;
    for (size_t at = 0; !batch_view(file->data + at, file->size - at, batch); at += (size_t)batch->size)
        last = at;
    cr_assert_eq(batch_view(file->data + last, file->size - last, batch), OK);
    return file->data + last;
}

Test(follow, no_metadata_comes_from_a_leader_that_was_not_asked)
{
    struct describe_quorum_request_partition partition = {0};
    struct describe_quorum_request_topic topic = {STR("__cluster_metadata"), {&partition, 1}};
    struct record_batch batch;
    lab_begin(3);
    lab_ask(1, API_DESCRIBE_QUORUM, 1, &(struct describe_quorum_request){{&topic, 1}}, take_quorum);
    int32_t late = controller % 3 + 1;
    lab_hang(late, true);
    create("a"); /* The one that it has asked for already. */
    create("b");
    uint8_t *bytes = last_batch(controller, &batch);
    batch_stamp(bytes, batch.base_offset, LATER_EPOCH);
    lab_hang(late, false);
    lab_wait_ms(500);
    last_batch(late, &batch);
    cr_expect_lt(batch.leader_epoch, LATER_EPOCH);
    lab_end();
}
