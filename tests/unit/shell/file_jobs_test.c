/* file_jobs_test.c - which calls an event loop leaves to a background thread, and how many. */
#include "broker/shell/file_jobs.h"

#include "broker/shell/file_cache.h"
#include "broker/shell/shell.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <unistd.h>

static struct shell shell;
static struct job_pool *pool;
static char dir[] = "/var/tmp/cairn-XXXXXX";

static void begin(void)
{
    cr_assert(mkdtemp(dir) && chdir(dir) == 0);
    file_cache_start(file_cache_limits_for(1024, 768));
    shell_init(&shell);

    /* No job of this pool ever starts. */
    pool = job_pool_new(shell.base, 0, NULL);
    job_pool_prestart(pool, 1);
    file_jobs_attach(pool);
}

static void end(void)
{
    file_jobs_attach(NULL);
    unlink("a");
    unlink("b");
    cr_assert_eq(rmdir(dir), 0);
}

TestSuite(file_jobs, .init = begin, .fini = end);

static int64_t open_files(void)
{
    struct usage usage;
    shell.env.ops->usage(&shell.env, &usage);
    return usage.open_files;
}

static struct file *create(const char *name)
{
    struct file *file;
    cr_assert_eq(shell_disk.ops->open(&shell_disk, name, FILE_CREATE, &file), OK);
    return file;
}

static void delete_while_open(void)
{
    struct file *file = create("./a");
    cr_assert_eq(shell_disk.ops->remove(&shell_disk, "./a"), OK);
    file_unref(file);
}

Test(file_jobs, a_loop_closes_deleted_files_only_beyond_the_limit)
{
    int64_t before = open_files();
    file_unref(create("./a"));
    cr_assert_eq(open_files(), before);

    for (int i = 0; i < 2 * FILE_JOBS_MAX; i++)
        delete_while_open();
    cr_assert_eq(open_files(), before + FILE_JOBS_MAX);
}

Test(file_jobs, a_replaced_file_outlives_the_rename)
{
    int64_t before = open_files();
    file_unref(create("./a"));
    cr_assert_eq(shell_disk.ops->rename(&shell_disk, "./a", "./b"), OK);
    cr_assert_eq(open_files(), before);

    file_unref(create("./a"));
    cr_assert_eq(shell_disk.ops->rename(&shell_disk, "./a", "./b"), OK);
    cr_assert_eq(open_files(), before + 1);
    cr_assert_eq(shell_disk.ops->rename(&shell_disk, "./a", "./b"), ERR_MISSING);
}

Test(file_jobs, only_a_write_that_fills_a_range_starts_writeback)
{
    struct file *file = create("./a");
    cr_assert_eq(file->ops->write(file, WRITEBACK_BYTES - 2, "x", 1), OK);
    cr_assert_eq(file->refs, 1);

    cr_assert_eq(file->ops->write(file, WRITEBACK_BYTES - 1, "x", 1), OK);
    cr_assert_eq(file->ops->write(file, WRITEBACK_BYTES, "x", 1), OK);
    cr_assert_eq(file->refs, 2);
    file_unref(file);
}

Test(file_jobs, the_jobs_leave_no_descriptor_open)
{
    int64_t before = open_files();
    struct job_pool *running = job_pool_new(shell.base, 1, NULL);
    file_jobs_attach(running);

    struct file *file = create("./b");
    cr_assert_eq(file->ops->write(file, WRITEBACK_BYTES - 1, "x", 1), OK);
    file_unref(file);
    delete_while_open();

    job_pool_free(running);
    cr_assert_eq(open_files(), before);
}
