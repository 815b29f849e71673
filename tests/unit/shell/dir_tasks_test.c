/* dir_tasks_test.c - the order of a directory's deferred tasks, and which calls wait for them. */
#include "broker/shell/dir_tasks.h"

#include "broker/shell/file_jobs.h"
#include "broker/shell/shell.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <unistd.h>

enum { MANY = 20000, DIRS = 3 };

struct counted {
    struct disk_task task;
    int *count; /* Of its directory's tasks that have run. */
    int number;
};

static void count(struct disk_task *task)
{
    struct counted *self = container_of(task, struct counted, task);
    verify(*self->count == self->number);
    ++*self->count;
    mem_free(self);
}

static void defer(const char *dir, int *counter, int number)
{
    struct counted *self = mem_alloc(sizeof *self);
    *self = (struct counted){{.run = count}, counter, number};
    disk_defer(&shell_disk, dir, &self->task);
}

static struct job_pool *attach_pool(int threads)
{
    static struct shell shell;
    shell_init(&shell);

    struct job_pool *pool = job_pool_new(shell.base, threads, NULL);
    job_pool_prestart(pool, 1);
    file_jobs_attach(pool);
    return pool;
}

static void ignore_name(void *context, const char *name)
{
    (void)context;
    (void)name;
}

Test(dir_tasks, each_call_on_a_name_comes_after_the_tasks_of_its_directory)
{
    struct disk *disk = &shell_disk;
    struct file *file;
    int done = 0, elsewhere = 0, next = 0;
    attach_pool(0); /* None of its jobs ever starts. */
    defer("/proc/none/t-1", &elsewhere, 0);

    defer("/proc/none/t-0", &done, next++);
    cr_assert(path_is_gone(disk, "/proc/none/t-0/a"));
    cr_assert_eq(done, 0);
    cr_assert_eq(disk->ops->open(disk, "/proc/none/t-0/a", 0, &file), ERR_MISSING);
    cr_assert_eq(done, next);

    defer("/proc/none/t-0", &done, next++);
    cr_assert_eq(disk->ops->list(disk, "/proc/none/t-0", ignore_name, NULL), ERR_MISSING);
    cr_assert_eq(done, next);

    defer("/proc/none/t-0", &done, next++);
    cr_assert_eq(disk->ops->rename(disk, "/proc/none/t-0", "/proc/none/t-0.x-delete"), ERR_MISSING);
    cr_assert_eq(done, next);

    defer("/proc/none/t-0", &done, next++);
    cr_assert_eq(disk->ops->remove(disk, "/proc/none/t-0/a"), ERR_MISSING);
    cr_assert_eq(done, next);

    defer("/proc/none/t-0", &done, next++);
    cr_assert_eq(disk->ops->sync_dir(disk, "/proc/none/t-0"), ERR_MISSING);
    cr_assert_eq(done, next);

    cr_assert_eq(elsewhere, 0);
    cr_assert_eq(disk->ops->sync_all(disk, "/proc/none"), ERR_MISSING);
    cr_assert_eq(elsewhere, 1);
}

Test(dir_tasks, the_sync_of_a_journal_comes_after_the_tasks_of_the_logs_beside_it)
{
    char path[64];
    struct file *file;
    int done = 0;
    attach_pool(0);
    snprintf(path, sizeof path, "/dev/shm/cairn-journal-%d", (int)getpid());
    cr_assert_eq(shell_disk.ops->open(&shell_disk, path, FILE_CREATE | FILE_JOURNAL, &file), OK);
    cr_assert_eq(shell_disk.ops->remove(&shell_disk, path), OK);

    defer("/dev/shm/t-0", &done, 0);
    cr_assert_eq(file->ops->sync_all(file), OK);
    cr_assert_eq(done, 1);
    file_unref(file);
}

Test(dir_tasks, another_thread_runs_its_task_at_once_after_the_earlier_ones)
{
    int done = 0;
    attach_pool(0);
    defer("/a", &done, 0);

    file_jobs_attach(NULL);
    defer("/a", &done, 1);
    cr_assert_eq(done, 2);
}

Test(dir_tasks, jobs_and_waiting_callers_keep_the_order_and_leave_no_task)
{
    static const char *const dirs[DIRS] = {"/a/t-0", "/a/t-1", "/b/t-0"};
    int done[DIRS] = {0};
    struct job_pool *pool = attach_pool(2);

    for (int i = 0; i < DIRS * MANY; i++) {
        defer(dirs[i % DIRS], &done[i % DIRS], i / DIRS);
        if (i % 101 == 0) {
            disk_finish(&shell_disk, dirs[i % DIRS]);
            cr_assert_eq(done[i % DIRS], i / DIRS + 1);
        }
    }

    job_pool_free(pool);
    file_jobs_attach(NULL);
    for (int i = 0; i < DIRS; i++)
        cr_assert_eq(done[i], MANY);
}
