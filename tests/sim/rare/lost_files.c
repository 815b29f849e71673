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

enum mishap { LOSES_ALL, LOSES_LAST, IS_CUT_SHORT, HAS_BAD_ID, IS_MOVED, IS_COPIED, MISHAPS };

static const char *const mishap_names[MISHAPS] = {
    "loses all its segments",           "loses its last segment", "loses the end of its last segment",
    "gets a flipped bit in a topic id", "is moved by hand",       "is copied to the other log directory"};

struct victim {
    struct machine *machine;
    struct place place;
    char topic[64];
    char log_dir[16];
    char path[SEGMENT_PATH_MAX];
};

static bool choose_victim(struct world *world, struct victim *victim)
{
    struct machine *machine =
        &world->machines[world->plan.nodes - (int)rare_draw(world, (uint64_t)world->plan.brokers)];
    const struct node *node = broker_node(machine);
    const struct partition *partition;
    uint64_t count = 0;

    for (size_t at = 0; node && map_next(&node->replicas.partitions, &at, &partition);) {
        struct place place = {partition->topic_id, partition->index};
        bool has_spares = partition->state.isr.count >= 3 && partition->isr.min >= 2;
        if (!partition->log || !has_spares || truth_is_deleted(world, place) || rare_draw(world, ++count))
            continue;

        *victim = (struct victim){.machine = machine, .place = place};
        snprintf(victim->topic, sizeof victim->topic, "%s", partition->topic);
        snprintf(victim->log_dir, sizeof victim->log_dir, "%s", partition->dir->path);
        snprintf(victim->path, sizeof victim->path, "%s", partition->log->dir);
    }
    return victim->machine != NULL;
}

/* ---- segments ---- */

/* Returns its base offset, or -1. */
static int64_t find_last_segment(const struct inode *dir, struct inode **file)
{
    int64_t last = -1;
    struct inode *inode;
    struct str name;

    for (size_t at = 0; map_next_key(&dir->names, &at, &name, &inode);) {
        char text[SEGMENT_PATH_MAX];
        text_join(text, sizeof text, name, "");
        if (text_ends_with(text, ".log") && segment_name_offset(text) > last) {
            last = segment_name_offset(text);
            *file = inode;
        }
    }
    return last;
}

static void remove_segments(struct inode *dir, int64_t from)
{
    struct inode *inode;
    struct str name;

    for (size_t at = 0; map_next_key(&dir->names, &at, &name, &inode);) {
        char text[SEGMENT_PATH_MAX];
        text_join(text, sizeof text, name, "");
        if (segment_name_offset(text) < from)
            continue;

        map_remove_str(&dir->names, str_of(text));
        map_remove_str(&dir->platter_names, str_of(text));
    }
}

/* Returns false if no checkpoint shows that the last segment had records. */
static bool take_records(const struct victim *victim, struct inode *dir, enum mishap mishap)
{
    struct world *world = victim->machine->world;
    struct inode *file = NULL;
    struct record_batch first;
    int64_t base = find_last_segment(dir, &file);
    if (base < 0 || batch_view(file->cache.data, file->cache.size, &first) ||
        base < truth_start(world, victim->place) ||
        batch_next_offset(&first) >
            spoil_recovery_point(victim->machine, victim->log_dir, victim->topic, victim->place.index))
        return false;

    if (mishap == IS_CUT_SHORT)
        file->cache.size = file->platter.size = rare_draw(world, (uint64_t)first.size);
    else
        remove_segments(dir, mishap == LOSES_ALL ? 0 : base);

    world->truth->rot = (struct spot){.machine = victim->machine->number, .place = victim->place};
    vec_push(&world->truth->rotted, victim->place);
    victim->machine->had_rot = true;
    return true;
}

/* ---- the directory ---- */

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
    struct inode *dir = (struct inode *)(uintptr_t)sim_disk_find(&victim->machine->disk, victim->path);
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
        has_struck = take_records(victim, dir, mishap);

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
        if (!choose_victim(world, &victim) || !faults_may_lose_records(world))
            continue;

        spoil_take_down(world, victim.machine, rare_draw(world, 3) > 0);
        strike(world, &victim);
        broker_start(victim.machine);
        world_run(world, world->now_us + SETTLE_US);
    }
    get_well(world);
}
