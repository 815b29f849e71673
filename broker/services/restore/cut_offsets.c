/*
 * cut_offsets.c - the group offsets in the backup of __consumer_offsets; see cut.h.
 *
 * It replays the partition as a group coordinator would, without what was committed after the cut. So the
 * offsets of a transaction return exactly if its records do.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/services/restore/cut.h"
#include "common/bugs.h"
#include "messages.h"
#include "storage/tier_batches.h"

struct commit {
    struct buf key;   /* Of the partition and the group. */
    struct buf value; /* The record's, or empty if it deletes the offset. */
    int64_t record_offset;
    bool transactional;
};

typedef VEC(struct commit) commit_list;

struct replaying {
    struct cut *cut;
    int64_t next_offset;
    struct map commits; /* Key -> struct commit */
    struct map pending; /* Producer id -> commit_list of its open transaction */
};

static void commit_free(struct commit *commit)
{
    buf_free(&commit->key);
    buf_free(&commit->value);
}

/* A transaction's offset does not replace one that was committed after it was sent. It takes `commit`. */
static void apply(struct replaying *self, struct commit commit)
{
    struct commit *known = map_get(&self->commits, commit.key.data, commit.key.size);
    if (known && known->record_offset > commit.record_offset) {
        commit_free(&commit);
        return;
    }

    if (!known) {
        known = mem_zalloc(sizeof *known);
        map_put(&self->commits, commit.key.data, commit.key.size, known);
    }
    commit_free(known);
    *known = commit;
}

static void end_transaction(struct replaying *self, int64_t producer_id, bool commits)
{
    commit_list *pending = map_remove_int(&self->pending, producer_id);
    if (!pending)
        return;

    for (size_t i = 0; i < pending->count; i++)
        if (commits)
            apply(self, pending->items[i]);
        else
            commit_free(&pending->items[i]);
    vec_free(pending);
    mem_free(pending);
}

static void add_pending(struct replaying *self, int64_t producer_id, struct commit commit)
{
    commit_list *pending = map_get_int(&self->pending, producer_id);
    if (!pending) {
        pending = mem_zalloc(sizeof *pending);
        map_put_int(&self->pending, producer_id, pending);
    }
    vec_push(pending, commit);
}

static void replay_record(struct replaying *self, const struct record_batch *batch,
                          const struct record *record)
{
    const uint16_t version = (uint16_t)offset_commit_key_message.max_version;
    if (record->key.size < (int32_t)sizeof version || get_be16(record->key.data) > version)
        return;

    /* The batch's other records may be dated by another clock than the cut. */
    if (!(batch->attributes & BATCH_TRANSACTIONAL) && record->timestamp >= self->cut->cut_ms)
        return;

    /* Both versions of the key have the same fields. */
    struct commit commit = {.record_offset = record->offset,
                            .transactional = (batch->attributes & BATCH_TRANSACTIONAL) != 0};
    buf_put(&commit.key, record->key.data, (size_t)record->key.size);
    put_be16(commit.key.data, version);
    if (record->value.size > 0)
        buf_put(&commit.value, record->value.data, (size_t)record->value.size);

    if (commit.transactional)
        add_pending(self, batch->producer_id, commit);
    else
        apply(self, commit);
}

static enum err replay_batch(struct replaying *self, const struct record_batch *batch)
{
    bool is_late = batch->max_timestamp >= self->cut->cut_ms;
    struct txn_marker marker;
    struct record_iter iter;
    struct record record;

    if (batch->attributes & BATCH_CONTROL) {
        if (batch->count > 0 && txn_marker_read(batch, &marker))
            end_transaction(self, batch->producer_id,
                            marker.commit && (!is_late || has_bug(BUG_OFFSETS_UNCUT)));
        return OK;
    }
    if (batch->count == 0)
        return OK;

    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record))
        replay_record(self, batch, &record);
    record_iter_free(&iter);
    return err;
}

/* The log's first segment may begin before the base's end. */
static enum err replay_batches(void *context, const struct buf *batches)
{
    struct replaying *self = context;
    struct record_batch batch = {0};
    enum err err = OK;

    for (size_t at = 0; !err && at < batches->size; at += (size_t)batch.size) {
        if (batch_view(batches->data + at, batches->size - at, &batch))
            return ERR_CORRUPT;
        if (batch_next_offset(&batch) <= self->next_offset)
            continue;

        self->next_offset = batch_next_offset(&batch);
        err = replay_batch(self, &batch);
    }
    return err;
}

static void add_offset(struct cut *cut, const struct commit *commit, struct checkpoint_groups *out)
{
    struct arena arena = {0};
    const struct offset_commit_key *key = coordinator_decode(
        &offset_commit_key_message, (struct bytes){commit->key.data, (int32_t)commit->key.size}, &arena);
    const struct offset_commit_value *value =
        coordinator_decode(&offset_commit_value_message,
                           (struct bytes){commit->value.data, (int32_t)commit->value.size}, &arena);
    const struct topic *topic =
        key && value ? image_topic_of_offset(cut->settings.image, key->topic, value->topic_id) : NULL;

    bool is_of_topic = topic && topic_partition(topic, key->partition);
    if (is_of_topic && value->metadata.size <= INT16_MAX)
        vec_push(&out->offsets,
                 ((struct checkpoint_offset){arena_str(&cut->arena, key->group),
                                             arena_str(&cut->arena, value->metadata), topic->id,
                                             key->partition, value->offset, commit->transactional}));
    arena_free(&arena);
}

/* Transactions that are still open are aborted, unless their commit was decided. */
static void finish(struct replaying *self, struct checkpoint_groups *out)
{
    commit_list *pending;
    struct commit *commit;

    for (size_t i = 0; i < self->cut->committing.count; i++)
        end_transaction(self, self->cut->committing.items[i], true);
    for (size_t at = 0; map_next(&self->pending, &at, &pending);) {
        for (size_t i = 0; i < pending->count; i++)
            commit_free(&pending->items[i]);
        vec_free(pending);
        mem_free(pending);
    }
    map_free(&self->pending);

    for (size_t at = 0; map_next(&self->commits, &at, &commit);) {
        if (out)
            add_offset(self->cut, commit, out);
        commit_free(commit);
        mem_free(commit);
    }
    map_free(&self->commits);
}

enum err cut_group_offsets(struct cut *cut, struct store *store, int32_t index, struct checkpoint_groups *out,
                           struct buf *why)
{
    const struct topic *topic = image_topic(cut->settings.image, STR(BACKUP_OFFSETS_TOPIC));
    const struct cut_partition *known = topic ? cut_partition_of(cut, topic->id, index) : NULL;
    if (!known || known->is_doubtful)
        return ERR_MISSING;

    struct replaying self = {.cut = cut, .next_offset = known->start};
    struct tier_place place = cut_place(cut, topic, index);
    enum err err = OK;
    for (size_t i = 0; !err && i < known->runs.count; i++) {
        struct tier_access access;
        tier_access_init(&access, store, &place, &known->runs.items[i]);
        err = tier_each_chunk(&access, replay_batches, &self);
        if (err && access.why.size)
            buf_put(why, access.why.data, access.why.size);
        tier_access_free(&access);
    }

    finish(&self, err ? NULL : out);
    return err;
}
