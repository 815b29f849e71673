/* aborted_filter.h - which batches of a read_committed Fetch response a consumer sees. PURE. */
#ifndef STORAGE_ABORTED_FILTER_H
#define STORAGE_ABORTED_FILTER_H

#include "common/map.h"
#include "protocol/record_batch.h"
#include "storage/segment.h"

struct aborted_filter {
    const aborted_list *listed; /* By their first offsets. */
    size_t next;
    struct map open; /* The producers whose present transaction is aborted. */
};

struct aborted_filter aborted_filter_of(aborted_list *listed); /* It sorts the list. */
void aborted_filter_free(struct aborted_filter *filter);

/* It has to see each batch, in order. false: the batch is aborted, or a marker. */
bool aborted_filter_shows(struct aborted_filter *filter, const struct record_batch *batch);

#endif
