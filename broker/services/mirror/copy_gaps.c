/*
 * copy_gaps.c - what a copy does where the source has removed records that it never got; see copy.h.
 *
 * TOMBSTONES. A copy that is more than delete.retention.ms behind may miss some. It goes on only once the
 * metadata says so (NOTE_STALE), and keeps all its records. Each replica repairs its log later: recopy.c.
 *
 * A FINAL GAP. It takes the evidence of gap_probe.h. Only a later batch would be proof, so this log is taken
 * to the source's end offset only for a promotion, which reports those offsets as missing.
 */
#include "broker/services/mirror/copy.h"

#include <stdio.h>

#include "broker/base/metadata/stale_note.h"
#include "broker/core/replica/replicas.h"
#include "common/minmax.h"

enum { CONFIGS_MS = 60000 };  /* After a pause, the source's configs arrive later than its records. */
enum { FILE_CLOCK_MS = 100 }; /* A file system's clock may be this far ahead of the broker's. */

static const struct image *image_of(const struct mirror_copy *copy)
{
    return copy->mirror->mirrors->view->image;
}

/* ---- how far behind it is ---- */

/* When this replica was created; INT64_MAX: not known. */
static int64_t created_ms(const struct plog *log)
{
    char path[SEGMENT_PATH_MAX];
    struct file *file;
    if (snprintf(path, sizeof path, "%s/partition.metadata", log->dir) < 0 ||
        log->disk->ops->open(log->disk, path, FILE_READ_ONLY, &file))
        return INT64_MAX;
    int64_t ms = file->ops->changed_ms(file);
    file_unref(file);
    return ms;
}

/*
 * A new leader goes by when its log was last written. Recovery and catching up write too, so it also goes by
 * the time of the last records, except for those that were old already when the copy began.
 * INT64_MAX: not known, as when the dates of its files show that the clock was set back.
 */
static int64_t absence_ms(const struct mirror_copy *copy)
{
    const struct plog *log = copy->partition->log;
    struct segment *last = log->segments.items[plog_segment_at(log, log->end_offset - 1)];
    struct file *file;
    if (segment_load_dates(last, log->config.index_interval_bytes) || segment_file(last, false, &file))
        return INT64_MAX;

    int64_t written_ms = file->ops->changed_ms(file), current_ms = created_ms(log);
    int64_t wall_ms = env_wall(copy->copier->loop->env), latest_ms = wall_ms + FILE_CLOCK_MS;
    if (written_ms > latest_ms || (current_ms != INT64_MAX && current_ms > latest_ms))
        return INT64_MAX;

    current_ms = max_of(last->max_timestamp, current_ms);
    if (last->max_timestamp < 0 || written_ms < current_ms)
        current_ms = written_ms;

    int64_t agreed_ms = replicas_stamp(copy->partition->replicas);
    return max_of(agreed_ms, wall_ms) - current_ms;
}

static int64_t delay_ms(const struct mirror_copy *copy)
{
    return copier_now(copy->copier) - copy->delay.current_ms;
}

static bool is_too_long(const struct mirror_copy *copy, int64_t ms)
{
    const struct plog *log = copy->partition->log;
    return log->config.compact && log->start_offset < log->end_offset && ms > log->config.delete_retention_ms;
}

bool copy_is_overdue(const struct mirror_copy *copy)
{
    return is_too_long(copy, delay_ms(copy));
}

static void report_stale(struct mirror_copy *copy, int64_t source_end)
{
    const struct plog *log = copy->partition->log;
    struct arena arena = {0};
    struct stale_note note = {.first = log->start_offset,
                              .last = log->end_offset > 0 ? log->end_offset - 1 : 0,
                              .end = max_of(source_end, log->end_offset)};
    note.end += note.end == 0;

    copy_note(copy, NOTE_STALE, stale_note_print(&note, &arena));
    copy->delay.hole_delay_ms = 0;
    mirrors_wake(copy->mirror->mirrors, copy->copier->loop);
    arena_free(&arena);
}

void copy_measure_delay(struct mirror_copy *copy, int64_t source_end)
{
    const struct plog *log = copy->partition->log;
    struct copy_delay *delay = &copy->delay;
    int64_t now = copier_now(copy->copier), asked_ms = copy->lane->asked_ms;

    if (log->start_offset == log->end_offset || log->end_offset >= source_end) {
        delay->current_ms = delay->goal_ms = asked_ms;
        delay->goal = source_end;
    } else if (!delay->known || log->end_offset >= delay->goal) {
        delay->current_ms = delay->known ? delay->goal_ms : now - span_of(absence_ms(copy));
        delay->goal_ms = asked_ms;
        delay->goal = source_end;
    }
    delay->known = true;

    if (now - delay->hole_ms > CONFIGS_MS)
        delay->hole_delay_ms = 0;
    bool source_shrank = copy->stale_end > source_end && copy->stale_end > 1 && log->end_offset == source_end;
    if (source_shrank || is_too_long(copy, delay->hole_delay_ms))
        report_stale(copy, source_end);
}

/* ---- gaps between batches, and in them ---- */

bool copy_has_all_replicas(struct mirror_copy *copy)
{
    const struct isr *isr = &copy->partition->isr;
    copy->awaits_all = false;
    for (int32_t i = 0; i < isr->count; i++)
        copy->awaits_all |= isr->followers[i].end_offset < 0;
    return !copy->awaits_all;
}

