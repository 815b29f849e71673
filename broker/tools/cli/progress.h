/* progress.h - how far a long command is, on stderr: a bar on a terminal, and otherwise a line now and then.
 */
#ifndef BROKER_CLI_PROGRESS_H
#define BROKER_CLI_PROGRESS_H

#include "common/check.h"

#include <stdbool.h>
#include <stdint.h>

struct progress {    /* All zero is one that has shown nothing. */
    int64_t total;   /* The most that was ever left. */
    int64_t next_ms; /* When the next line is due. */
    bool has_bar;    /* It is on the screen. */
};

/* `left` is in any unit, the same in each call. The text has no newline. */
void progress_show(struct progress *progress, int64_t now_ms, int64_t left, const char *format, ...)
    PRINTF(4, 5);
void progress_clear(struct progress *progress); /* Call it before anything else is printed. */

#endif
