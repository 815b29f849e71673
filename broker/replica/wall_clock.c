/*
 * wall_clock.c - the time by which a broker deletes, and the one that it writes; see replicas.h.
 *
 * It is the agreed one of cluster_time.h. A node that has no other clock to compare with (TIME_OWN) can only
 * notice that its own jumps, and ignores a large jump until the operator confirms the time.
 */
#include "broker/replica/wall_clock.h"

#include "broker/metadata/backups.h"
#include "broker/metadata/levels.h"
#include "broker/metadata/tiers.h"
#include "broker/metadata/time_gaps.h"
#include "broker/replica/replicas.h"

#include <stdlib.h>

#define JUMP_ADVICE "the node ignores the jump. Correct the clock, or if it is right, set clock.confirmed.ms"

enum {
    HOUR_MS = 60 * 60 * 1000,
    DAY_MS = 24 * HOUR_MS,
    AGREEMENT_WAIT_MS = 10000, /* After a start, even a full disk waits so long for the other nodes. */
};

static struct clock_reading read_clocks(const struct replicas *replicas)
{
    return (struct clock_reading){env_now(replicas->env), env_wall(replicas->env)};
}

/* ---- a node's own clock ---- */

static bool has_jumped(const struct replicas *replicas, struct clock_reading own)
{
    return replicas->wall_known && llabs(own.wall_ms - own.now_ms - replicas->wall_ahead_ms) > DAY_MS;
}

static int64_t own_wall(const struct replicas *replicas, struct clock_reading own)
{
    return has_jumped(replicas, own) ? own.now_ms + replicas->wall_ahead_ms : own.wall_ms;
}

/* A confirmation covers only the times near it, so one that is left in place admits no later jump. */
bool wall_clock_is_confirmed(const struct replicas *replicas, int64_t wall_ms)
{
    for (int source = SETTING_BROKER; source <= SETTING_STATIC; source++) {
        const char *text = broker_setting_from(replicas->settings, source, "clock.confirmed.ms");
        int64_t confirmed_ms = text ? strtoll(text, NULL, 10) : 0;
        if (confirmed_ms && confirmed_ms >= wall_ms - DAY_MS && confirmed_ms <= wall_ms + DAY_MS)
            return true;
    }
    return false;
}

static void ignore_jump(struct replicas *replicas, struct clock_reading own, int64_t believed_ms,
                        const char *since)
{
    replicas->wall_ahead_ms = believed_ms - own.now_ms;
    replicas->wall_known = true;
    replicas->wall_jump_logged = true;
    log_event(replicas->logger, LOG_ERROR, "replica",
              own.wall_ms > believed_ms ? "the system clock jumped ahead by more than a day; " JUMP_ADVICE
                                        : "the system clock jumped back by more than a day; " JUMP_ADVICE,
              "hours=%lld compared_with=%s", llabs(own.wall_ms - believed_ms) / HOUR_MS, since);
}

void replicas_review_wall(struct replicas *replicas)
{
    struct clock_reading own = read_clocks(replicas);
    if (replicas->time.source == TIME_PENDING)
        return;

    if (replicas->time.source == TIME_AGREED) {
        replicas->wall_ahead_ms = cluster_time_for_deletion(&replicas->time, own) - own.now_ms;
        replicas->wall_known = cluster_time_is_known(&replicas->time);
        replicas->wall_jump_logged = false;
        return;
    }

    if (!has_jumped(replicas, own) || wall_clock_is_confirmed(replicas, own.wall_ms)) {
        replicas->wall_ahead_ms = own.wall_ms - own.now_ms;
        replicas->wall_jump_logged = false;
        replicas->wall_known = true;
    } else if (!replicas->wall_jump_logged) {
        ignore_jump(replicas, own, own_wall(replicas, own), "last_check");
    }
}

void replicas_compare_wall(struct replicas *replicas, int64_t wall_ms)
{
    struct clock_reading own = read_clocks(replicas);
    int64_t ahead_ms = own_wall(replicas, own) - (wall_ms > 0 ? wall_ms : 0);
    bool is_first = !replicas->wall_compared;
    replicas->wall_compared = true;
    if (!is_first || wall_ms < 0 || ahead_ms <= DAY_MS || image_checks_nodes(replicas->settings->image))
        return;

    ignore_jump(replicas, own, wall_ms, "controller");
}

void wall_clock_resume(struct replicas *replicas, int64_t believed_ms)
{
    struct clock_reading own = read_clocks(replicas);
    if (!replicas->wall_known && believed_ms && llabs(own.wall_ms - believed_ms) > DAY_MS)
        ignore_jump(replicas, own, believed_ms, "last_run");
}

int64_t wall_clock_believed(const struct replicas *replicas)
{
    return own_wall(replicas, read_clocks(replicas));
}

/* ---- for those who delete and write ---- */

