/* metrics_node.c - numbers of a node as a whole, and of the cluster; see admin.h. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/telemetry/exposition.h"
#include "broker/core/replica/wall_clock.h"
#include "broker/front/health/metrics_loops.h"
#include "broker/front/health/node_health.h"
#include "broker/front/health/replica_health.h"
#include "broker/front/http/metrics/metrics.h"
#include "common/version.h"
#include "messages.h"

enum { IDLE_MS = 5000, NS_PER_MS = 1000000 };

bool metrics_for_all(const struct admin *admin)
{
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&admin->view->image->brokers, &at, &broker);)
        if (!broker->info.fenced && broker->info.id < admin->runtime->id)
            return false;
    return admin->runtime->roles.broker && image_broker_alive(admin->view->image, admin->runtime->id);
}

/* ---- the process ---- */

static void tell_process(struct admin *admin, struct buf *out)
{
    static const struct buf none;
    struct env *env = admin->runtime->env;
    int64_t now_ns = env_now_ns(env);
    struct usage usage;
    if (!env->ops->usage)
        return;
    env->ops->usage(env, &usage);
    int threads;
    int64_t loops_ns = loops_cpu_ns(&admin->health, &threads);
    if (!admin->seen_ns) /* It began with the process. */
        admin->seen_ns = now_ns - (env_wall(env) - usage.start_ms) * NS_PER_MS - 1;
    if (now_ns - admin->seen_ns >= (int64_t)IDLE_MS * NS_PER_MS || admin->idle < 0) {
        double busy = (double)(loops_ns - admin->seen_cpu_ns) / threads / (double)(now_ns - admin->seen_ns);
        admin->idle = busy < 0 ? 1 : busy < 1 ? 1 - busy : 0;
        admin->seen_cpu_ns = loops_ns;
        admin->seen_ns = now_ns;
    }
    metric_begin(out, "process_cpu_seconds_total", "counter", "User and system CPU time in seconds");
    metric_put_real(out, "process_cpu_seconds_total", &none, (double)usage.cpu_ns / 1e9);
    metric_begin(out, "process_start_time_seconds", "gauge",
                 "Start time of the process in seconds since the Unix epoch");
    metric_put_real(out, "process_start_time_seconds", &none, (double)usage.start_ms / 1e3);
    metric_begin(out, "cairn_build_info", "gauge",
                 "Always 1; the labels have the versions and commit of this node");
    buf_printf(out,
               "cairn_build_info{version=\"%s\",commit=\"%s\",data_format=\"%d\",kafka_version=\"%s\"} 1\n",
               CAIRN_VERSION, cairn_commit(), CAIRN_DATA_FORMAT, KAFKA_RELEASE);
    metric_gauge(out, "process_resident_memory_bytes", "Resident memory in bytes", usage.resident_bytes);
    metric_gauge(out, "process_open_fds", "Open file descriptors", usage.open_files);
    metric_gauge(out, "process_max_fds", "Limit on open file descriptors", usage.open_files_max);
    metric_gauge(out, "kafka_server_kafkaserver_linux_disk_read_bytes",
                 "Bytes that the process has read from disk", usage.read_bytes);
    metric_gauge(out, "kafka_server_kafkaserver_linux_disk_write_bytes",
                 "Bytes that the process has written to disk", usage.written_bytes);
    /* The same threads do both: the names are those that boards know. */
    static const char *const idle[] = {"kafka_network_socketserver_networkprocessoravgidle_percent",
                                       "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent"};
    for (size_t i = 0; i < countof(idle); i++) {
        metric_begin(out, idle[i], "gauge",
                     "Fraction of time that the event loops for Produce and Fetch were idle, 0 to 1");
        metric_put_real(out, idle[i], &none, admin->idle);
    }
}

static void put_audit(const struct audit *audit, struct buf *out)
{
    if (!audit_is_on(audit))
        return;

    metric_begin(out, "cairn_audit_events_dropped_total", "counter", "Audit events whose line was dropped");
    for (enum audit_kind kind = 0; kind < AUDIT_KINDS; kind++)
        buf_printf(out, "cairn_audit_events_dropped_total{kind=\"%s\"} %lld\n", audit_kind_name(kind),
                   (long long)audit->output->backlog(kind).dropped);

    metric_begin(out, "cairn_audit_buffered_bytes", "gauge", "Memory of audit lines that wait to be written");
    for (enum audit_kind kind = 0; kind < AUDIT_KINDS; kind++)
        buf_printf(out, "cairn_audit_buffered_bytes{kind=\"%s\"} %lld\n", audit_kind_name(kind),
                   (long long)audit->output->backlog(kind).bytes);
}

