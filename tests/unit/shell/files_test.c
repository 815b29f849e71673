/* files_test.c - files of Linux, as the node gets them from the shell. */
#define _GNU_SOURCE
#include "broker/shell/shell.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

enum { PAGE = 4096, PAGES = 1024, HOT = 256, HOT_END = 512, WINDOW = 64 * 1024 };

/* How many pages of it are in memory. */
static int count_resident(int fd, int from, int to)
{
    unsigned char in_memory[PAGES];
    int count = 0;
    void *map = mmap(NULL, PAGES * PAGE, PROT_READ, MAP_SHARED, fd, 0);
    cr_assert_neq(map, MAP_FAILED);
    cr_assert_eq(mincore(map, PAGES * PAGE, in_memory), 0);
    munmap(map, PAGES * PAGE);
    for (int i = from; i < to; i++)
        count += in_memory[i] & 1;
    return count;
}

/* A page that was read a moment ago can be held by the processor that read it. Others cannot forget it. */
static void stay_on_this_processor(void)
{
    cpu_set_t here;
    CPU_ZERO(&here);
    CPU_SET(sched_getcpu(), &here);
    cr_assert_eq(sched_setaffinity(0, sizeof here, &here), 0);
}

static void check_passing_reads(int flags)
{
    char path[] = "/var/tmp/cairn-XXXXXX";
    static char data[PAGES * PAGE], back[WINDOW];
    int fd = mkstemp(path);
    struct file *file;
    cr_assert_geq(fd, 0);
    stay_on_this_processor();
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (char)(i * 7 + i / PAGE);
    cr_assert_eq(write(fd, data, sizeof data), (ssize_t)sizeof data);
    cr_assert_eq(fsync(fd), 0);
    posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
    bool forgets = count_resident(fd, 0, PAGES) == 0; /* Some file systems are nothing but memory. */
    for (int page = HOT; page < HOT_END; page++)
        cr_assert_eq(pread(fd, back, PAGE, page * PAGE), PAGE);
    cr_assert_eq(shell_disk.ops->open(&shell_disk, path, FILE_READ_ONLY | flags, &file), OK);
    unlink(path);
    for (size_t at = 0, got; at < sizeof data; at += got) {
        cr_assert_eq(file->ops->read(file, (int64_t)at, back, WINDOW, &got), OK);
        cr_assert(got > 0 && memcmp(back, data + at, got) == 0, "at %zu", at);
    }
    if (forgets) {
        cr_expect_eq(count_resident(fd, 0, HOT), 0);
        cr_expect_eq(count_resident(fd, HOT_END, PAGES), 0);
    }
    cr_expect_gt(count_resident(fd, HOT, HOT_END), (HOT_END - HOT) / 2);
    size_t got;
    cr_expect_eq(file->ops->read(file, PAGES * PAGE - 5, back, WINDOW, &got), OK);
    cr_expect_eq(got, 5);
    cr_expect_eq(file->ops->read(file, 7, back, WINDOW - 10, &got), OK);
    cr_expect(got == WINDOW - 10 && memcmp(back, data + 7, got) == 0);
    cr_expect(file->ops->read(file, PAGES * PAGE + 1, back, WINDOW, &got) == OK && got == 0);
    file_unref(file);
    close(fd);
}

Test(files, who_only_passes_leaves_in_memory_what_was_there)
{
    check_passing_reads(FILE_PASSING);
}

Test(files, direct_reads_leave_in_memory_what_was_there)
{
    check_passing_reads(FILE_DIRECT);
}
