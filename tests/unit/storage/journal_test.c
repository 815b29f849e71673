/* journal_test.c - all that a journal has reported as written is in the logs after a crash. */
#include "storage/journal.h"
#include "storage/journal_replay.h"
#include "tests/sim/disk.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { SEEDS = 150, LIVES = 3, STEPS = 300, QUEUES = 3, VALUE_MAX = 5000 };

struct queue { /* With one log. */
    struct plog *log;
    struct buf appended; /* All batches of the log. */
    struct journal_write write;
    bool is_writing;
    int64_t confirmed_end;
};

static struct {
    struct prng prng;
    struct disk_ops ops;
    struct log_dir dir;
    struct journal journal;
    struct journal_sync sync;
    struct queue queues[QUEUES];
    int laps, replays, background_syncs, full_rings;
} here;

static int draw(int limit)
{
    return (int)prng_below(&here.prng, (uint64_t)limit);
}

static enum err sync_all(struct disk *disk, const char *path)
{
    enum err err = disk->ops->sync_dir(disk, path);
    if (!err)
        sim_disk_write_back(container_of(disk, struct sim_disk, disk));
    return err;
}

static void check_batches(struct queue *queue)
{
    struct buf found = {0};
    struct plog_want want = {.limit = INT64_MAX, .max_bytes = INT32_MAX};
    if (queue->log->end_offset > 0)
        cr_assert_eq(plog_read_into(queue->log, &want, &found), OK);

    cr_assert_geq(queue->log->end_offset, queue->confirmed_end);
    cr_assert_leq(found.size, queue->appended.size);
    cr_assert(found.size == 0 || memcmp(found.data, queue->appended.data, found.size) == 0);
    queue->appended.size = found.size;
    buf_free(&found);
}

/* Returns whether the journal that it has replayed is corrupt. */
static bool start(void)
{
    static const struct logger quiet;
    static const struct plog_config config = {
        .segment_bytes = 1 << 30, .segment_ms = INT64_MAX, .segment_index_bytes = 1 << 20};
    struct journal_contents left;
    cr_assert_eq(journal_read(here.dir.disk, here.dir.path, &left), OK);

    for (int i = 0; i < QUEUES; i++) {
        struct queue *queue = &here.queues[i];
        char path[32];
        (void)snprintf(path, sizeof path, "/data/t-%d", i);
        struct plog_how how = {.disk = here.dir.disk, .logger = &quiet, .dir = path, .config = &config};
        cr_assert_eq(plog_open(&how, &queue->log), OK);

        int64_t end = queue->log->end_offset;
        cr_assert_eq(journal_replay(&left, (struct journal_key){.index = i}, queue->log), OK);
        here.replays += queue->log->end_offset > end;
        check_batches(queue);
    }

    here.journal = (struct journal){.dir = &here.dir,
                                    .capacity = JOURNAL_CAPACITY_MIN + JOURNAL_BLOCK * draw(8),
                                    .salt = prng_below(&here.prng, UINT64_MAX),
                                    .is_left = left.file != NULL,
                                    .has_file = left.file != NULL};
    if (!left.file) /* Entries count only once the records before them are flushed. */
        cr_assert_eq(sync_all(here.dir.disk, here.dir.path), OK);

    bool is_corrupt = left.is_corrupt;
    journal_contents_free(&left);
    return is_corrupt;
}

static void crash(bool is_power_lost)
{
    for (struct queue *queue = here.queues; queue < here.queues + QUEUES; queue++) {
        plog_close(queue->log);
        queue->is_writing = false;
        queue->write.entries.size = 0;
    }

    file_unref(here.sync.file);
    here.sync.file = NULL;
    journal_close(&here.journal);
    disk_restart(is_power_lost);
}

static void begin(uint64_t seed)
{
    static char path[] = "/data";
    struct disk *disk = disk_begin(seed);
    here.ops = *disk->ops;
    here.ops.sync_all = sync_all;
    disk->ops = &here.ops;
    here.prng.state = seed;
    here.dir = (struct log_dir){.disk = disk, .path = path, .room = INT64_MAX};

    cr_assert_eq(disk->ops->make_dir(disk, path), OK);
    cr_assert_not(start());
}

static void end(void)
{
    crash(false);
    for (struct queue *queue = here.queues; queue < here.queues + QUEUES; queue++) {
        buf_free(&queue->appended);
        buf_free(&queue->write.entries);
        buf_free(&queue->write.scratch);
        *queue = (struct queue){0};
    }
    disk_end();
}

static void append(struct queue *queue, const void *value, int32_t size)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf batch = {0};
    meta.base_offset = queue->log->end_offset;
    meta.leader_epoch = 1;
    batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {value, size}});
    batch_finish(&writer, &meta, &batch);

    buf_put(&queue->appended, batch.data, batch.size);
    if (!plog_append(queue->log, batch.data, batch.size, 0))
        journal_entry_put(&queue->write.entries,
                          &(struct journal_entry){.key.index = (int32_t)(queue - here.queues),
                                                  .run = 1,
                                                  .start_offset = meta.base_offset,
                                                  .end_offset = queue->log->end_offset,
                                                  .previous_epoch = 1,
                                                  .size = (uint32_t)batch.size,
                                                  .batches = batch.data});
    buf_free(&writer.records);
    buf_free(&batch);
}

