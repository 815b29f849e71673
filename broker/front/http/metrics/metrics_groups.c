/* metrics_groups.c - how far groups are; consumer groups as kafka_exporter tells it; see admin.h. */
#include "broker/base/telemetry/exposition.h"
#include "broker/front/http/metrics/metrics.h"

enum figure { OFFSET, LAG, OFFSET_SUM, LAG_SUM, MEMBERS, SHARE_LAG, SHARE_AGE, FIGURES };

static const char *const names[FIGURES][2] = {
    {"kafka_consumergroup_current_offset", "Committed offset of a consumer group in a partition"},
    {"kafka_consumergroup_lag", "Lag of a consumer group in a partition, in offsets"},
    {"kafka_consumergroup_current_offset_sum", "Sum of a consumer group's committed offsets in a topic"},
    {"kafka_consumergroup_lag_sum", "Lag of a consumer group in a topic, in offsets"},
    {"kafka_consumergroup_members", "Number of members of a consumer group"},
    {"cairn_share_lag_records",
     "Records of a topic that a share group has not finished, and that do not wait"},
    {"cairn_share_lag_seconds", "How long the first of those records has been due"},
};

struct telling {
    struct buf out[FIGURES];
    struct buf labels;
    bool by_partition;
    size_t size;
    int64_t left_out;
};

/* What is below zero is not known, and not told. */
static void put(struct telling *telling, enum figure figure, int64_t value)
{
    struct buf *out = &telling->out[figure];
    size_t before = out->size;
    /* Sums have more room: alarms hang on them. */
    if (value >= 0 && telling->size >= (figure <= LAG ? EXPOSITION_MAX / 2 : EXPOSITION_MAX))
        telling->left_out++;
    else if (value >= 0)
        metric_put(out, names[figure][0], &telling->labels, value);
    telling->size += out->size - before;
}

/* A topic's places, which stand together. Yields how many there are. */
static size_t tell_topic(struct telling *telling, const struct described_group *group, size_t first)
{
    struct str topic = group->partitions.items[first].id.topic;
    size_t size = telling->labels.size;
    int64_t offsets = 0, lags = 0;
    size_t i = first;
    label_put(&telling->labels, "topic", topic);
    size_t topic_size = telling->labels.size;
    for (; i < group->partitions.count && str_eq(group->partitions.items[i].id.topic, topic); i++) {
        const struct described_partition *place = &group->partitions.items[i];
        int64_t lag = place->lag;
        offsets = sum_capped(offsets, place->committed);
        lags = lag < 0 || lags < 0 ? -1 : sum_capped(lags, lag);
        if (!telling->by_partition)
            continue;
        buf_printf(&telling->labels, ",partition=\"%d\"", place->id.index);
        put(telling, OFFSET, place->committed);
        put(telling, LAG, lag);
        telling->labels.size = topic_size;
    }
    put(telling, OFFSET_SUM, offsets);
    put(telling, LAG_SUM, lags);
    telling->labels.size = size;
    return i - first;
}

/* The same for a share group. Each figure is that of the partitions for which it is known. */
static size_t tell_queue(struct telling *telling, const struct described_group *group, size_t first)
{
    struct str topic = group->partitions.items[first].id.topic;
    int64_t lag = -1, age_ms = -1;
    size_t i = first;
    for (; i < group->partitions.count && str_eq(group->partitions.items[i].id.topic, topic); i++) {
        const struct described_partition *partition = &group->partitions.items[i];
        lag = partition->lag < 0 ? lag : sum_capped(max_of(lag, 0), partition->lag);
        age_ms = max_of(age_ms, partition->age_ms);
    }

    telling->labels.size = 0;
    label_put(&telling->labels, "group", group->id);
    label_put(&telling->labels, "topic", topic);
    put(telling, SHARE_LAG, lag);
    put(telling, SHARE_AGE, age_ms < 0 ? -1 : age_ms / 1000);
    return i - first;
}

void metrics_of_groups(const struct survey *survey, bool by_partition, struct buf *out)
{
    struct telling telling = {.by_partition = by_partition};
    for (size_t i = 0; i < survey->groups.count; i++) {
        const struct described_group *group = &survey->groups.items[i];
        telling.labels.size = 0;
        label_put(&telling.labels, "consumergroup", group->id);
        put(&telling, MEMBERS, group->is_described ? (int)group->members.count : -1);
        for (size_t at = 0; at < group->partitions.count;)
            at += (group->type == GROUP_TYPE_SHARE ? tell_queue : tell_topic)(&telling, group, at);
    }
    for (int i = 0; i < FIGURES; i++) {
        if (telling.out[i].size) {
            metric_begin(out, names[i][0], "gauge", names[i][1]);
            buf_put(out, telling.out[i].data, telling.out[i].size);
        }
        buf_free(&telling.out[i]);
    }
    metric_gauge(out, "kafka_consumergroup_left_out",
                 "Consumer group series omitted because of the response size limit", telling.left_out);
    buf_free(&telling.labels);
}
