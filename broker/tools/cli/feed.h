/*
 * feed.h - the lines of the standard input as records for a writer.
 *
 * A line that was typed leaves at once; behind a pipe many of them go together.
 *
 * A record that the broker may reject for its size or for its missing key is not in flight together with
 * others. So a load that fails at such a line has written all lines before it and none after it. The same
 * holds after a read error or a signal, because the lines that were taken are still delivered.
 */
#ifndef BROKER_CLI_FEED_H
#define BROKER_CLI_FEED_H

#include "broker/tools/cli/lines.h"
#include "broker/tools/client/when.h"
#include "broker/tools/client/writer.h"

struct feed {
    struct writer *writer; /* A new one, so that it numbers the records as the lines are numbered. */
    int32_t partition;     /* Or ANY_PARTITION. make() may set it for each record. */
    /*
     * What a line becomes; the record points into it or into what the context keeps until the next call. A
     * line may come twice when there was no room. false: nothing is read from here on.
     */
    bool (*make)(void *context, struct str line, struct record_data *record);
    void *context;
    const struct moment *timestamp; /* It replaces that of each record; NULL: none does. */
    const char *prompt;             /* Before each line that somebody types; NULL: none. */
    const char *failure_prefix;     /* Begins the message about a failure of the writer. */
    bool one_by_one;                /* Each record waits until the one before is acknowledged. */
    bool skips_blank_lines;
    bool shows_progress; /* The standard error is a terminal, and shows how many records are written. */
    struct buf error;    /* Why the next line cannot be read. make() may set it, and return false. */
    struct lines lines;  /* The caller may set `raw`. */
    int64_t count;       /* Lines that became records or were skipped. */
};

/*
 * Runs until the input ends or make() stops it, and all records are acknowledged. If anything else stops it,
 * it prints the cause and which lines were written; then it returns false, or dies of the signal that it got.
 */
bool feed_run(struct feed *feed);

/* Prints which lines were written, which were not, which may have been, and how to go on. */
void feed_report(const struct feed *feed);

#endif
