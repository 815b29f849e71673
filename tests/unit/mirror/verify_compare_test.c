/* verify_compare_test.c - compare_batches() against a model, on random logs that are read in random chunks.
 */
#include "broker/services/mirror/verify_compare.h"

#include "protocol/record_batch.h"

#include <criterion/criterion.h>

enum { OFFSETS = 60, SEEDS = 2000 };

struct model {
    bool kept[OFFSETS];
    uint8_t values[OFFSETS];
    int32_t epoch;
};

struct log {
    struct buf bytes;
    size_t pos[OFFSETS + 1]; /* Of the first batch with a record from this offset on. */
};

static uint32_t draw(uint64_t *state, uint32_t below)
{
    *state = *state * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(*state >> 33) % below;
}

/* The same `seed` gives the same batch boundaries and codecs. */
static void write_log(const struct model *model, uint64_t seed, struct log *log)
{
    struct batch_writer writer = {0};
    for (int base = 0, end, placed = 0; base < OFFSETS; base = end) {
        struct batch_meta meta = BATCH_META_NONE;
        end = base + 1 + (int)draw(&seed, 8);
        meta.base_offset = base;
        meta.leader_epoch = model->epoch;
        meta.attributes = draw(&seed, 4) ? CODEC_NONE : CODEC_LZ4;
        for (int at = base; at < end && at < OFFSETS; at++)
            if (model->kept[at]) {
                batch_add_at(&writer, at - base,
                             &(struct record_data){.timestamp = at, .value = {&model->values[at], 1}});
                while (placed <= at)
                    log->pos[placed++] = log->bytes.size;
            }
        if (writer.count)
            batch_finish(&writer, &meta, &log->bytes);
    }
    log->pos[OFFSETS] = log->bytes.size;
    buf_free(&writer.records);
}

/* As Fetch does it: one whole batch at least, and the last one may be cut short. */
static struct bytes read_chunk(const struct log *log, int64_t offset, uint64_t *seed)
{
    size_t pos = log->pos[offset], left = log->bytes.size - pos;
    size_t size = BATCH_PREFIX + get_be32(log->bytes.data + pos + 8) + draw(seed, 400);
    return (struct bytes){log->bytes.data + pos, (int32_t)(size < left ? size : left)};
}

static struct comparison compare_all(const struct model *ours, const struct model *theirs, bool compacted,
                                     int64_t from, uint64_t seed)
{
    struct log here = {0}, there = {0};
    struct comparison sum = {.next = from};
    write_log(ours, seed, &here);
    write_log(theirs, seed, &there);
    while (sum.next < OFFSETS && !sum.difference) {
        struct comparison part = {.from = sum.next, .to = OFFSETS, .compacted = compacted};
        part.ours = read_chunk(&here, sum.next, &seed);
        part.theirs = read_chunk(&there, sum.next, &seed);
        compare_batches(&part);
        cr_assert(part.next > sum.next || part.difference);
        sum.next = part.next;
        sum.records += part.records;
        sum.only_ours += part.only_ours;
        sum.only_theirs += part.only_theirs;
        sum.difference = part.difference;
    }
    buf_free(&here.bytes);
    buf_free(&there.bytes);
    return sum;
}

static struct model whole_log(void)
{
    struct model model = {0};
    for (int at = 0; at < OFFSETS; at++) {
        model.kept[at] = true;
        model.values[at] = (uint8_t)at;
    }
    return model;
}

Test(verify_compare, agrees_with_a_comparison_record_by_record)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        uint64_t state = seed;
        struct model ours = whole_log(), theirs = whole_log();
        bool compacted = draw(&state, 2);
        int64_t from = draw(&state, 2) ? 0 : draw(&state, OFFSETS);
        for (int at = 0; at < OFFSETS - 1; at++) {
            ours.kept[at] = draw(&state, compacted ? 3 : 200);
            theirs.kept[at] = draw(&state, compacted ? 3 : 200);
            theirs.values[at] ^= !draw(&state, 100);
            if (at < from && !compacted) /* It would change the batch that `from` is in. */
                ours.kept[at] = theirs.kept[at] = true, theirs.values[at] = ours.values[at];
        }
        struct comparison expected = {.next = from};
        for (; expected.next < OFFSETS; expected.next++) {
            bool here = ours.kept[expected.next], there = theirs.kept[expected.next];
            if (here && there ? ours.values[expected.next] != theirs.values[expected.next]
                              : here != there && !compacted)
                break;
            expected.records += here && there;
            expected.only_ours += here && !there;
            expected.only_theirs += there && !here;
        }
        struct comparison got = compare_all(&ours, &theirs, compacted, from, seed);
        cr_assert_eq(got.difference != NULL, expected.next < OFFSETS, "seed %d", (int)seed);
        cr_assert_eq(got.next, expected.next, "seed %d: %s", (int)seed, got.difference);
        cr_assert_eq(got.records, expected.records, "seed %d", (int)seed);
        cr_assert_eq(got.only_ours, expected.only_ours, "seed %d", (int)seed);
        cr_assert_eq(got.only_theirs, expected.only_theirs, "seed %d", (int)seed);
    }
}

Test(verify_compare, leader_epochs_count_unless_the_source_has_none)
{
    struct model ours = whole_log(), theirs = whole_log();
    theirs.epoch = 3;
    struct comparison got = compare_all(&ours, &theirs, false, 0, 1);
    cr_assert_str_eq(got.difference, "the records are equal, but their leader epochs differ");
    cr_assert_eq(got.next, 0);
    theirs.epoch = -1;
    cr_assert_null(compare_all(&ours, &theirs, false, 0, 1).difference);
}

Test(verify_compare, equal_bytes_with_a_wrong_checksum_are_corrupt)
{
    struct model model = whole_log();
    struct log log = {0};
    write_log(&model, 1, &log);
    log.bytes.data[log.bytes.size - 1] ^= 1;
    struct bytes all = {log.bytes.data, (int32_t)log.bytes.size};
    struct comparison got = {.ours = all, .theirs = all, .to = OFFSETS};
    compare_batches(&got);
    cr_assert_str_eq(got.difference, "the batch in this cluster is corrupt");
    cr_assert_eq(log.pos[got.next], log.pos[OFFSETS - 1]);
    buf_free(&log.bytes);
}
