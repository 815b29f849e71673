/*
 * watchman.c - noticing at once that a broker's process has ended, and soon that it hangs.
 *
 * WHY. A session of nine seconds is right for a cut link or a long pause, but a process that ended closes
 * its sockets. When the connection over which a broker reports breaks, the controller knocks at the
 * broker's own port: if nobody listens there, the broker is fenced now, and its partitions have new
 * leaders within milliseconds. If somebody answers, it may be the same process, which will report again, or
 * one that was started in its place, which will register: the controller takes whichever comes.
 *
 * An open port proves only that the machine is alive. Of a broker that is too quiet (see
 * controller/silence.c) we therefore want to hear something: over a connection of its own, where no slow
 * answer stands before it.
 *
 * LOSSY LINES. That question and its answer take four packets, and TCP does not send the first two again in
 * time. Where 30 % are lost three of four come to nothing. So it is repeated, each time on a new connection.
 */
#include "broker/core/quorum/watchman.h"

#include "broker/base/net/header.h"
#include "broker/core/controller/controller.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/replicas.h"

#include <stdio.h>

/* Clients have a turn of 10 ms (net/turns.c). A node that is later by more than this lacks a processor, or
 * slept. */
enum { LATE_MS = 25, SLEPT_MS = 1000 };
/* Only the first question stays, for a long way. Or a rack without power would take all descriptors. */
enum { QUESTIONS = 20, REPEATS_OPEN = 9 };

struct knock {
    struct list link; /* First: in quorum->knocks. */
    struct quorum *quorum;
    struct socket *socket;
    int32_t broker_id;
    int64_t broker_epoch; /* Of the life that we ask about. */
    struct timer timer;
    struct buf question; /* What is to be said, if anything, and how much of it was. */
    size_t said;
    struct timer repeat; /* Of a first question, */
    int repeats;         /* and how often that was done. */
};

static void knock_at(struct quorum *quorum, const struct meta_broker *broker);

static void free_knock(struct knock *knock)
{
    knock->socket->ops->close(knock->socket);
    timer_cancel(&knock->quorum->runtime->timers, &knock->timer);
    timer_cancel(&knock->quorum->runtime->timers, &knock->repeat);
    list_unlink(&knock->link);
    buf_free(&knock->question);
    mem_free(knock);
}

static void on_long_enough(struct timer *timer)
{
    free_knock(container_of(timer, struct knock, timer));
}

/*
 * The kernel answers for a process that is about to end, so an open door proves little. The connection stays
 * until a session is over; if it breaks before, we knock again.
 */
static void on_answer(struct socket *socket, int events)
{
    struct knock *knock = socket->owner;
    struct quorum *quorum = knock->quorum;
    const struct meta_broker *broker =
        quorum->controller ? image_broker(quorum->controller->image, knock->broker_id) : NULL;
    char byte;
    if (broker && broker->epoch != knock->broker_epoch)
        broker = NULL;
    if (events & SOCKET_FAILED) {
        int64_t end;
        free_knock(knock);
        if (!broker || !(events & SOCKET_REFUSED)) /* It may be the way there, or its name. */
            return;
        quorum_brief_time(quorum);
        controller_fence(quorum->controller, broker->id, "its process has exited");
        quorum_append_decided(quorum, &end);
    } else if (events & SOCKET_READ) {
        if (socket->ops->read(socket, &byte, 1) == SOCKET_AGAIN)
            return;
        free_knock(knock);
        if (broker)
            knock_at(quorum, broker);
    } else {
        socket->ops->want(socket, SOCKET_READ);
    }
}

static struct knock *go_to(struct quorum *quorum, const struct meta_broker *broker,
                           const struct endpoint *endpoint, enum remote remote,
                           void (*ready)(struct socket *socket, int events))
{
    char host[HOST_MAX];
    snprintf(host, sizeof host, "%.*s", STR_ARG(endpoint->host));
    struct knock *knock = mem_zalloc(sizeof *knock);
    *knock = (struct knock){.quorum = quorum, .broker_id = broker->id, .broker_epoch = broker->epoch};
    knock->socket = quorum->runtime->env->ops->connect(quorum->runtime->env, host, endpoint->port, remote);
    knock->socket->owner = knock;
    knock->socket->ready = ready;
    knock->socket->ops->want(knock->socket, SOCKET_READ | SOCKET_WRITE);
    knock->timer.fire = on_long_enough;
    timer_set(&quorum->runtime->timers, &knock->timer,
              env_now(quorum->runtime->env) + quorum->controller->session_ms);
    list_push(&quorum->knocks, &knock->link);
    return knock;
}

static void knock_at(struct quorum *quorum, const struct meta_broker *broker)
{
    if (broker->fenced || !broker->endpoint_count || broker->id == quorum->runtime->id)
        return;
    list_each_safe(&quorum->knocks, link) { /* One at each door, however many connections have named him. */
        struct knock *knock = (struct knock *)(void *)link;
        if (knock->broker_id == broker->id && knock->question.size == 0)
            free_knock(knock);
    }
    go_to(quorum, broker, &broker->endpoints[0], REMOTE_PORT, on_answer);
}

static void knock_at_absent(struct quorum *quorum)
{
    struct image_broker *broker;
    for (size_t at = 0; map_next(&quorum->controller->image->brokers, &at, &broker);)
        if (controller_is_absent(quorum->controller, broker->info.id))
            knock_at(quorum, &broker->info);
}

