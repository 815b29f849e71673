/*
 * balancer_goals.c - what the balancer has to achieve when the faults have ended (B1, B2); see balancer.h.
 *
 * The goals follow from the committed metadata and from which machines run, never from the balancer's plan.
 *
 *   B1  when the faults end, every partition with a leader and a spare broker regains its replicas on live
 *       brokers and disks; removals and changes of replication factors end; no broker stays empty, and
 *       replicas spread over the racks
 */
#include "tests/sim/balancer/balancer.h"

#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"

enum {
    PLANNING_US = 11000000, /* An idle balancer gets reports every 5 s, and plans as often. */
    MOVES_PER_REPLICA = 3,  /* A replica may move for its disk, its rack and even load. */
};

struct patience { /* It is renewed while replicas grow, because a throttled move can take long. */
    int64_t until_us, stored_most;
};

static bool is_exhausted(struct world *world, struct patience *patience)
{
    int64_t stored = truth_stored(world);
    if (patience->until_us && stored > patience->stored_most)
        excuses_note("B1: the timeout began again while logs grew (also B2)");
    if (!patience->until_us || stored > patience->stored_most)
        *patience = (struct patience){world->now_us + BALANCER_PATIENCE_US, stored};
    return world->now_us > patience->until_us;
}

int32_t balancer_goals_replicas_on(const struct world *world, int32_t id)
{
    const struct topic *topic;
    int32_t count = 0;
    for (size_t at = 0; map_next(&brokers_image(world)->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            count += ids_has(&topic->partitions[i].replicas, id);
    return count;
}

/* ---- B1 ---- */

static bool is_out(const struct balancer_truth *truth, const struct meta_partition *state, int32_t id)
{
    return id == truth->lost || (truth->world->machines[id].keeps_flaw && ids_has(&state->offline, id));
}

static bool has_spare(const struct balancer_truth *truth, const struct meta_partition *state)
{
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&brokers_image(truth->world)->brokers, &at, &broker);)
        if (broker->info.id != truth->lost && !broker->info.removing &&
            !ids_has(&state->replicas, broker->info.id))
            return true;
    return false;
}

/* A move never leaves too few replicas in sync for writes, and a balancer that is off repairs none. */
static bool awaits_repair(const struct balancer_truth *truth, const struct meta_partition *state)
{
    const struct plan *plan = &truth->world->plan;
    int32_t min_isr = plan->min_isr;
    int32_t staying = state->isr.count;
    for (int32_t i = 0; i < state->removing.count; i++)
        staying -= ids_has(&state->isr, state->removing.ids[i]);

    return !plan->balancer.is_enabled && staying < min_isr && staying < meta_target(state).count;
}

/* Returns NULL if nothing is left that the cluster can do for the partition. */
static const char *find_lack(const struct balancer_truth *truth, const struct topic *topic,
                             const struct meta_partition *state)
{
    const struct image *image = brokers_image(truth->world);
    int32_t out = 0, removing = 0, wanted = image_wanted_factor(image, str_of(topic->name));
    for (int32_t i = 0; i < state->replicas.count; i++) {
        const struct meta_broker *broker = image_broker(image, state->replicas.ids[i]);
        out += is_out(truth, state, state->replicas.ids[i]);
        removing += broker && broker->removing;
    }

    bool is_manual = meta_is_moving(state) && state->move_reason == MOVE_MANUAL;
    if (out && (state->leader < 0 || excused(is_manual, "B1: a manual reassignment has a lost replica")))
        return NULL;
    if (state->isr.count + out < state->replicas.count)
        return "has a replica that is not in sync";
    if (meta_is_moving(state))
        return out && (!has_spare(truth, state) ||
                       excused(awaits_repair(truth, state),
                               "B1: a move needs a repair, and the balancer is off"))
                   ? NULL
                   : "is still moving";
    if (wanted && wanted < state->replicas.count)
        return "has more replicas than a client has asked for";

    if (!has_spare(truth, state))
        return NULL;
    if (out && truth->world->plan.balancer.is_enabled)
        return "keeps a replica on a lost broker or a failed disk";
    if (removing)
        return "keeps a replica on a broker that is being removed";
    return wanted > state->replicas.count ? "has fewer replicas than a client has asked for" : NULL;
}

static bool topic_is_done(const struct balancer_truth *truth, const struct topic *topic, struct buf *why)
{
    int32_t wanted = image_wanted_factor(brokers_image(truth->world), str_of(topic->name)), changed = 0;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct meta_partition *state = &topic->partitions[i];
        const char *lack = find_lack(truth, topic, state);
        if (lack) {
            buf_printf(why, "%s-%d %s", topic->name, i, lack);
            return false;
        }
        changed += state->replicas.count == wanted && !meta_is_moving(state);
    }

    if (changed == topic->partition_count)
        buf_printf(why, "%s has its %d replicas, and the change does not end", topic->name, wanted);
    return changed < topic->partition_count;
}

