/*
 * metrics.c - an answer to Prometheus; see admin.h.
 *
 * A broker can have fifty thousand partitions, and clients wait while it writes about them. So it does so in
 * small pieces, a turn of the node for each. Every metric has a buffer of its own meanwhile. One answer is
 * made at a time, for they can be large.
 */
#include "broker/front/http/metrics/metrics.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/telemetry/exposition.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/health/replica_health.h"

#include <stdlib.h>

enum { AT_ONCE = 250 };

/* ---- what is told of a partition ---- */

struct row {
    const struct meta_partition *state;
    struct partition_figures figures;
    int64_t min_isr;
};

static int64_t current_offset(const struct row *row)
{
    return row->figures.high_watermark;
}

static int64_t oldest_offset(const struct row *row)
{
    return row->figures.start_offset;
}

static int64_t end_offset(const struct row *row)
{
    return row->figures.end_offset;
}

static int64_t log_size(const struct row *row)
{
    return row->figures.size;
}

static int64_t segments(const struct row *row)
{
    return row->figures.segments;
}

static int64_t leader(const struct row *row)
{
    return row->state->leader;
}

static int64_t is_preferred(const struct row *row)
{
    return row->state->leader == row->state->replicas.ids[0];
}

static int64_t replicas(const struct row *row)
{
    return row->state->replicas.count;
}

static int64_t in_sync(const struct row *row)
{
    return row->state->isr.count;
}

static int64_t under_replicated(const struct row *row)
{
    return is_under_replicated(row->state);
}

static int64_t under_min(const struct row *row)
{
    return row->state->isr.count < row->min_isr;
}

static int64_t at_min(const struct row *row)
{
    return row->state->isr.count == row->min_isr;
}

enum scope {
    LED,   /* By the leader alone: who adds up what all brokers say gets each partition once. */
    HERE,  /* Of each replica. */
    TOPIC, /* Of each topic that this broker has something of. */
};

static const struct column {
    const char *name, *help;
    enum scope scope;
    int64_t (*of_partition)(const struct row *row);
    size_t of_traffic; /* Place in struct topic_traffic. */
} columns[] = {
    {"kafka_topic_partition_current_offset", "High watermark of the partition", LED, current_offset, 0},
    {"kafka_topic_partition_oldest_offset", "Log start offset of the partition", LED, oldest_offset, 0},
    {"kafka_topic_partition_leader", "Broker id of the partition leader; -1 if there is none", LED, leader,
     0},
    {"kafka_topic_partition_leader_is_preferred", "1 if the preferred replica is the leader", LED,
     is_preferred, 0},
    {"kafka_topic_partition_replicas", "Number of replicas of the partition", LED, replicas, 0},
    {"kafka_topic_partition_in_sync_replica", "Number of in-sync replicas (ISR size)", LED, in_sync, 0},
    {"kafka_topic_partition_under_replicated_partition", "1 if the partition is under-replicated", LED,
     under_replicated, 0},
    {"kafka_cluster_partition_replicascount", "Number of replicas of the partition", LED, replicas, 0},
    {"kafka_cluster_partition_underminisr", "1 if the ISR is smaller than min.insync.replicas", LED,
     under_min, 0},
    {"kafka_cluster_partition_atminisr", "1 if the ISR size equals min.insync.replicas", LED, at_min, 0},
    {"kafka_log_log_size", "Size of this replica's log in bytes", HERE, log_size, 0},
    {"kafka_log_log_logendoffset", "Log end offset of this replica", HERE, end_offset, 0},
    {"kafka_log_log_logstartoffset", "Log start offset of this replica", HERE, oldest_offset, 0},
    {"kafka_log_log_numlogsegments", "Number of log segments of this replica", HERE, segments, 0},
#define TRAFFIC(name, help, field)                                           \
    {                                                                        \
        "kafka_server_brokertopicmetrics_" name "_total", help, TOPIC, NULL, \
            offsetof(struct topic_traffic, field)                            \
    }
    TRAFFIC("messagesin", "Records appended by producers", records_in),
    TRAFFIC("bytesin", "Bytes appended by producers", bytes_in),
    TRAFFIC("bytesout", "Bytes fetched by consumers", bytes_out),
    TRAFFIC("totalproducerequests", "Produce requests, counted once per partition", produces),
    TRAFFIC("totalfetchrequests", "Fetch requests, counted once per partition", fetches),
    TRAFFIC("failedproducerequests", "Failed Produce requests, counted once per partition", failed_produces),
    TRAFFIC("failedfetchrequests", "Failed Fetch requests, counted once per partition", failed_fetches),
    TRAFFIC("replicationbytesin", "Bytes replicated from leaders", replica_bytes_in),
    TRAFFIC("replicationbytesout", "Bytes replicated to followers", replica_bytes_out),
};

