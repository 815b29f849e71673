/*
 * plog_promotion.c - a log that was mirrored forgets the source's producers when it gets its own.
 *
 * WHY. Both clusters count producer ids from 0, so a new record could pass for a duplicate of a mirrored one.
 * The ids cannot be rewritten, because the CRC covers them. So all producers are forgotten before the first
 * batch of config.promoted_epoch or later, on append and in replay. The leader has aborted each transaction
 * that it knew. Another replica may know one more, whose records the source deleted before the leader's log
 * began. No marker would ever end that one, so it is forgotten too.
 *
 * That epoch is in the metadata, which a node reads after it has opened its logs. Until then the state of the
 * producers is provisional, and no snapshot is made of it.
 */
#include "common/bugs.h"
#include "storage/plog.h"
#include "storage/plog_recent.h"

void plog_cross_promotion(const struct plog *log, struct producers *producers, int32_t epoch, int64_t offset)
{
    int32_t promoted = log->config.promoted_epoch;
    if (!promoted || epoch < promoted || epochs_at(&log->epochs, offset - 1) >= promoted ||
        has_bug(BUG_SOURCE_PRODUCERS))
        return;
    struct producer *producer;
    size_t count = producers->by_id.count;
    /* Where the records before `offset` are deleted, their epoch is unknown and may be a later one. */
    bool is_certain = epochs_at(&log->epochs, offset - 1) >= 0;
    for (size_t at = 0; map_next(&producers->by_id, &at, &producer);)
        if (is_certain || producer->txn_first_offset < 0)
            mem_free(map_remove_int(&producers->by_id, producer->id));
    if (is_certain)
        producers->open.count = 0;

    /* Then these may have been this cluster's producers, which a tiered log gets back from the store. */
    if (producers->by_id.count < count && !is_certain)
        producers->unknown_before = offset;
}

/*
 * If all records are deleted, plog_cross_promotion() cannot tell that an open transaction is the source's.
 * It has no record left to hide, so it ends here, and in the snapshot from which a restart replays.
 */
static enum err end_deleted_transactions(struct plog *log)
{
    struct producers *producers = &log->producers;
    struct producer *producer;
    char path[SEGMENT_PATH_MAX];
    struct buf bytes = {0};
    if (!producers->open.count || log->start_offset < log->end_offset ||
        epochs_at(&log->epochs, log->end_offset - 1) >= 0)
        return OK;

    for (size_t at = 0; map_next(&producers->by_id, &at, &producer);)
        producer->txn_first_offset = -1;
    producers->open.count = 0;

    plog_recent_free(log);
    producers_save(producers, &bytes);
    plog_snapshot_path(log, log->end_offset, path);
    enum err err = plog_write_safely(log->disk, path, bytes.data, bytes.size);
    buf_free(&bytes);
    return err;
}

enum err plog_set_promotion(struct plog *log, int32_t epoch)
{
    bool is_news = epoch != log->config.promoted_epoch;
    log->config.promoted_epoch = epoch;
    /* Did the replay at the start pass the promotion? */
    if (is_news && epochs_at(&log->epochs, log->end_offset - 1) >= epoch &&
        epochs_at(&log->epochs, log->producers.from - 1) < epoch && log->producers.from < log->end_offset) {
        struct producers producers = {.ends_known = true};
        enum err err = plog_replay_producers(log, log->end_offset, INT64_MAX, &producers);
        if (err) {
            producers_clear(&producers);
            log->config.promoted_epoch = 0;
            return err;
        }
        producers.ends_known = false;
        for (size_t i = 0; i < log->producers.unreplicated.count; i++)
            vec_push(&producers.unreplicated, log->producers.unreplicated.items[i]);
        producers_clear(&log->producers);
        log->producers = producers;
    }
    log->producers_provisional = false;
    return is_news && epoch ? end_deleted_transactions(log) : OK;
}
