/* verify.c - `cairn backup verify`; see verify.h. */
#define _GNU_SOURCE
#include "broker/tools/cli/restore/verify.h"

#include "broker/shell/clock.h"
#include "broker/shell/store/store.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/client/when.h"
#include "common/minmax.h"
#include "common/timers.h"

#include <signal.h>
#include <time.h>
#include <unistd.h>

enum { PLANS_MAX = 5, POLLS_IN_INTERVAL = 8, POLL_MS_MIN = 100, POLL_MS_MAX = 10000 };
enum { SILENCE_MS_MIN = 3000, RUNNING_MS_MIN = 600000 };

int64_t verify_now_ms(void)
{
    return clock_ms(CLOCK_MONOTONIC);
}

int64_t restore_wall_ms(void)
{
    return clock_ms(CLOCK_REALTIME);
}

/* ---- one plan ---- */

static void forget_plan(struct verification *self)
{
    restore_draft_free(&self->draft);
    restore_source_free(&self->source);
    findings_free(&self->findings);
    self->findings = (struct findings){0};
    self->needed.count = 0;
}

static bool check_plan(struct verification *self)
{
    forget_plan(self);
    self->plans++;
    self->restore.core.now_ms = restore_wall_ms();
    self->progress.next_ms = 0;
    progress_show(&self->progress, verify_now_ms(), 0,
                  "Reading the checkpoints and listing the objects of %s", self->restore.core.store->url);
    if (!restore_draft_make(&self->restore.core, &self->source, &self->draft))
        return false;

    verify_segments_collect(self);
    verify_read(self);
    return true;
}

/* ---- a cluster that may be running ---- */

static int64_t interval_of(const struct verification *self)
{
    return span_of(self->draft.cut.stamp.interval_ms);
}

/* The margin is wide, as this machine's clock may differ from the brokers'. */
static bool may_be_running(const struct verification *self)
{
    return self->restore.core.now_ms - self->source.set.newest_ms <
           max_of(CUT_INTERVALS_RECENT * interval_of(self), RUNNING_MS_MIN);
}

/* 0: the store has failed. */
static int64_t newest_checkpoint_ms(struct verification *self)
{
    struct checkpoint_set set = {0};
    char prefix[STORE_KEY_MAX];
    struct buf why = {0};
    checkpoint_prefix(self->source.cluster, self->source.generation, prefix);

    enum err err = checkpoint_set_load(&set, self->restore.core.store, prefix, LOAD_NEWEST_STATES, &why);
    int64_t ms = err ? 0 : max_of(set.newest_ms, 1);
    if (err)
        findings_skip(&self->findings, "whether the cluster has deleted the absent objects itself: %.*s",
                      BUF_ARG(why));

    checkpoint_set_free(&set);
    buf_free(&why);
    return ms;
}

/* Returns whether the brokers have written checkpoints for an interval, which has several rounds of each. */
static bool await_checkpoints(struct verification *self)
{
    int64_t silence_ms = max_of(interval_of(self), SILENCE_MS_MIN);
    int64_t poll_ms = max_of(interval_of(self) / POLLS_IN_INTERVAL, POLL_MS_MIN);
    int64_t first_ms = newest_checkpoint_ms(self);
    int64_t last_ms = first_ms;
    int64_t until_ms = verify_now_ms() + silence_ms;
    self->progress.next_ms = 0;

    while (last_ms && last_ms - first_ms < interval_of(self) && verify_now_ms() < until_ms) {
        progress_show(&self->progress, verify_now_ms(), 0,
                      "Something is absent. Waiting for later checkpoints, in case the cluster is running");
        usleep((useconds_t)min_of(poll_ms, POLL_MS_MAX) * 1000);

        int64_t ms = newest_checkpoint_ms(self);
        if (ms > last_ms)
            until_ms = verify_now_ms() + silence_ms;
        last_ms = ms;
    }

    /* A cluster may have stopped during the downloads. */
    bool has_later = last_ms > self->source.set.newest_ms;
    self->has_settled = last_ms && !has_later;
    return has_later;
}

static bool drop_expired(struct verification *self)
{
    struct restore_source later = {.generation = self->source.generation};
    memcpy(later.cluster, self->source.cluster, sizeof later.cluster);

    bool good = restore_source_load(&self->restore.core, &later);
    if (good && later.set.metadata) {
        struct cut cut = {.set = &later.set,
                          .settings = {&self->restore.node.config, later.set.metadata->image, -1},
                          .stamp = later.set.metadata->stamp};
        cut_choose_time(&cut);
        verify_segments_drop_expired(self, &cut);
        cut_free(&cut);
    }

    restore_source_free(&later);
    return good;
}

/* ---- all plans ---- */

struct doubts {
    bool has_new_absence; /* No earlier plan has lacked that object. */
    bool has_old_absence;
    bool has_problems;
};

static struct doubts find_doubts(struct verification *self)
{
    struct doubts doubts = {0};
    finding_list problems = {0};
    for (size_t i = 0; i < self->needed.count; i++) {
        const struct checked_segment *checked = self->needed.items[i];
        doubts.has_new_absence |= segment_is_absent(checked) && checked->absent_since == self->plans;
        doubts.has_old_absence |= segment_is_absent(checked) && checked->absent_since < self->plans;
    }

    verify_list_problems(self, &problems);
    doubts.has_problems = problems.count > 0;
    vec_free(&problems);
    return doubts;
}

/* A problem without an absent object, such as a new partition's first upload, gets one more plan. */
static bool is_open(struct doubts doubts, struct doubts before)
{
    bool had_same_problems = before.has_problems && !before.has_new_absence;
    return doubts.has_new_absence || (doubts.has_problems && !doubts.has_old_absence && !had_same_problems);
}

static void check_plans(struct verification *self)
{
    struct doubts before = {0};
    while (check_plan(self)) {
        self->has_settled = !is_open(find_doubts(self), before) || !may_be_running(self);
        if (self->has_settled || !await_checkpoints(self) || !drop_expired(self))
            return;

        struct doubts doubts = find_doubts(self);
        self->has_settled = !is_open(doubts, before);
        if (self->has_settled || self->plans == PLANS_MAX)
            return;
        before = doubts;
    }
}

static void verification_free(struct verification *self)
{
    struct checked_segment *checked;
    for (size_t at = 0; map_next(&self->segments, &at, &checked);)
        for (int i = 0; i < SEGMENT_OBJECTS; i++)
            mem_free(checked->verdicts[i].why);

    forget_plan(self);
    map_free(&self->segments);
    vec_free(&self->needed);
    arena_free(&self->arena);
    restore_free(&self->restore.core);
    shell_store_close(self->restore.store);
    import_free(&self->restore.node);
}

int cli_backup_verify(const struct args *args)
{
    static const struct import_direction direction = {.command = "backup verify", .source = "Cairn"};
    struct verification self = {.restore = {.node = {.direction = &direction, .args = args, .dry_run = true},
                                            .core.only_verifies = true}};
    int at = 0;
    self.restore.node.file = arg_operand(args, &at);
    const char *max_age = arg_text(args, "--max-age", NULL);
    self.max_age_ms = max_age ? span_parse("--max-age", max_age) : -1;
    signal(SIGPIPE, SIG_IGN);

    if (restore_open_store(&self.restore) && verify_find_owner(&self.restore))
        check_plans(&self);
    progress_clear(&self.progress);

    enum verify_result result = verify_report(&self);
    verification_free(&self);
    return result == VERIFY_INTACT ? 0 : 1;
}
