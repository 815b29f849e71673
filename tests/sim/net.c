/*
 * net.c - TCP between the machines: delays, cuts, resets, and bytes that come in any portions.
 *
 * What was sent waits at the receiving end until it arrives. A cut link delivers nothing; it is tried again
 * after longer and longer pauses, as TCP does, so a healed link brings everything in order. A process that
 * ends closes its sockets, a machine without power does not: its peers notice when they write to it after
 * it has come back.
 */
#include "tests/sim/world.h"

#include "common/crc32c.h"
#include "tests/sim/loops.h"

#include <stdio.h>

enum { PATIENCE_MS = 127000, RETRY_MIN_US = 200000, RETRY_MAX_US = 6000000 };
enum packet_type { PACKET_DATA, PACKET_END, PACKET_RESET };

struct packet {
    enum packet_type type;
    int64_t at_us;
    uint8_t *data;
    size_t size;
};

struct sim_socket {
    struct socket socket; /* First. */
    struct process *process;
    struct machine *far;     /* Where the other end is... */
    struct sim_socket *peer; /* ...NULL: it is closed, or forgotten. */
    struct list link, ready; /* In the process's lists. */
    struct timer arrival;    /* Of the next packet, or of a connect's fate. */
    VEC(struct packet) coming;
    size_t coming_first;
    struct buf got;
    size_t got_first;
    size_t queued; /* Bytes coming and got. */
    int wanted;
    int loop;                /* That hears of it; ENV_NO_LOOP: it is moving. */
    bool connecting, failed; /* Not connected yet; it came to nothing... */
    bool refused;            /* ...as nobody listens there. */
    bool fresh;              /* Connected, and its owner does not know yet. */
    bool ended, broken;      /* The peer closed; the connection is reset. */
    bool orphan;             /* The far machine lost its power and does not know this connection. */
    bool wrote;              /* Since then. */
    int64_t begun_us, retry_us;
    uint32_t losses; /* How often what it sent has met a cut link. */
    int port;
};

static struct sim_socket *own(struct socket *socket)
{
    return (struct sim_socket *)(void *)socket;
}

static struct world *world_of(const struct sim_socket *socket)
{
    return socket->process->world;
}

/* Some connections carry bytes in portions that end anywhere: often enough to meet each place in time. */
static size_t portion(struct world *world, size_t size)
{
    return world->plan.split && size > 1 && world_draw(world, 4) == 0 ? 1 + (size_t)world_draw(world, size)
                                                                      : size;
}

/* ---- readiness ---- */

static int events_of(const struct sim_socket *socket)
{
    if (socket->connecting)
        return socket->failed ? SOCKET_FAILED | (socket->refused ? SOCKET_REFUSED : 0) : 0;
    int events = 0;
    if (socket->got.size > socket->got_first || socket->ended || socket->broken)
        events |= SOCKET_READ;
    if (!socket->peer || socket->peer->queued < (size_t)world_of(socket)->plan.window || socket->broken)
        events |= SOCKET_WRITE;
    return events & (socket->wanted | (socket->fresh ? SOCKET_WRITE : 0));
}

static void wake(struct sim_socket *socket)
{
    if (!events_of(socket))
        return;
    if (!socket->ready.next)
        list_push(&socket->process->ready, &socket->ready);
    process_wake(socket->process, 1);
}

void net_report(struct process *process, int loop)
{
    struct list now;
    list_init(&now);
    list_each_safe(&process->ready, link) {
        if (container_of(link, struct sim_socket, ready)->loop != loop)
            continue;
        list_unlink(link);
        list_push(&now, link);
    }
    while (!list_empty(&now)) {
        struct sim_socket *socket = container_of(now.next, struct sim_socket, ready);
        int events = events_of(socket);
        list_unlink(&socket->ready);
        if (!events)
            continue;
        if (events & SOCKET_FAILED)
            socket->failed = false; /* It is told once. */
        else                        /* Told again as long as it holds, unless the owner closes it now. */
            list_push(&process->ready, &socket->ready);
        socket->fresh = false;
        socket->socket.ready(&socket->socket, events);
    }
}

