/* feed_report.c - which lines a failed load has written, and how to go on without duplicates; see feed.h. */
#include "broker/tools/cli/feed.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { RANGES_PRINTED_MAX = 40 };

struct outcome {
    struct writer_ranges gaps; /* The lines before `rest` that were not acknowledged. */
    long long rest;            /* No line from this one on was written. */
    long long written_count, uncertain_count;
};

static struct outcome outcome_of(const struct feed *feed)
{
    struct outcome outcome = {.rest = feed->count + 1, .written_count = feed->writer->acked_count};
    struct writer_ranges *gaps = &outcome.gaps;
    writer_list_unacknowledged(feed->writer, gaps);
    for (size_t i = 0; i < gaps->count; i++)
        outcome.uncertain_count += gaps->items[i].is_uncertain ? gaps->items[i].count : 0;

    /* Skipped lines may divide the unwritten end of the input into several ranges. */
    while (gaps->count && !vec_last(gaps).is_uncertain && vec_last(gaps).first > feed->writer->acked_number) {
        outcome.rest = vec_last(gaps).first;
        gaps->count--;
    }
    return outcome;
}

static void put_ranges(struct buf *out, const struct writer_ranges *gaps, bool uncertain)
{
    for (size_t i = 0; i < gaps->count; i++) {
        const struct writer_range *range = &gaps->items[i];
        if (range->is_uncertain != uncertain)
            continue;

        buf_printf(out, "%s%lld", out->size ? ", " : "", (long long)range->first);
        if (range->count > 1)
            buf_printf(out, "-%lld", (long long)range->first + range->count - 1);
    }
}

static void print_gaps(const struct writer_ranges *gaps, bool uncertain)
{
    struct buf list = {0};
    put_ranges(&list, gaps, uncertain);
    if (list.size)
        fprintf(stderr, "cairn: %s: %.*s\n",
                uncertain ? "uncertain lines" : "earlier lines that were not written", (int)list.size,
                (char *)list.data);
    buf_free(&list);
}

/* Keys scatter a failed partition's lines over the input. Returns false if no file can take the list. */
static bool save_gaps(const struct writer_ranges *gaps)
{
    char path[PATH_MAX];
    const char *dir = getenv("TMPDIR");
    snprintf(path, sizeof path, "%s/cairn-produce-XXXXXX", dir && *dir ? dir : "/tmp");
    int fd = mkstemp(path);
    if (fd < 0)
        return false;

    FILE *file = fdopen(fd, "w");
    mem_require(file != NULL);
    for (size_t i = 0; i < gaps->count; i++)
        for (long long index = 0; index < gaps->items[i].count; index++)
            fprintf(file, "%lld %s\n", gaps->items[i].first + index,
                    gaps->items[i].is_uncertain ? "uncertain" : "unwritten");

    bool failed = ferror(file);
    if (fclose(file) != 0 || failed) {
        unlink(path);
        return false;
    }
    fprintf(
        stderr,
        "cairn: earlier lines that were not written or are uncertain, from line %lld on, are listed in %s\n",
        (long long)gaps->items[0].first, path);
    return true;
}

static void print_advice(const struct feed *feed, const struct outcome *outcome)
{
    struct encoding encoding = feed->lines.encoding;
    if (feed->writer->has_lost)
        fprintf(stderr, "cairn: the cluster has lost some of the written records; compare the topic with the "
                        "input before you go on\n");
    else if (outcome->uncertain_count)
        fprintf(stderr, "cairn: uncertain lines were sent but not acknowledged; look for them in the topic "
                        "once all replicas are in sync, before you produce them again\n");
    else if (outcome->gaps.count)
        fprintf(stderr, "cairn: to go on without duplicates, produce only the lines that were not written\n");
    else if (encoding.unit_size > 1)
        fprintf(stderr,
                "cairn: to go on without duplicates, produce the output of: iconv -f UTF-%d%s -t UTF-8 FILE "
                "| tail -n +%lld\n",
                8 * encoding.unit_size, encoding.big_endian ? "BE" : "LE", outcome->rest);
    else
        fprintf(stderr, "cairn: to go on without duplicates, produce the output of: tail -n +%lld FILE\n",
                outcome->rest);
}

void feed_report(const struct feed *feed)
{
    struct outcome outcome = outcome_of(feed);
    if (outcome.written_count == 0 && outcome.uncertain_count == 0) {
        fprintf(stderr, "cairn: no record was written\n");
        vec_free(&outcome.gaps);
        return;
    }

    fprintf(stderr, "cairn: %lld %s written", outcome.written_count,
            outcome.written_count == 1 ? "record was" : "records were");
    if (outcome.uncertain_count)
        fprintf(stderr, ", and %lld more may have been", outcome.uncertain_count);
    fprintf(stderr, "; nothing was written from line %lld on\n", outcome.rest);

    if (outcome.gaps.count <= RANGES_PRINTED_MAX || !save_gaps(&outcome.gaps)) {
        print_gaps(&outcome.gaps, false);
        print_gaps(&outcome.gaps, true);
    }
    print_advice(feed, &outcome);
    vec_free(&outcome.gaps);
}
