/* event_table_test.c - libevent's table of descriptors with one high number in it. */
#include "broker/shell/event_table.h"

#include "common/mem.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

static struct {
    char *data;
    size_t size;
} table;

static void *note_table(void *block, size_t size)
{
    char *resized = event_table_realloc(block, size);
    if (size > table.size) {
        table.data = resized;
        table.size = size;
    }
    return resized;
}

static size_t resident_pages(void)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE), count = 0;
    for (size_t at = -(uintptr_t)table.data % page; at + page <= table.size; at += page) {
        unsigned char state = 0;
        cr_assert_eq(mincore(table.data + at, page, &state), 0);
        count += state & 1;
    }
    return count;
}

static void count_event(evutil_socket_t fd, short what, void *count)
{
    (void)fd;
    (void)what;
    ++*(int *)count;
}

static int highest_copy(int fd)
{
    enum { ENOUGH = 70000 };
    struct rlimit limit;
    cr_assert_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = limit.rlim_max < ENOUGH ? limit.rlim_max : ENOUGH;
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    return fcntl(fd, F_DUPFD_CLOEXEC, (int)limit.rlim_cur - 1);
}

Test(event_table, keeps_its_events_and_only_their_pages)
{
    int ends[2], fired = 0;
    event_set_mem_functions(mem_alloc, note_table, mem_free);
    struct event_base *base = event_base_new();
    cr_assert_eq(pipe(ends), 0);
    struct event *low = event_new(base, ends[0], EV_READ, count_event, &fired);
    struct event *high = event_new(base, highest_copy(ends[0]), EV_READ, count_event, &fired);
    event_table_add(low, NULL);
    event_table_add(high, NULL);
    cr_assert_gt(table.size, (size_t)event_get_fd(high) * sizeof(void *));
    cr_assert_leq(resident_pages(), 2);

    cr_assert_eq(write(ends[1], "x", 1), 1);
    event_base_loop(base, EVLOOP_ONCE);
    cr_assert_eq(fired, 2);
    event_free(low);
    event_free(high);
    event_base_free(base);
}
