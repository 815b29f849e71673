/* escapes.h - \n, \r, \t, \0, \e, \\ and \xNN in the values of options. Any other backslash stands for
 * itself. */
#ifndef BROKER_CLI_ESCAPES_H
#define BROKER_CLI_ESCAPES_H

#include "common/buf.h"

/* Appends the byte for the escape that begins with the backslash `at`, and returns what follows it. */
const char *escapes_put_one(struct buf *out, const char *at);
void escapes_put(struct buf *out, const char *text);

#endif
