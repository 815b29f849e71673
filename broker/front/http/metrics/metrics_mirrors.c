/*
 * metrics_mirrors.c - the mirrors, and the mirrored partitions that this broker leads; see admin.h.
 *
 * Lag is reported by topic, so the series do not grow with the partitions. A lag that is not known has no
 * series in records, so that it is not taken for 0.
 */
#include "broker/base/telemetry/exposition.h"
#include "broker/front/http/metrics/metrics.h"
#include "broker/services/mirror/mirrors.h"
#include "common/minmax.h"

enum figure {
    STATE,
    PROBLEMS,
    PROMOTING,
    PARTITIONS,
    FAILED,
    TROUBLED,
    UNKNOWN,
    LAG_RECORDS,
    LAG_SECONDS,
    BYTES,
    FIGURES
};

static const char *const names[FIGURES][2] = {
    {"cairn_mirror_state", "1 for the state that the mirror is in"},
    {"cairn_mirror_problems",
     "Problems with copying topics, configs, ACLs and group offsets from the source"},
    {"cairn_mirror_promoting_topics", "Topics whose promotion has begun and not ended"},
    {"cairn_mirror_partitions", "Partitions that this broker leads and that are not promoted"},
    {"cairn_mirror_failed_partitions", "Partitions that are not copied until the mirror is resumed"},
    {"cairn_mirror_troubled_partitions", "Partitions that have a problem in `cairn mirror describe`"},
    {"cairn_mirror_unknown_lag_partitions", "Partitions whose end offset at the source is not known"},
    {"cairn_mirror_lag_records", "Offsets that the source has and this cluster has not committed"},
    {"cairn_mirror_lag_seconds",
     "Longest time since a partition of the topic had all of the source's records"},
    {"cairn_mirror_copied_bytes_total", "Bytes of batches that this broker has copied from the source"},
};

struct series {
    struct buf out[FIGURES];
    struct buf labels;
    int64_t partitions, failed, troubled, unknown; /* Of the current mirror. */
};

static void put(struct series *series, enum figure figure, int64_t value)
{
    metric_put(&series->out[figure], names[figure][0], &series->labels, value);
}

static void put_topic(struct series *series, const struct describe_mirrors_response_topic *topic)
{
    int64_t records = 0, ms = 0, unknown = 0;
    size_t size = series->labels.size;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct describe_mirrors_response_partition *partition = &topic->partitions.items[i];
        series->failed += str_is(partition->state, mirror_state_name(MIRROR_FAILED));
        series->troubled += partition->problem.size > 0;
        unknown += partition->lag_records < 0;
        records = sum_capped(records, max_of(partition->lag_records, 0));
        ms = max_of(partition->lag_ms, ms);
    }
    series->partitions += topic->partitions.count;
    series->unknown += unknown;
    if (topic->partitions.count == 0)
        return;
    label_put(&series->labels, "topic", topic->name);
    if (!unknown)
        put(series, LAG_RECORDS, records);
    metric_put_real(&series->out[LAG_SECONDS], names[LAG_SECONDS][0], &series->labels, (double)ms / 1000);
    series->labels.size = size;
}

static void put_mirror(struct series *series, const struct admin *admin,
                       const struct describe_mirrors_response_mirror *about)
{
    const struct mirror *mirror = map_get_str(&admin->mirrors->by_name, about->name);
    series->labels.size = 0;
    series->partitions = series->failed = series->troubled = series->unknown = 0;
    label_put(&series->labels, "mirror", about->name);
    for (int32_t i = 0; i < about->topics.count; i++)
        put_topic(series, &about->topics.items[i]);
    put(series, PARTITIONS, series->partitions);
    put(series, FAILED, series->failed);
    put(series, TROUBLED, series->troubled);
    put(series, UNKNOWN, series->unknown);
    put(series, BYTES, mirror ? (int64_t)__atomic_load_n(&mirror->bytes_copied, __ATOMIC_RELAXED) : 0);
    if (about->sync_broker_id != admin->runtime->id)
        return;
    put(series, PROBLEMS, about->problems.count);
    int64_t promoting = 0;
    for (int32_t i = 0; i < about->topics.count; i++)
        promoting += str_is(about->topics.items[i].state, mirror_state_name(MIRROR_STOPPING));
    put(series, PROMOTING, promoting);
    size_t size = series->labels.size;
    for (enum mirror_state state = MIRROR_MIRRORING; state <= MIRROR_STOPPED; state++) {
        label_put(&series->labels, "state", str_of(mirror_state_name(state)));
        put(series, STATE, str_is(about->state, mirror_state_name(state)));
        series->labels.size = size;
    }
}

void metrics_of_mirrors(const struct admin *admin, struct buf *out)
{
    struct series series = {0};
    struct arena arena = {0};
    struct describe_mirrors_response response = {0};
    if (!admin->mirrors->by_name.count)
        return;
    mirrors_summarize(admin->mirrors, &arena, &response);
    for (int32_t i = 0; i < response.mirrors.count; i++)
        put_mirror(&series, admin, &response.mirrors.items[i]);
    for (int i = 0; i < FIGURES; i++) {
        if (series.out[i].size) {
            metric_begin(out, names[i][0], i == BYTES ? "counter" : "gauge", names[i][1]);
            buf_put(out, series.out[i].data, series.out[i].size);
        }
        buf_free(&series.out[i]);
    }
    buf_free(&series.labels);
    arena_free(&arena);
}
