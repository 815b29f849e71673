/* share.c - see share.h. */
#include "broker/coordinators/share/share_parts.h"

#include "common/bugs.h"
#include "common/check.h"
#include "protocol/kafka_error.h"

#include <string.h>

static bool is_done(const struct share_run *run)
{
    return share_is_finished(&run->batch);
}

/* ---- runs ---- */

size_t share_run_at(const struct share *share, int64_t offset)
{
    size_t low = 0, high = share->runs.count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (share->runs.items[middle].batch.last < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Makes a border before `offset`. Yields the run that begins there, or the number of runs. */
static size_t cut(struct share *share, int64_t offset)
{
    size_t at = share_run_at(share, offset);
    if (at == share->runs.count || share->runs.items[at].batch.first >= offset)
        return at;
    vec_add(&share->runs);
    struct share_run *run = &share->runs.items[at];
    memmove(run + 1, run, (share->runs.count - 1 - at) * sizeof *run);
    run[0].batch.last = offset - 1;
    run[1].batch.first = offset;
    return at + 1;
}

size_t share_cut_out(struct share *share, int64_t first, int64_t last, size_t *end)
{
    size_t begin = cut(share, first);
    *end = cut(share, last + 1);
    return begin;
}

static bool same_fate(const struct share_run *a, const struct share_run *b)
{
    return a->batch.last + 1 == b->batch.first && a->batch.state == b->batch.state &&
           a->batch.deliveries == b->batch.deliveries && a->has_waited == b->has_waited &&
           a->untold == b->untold && a->stored == b->stored && a->rejected == b->rejected &&
           (a->batch.state != SHARE_ACQUIRED ||
            (a->until_ms == b->until_ms && !strcmp(a->member, b->member)));
}

static bool has_left(const struct share_run *run)
{
    return run->batch.state == SHARE_MOVED || (is_done(run) && !run->untold);
}

/* After each change: the start moves over what is done with, and neighbours become one again. */
void share_settle(struct share *share)
{
    struct share_run *runs = share->runs.items;
    size_t from = 0, kept = 0;
    int64_t start = waiting_first_offset(&share->waiting);
    if (has_bug(BUG_WAITING_PASSED) && share->waiting.due.count == 0)
        start = INT64_MAX;
    while (from < share->runs.count && is_done(&runs[from]) && runs[from].batch.first < start)
        from++;
    int64_t next = from < share->runs.count ? runs[from].batch.first : share->end;
    start = next < start ? next : start;
    if (start > share->start) {
        share->start = start;
        share->untold = true;
    }
    for (; from < share->runs.count; from++)
        if (has_left(&runs[from]))
            continue;
        else if (kept > 0 && same_fate(&runs[kept - 1], &runs[from]))
            runs[kept - 1].batch.last = runs[from].batch.last;
        else
            runs[kept++] = runs[from];
    share->runs.count = kept;
    if (share->waiting.due.count > 0)
        share_offer_due(share);
    share_check(share);
}

void share_check(const struct share *share)
{
    int64_t next = has_bug(BUG_WAITING_PASSED) ? 0 : share->start;
    verify(share->start >= 0 && share->start <= share->end);
    for (size_t i = 0; i < share->runs.count; i++) {
        const struct share_run *run = &share->runs.items[i];
        verify(run->batch.first >= next && run->batch.last >= run->batch.first);
        verify((run->batch.state == SHARE_ACQUIRED) == (run->member[0] != '\0'));
        verify(implies(run->untold, share->untold));
        verify(implies(run->stored || run->rejected, run->batch.state == SHARE_ARCHIVING));
        verify(implies(run->stored, !run->untold));
        verify(implies(run->has_waited, run->batch.state == SHARE_AVAILABLE));
        next = run->batch.last + 1;
    }
    verify(next <= share->end);
}

int64_t share_in_flight(const struct share *share)
{
    int64_t count = 0;
    for (size_t i = 0; i < share->runs.count; i++)
        if (!is_done(&share->runs.items[i]))
            count += share_length(&share->runs.items[i].batch);
    return count;
}

static void add(struct share *share, int64_t last, struct share_batch batch)
{
    if (last < share->end)
        return;
    batch.first = share->end;
    batch.last = last;
    vec_push(&share->runs, ((struct share_run){.batch = batch}));
    share->end = last + 1;
}

static void set(struct share *share, struct share_run *run, enum share_state state)
{
    run->batch.state = (int8_t)state;
    run->untold = share->untold = true;
    run->member[0] = '\0';
    run->stored = run->rejected = run->has_waited = false;
}

static void stop_delivering(struct share *share, struct share_run *run, bool rejected)
{
    set(share, run, share->limits.dlq ? SHARE_ARCHIVING : SHARE_ARCHIVED);
    run->rejected = rejected && share->limits.dlq;
}

/* For somebody else, unless it had its chances. */
static void put_back(struct share *share, struct share_run *run)
{
    if (run->batch.deliveries < share->limits.deliveries)
        set(share, run, SHARE_AVAILABLE);
    else
        stop_delivering(share, run, false);
}

/* The same after a failed delivery, where the group may want a back-off. */
static void retry(struct share *share, struct share_run *run, int64_t now_ms)
{
    put_back(share, run);
    if (run->batch.state == SHARE_AVAILABLE && share->limits.waits.backoff_ms > 0)
        share_back_off(share, run, now_ms);
}

/* ---- life ---- */

bool share_load(struct share *share, int64_t start, const struct share_batch *batches, size_t count)
{
    verify(share->runs.count == 0);
    if (start < 0)
        return false;
    share->start = share->end = start;
    for (size_t i = 0; i < count; i++) {
        struct share_batch batch = batches[i];
        bool known = batch.state >= SHARE_AVAILABLE && batch.state <= SHARE_ARCHIVED;
        if (!known || batch.first < share->end || batch.last < batch.first || batch.last == INT64_MAX ||
            batch.deliveries < 0)
            return false;
        add(share, batch.first - 1, (struct share_batch){.state = SHARE_AVAILABLE}); /* Nobody ended it. */
        if (batch.state == SHARE_ACQUIRED)
            batch.state = SHARE_AVAILABLE;
        add(share, batch.last, batch);
        /* The cause is not stored; Kafka infers it in the same way. */
        vec_last(&share->runs).rejected =
            batch.state == SHARE_ARCHIVING && batch.deliveries < share->limits.deliveries;
    }
    for (size_t i = 0; wait_rules_are_on(&share->limits.waits) && i < share->runs.count; i++)
        if (share->runs.items[i].batch.state == SHARE_AVAILABLE && !has_bug(BUG_BACKOFF_FORGOTTEN))
            share_back_off(share, &share->runs.items[i], share->clock.now_ms);
    share_stored(share);
    return true;
}

void share_free(struct share *share)
{
    vec_free(&share->runs);
    vec_free(&share->untold_waits);
    waiting_free(&share->waiting);
}

void share_trim(struct share *share, int64_t log_start)
{
    for (size_t i = 0; i < share->runs.count && share->runs.items[i].batch.first < log_start; i++)
        if (share->runs.items[i].batch.state == SHARE_ARCHIVING)
            log_start = share->runs.items[i].batch.first;
    if (log_start <= share->start)
        return;
    size_t gone = cut(share, log_start);
    share->deleted_waits += waiting_trim(&share->waiting, log_start);
    for (size_t i = 0; i < gone; i++)
        if (share->runs.items[i].has_waited)
            share->deleted_waits += share_length(&share->runs.items[i].batch);
    if (gone)
        memmove(share->runs.items, share->runs.items + gone,
                (share->runs.count - gone) * sizeof share->runs.items[0]);
    share->runs.count -= gone;
    share->start = log_start;
    share->end = share->end > log_start ? share->end : log_start;
    share->untold = true;
    share_settle(share);
}

/* ---- handing out ---- */

int64_t share_next(const struct share *share)
{
    for (size_t i = 0; i < share->runs.count; i++)
        if (share->runs.items[i].batch.state == SHARE_AVAILABLE)
            return share->runs.items[i].batch.first;
    if (wait_rules_are_on(&share->limits.waits))
        return share_takes_in(share) ? share->end : -1;
    return share->end - share->start < share->limits.in_flight ? share->end : -1;
}

int64_t share_next_from(const struct share *share, int64_t from)
{
    int64_t next = share->end;
    for (size_t i = share_run_at(share, from); i < share->runs.count && next == share->end; i++)
        if (share->runs.items[i].batch.state == SHARE_AVAILABLE)
            next = share->runs.items[i].batch.first;
    return next > from ? next : from;
}

int64_t share_reach(const struct share *share, int64_t from, int32_t max_records)
{
    int64_t left = max_records;
    for (size_t i = share_run_at(share, from); i < share->runs.count; i++) {
        const struct share_batch *batch = &share->runs.items[i].batch;
        int64_t first = batch->first > from ? batch->first : from;
        if (batch->state != SHARE_AVAILABLE)
            continue;
        if (batch->last - first + 1 >= left)
            return first + left - 1;
        left -= batch->last - first + 1;
    }
    return share->end + left - 1;
}

/* There is nothing to be seen between these offsets. */
static void archive(struct share *share, int64_t first, int64_t last)
{
    if (first > last)
        return;
    size_t end;
    for (size_t i = share_cut_out(share, first, last, &end); i < end; i++)
        if (share->runs.items[i].batch.state == SHARE_AVAILABLE)
            set(share, &share->runs.items[i], SHARE_ARCHIVED);
}

/* Takes note of what stands in the log. Yields the offset behind it. */
static int64_t look(struct share *share, const struct share_want *want, const struct share_found *found,
                    size_t count)
{
    int64_t from = want->from;
    if (count > 0 &&
        found[0].first > from) { /* Compaction has left a gap, which may be wider than his reach. */
        add(share, found[0].first - 1, (struct share_batch){.state = SHARE_AVAILABLE});
        archive(share, from, found[0].first - 1);
        from = found[0].first;
    }
    int64_t reach = share_reach(share, from, want->max_records);
    bool waits = wait_rules_are_on(&share->limits.waits);
    int64_t stop = waits ? share_intake_end(share, want, found, count) : INT64_MAX;
    bool all_hidden = true; /* Such batches at the front are archived however far they reach. */
    for (size_t i = 0; i < count; i++) {
        all_hidden &= found[i].hidden;
        if (found[i].first > reach && !all_hidden)
            break;
        bool full = waits ? found[i].first >= stop : share->end - share->start >= share->limits.in_flight;
        int64_t last = found[i].last < stop ? found[i].last : stop - 1;
        if (last < from)
            continue;
        if (full && found[i].first >= share->end)
            break;
        add(share, last, (struct share_batch){.state = SHARE_AVAILABLE});
        archive(share, from, found[i].first - 1);
        if (found[i].hidden)
            archive(share, found[i].first > from ? found[i].first : from, last);
        from = last + 1;
    }
    return from;
}

/*
 * What failed again and again may be one bad record among good ones. So it is handed out in ever smaller
 * pieces, and at last record by record: then only the bad one runs out of deliveries.
 */
static bool is_suspect(const struct share *share, const struct share_run *run)
{
    int32_t half = (share->limits.deliveries + 1) / 2;
    return run->batch.deliveries >= (half > 2 ? half : 2);
}

static int64_t piece_of(const struct share *share, const struct share_run *run, const struct share_want *want,
                        int64_t left, int64_t end, const struct share_found *found, size_t count)
{
    int64_t all = (run->batch.last < end ? run->batch.last + 1 : end) - run->batch.first;
    if (is_suspect(share, run)) {
        int64_t some = run->batch.deliveries + 1 >= share->limits.deliveries ? 1 : (all + 1) / 2;
        return some < left ? some : left;
    }
    if (all <= left || want->strict)
        return all <= left ? all : left;
    for (size_t i = 0; i < count; i++)
        if (found[i].last >= run->batch.first + left - 1)
            return found[i].last - run->batch.first + 1 < all ? found[i].last - run->batch.first + 1 : all;
    return left;
}

static void tell_member(const struct share_want *want, struct share_batch batch,
                        const struct share_found *found, size_t count, share_batches *got)
{
    struct share_batch *before = got->count ? &vec_last(got) : NULL;
    if (before && before->last + 1 == batch.first && before->deliveries == batch.deliveries &&
        share_length(before) + share_length(&batch) <= want->batch_size) {
        before->last = batch.last;
        return;
    }
    for (size_t i = 0; i < count && share_length(&batch) > want->batch_size; i++)
        if (found[i].first <= batch.last && found[i].first - batch.first >= want->batch_size) {
            struct share_batch piece = batch;
            piece.last = found[i].first - 1;
            batch.first = found[i].first;
            vec_push(got, piece);
        }
    vec_push(got, batch);
}

int32_t share_acquire(struct share *share, const struct share_want *want, const struct share_found *found,
                      size_t count, share_batches *got)
{
    int64_t end = look(share, want, found, count), taken = 0;
    for (size_t i = 0; i < want->hole_count; i++)
        archive(share, want->holes[i].first, want->holes[i].last);
    if (want->delayed_count > 0)
        share_delay(share, want);
    for (size_t i = cut(share, want->from); i < share->runs.count && taken < want->max_records; i++) {
        struct share_run *run = &share->runs.items[i];
        if (run->batch.first >= end)
            break;
        if (run->batch.state != SHARE_AVAILABLE)
            continue;
        bool suspect = is_suspect(share, run);
        if (suspect && taken > 0)
            break;
        int64_t piece = piece_of(share, run, want, want->max_records - taken, end, found, count);
        cut(share, run->batch.first + piece);
        run = &share->runs.items[i];
        run->batch.state = SHARE_ACQUIRED;
        run->batch.deliveries++;
        run->has_waited = false;
        run->until_ms = want->now_ms + share->limits.lock_ms;
        memcpy(run->member, want->member, strlen(want->member) + 1);
        tell_member(want, run->batch, found, count, got);
        taken += piece;
        if (suspect)
            break;
    }
    share_settle(share);
    if (taken > 0 && share->limits.member_records > 0)
        verify(share_held(share, want->member) <= share->limits.member_records);
    return (int32_t)taken;
}

int32_t share_held(const struct share *share, const char *member)
{
    int64_t count = 0;
    for (size_t i = 0; i < share->runs.count; i++)
        if (!strcmp(share->runs.items[i].member, member))
            count += share_length(&share->runs.items[i].batch);
    return count < INT32_MAX ? (int32_t)count : INT32_MAX;
}

/* ---- taking back ---- */

static int16_t check_ack(const struct share *share, const char *member, const struct share_ack *ack)
{
    verify(ack->first <= ack->last &&
           (ack->type_count == 1 || ack->type_count == ack->last - ack->first + 1));
    if (ack->last < share->start)
        return KE_NONE;
    if (ack->last >= share->end)
        return KE_INVALID_REQUEST;
    int64_t next = ack->first > share->start ? ack->first : share->start;
    for (size_t i = share_run_at(share, next); next <= ack->last; i++) {
        const struct share_run *run = i < share->runs.count ? &share->runs.items[i] : NULL;
        if (!run || run->batch.first > next || run->batch.state != SHARE_ACQUIRED ||
            strcmp(run->member, member) != 0)
            return KE_INVALID_RECORD_STATE;
        next = run->batch.last + 1;
    }
    return KE_NONE;
}

static void end_delivery(struct share *share, int64_t first, int64_t last, enum share_ack_type type,
                         int64_t now_ms)
{
    size_t end;
    for (size_t i = share_cut_out(share, first, last, &end); i < end; i++) {
        struct share_run *run = &share->runs.items[i];
        switch (type) {
        case ACK_ACCEPT: set(share, run, SHARE_ACKNOWLEDGED); break;
        case ACK_RELEASE: retry(share, run, now_ms); break;
        case ACK_RENEW: run->until_ms = now_ms + share->limits.lock_ms; break;
        case ACK_GAP: set(share, run, SHARE_ARCHIVED); break;
        case ACK_REJECT: stop_delivering(share, run, true); break;
        }
    }
}

int16_t share_acknowledge(struct share *share, const char *member, const struct share_ack *acks,
                          int32_t count, int64_t now_ms)
{
    int16_t error = KE_NONE;
    for (int32_t i = 0; !error && i < count; i++)
        error = check_ack(share, member, &acks[i]);
    for (int32_t i = 0; !error && i < count; i++) {
        const struct share_ack *ack = &acks[i];
        bool each = ack->type_count > 1;
        for (int64_t at = ack->first > share->start ? ack->first : share->start, next; at <= ack->last;
             at = next) {
            int8_t type = ack->types[each ? at - ack->first : 0];
            next = each ? at + 1 : ack->last + 1;
            while (next <= ack->last && ack->types[next - ack->first] == type)
                next++;
            end_delivery(share, at, next - 1, (enum share_ack_type)type, now_ms);
        }
    }
    share_settle(share);
    return error;
}

void share_release(struct share *share, const char *member)
{
    for (size_t i = 0; i < share->runs.count; i++)
        if (!strcmp(share->runs.items[i].member, member))
            put_back(share, &share->runs.items[i]);
    share_settle(share);
}

void share_expire(struct share *share, int64_t now_ms)
{
    for (size_t i = 0; i < share->runs.count; i++) {
        struct share_run *run = &share->runs.items[i];
        if (run->batch.state == SHARE_ACQUIRED && run->until_ms <= now_ms)
            retry(share, run, now_ms);
    }
    share_settle(share);
}

int64_t share_next_expiry(const struct share *share)
{
    int64_t next = INT64_MAX;
    for (size_t i = 0; i < share->runs.count; i++) {
        const struct share_run *run = &share->runs.items[i];
        if (run->batch.state == SHARE_ACQUIRED && run->until_ms < next)
            next = run->until_ms;
    }
    return next;
}

/* ---- for the dead-letter topic ---- */

bool share_is_archiving(const struct share *share)
{
    for (size_t i = 0; i < share->runs.count; i++)
        if (share->runs.items[i].batch.state == SHARE_ARCHIVING)
            return true;
    return false;
}

void share_stored(struct share *share)
{
    for (size_t i = 0; i < share->runs.count; i++) {
        struct share_run *run = &share->runs.items[i];
        run->stored = run->batch.state == SHARE_ARCHIVING && !run->untold;
    }
    share_settle(share);
}

size_t share_archiving(const struct share *share, struct share_run *runs, size_t max)
{
    size_t count = 0;
    for (size_t i = 0; i < share->runs.count && count < max; i++)
        if (share->runs.items[i].stored)
            runs[count++] = share->runs.items[i];
    return count;
}

void share_archive(struct share *share, const struct share_run *runs, size_t count, int64_t last)
{
    for (size_t r = 0; r < count && runs[r].batch.first <= last; r++) {
        const struct share_batch *batch = &runs[r].batch;
        size_t end;
        verify(batch->first >= share->start);
        for (size_t i = share_cut_out(share, batch->first, batch->last < last ? batch->last : last, &end);
             i < end; i++) {
            verify(share->runs.items[i].stored);
            set(share, &share->runs.items[i], SHARE_ARCHIVED);
        }
    }
    share_settle(share);
}

/* ---- for the coordinator ---- */

struct share_news share_tell(struct share *share, share_batches *batches)
{
    int64_t done = share->end - share->start - share_in_flight(share) - waiting_records(&share->waiting);
    struct share_news news = {share->start, done < INT32_MAX ? (int32_t)done : INT32_MAX};
    for (size_t i = 0; i < share->runs.count; i++) {
        struct share_run *run = &share->runs.items[i];
        struct share_batch batch = run->batch;
        if (!run->untold)
            continue;
        if (batch.state == SHARE_ACQUIRED) /* So it would be, were this leader to die. */
            batch.state = SHARE_AVAILABLE;
        share_push(batches, batch, batch.first, batch.last);
        run->untold = false;
    }
    if (share->untold_waits.count > 0) {
        share_merge(batches, share->start, share->untold_waits.items, share->untold_waits.count);
        vec_free(&share->untold_waits);
    }
    share->untold = false;
    share_settle(share);
    return news;
}
