/*
 * baseline.c - the least that a broker must do for a write: receive, append, pass on, acknowledge.
 *
 * WHY. It shows how much of a broker's latency and CPU time is due to the kernel and the machine.
 *
 * One thread reads a whole request into one buffer. With -d it appends the batch to its partition's file.
 * It sends the request to each follower, which is another instance of this program, and responds when all
 * have. It verifies no checksum, keeps no index and never flushes.
 *
 * It answers Produce v7 and ListOffsets v1 for one partition, so that it can have the broker's clients.
 * A client may have several requests in flight only if each is larger than FIRST_READ_SIZE.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/cursor.h"

static const char USAGE[] = "usage: baseline [-d DIRECTORY] IPV4 [FOLLOWER_IPV4...]";

enum {
    PORT = 9092,
    API_PRODUCE = 0,
    API_LIST_OFFSETS = 2,
    SOCKETS_MAX = 64,
    FOLLOWERS_MAX = 8,
    PARTITIONS_MAX = 64,
    TOPIC_SIZE_MAX = 249,
    FIRST_READ_SIZE = 4096,
    FRAME_SIZE_MAX = 2 << 20,
    BATCH_COUNT_POS = 57,
};

struct server {
    const char *directory;
    struct pollfd sockets[SOCKETS_MAX]; /* The first one listens. */
    int followers[FOLLOWERS_MAX];
    int socket_count, follower_count;
    int files[PARTITIONS_MAX]; /* A partition's descriptor is 0 until its first append. */
    int64_t end_offsets[PARTITIONS_MAX];
    uint8_t frame[FRAME_SIZE_MAX];
};

static void require(bool condition, const char *complaint)
{
    if (condition)
        return;
    fprintf(stderr, "baseline: %s (errno %d)\n", complaint, errno);
    exit(1);
}

/* Returns the frame's size, or 0 if the peer has closed the connection. */
static size_t receive_frame(int fd, uint8_t *frame)
{
    size_t size = 0;

    while (size < 4) {
        ssize_t more = recv(fd, frame + size, FIRST_READ_SIZE - size, 0);

        if (more <= 0)
            return 0;
        size += more;
    }

    size_t frame_size = 4 + (size_t)get_be32(frame);

    require(size <= frame_size && frame_size <= FRAME_SIZE_MAX,
            "a request is too large, or small and pipelined");
    if (size < frame_size &&
        recv(fd, frame + size, frame_size - size, MSG_WAITALL) != (ssize_t)(frame_size - size))
        return 0;
    return frame_size;
}

static void send_frame(int fd, const uint8_t *frame, size_t size)
{
    require(send(fd, frame, size, MSG_NOSIGNAL) == (ssize_t)size, "cannot send");
}

static void append(struct server *server, uint32_t partition, struct cursor *in)
{
    size_t size = cursor_u32(in);
    const uint8_t *batch = cursor_take(in, size);

    require(batch && size >= BATCH_COUNT_POS + 4, "a Produce request has no batch");
    server->end_offsets[partition] += get_be32(batch + BATCH_COUNT_POS);
    if (!server->directory)
        return;

    if (!server->files[partition]) {
        char path[PATH_MAX];

        snprintf(path, sizeof path, "%s/%u.log", server->directory, partition);
        server->files[partition] = open(path, O_WRONLY | O_CREAT | O_EXCL, 0600);
        require(server->files[partition] > 0, "cannot create a file");
    }
    require(write(server->files[partition], batch, size) == (ssize_t)size, "cannot append");
}

/* The followers' responses overwrite the request. */
static void replicate(struct server *server, size_t size)
{
    for (int i = 0; i < server->follower_count; i++)
        send_frame(server->followers[i], server->frame, size);
    for (int i = 0; i < server->follower_count; i++)
        require(receive_frame(server->followers[i], server->frame) > 0, "lost a follower");
}

static void skip_string(struct cursor *in)
{
    int16_t size = (int16_t)cursor_u16(in);

    require(size <= TOPIC_SIZE_MAX, "a name is too long");
    if (size > 0)
        cursor_take(in, size);
}

static void respond(struct server *server, int fd, size_t size)
{
    struct cursor in = cursor_of(server->frame + 4, size - 4);
    uint16_t key = cursor_u16(&in), version = cursor_u16(&in);
    bool is_produce = key == API_PRODUCE && version == 7;
    uint8_t response[TOPIC_SIZE_MAX + 64] = {0};

    require(is_produce || (key == API_LIST_OFFSETS && version == 1), "a request is not supported");
    put_be32(response + 4, cursor_u32(&in));
    skip_string(&in);
    if (is_produce)
        skip_string(&in);
    cursor_take(&in, is_produce ? 2 + 4 : 4); /* These are acks and the timeout, or the replica id. */

    /* Both responses repeat the request from the topic count to the partition. */
    const uint8_t *topics = in.at;

    require(cursor_u32(&in) == 1, "a request must name one topic");
    skip_string(&in);
    require(cursor_u32(&in) == 1, "a request must name one partition");

    uint32_t partition = cursor_u32(&in);
    size_t topics_size = in.at - topics, pos = 8 + topics_size + 2;

    require(partition < PARTITIONS_MAX, "a partition's number is too high");
    memcpy(response + 8, topics, topics_size);

    /* The error code and all other fields but the offset stay zero. */
    if (is_produce) {
        put_be64(response + pos, server->end_offsets[partition]);
        pos += 8 + 8 + 8 + 4;
        append(server, partition, &in);
        replicate(server, size);
    } else {
        put_be64(response + pos + 8, server->end_offsets[partition]);
        pos += 8 + 8;
    }

    put_be32(response, (uint32_t)pos - 4);
    send_frame(fd, response, pos);
}

/* Accepted connections inherit TCP_NODELAY from the listener. */
static int open_socket(const char *host, bool listens)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;

    require(fd >= 0, "cannot create a socket");
    require(inet_pton(AF_INET, host, &address.sin_addr) == 1, USAGE);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);

    if (listens)
        require(bind(fd, (struct sockaddr *)&address, sizeof address) == 0 && listen(fd, SOCKETS_MAX) == 0,
                "cannot listen");
    else
        require(connect(fd, (struct sockaddr *)&address, sizeof address) == 0,
                "cannot connect to a follower");
    return fd;
}

static void watch(struct server *server, int fd)
{
    require(fd >= 0 && server->socket_count < SOCKETS_MAX, "cannot accept a connection");
    server->sockets[server->socket_count++] = (struct pollfd){.fd = fd, .events = POLLIN};
}

static void serve(struct server *server)
{
    require(poll(server->sockets, server->socket_count, -1) > 0, "cannot poll");

    for (int i = server->socket_count - 1; i > 0; i--) {
        struct pollfd *client = &server->sockets[i];

        if (!client->revents)
            continue;

        size_t size = receive_frame(client->fd, server->frame);

        if (size) {
            respond(server, client->fd, size);
        } else {
            close(client->fd);
            *client = server->sockets[--server->socket_count];
        }
    }

    if (server->sockets[0].revents)
        watch(server, accept(server->sockets[0].fd, NULL, NULL));
}

int main(int argc, char **argv)
{
    static struct server server;

    for (int option; (option = getopt(argc, argv, "d:")) != -1;) {
        require(option == 'd', USAGE);
        server.directory = optarg;
    }
    require(optind < argc && argc - optind - 1 <= FOLLOWERS_MAX, USAGE);

    for (int i = optind + 1; i < argc; i++)
        server.followers[server.follower_count++] = open_socket(argv[i], false);
    watch(&server, open_socket(argv[optind], true));

    for (;;)
        serve(&server);
}