/* ---- requests and connections ---- */

/* As Kafka writes it: init_producer_id is InitProducerId. */
static void label_kind(struct buf *labels, int kind)
{
    char text[64];
    int size = 0;
    const char *name = kind == REQUESTS_OF_FOLLOWERS ? "fetch_follower"
                       : kind == API_FETCH           ? "fetch_consumer"
                                                     : wire_apis[kind].name;
    for (const char *at = name; *at && size < (int)sizeof text; at++)
        if (*at != '_')
            text[size++] = (char)(at == name || at[-1] == '_' ? *at - 'a' + 'A' : *at);
    label_put(labels, "request", (struct str){text, size});
}

static void tell_requests(const struct admin *admin, struct buf *out)
{
    static const char *const requests = "kafka_network_requestmetrics_requests_total";
    static const double parts[] = {0.5, 0.75, 0.95, 0.99, 0.999};
    struct buf labels = {0}, times = {0};
    metric_begin(out, requests, "counter", "Completed requests, by API");
    metric_begin(
        &times, "kafka_network_requestmetrics_totaltimems", "summary",
        "Total request time in milliseconds, including waits; quantiles cover the last 1 to 2 minutes");
    for (int kind = 0; kind < REQUEST_KINDS; kind++) {
        struct quantiles sum, *taken = &sum;
        if (!loops_request_times(&admin->health, kind, &sum))
            continue;
        labels.size = 0;
        label_kind(&labels, kind);
        metric_put(out, requests, &labels, (int64_t)taken->count);
        metric_put_real(&times, "kafka_network_requestmetrics_totaltimems_sum", &labels,
                        (double)taken->sum / 1000);
        metric_put(&times, "kafka_network_requestmetrics_totaltimems_count", &labels, (int64_t)taken->count);
        size_t size = labels.size;
        for (size_t i = 0; i < countof(parts); i++) {
            labels.size = size;
            buf_printf(&labels, ",quantile=\"%g\"", parts[i]);
            metric_put_real(&times, "kafka_network_requestmetrics_totaltimems", &labels,
                            (double)quantiles_at(taken, parts[i], env_now(admin->runtime->env)) / 1000);
        }
    }
    buf_put(out, times.data, times.size);
    buf_free(&labels);
    buf_free(&times);
}

static void tell_connections(const struct admin *admin, struct buf *out)
{
    static const char *const name = "kafka_server_socket_server_metrics_connection_count";
    metric_begin(out, name, "gauge", "Open connections, by listener");
    for (int i = 0; i < admin->view->listeners.count; i++) {
        struct buf labels = {0};
        if (admin->view->listeners.list[i].removed)
            continue;
        label_put(&labels, "listener", str_of(admin->view->listeners.list[i].name));
        label_put(&labels, "networkProcessor", STR("0"));
        metric_put(out, name, &labels, loops_connections(&admin->health, i));
        buf_free(&labels);
    }
}

static void tell_dropped(const struct admin *admin, struct buf *out)
{
    static const char *const name = "kafka_server_socket_server_metrics_connection_dropped_total";
    static const char *const reasons[DROPPED_KINDS] = {"garbage", "crowd", "memory",
                                                       "idle",    "slow",  "authentication"};
    metric_begin(out, name, "counter", "Connections that this node closed or rejected, by reason");
    for (int i = 0; i < DROPPED_KINDS; i++) {
        struct buf labels = {0};
        label_put(&labels, "reason", str_of(reasons[i]));
        metric_put(out, name, &labels, (int64_t)loops_dropped(&admin->health, (enum dropped)i));
        buf_free(&labels);
    }
}

static void tell_certificates(const struct admin *admin, struct buf *out)
{
    static const char *const name = "kafka_server_certificate_days";
    struct buf labels = {0};
    if (admin->auth->certificate_count)
        metric_begin(out, name, "gauge", "Days until the TLS certificate of a listener expires");
    for (int i = 0; i < admin->auth->certificate_count; i++) {
        labels.size = 0;
        label_put(&labels, "listener", str_of(admin->auth->certificates[i].listener));
        metric_put_real(out, name, &labels,
                        certificate_days(&admin->auth->certificates[i], admin->runtime->env));
    }
    buf_free(&labels);
}

/* ---- replicas ---- */

