/*
 * copy_fetch.c - COMPARE and FETCH: a consumer's Fetch with read_uncommitted, which brings all committed
 * batches and markers; see copy.h.
 *
 * It uses no fetch session, so each request names all partitions. Many idle ones are asked for less often.
 */
#include "broker/services/mirror/copy.h"

#include "common/bugs.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"

enum { FETCH_BY_NAME = 12, FETCH_BY_ID = 13 }; /* The highest versions used. */
enum { WAIT_MS = 500, HELD_WAIT_MS = 5, BUSY_MS = 1000, COLD_MS = 10, THROTTLE_MS_MAX = 30000 };
enum { RESERVED_WAIT_MS = 20, RESERVE_RETRY_MS = 10 };
enum { BYTES_MIN = 1024, PARTITION_BYTES = 1 << 20, SMALL_RESPONSE = 64 * 1024, PARTITIONS_PER_MS = 100 };

int64_t copy_fetch_offset(const struct mirror_copy *copy)
{
    return copy->step == STEP_COMPARE ? copy_compare_offset(copy) : copy->partition->log->end_offset;
}

/* ---- responses ---- */

/*
 * The source lists no epoch before its log start offset. If that is inside a batch, only the batch shows that
 * its epoch began earlier, and that the records which this log has there are lost.
 */
static void take_other_log(struct mirror_copy *copy, const struct source_batches *batches)
{
    const struct plog *log = copy->partition->log;
    if (copy->source_start >= log->end_offset && batches->base_offset >= 0 &&
        batches->epoch > epochs_last(&log->epochs))
        copy_on_diverged(copy, batches->base_offset);
    else
        copy_fail(copy,
                  "the source's batch at offset %lld does not continue this log: the topic was truncated or "
                  "created again there. Promote it with --force, or delete it here",
                  (long long)log->end_offset);
}

/* false: it does not go on fetching. */
static bool take_stop(struct mirror_copy *copy, const struct source_batches *batches)
{
    long long end = copy->partition->log->end_offset;
    switch (batches->stop) {
    case SOURCE_TAKEN: return true;
    case SOURCE_NEW_EPOCH: copy_want_epoch(copy, batches->epoch); break;
    case SOURCE_CORRUPT: copy_retry(copy, "the source sent a corrupt batch at offset %lld", end); break;
    case SOURCE_NOT_WRITTEN: copy_retry(copy, "cannot write the log: %s", err_text(batches->err)); break;
    case SOURCE_OLD_FORMAT:
        copy_fail(
            copy,
            "the source has records in message format v0 or v1 at offset %lld, which Cairn does not store. "
            "Delete them there and resume the mirror, or copy this topic with MirrorMaker",
            end);
        break;
    case SOURCE_OTHER_LOG: take_other_log(copy, batches); break;
    }
    return false;
}

bool copy_append_filler(struct mirror_copy *copy, const struct buf *batch)
{
    struct source_batches batches = {.data = batch->data, .size = batch->size, .limit = INT64_MAX};
    mirrored_append(copy->partition, &batches, copier_now(copy->copier));
    return take_stop(copy, &batches);
}

/* An earlier version may have passed the gap that had its marker. */
static bool has_hanging_txn(const struct plog *log, const struct fetch_response_partition *answer)
{
    return log->producers.open.count && log->end_offset == answer->high_watermark &&
           log->producers.open.items[0].first_offset < answer->last_stable_offset &&
           log->producers.open.items[0].first_offset >= log->start_offset;
}

