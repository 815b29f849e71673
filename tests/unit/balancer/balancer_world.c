/* balancer_world.c - see balancer_world.h. */
#include "tests/unit/balancer/balancer_world.h"

#include "broker/core/balancer/plan.h"

#include <criterion/criterion.h>

enum { HEARTBEAT_MS = 1000, PAGE_REPLICAS = 16, PENDING_STEPS_MAX = 300 };

struct balancer_world world;

static int32_t partition_count(void)
{
    const struct topic *topic = image_topic(cluster.controller->image, STR("t"));
    return topic ? topic->partition_count : 0;
}

static bool is_up(int32_t id)
{
    return image_broker_alive(cluster.controller->image, id) && !world.is_down[id];
}

void world_config(const char *key, const char *value)
{
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", key, CONFIG_SET, value), KE_NONE);
}

void world_begin(int32_t count, const char *const *racks)
{
    cluster = (struct cluster){0};
    world = (struct balancer_world){.bytes_per_step = 64 * WORLD_MIB};
    for (int32_t id = 0; id < CLUSTER_MAX; id++)
        world.disk_bytes[id] = WORLD_MIB * 100 * 1024;

    cluster_begin(count, racks);
    world_config("balancer.enable", "true");
    world.balancer = balancer_new(cluster.controller, cluster.now_ms);
}

void world_end(void)
{
    balancer_free(world.balancer);
    cluster_end();
}

void world_create(int32_t partitions, int16_t replicas, const int32_t *assignment, int64_t size)
{
    cluster_create_t(partitions, replicas);
    for (int32_t i = 0; i < partitions; i++) {
        if (assignment)
            cr_assert_eq(cluster_reassign(i, assignment, replicas), KE_NONE);
        while (meta_is_moving(cluster_partition(i))) {
            struct id_list all = cluster_partition(i)->replicas;
            cr_assert_eq(cluster_alter_isr(i, all.ids, all.count), KE_NONE);
        }

        world.sizes[i] = size;
        for (int32_t slot = 0; slot < replicas; slot++)
            world.copied[i][cluster_partition(i)->replicas.ids[slot]] = size;
    }
}

void world_stop(int32_t id)
{
    world.is_down[id] = true;
    controller_fence(cluster.controller, id, "the test has stopped it");
}

void world_start(int32_t id, const char *rack)
{
    bool is_known = image_broker(cluster.controller->image, id) != NULL;
    int64_t now_ms = cluster.now_ms + 1;

    cluster_start(id, rack, is_known ? cluster_epoch(id) : -1);
    cluster.now_ms = now_ms;
    cluster_beat(id, false);
    world.is_down[id] = false;
}

void world_fail_over(void)
{
    struct controller *old = cluster.controller;
    balancer_free(world.balancer);
    cluster.controller = controller_new(controller_policies, old->image, &cluster.config, 0, &cluster.logger,
                                        1, cluster.now_ms);
    cluster.controller->wall_ms = old->wall_ms;
    controller_free(old);
    world.balancer = balancer_new(cluster.controller, cluster.now_ms);
}

/* ---- brokers ---- */

int32_t world_replicas_on(int32_t id)
{
    int32_t count = 0;
    for (int32_t i = 0; i < partition_count(); i++)
        count += ids_has(&cluster_partition(i)->replicas, id);
    return count;
}

int64_t world_used_bytes(int32_t id)
{
    int64_t bytes = world.foreign_bytes[id];
    for (int32_t i = 0; i < partition_count(); i++)
        bytes += world.copied[i][id];
    return bytes;
}

int32_t world_moving_count(void)
{
    int32_t count = 0;
    for (int32_t i = 0; i < partition_count(); i++)
        count += meta_is_moving(cluster_partition(i));
    return count;
}

static void report(int32_t id)
{
    struct broker_heartbeat_request request = {.broker_id = id, .usage_total = -1};
    reported_disk disk = {
        world.disk_bytes[id], world.disk_bytes[id] - world_used_bytes(id), 0, true, false, 0};
    reported_replica replicas[WORLD_PARTITIONS_MAX];
    int32_t count = 0, first;

    cluster_beat(id, false);
    for (int32_t i = 0; i < partition_count(); i++)
        if (ids_has(&cluster_partition(i)->replicas, id))
            replicas[count++] = (reported_replica){cluster_partition(i)->topic_id, i, world.copied[i][id], 0,
                                                   ids_has(&cluster_partition(i)->isr, id)};

    while ((first = balancer_on_heartbeat(world.balancer, &request, cluster.now_ms)) >= 0) {
        request.usage_total = count;
        request.usage_first = first;
        request.usage_disks.items = &disk;
        request.usage_disks.count = 1;
        request.usage_replicas.items = replicas + first;
        request.usage_replicas.count = count - first < PAGE_REPLICAS ? count - first : PAGE_REPLICAS;
    }
}

