/* mailbox.c - see mailbox.h. */
#include "broker/shell/mailbox.h"

#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

void job_queue_init(struct job_queue *queue)
{
    *queue = (struct job_queue){.last = &queue->first};
}

void job_queue_put(struct job_queue *queue, struct job *job)
{
    job->next = NULL;
    *queue->last = job;
    queue->last = &job->next;
}

void mailbox_put(struct mailbox *box, struct job *job)
{
    pthread_mutex_lock(&box->lock);
    bool first = box->jobs.first == NULL;
    job_queue_put(&box->jobs, job);
    pthread_mutex_unlock(&box->lock);
    if (first)
        eventfd_write(box->wake_fd, 1);
}

void mailbox_put_all(struct mailbox *box, struct job_queue *jobs)
{
    pthread_mutex_lock(&box->lock);
    bool first = box->jobs.first == NULL;
    *box->jobs.last = jobs->first;
    box->jobs.last = jobs->last;
    pthread_mutex_unlock(&box->lock);
    job_queue_init(jobs);
    if (first)
        eventfd_write(box->wake_fd, 1);
}

void note_wake(int64_t *woke_ns)
{
    struct timespec now;
    if (!woke_ns || *woke_ns)
        return;
    clock_gettime(CLOCK_MONOTONIC, &now);
    __atomic_store_n(woke_ns, now.tv_sec * 1000000000LL + now.tv_nsec, __ATOMIC_RELAXED);
}

void mailbox_empty(struct mailbox *box)
{
    pthread_mutex_lock(&box->lock);
    struct job *job = box->jobs.first;
    job_queue_init(&box->jobs);
    pthread_mutex_unlock(&box->lock);
    while (job) {
        struct job *next = job->next;
        job->done(job);
        job = next;
    }
}

static void on_wake(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    note_wake(((struct mailbox *)context)->woke_ns);
    mailbox_empty(context);
}

void mailbox_open(struct mailbox *box, struct event_base *base)
{
    pthread_mutex_init(&box->lock, NULL);
    job_queue_init(&box->jobs);
    box->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    verify(box->wake_fd >= 0);
    /* Each write is an edge, so the counter need never be read. It has 64 bits. */
    verify(event_base_get_features(base) & EV_FEATURE_ET);
    event_assign(&box->wake, base, box->wake_fd, EV_READ | EV_PERSIST | EV_ET, on_wake, box);
    event_add(&box->wake, NULL);
}

void mailbox_close(struct mailbox *box)
{
    event_del(&box->wake);
    close(box->wake_fd);
    pthread_mutex_destroy(&box->lock);
}
