/*
 * mailbox.h - jobs that one thread leaves for another, whose event loop wakes up and calls their done().
 *
 * However many jobs come meanwhile, it is woken once.
 */
#ifndef BROKER_SHELL_MAILBOX_H
#define BROKER_SHELL_MAILBOX_H

#include "common/env.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <pthread.h>

/* First in, first out. */
struct job_queue {
    struct job *first, **last;
};

struct mailbox {
    pthread_mutex_t lock;
    struct job_queue jobs;
    int wake_fd;
    struct event wake;
    int64_t *woke_ns; /* For note_wake(); may be NULL. */
};

void job_queue_init(struct job_queue *queue);
void job_queue_put(struct job_queue *queue, struct job *job);

void note_wake(int64_t *woke_ns); /* Sets it to the time, if it is 0. */

void mailbox_open(struct mailbox *box, struct event_base *base);
void mailbox_put(struct mailbox *box, struct job *job);            /* From any thread. */
void mailbox_put_all(struct mailbox *box, struct job_queue *jobs); /* Leaves `jobs` empty. */
void mailbox_empty(struct mailbox *box);                           /* On the thread that it is for. */
void mailbox_close(struct mailbox *box);

#endif
