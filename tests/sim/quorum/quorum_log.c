/*
 * quorum_log.c - what stands in the metadata logs, and when it is committed (R3, R4, R7); see quorum.h.
 *
 *   R7  a leader commits by a record of its own epoch that is durable on a majority; no high watermark
 *       decreases
 */
#include "tests/sim/quorum/quorum.h"

#include "tests/sim/excuses.h"

#include <stdlib.h>

const struct written *quorum_log_find(const struct quorum_truth *truth, int32_t epoch, int64_t base)
{
    int64_t key[2] = {epoch, base};
    return map_get(&truth->written, key, sizeof key);
}

static bool is_same(const struct written *known, const struct record_batch *batch)
{
    return known->base == batch->base_offset && known->next == batch_next_offset(batch) &&
           known->epoch == batch->leader_epoch && known->crc == batch->crc;
}

/*
 * R4: an epoch and an offset name one batch, and the epoch of the one in front of it. By induction they name
 * all that stands before. Only headers are compared, as bits may have flipped behind them.
 */
static const struct written *match(const struct sight *sight, const struct record_batch *batch,
                                   const struct written *before)
{
    int64_t key[2] = {batch->leader_epoch, batch->base_offset};
    struct written *known = map_get(&sight->truth->written, key, sizeof key);
    if (!known) {
        known = mem_alloc(sizeof *known + (size_t)batch->size);
        *known = (struct written){.base = batch->base_offset,
                                  .next = batch_next_offset(batch),
                                  .epoch = batch->leader_epoch,
                                  .epoch_before = -1,
                                  .crc = batch->crc,
                                  .size = batch->size};
        memcpy(known->data, batch->data, (size_t)batch->size);
        map_put(&sight->truth->written, key, sizeof key, known);
        known->voters = quorum_voters_read(known, &(struct seats){0}) ? known : NULL;
    }
    if (!is_same(known, batch))
        world_fail(sight->world, "R4", "%s has other records of epoch %d at %lld than another log had",
                   sight->machine->host, known->epoch, (long long)known->base);
    if (before && before->voters && known->voters == known)
        quorum_voters_check_change(sight, before->voters, known);
    if (before && !known->voters)
        known->voters = before->voters;
    if (before && known->epoch_before < 0)
        known->epoch_before = before->epoch;
    if (before && (before->next != known->base || before->epoch != known->epoch_before))
        world_fail(sight->world, "R4",
                   "%s has epoch %d up to %lld in front of epoch %d at %lld, where another log had epoch %d",
                   sight->machine->host, before->epoch, (long long)before->next, known->epoch,
                   (long long)known->base, known->epoch_before);
    return known;
}

/* Reads what is new in a log; all of it, if the batch that was its last one is not there any more. */
static void read_on(const struct sight *sight)
{
    const struct plog *log = sight->quorum->log;
    struct last_turn *last = sight->last;
    const struct written *newest =
        last->newest && last->newest->base >= log->start_offset ? last->newest : NULL;
    bool appends =
        sight->raft->role == RAFT_LEADER && (last->role == RAFT_LEADER || last->role == RAFT_CANDIDATE);
    struct log_walk walk;
    log_walk_init(&walk, sight->machine, log, newest ? newest->base : log->start_offset);
    bool kept = !newest || (log_walk_next(&walk) && is_same(newest, &walk.batch));
    /* R3: from the moment in which it was voted for. A snapshot takes only what it has had in its log. */
    if (appends && (!kept || log->end_offset < last->log_end || log->start_offset > last->log_end))
        world_fail(sight->world, "R3", "%s leads, and has given up records of the %lld that it had",
                   sight->machine->host, (long long)last->log_end);
    if (!kept) {
        newest = NULL;
        log_walk_init(&walk, sight->machine, log, log->start_offset);
    }
    while (log_walk_next(&walk)) {
        newest = match(sight, &walk.batch, newest);
        if (appends && newest->base >= last->log_end && newest->epoch < last->durable.epoch)
            world_fail(sight->world, "R3", "%s leads in epoch %d, and appends records of epoch %d",
                       sight->machine->host, sight->raft->durable.epoch, newest->epoch);
    }
    last->newest = newest;
    quorum_voters_check(sight);
}

/* ---- R7 ---- */

