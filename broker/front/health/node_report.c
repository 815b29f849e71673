/* node_report.c - see node_report.h. */
#include "broker/front/health/node_report.h"

#include "broker/core/replica/ownership.h"
#include "broker/core/replication/fetcher.h"
#include "broker/front/diagnosis/backup_status.h"
#include "broker/front/health/failovers.h"
#include "broker/front/health/metrics_loops.h"
#include "broker/front/health/node_health.h"
#include "broker/front/health/samples.h"
#include "common/version.h"

enum { ROUNDING_MS = 2 }; /* Between the wall clock and the monotonic one. */

struct node_report {
    struct samples *samples; /* NULL without admin.access=full. */
    struct failovers failovers;
    struct describe_node_response_election elections[FAILOVERS_KEPT]; /* A ring. */
    uint64_t election_count;
    struct map
        contacts;   /* Id of a broker or quorum leader -> int64_t: its last sign of life in the quorum. */
    int32_t leader; /* The last one known; -1: none. */
    bool leader_resigned;
    int32_t epoch;     /* Of `leader`. */
    bool had_contact;  /* A leader that the process knows only from its disk proves no quorum. */
    int64_t quorum_ms; /* The last election or contact in the quorum. */
};

struct node_report *node_report_new(struct health *health, bool keeps_samples)
{
    struct node_report *report = mem_zalloc(sizeof *report);
    report->leader = -1;
    if (health->runtime->roles.broker && keeps_samples)
        report->samples = samples_start(health);
    return report;
}

void node_report_free(struct node_report *report)
{
    int64_t *contact_ms;
    for (size_t at = 0; map_next(&report->contacts, &at, &contact_ms);)
        mem_free(contact_ms);
    map_free(&report->contacts);
    samples_free(report->samples);
    failovers_free(&report->failovers);
    mem_free(report);
}

void node_report_check(const struct node_report *report)
{
    verify(!report->samples || timer_is_set(&report->samples->timer));
    failovers_check(&report->failovers);
}

/* ---- signs of life ---- */

void node_report_on_contact(struct health *health, int32_t id)
{
    struct node_report *report = health->report;
    int64_t *contact_ms = map_get_int(&report->contacts, id);
    report->had_contact = true;
    report->quorum_ms = env_now(health->runtime->env);
    if (!contact_ms) {
        if (id != report->leader && !image_broker(health->view->image, id))
            return;
        contact_ms = mem_alloc(sizeof *contact_ms);
        map_put_int(&report->contacts, id, contact_ms);
    }
    *contact_ms = env_now(health->runtime->env);
}

/* -1: this process has never heard from it. */
static int64_t silence_in_quorum(const struct health *health, int32_t id)
{
    const int64_t *contact_ms = map_get_int(&health->report->contacts, id);
    return contact_ms && id != health->runtime->id ? env_now(health->runtime->env) - *contact_ms : -1;
}

int64_t node_report_quorum_silence_ms(const struct health *health)
{
    return health->report->had_contact ? env_now(health->runtime->env) - health->report->quorum_ms : -1;
}

static int64_t silence_of_broker(const struct health *health, int32_t id)
{
    const struct loops *loops = health->server->loop->loops;
    int64_t now_ms = env_now(health->runtime->env), silent_ms = silence_in_quorum(health, id);
    for (int number = 0; number <= loops->started; number++) {
        const struct fetcher *fetcher;
        for (size_t at = 0; map_next(&loops->at[number]->replication->fetchers, &at, &fetcher);)
            if (fetcher->leader_id == id && fetcher->responded_ms && fetcher->responded_ms <= now_ms &&
                (silent_ms < 0 || now_ms - fetcher->responded_ms < silent_ms))
                silent_ms = now_ms - fetcher->responded_ms;
    }
    return silent_ms;
}

void node_report_on_record(struct health *health, const struct meta_record *record)
{
    struct node_report *report = health->report;
    struct failover *failed =
        failovers_on_record(&report->failovers, health->view->image, record, health->view->decided_ms);
    if (record->type == META_BROKER_GONE)
        mem_free(map_remove_int(&report->contacts, record->broker.id));
    if (!failed || !health->runtime->published)
        return;
    /* A node that applies the record late may have heard from the broker after its return. */
    int64_t silent_ms = silence_of_broker(health, failed->broker);
    if (silent_ms >= 0 && env_wall(health->runtime->env) - silent_ms <= failed->fenced_ms + ROUNDING_MS)
        failed->silent_ms = silent_ms;
}

