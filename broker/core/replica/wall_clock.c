/*
 * wall_clock.c - the time by which a broker deletes, and the one that it writes; see replicas.h.
 *
 * It is the agreed one of cluster_time.h, or the node's own if there is none to agree on (TIME_OWN).
 */
#include "broker/core/replica/wall_clock.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/deleted_times.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/tiers.h"
#include "broker/base/metadata/time_gaps.h"
#include "broker/core/replica/replicas.h"
#include "common/bugs.h"
#include "common/minmax.h"

#include <stdlib.h>

enum {
    DAY_MS = 24 * 60 * 60 * 1000,
    AGREEMENT_WAIT_MS = 10000, /* After a start, even a full disk waits so long for the other nodes. */
};

static struct clock_reading read_clocks(const struct replicas *replicas)
{
    return (struct clock_reading){env_now(replicas->env), env_wall(replicas->env)};
}

/* ---- a node's own clock ---- */

void replicas_compare_wall(struct replicas *replicas, int64_t wall_ms)
{
    if (wall_ms > 0 && wall_ms < WALL_MS_MAX)
        replicas->time.controller_ms = wall_ms - env_now(replicas->env);
}

/* Older nodes agree on no time, so among them a clock that is far ahead of the controller's is ignored. */
static int64_t own_wall(const struct replicas *replicas, struct clock_reading own)
{
    int64_t controller_ms = replicas->time.controller_ms;
    const struct image *image = replicas->settings->image;
    bool is_ignored = own.wall_ms - own.now_ms - CLOCK_IGNORED_MS > controller_ms &&
                      !image_checks_nodes(image) && image->brokers.count > 1;
    return is_ignored ? own.now_ms + controller_ms : own.wall_ms;
}

/* ---- for those who delete and write ---- */

int64_t replicas_wall(const struct replicas *replicas)
{
    struct clock_reading own = read_clocks(replicas);
    return replicas->time.source == TIME_OWN ? own_wall(replicas, own)
                                             : cluster_time_for_deletion(&replicas->time, own);
}

/* A time that is far in the future confirms nothing, or a typing error would close all later gaps. */
static int64_t confirmed_ms(const struct replicas *replicas, int64_t wall_ms)
{
    int64_t latest_ms = 0;
    for (int source = SETTING_BROKER; source <= SETTING_STATIC; source++) {
        const char *text = broker_setting_from(replicas->settings, source, "clock.confirmed.ms");
        int64_t ms = text ? strtoll(text, NULL, 10) : 0;
        if (ms > latest_ms && ms <= wall_ms + DAY_MS)
            latest_ms = ms;
    }
    return latest_ms;
}

struct time_gaps wall_clock_open_gaps(const struct replicas *replicas, int64_t wall_ms)
{
    struct time_gaps gaps = image_time_gaps(replicas->settings->image);
    time_gaps_record(&gaps, wall_ms);
    if (!gaps.count)
        return gaps;

    gaps.confirmed_ms = confirmed_ms(replicas, wall_ms);
    time_gaps_record(&gaps, wall_ms);
    return gaps;
}

int64_t wall_clock_for_retention(const struct replicas *replicas, int64_t retention_ms)
{
    int64_t wall_ms = replicas_wall(replicas);
    struct time_gaps gaps = wall_clock_open_gaps(replicas, wall_ms);
    return has_bug(BUG_GAP_UNHEEDED) ? wall_ms : wall_ms - time_gaps_delay_ms(&gaps, wall_ms, retention_ms);
}

int64_t wall_clock_deleted_ms(const struct partition *partition, int64_t wall_ms, int64_t retention_ms)
{
    if (has_bug(BUG_AGED_WHILE_DELETED))
        return 0;
    return deleted_times_delay_ms(partition->replicas->settings->image, str_of(partition->topic), wall_ms,
                                  retention_ms);
}

/* A deletion lengthens the retention, which may then reach back to more gaps. */
int64_t wall_clock_for_topic(const struct partition *partition, int64_t retention_ms)
{
    int64_t wall_ms = wall_clock_for_retention(partition->replicas, retention_ms);
    int64_t delay_ms = wall_clock_deleted_ms(partition, wall_ms, retention_ms);
    if (delay_ms == 0)
        return wall_ms;

    return wall_clock_for_retention(partition->replicas, span_of(retention_ms) + delay_ms) - delay_ms;
}

static int64_t newest_timestamp(const struct plog *log)
{
    int64_t newest_ms = 0;
    for (size_t i = 0; i < log->segments.count; i++)
        if (log->segments.items[i]->max_timestamp > newest_ms)
            newest_ms = log->segments.items[i]->max_timestamp;
    return newest_ms;
}

static bool has_time(const struct replicas *replicas)
{
    return replicas->time.source == TIME_OWN || cluster_time_is_known(&replicas->time);
}

int64_t wall_clock_if_full(const struct replicas *replicas, const struct plog *log)
{
    struct clock_reading own = read_clocks(replicas);
    int64_t up_ms = own.now_ms - replicas->time.start_ms;
    if (has_time(replicas) || up_ms < AGREEMENT_WAIT_MS)
        return replicas_wall(replicas);

    int64_t known_ms = newest_timestamp(log), confirmed = confirmed_ms(replicas, own.wall_ms);
    known_ms = max_of(confirmed, known_ms);
    return own.wall_ms - up_ms - DAY_MS <= known_ms ? own.wall_ms : known_ms + up_ms;
}

int64_t replicas_stamp_at(const struct replicas *replicas, int64_t now_ms)
{
    struct clock_reading own = {now_ms, env_wall(replicas->env)};
    return replicas->time.source == TIME_OWN ? own.wall_ms : cluster_time_for_stamps(&replicas->time, own);
}

int64_t replicas_stamp(const struct replicas *replicas)
{
    return replicas_stamp_at(replicas, env_now(replicas->env));
}

int64_t wall_clock_error_ms(const struct replicas *replicas)
{
    return replicas->time.source == TIME_OWN ? 0
                                             : cluster_time_error_ms(&replicas->time, read_clocks(replicas));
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
                              .cut_ms = has_bug(BUG_CUT_TIME_FALLS) ? free_ms : max_of(bound_ms, free_ms)};
}

int64_t replicas_cut_time(const struct replicas *replicas)
{
    return wall_clock_cut_times(replicas).cut_ms;
}

int64_t wall_clock_cut_ahead_ms(const struct replicas *replicas)
{
    struct cut_times times = wall_clock_cut_times(replicas);
    return times.cut_ms > times.wall_ms ? times.cut_ms - times.wall_ms : 0;
}

struct time_span wall_clock_expired_ahead(const struct replicas *replicas, int64_t retention_ms)
{
    int64_t wall_ms = replicas_wall(replicas);
    int64_t ahead_ms = cut_clock_bound(&replicas->time.cut, env_now(replicas->env)) - wall_ms;
    if (!wall_ms || retention_ms < 0 || ahead_ms <= DAY_MS)
        return (struct time_span){0};

    /* A timestamp that is nearer to the clocks may be a producer's choice. */
    return (struct time_span){.after_ms = wall_ms + max_of(ahead_ms / 2, DAY_MS),
                              .before_ms = wall_ms + ahead_ms - retention_ms};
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

    if (has_time(replicas))
        wall_clock_note_reached(replicas, replicas_cut_time(replicas));
}
