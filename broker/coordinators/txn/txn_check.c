/*
 * txn_check.c - the invariants of the transaction coordinator; see node_check().
 */
#include "broker/coordinators/txn/txn.h"

#include "common/bugs.h"

static void check_producer(const struct txn *txn)
{
    verify(txn->producer_id >= 0);
    verify(txn->epoch >= 0);
    verify(txn->timeout_ms > 0);
    if (txn->next_id < 0)
        return;

    /* The next producer id is reserved only while the last epoch of this one ends. */
    verify(txn_is_ending(txn));
    verify(txn->next_id != txn->producer_id);
    verify(txn->epoch > txn->txns->shard->coordinators->last_epoch);
}

static void check_state(const struct txn *txn)
{
    bool is_open = txn->state == TXN_ONGOING || txn_is_ending(txn);

    verify(txn->state <= TXN_COMPLETE_ABORT);
    verify(implies(is_open, txn->start_ms >= 0));
    verify(implies(txn->is_deferred, txn_is_ending(txn)));
    verify(implies(txn->partitions.count > 0, is_open));
    verify(implies(txn->state == TXN_ONGOING, txn->partitions.count > 0));
    verify(implies(!list_empty(&txn->waiting), txn_is_ending(txn)));

    verify(implies(timer_is_set(&txn->timer), is_open));
    verify(implies(txn->state == TXN_ONGOING, timer_is_set(&txn->timer)));
}

/* Each marker of a decided transaction is in flight, or waits for a commit or for the timer of a retry. */
static void check_markers(const struct txn *txn)
{
    const struct shard *shard = txn->txns->shard;
    const struct txn_partition *partition;
    bool will_send = timer_is_set(&txn->timer) || !list_empty(&shard->replies) || shard->lost ||
                     has_bug(BUG_MARKERS_FORGOTTEN);

    verify(implies(txn_is_ending(txn) && txn->partitions.count == 0, will_send));
    for (size_t at = 0; map_next(&txn->partitions, &at, &partition);) {
        verify(txn_has_partition(txn, str_of(partition->topic), partition->partition));
        verify(implies(partition->marking, txn_is_ending(txn)));
        verify(implies(txn_is_ending(txn), partition->marking || will_send));
    }
}

static void check_shard(const struct shard *shard)
{
    const struct txns *txns = shard->state;
    const struct txn *txn, *other;

    verify(txns->shard == shard);
    verify(timer_is_set(&txns->regular) == !shard->loading);
    if (shard->loading)
        return;

    for (size_t at = 0; map_next(&txns->by_id, &at, &txn);) {
        verify(txn->txns == txns);
        verify(txn_find(txns, str_of(txn->id)) == txn);
        for (size_t later = at; map_next(&txns->by_id, &later, &other);)
            verify(other->producer_id != txn->producer_id || txn->is_deferred || other->is_deferred ||
                   has_bug(BUG_IDS_PASSED_OVER));

        check_producer(txn);
        check_state(txn);
        check_markers(txn);
    }
}

void txns_check(const struct coordinators *coordinators)
{
    const struct shard *shard;
    size_t count = 0;

    for (size_t at = 0; map_next(&coordinators->shards[COORDINATOR_TXN], &at, &shard);) {
        check_shard(shard);
        count += ((const struct txns *)shard->state)->by_id.count;
    }

    verify(coordinators->lasting_bytes[LASTING_TXNS] >= (int64_t)(count * sizeof(struct txn)));
    verify(implies(count == 0, coordinators->lasting_bytes[LASTING_TXNS] == 0));
}
