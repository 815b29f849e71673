/* large_meter.c - the CPU time and the heap of each node in the lab; see large.h. */
#include "tests/bench/large.h"

#include <malloc.h>
#include <stdio.h>
#include <time.h>

struct meter {
    double cpu_ms, longest_ms;
    int64_t heap_bytes, peak_bytes;
};

static struct meter meters[1 + REAL_BROKER], *current = meters;
static double switched_ms, background_ms; /* The second one is the time of jobs since the first. */

/* ---- time ---- */

static double cpu_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

void meter_switch(int node)
{
    double now_ms = cpu_ms();
    current->cpu_ms += now_ms - switched_ms;

    current = &meters[node];
    switched_ms = now_ms;
    background_ms = 0;
}

void meter_end_iteration(void)
{
    double spent_ms = cpu_ms() - switched_ms - background_ms;
    if (spent_ms > current->longest_ms)
        current->longest_ms = spent_ms;
    meter_switch(0);
}

void meter_work(struct job *job)
{
    double begin_ms = cpu_ms();
    job->work(job);
    background_ms += cpu_ms() - begin_ms;
}

/* ---- memory: the linker sends the allocations here ---- */

void *real_malloc(size_t size) __asm__("__real_malloc");
void *real_calloc(size_t count, size_t size) __asm__("__real_calloc");
void *real_realloc(void *old, size_t size) __asm__("__real_realloc");
void real_free(void *memory) __asm__("__real_free");
void *counted_malloc(size_t size) __asm__("__wrap_malloc");
void *counted_calloc(size_t count, size_t size) __asm__("__wrap_calloc");
void *counted_realloc(void *old, size_t size) __asm__("__wrap_realloc");
void counted_free(void *memory) __asm__("__wrap_free");

static void *count_block(void *memory)
{
    current->heap_bytes += (int64_t)malloc_usable_size(memory);
    if (current->heap_bytes > current->peak_bytes)
        current->peak_bytes = current->heap_bytes;
    return memory;
}

void *counted_malloc(size_t size)
{
    return count_block(real_malloc(size));
}

void *counted_calloc(size_t count, size_t size)
{
    return count_block(real_calloc(count, size));
}

void *counted_realloc(void *old, size_t size)
{
    current->heap_bytes -= (int64_t)malloc_usable_size(old);
    return count_block(real_realloc(old, size));
}

void counted_free(void *memory)
{
    current->heap_bytes -= (int64_t)malloc_usable_size(memory);
    real_free(memory);
}

/* ---- the simulated disk ---- */

static struct disk_ops plain_disk, metered_disk;
static struct file_ops plain_file, metered_file;

static enum err write_file(struct file *file, int64_t pos, const void *data, size_t size)
{
    struct meter before = *current;
    enum err err = plain_file.write(file, pos, data, size);
    *current = before;
    return err;
}

/* The simulated disk would copy the file, and no node loses power here. */
static enum err sync_file(struct file *file)
{
    (void)file;
    return OK;
}

static enum err open_file(struct disk *disk, const char *path, int flags, struct file **file)
{
    enum err err = plain_disk.open(disk, path, flags, file);
    if (err)
        return err;

    metered_file = plain_file = *(*file)->ops;
    metered_file.write = write_file;
    metered_file.sync = sync_file;
    (*file)->ops = &metered_file;
    return OK;
}

void meter_on_start(int node)
{
    if (!plain_disk.open) {
        metered_disk = plain_disk = *lab_disk(node)->ops;
        metered_disk.open = open_file;
    }
    lab_disk(node)->ops = &metered_disk;

    meters[node].heap_bytes = meters[node].peak_bytes = 0;
    meter_switch(node);
}

/* ---- a client's socket ---- */

static struct socket_ops plain_socket, metered_socket;

/* A real socket takes a large response in pieces, over many iterations, and keeps them in the kernel. */
static int64_t write_socket(struct socket *socket, const struct iovec *parts, int count)
{
    struct meter before = *current;
    double begin_ms = cpu_ms();
    int64_t size = plain_socket.write(socket, parts, count);

    background_ms += cpu_ms() - begin_ms;
    *current = before;
    return size;
}

void meter_watch_socket(struct socket *socket)
{
    if (!plain_socket.write) {
        metered_socket = plain_socket = *socket->ops;
        metered_socket.write = write_socket;
    }
    socket->ops = &metered_socket;
}

/* ---- rows ---- */

void meter_begin_row(void)
{
    meter_switch(0);
    for (int node = 1; node <= REAL_BROKER; node++) {
        int64_t bytes = meters[node].heap_bytes;
        meters[node] = (struct meter){.heap_bytes = bytes, .peak_bytes = bytes};
    }
}

/* Each figure is the highest among the nodes from `first` to `last`. */
static void print_role(const char *role, int first, int last)
{
    struct meter most = {0};
    for (const struct meter *meter = &meters[first]; meter <= &meters[last]; meter++) {
        if (meter->cpu_ms > most.cpu_ms)
            most.cpu_ms = meter->cpu_ms;
        if (meter->longest_ms > most.longest_ms)
            most.longest_ms = meter->longest_ms;
        if (meter->peak_bytes > most.peak_bytes)
            most.peak_bytes = meter->peak_bytes;
    }

    printf(",\"%s\":{\"cpu\":%.2f,\"longest\":%.2f,\"heap\":%.1f}", role, most.cpu_ms, most.longest_ms,
           (double)most.peak_bytes / 1e6);
}

void meter_print_row(const char *name)
{
    printf("{\"row\":\"%s\"", name);
    print_role("controller", 1, CONTROLLERS);
    print_role("broker", REAL_BROKER, REAL_BROKER);
    printf("}\n");
    fflush(stdout);
}