bool net_has_news(struct process *process, int loop)
{
    list_each_safe(&process->ready, link) {
        if (container_of(link, struct sim_socket, ready)->loop != loop)
            continue;
        if (events_of(container_of(link, struct sim_socket, ready)))
            return true;
        list_unlink(link);
    }
    return false;
}

/* ---- packets ---- */

static int64_t delay(struct world *world, const struct machine *from, const struct machine *to)
{
    const struct plan *plan = &world->plan;
    return world_between(world, plan->delay_min_us, plan->delay_max_us) +
           world->links[from->number][to->number].slow_us;
}

static void arm(struct sim_socket *socket)
{
    if (socket->coming_first == socket->coming.count) {
        socket->coming.count = socket->coming_first = 0;
        return;
    }
    int64_t at = socket->coming.items[socket->coming_first].at_us, now = world_of(socket)->now_us;
    timer_set(&world_of(socket)->events, &socket->arrival, at > now ? at : now + 1);
}

static void post(struct sim_socket *to, struct packet packet)
{
    struct world *world = world_of(to);
    packet.at_us = world->now_us + delay(world, to->far, to->process->machine);
    if (to->coming.count && vec_last(&to->coming).at_us >= packet.at_us)
        packet.at_us = vec_last(&to->coming).at_us;
    to->queued += packet.size;
    vec_push(&to->coming, packet);
    if (!timer_is_set(&to->arrival))
        arm(to);
}

static void take(struct sim_socket *socket, struct packet *packet)
{
    struct world *world = world_of(socket);
    world->packets++;
    socket->process->turns_alone = 0;
    socket->process->machine->heard_us[socket->far->number] = world->now_us;
    world_note(world, (uint64_t)packet->type << 56 | (uint64_t)socket->far->number << 48 |
                          (uint64_t)socket->process->machine->number << 40 | packet->size);
    switch (packet->type) {
    case PACKET_DATA:
        world_note(world, crc32c(0, packet->data, packet->size));
        if (socket->got_first == socket->got.size) { /* All was read: its memory can do. */
            buf_free(&socket->got);
            socket->got = (struct buf){packet->data, packet->size, packet->size};
            socket->got_first = 0;
            break;
        }
        buf_put(&socket->got, packet->data, packet->size);
        mem_free(packet->data);
        break;
    case PACKET_END: socket->ended = true; break;
    case PACKET_RESET: socket->broken = true; break;
    }
}

static void on_arrival(struct timer *timer)
{
    struct sim_socket *socket = container_of(timer, struct sim_socket, arrival);
    struct world *world = world_of(socket);
    if (world->links[socket->far->number][socket->process->machine->number].cut) {
        if (socket->peer)
            socket->peer->losses++;
        socket->retry_us = socket->retry_us ? socket->retry_us * 2 : RETRY_MIN_US;
        if (socket->retry_us > RETRY_MAX_US)
            socket->retry_us = RETRY_MAX_US;
        timer_set(&world->events, timer, world->now_us + socket->retry_us);
        return;
    }
    socket->retry_us = 0;
    while (socket->coming_first < socket->coming.count &&
           socket->coming.items[socket->coming_first].at_us <= world->now_us)
        take(socket, &socket->coming.items[socket->coming_first++]);
    arm(socket);
    wake(socket);
}

/* ---- the owner's side ---- */

static int64_t socket_read(struct socket *of, void *data, size_t size)
{
    struct sim_socket *socket = own(of);
    size_t left = socket->got.size - socket->got_first;
    if (socket->broken || socket->process->dead)
        return SOCKET_BROKEN;
    if (left == 0)
        return socket->ended ? 0 : SOCKET_AGAIN;
    size = size < left ? size : left;
    size = portion(world_of(socket), size);
    if (!socket->peer)
        socket->far->late_us = world_of(socket)->now_us;
    memcpy(data, socket->got.data + socket->got_first, size);
    bool was_full = socket->queued >= (size_t)world_of(socket)->plan.window;
    socket->got_first += size;
    socket->queued -= size;
    if (was_full && socket->peer)
        wake(socket->peer);
    return (int64_t)size;
}

/* Nobody is there any more: the far machine says so, once it is up and can be reached. */
static int64_t write_to_nobody(struct sim_socket *socket, size_t size)
{
    if (!socket->wrote && (!socket->orphan || socket->far->powered))
        post(socket, (struct packet){.type = PACKET_RESET});
    socket->wrote = true;
    return (int64_t)size;
}

