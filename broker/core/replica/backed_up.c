/* backed_up.c - see backed_up.h. */
#include "broker/core/replica/backed_up.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/drill.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "common/bugs.h"
#include "common/minmax.h"

void backed_up_free(struct partition *partition)
{
    const struct tier_hooks *hooks = partition->replicas->tier_hooks;
    if (!hooks || !partition->backup)
        return;

    hooks->on_backup_leave(hooks->owner, partition);
    mem_free(partition->backup);
    partition->backup = NULL;
}

void backed_up_refresh(struct partition *partition)
{
    const struct tier_hooks *hooks = partition->replicas->tier_hooks;
    const struct image *image = partition->replicas->settings->image;
    if (!hooks || !image_is_backed_up(image, str_of(partition->topic)) || image_is_drill(image)) {
        if (partition->backup)
            backed_up_move_start(partition);
        backed_up_free(partition);
        return;
    }

    /* A snapshot of the metadata may hide that the backup was switched off and on again. */
    struct backup_state state = image_backup_state(image, str_of(partition->topic), partition->index);
    if (partition->backup && state.version < partition->backup->state.version) {
        backed_up_move_start(partition);
        backed_up_free(partition);
    }

    if (!partition->backup)
        partition->backup = mem_zalloc(sizeof *partition->backup);
    else
        hooks->on_backup_state(partition, &state);
    partition->backup->state = state;
    if (partition->backup->wanted_start <= backup_end(&partition->backup->state) ||
        partition->role != PARTITION_LEADER)
        backed_up_move_start(partition);

    partition_touch(partition);
    hooks->on_backup_change(hooks->owner, partition);
}

bool backed_up_has_other_records(const struct backup_state *state, const struct plog *log)
{
    int64_t end = backup_end(state);
    if (log->end_offset < end || state->log.head.end != end)
        return false;

    /* A log that begins at the backup's end has no record in common with it. But epochs never fall. */
    int32_t before = end > log->start_offset ? epochs_at(&log->epochs, end - 1) : -1;
    int32_t after = end < log->end_offset ? epochs_at(&log->epochs, end) : -1;
    return (before >= 0 && before != state->log.head.last_epoch) ||
           (after >= 0 && after < state->log.head.last_epoch);
}

bool backed_up_delays_start(struct partition *partition, int64_t offset)
{
    struct backed_up *backup = partition->backup;
    if (!backup || offset <= backup_end(&backup->state) || offset <= partition->log->start_offset ||
        has_bug(BUG_PURGE_UNHELD))
        return false;

    if (offset > backup->wanted_start)
        backup->wanted_start = offset;
    return true;
}

void backed_up_move_start(struct partition *partition)
{
    int64_t offset = partition->backup->wanted_start;
    partition->backup->wanted_start = 0;

    bool is_leader = partition->log && !partition_check_leader(partition, -1);
    if (!is_leader || offset <= partition->log->start_offset || offset > partition->isr.high_watermark)
        return;
    plog_cut_start(partition->log, offset);
    partition_touch(partition);
}

int64_t backed_up_cleanable(const struct partition *partition, int64_t offset)
{
    int64_t cleanable = partition->backup ? partition->backup->cleanable : offset;
    return min_of(cleanable, offset);
}
