/*
 * slow_syncs.c - delays some of a node's syncs, as a busy disk does, so that races show more often.
 *
 * With SLOW_SYNCS=N, one sync in N takes up to 40 ms longer, and one in 30 of those up to 250 ms.
 * tests/run.sh preloads it into all processes of a suite; it leaves other programs alone.
 *
 * With SYNC_DELAY_US=N, every sync of any program takes that much longer, as on a cloud volume.
 * A pwrite() to a descriptor with O_DSYNC counts as a sync.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SHORT_US = 40000, LONG_US = 250000, LONG_ONE_IN = 30 };

static void delay_sync(void)
{
    const char *delay_us = getenv("SYNC_DELAY_US");
    if (delay_us)
        usleep((unsigned)strtoul(delay_us, NULL, 10));

    const char *one_in = getenv("SLOW_SYNCS");
    if (!one_in || strcmp(program_invocation_short_name, "cairn") != 0)
        return;

    if (arc4random_uniform((unsigned)strtoul(one_in, NULL, 10)) == 0)
        usleep(arc4random_uniform(arc4random_uniform(LONG_ONE_IN) ? SHORT_US : LONG_US));
}

int fdatasync(int fildes)
{
    delay_sync();
    return (int)syscall(SYS_fdatasync, fildes);
}

int fsync(int fd)
{
    delay_sync();
    return (int)syscall(SYS_fsync, fd);
}

int syncfs(int fd)
{
    delay_sync();
    return (int)syscall(SYS_syncfs, fd);
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    int flags = fcntl(fd, F_GETFL);
    if (flags >= 0 && (flags & O_DSYNC))
        delay_sync();

    return syscall(SYS_pwrite64, fd, buf, n, offset);
}
