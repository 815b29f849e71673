/*
 * copy_tasks.c - what the control loop does for copies: cuts, abort markers and reports; see copy.h.
 *
 * After a cut into committed records the partition gets a new leader epoch before it grows again. That makes
 * its consumers check their positions (KIP-320).
 */
#include "broker/services/mirror/copy.h"

#include "broker/base/metadata/stale_note.h"
#include "broker/core/quorum/channel.h"
#include "broker/core/replica/aside.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "common/bugs.h"

enum { REPORT_MS = 10000, REPORT_PAUSE_MS = 200, REPORT_PARTITIONS_MAX = 4096 };

static void each_copy(struct mirrors *mirrors, bool *flag, bool (*visit)(struct mirror_copy *copy))
{
    struct mirror *mirror;
    for (size_t at = 0; map_next(&mirrors->by_name, &at, &mirror);)
        list_each(&mirror->copies, link)
            *flag |= visit(copy_in_mirror(link));
}

/* ---- cuts ---- */

/*
 * A replica that missed a cut of open transactions would keep the old records, whose epochs are the same. An
 * upload that ends after the cut would put lost records, or the outcomes of lost markers, into the store.
 */
static bool may_cut(const struct mirror_copy *copy)
{
    const struct meta_partition *state = &copy->partition->state;
    return copy->cut && copy_is_attached(copy) && !copy->mirror->paused &&
           (copy->cut != CUT_OPEN_TXNS || state->isr.count == state->replicas.count) &&
           (copy->cut != CUT_TAIL || !tiered_is_uploading(copy->partition));
}

/* Whether the store depends on the lost records has to be decided again after each upload. */
static bool is_overtaken_by_upload(const struct mirror_copy *copy)
{
    const struct tiered *tier = copy->partition->tier;
    return copy->cut == CUT_TAIL && tier && tier->state.head.end > copy->cut_remote_end;
}

static bool prepare_cut(struct mirror_copy *copy)
{
    if (may_cut(copy) && is_overtaken_by_upload(copy)) {
        copy->cut = CUT_NONE;
        copy_restart(copy);
    }

    copy->cut_prepared =
        may_cut(copy) && copier_now(copy->copier) >= copy->next_cut_ms &&
        (copy->cut == CUT_TO_START || aside_allows_truncation(copy->partition, copy->cut_offset));
    if (!copy->cut_prepared)
        return false;
    mirrored_prepare_cut(copy->partition, copy->cut_offset, copy->cut == CUT_TO_START);
    return true;
}

static void tell_cut(struct mirror_copy *copy, enum mirror_note kind, const char *what, int64_t first,
                     int64_t end)
{
    const struct partition *partition = copy->partition;
    struct buf range = {0};
    buf_printf(&range, "%lld-%lld", (long long)first, (long long)end - 1);
    log_event(partition->replicas->logger, LOG_WARN, "mirror", what,
              "mirror=%s topic=%s partition=%d offsets=%.*s", copy->mirror->name, partition->topic,
              partition->index, (int)range.size, (char *)range.data);
    copy_note(copy, kind, (struct str){(char *)range.data, (int32_t)range.size});
    buf_free(&range);
}

static bool do_cut(struct mirror_copy *copy)
{
    struct partition *partition = copy->partition;
    if (!may_cut(copy) || partition->dir->points_unsaved)
        return false;
    int64_t end = partition->log->end_offset;
    bool had_records = epochs_last(&partition->log->epochs) >= 0;
    enum copy_cut cut = copy->cut;
    enum err err = mirrored_cut(partition, copy->cut_offset, cut == CUT_TO_START);
    aside_note_truncation(partition);
    copy->cut = CUT_NONE;
    copy->next_cut_ms = copier_now(copy->copier) + POLL_MS;
    copy->window_end = 0;
    copy->awaits_all |= cut == CUT_OPEN_TXNS;
    if (cut != CUT_TO_START)
        copy->wanted_epoch = partition->state.leader_epoch + 1;
    if (err == ERR_IO || err == ERR_MISSING)
        partition_fail_dir(partition, err);
    if (err) {
        copy_retry(copy, "cannot truncate the log: %s", err_text(err));
        return true;
    }
    if (cut == CUT_TO_START && had_records)
        tell_cut(copy, NOTE_GAP, "the source deleted records before they were copied; continuing after them",
                 end, copy->cut_offset);
    else if (cut == CUT_TAIL)
        tell_cut(copy, NOTE_TRUNCATED, "truncated a mirrored partition, because the source has lost records",
                 partition->log->end_offset, end);
    else if (cut == CUT_OPEN_TXNS)
        tell_cut(
            copy, NOTE_RECOPIED,
            "copying the end of a partition again, because the source has compacted its open transactions",
            partition->log->end_offset, end);
    copy_restart(copy);
    return true;
}

static bool end_cut(struct mirror_copy *copy)
{
    if (!copy->cut_prepared)
        return false;

    bool has_cut = do_cut(copy);
    checkpoint_drop_limits(copy->partition);
    return has_cut;
}

/* ---- a promotion ---- */

