/* tiered.c - see tiered.h. */
#include "broker/core/replica/tiered.h"

#include "broker/base/metadata/tiers.h"
#include "broker/core/replica/aside.h"
#include "broker/core/replica/mirrored.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"
#include "common/bugs.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"
#include "protocol/list_offsets.h"
#include "storage/plog_tiered.h"

enum { AS_TOTAL = -2, DELETE_DELAY_MS = 1000, SEGMENTS_IN_LOCAL = 4, SEGMENT_BYTES_MIN = 1 << 20 };

static const struct tier_hooks *hooks_of(const struct partition *partition)
{
    return partition->replicas->tier_hooks;
}

/* Local records after the remote ones with a hole between mean that all before the hole is deleted. */
static bool has_remote_part(const struct partition *partition)
{
    const struct tiered *tier = partition->tier;
    int64_t local = partition->log->start_offset;
    return tier && local > tier->state.start && tier_covers(&tier->state, local - 1);
}

int64_t partition_start_offset(const struct partition *partition)
{
    int64_t local = partition->log->start_offset;
    if (!partition->tier)
        return local;
    return has_remote_part(partition) || partition->tier->state.start > local ? partition->tier->state.start
                                                                              : local;
}

/* ---- configs and state ---- */

void tiered_free(struct partition *partition)
{
    if (!partition->tier)
        return;
    hooks_of(partition)->on_leave(hooks_of(partition)->owner, partition);
    mem_free(partition->tier);
    partition->tier = NULL;
}

static bool is_enabled(const struct partition *partition)
{
    const struct image *image = partition->replicas->settings->image;
    return hooks_of(partition) && image_is_tiered(image, str_of(partition->topic)) &&
           image_feature(image, CAIRN_FEATURE) >= CAIRN_TIERS;
}

static int64_t local_limit(const struct partition *partition, const char *name, int64_t total)
{
    int64_t local = topic_setting_int(partition->replicas->settings, str_of(partition->topic), name);
    if (has_bug(BUG_LOCAL_LIMIT_ZERO) && local == AS_TOTAL)
        return 0;
    if (local <= AS_TOTAL || !partition->tier->copies)
        return total;
    return total >= 0 && (local < 0 || local > total) ? total : local;
}

/* Only whole segments are deleted, so they have to be small beside local.retention.bytes. */
static void limit_segments(const struct partition *partition, struct plog_config *config)
{
    int64_t bytes = config->retention_bytes / SEGMENTS_IN_LOCAL;
    bytes = max_of(bytes, partition->max_message_bytes);
    bytes = max_of(bytes, SEGMENT_BYTES_MIN);
    if (config->retention_bytes >= 0 && bytes < config->segment_bytes)
        config->segment_bytes = bytes;
}

void tiered_configure(struct partition *partition)
{
    bool enabled = is_enabled(partition);
    if (partition->log)
        partition->log->config.tiered = enabled;
    if (!enabled) {
        tiered_free(partition);
        return;
    }
    if (!partition->tier) {
        partition->tier = mem_zalloc(sizeof *partition->tier);
        partition->tier->start_epoch = (struct epoch_start){-1, -1};
    }
    struct tiered *tier = partition->tier;
    tier->copies = !topic_setting_bool(partition->replicas->settings, str_of(partition->topic),
                                       "remote.log.copy.disable");
    tier->lag = topic_copy_lag(partition->replicas->settings, str_of(partition->topic));
    tier->held_until_ms = tier->held_until_size = 0;
    if (partition->log) {
        struct plog_config *config = &partition->log->config;
        tier->retention_ms = config->remove ? config->retention_ms : -1;
        tier->retention_bytes = config->remove ? config->retention_bytes : -1;
        config->retention_ms = local_limit(partition, "local.retention.ms", tier->retention_ms);
        config->retention_bytes = local_limit(partition, "local.retention.bytes", tier->retention_bytes);
        config->remove = true;
        config->compact = false; /* Even if the brokers' default has become that. */
        limit_segments(partition, config);
    }
    tiered_take_state(partition);
}

bool tiered_is_uploading(const struct partition *partition)
{
    return partition->tier && hooks_of(partition)->is_uploading(partition);
}

