/*
 * doctor.c - `cairn doctor`: looks for what goes wrong in practice, and says what it means and what cures it.
 *
 * What has one cause is one finding: a broker that is down, not each of its thousand replicas.
 */
#include "broker/cli/cli.h"
#include "broker/cli/connect.h"
#include "broker/cli/doctor_mirrors.h"
#include "broker/cli/lag.h"
#include "broker/cli/table.h"
#include "broker/client/cluster.h"
#include "broker/metadata/image.h"
#include "broker/net/certificate.h"
#include "broker/shell/tls.h"
#include "common/version.h"

#include <stdio.h>
#include <stdlib.h>

enum { REACH_MS = 3000, BEHIND_MS = 5000, CLOCK_MS = 2000, LAG_MS = 300000, FULL_PERCENT = 90 };

struct patient { /* A broker. */
    struct doctor *doctor;
    const struct describe_cluster_response_broker *broker;
    enum err err;
    int16_t error;
    struct str features; /* That it can have, as text. */
    int64_t lacking;     /* Its replicas that are not in sync. */
    struct str example;
};

struct doctor {
    struct client *client;
    struct arena arena;
    struct table table;
    struct patient *patients;
    int32_t patient_count, waiting;
    int64_t offline, unwritable, moved;
    struct str offline_example, unwritable_example;
    struct map min_insync; /* Topic -> its setting, plus one. */
    struct map readable;   /* Topics of which all partitions have a leader. */
};

#define TEXT(doctor, ...) arena_printf(&(doctor)->arena, __VA_ARGS__)

static void find(struct doctor *doctor, struct str finding, const char *meaning, struct str cure)
{
    table_text(&doctor->table, finding);
    table_text(&doctor->table, str_of(meaning));
    table_text(&doctor->table, cure);
}

/* ---- brokers ---- */

