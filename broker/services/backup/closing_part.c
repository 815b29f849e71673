/* closing_part.c - see closing_part.h. */
#include "broker/services/backup/closing_part.h"

#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/coordinators/txn/txn.h"
#include "common/marks.h"
#include "common/minmax.h"

/* Small parts show progress, by which a closing tells a slow store from one that is down. */
enum { PART_BYTES_MAX = 16 << 20, ATTEMPTS_MAX = 4, RETRY_MS = 250 };

bool closing_part_is_wanted(const struct partition *partition)
{
    if (!partition->log || partition->damaged || partition_dir_failed(partition))
        return false;
    if (partition->tier)
        return partition->tier->copies && !partition->tier->resume_at && tiered_continues_remote(partition);
    return partition->backup || strcmp(partition->topic, CLOSING_TXN_TOPIC) == 0;
}

/* ---- on a thread of its own ---- */

static void note_transaction(struct closing_part *part, const struct record_batch *batch,
                             const struct record *record)
{
    struct arena arena = coordinator_arena(record, batch);
    const struct transaction_log_key *key =
        coordinator_decode(&transaction_log_key_message, record->key, &arena);
    const struct transaction_log_value *value =
        coordinator_decode(&transaction_log_value_message, record->value, &arena);

    if (key)
        mem_free(map_remove_str(&part->committing, key->transactional_id));
    if (key && value && value->transaction_status == TXN_PREPARE_COMMIT) {
        int64_t *producer_id = mem_alloc(sizeof *producer_id);
        *producer_id = value->producer_id;
        map_put_str(&part->committing, key->transactional_id, producer_id);
    }
    arena_free(&arena);
}

static enum err note_batch(struct closing_part *part, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    part->next = batch_next_offset(batch);
    if (batch->count == 0 || (batch->attributes & BATCH_CONTROL))
        return OK;

    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record))
        note_transaction(part, batch, &record);
    record_iter_free(&iter);
    return err;
}

static enum err read_transactions(struct closing_part *part)
{
    const struct plog_slice *slice = &part->upload.slice;
    struct batch_scan scan;
    struct record_batch batch;
    enum err err = OK;

    scan_init(&scan, slice->file, slice->pos, slice->pos + slice->size, true);
    while (!err) {
        err = scan_next(&scan, &batch);
        err = err ? err : note_batch(part, &batch);
    }
    scan_free(&scan);
    return err == ERR_RANGE && part->next > part->upload.base ? OK : err;
}

static void run_part(struct job *job)
{
    struct closing_part *part = container_of(job, struct closing_part, job);
    part->err =
        part->reads_transactions ? read_transactions(part) : tier_upload(&part->access, &part->upload);
}

/* ---- on the control loop ---- */

static int64_t tail_start(struct closing_part *part, const struct partition *partition)
{
    const struct plog *log = partition->log;
    if (partition->tier) {
        int64_t end = partition->tier->state.head.end;
        return max_of(end, log->start_offset);
    }

    part->tail.is_whole_log =
        partition->backup && (part->has_gaps || !backup_is_continued(partition->backup->work));
    return partition->backup && !part->tail.is_whole_log ? backup_end(&partition->backup->state)
                                                         : log->start_offset;
}

static void begin(struct closing_part *part, const struct partition *partition)
{
    const struct plog *log = partition->log;
    list_end_free(&part->last);
    map_free_with_values(&part->committing);

    part->is_begun = true;
    part->number = partition->number;
    part->swaps = log->swaps;
    part->cuts = log->cuts;
    part->tail = (struct checkpoint_tail){.topic_id = partition->topic_id,
                                          .index = partition->index,
                                          .last_epoch = epochs_at(&log->epochs, log->end_offset - 1),
                                          .start = partition_start_offset(partition),
                                          .end = log->end_offset};
    part->next = tail_start(part, partition);
}

static bool must_be_dense(const struct closing_part *part, const struct partition *partition)
{
    return partition->backup && !part->tail.is_whole_log && partition->log->config.compact &&
           partition->mirror.phase == PHASE_LOCAL;
}

