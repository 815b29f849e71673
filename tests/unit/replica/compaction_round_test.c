/* compaction_round_test.c - a partition gains a replica while its log is compacted: see compaction.c. */
#include "broker/core/replica/replicas.h"
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>

static struct world world;
static struct job *submitted;

static int64_t read_clock(struct env *env)
{
    (void)env;
    return world.wall_ms;
}

static void fill_random(struct env *env, void *data, size_t size)
{
    (void)env;
    memset(data, 1, size);
}

static void submit(struct env *env, struct job *job)
{
    (void)env;
    cr_assert_null(submitted);
    submitted = job;
}

static const struct env_ops ops = {
    .now_ms = read_clock, .wall_ms = read_clock, .random = fill_random, .submit = submit};
static struct env test_env = {.ops = &ops};
static struct config config;
static struct image *image;
static struct settings settings = {.config = &config};
static struct logger quiet;
static struct timers timers;
static struct replicas replicas = {
    .env = &test_env, .settings = &settings, .logger = &quiet, .timers = &timers};
static struct log_dir dir = {.disk = &world.disk.disk, .path = "", .room = INT32_MAX};
static struct partition partition = {
    .replicas = &replicas, .dir = &dir, .topic = "t", .state = {.replicas = {1, {1}}, .isr = {1, {1}}}};

static void write_record(struct bytes key, struct bytes value)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf bytes = {0};

    meta.base_offset = world.log->end_offset;
    meta.leader_epoch = world.epoch;
    batch_add(&writer, &(struct record_data){.timestamp = world.wall_ms, .key = key, .value = value});
    batch_finish(&writer, &meta, &bytes);
    cr_assert_eq(plog_append(world.log, bytes.data, bytes.size, world.wall_ms), OK);
    cr_assert_eq(plog_roll(world.log), OK);

    buf_free(&writer.records);
    buf_free(&bytes);
}

static bool has_tombstone(void)
{
    struct buf bytes = {0};
    struct record_batch first;
    cr_assert_eq(plog_read_into(world.log, &(struct plog_want){0, INT64_MAX, 1, .whole_batch = true}, &bytes),
                 OK);
    cr_assert_eq(batch_view(bytes.data, bytes.size, &first), OK);

    buf_free(&bytes);
    return first.base_offset == 0 && first.count == 1;
}

static void begin_round(void)
{
    timers_fire(&timers, world.wall_ms);
    cr_assert_not_null(partition.compaction);
}

static void finish_round(void)
{
    while (submitted) {
        struct job *job = submitted;
        submitted = NULL;
        job->work(job);
        job->done(job);
    }
    cr_assert_null(partition.compaction);
}

/* Offset 0 has a tombstone whose retention has passed, and offset 1 is not compacted yet. */
static void begin(void)
{
    const struct bytes deleted = {(const uint8_t *)"a", 1}, kept = {(const uint8_t *)"b", 1};
    begin_world(&world, 1);
    write_record(deleted, (struct bytes){NULL, -1});
    compact_all(&world, world.log);
    world.wall_ms += 2 * RETENTION_MS;
    write_record(kept, kept);

    settings.image = image = image_new();
    partition.log = world.log;
    partition.isr.high_watermark = world.log->end_offset;
    replicas.time.source = TIME_OWN;
    list_init(&replicas.touched);
    map_put_int(&replicas.partitions, 0, &partition);
    compaction_start(&replicas);
}

static void end(void)
{
    compaction_stop(&replicas);
    map_free(&replicas.partitions);
    vec_free(&timers.heap);
    image_free(image);
    config_free(&config);
    end_world(&world);
}

TestSuite(compaction_round, .init = begin, .fini = end);

Test(compaction_round, removes_an_old_tombstone_if_all_replicas_are_in_sync)
{
    begin_round();
    finish_round();
    cr_assert(!has_tombstone());
}

Test(compaction_round, ends_when_a_replica_is_added_and_the_next_keeps_the_tombstone)
{
    begin_round();
    ids_add(&partition.state.replicas, 2);
    finish_round();
    cr_assert(has_tombstone());
    cr_assert_eq(world.log->clean_offset, 1);

    begin_round();
    finish_round();
    cr_assert(has_tombstone());
    cr_assert_eq(world.log->clean_offset, 2);
}
