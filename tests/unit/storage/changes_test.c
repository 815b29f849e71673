/* changes_test.c - a log whose files change on a slow background thread, beside a twin whose files do not. */
#include "storage/plog_changes.h"

#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>

enum { SEEDS = 150, STEPS = 40, SEGMENT_BYTES = 2000 };

/* The tasks of the directory "log" wait until the test, or a call that names one of its files, runs them. */
static struct slow_disk {
    struct world world;
    struct disk_ops ops;
    const struct disk_ops *real;
    VEC(struct disk_task *) tasks;
    bool is_in_task, is_crashing;
    int direct_calls; /* Calls outside tasks that name one of its files. */
    enum err rename_error, remove_error;
    const char *failing_path; /* Only its rename has that error; NULL: all do. */
} slow;                       /* NOLINT(cppcoreguidelines-avoid-non-const-global-variables) */

static void run_tasks(size_t count)
{
    for (; count > 0 && slow.tasks.count > 0; count--) {
        struct disk_task *task = slow.tasks.items[0];
        vec_remove(&slow.tasks, 0);
        slow.is_in_task = true;
        task->run(task);
        slow.is_in_task = false;
    }
}

static enum err begin_call(const char *path)
{
    if (strncmp(path, "log", strlen("log")) != 0)
        return OK;

    if (!slow.is_in_task) {
        slow.direct_calls++;
        run_tasks(SIZE_MAX);
    }
    return slow.is_crashing ? ERR_IO : OK;
}

static enum err slow_open(struct disk *disk, const char *path, int flags, struct file **file)
{
    enum err err = begin_call(path);
    return err ? err : slow.real->open(disk, path, flags, file);
}

static enum err slow_rename(struct disk *disk, const char *from, const char *to)
{
    bool is_meant = !slow.failing_path || strcmp(from, slow.failing_path) == 0;
    enum err err = err_worse(begin_call(from), is_meant ? slow.rename_error : OK);
    return err ? err : slow.real->rename(disk, from, to);
}

static enum err slow_remove(struct disk *disk, const char *path)
{
    enum err err = err_worse(begin_call(path), slow.remove_error);
    return err ? err : slow.real->remove(disk, path);
}

static enum err slow_list(struct disk *disk, const char *path, void (*each)(void *, const char *),
                          void *context)
{
    enum err err = begin_call(path);
    return err ? err : slow.real->list(disk, path, each, context);
}

static void slow_defer(struct disk *disk, const char *dir, struct disk_task *task)
{
    (void)disk;
    if (strcmp(dir, "log") == 0)
        vec_push(&slow.tasks, task);
    else
        task->run(task);
}

static void slow_finish(struct disk *disk, const char *dir)
{
    (void)disk;
    begin_call(dir);
}

static bool slow_lacks(struct disk *disk, const char *path)
{
    return !map_get_str(&container_of(disk, struct memory_disk, disk)->files, str_of(path));
}

static struct world *begin(uint64_t seed)
{
    slow = (struct slow_disk){0};
    begin_world(&slow.world, seed);
    slow.world.config.segment_bytes = SEGMENT_BYTES;
    slow.world.log->config.segment_bytes = slow.world.twin->config.segment_bytes = SEGMENT_BYTES;

    slow.real = slow.world.disk.disk.ops;
    slow.ops = *slow.real;
    slow.ops.open = slow_open;
    slow.ops.rename = slow_rename;
    slow.ops.remove = slow_remove;
    slow.ops.list = slow_list;
    slow.ops.lacks = slow_lacks;
    slow.ops.defer = slow_defer;
    slow.ops.finish = slow_finish;
    slow.world.disk.disk.ops = &slow.ops;
    return &slow.world;
}

static void end(void)
{
    run_tasks(SIZE_MAX);
    vec_free(&slow.tasks);
    end_world(&slow.world);
}

/* The pending tasks have no effect, and the next process opens the log. */
static void crash(struct world *world)
{
    int64_t recovery_point = world->log->recovery_point;
    slow.is_crashing = true;
    run_tasks(SIZE_MAX);
    slow.is_crashing = false;

    plog_close(world->log);
    cr_assert_eq(open_log(world, "log", recovery_point, &world->log), OK);
}

