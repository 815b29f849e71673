/*
 * searcher.h - lets a partition's leader filter what is already in the log, before a reader goes on from
 * there.
 *
 * It is only a shortcut. With Kafka, an older Cairn, any error or a very large record it stops early, and the
 * reader, which has to apply the same filter, fetches the rest and reports what is wrong.
 */
#ifndef BROKER_CLIENT_SEARCHER_H
#define BROKER_CLIENT_SEARCHER_H

#include "broker/tools/client/reader.h"
#include "protocol/record_filter.h"

struct searcher {
    struct reader *reader; /* Its on_record gets the records. */
    struct record_filter filter;
    bool (*flush)(void *context); /* After each response, with the reader's context. */
    struct map levels;            /* Broker id -> its cairn.version, plus one. */
};

/* For a partition that the reader does not have yet. Moves reading->next past what was searched. */
void searcher_run(struct searcher *searcher, struct reading *reading);
void searcher_free(struct searcher *searcher);

#endif