/* How many of `size` bytes it takes now; with a peer they are to be posted. */
static int64_t admit(struct sim_socket *socket, size_t size)
{
    struct world *world = world_of(socket);
    if (socket->broken || socket->process->dead)
        return SOCKET_BROKEN;
    if (!socket->peer)
        return write_to_nobody(socket, size);
    size_t window = (size_t)world->plan.window;
    if (socket->peer->queued >= window)
        return SOCKET_AGAIN;
    size = size < window - socket->peer->queued ? size : window - socket->peer->queued;
    return (int64_t)portion(world, size);
}

static int64_t socket_write(struct socket *of, const struct iovec *parts, int count)
{
    size_t size = 0;
    for (int i = 0; i < count; i++)
        size += parts[i].iov_len;
    int64_t sent = admit(own(of), size);
    if (sent < 0 || !own(of)->peer)
        return sent;
    struct packet packet = {.data = mem_alloc((size_t)sent)};
    for (; packet.size < (size_t)sent; parts++) {
        size_t left = (size_t)sent - packet.size, part = parts->iov_len < left ? parts->iov_len : left;
        if (part)
            memcpy(packet.data + packet.size, parts->iov_base, part);
        packet.size += part;
    }
    post(own(of)->peer, packet);
    return sent;
}

static int64_t socket_send_file(struct socket *of, struct file *file, int64_t pos, size_t size)
{
    int64_t there = file->ops->size(file) - pos;
    if (there <= 0)
        return SOCKET_BROKEN;
    int64_t sent = admit(own(of), size < (size_t)there ? size : (size_t)there);
    if (sent < 0 || !own(of)->peer)
        return sent;
    struct packet packet = {.data = mem_alloc((size_t)sent)};
    enum err err = file->ops->read(file, pos, packet.data, (size_t)sent, &packet.size);
    if (err) {
        mem_free(packet.data);
        return SOCKET_BROKEN;
    }
    verify(packet.size == (size_t)sent);
    post(own(of)->peer, packet);
    return sent;
}

static void socket_want(struct socket *of, int events)
{
    own(of)->wanted = events;
    if (!own(of)->process->dead)
        wake(own(of));
}

static void free_socket(struct sim_socket *socket)
{
    timer_cancel(&world_of(socket)->events, &socket->arrival);
    list_unlink(&socket->link);
    list_unlink(&socket->ready);
    for (size_t i = socket->coming_first; i < socket->coming.count; i++)
        mem_free(socket->coming.items[i].data);
    vec_free(&socket->coming);
    buf_free(&socket->got);
    mem_free(socket);
}

/* With bytes that nobody will read the kernel resets the connection instead of ending it. */
static void part(struct sim_socket *socket)
{
    struct sim_socket *peer = socket->peer;
    if (!peer)
        return;
    socket->peer = peer->peer = NULL;
    post(peer, (struct packet){.type = socket->queued ? PACKET_RESET : PACKET_END});
}

static void socket_close(struct socket *socket)
{
    part(own(socket));
    free_socket(own(socket));
}

static uint32_t socket_losses(struct socket *socket)
{
    return own(socket)->losses;
}

static void socket_move(struct socket *socket, struct env *to)
{
    verify((own(socket)->loop == ENV_NO_LOOP) == (to != NULL));
    socket->handshaking = false;
    own(socket)->loop = to ? loop_number_of(to) : ENV_NO_LOOP;
}

static const struct socket_ops socket_ops = {socket_read,  socket_write, socket_send_file, socket_want,
                                             socket_close, NULL,         socket_losses,    socket_move};

/* ---- connecting ---- */

static struct sim_socket *new_socket(struct process *process, struct machine *far)
{
    struct sim_socket *socket = mem_zalloc(sizeof *socket);
    socket->socket.ops = &socket_ops;
    socket->process = process;
    socket->far = far;
    socket->arrival.fire = on_arrival;
    list_push(&process->sockets, &socket->link);
    return socket;
}

static int open_door(const struct machine *machine, int port)
{
    const struct process *process = machine->process;
    for (int i = 0; process && !process->dead && i < DOORS_MAX; i++)
        if (process->doors[i].open && process->doors[i].port == port)
            return i;
    return -1;
}

