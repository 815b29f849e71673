/*
 * sink.h - the standard output for records: written in large pieces, and given up when nobody takes them.
 *
 * A pipe or a file gets the exact bytes; a terminal gets no control characters but newlines and tabs.
 */
#ifndef BROKER_CLI_SINK_H
#define BROKER_CLI_SINK_H

#include "broker/tools/client/reader.h"

struct sink {
    struct reader *reader; /* Stopped when the output is closed, or by a signal. May be NULL. */
    struct buf data;       /* Put records here, then call sink_filled(). */
    bool escaped;          /* The owner has made `data` safe for a terminal. Otherwise the sink does. */
    bool closed;           /* Nobody takes them any more. */
    int signal;            /* Which one came; 0: none. */
    struct event interrupt, terminate;
};

void sink_filled(struct sink *sink); /* Writes when it is enough to be worth it. */
bool sink_flush(void *sink);         /* Writes all. false: it is closed. */
/* From now on Ctrl-C and SIGTERM stop the reader instead of the process: it shall end in good order. */
void sink_catch_signals(struct sink *sink);
void sink_free(struct sink *sink);

#endif