static void on_versions(void *context, enum err err, void *body, struct arena *arena)
{
    struct patient *patient = context;
    const struct api_versions_response *response = body;
    struct buf text = {0};
    (void)arena;
    patient->doctor->waiting--;
    patient->err = err;
    if (err)
        return;
    patient->error = response->error_code;
    for (int32_t i = 0; i < response->supported_features.count; i++)
        buf_printf(&text, "%s%.*s %d-%d", i ? ", " : "", STR_ARG(response->supported_features.items[i].name),
                   response->supported_features.items[i].min_version,
                   response->supported_features.items[i].max_version);
    patient->features =
        arena_str(&patient->doctor->arena, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

/* Calls each broker at the address that clients are told, all at once. */
static void call_brokers(struct doctor *doctor)
{
    const struct describe_cluster_response *cluster = cluster_brokers(doctor->client, true, &doctor->arena);
    doctor->patient_count = cluster->brokers.count;
    doctor->patients =
        arena_alloc(&doctor->arena, ((size_t)cluster->brokers.count + 1) * sizeof(struct patient));
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        doctor->patients[i] = (struct patient){.doctor = doctor, .broker = &cluster->brokers.items[i]};
        if (cluster->brokers.items[i].is_fenced)
            continue;
        struct api_versions_request *request = wire_new(&doctor->arena, api_versions_request);
        request->client_software_name = STR("cairn");
        request->client_software_version = STR(CAIRN_VERSION);
        request->cluster_id = cluster->cluster_id;
        request->node_id = cluster->brokers.items[i].broker_id;
        doctor->waiting++;
        peer_call(client_poller(doctor->client, request->node_id),
                  &(struct call){on_versions, &doctor->patients[i], API_API_VERSIONS, 5, REACH_MS}, request);
    }
    while (doctor->waiting)
        client_turn(doctor->client, INT64_MAX);
}

/* By TLS it shows its certificates, and that is the last that clients hear of it when they have ended. */
static void check_certificate(struct doctor *doctor, const struct describe_cluster_response_broker *broker)
{
    struct env *env = &doctor->client->shell.env;
    struct certificate shown;
    if (!tls_peer_times(client_poller(doctor->client, broker->broker_id)->stream.socket, &shown.begin_ms,
                        &shown.end_ms) ||
        !certificate_is_due(&shown, env))
        return;
    find(doctor,
         TEXT(doctor, "a TLS certificate of broker %d expires in %.0f days", broker->broker_id,
              certificate_days(&shown, env)),
         "After it expires, TLS handshakes from clients fail, and those from other brokers may fail too.",
         TEXT(doctor,
              "replace the certificate in the ssl.keystore.location file of broker %d; it is reloaded "
              "without a restart",
              broker->broker_id));
}

static void check_brokers(struct doctor *doctor)
{
    const struct patient *first = NULL;
    for (int32_t i = 0; i < doctor->patient_count; i++) {
        const struct patient *patient = &doctor->patients[i];
        const struct describe_cluster_response_broker *broker = patient->broker;
        int32_t id = broker->broker_id;
        if (broker->is_fenced)
            find(doctor, TEXT(doctor, "broker %d is down", id),
                 "The broker is registered but fenced: the controller receives no heartbeats. Its replicas "
                 "fall behind.",
                 TEXT(doctor, "restart broker %d; check its log for the reason that it stopped", id));
        else if (patient->err)
            find(doctor,
                 TEXT(doctor, "broker %d cannot be reached at %.*s:%d%s", id, STR_ARG(broker->host),
                      broker->port, patient->err == ERR_TIMEOUT ? ": request timed out" : ""),
                 "This is its advertised address. Clients on this machine can bootstrap, but cannot connect "
                 "to this broker.",
                 TEXT(doctor,
                      "if broker %d is running, set its advertised.listeners to an address that clients can "
                      "reach",
                      id));
        else if (patient->error == KE_REBOOTSTRAP_REQUIRED)
            find(doctor,
                 TEXT(doctor, "%.*s:%d is advertised by broker %d, but a different broker responds there",
                      STR_ARG(broker->host), broker->port, id),
                 "Requests for this broker reach the wrong broker, which rejects them.",
                 TEXT(doctor, "set advertised.listeners of broker %d to a unique address", id));
        else if (!first)
            first = patient;
        else if (!str_eq(first->features, patient->features))
            find(doctor,
                 TEXT(doctor, "brokers %d and %d have different versions", first->broker->broker_id, id),
                 "New features stay disabled until all brokers support them.",
                 TEXT(doctor, "upgrade the older broker: %d supports %.*s; %d supports %.*s",
                      first->broker->broker_id, STR_ARG(first->features), id, STR_ARG(patient->features)));
    }
}

/* ---- partitions ---- */

static void take_min_insync(struct doctor *doctor, struct str topic)
{
    struct describe_configs_request *request = wire_new(&doctor->arena, describe_configs_request);
    struct str key = STR("min.insync.replicas");
    wire_array(&doctor->arena, &request->resources, describe_configs_request_resource, 1);
    request->resources.items[0].resource_type = RESOURCE_TOPIC;
    request->resources.items[0].resource_name = topic;
    request->resources.items[0].configuration_keys.items = &key;
    request->resources.items[0].configuration_keys.count = 1;
    const struct describe_configs_response *response =
        client_must_ask(doctor->client, ANY_BROKER, API_DESCRIBE_CONFIGS, 4, request, &doctor->arena);
    int64_t value = 0;
    if (response->results.count == 1 && response->results.items[0].configs.count == 1)
        value = atoll(arena_str(&doctor->arena, response->results.items[0].configs.items[0].value).data);
    map_put_str(&doctor->min_insync, topic, (void *)(intptr_t)(value + 1));
}

static void count_one(struct doctor *doctor, int64_t *counter, struct str *example, struct str topic,
                      int32_t partition)
{
    if ((*counter)++ == 0)
        *example = TEXT(doctor, "%.*s-%d", STR_ARG(topic), partition);
}

/*
 * One broker down stops acks=all. That is a finding where min.insync.replicas was made to fit the topic, and
 * only a note where the topic has fewer replicas than it, or is an internal one of a cluster of two.
 */
static void report_no_spare_replica(struct doctor *doctor,
                                    const struct describe_topic_partitions_response_topic *topic,
                                    int32_t replicas, int64_t min_isr)
{
    struct str finding =
        TEXT(doctor, "topic %.*s needs all of its %d replicas in the ISR", STR_ARG(topic->name), replicas);
    struct str cure = TEXT(doctor, "cairn config set min.insync.replicas=%d --topic %.*s", replicas - 1,
                           STR_ARG(topic->name));
    if (min_isr > replicas || (topic->is_internal && doctor->patient_count <= 2))
        fprintf(stderr, "cairn: note: %.*s for acks=all. To tolerate a broker that is down: %.*s\n",
                STR_ARG(finding), STR_ARG(cure));
    else
        find(doctor, finding,
             "min.insync.replicas is not below the replication factor: when one broker is down, acks=all "
             "fails.",
             cure);
}

static void visit_topic(void *context, const struct describe_topic_partitions_response_topic *topic)
{
    struct doctor *doctor = context;
    if (!map_get_str(&doctor->min_insync, topic->name))
        take_min_insync(doctor, topic->name);
    int64_t least = (intptr_t)map_get_str(&doctor->min_insync, topic->name) - 1;
    bool readable = topic->partitions.count > 0;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct describe_topic_partitions_response_partition *p = &topic->partitions.items[i];
        int32_t replicas = p->replica_nodes.count, index = p->partition_index;
        readable &= p->leader_id >= 0;
        if (p->leader_id < 0)
            count_one(doctor, &doctor->offline, &doctor->offline_example, topic->name, index);
        else if (p->isr_nodes.count < (least < replicas ? least : replicas)) /* The effective minimum. */
            count_one(doctor, &doctor->unwritable, &doctor->unwritable_example, topic->name, index);
        for (int32_t b = 0; b < doctor->patient_count; b++) {
            struct patient *patient = &doctor->patients[b];
            int32_t id = patient->broker->broker_id;
            if (has_id(p->replica_nodes.items, replicas, id) &&
                !has_id(p->isr_nodes.items, p->isr_nodes.count, id))
                count_one(doctor, &patient->lacking, &patient->example, topic->name, index);
        }
        doctor->moved += p->leader_id >= 0 && replicas && p->leader_id != p->replica_nodes.items[0] &&
                         has_id(p->isr_nodes.items, p->isr_nodes.count, p->replica_nodes.items[0]);
        if (index == 0 && replicas > 1 && least >= replicas)
            report_no_spare_replica(doctor, topic, replicas, least);
    }
    if (readable)
        map_put_str(&doctor->readable, topic->name, doctor);
}

