/*
 * waits.c - see waits.h.
 *
 *   Q7  no record is delivered before its timestamp plus the delay, by its leader's clock, or before the
 *       back-off after a release has ended, except by a leader that lacks the config or was replaced
 *   Q8  a record that is deleted from the log during its back-off is counted for `doctor`
 */
#include "tests/sim/share/waits.h"

#include "broker/base/metadata/share_waits.h"
#include "broker/coordinators/share/wait_reports.h"
#include "tests/sim/broker.h"
#include "tests/sim/excuses.h"
#include "tests/sim/storage/deletions.h"

enum {
    SPREAD_MS = 1000,      /* Timestamps differ so much from the time of writing. */
    BEHIND_MAX_MS = 10000, /* A clock that is further behind ends the delay once the faults are over. */
    COUNTED_US = 2000000,  /* The control loop has heard of a deletion after this time. */
};

struct retry {                    /* Of one offset: its last release that has succeeded. */
    int64_t sent_us, answered_us; /* 0: there was none. */
    int32_t epoch;                /* The partition's highest leader epoch at that time. */
    int16_t deliveries;
    bool is_waiting; /* No member is known to have received it since. */
};

struct passed {
    int64_t offset, at_us;
};

struct wall_reading {
    int64_t wall_ms, until_us;
};

struct leader_view { /* Of one node, while it leads the partition. */
    int64_t wall_ms;
    VEC(struct wall_reading) before_jumps; /* What the clock showed before each jump backwards. */
    int64_t lacked_delay_us;
};

struct partition_waits {
    VEC(struct retry) retries;
    struct leader_view nodes[MACHINES_MAX + 1];
    int64_t lacked_backoff_us; /* When a leader last lacked the config. */

    VEC(int64_t) fetches; /* When those without a response were sent. */
    int64_t lost_us;      /* When a fetch was last lost. */
    VEC(struct passed) passed;
    int64_t deleted; /* Records that the processes which run have to have counted. */
};

struct waits_truth {
    struct map partitions;
    const struct node *nodes[MACHINES_MAX + 1];
    int64_t starts_us[MACHINES_MAX + 1];
    int64_t restarted_us; /* When any node's process last began or ended. */
};

static bool is_on(const struct world *world)
{
    return world->plan.takers > 0 && plan_has(&world->plan, WITH_SHARE_WAITS);
}

static struct partition_waits *waits_of(const struct world *world, struct place place)
{
    if (!world->truth->waits)
        world->truth->waits = mem_zalloc(sizeof *world->truth->waits);

    struct map *partitions = &world->truth->waits->partitions;
    struct partition_waits *waits = map_get(partitions, &place, sizeof place);
    if (!waits) {
        waits = mem_zalloc(sizeof *waits);
        map_put(partitions, &place, sizeof place, waits);
    }
    return waits;
}

static struct retry *retry_at(struct partition_waits *waits, int64_t offset)
{
    while (waits->retries.count <= (size_t)offset)
        vec_push(&waits->retries, (struct retry){0});
    return &waits->retries.items[offset];
}

static int64_t clock_of(const struct machine *machine)
{
    return world_wall_ms(machine->world) + machine->skew_ms + machine->wrong_clock_ms;
}

/* ---- the load ---- */

bool waits_delay_has_to_end(const struct world *world)
{
    if (!is_on(world) || !world->plan.waits.has_delay || !world->quiet)
        return false;

    for (int32_t n = 1; n <= world->plan.nodes; n++)
        if (clock_of(&world->machines[n]) < world_wall_ms(world) - BEHIND_MAX_MS)
            return true;
    return false;
}

int32_t waits_configs(const struct world *world, struct arena *arena,
                      struct incremental_alter_configs_request_config *configs)
{
    const struct plan *plan = &world->plan;
    bool has_delay = plan->waits.has_delay && !waits_delay_has_to_end(world);
    const struct {
        const char *name;
        int value;
    } all[WAITS_CONFIGS] = {{SHARE_BACKOFF, plan->waits.backoff_ms},
                            {SHARE_BACKOFF_MAX, plan->waits.backoff_ms ? plan->waits.backoff_ms_max : 1},
                            {SHARE_DELAY, has_delay ? plan->waits.delay_ms : -1},
                            {SHARE_WAITING_MAX, plan->waits.records_max}};
    if (!is_on(world))
        return 0;

    for (int i = 0; i < WAITS_CONFIGS; i++)
        configs[i] = (struct incremental_alter_configs_request_config){
            .name = str_of(all[i].name), .value = arena_printf(arena, "%d", all[i].value)};
    return WAITS_CONFIGS;
}

