/* handshakes.c - see handshakes.h. */
#include "broker/shell/handshakes.h"

#include "broker/shell/mailbox.h"
#include "common/mem.h"

enum { ITERATION_NS = 2000000 };

struct handshakes {
    struct shell *shell;
    struct list queues[HANDSHAKE_QUEUES];
    size_t next_queue;
    struct event timer;
};

static void run_soon(struct handshakes *self)
{
    if (!event_pending(&self->timer, EV_TIMEOUT, NULL))
        event_add(&self->timer, &(struct timeval){0, 0});
}

static struct handshake *take_next(struct handshakes *self)
{
    for (int i = 0; i < HANDSHAKE_QUEUES; i++) {
        struct list *queue = &self->queues[self->next_queue++ % HANDSHAKE_QUEUES];
        if (list_empty(queue))
            continue;

        struct handshake *handshake = container_of(queue->next, struct handshake, link);
        list_unlink(&handshake->link);
        return handshake;
    }
    return NULL;
}

static void on_timer(evutil_socket_t fd, short what, void *context)
{
    struct handshakes *self = context;
    struct env *env = &self->shell->env;
    int64_t end_ns = env_now_ns(env) + ITERATION_NS;
    (void)fd;
    (void)what;
    note_wake(&self->shell->woke_ns);

    do {
        struct handshake *handshake = take_next(self);
        if (!handshake)
            return;
        handshake->step(handshake);
    } while (env_now_ns(env) < end_ns);
    run_soon(self);
}

void handshakes_add(struct shell *shell, enum handshake_queue queue, struct handshake *handshake)
{
    struct handshakes *self = shell->handshakes;
    verify(!handshake->link.next);
    if (!self) {
        self = shell->handshakes = mem_zalloc(sizeof *self);
        self->shell = shell;
        for (int i = 0; i < HANDSHAKE_QUEUES; i++)
            list_init(&self->queues[i]);
        event_assign(&self->timer, shell->base, -1, 0, on_timer, self);
    }

    list_push(&self->queues[queue], &handshake->link);
    run_soon(self);
}

void handshakes_free(struct handshakes *handshakes)
{
    if (handshakes)
        event_del(&handshakes->timer);
    mem_free(handshakes);
}
