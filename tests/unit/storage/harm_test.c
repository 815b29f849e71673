/*
 * harm_test.c - a file of a closed log is harmed: a bit flips, a sector is zeroed, the end is cut off, or it
 * changes places with another. No answer may then differ from the twin's. Only harm to records excuses an
 * error, and then scrubbing has to find it.
 */
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum harm { HARM_BIT, HARM_ZEROS, HARM_CUT, HARM_SWAP, HARMS };
enum { SEEDS = 150 * HARMS, SECTOR = 512, FIRST_MS = 1000000 };

static void fill(struct world *world, uint64_t seed)
{
    begin_world(world, seed);
    bool compacted = draw(world, 2);
    for (int i = 0; i < 3; i++, world->epoch += 1 + draw(world, 5)) {
        write_some(world, 10 + draw(world, 20));
        settle(world);
        if (compacted && i < 2) {
            compact_all(world, world->log);
            compact_all(world, world->twin);
        }
    }
    write_some(world, 1 + draw(world, 8));
    int64_t start = world->log->segments.items[draw(world, 2)]->base;
    plog_cut_start(world->log, start);
    plog_cut_start(world->twin, start);
    cr_assert_eq(plog_save(world->log), OK);
}

/* false: it refuses. */
static bool reopen(struct world *world)
{
    struct plog *old = world->log;
    struct plog_how how = {.disk = old->disk,
                           .logger = old->logger,
                           .dir = old->dir,
                           .config = &world->config,
                           .recovery_point = old->end_offset,
                           .start_offset = old->start_offset,
                           .clean = true};
    enum err err = plog_open(&how, &world->log);
    cr_assert(!err || err == ERR_CORRUPT);
    if (err)
        return false;
    world->log->clean_offset = old->clean_offset;
    plog_close(old);
    return true;
}

/* ---- harm ---- */

struct victim {
    char path[SEGMENT_PATH_MAX];
    struct buf bytes; /* Empty: there may be no such file. */
};

/* `name` is an ending for the files of segments. */
static struct victim pick(struct world *world, const char *name)
{
    struct victim victim = {0};
    const struct plog *log = world->log;
    if (*name == '.')
        segment_path(log->segments.items[draw(world, (int)log->segments.count)], name, victim.path);
    else
        snprintf(victim.path, sizeof victim.path, "%s/%s", log->dir, name);
    enum err err = plog_read_file(log->disk, victim.path, &victim.bytes);
    cr_assert(!err || err == ERR_MISSING);
    return victim;
}

static size_t any_boundary(struct world *world, const struct buf *bytes)
{
    struct record_batch batch;
    size_t pos = 0, most = (size_t)draw(world, (int)bytes->size);
    while (!batch_view(bytes->data + pos, bytes->size - pos, &batch) && pos + (size_t)batch.size <= most)
        pos += (size_t)batch.size;
    return pos;
}

/* Where it is the hardest to tell. The lowest byte of an offset can move it within a gap, which nobody can.
 */
static size_t place_in_records(struct world *world, const struct buf *bytes, enum harm harm)
{
    enum { OFFSET_LOWEST = 7 };
    int within = harm == HARM_CUT ? draw(world, 2) * draw(world, BATCH_HEADER)
                 : draw(world, 2) ? OFFSET_LOWEST
                                  : draw(world, BATCH_HEADER + 4);
    return any_boundary(world, bytes) +
           (size_t)(within - (within == OFFSET_LOWEST && world->log->clean_offset));
}

/* false: all is as it was. */
static bool do_harm(struct world *world, const char *name, enum harm harm)
{
    struct disk *disk = world->log->disk;
    struct victim one = pick(world, name), other = pick(world, name);
    struct buf *bytes = harm == HARM_SWAP ? &other.bytes : &one.bytes;
    size_t pos = !bytes->size                ? 0
                 : strcmp(name, ".log") == 0 ? place_in_records(world, bytes, harm)
                                             : (size_t)draw(world, (int)bytes->size);
    bool done =
        pos < bytes->size && one.bytes.size && (harm != HARM_SWAP || strcmp(one.path, other.path) != 0);
    if (done && harm == HARM_BIT)
        bytes->data[pos] ^= (uint8_t)(1 << draw(world, 8));
    if (done && harm == HARM_ZEROS)
        memset(bytes->data + pos, 0, bytes->size - pos < SECTOR ? bytes->size - pos : SECTOR);
    if (done && harm == HARM_SWAP)
        cr_assert_eq(plog_write_file(disk, other.path, one.bytes.data, one.bytes.size, NULL), OK);
    if (done)
        cr_assert_eq(plog_write_file(disk, one.path, bytes->data, harm == HARM_CUT ? pos : bytes->size, NULL),
                     OK);
    buf_free(&one.bytes);
    buf_free(&other.bytes);
    return done;
}

