/* aborted_filter.c - see aborted_filter.h. */
#include "storage/aborted_filter.h"

#include "common/sort.h"

static int by_first_offset(const void *a, const void *b)
{
    return compare_ints(((const struct aborted_txn *)a)->first_offset,
                        ((const struct aborted_txn *)b)->first_offset);
}

bool aborted_filter_shows(struct aborted_filter *filter, const struct record_batch *batch)
{
    const aborted_list *listed = filter->listed;

    while (filter->next < listed->count &&
           listed->items[filter->next].first_offset <= batch_last_offset(batch))
        map_put_int(&filter->open, listed->items[filter->next++].producer_id, filter);

    if (batch->attributes & BATCH_CONTROL) {
        map_remove_int(&filter->open, batch->producer_id);
        return false;
    }
    return !(batch->attributes & BATCH_TRANSACTIONAL) || !map_get_int(&filter->open, batch->producer_id);
}

struct aborted_filter aborted_filter_of(aborted_list *listed)
{
    sort_array(listed, by_first_offset);
    return (struct aborted_filter){.listed = listed};
}

void aborted_filter_free(struct aborted_filter *filter)
{
    map_free(&filter->open);
}
