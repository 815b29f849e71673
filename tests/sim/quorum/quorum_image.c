/*
 * quorum_image.c - snapshots, and what nodes keep in memory (R9, R10); see quorum.h.
 *
 * Both are held against an image that has seen every committed record, and never a snapshot or a controller.
 *
 *   R9  a snapshot is the image of the committed records up to the offset in its name, and is durable before
 *       the log is deleted
 *   R10 a former leader keeps no uncommitted state, and no controller starts with any
 */
#include "broker/core/cluster/replay.h"
#include "broker/core/controller/controller.h"
#include "tests/sim/quorum/quorum.h"

#include "common/crc32c.h"
#include "protocol/record_iter.h"
#include "tests/sim/excuses.h"

struct summing {
    struct buf bytes;
    uint64_t sum; /* The order may differ after a snapshot. */
};

static void add_record(void *context, const struct meta_record *record)
{
    struct summing *summing = context;
    summing->bytes.size = 0;
    meta_encode(record, &summing->bytes);
    summing->sum += crc32c(0, summing->bytes.data, summing->bytes.size);
}

static struct image_sum sum_of(const struct image *image)
{
    struct summing summing = {0};
    int64_t rest[] = {image->epoch,           image->next_producer_id,       image->fresh_epoch,
                      image->partition_count, (int64_t)image->brokers.count, (int64_t)image->features.count};
    image_each_record(image, add_record, &summing);
    buf_free(&summing.bytes);
    return (struct image_sum){summing.sum, crc32c(0, rest, sizeof rest)};
}

static void apply(void *context, const struct meta_record *record)
{
    image_apply(context, record);
}

/* What the committed records below `offset` add up to; NULL: no committed batch ends there. */
static const struct image_sum *replay(const struct sight *sight, int64_t offset)
{
    struct quorum_truth *truth = sight->truth;
    const struct history *history = &sight->world->truth->metadata;
    struct image_sum *sum = map_get_int(&truth->sums, offset);
    if (sum || offset > history->end)
        return sum;
    if (!truth->replayed || truth->replayed->next_offset > offset) {
        if (truth->replayed)
            image_free(truth->replayed);
        truth->replayed = image_new();
        truth->replayed_count = 0;
    }
    while (truth->replayed->next_offset < offset) {
        const struct committed *next = &history->batches.items[truth->replayed_count++];
        const struct written *written = quorum_log_find(truth, next->epoch, next->base);
        struct record_batch batch;
        if (!written || next->base != truth->replayed->next_offset ||
            batch_view(written->data, (size_t)written->size, &batch) ||
            quorum_replay(truth->replayed, &batch, apply, truth->replayed))
            world_fail(sight->world, "R6", "the committed records at %lld cannot be replayed",
                       (long long)truth->replayed->next_offset);
    }
    if (truth->replayed->next_offset != offset)
        return NULL;
    sum = mem_alloc(sizeof *sum);
    *sum = sum_of(truth->replayed);
    map_put_int(&truth->sums, offset, sum);
    return sum;
}

static void compare(const struct sight *sight, const struct image *image, const char *invariant,
                    const char *when)
{
    const struct image_sum *wanted = replay(sight, image->next_offset), found = sum_of(image);
    if (!wanted || wanted->records != found.records || wanted->rest != found.rest)
        world_fail(sight->world, invariant, "%s, %s has not what %lld committed records add up to", when,
                   sight->machine->host, (long long)image->next_offset);
}

/* ---- R9 ---- */

/* false: it is damaged. */
static bool sum_file(const struct buf *bytes, uint64_t *sum)
{
    struct record_batch batch;
    for (size_t at = 0; at < bytes->size; at += (size_t)batch.size) {
        struct record_iter iter;
        struct record record;
        if (batch_view(bytes->data + at, bytes->size - at, &batch) || !batch_crc_ok(&batch))
            return false;
        enum err err = record_iter_init(&iter, &batch, SIZE_MAX);
        while (!err && !(batch.attributes & BATCH_CONTROL) && record_next(&iter, &record))
            *sum += crc32c(0, record.value.data, (size_t)record.value.size);
        record_iter_free(&iter);
    }
    return true;
}