static void copy(int32_t index, int32_t id)
{
    const struct meta_partition *state = cluster_partition(index);
    int64_t *copied = &world.copied[index][id], left = world.sizes[index] - *copied;
    if (!ids_has(&state->replicas, id))
        *copied = 0;
    if (!ids_has(&state->replicas, id) || ids_has(&state->isr, id) || ids_has(&state->offline, id) ||
        state->leader < 0 || !is_up(id))
        return;

    int64_t bytes = left < world.bytes_per_step ? left : world.bytes_per_step;
    *copied += bytes;
    world.copied_bytes += bytes;
    if (*copied < world.sizes[index])
        return;

    struct id_list isr = state->isr;
    ids_add(&isr, id);
    cr_assert_eq(cluster_alter_isr(index, isr.ids, isr.count), KE_NONE);
}

/* ---- steps ---- */

static void check_change(const struct meta_partition *before, const struct meta_partition *after)
{
    if (before->partition_epoch == after->partition_epoch || ids_eq(&before->replicas, &after->replicas))
        return;

    cr_assert_geq(before->leader, 0, "a partition without a leader has moved");
    cr_assert_geq(after->leader, 0);
    cr_assert(!meta_is_moving(before) || before->move_reason != MOVE_MANUAL, "a manual move was touched");
    if (!image_wanted_factor(cluster.controller->image, STR("t")) && before->move_reason != MOVE_REPLICATION)
        cr_assert_eq(meta_target(before).count, meta_target(after).count, "the factor has changed");

    for (int32_t i = 0; i < after->adding.count; i++)
        world.started_count += !ids_has(&before->adding, after->adding.ids[i]);
}

static void count_moves_in(void)
{
    for (int32_t id = 1; id < CLUSTER_MAX; id++) {
        int32_t count = 0;
        for (int32_t i = 0; i < partition_count(); i++) {
            const struct meta_partition *state = cluster_partition(i);
            count += state->move_reason && state->leader >= 0 && ids_has(&state->adding, id) &&
                     !ids_has(&state->isr, id);
        }
        world.most_moves_in = count > world.most_moves_in ? count : world.most_moves_in;
    }
}

static void tick(void)
{
    struct topic *before =
        partition_count() ? topic_ref(image_topic(cluster.controller->image, STR("t"))) : NULL;
    cluster.controller->voters = world.voters.all;
    balancer_tick(world.balancer, cluster.now_ms);
    for (int32_t i = 0; before && i < before->partition_count; i++)
        check_change(&before->partitions[i], cluster_partition(i));
    bool has_changed = before != image_topic(cluster.controller->image, STR("t"));
    topic_unref(before);

    struct balancer_plan *plan = balancer_begin_plan(world.balancer, cluster.now_ms);
    if (plan) {
        balancer_plan_run(plan);
        balancer_take_plan(world.balancer, plan, cluster.now_ms);
    }
    balancer_check(world.balancer);
    if (has_changed)
        count_moves_in();
}

static void step(void)
{
    int64_t before_ms = cluster.now_ms;
    cluster.now_ms += WORLD_STEP_MS;
    cluster.controller->wall_ms += WORLD_STEP_MS;
    cluster.controller->decided.records.size = 0;
    cluster.controller->decided.count = 0;

    for (int32_t id = 1; id < CLUSTER_MAX; id++)
        if (is_up(id) && !world.is_silent[id] && before_ms / HEARTBEAT_MS != cluster.now_ms / HEARTBEAT_MS)
            report(id);
    for (int32_t i = 0; i < world.voters.all.count; i++)
        if (is_up(world.voters.all.ids[i]) && !world.is_silent[world.voters.all.ids[i]])
            world.voters.caught_up_ms[i] = cluster.now_ms;

    const struct topic *topic = image_topic(cluster.controller->image, STR("t"));
    for (int32_t i = 0; topic && i < topic->partition_count; i++)
        for (int32_t id = 1; id < CLUSTER_MAX; id++)
            if (ids_has(&topic->partitions[i].replicas, id) ? !ids_has(&topic->partitions[i].isr, id)
                                                            : world.copied[i][id] > 0)
                copy(i, id);
    tick();
}

void world_run(int64_t ms)
{
    for (int64_t left = ms; left > 0; left -= WORLD_STEP_MS)
        step();
}

/* ---- requests ---- */

struct alter_balancer_response world_alter(struct alter_balancer_request request)
{
    for (int steps = 0;; steps++) {
        struct alter_balancer_response *response = wire_new(&cluster.arena, alter_balancer_response);
        cr_assert_lt(steps, PENDING_STEPS_MAX, "the request stays pending");

        balancer_alter(world.balancer, &(struct balancer_call){&world.voters, &cluster.arena, cluster.now_ms},
                       &request, response);
        if (!response->is_pending)
            return *response;
        step();
    }
}

struct describe_balancer_response world_status(void)
{
    struct describe_balancer_response *response = wire_new(&cluster.arena, describe_balancer_response);
    balancer_describe(world.balancer, &(struct balancer_call){&world.voters, &cluster.arena, cluster.now_ms},
                      WORLD_PARTITIONS_MAX, response);
    return *response;
}

bool world_has_stall(const char *cause)
{
    struct describe_balancer_response status = world_status();
    for (int32_t i = 0; i < status.stalls.count; i++)
        if (str_is(status.stalls.items[i].cause, cause))
            return true;
    return false;
}
