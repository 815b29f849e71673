/*
 * bad_clock.c - a layer below processes that turns the wall clock of one of them, while it runs.
 *
 * The file that BAD_CLOCK names has two numbers of 64 bits: which process (-1: all), and by how many seconds.
 * BAD_CLOCK_SECONDS turns it from the start of the process.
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
static int64_t from_start;

__attribute__((constructor)) static void begin(void)
{
    int fd = open(getenv("BAD_CLOCK"), O_RDONLY);
    turned = mmap(NULL, 2 * sizeof *turned, PROT_READ, MAP_SHARED, fd, 0);
    if (turned == MAP_FAILED)
        abort();
    close(fd);
    self = getpid();
    const char *seconds = getenv("BAD_CLOCK_SECONDS");
    from_start = seconds ? strtoll(seconds, NULL, 10) : 0;
    real = (__typeof__(real))dlsym(RTLD_NEXT, "clock_gettime");
}

int clock_gettime(clockid_t clock, struct timespec *time)
{
    int result = real(clock, time);
    if (clock == CLOCK_REALTIME)
        time->tv_sec += turned[0] == self || turned[0] == -1 ? turned[1] : from_start;
    return result;
}

/* OpenSSL reads the clock by this one. Another library may call it before begin(). */
time_t time(time_t *out)
{
    struct timespec now;
    if (!real)
        begin();

    clock_gettime(CLOCK_REALTIME, &now);
    if (out)
        *out = now.tv_sec;
    return now.tv_sec;
}
