/* relay.c - see relay.h. */
#include "broker/shell/relay.h"

#include "broker/shell/tls.h"
#include "common/vec.h"

#include <fcntl.h>
#include <unistd.h>

enum {
    READ_SIZE = 64 * 1024,
    IN_MAX = 128 * 1024,     /* Read, but not taken by the node yet. */
    OUT_MAX = 256 * 1024,    /* Taken from the node, but not sent yet... */
    FILE_PART = 1024 * 1024, /* ...and the last part of a file may exceed it by so much. */
};

struct relay_thread {
    struct shell shell;
    struct mailbox orders;
    struct tls_owner tls_owner;
    uint8_t scratch[READ_SIZE];
    pthread_t thread;
};

struct outgoing {
    struct buf data;
    struct file *file; /* NULL: it is `data`. */
    int64_t pos;       /* What comes next, in the data too. */
    size_t size;       /* What is left of it. */
};

struct outgoings {
    VEC(struct outgoing) parts;
    size_t first; /* Those before it are sent. */
};

/*
 * Lives until its thread has heard of the end, and the node has heard that in turn. Each side leaves its job
 * for the other under the lock, and not again before the other has begun with it: so nobody is told of
 * something that is freed already.
 */
struct far_socket {
    struct socket socket; /* First: what the node sees. */
    struct relay *relay;
    struct relay_thread *thread;
    struct tls *tls; /* NULL: it is not protected. */

    /* The node's. */
    int wanted;
    bool closed;
    struct buf taken; /* Of what has come... */
    size_t taken_at;  /* ...and how much of that the node has read. */

    /* Between the two. */
    pthread_mutex_t lock;
    struct job order, news;
    bool ordered, told;
    bool ending, gone;
    bool preferred;
    bool halted;   /* The thread does not read before it is ordered to. */
    bool full;     /* The node waits for room in `out`. */
    struct buf in; /* What has come. */
    int64_t end;   /* 1: more may come. Otherwise what reading yields behind `in`. */
    struct outgoings out;
    size_t out_bytes; /* With those that the thread sends. */
    bool proved;      /* The handshake is done, ... */
    char *name;       /* ...and this was in the certificate; NULL: there is none. */
    char *failure;    /* Why TLS came to nothing. */
    bool unwelcome;   /* By that name he is nobody: whatever he still says does not count. */

    /* The thread's. */
    int fd; /* Until there is a socket for it. */
    struct socket *near;
    struct outgoings sending;
};

static struct far_socket *own(struct socket *socket)
{
    return (struct far_socket *)(void *)socket;
}

/* Both under the lock. */
static void order(struct far_socket *self)
{
    if (!self->ordered)
        mailbox_put(&self->thread->orders, &self->order);
    self->ordered = true;
}

static void tell(struct far_socket *self)
{
    if (!self->told)
        mailbox_put(&self->relay->home, &self->news);
    self->told = true;
}

static void drop(struct outgoing *part)
{
    buf_free(&part->data);
    file_unref(part->file);
}

static void drop_all(struct outgoings *all)
{
    for (size_t i = all->first; i < all->parts.count; i++)
        drop(&all->parts.items[i]);
    vec_free(&all->parts);
    all->first = 0;
}

/* ---- on the thread ---- */

/* How much the socket has taken. false: it is broken. */
static bool send_parts(struct far_socket *self, size_t *total)
{
    struct outgoings *all = &self->sending;
    while (all->first < all->parts.count) {
        struct outgoing *part = &all->parts.items[all->first];
        struct iovec rest = {part->file ? NULL : part->data.data + part->pos, part->size};
        int64_t sent = part->file ? self->near->ops->send_file(self->near, part->file, part->pos, part->size)
                                  : self->near->ops->write(self->near, &rest, 1);
        if (sent == SOCKET_AGAIN)
            return true;
        if (sent < 0)
            return false;
        *total += (size_t)sent;
        part->pos += sent;
        part->size -= (size_t)sent;
        if (part->size == 0) {
            drop(part);
            all->first++;
        }
    }
    drop_all(all); /* An idle connection needs no memory. */
    return true;
}

