/* plog_recent.c - see plog_recent.h. */
#include "storage/plog_recent.h"

enum { PER_SEGMENT = 16, PRODUCERS_MAX = 4096 };

static void drop(struct recent_snapshot *snapshot)
{
    buf_free(&snapshot->bytes);
    *snapshot = (struct recent_snapshot){0};
}

void plog_recent_take_if_due(struct plog *log)
{
    int64_t size = vec_last(&log->segments)->size;
    if (size - log->recent_pos < log->config.segment_bytes / PER_SEGMENT ||
        log->producers.by_id.count > PRODUCERS_MAX)
        return;

    struct recent_snapshot *older = &log->recent[log->recent[1].offset < log->recent[0].offset];
    drop(older);
    older->offset = log->end_offset;
    producers_save(&log->producers, &older->bytes);
    log->recent_pos = size;
}

const struct recent_snapshot *plog_recent_find(const struct plog *log, int64_t most)
{
    const struct recent_snapshot *found = NULL;
    for (size_t i = 0; i < countof(log->recent); i++)
        if (log->recent[i].offset <= most && log->recent[i].offset > (found ? found->offset : 0))
            found = &log->recent[i];
    return found;
}

void plog_recent_keep(struct plog *log, int64_t first, int64_t last)
{
    for (size_t i = 0; i < countof(log->recent); i++)
        if (log->recent[i].offset < first || log->recent[i].offset > last)
            drop(&log->recent[i]);
}

void plog_recent_free(struct plog *log)
{
    plog_recent_keep(log, 0, 0);
}

enum err plog_recent_save(struct plog *log)
{
    for (size_t i = 0; i < countof(log->recent); i++) {
        const struct recent_snapshot *snapshot = &log->recent[i];
        if (snapshot->offset <= plog_active(log)->base || snapshot->offset == log->end_offset)
            continue;

        char path[SEGMENT_PATH_MAX];
        plog_snapshot_path(log, snapshot->offset, path);
        if (plog_write_file(log->disk, path, snapshot->bytes.data, snapshot->bytes.size, NULL) == ERR_IO)
            return ERR_IO;
    }
    return OK;
}
