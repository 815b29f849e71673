/* feed.c - see feed.h. */
#include "broker/tools/cli/feed.h"

#include "broker/tools/client/terminal.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    READ_SIZE = 256 * 1024,
    LINE_MAX_SIZE = 100 * 1024 * 1024,
    LAST_RESPONSES_MS = 5000,
    PROGRESS_MS = 200
};

static const int stop_signals[] = {SIGINT, SIGTERM, SIGHUP};

struct load {
    struct feed *feed;
    struct client *client;
    char *chunk; /* READ_SIZE bytes. */
    struct event readable, signals[countof(stop_signals)];
    struct timer progress;
    int signal;
    bool ended;          /* No more lines are taken. */
    bool last_was_alone; /* The next record waits for the last one's response. */
    bool last_was_keyless;
    bool takes_keyless; /* The topic has accepted a record without a key, so it is not compacted. */
};

static const struct feed *running; /* For a login that fails on a new connection, which ends the process. */

static void report_at_exit(void)
{
    if (running)
        feed_report(running);
}

/* ---- signals ---- */

static void on_signal(evutil_socket_t number, short what, void *context)
{
    struct load *load = context;
    (void)what;
    load->signal = number;
    load->ended = true;
}

static void catch_signals(struct load *load)
{
    for (size_t i = 0; i < countof(stop_signals); i++) {
        struct sigaction action;
        bool is_ignored = sigaction(stop_signals[i], NULL, &action) == 0 && action.sa_handler == SIG_IGN;
        evsignal_assign(&load->signals[i], load->client->shell.base, stop_signals[i], on_signal, load);
        if (!is_ignored) /* As under nohup. */
            evsignal_add(&load->signals[i], NULL);
    }
}

/* ---- progress ---- */

/* The cursor returns to the start of the line, so that a warning of either end of a pipe replaces the count.
 */
static void show_progress(struct timer *timer)
{
    struct load *load = container_of(timer, struct load, progress);
    terminal_erase_line();
    dprintf(STDERR_FILENO, "Records written: %lld\r", (long long)load->feed->writer->acked_count);
    timer_set(&load->client->timers, timer, client_now(load->client) + PROGRESS_MS);
}

static void end_progress(struct load *load)
{
    timer_cancel(&load->client->timers, &load->progress);
    terminal_erase_line();
}

/* ---- reading ---- */

static bool is_readable(void)
{
    struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN};
    return poll(&in, 1, 0) > 0;
}

static void read_more(struct load *load)
{
    ssize_t got = read(STDIN_FILENO, load->chunk, READ_SIZE);
    if (got >= 0) {
        lines_add(&load->feed->lines, (struct str){load->chunk, (int32_t)got});
    } else if (errno != EINTR && errno != EAGAIN) {
        buf_printf(&load->feed->error, "cannot read standard input: %s", strerror(errno));
        load->ended = true;
    }
}

static void on_input(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    (void)context;
}

static bool peek_line(struct load *load, struct str *line)
{
    struct lines *lines = &load->feed->lines;
    switch (lines_peek(lines, line)) {
    case LINES_READY: return true;
    case LINES_NEED_INPUT: return false;
    case LINES_END: break;
    case LINES_TOO_LONG:
        buf_printf(&load->feed->error, "it is longer than the limit of %d bytes", LINE_MAX_SIZE);
        break;
    case LINES_UNMARKED:
        buf_printf(&load->feed->error,
                   "it looks like UTF-16 or UTF-32 without a byte order mark; save the input "
                   "as UTF-8, or use --raw for binary data");
        break;
    case LINES_INVALID:
        buf_printf(&load->feed->error,
                   "the input begins as UTF-%d, but this line is not valid in that encoding; save all of it "
                   "as UTF-8, or use --raw for binary data",
                   8 * lines->encoding.unit_size);
        break;
    }
    load->ended = true;
    return false;
}

static bool is_blank(struct str line)
{
    for (int32_t i = 0; i < line.size; i++)
        if (line.data[i] != ' ' && line.data[i] != '\t' && line.data[i] != '\r')
            return false;
    return true;
}

/* ---- writing ---- */

/* Returns false if the record has to wait for responses. */
static bool put_record(struct load *load, const struct record_data *record)
{
    struct feed *feed = load->feed;
    bool is_alone = feed->one_by_one || writer_may_be_too_large(feed->writer, record);
    bool is_keyless = record->key.size < 0;
    bool changes_kind = !load->takes_keyless && is_keyless != load->last_was_keyless;
    if ((is_alone || load->last_was_alone || changes_kind) && !writer_idle(feed->writer))
        return false;
    if (!writer_put(feed->writer, feed->partition, record))
        return false;

    load->takes_keyless |= changes_kind && !is_keyless;
    load->last_was_alone = is_alone;
    load->last_was_keyless = is_keyless;
    return true;
}

