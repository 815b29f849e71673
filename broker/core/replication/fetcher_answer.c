/* fetcher_answer.c - what a follower does with the answer of a leader: it appends, cuts back, or waits. */
#include "broker/core/replica/aside.h"
#include "broker/core/replica/compacted_tail.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "broker/core/replication/fetcher.h"
#include "common/backoff.h"
#include "common/bugs.h"
#include "storage/plog_changes.h"

/* Mostly one of the two has heard of a new epoch a moment before the other. */
static void try_again(struct fetched *fetched)
{
    /* The leader of a new partition may have thousands to create before it: see replica/backlog.h. */
    const struct partition *partition = fetched->partition;
    int retry_ms_max = partition->created && partition->log->end_offset == 0 ? 8 * RETRY_MS : RETRY_MS;
    fetched->retry_ms = backoff_next_ms(fetched->retry_ms, RETRY_FIRST_MS, retry_ms_max);
    fetched_pause(fetched, fetched->retry_ms);
}

static struct fetched *find(struct fetcher *fetcher, struct uuid topic_id, int32_t index)
{
    struct partition *partition = replicas_peek(fetcher->replication->replicas, topic_id, index);
    bool is_here = partition && partition->loop == fetcher->replication->loop->number;
    struct fetched *fetched = is_here ? partition->fetcher : NULL;
    return fetched && fetched->fetcher == fetcher ? fetched : NULL;
}

/* The logs part ways: KIP-279, KIP-595. */
static int64_t common_end(const struct plog *log, int32_t epoch, int64_t leader_end)
{
    struct epoch_start mine = epochs_end_of(&log->epochs, epoch, log->end_offset);
    return mine.epoch >= 0 && mine.offset < leader_end ? mine.offset : leader_end;
}

static enum err cut_back(struct partition *partition, int32_t epoch, int64_t leader_end)
{
    struct plog *log = partition->log;
    int64_t end =
        has_bug(BUG_CUT_TO_WATERMARK) ? partition->isr.high_watermark : common_end(log, epoch, leader_end);
    /* It may be only an epoch without records that goes. */
    log_event(partition->replicas->logger, end < log->end_offset ? LOG_INFO : LOG_DEBUG, "replica",
              "Truncating the log to match the leader",
              "topic=%s partition=%d from=%lld to=%lld watermark=%lld", partition->topic, partition->index,
              (long long)log->end_offset, (long long)end, (long long)partition->isr.high_watermark);
    if (end < log->end_offset)
        partition->replicas->records_cut += (uint64_t)log->end_offset - (uint64_t)end;
    if (partition->mirror.phase != PHASE_LOCAL && partition->old_watermark > end)
        partition->old_watermark = end; /* A mirror truncates committed records on purpose. */
    bool keeps_producers = log->config.tiered && end == log->start_offset;
    if (end < log->end_offset && end <= log->start_offset && !keeps_producers)
        return partition_begin_at(partition, end);
    enum err err = plog_begin_cut(log, end);
    if (partition->isr.high_watermark > log->end_offset)
        partition->isr.high_watermark = log->end_offset;
    if (partition->flushed_end > log->recovery_point)
        partition->flushed_end = log->recovery_point;
    partition_touch(partition);
    return err;
}

/* Is it the answer to what this log needs now? */
static bool is_awaited(const struct fetched *fetched)
{
    const struct partition *partition = fetched->partition;
    if (!partition->log || fetched->leader_epoch != partition->state.leader_epoch)
        return false; /* The question was asked in another epoch. */
    if (partition_dir_failed(partition))
        return false;
    /* With two requests under way the leader will hear, or has heard, of another offset. */
    return fetched->named_in <= fetched->fetcher->answered && fetched->offset == partition->log->end_offset;
}

static struct intake intake_of(const struct fetch_response_partition *answer)
{
    return (struct intake){.data = answer->records.data,
                           .size = answer->records.size > 0 ? (size_t)answer->records.size : 0,
                           .leader_watermark = answer->high_watermark,
                           .leader_start = answer->log_start_offset};
}

static enum err follow(struct fetched *fetched, const struct fetch_response_partition *answer)
{
    struct partition *partition = fetched->partition;
    struct intake intake = intake_of(answer);
    enum err err = partition_copy(partition, &intake, env_now(partition->replicas->env));
    if (intake.awaits_disk)
        fetched_await_disk(fetched);
    if (intake.ask_again)
        fetched->offset = -1; /* So the next request names it, and only its response counts. */
    else if (!err)
        partition_follow(partition, &intake);
    return err;
}