static void listen_on(struct far_socket *self)
{
    bool writes = self->sending.first < self->sending.parts.count;
    self->near->ops->want(self->near,
                          (self->halted || self->end != 1 ? 0 : SOCKET_READ) | (writes ? SOCKET_WRITE : 0));
}

static void send_more(struct far_socket *self)
{
    size_t sent = 0;
    bool good = send_parts(self, &sent);
    pthread_mutex_lock(&self->lock);
    self->out_bytes -= sent;
    if (!good) {
        self->end = SOCKET_BROKEN;
        drop_all(&self->sending);
    }
    if (!good || (self->full && self->out_bytes <= OUT_MAX / 2)) {
        self->full = false;
        tell(self);
    }
    listen_on(self);
    pthread_mutex_unlock(&self->lock);
}

static void read_more(struct far_socket *self)
{
    uint8_t *data = self->thread->scratch;
    int64_t got = self->near->ops->read(self->near, data, READ_SIZE);
    if (got == SOCKET_AGAIN)
        return;
    pthread_mutex_lock(&self->lock);
    if (got <= 0)
        self->end = got;
    else if (!self->unwelcome)
        buf_put(&self->in, data, (size_t)got);
    self->halted = self->in.size >= IN_MAX;
    tell(self);
    listen_on(self);
    pthread_mutex_unlock(&self->lock);
}

static void on_near(struct socket *near, int events)
{
    struct far_socket *self = near->owner;
    if (events & SOCKET_WRITE)
        send_more(self);
    if (events & SOCKET_READ)
        read_more(self);
}

/* Whoever answers for it is on the node's thread, and is told there. */
static bool on_proof(void *context, struct socket *near, struct str name)
{
    struct far_socket *self = near->owner;
    (void)context;
    pthread_mutex_lock(&self->lock);
    self->proved = true;
    self->name = mem_copy_str(name);
    tell(self);
    pthread_mutex_unlock(&self->lock);
    return true;
}

static void on_failure(void *context, struct socket *near, const char *host, const char *why)
{
    struct far_socket *self = near->owner;
    (void)context;
    (void)host;
    pthread_mutex_lock(&self->lock);
    if (!self->failure)
        self->failure = mem_copy_text(why, strlen(why));
    tell(self);
    pthread_mutex_unlock(&self->lock);
}

static void adopt(struct far_socket *self)
{
    self->near = shell_adopt(&self->thread->shell, self->fd);
    if (self->tls)
        self->near = tls_accept_for(self->tls, self->near, &self->thread->tls_owner);
    self->near->owner = self;
    self->near->ready = on_near;
}

static void on_order(struct job *job)
{
    struct far_socket *self = container_of(job, struct far_socket, order);
    if (!self->near)
        adopt(self);
    pthread_mutex_lock(&self->lock);
    self->ordered = false;
    bool ending = self->ending, preferred = self->preferred;
    self->preferred = false;
    vec_shed(&self->sending.parts, &self->sending.first);
    for (size_t i = 0; i < self->out.parts.count; i++)
        vec_push(&self->sending.parts, self->out.parts.items[i]);
    self->out.parts.count = 0;
    pthread_mutex_unlock(&self->lock);
    if (preferred)
        self->near->ops->prefer(self->near);
    send_more(self);
    if (!ending)
        return;
    self->near->ops->close(self->near);
    drop_all(&self->sending);
    pthread_mutex_lock(&self->lock);
    self->gone = true;
    tell(self);
    pthread_mutex_unlock(&self->lock);
}

static void *run(void *context)
{
    struct relay_thread *thread = context;
    event_base_loop(thread->shell.base, EVLOOP_NO_EXIT_ON_EMPTY);
    return NULL;
}

/* Are there descriptors for the loop of one more thread? `fd` is any that is open. */
static bool has_descriptors(int fd)
{
    int copies[16], count = 0;
    while (count < (int)countof(copies) && (copies[count] = fcntl(fd, F_DUPFD_CLOEXEC, 0)) >= 0)
        count++;
    for (int i = 0; i < count; i++)
        close(copies[i]);
    return count == (int)countof(copies);
}