/* ---- the report ---- */

struct told {
    struct uuid topic_id;
    int32_t index;
    bool whole;  /* Otherwise only its topic counts. */
    bool orphan; /* It has no leader, and nobody else would tell of it. */
    int64_t size;
};

struct report {
    struct list link; /* First. In admin->reporting. */
    struct admin *admin;
    struct http_conn *conn;
    struct timer timer;
    struct survey_wait groups; /* First they are asked for. */
    uint64_t number;
    VEC(struct told) partitions; /* As they were at the beginning. */
    size_t at;
    bool by_partition;
    struct buf out[1 + countof(columns)]; /* What is told of the node, then each column. */
    size_t begun[countof(columns)];       /* Of its text: without any line it is left out. */
    struct buf of_topic, of_partition;    /* Labels. */
};

static void report_free(struct report *report)
{
    struct admin *admin = report->admin;
    bool was_first = admin->reporting.next == &report->link;
    list_unlink(&report->link);
    if (was_first && !list_empty(&admin->reporting))
        timer_set(&admin->runtime->timers, &((struct report *)(void *)admin->reporting.next)->timer,
                  env_now(admin->runtime->env));
    timer_cancel(&admin->runtime->timers, &report->timer);
    list_unlink(&report->groups.link);
    for (size_t i = 0; i < countof(report->out); i++)
        buf_free(&report->out[i]);
    buf_free(&report->of_topic);
    buf_free(&report->of_partition);
    vec_free(&report->partitions);
    mem_free(report);
}

static void on_gone(struct http_conn *conn)
{
    report_free(conn->work);
}

static uint64_t traffic_value(const struct topic_traffic *traffic, const struct column *column)
{
    return traffic_read((const void *)((const char *)traffic + column->of_traffic));
}

static void tell_topic(struct report *report, const struct topic_traffic *traffic)
{
    for (size_t i = 0; i < countof(columns); i++)
        if (columns[i].scope == TOPIC)
            metric_put(&report->out[1 + i], columns[i].name, &report->of_topic,
                       (int64_t)traffic_value(traffic, &columns[i]));
}

static void label_partition(struct report *report, const char *topic, int32_t index)
{
    report->of_topic.size = report->of_partition.size = 0;
    label_put(&report->of_topic, "topic", str_of(topic));
    buf_put(&report->of_partition, report->of_topic.data, report->of_topic.size);
    buf_put(&report->of_partition, ",partition=\"", 12);
    buf_put_decimal(&report->of_partition, index);
    buf_put_u8(&report->of_partition, '"');
}

static void tell_orphan(struct report *report, const struct told *told)
{
    const struct topic *topic = image_visible_topic(report->admin->view->image, told->topic_id);
    const struct meta_partition *state = topic_partition(topic, told->index);
    if (!state || state->leader >= 0)
        return;
    struct row orphan = {.state = state};
    label_partition(report, topic->name, told->index);
    for (size_t i = 0; i < countof(columns); i++) {
        int64_t (*value)(const struct row *) = columns[i].of_partition;
        if (value == leader || value == is_preferred || value == replicas || value == in_sync ||
            value == under_replicated)
            metric_put(&report->out[1 + i], columns[i].name, &report->of_partition, value(&orphan));
    }
}

static void tell(struct report *report, const struct told *told)
{
    struct partition *partition = replicas_peek(report->admin->replicas, told->topic_id, told->index);
    if (!partition || partition->is_deleted)
        return;
    label_partition(report, partition->topic, partition->index);
    if (partition->traffic->report != report->number) {
        partition->traffic->report = report->number;
        tell_topic(report, partition->traffic);
    }
    if (!told->whole || !partition->log)
        return;
    struct row row = {&partition->state, partition_figures(partition), effective_min_isr(partition)};
    for (size_t i = 0; i < countof(columns); i++)
        if (columns[i].scope == HERE || (columns[i].scope == LED && partition->role == PARTITION_LEADER))
            metric_put(&report->out[1 + i], columns[i].name, &report->of_partition,
                       columns[i].of_partition(&row));
}

