/*
 * spoil.c - see spoil.h.
 *
 *   S3  indexes, lists of epochs and of aborted transactions, producer snapshots and high watermarks may be
 *       missing or corrupt: every record is still found by its offset and its time, and aborted records stay
 *       hidden
 */
#include "tests/sim/storage/spoil.h"

#include "tests/sim/broker.h"

#include <stdio.h>
#include <stdlib.h>

enum { STEP_US = 20000, PATIENCE_US = 60000000, READS_MAX = 40 };
enum harm { HARM_NONE, HARM_REMOVED, HARM_CUT, HARM_GARBAGE, HARM_BIT, HARM_COUNT };

static bool ends_with(struct str name, const char *ending)
{
    size_t size = strlen(ending);
    return (size_t)name.size >= size && memcmp(name.data + name.size - size, ending, size) == 0;
}

/*
 * Without the checkpoint of aborted transactions their lists are believed, as Kafka's must be: so it stays,
 * in some form.
 */
static enum harm draw_harm(struct world *world, struct str name)
{
    if (ends_with(name, ".index") || ends_with(name, ".timeindex") || ends_with(name, ".snapshot") ||
        ends_with(name, ".txnindex") || ends_with(name, ".digest") ||
        str_is(name, "leader-epoch-checkpoint") || str_is(name, "replication-offset-checkpoint"))
        return (enum harm)world_draw(world, HARM_COUNT);
    if (str_is(name, "aborted-txn-checkpoint") && world_draw(world, 4) == 0)
        return (enum harm)(HARM_CUT + world_draw(world, HARM_COUNT - HARM_CUT));
    return HARM_NONE;
}

static void spoil_file(struct world *world, struct inode *file, enum harm harm)
{
    struct buf *bytes = &file->cache;
    if (bytes->size == 0)
        return;
    size_t pos = (size_t)world_draw(world, bytes->size);
    if (harm == HARM_CUT)
        bytes->size = pos;
    if (harm == HARM_BIT && (pos | 3) < bytes->size)
        pos |= 3; /* A number that is nearly right is the hardest to tell. */
    if (harm == HARM_BIT)
        bytes->data[pos] ^= (uint8_t)(1 << world_draw(world, 8));
    for (size_t at = 0; harm == HARM_GARBAGE && at < bytes->size; at++)
        bytes->data[at] = (uint8_t)world_draw(world, 256);
    file->platter.size = file->changes.count = file->changed.size = 0;
    buf_put(&file->platter, bytes->data, bytes->size);
}

static void remove_file(struct inode *dir, struct str name)
{
    map_remove_str(&dir->platter_names, name);
    map_remove_str(&dir->names, name);
}

static bool has_aborted(const struct inode *dir)
{
    struct str name;
    struct inode *inode;
    for (size_t at = 0; map_next_key(&dir->names, &at, &name, &inode);)
        if (ends_with(name, ".txnindex"))
            return true;
    return false;
}

static void spoil_dir(struct world *world, struct inode *dir)
{
    struct str name;
    struct inode *inode;
    /* With most other harm the lists of aborted transactions are made anew anyway. */
    bool lists_alone = has_aborted(dir) && world_draw(world, 2);
    for (size_t at = 0; map_next_key(&dir->names, &at, &name, &inode);) {
        bool spared = inode->is_dir || (lists_alone && !ends_with(name, ".txnindex"));
        enum harm harm = spared ? HARM_NONE : draw_harm(world, name);
        if (inode->is_dir)
            spoil_dir(world, inode);
        if (harm == HARM_REMOVED) {
            char aborted[40];
            if (ends_with(name, ".index")) {
                snprintf(aborted, sizeof aborted, "%.20s.txnindex", name.data);
                remove_file(dir, str_of(aborted));
            }
            remove_file(dir, name);
        } else if (harm) {
            spoil_file(world, inode, harm);
        }
    }
}

static void check_hidden(struct world *world, const struct machine *machine,
                         const struct partition *partition, const struct record_batch *batch)
{
    const struct committed *known =
        truth_batch(world, (struct place){partition->topic_id, partition->index}, batch->base_offset);
    aborted_list list = {0};
    bool hidden = false;
    if (!known || known->base > batch->base_offset || known->fate != FATE_ABORTED || batch->count == 0)
        return;
    enum err err = plog_aborted(partition->log, batch->base_offset, batch_next_offset(batch), &list);
    for (size_t i = 0; i < list.count; i++)
        hidden |= list.items[i].producer_id == batch->producer_id;
    if (err || !hidden)
        world_fail(world, "S3", "%s has forgotten that the record %lld of %s was aborted", machine->host,
                   (long long)batch->base_offset, partition->log->dir);
    vec_free(&list);
}

static void check_time(const struct world *world, const struct machine *machine, struct plog *log,
                       const struct record_batch *batch)
{
    struct plog_time found;
    if (batch->count == 0 || batch->base_offset < log->start_offset || batch->max_timestamp < 0)
        return;

    enum err err = plog_find_time(log, batch->max_timestamp, log->end_offset, &found);
    if (err || found.offset < 0 || found.offset > batch_last_offset(batch))
        world_fail(world, "S3", "%s finds %lld of %s for the time of the batch at %lld (%s)", machine->host,
                   (long long)found.offset, log->dir, (long long)batch->base_offset, err_text(err));
}