bool tiered_continues_remote(const struct partition *partition)
{
    const struct tier_state *state = &partition->tier->state;
    const struct plog *log = partition->log;
    int32_t epoch = epochs_at(&log->epochs, state->head.end - 1);
    if (log->end_offset < state->head.end || log->end_offset < state->start)
        return has_bug(BUG_REMOTE_IGNORED);
    return state->head.end <= state->start || log->start_offset > state->head.end || epoch < 0 ||
           epoch == state->head.last_epoch;
}

/*
 * A transaction that is open both here and at the end of the remote segments has lost its marker, as only
 * records of decided ones are uploaded. A mirror gets the marker from its source again. NULL: there is none.
 */
static const struct producer *find_lost_marker(const struct partition *partition)
{
    const struct producers *producers = &partition->log->producers;
    const struct remote_segment *head = &partition->tier->state.head;
    for (size_t i = 0; partition->mirror.phase == PHASE_LOCAL && i < producers->open.count; i++) {
        const struct open_txn *txn = &producers->open.items[i];
        if (txn->first_offset >= head->stable_end)
            return txn->first_offset < head->end ? producers_find(producers, txn->producer_id) : NULL;
    }
    return NULL;
}

/* KIP-1023 */
static bool skips_uploaded(const struct partition *partition)
{
    const struct tier_state *state = &partition->tier->state;
    const struct plog *log = partition->log;
    return partition->role == PARTITION_FOLLOWER && log->start_offset == log->end_offset &&
           log->end_offset == 0 && tier_covers(state, state->head.end - 1) &&
           !meta_counts_on(&partition->state, partition->replicas->node_id) &&
           broker_setting_bool(partition->replicas->settings, "follower.fetch.last.tiered.offset.enable");
}

static void follow_start(struct partition *partition)
{
    int64_t start = partition->tier->state.start, watermark = partition->isr.high_watermark;
    start = min_of(start, watermark);
    if (start > partition->log->start_offset)
        plog_cut_start(partition->log, start);
}

void tiered_take_state(struct partition *partition)
{
    struct tiered *tier = partition->tier;
    if (!tier)
        return;
    tier->state =
        image_tier_state(partition->replicas->settings->image, str_of(partition->topic), partition->index);
    if (partition->log)
        mirrored_recall_epoch(partition);
    tier->behind = partition->log && partition->role == PARTITION_LEADER &&
                   (!tiered_continues_remote(partition) || find_lost_marker(partition));
    if (partition->role != PARTITION_LEADER)
        tier->wanted_start = 0;
    if (partition->role != PARTITION_FOLLOWER || !tier_covers(&tier->state, tier->resume_at - 1) ||
        tier->leader_epoch != partition->state.leader_epoch)
        tier->resume_at = 0; /* Another leader may have the records that this one lacked. */
    tier->leader_epoch = partition->state.leader_epoch;
    if (partition->log && skips_uploaded(partition))
        tier->resume_at = tier->state.head.end;
    if (partition->log)
        follow_start(partition);
    partition_touch(partition);
    hooks_of(partition)->on_change(hooks_of(partition)->owner, partition);
}

/* ---- deleting local segments ---- */

int64_t tiered_retention_limit(const struct partition *partition)
{
    const struct tiered *tier = partition->tier;
    if (!tier || (!tier->copies && tier_segment_count(&tier->state) == 0) || has_bug(BUG_LOCAL_GOES_EARLY))
        return INT64_MAX;
    return max_of(tier->state.head.end, tier->state.start);
}

int64_t tiered_permit_cut(struct partition *partition, int64_t wanted)
{
    struct tiered *tier = partition->tier;
    int64_t permitted = max_of(tier->readable_end, tier->state.start);
    permitted = max_of(partition->log->start_offset, permitted);
    if (wanted <= permitted || !tier_covers(&tier->state, wanted - 1))
        return wanted;

    if (wanted > tier->wanted_local_start)
        tier->wanted_local_start = wanted;
    return permitted;
}

/* Out of sync, those records may be of another history, which the leader can no longer compare. */
bool tiered_keeps_start(const struct partition *partition, int64_t leader_start)
{
    return partition->tier && tier_covers(&partition->tier->state, leader_start - 1) &&
           leader_start <= partition->isr.high_watermark &&
           ids_has(&partition->state.isr, partition->replicas->node_id);
}

