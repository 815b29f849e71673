/* perf_metrics.c - see perf_metrics.h. */
#include "broker/tools/cli/kafka/perf_metrics.h"

#include "common/sort.h"

#include <math.h>
#include <stdio.h>

struct figure {
    struct str name;
    double value;
};

struct sheet {
    struct arena arena;
    VEC(struct figure) figures;
    const char *group, *tags; /* Of those that are put next. */
    int64_t elapsed_ms;
};

static void put(struct sheet *sheet, const char *name, const char *ending, double value)
{
    struct str full =
        arena_printf(&sheet->arena, "%s:%s-%s:{client-id=%s}", sheet->group, name, ending, sheet->tags);
    vec_push(&sheet->figures, ((struct figure){full, value}));
}

static double ratio(int64_t amount, int64_t per)
{
    return per > 0 ? (double)amount / (double)per : (double)NAN;
}

static double mean(struct tally tally)
{
    return ratio(tally.sum, tally.count);
}

static double most(struct tally tally)
{
    return tally.count ? (double)tally.max : (double)NAN;
}

static void put_spread(struct sheet *sheet, const char *name, struct tally tally)
{
    put(sheet, name, "avg", mean(tally));
    put(sheet, name, "max", most(tally));
}

static void put_amount(struct sheet *sheet, const char *name, int64_t amount)
{
    put(sheet, name, "total", (double)amount);
    put(sheet, name, "rate", 1000 * ratio(amount, sheet->elapsed_ms));
}

static int compare(const void *a, const void *b)
{
    return strcmp(((const struct figure *)a)->name.data, ((const struct figure *)b)->name.data);
}

static void finish(struct sheet *sheet)
{
    struct figure *figures = sheet->figures.items;
    int width = 0;
    sort_array(&sheet->figures, compare);
    for (size_t i = 0; i < sheet->figures.count; i++)
        width = figures[i].name.size > width ? figures[i].name.size : width;
    printf("\n%-*s   Value\n", width, "Metric Name");
    for (size_t i = 0; i < sheet->figures.count; i++) {
        printf("%-*s : ", width, figures[i].name.data);
        if (isnan(figures[i].value))
            puts("NaN");
        else
            printf("%.3f\n", figures[i].value);
    }
    vec_free(&sheet->figures);
    arena_free(&sheet->arena);
}

void perf_metrics_print_writer(const struct writer *writer, const char *client_id, int64_t elapsed_ms)
{
    const struct writer_tallies *tallies = &writer->tallies;
    struct sheet sheet = {.group = "producer-metrics", .tags = client_id, .elapsed_ms = elapsed_ms};
    double packed = mean(tallies->packed_ppm) / 1e6;
    put_spread(&sheet, "batch-size", tallies->bytes);
    put_spread(&sheet, "produce-throttle-time", tallies->throttle_ms);
    put_spread(&sheet, "record-queue-time", tallies->queue_ms);
    put_spread(&sheet, "request-latency", tallies->latency_ms);
    put_amount(&sheet, "record-retry", tallies->retried);
    put_amount(&sheet, "record-send", tallies->records.sum);
    put(&sheet, "compression-rate", "avg", packed);
    put(&sheet, "records-per-request", "avg", mean(tallies->records));
    sheet.group = "producer-topic-metrics";
    sheet.tags = arena_printf(&sheet.arena, "%s, topic=%s", client_id, writer->topic->name).data;
    put_amount(&sheet, "byte", tallies->bytes.sum);
    put_amount(&sheet, "record-retry", tallies->retried);
    put_amount(&sheet, "record-send", tallies->records.sum);
    put(&sheet, "compression", "rate", packed);
    finish(&sheet);
}

void perf_metrics_print_reader(const struct reader *reader, const char *client_id, int64_t elapsed_ms)
{
    const struct reader_tallies *tallies = &reader->tallies;
    struct sheet sheet = {
        .group = "consumer-fetch-manager-metrics", .tags = client_id, .elapsed_ms = elapsed_ms};
    put_spread(&sheet, "fetch-latency", tallies->latency_ms);
    put_spread(&sheet, "fetch-size", tallies->bytes);
    put_spread(&sheet, "fetch-throttle-time", tallies->throttle_ms);
    put_amount(&sheet, "bytes-consumed", tallies->bytes.sum);
    put_amount(&sheet, "fetch", tallies->latency_ms.count);
    put_amount(&sheet, "records-consumed", tallies->records.sum);
    put(&sheet, "records-lag", "max", most(tallies->lag));
    put(&sheet, "records-per-request", "avg", mean(tallies->records));
    finish(&sheet);
}
