/* clock_health.c - the clocks that are off, for `cairn doctor`; see node_health.h. */
#include "broker/http/node_health.h"

#include "broker/quorum/quorum.h"
#include "broker/replica/replicas.h"
#include "broker/replica/wall_clock.h"

#include <stdlib.h>

#define JUMP_MEANING                                                                                 \
    "A long downtime looks like a clock that is ahead. Retention and the backup's times ignore the " \
    "difference until clock.confirmed.ms is within a day of the clock. Then retention deletes by it."
#define JUMP_CURE                                                                                         \
    "correct the clock. If it is right, run this on a machine whose date you have checked: cairn config " \
    "set clock.confirmed.ms=$(date +%s000) --all-brokers"

/* It is rounded, so that all brokers report the same text. */
static struct str describe_difference(struct arena *arena, int64_t ahead_ms)
{
    static const struct {
        const char *name;
        int64_t ms;
    } units[] = {{"days", 86400000}, {"hours", 3600000}, {"minutes", 60000}, {"seconds", 1000}};

    int64_t ms = llabs(ahead_ms);
    size_t i = 0;
    while (i + 1 < countof(units) && ms < units[i].ms * 7 / 4)
        i++;

    return arena_printf(arena, "%lld %s %s", (long long)((ms + units[i].ms / 2) / units[i].ms), units[i].name,
                        ahead_ms > 0 ? "ahead of" : "behind");
}

static const char *meaning_of(const struct admin *admin, const struct clock_off *off)
{
    if (admin->replicas->time.source != TIME_AGREED)
        return "Until cairn.version is 8, each broker deletes by its own clock.";
    if (off->is_disputed)
        return "No majority tells which clock is right, so retention goes by the earlier one.";
    return "Retention goes by the time of the majority, and certificates and tokens expire by the later "
           "time.";
}

/* With no other clock to compare with, only the operator can tell a wrong clock from a long downtime. */
static void describe_jump(const struct admin *admin, struct arena *arena,
                          struct describe_node_response *response)
{
    const struct replicas *replicas = admin->replicas;
    if (replicas->time.source != TIME_OWN || !replicas_doubt_wall(replicas))
        return;

    struct str difference =
        describe_difference(arena, env_wall(replicas->env) - wall_clock_believed(replicas));
    node_health_add_finding(arena, response,
                            arena_printf(arena, "the clock of node %d is %.*s the time that it last knew",
                                         admin->runtime->id, STR_ARG(difference)),
                            STR(JUMP_MEANING), STR(JUMP_CURE));
}

void clock_health_describe(const struct admin *admin, struct arena *arena,
                           struct describe_node_response *response)
{
    const struct clocks *clocks = &admin->quorum->clocks;
    for (size_t i = 0; i < clocks->off_count; i++) {
        const struct clock_off *off = &clocks->off[i];
        struct str difference = describe_difference(arena, off->ahead_ms);
        struct str text =
            arena_printf(arena, "the clock of node %d is %.*s %s", off->node_id, STR_ARG(difference),
                         off->is_disputed ? "another node's" : "the other nodes'");
        struct str cure = off->is_disputed
                              ? STR("compare the clocks of all nodes, and check NTP")
                              : arena_printf(arena, "set the clock of node %d, and check NTP", off->node_id);

        node_health_add_finding(arena, response, text, str_of(meaning_of(admin, off)), cure);
    }

    enum clock_jump jump = admin->replicas->time.ignored_jump;
    if (jump)
        node_health_add_finding(
            arena, response,
            arena_printf(arena,
                         "most clocks of the cluster are more than a day %s the time that it last knew",
                         jump == JUMP_AHEAD ? "ahead of" : "behind"),
            STR(JUMP_MEANING), STR(JUMP_CURE));
    describe_jump(admin, arena, response);
}
