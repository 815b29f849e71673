/* sockets.c - TCP behind common/env.h. */
#define _GNU_SOURCE
#include "broker/shell/event_table.h"
#include "broker/shell/file_cache.h"
#include "broker/shell/mailbox.h"
#include "broker/shell/prefetch.h"
#include "broker/shell/resolver.h"
#include "broker/shell/shell.h"
#include "broker/shell/tcp.h"
#include "broker/shell/tls.h"

#include "common/mem.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

struct shell_socket {
    struct socket socket; /* First. */
    struct shell *shell;
    int fd;                    /* -1: its address is being looked up, or there is none. */
    struct event read, *write; /* The latter is there only as long as it is waited for: that is seldom. */
    int wanted;
    bool connecting;
    int error;             /* Why it did not even begin to connect. */
    struct lookup *lookup; /* Until a connection is on its way. */
    struct warming *warming;
    bool unreadable; /* The last warming has failed: who sends it is to find out why. */
};

/* Part of a file that is being read from the disk, so that sending it will not have to wait for that. */
struct warming {
    struct job job;             /* First. */
    struct shell_socket *owner; /* NULL: closed meanwhile. */
    struct file *file;
    int64_t pos;
    size_t size;
    bool failed;
};

/* Where a connection is to go. A name may be one that only DNS or a file can tell. */
struct lookup {
    struct asker asker; /* First. */
    struct shell_socket *owner;
    char host[256];
    int port;
};

static struct shell_socket *own(struct socket *socket)
{
    return (struct shell_socket *)(void *)socket;
}

static int64_t result(ssize_t count)
{
    if (count >= 0)
        return count;
    return errno == EAGAIN || errno == EINTR ? SOCKET_AGAIN : SOCKET_BROKEN;
}

static int64_t socket_read(struct socket *socket, void *data, size_t size)
{
    return result(recv(own(socket)->fd, data, size, 0));
}

static int64_t socket_write(struct socket *socket, const struct iovec *parts, int count)
{
    struct msghdr message = {.msg_iov = (struct iovec *)(uintptr_t)parts, .msg_iovlen = (size_t)count};
    return result(sendmsg(own(socket)->fd, &message, MSG_NOSIGNAL));
}

static void on_write(evutil_socket_t fd, short what, void *context);

static void await_read(struct shell_socket *self, bool on)
{
    if (on)
        event_table_add(&self->read, NULL);
    else
        event_del(&self->read);
}

/* Reports that it can be written to, and again as long as that is so. */
static void await_write(struct shell_socket *self, bool on, const struct timeval *within)
{
    if (on == (self->write != NULL))
        return;
    if (on) {
        self->write = mem_alloc(sizeof *self->write);
        event_assign(self->write, self->shell->base, self->fd, EV_WRITE | EV_PERSIST, on_write, self);
        event_table_add(self->write, within);
    } else {
        event_del(self->write);
        mem_free(self->write);
        self->write = NULL;
    }
}

/* The reader only loses his connection. When he asks again, the node has to know. */
static void note_if_unreadable(struct file *file, ssize_t got)
{
    if (got < 0 && errno == EIO)
        __atomic_store_n(&file->unreadable, true, __ATOMIC_RELAXED);
}

static void warm_up(struct job *job)
{
    struct warming *warming = (struct warming *)(void *)job;
    int error = prefetch_range(warming->file, warming->pos, warming->size);
    warming->failed = error != 0;
    if (error == EIO)
        __atomic_store_n(&warming->file->unreadable, true, __ATOMIC_RELAXED);
}

static void warmed_up(struct job *job)
{
    struct warming *warming = (struct warming *)(void *)job;
    struct shell_socket *self = warming->owner;
    bool failed = warming->failed;
    file_unref(warming->file);
    mem_free(warming);
    if (!self)
        return;
    self->unreadable = failed;
    self->warming = NULL;
    await_write(self, self->wanted & SOCKET_WRITE, NULL);
}

/* The lane of what waits for it. */
static const void *device_of(struct file *file)
{
    struct stat status;
    return file_cache_stat(shell_file_cached(file), &status) ? NULL : (const void *)(uintptr_t)status.st_dev;
}