/* Of all topics together, under the same name and without a label. */
static void tell_sums(struct report *report)
{
    static const struct buf none;
    const struct traffics *traffics = &report->admin->replicas->traffics;
    const struct topic_traffic *traffic;
    struct topic_traffic sum = traffics->gone;
    for (size_t at = 0; map_next(&traffics->topics, &at, &traffic);)
        traffic_add(&sum, traffic);
    for (size_t i = 0; i < countof(columns); i++)
        if (columns[i].scope == TOPIC)
            metric_put(&report->out[1 + i], columns[i].name, &none,
                       (int64_t)traffic_value(&sum, &columns[i]));
}

static void finish(struct report *report)
{
    metrics_of_node(report->admin, &report->out[0]);
    metrics_of_clients(report->admin, &report->out[0]);
    metrics_of_quotas(report->admin, &report->out[0]);
    metrics_of_racks(report->admin, &report->out[0]);
    metrics_of_mirrors(report->admin, &report->out[0]);
    metrics_of_tiers(report->admin, &report->out[0]);
    metrics_of_backup(report->admin, &report->out[0]);
    metrics_of_dlq(report->admin, &report->out[0]);
    metrics_of_registry(report->admin, &report->out[0]);
    tell_sums(report);
    for (size_t i = 0; i < countof(columns); i++)
        if (report->out[1 + i].size == report->begun[i])
            report->out[1 + i].size = 0;
    http_reply_parts(report->conn, 200, "text/plain; version=0.0.4; charset=utf-8", report->out,
                     (int)countof(report->out));
    report_free(report);
}

static void go_on(struct timer *timer)
{
    struct report *report = container_of(timer, struct report, timer);
    struct admin *admin = report->admin;
    for (int i = 0; i < AT_ONCE && report->at < report->partitions.count; i++) {
        const struct told *told = &report->partitions.items[report->at++];
        if (told->orphan)
            tell_orphan(report, told);
        else
            tell(report, told);
    }
    if (report->at < report->partitions.count)
        timer_set(&admin->runtime->timers, timer, env_now(admin->runtime->env) + 1);
    else
        finish(report);
}

static int larger_first(const void *a, const void *b)
{
    int64_t one = ((const struct told *)a)->size, other = ((const struct told *)b)->size;
    return one > other ? -1 : one < other;
}

static void choose(struct report *report)
{
    struct admin *admin = report->admin;
    struct str name, level = str_of(broker_setting(&admin->view->settings, "metrics.partition.level"));
    const struct partition *partition;
    int32_t most = INT32_MAX;
    bool some = item_split(level, &name, &most);
    report->by_partition = !str_is(level, "false");
    for (size_t at = 0; map_next(&admin->replicas->partitions, &at, &partition);)
        vec_push(&report->partitions,
                 ((struct told){partition->topic_id, partition->index, report->by_partition, false,
                                some && partition->log ? partition_figures(partition).size : 0}));
    if (some)
        qsort(report->partitions.items, report->partitions.count, sizeof(struct told), larger_first);
    for (size_t i = (size_t)most; some && i < report->partitions.count; i++)
        report->partitions.items[i].whole = false;
}

static void find_orphans(struct report *report)
{
    const struct topic *topic;
    for (size_t at = 0; image_next_visible(report->admin->view->image, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (topic->partitions[i].leader < 0)
                vec_push(&report->partitions, ((struct told){topic->id, i, false, true, 0}));
}

static void on_groups(struct survey_wait *wait)
{
    struct report *report = container_of(wait, struct report, groups);
    choose(report);
    /* Now, since the next one who asks may begin another survey. */
    metrics_of_groups(&report->admin->own_groups, report->by_partition, &report->out[0]);
    if (report->by_partition && metrics_for_all(report->admin))
        find_orphans(report);
    timer_set(&report->admin->runtime->timers, &report->timer, env_now(report->admin->runtime->env));
}

static void begin(struct timer *timer)
{
    struct report *report = container_of(timer, struct report, timer);
    timer->fire = go_on;
    if (http_puts_off(report->conn))
        report_free(report);
    else
        survey_ask(&report->admin->own_groups, &report->groups);
}

void metrics_answer(struct admin *admin, struct http_conn *conn)
{
    struct report *report = mem_zalloc(sizeof *report);
    report->admin = admin;
    report->conn = conn;
    report->number = ++admin->reports;
    report->timer.fire = begin;
    report->groups.done = on_groups;
    for (size_t i = 0; i < countof(columns); i++) {
        metric_begin(&report->out[1 + i], columns[i].name, columns[i].scope == TOPIC ? "counter" : "gauge",
                     columns[i].help);
        report->begun[i] = report->out[1 + i].size;
    }
    conn->work = report;
    conn->on_gone = on_gone;
    list_push(&admin->reporting, &report->link);
    if (admin->reporting.next == &report->link)
        begin(&report->timer);
}
