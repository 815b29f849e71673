/*
 * metrics_tiers.c - Kafka's metrics of tiered storage; see admin.h.
 *
 * Only tiered topics have series of their own. The series without a topic is the broker's total. A topic
 * that is backed up has one only while it is stuck, as a backup usually has all topics.
 */
#include "broker/base/telemetry/exposition.h"
#include "broker/front/http/metrics/metrics.h"
#include "broker/services/remote/stuck.h"

struct values {
    struct tier_counts counts[TIER_OPERATIONS];
    struct tier_figures figures;
    bool is_backup;
};

#define NAME(name) "kafka_server_brokertopicmetrics_" name
#define COUNTER(name, field) NAME(name "_total"), "counter", offsetof(struct values, counts field)
#define GAUGE(name, field) NAME(name), "gauge", offsetof(struct values, figures.field)
#define STUCK(name, what) \
    "cairn_remote_" name "_partitions", "gauge", offsetof(struct values, figures.stuck[what])

static const struct metric {
    const char *name, *type;
    size_t place; /* In struct values. */
    const char *help;
} metrics[] = {
    {COUNTER("remotecopybytes", [TIER_COPY].bytes), "Bytes of batches uploaded to the remote store"},
    {COUNTER("remotecopyrequests", [TIER_COPY].requests), "Uploads of a remote segment"},
    {COUNTER("remotecopyerrors", [TIER_COPY].errors), "Failed uploads of a remote segment"},
    {COUNTER("remotefetchbytes", [TIER_FETCH].bytes), "Bytes of batches downloaded for consumers"},
    {COUNTER("remotefetchrequests", [TIER_FETCH].requests),
     "Downloads for consumers, and searches by timestamp"},
    {COUNTER("remotefetcherrors", [TIER_FETCH].errors), "Failed downloads and searches by timestamp"},
    {COUNTER("remotedeleterequests", [TIER_DELETE].requests), "Deletions of up to 1000 remote objects"},
    {COUNTER("remotedeleteerrors", [TIER_DELETE].errors),
     "Failures to find or delete expired objects and orphans"},
    {COUNTER("buildremotelogauxstaterequests", [TIER_RESUME].requests),
     "Downloads of a replica's leader epochs and producer state"},
    {COUNTER("buildremotelogauxstateerrors", [TIER_RESUME].errors),
     "Failed downloads of leader epochs and producer state"},
    {GAUGE("remotecopylagbytes", copy_lag_bytes), "Bytes in closed segments that are not uploaded yet"},
    {GAUGE("remotecopylagsegments", copy_lag_segments), "Closed segments that are not uploaded yet"},
    {GAUGE("remotedeletelagbytes", delete_lag_bytes),
     "Bytes in expired remote segments that are not deleted yet"},
    {GAUGE("remotedeletelagsegments", delete_lag_segments),
     "Expired remote segments that are not deleted yet"},
    {GAUGE("remotelogsizebytes", bytes),
     "Size of the remote segments of the partitions that this broker leads"},
    {GAUGE("remotelogmetadatacount", segments), "Remote segments of the partitions that this broker leads"},
    {STUCK("upload_stuck", STUCK_UPLOAD), "Partitions whose uploads keep failing or do not end"},
    {STUCK("retention_stuck", STUCK_RETENTION), "Partitions whose expired remote segments cannot be deleted"},
    {STUCK("resume_stuck", STUCK_RESUME), "Replicas that cannot load their state from the remote store"},
    {STUCK("lost_segment", STUCK_LOST), "Partitions with a remote segment that is missing or damaged"},
};

static void put(const struct metric *metric, const struct values *values, const struct buf *labels,
                struct buf *out)
{
    int64_t value;
    memcpy(&value, (const char *)values + metric->place, sizeof value);
    if (value || !values->is_backup)
        metric_put(out, metric->name, labels, value);
}

static void read_counts(struct values *values, const struct tier_counts *counts)
{
    for (int i = 0; i < TIER_OPERATIONS; i++)
        values->counts[i] = tier_counts_read(&counts[i]);
}

static void collect(const struct admin *admin, struct arena *arena, struct map *topics, struct values *total)
{
    const struct partition *partition;
    read_counts(total, admin->remote->counts);
    for (size_t at = 0; map_next(&admin->replicas->partitions, &at, &partition);) {
        if (!partition->tier && !remote_why_stuck(partition, STUCK_UPLOAD) &&
            !remote_why_stuck(partition, STUCK_RETENTION))
            continue;
        struct values *values = map_get_str(topics, str_of(partition->topic));
        if (!values) {
            values = arena_zalloc(arena, sizeof *values);
            values->is_backup = !partition->tier;
            if (partition->tier)
                read_counts(values, partition->traffic->remote);
            map_put_str(topics, str_of(partition->topic), values);
        }
        tier_figures_add(&values->figures, partition);
        tier_figures_add(&total->figures, partition);
    }
}

static void put_store_problems(const struct remote_store *remote, struct buf *out)
{
    const struct remote_problems others = remote->hooks.problems(remote);
    const char *name = "cairn_remote_store_problem";
    const struct {
        const char *reason;
        bool holds;
    } problems[] = {
        {"not_configured", remote_lacks_store(remote)},
        {"check_failed", remote->probe.problem != NULL},
        {"other_store", remote->fence.view.state == FENCE_OTHER_STORE},
        {"other_copy", remote->fence.view.state == FENCE_OTHER_COPY},
        {"source_running", remote->fence.view.inherited_is_live},
        {"unreadable", others.readback != NULL},
        {"checkpoint_failed", others.checkpoint || others.keys},
    };
    struct buf labels = {0};

    metric_begin(out, name, "gauge",
                 "1 while this reason keeps the broker from using the remote store fully");
    for (size_t i = 0; i < countof(problems); i++, labels.size = 0) {
        label_put(&labels, "reason", str_of(problems[i].reason));
        metric_put(out, name, &labels, problems[i].holds);
    }
    buf_free(&labels);
}

void metrics_of_tiers(const struct admin *admin, struct buf *out)
{
    struct arena arena = {0};
    struct map topics = {0};
    struct buf labels = {0};
    struct values total = {0};
    const struct values *values;
    struct str topic;
    if (admin->remote->store || remote_lacks_store(admin->remote))
        put_store_problems(admin->remote, out);
    if (!admin->remote->store)
        return;
    collect(admin, &arena, &topics, &total);
    for (size_t i = 0; i < countof(metrics); i++) {
        metric_begin(out, metrics[i].name, metrics[i].type, metrics[i].help);
        for (size_t at = 0; map_next_key(&topics, &at, &topic, &values); labels.size = 0) {
            label_put(&labels, "topic", topic);
            put(&metrics[i], values, &labels, out);
        }
        put(&metrics[i], &total, &labels, out);
    }
    buf_free(&labels);
    map_free(&topics);
    arena_free(&arena);
}
