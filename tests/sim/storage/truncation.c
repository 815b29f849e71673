/* truncation.c - see truncation.h. */
#include "tests/sim/storage/truncation.h"

#include "tests/sim/storage/platter.h"

enum { ROUNDS = 40, PRODUCERS = 6, IDEMPOTENT = 2 /* The first of them. */, VALUE_MAX = 1500 };

struct follower_log {
    struct machine machine;
    struct process process; /* Only its `dead` is used: a disk fuse sets it. */
    struct prng prng;
    struct logger logger;
    struct plog_config config;
    struct plog *log;
    int32_t leader_epoch;
    int64_t high_watermark;
    int64_t checkpoint; /* The recovery point that the next start finds. */
    uint32_t last_crc;  /* Of the last batch. The next one has it as its timestamp. */
    int32_t value_size; /* Of every record; 0: each has its own. */
    bool loses_power;   /* In every round. */
};

static int64_t draw(struct follower_log *self, int64_t limit)
{
    return (int64_t)prng_below(&self->prng, (uint64_t)limit);
}

static bool has_rot(const struct follower_log *self)
{
    return plan_has(&self->machine.world->plan, WITH_BROKEN_LOGS);
}

/* Only the death of the process excuses an error. */
static void expect(const struct follower_log *self, enum err err, const char *what)
{
    if (err && !self->process.dead)
        world_fail(self->machine.world, "S0", "%s cannot %s its log, though its disk is good: %s",
                   self->machine.host, what, err_text(err));
}

/* S9. Each batch names the one that it was appended after. */
static void check_history(struct follower_log *self)
{
    struct log_walk walk;
    self->last_crc = 0;
    log_walk_init(&walk, &self->machine, self->log, 0);
    for (; log_walk_next(&walk); self->last_crc = walk.batch.crc)
        if (walk.batch.max_timestamp != self->last_crc)
            world_fail(self->machine.world, "S9",
                       "%s: in %s, offset %lld follows records that were truncated", self->machine.host,
                       self->log->dir, (long long)walk.batch.base_offset);
}

static void check(struct follower_log *self)
{
    struct plog *log = self->log;
    if (self->process.dead)
        return;
    world_note(self->machine.world, (uint64_t)log->end_offset);
    check_history(self);
    replay_check(self->machine.world, &self->machine, log, false);
    replay_check_txns(&self->machine, log, self->high_watermark);
    if (log->end_offset == 0 || draw(self, 2)) /* A fetch loads lists that would otherwise stay on disk. */
        return;
    int64_t from = draw(self, log->end_offset);
    replay_check_fetch(&self->machine, log, from, from + 1 + draw(self, log->end_offset - from));
}

/* ---- growing ---- */

static void put_records(struct follower_log *self, const struct batch_meta *meta, struct buf *out)
{
    static const uint8_t value[VALUE_MAX];
    struct batch_writer writer = {0};
    for (int64_t count = self->value_size ? 1 : 1 + draw(self, 3); count > 0; count--) {
        int32_t size = self->value_size ? self->value_size : (int32_t)draw(self, VALUE_MAX);
        batch_add(&writer, &(struct record_data){
                               .timestamp = self->last_crc, .key = {NULL, -1}, .value = {value, size}});
    }
    batch_finish(&writer, meta, out);
    buf_free(&writer.records);
}

/* A batch that a leader with this log would accept. */
static void put_batch(struct follower_log *self, struct buf *out)
{
    static const struct producer unknown = {.txn_first_offset = -1};
    if (has_rot(self) && draw(self, 3) == 0) {
        put_records(self, &(struct batch_meta)BATCH_META_NONE, out);
        return;
    }

    int64_t id = draw(self, PRODUCERS);
    const struct producer *producer = producers_find(&self->log->producers, id);
    producer = producer ? producer : &unknown;
    bool open = producer->txn_first_offset >= 0;
    bool marker = id >= IDEMPOTENT && draw(self, open ? 3 : 20) == 0;
    bool bumps = (marker || !open) && draw(self, 4) == 0;
    struct batch_meta meta = {.attributes = id >= IDEMPOTENT ? BATCH_TRANSACTIONAL : 0,
                              .producer_id = id,
                              .producer_epoch = (int16_t)(producer->epoch + bumps)};
    if (producer->batch_count && !bumps)
        meta.base_sequence = producer->batches[producer->batch_count - 1].last_sequence + 1;
    if (marker)
        txn_marker_write(id, meta.producer_epoch, (struct txn_marker){draw(self, 2), self->leader_epoch},
                         self->last_crc, out);
    else
        put_records(self, &meta, out);
}