/* ---- questions: each yields how many errors it has got ---- */

static int ask_records(struct world *world)
{
    int errors = 0;
    for (int64_t next = world->twin->start_offset;
         (next = consume(world, next, draw(world, 1000))) < world->twin->end_offset; next++)
        errors++;
    return errors;
}

static int ask_times(struct world *world)
{
    int errors = 0;
    for (int64_t time = FIRST_MS; time < world->wall_ms + 100; time += 1 + draw(world, 80)) {
        struct plog_time got, good;
        if (plog_find_time(world->log, time, world->twin->end_offset, &got))
            errors++;
        else if (plog_find_time(world->twin, time, world->twin->end_offset, &good) ||
                 got.offset != good.offset)
            cr_assert_fail("a time has led to offset %lld, not %lld", (long long)got.offset,
                           (long long)good.offset);
    }
    return errors;
}

static void check_committed(struct world *world)
{
    seen_list got = {0}, good = {0};
    read_committed(world->log, world->twin->start_offset, &got);
    read_committed(world->twin, world->twin->start_offset, &good);
    cr_assert(got.count == good.count &&
              (!got.count || !memcmp(got.items, good.items, got.count * sizeof *got.items)));
    vec_free(&got);
    vec_free(&good);
}

/* Followers would delete the same. In the end all has to go, damaged or not. */
static void check_retention(struct world *world)
{
    world->config.remove = true;
    world->config.retention_ms = 0;
    world->log->config = world->twin->config = world->config;
    for (int64_t time = FIRST_MS; time < world->wall_ms + 400; time += 20) {
        plog_retain(world->log, time, INT64_MAX);
        plog_retain(world->twin, time, INT64_MAX);
        if (world->log->start_offset > world->twin->start_offset)
            cr_assert_fail("records up to %lld have gone too early", (long long)world->log->start_offset);
    }
    cr_assert_eq(world->log->start_offset, world->log->end_offset);
}

static void harm_what_is_derived(const char *name, int kinds)
{
    int done = 0;
    for (int seed = 0; seed < SEEDS; seed++) {
        struct world world;
        fill(&world, (uint64_t)seed);
        done += do_harm(&world, name, (enum harm)(seed % kinds));
        cr_assert(reopen(&world), "seed %d", seed);
        cr_assert_eq(ask_times(&world), 0, "seed %d", seed);
        check_committed(&world);
        cr_assert_eq(ask_records(&world) + scrub_all(&world, NULL), 0, "seed %d", seed);
        check_retention(&world);
        end_world(&world);
    }
    cr_expect_gt(done, SEEDS / 4);
}

Test(harm, to_an_index_changes_no_answer)
{
    harm_what_is_derived(".index", HARMS);
}

Test(harm, to_a_time_index_changes_no_answer)
{
    harm_what_is_derived(".timeindex", HARMS);
}

Test(harm, to_a_digest_changes_no_answer)
{
    harm_what_is_derived(".digest", HARMS);
}

Test(harm, to_the_list_of_epochs_changes_no_answer)
{
    harm_what_is_derived("leader-epoch-checkpoint", HARM_SWAP); /* There is only one. */
}

static void harm_records(enum harm harm)
{
    for (int seed = 0; seed < SEEDS; seed++) {
        struct world world;
        fill(&world, (uint64_t)seed);
        bool open = do_harm(&world, ".log", harm);
        for (int life = 0; life < 2 && open && (open = reopen(&world)); life++) {
            cr_assert_eq(world.log->end_offset, world.twin->end_offset, "seed %d", seed);
            ask_times(&world);
            bool hindered = ask_records(&world);
            cr_assert_eq(scrub_all(&world, NULL) > 0, hindered, "seed %d", seed);
            ask_times(&world);
            /* Indexes that were made of damaged records are written, as a start does. */
            for (size_t i = 0; i + 1 < world.log->segments.count; i++)
                if (!world.log->segments.items[i]->index_saved)
                    cr_assert_eq(plog_save_index(world.log, world.log->segments.items[i]), OK);
            plog_close_files(world.log);
        }
        if (open)
            check_retention(&world);
        end_world(&world);
    }
}