static void check_partitions(struct doctor *doctor)
{
    cluster_topics(doctor->client, NULL, 0, visit_topic, doctor);
    if (doctor->offline)
        find(doctor,
             TEXT(doctor, "%lld partitions are offline (no leader), for example %.*s",
                  (long long)doctor->offline, STR_ARG(doctor->offline_example)),
             "Produce and fetch requests fail: no replica that has all committed records is online.",
             STR("start the brokers that are down; `cairn topic describe` shows the eligible leader replicas "
                 "(ELIGIBLE). To accept data loss instead: cairn kafka-leader-election --election-type "
                 "unclean"));
    if (doctor->unwritable)
        find(doctor,
             TEXT(doctor, "%lld partitions are under min ISR, for example %.*s",
                  (long long)doctor->unwritable, STR_ARG(doctor->unwritable_example)),
             "The ISR is smaller than min.insync.replicas: produce requests with acks=all fail.",
             STR("start the brokers that are down"));
    for (int32_t i = 0; i < doctor->patient_count; i++) {
        const struct patient *patient = &doctor->patients[i];
        if (patient->lacking)
            find(doctor,
                 TEXT(doctor, "broker %d is out of the ISR of %lld partitions, for example %.*s",
                      patient->broker->broker_id, (long long)patient->lacking, STR_ARG(patient->example)),
                 "These partitions are under-replicated.",
                 patient->broker->is_fenced ? TEXT(doctor, "restart broker %d", patient->broker->broker_id)
                                            : STR("if it started recently, wait for it to catch up; "
                                                  "otherwise check its disk and network"));
    }
    if (doctor->moved)
        find(doctor,
             TEXT(doctor, "%lld partitions are not led by their preferred replica", (long long)doctor->moved),
             "After a broker restart, other brokers keep its load until the next preferred leader election.",
             STR("cairn topic elect-leaders"));
}

/* ---- readers ---- */