int64_t partition_delete_delay_ms(const struct partition *partition)
{
    const struct settings *settings = partition->replicas->settings;
    struct str topic = str_of(partition->topic);
    /* The default would keep a minute of writes beyond local.retention.bytes. */
    if (partition->tier && !image_config(settings->image, RESOURCE_TOPIC, topic, "file.delete.delay.ms") &&
        !broker_setting_given(settings, "log.segment.delete.delay.ms"))
        return DELETE_DELAY_MS;
    return topic_setting_int(settings, topic, "file.delete.delay.ms");
}

/* The end of the last damaged segment, as far as the store has it; -1: there is none. */
static int64_t end_of_damage(const struct partition *partition)
{
    const struct plog *log = partition->log;
    const struct tier_state *state = &partition->tier->state;
    int64_t found = -1;
    for (size_t i = 0; i < log->rotten.count; i++) {
        size_t next = plog_segment_at(log, log->rotten.items[i].base) + 1;
        int64_t end = next < log->segments.count ? log->segments.items[next]->base : log->end_offset;
        end = min_of(end, state->head.end);
        if (end > log->rotten.items[i].offset && end <= partition->isr.high_watermark && end > found &&
            tier_covers(state, end - 1))
            found = end;
    }
    return found;
}

static void retain_future(struct partition *partition)
{
    int64_t limit = partition->tier->state.head.end, watermark = partition->isr.high_watermark;
    if (!replicas_are_informed(partition->replicas))
        return;

    int64_t end =
        plog_future_end(partition->log, replicas_wall(partition->replicas), min_of(limit, watermark));
    if (end > partition->log->start_offset && tiered_permit_cut(partition, end) == end)
        plog_cut_start(partition->log, end);
}

void tiered_trim(struct partition *partition)
{
    struct plog *log = partition->log;
    int64_t start = log->start_offset, damaged = end_of_damage(partition);
    size_t rotten = log->rotten.count;
    follow_start(partition);
    if (log->producers.unknown_before <= partition->tier->state.start ||
        (partition->role == PARTITION_LEADER && !partition->tier->behind && !has_remote_part(partition)))
        log->producers.unknown_before = 0; /* Those batches are deleted. */
    partition->tier->wanted_local_start = 0;
    if (damaged > log->start_offset && tiered_permit_cut(partition, damaged) == damaged) {
        log_event(partition->replicas->logger, LOG_WARN, "tier",
                  "dropped a corrupt local segment; its records are read from the remote store",
                  "topic=%s partition=%d local_start=%lld", partition->topic, partition->index,
                  (long long)damaged);
        plog_cut_start(log, damaged);
        partition->replicas->rot_mended += rotten - log->rotten.count;
    }
    retain_future(partition);
    if (log->start_offset != start)
        partition_touch(partition);
    partition_retain(partition);
}

/* ---- beginning anew ---- */

bool tiered_follow(struct partition *partition, int64_t leader_start)
{
    struct tiered *tier = partition->tier;
    /* A follower that waits goes on fetching, and may join the ISR. So it waits only to move forwards. */
    if (!tier || leader_start <= partition->log->end_offset || !tier_covers(&tier->state, leader_start - 1))
        return false;
    tier->resume_at = leader_start;
    hooks_of(partition)->on_wish(hooks_of(partition)->owner, partition);
    return true;
}

/* Up to where the log has the records of the history with these epochs, which ends at `remote_end`. */
static int64_t end_shared_with(const struct partition *partition, const struct epochs *remote,
                               int64_t remote_end)
{
    const struct plog *log = partition->log;
    for (size_t i = log->epochs.list.count; i-- > 0;) {
        const struct epoch_start *own = &log->epochs.list.items[i];
        struct epoch_start theirs = epochs_end_of(remote, own->epoch, remote_end);
        int64_t own_end = epochs_end_of(&log->epochs, own->epoch, log->end_offset).offset;
        int64_t end = min_of(theirs.offset, own_end);

        /* The list may begin later. Without an unclean election since, that part is the same history. */
        int32_t listed = epochs_at(remote, end - 1);
        bool is_shared = listed == own->epoch || (listed < 0 && partition->state.unclean_epoch <= own->epoch);
        if (end > own->offset && is_shared)
            return min_of(end, remote_end);
    }
    return log->start_offset;
}