static void meet(struct sim_socket *socket, int door)
{
    struct process *host = socket->far->process;
    struct sim_socket *other = new_socket(host, socket->process->machine);
    socket->peer = other;
    other->peer = socket;
    socket->connecting = false;
    socket->fresh = true;
    socket->arrival.fire = on_arrival;
    host->ops->accept(host, &other->socket, door, socket->process->machine->host);
    process_wake(host, 1);
}

/* The first packet has had its time to get there and back. */
static void on_attempt(struct timer *timer)
{
    struct sim_socket *socket = container_of(timer, struct sim_socket, arrival);
    struct world *world = world_of(socket);
    int here = socket->process->machine->number, there = socket->far->number;
    bool reachable = socket->far->powered && !world->links[here][there].cut && !world->links[there][here].cut;
    if (!reachable) {
        socket->retry_us = socket->retry_us ? socket->retry_us * 2 : 1000000;
        if (world->now_us - socket->begun_us < (int64_t)PATIENCE_MS * 1000) {
            timer_set(&world->events, timer, world->now_us + socket->retry_us);
            return;
        }
    }
    int door = reachable ? open_door(socket->far, socket->port) : -1;
    socket->retry_us = 0;
    world_note(world, (uint64_t)here << 48 | (uint64_t)there << 40 | (uint64_t)(door + 1));
    if (door >= 0)
        meet(socket, door);
    else
        socket->failed = true;
    socket->refused = reachable;
    wake(socket);
}

static struct machine *find_machine(struct world *world, const char *host)
{
    for (int i = 1; i <= world->machine_count; i++)
        if (strcmp(world->machines[i].host, host) == 0)
            return &world->machines[i];
    return NULL;
}

struct socket *net_connect(struct env *env, const char *host, int port, enum remote remote)
{
    (void)remote;
    struct process *process = process_of(env);
    struct world *world = process->world;
    struct machine *far = find_machine(world, host);
    verify(far != NULL);
    struct sim_socket *socket = new_socket(process, far);
    socket->connecting = true;
    socket->loop = loop_number_of(env);
    socket->port = port;
    socket->begun_us = world->now_us;
    socket->arrival.fire = on_attempt;
    timer_set(&world->events, &socket->arrival,
              world->now_us + delay(world, process->machine, far) + delay(world, far, process->machine));
    return &socket->socket;
}

/* ---- death and faults ---- */

void net_drop(struct process *process, bool power)
{
    list_each(&process->sockets, link) {
        struct sim_socket *socket = container_of(link, struct sim_socket, link), *peer = socket->peer;
        if (!power || !peer) {
            part(socket);
            continue;
        }
        socket->peer = peer->peer = NULL;
        peer->orphan = true;
        /* What the cut had held back would have been sent again: now nobody does that. */
        bool cut = process->world->links[process->machine->number][peer->process->machine->number].cut;
        for (size_t i = peer->coming_first; cut && i < peer->coming.count; i++) {
            peer->queued -= peer->coming.items[i].size;
            mem_free(peer->coming.items[i].data);
        }
        if (cut)
            peer->coming.count = peer->coming_first = 0;
    }
}

void net_power_on(struct machine *machine)
{
    struct world *world = machine->world;
    for (int i = 1; i <= world->machine_count; i++) {
        struct process *process = world->machines[i].process;
        if (!process || process->dead)
            continue;
        list_each(&process->sockets, link) {
            struct sim_socket *socket = container_of(link, struct sim_socket, link);
            if (socket->far == machine && socket->orphan && socket->wrote)
                post(socket, (struct packet){.type = PACKET_RESET});
        }
    }
}

void net_reset_some(struct machine *machine)
{
    struct process *process = machine->process;
    if (!process || process->dead)
        return;
    list_each(&process->sockets, link) {
        struct sim_socket *socket = container_of(link, struct sim_socket, link), *peer = socket->peer;
        if (!peer || world_draw(machine->world, 2))
            continue;
        socket->peer = peer->peer = NULL;
        post(peer, (struct packet){.type = PACKET_RESET});
        post(socket, (struct packet){.type = PACKET_RESET});
    }
}
