/*
 * replay.c - applies fetched batches to the state; see parts.h.
 *
 * Another registry may have written the topic, so batches may be compressed or transactional. A batch with a
 * wrong checksum is never skipped, because its ids would be given again.
 *
 * GAPS. Compaction removes a record for a later one with the same key. So after a gap the state is complete
 * only at the end of the log. And a broker that was away for long may have missed a tombstone in the gap.
 */
#include "broker/services/registry/parts.h"

#include "common/marks.h"
#include "storage/aborted_filter.h"

enum { UNPACKED_BYTES_PER_STEP = 2 * 1024 * 1024, SKIPPED_LOGGED_MAX = 10, LOADING_AWAY_MS = 10000 };

static void skip(struct registry *registry, int64_t offset, struct str why)
{
    if (registry->follower.skipped_records++ < SKIPPED_LOGGED_MAX)
        log_event(&registry->parts.runtime->logger, LOG_WARN, "registry",
                  "the schema registry skipped a record that it cannot use",
                  "topic=" REGISTRY_TOPIC " offset=%lld reason=\"%.*s\"", (long long)offset, STR_ARG(why));
}

/* Returns how many bytes it had to decompress. */
static size_t apply_records(struct registry *registry, const struct record_batch *batch)
{
    const struct registry_follower *follower = &registry->follower;
    struct record_iter iter = {0};
    struct record record;
    struct buf why = {0};

    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record)) {
        const struct registry_record texts = {str_of_bytes(record.key), str_of_bytes(record.value)};
        why.size = 0;
        if (record.offset >= follower->next_offset &&
            !registry_state_apply(follower->state, record.offset, &texts, &why))
            skip(registry, record.offset, (struct str){(const char *)why.data, (int32_t)why.size});
    }
    if (err || iter.in.bad)
        skip(registry, batch->base_offset, STR("its batch cannot be decompressed or parsed"));

    size_t unpacked = err ? UNPACKED_BYTES_PER_STEP : iter.unpacked.size;
    record_iter_free(&iter);
    buf_free(&why);
    return unpacked;
}

static bool has_gap(const struct registry_follower *follower, const struct record_batch *batch)
{
    return batch->base_offset > follower->next_offset || batch->count <= batch->last_offset_delta;
}

/* Half of delete.retention.ms allows for the leader's clock. A load must be able to end whatever that is. */
static bool may_have_missed_tombstones(const struct registry *registry)
{
    const struct registry_follower *follower = &registry->follower;
    int64_t safe_ms =
        topic_setting_int(&registry->parts.view->settings, STR(REGISTRY_TOPIC), "delete.retention.ms") / 2;

    if (!follower->is_loaded && safe_ms < LOADING_AWAY_MS)
        safe_ms = LOADING_AWAY_MS;
    return follower->last_epoch >= 0 && registry_now(registry) - follower->synced_ms >= safe_ms;
}

/* false: the state was replaced. */
static bool pass_gap(struct registry *registry, const struct fetched *fetched)
{
    struct registry_follower *follower = &registry->follower;

    if (may_have_missed_tombstones(registry)) {
        mark_reached("schemas", "the registry reloads as it may have missed tombstones");
        follow_reload(registry, "compaction may have removed tombstones that this broker has not read");
        return false;
    }
    if (fetched->stable_offset > follower->complete_offset)
        follower->complete_offset = fetched->stable_offset;
    return true;
}

static enum err replay_batches(struct registry *registry, const struct fetched *fetched,
                               struct aborted_filter *filter)
{
    struct registry_follower *follower = &registry->follower;
    struct record_batch batch;
    size_t unpacked = 0;

    for (size_t at = 0; at < fetched->size && unpacked < UNPACKED_BYTES_PER_STEP; at += (size_t)batch.size) {
        enum err err = batch_view(fetched->data + at, fetched->size - at, &batch);
        if (err == ERR_RANGE && at > 0)
            return OK;
        if (err || !batch_crc_ok(&batch))
            return ERR_CORRUPT;
        if (batch_last_offset(&batch) >= fetched->stable_offset)
            return OK;

        bool is_visible = aborted_filter_shows(filter, &batch);
        if (batch_last_offset(&batch) < follower->next_offset)
            continue;
        if (has_gap(follower, &batch) && !pass_gap(registry, fetched))
            return OK;

        if (is_visible)
            unpacked += apply_records(registry, &batch);
        follower->next_offset = batch_next_offset(&batch);
        follower->last_epoch = batch.leader_epoch;
        if (!follower->is_loaded)
            follower->synced_ms = registry_now(registry);
    }
    return OK;
}

enum err replay_fetched(struct registry *registry, const struct fetched *fetched)
{
    struct registry_follower *follower = &registry->follower;
    struct aborted_filter filter = aborted_filter_of(fetched->aborted);
    uint64_t generation = follower->generation;

    enum err err = replay_batches(registry, fetched, &filter);
    aborted_filter_free(&filter);

    if (follower->generation == generation && follower->next_offset >= fetched->stable_offset) {
        follower->is_loaded = true;
        follower->synced_ms = fetched->asked_ms;
    }
    return err;
}
