/* event_table.c - see event_table.h. */
#include "broker/shell/event_table.h"

#include "common/mem.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* The block that libevent has resized last on this thread. It is valid only within event_table_add(). */
static _Thread_local struct {
    char *data;
    size_t size;
} resized;

void *event_table_realloc(void *block, size_t size)
{
    resized.data = mem_realloc(block, size);
    resized.size = size;
    return resized.data;
}

static bool is_zero(const char *data, size_t size)
{
    return data[0] == 0 && memcmp(data, data + 1, size - 1) == 0;
}

/* The content stays the same: the kernel fills a page with zeros when it is used again. */
static void release_zero_pages(char *data, size_t size)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    for (size_t begin = -(uintptr_t)data % page, end; begin + page <= size; begin = end + page) {
        end = begin;
        while (end + page <= size && is_zero(data + end, page))
            end += page;
        if (end > begin)
            (void)madvise(data + begin, end - begin, MADV_DONTNEED);
    }
}

void event_table_add(struct event *event, const struct timeval *timeout)
{
    resized.size = 0;
    event_add(event, timeout);
    if (resized.size)
        release_zero_pages(resized.data, resized.size);
}

void event_table_reserve(struct event_base *base, int fd)
{
    struct event *event = event_new(base, fd, EV_READ, NULL, NULL);
    mem_require(event);
    event_table_add(event, NULL);
    event_free(event);
}
