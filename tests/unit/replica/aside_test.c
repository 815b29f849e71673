/* aside_test.c - which records a replica sets aside, and that the copy has all of them. */
#include "broker/core/replica/aside_rule.h"
#include "tests/unit/storage/log_world.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { SEEDS = 100, HISTORIES = 20000 };

static const struct aside_manifest sample = {.directory = "t-0.1-stray",
                                             .topic = "t",
                                             .topic_id = {{1, 2, 3}},
                                             .state = ASIDE_REPLACED,
                                             .first_offset = 10,
                                             .end_offset = 100,
                                             .high_watermark = 90,
                                             .committed_epoch = 2,
                                             .last_epoch = 3,
                                             .time_ms = 1700000000000};

/* ---- the rule ---- */

/* The leader lacks acknowledged records only after an unclean election, which leaves it alone in the ISR. */
Test(aside, acknowledged_records_count_as_lost_however_far_the_high_watermark_lags)
{
    struct prng prng = {1};
    for (int i = 0; i < HISTORIES; i++) {
        struct aside_facts facts = {.first_offset = (int64_t)prng_below(&prng, 50),
                                    .first_epoch = (int32_t)prng_below(&prng, 5),
                                    .has_appended = prng_below(&prng, 2),
                                    .may_have_gaps = prng_below(&prng, 2),
                                    .is_passed = prng_below(&prng, 2)};
        facts.end_offset = facts.first_offset + 1 + (int64_t)prng_below(&prng, 50);
        facts.high_watermark = (int64_t)prng_below(&prng, (uint64_t)facts.end_offset + 1);
        facts.last_epoch = facts.first_epoch + (int32_t)prng_below(&prng, 3);
        facts.unclean_epoch = facts.last_epoch + 1 + (int32_t)prng_below(&prng, 3);
        cr_assert_eq(aside_judge_truncation(&facts), VERDICT_LOST, "history %d", i);
    }
}

Test(aside, a_tail_that_follows_the_last_unclean_election_is_not_reported)
{
    struct prng prng = {2};
    for (int i = 0; i < HISTORIES; i++) {
        struct aside_facts facts = {.high_watermark = (int64_t)prng_below(&prng, 50),
                                    .unclean_epoch = (int32_t)prng_below(&prng, 3),
                                    .is_in_sync = prng_below(&prng, 2),
                                    .has_appended = prng_below(&prng, 2),
                                    .may_have_gaps = prng_below(&prng, 2)};
        facts.first_offset = facts.high_watermark + (int64_t)prng_below(&prng, 3);
        facts.end_offset = facts.first_offset + 1 + (int64_t)prng_below(&prng, 50);
        facts.last_epoch = facts.first_epoch = facts.unclean_epoch + (int32_t)prng_below(&prng, 3);

        bool is_failover = facts.is_in_sync && facts.has_appended;
        cr_assert_eq(aside_judge_truncation(&facts), is_failover ? VERDICT_ERASE : VERDICT_UNCOMMITTED);
    }
}

Test(aside, records_below_the_high_watermark_are_kept_without_an_unclean_election)
{
    struct aside_facts facts = {
        .first_offset = 5, .end_offset = 9, .high_watermark = 6, .has_appended = true};
    cr_expect_eq(aside_judge_truncation(&facts), VERDICT_LOST);

    facts.may_have_gaps = true;
    cr_expect_eq(aside_judge_truncation(&facts), VERDICT_COMPARE);

    facts.is_in_sync = true;
    cr_expect_eq(aside_judge_truncation(&facts), VERDICT_LOST);

    facts.is_passed = true;
    cr_expect_eq(aside_judge_truncation(&facts), VERDICT_ERASE);
}

