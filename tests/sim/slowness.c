/* slowness.c - see slowness.h. */
#include "tests/sim/slowness.h"

enum { MEASURED_US = 1500000, SAMPLES_MIN = 4, ROUND_TRIPS = 10, SYNCS = 6, SLACK_US = 30000 };

struct pending_append {
    int64_t offset, since_us; /* Of the first batch that is not committed; since_us 0: there is none. */
};

struct slowness {
    struct map pending; /* struct place -> struct pending_append */
    int64_t limit_us;
    int samples, slow;
};

/* A small fetch or window takes the partitions, and the parts of a batch, in turn. */
static int64_t limit_us(const struct world *world)
{
    const struct plan *plan = &world->plan;
    int64_t bytes = (int64_t)world->truth->partitions.count * plan->batch_max * plan->record_max;
    int64_t round_trips = ROUND_TRIPS + bytes / plan->window;

    return SLACK_US + round_trips * 2 * (plan->delay_max_us + plan->turn_max_us) + SYNCS * plan->sync_max_us;
}

void slowness_watch(struct world *world, const struct history *history, int64_t log_end)
{
    struct slowness *self = world->truth->slowness;
    if (!self || history->mirrored)
        return;

    struct pending_append *pending = map_get(&self->pending, &history->place, sizeof history->place);
    if (!pending) {
        pending = mem_zalloc(sizeof *pending);
        map_put(&self->pending, &history->place, sizeof history->place, pending);
    }

    if (pending->since_us && history->end > pending->offset) {
        self->samples++;
        self->slow += world->now_us - pending->since_us > self->limit_us;
        pending->since_us = 0;
    }
    if (!pending->since_us && log_end > history->end)
        *pending = (struct pending_append){history->end, world->now_us};
}

bool slowness_measure(struct world *world)
{
    struct slowness self = {.limit_us = limit_us(world)};
    if (!plan_has(&world->plan, WITH_AIMED_FAULTS))
        return false;

    world_say(world, "--- commits have %lld ms each", (long long)self.limit_us / 1000);
    world->truth->slowness = &self;
    world->quiet = false;
    world_run(world, world->now_us + MEASURED_US);
    world->quiet = true;
    world->truth->slowness = NULL;

    if (self.slow * 2 > self.samples &&
        !excused(self.samples < SAMPLES_MIN, "P19: too few records were committed"))
        world_fail(world, "P19", "%d of %d commits in a healthy cluster took over %lld ms", self.slow,
                   self.samples, (long long)self.limit_us / 1000);

    struct pending_append *pending;
    for (size_t at = 0; map_next(&self.pending, &at, &pending);)
        mem_free(pending);
    map_free(&self.pending);
    return true;
}
