/*
 * cold.h - what has to come from the disk before an offset can be found without waiting.
 *
 * plog_read() loads a segment's indexes, and steps through the batches between two entries. Who must not wait
 * has a helper read all that first, and throw it away: it is in the page cache then. This takes two rounds,
 * as only the index tells which batches. Nothing depends on it but time.
 */
#ifndef STORAGE_COLD_H
#define STORAGE_COLD_H

#include "storage/plog.h"

struct cold {
    struct file *file;
    int64_t places[2];         /* Of those entries: all headers between them stand close behind the first. */
    struct segment *unindexed; /* One of the same name, for its other files. NULL: they are loaded. */
    enum err err;              /* Of reading the records. */
};

/* false: nothing is known to be on the disk alone. Otherwise *cold has to be freed. `offset` is in the log.
 */
bool cold_find(struct plog *log, int64_t offset, struct cold *cold);
void cold_work(struct cold *cold); /* On any thread, whatever becomes of the log. */
void cold_free(struct cold *cold);

#endif