static void check_groups(struct doctor *doctor)
{
    struct lag *lags;
    int32_t count = lag_of_groups(doctor->client, &doctor->readable, &doctor->arena, &lags);
    for (int32_t i = 0; i < count; i++)
        if (lags[i].age_ms > LAG_MS)
            find(doctor,
                 TEXT(doctor, "group %.*s has a lag of %lld minutes in %.*s-%d (%lld records)",
                      STR_ARG(lags[i].group), (long long)(lags[i].age_ms / 60000), STR_ARG(lags[i].topic),
                      lags[i].partition, (long long)lags[i].records),
                 "The consumers are slower than the producers, or have stalled. Records older than "
                 "retention.ms are deleted even if they were not consumed.",
                 TEXT(doctor,
                      "cairn group describe %.*s shows the assigned consumer; check its log. If it is slow, "
                      "add consumers, up to one per partition",
                      STR_ARG(lags[i].group)));
}

/* ---- quorum, clocks, disks ---- */

/*
 * A leader that was elected a moment ago has not heard the others yet: it gets the time for that. `asked_ms`:
 * when this was asked, by the clock here.
 */
static const struct describe_quorum_response_partition *look_at_quorum(struct doctor *doctor,
                                                                       int64_t *asked_ms)
{
    int64_t until = client_now(doctor->client) + REACH_MS;
    for (;; cluster_pause(doctor->client, 50)) {
        *asked_ms = env_wall(&doctor->client->shell.env);
        const struct describe_quorum_response_partition *quorum =
            cluster_quorum(doctor->client, &doctor->arena);
        bool heard = quorum != NULL;
        for (int32_t i = 0; heard && i < quorum->current_voters.count; i++)
            heard = quorum->current_voters.items[i].log_end_offset >= 0;
        if (heard || client_now(doctor->client) >= until)
            return quorum;
    }
}

/* An observer with the id of this voter and another directory was heard after it. */
static bool has_new_disk(const struct describe_quorum_response_partition *quorum,
                         const struct describe_quorum_response_current_voter *voter)
{
    for (int32_t i = 0; i < quorum->observers.count; i++) {
        const struct describe_quorum_response_observer *observer = &quorum->observers.items[i];
        if (observer->replica_id == voter->replica_id && !uuid_is_zero(voter->replica_directory_id) &&
            !uuid_eq(observer->replica_directory_id, voter->replica_directory_id) &&
            observer->last_fetch_timestamp > voter->last_fetch_timestamp)
            return true;
    }
    return false;
}

/* Returns whether it has a leader. */
static bool check_quorum(struct doctor *doctor)
{
    int64_t asked, there = 0;
    const struct describe_quorum_response_partition *quorum = look_at_quorum(doctor, &asked);
    int64_t heard = env_wall(&doctor->client->shell.env);
    if (!quorum) {
        find(doctor, STR("the metadata quorum has no leader"),
             "There is no active controller: metadata cannot be changed, and no partition leaders are "
             "elected.",
             STR("start controllers until more than half of controller.quorum.voters are up"));
        return false;
    }
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        if (quorum->current_voters.items[i].replica_id == quorum->leader_id)
            there = quorum->current_voters.items[i].last_fetch_timestamp;
    for (int32_t i = 0; i < quorum->current_voters.count; i++) {
        const struct describe_quorum_response_current_voter *voter = &quorum->current_voters.items[i];
        if (has_new_disk(quorum, voter))
            find(doctor,
                 TEXT(doctor,
                      "controller %d has a new directory id (its disk was replaced or erased) and is only an "
                      "observer",
                      voter->replica_id),
                 "It counts as a voter but cannot vote. Another controller failure may stop all metadata "
                 "changes.",
                 TEXT(doctor, "cairn quorum remove %d, then cairn quorum add %d@HOST:PORT", voter->replica_id,
                      voter->replica_id));
        else if (voter->log_end_offset < 0 || voter->last_fetch_timestamp < there - BEHIND_MS)
            find(doctor,
                 TEXT(doctor, "controller %d is not fetching from the quorum leader", voter->replica_id),
                 "It still counts as a voter. Another controller failure may stop all metadata changes.",
                 TEXT(doctor, "start it; if it is permanently lost: cairn quorum remove %d",
                      voter->replica_id));
        else if (voter->last_caught_up_timestamp < there - BEHIND_MS)
            find(doctor,
                 TEXT(doctor, "controller %d lags the metadata log by %lld records", voter->replica_id,
                      (long long)(quorum->high_watermark - voter->log_end_offset)),
                 "It cannot become the active controller until it has caught up.",
                 STR("check its disk and network; `cairn quorum describe` shows its lag"));
    }
    /* It told its time somewhere in between, and an answer may have been slow. */
    int64_t differs = there > heard ? there - heard : asked - there;
    if (there > 0 && differs > CLOCK_MS)
        find(doctor,
             TEXT(doctor, "the clock of controller %d differs from this machine's clock by %lld ms",
                  quorum->leader_id, (long long)differs),
             "Retention, offset lookups by timestamp and lag in seconds depend on these clocks.",
             STR("run chrony or another NTP client on all machines"));
    return true;
}