/* NULL: there may be no more. */
static struct relay_thread *thread_new(void)
{
    struct relay_thread *thread = mem_zalloc(sizeof *thread);
    shell_init(&thread->shell);
    mailbox_open(&thread->orders, thread->shell.base);
    thread->tls_owner = (struct tls_owner){thread->shell.base, NULL, on_proof, on_failure};
    if (shell_start_thread(&thread->thread, run, thread))
        return thread;
    mailbox_close(&thread->orders);
    shell_free(&thread->shell);
    mem_free(thread);
    return NULL;
}

/* ---- for the node ---- */

static bool has_data(const struct far_socket *self)
{
    return self->taken_at < self->taken.size || self->in.size || self->end != 1;
}

/* Sockets repeat what can be done with them as long as the node wants to hear it. Under the lock. */
static void repeat(struct far_socket *self)
{
    if (((self->wanted & SOCKET_READ) && has_data(self)) || ((self->wanted & SOCKET_WRITE) && !self->full))
        tell(self);
}

static int64_t far_read(struct socket *socket, void *data, size_t size)
{
    struct far_socket *self = own(socket);
    int64_t end = 1;
    if (!self->taken.size) {
        pthread_mutex_lock(&self->lock);
        self->taken = self->in;
        self->in = (struct buf){0};
        end = self->end;
        if (self->halted) {
            self->halted = false;
            order(self);
        }
        pthread_mutex_unlock(&self->lock);
    }
    size_t rest = self->taken.size - self->taken_at, part = rest < size ? rest : size;
    if (!rest)
        return end == 1 ? SOCKET_AGAIN : end;
    memcpy(data, self->taken.data + self->taken_at, part);
    self->taken_at += part;
    if (part == rest) { /* An idle connection needs no memory. */
        buf_free(&self->taken);
        self->taken_at = 0;
    }
    return (int64_t)part;
}

/* SOCKET_AGAIN, SOCKET_BROKEN, or how much may be taken. Keeps the lock in the last case. */
static int64_t lock_for_writing(struct far_socket *self)
{
    pthread_mutex_lock(&self->lock);
    if (self->end != SOCKET_BROKEN && self->out_bytes < OUT_MAX)
        return (int64_t)(OUT_MAX - self->out_bytes);
    bool waits = self->full = self->end != SOCKET_BROKEN;
    pthread_mutex_unlock(&self->lock);
    return waits ? SOCKET_AGAIN : SOCKET_BROKEN;
}

static int64_t far_write(struct socket *socket, const struct iovec *parts, int count)
{
    struct far_socket *self = own(socket);
    int64_t room = lock_for_writing(self);
    if (room < 0)
        return room;
    struct outgoing *last = vec_add(&self->out.parts);
    for (int i = 0; i < count && last->size < (size_t)room; i++) {
        size_t left = (size_t)room - last->size, part = parts[i].iov_len < left ? parts[i].iov_len : left;
        buf_put(&last->data, parts[i].iov_base, part);
        last->size += part;
    }
    int64_t size = (int64_t)last->size;
    self->out_bytes += last->size;
    order(self);
    pthread_mutex_unlock(&self->lock);
    return size;
}

static int64_t far_send_file(struct socket *socket, struct file *file, int64_t pos, size_t size)
{
    struct far_socket *self = own(socket);
    int64_t room = lock_for_writing(self);
    if (room < 0)
        return room;
    size = size < FILE_PART ? size : FILE_PART;
    vec_push(&self->out.parts, ((struct outgoing){.file = file_ref(file), .pos = pos, .size = size}));
    self->out_bytes += size;
    order(self);
    pthread_mutex_unlock(&self->lock);
    return (int64_t)size;
}

static void far_want(struct socket *socket, int events)
{
    struct far_socket *self = own(socket);
    int more = events & ~self->wanted;
    self->wanted = events;
    if (!more)
        return;
    pthread_mutex_lock(&self->lock);
    repeat(self);
    pthread_mutex_unlock(&self->lock);
}

