/*
 * lost_files.c - a replica's files are removed, cut short, moved or copied by hand; see rare.h.
 *
 * This happens on a healthy cluster while the node is down, and only while two other replicas are in sync.
 * Records are taken only from below the recovery point on the disk, so there is evidence of their loss. They
 * count as bit rot: by S4 the log keeps its flushed records or reports corruption.
 */
#include "tests/sim/broker.h"
#include "tests/sim/faults.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/storage/spoil.h"

#include <stdio.h>

enum { ROUNDS = 2, SETTLE_US = 500000 };

/* The first ones are those of enum record_loss. */
enum mishap { HAS_BAD_ID = RECORD_LOSSES, IS_MOVED, IS_COPIED, MISHAPS };

static const char *const mishap_names[MISHAPS] = {
    "loses all its segments",           "loses its last segment", "loses the end of its last segment",
    "gets a flipped bit in a topic id", "is moved by hand",       "is copied to the other log directory"};

/* The file has the id twice. */
static bool flip_topic_id(struct world *world, struct inode *dir)
{
    struct inode *file = map_get_str(&dir->names, STR("partition.metadata"));
    if (!file || !file->cache.size)
        return false;

    size_t pos = rare_draw(world, file->cache.size);
    file->platter.data[pos] = file->cache.data[pos] ^= (uint8_t)(1 << rare_draw(world, 8));
    return true;
}

static bool copy_to_other_dir(const struct victim *victim, struct inode *dir, bool removes)
{
    struct sim_disk *disk = &victim->machine->disk;
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s%s", strcmp(victim->log_dir, "/data") == 0 ? "/more" : "/data",
             strrchr(victim->path, '/'));
    if (sim_disk_find(disk, path))
        return false;

    sim_disk_replace(disk, path, sim_disk_copy(disk, dir));
    if (removes)
        sim_disk_replace(disk, victim->path, NULL);
    return true;
}

static void strike(struct world *world, const struct victim *victim)
{
    struct inode *dir = victim_dir(victim);
    enum mishap mishap = (enum mishap)rare_draw(world, world->plan.disks > 1 ? MISHAPS : IS_MOVED);
    bool has_struck;
    if (!dir)
        return;

    sim_disk_write_back(&victim->machine->disk);
    if (mishap >= IS_MOVED)
        has_struck = copy_to_other_dir(victim, dir, mishap == IS_MOVED);
    else if (mishap == HAS_BAD_ID)
        has_struck = flip_topic_id(world, dir);
    else
        has_struck = victim_lose_records(victim, (enum record_loss)mishap);

    if (has_struck) {
        world_say(world, "--- %s of %s %s", victim->path, victim->machine->host, mishap_names[mishap]);
        rare_exercise(world, WITH_LOST_FILES);
    }
}

void lost_files_ending(struct world *world, void (*get_well)(struct world *world))
{
    /* With bit rot, S4 would tolerate a log that has become shorter. */
    if (!plan_has(&world->plan, WITH_LOST_FILES) || world->plan.faults[FAULT_ROT])
        return;

    for (int round = 0; round < ROUNDS; round++) {
        struct victim victim = {0};
        get_well(world);
        if (!victim_choose(world, victim_has_spares, &victim) || !faults_may_lose_records(world))
            continue;

        spoil_take_down(world, victim.machine, rare_draw(world, 3) > 0);
        strike(world, &victim);
        broker_start(victim.machine);
        world_run(world, world->now_us + SETTLE_US);
    }
    get_well(world);
}
