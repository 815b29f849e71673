/* aborted_list.h - the aborted transactions of a Fetch response, for storage/aborted_filter.h. PURE. */
#ifndef BROKER_CLUSTER_ABORTED_LIST_H
#define BROKER_CLUSTER_ABORTED_LIST_H

#include "messages.h"
#include "storage/aborted_filter.h"

/* The caller frees the result. */
static inline aborted_list aborted_list_of(const struct fetch_response_partition *partition)
{
    aborted_list aborted = {0};

    for (int32_t i = 0; i < partition->aborted_transactions.count; i++) {
        struct aborted_txn *txn = vec_add(&aborted);
        txn->producer_id = partition->aborted_transactions.items[i].producer_id;
        txn->first_offset = partition->aborted_transactions.items[i].first_offset;
    }
    return aborted;
}

#endif
