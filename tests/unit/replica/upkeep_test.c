/* upkeep_test.c - what a replica's retention, flushes and new logs must not overlook. */
#include "broker/core/replica/backed_up.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/visits.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

static const struct uuid topic_id = {{7}};
static const struct logger quiet;
static VEC(struct job *) jobs;
static int64_t now_ms;

static struct world {
    struct env env;
    struct config config;
    struct timers timers;
    struct image *image;
    struct settings settings;
    struct replicas replicas;
} world;

static int64_t get_time(struct env *env)
{
    (void)env;
    return now_ms;
}

static void draw(struct env *env, void *data, size_t size)
{
    (void)env;
    memset(data, 5, size);
}

static void submit(struct env *env, struct job *job)
{
    (void)env;
    vec_push(&jobs, job);
}

static void work(void)
{
    for (size_t i = 0; i < jobs.count; i++) {
        struct job *job = jobs.items[i];
        job->work(job);
        job->done(job);
    }
    jobs.count = 0;
}

static void lead(int32_t epoch)
{
    struct meta_record record = {.type = META_PARTITION,
                                 .partition = {.topic_id = topic_id,
                                               .replicas = {1, {1}},
                                               .isr = {1, {1}},
                                               .leader = 1,
                                               .leader_epoch = epoch,
                                               .partition_epoch = epoch}};
    image_apply(world.image, &record);
    replicas_update(&world.replicas, &record.partition);
}

/* A broker with two directories that leads the only partition there is. */
static struct partition *begin(void)
{
    static const struct env_ops env_ops = {
        .now_ms = get_time, .wall_ms = get_time, .random = draw, .submit = submit};
    struct disk *disk = disk_begin(1);
    struct replicas *replicas = &world.replicas;
    struct buf why = {0};
    bool trusted;
    now_ms = 1;
    memset(&world, 0, sizeof world);
    world.env = (struct env){.ops = &env_ops, .disk = disk};
    world.image = image_new();
    world.settings = (struct settings){&world.config, world.image, 1};
    *replicas = (struct replicas){.env = &world.env,
                                  .timers = &world.timers,
                                  .logger = &quiet,
                                  .settings = &world.settings,
                                  .node_id = 1};
    cr_assert_eq(log_dir_open(disk, &quiet, "/a", 1, (struct uuid){{1}}, vec_add(&replicas->dirs), &why), OK);
    cr_assert_eq(log_dir_open(disk, &quiet, "/b", 1, (struct uuid){{2}}, vec_add(&replicas->dirs), &why), OK);
    cr_assert_eq(replicas_init(replicas, &trusted, &why), OK);
    replicas_set_rates(replicas);
    struct meta_record topic = {.type = META_TOPIC, .topic = {topic_id, STR("t")}};
    image_apply(world.image, &topic);
    lead(1);
    return replicas_find(replicas, topic_id, 0);
}

static void end(void)
{
    struct replicas *replicas = &world.replicas;
    replicas_free(replicas);
    for (size_t i = 0; i < replicas->dirs.count; i++)
        log_dir_close(replicas->dirs.items[i]);
    vec_free(&replicas->dirs);
    vec_free(&world.timers.heap);
    vec_free(&jobs);
    image_free(world.image);
    disk_end();
}

static void append(struct plog *log, int32_t epoch)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf batch = {0};

    meta.base_offset = log->end_offset;
    meta.leader_epoch = epoch;
    batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {(uint8_t *)"value", 5}});
    batch_finish(&writer, &meta, &batch);
    cr_assert_eq(plog_append(log, batch.data, batch.size, 1), OK);
    buf_free(&writer.records);
    buf_free(&batch);
}

/* The log has three expired records of epoch 1, and the backup ends after two. */
static int64_t start_beside_backup(int32_t backup_epoch)
{
    struct partition *partition = begin();
    struct backed_up backup = {.state.log.head = {.sequence = 1, .end = 2, .last_epoch = backup_epoch}};
    for (int i = 0; i < 3; i++)
        append(partition->log, 1);

    partition->backup = &backup;
    cr_expect_eq(retention_wait_permit(partition, 3), 0);
    retention_wait_permit(partition, 3);
    int64_t start = partition->log->start_offset;

    partition->backup = NULL;
    end();
    return start;
}

Test(upkeep, retention_passes_what_the_backup_has)
{
    cr_expect_eq(start_beside_backup(1), 2);
}

Test(upkeep, retention_does_not_count_on_a_backup_of_other_records)
{
    cr_expect_eq(start_beside_backup(0), 0);
}

Test(upkeep, a_journaled_log_is_not_new_once_retention_has_left_one_segment)
{
    struct partition *partition = begin();
    struct plog *log = partition->log;
    append(log, 1);
    cr_assert_eq(plog_roll(log), OK);
    log->config.remove = true;
    log->config.retention_bytes = 0;
    cr_assert(plog_retain(log, now_ms, 1));
    cr_assert(partition->created && log->segments.count == 1 && log->dirty.count > 0);

    partition->journal_run = (struct journal_run){.number = 1, .end = 1, .written = 1};
    partition->flush_after_ms = INT64_MAX;
    partition_visit(partition, &(struct regular_pass){0}, now_ms);
    work();
    cr_expect_eq(log->dirty.count, 0, "the files of a deleted segment stay open");
    end();
}

/* A disk that was away may bring back a renamed topic's replica under the name that a new topic has. */
Test(upkeep, a_log_that_begins_anew_spares_an_assigned_replica_in_another_directory)
{
    static const struct uuid old_id = {{8}};
    struct replicas *replicas = &world.replicas;
    struct partition *partition = begin();
    struct log_dir *other = replicas->dirs.items[partition->dir == replicas->dirs.items[0]];
    append(partition->log, 1);

    struct partition *old = partition_add(replicas, other, STR("t"), old_id, 0);
    partition_begin_log(old, true);
    cr_expect(old->log);

    partition = replicas_find(replicas, topic_id, 0);
    cr_expect(partition && partition->log->end_offset == 1);
    end();
}
