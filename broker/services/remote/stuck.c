/* stuck.c - see stuck.h. */
#include "broker/services/remote/stuck.h"

#include "broker/services/remote/task.h"

const char *remote_why_stuck(const struct partition *partition, enum tier_stuck what)
{
    const struct remote_work *work = task_work_of(partition);
    return work ? work->queue->kind->why_stuck(work, what) : NULL;
}

static void count_if_stuck(const struct partition *partition, struct arena *arena,
                           struct describe_log_dirs_response_stuck_tier *row)
{
    const struct remote_work *work = task_work_of(partition);
    enum tier_stuck what = (enum tier_stuck)row->kind;
    const char *why = remote_why_stuck(partition, what);
    if (!why || row->partitions++ > 0)
        return;

    row->topic = arena_str(arena, str_of(partition->topic));
    row->partition = partition->index;
    row->offset = work->queue->kind->stuck_offset(work, what);
    row->error = arena_str(arena, str_of(why));
}

void remote_describe_stuck(const struct remote_store *remote, struct arena *arena,
                           struct describe_log_dirs_response *response)
{
    wire_array(arena, &response->stuck_tiers, describe_log_dirs_response_stuck_tier, STUCK_KINDS);
    response->stuck_tiers.count = 0;
    for (enum tier_stuck what = 0; what < STUCK_KINDS; what++) {
        struct describe_log_dirs_response_stuck_tier row = {.kind = (int8_t)what};
        list_each(&remote->tiered.all, link)
            count_if_stuck(container_of(link, struct remote_work, in_all)->partition, arena, &row);
        list_each(&remote->backed_up.all, link)
            count_if_stuck(container_of(link, struct remote_work, in_all)->partition, arena, &row);
        if (row.partitions)
            response->stuck_tiers.items[response->stuck_tiers.count++] = row;
    }
}
