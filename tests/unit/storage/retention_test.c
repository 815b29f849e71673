/*
 * retention_test.c - which segments go, and when a new one begins, as Kafka has it.
 *
 * Kafka goes over the log twice, by size and then by time, and each time takes whole segments from the start
 * for as long as its rule holds and the high watermark is behind them.
 */
#include "common/prng.h"
#include "storage/plog.h"
#include "tests/sim/disk.h"
#include "tests/unit/disk.h"
#include "tests/unit/memory_disk.h"

#include <criterion/criterion.h>

enum { SEGMENTS_MAX = 8, NOW = 1000000 };
enum { LARGE_BYTES = 1 << 20 }; /* The indexes of a larger segment are trusted without a digest. */

struct part { /* A segment as it was written. */
    int64_t base, end, size, latest;
};

struct world {
    struct prng prng;
    struct memory_disk disk;
    struct plog *log;
    struct part parts[SEGMENTS_MAX];
    int count;
};

static const struct logger quiet;

static int64_t draw(struct world *world, int64_t limit)
{
    return (int64_t)prng_below(&world->prng, (uint64_t)limit);
}

static void append(struct plog *log, int64_t timestamp, int32_t payload, int64_t now_ms)
{
    static const uint8_t bytes[LARGE_BYTES];
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf batch = {0};
    batch_add(&writer,
              &(struct record_data){.timestamp = timestamp, .key = {NULL, -1}, .value = {bytes, payload}});
    meta.base_offset = log->end_offset;
    batch_finish(&writer, &meta, &batch);
    cr_assert_eq(plog_append(log, batch.data, batch.size, now_ms), OK);
    buf_free(&writer.records);
    buf_free(&batch);
}

static void open_log(struct world *world)
{
    struct plog_config config = {.segment_bytes = 1 << 20,
                                 .segment_ms = INT64_MAX,
                                 .segment_index_bytes = 1 << 20,
                                 .retention_ms = -1,
                                 .retention_bytes = -1,
                                 .remove = true};
    memory_disk_init(&world->disk);
    cr_assert_eq(
        plog_open(
            &(struct plog_how){.disk = &world->disk.disk, .logger = &quiet, .dir = "t-0", .config = &config},
            &world->log),
        OK);
}

static void write_segment(struct world *world)
{
    struct part *part = &world->parts[world->count++];
    bool timeless = draw(world, 4) == 0;
    *part = (struct part){.base = world->log->end_offset, .latest = -1};
    for (int64_t i = draw(world, 4); i >= 0; i--) {
        int64_t timestamp = draw(world, NOW);
        world->disk.wall_ms = timestamp;
        append(world->log, timeless ? -1 : timestamp, (int32_t)draw(world, 200), 0);
        part->latest = timeless || timestamp > part->latest ? timestamp : part->latest;
    }
    part->end = world->log->end_offset;
    part->size = plog_active(world->log)->size;
}

static int64_t expected_start(const struct world *world, int64_t limit)
{
    const struct plog_config *config = &world->log->config;
    int64_t excess = plog_size(world->log) - config->retention_bytes, start = 0;
    int i = 0;
    for (; config->retention_bytes >= 0 && i < world->count; i++) {
        if (world->parts[i].end > limit || excess < world->parts[i].size)
            break;
        excess -= world->parts[i].size;
        start = world->parts[i].end;
    }
    for (; config->retention_ms >= 0 && i < world->count; i++) {
        if (world->parts[i].end > limit || NOW - world->parts[i].latest <= config->retention_ms)
            break;
        start = world->parts[i].end;
    }
    return start;
}

Test(retention, takes_what_kafka_takes)
{
    int all = 0, some = 0;
    for (uint64_t seed = 0; seed < 3000; seed++) {
        struct world world = {.prng = {seed}};
        open_log(&world);
        for (int64_t i = draw(&world, SEGMENTS_MAX); i >= 0; i--) {
            cr_assert_eq(plog_roll(world.log), OK);
            write_segment(&world);
        }
        struct plog_config *config = &world.log->config;
        config->retention_bytes = draw(&world, 2) ? draw(&world, 3) * draw(&world, 1000) : -1;
        config->retention_ms = draw(&world, 2) ? draw(&world, NOW) : -1;
        int64_t end = world.log->end_offset, limit = draw(&world, 2) ? end : draw(&world, end + 1);
        int64_t start = expected_start(&world, limit);
        cr_assert_eq(plog_retain(world.log, NOW, limit), start > 0);
        cr_assert_eq(world.log->start_offset, start, "seed %lld", (long long)seed);
        cr_assert_eq(world.log->end_offset, end);
        cr_assert_leq(start, limit);
        cr_assert_eq(world.log->segments.items[0]->base, start);
        all += start == end;
        some += start > 0 && start < end;
        plog_close(world.log);
        memory_disk_free(&world.disk);
    }
    cr_assert(all > 100 && some > 100, "%d, %d", all, some);
}