static bool is_in_file(const struct inode *file, const struct record_batch *wanted, struct bookmark *mark)
{
    const struct buf *bytes = &file->platter;
    struct record_batch batch;
    bool marked = mark->file == file && mark->offset <= wanted->base_offset && mark->pos < bytes->size &&
                  !batch_view(bytes->data + mark->pos, bytes->size - mark->pos, &batch) &&
                  batch.base_offset == mark->offset;
    for (size_t pos = marked ? mark->pos : 0;
         pos < bytes->size && !batch_view(bytes->data + pos, bytes->size - pos, &batch);
         pos += (size_t)batch.size) {
        *mark = (struct bookmark){file, pos, batch.base_offset};
        if (batch.base_offset >= wanted->base_offset)
            return batch.base_offset == wanted->base_offset && batch.leader_epoch == wanted->leader_epoch &&
                   batch.crc == wanted->crc;
    }
    return false;
}

static bool ends_with(struct str name, struct str end)
{
    return name.size > end.size && memcmp(name.data + name.size - end.size, end.data, (size_t)end.size) == 0;
}

/* Would it have this batch after a power failure? By R4 it has all before it then. */
static bool holds(const struct sight *sight, struct seat voter, const struct record_batch *batch)
{
    const struct inode *dir = quorum_platter(sight, voter), *file;
    struct str name;
    for (size_t at = 0; dir && map_next_key(&dir->platter_names, &at, &name, &file);) {
        if (ends_with(name, STR(".checkpoint")) && strtoll(name.data, NULL, 10) >= batch_next_offset(batch))
            return true;
        if (ends_with(name, STR(".log")) && strtoll(name.data, NULL, 10) <= batch->base_offset &&
            is_in_file(file, batch, &sight->truth->bookmarks[voter.id]))
            return true;
    }
    /* Its log has rotted since it has answered, and it has no vote until it has all again. */
    const struct world *world = sight->world;
    bool was_damaged =
        rot_was_in(world, (struct place){METADATA_TOPIC_ID, 0}) || world->machines[voter.id].flaw.struck;
    return excused(was_damaged && quorum_platter_says(dir, "lostRecords") == 1,
                   "R7: a voter's log was damaged");
}

static bool majority_holds(const struct sight *sight, const struct seats *seats,
                           const struct record_batch *batch)
{
    size_t holders = 0;
    for (size_t i = 0; i < seats->count && holders <= seats->count / 2; i++)
        holders += holds(sight, seats->list[i], batch);
    return holders > seats->count / 2;
}

/* A leader is the first to say that these records are committed. The voters may have changed in this turn. */
static void check_commit(const struct sight *sight)
{
    const struct raft *raft = sight->raft;
    const char *host = sight->machine->host;
    struct log_walk walk;
    struct seats seats;
    log_walk_init(&walk, sight->machine, sight->quorum->log, raft->high_watermark - 1);
    if (!log_walk_next(&walk) || batch_next_offset(&walk.batch) != raft->high_watermark)
        world_fail(sight->world, "R7", "%s commits up to %lld, where none of its batches ends", host,
                   (long long)raft->high_watermark);
    int32_t epoch = walk.batch.leader_epoch;
    if (!(raft->role == RAFT_LEADER && epoch == raft->durable.epoch) &&
        !(sight->last->role == RAFT_LEADER && epoch == sight->last->durable.epoch))
        world_fail(sight->world, "R7", "%s commits up to %lld by a record of epoch %d, which is not its own",
                   host, (long long)raft->high_watermark, epoch);
    quorum_voters_of(sight, &seats);
    if (!majority_holds(sight, &seats, &walk.batch) &&
        !majority_holds(sight, &sight->last->seats, &walk.batch))
        world_fail(sight->world, "R7", "%s commits up to %lld, and no majority has that on its platters",
                   host, (long long)raft->high_watermark);
}

void quorum_log_watch(const struct sight *sight)
{
    const struct raft *raft = sight->raft;
    const struct plog *log = sight->quorum->log;
    const struct last_turn *last = sight->last;
    if (!last->seen || log->end_offset != last->log_end || log->cuts != last->log_cuts)
        read_on(sight);
    if (last->seen && raft->high_watermark < last->watermark)
        world_fail(sight->world, "R7", "the watermark of %s fell from %lld to %lld", sight->machine->host,
                   (long long)last->watermark, (long long)raft->high_watermark);
    if (raft->high_watermark > sight->world->truth->metadata.end &&
        (raft->role == RAFT_LEADER || last->role == RAFT_LEADER))
        check_commit(sight);
}
