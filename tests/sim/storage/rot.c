/*
 * rot.c - bits that flip on a disk, in records that were flushed and committed; see truth.h.
 *
 * One place at a time, and only while every replica is in sync: so the others have what this one has lost,
 * and nobody dies before it is mended. Where fresh records are sent unproved, readers get such a batch until
 * scrubbing has found it, and know it by its checksum.
 *
 * Metadata may also be hit while a node is down. It starts without it then, and the others may have to do
 * without its vote for a while.
 */
#include "tests/sim/broker.h"
#include "tests/sim/excuses.h"
#include "tests/sim/truth.h"

static struct partition *rotten_partition(const struct world *world)
{
    const struct spot *spot = &world->truth->rot;
    const struct node *node = broker_node(&world->machines[spot->machine]);
    return node ? replicas_find(&node->replicas, spot->place.topic_id, spot->place.index) : NULL;
}

static bool is_good(const struct machine *machine, const struct plog *log, int64_t from)
{
    struct log_walk walk;
    log_walk_init(&walk, machine, log, from);
    while (log_walk_next(&walk))
        if (walk.is_stand_in || !batch_crc_ok(&walk.batch))
            return false;
    return true;
}

/* The fault flips one bit. A file of the same size that differs more was written by the cleaner. */
static bool differs_in_one_byte(const struct buf *file, const struct buf *intact)
{
    size_t count = 0;
    for (size_t i = 0; i < file->size && count < 2; i++)
        count += file->data[i] != intact->data[i];
    return count == 1;
}

const struct buf *rot_stand_in(const struct sim_disk *disk, const struct segment *segment)
{
    const struct world *world = disk->machine->world;
    const struct spot *spot = &world->truth->rot;
    if (!spot->machine || !spot->intact || disk != &world->machines[spot->machine].disk ||
        strcmp(segment->path, spot->path) != 0)
        return NULL;

    /* A replica that is fetched again has a new directory. */
    char dir[SEGMENT_PATH_MAX];
    text_join(dir, sizeof dir, (struct str){spot->path, (int32_t)(strrchr(spot->path, '/') - spot->path)},
              "");
    if (sim_disk_find(disk, dir) != spot->dir)
        return NULL;

    const struct buf *intact = &spot->intact->cache, *file = sim_disk_peek(disk, spot->path);
    bool is_placeholder = segment->size <= 1;
    bool is_whole = file && file->size == intact->size && !differs_in_one_byte(file, intact);
    bool is_damaged = segment->size == (int64_t)intact->size && !is_whole;
    return is_placeholder || is_damaged ? intact : NULL;
}

static struct inode *snapshot_of(const struct machine *machine, const struct quorum *quorum)
{
    char path[SEGMENT_PATH_MAX];
    snapshot_path(quorum, quorum->snapshot, path);
    return (struct inode *)(uintptr_t)sim_disk_find(&machine->disk, path);
}

static bool is_good_metadata(const struct machine *machine, const struct quorum *quorum)
{
    const struct inode *inode = snapshot_of(machine, quorum);
    struct record_batch batch;
    for (size_t at = 0; inode && at < inode->cache.size; at += (size_t)batch.size)
        if (batch_view(inode->cache.data + at, inode->cache.size - at, &batch) || !batch_crc_ok(&batch))
            return false;
    return is_good(machine, quorum->log, quorum->log->start_offset);
}

/* Where the oldest records begin that could replace those of `own`: a clock behind the others' keeps more. */
static int64_t first_spare(const struct world *world, const struct partition *own)
{
    int64_t first = INT64_MAX;
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        const struct partition *other =
            node ? replicas_find(&node->replicas, own->topic_id, own->index) : NULL;
        if (other && other != own && other->log && other->log->start_offset < first)
            first = other->log->start_offset;
    }
    return first;
}

bool rot_is_mended(struct world *world, bool gone)
{
    struct spot *spot = &world->truth->rot;
    if (spot->machine == 0)
        return true;
    const struct machine *machine = &world->machines[spot->machine];
    const struct partition *partition = rotten_partition(world);
    if (!broker_node(machine) || broker_node(machine)->quorum.raft.durable.lost_records ||
        (partition && !partition->log) || !is_good_metadata(machine, &broker_node(machine)->quorum))
        return false;
    int64_t start = partition ? partition->log->start_offset : 0,
            spare = gone || !partition ? start : first_spare(world, partition);
    if (partition && !is_good(machine, partition->log, spare > start ? spare : start))
        return false;
    if (partition && !is_good(machine, partition->log, partition->log->segments.items[0]->base))
        return !gone; /* It was deleted by its offset, which who loses his power may not remember. */
    if (partition && (partition->log->dirty.count || partition->flushing))
        return false; /* With the power the repair would go as well. */
    world_say(world, "n%d has good records again", spot->machine);
    world_exercise(world, WITH_BIT_ROT);
    spot->machine = 0;
    return true;
}

