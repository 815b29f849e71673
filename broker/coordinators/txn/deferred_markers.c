/*
 * deferred_markers.c - a transaction ends without waiting for its markers in deleted topics.
 *
 * WHY. A deleted topic may be offline or lack in-sync replicas for as long as it is kept. Its marker cannot
 * be dropped either, since the topic may be undeleted.
 *
 * So the decision is copied, for each such partition, to an entry of __transaction_state that no client sees.
 * Its transactional id is made of the producer id, the topic id and the partition. It is an ordinary decided
 * transaction, which each coordinator resumes, and it is removed when it has its marker or the topic is gone.
 *
 * Until then the producer cannot add that partition to a later transaction, whose records the marker would
 * end. So a later transaction needs no marker there, and sends none that could overtake this one.
 *
 * It needs CAIRN_JOURNAL. OWNER: the shard.
 */
#include "broker/coordinators/txn/txn.h"

#include "broker/base/metadata/levels.h"
#include "common/bugs.h"
#include "common/marks.h"

#include <stdio.h>

#define ID_PREFIX "__cairn_deferred_marker:"

struct deferred_id {
    char text[sizeof ID_PREFIX + UUID_TEXT + NUMBER_TEXT + NUMBER_TEXT];
};

static struct deferred_id id_of(const struct txn *txn, const struct topic *topic, int32_t index)
{
    struct deferred_id id;
    char topic_id[UUID_TEXT];

    (void)snprintf(id.text, sizeof id.text, ID_PREFIX "%lld:%s:%d", (long long)txn->producer_id,
                   uuid_print(topic->id, topic_id), index);
    return id;
}

bool deferred_markers_own_id(struct str transactional_id)
{
    struct str prefix = STR(ID_PREFIX);
    return transactional_id.size >= prefix.size &&
           str_eq((struct str){transactional_id.data, prefix.size}, prefix);
}

bool deferred_markers_have(const struct txn *txn, const struct topic *topic, int32_t index)
{
    if (txn->txns->deferred_count == 0)
        return false;

    struct deferred_id id = id_of(txn, topic, index);
    return txn_find(txn->txns, str_of(id.text)) != NULL;
}

static void defer(const struct txn *txn, const struct topic *topic, int32_t index)
{
    struct deferred_id id = id_of(txn, topic, index);
    struct txn *copy = txn_make(txn->txns, str_of(id.text));
    mark_reached("transactions,undelete", "a transaction ends before its marker in a deleted topic");

    copy->producer_id = txn->producer_id;
    copy->epoch = txn->epoch;
    copy->timeout_ms = txn->timeout_ms;
    copy->version = txn->version;
    copy->raised = txn->raised;
    txn_add_partition(copy, str_of(topic->name), index);
    timer_cancel(txn->txns->shard->coordinators->timers, &copy->timer);

    copy->state = txn->state;
    copy->update_ms = txn->update_ms;
    txn_record(copy);
    txn_mark(copy);
}

bool deferred_markers_take(struct txn *txn, const struct topic *topic, int32_t index)
{
    const struct image *image = txn->txns->shard->coordinators->settings->image;
    verify(txn_is_ending(txn));
    if (txn->is_deferred || has_bug(BUG_DELETED_HOLDS_TXN))
        return false;

    if (deferred_markers_have(txn, topic, index))
        return true;
    if (!topic->is_deleted || image_feature(image, CAIRN_FEATURE) < CAIRN_JOURNAL)
        return false;

    defer(txn, topic, index);
    verify(deferred_markers_have(txn, topic, index));
    return true;
}
