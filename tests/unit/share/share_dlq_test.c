/* share_dlq_test.c - the state ARCHIVING, and the batches for a dead-letter topic. */
#include "broker/coordinators/share/dlq_batch.h"
#include "common/check.h"
#include "common/prng.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { OFFSETS = 60, VALUE_MAX = 900, LIMIT = 1000, SEEDS = 300 };

/* A member holds offsets 0 to 9. */
static struct share acquired(void)
{
    struct share share = {.limits = {.in_flight = 10, .deliveries = 2, .lock_ms = 100, .dlq = true}};
    share_batches got = {0};
    cr_assert(share_load(&share, 0, &(struct share_batch){5, 9, SHARE_AVAILABLE, 1}, 1));
    struct share_want want = {.member = "m", .max_records = 10, .batch_size = 10};
    cr_assert_eq(share_acquire(&share, &want, &(struct share_found){0, 9, false}, 1, &got), 10);
    vec_free(&got);
    return share;
}

static void acknowledge(struct share *share, int64_t first, int64_t last, int8_t type)
{
    cr_assert_eq(share_acknowledge(share, "m", &(struct share_ack){first, last, &type, 1}, 1, 0), 0);
}

Test(share_dlq, records_are_written_only_after_their_state_is_stored)
{
    struct share share = acquired();
    struct share_run runs[4];
    share_batches told = {0};
    acknowledge(&share, 0, 1, ACK_REJECT);
    acknowledge(&share, 2, 2, ACK_GAP);
    struct share_news news = share_tell(&share, &told);
    cr_expect(news.start == 0 && news.done == 1 && told.items[0].state == SHARE_ARCHIVING);
    share_expire(&share, 100); /* 3 and 4 have another delivery, 5 to 9 have not. */
    cr_expect_eq(share_archiving(&share, runs, 4), 0);
    share_stored(&share);
    cr_expect_eq(share_archiving(&share, runs, 4), 1);
    share_tell(&share, &told);
    share_stored(&share);
    cr_assert_eq(share_archiving(&share, runs, 4), 2);
    cr_expect(runs[0].rejected && !runs[1].rejected && runs[1].batch.first == 5);
    share_archive(&share, runs, 2, 6);
    cr_expect(share.start == 3 && share_next(&share) == 3);
    cr_expect(share_archiving(&share, runs, 4) == 1 && runs[0].batch.first == 7);
    vec_free(&told);
    share_free(&share);
}

Test(share_dlq, the_log_start_offset_does_not_drop_waiting_records)
{
    struct share share = acquired();
    acknowledge(&share, 4, 4, ACK_REJECT);
    share_trim(&share, 100);
    cr_expect(share.start == 4 && share_is_archiving(&share));
    share_free(&share);
}

Test(share_dlq, a_new_leader_infers_the_cause_and_delivers_nothing_again)
{
    struct share share = {.limits = {.in_flight = 10, .deliveries = 2}};
    const struct share_batch stored[] = {{0, 1, SHARE_ARCHIVING, 1}, {2, 2, SHARE_ARCHIVING, 2}};
    struct share_run runs[2];
    cr_assert(share_load(&share, 0, stored, 2));
    cr_assert_eq(share_archiving(&share, runs, 2), 2);
    cr_expect(runs[0].rejected && !runs[1].rejected && share_next(&share) == 3);
    share_free(&share);
}

struct source {
    struct buf log;
    int32_t sizes[OFFSETS]; /* Of the values, whose bytes are their offset. -1: compaction has removed it. */
};

static void draw_source(struct source *source, struct prng *prng)
{
    struct batch_writer writer = {0};
    uint8_t value[VALUE_MAX];
    for (int32_t offset = 0, base = 0; offset < OFFSETS; offset++) {
        bool ends = offset == OFFSETS - 1 || prng_below(prng, 6) == 0;
        int32_t size = (int32_t)prng_below(prng, prng_below(prng, 4) ? 20 : VALUE_MAX);
        source->sizes[offset] = ends || prng_below(prng, 5) ? size : -1;
        memset(value, offset, sizeof value);
        if (source->sizes[offset] >= 0)
            batch_add_at(&writer, offset - base,
                         &(struct record_data){.key = {NULL, -1}, .value = {value, size}});
        if (!ends)
            continue;
        struct batch_meta meta = BATCH_META_NONE;
        meta.base_offset = base;
        meta.attributes = (int16_t)prng_below(prng, CODEC_ZSTD + 1);
        batch_finish(&writer, &meta, &source->log);
        base = offset + 1;
    }
    buf_free(&writer.records);
}

