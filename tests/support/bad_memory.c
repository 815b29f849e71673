/*
 * bad_memory.c - a layer below a process that makes chosen allocations fail, while it runs.
 *
 * The file that BAD_MEMORY names has numbers of 64 bits in it:
 *   count    how many allocations there were; anybody may set it back
 *   at       the one that fails; 0: none
 *   largest  whatever is larger than so many bytes fails, too; 0: nothing
 *   stride   one in so many places of the program fails when it first allocates; 0: none
 *   failed   how many of them have, followed by a table of those
 *
 * Usage: LD_PRELOAD=bad_memory.so BAD_MEMORY=FILE cairn server ...
 */
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

enum { PLACES = 1 << 16, DEPTH = 5 }; /* Two of those are in this file. */
enum { EARLY = 20 };                  /* That allocation is part of the start, before there are threads. */

static struct {
    uint64_t count, at, largest, stride, failed, places[PLACES];
} * control;

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);

__attribute__((constructor)) static void begin(void)
{
    void *caller;
    backtrace(&caller, 1); /* The first one allocates. */
    const char *path = getenv("BAD_MEMORY");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    void *memory =
        fd < 0 ? MAP_FAILED : mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (memory != MAP_FAILED)
        control = memory;
    if (fd >= 0)
        close(fd);
}

/* A place is known by its last three callers, and each of those by where it is in its page: that stays. */
__attribute__((always_inline)) static inline int is_new_place(void)
{
    void *callers[DEPTH];
    uint64_t place = 1;
    for (int i = 0, count = backtrace(callers, DEPTH); i < count; i++)
        place = (place ^ ((uintptr_t)callers[i] & 0xfff)) * 0x9e3779b97f4a7c15 >> 1;
    /* A certain one is among the chosen, or there would be builds in which none is. */
    static uint64_t early, seen;
    if (seen < EARLY && ++seen == EARLY)
        early = place;
    if ((place >> 20) % control->stride != (early >> 20) % control->stride)
        return 0;
    for (size_t at = place % PLACES;; at = (at + 1) % PLACES) {
        uint64_t known = __sync_val_compare_and_swap(&control->places[at], 0, place);
        if (!known || known == place)
            return !known && __atomic_add_fetch(&control->failed, 1, __ATOMIC_RELAXED);
    }
}

__attribute__((noinline)) static int fails(size_t size)
{
    if (!control)
        return 0;
    int chosen = __atomic_add_fetch(&control->count, 1, __ATOMIC_RELAXED) == control->at;
    chosen |= control->stride && is_new_place();
    if (!chosen && (!control->largest || size <= control->largest))
        return 0;
    errno = ENOMEM;
    return 1;
}

void *malloc(size_t size)
{
    return fails(size) ? NULL : __libc_malloc(size);
}

void *calloc(size_t count, size_t size)
{
    return fails(count * size) ? NULL : __libc_calloc(count, size);
}

void *realloc(void *old, size_t size)
{
    return fails(size) ? NULL : __libc_realloc(old, size);
}