static void tell_replicas(const struct admin *admin, struct buf *out)
{
    const struct partition *partition;
    const struct replicas *replicas = admin->replicas;
    int64_t leads = 0, under = 0, under_min = 0, at_min = 0, offline = 0, dirs = 0, full = 0;
    int64_t rotten = (int64_t)admin->quorum->scrubber.damaged;
    int64_t unreported = 0;
    for (size_t at = 0; map_next(&admin->replicas->partitions, &at, &partition);) {
        offline += !partition->log;
        unreported += assignment_report_of(partition) != ASSIGN_NOTHING;
        rotten += partition->log ? partition_figures(partition).corrupt_ranges : 0;
        if (partition->role != PARTITION_LEADER)
            continue;
        leads++;
        under += is_under_replicated(&partition->state);
        under_min += partition->state.isr.count < effective_min_isr(partition);
        at_min += partition->state.isr.count == effective_min_isr(partition);
    }
    for (size_t i = 0; i < admin->log_dirs->dirs.count; i++) {
        dirs += admin->log_dirs->dirs.items[i]->failed;
        full += admin->log_dirs->dirs.items[i]->full;
    }
#define TELL(name, help, value) metric_gauge(out, "kafka_server_replicamanager_" name, help, value)
    TELL("leadercount", "Partitions that this broker leads", leads);
    TELL("partitioncount", "Replicas on this broker", (int64_t)admin->replicas->partitions.count);
    TELL("underreplicatedpartitions", "Under-replicated partitions that this broker leads", under);
    TELL("underminisrpartitioncount",
         "Partitions that this broker leads whose ISR is smaller than min.insync.replicas", under_min);
    TELL("atminisrpartitioncount",
         "Partitions that this broker leads whose ISR size equals min.insync.replicas", at_min);
    TELL("offlinereplicacount", "Offline replicas on this broker", offline);
#undef TELL
    metric_gauge(out, "kafka_server_assignmentsmanager_queuedreplicatodirassignments",
                 "Replicas on this broker whose log directory the metadata has yet to record", unreported);
    metric_counter(out, "kafka_server_replicamanager_isrshrinks_total",
                   "ISR shrinks of partitions that this broker leads", admin->events.isr_shrinks);
    metric_counter(out, "kafka_server_replicamanager_isrexpands_total",
                   "ISR expansions of partitions that this broker leads", admin->events.isr_expands);
    metric_gauge(out, "kafka_log_logmanager_offlinelogdirectorycount", "Offline log directories", dirs);
    metric_gauge(out, "cairn_log_full_directories", "Log directories whose disk is full", full);
    metric_gauge(out, "cairn_clock_doubted", "1 while the system clock differs from the other nodes'",
                 wall_clock_error_ms(replicas) != 0);
    metric_gauge(out, "cairn_log_damaged", "Corrupt log ranges that are not repaired yet", rotten);
    metric_counter(out, "cairn_log_damage_found_total", "Corrupt log ranges found", replicas->rot_found);
    metric_counter(out, "cairn_log_damage_repaired_total", "Corrupt log ranges repaired",
                   replicas->rot_mended);
    metric_counter(out, "cairn_log_scrubbed_bytes_total", "Bytes read by the background check for corruption",
                   replicas->scrubbed_bytes);
    metric_counter(out, "cairn_log_truncated_records_total",
                   "Records truncated to match a new leader; with acks=1 they may have been acknowledged",
                   replicas->records_cut);
    metric_counter(out, "cairn_log_slow_flushes_total",
                   "Journal writes and log flushes that records waited a second or more for",
                   traffic_read(&replicas->slow_flushes));
}

/* ---- the cluster ---- */

