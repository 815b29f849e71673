/*
 * lines.h - splits a stream of bytes into lines, wherever its reads end.
 *
 * A line ends at LF, at CRLF, or with the input. A byte order mark is left out, and the UTF-16 or UTF-32 that
 * it selects becomes UTF-8. Binary data may begin as a mark does, so the first line end must be in that
 * encoding too. All other bytes stay as they are. PURE.
 */
#ifndef BROKER_CLI_LINES_H
#define BROKER_CLI_LINES_H

#include "common/encoding.h"

struct lines {
    bool raw;         /* Set by the caller: only LF is special. */
    int32_t size_max; /* Set by the caller: the limit of a line. */
    bool ended;
    struct encoding encoding; /* Its unit size is 0 until it is known. */
    bool has_mark;            /* The input begins with a byte order mark. */
    bool has_begun;           /* A line was dropped. */
    bool is_invalid;          /* What follows `text` cannot be decoded. */
    struct buf undecoded, text;
    size_t pos;      /* Where the next line begins in `text`. */
    size_t searched; /* How many bytes after `pos` have no LF. */
};

/* LINES_UNMARKED: the first line is UTF-16 or UTF-32 without a byte order mark. */
enum lines_result { LINES_READY, LINES_NEED_INPUT, LINES_END, LINES_TOO_LONG, LINES_INVALID, LINES_UNMARKED };

void lines_add(struct lines *lines, struct str bytes); /* No bytes: the input has ended. */
/* Gives the same line until lines_drop(). It is valid until lines_add(). */
enum lines_result lines_peek(struct lines *lines, struct str *line);
void lines_drop(struct lines *lines);
void lines_free(struct lines *lines);

#endif
