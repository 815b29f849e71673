/*
 * copy_txns.c - no transaction stays open across a gap that may have had its marker; see txn_search.h.
 *
 * Most transactions need no search, because one response has both their first batch and their marker.
 */
#include "broker/services/mirror/copy.h"

#include "broker/services/mirror/txn_search.h"
#include "common/minmax.h"
#include "storage/offset_ranges.h"

enum { SEARCH_BYTES_MIN = 16 * 1024, SEARCH_WAIT_MS = 500, SEARCHES_MAX = 16, EMPTY_PAUSE_MS = 50 };

/* ---- how much of a response can be appended ---- */

struct tracked_txn {
    int64_t safe_end; /* No gap below this offset has had its marker. */
    bool is_new;      /* It begins in this response. */
};

struct tracker {
    struct arena arena;
    struct map open; /* Producer id -> struct tracked_txn */
    offset_ranges gaps;
    int64_t limit;
};

static void track(struct tracker *tracker, int64_t producer_id, struct tracked_txn txn)
{
    struct tracked_txn *kept = arena_alloc(&tracker->arena, sizeof *kept);
    *kept = txn;
    map_put_int(&tracker->open, producer_id, kept);
}

static void stop_at_gap(struct tracker *tracker, const struct tracked_txn *txn)
{
    const struct offset_range *gap = offset_ranges_next(&tracker->gaps, txn->safe_end);
    if (gap && gap->from < tracker->limit)
        tracker->limit = gap->from;
}

/* `end`: of the log before this batch. */
static void track_batch(struct tracker *tracker, const struct record_batch *batch, int64_t end)
{
    const struct tracked_txn *txn = map_get_int(&tracker->open, batch->producer_id);
    bool is_marker = batch->attributes & BATCH_CONTROL;
    offset_ranges_add(&tracker->gaps, end, batch->base_offset);

    if (txn && batch_is_emptied_marker(batch)) {
        tracker->limit = min_of(end, tracker->limit);
    } else if (txn && is_marker) {
        if (!txn->is_new)
            stop_at_gap(tracker, txn);
        map_remove_int(&tracker->open, batch->producer_id);
    } else if (!txn && !is_marker && batch->producer_id >= 0 && (batch->attributes & BATCH_TRANSACTIONAL)) {
        track(tracker, batch->producer_id, (struct tracked_txn){batch->base_offset, true});
    }
}

int64_t copy_txns_limit(const struct mirror_copy *copy, struct bytes records, int64_t limit)
{
    const struct plog *log = copy->partition->log;
    struct tracker tracker = {.limit = limit};
    for (size_t i = 0; i < log->producers.open.count; i++) {
        const struct txn_end *known = txn_search_find(copy->search, &log->producers.open.items[i]);
        int64_t safe_end =
            known && known->marker_offset > copy->safe_end ? known->marker_offset : copy->safe_end;
        track(&tracker, log->producers.open.items[i].producer_id, (struct tracked_txn){safe_end, false});
    }

    struct record_batch batch;
    int64_t end = log->end_offset;
    while (source_next_batch(&records, limit, &batch))
        if (batch_next_offset(&batch) > end) {
            track_batch(&tracker, &batch, end);
            end = batch_next_offset(&batch);
        }

    const struct tracked_txn *txn;
    for (size_t at = 0; map_next(&tracker.open, &at, &txn);)
        stop_at_gap(&tracker, txn);

    map_free(&tracker.open);
    vec_free(&tracker.gaps);
    arena_free(&tracker.arena);
    return tracker.limit;
}

/* ---- at a gap ---- */

static void write_marker(struct mirror_copy *copy, const struct txn_end *end, int32_t epoch)
{
    const struct partition *partition = copy->partition;
    const struct producer *producer = producers_find(&partition->log->producers, end->producer_id);
    struct txn_end txn = *end; /* A failed append frees the search. */
    struct buf bytes = {0};
    if (!copy_has_all_replicas(copy))
        return;

    txn_marker_write(producer->id, producer->epoch,
                     (struct txn_marker){txn.commit, producer->coordinator_epoch}, -1, &bytes);
    batch_stamp(bytes.data, txn.marker_offset, epoch);
    if (copy_append_filler(copy, &bytes) && server_may_complain(copy->copier->loop->server))
        log_event(copy->copier->loop->server->logger, LOG_INFO, "mirror",
                  "wrote the marker of a transaction that the source has compacted",
                  "mirror=%s topic=%s partition=%d producer_id=%lld first_offset=%lld offset=%lld outcome=%s",
                  copy->mirror->name, partition->topic, partition->index, (long long)txn.producer_id,
                  (long long)txn.first_offset, (long long)txn.marker_offset, txn.commit ? "commit" : "abort");
    buf_free(&bytes);
}

/* More transactions may lack their marker than there are gaps. Some still have it, but nothing tells which.
 */
static void give_up(struct mirror_copy *copy)
{
    const struct plog *log = copy->partition->log;
    int64_t first = log->producers.open.items[0].first_offset;
    if (copy->mirror->may_truncate)
        copy_want_cut(copy, CUT_OPEN_TXNS, max_of(first, log->start_offset));
    else
        copy_fail(
            copy,
            "the source has compacted the transactions that are open here from offset %lld on, and their "
            "outcomes are unknown. To copy again from that offset, set "
            "mirror.unclean.leader.election.enable=true and resume the mirror",
            (long long)first);
}

static void begin_search(struct mirror_copy *copy)
{
    const struct plog *log = copy->partition->log;
    txn_search_free(copy->search);
    copy->search = txn_search_new(&log->producers, copy->source_start, log->end_offset);
    copy->search_bytes = SEARCH_BYTES_MIN;
    copy->search_probe = (struct gap_probe){0};
}