static int32_t epoch_below(const struct history *history, int64_t offset)
{
    size_t count = history->batches.count;
    while (count > 1 && history->batches.items[count - 1].base >= offset)
        count--;
    return history->batches.items[count - 1].epoch;
}

/* The log in front of it is gone by now, so there is nothing else. */
static void check_snapshot(const struct sight *sight)
{
    struct metadata_snapshot id = sight->quorum->snapshot;
    const char *host = sight->machine->host;
    const struct image_sum *wanted = replay(sight, id.offset);
    char path[SEGMENT_PATH_MAX];
    uint64_t sum = 0;
    snapshot_path(sight->quorum, id, path);
    if (!wanted || epoch_below(&sight->world->truth->metadata, id.offset) != id.epoch)
        world_fail(sight->world, "R9", "%s has %s, and no such batch is committed", host, path);
    const struct inode *dir =
        quorum_platter(sight, (struct seat){sight->machine->number, sight->raft->config.directory});
    const struct inode *file = dir ? map_get_str(&dir->platter_names, str_of(strrchr(path, '/') + 1)) : NULL;
    if (!file || file->platter.size != file->cache.size)
        world_fail(sight->world, "R9", "%s counts on %s, which is not on its platter", host, path);
    bool whole = sum_file(&file->platter, &sum);
    if (whole ? sum != wanted->records
              : !excused(sight->world->truth->rot.machine == sight->machine->number,
                         "R9: the node has bit rot"))
        world_fail(sight->world, "R9", "%s has not in %s what the committed records add up to", host, path);
}

static void watch_snapshot(const struct sight *sight)
{
    const struct quorum *quorum = sight->quorum;
    const struct last_turn *last = sight->last;
    if (quorum->log->start_offset > quorum->snapshot.offset)
        world_fail(sight->world, "R9", "the log of %s begins at %lld, and its snapshot ends at %lld",
                   sight->machine->host, (long long)quorum->log->start_offset,
                   (long long)quorum->snapshot.offset);
    if (quorum->snapshot.offset == last->snapshot.offset)
        return;
    check_snapshot(sight);
    if (!last->seen || quorum->log->cuts != last->log_cuts || quorum->snapshot.offset > last->log_end)
        compare(sight, quorum->view->image, "R9", "after it has read a snapshot");
}

/* ---- R10 ---- */

static void watch_memory(const struct sight *sight)
{
    const struct node *node = container_of(sight->quorum, struct node, quorum);
    struct last_turn *last = sight->last;
    const char *host = sight->machine->host;
    bool leads = sight->raft->role == RAFT_LEADER;
    if (node->view.image->next_offset > sight->world->truth->metadata.end)
        world_fail(sight->world, "R10", "%s goes by %lld records, and %lld are committed", host,
                   (long long)node->view.image->next_offset, (long long)sight->world->truth->metadata.end);
    /* To step down may have been the last thing in a turn. */
    if (node->quorum.controller && last->decides && !leads && last->role != RAFT_LEADER)
        world_fail(sight->world, "R10", "%s leads no more, and keeps what its controller has decided", host);
    if (node->quorum.controller && node->quorum.seen_role != RAFT_LEADER)
        world_fail(sight->world, "R10", "%s has handled its step-down, and still has a controller", host);
    if (!node->quorum.controller && last->decides)
        compare(sight, node->view.image, "R10", "after it has led");
    /* Once in each reign, when all that it has decided is committed: nothing of an earlier one is left. */
    last->compared &= node->quorum.controller != NULL;
    if (node->quorum.controller && !last->compared && leads &&
        node->quorum.controller->image->next_offset == node->view.image->next_offset) {
        compare(sight, node->quorum.controller->image, "R10", "as the active controller");
        last->compared = true;
    }
}

void quorum_image_watch(const struct sight *sight)
{
    watch_snapshot(sight);
    watch_memory(sight);
}
