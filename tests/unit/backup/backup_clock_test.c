/* backup_clock_test.c - the backup of three real nodes, on the simulated clock of tests/bench/lab.h. */
#define _GNU_SOURCE
#include "broker/core/replica/ownership.h"
#include "broker/node/node.h"
#include "broker/node/node_remote.h"
#include "broker/services/backup/backup_work.h"
#include "broker/services/remote/stuck.h"
#include "broker/services/remote/task.h"
#include "broker/services/restore/plan.h"
#include "broker/shell/store/store.h"
#include "common/crc32c.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

enum { NODES = 3, INTERVAL_MS = 8000, STEP_MS = 100, MINUTE_MS = 60000 };

static char root[] = "/dev/shm/cairn-backup-XXXXXX";

/* Node N has the only replica of partition N - 1. */
static void begin(void)
{
    int32_t ids[] = {1, 2, 3};
    struct create_topics_request_assignment places[NODES];
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = -1, .replication_factor = -1, .assignments = {places, NODES}};
    for (int32_t i = 0; i < NODES; i++)
        places[i] = (struct create_topics_request_assignment){i, {&ids[i], 1}};

    cr_assert(mkdtemp(root));
    lab_store = &store_dir_open(root, true)->store;
    lab_begin_with(NODES, "remote.log.storage.system.enable=true\nremote.backup.enable=true\n"
                          "remote.log.upload.interval.ms=8000\n");
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, NULL);
    lab_wait_ms(2L * INTERVAL_MS);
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

TestSuite(backup_clock, .init = begin, .fini = end);

static int64_t wall_ms(void)
{
    return replicas_cut_time(&lab_node(1)->replicas);
}

static void take_produced(const void *body)
{
    const struct produce_response *response = body;
    cr_assert_eq(response->topics.items[0].partitions.items[0].error_code, 0);
}

