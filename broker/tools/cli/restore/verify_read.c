/*
 * verify_read.c - downloads the segments on several threads, while the first shows the progress; see
 * verify.h.
 *
 * A thread takes the next segment and alone writes its verdicts, which are read after the threads have ended.
 */
#define _GNU_SOURCE
#include "broker/shell/shell.h"
#include "broker/tools/cli/restore/verify.h"
#include "common/size_text.h"

#include <unistd.h>

enum { THREADS = 8, SHOW_MS = 100 };
/* The store has retried each request, so after this many segments in a row it is taken to be down. */
enum { FAILURES_MAX = 16 };

struct reading {
    struct store *store;
    VEC(struct checked_segment *) queue;
    int64_t bytes;

    /* Atomic: */
    size_t next, done;
    int64_t bytes_read;
    int failures; /* In a row. */
    int running;  /* Threads. */
};

static bool has_failed(const struct checked_segment *checked)
{
    for (int i = 0; i < SEGMENT_OBJECTS; i++)
        if (checked->verdicts[i].err && !tier_is_loss(checked->verdicts[i].err))
            return true;
    return false;
}

static void *read_segments(void *context)
{
    struct reading *self = context;
    while (__atomic_load_n(&self->failures, __ATOMIC_RELAXED) < FAILURES_MAX) {
        size_t number = __atomic_fetch_add(&self->next, 1, __ATOMIC_RELAXED);
        if (number >= self->queue.count)
            break;

        struct checked_segment *checked = self->queue.items[number];
        tier_verify_segment(
            &(struct tier_verification){self->store, checked->place, &checked->segment, &self->bytes_read},
            checked->verdicts);
        checked->is_read = true;

        __atomic_add_fetch(&self->done, 1, __ATOMIC_RELAXED);
        if (has_failed(checked))
            __atomic_add_fetch(&self->failures, 1, __ATOMIC_RELAXED);
        else
            __atomic_store_n(&self->failures, 0, __ATOMIC_RELAXED);
    }

    __atomic_sub_fetch(&self->running, 1, __ATOMIC_RELAXED);
    return NULL;
}

static void show_progress(struct progress *progress, const struct reading *self)
{
    int64_t bytes_read = __atomic_load_n(&self->bytes_read, __ATOMIC_RELAXED);
    char read[SIZE_TEXT];
    char all[SIZE_TEXT];

    progress_show(progress, verify_now_ms(), self->bytes - bytes_read,
                  "Checked %s of %s, %zu of %zu segments", size_print(bytes_read, read),
                  size_print(self->bytes, all), __atomic_load_n(&self->done, __ATOMIC_RELAXED),
                  self->queue.count);
}

static void run_threads(struct reading *self, struct progress *progress)
{
    pthread_t threads[THREADS];
    int count = 0;
    self->running = THREADS;
    while (count < THREADS && shell_start_thread(&threads[count], read_segments, self))
        count++;

    __atomic_sub_fetch(&self->running, THREADS - count, __ATOMIC_RELAXED);
    if (count == 0)
        read_segments(self);
    while (__atomic_load_n(&self->running, __ATOMIC_RELAXED) > 0) {
        show_progress(progress, self);
        usleep(SHOW_MS * 1000);
    }

    for (int i = 0; i < count; i++)
        pthread_join(threads[i], NULL);
}

/* An absent object may have arrived since an earlier plan, as in a replica of the bucket. */
static void enqueue(struct reading *self, struct checked_segment *checked)
{
    if (checked->is_read && !segment_is_absent(checked) && !has_failed(checked))
        return;

    for (int i = 0; i < SEGMENT_OBJECTS; i++) {
        mem_free(checked->verdicts[i].why);
        checked->verdicts[i] = (struct object_verdict){0};
    }
    checked->is_read = false;
    self->bytes += checked->segment.size;
    vec_push(&self->queue, checked);
}

void verify_read(struct verification *self)
{
    struct reading reading = {.store = self->restore.core.store};
    for (size_t i = 0; i < self->needed.count; i++)
        enqueue(&reading, self->needed.items[i]);

    self->progress.total = reading.bytes;
    run_threads(&reading, &self->progress);
    self->progress.next_ms = 0;
    show_progress(&self->progress, &reading);

    for (size_t i = 0; i < reading.queue.count; i++)
        if (segment_is_absent(reading.queue.items[i]) && !reading.queue.items[i]->absent_since)
            reading.queue.items[i]->absent_since = self->plans;
    vec_free(&reading.queue);
}