static void assert_equals_twin(struct world *world)
{
    seen_list mine = {0}, twins = {0};
    cr_assert_eq(world->log->end_offset, world->twin->end_offset);
    cr_assert_eq(stable_offset(world->log), stable_offset(world->twin));
    read_committed(world->log, 0, &mine);
    read_committed(world->twin, 0, &twins);

    cr_assert_eq(mine.count, twins.count);
    for (size_t i = 0; i < mine.count; i++) {
        cr_assert_eq(mine.items[i].offset, twins.items[i].offset);
        cr_assert_eq(mine.items[i].value, twins.items[i].value);
    }
    vec_free(&mine);
    vec_free(&twins);
}

static int count_files(const char *ending)
{
    int count = 0;
    struct str path;
    void *inode;
    for (size_t at = 0; map_next_key(&slow.world.disk.files, &at, &path, &inode);) {
        char *text = mem_copy_text(path.data, (size_t)path.size);
        count += strncmp(text, "log/", strlen("log/")) == 0 && text_ends_with(text, ending);
        mem_free(text);
    }
    return count;
}

static void append_plain(struct world *world, int64_t offset)
{
    static const uint8_t key[] = "key-1", value[] = "1";
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf batch = {0};
    batch_add(&writer, &(struct record_data){
                           .timestamp = 1, .key = {key, sizeof key - 1}, .value = {value, sizeof value - 1}});
    batch_finish(&writer, &meta, &batch);
    batch_stamp(batch.data, offset, world->epoch);

    cr_assert_eq(plog_append(world->log, batch.data, batch.size, 0), OK);
    cr_assert_eq(plog_append(world->twin, batch.data, batch.size, 0), OK);
    buf_free(&writer.records);
    buf_free(&batch);
}

/* Afterwards the tasks of the roll are pending, and the new segment has one batch. */
static void append_until_roll(struct world *world)
{
    for (size_t count = world->log->segments.count; world->log->segments.count == count;) {
        run_tasks(SIZE_MAX);
        append_plain(world, world->log->end_offset);
    }
}

Test(changes, appends_rolls_and_retention_make_no_call_on_a_name)
{
    struct world *world = begin(1);
    for (int i = 0; i < 3; i++)
        append_until_roll(world);
    plog_cut_start(world->log, world->log->segments.items[2]->base);
    cr_assert_eq(slow.direct_calls, 0);

    cr_assert_eq(plog_finish_changes(world->log), OK);
    cr_assert_eq(count_files(".log"), 2);
    cr_assert_eq(count_files(".log.deleted"), 2);
    cr_assert_geq(world->log->garbage.count, 2);
    end();
}

Test(changes, a_start_finds_the_records_of_a_segment_that_has_no_name_yet)
{
    struct world *world = begin(1);
    append_until_roll(world);
    cr_assert_eq(count_files(".log"), 1);

    crash(world);
    cr_assert_eq(count_files(".log"), 2);
    cr_assert_eq(count_files(".next.tmp"), 0);
    assert_equals_twin(world);
    end();
}

Test(changes, a_first_batch_after_a_gap_waits_for_the_name)
{
    struct world *world = begin(1);
    while (!world->log->is_preparing)
        append_plain(world, world->log->end_offset);
    run_tasks(SIZE_MAX);

    int64_t base = world->log->end_offset;
    cr_assert_eq(plog_roll(world->log), OK);
    append_plain(world, base + 3);
    crash(world);
    cr_assert_eq(plog_active(world->log)->base, base);
    assert_equals_twin(world);
    end();
}

Test(changes, a_prepared_file_that_was_removed_gets_no_records)
{
    struct world *world = begin(1);
    while (!world->log->is_preparing)
        append_plain(world, world->log->end_offset);
    cr_assert_eq(slow_remove(&world->disk.disk, "log/00000000000000000000.next.tmp"), OK);

    append_until_roll(world);
    crash(world);
    assert_equals_twin(world);
    end();
}

Test(changes, a_clean_shutdown_leaves_no_prepared_file)
{
    struct world *world = begin(1);
    while (!world->log->is_preparing)
        append_plain(world, world->log->end_offset);

    cr_assert_eq(plog_save(world->log), OK);
    cr_assert_eq(count_files(".tmp"), 0);
    end();
}

