/*
 * feed.h - the lines of the standard input as records for a writer.
 *
 * A line that was typed leaves at once; behind a pipe many of them go together.
 */
#ifndef BROKER_CLI_FEED_H
#define BROKER_CLI_FEED_H

#include "broker/client/writer.h"

struct feed {
    struct writer *writer;
    int32_t partition; /* Or ANY_PARTITION. */
    /*
     * What a line becomes; the record points into it or into what the context keeps until the next call. A
     * line may come twice when there was no room. false: nothing is read from here on.
     */
    bool (*make)(void *context, struct str line, struct record_data *record);
    void *context;
    const char *prompt; /* Before each line that somebody types; NULL: none. */
    bool one_by_one;    /* Each record waits until the one before is acknowledged. */
    int64_t count;      /* Lines that became records. */
};

/* Until the input ends or the writer has failed, and all that was taken is acknowledged. */
void feed_run(struct feed *feed);

#endif