int64_t replicas_wall(const struct replicas *replicas)
{
    struct clock_reading own = read_clocks(replicas);
    if (replicas->time.source != TIME_OWN)
        return cluster_time_for_deletion(&replicas->time, own);

    int64_t believed_ms = own_wall(replicas, own);
    return believed_ms < own.wall_ms ? believed_ms : own.wall_ms;
}

int64_t wall_clock_for_retention(const struct replicas *replicas, int64_t retention_ms)
{
    struct time_gaps gaps = image_time_gaps(replicas->settings->image);
    int64_t wall_ms = replicas_wall(replicas);
    return wall_ms ? wall_ms - time_gaps_delay_ms(&gaps, wall_ms, retention_ms) : 0;
}

static int64_t newest_timestamp(const struct plog *log)
{
    int64_t newest_ms = 0;
    for (size_t i = 0; i < log->segments.count; i++)
        if (log->segments.items[i]->max_timestamp > newest_ms)
            newest_ms = log->segments.items[i]->max_timestamp;
    return newest_ms;
}

static int64_t wall_if_full(const struct replicas *replicas, const struct plog *log)
{
    struct clock_reading own = read_clocks(replicas);
    bool has_time = replicas->time.source == TIME_OWN || cluster_time_is_known(&replicas->time);
    if (has_time || own.now_ms - replicas->time.start_ms < AGREEMENT_WAIT_MS)
        return replicas_wall(replicas);

    int64_t newest_ms = newest_timestamp(log);
    return own.wall_ms - DAY_MS <= newest_ms || wall_clock_is_confirmed(replicas, own.wall_ms) ? own.wall_ms
                                                                                               : newest_ms;
}

int64_t wall_clock_if_full(const struct replicas *replicas, const struct plog *log)
{
    struct time_gaps gaps = image_time_gaps(replicas->settings->image);
    int64_t wall_ms = wall_if_full(replicas, log);

    /* The full disk may be the reason why no time is being recorded. */
    gaps.recorded_ms = 0;
    return wall_ms ? wall_ms - time_gaps_delay_ms(&gaps, wall_ms, log->config.retention_ms) : 0;
}

int64_t replicas_stamp_at(const struct replicas *replicas, int64_t now_ms)
{
    struct clock_reading own = {now_ms, env_wall(replicas->env)};
    if (replicas->time.source != TIME_OWN)
        return cluster_time_for_stamps(&replicas->time, own);

    int64_t believed_ms = own_wall(replicas, own);
    return believed_ms > own.wall_ms ? believed_ms : own.wall_ms;
}

int64_t replicas_stamp(const struct replicas *replicas)
{
    return replicas_stamp_at(replicas, env_now(replicas->env));
}

bool replicas_doubt_wall(const struct replicas *replicas)
{
    struct clock_reading own = read_clocks(replicas);
    return replicas->time.source == TIME_OWN ? has_jumped(replicas, own)
                                             : cluster_time_error_ms(&replicas->time, own) != 0;
}

/* ---- for what a restore compares ---- */

static int64_t unbounded_cut_time(const struct replicas *replicas, struct clock_reading own)
{
    if (replicas->time.source == TIME_OWN)
        return own_wall(replicas, own);

    /* The restore point is parsed only where it can make a difference. */
    int64_t stamp_ms = cluster_time_for_stamps(&replicas->time, own);
    if (cluster_time_for_cut(&replicas->time, own, 0) == stamp_ms)
        return stamp_ms;
    return cluster_time_for_cut(&replicas->time, own,
                                image_restore_point(replicas->settings->image).examined_ms);
}

struct cut_times wall_clock_cut_times(const struct replicas *replicas)
{
    struct clock_reading own = read_clocks(replicas);
    int64_t free_ms = unbounded_cut_time(replicas, own),
            bound_ms = cut_clock_bound(&replicas->time.cut, own.now_ms);

    return (struct cut_times){.wall_ms = replicas->time.source == TIME_OWN ? own.wall_ms : free_ms,
                              .cut_ms = bound_ms > free_ms ? bound_ms : free_ms};
}

int64_t replicas_cut_time(const struct replicas *replicas)
{
    return wall_clock_cut_times(replicas).cut_ms;
}

void wall_clock_note_reached(struct replicas *replicas, int64_t reached_ms)
{
    /* Below that level, the time may be that of one wrong clock. */
    if (reached_ms > 0 && image_checks_nodes(replicas->settings->image))
        cut_clock_raise(&replicas->time.cut, env_now(replicas->env), reached_ms);
}

void wall_clock_review_cut(struct replicas *replicas)
{
    const struct image *image = replicas->settings->image;
    if (!image_tier_generations(image).count)
        return;

    const char *restored = image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_RESTORED);
    wall_clock_note_reached(replicas, restored ? strtoll(restored, NULL, 10) : 0);
    wall_clock_note_reached(replicas, image_restore_point(image).examined_ms);

    bool has_time =
        replicas->time.source == TIME_OWN ? replicas->wall_known : cluster_time_is_known(&replicas->time);
    if (has_time)
        wall_clock_note_reached(replicas, replicas_cut_time(replicas));
}
