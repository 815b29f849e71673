/*
 * slow_syncs.c - delays some of a node's syncs, as a busy disk does, so that races show more often.
 *
 * With SLOW_SYNCS=N, one sync in N takes up to 40 ms longer, and one in 30 of those up to 250 ms.
 * tests/run.sh preloads it into all processes of a suite; it leaves other programs alone.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SHORT_US = 40000, LONG_US = 250000, LONG_ONE_IN = 30 };

static void delay_at_times(void)
{
    const char *one_in = getenv("SLOW_SYNCS");
    if (!one_in || strcmp(program_invocation_short_name, "cairn") != 0)
        return;

    if (arc4random_uniform((unsigned)strtoul(one_in, NULL, 10)) == 0)
        usleep(arc4random_uniform(arc4random_uniform(LONG_ONE_IN) ? SHORT_US : LONG_US));
}

int fdatasync(int fildes)
{
    delay_at_times();
    return (int)syscall(SYS_fdatasync, fildes);
}

int fsync(int fd)
{
    delay_at_times();
    return (int)syscall(SYS_fsync, fd);
}
