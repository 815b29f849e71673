/* tier_clock_test.c - a tiered partition of one real node, on the simulated clock of tests/bench/lab.h. */
#define _GNU_SOURCE
#include "broker/core/replica/ownership.h"
#include "broker/node/node.h"
#include "broker/services/tier/reader.h"
#include "broker/services/tier/work.h"
#include "broker/shell/store/store.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

enum { SEGMENTS = 3, SETTLE_MS = 5000 };

static char root[] = "/dev/shm/cairn-tier-clock-XXXXXX";

static struct partition *partition(void)
{
    return replicas_peek_named(&lab_node(1)->replicas, STR("t"), 0);
}

static struct tier_cache *cache(void)
{
    return cache_of(partition()->tier->work->tiers, partition());
}

static void produce(void)
{
    struct batch_writer batch = {0};
    struct buf bytes = {0};
    batch_add(&batch, &(struct record_data){.timestamp = replicas_wall(&lab_node(1)->replicas)});
    batch_finish(&batch, &(struct batch_meta)BATCH_META_NONE, &bytes);

    struct produce_request_partition first = {.records = {.data = bytes.data, .size = (int32_t)bytes.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&first, 1}};
    struct produce_request request = {
        .transactional_id = STR_NULL, .acks = -1, .timeout_ms = 1000, .topics = {&topic, 1}};
    lab_ask(1, API_PRODUCE, 9, &request, NULL);

    buf_free(&batch.records);
    buf_free(&bytes);
}

/* Each remote segment has one record. */
static void begin(void)
{
    struct create_topics_request_config config = {STR("remote.storage.enable"), STR("true")};
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = 1, .replication_factor = 1, .configs = {&config, 1}};
    cr_assert(mkdtemp(root));
    lab_store = &store_dir_open(root, true)->store;
    lab_begin_with(1, "remote.log.storage.system.enable=true\nremote.log.upload.interval.ms=1000\n"
                      "num.io.threads=1\n");
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, NULL);
    lab_wait_ms(SETTLE_MS);

    for (int i = 0; i < SEGMENTS; i++) {
        produce();
        lab_wait_ms(SETTLE_MS);
    }
    cr_assert_eq(tier_segment_count(&partition()->tier->state), SEGMENTS);
}

static int remove_one(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    (void)status;
    (void)type;
    (void)walk;
    return remove(path);
}

static void end(void)
{
    lab_end();
    shell_store_close(lab_store);
    nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

TestSuite(tier_clock, .init = begin, .fini = end);

/* ---- retention ---- */

static const struct store_ops *real_ops;

static enum err get_no_index(struct store *store, const char *key, int64_t pos, const struct iovec *parts,
                             int count, struct buf *why)
{
    return strstr(key, "index") ? ERR_IO : real_ops->get(store, key, pos, parts, count, why);
}

/* Otherwise segments whose index it could not read might count as expired. */
Test(tier_clock, a_failed_retention_task_leaves_the_age_of_the_segments_unknown)
{
    static struct store_ops ops;
    real_ops = lab_store->ops;
    ops = *real_ops;
    ops.get = get_no_index;

    lab_stop(1);
    lab_store->ops = &ops;
    lab_start(1);
    lab_wait_ms(60000);
    lab_store->ops = real_ops;

    const struct tier_work *work = partition()->tier->work;
    cr_assert_gt(work->base.failures[TASK_RETENTION].backoff_ms, 0);
    cr_expect_eq(work->newest_ms, INT64_MAX);
}

/* ---- downloads ---- */

Test(tier_clock, a_node_that_is_closing_begins_no_download)
{
    pending_add(cache(), partition(), 0);
    lab_node(1)->runtime.closing = true;
    pending_advance(cache());
    cr_expect_eq(cache()->by_key.count, 0);

    lab_node(1)->runtime.closing = false;
    pending_advance(cache());
    cr_expect_eq(cache()->by_key.count, 1);
    lab_wait_ms(100);
}

static int downloads;

static enum err miss_index(struct tier_walk *walk, const struct remote_segment *segment,
                           const struct tier_index **index)
{
    (void)segment;
    (void)index;
    downloads += container_of(walk, struct reader, walk)->downloads;
    return ERR_SCARCE;
}

Test(tier_clock, a_cached_index_is_found_without_downloading_the_newest)
{
    pending_add(cache(), partition(), 0);
    lab_wait_ms(100);

    struct reader reader = {.walk = {.state = &partition()->tier->state, .get = miss_index},
                            .cache = cache(),
                            .partition = partition(),
                            .downloads = true};
    struct remote_segment found;
    cr_assert_eq(reader_find_segment(&reader, 0, &found), OK);
    cr_expect_eq(found.base, 0);
    cr_expect_eq(downloads, 0);
}