int64_t rot_logs_searched(const struct world *world, int64_t since_us)
{
    const struct machine *machine = &world->machines[world->truth->rot.machine];
    const struct node *node = world->truth->rot.machine ? broker_node(machine) : NULL;
    const struct partition *partition;
    int64_t count = 0;
    for (size_t at = 0; node && map_next(&node->replicas.partitions, &at, &partition);)
        count += partition->scrubbed_ms > 0 && partition->scrubbed_ms > (since_us - machine->born_us) / 1000;
    return count;
}

bool rot_was_in(const struct world *world, struct place place)
{
    for (size_t i = 0; i < world->truth->rotted.count; i++)
        if (memcmp(&world->truth->rotted.items[i], &place, sizeof place) == 0)
            return true;
    return false;
}

void rot_check_sent(const struct world *world, struct place place, int64_t asked_us)
{
    if (!excused(rot_was_in(world, place), "P11: the partition has had bit rot"))
        world_fail(world, "P11", "a client gets a corrupt batch of %s", truth_name(world, place));

    /* A bit that flips while a response is under way may be in it. */
    if (world->plan.proves_all &&
        !excused(asked_us <= world->truth->rot.at_us, "S8: a bit flipped during a fetch"))
        world_fail(world, "S8", "a client gets a batch of %s that was corrupt before its request",
                   truth_name(world, place));
}

bool rot_is_final(const struct world *world, struct place place, int64_t offset)
{
    for (int i = 1; i <= world->plan.nodes && rot_was_in(world, place); i++) {
        const struct node *node = broker_node(&world->machines[i]);
        const struct partition *own =
            node ? replicas_find(&node->replicas, place.topic_id, place.index) : NULL;
        if (own && own->role == PARTITION_LEADER && own->log)
            return offset < first_spare(world, own) && !is_good(&world->machines[i], own->log, offset);
    }
    return false;
}

/* The header has the batch's offsets, size and checksum: with it the same, so is all. */
void rot_watch(struct world *world, const struct machine *machine)
{
    struct spot *spot = &world->truth->rot;
    if (spot->machine != machine->number || !spot->file)
        return;
    if (spot->file->cache.size < spot->pos + BATCH_HEADER)
        spot->file = NULL;
    else if (memcmp(spot->file->cache.data + spot->pos, spot->header, BATCH_HEADER) != 0)
        world_fail(world, "S7", "%s has put another batch in the place of a damaged one", machine->host);
}

static void note_batch(struct spot *spot, const struct inode *file, size_t pos)
{
    spot->file = file;
    spot->pos = pos;
    memcpy(spot->header, file->cache.data + pos, BATCH_HEADER);
}

static void flip(struct buf *bytes, int64_t pos, int bit)
{
    if (pos < (int64_t)bytes->size)
        bytes->data[pos] ^= (uint8_t)(1 << bit);
}

/* NULL: chance found none. Internal topics count only in seeds with aimed faults. */
static struct partition *any_partition(struct world *world, const struct node *node)
{
    struct partition *partition;
    bool is_aimed = plan_has(&world->plan, WITH_AIMED_FAULTS);
    uint64_t left = world_draw(world, node->replicas.partitions.count + 1);
    for (size_t at = 0; map_next(&node->replicas.partitions, &at, &partition);)
        if (left-- == 0)
            return partition->log && (is_aimed || !topic_is_internal(str_of(partition->topic))) ? partition
                                                                                                : NULL;
    return NULL;
}