Test(retention, begins_a_segment_by_the_time_of_the_records_or_else_by_ours)
{
    struct world world = {0};
    open_log(&world);
    world.log->config.segment_ms = 1000;
    append(world.log, 5000, 1, 0);
    append(world.log, 6000, 1, 99999);
    cr_assert_eq(world.log->segments.count, 1);
    append(world.log, 6001, 1, 99999);
    cr_assert_eq(world.log->segments.count, 2);
    cr_assert_eq(plog_roll(world.log), OK);
    append(world.log, -1, 1, 20000);
    append(world.log, -1, 1, 21000);
    cr_assert_eq(world.log->segments.count, 3);
    append(world.log, -1, 1, 21001);
    cr_assert_eq(world.log->segments.count, 4);
    plog_close(world.log);
    memory_disk_free(&world.disk);
}

/* DeleteRecords can end in the segment that is written to. It has to go once it is complete. */
Test(retention, what_was_deleted_leaves_the_disk)
{
    struct world world = {0};
    open_log(&world);
    append(world.log, 1, 100, 0);
    append(world.log, 2, 100, 0);
    plog_cut_start(world.log, 2);
    cr_assert_eq(world.log->segments.count, 1);
    cr_assert_eq(plog_roll(world.log), OK);
    append(world.log, 3, 100, 0);
    cr_assert(!plog_retain(world.log, NOW, 3), "the start has moved");
    cr_expect_eq(world.log->segments.items[0]->base, 2);
    cr_assert_eq(world.log->start_offset, 2);
    plog_close(world.log);
    memory_disk_free(&world.disk);
}

/* Kafka's indexes have no checksums. A bit that flips there must not make records older than they are. */
Test(retention, looks_into_the_log_before_it_believes_an_index)
{
    static const char index[] = "t-0/00000000000000000000.timeindex";
    struct world world = {0};
    open_log(&world);
    append(world.log, NOW - 10, LARGE_BYTES, 0);
    cr_assert_eq(plog_roll(world.log), OK);
    append(world.log, NOW, 100, 0);
    struct plog_config config = world.log->config;
    cr_assert_eq(plog_save(world.log), OK);
    plog_close(world.log);
    cr_assert_eq(world.disk.disk.ops->remove(&world.disk.disk, "t-0/00000000000000000000.digest"), OK);
    struct file *file;
    uint8_t time[8];
    size_t got;
    cr_assert_eq(world.disk.disk.ops->open(&world.disk.disk, index, 0, &file), OK);
    cr_assert(!file->ops->read(file, 0, time, sizeof time, &got) && get_be64(time) == NOW - 10);
    put_be64(time, get_be64(time) ^ 1 << 19);
    cr_assert_eq(file->ops->write(file, 0, time, sizeof time), OK);
    file_unref(file);
    config.retention_ms = 1000;
    struct plog_how how = {
        .disk = &world.disk.disk, .logger = &quiet, .dir = "t-0", .config = &config, .clean = true};
    cr_assert_eq(plog_open(&how, &world.log), OK);
    cr_expect_not(plog_retain(world.log, NOW, world.log->end_offset));
    cr_expect_eq(world.log->start_offset, 0);
    cr_expect(plog_retain(world.log, NOW + 995, world.log->end_offset) && world.log->start_offset == 1);
    plog_close(world.log);
    memory_disk_free(&world.disk);
}

static void search_truncated_time_index(int32_t payload, int64_t index_size, bool has_empty_digest)
{
    struct world world = {0};
    struct disk *disk = &world.disk.disk;
    open_log(&world);
    world.log->config.index_interval_bytes = 1;
    world.log->config.segment_bytes = 10 * LARGE_BYTES;
    for (int i = 0; i < 5; i++)
        append(world.log, NOW + i, payload, 0);
    cr_assert_eq(plog_roll(world.log), OK);
    append(world.log, NOW + 5, 10, 0);
    struct plog_config config = world.log->config;
    cr_assert_eq(plog_save(world.log), OK);
    plog_close(world.log);

    struct file *file;
    cr_assert_eq(disk->ops->remove(disk, "t-0/00000000000000000000.digest"), OK);
    if (has_empty_digest) {
        cr_assert_eq(disk->ops->open(disk, "t-0/00000000000000000000.digest", FILE_CREATE, &file), OK);
        file_unref(file);
    }
    cr_assert_eq(disk->ops->open(disk, "t-0/00000000000000000000.timeindex", 0, &file), OK);
    cr_assert_gt(file->ops->size(file), 24);
    cr_assert_eq(file->ops->truncate(file, index_size), OK);
    file_unref(file);

    struct plog_time found;
    struct plog_how how = {.disk = disk, .logger = &quiet, .dir = "t-0", .config = &config, .clean = true};
    cr_assert_eq(plog_open(&how, &world.log), OK);
    cr_assert_eq(plog_find_time(world.log, NOW + 3, INT64_MAX, &found), OK);
    cr_expect_eq(found.offset, 3);
    plog_close(world.log);
    memory_disk_free(&world.disk);
}