static struct dlq_spec spec_of(const struct source *source, const struct share_run *runs, size_t count)
{
    return (struct dlq_spec){.group = STR("g"),
                             .topic = STR("t"),
                             .runs = runs,
                             .run_count = count,
                             .source = {source->log.data, (int32_t)source->log.size},
                             .batch_bytes = LIMIT,
                             .record_bytes = LIMIT,
                             .unpacked_max = BATCH_UNPACKED_MAX};
}

static void check_record(struct record *record, int64_t offset, int32_t size)
{
    enum { OVERHEAD_MAX = 300 }; /* Of the batch and the headers. */
    struct record_header header;
    char text[24];
    for (int i = 0; i < 3; i++)
        verify(record_next_header(record, &header));
    verify(header.value.size == snprintf(text, sizeof text, "%lld", (long long)offset));
    verify(memcmp(header.value.data, text, strlen(text)) == 0);
    verify(record->value.size == size || (record->value.size < 0 && size > LIMIT - OVERHEAD_MAX));
    verify(record->value.size <= 0 || record->value.data[size - 1] == offset);
}

/* Writes one batch, and yields the number of runs that it completes. */
static size_t write_once(const struct source *source, struct share_run *runs, size_t count, int64_t copy_from)
{
    struct dlq_spec spec = spec_of(source, runs, count);
    struct dlq_batch out;
    struct record_batch batch;
    struct record_iter iter;
    struct record record;
    size_t done = 0;
    int64_t offset = -1;
    spec.copy_from = copy_from;
    dlq_batch_build(&spec, &out);
    verify(out.count > 0 && out.bytes.size <= LIMIT);
    verify(!batch_view(out.bytes.data, out.bytes.size, &batch) && batch_crc_ok(&batch) &&
           batch.count == out.count);
    verify(!record_iter_init(&iter, &batch, LIMIT));
    while (record_next(&iter, &record)) {
        verify(done < count);
        offset = runs[done].batch.first++;
        check_record(&record, offset, offset < copy_from ? -1 : source->sizes[offset]);
        done += offset == runs[done].batch.last;
    }
    verify(out.last == offset);
    record_iter_free(&iter);
    buf_free(&out.bytes);
    return done;
}

Test(share_dlq, each_offset_is_written_once_in_batches_within_the_limit)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {seed};
        struct source source = {0};
        struct share_run runs[OFFSETS];
        size_t count = 0, done = 0;
        draw_source(&source, &prng);
        for (int64_t first = (int64_t)prng_below(&prng, 5); first < OFFSETS - 5; count++) {
            int64_t last = first + (int64_t)prng_below(&prng, 6);
            runs[count] = (struct share_run){.batch = {first, last, SHARE_ARCHIVING, 1}};
            first = last + 1 + (int64_t)prng_below(&prng, 4);
        }
        for (int64_t copy_from = (int64_t)prng_below(&prng, 10); done < count;)
            done += write_once(&source, runs + done, count - done, copy_from);
        cr_assert_eq(done, count);
        buf_free(&source.log);
    }
}

Test(share_dlq, a_corrupt_batch_is_not_copied_and_a_huge_one_is_not_decompressed)
{
    static const uint8_t zeros[5000];
    struct source source = {0};
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct dlq_batch out;
    meta.attributes = CODEC_ZSTD;
    batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {zeros, sizeof zeros}});
    batch_finish(&writer, &meta, &source.log);
    const struct share_run run = {.batch = {0, 0, SHARE_ARCHIVING, 1}};
    struct dlq_spec spec = spec_of(&source, &run, 1);
    spec.record_bytes = 2 * sizeof zeros;
    spec.unpacked_max = sizeof zeros;
    dlq_batch_build(&spec, &out);
    cr_expect(out.count == 1 && out.uncopied == 1 && out.bytes.size < LIMIT);
    buf_free(&out.bytes);
    source.log.data[source.log.size - 1] ^= 1;
    dlq_batch_build(&spec, &out);
    cr_expect_eq(out.count, 0);
    buf_free(&source.log);
    buf_free(&writer.records);
}