bool tiered_may_resume(struct partition *partition, int64_t offset, const struct epochs *epochs)
{
    const struct plog *log = partition->log;
    if (epochs && epochs_at(epochs, log->end_offset - 1) >= 0)
        return aside_allows_truncation(partition, end_shared_with(partition, epochs, offset));
    return log->end_offset <= offset ? aside_allows_restart(partition)
                                     : aside_allows_truncation(partition, 0);
}

bool tiered_resume(struct partition *partition, int64_t offset, const struct epochs *epochs,
                   const struct buf *producers)
{
    struct replicas *replicas = partition->replicas;
    struct plog *log = partition->log;
    int64_t start = log->start_offset, end = log->end_offset;
    verify(partition->role == PARTITION_LEADER || offset > end);

    /* The checkpoints come down first, or a restart would take the log for damaged. */
    if (offset < end || partition_is_noted_beyond(partition, 0) || partition->dir->points_unsaved) {
        checkpoint_set_limits(partition, offset, 0);
        replicas_checkpoint(replicas);
        checkpoint_drop_limits(partition);
    }
    if (partition->dir->points_unsaved || partition->dir->failed)
        return false;
    enum err err = partition_begin_at(partition, offset);
    aside_note_truncation(partition);
    if (!err && producers)
        err = plog_resume(log, epochs, producers);
    if (err == ERR_IO || err == ERR_MISSING)
        partition_fail_dir(partition, err);
    log_event(replicas->logger, partition->tier->behind && end > start ? LOG_WARN : LOG_INFO, "tier",
              "the local log restarts after the remote segments",
              "topic=%s partition=%d offset=%lld old_start=%lld old_end=%lld", partition->topic,
              partition->index, (long long)offset, (long long)start, (long long)end);
    if (partition->role == PARTITION_LEADER) {
        partition->role = PARTITION_IDLE;
        partition_lead(partition);
    }
    partition->tier->resume_at = 0;
    tiered_take_state(partition);
    partition_tell_role(partition);
    return true;
}

/* The last remote segment lists each aborted transaction that is open at its end. */
static bool was_committed(const struct remote_segment *head, const struct producer *producer,
                          const aborted_list *aborted)
{
    if (!aborted)
        return false;
    for (size_t i = 0; i < aborted->count; i++)
        if (aborted->items[i].producer_id == producer->id && aborted->items[i].last_offset >= head->end)
            return false;
    return true;
}

static bool end_oldest_transaction(struct partition *partition, const aborted_list *aborted)
{
    const struct remote_segment *head = &partition->tier->state.head;
    const struct producer producer = *find_lost_marker(partition);
    struct txn_marker marker = {was_committed(head, &producer, aborted),
                                max_of(producer.coordinator_epoch, 0)};

    /* `cairn restore` goes by a marker's timestamp, and the decision was made before the upload. */
    struct append_how how = {
        .internal = true, .now_ms = env_now(partition->replicas->env), .wall_ms = head->uploaded_ms};
    struct append_result result;
    struct buf batch = {0};
    txn_marker_write(producer.id, producer.epoch, marker, how.wall_ms, &batch);
    int16_t error = partition_append(partition, &how, batch.data, batch.size, &result);
    buf_free(&batch);
    if (error)
        return false;

    log_event(partition->replicas->logger, LOG_WARN, "tier",
              aborted ? "wrote the lost marker of an uploaded transaction again"
                      : "aborted an uploaded transaction, as its marker and its remote index are gone",
              "topic=%s partition=%d producer_id=%lld first_offset=%lld marker=%s", partition->topic,
              partition->index, (long long)producer.id, (long long)producer.txn_first_offset,
              marker.commit ? "COMMIT" : "ABORT");
    return true;
}

bool tiered_end_transactions(struct partition *partition, const aborted_list *aborted)
{
    verify(partition->role == PARTITION_LEADER);
    verify(tiered_continues_remote(partition));

    bool written = true;
    partition->tier->behind = false;
    while (written && find_lost_marker(partition))
        written = end_oldest_transaction(partition, aborted);

    tiered_take_state(partition);
    partition_tell_role(partition);
    return written;
}

bool tiered_lacks_producers(const struct partition *partition)
{
    return partition->tier && partition->log &&
           partition->log->producers.unknown_before > partition->tier->state.start &&
           has_remote_part(partition);
}