static bool brokers_are_done(const struct balancer_truth *truth, struct buf *why)
{
    const struct world *world = truth->world;
    const struct image *image = brokers_image(world);

    for (int id = world->plan.nodes - world->plan.brokers + 1; id <= world->plan.nodes; id++)
        if (image_broker_alive(image, id) == (id == truth->lost)) {
            buf_printf(why, "n%d is %s", id, id == truth->lost ? "not fenced" : "fenced");
            return false;
        }

    const struct meta_broker *lost = image_broker(image, truth->lost);
    bool is_due = lost && lost->removing && lost->id > world->plan.controllers &&
                  !balancer_goals_replicas_on(world, lost->id);
    if (is_due)
        buf_printf(why, "n%d is removed, empty and down, and stays registered", lost->id);
    return !is_due;
}

static bool is_done(const struct balancer_truth *truth, struct buf *why)
{
    const struct topic *topic;
    why->size = 0;

    for (size_t at = 0; map_next(&brokers_image(truth->world)->topics, &at, &topic);)
        if (!topic_is_done(truth, topic, why))
            return false;
    return brokers_are_done(truth, why);
}

void balancer_goals_await(struct balancer_truth *truth)
{
    struct world *world = truth->world;
    struct patience patience = {0};
    struct buf why = {0};

    while (!is_done(truth, &why)) {
        if (is_exhausted(world, &patience))
            world_fail(world, "B1", "the faults have ended, and %.*s", (int)why.size, (char *)why.data);
        world_run(world, world->now_us + BALANCER_STEP_US);
    }
    buf_free(&why);
}

void balancer_goals_check_spread(struct balancer_truth *truth)
{
    const struct world *world = truth->world;
    const struct image *image = brokers_image(world);
    const struct topic *topic;
    struct id_list all = {0};
    int32_t replicas = 0;
    if (!world->plan.balancer.is_enabled)
        return;

    for (int id = world->plan.nodes - world->plan.brokers + 1; id <= world->plan.nodes; id++) {
        ids_add(&all, id);
        replicas += balancer_goals_replicas_on(world, id);
    }
    for (int32_t i = 0; i < all.count; i++)
        if (!balancer_goals_replicas_on(world, all.ids[i]) &&
            !excused(replicas < 2 * all.count, "B1: a broker is empty in a cluster with few replicas"))
            world_fail(world, "B1", "n%d stays empty, and the others have %d replicas", all.ids[i], replicas);

    int32_t racks = balancer_racks_count(image, &all);
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct id_list *ids = &topic->partitions[i].replicas;
            if (balancer_racks_count(image, ids) < (racks < ids->count ? racks : ids->count))
                world_fail(world, "B1", "the %d replicas of %s-%d stay in %d of %d racks", ids->count,
                           topic->name, i, balancer_racks_count(image, ids), racks);
        }
}

/* ---- B2 ---- */

int64_t balancer_goals_rest_us(const struct world *world)
{
    const struct plan *plan = &world->plan;
    return (int64_t)(balancer_plan_rack_threshold_ms(plan) + 4 * plan->heartbeat_ms) * 1000 + PLANNING_US;
}

static bool is_moving(const struct image *image)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (topic->partitions[i].move_reason != MOVE_MANUAL)
                return true;
    return false;
}

void balancer_goals_await_rest(struct balancer_truth *truth)
{
    struct world *world = truth->world;
    const struct image *image = brokers_image(world);
    int64_t first = truth->started, seen = first, moved_us = world->now_us;
    int64_t most = MOVES_PER_REPLICA * image->partition_count * (world->plan.replicas + 1);
    struct patience patience = {0};

    while (world->now_us < moved_us + balancer_goals_rest_us(world)) {
        world_run(world, world->now_us + BALANCER_STEP_US);
        if (truth->started > seen)
            patience.until_us = 0;
        if (truth->started > seen || is_moving(image))
            moved_us = world->now_us;
        seen = truth->started;

        if (seen - first > most)
            world_fail(world, "B2",
                       "the moves do not stop: %lld of them for %lld partitions in a calm cluster",
                       (long long)(seen - first), (long long)image->partition_count);
        if (is_exhausted(world, &patience))
            world_fail(world, "B2", "a move does not end in a calm cluster");
    }
}
