/*
 * bad_clock.c - a layer below processes that turns the wall clock of one of them, while it runs.
 *
 * The file that BAD_CLOCK names has two numbers of 64 bits: which process, and by how many seconds.
 *
 * Usage: LD_PRELOAD=bad_clock.so BAD_CLOCK=FILE cairn server ...
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *turned;
static __typeof__(&clock_gettime) real;
static pid_t self;

__attribute__((constructor)) static void begin(void)
{
    int fd = open(getenv("BAD_CLOCK"), O_RDONLY);
    turned = mmap(NULL, 2 * sizeof *turned, PROT_READ, MAP_SHARED, fd, 0);
    if (turned == MAP_FAILED)
        abort();
    close(fd);
    self = getpid();
    real = (__typeof__(real))dlsym(RTLD_NEXT, "clock_gettime");
}

int clock_gettime(clockid_t clock, struct timespec *time)
{
    int result = real(clock, time);
    if (clock == CLOCK_REALTIME && turned[0] == self)
        time->tv_sec += turned[1];
    return result;
}