static void note_open_txns(struct mirror_copy *copy)
{
    enum { ENTRY_MAX = 48 };
    const struct partition *partition = copy->partition;
    const struct producers *producers = &partition->log->producers;
    struct buf text = {0};
    for (size_t i = 0; i < producers->open.count && text.size < MIRROR_NOTE_MAX - ENTRY_MAX; i++)
        buf_printf(&text, "%s%lld@%lld", i ? "," : "", (long long)producers->open.items[i].producer_id,
                   (long long)producers->open.items[i].first_offset);
    log_event(partition->replicas->logger, LOG_WARN, "mirror",
              "aborting the source's open transactions; other partitions may have them committed",
              "mirror=%s topic=%s partition=%d count=%zu producer_and_offset=\"%.*s\"", copy->mirror->name,
              partition->topic, partition->index, producers->open.count, (int)text.size, (char *)text.data);
    copy_note(copy, NOTE_ABORTED, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

/* A forced promotion does not wait for the next response. */
static bool close_final_gap(struct mirror_copy *copy)
{
    copy_close_final_gap(copy);
    return false;
}

/* The list is in the metadata before the first marker is written. true: some are still open. */
static bool abort_open_txns(struct mirror_copy *copy)
{
    struct partition *partition = copy->partition;
    if (partition->mirror.phase != PHASE_DETACHED || !partition->log ||
        !partition->log->producers.open.count || has_bug(BUG_SOURCE_TXN_OPEN))
        return false;
    struct mirrored_topic topic =
        image_mirrored_topic(copy->mirror->mirrors->view->image, str_of(partition->topic));
    if (!mirrored_note(&topic, NOTE_ABORTED, partition->index)) {
        if (!copy->notes[NOTE_ABORTED])
            note_open_txns(copy);
        return true;
    }
    while (partition->log && partition->log->producers.open.count)
        if (mirrored_abort_txn(partition))
            return true;
    return false;
}

/* ---- reports ---- */

static bool has_report(const struct mirror_copy *copy)
{
    for (int kind = 0; kind < NOTE_KINDS; kind++)
        if (copy->notes[kind])
            return true;
    return copy->partition->mirror.phase == PHASE_COPYING &&
           copy->wanted_epoch > copy->partition->state.leader_epoch;
}

/* Forgets the notes that the metadata has. true: something is left to do or to report. */
static bool review(struct mirror_copy *copy)
{
    if (copy->partition->mirror.phase != PHASE_COPYING)
        copy->cut = CUT_NONE;
    if (copy->notes[NOTE_STALE] &&
        (copy->partition->mirror.phase != PHASE_COPYING ||
         stale_note_parse(str_of(copy->notes[NOTE_STALE])).end == copy->stale_end)) {
        mem_free(copy->notes[NOTE_STALE]);
        copy->notes[NOTE_STALE] = NULL;
    }
    if (!has_report(copy))
        return copy->cut && !copy->mirror->paused;
    struct mirrored_topic topic =
        image_mirrored_topic(copy->mirror->mirrors->view->image, str_of(copy->partition->topic));
    for (int kind = 0; kind < NOTE_KINDS; kind++) {
        const char *stored = mirrored_note(&topic, (enum mirror_note)kind, copy->partition->index);
        if (stored && copy->notes[kind] && strcmp(stored, copy->notes[kind]) == 0) {
            mem_free(copy->notes[kind]);
            copy->notes[kind] = NULL;
        }
    }
    return has_report(copy) || copy->cut;
}

/* Whether it was taken shows in the metadata. */
static void on_reported(void *context, enum err err, void *response, struct arena *arena)
{
    struct mirrors *mirrors = context;
    (void)err, (void)response, (void)arena;
    mirrors->reports--;
    mirrors->report_ms = env_now(mirrors->runtime->env) + REPORT_PAUSE_MS;
}

static void put_report(const struct mirror_copy *copy, struct arena *arena,
                       struct update_mirror_request_partition *out)
{
    out->topic_id = copy->partition->topic_id;
    out->index = copy->partition->index;
    out->min_leader_epoch = copy->wanted_epoch;
    wire_array(arena, &out->notes, update_mirror_request_note, NOTE_KINDS);
    out->notes.count = 0;
    for (int kind = 0; kind < NOTE_KINDS; kind++)
        if (copy->notes[kind])
            out->notes.items[out->notes.count++] =
                (struct update_mirror_request_note){(int8_t)kind, str_of(copy->notes[kind])};
}

static void report(struct mirror *mirror)
{
    struct mirrors *mirrors = mirror->mirrors;
    struct arena arena = {0};
    int32_t count = 0;
    list_each(&mirror->copies, link)
        count += count < REPORT_PARTITIONS_MAX && has_report(copy_in_mirror(link));
    if (count == 0)
        return;
    struct update_mirror_request *request = wire_new(&arena, update_mirror_request);
    request->broker_id = mirrors->runtime->id;
    request->broker_epoch = mirrors->replicas->broker_epoch;
    request->name = str_of(mirror->name);
    request->mirror_id = mirror->id;
    wire_array(&arena, &request->partitions, update_mirror_request_partition, count);
    request->partitions.count = 0;
    list_each(&mirror->copies, link)
        if (request->partitions.count < count && has_report(copy_in_mirror(link)))
            put_report(copy_in_mirror(link), &arena, &request->partitions.items[request->partitions.count++]);
    mirrors->reports++;
    channel_call(mirrors->quorum, &(struct call){on_reported, mirrors, API_UPDATE_MIRROR, 0, REPORT_MS},
                 request);
    arena_free(&arena);
}

bool copies_do_tasks(struct mirrors *mirrors)
{
    bool prepared = false, cut = false, left = false;
    struct mirror *mirror;
    each_copy(mirrors, &prepared, prepare_cut);
    if (prepared) { /* The checkpoints come down first, or a restart would take the logs for damaged. */
        replicas_checkpoint(mirrors->replicas);
        each_copy(mirrors, &cut, end_cut);
    }
    if (cut)
        replicas_checkpoint(mirrors->replicas);
    each_copy(mirrors, &left, close_final_gap);
    each_copy(mirrors, &left, abort_open_txns);
    each_copy(mirrors, &left, review);
    if (left && !mirrors->reports && env_now(mirrors->runtime->env) >= mirrors->report_ms)
        for (size_t at = 0; map_next(&mirrors->by_name, &at, &mirror);)
            report(mirror);
    return left;
}