/* The others say 0, so that the sum over all nodes is right. */
static void tell_controller(const struct admin *admin, struct buf *out)
{
    const struct image *image = admin->view->image;
    const struct image_broker *broker;
    const struct topic *topic;
    int64_t alive = 0, fenced = 0, offline = 0, imbalance = 0, active = admin->quorum->controller != NULL;
    for (size_t at = 0; active && map_next(&image->brokers, &at, &broker);) {
        alive += !broker->info.fenced;
        fenced += broker->info.fenced;
    }
    for (size_t at = 0; active && image_next_visible(image, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *partition = &topic->partitions[i];
            offline += partition->leader < 0;
            imbalance += partition->leader != partition->replicas.ids[0];
        }
#define TELL(name, help, value) metric_gauge(out, "kafka_controller_kafkacontroller_" name, help, value)
    TELL("activecontrollercount", "1 if this node is the active controller", active);
    TELL("activebrokercount", "Unfenced brokers; 0 on a standby controller", alive);
    TELL("fencedbrokercount", "Fenced brokers; 0 on a standby controller", fenced);
    TELL("globaltopiccount", "Topics in the cluster; 0 on a standby controller",
         active ? image_visible_topic_count(image) : 0);
    TELL("globalpartitioncount", "Partitions in the cluster; 0 on a standby controller",
         active ? image_visible_partition_count(image) : 0);
    TELL("offlinepartitionscount", "Offline partitions, which have no leader; 0 on a standby controller",
         offline);
    TELL("preferredreplicaimbalancecount",
         "Partitions whose leader is not the preferred replica; 0 on a standby controller", imbalance);
#undef TELL
    metric_counter(out, "kafka_controller_controllerstats_uncleanleaderelections_total",
                   "Unclean leader elections, which may lose acknowledged records; 0 on a standby controller",
                   active ? admin->events.unclean_elections : 0);
}

static void tell_raft(const struct admin *admin, struct buf *out)
{
    const struct raft *raft = &admin->quorum->raft;
    struct buf labels = {0};
    bool observes = raft->role == RAFT_FOLLOWER && !raft_is_voter(raft);
    label_put(&labels, "current_state", str_of(observes ? "observer" : raft_role_name(raft->role)));
    metric_begin(out, "kafka_server_raftmetrics_current_state", "untyped",
                 "Always 1; the label has this node's state in the metadata quorum");
    metric_put(out, "kafka_server_raftmetrics_current_state", &labels, 1);
    buf_free(&labels);
#define TELL(name, help, value) metric_gauge(out, "kafka_server_raftmetrics_" name, help, value)
    TELL("current_leader", "Node id of the quorum leader; -1 if unknown", raft_known_leader(raft));
    TELL("current_epoch", "Current epoch of the metadata quorum", raft->durable.epoch);
    TELL("current_vote", "Node id that this node voted for in this epoch; -1 if it has not voted",
         raft->durable.voted_id);
    TELL("high_watermark", "High watermark of the metadata log", raft->high_watermark);
    TELL("log_end_offset", "Log end offset of this node's metadata log", raft_last_offset(raft));
#undef TELL
}

static void tell_for_all(const struct admin *admin, struct buf *out)
{
    const struct image_broker *broker;
    const struct topic *topic;
    struct buf labels = {0};
    int64_t alive = 0;
    metric_begin(out, "kafka_broker_info", "gauge",
                 "Always 1; the labels have the id and address of an unfenced broker");
    for (size_t at = 0; map_next(&admin->view->image->brokers, &at, &broker);) {
        const struct meta_broker *info = &broker->info;
        struct buf text = {0};
        if (info->fenced)
            continue;
        alive++;
        labels.size = 0;
        buf_printf(&labels, "id=\"%d\"", info->id);
        if (info->endpoint_count)
            buf_printf(&text, "%.*s:%d", STR_ARG(info->endpoints[0].host), info->endpoints[0].port);
        label_put(&labels, "address", (struct str){(char *)text.data, (int32_t)text.size});
        metric_put(out, "kafka_broker_info", &labels, 1);
        buf_free(&text);
    }
    metric_gauge(out, "kafka_brokers", "Number of unfenced brokers", alive);
    if (image_visible_topic_count(admin->view->image))
        metric_begin(out, "kafka_topic_partitions", "gauge", "Number of partitions of a topic");
    for (size_t at = 0; image_next_visible(admin->view->image, &at, &topic);) {
        labels.size = 0;
        label_put(&labels, "topic", str_of(topic->name));
        metric_put(out, "kafka_topic_partitions", &labels, topic->partition_count);
    }
    buf_free(&labels);
}

void metrics_of_node(struct admin *admin, struct buf *out)
{
    tell_process(admin, out);
    metrics_of_loops(&admin->health, out);
    tell_raft(admin, out);
    metrics_of_quorum(admin, out);
    metrics_of_dirs(admin, out);
    node_health_put_metrics(&admin->health, out);
    tell_requests(admin, out);
    tell_connections(admin, out);
    tell_dropped(admin, out);
    put_audit(&admin->server->audit, out);
    tell_certificates(admin, out);
    if (admin->runtime->roles.broker)
        tell_replicas(admin, out);
    if (admin->runtime->roles.controller)
        tell_controller(admin, out);
    metrics_of_balancer(admin, out);
    if (metrics_for_all(admin))
        tell_for_all(admin, out);
}