static struct str largest_topic(const struct describe_log_dirs_response_result *dir)
{
    struct str name = STR("TOPIC");
    int64_t most = 0;
    for (int32_t t = 0; t < dir->topics.count; t++) {
        int64_t size = 0;
        for (int32_t p = 0; p < dir->topics.items[t].partitions.count; p++)
            size += dir->topics.items[t].partitions.items[p].partition_size;
        if (size > most)
            name = dir->topics.items[t].name;
        most = size > most ? size : most;
    }
    return name;
}

static void check_disks(struct doctor *doctor, int32_t broker)
{
    struct describe_log_dirs_request *request = wire_new(&doctor->arena, describe_log_dirs_request);
    void *body;
    request->topics.count = -1;
    request->check_store = true;
    if (client_ask(doctor->client, broker, API_DESCRIBE_LOG_DIRS, 4, request, &doctor->arena, &body))
        return; /* It went down a moment ago. */
    const struct describe_log_dirs_response *response = body;
    if (!str_empty(response->store_problem))
        find(
            doctor, TEXT(doctor, "broker %d cannot use the remote store", broker),
            "Tiered topics keep their local segments, so its disks fill up. Consumers of older records wait.",
            response->store_problem);
    for (int32_t i = 0; i < response->results.count; i++) {
        const struct describe_log_dirs_response_result *dir = &response->results.items[i];
        int64_t used = dir->total_bytes > 0 ? 100 - dir->usable_bytes / (dir->total_bytes / 100 + 1) : 0;
        if (dir->error_code)
            find(doctor,
                 TEXT(doctor, "log directory %.*s on broker %d has failed", STR_ARG(dir->log_dir), broker),
                 "The log directory and all replicas in it are offline.",
                 TEXT(doctor, "repair or replace the disk, then restart broker %d", broker));
        else if (used >= FULL_PERCENT)
            find(doctor,
                 TEXT(doctor, "the disk of %.*s on broker %d is %lld %% full", STR_ARG(dir->log_dir), broker,
                      (long long)used),
                 "When it is full the broker cannot write, and its replicas go offline.",
                 TEXT(doctor,
                      "reduce the retention of the largest topic: cairn config set retention.ms=... --topic "
                      "%.*s",
                      STR_ARG(largest_topic(dir))));
    }
}

int cli_doctor(const struct args *args)
{
    struct doctor doctor = {.client = client_open(args), .table = table_of(args, "finding meaning cure")};
    doctor.table.tall = true;
    call_brokers(&doctor);
    bool has_controller = check_quorum(&doctor);
    check_brokers(&doctor);
    check_partitions(&doctor);
    if (has_controller) /* Otherwise the leaders in the metadata may be down, and would be waited for. */
        check_groups(&doctor);
    doctor_check_mirrors(doctor.client, &doctor.table);
    for (int32_t i = 0; i < doctor.patient_count; i++)
        if (!doctor.patients[i].broker->is_fenced && !doctor.patients[i].err) {
            check_certificate(&doctor, doctor.patients[i].broker);
            check_disks(&doctor, doctor.patients[i].broker->broker_id);
        }
    bool well = doctor.table.cells.count == 0;
    if (well && !doctor.table.json)
        printf("No problems found in %d brokers and %zu topics.\n", doctor.patient_count,
               doctor.min_insync.count);
    table_print(&doctor.table);
    map_free(&doctor.min_insync);
    map_free(&doctor.readable);
    client_close(doctor.client);
    arena_free(&doctor.arena);
    return !well;
}
