/* records_sync.c - see records_sync.h. */
#include "storage/records_sync.h"

#include "storage/partition_metadata.h"
#include "storage/plog_changes.h"

void records_sync_begin(struct plog *log, struct records_sync *sync)
{
    *sync = (struct records_sync){.end_offset = log->end_offset, .cuts = log->cuts};

    for (size_t i = plog_segment_at(log, log->recovery_point); i < log->segments.count && !sync->err; i++) {
        struct file *file;
        sync->err = segment_file(log->segments.items[i], false, &file);
        if (!sync->err)
            vec_push(&sync->segments, file_ref(file));
    }
}

void records_sync_work(struct plog_flush *failed, struct records_sync *sync)
{
    struct file *note = NULL;
    if (sync->segments.count == 0 || sync->err)
        return;

    /* Without room for the note of plog_doubt.c, the sync goes on without it. */
    disk_finish(failed->disk, failed->dir);
    enum err err = plog_doubt_begin(failed, &note) == ERR_IO ? ERR_IO : OK;

    for (size_t i = 0; i < sync->segments.count && !err; i++)
        err = sync->segments.items[i]->ops->sync(sync->segments.items[i]);
    if (!err)
        err = partition_metadata_sync(failed->disk, failed->dir);
    if (!err)
        err = plog_sync_parent(failed->disk, failed->dir);

    if (note)
        plog_doubt_end(note, err);
    file_unref(note);
    sync->err = err;
    sync->is_done = !err;
}

int64_t records_sync_end(struct plog *log, struct records_sync *sync)
{
    for (size_t i = 0; i < sync->segments.count; i++)
        file_unref(sync->segments.items[i]);
    vec_free(&sync->segments);

    bool counts = sync->is_done && log && log->cuts == sync->cuts && !plog_changes_are_broken(log);
    return counts ? sync->end_offset : 0;
}