static void grow(struct follower_log *self)
{
    struct buf batch = {0};
    for (int64_t count = draw(self, 30); count > 0 && !self->process.dead; count--) {
        struct record_batch written;
        batch.size = 0;
        put_batch(self, &batch);
        batch_stamp(batch.data, self->log->end_offset, self->leader_epoch);
        expect(self, plog_append(self->log, batch.data, batch.size, 0), "append to");
        expect(self, batch_view(batch.data, batch.size, &written), "read a batch of");
        self->last_crc = written.crc;
    }
    buf_free(&batch);
}

/* The base offset of a random batch from the high watermark on, mostly near the end; or the end. */
static int64_t draw_boundary(struct follower_log *self)
{
    int64_t end = self->log->end_offset, back = draw(self, 8) ? draw(self, 60) : draw(self, end + 1);
    struct log_walk walk;
    log_walk_init(&walk, &self->machine, self->log,
                  end - back > self->high_watermark ? end - back : self->high_watermark);
    return log_walk_next(&walk) ? walk.batch.base_offset : end;
}

static void replicate(struct follower_log *self)
{
    self->high_watermark = draw_boundary(self);
    producers_replicated(&self->log->producers, self->high_watermark);
}

static void flush(struct follower_log *self, bool active)
{
    expect(self, plog_flush_now(self->log, active), "flush");
    if (!self->process.dead && draw(self, 2))
        self->checkpoint = self->log->recovery_point;
}

static void remove_garbage(struct follower_log *self)
{
    struct plog *log = self->log;
    for (size_t i = 0; i < log->garbage.count; i++) {
        enum err err = log->disk->ops->remove(log->disk, log->garbage.items[i]);
        expect(self, err == ERR_MISSING ? OK : err, "remove a deleted file of");
        mem_free(log->garbage.items[i]);
    }
    log->garbage.count = 0;
}

/* ---- truncating and restarting ---- */

/*
 * No checksum covers a base offset. That of the last batch that is to stay gets a flipped bit. Returns the
 * byte's position, or -1 if there is no such batch.
 */
static int64_t flip_base_offset(struct follower_log *self, int64_t offset, struct buf **bytes, uint8_t *mask)
{
    enum { OFFSET_BITS = 12, LOW_BYTE_AT = 7 };
    struct log_walk walk;
    log_walk_init(&walk, &self->machine, self->log, offset - 1);
    if (offset == 0 || !log_walk_next(&walk))
        return -1;

    /* Half of the time it is the highest bit that is set. */
    int64_t base = walk.batch.base_offset;
    int64_t bit = base > 0 && draw(self, 2) ? 63 - __builtin_clzll((uint64_t)base) : draw(self, OFFSET_BITS);
    int64_t flipped = base ^ (1LL << bit);

    world_say(self->machine.world, "--- the base offset %lld becomes %lld", (long long)walk.batch.base_offset,
              (long long)flipped);
    int64_t pos = walk.pos - walk.batch.size + LOW_BYTE_AT - bit / 8;
    *bytes = (struct buf *)(uintptr_t)walk.bytes;
    *mask = (uint8_t)(1 << bit % 8);
    (*bytes)->data[pos] ^= *mask;
    return pos;
}

/* The log may lose the corrupt batch too. If it stays, it is repaired afterwards, and the usual checks hold.
 */
static void truncate_after_rot(struct follower_log *self, int64_t offset)
{
    struct plog *log = self->log;
    struct log_walk walk;
    struct buf *bytes;
    uint8_t mask;
    int64_t pos = flip_base_offset(self, offset, &bytes, &mask);

    expect(self, plog_cut_end(log, offset), "truncate");
    if (pos >= 0 && pos < (int64_t)bytes->size)
        bytes->data[pos] ^= mask;

    int64_t end = 0;
    for (log_walk_init(&walk, &self->machine, log, 0); log_walk_next(&walk);)
        end = batch_next_offset(&walk.batch);
    if (end != log->end_offset || end > offset)
        world_fail(self->machine.world, "S2",
                   "%s truncates %s to %lld; it ends at %lld, and its batches at %lld", self->machine.host,
                   log->dir, (long long)offset, (long long)log->end_offset, (long long)end);

    self->checkpoint = end < self->checkpoint ? end : self->checkpoint;
    self->high_watermark = end < self->high_watermark ? end : self->high_watermark;
}

/* A new leader has another history. The checkpoint is lowered first, as in
 * broker/core/replication/fetcher_answer.c. */