Test(changes, no_recovery_point_passes_an_index_that_could_not_be_written)
{
    struct world *world = begin(1);
    append_until_roll(world);

    struct plog_flush flush;
    plog_flush_begin(world->log, &flush, true);
    world->disk.room = 0;
    run_tasks(SIZE_MAX);
    world->disk.room = -1;
    plog_collect_changes(world->log);
    plog_flush_work(&flush);
    cr_assert_eq(flush.err, ERR_FULL);
    plog_flush_end(world->log, &flush);
    cr_assert_eq(world->log->recovery_point, 0);

    cr_assert_eq(plog_flush_now(world->log, true), OK);
    cr_assert_eq(world->log->recovery_point, world->log->end_offset);
    cr_assert_eq(segment_digested_end(world->log->segments.items[0]), plog_active(world->log)->base);
    cr_assert_eq(count_files(".snapshot"), 1);
    end();
}

Test(changes, after_a_failed_rename_nothing_is_deleted_and_a_start_has_all_records)
{
    struct world *world = begin(1);
    append_until_roll(world);
    plog_cut_start(world->log, plog_active(world->log)->base);
    slow.rename_error = ERR_FULL;
    run_tasks(1);
    slow.rename_error = OK;

    cr_assert_eq(plog_flush_now(world->log, true), ERR_IO);
    cr_assert_eq(plog_roll(world->log), ERR_IO);
    crash(world);
    assert_equals_twin(world);
    end();
}

/* Two closed segments expire, and the first cannot be renamed. */
static struct world *expire_with_error(enum err error)
{
    struct world *world = begin(1);
    append_until_roll(world);
    append_until_roll(world);
    cr_assert_eq(plog_finish_changes(world->log), OK);
    cr_assert_eq(world->log->segments.count, 3);

    slow.failing_path = "log/00000000000000000000.log";
    slow.rename_error = error;
    plog_cut_start(world->log, plog_active(world->log)->base);
    run_tasks(SIZE_MAX);
    slow.rename_error = OK;
    return world;
}

Test(changes, a_segment_that_cannot_be_deleted_leaves_no_hole_after_it)
{
    struct world *world = expire_with_error(ERR_IO);
    cr_expect_eq(plog_finish_changes(world->log), ERR_IO);

    crash(world);
    assert_equals_twin(world);
    end();
}

Test(changes, a_full_disk_deletes_a_segment_without_a_rename)
{
    struct world *world = expire_with_error(ERR_FULL);
    cr_expect_eq(plog_finish_changes(world->log), OK);
    cr_expect_eq(count_files(".log"), 1);
    end();
}

Test(changes, no_segment_is_deleted_while_the_name_of_the_range_claims_it)
{
    struct world *world = begin(1);
    world->log->keeps_range = true;
    append_until_roll(world);
    cr_assert_eq(plog_flush_now(world->log, true), OK);

    plog_cut_start(world->log, plog_active(world->log)->base);
    slow.rename_error = slow.remove_error = ERR_IO;
    run_tasks(1);
    slow.rename_error = slow.remove_error = OK;
    cr_expect_eq(plog_finish_changes(world->log), ERR_IO);

    crash(world);
    cr_expect_not(world->log->found_holes);
    end();
}

Test(changes, a_crash_after_any_task_loses_no_record)
{
    int unnamed = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world *world = begin(seed);
        for (int step = 0; step < STEPS; step++) {
            world->epoch += draw(world, 4) == 0;
            write_some(world, 1 + draw(world, 4));
            run_tasks((size_t)draw(world, 4));
            if (draw(world, 8) == 0)
                cr_assert_eq(plog_flush_now(world->log, draw(world, 2)), OK);
            if (draw(world, 6) > 0)
                continue;

            unnamed += (size_t)count_files(".log") < world->log->segments.count;
            crash(world);
            assert_equals_twin(world);
            cr_assert(epochs_eq(&world->log->epochs, &world->twin->epochs));
        }
        end();
    }
    cr_assert_gt(unnamed, 10);
}

/* ---- truncations and aborted transactions ---- */