bool tiered_learn_producers(struct partition *partition, const struct remote_segment *segment,
                            const struct buf *snapshot)
{
    struct plog *log = partition->log;
    /* A follower may have to fetch or truncate first. */
    if (segment->end < log->start_offset || segment->end > log->end_offset ||
        (segment->end > log->start_offset && partition->role != PARTITION_LEADER &&
         epochs_at(&log->epochs, segment->end - 1) != segment->last_epoch))
        return false;
    mirrored_recall_epoch(partition);
    enum err err = plog_learn_producers(log, segment->end, snapshot);
    if (err == ERR_IO || err == ERR_MISSING)
        partition_fail_dir(partition, err);
    if (err)
        return false;
    log_event(partition->replicas->logger, LOG_INFO, "tier",
              "loaded the producer state from the remote store", "topic=%s partition=%d offset=%lld",
              partition->topic, partition->index, (long long)segment->end);
    tiered_take_state(partition);
    return true;
}

/* ---- for clients ---- */

bool tiered_read(struct partition *partition, const struct read_want *want, struct read_result *result)
{
    const struct tiered *tier = partition->tier;
    int64_t start = partition_start_offset(partition);
    if (want->replica_id >= 0 || (want->offset >= partition->log->start_offset && want->offset >= start))
        return false;
    if (want->offset < start) {
        /* A follower may not have heard yet of the upload that let the leader delete this. */
        bool unsure = partition->role != PARTITION_LEADER && want->offset >= tier->state.start;
        result->error = unsure ? KE_NOT_LEADER_OR_FOLLOWER : KE_OFFSET_OUT_OF_RANGE;
        return true;
    }
    result->more = result->remote = true;
    hooks_of(partition)->read(hooks_of(partition)->owner, partition, want, result);
    if (result->error)
        return true;
    result->high_watermark = partition->isr.high_watermark;
    result->stable_offset = partition_stable_offset(partition);
    result->start_offset = start;
    return true;
}

void tiered_want_start(struct partition *partition, int64_t offset)
{
    struct tiered *tier = partition->tier;
    verify(offset <= partition->isr.high_watermark);
    if (offset <= tier->wanted_start || offset <= tier->state.start)
        return;
    tier->wanted_start = offset;
    hooks_of(partition)->on_wish(hooks_of(partition)->owner, partition);
}

static bool needs_search(const struct partition *partition, int64_t timestamp)
{
    return (timestamp >= 0 || timestamp == OFFSET_MAX_TIMESTAMP) && partition->log &&
           has_remote_part(partition);
}

bool tiered_search_waits(struct partition *partition, int64_t timestamp)
{
    struct plog_time found;
    int16_t error;
    return needs_search(partition, timestamp) && !partition_check_leader(partition, -1) &&
           !hooks_of(partition)->search(hooks_of(partition)->owner, partition, timestamp, &found, &error);
}

int16_t tiered_search(struct partition *partition, int64_t timestamp, struct plog_time *found)
{
    struct plog_time remote;
    int16_t error = KE_NONE;
    if (!needs_search(partition, timestamp))
        return KE_NONE;
    if (!hooks_of(partition)->search(hooks_of(partition)->owner, partition, timestamp, &remote, &error))
        error = KE_REQUEST_TIMED_OUT;
    if (error)
        *found = (struct plog_time){-1, -1, -1};
    else if (remote.offset >= 0 && (timestamp >= 0 || remote.timestamp >= found->timestamp))
        *found = remote;
    return error;
}

int32_t tiered_start_epoch(const struct partition *partition)
{
    const struct tiered *tier = partition->tier;
    return tier && tier->start_epoch.offset == partition_start_offset(partition) ? tier->start_epoch.epoch
                                                                                 : -1;
}

struct plog_time tiered_offset(const struct partition *partition, int64_t which)
{
    const struct tier_state *state = partition->tier ? &partition->tier->state : NULL;
    if (!state || (which == OFFSET_TIERED && state->head.sequence == 0))
        return (struct plog_time){-1, -1, -1};
    if (which == OFFSET_TIERED)
        return (struct plog_time){state->head.end - 1, -1, state->head.last_epoch};
    int64_t start = partition_start_offset(partition);
    int64_t next = max_of(state->head.end, start);
    return (struct plog_time){next, -1, epochs_at(&partition->log->epochs, next)};
}
