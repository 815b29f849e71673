/*
 * printable.h - text that somebody else chose, made safe to show.
 *
 * WHY. Clients choose group ids, client ids and user names freely. Shown as they are, control characters
 * drive the operator's terminal or forge lines, and bidirectional controls reorder what stands around them.
 *
 * UNPRINTABLE are C0 and C1 controls, DEL, the line and paragraph separators, Unicode's Bidi_Control
 * characters, and bytes that are not UTF-8. Backslashes are left alone, so escaping twice changes nothing.
 */
#ifndef COMMON_PRINTABLE_H
#define COMMON_PRINTABLE_H

#include "common/buf.h"

/* Bytes of the character that `text`, which is not empty, begins with; 0: it is unprintable. */
int32_t printable_size(struct str text);

/* Appends \n, \r, \t, \x1b or \u202e for the first character of `text`. Returns the bytes that it had. */
int32_t printable_put_escape(struct buf *out, struct str text);

/* One name or value, which has to stay on its line and in its column. */
void printable_put(struct buf *out, struct str text);
/* Running text, which keeps its newlines and tabs. */
void printable_put_lines(struct buf *out, struct str text);

/* A JSON string, or null, with \uXXXX for what is unprintable. A byte that is not UTF-8 becomes U+FFFD. */
void printable_put_json(struct buf *out, struct str text);

#endif