/* After a longer silence it is more likely a process that has restarted. */
void node_report_on_resigned(struct health *health, int32_t id)
{
    int64_t silent_ms = silence_in_quorum(health, id);
    if (id == health->report->leader && silent_ms >= 0 && silent_ms < health->quorum->raft.config.fetch_ms)
        health->report->leader_resigned = true;
}

void node_report_on_leader(struct health *health, int32_t id, int32_t epoch)
{
    struct node_report *report = health->report;
    int64_t silent_ms = silence_in_quorum(health, report->leader);
    if (id < 0)
        return;

    bool replaces = id != report->leader && silent_ms >= 0, is_new = epoch > report->epoch;
    if (!replaces)
        silent_ms = is_new ? node_report_quorum_silence_ms(health) : -1;
    if (silent_ms >= 0)
        report->elections[report->election_count++ % FAILOVERS_KEPT] =
            (struct describe_node_response_election){.epoch = epoch,
                                                     .leader_id = id,
                                                     .previous_id = replaces ? report->leader : id,
                                                     .controlled = report->leader_resigned,
                                                     .at_ms = env_wall(health->runtime->env),
                                                     .silent_ms = silent_ms};

    if (is_new)
        report->quorum_ms = env_now(health->runtime->env);
    if (id != report->leader && !image_broker(health->view->image, report->leader))
        mem_free(map_remove_int(&report->contacts, report->leader));
    report->leader = id;
    report->epoch = epoch;
    report->leader_resigned = false;
}

/* ---- the response ---- */

static void describe_failovers(const struct node_report *report, struct arena *arena,
                               struct describe_node_response *response)
{
    wire_array(arena, &response->failovers, describe_node_response_failover,
               (int32_t)failovers_kept(&report->failovers));
    for (int32_t i = 0; i < response->failovers.count; i++) {
        const struct failover *from = &report->failovers.list[i];
        struct describe_node_response_failover *to = &response->failovers.items[i];
        *to = (struct describe_node_response_failover){.node_id = from->broker,
                                                       .offset = from->offset,
                                                       .controlled = from->controlled,
                                                       .begin_ms = from->begin_ms,
                                                       .fenced_ms = from->fenced_ms,
                                                       .silent_ms = from->silent_ms,
                                                       .returned_ms = from->returned_ms,
                                                       .partitions = from->partitions,
                                                       .followed = from->followed,
                                                       .offline = from->offline};
        wire_array(arena, &to->takeovers, describe_node_response_takeover, (int32_t)from->takeovers.count);
        for (int32_t t = 0; t < to->takeovers.count; t++) {
            const struct takeover *takeover = &from->takeovers.items[t];
            to->takeovers.items[t] = (struct describe_node_response_takeover){
                takeover->broker, takeover->partitions, takeover->at_ms};
        }
    }
    wire_array(arena, &response->elections, describe_node_response_election,
               report->election_count < FAILOVERS_KEPT ? (int32_t)report->election_count : FAILOVERS_KEPT);
    for (int32_t i = 0; i < response->elections.count; i++)
        response->elections.items[i] = report->elections[i];
}

static void describe_requests(const struct health *health, struct arena *arena,
                              struct describe_node_response *response)
{
    int64_t now_ms = env_now(health->runtime->env);
    wire_array(arena, &response->requests, describe_node_response_request, REQUEST_KINDS);
    response->requests.count = 0;
    for (int kind = 0; kind < REQUEST_KINDS; kind++) {
        struct quantiles times;
        if (!loops_request_times(health, kind, &times))
            continue;
        bool is_recent = false;
        for (unsigned i = 0; i < QUANTILES_BUCKETS; i++)
            is_recent |= times.now[i] > 0;
        response->requests.items[response->requests.count++] = (struct describe_node_response_request){
            .name = str_of(kind == REQUESTS_OF_FOLLOWERS ? "fetch_follower" : wire_apis[kind].name),
            .count = (int64_t)times.count,
            .p50_us = is_recent ? (int64_t)quantiles_at(&times, 0.5, now_ms) : -1,
            .p99_us = is_recent ? (int64_t)quantiles_at(&times, 0.99, now_ms) : -1};
    }
}