/* ---- who hangs ---- */

static void on_reaction(struct socket *socket, int events)
{
    struct knock *knock = socket->owner;
    struct quorum *quorum = knock->quorum;
    char byte;
    if (events & SOCKET_READ) {
        int64_t got = socket->ops->read(socket, &byte, 1);
        if (got == SOCKET_AGAIN)
            return;
        /* Whatever it says: it lives. The end of a connection can be the work of a kernel. */
        if (got > 0 && quorum->controller)
            controller_hears(quorum->controller, knock->broker_id, env_now(quorum->runtime->env));
        free_knock(knock);
        return;
    }
    if (events & SOCKET_FAILED) {
        free_knock(knock);
        return;
    }
    struct iovec rest = {knock->question.data + knock->said, knock->question.size - knock->said};
    int64_t sent = socket->ops->write(socket, &rest, 1);
    knock->said += sent > 0 ? (size_t)sent : 0;
    socket->ops->want(socket, SOCKET_READ | (knock->said < knock->question.size ? SOCKET_WRITE : 0));
}

/* A mere controller does not know how brokers speak to each other: it says it plainly at their first door. */
static struct knock *ask(struct quorum *quorum, const struct meta_broker *broker)
{
    const struct endpoint *endpoint = &broker->endpoints[0];
    enum remote remote = REMOTE_PORT;
    for (int32_t i = 0; quorum->runtime->roles.broker && i < broker->endpoint_count; i++)
        if (str_is(broker->endpoints[i].listener, quorum->view->listeners.ways[REMOTE_BROKER].listener)) {
            endpoint = &broker->endpoints[i];
            remote = REMOTE_BROKER;
        }
    struct knock *knock = go_to(quorum, broker, endpoint, remote, on_reaction);
    /* Everybody may ask for ApiVersions, in version 0, before he says who he is. */
    buf_put_u32(&knock->question, 0);
    header_put(&knock->question,
               &(struct request_header){API_API_VERSIONS, 0, 0, STR("cairn-watchman"), {0}});
    put_be32(knock->question.data, (uint32_t)(knock->question.size - 4));
    return knock;
}

static int64_t repeat_ms(const struct controller *controller)
{
    return controller->hang_ms / 2 / QUESTIONS + 1;
}

static void on_repeat(struct timer *timer)
{
    struct knock *first = container_of(timer, struct knock, repeat);
    struct quorum *quorum = first->quorum;
    struct controller *controller = quorum->controller;
    if (!controller || !controller_awaits_answer(controller, first->broker_id))
        return;
    const struct meta_broker *broker = image_broker(controller->image, first->broker_id);
    if (broker->epoch != first->broker_epoch)
        return;
    int64_t now = env_now(quorum->runtime->env);
    timer_set(&quorum->runtime->timers, &ask(quorum, broker)->timer,
              now + REPEATS_OPEN * repeat_ms(controller));
    if (++first->repeats < QUESTIONS - 1)
        timer_set(&quorum->runtime->timers, timer, now + repeat_ms(controller));
}

static void begin_asking(struct quorum *quorum, const struct meta_broker *broker)
{
    if (broker->endpoint_count == 0)
        return;
    struct knock *first = ask(quorum, broker);
    first->repeat.fire = on_repeat;
    timer_set(&quorum->runtime->timers, &first->repeat,
              env_now(quorum->runtime->env) + repeat_ms(quorum->controller));
}

void watchman_listen(struct quorum *quorum, int64_t late_ms)
{
    struct controller *controller = quorum->controller;
    int64_t now = env_now(quorum->runtime->env);
    int32_t id;
    /* Where this node is late the others may be too, as on one overloaded machine; or the silence is here. */
    if (late_ms > LATE_MS || !quorum_is_fresh(quorum))
        controller_pardon(controller, now);
    if (late_ms > SLEPT_MS)
        controller_slept(controller, now);
    if (controller_absent_are_due(controller, now))
        knock_at_absent(quorum);
    while ((id = controller_whom_to_ask(controller, now)) >= 0)
        begin_asking(quorum, image_broker(controller->image, id));
}

void watchman_free(struct quorum *quorum)
{
    while (!list_empty(&quorum->knocks))
        free_knock((struct knock *)(void *)quorum->knocks.next);
}

void watchman_conn_closed(struct quorum *quorum, struct conn *conn)
{
    safety_call(on_conn_closed, quorum, conn);
    const struct meta_broker *broker = quorum->controller && conn->broker_id >= 0
                                           ? image_broker(quorum->controller->image, conn->broker_id)
                                           : NULL;
    if (!broker)
        return;
    controller_cut_off(quorum->controller, broker->id);
    knock_at(quorum, broker);
}

void watchman_look_around(struct quorum *quorum)
{
    /* The port of a broker that is starting is closed too, so it is given time to be heard. */
    if (!quorum->has_had_leader) {
        quorum->has_had_leader = true;
        quorum->controller->restart_ms = env_now(quorum->runtime->env);
        return;
    }

    struct image_broker *broker;
    for (size_t at = 0; map_next(&quorum->controller->image->brokers, &at, &broker);)
        knock_at(quorum, &broker->info);
}