/* Old records may only be on the disk: then helpers fetch them, and the node serves everybody else meanwhile.
 */
bool shell_file_is_near(struct socket *socket, struct file *file, int64_t pos, size_t size, size_t total)
{
    struct shell_socket *self = own(socket);
    if (self->warming)
        return false;
    prefetch_on_send(self->shell->pool, file, pos, total);
    bool unreadable = self->unreadable;
    self->unreadable = false;
    if (unreadable || !(file->ops->is_cold(file, pos) || file->ops->is_cold(file, pos + (int64_t)size - 1)))
        return true;
    self->warming = mem_zalloc(sizeof *self->warming);
    *self->warming = (struct warming){.job = {.work = warm_up, .done = warmed_up, .lane = device_of(file)},
                                      .owner = self,
                                      .file = file_ref(file),
                                      .pos = pos,
                                      .size = size};
    await_write(self, false, NULL);
    job_pool_submit(self->shell->pool, &self->warming->job);
    return false;
}

static int64_t socket_send_file(struct socket *socket, struct file *file, int64_t pos, size_t size)
{
    enum { AHEAD = 1024 * 1024 };
    size_t part = size < AHEAD ? size : AHEAD;
    if (!shell_file_is_near(socket, file, pos, part, size))
        return SOCKET_AGAIN;
    ssize_t sent = send_file(own(socket)->fd, shell_file_cached(file), pos, part);
    note_if_unreadable(file, sent);
    /* 0: the file is shorter than it was, and the frame cannot be kept. */
    return sent == 0 ? SOCKET_BROKEN : result(sent);
}

static void socket_want(struct socket *socket, int events)
{
    struct shell_socket *self = own(socket);
    int changed = self->wanted ^ events;
    self->wanted = events;
    if (self->fd < 0 || self->connecting)
        return;
    /* Most pauses end in the same iteration, so on_read() removes the event only when it is in the way. */
    if (changed & events & SOCKET_READ)
        await_read(self, true);
    if ((changed & SOCKET_WRITE) && !self->warming)
        await_write(self, events & SOCKET_WRITE, NULL);
}

static void end_lookup(struct shell_socket *self)
{
    if (self->lookup)
        list_unlink(&self->lookup->asker.link);
    mem_free(self->lookup);
    self->lookup = NULL;
}

static void socket_close(struct socket *socket)
{
    struct shell_socket *self = own(socket);
    end_lookup(self);
    if (self->warming)
        self->warming->owner = NULL;
    event_del(&self->read);
    await_write(self, false, NULL);
    if (self->fd >= 0)
        close(self->fd);
    mem_free(self);
}

int shell_client_fds(void)
{
    enum { RESERVE_MAX = 256 };
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur > INT_MAX)
        return INT_MAX;
    return (int)(limit.rlim_cur - (limit.rlim_cur / 4 < RESERVE_MAX ? limit.rlim_cur / 4 : RESERVE_MAX));
}

/*
 * The kernel's table grows with the highest number: HIGH makes it a megabyte. Where there are not so many,
 * these have half of those that are not for clients. Anybody can say that he is a broker, and files need some
 * as well.
 */
int shell_prefer(int fd, bool most)
{
    enum { HIGH = 1 << 16 };
    int limit = shell_client_fds(), high = limit < HIGH ? limit : HIGH, room = limit < HIGH ? 128 : 4096;
    int higher = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, most ? high + room : high);
    if (higher < 0)
        return fd;
    bool fits = most || higher < high + room;
    close(fits ? fd : higher);
    return fits ? higher : fd;
}

static void on_read(evutil_socket_t fd, short what, void *context);

static void socket_prefer(struct socket *socket)
{
    struct shell_socket *self = own(socket);
    int wanted = self->wanted;
    if (self->fd < 0 || self->connecting)
        return;
    tcp_tune_for_node(self->fd);
    if (self->warming)
        return;
    await_read(self, false);
    await_write(self, false, NULL);
    self->fd = shell_prefer(self->fd, false);
    event_assign(&self->read, self->shell->base, self->fd, EV_READ | EV_PERSIST, on_read, self);
    await_read(self, wanted & SOCKET_READ);
    await_write(self, wanted & SOCKET_WRITE, NULL);
}

