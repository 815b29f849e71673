/* sink.c - see sink.h. */
#include "broker/tools/cli/sink.h"

#include "common/printable.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

enum { OUT_SIZE = 64 * 1024 };

/* `head` has seen enough: nothing may come for long that would tell us so by a failed write. */
static bool is_deserted(void)
{
    struct pollfd out = {.fd = STDOUT_FILENO};
    return poll(&out, 1, 0) == 1 && out.revents & POLLERR;
}

static void escape_for_terminal(struct sink *sink)
{
    struct buf escaped = {0};
    if (sink->data.size == 0 || sink->escaped || !isatty(STDOUT_FILENO))
        return;
    printable_put_lines(&escaped, (struct str){(const char *)sink->data.data, (int32_t)sink->data.size});
    buf_free(&sink->data);
    sink->data = escaped;
}

bool sink_flush(void *context)
{
    struct sink *sink = context;
    sink->closed |= is_deserted();
    escape_for_terminal(sink);
    for (size_t at = 0; at < sink->data.size && !sink->closed;) {
        ssize_t done = write(STDOUT_FILENO, sink->data.data + at, sink->data.size - at);
        sink->closed = done < 0 && errno != EINTR;
        if (sink->closed && errno != EPIPE)
            fprintf(stderr, "cairn: cannot write to standard output: %s\n", strerror(errno));
        at += done > 0 ? (size_t)done : 0;
    }
    sink->data.size = 0;
    if (sink->reader)
        sink->reader->stopped |= sink->closed;
    return !sink->closed;
}

void sink_filled(struct sink *sink)
{
    if (sink->data.size >= OUT_SIZE)
        sink_flush(sink);
}

static void on_signal(evutil_socket_t number, short what, void *context)
{
    struct sink *sink = context;
    (void)what;
    sink->signal = number;
    sink->reader->stopped = true;
}

void sink_catch_signals(struct sink *sink)
{
    struct event_base *base = sink->reader->routes->client->shell.base;
    signal(SIGPIPE, SIG_IGN);
    evsignal_assign(&sink->interrupt, base, SIGINT, on_signal, sink);
    evsignal_assign(&sink->terminate, base, SIGTERM, on_signal, sink);
    evsignal_add(&sink->interrupt, NULL);
    evsignal_add(&sink->terminate, NULL);
}

void sink_free(struct sink *sink)
{
    if (event_initialized(&sink->interrupt)) {
        evsignal_del(&sink->interrupt);
        evsignal_del(&sink->terminate);
    }
    buf_free(&sink->data);
}
