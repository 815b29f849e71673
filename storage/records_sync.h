/*
 * records_sync.h - a log's records reach the disk although there is no room for a flush.
 *
 * WHY. A flush also writes small files, such as indexes, and fails on a full disk. A replica could then not
 * confirm the records that it has, and retention, which stops at the high watermark, would never make room.
 * This sync needs no room. It leaves the recovery point as it is, so a start rebuilds those files.
 *
 * THREAD: the three steps are those of a flush (plog.h).
 */
#ifndef STORAGE_RECORDS_SYNC_H
#define STORAGE_RECORDS_SYNC_H

#include "storage/plog.h"

struct records_sync {
    VEC(struct file *) segments; /* Empty: it has not begun. */
    int64_t end_offset;
    uint32_t cuts;
    bool is_done;
    enum err err;
};

void records_sync_begin(struct plog *log, struct records_sync *sync);
void records_sync_work(struct plog_flush *failed, struct records_sync *sync);
/* Returns the offset up to which the records are durable, or 0. `log` may be NULL. */
int64_t records_sync_end(struct plog *log, struct records_sync *sync);

#endif