static uint32_t socket_losses(struct socket *socket)
{
    return tcp_losses(own(socket)->fd);
}

static void socket_move(struct socket *socket, struct env *to)
{
    struct shell_socket *self = own(socket);
    verify(!self->connecting && !self->warming);
    if (to) {
        self->shell = (struct shell *)(void *)to;
        event_assign(&self->read, self->shell->base, self->fd, EV_READ | EV_PERSIST, on_read, self);
    }
    await_read(self, to && (self->wanted & SOCKET_READ));
    await_write(self, to && (self->wanted & SOCKET_WRITE), NULL);
}

static const struct socket_ops socket_ops = {socket_read,  socket_write,  socket_send_file, socket_want,
                                             socket_close, socket_prefer, socket_losses,    socket_move};

static void on_read(evutil_socket_t fd, short what, void *context)
{
    struct shell_socket *self = context;
    (void)fd;
    (void)what;
    note_wake(&self->shell->woke_ns);
    if (self->wanted & SOCKET_READ)
        self->socket.ready(&self->socket, SOCKET_READ);
    else
        await_read(self, false);
}

static void go_on(struct shell_socket *self);

static void on_write(evutil_socket_t fd, short what, void *context)
{
    struct shell_socket *self = context;
    (void)fd;
    (void)what;
    note_wake(&self->shell->woke_ns);
    if (self->lookup) {
        go_on(self);
        return;
    }
    if (self->connecting) {
        int error = self->error;
        socklen_t size = sizeof error;
        if (!error)
            getsockopt(self->fd, SOL_SOCKET, SO_ERROR, &error, &size);
        if (error && error != ECONNRESET) { /* That one was connected, and has ended: reading it tells. */
            await_write(self, false, NULL);
            self->socket.ready(&self->socket, SOCKET_FAILED | (error == ECONNREFUSED ? SOCKET_REFUSED : 0));
            return;
        }
        self->connecting = false;
        await_read(self, self->wanted & SOCKET_READ);
        await_write(self, self->wanted & SOCKET_WRITE, NULL);
    }
    self->socket.ready(&self->socket, SOCKET_WRITE);
}