/* As for a consumer: the log has to lead to the very batch that a walk through its files finds. */
static void check_reads(struct world *world, const struct machine *machine, const struct partition *partition)
{
    struct plog *log = partition->log;
    uint64_t every = 1 + (uint64_t)plog_size(log) / (READS_MAX * 200);
    struct buf bytes = {0};
    struct log_walk walk;
    log_walk_init(&walk, machine, log, log->start_offset);
    while (log_walk_next(&walk)) {
        struct record_batch read;
        int64_t offset = batch_last_offset(&walk.batch);
        check_hidden(world, machine, partition, &walk.batch);
        if (world_draw(world, every))
            continue;
        bytes.size = 0;
        enum err err =
            plog_read_into(log, &(struct plog_want){offset, log->end_offset, 1, .whole_batch = true}, &bytes);
        if (err || batch_view(bytes.data, bytes.size, &read) || read.base_offset != walk.batch.base_offset)
            world_fail(world, "S3", "%s does not find the record %lld of %s (%s)", machine->host,
                       (long long)offset, log->dir, err ? err_text(err) : "it reads another");
        check_time(world, machine, log, &walk.batch);
    }
    buf_free(&bytes);
}

static void stay_down(struct machine *machine)
{
    truth_restart(machine->world, machine);
}

void spoil_take_down(struct world *world, struct machine *machine, bool in_order)
{
    void (*on_end)(struct machine *) = machine->on_end;
    machine->on_end = stay_down;
    if (in_order)
        broker_stop(machine);
    for (int64_t until = world->now_us + PATIENCE_US; in_order && machine->process && world->now_us < until;)
        world_run(world, world->now_us + STEP_US);
    process_kill(machine);
    machine->on_end = on_end;
}

void spoil_derived(struct world *world, struct machine *machine)
{
    struct partition *partition;
    spoil_take_down(world, machine, world_draw(world, 3) > 0);
    world_say(world, "--- what %s can make anew is spoiled", machine->host);
    spoil_dir(world, machine->disk.root);
    broker_start(machine);
    const struct node *node = broker_node(machine);
    for (size_t at = 0; map_next(&node->replicas.partitions, &at, &partition);) {
        if (truth_is_deleted(world, (struct place){partition->topic_id, partition->index}))
            continue;
        if (!partition->log)
            world_fail(world, "S3", "%s cannot open %s-%d, and its records are good", machine->host,
                       partition->topic, partition->index);
        check_reads(world, machine, partition);
    }
}

static int64_t checkpointed(const struct machine *machine, const char *dir, const char *name,
                            const char *topic, int32_t index)
{
    char path[SEGMENT_PATH_MAX], line[PARTITION_NAME];
    struct buf text = {0};
    snprintf(path, sizeof path, "%s/%s", dir, name);
    snprintf(line, sizeof line, "\n%s %d ", topic, index);
    const struct buf *file = sim_disk_peek(&machine->disk, path);
    if (file)
        buf_put(&text, file->data, file->size);
    buf_put_u8(&text, 0);
    const char *found = strstr((char *)text.data, line);
    int64_t offset = found ? strtoll(found + strlen(line), NULL, 10) : 0;
    buf_free(&text);
    return offset;
}

int64_t spoil_recovery_point(const struct machine *machine, const char *dir, const char *topic, int32_t index)
{
    return checkpointed(machine, dir, "recovery-point-offset-checkpoint", topic, index);
}

bool spoil_is_checkpointed_beyond_end(const struct machine *machine, const struct partition *partition)
{
    const char *dir = partition->dir->path, *topic = partition->home;
    int64_t end = partition->log->end_offset;

    return spoil_recovery_point(machine, dir, topic, partition->index) > end ||
           checkpointed(machine, dir, "replication-offset-checkpoint", topic, partition->index) > end;
}

/* For S4. In a last segment: earlier ones are not read at a start, and left to scrubbing (rot.c). */
bool spoil_flushed(struct world *world, struct machine *machine)
{
    const struct partition *partition;
    if (world->plan.replicas < 3 || world->plan.faults[FAULT_ROT])
        return false;
    for (size_t at = 0; map_next(&broker_node(machine)->replicas.partitions, &at, &partition);) {
        struct place place = {partition->topic_id, partition->index};
        const struct plog *log = partition->log;
        const struct segment *last = vec_last(&log->segments);
        struct log_walk walk;
        log_walk_init(&walk, machine, log, last->base > log->start_offset ? last->base : log->start_offset);
        if (!log_walk_next(&walk) ||
            batch_next_offset(&walk.batch) >
                spoil_recovery_point(machine, partition->dir->path, partition->topic, partition->index))
            continue;
        struct inode *file = (struct inode *)(uintptr_t)log_segment_inode(&machine->disk, last);
        world_say(world, "--- a bit flips in %s, and %s is killed", last->path, machine->host);
        file->cache.data[walk.pos - 1] ^= 1;
        file->platter.data[walk.pos - 1] ^= 1;
        world->truth->rot = (struct spot){.machine = machine->number, .place = place};
        vec_push(&world->truth->rotted, place);
        machine->had_rot = true;
        process_kill(machine);
        return true;
    }
    return false;
}

void spoil_directory(struct world *world, struct machine *machine)
{
    const struct map *partitions = &broker_node(machine)->replicas.partitions;
    const struct partition *partition = NULL;
    char name[PARTITION_NAME];
    if (world->plan.min_isr < 2 || world->plan.faults[FAULT_ROT] || partitions->count == 0)
        return;
    size_t at = 0;
    for (uint64_t left = 1 + world_draw(world, partitions->count); left > 0; left--)
        map_next(partitions, &at, &partition);
    if (partition->isr.min < 2 || partition->state.isr.count < 2)
        return;
    struct inode *dir = (struct inode *)(uintptr_t)sim_disk_find(&machine->disk, partition->dir->path);
    snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
    world_say(world, "--- all nodes are killed, and %s loses %s", machine->host, name);
    for (int i = 1; i <= world->plan.nodes; i++)
        process_kill(&world->machines[i]);
    remove_file(dir, str_of(name));
}