static void far_close(struct socket *socket)
{
    struct far_socket *self = own(socket);
    self->closed = true;
    buf_free(&self->taken);
    pthread_mutex_lock(&self->lock);
    self->ending = true;
    order(self);
    pthread_mutex_unlock(&self->lock);
}

static void far_prefer(struct socket *socket)
{
    struct far_socket *self = own(socket);
    pthread_mutex_lock(&self->lock);
    self->preferred = true;
    order(self);
    pthread_mutex_unlock(&self->lock);
}

static const struct socket_ops far_ops = {far_read,  far_write,  far_send_file, far_want,
                                          far_close, far_prefer, NULL};

static void forget(struct far_socket *self)
{
    pthread_mutex_destroy(&self->lock);
    buf_free(&self->in);
    drop_all(&self->out);
    mem_free(self->name);
    mem_free(self->failure);
    mem_free(self);
}

/* Tells the owner of its keys what became of the handshake, before anything that came behind it is read. */
static void tell_owner(struct far_socket *self)
{
    const struct tls_owner *owner = tls_owner_of(self->tls);
    pthread_mutex_lock(&self->lock);
    char *name = self->name, *failure = self->failure;
    bool proved = self->proved;
    self->name = self->failure = NULL;
    self->proved = false;
    pthread_mutex_unlock(&self->lock);
    if (proved && owner->on_peer &&
        !owner->on_peer(owner->context, &self->socket, name ? str_of(name) : STR_NULL)) {
        pthread_mutex_lock(&self->lock);
        self->end = SOCKET_BROKEN;
        self->unwelcome = true;
        buf_free(&self->in);
        pthread_mutex_unlock(&self->lock);
        owner->on_failure(owner->context, &self->socket, NULL, TLS_NOBODY);
    }
    if (failure)
        owner->on_failure(owner->context, &self->socket, NULL, failure);
    mem_free(name);
    mem_free(failure);
}

static void on_news(struct job *job)
{
    struct far_socket *self = container_of(job, struct far_socket, news);
    pthread_mutex_lock(&self->lock);
    self->told = false;
    bool gone = self->gone;
    pthread_mutex_unlock(&self->lock);
    if (gone) {
        forget(self);
        return;
    }
    if (self->closed)
        return;
    if (self->tls)
        tell_owner(self);
    pthread_mutex_lock(&self->lock);
    int events = (has_data(self) ? SOCKET_READ : 0) | (self->full ? 0 : SOCKET_WRITE);
    pthread_mutex_unlock(&self->lock);
    if (events & self->wanted)
        self->socket.ready(&self->socket, events & self->wanted);
    if (self->closed)
        return;
    pthread_mutex_lock(&self->lock);
    repeat(self);
    pthread_mutex_unlock(&self->lock);
}

void relay_init(struct relay *relay, struct shell *shell)
{
    *relay = (struct relay){0};
    mailbox_open(&relay->home, shell->base);
}

struct socket *relay_adopt(struct relay *relay, int fd, struct relay_pool *pool, struct tls *tls)
{
    verify(pool->size > 0);
    unsigned number =
        pool->next++ % (unsigned)(pool->size < RELAY_THREADS_MAX ? pool->size : RELAY_THREADS_MAX);
    if (!pool->threads[number] && has_descriptors(fd))
        pool->threads[number] = thread_new();
    if (!pool->threads[number])
        return NULL;
    struct far_socket *self = mem_zalloc(sizeof *self);
    *self = (struct far_socket){.socket = {.ops = &far_ops},
                                .relay = relay,
                                .thread = pool->threads[number],
                                .tls = tls,
                                .order = {.done = on_order},
                                .news = {.done = on_news},
                                .end = 1,
                                .fd = fd};
    pthread_mutex_init(&self->lock, NULL);
    pthread_mutex_lock(&self->lock);
    order(self);
    pthread_mutex_unlock(&self->lock);
    return &self->socket;
}
