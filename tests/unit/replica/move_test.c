/* move_test.c - a replica that has moved to another directory knows all that it knew before: see move.c. */
#include "broker/core/replica/replicas.h"
#include "protocol/record_iter.h"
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

/* A broker with two directories that leads the only partition there is; yields the other directory, too. */
static struct partition *begin(struct log_dir **next)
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
    struct partition *partition = replicas_find(replicas, topic_id, 0);
    *next = replicas->dirs.items[partition->dir == replicas->dirs.items[0]];
    return partition;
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

/* One record, and then the end of its transaction. */
static void write_txn(struct plog *log)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {(uint8_t *)"value", 5}});
    batch_finish(&writer,
                 &(struct batch_meta){.attributes = BATCH_TRANSACTIONAL, .producer_id = 7, .leader_epoch = 1},
                 &batch);
    cr_assert_eq(plog_append(log, batch.data, batch.size, 1), OK);
    batch.size = 0;
    txn_marker_write(7, 0, (struct txn_marker){.commit = false}, 1, &batch);
    batch_stamp(batch.data, 1, 1);
    cr_assert_eq(plog_append(log, batch.data, batch.size, 1), OK);
    buf_free(&writer.records);
    buf_free(&batch);
}

Test(move, takes_along_what_no_file_tells)
{
    struct log_dir *next;
    struct partition *partition = begin(&next);
    write_txn(partition->log);
    partition->isr.high_watermark = 1; /* No other replica has the end of the transaction. */
    partition->log->clean_offset = 1;
    lead(2);
    cr_assert_eq(partition_stable_offset(partition), 0);

    partition_start_move(partition, next);
    work();
    struct epoch_start last;
    cr_assert_eq(partition->dir, next);
    cr_expect_eq(partition_stable_offset(partition), 0, "readers of committed data are let past it");
    cr_expect_eq(partition_end_of_epoch(partition, 2, 2, &last), KE_NONE);
    cr_expect(last.epoch == 2 && last.offset == 2, "who has read to the end of this epoch would begin anew");
    cr_expect_eq(partition->log->clean_offset, 1, "it is compacted once more");
    end();
}

Test(move, that_cannot_be_called_off_for_good_says_so)
{
    struct log_dir *next;
    struct partition *partition = begin(&next);
    struct log_dir *home = partition->dir;
    write_txn(partition->log);
    cr_assert_eq(partition_start_move(partition, next), OK);
    disk_die_after(1);
    cr_expect_eq(partition_start_move(partition, home), ERR_IO);
    work();
    cr_expect(!partition->move && partition->dir == home && next->failed && !home->failed);
    end();
}

/* ---- beside compaction ---- */

static void write_key(struct plog *log, char key)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf batch = {0};
    batch_add(&writer, &(struct record_data){.key = {(uint8_t *)&key, 1}, .value = {(uint8_t *)"value", 5}});
    meta.base_offset = log->end_offset;
    meta.leader_epoch = 1;
    batch_finish(&writer, &meta, &batch);
    cr_assert_eq(plog_append(log, batch.data, batch.size, 1), OK);
    buf_free(&writer.records);
    buf_free(&batch);
}

static int count_key(struct plog *log, char key)
{
    int count = 0;
    struct buf bytes = {0};
    struct record_batch batch;
    for (int64_t next = 0; next < log->end_offset; next = batch_next_offset(&batch)) {
        struct record_iter iter;
        struct record record;
        bytes.size = 0;
        cr_assert_eq(
            plog_read_into(log, &(struct plog_want){next, INT64_MAX, 0, .whole_batch = true}, &bytes), OK);
        cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
        cr_assert_eq(record_iter_init(&iter, &batch, 1000), OK);
        while (record_next(&iter, &record))
            count += record.key.data[0] == (uint8_t)key;
        record_iter_free(&iter);
    }
    buf_free(&bytes);
    return count;
}

