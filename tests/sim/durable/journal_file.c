/* journal_file.c - reading a journal from the platter, past the node that owns it; see durable.h. */
#include "broker/core/replica/journals.h"
#include "tests/sim/broker.h"
#include "tests/sim/durable/durable.h"

struct round_walk {
    const struct buf *bytes;
    uint64_t salt;
    int64_t tail, last; /* Of the last round, and its position. */
    size_t pos;
    struct journal_round round;
};

/* In the order of the file. It does not verify checksums. */
static bool next_round(struct round_walk *walk)
{
    for (walk->pos += JOURNAL_BLOCK; walk->pos + JOURNAL_BLOCK <= walk->bytes->size;
         walk->pos += JOURNAL_BLOCK)
        if (journal_round_read(walk->bytes->data + walk->pos, &walk->round) &&
            walk->round.salt == walk->salt && walk->round.position >= walk->tail &&
            walk->pos + (size_t)walk->round.size <= walk->bytes->size)
            return true;
    return false;
}

/* `path` is in the log directory. NULL: there is no journal. */
static struct inode *begin_walk(struct round_walk *walk, const struct machine *machine, const char *path)
{
    const struct inode *dir = map_get_str(&machine->disk.root->platter_names,
                                          (struct str){path + 1, (int32_t)strcspn(path + 1, "/")});
    struct inode *file = dir ? map_get_str(&dir->platter_names, STR(JOURNAL_NAME)) : NULL;
    *walk = (struct round_walk){.bytes = file ? &file->platter : NULL};
    if (!file || !journal_header_read(file->platter.data, file->platter.size, &walk->salt))
        return NULL;

    while (next_round(walk))
        if (walk->round.position >= walk->last) {
            walk->last = walk->round.position;
            walk->tail = walk->round.tail;
        }
    walk->pos = 0;
    return file;
}

static bool entry_has(const struct journal_entry *entry, const struct record_batch *batch)
{
    struct record_batch own;
    if (batch_next_offset(batch) <= entry->start_offset || batch->base_offset >= entry->end_offset)
        return false;

    for (size_t at = 0; !batch_view(entry->batches + at, entry->size - at, &own); at += (size_t)own.size)
        if (own.base_offset == batch->base_offset)
            return own.size == batch->size && memcmp(own.data, batch->data, (size_t)own.size) == 0;
    return false;
}

bool journal_has_batch(const struct machine *machine, const struct plog *log, struct place place,
                       const struct record_batch *batch)
{
    struct round_walk walk;
    uint64_t latest_run = 0, found_run = 0;
    if (!begin_walk(&walk, machine, log->dir))
        return false;

    while (next_round(&walk)) {
        struct buf bytes = {.data = walk.bytes->data + walk.pos, .size = (size_t)walk.round.size};
        struct journal_entry entry;
        for (size_t at = JOURNAL_ROUND_HEADER; journal_entry_next(&bytes, &at, &entry);) {
            if (entry.key.index != place.index || !uuid_eq(entry.key.topic_id, place.topic_id))
                continue;

            if (entry.run > latest_run)
                latest_run = entry.run;
            if (entry.run == latest_run && entry_has(&entry, batch) &&
                journal_round_is_intact(bytes.data, bytes.size))
                found_run = entry.run;
        }
    }

    if (found_run && found_run == latest_run)
        world_exercise(machine->world, WITH_DURABLE);
    return found_run && found_run == latest_run;
}

bool journal_has_latest_run(const struct partition *partition)
{
    const struct journal_run *run = &partition->journal_run;
    if (!run->number || run->cuts != partition->log->cuts)
        return false;

    const struct journal_queue *queue = partition->dir->journal->queues[partition->loop];
    return queue && !queue->is_writing && queue->entries.size == 0 && !queue->retry_ms;
}

void journal_check_opened(const struct machine *machine)
{
    struct durable *self = machine->world->durable;
    const struct node *node = broker_node(machine);

    for (size_t i = 0; i < node->log_dirs.dirs.count; i++) {
        const struct log_dir *dir = node->log_dirs.dirs.items[i];
        if (!dir->journal || !dir->journal->journal.is_corrupt)
            continue;

        if (!self || self->rotten_machine != machine->number)
            world_fail(machine->world, "S6",
                       "%s takes the journal in %s for corrupt, and it has had no bit rot", machine->host,
                       dir->path);
        self->is_rot_reported = true;
    }
}

bool journal_rot(struct machine *machine)
{
    struct world *world = machine->world;
    struct round_walk walk;
    struct inode *file = begin_walk(&walk, machine, "/data");
    size_t pos = 0;
    uint64_t count = 0;

    /* A power cut can have torn the last round, and the one before it then passes for torn too. */
    while (file && next_round(&walk)) {
        if (!journal_round_is_intact(file->platter.data + walk.pos, (size_t)walk.round.size))
            return false;
        if (walk.round.position < walk.last && world_draw(world, ++count) == 0)
            pos = walk.pos + (size_t)world_draw(world, (uint64_t)walk.round.size);
    }
    if (count == 0)
        return false;

    world_say(world, "a bit has flipped on %s: /data/journal, byte %zu", machine->host, pos);
    file->cache.data[pos] = file->platter.data[pos] ^= (uint8_t)(1 << world_draw(world, 8));
    return true;
}