Test(aside, a_replaced_log_is_needed_unless_its_replacement_has_the_records)
{
    struct plog log = {.end_offset = 89};
    epochs_note(&log.epochs, 2, 0);
    cr_expect(aside_is_missed(&sample, &log, 0), "a committed record is missing");

    log.end_offset = 95;
    cr_expect(!aside_is_missed(&sample, &log, 0));
    cr_expect(aside_is_missed(&sample, &log, 4), "its tail may have been acknowledged");
    cr_expect(aside_is_missed(&sample, NULL, 4));
    cr_expect(!aside_is_missed(&sample, NULL, 3));

    log.end_offset = 200;
    epochs_note(&log.epochs, 3, 90);
    cr_expect(!aside_is_missed(&sample, &log, 4), "the unclean leader had all of it");

    epochs_cut_end(&log.epochs, 80);
    epochs_note(&log.epochs, 4, 80);
    cr_expect(aside_is_missed(&sample, &log, 0), "other records have its offsets");
    epochs_free(&log.epochs);
}

/* ---- the manifest ---- */

Test(aside, a_manifest_with_any_changed_or_missing_byte_is_rejected)
{
    struct buf text = {0};
    struct aside_manifest read;
    aside_manifest_put(&sample, &text);
    struct str whole = {(const char *)text.data, (int32_t)text.size};
    cr_assert(aside_manifest_parse(whole, &read));
    cr_expect_eq(read.state, ASIDE_REPLACED);
    cr_expect_eq(read.time_ms, sample.time_ms);

    for (int32_t at = 0; at < whole.size; at++) {
        cr_assert(!aside_manifest_parse((struct str){whole.data, at}, &read));
        text.data[at] ^= 1;
        cr_assert(!aside_manifest_parse(whole, &read), "byte %d", at);
        text.data[at] ^= 1;
    }
    buf_free(&text);
}

/* ---- the copy ---- */

struct reading {
    struct disk *disk;
    const char *dir;
    struct buf bytes;
};

static void read_segment(void *context, const char *name)
{
    struct reading *reading = context;
    char path[SEGMENT_PATH_MAX];
    if (!text_ends_with(name, ".log"))
        return;

    cr_assert_gt(snprintf(path, sizeof path, "%s/%s", reading->dir, name), 0);
    cr_assert_eq(plog_read_file(reading->disk, path, &reading->bytes), OK);
}

static struct buf read_segments(struct disk *disk, const char *dir)
{
    struct reading reading = {.disk = disk, .dir = dir};
    cr_assert_eq(disk->ops->list(disk, dir, read_segment, &reading), OK);
    return reading.bytes;
}

/* The disk in memory has no directories, so the draft keeps its name. */
static enum err keep_name(struct disk *disk, const char *from, const char *to)
{
    struct memory_disk fresh;
    memory_disk_init(&fresh);
    return strcmp(from, "kept") == 0 ? OK : fresh.disk.ops->rename(disk, from, to);
}

Test(aside, the_truncated_log_and_the_copy_together_are_the_log_as_it_was)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world;
        begin_world(&world, seed);
        write_some(&world, 20 + draw(&world, 200));
        struct plog *log = world.log;
        struct disk_ops ops = *log->disk->ops;
        ops.rename = keep_name;
        log->disk->ops = &ops;
        struct buf before = read_segments(log->disk, log->dir);

        struct aside_copy copy = {.disk = log->disk, .manifest = sample, .draft = "kept", .path = "kept"};
        copy.manifest.first_offset = draw(&world, (int)log->end_offset);
        cr_assert_eq(aside_copy_plan(&copy, log), OK);
        cr_assert_eq(aside_copy_work(&copy), OK);
        cr_assert_eq(plog_cut_end(log, copy.manifest.first_offset), OK);

        struct buf after = read_segments(log->disk, log->dir), kept = read_segments(log->disk, "kept");
        buf_put(&after, kept.data, kept.size);
        cr_assert_eq(after.size, before.size, "seed %d", (int)seed);
        cr_assert_eq(memcmp(after.data, before.data, before.size), 0, "seed %d", (int)seed);

        buf_free(&before);
        buf_free(&after);
        buf_free(&kept);
        aside_copy_free(&copy);
        end_world(&world);
    }
}