Test(retention, rebuilds_a_time_index_that_ends_inside_an_entry)
{
    search_truncated_time_index(10, 18, false);
    search_truncated_time_index(LARGE_BYTES, 18, false);
}

Test(retention, verifies_a_time_index_that_no_digest_covers)
{
    search_truncated_time_index(10, 12, false);
    search_truncated_time_index(LARGE_BYTES, 12, true);
}

/* Kafka's cleaner leaves such. */
Test(retention, an_empty_segment_protects_nothing_behind_it)
{
    struct world world = {0};
    struct file *file;
    open_log(&world);
    cr_assert_eq(plog_restart(world.log, 5), OK);
    append(world.log, NOW, 100, 0);
    cr_assert_eq(plog_roll(world.log), OK);
    append(world.log, NOW + 10, 100, 0);
    struct plog_config config = world.log->config;
    cr_assert_eq(plog_save(world.log), OK);
    plog_close(world.log);
    cr_assert_eq(
        world.disk.disk.ops->open(&world.disk.disk, "t-0/00000000000000000000.log", FILE_CREATE, &file), OK);
    file_unref(file);
    config.retention_ms = 1000;
    struct plog_how how = {
        .disk = &world.disk.disk, .logger = &quiet, .dir = "t-0", .config = &config, .clean = true};
    cr_assert_eq(plog_open(&how, &world.log), OK);
    cr_assert_eq(world.log->segments.count, 3);
    cr_expect_not(plog_retain(world.log, NOW, world.log->end_offset));
    cr_expect(plog_retain(world.log, NOW + 1005, world.log->end_offset) && world.log->start_offset == 6);
    plog_close(world.log);
    memory_disk_free(&world.disk);
}

/* Records can bear the date of a day. All of its segments go at once then, while everybody waits. */
Test(retention, does_not_read_what_it_deletes)
{
    static const struct plog_config config = {.segment_bytes = 4 << 20,
                                              .segment_ms = INT64_MAX,
                                              .index_interval_bytes = 4096,
                                              .segment_index_bytes = 1 << 20,
                                              .retention_ms = 1000,
                                              .retention_bytes = -1,
                                              .remove = true};
    struct disk *disk = disk_begin(1);
    struct plog *log;
    cr_assert_eq(
        plog_open(&(struct plog_how){.disk = disk, .logger = &quiet, .dir = "/t-0", .config = &config}, &log),
        OK);
    while (plog_size(log) < 2 << 20)
        append(log, 5, 200, 0);
    int64_t before = ((struct sim_disk *)(void *)disk)->reads;
    cr_assert(plog_retain(log, NOW, log->end_offset) && log->start_offset == log->end_offset);
    cr_expect_lt(((struct sim_disk *)(void *)disk)->reads - before, 10, "each reads up to 64 KiB");
    plog_close(log);
    disk_end();
}

/* Each log is looked at every few minutes, and there may be thousands. */
Test(retention, needs_no_index_to_keep_a_segment)
{
    struct world world = {0};
    open_log(&world);
    world.log->config.retention_ms = 1000;
    append(world.log, NOW, 100, 0);
    cr_assert_eq(plog_roll(world.log), OK);
    append(world.log, NOW, 100, 0);
    struct plog_config config = world.log->config;
    cr_assert_eq(plog_save(world.log), OK);
    plog_close(world.log);
    struct plog_how how = {
        .disk = &world.disk.disk, .logger = &quiet, .dir = "t-0", .config = &config, .clean = true};
    cr_assert_eq(plog_open(&how, &world.log), OK);
    cr_assert_not(plog_retain(world.log, NOW, world.log->end_offset));
    cr_expect_not(world.log->segments.items[0]->indexed);
    plog_close(world.log);
    memory_disk_free(&world.disk);
}
