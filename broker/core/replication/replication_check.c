/* replication_check.c - the invariants of struct replication. */
#include "broker/core/replication/fetcher.h"

/* Returns how many partitions the list has. */
static size_t check_partitions(const struct fetcher *fetcher, const struct list *list)
{
    size_t count = 0;
    list_each(list, link) {
        const struct fetched *fetched = container_of(link, struct fetched, link);
        const struct partition *partition = fetched->partition;
        verify(fetched->fetcher == fetcher);
        verify(fetched->rests == (list == &fetcher->resting));
        verify(partition->fetcher == fetched);
        verify(partition->loop == fetcher->replication->loop->number);
        verify(partition->role == PARTITION_FOLLOWER);
        verify(partition->state.leader == fetcher->leader_id);
        count++;
    }
    return count;
}

void replication_check(const struct replication *replication)
{
    const struct fetcher *fetcher;
    const struct partition *partition;
    size_t fetched_count = 0, follower_count = 0;
    for (size_t at = 0; map_next(&replication->fetchers, &at, (void *)&fetcher);) {
        verify(fetcher->leader_id != replication->runtime->id);
        verify(fetcher->in_flight >= 0 && fetcher->in_flight <= 2);
        verify(fetcher->in_flight == fetcher->asked - fetcher->answered);
        verify(list_empty(&fetcher->kept) == !fetcher->appender.link.next);
        verify(implies(fetcher->is_appending, !list_empty(&fetcher->kept) || fetcher->deferred_count > 0));
        fetched_count +=
            check_partitions(fetcher, &fetcher->due) + check_partitions(fetcher, &fetcher->resting);
    }
    /* Every follower with a log is fetched for, and no other partition. */
    for (size_t at = 0; map_next(&replication->replicas->partitions, &at, (void *)&partition);)
        follower_count += partition->loop == replication->loop->number &&
                          partition->role == PARTITION_FOLLOWER && partition->log;
    verify(fetched_count == follower_count);
    verify(
        implies(replication->mender.busy, ids_has(&replication->mender.asked, replication->mender.source)));
}
