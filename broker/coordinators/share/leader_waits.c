/* leader_waits.c - see leader_waits.h. */
#include "broker/base/metadata/share_waits.h"
#include "broker/coordinators/share/leader.h"
#include "broker/core/replica/tiered.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"
#include "messages.h"

enum {
    TICK_MS = 500, /* New configs, a jump of the clock and retention are noticed within this time. */
    ASK_MS = 5000,
};

static struct coordinators *coordinators_of(const struct share_leader *leader)
{
    return leader->leaders->coordinators;
}

struct wait_rules leader_waits_rules(const struct settings *settings, struct str group)
{
    if (!group_has_waits(settings->image, group))
        return (struct wait_rules){0};

    struct wait_rules rules = {.backoff_ms = group_setting_int(settings, group, SHARE_BACKOFF),
                               .backoff_ms_max = group_setting_int(settings, group, SHARE_BACKOFF_MAX),
                               .delay_ms = group_setting_int(settings, group, SHARE_DELAY),
                               .records_max = (int32_t)group_setting_int(settings, group, SHARE_WAITING_MAX)};
    rules.has_delay = rules.delay_ms >= 0;

    /* The default does not shorten a back-off that the user has asked for. */
    if (rules.backoff_ms > rules.backoff_ms_max &&
        !image_config(settings->image, RESOURCE_GROUP, group, SHARE_BACKOFF_MAX))
        rules.backoff_ms_max = rules.backoff_ms;
    return rules;
}

static bool is_in_use(const struct share *share)
{
    return wait_rules_are_on(&share->limits.waits) || waiting_records(&share->waiting) > 0;
}

void leader_waits_advance(struct share_leader *leader)
{
    struct env *env = coordinators_of(leader)->env;
    if (!is_in_use(&leader->share))
        return;

    /* A clock that is ahead of the other nodes' makes no record due. */
    int64_t own_ms = env_wall(env), agreed_ms = replicas_wall(coordinators_of(leader)->replicas);
    bool is_ahead = own_ms - agreed_ms > CLOCK_TOLERANCE_MS;
    struct wait_clock clock = {.now_ms = env_now(env), .wall_ms = is_ahead ? agreed_ms : own_ms};
    if (leader->share.limits.waits.backoff_ms > 0)
        env->ops->random(env, &clock.jitter, sizeof clock.jitter);
    share_advance(&leader->share, clock);
}

/* ---- confirming the state ---- */

static void ask(struct share_leader *leader);

static void on_answer(void *context, int16_t error, const void *result)
{
    const struct read_share_group_state_summary_response_partition *summary = result;
    struct share_leader *leader = context;
    struct leader_waits *waits = &leader->waits_state;
    waits->letter = NULL;

    bool is_same_epoch = !error && summary->state_epoch == leader->state_epoch;
    if (is_same_epoch && waits->has_written) {
        if (waits->has_member)
            ask(leader);
        return;
    }

    /* A group that was deleted and created again may have the same epoch. */
    if (!is_same_epoch || summary->start_offset != waits->told.start ||
        summary->delivery_complete_count != waits->told.done) {
        share_leader_drop(leader);
        return;
    }

    if (waits->has_member) {
        mark_reached("share-waits", "a member returns to records that have waited without one");
        waits->is_unconfirmed = waits->has_member = false;
        share_leader_wake(leader);
    }
}

/* During a write there is nothing to compare with, so leader_waits_changed() asks after it. */
static void ask(struct share_leader *leader)
{
    struct leader_waits *waits = &leader->waits_state;
    letter_drop(waits->letter);
    waits->letter = NULL;
    if (leader->post)
        return;

    waits->letter = letter_new(coordinators_of(leader), leader->id);
    waits->has_written = false;
    waits->ask_ms = env_now(coordinators_of(leader)->env) + ASK_MS;

    struct read_share_group_state_summary_request_partition *partition =
        wire_new(&waits->letter->arena, read_share_group_state_summary_request_partition);
    partition->partition = leader->id.partition;
    partition->leader_epoch = -1;
    letter_send(waits->letter, API_READ_SHARE_GROUP_STATE_SUMMARY, 1, partition, on_answer, leader);
}

