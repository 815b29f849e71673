/* logs.c - reading the bytes of a log past the node that owns them; see truth.h. */
#include "tests/sim/broker.h"
#include "tests/sim/storage/undelete.h"
#include "tests/sim/truth.h"

const struct inode *log_segment_inode(const struct sim_disk *disk, const struct segment *segment)
{
    /* The task that gives the file its name may be pending, or have failed. The file stays open then. */
    if (segment->file && (disk->pending.count || disk->machine->flaw.struck))
        return sim_disk_inode_of(flaw_file_below(segment->file));
    return undelete_find_file(disk, segment->path);
}

const struct buf *log_segment_bytes(const struct sim_disk *disk, const struct segment *segment)
{
    const struct buf *intact = rot_stand_in(disk, segment);
    if (intact)
        return intact;

    const struct inode *inode = log_segment_inode(disk, segment);
    return inode ? &inode->cache : NULL;
}

void log_walk_init(struct log_walk *walk, const struct machine *machine, const struct plog *log,
                   int64_t offset)
{
    *walk = (struct log_walk){.disk = &machine->disk, .log = log, .segment = plog_segment_at(log, offset)};
    const struct segment *segment = log->segments.items[walk->segment];
    if (segment->indexed)
        walk->pos = segment_floor(segment, offset);
    /* An index may have been spoiled, and its log finds that out only when it goes by it. */
    size_t number = walk->segment;
    int64_t pos = walk->pos;
    if (pos && !(log_walk_next(walk) && walk->segment == number && walk->batch.base_offset >= segment->base &&
                 walk->batch.base_offset <= offset))
        pos = 0;
    walk->bytes = walk->segment == number ? walk->bytes : NULL;
    walk->segment = number;
    walk->pos = pos;
    while (log_walk_next(walk))
        if (batch_last_offset(&walk->batch) >= offset) {
            walk->pos -= walk->batch.size;
            return;
        }
}

bool log_walk_next(struct log_walk *walk)
{
    for (; walk->segment < walk->log->segments.count; walk->segment++, walk->pos = 0, walk->bytes = NULL) {
        const struct segment *segment = walk->log->segments.items[walk->segment];
        if (!walk->bytes) {
            walk->bytes = log_segment_bytes(walk->disk, segment);
            walk->is_stand_in = rot_stand_in(walk->disk, segment) != NULL;
        }

        const struct buf *bytes = walk->bytes;
        int64_t size = walk->is_stand_in ? (int64_t)bytes->size : segment->size;
        if (!bytes || walk->pos >= size || size > (int64_t)bytes->size ||
            batch_view(bytes->data + walk->pos, (size_t)(size - walk->pos), &walk->batch))
            continue;
        walk->pos += walk->batch.size;
        return true;
    }
    return false;
}

int64_t truth_start(const struct world *world, struct place place)
{
    int64_t start = 0;
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        const struct partition *partition =
            node ? replicas_find(&node->replicas, place.topic_id, place.index) : NULL;
        if (partition && partition->log && partition->log->start_offset > start)
            start = partition->log->start_offset;
    }
    return start;
}