/* Compaction before a tail does not change it, and a dense upload finds any that reaches into it. */
static bool was_compacted(const struct closing_part *part, const struct partition *partition)
{
    return partition->log->swaps != part->swaps &&
           !(must_be_dense(part, partition) && backup_is_continued(partition->backup->work));
}

static bool has_changed(const struct closing_part *part, const struct partition *partition)
{
    const struct plog *log = partition->log;
    return partition->number != part->number || was_compacted(part, partition) || log->cuts != part->cuts ||
           log->start_offset > part->next || log->end_offset != part->tail.end;
}

static void finish(struct closing_part *part)
{
    const int64_t *producer_id;
    for (size_t at = 0; map_next(&part->committing, &at, &producer_id);)
        buf_put_u64(&part->producers, (uint64_t)*producer_id);

    part->tail.committing = cursor_of(part->producers.data, part->producers.size);
    list_end_free(&part->last);
}

/* A restore copies a tail into a local log, which finds the producers by itself. */
static void describe_upload(struct closing_part *part, const struct partition *partition)
{
    struct tier_upload *upload = &part->upload;
    struct tier_place place = remote_place(part->backups->remote, partition->topic_id, partition->index);

    tier_access_init(&part->access, part->backups->remote->store, &place, &part->tail.segments);
    if (part->last.index)
        tier_access_keep(&part->access, tier_index_ref(part->last.index));

    producers_save(&(struct producers){0}, &upload->producers);
    upload->must_be_dense = must_be_dense(part, partition);
    remote_describe_upload(part->backups->remote, partition, upload);
}

enum part_step closing_part_step(struct closing_part *part, struct partition *partition)
{
    if (!partition || !closing_part_is_wanted(partition) || part->attempts >= ATTEMPTS_MAX)
        return PART_FAILED;
    mark_if(part->is_begun && has_changed(part, partition), "backup",
            "a log changes during its last upload at shutdown");
    if (!part->is_begun || has_changed(part, partition))
        begin(part, partition);

    struct tier_upload *upload = &part->upload;
    int32_t bytes_max = remote_upload_bytes_max(part->backups->remote);
    struct plog_want want = {part->next, part->tail.end, min_of(bytes_max, PART_BYTES_MAX), true, false};
    if (want.offset < want.limit && partition_upload_is_cold(partition, want.offset))
        return PART_WAITS;
    if (want.offset < want.limit && plog_read(partition->log, &want, &upload->slice))
        return PART_FAILED;
    if (!upload->slice.size) {
        finish(part);
        return PART_DONE;
    }

    upload->base = want.offset;
    upload->limit = want.limit;
    if (!part->reads_transactions)
        describe_upload(part, partition);
    part->job = (struct job){.work = run_part};
    return PART_RUNS;
}

static void free_job(struct closing_part *part)
{
    tier_access_free(&part->access);
    tier_upload_free(&part->upload);
    part->access = (struct tier_access){0};
    part->upload = (struct tier_upload){0};
}

void closing_part_take(struct closing_part *part)
{
    struct backups *backups = part->backups;
    bool is_upload = !part->reads_transactions;

    if (part->upload.has_gaps) {
        part->has_gaps = true;
        part->is_begun = false;
    } else if (part->err) {
        mark_reached("backup", "a partition's last upload or read at shutdown fails");
        part->attempts++;
        part->due_ms = env_now(backups->runtime->env) + RETRY_MS;
    } else if (is_upload) {
        part->tail.segments = part->upload.next;
        part->next = part->upload.next.head.end;
        list_end_free(&part->last);
        part->last.index = tier_index_ref(part->upload.index);
    }

    if (is_upload && !part->upload.has_gaps && !part->upload.local_fault)
        remote_note_result(backups->remote, part->err, &part->access.why);
    free_job(part);
}

void closing_part_free(struct closing_part *part)
{
    list_unlink(&part->link);
    free_job(part);
    list_end_free(&part->last);
    map_free_with_values(&part->committing);
    buf_free(&part->producers);
    mem_free(part);
}