/* One past the last offset from `end` on that may lack its record; 0: none does. It reads only headers. */
static int64_t holes_end(struct bytes records, int64_t end, int64_t limit)
{
    struct record_batch batch;
    int64_t found = 0;
    for (int32_t at = 0; at < records.size; at += batch.size) {
        if (batch_view(records.data + at, (size_t)(records.size - at), &batch) ||
            batch_next_offset(&batch) > limit)
            break;
        if (batch_next_offset(&batch) <= end)
            continue;

        if (batch.count <= batch.last_offset_delta)
            found = batch_next_offset(&batch);
        else if (batch.base_offset > end)
            found = batch.base_offset;
        end = batch_next_offset(&batch);
    }
    return found;
}

/* false: it has to wait before it passes missing records below `end`. */
static bool may_skip(struct mirror_copy *copy, int64_t end, int64_t source_end)
{
    const struct plog *log = copy->partition->log;
    struct copy_delay *delay = &copy->delay;
    if (log->start_offset == log->end_offset)
        return true;

    if (!copy_is_overdue(copy)) {
        delay->hole_ms = copier_now(copy->copier);
        if (delay_ms(copy) > delay->hole_delay_ms)
            delay->hole_delay_ms = delay_ms(copy);
        return true;
    }

    if (end > copy->stale_end)
        report_stale(copy, source_end);
    return end <= copy->stale_end && copy_has_all_replicas(copy);
}

int64_t copy_append_limit(struct mirror_copy *copy, const struct fetch_response_partition *answer)
{
    struct bytes records = {answer->records.data, answer->records.size}, rest = records;
    int64_t end = copy->partition->log->end_offset, limit = answer->high_watermark;
    int64_t holes = holes_end(records, end, limit);
    if (holes == 0)
        return limit;
    if (!may_skip(copy, holes, limit))
        return 0;

    struct record_batch next;
    while (source_next_batch(&rest, limit, &next))
        if (batch_next_offset(&next) > end)
            return copy_end_txns(copy, &next) ? copy_txns_limit(copy, records, limit) : 0;
    return limit; /* The append tells what is wrong with the first batch. */
}

/* ---- a final gap ---- */

/* The last epoch here may have ended before the gap did. */
static int32_t final_epoch(const struct mirror_copy *copy)
{
    int32_t last = epochs_last(&copy->partition->log->epochs);
    return max_of(copy->source_epoch, last);
}

void copy_close_final_gap(struct mirror_copy *copy)
{
    const struct partition *partition = copy->partition;
    if (!copy_is_at_final_gap(copy) || copy_is_stopped(copy) ||
        !image_mirrored_topic(image_of(copy), str_of(partition->topic)).promoting)
        return;

    int64_t first = partition->log->end_offset, last = copy->final_gap_end - 1;
    struct buf bytes = {0};
    mirrored_put_filler(last, final_epoch(copy), &bytes);
    bool is_closed = copy_append_filler(copy, &bytes);
    buf_free(&bytes);
    if (!is_closed)
        return;

    char range[sizeof "9223372036854775807-9223372036854775807"];
    snprintf(range, sizeof range, "%lld-%lld", (long long)first, (long long)last);
    copy_note(copy, NOTE_MISSING, str_of(range));
    mirrors_wake(copy->mirror->mirrors, copy->copier->loop);
    log_event(copy->copier->loop->server->logger, LOG_WARN, "mirror",
              "the source sends no records for its last offsets; continuing at its end offset",
              "mirror=%s topic=%s partition=%d offsets=%s", copy->mirror->name, partition->topic,
              partition->index, range);
}

bool copy_is_at_final_gap(const struct mirror_copy *copy)
{
    const struct plog *log = copy->partition->log;
    return copy->final_gap_end > 0 && copy_is_attached(copy) && copy->final_gap_end == copy->source_end &&
           copy->final_gap_end > log->end_offset && log->producers.open.count == 0;
}

/* true: the source's log ends in a gap. */
static bool shows_final_gap(struct mirror_copy *copy, const struct fetch_response_partition *answer,
                            bool withheld)
{
    int64_t now = copier_now(copy->copier);
    if (withheld || !copy->partition->log->config.compact) {
        copy->probe = (struct gap_probe){0};
        return false;
    }

    if (copy->final_gap_end == answer->high_watermark)
        return true;
    return gap_probe_take_empty(&copy->probe, copy_fetch_offset(copy), answer, now);
}

void copy_take_nothing(struct mirror_copy *copy, const struct fetch_response_partition *answer, bool withheld)
{
    const struct plog *log = copy->partition->log;
    int64_t source_end = answer->high_watermark;
    bool ends_in_gap =
        copy->step == STEP_COMPARE ? source_end >= log->end_offset : source_end > log->end_offset;
    if (!ends_in_gap) {
        /* A source whose log ends right at the compared offset looks like one whose high watermark lags. */
        copy->earlier.asks_end = copy->step == STEP_COMPARE;
        copy->empty.count = 0;
        return;
    }

    bool has_lasted = empty_responses_add(&copy->empty, log->end_offset, copier_now(copy->copier));
    if (!shows_final_gap(copy, answer, withheld)) {
        if (has_lasted && copy->probe.pairs.count == 0)
            copy_set_problem(
                copy, "the source sends no records below its high watermark; check its disks and remote "
                      "store. If compaction has removed them, produce one more record there");
        return;
    }

    copy->step = STEP_FETCH; /* The source has no batch left to compare. */
    if (source_end == log->end_offset ||
        (copy->final_gap_end != source_end && !may_skip(copy, source_end, source_end)))
        return;

    copy->final_gap_end = source_end;
    struct record_batch next = {
        .base_offset = source_end, .leader_epoch = final_epoch(copy), .producer_id = -1};
    if (!copy_end_txns(copy, &next))
        return;
    copy->caught_up_ms = copy->delay.current_ms = copy->lane->asked_ms;
    copy_close_final_gap(copy);
}
