/*
 * backup_reads.c - reads a topic from the store as `cairn backup read` does, and verifies it; see rare.h.
 *
 * Half of the reads are as of a time in the window. The command may refuse one, and then delivers nothing.
 *
 *   V1  a read delivers only committed records, each once and in order: no marker, and nothing of a
 *       transaction that was aborted, or committed after the time
 *   V2  after its first record it skips none of those, unless the topic is compacted
 *   V8  `cairn backup verify` finds the last segment of each list intact, and misses no lost object of it
 */
#include "broker/services/restore/topic_backup.h"
#include "storage/tier_verify.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/tier/store.h"

struct reading {
    struct tier_reader reader;
    struct world *world;
    const struct history *history;
    const struct noted_log *noted;
    int64_t end;  /* Of what the store has. */
    int64_t next; /* The offset after the last record that was delivered; -1: there was none. */
};

static const struct noted_batch *noted_of(const struct reading *self, const struct committed *batch)
{
    return &self->noted->batches.items[batch - self->history->batches.items];
}

static bool counts(const struct reading *self, const struct committed *batch)
{
    const struct noted_batch *noted = noted_of(self, batch);
    const struct committed *marker = &self->history->batches.items[noted->marker];
    if (noted->is_marker || noted->producer_id < 0)
        return !noted->is_marker;

    return batch->fate == FATE_COMMITTED && marker->base < self->end &&
           marker->max_timestamp <= self->reader.range->at_ms;
}

/* With a time, the first later timestamp ends the records outside transactions, but not the others. */
static void check_skipped(const struct reading *self, int64_t until, bool may_be_past_time)
{
    const struct committed *batch;
    if (self->next < 0 || self->history->compacted)
        return;

    for (int64_t offset = self->next;
         offset < until && (batch = truth_batch(self->world, self->history->place, offset));
         offset = batch->next)
        if (counts(self, batch) && !(may_be_past_time && noted_of(self, batch)->producer_id < 0))
            world_fail(self->world, "V2", "%s: a read of the backup skips the record at %lld",
                       self->history->name, (long long)offset);
}

static bool on_record(struct tier_reader *reader, const struct record *record)
{
    struct reading *self = container_of(reader, struct reading, reader);
    const struct committed *batch = truth_batch(self->world, self->history->place, record->offset);
    if (record->offset < self->next || !batch || !counts(self, batch))
        world_fail(self->world, "V1", "%s: a read of the backup delivers %lld, which is %s",
                   self->history->name, (long long)record->offset,
                   record->offset < self->next ? "out of order" : "not committed");

    bool has_time = reader->range->at_ms != INT64_MAX;
    check_skipped(self, record->offset, has_time && noted_of(self, batch)->producer_id >= 0);
    self->next = record->offset + 1;
    rare_exercise(self->world, WITH_BACKUP_READS);
    return true;
}

static bool on_download(struct tier_reader *reader, int64_t size)
{
    (void)reader;
    (void)size;
    return true;
}

/* `lost`: the object that the store lacks meanwhile, or SEGMENT_OBJECTS. */
static void verify_segment(const struct reading *self, const struct remote_segment *segment,
                           enum segment_object lost)
{
    struct object_verdict verdicts[SEGMENT_OBJECTS] = {0};
    int64_t bytes = 0;
    char key[STORE_KEY_MAX];
    tier_key(&self->reader.place, segment, lost == SEGMENT_LOG ? ".log" : ".index", key);

    store_hide_object(self->world, lost == SEGMENT_OBJECTS ? NULL : key);
    tier_verify_segment(&(struct tier_verification){self->reader.store, &self->reader.place, segment, &bytes},
                        verdicts);
    store_hide_object(self->world, NULL);

    for (int i = 0; i < SEGMENT_OBJECTS; i++) {
        if ((verdicts[i].err != OK) != (i == (int)lost))
            world_fail(self->world, "V8", "%s: a verification is wrong about the segment of %s: %s",
                       self->history->name, key, verdicts[i].err ? verdicts[i].why : "it misses a loss");
        mem_free(verdicts[i].why);
    }
}

static void read_range(struct reading *self, struct prng *prng)
{
    const struct tier_range *range = self->reader.range;
    struct buf why = {0};

    for (size_t i = 0; i < range->runs.count; i++) {
        const struct tier_state *run = &range->runs.items[i];
        if (!tier_segment_count(run))
            continue;

        self->end = run->head.end > self->end ? run->head.end : self->end;
        world_say(self->world, "    %s has a list from %lld (%lld) to %lld", self->history->name,
                  (long long)run->start, (long long)run->first_base, (long long)run->head.end);

        /* A segment that the read does not need may be deleted. */
        if (run->head.end > run->start && run->head.base < range->end)
            verify_segment(self, &run->head, (enum segment_object)prng_below(prng, SEGMENT_OBJECTS + 1));
    }

    /* A leader that died within a turn may have committed what the checkers have not seen yet. */
    if (self->end > self->history->end)
        return;

    enum err err = tier_read_committed(&self->reader, &why);
    if (err)
        world_fail(self->world, "V1", "%s: a read of the backup fails after %lld: %s: %.*s",
                   self->history->name, (long long)self->next, err_text(err), WHY_ARG(why));
    check_skipped(self, self->end < range->end ? self->end : range->end, range->at_ms != INT64_MAX);
    buf_free(&why);
}

/* The last uploads of a shutdown have uncommitted records, and a mirror has no single history. */
static void read_partition(struct world *world, struct topic_backup *backup, int32_t index, struct prng *prng)
{
    struct place place = {backup->topic->id, index};
    const struct cut_partition *known = cut_partition_of(&backup->cut, place.topic_id, index);
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    struct tier_range range;
    if (!known || known->tail || !history || history->mirrored)
        return;

    struct reading self = {.reader = {.store = store_direct(world),
                                      .place = cut_place(&backup->cut, backup->topic, index),
                                      .range = &range,
                                      .on_record = on_record,
                                      .on_download = on_download},
                           .world = world,
                           .history = history,
                           .noted = backup_log_of(world, place),
                           .next = -1};
    if (topic_backup_plan(backup, index, &range))
        read_range(&self, prng);
    vec_free(&range.runs);
}

void backup_reads_check(struct world *world, struct restore *restore, const struct restore_source *source)
{
    if (!plan_has(&world->plan, WITH_BACKUP_READS))
        return;

    struct prng prng = {world->plan.backup.seed - (uint64_t)world->now_us};
    struct topic_backup backup = {.restore = restore,
                                  .source = source,
                                  .name = plan_topic((int)prng_below(&prng, (uint64_t)world->plan.topics)),
                                  .at_ms = INT64_MAX,
                                  .end_offset = INT64_MAX};

    /* The restore's config has the default delay, which is far longer than the seed's. */
    uint64_t window_ms = (uint64_t)world->plan.backup.delete_delay_ms;
    if (window_ms && prng_below(&prng, 2))
        backup.at_ms = source->set.newest_ms - (int64_t)prng_below(&prng, window_ms);

    world_say(world, "a read of the backup of %s as of %lld", backup.name, (long long)backup.at_ms);
    bool is_found = topic_backup_find(&backup);
    for (int32_t i = 0; is_found && i < backup.topic->partition_count; i++)
        read_partition(world, &backup, i, &prng);
    topic_backup_free(&backup);
}
