/* clock_health.c - clocks that are off and gaps in time, for `cairn doctor`; see node_health.h. */
#include "broker/front/health/node_health.h"

#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/wall_clock.h"
#include "common/bugs.h"

#include <stdlib.h>

/* It is rounded, so that all brokers report the same text. */
static struct str describe_span(struct arena *arena, int64_t ms)
{
    static const struct {
        const char *name;
        int64_t ms;
    } units[] = {{"days", 86400000}, {"hours", 3600000}, {"minutes", 60000}, {"seconds", 1000}};

    size_t i = 0;
    while (i + 1 < countof(units) && ms < units[i].ms * 7 / 4)
        i++;

    return arena_printf(arena, "%lld %s", (long long)((ms + units[i].ms / 2) / units[i].ms), units[i].name);
}

static const char *meaning_of(const struct health *health, const struct clock_off *off)
{
    if (health->replicas->time.source != TIME_AGREED)
        return "Until cairn.version is 8, each broker deletes by its own clock.";
    if (off->is_disputed)
        return "No majority tells which clock is right, so retention goes by the earlier one.";
    return "Retention goes by the time of the majority, and certificates and tokens expire by the later "
           "time.";
}

static void note_gaps(const struct replicas *replicas, struct arena *arena,
                      struct describe_node_response *response)
{
    int64_t wall_ms = replicas_wall(replicas);
    struct time_gaps gaps = wall_clock_open_gaps(replicas, wall_ms);
    if (!gaps.count)
        return;

    struct str length = describe_span(arena, time_gaps_delay_ms(&gaps, wall_ms, INT64_MAX));
    if (has_bug(BUG_GAP_FAILS_DOCTOR))
        node_health_add_finding(arena, response, length, length, length);
    node_health_add_note(
        arena, response,
        arena_printf(
            arena,
            "the cluster was down, or its clocks stepped ahead, for %.*s. Deletion by age catches up "
            "once it has run for about as long; newer data expires as usual. To catch up now, if the "
            "clocks are right: cairn config set clock.confirmed.ms=%lld --all-brokers",
            STR_ARG(length), (long long)gaps.items[0].end_ms));
}

static void note_step_back(const struct replicas *replicas, struct arena *arena,
                           struct describe_node_response *response)
{
    int64_t ahead_ms = wall_clock_cut_ahead_ms(replicas);
    if (ahead_ms <= CLOCK_TOLERANCE_MS)
        return;

    struct str length = describe_span(arena, ahead_ms);
    node_health_add_note(
        arena, response,
        arena_printf(arena,
                     "the clocks were set back, so the times of the backup and of transaction markers are "
                     "%.*s ahead. They run at half speed until the clocks catch up",
                     STR_ARG(length)));
}

void clock_health_describe(const struct health *health, struct arena *arena,
                           struct describe_node_response *response)
{
    const struct clocks *clocks = &health->quorum->clocks;
    for (size_t i = 0; i < clocks->off_count; i++) {
        const struct clock_off *off = &clocks->off[i];
        struct str difference = describe_span(arena, llabs(off->ahead_ms));
        struct str text = arena_printf(arena, "the clock of node %d is %.*s %s %s", off->node_id,
                                       STR_ARG(difference), off->ahead_ms > 0 ? "ahead of" : "behind",
                                       off->is_disputed ? "another node's" : "the other nodes'");
        struct str cure = off->is_disputed
                              ? STR("compare the clocks of all nodes, and check NTP")
                              : arena_printf(arena, "set the clock of node %d, and check NTP", off->node_id);

        node_health_add_finding(arena, response, text, str_of(meaning_of(health, off)), cure);
    }

    note_gaps(health->replicas, arena, response);
    note_step_back(health->replicas, arena, response);
}