/* The answer to an earlier question may be from before a reset. */
void leader_waits_on_member(struct share_leader *leader)
{
    struct leader_waits *waits = &leader->waits_state;
    if (!waits->is_unconfirmed || waits->has_member)
        return;

    waits->has_member = true;
    ask(leader);
}

static void follow_members(struct share_leader *leader, bool has_waits)
{
    struct leader_waits *waits = &leader->waits_state;
    bool is_alone = list_empty(&leader->watches) && share_next_expiry(&leader->share) == INT64_MAX;
    waits->has_written |= leader->post != NULL;

    if (is_alone && has_waits && !waits->is_unconfirmed) {
        waits->is_unconfirmed = true;
        waits->ask_ms = env_now(coordinators_of(leader)->env) + ASK_MS;
    }
    if (is_alone)
        waits->has_member = false;
    if (waits->has_member && !waits->letter)
        ask(leader);
}

/* ---- changes ---- */

static void report_deleted(struct share_leader *leader)
{
    const struct partition *partition = share_leader_partition(leader);
    int64_t records = leader->share.deleted_waits;
    leader->share.deleted_waits = 0;

    mark_reached("share-waits,delete-records", "waiting records are deleted from the log");
    if (!has_bug(BUG_DELETED_UNCOUNTED))
        wait_report_loss(coordinators_of(leader), leader->id, records);

    log_event(coordinators_of(leader)->logger, LOG_WARN, "share",
              "records were deleted while they waited for a back-off or a delay, so the share group never "
              "gets them. Keep the topic's records for longer than they wait",
              "group=\"%.*s\" topic=%s partition=%d records=%lld", STR_ARG(leader->id.group),
              partition ? partition->topic : "", leader->id.partition, (long long)records);
}

static void update_report(struct share_leader *leader)
{
    struct leader_waits *waits = &leader->waits_state;
    if (!is_in_use(&leader->share) && waits->report) {
        wait_report_end(coordinators_of(leader), waits->report);
        waits->report = NULL;
    }
    if (!is_in_use(&leader->share))
        return;

    if (!waits->report)
        waits->report = wait_report_begin(coordinators_of(leader), leader->id);
    wait_report_set(waits->report, share_figures(&leader->share));
}

int64_t leader_waits_changed(struct share_leader *leader)
{
    const struct leader_waits *waits = &leader->waits_state;
    if (leader->share.deleted_waits > 0)
        report_deleted(leader);
    if (!is_in_use(&leader->share) && !waits->report && !waits->is_unconfirmed)
        return INT64_MAX;

    bool has_waits = share_has_waits(&leader->share);
    update_report(leader);
    follow_members(leader, has_waits);
    if (!has_waits)
        return INT64_MAX;

    int64_t due_ms = waiting_next_due_ms(&leader->share.waiting);
    int64_t tick_ms = (env_now(coordinators_of(leader)->env) / TICK_MS + 1) * TICK_MS;
    return min_of(due_ms, tick_ms);
}

void leader_waits_on_timer(struct share_leader *leader)
{
    const struct partition *partition = share_leader_partition(leader);
    const struct leader_waits *waits = &leader->waits_state;
    leader_waits_advance(leader);
    if (!share_has_waits(&leader->share))
        return;

    if (partition && partition->log)
        share_trim(&leader->share, partition_start_offset(partition));
    if (waits->is_unconfirmed && !waits->letter && env_now(coordinators_of(leader)->env) >= waits->ask_ms)
        ask(leader);
}

void leader_waits_stop(struct share_leader *leader)
{
    struct leader_waits *waits = &leader->waits_state;
    letter_drop(waits->letter);
    if (waits->report)
        wait_report_end(coordinators_of(leader), waits->report);

    *waits = (struct leader_waits){0};
    times_reader_clear(&leader->times);
}

void leader_waits_check(const struct share_leader *leader)
{
    const struct leader_waits *waits = &leader->waits_state;
    if (leader->phase != LEADER_ACTIVE) {
        verify(!waits->report && !waits->letter && !leader->times.job);
        return;
    }

    share_waits_check(&leader->share);
    verify(implies(waiting_records(&leader->share.waiting) > 0, timer_is_set(&leader->timer)));
    verify(implies(waits->has_member, waits->is_unconfirmed));
    verify(implies(waits->has_member, waits->letter || leader->post));
}
