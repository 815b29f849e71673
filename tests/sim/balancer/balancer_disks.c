/*
 * balancer_disks.c - disks of limited size, and whether moves respect their limit (B4); see balancer.h.
 *
 * A disk holds the segments of its replicas, also those that wait for deletion, and the bytes of another
 * program. It never shows more than SLACK_PERCENT above the limit, so producers go on: log_dirs.h has disks
 * that are really full.
 *
 * While producers write, a disk can pass the limit through no fault of a move. Then B4 only forbids a target
 * that has been above the limit from the start. The exact check counts the records that were committed before
 * the sizes in the controller's plan were measured.
 *
 *   B4  no move goes to a broker whose disks have always been above the limit; while no client writes, none
 *       takes a disk over it
 */
#include "tests/sim/balancer/balancer.h"

#include "storage/log_dir.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"

enum { SLACK_PERCENT = 20, RELIEF_PERCENT = 5, DISK_MIN = 256 << 10 };

static const char *const paths[LOG_DIRS_MAX] = {"/data", "/more"};

static int dir_of(const char *path)
{
    return strncmp(path, paths[1], strlen(paths[1])) == 0;
}

static bool is_segment(struct str name)
{
    static const char suffix[] = ".log";
    enum { DIGITS = 20 };
    return name.size >= DIGITS + (int32_t)strlen(suffix) &&
           memcmp(name.data + DIGITS, suffix, strlen(suffix)) == 0;
}

static int64_t segment_bytes_in(const struct inode *dir)
{
    const struct inode *inode;
    struct str name;
    int64_t bytes = 0;

    for (size_t at = 0; dir && map_next_key(&dir->names, &at, &name, &inode);)
        if (inode->is_dir && !str_is(name, METADATA_TOPIC "-0"))
            bytes += segment_bytes_in(inode);
        else if (is_segment(name))
            bytes += (int64_t)inode->cache.size;
    return bytes;
}

static int64_t used_bytes(const struct machine *machine, int dir)
{
    verify(dir < LOG_DIRS_MAX);
    return segment_bytes_in(sim_disk_find(&machine->disk, paths[dir]));
}

int64_t balancer_disks_used(const struct world *world)
{
    int64_t bytes = 0;
    for (int id = 1; id <= world->plan.nodes; id++)
        bytes += segment_bytes_in(world->machines[id].disk.root);
    return bytes;
}

static int64_t percent_of(int64_t total, int percent)
{
    return total * percent / 100;
}

static void measure(const struct machine *machine, const char *path, int64_t *total, int64_t *free_bytes)
{
    const struct world *world = machine->world;
    const struct limited_disks *disks = &world->truth->balancer->disks[machine->number];
    if (!disks->total)
        return;

    int64_t used = used_bytes(machine, dir_of(path)) + disks->foreign[dir_of(path)];
    int64_t most = percent_of(disks->total, world->plan.balancer.disk_percent + SLACK_PERCENT);
    *total = disks->total + dir_of(path); /* Directories of the same size count as one file system. */
    *free_bytes = *total - (used < most ? used : most);
}

void balancer_disks_attach(struct machine *machine)
{
    if (machine->world->truth->balancer)
        machine->disk.measure = measure;
}

/* ---- sizes ---- */

void balancer_disks_crowd(struct balancer_truth *truth, int id)
{
    struct world *world = truth->world;
    struct limited_disks *disks = &truth->disks[id];
    world_say(world, "--- another program takes the disks of n%d above the limit", id);

    for (int dir = 0; dir < world->plan.disks; dir++) {
        int percent = world->plan.balancer.disk_percent + (int)world_between(world, 1, RELIEF_PERCENT);
        int64_t foreign = percent_of(disks->total, percent) - used_bytes(&world->machines[id], dir);
        disks->foreign[dir] = foreign > 0 ? foreign : 0;
    }
}

/* The disks of one seed differ in size by up to a half. */
void balancer_disks_begin(struct balancer_truth *truth)
{
    struct world *world = truth->world;
    const struct balancer_plan *plan = &world->plan.balancer;

    for (int id = 1; plan->disk_bytes && id <= world->plan.nodes; id++)
        truth->disks[id].total = plan->disk_bytes * world_between(world, 2, 3) / 2;
    if (plan->crowded)
        balancer_disks_crowd(truth, plan->crowded);
}