/* `is_first`: no partition before it in the response has records, so the source had room for some. */
static void take_records(struct mirror_copy *copy, const struct fetch_response_partition *answer,
                         bool is_first, bool withheld)
{
    struct partition *partition = copy->partition;
    int64_t end = partition->log->end_offset;
    /* The frame is ours to change. */
    struct source_batches batches = {.data = (uint8_t *)(uintptr_t)answer->records.data,
                                     .size = answer->records.size > 0 ? (size_t)answer->records.size : 0};
    if (batches.size)
        copy->probe = (struct gap_probe){0};
    if (batches.size && copy->step == STEP_COMPARE && !copy_compare(copy, &answer->records))
        return;
    copy_measure_delay(copy, answer->high_watermark);
    if (batches.size)
        copy->final_gap_end = copy->empty.count = 0;
    if (batches.size && copy->step == STEP_FETCH)
        batches.limit = copy_append_limit(copy, answer);
    if (!copy->lane)
        return;
    if (batches.size)
        mirrored_append(partition, &batches, copier_now(copy->copier));
    if (answer->log_start_offset > copy->source_start)
        copy->source_start = answer->log_start_offset;
    copy_take_source_end(copy, answer->high_watermark);
    if (batches.taken_size) {
        __atomic_add_fetch(&copy->mirror->bytes_copied, batches.taken_size, __ATOMIC_RELAXED);
        copy->window_end = end;
        copy->lane->progress_ms = copier_now(copy->copier);
        list_unlink(&copy->link);
        list_push(&copy->lane->copies, &copy->link);
    }
    if (!take_stop(copy, &batches))
        return;
    if (batches.size && !batches.taken_size && copy->step == STEP_COMPARE) {
        copy_retry(copy, "the source sent no valid batch for offset %lld", (long long)end - 1);
        return;
    }
    if (copy->step == STEP_FETCH)
        mirrored_follow_start(partition, copy->source_start);
    copy->backoff_ms = 0;
    copy->txn_hangs = has_hanging_txn(partition->log, answer);
    if (copy->problem)
        copy_set_problem(copy, NULL);
    if (!batches.size && is_first)
        copy_take_nothing(copy, answer, withheld);
}

static void take_partition(struct mirror_copy *copy, const struct fetch_response_partition *answer,
                           bool is_first, bool withheld)
{
    copy->round = 0;
    if (copy_is_stopped(copy) || copy->asked_end != copy->partition->log->end_offset)
        return;
    copy->out_of_range = answer->error_code == KE_OFFSET_OUT_OF_RANGE;
    if (answer->error_code)
        copy_retry_error(copy, "Fetch", answer->error_code);
    else if (answer->diverging_epoch.epoch >= 0)
        copy_retry(copy, "the source reports that its log differs from this one");
    else if (answer->high_watermark < 0 || answer->log_start_offset > answer->high_watermark)
        copy_retry(copy, "the source does not tell the offsets of the partition");
    else if (copy->earlier.asks_end)
        copy->earlier.asks_end = false;
    else if (!gap_probe_is_due(&copy->probe, copy_fetch_offset(copy)))
        take_records(copy, answer, is_first, withheld);
    else if (is_first || answer->records.size > 0)
        gap_probe_take_control(&copy->probe, answer);
    else /* The response had no room for it. */
        copy->probe.state = PROBE_IDLE;
}

/* Yields the bytes of its records. */
static int64_t take_response(struct lane *lane, const struct fetch_response *response, int64_t *partitions)
{
    int64_t bytes = 0;
    for (int32_t t = 0; t < response->topics.count; t++) {
        const struct fetch_response_topic *topic = &response->topics.items[t];
        *partitions += topic->partitions.count;
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct fetch_response_partition *answer = &topic->partitions.items[p];
            struct mirror_copy *copy =
                copy_find(lane->copier, lane->round, topic->topic, topic->topic_id, answer->partition_index);
            bytes += max_of(answer->records.size, 0);
            if (copy)
                take_partition(copy, answer, bytes == 0, source_withholds(response));
        }
    }
    return bytes;
}