Test(harm, to_records_by_a_bit_is_noticed)
{
    harm_records(HARM_BIT);
}

Test(harm, to_records_by_zeros_is_noticed)
{
    harm_records(HARM_ZEROS);
}

Test(harm, to_records_by_a_cut_is_noticed)
{
    harm_records(HARM_CUT);
}

Test(harm, to_records_by_a_swap_is_noticed)
{
    harm_records(HARM_SWAP);
}

Test(harm, by_a_cut_is_not_covered_up_by_compaction)
{
    for (int seed = 0; seed < SEEDS / HARMS; seed++) {
        struct world world;
        fill(&world, (uint64_t)seed);
        if (do_harm(&world, ".log", HARM_CUT) && reopen(&world)) {
            enum err err = try_compaction(&world, world.log);
            cr_assert(err == ERR_CORRUPT || !err); /* An open transaction can keep it from getting there. */
            cr_assert_eq(scrub_all(&world, NULL), 1, "seed %d", seed);
        }
        end_world(&world);
    }
}

/* The power has failed just after a roll. The files beside the segment are those of the last orderly end. */
Test(harm, indexes_that_are_older_than_their_segment_do_not_outlive_the_next_start)
{
    static const char *const endings[] = {".index", ".timeindex", ".digest"};
    struct victim old[countof(endings)];
    struct world world;
    begin_world(&world, 1);
    world.log->config.segment_bytes = world.twin->config.segment_bytes = 1 << 20;
    write_some(&world, 20);
    cr_assert_eq(plog_save(world.log), OK);
    for (size_t i = 0; i < countof(old); i++)
        old[i] = pick(&world, endings[i]);
    write_some(&world, 20);
    settle(&world);
    for (size_t i = 0; i < countof(old); i++) {
        cr_assert_eq(
            plog_write_file(world.log->disk, old[i].path, old[i].bytes.data, old[i].bytes.size, NULL), OK);
        buf_free(&old[i].bytes);
    }
    for (int life = 0; life < 2; life++) {
        plog_close(world.log);
        cr_assert_eq(open_log(&world, "log", world.twin->end_offset, &world.log), OK);
        write_some(&world, 1);
        cr_assert_eq(ask_times(&world), 0);
    }
    end_world(&world);
}

/* `bytes` are the segment's as they were written. */
static void check_no_batch_is_passed(const struct segment *segment, const struct buf *bytes, int seed)
{
    struct record_batch batch;
    for (size_t pos = 0; !batch_view(bytes->data + pos, bytes->size - pos, &batch); pos += (size_t)batch.size)
        cr_assert_leq(segment_floor(segment, batch_last_offset(&batch)), (int64_t)pos, "seed %d", seed);
}

Test(harm, to_an_offset_makes_no_index_that_passes_a_batch)
{
    enum { OFFSET_LOWEST = 7 };
    for (int seed = 0; seed < SEEDS; seed++) {
        struct world world;
        struct file *file;
        begin_world(&world, (uint64_t)seed);
        world.log->config.segment_bytes = world.twin->config.segment_bytes = 1 << 20;
        write_some(&world, 60);

        struct segment *segment = world.log->segments.items[0];
        struct victim victim = pick(&world, ".log");
        size_t pos = any_boundary(&world, &victim.bytes) + OFFSET_LOWEST;
        uint8_t flipped = (uint8_t)(victim.bytes.data[pos] ^ 1 << draw(&world, 8));
        cr_assert_eq(segment_file(segment, false, &file), OK);
        cr_assert_eq(file->ops->write(file, (int64_t)pos, &flipped, 1), OK);

        cr_assert_eq(segment_rebuild_index(segment, world.config.index_interval_bytes), OK);
        check_no_batch_is_passed(segment, &victim.bytes, seed);

        buf_free(&victim.bytes);
        end_world(&world);
    }
}