/* What is copied before it is compacted, and counts as compacted then, would outlive its own deletion. */
static void move_and_compact(bool compaction_first)
{
    struct log_dir *next;
    struct partition *partition = begin(&next);
    struct plog *log = partition->log;
    log->config.compact = true;
    log->config.min_dirty_ratio = 0;
    for (int i = 0; i < 3; i++)
        write_key(log, 'a');
    cr_assert_eq(plog_roll(log), OK);
    for (int i = 0; i < 6; i++)
        write_key(log, 'b');
    partition->isr.high_watermark = log->end_offset;
    log->config.segment_bytes = 100; /* So it moves in small pieces. */
    if (compaction_first)
        world.replicas.compaction.fire(&world.replicas.compaction);
    partition_start_move(partition, next);
    for (int i = 0; i < 40; i++) {
        timers_fire(&world.timers, now_ms += 1000);
        work();
    }
    cr_assert_eq(partition->dir, next);
    cr_assert_geq(partition->log->clean_offset, 3);
    cr_expect_eq(count_key(partition->log, 'a'), 1, "%d", compaction_first);
    end();
}

Test(move, leaves_behind_what_compaction_takes_away)
{
    move_and_compact(false);
    move_and_compact(true);
}

/* ---- to a disk that is full ---- */

static void count_future(void *context, const char *name)
{
    *(int *)context += text_ends_with(name, "-future");
}

static int count_copies(const struct log_dir *dir)
{
    int count = 0;
    cr_assert_eq(dir->disk->ops->list(dir->disk, dir->path, count_future, &count), OK);
    return count;
}

static const char *full_path;
static enum err (*get_space)(struct disk *disk, const char *path, int64_t *total, int64_t *free_bytes);

static enum err get_no_space(struct disk *disk, const char *path, int64_t *total, int64_t *free_bytes)
{
    enum err err = get_space(disk, path, total, free_bytes);
    if (strcmp(path, full_path) == 0)
        *free_bytes = 0;
    return err;
}

Test(move, is_given_up_where_there_is_no_room)
{
    struct log_dir *next;
    struct partition *partition = begin(&next);
    struct log_dir *home = partition->dir;
    struct plog *log = partition->log;
    log->config.compact = true;
    log->config.min_dirty_ratio = 0;
    for (int i = 0; i < 3; i++)
        write_key(log, 'a');
    cr_assert_eq(plog_roll(log), OK);
    write_key(log, 'b');
    partition->isr.high_watermark = log->end_offset;
    struct disk_ops poor = *next->disk->ops;
    get_space = poor.space;
    poor.space = get_no_space;
    next->disk->ops = &poor;
    full_path = next->path;
    next->room = 3 * plog_size(log) / 4; /* For the first segment. */

    partition_start_move(partition, next);
    cr_assert_eq(count_copies(next), 1);
    for (int i = 0; i < 40; i++) {
        work();
        timers_fire(&world.timers, now_ms += 1000);
    }
    work();
    cr_expect_null(partition->move);
    cr_expect_eq(count_copies(next), 0);
    cr_expect(partition->dir == home && !next->failed);
    cr_expect_eq(count_key(partition->log, 'a'), 1, "it is not compacted");
    cr_expect_eq(count_key(partition->log, 'b'), 1);
    end();
}

Test(move, of_many_segments_holds_few_descriptors)
{
    enum { SEGMENTS = 200 };
    struct log_dir *next;
    struct partition *partition = begin(&next);
    size_t most = 0;
    partition->log->config.segment_bytes = 100;
    for (int i = 0; i < SEGMENTS; i++) {
        struct batch_writer writer = {0};
        struct batch_meta meta = BATCH_META_NONE;
        struct buf batch = {0};
        meta.base_offset = i;
        meta.leader_epoch = 1;
        batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {(uint8_t *)"value", 5}});
        batch_finish(&writer, &meta, &batch);
        cr_assert_eq(plog_append(partition->log, batch.data, batch.size, 1), OK);
        buf_free(&writer.records);
        buf_free(&batch);
    }
    partition_start_move(partition, next);
    for (size_t i = 0; i < jobs.count; i++) {
        const struct plog *copy = partition_moving_to(partition, next);
        struct job *job = jobs.items[i];
        most = copy && copy->dirty.count > most ? copy->dirty.count : most;
        job->work(job);
        job->done(job);
    }
    cr_expect_eq(partition->dir, next);
    cr_expect_eq(partition->log->segments.count, SEGMENTS);
    cr_expect(most > 0 && most < 30, "%zu", most);
    end();
}
