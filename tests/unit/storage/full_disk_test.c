/* full_disk_test.c - a disk that is full now and then: what was refused leaves no trace, what was taken
 * stays. */
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>

static void must_be_alike(struct world *world)
{
    seen_list mine = {0}, twins = {0};
    cr_assert_eq(world->log->end_offset, world->twin->end_offset);
    read_committed(world->log, 0, &mine);
    read_committed(world->twin, 0, &twins);
    cr_assert_eq(mine.count, twins.count);
    for (size_t i = 0; i < mine.count; i++)
        cr_assert(mine.items[i].offset == twins.items[i].offset &&
                  mine.items[i].value == twins.items[i].value);
    cr_assert_eq(world->log->epochs.list.count, world->twin->epochs.list.count);
    vec_free(&mine);
    vec_free(&twins);
}

/* Now there is room, now there is none, and flushing goes on as it can. */
static void flush(struct world *world)
{
    struct plog_flush flush;
    world->disk.room = draw(world, 3) ? -1 : draw(world, 100);
    plog_flush_begin(world->log, &flush, draw(world, 2));
    plog_flush_work(&flush);
    cr_assert(!flush.err || flush.err == ERR_FULL);
    plog_flush_end(world->log, &flush);
    world->disk.room = -1;
}

static void open_again(struct world *world)
{
    int64_t flushed = world->log->recovery_point;
    world->disk.room = draw(world, 2) ? -1 : draw(world, 400);
    bool clean = draw(world, 2) && plog_save(world->log) == OK;
    world->disk.room = -1;
    plog_close(world->log);
    struct plog_how how = {.disk = &world->disk.disk,
                           .logger = &(struct logger){0},
                           .dir = "log",
                           .config = &world->config,
                           .recovery_point = flushed,
                           .clean = clean};
    cr_assert_eq(plog_open(&how, &world->log), OK);
}

Test(full_disk, loses_nothing_and_keeps_no_halves)
{
    int refused = 0;
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct world world;
        begin_world(&world, seed);
        world.tight = true;
        for (int i = 0; i < 20; i++) {
            world.epoch += draw(&world, 2);
            write_some(&world, 1 + draw(&world, 10));
            if (draw(&world, 2))
                flush(&world);
            must_be_alike(&world);
            if (draw(&world, 4) == 0) {
                open_again(&world);
                must_be_alike(&world);
            }
        }
        refused += world.refused;
        end_world(&world);
    }
    cr_assert_gt(refused, 1000);
}

static enum err (*open_file)(struct disk *disk, const char *path, int flags, struct file **file);

static enum err open_no_note(struct disk *disk, const char *path, int flags, struct file **file)
{
    return text_ends_with(path, "/.syncing") ? ERR_SCARCE : open_file(disk, path, flags, file);
}

static int epochs_opened;

static enum err open_counting(struct disk *disk, const char *path, int flags, struct file **file)
{
    enum err err = open_file(disk, path, flags, file);
    epochs_opened += !err && text_ends_with(path, "/leader-epoch-checkpoint");
    return err;
}

/* Or the next one would want them in vain. */
Test(full_disk, a_flush_without_descriptors_keeps_none_for_itself)
{
    struct world world;
    struct plog_flush flush;
    begin_world(&world, 1);
    write_some(&world, 1);
    const struct disk_ops *real = world.disk.disk.ops;
    struct disk_ops poor = *real;
    open_file = poor.open;
    poor.open = open_no_note;
    world.disk.disk.ops = &poor;
    for (int i = 0; i < 3; i++) {
        plog_flush_begin(world.log, &flush, true);
        plog_flush_work(&flush);
        cr_assert_eq(flush.err, ERR_SCARCE);
        plog_flush_end(world.log, &flush);
    }
    for (size_t i = 0; i < world.log->dirty.count; i++)
        cr_assert_eq(world.log->dirty.items[i], plog_active(world.log)->file);
    poor.open = open_counting;
    plog_flush_begin(world.log, &flush, true);
    cr_assert(flush.epochs && flush.is_new);
    cr_assert_eq(epochs_opened, 0, "nor does one that waits for its turn");
    plog_flush_work(&flush);
    cr_assert_eq(epochs_opened, 1);
    world.disk.disk.ops = real;
    plog_flush_end(world.log, &flush);
    cr_assert_eq(world.log->recovery_point, world.log->end_offset);
    end_world(&world);
}

/* As somebody does who wants to make room. */
Test(full_disk, a_last_segment_that_was_removed_is_not_made_again_with_a_hole)
{
    struct world world;
    begin_world(&world, 1);
    write_some(&world, 1);
    plog_close_files(world.log);
    cr_assert_eq(world.log->disk->ops->remove(world.log->disk, plog_active(world.log)->path), OK);
    cr_assert_eq(plog_flush_now(world.log, true), ERR_MISSING);
    end_world(&world);
}
