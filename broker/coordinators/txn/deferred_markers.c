/* deferred_markers.c - see deferred_markers.h. */
#include "broker/coordinators/txn/deferred_markers.h"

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
