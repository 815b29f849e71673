/* window.c - see window.h. */
#include "broker/services/tier/window.h"

#include "broker/core/replica/backed_up.h"
#include "broker/services/tier/work.h"
#include "common/marks.h"
#include "common/minmax.h"

enum { STARTS_IN_DELAY = 64, DELAYS_IN_SLACK = 32 };

static bool has_backup(const struct tier_work *work)
{
    return image_backup_since_ms(work->tiers->view->image) > 0;
}

/* ---- objects ---- */

/*
 * The window is counted from the last checkpoint, and a read begins at the log start offset of the last
 * checkpoint before its time. Both are earlier by up to a round, and a long delay keeps only some rounds.
 */
static int64_t keep_ms(const struct tier_work *work)
{
    const struct settings *settings = &work->tiers->view->settings;
    int64_t delay_ms = span_of(backup_delete_delay_ms(settings));
    int64_t interval_ms = span_of(broker_setting_int(settings, "remote.log.upload.interval.ms"));

    return delay_ms + delay_ms / DELAYS_IN_SLACK + interval_ms;
}

static void note_start(struct tier_work *work, struct list_start start)
{
    struct tier_window *window = &work->window;
    if (window->waiting.count && start.seen_ms < window->merging_until_ms) {
        vec_last(&window->waiting) = start;
        return;
    }

    vec_push(&window->waiting, start);
    window->merging_until_ms = start.seen_ms + keep_ms(work) / STARTS_IN_DELAY;
}

void window_review(struct tier_work *work)
{
    const struct tier_state *state = &work->base.partition->tier->state;
    struct tier_window *window = &work->window;
    const struct list_start start = {state->first_sequence, state->first_base, state->first_bytes_before,
                                     tier_work_now(work)};

    /* A snapshot of the metadata may hide that tiering was disabled and enabled again. */
    int64_t last_base = window->waiting.count ? vec_last(&window->waiting).base : window->released.base;
    if (start.base < last_base) {
        window->released = (struct list_start){0};
        window->waiting.count = 0;
        last_base = 0;
    }

    if (start.base > last_base)
        note_start(work, start);

    while (window->waiting.count &&
           (!has_backup(work) || tier_work_now(work) - window->waiting.items[0].seen_ms >= keep_ms(work))) {
        mark_if(has_backup(work), "tiers,backup", "the delete delay of expired remote segments ends");
        window->released = window->waiting.items[0];
        vec_remove(&window->waiting, 0);
    }
    verify(window->released.base <= state->first_base);
}

void window_free(struct tier_window *window)
{
    vec_free(&window->waiting);
}

/* ---- DeleteRecords ---- */

/* A mirror follows its source, and the records of an open transaction are never uploaded. */
static bool upload_would_save_records(const struct tier_work *work)
{
    const struct partition *partition = work->base.partition;
    const struct tiered *tier = partition->tier;
    if (!partition->log || tier->wanted_start <= tier->state.start || !has_backup(work))
        return false;

    const struct partition_figures figures = partition_figures(partition);
    int64_t next = max_of(tier->state.head.end, figures.start_offset);
    bool uploads_promptly = tier->copies && !copy_lag_delays(tier->lag);
    return uploads_promptly && partition->mirror.phase == PHASE_LOCAL && !partition->dir->full &&
           next < tier->wanted_start && next < figures.stable_offset;
}

int64_t window_allowed_start(struct tier_work *work)
{
    const struct tiered *tier = work->base.partition->tier;
    struct tier_window *window = &work->window;
    if (!upload_would_save_records(work)) {
        window->purge_offset = 0;
        return tier->wanted_start;
    }

    /* The next request may come before the last one has its upload, and gets a wait of its own. */
    if (window->purge_offset <= tier->state.head.end || window->purge_offset <= tier->state.start) {
        window->purge_offset = tier->wanted_start;
        window->purge_ms = tier_work_now(work);
    }

    bool is_failing = remote_problem(work->base.remote) || work->base.failures[TASK_UPLOAD].why ||
                      !fence_may_write(work->base.remote);
    if (tier_work_now(work) - window->purge_ms >= (is_failing ? FAILING_UPLOAD_WAIT_MS : SLOW_UPLOAD_WAIT_MS))
        return tier->wanted_start;
    return tier->state.head.end;
}