void balancer_disks_enlarge(struct balancer_truth *truth)
{
    truth->sizes_stand = false;
    memset(truth->disks, 0, sizeof truth->disks);
}

/* A directory that the operator has once asked for is taken whatever its load. A restart forgets that too. */
static void forget_wanted_dirs(struct world *world)
{
    for (int id = 1; id <= world->plan.nodes; id++) {
        struct node *node = broker_node(&world->machines[id]);
        if (!node || !node->replicas.wanted_dirs.count)
            continue;

        excuses_note("B4: a broker forgot the log directories that a client had asked for");
        map_free(&node->replicas.wanted_dirs);
    }
}

void balancer_disks_tighten(struct balancer_truth *truth)
{
    struct world *world = truth->world;
    int64_t most = 0;
    forget_wanted_dirs(world);
    for (int id = 1; id <= world->plan.nodes; id++)
        for (int dir = 0; dir < world->plan.disks; dir++) {
            int64_t used = used_bytes(&world->machines[id], dir);
            most = used > most ? used : most;
        }

    int64_t total = DISK_MIN + 2 * most * 100 / world->plan.balancer.disk_percent;
    int64_t limit = percent_of(total, world->plan.balancer.disk_percent);
    for (int id = 1; id <= world->plan.nodes; id++) {
        int64_t room_most = world_draw(world, 2) ? most / 4 : most + percent_of(total, RELIEF_PERCENT);
        truth->disks[id].total = total;
        for (int dir = 0; dir < world->plan.disks; dir++) {
            int64_t room = world_between(world, 0, room_most);
            truth->disks[id].foreign[dir] = limit - used_bytes(&world->machines[id], dir) - room;
            world_say(world, "--- %s of n%d has %lld bytes, and %lld left below the limit", paths[dir], id,
                      (long long)total, (long long)room);
        }
    }
}

/* ---- B4 ---- */

void balancer_disks_note_sizes(struct balancer_truth *truth)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&brokers_image(truth->world)->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            struct place place = {topic->id, i};
            balancer_truth_partition(truth, place)->still_end = truth_end(truth->world, place);
        }
    truth->sizes_stand = true;
}

void balancer_disks_check_start(const struct balancer_truth *truth, const char *name, int32_t id)
{
    const struct world *world = truth->world;
    if (id == world->plan.balancer.crowded && !world->mended)
        world_fail(world, "B4", "%s moves to n%d, whose disks have always been above the limit", name, id);
}

static int64_t still_bytes(struct balancer_truth *truth, const struct machine *machine,
                           const struct partition *replica)
{
    int64_t end =
        balancer_truth_partition(truth, (struct place){replica->topic_id, replica->index})->still_end;
    int64_t bytes = 0;
    struct log_walk walk;

    log_walk_init(&walk, machine, replica->log, replica->log->start_offset);
    while (log_walk_next(&walk) && walk.batch.base_offset < end)
        bytes += walk.batch.size;
    return bytes;
}

void balancer_disks_check_end(struct balancer_truth *truth, struct place place, int32_t id)
{
    const struct world *world = truth->world;
    const struct machine *machine = &world->machines[id];
    const struct node *node = broker_node(machine);
    const struct partition *moved = node ? replicas_find(&node->replicas, place.topic_id, place.index) : NULL;
    /* Sizes are reported late, so the limit holds only while no client writes. */
    if (excused(!truth->sizes_stand, "B4: a move ended while sizes could change") || !moved || !moved->log ||
        !still_bytes(truth, machine, moved))
        return;

    const struct partition *replica;
    int64_t used = truth->disks[id].foreign[dir_of(moved->dir->path)];
    for (size_t at = 0; map_next(&node->replicas.partitions, &at, &replica);)
        if (replica->log && replica->dir == moved->dir)
            used += still_bytes(truth, machine, replica);

    int64_t limit = percent_of(truth->disks[id].total, world->plan.balancer.disk_percent);
    if (used > limit + 1)
        world_fail(world, "B4", "the move of %s-%d takes %s of %s to %lld bytes; the limit is %lld",
                   moved->topic, moved->index, moved->dir->path, machine->host, (long long)used,
                   (long long)limit);
}
