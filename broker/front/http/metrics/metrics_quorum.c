/* metrics_quorum.c - Kafka's raft-metrics and raft-channel-metrics, under the names of Strimzi's boards. */
#include "broker/base/telemetry/exposition.h"
#include "broker/front/http/metrics/metrics.h"

static void put_gauge(struct buf *out, const char *name, const char *help, double value)
{
    static const struct buf no_labels;
    metric_begin(out, name, "gauge", help);
    metric_put_real(out, name, &no_labels, value);
}

void metrics_of_quorum(const struct admin *admin, struct buf *out)
{
    const struct quorum_stats *stats = &admin->quorum->stats;
    struct env *env = admin->runtime->env;
    put_gauge(out, "kafka_server_raftmetrics_append_records_rate",
              "Metadata records per second appended as the quorum leader, over the last 30 to 60 s",
              windowed_sum_per_second(&stats->appended, env_now(env)));
    put_gauge(out, "kafka_server_raftmetrics_fetch_records_rate",
              "Metadata records per second fetched from the quorum leader, over the last 30 to 60 s",
              windowed_sum_per_second(&stats->fetched, env_now(env)));
    put_gauge(out, "kafka_server_raftmetrics_commit_latency_avg",
              "Average milliseconds from append to commit of a metadata batch on the quorum leader, over the "
              "last 30 to 60 s; 0 if there was no commit",
              quorum_stats_commit_ms(stats, env_now_ns(env)));
    metric_counter(out, "kafka_server_raftchannelmetrics_request_total",
                   "Requests that this node sent to voters of the metadata quorum", stats->traffic.requests);
    metric_counter(out, "kafka_server_raftchannelmetrics_response_total",
                   "Responses that this node received from voters of the metadata quorum",
                   stats->traffic.responses);
    metric_counter(out, "kafka_server_raftchannelmetrics_outgoing_byte_total",
                   "Bytes of the requests that this node sent to voters of the metadata quorum",
                   stats->traffic.bytes_out);
    metric_counter(out, "kafka_server_raftchannelmetrics_incoming_byte_total",
                   "Bytes of the responses that this node received from voters of the metadata quorum",
                   stats->traffic.bytes_in);
}
