/* net_world.c - see net_world.h. */
#include "tests/unit/net/net_world.h"

#include "messages.h"

#include <criterion/criterion.h>

struct net_world net;

static int64_t now_ms(struct env *env)
{
    (void)env;
    return net.now_ms;
}

static int64_t now_ns(struct env *env)
{
    (void)env;
    return net.now_ms * 1000000 + net.work_ns;
}

static struct socket *far_connect(struct env *env, const char *host, int port, enum remote remote);

static const struct env_ops env_ops = {
    .now_ms = now_ms, .wall_ms = now_ms, .now_ns = now_ns, .connect = far_connect};
struct env net_env = {.ops = &env_ops};

struct far *far_of(struct socket *socket)
{
    return (struct far *)(void *)socket;
}

static int64_t far_read(struct socket *socket, void *data, size_t size)
{
    struct far *far = far_of(socket);
    size_t left = far->sent.size - far->read, part = left < size ? left : size;
    memcpy(data, far->sent.data + far->read, part);
    far->read += part;
    return part ? (int64_t)part : SOCKET_AGAIN;
}

static int64_t far_write(struct socket *socket, const struct iovec *parts, int count)
{
    int64_t size = 0;
    for (int i = 0; i < count; i++) {
        size += (int64_t)parts[i].iov_len;
        if (far_of(socket)->to)
            buf_put(&far_of(socket)->to->sent, parts[i].iov_base, parts[i].iov_len);
    }
    far_of(socket)->writes++;
    far_of(socket)->taken += far_of(socket)->deaf ? 0 : size;
    return far_of(socket)->deaf ? SOCKET_AGAIN : size;
}

static void far_want(struct socket *socket, int events)
{
    far_of(socket)->wanted = events;
}

static void far_close(struct socket *socket)
{
    far_of(socket)->closed = true;
}

void net_answer(struct request *request)
{
    static uint8_t nothing[KB * KB];
    request_prepare(request, &(struct sync_group_response){.assignment = {nothing, (int32_t)net.answer}});
    request_send(request);
}

static void on_request(struct request *request)
{
    struct far *far = far_of(request->conn->stream.socket);
    cr_expect_eq(request->correlation_id, far->answered++);
    net.work_ns += far->lost_ns + (far->dear ? net.cost_ns : 10000);
    if (far->held)
        conn_hold(request->conn);
    arena_alloc(&request->arena, net.memory);
    if (net.answer)
        net_answer(request);
    else
        net.waiting[net.waiting_count++] = request;
}

void net_begin(int64_t idle_ms, int64_t memory)
{
    static const struct logger silence;
    net.now_ms = 1000;
    server_init(&net.server, &net_env, &net.timers, &silence,
                &(struct conn_limits){100 * KB * KB, idle_ms, 10000});
    net.server.on_request = on_request;
    net.server.budget.most = memory;
    net.server.admission.most_per_ip = countof(net.peers);
    admission_set(&net.server.admission.all, countof(net.peers), INT32_MAX, 0);
    admission_set(&net.server.admission.listeners[0], countof(net.peers), INT32_MAX, 0);
}

static uint32_t far_losses(struct socket *socket)
{
    return far_of(socket)->losses;
}

static const struct socket_ops far_ops = {
    .read = far_read, .write = far_write, .want = far_want, .close = far_close, .losses = far_losses};

struct far *far_comes(bool deaf)
{
    struct far *far = &net.peers[net.count++];
    *far = (struct far){.socket = {.ops = &far_ops}, .deaf = deaf};
    server_accept(&net.server, &far->socket, 0, false, "there", "here");
    return far;
}

static struct socket *far_connect(struct env *of, const char *host, int port, enum remote remote)
{
    struct far *to = far_comes(false), *far = &net.peers[net.count++];
    (void)of, (void)host, (void)port, (void)remote;
    *far = (struct far){.socket = {.ops = &far_ops}, .to = to};
    return &far->socket;
}

void far_asks(struct far *far, int times)
{
    for (int i = 0; i < times; i++) {
        buf_put_u32(&far->sent, 10);
        buf_put_u16(&far->sent, API_SYNC_GROUP);
        buf_put_u16(&far->sent, 1);
        buf_put_u32(&far->sent, (uint32_t)far->asked++);
        buf_put_u16(&far->sent, UINT16_MAX); /* No client id. */
    }
}

/* Reading and writing are told apart, as they are by the kernel. */
bool net_turn(void)
{
    bool busy = false;
    for (int i = 0; i < net.count * 2; i++) {
        struct far *far = &net.peers[i / 2];
        bool ready = i % 2 ? !far->deaf : far->read < far->sent.size && !far->late;
        int event = i % 2 ? SOCKET_WRITE : SOCKET_READ;
        if (far->closed || !ready || !(far->wanted & event))
            continue;
        far->socket.ready(&far->socket, event);
        busy = true;
    }
    busy |= turns_go_on(&net.server);
    server_flush(&net.server);
    server_reap(&net.server);
    return busy;
}

void net_settle(void)
{
    while (net_turn())
        continue;
}

void net_wait_ms(int64_t ms)
{
    for (int64_t end = net.now_ms + ms; net.now_ms < end; net.now_ms += 100) {
        timers_fire(&net.timers, net.now_ms);
        net_settle();
    }
}

void net_end(void)
{
    server_close_all(&net.server);
    for (int i = 0; i < net.count; i++)
        buf_free(&net.peers[i].sent);
    vec_free(&net.timers.heap);
}
