/* saving_test.c - an orderly end that came to nothing vouches for nothing. */
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

enum { PARTITIONS = 20 }; /* So many are synced in one go. */

static void take_created(const void *body)
{
    cr_assert_eq(((const struct create_topics_response *)body)->topics.items[0].error_code, KE_NONE);
}

static void take_produced(const void *body)
{
    const struct produce_response *response = body;
    cr_assert_eq(response->topics.items[0].partitions.items[0].error_code, KE_NONE);
}

static void produce(int32_t index)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {(uint8_t *)"value", 5}});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);
    struct produce_request_partition partition = {index, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    struct produce_request request = {
        .transactional_id = STR_NULL, .acks = -1, .timeout_ms = 5000, .topics = {&topic, 1}};
    lab_ask(1, API_PRODUCE, 9, &request, take_produced);
    buf_free(&writer.records);
    buf_free(&batch);
}

static enum err sync_none(struct disk *disk, const char *path)
{
    (void)disk;
    (void)path;
    return ERR_SCARCE;
}

/* The next start would take what the power took away for damage, and the only replica stay offline. */
Test(saving, what_was_not_synced_is_not_noted_as_such)
{
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = PARTITIONS, .replication_factor = 1};
    lab_begin_with(1, "log.write.caching=true\n");
    struct disk_ops ops = *lab_disk(1)->ops;
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, take_created);
    lab_wait_ms(100);
    for (int32_t i = 0; i < PARTITIONS; i++)
        produce(i);
    ops.sync_all = sync_none;
    lab_disk(1)->ops = &ops;
    lab_stop(1);
    struct buf *points = lab_file(1, "/data/recovery-point-offset-checkpoint");
    cr_assert(points && points->size);
    char *text = mem_copy_text((char *)points->data, points->size);
    cr_expect(strstr(text, "\nt 0 0\n"), "%s", text);
    cr_expect_null(lab_file(1, "/data/.kafka_cleanshutdown"));
    mem_free(text);
    lab_start(1);
    lab_end();
}