static void on_fetched(void *context, enum err err, void *body, struct arena *arena)
{
    struct lane *lane = context;
    struct mirror *mirror = lane->copier->mirror;
    const struct fetch_response *response = body;
    (void)arena;
    if (lane->copier->closing)
        return;
    int64_t now = copier_now(lane->copier), partitions = 0, progress_ms = lane->progress_ms;
    if (err || response->error_code) {
        list_each_safe(&lane->copies, link)
            if (copy_of_link(link)->round == lane->round && err)
                copy_retry(copy_of_link(link), "%s", source_problem(lane->copier->source));
            else if (copy_of_link(link)->round == lane->round)
                copy_retry_error(copy_of_link(link), "Fetch", response->error_code);
        lane_end_call(lane);
        return;
    }
    lane->progress_ms = INT64_MIN;
    int64_t bytes = take_response(lane, response, &partitions);
    lane->got_nothing = bytes == 0;
    if (mirror->rate_limit >= 0)
        shared_rate_take(&mirror->rate, (double)bytes, now);
    lane->next_ms = now + (bytes < SMALL_RESPONSE ? partitions / PARTITIONS_PER_MS : 0);
    if (lane->progress_ms == INT64_MIN) { /* A source that answers at once with nothing is not hammered. */
        lane->progress_ms = progress_ms;
        int64_t pause_ms = now - progress_ms < BUSY_MS ? HELD_WAIT_MS : WAIT_MS / 10;
        lane->next_ms += now - lane->asked_ms < HELD_WAIT_MS ? pause_ms : 0;
    }
    if (response->throttle_time_ms > 0)
        lane->next_ms += min_of(response->throttle_time_ms, THROTTLE_MS_MAX);
    lane_end_call(lane);
}

/* ---- requests ---- */

/* A follower that has not fetched from this leader may still have to truncate. */
static bool followers_keep_up(struct mirror_copy *copy)
{
    const struct isr *isr = &copy->partition->isr;
    for (int32_t i = 0; i < isr->count; i++)
        if ((isr->followers[i].member || copy->awaits_all) && isr->followers[i].end_offset < 0)
            return false;
    copy->awaits_all = false;
    return isr->high_watermark >= copy->window_end || isr->high_watermark == copy->partition->log->end_offset;
}

static bool is_ready(struct mirror_copy *copy, int64_t now, bool *held)
{
    struct partition *partition = copy->partition;
    if (copy->step < STEP_COMPARE || !copy_is_attached(copy) || copy_is_stopped(copy))
        return false;
    bool ready = followers_keep_up(copy) && !partition->dir->full && !copy_is_searching(copy) &&
                 !(copy->step == STEP_COMPARE && partition->log->start_offset < partition->log->end_offset &&
                   partition_is_cold(partition, partition->log->end_offset - 1, BATCH_HEADER, now));
    *held |= !ready;
    return ready;
}

static int32_t request_bytes(const struct mirror *mirror, bool reserves)
{
    int64_t lanes = __atomic_load_n(&mirror->lane_count, __ATOMIC_RELAXED);
    int64_t bytes = mirror->fetch_bytes / max_of(lanes, 4);
    int64_t saved = mirror->rate_limit / 4, share = saved / max_of(lanes, 1);
    if (reserves && share < PARTITION_BYTES) /* Not all lanes can ask at once. */
        share = min_of(saved, PARTITION_BYTES);
    if (mirror->rate_limit >= 0 && share < bytes)
        bytes = share;
    return (int32_t)max_of(bytes, BYTES_MIN);
}

static void put_partition(struct mirror_copy *copy, struct fetch_request_partition *out, int32_t max_bytes)
{
    const struct plog *log = copy->partition->log;
    bool reads_back = copy->step == STEP_COMPARE || gap_probe_is_due(&copy->probe, log->end_offset);
    copy->asked_end = log->end_offset;
    out->partition = copy->partition->index;
    out->current_leader_epoch = copy->source_epoch;
    out->fetch_offset = gap_probe_offset(&copy->probe, copy_fetch_offset(copy));
    out->last_fetched_epoch = reads_back || copy->source_epoch < 0 || has_bug(BUG_SOURCE_UNCHECKED)
                                  ? -1
                                  : epochs_last(&log->epochs);
    out->partition_max_bytes = max_bytes;
}