static void hand_in(struct queue *queue)
{
    static uint8_t value[VALUE_MAX];
    for (int left = 1 + draw(3); left > 0; left--) {
        memset(value, draw(256), sizeof value);
        append(queue, value, draw(draw(2) ? VALUE_MAX : 50));
    }

    journal_hand_in(&here.journal, &queue->write);
    queue->is_writing = true;
}

static void complete(struct queue *queue)
{
    int64_t synced = here.journal.synced, lap = here.journal.head / here.journal.capacity;
    bool is_open = here.journal.file != NULL;
    journal_complete(&here.journal, &queue->write);
    here.full_rings += is_open && here.journal.synced > synced;
    here.laps += is_open && here.journal.head / here.journal.capacity > lap;

    cr_assert(!queue->write.err || disk_is_dead());
    if (!queue->write.err)
        queue->confirmed_end = queue->log->end_offset;
    if (queue->write.sync.file)
        here.sync = queue->write.sync;
    queue->write.sync.file = NULL;
    queue->write.entries.size = 0;
    queue->is_writing = false;
}

static void step(int sync_odds)
{
    struct queue *queue = &here.queues[draw(QUEUES)];
    enum err err = OK;
    if (here.sync.file && draw(sync_odds) == 0) {
        err = journal_sync(&here.journal, &here.sync);
        here.background_syncs++;
    } else if (draw(150) == 0) {
        err = journal_retire(&here.journal);
    } else if (queue->is_writing) {
        complete(queue);
    } else {
        hand_in(queue);
    }
    cr_assert(!err || disk_is_dead());
}

Test(journal, all_that_was_written_is_replayed)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(seed);
        for (int life = 0; life < LIVES; life++) {
            int sync_odds = draw(2) ? 2 : 100;
            disk_die_after(1 + draw(draw(3) ? 2 * STEPS : 20));
            for (int i = 0; i < STEPS && !disk_is_dead(); i++)
                step(sync_odds);

            crash(draw(4) > 0);
            cr_assert_not(start(), "seed %d", (int)seed);
        }
        end();
    }

    cr_assert(here.laps > SEEDS && here.replays > SEEDS, "%d laps, %d replays", here.laps, here.replays);
    cr_assert(here.background_syncs > SEEDS && here.full_rings > SEEDS);
}

/* ---- damage ---- */

static void write_round(const void *value, int32_t size)
{
    append(&here.queues[0], value, size);
    journal_hand_in(&here.journal, &here.queues[0].write);
    complete(&here.queues[0]);
}

/* The log loses all its records, and the journal gives it this many back. */
static bool restart_with(int64_t end_offset)
{
    crash(false);
    disk_file("/data/t-0/00000000000000000000.log")->size = 0;
    here.queues[0].confirmed_end = 0;

    bool is_corrupt = start();
    cr_assert_eq(here.queues[0].log->end_offset, end_offset);
    return is_corrupt;
}

Test(journal, only_damage_before_the_last_round_is_corruption)
{
    enum { ROUNDS = 3 };
    for (int block = 0; block <= ROUNDS; block++) {
        begin(1);
        for (int i = 0; i < ROUNDS; i++)
            write_round("value", 5);

        disk_file("/data/journal")->data[block * JOURNAL_BLOCK + (block ? 100 : 10)] ^= 1;
        cr_assert_eq(restart_with(block ? block - 1 : 0), block < ROUNDS);
        end();
    }
}

Test(journal, a_record_that_imitates_a_round_is_ignored)
{
    static uint8_t value[2 * JOURNAL_BLOCK];
    struct journal_round forged = {
        .size = JOURNAL_ROUND_HEADER, .position = 1 << 30, .previous_end = 1 << 30, .tail = 1 << 30};
    begin(1);
    write_round("value", 5);

    /* The same record with a mark shows which of its bytes begins a block. */
    for (size_t at = 0; at < sizeof value; at += 2)
        put_be16(value + at, (uint16_t)at);
    write_round(value, sizeof value);
    const uint8_t *block = disk_file("/data/journal")->data + 3 * JOURNAL_BLOCK;
    size_t at = 0;
    while (memcmp(value + at, block, JOURNAL_ROUND_HEADER) != 0)
        cr_assert_lt(++at, JOURNAL_BLOCK);

    journal_round_put(value + at, &forged);
    write_round(value, sizeof value);
    uint8_t *round = disk_file("/data/journal")->data + 5 * JOURNAL_BLOCK;
    cr_assert(journal_round_is_intact(round + JOURNAL_BLOCK, JOURNAL_ROUND_HEADER));

    memset(round, 0, JOURNAL_BLOCK);
    cr_assert_not(restart_with(2));
    end();
}