int64_t waits_timestamp(struct world *world, int64_t wall_ms)
{
    if (!is_on(world) || !world->plan.waits.has_delay || world_draw(world, 3) > 0)
        return wall_ms;
    return wall_ms + world_between(world, -SPREAD_MS, SPREAD_MS);
}

/* ---- Q7 ---- */

void waits_check_delay(const struct world *world, const struct history *history, const struct taken *taken,
                       const struct record *record)
{
    if (!is_on(world) || !world->plan.waits.has_delay)
        return;

    const struct leader_view *node = &waits_of(world, history->place)->nodes[taken->node];
    int64_t latest_ms = node->wall_ms, due_ms = record->timestamp + world->plan.waits.delay_ms;
    for (size_t i = 0; i < node->before_jumps.count; i++)
        if (node->before_jumps.items[i].until_us >= taken->asked_us &&
            node->before_jumps.items[i].wall_ms > latest_ms)
            latest_ms = node->before_jumps.items[i].wall_ms;

    if (clock_of(&world->machines[taken->node]) > latest_ms)
        latest_ms = clock_of(&world->machines[taken->node]);
    if (latest_ms < due_ms && !excused(node->lacked_delay_us >= taken->asked_us, "Q7: a leader had no delay"))
        world_fail(world, "Q7", "n%d delivers %lld of %s at least %lld ms before it is due", taken->node,
                   (long long)record->offset, history->name, (long long)(due_ms - latest_ms));
}

static int64_t least_backoff_us(const struct plan *plan, int deliveries)
{
    int64_t wait_ms = deliveries > 0 ? (int64_t)plan->waits.backoff_ms << (deliveries - 1) : 0;
    return 1000 * (wait_ms < plan->waits.backoff_ms_max ? wait_ms : plan->waits.backoff_ms_max);
}

void waits_given(struct world *world, const struct history *history, const struct taken *taken,
                 int64_t offset)
{
    if (!is_on(world))
        return;

    struct partition_waits *waits = waits_of(world, history->place);
    struct retry *retry = retry_at(waits, offset);
    retry->is_waiting = false;
    if (world->plan.waits.has_delay || retry->answered_us)
        world_exercise(world, WITH_SHARE_WAITS);
    if (!retry->answered_us || retry->answered_us >= taken->asked_us)
        return;

    /* A new leader does not know of a delivery that has not ended, so its count may be lower. */
    int deliveries = retry->deliveries < taken->deliveries ? retry->deliveries : taken->deliveries - 1;
    int64_t early_us = retry->sent_us + least_backoff_us(&world->plan, deliveries) - world->now_us;
    if (early_us > 0 &&
        !excused(waits->lacked_backoff_us >= retry->sent_us, "Q7: a leader had no back-off") &&
        !excused(takings_may_be_from_replaced_leader(world, history, taken, retry->epoch),
                 "Q7: a replaced leader delivered a released record"))
        world_fail(world, "Q7", "n%d delivers %lld of %s at least %lld ms before its back-off ends",
                   taken->node, (long long)offset, history->name, (long long)early_us / 1000);
}

void waits_released(struct world *world, struct place place, struct release release)
{
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    if (!is_on(world) || world->plan.waits.backoff_ms == 0)
        return;

    /* The release of a record that is deleted already succeeds too. */
    struct partition_waits *waits = waits_of(world, place);
    for (int64_t offset = release.first; offset <= release.last; offset++)
        *retry_at(waits, offset) = (struct retry){.sent_us = release.sent_us,
                                                  .answered_us = world->now_us,
                                                  .epoch = (int32_t)history->leaders.count - 1,
                                                  .deliveries = release.deliveries,
                                                  .is_waiting = !deletions_may_lack(world, place, offset)};
}

void waits_forget_releases(struct world *world)
{
    struct partition_waits *waits;
    for (size_t at = 0; world->truth->waits && map_next(&world->truth->waits->partitions, &at, &waits);)
        waits->retries.count = waits->passed.count = 0;
}

/* ---- Q8 ---- */

void waits_fetch(struct world *world, struct place place, enum taking_fetch event, int64_t sent_us)
{
    if (!is_on(world))
        return;

    struct partition_waits *waits = waits_of(world, place);
    if (event == FETCH_SENT) {
        vec_push(&waits->fetches, sent_us);
        return;
    }

    size_t at = 0;
    while (waits->fetches.items[at] != sent_us)
        at++;
    vec_remove(&waits->fetches, at);
    waits->lost_us = event == FETCH_LOST ? world->now_us : waits->lost_us;
}

