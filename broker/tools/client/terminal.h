/*
 * terminal.h - nothing that a command prints can drive the terminal.
 *
 * WHY. Names that clients chose appear in hundreds of format strings. So stdout and stderr themselves are
 * replaced by streams that escape what is unprintable (common/printable.h), and no call site can forget it.
 * A stream cannot tell a name's newline or tab from the layout's: tables escape those with terminal_field().
 *
 * Records bypass stdio: see sink.h.
 */
#ifndef BROKER_CLIENT_TERMINAL_H
#define BROKER_CLIENT_TERMINAL_H

#include "common/str.h"

enum terminal_mode {
    TERMINAL_ALWAYS, /* Cairn's own commands: `| grep` and `| less` end on a terminal too. */
    TERMINAL_IF_TTY, /* Kafka's commands: scripts get the bytes that Kafka prints. */
};

/* Once, before anything is printed. */
void terminal_protect(enum terminal_mode mode);

/* `text` for one cell on stdout: without newlines and tabs where stdout is protected. Valid until exit. */
struct str terminal_field(struct str text);
const char *terminal_name(const char *text);             /* The same for a C string. */
#define TERMINAL_ARG(text) STR_ARG(terminal_field(text)) /* The same for "%.*s". */

/* Erases the line of the terminal on stderr, for a progress report that replaces the last one. */
void terminal_erase_line(void);

#endif