/* Puts in all lines that are whole. false: there is no room for the next one. */
static bool put_lines(struct load *load)
{
    struct feed *feed = load->feed;
    struct str line;
    int64_t now = env_wall(&load->client->shell.env);
    while (!load->ended && peek_line(load, &line)) {
        struct record_data record = {.timestamp = now};
        if (feed->skips_blank_lines && is_blank(line)) {
            writer_skip_number(feed->writer);
        } else if (!feed->make(feed->context, line, &record)) {
            load->ended = true;
            break;
        } else {
            record.timestamp = feed->timestamp ? moment_at(*feed->timestamp, now) : record.timestamp;
            if (!put_record(load, &record))
                return false;
        }

        lines_drop(&feed->lines);
        feed->count++;
    }
    return true;
}

static void take_input(struct load *load)
{
    struct feed *feed = load->feed;
    bool asked = false;
    event_assign(&load->readable, load->client->shell.base, STDIN_FILENO, EV_READ, on_input, NULL);
    while (!feed->writer->failure.size && !load->ended) {
        bool room = put_lines(load);
        if (load->ended)
            break;
        if (room && feed->prompt && !asked)
            asked = fputs(feed->prompt, stdout) >= 0 && fflush(stdout) == 0;

        if (room && is_readable()) {
            read_more(load);
            asked = false;
            client_turn(load->client, 0); /* Ctrl-C is seen before the half line that it leaves in a pipe. */
            continue;
        }

        writer_flush(feed->writer);
        if (room)
            event_add(&load->readable, NULL);
        client_turn(load->client, INT64_MAX);
        event_del(&load->readable);
    }
}

/* After a failure or a signal it waits only briefly. */
static void await_responses(struct load *load)
{
    struct writer *writer = load->feed->writer;
    int64_t until_ms = INT64_MAX, timeout_ms = writer->how.give_up_ms;
    writer_flush(writer);

    while (!writer_idle(writer) || writer->in_flight) {
        int64_t now_ms = client_now(load->client);
        if (until_ms == INT64_MAX && (load->signal || writer->failure.size))
            until_ms = now_ms + (timeout_ms < LAST_RESPONSES_MS ? timeout_ms : LAST_RESPONSES_MS);
        if (now_ms >= until_ms)
            return;
        client_turn(load->client, until_ms);
    }
}

/* Returns false if the load has not failed. */
static bool print_cause(const struct load *load)
{
    const struct writer *writer = load->feed->writer;
    bool ends_typing = isatty(STDIN_FILENO) && writer->open == 0;
    if (writer->failure.size)
        fprintf(stderr, "%s: %sline %lld: %.*s\n", load->feed->failure_prefix,
                writer->failed_count > 1 ? "the batch that begins with " : "",
                (long long)writer->failed_number, (int)writer->failure.size, (char *)writer->failure.data);
    else if (load->feed->error.size)
        fprintf(stderr, "cairn: line %lld: %.*s\n", (long long)load->feed->count + 1,
                (int)load->feed->error.size, (char *)load->feed->error.data);
    else if (load->signal && !ends_typing)
        fprintf(stderr, "cairn: stopped by a signal: %s\n", strsignal(load->signal));
    else
        return false;
    return true;
}

bool feed_run(struct feed *feed)
{
    struct load load = {.feed = feed, .client = feed->writer->routes->client, .chunk = mem_alloc(READ_SIZE)};
    verify(feed->writer->count == 0);
    feed->lines.size_max = LINE_MAX_SIZE;
    running = feed;
    mem_require(atexit(report_at_exit) == 0);
    catch_signals(&load);
    load.progress.fire = show_progress;
    if (feed->shows_progress)
        show_progress(&load.progress);

    take_input(&load);
    await_responses(&load);
    running = NULL;
    if (feed->shows_progress)
        end_progress(&load);
    verify(feed->writer->count == feed->count);

    bool failed = print_cause(&load);
    if (failed)
        feed_report(feed);
    else if (feed->shows_progress)
        fprintf(stderr, "Records written: %lld\n", (long long)feed->writer->acked_count);

    for (size_t i = 0; i < countof(load.signals); i++)
        evsignal_del(&load.signals[i]);
    lines_free(&feed->lines);
    buf_free(&feed->error);
    mem_free(load.chunk);
    if (load.signal)
        raise(load.signal); /* A shell stops its script only if the command dies of the signal. */
    return !failed;
}