static void describe_usage(const struct health *health, struct arena *arena,
                           struct describe_node_response *response)
{
    struct env *env = health->runtime->env;
    struct topic_traffic traffic = traffic_total(&health->replicas->traffics);
    struct usage usage;
    if (env->ops->usage) {
        env->ops->usage(env, &usage);
        response->started_ms = usage.start_ms;
        response->memory_bytes = usage.resident_bytes;
        response->cpu_ms = usage.cpu_ns / 1000000;
    }
    response->records_in = (int64_t)traffic.records_in;
    response->bytes_in = (int64_t)traffic.bytes_in;
    response->bytes_out = (int64_t)traffic.bytes_out;
    response->replica_bytes_in = (int64_t)traffic.replica_bytes_in;
    response->replica_bytes_out = (int64_t)traffic.replica_bytes_out;
    response->connections = loops_connections(health, -1);
    describe_requests(health, arena, response);
}

/* The first to expire of those that are due, or else of all. */
static void describe_certificate(const struct health *health, struct describe_node_response *response)
{
    for (int i = 0; i < health->auth->certificate_count; i++) {
        const struct certificate *certificate = &health->auth->certificates[i];
        bool is_due = certificate_is_due(certificate, health->runtime->env);
        if (i == 0 || is_due > response->certificate_is_due ||
            (is_due == response->certificate_is_due && certificate->end_ms < response->certificate_end_ms)) {
            response->certificate_end_ms = certificate->end_ms;
            response->certificate_is_due = is_due;
        }
    }
}

static void add_tiered_partition(struct describe_node_response_tiered_topic *topic,
                                 const struct partition *partition)
{
    struct tier_figures figures = {0};
    tier_figures_add(&figures, partition);
    topic->partitions++;
    topic->local_bytes += partition_figures(partition).size;
    topic->remote_bytes += figures.bytes;
    topic->remote_segments += figures.segments;
    topic->copy_lag_bytes += figures.copy_lag_bytes;
    topic->copy_lag_segments += figures.copy_lag_segments;
    topic->delete_lag_bytes += figures.delete_lag_bytes;
    topic->delete_lag_segments += figures.delete_lag_segments;
}

static void describe_tiers(const struct health *health, struct arena *arena,
                           struct describe_node_response *response)
{
    static const char *const names[TIER_OPERATIONS] = {[TIER_COPY] = "upload",
                                                       [TIER_FETCH] = "download",
                                                       [TIER_DELETE] = "delete",
                                                       [TIER_RESUME] = "resume"};
    struct describe_node_response_tiered_topic *topic;
    const struct partition *partition;
    struct map topics = {0};
    response->store_problem = arena_str(arena, str_of(remote_problem(health->remote)));
    wire_array(arena, &response->store_operations, describe_node_response_store_operation, TIER_OPERATIONS);
    for (int i = 0; i < TIER_OPERATIONS; i++) {
        struct tier_counts counts = tier_counts_read(&health->remote->counts[i]);
        response->store_operations.items[i] = (struct describe_node_response_store_operation){
            str_of(names[i]), (int64_t)counts.requests, (int64_t)counts.errors, (int64_t)counts.bytes};
    }
    for (size_t at = 0; map_next(&health->replicas->partitions, &at, &partition);) {
        if (!partition->tier || !partition->log || partition->role != PARTITION_LEADER)
            continue;
        if (!(topic = map_get_str(&topics, str_of(partition->topic)))) {
            topic = wire_new(arena, describe_node_response_tiered_topic);
            topic->name = arena_str(arena, str_of(partition->topic));
            map_put_str(&topics, topic->name, topic);
        }
        add_tiered_partition(topic, partition);
    }
    wire_array(arena, &response->tiered_topics, describe_node_response_tiered_topic, (int32_t)topics.count);
    for (size_t at = 0, i = 0; map_next(&topics, &at, &topic); i++)
        response->tiered_topics.items[i] = *topic;
    map_free(&topics);
}

void node_report_describe(struct health *health, const struct describe_node_request *request,
                          struct arena *arena, struct describe_node_response *response)
{
    response->node_id = health->runtime->id;
    response->version = STR(CAIRN_VERSION);
    response->now_ms = env_wall(health->runtime->env);
    response->has_store = health->remote->store != NULL;
    describe_certificate(health, response);
    if (request->include_health)
        node_health_describe(health, arena, response);
    if (request->include_usage)
        describe_usage(health, arena, response);
    if (request->include_history && health->report->samples)
        samples_describe(health->report->samples, arena, response);
    if (request->include_failovers)
        describe_failovers(health->report, arena, response);
    if (request->include_tiers && (response->has_store || remote_lacks_store(health->remote)))
        describe_tiers(health, arena, response);
    if (request->include_backup) {
        response->started_ms = response->now_ms - health_uptime_ms(health);
        node_backup_describe(health, arena, &response->backup);
        backup_facts_list_excluded(&health->view->settings, arena, &response->backup);
    }
}
