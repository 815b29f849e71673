/* log_dirs.c - see log_dirs.h. */
#include "tests/sim/replica/log_dirs.h"

#include "tests/sim/balancer/balancer.h"
#include "tests/sim/client.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"

enum { FULL_US = 8000000, MOVE_US = 1500000, CALL_MS = 8000 };

static const char *const paths[] = {"/data", "/more"};

static int64_t chaos_left_us(const struct world *world)
{
    return (int64_t)world->plan.chaos_ms * 1000 - world->now_us;
}

void log_dirs_lose_replica(struct machine *machine, struct str name)
{
    for (size_t i = 0; i < countof(paths); i++) {
        struct inode *dir = (struct inode *)(uintptr_t)sim_disk_find(&machine->disk, paths[i]);
        if (dir) {
            map_remove_str(&dir->platter_names, name);
            map_remove_str(&dir->names, name);
        }
    }
}

/* ---- full disks ---- */

static void on_fill(struct timer *timer);

static void on_space(struct timer *timer)
{
    struct world *world = container_of(timer, struct world, fill);
    world_say(world, "--- all disks have space again");

    for (int i = 1; i <= world->plan.nodes; i++) {
        struct flaw *flaw = &world->machines[i].flaw;
        if (flaw->kind != FLAW_FULL && flaw->kind != FLAW_SCARCE)
            continue;
        if (flaw->kind == FLAW_FULL && flaw->struck && world->machines[i].told)
            world_exercise(world, WITH_FULL_DISKS);
        flaw->mended = true;
        flaw->lasts = false;
    }

    timer->fire = on_fill;
    timer_set(&world->events, timer, world->now_us + world_between(world, 1, 2 * FULL_US));
}

static void fill(struct world *world, struct machine *machine)
{
    struct flaw *flaw = &machine->flaw;
    bool has_reserve = world_draw(world, 2);

    flaw->where = paths[world->plan.disks > 1 ? world_draw(world, countof(paths)) : 0];
    flaw->at = has_reserve ? 0 : flaw->seen + world_between(world, 1, 10);
    flaw->struck = has_reserve;
    flaw->lasts = true;
    flaw->mended = false;
    world_say(world, "--- %s of %s is full%s", flaw->where, machine->host,
              has_reserve ? " but for its reserve" : "");
}

static void on_fill(struct timer *timer)
{
    struct world *world = container_of(timer, struct world, fill);
    int64_t left_us = chaos_left_us(world), us = world_between(world, 1, FULL_US);
    if (left_us <= 0)
        return;

    int one = world->plan.nodes - (int)world_draw(world, (uint64_t)world->plan.nodes);
    bool all = world_draw(world, 4) == 0;
    for (int i = 1; i <= world->plan.nodes; i++)
        if ((all || i == one) && world->machines[i].flaw.kind == FLAW_FULL)
            fill(world, &world->machines[i]);

    timer->fire = on_space;
    timer_set(&world->events, timer, world->now_us + (us < left_us ? us : left_us));
}

void log_dirs_fill(struct machine *machine)
{
    struct world *world = machine->world;
    int64_t left_us = chaos_left_us(world), us = world_between(world, 1, FULL_US / 4);
    if (left_us <= 0)
        return;

    fill(world, machine);
    machine->flaw.at = machine->flaw.seen + 1;
    world->fill.fire = on_space;
    timer_set(&world->events, &world->fill, world->now_us + (us < left_us ? us : left_us));
}

/* ---- moves ---- */

static void on_move_response(void *context, enum err err, void *body, struct arena *arena)
{
    const struct machine *machine = context;
    const struct alter_replica_log_dirs_response *response = body;
    (void)arena;
    if (err)
        return;

    int16_t error = response->results.items[0].partitions.items[0].error_code;
    bool is_cordoned =
        error == KE_INVALID_REPLICA_ASSIGNMENT && balancer_truth_may_remove(machine->world, machine->number);
    if (error && !excused(is_cordoned, "A1: a broker that may be being removed rejected a move") &&
        error != KE_REPLICA_NOT_AVAILABLE && !client_error_passes(error))
        world_fail(machine->world, "A1", "AlterReplicaLogDirs fails with %s", kafka_error_name(error));
}

/* Internal and mirrored topics count too. NULL: there is no topic yet. */
static const struct topic *any_topic(struct world *world)
{
    const struct map *topics = &brokers_image(world)->topics;
    const struct topic *topic;
    uint64_t left = topics->count ? world_draw(world, topics->count) : 0;

    for (size_t at = 0; map_next(topics, &at, &topic);)
        if (left-- == 0)
            return topic;
    return NULL;
}

const char *log_dirs_path(int dir)
{
    return paths[dir];
}

void log_dirs_move(struct world *world, const char *topic, int32_t index, int32_t node, int to)
{
    struct client *client = client_admin(world);
    struct alter_replica_log_dirs_request_topic moved = {str_of(topic), {&index, 1}};
    struct alter_replica_log_dirs_request_dir dir = {str_of(paths[to]), {&moved, 1}};

    world_say(world, "admin: move %s-%d on n%d to %s", topic, index, node, dir.path.data);
    peer_call(
        client_peer(client, node),
        &(struct call){on_move_response, &world->machines[node], API_ALTER_REPLICA_LOG_DIRS, 2, CALL_MS},
        &(struct alter_replica_log_dirs_request){.dirs = {&dir, 1}});
    process_wake(&client->process, 1);
}

static void on_move(struct timer *timer)
{
    struct world *world = container_of(timer, struct world, move);
    if (world->mended)
        return;

    struct client *client = client_admin(world);
    const struct topic *topic = any_topic(world);
    if (client && topic) {
        int32_t index = (int32_t)world_draw(world, (uint64_t)topic->partition_count);
        int32_t node = client_any_node(client);
        log_dirs_move(world, topic->name, index, node, (int)world_draw(world, countof(paths)));
    }
    timer_set(&world->events, timer, world->now_us + world_between(world, 1, MOVE_US));
}

void log_dirs_begin(struct world *world)
{
    world->move.fire = on_move;
    if (plan_has(&world->plan, WITH_DISKS))
        timer_set(&world->events, &world->move, MOVE_US);
    if (!plan_has(&world->plan, WITH_FULL_DISKS))
        return;

    for (int i = 1; i <= world->plan.nodes; i++)
        world->machines[i].flaw.kind = FLAW_FULL;
    world->fill.fire = on_fill;
    timer_set(&world->events, &world->fill, world_between(world, 1, chaos_left_us(world) / 2));
}