Test(changes, a_truncation_leaves_the_files_to_its_tasks_and_an_append_waits_for_them)
{
    struct world *world = begin(1);
    append_until_roll(world);
    append_until_roll(world);
    cr_assert_eq(plog_finish_changes(world->log), OK);

    int64_t offset = world->log->segments.items[1]->base + 1;
    cr_assert_eq(plog_begin_cut(world->log, offset), OK);
    cr_assert_eq(plog_cut_end(world->twin, offset), OK);
    cr_assert(plog_is_truncating(world->log));
    cr_assert_eq(count_files(".log"), 3);
    cr_assert_gt(plog_active(world->log)->file->ops->size(plog_active(world->log)->file),
                 plog_active(world->log)->size);

    append_plain(world, offset);
    cr_assert_not(plog_is_truncating(world->log));
    cr_assert_eq(count_files(".log"), 2);
    crash(world);
    assert_equals_twin(world);
    end();
}

Test(changes, a_restart_makes_no_call_on_a_name)
{
    struct world *world = begin(1);
    append_until_roll(world);
    run_tasks(SIZE_MAX);

    cr_assert_eq(plog_begin_restart(world->log, 1000), OK);
    run_tasks(SIZE_MAX);
    cr_assert_not(plog_is_truncating(world->log));
    append_plain(world, 1000);
    cr_assert_eq(slow.direct_calls, 0);
    cr_assert_eq(count_files(".log"), 1);
    end();
}

Test(changes, no_append_follows_a_truncation_that_has_failed)
{
    struct world *world = begin(1);
    append_until_roll(world);
    cr_assert_eq(plog_finish_changes(world->log), OK);
    cr_assert_eq(plog_begin_cut(world->log, 1), OK);
    slow.rename_error = ERR_FULL;
    run_tasks(SIZE_MAX);
    slow.rename_error = OK;

    struct buf batch = {0};
    txn_marker_write(1, 0, (struct txn_marker){true, 1}, 0, &batch);
    batch_stamp(batch.data, 1, world->epoch);
    cr_assert_not(plog_is_truncating(world->log));
    cr_assert_eq(plog_append(world->log, batch.data, batch.size, 0), ERR_IO);
    buf_free(&batch);
    end();
}

Test(changes, a_crash_during_a_truncation_keeps_the_records_before_it)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world *world = begin(seed);
        for (int step = 0; step < STEPS; step++) {
            world->epoch += draw(world, 4) == 0;
            write_some(world, 1 + draw(world, 4));
        }

        int64_t offset = 1 + draw(world, (int)world->log->end_offset - 1);
        cr_assert_eq(plog_begin_cut(world->log, offset), OK);
        int64_t end_offset = world->log->end_offset;
        run_tasks((size_t)draw(world, (int)slow.tasks.count + 1));
        crash(world);

        cr_assert_geq(world->log->end_offset, end_offset);
        cr_assert_eq(plog_cut_end(world->twin, world->log->end_offset), OK);
        assert_equals_twin(world);
        end();
    }
}

Test(changes, aborted_transactions_make_no_call_on_a_name_and_survive_a_flush)
{
    struct world *world = begin(1);
    world->log->config.segment_bytes = world->twin->config.segment_bytes = 1 << 20;
    while (plog_active(world->log)->aborted.count < 3)
        write_some(world, 1);
    cr_assert_eq(count_files(".txnindex"), 0);
    cr_assert_eq(slow.direct_calls, 0);

    run_tasks(SIZE_MAX);
    while (plog_active(world->log)->aborted.count < 6)
        write_some(world, 1);
    cr_assert_eq(slow.tasks.count, 0);
    cr_assert_eq(slow.direct_calls, 0);

    cr_assert_eq(plog_roll(world->log), OK);
    cr_assert_eq(plog_flush_now(world->log, true), OK);
    crash(world);
    assert_equals_twin(world);
    end();
}

Test(changes, retention_rolls_once_the_next_segment_is_prepared)
{
    struct world *world = begin(1);
    world->log->config.remove = true;
    world->log->config.retention_ms = 1;
    append_plain(world, 0);

    cr_assert_not(plog_retain(world->log, 1000, INT64_MAX));
    cr_assert(world->log->is_roll_due);
    run_tasks(SIZE_MAX);
    cr_assert(plog_retain(world->log, 1000, INT64_MAX));
    cr_assert_eq(world->log->start_offset, 1);
    cr_assert_eq(slow.direct_calls, 0);
    end();
}
