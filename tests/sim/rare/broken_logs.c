/*
 * broken_logs.c - a closed segment is removed, or gets a flipped bit in a batch's header; see rare.h.
 *
 * This happens on a healthy cluster, while two other replicas are in sync. A segment is removed while its
 * node runs or is down. The log has to keep a place for it, until it is repaired or fetched again: see
 * rot_stand_in(). The checksum does not cover a batch's offset, length, epoch and magic, so a consumer could
 * not tell such damage, and only followers get it.
 */
#include "tests/sim/broker.h"
#include "tests/sim/faults.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/storage/spoil.h"

#include <stdio.h>

enum { ROUNDS = 2, SETTLE_US = 500000, LOW_OFFSET_BYTE_AT = 7 };

enum damage { LOSES_LOG_FILE, LOSES_ALL_FILES, HAS_BAD_HEADER, DAMAGES };

static const char *const damage_names[DAMAGES] = {"is removed", "is removed with its indexes",
                                                  "gets a flipped bit in a header"};

/* A running node takes a log directory for failed if a segment that it has just written is gone. */
static bool may_break(const struct world *world, const struct partition *partition, size_t number)
{
    const struct plog *log = partition->log;
    const struct segment *segment = log->segments.items[number];
    int64_t end = log->segments.items[number + 1]->base;

    /* After compaction the epochs may begin later. The log then takes their start for its former one. */
    bool is_listed = log->epochs.list.count && log->epochs.list.items[0].offset <= segment->base;

    return segment->size > 0 && is_listed && end <= log->recovery_point && end <= partition->looked_base &&
           segment->base >= truth_start(world, (struct place){partition->topic_id, partition->index});
}

/* Between the gaps of a mirror's source, nothing shows that a segment is missing. */
static bool has_closed_segment(const struct world *world, const struct partition *partition)
{
    if (!victim_has_spares(world, partition) || source_has_gaps(world, partition->topic))
        return false;

    for (size_t i = 0; i + 1 < partition->log->segments.count; i++)
        if (may_break(world, partition, i))
            return true;
    return false;
}

static int64_t draw_segment(struct world *world, const struct partition *partition)
{
    int64_t base = -1;
    uint64_t count = 0;

    for (size_t i = 0; i + 1 < partition->log->segments.count; i++)
        if (may_break(world, partition, i) && rare_draw(world, ++count) == 0)
            base = partition->log->segments.items[i]->base;
    return base;
}

/* A number that is nearly right is the hardest to tell. */
static void flip_header(struct world *world, struct inode *file)
{
    struct record_batch batch;
    size_t pos = 0;
    uint64_t count = 0;
    for (size_t at = 0; !batch_view(file->cache.data + at, file->cache.size - at, &batch);
         at += (size_t)batch.size)
        if (rare_draw(world, ++count) == 0)
            pos = at;

    pos += rare_draw(world, 2) ? LOW_OFFSET_BYTE_AT : rare_draw(world, BATCH_CRC_AT);
    file->platter.data[pos] = file->cache.data[pos] ^= (uint8_t)(1 << rare_draw(world, 8));
    world_say(world, "--- a bit flips in byte %zu", pos);
}

static void strike(struct world *world, const struct victim *victim, int64_t base, enum damage damage)
{
    struct sim_disk *disk = &victim->machine->disk;
    char path[SEGMENT_PATH_MAX + NUMBER_TEXT + sizeof ".log"];
    snprintf(path, sizeof path, "%s/%020lld.log", victim->path, (long long)base);
    struct inode *file = (struct inode *)(uintptr_t)sim_disk_find(disk, path);
    if (!file || file->cache.size <= BATCH_HEADER)
        return;

    sim_disk_write_back(disk);
    victim_note_rot(victim);
    struct spot *spot = &world->truth->rot;
    spot->intact = sim_disk_copy(disk, file);
    spot->dir = victim_dir(victim);
    text_join(spot->path, sizeof spot->path, str_of(path), "");

    if (damage == HAS_BAD_HEADER)
        flip_header(world, file);
    else
        victim_remove_files(victim, base, base, damage == LOSES_LOG_FILE ? ".log" : "");
    world_say(world, "--- %s of %s %s", path, victim->machine->host, damage_names[damage]);
    rare_exercise(world, WITH_BROKEN_LOGS);
}

static void break_one(struct world *world, const struct victim *victim)
{
    const struct partition *partition =
        replicas_find(&broker_node(victim->machine)->replicas, victim->place.topic_id, victim->place.index);
    int64_t base = draw_segment(world, partition);

    /* An offset that moves within a gap of compaction is not detected: see storage/README.md. */
    bool may_lead =
        partition->role == PARTITION_LEADER || partition->state.replicas.ids[0] == victim->machine->number;
    bool may_flip = !may_lead && base >= plog_sparse_end(partition->log);
    enum damage damage = (enum damage)rare_draw(world, may_flip ? DAMAGES : HAS_BAD_HEADER);
    if (damage == HAS_BAD_HEADER || rare_draw(world, 3) == 0) {
        strike(world, victim, base, damage);
        return;
    }

    spoil_take_down(world, victim->machine, rare_draw(world, 2));
    strike(world, victim, base, damage);
    broker_start(victim->machine);
}

void broken_logs_ending(struct world *world, void (*get_well)(struct world *world))
{
    if (!plan_has(&world->plan, WITH_BROKEN_LOGS))
        return;

    for (int round = 0; round < ROUNDS; round++) {
        struct victim victim;
        get_well(world);
        if (!rot_is_mended(world, true) || !victim_choose(world, has_closed_segment, &victim) ||
            !faults_may_lose_records(world))
            continue;

        break_one(world, &victim);
        world_run(world, world->now_us + SETTLE_US);
    }
    get_well(world);
}