static void prepare(struct shell_socket *self)
{
    int on = 1;
    if (self->fd >= 0) {
        setsockopt(self->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        setsockopt(self->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    }
    event_assign(&self->read, self->shell->base, self->fd, EV_READ | EV_PERSIST, on_read, self);
}

struct socket *shell_adopt(struct shell *shell, int fd)
{
    struct shell_socket *self = mem_zalloc(sizeof *self);
    self->socket.ops = &socket_ops;
    self->shell = shell;
    self->fd = fd;
    prepare(self);
    return &self->socket;
}

/* Reports later that it came to nothing: the caller has not finished yet. */
static void fail_soon(struct shell_socket *self, int error)
{
    static const struct timeval now = {0, 0};
    self->error = error;
    await_write(self, true, &now);
}

/* For want of a descriptor. To report a failure would say that it cannot be reached. */
static void try_soon(struct shell_socket *self)
{
    static const struct timeval soon = {0, 100000};
    await_write(self, true, &soon);
}

static void set_port(struct address *address, int port)
{
    if (address->at.ss_family == AF_INET6)
        ((struct sockaddr_in6 *)&address->at)->sin6_port = htons((uint16_t)port);
    else
        ((struct sockaddr_in *)&address->at)->sin_port = htons((uint16_t)port);
}

static void go_on(struct shell_socket *self)
{
    struct lookup *lookup = self->lookup;
    struct address *address = &lookup->asker.address;
    await_write(self, false, NULL);
    if (!address->size && !resolver_ask(self->shell->resolver, lookup->host, &lookup->asker))
        return;
    self->fd =
        shell_prefer(socket(address->at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), false);
    if (self->fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)) {
        try_soon(self);
        return;
    }
    int error = self->fd < 0 ? errno : 0;
    prepare(self);
    if (!error && self->shell->is_client)
        tcp_probe(self->fd);
    else if (!error)
        tcp_tune_for_node(self->fd);
    set_port(address, lookup->port);
    if (!error && connect(self->fd, (const struct sockaddr *)&address->at, address->size) &&
        errno != EINPROGRESS)
        error = errno;
    end_lookup(self);
    if (error)
        fail_soon(self, error);
    else
        await_write(self, true, NULL);
}

static void looked_up(struct asker *asker, enum err err)
{
    struct shell_socket *self = ((struct lookup *)(void *)asker)->owner;
    if (!err) {
        go_on(self);
    } else if (err == ERR_SCARCE) {
        try_soon(self);
    } else {
        end_lookup(self);
        fail_soon(self, EHOSTUNREACH);
    }
}

static struct socket *connect_to(struct shell *shell, const char *host, int port)
{
    struct socket *socket = shell_adopt(shell, -1);
    struct shell_socket *self = own(socket);
    struct lookup *lookup = mem_zalloc(sizeof *lookup);
    self->connecting = true;
    snprintf(lookup->host, sizeof lookup->host, "%s", host);
    lookup->port = port;
    lookup->owner = self;
    lookup->asker.found = looked_up;
    self->lookup = lookup;
    if (!resolver_numeric(host, &lookup->asker.address))
        lookup->asker.address.size = 0;
    go_on(self);
    return socket;
}

struct socket *shell_connect(struct env *env, const char *host, int port, enum remote remote)
{
    struct shell *shell = (struct shell *)(void *)env;
    struct socket *socket = connect_to(shell, host, port);
    struct tls *tls = remote < REMOTE_KINDS ? shell->tls[remote] : NULL;
    return tls ? tls_connect_on(tls, socket, host, shell->base) : socket;
}

void shell_print_address(const struct sockaddr_storage *address, char text[64])
{
    const void *at = address->ss_family == AF_INET
                         ? (const void *)&((const struct sockaddr_in *)address)->sin_addr
                         : (const void *)&((const struct sockaddr_in6 *)address)->sin6_addr;
    if (!inet_ntop(address->ss_family, at, text, 64))
        snprintf(text, 64, "?");
    if (strncmp(text, "::ffff:", 7) == 0 && strchr(text, '.'))
        memmove(text, text + 7, strlen(text + 7) + 1);
}

void shell_host_name(struct env *env, char *name, size_t size)
{
    char own[256] = "";
    struct addrinfo *found = NULL, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_CANONNAME};
    bool known = gethostname(own, sizeof own - 1) == 0 && getaddrinfo(own, NULL, &hints, &found) == 0;
    (void)env;
    snprintf(name, size, "%s", !known ? "127.0.0.1" : found->ai_canonname ? found->ai_canonname : own);
    if (known)
        freeaddrinfo(found);
}

int shell_bind(const char *host, int port)
{
    char text[8];
    struct addrinfo *found, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    snprintf(text, sizeof text, "%d", port);
    int failure = getaddrinfo(*host ? host : NULL, text, &hints, &found);
    if (failure) {
        errno = failure == EAI_MEMORY ? ENOMEM : EADDRNOTAVAIL;
        return -1;
    }
    /* An IPv6 socket for all addresses takes IPv4 as well. */
    const struct addrinfo *address = resolver_choose(found);
    for (struct addrinfo *other = found; !*host && other; other = other->ai_next)
        if (other->ai_family == AF_INET6)
            address = other;
    int on = 1, off = 0, fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 && address != found) { /* No IPv6 on this machine. */
        address = found;
        fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    }
    if (fd >= 0) {
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
        if (address->ai_family == AF_INET6)
            setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
        if (bind(fd, address->ai_addr, address->ai_addrlen)) {
            int error = errno;
            close(fd);
            errno = error;
            fd = -1;
        }
    }
    freeaddrinfo(found);
    return fd;
}
