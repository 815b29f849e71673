/* terminal.c - see terminal.h. */
#define _GNU_SOURCE
#include "broker/tools/client/terminal.h"

#include "broker/tools/client/streams.h"
#include "common/arena.h"
#include "common/printable.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

struct filter {
    int fd;
    bool active;
    struct buf pending; /* The first bytes of a character that stdio has split between two writes. */
};

static struct filter out_filter = {.fd = STDOUT_FILENO}, err_filter = {.fd = STDERR_FILENO};

static bool write_all(int fd, const void *data, size_t size)
{
    for (size_t at = 0; at < size;) {
        ssize_t done = write(fd, (const char *)data + at, size - at);
        if (done < 0 && errno != EINTR)
            return false;
        at += done > 0 ? (size_t)done : 0;
    }
    return true;
}

/* Bytes at the end of `text` that begin a character without completing it. */
static size_t incomplete_size(const struct buf *text)
{
    for (size_t size = 1; size <= 3 && size <= text->size; size++) {
        uint8_t byte = text->data[text->size - size];
        size_t needed = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : byte >= 0xc0 ? 2 : 1;
        if ((byte & 0xc0) != 0x80)
            return needed > size ? size : 0;
    }
    return 0;
}

static ssize_t filter_write(void *context, const char *data, size_t size)
{
    struct filter *filter = context;
    struct buf *pending = &filter->pending, escaped = {0};
    if (size == 0)
        return 0;
    buf_put(pending, data, size);
    size_t kept = incomplete_size(pending), complete = pending->size - kept;
    printable_put_lines(&escaped, (struct str){(const char *)pending->data, (int32_t)complete});
    memmove(pending->data, pending->data + complete, kept);
    pending->size = kept;
    bool written = write_all(filter->fd, escaped.data, escaped.size);
    buf_free(&escaped);
    return written ? (ssize_t)size : 0;
}

static FILE *filter_open(struct filter *filter, int buffering)
{
    FILE *stream = fopencookie(filter, "w", (cookie_io_functions_t){.write = filter_write});
    verify(stream);
    setvbuf(stream, NULL, buffering, BUFSIZ);
    filter->active = true;
    return stream;
}

void terminal_protect(enum terminal_mode mode)
{
    verify(!out_filter.active && !err_filter.active);
    bool tty = isatty(STDOUT_FILENO);
    if (mode == TERMINAL_ALWAYS || tty)
        streams_set_stdout(filter_open(&out_filter, tty ? _IOLBF : _IOFBF));
    if (mode == TERMINAL_ALWAYS || isatty(STDERR_FILENO))
        streams_set_stderr(filter_open(&err_filter, _IONBF));
}

struct str terminal_field(struct str text)
{
    static struct arena copies;
    struct buf escaped = {0};
    if (!out_filter.active || text.size <= 0)
        return text;
    printable_put(&escaped, text);
    if (escaped.size != (size_t)text.size)
        text = arena_str(&copies, (struct str){(const char *)escaped.data, (int32_t)escaped.size});
    buf_free(&escaped);
    return text;
}

const char *terminal_name(const char *text)
{
    return terminal_field(str_of(text)).data;
}

void terminal_erase_line(void)
{
    static const char erase[] = "\r\033[K";
    write_all(STDERR_FILENO, erase, sizeof erase - 1);
}
