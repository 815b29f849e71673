/*
 * counted_calls.c - a layer below processes that counts the work of scans, so that a test of growth needs no
 * clock.
 *
 * The file that COUNTED_CALLS names has two numbers of 64 bits, to which all processes add: the calls of
 * memcmp() and strcmp(), and the bytes that memmove() has moved.
 *
 * Usage: LD_PRELOAD=counted_calls.so COUNTED_CALLS=FILE cairn ...
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

struct counts {
    _Atomic uint64_t comparisons, moved_bytes;
};

static struct counts uncounted; /* Other libraries call before begin(). */
static struct counts *counts = &uncounted;

__attribute__((constructor)) static void begin(void)
{
    const char *path = getenv("COUNTED_CALLS");
    int fd = path ? open(path, O_RDWR) : -1;
    struct counts *shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (shared == MAP_FAILED)
        abort();

    close(fd);
    counts = shared;
}

int memcmp(const void *one, const void *other, size_t size)
{
    const unsigned char *a = one, *b = other;
    size_t i = 0;
    counts->comparisons++;

    while (i < size && a[i] == b[i])
        i++;
    return i < size ? a[i] - b[i] : 0;
}

int strcmp(const char *one, const char *other)
{
    size_t i = 0;
    counts->comparisons++;

    while (one[i] && one[i] == other[i])
        i++;
    return (unsigned char)one[i] - (unsigned char)other[i];
}

void *memmove(void *to, const void *from, size_t size)
{
    static _Atomic(__typeof__(&memmove)) real;
    if (!real)
        real = (__typeof__(&memmove))dlsym(RTLD_NEXT, "memmove");

    counts->moved_bytes += size;
    return real(to, from, size);
}