static bool asks_for_cut(const struct fetch_response_partition *answer)
{
    return answer->diverging_epoch.epoch >= 0 || answer->error_code == KE_OFFSET_OUT_OF_RANGE;
}

/* A tiered log does not begin anew by itself: its epochs and producers come from the store. */
static bool awaits_tier(struct partition *partition, const struct fetch_response_partition *answer)
{
    bool restarts =
        answer->error_code == KE_OFFSET_MOVED_TO_TIERED_STORAGE ||
        (answer->error_code == KE_OFFSET_OUT_OF_RANGE && epochs_last(&partition->log->epochs) < 0);
    return partition->tier->resume_at || (restarts && tiered_follow(partition, answer->log_start_offset));
}

static bool needs_whole_log(struct partition *partition, const struct fetch_response_partition *answer)
{
    int32_t epoch = answer->diverging_epoch.epoch;
    return epoch >= 0 && compacted_tail_gives_up(partition, common_end(partition->log, epoch,
                                                                       answer->diverging_epoch.end_offset));
}

/* For a response that asks for a truncation: the records that the log keeps at least. */
static int64_t kept_end(const struct plog *log, const struct fetch_response_partition *answer)
{
    int64_t start = answer->log_start_offset;
    int32_t epoch = answer->diverging_epoch.epoch;
    int64_t end = epoch >= 0 ? common_end(log, epoch, answer->diverging_epoch.end_offset) : log->end_offset;
    if (answer->error_code == KE_OFFSET_OUT_OF_RANGE && start >= 0) {
        int64_t kept = epochs_last(&log->epochs) < 0 ? 0 : common_end(log, 0, start);
        end = kept < end ? kept : end;
    }
    return end;
}

/* false: the records that would go are not set aside yet. */
static bool is_set_aside(struct partition *partition, const struct fetch_response_partition *answer)
{
    if (answer->log_start_offset >= partition->log->end_offset)
        return aside_allows_restart(partition);
    return aside_allows_truncation(partition, kept_end(partition->log, answer));
}

/* The checkpoints have to come down before the log does: see checkpoint_waits.h. */
static bool checkpoints_allow(const struct fetched *fetched, const struct fetch_response_partition *answer)
{
    struct partition *partition = fetched->partition;
    const struct plog *log = partition->log;
    int32_t epoch = answer->diverging_epoch.epoch;
    int64_t start = answer->log_start_offset;
    if (epoch < 0 && start < 0)
        return true;

    int64_t end = start;
    if (epoch >= 0)
        end = common_end(log, epoch, answer->diverging_epoch.end_offset);
    else if (start <= log->end_offset && fetched->last_epoch >= 0)
        end = common_end(log, 0, start);

    /* All of it goes, and the power may fail before its new start is written down. */
    bool restarts = epoch < 0 && start > log->end_offset;
    int64_t recovery_point = restarts ? 0 : end;
    if (!follower_may_truncate(partition, end, recovery_point))
        return false;

    if (recovery_point < log->recovery_point)
        partition->log->recovery_point = recovery_point;
    partition_publish(partition);
    return true;
}

/* false: it pauses, and asks again later. */
static bool may_cut(struct fetched *fetched, const struct fetch_response_partition *answer)
{
    struct partition *partition = fetched->partition;
    if (!is_set_aside(partition, answer)) {
        try_again(fetched);
        return false;
    }
    if (plog_has_changes(partition->log)) {
        fetched_await_disk(fetched);
        return false;
    }
    if (!checkpoints_allow(fetched, answer)) {
        fetched->awaits_flush = true;
        fetched_pause(fetched, STORAGE_RETRY_MS);
        return false;
    }
    return true;
}