static void produce(int node)
{
    struct batch_writer batch = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf bytes = {0};
    batch_add(&batch, &(struct record_data){.timestamp = wall_ms(), .value = {(const uint8_t *)"v", 1}});
    batch_finish(&batch, &meta, &bytes);

    struct produce_request_partition partition = {
        .index = node - 1, .records = {.data = bytes.data, .size = (int32_t)bytes.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    lab_ask(node, API_PRODUCE, 9,
            &(struct produce_request){
                .transactional_id = STR_NULL, .acks = -1, .timeout_ms = 1000, .topics = {&topic, 1}},
            take_produced);
    buf_free(&batch.records);
    buf_free(&bytes);
}

struct dry_run {
    int64_t cut_ms, records;
    size_t notes;
    bool is_shut_down;
};

static struct dry_run dry_run(void)
{
    struct findings findings = {0};
    struct config config = {0};
    struct restore restore = {.store = lab_store, .config = &config, .findings = &findings};
    struct restore_source source = {0};
    struct restore_draft draft = {0};
    cr_assert(restore_draft_make(&restore, &source, &draft));

    struct dry_run result = {.cut_ms = draft.cut.cut_ms,
                             .notes = draft.findings.differences.count,
                             .is_shut_down = draft.cut.is_shut_down};
    for (int32_t i = 0; i < NODES; i++)
        result.records += cut_partition_of(&draft.cut, image_topic(draft.image, STR("t"))->id, i)->end;

    restore_draft_free(&draft);
    restore_source_free(&source);
    restore_free(&restore);
    findings_free(&findings);
    return result;
}

/* ---- the age of the restorable point ---- */

Test(backup_clock, under_load_the_restorable_point_is_less_than_two_intervals_old)
{
    for (int step = 0; step < 6 * INTERVAL_MS / STEP_MS; step++) {
        for (int node = 1; node <= NODES; node++)
            produce(node);
        lab_wait_ms(STEP_MS);

        struct dry_run found = dry_run();
        int64_t point_ms = image_restore_point(lab_node(1)->view.image).cut_ms;
        cr_assert_lt(wall_ms() - point_ms, 2L * INTERVAL_MS, "it is %lld ms old",
                     (long long)(wall_ms() - point_ms));
        cr_assert_geq(found.cut_ms, point_ms);
        cr_assert_eq(found.notes, 0);
    }
}

/* ---- tasks that do not end ---- */

static const struct env_ops *real_ops;
static struct job *held;

static const struct partition *first_partition(void)
{
    return replicas_peek_named(&lab_node(1)->replicas, STR("t"), 0);
}

/* A task is submitted right after its partition has become busy. */
static void submit_or_hold(struct env *env, struct job *job)
{
    if (!held && task_work_of(first_partition())->busy)
        held = job;
    else
        real_ops->submit(env, job);
}

static void hold_an_upload(void)
{
    static struct env_ops ops;
    real_ops = lab_env(1)->ops;
    ops = *real_ops;
    ops.submit = submit_or_hold;
    lab_env(1)->ops = &ops;

    produce(1);
    lab_wait_ms(2L * INTERVAL_MS);
    cr_assert(held);
}

static void expect_stuck_after_five_minutes(const char *words)
{
    lab_wait_ms(4L * MINUTE_MS + MINUTE_MS / 2);
    cr_assert_null(remote_why_stuck(first_partition(), STUCK_UPLOAD));

    lab_wait_ms(MINUTE_MS);
    const char *why = remote_why_stuck(first_partition(), STUCK_UPLOAD);
    cr_expect(why && strstr(why, words), "%s", why ? why : "it is not stuck");
    cr_assert_null(remote_why_stuck(first_partition(), STUCK_RETENTION));
}

Test(backup_clock, an_upload_that_does_not_end_is_stuck)
{
    hold_an_upload();
    expect_stuck_after_five_minutes("does not end");

    real_ops->submit(lab_env(1), held);
    lab_wait_ms(INTERVAL_MS);
    cr_assert_null(remote_why_stuck(first_partition(), STUCK_UPLOAD));
}

Test(backup_clock, an_upload_that_is_not_committed_is_stuck)
{
    hold_an_upload();
    lab_kill(2);
    lab_kill(3);
    real_ops->submit(lab_env(1), held);

    expect_stuck_after_five_minutes("does not commit");
}

Test(backup_clock, a_new_start_offset_has_five_minutes_of_its_own)
{
    struct delete_records_request_partition partition = {.offset = 1};
    struct delete_records_request_topic topic = {STR("t"), {&partition, 1}};
    for (int i = 0; i < 10; i++)
        produce(1);
    lab_wait_ms(2L * MINUTE_MS);

    lab_hang(2, true);
    lab_hang(3, true);
    lab_ask(1, API_DELETE_RECORDS, 2, &(struct delete_records_request){{&topic, 1}, 1000}, NULL);

    expect_stuck_after_five_minutes("does not commit");
}

/* ---- a shutdown without the newest claim ---- */

static const struct fence *fence_of(int node)
{
    return &lab_node(node)->remote->remote.fence;
}

Test(backup_clock, a_broker_that_has_missed_the_last_claim_makes_its_last_uploads)
{
    int late = lab_node(3)->quorum.controller ? 2 : 3;
    int64_t number = fence_of(late)->view.claim.number;
    produce(late);
    lab_hang(late, true);
    while (fence_of(1)->view.found.number <= number)
        lab_wait_ms(STEP_MS);
    for (int node = 1; node <= NODES; node++)
        if (node != late)
            lab_stop(node);

    lab_hang(late, false);
    lab_wait_ms(INTERVAL_MS);
    cr_assert_eq(fence_of(late)->view.match, CLAIM_UNKNOWN);
    cr_assert_not(fence_may_write(&lab_node(late)->remote->remote));
    lab_stop(late);

    cr_assert(dry_run().is_shut_down);
    cr_assert_eq(dry_run().records, 1);
}

static bool add_key(void *keys, const struct store_object *object)
{
    buf_printf(keys, "%s\n", object->key);
    return true;
}

static uint32_t checksum_of_keys(void)
{
    struct buf keys = {0};
    cr_assert_eq(lab_store->ops->list(lab_store, "", "", add_key, &keys, &(struct buf){0}), OK);

    uint32_t crc = crc32c(0, keys.data, keys.size);
    buf_free(&keys);
    return crc;
}

/* The copy has the same metadata, except that another process has registered as broker 1. */
static void claim_as_a_copy_of(int node)
{
    const struct fence *fence = fence_of(node);
    struct image *copy = image_clone(lab_node(node)->view.image);
    struct meta_broker other = *image_broker(lab_node(node)->view.image, 1);
    other.incarnation.bytes[0]++;
    image_apply(copy, &(struct meta_record){.type = META_BROKER, .broker = other});

    struct claims_visit visit = {.base.store = lab_store,
                                 .place = fence->visit.place,
                                 .generations = fence->visit.generations,
                                 .write = fence->view.claim};
    visit.write.number++;
    visit.write.previous_id = fence->view.claim.id;
    claim_set_seal(&visit.write, claim_seal_of(copy, other.id, other.epoch));
    claims_visit(&visit.base.job);
    cr_assert_eq(visit.base.err, OK);

    claims_visit_free(&visit);
    image_free(copy);
}

Test(backup_clock, a_shutdown_changes_nothing_in_a_store_that_a_copy_has_claimed)
{
    produce(3);
    lab_kill(1);
    lab_kill(2);
    claim_as_a_copy_of(3);
    lab_wait_ms(INTERVAL_MS);

    uint32_t before = checksum_of_keys();
    lab_stop(3);
    cr_assert_eq(checksum_of_keys(), before);
}

/* ---- a base that is not finished ---- */

/* Its objects are orphans in a later leader epoch, so a sweep may have deleted them. */
Test(backup_clock, an_unfinished_base_does_not_outlast_its_leader_epoch)
{
    struct backup_work *work = first_partition()->backup->work;
    work->draft = (struct backup_draft){.phase = DRAFT_UPLOADING, .target = 1};
    work->base.leader_epoch--;

    backups_on_change(work->backups, work->base.partition);
    cr_expect_eq(work->draft.phase, DRAFT_NONE);
}
