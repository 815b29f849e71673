/* prefetch_test.c - when a file is prefetched, how far, and what a failed read reports. */
#include "broker/shell/prefetch.h"

#include "broker/shell/shell.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

static const int64_t MIB = 1 << 20;

static struct shell shell;
static struct file *file;
static struct prefetch *prefetch;

static void open_sparse_file(void)
{
    char path[] = "/var/tmp/cairn-XXXXXX";
    int fd = mkstemp(path);
    cr_assert(fd >= 0 && ftruncate(fd, 40 * MIB) == 0);
    close(fd);
    shell_init(&shell);
    cr_assert_eq(shell_disk.ops->open(&shell_disk, path, FILE_READ_ONLY, &file), OK);
    unlink(path);
    prefetch = shell_file_prefetch(file);
}

static void close_file(void)
{
    shell_free(&shell);
    cr_assert_eq(file->refs, 1);
    file_unref(file);
}

TestSuite(prefetch, .init = open_sparse_file, .fini = close_file);

/* Returns the end of what is prefetched, in MiB, when the jobs are done. */
static int64_t send_mib(int64_t pos, int64_t size)
{
    prefetch_on_send(shell.pool, file, pos * MIB, (size_t)(size * MIB));
    while (prefetch->job_count > 0)
        event_base_loop(shell.base, EVLOOP_ONCE);
    return prefetch->end / MIB;
}

Test(prefetch, follows_a_sequential_reader_after_a_miss)
{
    cr_expect_eq(send_mib(0, 1), 0);
    prefetch->missed = true;
    cr_expect_eq(send_mib(1, 2), 5);
    cr_expect_eq(send_mib(2, 1), 5); /* The rest of the same response. */
    cr_expect_eq(send_mib(3, 2), 7);
    cr_expect_eq(send_mib(0, 2), 7); /* Other readers, whose data is cached. */
    cr_expect_eq(send_mib(20, 2), 7);
}

Test(prefetch, stops_at_its_limit_and_at_the_end_of_the_file)
{
    prefetch->missed = true;
    cr_expect_eq(send_mib(0, 30), PREFETCH_BYTES_MAX / MIB);
    cr_expect_eq(send_mib(30, 10), 40);
}

Test(prefetch, a_file_has_two_jobs_at_most)
{
    for (int i = 0; i < 10; i++) {
        prefetch->missed = true;
        prefetch_on_send(shell.pool, file, 4 * MIB * i, (size_t)MIB);
    }
    cr_expect_eq(prefetch->job_count, 2);
}

Test(prefetch, a_range_is_read_with_and_without_a_free_descriptor)
{
    struct rlimit limit;
    cr_assert_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    const rlim_t limits[] = {0, limit.rlim_cur};
    for (size_t i = 0; i < countof(limits); i++) {
        limit.rlim_cur = limits[i];
        cr_assert_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
        cr_expect_eq(prefetch_range(file, 39 * MIB + 1, (size_t)MIB - 1), 0);
        cr_expect_eq(prefetch_range(file, 39 * MIB + 1, (size_t)MIB), ENODATA);
    }
}
