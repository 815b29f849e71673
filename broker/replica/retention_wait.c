/* retention_wait.c - retention waits for the backup's upload; see backed_up.h. */
#include "broker/replica/backed_up.h"

#include "common/marks.h"
#include "storage/plog_rolling.h"

static int64_t permitted_end(const struct partition *partition)
{
    int64_t uploaded = backup_end(&partition->backup->state);
    int64_t released = partition->backup->released_end;
    int64_t end = uploaded > released ? uploaded : released;

    return end > partition->log->start_offset ? end : partition->log->start_offset;
}

/* Otherwise each new record would extend the expired segment, and the upload would never reach its end. */
static void close_expired_segment(struct partition *partition)
{
    struct plog *log = partition->log;
    if (partition->backup->expired_end != log->end_offset || plog_active(log)->size == 0)
        return;

    log->is_roll_due = !plog_prepare_roll(log);
    if (!log->is_roll_due && plog_roll(log) == OK)
        partition_touch(partition);
}

int64_t backed_up_permit_retention(struct partition *partition, int64_t wanted)
{
    struct backed_up *backup = partition->backup;
    int64_t permitted = permitted_end(partition);
    if (wanted <= permitted || partition->dir->full) {
        backup->expired_end = 0;
        return wanted;
    }

    /* What has expired during a wait is left to the next regular check, or one wait would follow another. */
    if (backup->expired_end && backup->expired_end <= permitted) {
        backup->expired_end = 0;
        return permitted;
    }

    mark_reached("backup,retention", "retention waits for the backup");
    if (!backup->expired_end)
        backup->expired_end = wanted;
    close_expired_segment(partition);
    return permitted;
}

bool backed_up_resumes_retention(const struct partition *partition)
{
    int64_t expired_end = partition->backup ? partition->backup->expired_end : 0;
    return expired_end && (expired_end <= permitted_end(partition) || partition->dir->full);
}