static void take(struct fetched *fetched, const struct fetch_response_partition *answer)
{
    struct partition *partition = fetched->partition;
    enum err err = OK;
    fetched_set_rest(fetched, false);
    if (partition->throttled[COPY_IN] && answer->records.size > 0) /* Also those that are not appended. */
        fetched_count(fetched, answer->records.size);
    if (!is_awaited(fetched))
        return;
    if (answer->diverging_epoch.epoch >= 0 && answer->diverging_epoch.end_offset < 0) {
        try_again(fetched); /* No log ends there. */
        return;
    }
    if (partition->tier && awaits_tier(partition, answer)) {
        fetched_pause(fetched, TIER_RETRY_MS);
        return;
    }
    if (needs_whole_log(partition, answer) || partition->replicas->is_frozen) {
        fetched_pause(fetched, STORAGE_RETRY_MS);
        return;
    }
    if (asks_for_cut(answer) && !may_cut(fetched, answer))
        return;
    switch (answer->error_code) {
    case KE_NONE: fetched->retry_ms = 0; break;
    case KE_OFFSET_OUT_OF_RANGE:
        /* The leader does not have what comes next any more: go on where its log begins. */
        if (answer->log_start_offset < 0)
            try_again(fetched);
        else if (answer->log_start_offset > partition->log->end_offset || fetched->last_epoch < 0)
            err = partition_begin_at(partition, answer->log_start_offset);
        else
            err = cut_back(partition, 0, answer->log_start_offset);
        break;
    case KE_KAFKA_STORAGE_ERROR: fetched_pause(fetched, STORAGE_RETRY_MS); return;
    default: try_again(fetched); return;
    }
    if (!err && answer->diverging_epoch.epoch >= 0)
        err = cut_back(partition, answer->diverging_epoch.epoch, answer->diverging_epoch.end_offset);
    else if (!err && answer->error_code == KE_NONE)
        err = follow(fetched, answer);
    if (asks_for_cut(answer))
        aside_note_truncation(partition);
    if (!err) {
        if (partition->moves_in && partition->log->end_offset < answer->high_watermark)
            move_pace_count(&fetched->pace, partition, answer->records.size > 0 ? answer->records.size : 0,
                            env_now(partition->replicas->env));
        /* Without a session the leader serves them in the order of the request. */
        if (answer->records.size > 0) {
            list_unlink(&fetched->link);
            list_push(fetched->rests ? &fetched->fetcher->resting : &fetched->fetcher->due, &fetched->link);
        }
        return;
    }
    if (err == ERR_FULL) { /* The directory has complained already. */
        fetched_pause(fetched, STORAGE_RETRY_MS);
        return;
    }
    log_event(partition->replicas->logger, LOG_WARN, "replica",
              "the replica fetcher cannot replicate a partition from its leader",
              "topic=%s partition=%d error=\"%s\"", partition->topic, partition->index, err_text(err));
    if (err == ERR_IO || err == ERR_MISSING)
        partition_fail_dir(partition, err);
    fetched_pause(fetched, STORAGE_RETRY_MS);
}

/* ---- all of an answer ---- */

struct offsets { /* Those that the checkpoints have. */
    int64_t start, clean, watermark;
};

static struct offsets offsets_of(const struct partition *partition)
{
    return (struct offsets){partition->log->start_offset, partition->log->clean_offset,
                            partition->isr.high_watermark};
}

/* A log that begins or ends with a whole batch may come down further than its leader has said. */
static bool has_passed_limits(const struct partition *partition, struct offsets before, bool is_cut)
{
    struct offsets now = offsets_of(partition);
    return (now.start < before.start && !follower_is_limited_to(partition, now.start)) ||
           (now.clean < before.clean && !follower_is_limited_to(partition, now.clean)) ||
           (is_cut && now.watermark < before.watermark && !follower_is_limited_to(partition, now.watermark));
}

/* true: the checkpoints must be written before the next append. */
static bool take_and_compare(struct fetched *fetched, const struct fetch_response_partition *answer)
{
    struct partition *partition = fetched->partition;
    if (!partition->log) {
        take(fetched, answer);
        return false;
    }

    struct offsets before = offsets_of(partition);
    bool has_its_turn = partition->checkpoint.are_limits_saved && is_awaited(fetched);
    uint32_t cuts = partition->log->cuts;
    take(fetched, answer);
    const struct plog *log = partition->log;
    if (!log)
        return false;

    bool is_due = has_passed_limits(partition, before, asks_for_cut(answer));

    /* Limits that outlasted a truncation without effect would hold the checkpoints down for good. */
    if (log->cuts != cuts || (has_its_turn && fetched->pause_until_ms <= env_now(partition->replicas->env)))
        checkpoint_drop_limits(partition);

    if (log->start_offset > before.start)
        follower_save_start(partition, before.start);
    return is_due;
}

void fetcher_take(struct fetcher *fetcher, const struct fetch_response *response)
{
    bool needs_checkpoint = false;
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct fetch_response_partition *answer = &response->topics.items[t].partitions.items[p];
            struct fetched *fetched =
                find(fetcher, response->topics.items[t].topic_id, answer->partition_index);
            if (fetched)
                needs_checkpoint |= take_and_compare(fetched, answer);
        }
    if (needs_checkpoint)
        replicas_checkpoint(fetcher->replication->replicas);
}