/* Somewhere in the log between `from` and `end`; or in the snapshot, if there is one. */
static void strike(struct world *world, struct machine *machine, const struct plog *log, int64_t from,
                   int64_t end, struct inode *snapshot, struct place place)
{
    struct inode *inode = snapshot;
    int64_t pos = snapshot ? (int64_t)world_draw(world, snapshot->cache.size) : 0;
    struct log_walk walk = {0};
    if (!snapshot) {
        if (end <= from)
            return;
        log_walk_init(&walk, machine, log, from + (int64_t)world_draw(world, (uint64_t)(end - from)));
        if (!log_walk_next(&walk) || batch_next_offset(&walk.batch) > end || walk.batch.size == BATCH_HEADER)
            return;
        inode =
            (struct inode *)(uintptr_t)log_segment_inode(&machine->disk, log->segments.items[walk.segment]);
        pos = walk.pos - walk.batch.size + BATCH_HEADER +
              (int64_t)world_draw(world, (uint64_t)(walk.batch.size - BATCH_HEADER));
    }
    int bit = (int)world_draw(world, 8);
    flip(&inode->cache, pos, bit);
    flip(&inode->platter, pos, bit);
    world->truth->rot = (struct spot){.machine = machine->number, .at_us = world->now_us, .place = place};
    if (!snapshot && log != broker_node(machine)->quorum.log)
        note_batch(&world->truth->rot, inode, (size_t)(walk.pos - walk.batch.size));
    vec_push(&world->truth->rotted, place);
    machine->had_rot = true;
    world_say(world, "a bit has flipped on %s: %s, byte %lld", machine->host,
              snapshot ? "the snapshot of the metadata" : log->segments.items[walk.segment]->path,
              (long long)pos);
}

static int64_t lesser(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* true: it was hit, and has died of something else. The power stays, or the damage could pass for a torn end.
 */
static bool strike_and_kill(struct world *world, struct machine *machine, const struct node *node)
{
    const struct quorum *quorum = &node->quorum;
    if (world->plan.controllers < 3)
        return false;
    strike(world, machine, quorum->log, quorum->log->start_offset,
           lesser(node->view.image->next_offset, quorum->log->recovery_point),
           world_draw(world, 2) ? snapshot_of(machine, quorum) : NULL, (struct place){METADATA_TOPIC_ID, 0});
    if (world->truth->rot.machine == 0)
        return false;
    process_kill(machine);
    return true;
}

/* Has another replica something else at its offset, which is no larger? */
static bool has_rival(const struct world *world, const struct partition *own,
                      const struct record_batch *batch)
{
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        const struct partition *other =
            node ? replicas_find(&node->replicas, own->topic_id, own->index) : NULL;
        struct log_walk walk;
        if (!other || !other->log || other->log->start_offset > batch->base_offset)
            continue;
        log_walk_init(&walk, &world->machines[i], other->log, batch->base_offset);
        if (log_walk_next(&walk) && walk.batch.crc != batch->crc && walk.batch.size <= batch->size)
            return true;
    }
    return false;
}

/* Where compaction has made replicas differ a wrong repair would fit, and chance seldom gets there. */
static bool strike_where_replicas_differ(struct world *world, struct machine *machine,
                                         const struct node *node)
{
    const struct partition *partition;
    for (size_t at = 0; map_next(&node->replicas.partitions, &at, &partition);) {
        const struct plog *log = partition->log;
        struct log_walk walk;
        if (!log || topic_is_internal(str_of(partition->topic)))
            continue;
        int64_t end = lesser(partition->isr.high_watermark, log->recovery_point);
        log_walk_init(&walk, machine, log, log->start_offset);
        while (log_walk_next(&walk) && batch_next_offset(&walk.batch) <= end)
            if (walk.batch.size > BATCH_HEADER && has_rival(world, partition, &walk.batch)) {
                strike(world, machine, log, walk.batch.base_offset, batch_next_offset(&walk.batch), NULL,
                       (struct place){partition->topic_id, partition->index});
                return true;
            }
    }
    return false;
}

void rot_strike(struct world *world, struct machine *machine)
{
    const struct node *node = broker_node(machine);
    for (int i = 1; i <= world->plan.nodes; i++)
        if (world->machines[i].fuse || world->machines[i].bad_sync)
            return;
    if (!node || world->fragile || !rot_is_mended(world, true))
        return;
    if (world_draw(world, 5) == 0 && strike_and_kill(world, machine, node))
        return;
    if (!truth_is_redundant(world))
        return;
    if (world->plan.compact && world_draw(world, 4) && strike_where_replicas_differ(world, machine, node))
        return;
    if (world_draw(world, 3) == 0) {
        const struct quorum *quorum = &node->quorum;
        int64_t safe = lesser(node->view.image->next_offset, quorum->log->recovery_point);
        strike(world, machine, quorum->log, quorum->log->start_offset, safe,
               world_draw(world, 2) ? snapshot_of(machine, quorum) : NULL,
               (struct place){METADATA_TOPIC_ID, 0});
        return;
    }
    const struct partition *partition = any_partition(world, node);
    if (!partition)
        return;
    const struct plog *log = partition->log;
    int64_t end = lesser(partition->isr.high_watermark, log->recovery_point);
    strike(world, machine, log, log->start_offset, end, NULL,
           (struct place){partition->topic_id, partition->index});
}