/* Neighbours of one topic share an entry. Yields the highest version that can name them all. */
static int16_t put_partitions(struct lane *lane, int32_t count, struct arena *arena,
                              struct fetch_request *request)
{
    struct fetch_request_partition *next = wire_make(arena, &fetch_request_partition_schema, count);
    struct fetch_request_topic *topic = NULL;
    int32_t share = max_of(request->max_bytes / count, PARTITION_BYTES);
    int16_t version = FETCH_BY_ID;
    wire_array(arena, &request->topics, fetch_request_topic, count);
    request->topics.count = 0;
    list_each(&lane->copies, link) {
        struct mirror_copy *copy = copy_of_link(link);
        if (copy->round != lane->round)
            continue;
        if (!topic || !str_is(topic->topic, copy->partition->topic)) {
            topic = &request->topics.items[request->topics.count++];
            topic->topic = arena_str(arena, str_of(copy->partition->topic));
            topic->topic_id = copy->source_id;
            topic->partitions.items = next;
            topic->partitions.count = 0;
        }
        topic->partitions.count++;
        put_partition(copy, next++, min_of(share, request->max_bytes));
        if (uuid_is_zero(copy->source_id))
            version = FETCH_BY_NAME;
    }
    return version;
}

static bool expects_records(struct lane *lane)
{
    list_each(&lane->copies, link) {
        const struct mirror_copy *copy = copy_of_link(link);
        if (copy->round == lane->round &&
            (copy->step == STEP_COMPARE || copy->partition->log->end_offset < copy->source_end))
            return !lane->got_nothing;
    }
    return false;
}

/* false: the lane waits for its turn at the throttle. */
static bool may_ask(struct lane *lane, int64_t now)
{
    const struct mirror *mirror = lane->copier->mirror;
    if (mirror->rate_limit <= 0 || !expects_records(lane)) {
        lane_leave_queue(lane);
        return true;
    }

    int32_t bytes = request_bytes(mirror, true);
    if (lane_reserve(lane, max_of(bytes, PARTITION_BYTES), now))
        return true;
    lane_wake(lane, now + RESERVE_RETRY_MS);
    return false;
}

bool lane_fetch(struct lane *lane)
{
    const struct mirror *mirror = lane->copier->mirror;
    int64_t now = copier_now(lane->copier);
    int64_t throttled_ms = mirror->rate_limit >= 0 ? shared_rate_wait_ms(&mirror->rate, now) : 0;
    int32_t count = 0;
    bool held = false;
    if (throttled_ms > 0) {
        if (lane->queued_ms)
            lane_keep_place(lane, now);
        lane_wake(lane, now + throttled_ms);
        return false;
    }
    bool searched = lane->searched;
    lane->searched = !searched && lane_search(lane);
    if (lane->searched)
        return true;
    list_each(&lane->copies, link)
        if (is_ready(copy_of_link(link), now, &held)) {
            copy_of_link(link)->round = lane->round;
            count++;
        }
    if (!may_ask(lane, now))
        return false;
    /* One that is held would otherwise wait for the long poll of the others. */
    int32_t wait_ms = !held ? WAIT_MS : now - lane->progress_ms < BUSY_MS ? HELD_WAIT_MS : WAIT_MS / 5;
    if (count == 0 && searched && lane_search(lane))
        return lane->searched = true;
    if (count == 0) {
        lane_wake(lane, now + max_of(wait_ms, COLD_MS));
        return false;
    }
    struct arena arena = {0};
    struct fetch_request *request = wire_new(&arena, fetch_request);
    request->max_wait_ms = lane->reserved && wait_ms > RESERVED_WAIT_MS ? RESERVED_WAIT_MS : wait_ms;
    request->min_bytes = 1;
    request->max_bytes = request_bytes(mirror, lane->reserved > 0);
    int16_t version = put_partitions(lane, count, &arena, request);
    lane->calls++;
    lane->asked_ms = now;
    source_call_on(lane->copier->source, lane->route,
                   &(struct call){on_fetched, lane, API_FETCH, version, SOURCE_TIMEOUT_MS}, 4, &arena,
                   request);
    return true;
}
