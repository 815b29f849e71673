/* shell_log_test.c - the log of a node whose reader stops for a while. */
#include "broker/shell/log_output.h"
#include "broker/shell/shell.h"
#include "common/logger.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LINES = 20000 }; /* More than the pipe and the queue hold. */

static void drain(int fd, struct buf *text)
{
    char part[4096];
    for (ssize_t got; (got = read(fd, part, sizeof part)) > 0;)
        buf_put(text, part, (size_t)got);
}

static void drain_until(int fd, struct buf *text, const char *wanted)
{
    do {
        poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, -1);
        drain(fd, text);
        buf_reserve(text, 1);
        text->data[text->size] = 0;
    } while (!strstr((char *)text->data, wanted));
}

Test(shell_log, a_reader_that_stops_does_not_stop_the_node, .timeout = 60)
{
    struct shell shell;
    int ends[2], out = dup(STDOUT_FILENO);
    struct buf text = {0};
    shell_init(&shell);
    struct logger logger = {.env = &shell.env, .level = LOG_INFO};
    log_output_attach(&logger, "/nonexistent");
    cr_assert_eq(pipe(ends), 0);
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    dup2(ends[1], STDOUT_FILENO);
    for (int i = 0; i < LINES; i++)
        log_event(&logger, LOG_INFO, "test", "something has happened", "number=%d", i);
    shell.env.ops->audit->write(AUDIT_CHANGE, "a change", strlen("a change"));
    drain_until(ends[0], &text, "\na change\n");
    log_event(&logger, LOG_INFO, "test", "he is back", "%s", "");
    log_output_flush(60000);
    drain(ends[0], &text);
    dup2(out, STDOUT_FILENO);
    buf_put_u8(&text, 0);
    const char *all = (char *)text.data, *missing = strstr(all, "lines were dropped");
    cr_assert(missing && strstr(missing, "he is back"));
    size_t there = 0;
    for (const char *at = all; (at = strstr(at, " number=")); at++)
        there++;
    for (const char *at = missing; (at = strstr(at, "lines=")); at++)
        there += strtoul(at + 6, NULL, 10);
    cr_assert_eq(there, LINES);
    buf_free(&text);
    shell_free(&shell);
}