/* true: no marker belongs into the gap from the log's end up to `gap_end`. */
static bool is_gap_passable(struct mirror_copy *copy, int64_t gap_end, int32_t epoch)
{
    const struct plog *log = copy->partition->log;
    const struct txn_end *first = NULL;
    bool lacks_offset = false;
    if (gap_end <= log->end_offset || gap_end <= copy->safe_end || log->producers.open.count == 0)
        return true;

    for (size_t i = 0; i < log->producers.open.count; i++) {
        const struct txn_end *txn = txn_search_find(copy->search, &log->producers.open.items[i]);
        if (!txn || (txn->marker_offset < log->end_offset && copy->search->end != log->end_offset)) {
            begin_search(copy);
            return false;
        }
        lacks_offset |= txn->marker_offset < log->end_offset;
        if (!first || txn->marker_offset < first->marker_offset)
            first = txn;
    }

    bool has_all_markers = copy->search->is_uncompacted || (lacks_offset && !copy_is_overdue(copy));
    if (has_all_markers)
        copy->safe_end = min_of(gap_end, copy->search_gap_end);
    else if (lacks_offset)
        give_up(copy);
    else if (first->marker_offset < gap_end)
        write_marker(copy, first, epoch);
    else
        return true;

    if (has_all_markers && copy->safe_end < gap_end) /* The gap has grown since the search began. */
        begin_search(copy);
    return has_all_markers && copy->safe_end == gap_end;
}

bool copy_end_txns(struct mirror_copy *copy, const struct record_batch *next)
{
    if (!is_gap_passable(copy, next->base_offset, next->leader_epoch)) {
        if (copy_is_searching(copy))
            copy->search_gap_end = next->base_offset;
        return false;
    }

    const struct producer *producer = producers_find(&copy->partition->log->producers, next->producer_id);
    if (!batch_is_emptied_marker(next) || !producer || producer->txn_first_offset < 0)
        return true;

    struct open_txn open = {producer->id, producer->txn_first_offset};
    const struct txn_end *known = txn_search_find(copy->search, &open);
    write_marker(copy,
                 &(struct txn_end){.producer_id = open.producer_id,
                                   .first_offset = open.first_offset,
                                   .commit = known && known->commit,
                                   .marker_offset = batch_last_offset(next)},
                 next->leader_epoch);
    return false;
}

/* ---- the requests of a search ---- */

bool copy_is_searching(const struct mirror_copy *copy)
{
    return copy->search && copy->search->phase != SEARCH_DONE;
}

static void take_answer(struct mirror_copy *copy, const struct fetch_response_partition *answer,
                        bool withheld, int64_t now)
{
    copy->round = 0;
    if (answer->error_code) {
        copy_retry_error(copy, "Fetch", answer->error_code);
        return;
    }

    int64_t offset = copy->search->next;
    if (gap_probe_is_due(&copy->search_probe, offset)) {
        gap_probe_take_control(&copy->search_probe, answer);
        return;
    }

    bool is_empty = answer->records.size <= 0;
    bool is_in_known_gap = copy->final_gap_end == answer->high_watermark && offset >= copy->probe.gap;
    bool is_last = is_empty && !withheld &&
                   (is_in_known_gap || gap_probe_take_empty(&copy->search_probe, offset, answer, now));
    if (txn_search_take(copy->search, answer, is_last))
        copy->lane->progress_ms = now;
    else if (is_empty)
        copy->lane->next_ms += EMPTY_PAUSE_MS;
    else
        copy_retry(copy, "the source sent no valid batch for offset %lld", (long long)offset);
}

static void on_read(void *context, enum err err, void *body, struct arena *arena)
{
    struct lane *lane = context;
    const struct fetch_response *response = body;
    (void)arena;
    if (lane->copier->closing)
        return;
    if (err) {
        lane_fail_round(lane);
        lane_end_call(lane);
        return;
    }

    int64_t now = copier_now(lane->copier), wait_ms = source_throttle(lane->copier->mirror, response, now);
    struct fetch_response_partition answer = source_records_in(response);
    struct mirror_copy *copy = NULL;
    if (response->topics.count == 1)
        copy = copy_find(lane->copier, lane->round, response->topics.items[0].topic, UUID_ZERO,
                         answer.partition_index);

    /* The mirror's own throttle may be lifted, so it is looked at before each round. */
    lane->next_ms = now + (response->throttle_time_ms > 0 ? wait_ms : 0);
    if (copy && copy_is_searching(copy))
        take_answer(copy, &answer, source_withholds(response), now);
    else
        lane->next_ms += EMPTY_PAUSE_MS;
    lane_end_call(lane);
}

bool lane_search(struct lane *lane)
{
    int32_t most = source_chunk_bytes(lane->copier->mirror);
    list_each(&lane->copies, link) {
        struct mirror_copy *copy = container_of(link, struct mirror_copy, link);
        if (!copy_is_searching(copy) || !copy_is_attached(copy) || copy_is_stopped(copy) ||
            lane->calls == SEARCHES_MAX)
            continue;

        struct source_read read = {.route = lane->route,
                                   .topic = str_of(copy->partition->topic),
                                   .index = copy->partition->index,
                                   .leader_epoch = copy->source_epoch,
                                   .offset = gap_probe_offset(&copy->search_probe, copy->search->next),
                                   .max_bytes = min_of(copy->search_bytes, most),
                                   .wait_ms = SEARCH_WAIT_MS,
                                   .committed_only = copy->search->phase == SEARCH_OUTCOMES};
        copy->search_bytes = 2 * read.max_bytes;
        copy->round = lane->round;
        lane->calls++;
        source_ask_records(lane->copier->source, &read, (struct call){.on_reply = on_read, .context = lane});
    }
    return lane->calls > 0;
}