static void truncate_log(struct follower_log *self)
{
    int64_t offset = draw_boundary(self);
    world_say(self->machine.world, "%s truncates from %lld to %lld", self->machine.host,
              (long long)self->log->end_offset, (long long)offset);
    self->checkpoint = offset < self->checkpoint ? offset : self->checkpoint;
    self->leader_epoch++;

    if (has_rot(self) && !self->machine.fuse)
        truncate_after_rot(self, offset);
    else
        expect(self, plog_cut_end(self->log, offset), "truncate");
}

static void open_log(struct follower_log *self, bool clean)
{
    const struct plog_how how = {.disk = &self->machine.disk.disk,
                                 .logger = &self->logger,
                                 .dir = "/data/truncated-0",
                                 .config = &self->config,
                                 .recovery_point = self->checkpoint,
                                 .clean = clean,
                                 .keeps_range = true};
    expect(self, plog_open(&how, &self->log), "open");
    if (self->high_watermark > self->log->end_offset)
        self->high_watermark = self->log->end_offset;
    expect(self, plog_find_unreplicated(self->log, self->high_watermark), "replay");
}

/* The fuse has blown, or the process is stopped or killed now. */
static void restart(struct follower_log *self)
{
    bool clean = !self->process.dead && !self->loses_power && draw(self, 2);
    if (clean)
        expect(self, plog_save(self->log), "save");
    if (clean && !self->process.dead)
        flush(self, true);
    clean &= !self->process.dead;
    if (clean)
        self->checkpoint = self->log->end_offset;
    bool power = self->loses_power || draw(self, 2);
    world_say(self->machine.world, "%s %s at %lld%s", self->machine.host, clean ? "stops" : "crashes",
              (long long)self->log->end_offset, power ? ", and loses its power" : "");
    plog_close(self->log);
    if (power)
        sim_disk_power_off(&self->machine.disk, &self->prng, false);
    self->machine.fuse = 0;
    self->process.dead = false;
    self->leader_epoch++; /* The records that it has lost are not written again. */
    open_log(self, clean);
    check(self);
}

static void run_round(struct follower_log *self)
{
    grow(self);
    if (!self->process.dead && draw(self, 4) == 0)
        replicate(self);
    if (!self->process.dead && draw(self, 3) == 0)
        flush(self, draw(self, 2));
    if (self->process.dead || self->loses_power || draw(self, 3) == 0)
        restart(self);
    if (draw(self, 2))
        grow(self);
    if (draw(self, 8) == 0)
        self->machine.fuse = 1 + (int)draw(self, 10);
    if (!self->process.dead)
        truncate_log(self);
    check(self);
    remove_garbage(self);
}

void truncation_run(struct world *world)
{
    static const int64_t segment_bytes[] = {1 << 30, 1 << 30, 1 << 20, 1 << 16, 1 << 13, 1 << 12};
    if (!world->plan.truncation_seed)
        return;
    struct follower_log *self = mem_zalloc(sizeof *self);
    self->machine = (struct machine){.world = world, .host = "follower", .process = &self->process};
    self->prng.state = world->plan.truncation_seed;
    if (world->trace) /* A client lends its way into the trace. */
        self->logger =
            (struct logger){.env = &world->machines[world->plan.nodes + 1].process->env, .level = LOG_DEBUG};
    self->config = (struct plog_config){
        .segment_ms = INT64_MAX, .segment_index_bytes = 1 << 20, .retention_ms = -1, .retention_bytes = -1};
    self->config.segment_bytes = segment_bytes[draw(self, countof(segment_bytes))];
    self->config.index_interval_bytes = draw(self, 2) ? 4096 : 100;
    self->loses_power = self->config.segment_bytes <= 1 << 13 && draw(self, 2);
    /* With records of one size, a segment that is written again rolls at the same offset. */
    if (self->loses_power || draw(self, 2))
        self->value_size = draw(self, 8) ? VALUE_MAX : 10;
    world_say(world, "--- a log with segments of %lld bytes is truncated again and again",
              (long long)self->config.segment_bytes);
    sim_disk_init(&self->machine.disk, &self->machine);
    struct disk *disk = &self->machine.disk.disk;
    expect(self, disk->ops->make_dir(disk, "/data"), "create the directory of");
    expect(self, disk->ops->sync_dir(disk, "/"), "sync the directory of");
    open_log(self, false);
    for (int round = 0; round < ROUNDS; round++)
        run_round(self);
    plog_close(self->log);
    sim_disk_free(&self->machine.disk);
    mem_free(self);
}
