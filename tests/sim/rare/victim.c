/* victim.c - chooses a replica, and takes files or records from it; see rare.h. */
#include "tests/sim/broker.h"
#include "tests/sim/excuses.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/storage/spoil.h"

#include <stdio.h>

bool victim_has_spares(const struct world *world, const struct partition *partition)
{
    (void)world;
    return partition->state.isr.count >= 3 && partition->isr.min >= 2;
}

bool victim_choose(struct world *world,
                   bool (*fits)(const struct world *world, const struct partition *partition),
                   struct victim *victim)
{
    struct machine *machine =
        &world->machines[world->plan.nodes - (int)rare_draw(world, (uint64_t)world->plan.brokers)];
    const struct node *node = broker_node(machine);
    const struct partition *partition;
    uint64_t count = 0;

    for (size_t at = 0; node && map_next(&node->replicas.partitions, &at, &partition);) {
        struct place place = {partition->topic_id, partition->index};
        if (!partition->log || !fits(world, partition) || truth_is_deleted(world, place) ||
            rare_draw(world, ++count))
            continue;

        *victim = (struct victim){.machine = machine, .place = place};
        snprintf(victim->topic, sizeof victim->topic, "%s", partition->topic);
        snprintf(victim->log_dir, sizeof victim->log_dir, "%s", partition->dir->path);
        snprintf(victim->path, sizeof victim->path, "%s", partition->log->dir);
    }
    return count > 0;
}

struct inode *victim_dir(const struct victim *victim)
{
    return (struct inode *)(uintptr_t)sim_disk_find(&victim->machine->disk, victim->path);
}

void victim_remove_files(const struct victim *victim, int64_t first, int64_t last, const char *ending)
{
    struct inode *dir = victim_dir(victim), *inode;
    struct str name;

    for (size_t at = 0; map_next_key(&dir->names, &at, &name, &inode);) {
        char text[SEGMENT_PATH_MAX];
        text_join(text, sizeof text, name, "");
        int64_t offset = segment_name_offset(text);
        if (offset < first || offset > last || !text_ends_with(text, ending))
            continue;

        /* A running node takes its log directory for failed if a file that it is writing is gone. */
        bool is_of_cleaner = text_ends_with(text, ".cleaned") || text_ends_with(text, ".swap");
        if (excused(is_of_cleaner && broker_node(victim->machine), "S0: a running cleaner keeps its files"))
            continue;

        map_remove_str(&dir->names, str_of(text));
        map_remove_str(&dir->platter_names, str_of(text));
    }
}

void victim_note_rot(const struct victim *victim)
{
    struct truth *truth = victim->machine->world->truth;

    truth->rot = (struct spot){.machine = victim->machine->number, .place = victim->place};
    vec_push(&truth->rotted, victim->place);
    victim->machine->had_rot = true;
}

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

bool victim_lose_records(const struct victim *victim, enum record_loss loss)
{
    struct world *world = victim->machine->world;
    struct inode *file = NULL;
    struct record_batch first;
    int64_t base = find_last_segment(victim_dir(victim), &file);
    if (base < 0 || batch_view(file->cache.data, file->cache.size, &first) ||
        base < truth_start(world, victim->place) ||
        batch_next_offset(&first) >
            spoil_recovery_point(victim->machine, victim->log_dir, victim->topic, victim->place.index))
        return false;

    if (loss == IS_CUT_SHORT)
        file->cache.size = file->platter.size = rare_draw(world, (uint64_t)first.size);
    else
        victim_remove_files(victim, loss == LOSES_ALL ? 0 : base, INT64_MAX, "");

    victim_note_rot(victim);
    return true;
}
