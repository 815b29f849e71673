/* feed.c - see feed.h. */
#include "broker/cli/feed.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { READ_SIZE = 256 * 1024, LINE_MAX_SIZE = 100 * 1024 * 1024 };

struct input {
    struct buf data;
    size_t at, searched; /* Where the next line begins; up to where no end of it was found. */
    bool ended;
    struct event event;
};

static bool next_line(struct input *input, struct str *line)
{
    char *start = (char *)input->data.data + input->at;
    size_t left = input->data.size - input->at;
    char *end = left > input->searched ? memchr(start + input->searched, '\n', left - input->searched) : NULL;
    if (!end) {
        input->searched = left;
        if (!input->ended || left == 0)
            return false;
    }
    *line = (struct str){start, (int32_t)(end ? end - start : (ptrdiff_t)left)};
    return true;
}

static void drop_line(struct input *input, struct str line)
{
    input->at += (size_t)line.size + 1;
    input->at = input->at < input->data.size ? input->at : input->data.size;
    input->searched = 0;
}

static bool is_readable(void)
{
    struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN};
    return poll(&in, 1, 0) > 0;
}

static void read_more(struct input *input)
{
    size_t left = input->data.size - input->at;
    if (left > LINE_MAX_SIZE) {
        fprintf(stderr, "cairn: an input line is longer than the limit of %d bytes\n", LINE_MAX_SIZE);
        exit(1);
    }
    if (input->at)
        memmove(input->data.data, input->data.data + input->at, left);
    input->at = 0;
    input->data.size = left;
    buf_reserve(&input->data, READ_SIZE);
    ssize_t got = read(STDIN_FILENO, input->data.data + left, input->data.cap - left);
    if (got < 0 && errno != EINTR && errno != EAGAIN) {
        fprintf(stderr, "cairn: cannot read standard input: %s\n", strerror(errno));
        exit(1);
    }
    input->data.size += got > 0 ? (size_t)got : 0;
    input->ended = got == 0;
}

static void on_input(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    (void)context;
}

static void settle(struct writer *writer)
{
    while (!writer_idle(writer)) {
        writer_flush(writer);
        client_turn(writer->routes->client, INT64_MAX);
    }
}

/* Puts in all lines that are whole. false: there is no room for the next one. */
static bool put_lines(struct feed *feed, struct input *input)
{
    struct str line;
    int64_t now = env_wall(&feed->writer->routes->client->shell.env);
    while (!input->ended || input->at < input->data.size) {
        if (!next_line(input, &line))
            return true;
        struct record_data record = {.timestamp = now};
        if (!feed->make(feed->context, line, &record)) {
            input->ended = true;
            input->at = input->data.size;
            return true;
        }
        if (!writer_put(feed->writer, feed->partition, &record))
            return false;
        drop_line(input, line);
        feed->count++;
        if (feed->one_by_one)
            settle(feed->writer);
    }
    return true;
}

void feed_run(struct feed *feed)
{
    struct client *client = feed->writer->routes->client;
    struct input input = {0};
    bool asked = false;
    event_assign(&input.event, client->shell.base, STDIN_FILENO, EV_READ, on_input, &input);
    while (!feed->writer->failure.size) {
        bool room = put_lines(feed, &input);
        if (room && input.ended)
            break;
        if (room && feed->prompt && !asked)
            asked = fputs(feed->prompt, stdout) >= 0 && fflush(stdout) == 0;
        if (room && is_readable()) {
            read_more(&input);
            asked = false;
            client_turn(client, 0);
            continue;
        }
        writer_flush(feed->writer);
        if (room)
            event_add(&input.event, NULL);
        client_turn(client, INT64_MAX);
        event_del(&input.event);
    }
    settle(feed->writer);
    buf_free(&input.data);
}