void waits_passed(const struct world *world, const struct history *history, int64_t offset)
{
    if (!is_on(world))
        return;

    struct partition_waits *waits = waits_of(world, history->place);
    const struct retry *retry = retry_at(waits, offset);
    if (retry->is_waiting && retry->deliveries + 1 < world->plan.deliveries &&
        offset < deletions_start(world, history->place))
        vec_push(&waits->passed, ((struct passed){offset, world->now_us}));
}

/* A process takes its counts with it. */
static void note_restarts(const struct world *world)
{
    struct waits_truth *truth = world->truth->waits;
    struct partition_waits *waits;

    for (int32_t n = 1; n <= world->plan.nodes; n++) {
        const struct node *node = broker_node(&world->machines[n]);
        int64_t started_us = node ? world->machines[n].process->started_us : 0;
        if (node == truth->nodes[n] && started_us == truth->starts_us[n])
            continue;

        truth->nodes[n] = node;
        truth->starts_us[n] = started_us;
        truth->restarted_us = world->now_us;
        for (size_t at = 0; map_next(&truth->partitions, &at, &waits);)
            waits->deleted = 0;
    }
}

static int64_t counted_by_nodes(const struct world *world, struct place place)
{
    int64_t count = 0;
    for (int32_t n = 1; n <= world->plan.nodes; n++) {
        const struct node *node = broker_node(&world->machines[n]);
        const struct wait_reports *reports = node ? node->coordinators.wait_reports : NULL;

        for (size_t i = 0; reports && i < reports->losses.count; i++) {
            const struct wait_loss *loss = &reports->losses.items[i];
            if (uuid_eq(loss->id.topic_id, place.topic_id) && loss->id.partition == place.index)
                count += loss->records;
        }
    }
    return count;
}

static bool was_surely_waiting(const struct world *world, struct partition_waits *waits, int64_t offset)
{
    const struct retry *retry = retry_at(waits, offset);
    return retry->is_waiting && !excused(world->plan.compact, "Q8: compaction may have removed the record") &&
           !excused(waits->lost_us >= retry->sent_us, "Q8: a lost response may have had the record") &&
           !excused(waits->lacked_backoff_us >= retry->sent_us, "Q8: a leader had no back-off") &&
           !excused(world->truth->waits->restarted_us >= retry->sent_us, "Q8: a process has ended");
}

/* A record is examined once each fetch that may have acquired it has ended. */
static void check_deleted(const struct world *world, const struct history *history,
                          struct partition_waits *waits)
{
    int64_t before_us = world->now_us - COUNTED_US, deleted = waits->deleted;
    if (waits->fetches.count > 0 && waits->fetches.items[0] < before_us)
        before_us = waits->fetches.items[0];

    for (; waits->passed.count > 0 && waits->passed.items[0].at_us < before_us; vec_remove(&waits->passed, 0))
        waits->deleted += was_surely_waiting(world, waits, waits->passed.items[0].offset);

    if (waits->deleted > deleted && counted_by_nodes(world, history->place) < waits->deleted)
        world_fail(world, "Q8", "%lld records of %s were deleted during their back-off, and %lld are counted",
                   (long long)waits->deleted, history->name,
                   (long long)counted_by_nodes(world, history->place));
}

/* ---- the leaders ---- */

void waits_watch(const struct machine *machine, const struct partition *partition,
                 const struct history *history)
{
    const struct world *world = machine->world;
    if (!is_on(world) || !plan_has_topic(history->topic))
        return;

    struct partition_waits *waits = waits_of(world, history->place);
    struct leader_view *node = &waits->nodes[machine->number];
    if (clock_of(machine) < node->wall_ms)
        vec_push(&node->before_jumps, ((struct wall_reading){node->wall_ms, world->now_us}));
    node->wall_ms = clock_of(machine);

    const struct settings *settings = partition->replicas->settings;
    if (group_setting_int(settings, STR(TAKERS), SHARE_DELAY) < 0)
        node->lacked_delay_us = world->now_us;
    if (group_setting_int(settings, STR(TAKERS), SHARE_BACKOFF) == 0)
        waits->lacked_backoff_us = world->now_us;

    note_restarts(world);
    check_deleted(world, history, waits);
}

void waits_free(struct world *world)
{
    struct waits_truth *truth = world->truth->waits;
    struct partition_waits *waits;
    if (!truth)
        return;

    for (size_t at = 0; map_next(&truth->partitions, &at, &waits);) {
        for (int n = 0; n <= MACHINES_MAX; n++)
            vec_free(&waits->nodes[n].before_jumps);
        vec_free(&waits->retries);
        vec_free(&waits->fetches);
        vec_free(&waits->passed);
        mem_free(waits);
    }
    map_free(&truth->partitions);
    mem_free(truth);
}
