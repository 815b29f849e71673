/*
 * doctor.c - `cairn doctor`: looks for what goes wrong in practice, and says what it means and what cures it.
 * `cairn cluster racks` collects a part of the same facts.
 *
 * The rules that a broker's HTTP API applies too are in broker/front/diagnosis/.
 */
#include "broker/base/metadata/image.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/base/net/certificate.h"
#include "broker/front/diagnosis/findings.h"
#include "broker/front/operations/balancer.h"
#include "broker/shell/tls.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/lag.h"
#include "broker/tools/cli/mirror_view.h"
#include "broker/tools/cli/rack_table.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/terminal.h"
#include "common/version.h"

#include <stdio.h>
#include <stdlib.h>

enum { REACH_MS = 3000 };
/* For how long, and how often, a cluster is examined again if it may just be recovering from a restart. */
enum { SETTLE_MS = 5000, SETTLE_PAUSE_MS = 500 };

struct patient { /* A broker. */
    struct doctor *doctor;
    const struct describe_cluster_response_broker *broker;
    enum err err;
    int16_t error;
    struct str features; /* That it can have, as text. */
    int16_t level;       /* The highest cairn.version that it supports. */
};

struct doctor {
    struct client *client;
    struct arena arena;
    struct diagnosis diagnosis;
    struct patient *patients;
    int32_t patient_count, waiting;
    struct map min_insync;  /* Topic -> its min_isr_config(), plus two. */
    struct map readable;    /* Topics of which all partitions have a reachable leader. */
    struct map reachable;   /* The set of brokers that respond at their advertised address. */
    int32_t unread_configs; /* Topics whose min.insync.replicas is not known. */
    int16_t config_error;
    struct map reassignments; /* "TOPIC-PARTITION" -> its entry in ListPartitionReassignments. */
    VEC(struct diagnosed_partition) lagging; /* Partitions with a replica that is not in the ISR. */
};

#define TEXT(doctor, ...) arena_printf(&(doctor)->arena, __VA_ARGS__)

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
    if (patient->error != KE_REBOOTSTRAP_REQUIRED)
        map_put_int(&patient->doctor->reachable, patient->broker->broker_id, patient);
    for (int32_t i = 0; i < response->supported_features.count; i++)
        if (str_is(response->supported_features.items[i].name, CAIRN_FEATURE))
            patient->level = response->supported_features.items[i].max_version;
    for (int32_t i = 0; i < response->supported_features.count; i++)
        buf_printf(&text, "%s%.*s %d-%d", i ? ", " : "", STR_ARG(response->supported_features.items[i].name),
                   response->supported_features.items[i].min_version,
                   response->supported_features.items[i].max_version);
    patient->features =
        arena_str(&patient->doctor->arena, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

/* Calls each broker at the address that clients are told, all at once. */
static void call_brokers(struct doctor *doctor, const struct describe_cluster_response *cluster)
{
    doctor->patient_count = cluster->brokers.count;
    doctor->patients =
        arena_alloc(&doctor->arena, ((size_t)cluster->brokers.count + 1) * sizeof(struct patient));
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        doctor->patients[i] = (struct patient){.doctor = doctor, .broker = &cluster->brokers.items[i]};
        diagnosis_add_broker(&doctor->diagnosis, cluster->brokers.items[i].broker_id,
                             cluster->brokers.items[i].rack, cluster->brokers.items[i].is_fenced);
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
    diagnose_certificate(&doctor->diagnosis, broker->broker_id, certificate_days(&shown, env));
}

static void check_brokers(struct doctor *doctor)
{
    const struct patient *first = NULL;
    for (int32_t i = 0; i < doctor->patient_count; i++) {
        const struct patient *patient = &doctor->patients[i];
        const struct describe_cluster_response_broker *broker = patient->broker;
        int32_t id = broker->broker_id;
        if (broker->is_fenced)
            diagnose_fenced(&doctor->diagnosis, id);
        else if (patient->err && doctor->diagnosis.lacks_quorum)
            diagnose_unfenced_absence(&doctor->diagnosis, id);
        else if (patient->err)
            diagnosis_add(
                &doctor->diagnosis,
                TEXT(doctor, "broker %d cannot be reached at %.*s:%d%s", id, STR_ARG(broker->host),
                     broker->port, patient->err == ERR_TIMEOUT ? ": request timed out" : ""),
                "This is its advertised address. Clients on this machine can bootstrap, but cannot connect "
                "to this broker. Its disks and groups were not checked.",
                TEXT(doctor,
                     "if broker %d is running, set its advertised.listeners to an address that clients can "
                     "reach",
                     id));
        else if (patient->error == KE_REBOOTSTRAP_REQUIRED)
            diagnosis_add(&doctor->diagnosis,
                          TEXT(doctor,
                               "%.*s:%d is advertised by broker %d, but a different broker responds there",
                               STR_ARG(broker->host), broker->port, id),
                          "Requests for this broker reach the wrong broker, which rejects them.",
                          TEXT(doctor, "set advertised.listeners of broker %d to a unique address", id));
        else if (!first)
            first = patient;
        else if (!str_eq(first->features, patient->features))
            diagnose_versions(&doctor->diagnosis, first->broker->broker_id, first->features, id,
                              patient->features);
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
    const struct describe_configs_response_result *result = client_first(response->results);
    if (result->configs.count == 1) {
        value = atoll(arena_str(&doctor->arena, result->configs.items[0].value).data);
        if (value == MIN_ISR_DEFAULT && result->configs.items[0].config_source == SETTING_DEFAULT)
            value = MIN_ISR_UNSET; /* Not all of its partitions need that many. */
    } else {
        doctor->unread_configs++;
        doctor->config_error = result->error_code;
    }
    map_put_str(&doctor->min_insync, topic, (void *)(intptr_t)(value + 2));
}

/* Adds to those that are known. */
static void list_reassignments(struct doctor *doctor)
{
    struct list_partition_reassignments_request request = {.timeout_ms = REACH_MS, .topics.count = -1};
    void *body;
    if (doctor->diagnosis.lacks_quorum ||
        client_ask(doctor->client, ANY_BROKER, API_LIST_PARTITION_REASSIGNMENTS, 0, &request, &doctor->arena,
                   &body))
        return;

    struct list_partition_reassignments_response *response = body;
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            struct list_partition_reassignments_response_partition *move =
                &response->topics.items[t].partitions.items[p];
            map_put_str(
                &doctor->reassignments,
                TEXT(doctor, "%.*s-%d", STR_ARG(response->topics.items[t].name), move->partition_index),
                move);
        }
}

static const int32_t *copy_ids(struct doctor *doctor, const int32_t *ids, int32_t count)
{
    int32_t *copy = arena_alloc(&doctor->arena, ((size_t)count + 1) * sizeof *copy);
    for (int32_t i = 0; i < count; i++)
        copy[i] = ids[i];
    return copy;
}

static void keep_lagging(struct doctor *doctor, struct diagnosed_partition partition)
{
    partition.topic = arena_str(&doctor->arena, partition.topic);
    partition.replicas = copy_ids(doctor, partition.replicas, partition.replica_count);
    partition.isr = copy_ids(doctor, partition.isr, partition.isr_count);
    vec_push(&doctor->lagging, partition);
}

static void check_lagging(struct doctor *doctor, struct diagnosed_partition *partition)
{
    const struct list_partition_reassignments_response_partition *move = map_get_str(
        &doctor->reassignments, TEXT(doctor, "%.*s-%d", STR_ARG(partition->topic), partition->index));

    /* The list may be of an earlier or a later reassignment than the partition's replicas. */
    if (move && move->replicas.count == partition->replica_count) {
        partition->adding = move->adding_replicas.items;
        partition->adding_count = move->adding_replicas.count;
    }
    diagnose_partition(&doctor->diagnosis, partition);
}

static void visit_topic(void *context, const struct describe_topic_partitions_response_topic *topic)
{
    struct doctor *doctor = context;
    if (!map_get_str(&doctor->min_insync, topic->name))
        take_min_insync(doctor, topic->name);
    int64_t least = (intptr_t)map_get_str(&doctor->min_insync, topic->name) - 2;
    bool readable = topic->partitions.count > 0;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct describe_topic_partitions_response_partition *p = &topic->partitions.items[i];
        struct diagnosed_partition partition = {.topic = topic->name,
                                                .is_internal = topic->is_internal,
                                                .min_isr = least,
                                                .index = p->partition_index,
                                                .leader = p->leader_id,
                                                .replicas = p->replica_nodes.items,
                                                .replica_count = p->replica_nodes.count,
                                                .isr = p->isr_nodes.items,
                                                .isr_count = p->isr_nodes.count};

        readable &= map_get_int(&doctor->reachable, p->leader_id) != NULL;
        if (partition.isr_count < partition.replica_count)
            keep_lagging(doctor, partition);
        else
            diagnose_partition(&doctor->diagnosis, &partition);
    }
    if (readable)
        map_put_str(&doctor->readable, topic->name, doctor);
}

/*
 * A topic's description does not say which replicas are being added. Moves start and end while the topics are
 * read, so they are listed before and after. Without a list, such a replica is reported as out of the ISR.
 */
static void check_partitions(struct doctor *doctor)
{
    diagnosis_find_racks(&doctor->diagnosis);
    list_reassignments(doctor);
    if (cluster_topics(doctor->client, NULL, 0, visit_topic, doctor))
        diagnose_failed_check(&doctor->diagnosis, STR("some topics"), KE_UNKNOWN_TOPIC_OR_PARTITION);
    if (doctor->lagging.count)
        list_reassignments(doctor);
    for (size_t i = 0; i < doctor->lagging.count; i++)
        check_lagging(doctor, &doctor->lagging.items[i]);

    if (doctor->unread_configs)
        diagnose_failed_check(&doctor->diagnosis,
                              TEXT(doctor, "min.insync.replicas of %lld %s",
                                   COUNTED(doctor->unread_configs, "topic", "topics")),
                              doctor->config_error);
    diagnose_partition_totals(&doctor->diagnosis);
}

/* ---- the balancer ---- */

/* Null unless all brokers that respond say why they know no leader: a single one may just be cut off. */
static struct str find_quorum_problem(struct doctor *doctor)
{
    struct describe_cluster_request *request = wire_new(&doctor->arena, describe_cluster_request);
    struct str problem = STR_NULL;

    for (int32_t i = 0; i < doctor->patient_count; i++) {
        int32_t id = doctor->patients[i].broker->broker_id;
        void *body;
        if (!map_get_int(&doctor->reachable, id) ||
            client_ask(doctor->client, id, API_DESCRIBE_CLUSTER, 2, request, &doctor->arena, &body))
            continue;

        problem = ((const struct describe_cluster_response *)body)->quorum_problem;
        if (str_empty(problem))
            break;
    }
    return problem;
}

/* NULL: no response. */
static const struct describe_balancer_response *ask_balancer(struct doctor *doctor, int32_t broker)
{
    void *body;
    if (client_ask(doctor->client, broker, API_DESCRIBE_BALANCER, 0, &(struct describe_balancer_request){0},
                   &doctor->arena, &body))
        return NULL;
    return body;
}

static void read_balancer(struct doctor *doctor)
{
    const struct patient *forwarder = NULL;
    for (int32_t i = 0; !forwarder && i < doctor->patient_count; i++)
        if (doctor->patients[i].level >= CAIRN_BALANCER &&
            map_get_int(&doctor->reachable, doctor->patients[i].broker->broker_id))
            forwarder = &doctor->patients[i];
    if (!forwarder || doctor->diagnosis.lacks_quorum)
        return;

    int64_t until_ms = client_now(doctor->client) + BALANCER_CURRENT_MS_MAX;
    const struct describe_balancer_response *status = ask_balancer(doctor, forwarder->broker->broker_id);
    while (balancer_status_is_incomplete(status) && client_now(doctor->client) < until_ms) {
        cluster_pause(doctor->client, BALANCER_RETRY_MS);
        status = ask_balancer(doctor, forwarder->broker->broker_id);
    }

    /* A leader that has lost the other voters describes the quorum for some more seconds. */
    if (!status && doctor->client->no_controller)
        diagnose_no_quorum(&doctor->diagnosis, find_quorum_problem(doctor));
    else
        diagnosis_set_balancer(&doctor->diagnosis, status);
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
        void *response;
        if (client_ask(doctor->client, ANY_BROKER, API_DESCRIBE_QUORUM, 2, quorum_request(&doctor->arena),
                       &doctor->arena, &response))
            response = NULL;

        const struct describe_quorum_response_partition *quorum =
            response ? quorum_partition(response) : NULL;
        doctor->diagnosis.voters = response;
        bool heard = quorum && !quorum_majority_is_late(quorum);
        for (int32_t i = 0; heard && i < quorum->current_voters.count; i++)
            heard = quorum->current_voters.items[i].log_end_offset >= 0;
        if (heard || client_now(doctor->client) >= until)
            return quorum;
    }
}

static void check_quorum(struct doctor *doctor)
{
    int64_t asked = 0;
    struct str problem = find_quorum_problem(doctor);
    const struct describe_quorum_response_partition *quorum =
        str_empty(problem) ? look_at_quorum(doctor, &asked) : NULL;
    if (!quorum) {
        diagnose_no_quorum(&doctor->diagnosis, str_empty(problem) ? find_quorum_problem(doctor) : problem);
        return;
    }

    diagnose_quorum(&doctor->diagnosis, quorum, asked, env_wall(&doctor->client->shell.env));
    diagnose_dedicated_controllers(&doctor->diagnosis, quorum);
}

static void check_disks(struct doctor *doctor, int32_t broker)
{
    struct describe_log_dirs_request *request = wire_new(&doctor->arena, describe_log_dirs_request);
    void *body;
    request->topics.count = -1;
    request->check_store = true;
    if (client_ask(doctor->client, broker, API_DESCRIBE_LOG_DIRS, 4, request, &doctor->arena, &body))
        body = NULL;
    diagnose_log_dirs(&doctor->diagnosis, broker, body);
}

/* NULL: no response. A broker that is too old for the request gets an empty one. */
static const struct describe_node_response *ask_health(struct doctor *doctor, const struct patient *patient)
{
    void *body = wire_new(&doctor->arena, describe_node_response);
    if (patient->level >= CAIRN_HTTP_API &&
        client_ask(doctor->client, patient->broker->broker_id, API_DESCRIBE_NODE, 0,
                   &(struct describe_node_request){.include_health = true, .include_backup = true},
                   &doctor->arena, &body))
        return NULL;
    return body;
}

static void check_machines(struct doctor *doctor)
{
    int64_t begin_ms = client_now(doctor->client);
    for (int32_t i = 0; i < doctor->patient_count; i++) {
        const struct patient *patient = &doctor->patients[i];
        if (!map_get_int(&doctor->reachable, patient->broker->broker_id))
            continue;
        check_certificate(doctor, patient->broker);
        diagnose_node(&doctor->diagnosis, patient->broker->broker_id, ask_health(doctor, patient));
        check_disks(doctor, patient->broker->broker_id);
    }
    diagnose_backup(&doctor->diagnosis);

    for (int32_t i = 0; doctor->diagnosis.txns.any_open && i < doctor->patient_count; i++) {
        int32_t id = doctor->patients[i].broker->broker_id;
        if (!map_get_int(&doctor->reachable, id))
            continue;
        const struct describe_node_response *node = ask_health(doctor, &doctor->patients[i]);
        diagnose_txns(&doctor->diagnosis, id, node, client_now(doctor->client) - begin_ms);
    }
}

static void check_mirrors(struct doctor *doctor)
{
    struct mirror_view view = {0};
    if (!doctor->diagnosis.lacks_quorum && mirror_level(doctor->client).finalized >= CAIRN_MIRRORS) {
        mirror_view_load(&view, doctor->client, NULL);
        diagnose_mirror_responses(&doctor->diagnosis, view.responses, view.error);
    }
    for (size_t i = 0; i < view.mirrors.count; i++)
        diagnose_mirror(&doctor->diagnosis, &view.mirrors.items[i]);
    mirror_view_free(&view);
}

static void put_findings(const struct diagnosis *diagnosis, struct table *table)
{
    for (size_t i = 0; i < diagnosis->notes.count; i++)
        fprintf(stderr, "cairn: note: %.*s\n", TERMINAL_ARG(diagnosis->notes.items[i]));
    for (size_t i = 0; i < diagnosis->findings.count; i++) {
        table_text(table, diagnosis->findings.items[i].text);
        table_text(table, str_of(diagnosis->findings.items[i].meaning));
        table_text(table, diagnosis->findings.items[i].cure);
    }
}

/* Returns the exit status. */
static int print_report(const struct doctor *doctor, const struct args *args)
{
    const struct diagnosis *diagnosis = &doctor->diagnosis;
    struct table table = table_of(args, "finding meaning cure");
    bool json = table.json;
    table.tall = true;

    put_findings(diagnosis, &table);
    if (!diagnosis->findings.count && !json)
        printf("No problems found in %d brokers and %zu topics%s.\n", doctor->patient_count,
               doctor->min_insync.count,
               diagnosis->unchecked.count ? ", but not everything was checked" : "");
    table_print(&table);

    for (size_t i = 0; i < diagnosis->unchecked.count; i++)
        fprintf(json ? stderr : stdout, "Not checked: %.*s\n", STR_ARG(diagnosis->unchecked.items[i]));
    return diagnosis->findings.count > 0;
}

static void examine(struct doctor *doctor)
{
    const struct describe_cluster_response *cluster = cluster_brokers(doctor->client, true, &doctor->arena);

    /* A controller listener is open also while its node waits for the quorum, and can report nothing else. */
    if (cluster->error_code && !str_empty(cluster->quorum_problem)) {
        diagnose_no_quorum(&doctor->diagnosis, cluster->quorum_problem);
        return;
    }

    call_brokers(doctor, cluster);
    check_quorum(doctor);
    read_balancer(doctor);
    check_brokers(doctor);
    check_partitions(doctor);
    diagnose_racks(&doctor->diagnosis);
    diagnose_balancer(&doctor->diagnosis);
    check_mirrors(doctor);
    check_machines(doctor);

    /* Without a controller the leaders in the metadata may be down, and would be waited for. */
    if (!doctor->diagnosis.lacks_quorum)
        lag_diagnose(doctor->client, &doctor->reachable, &doctor->readable, &doctor->diagnosis);
}

static void forget(struct doctor *doctor)
{
    diagnosis_free(&doctor->diagnosis);
    map_free(&doctor->min_insync);
    map_free(&doctor->readable);
    map_free(&doctor->reachable);
    map_free(&doctor->reassignments);
    vec_free(&doctor->lagging);
    arena_free(&doctor->arena);
    *doctor = (struct doctor){.client = doctor->client};
}

/* A closed port does not show whether its node is down or waits for the quorum. */
static void exit_if_refused(struct doctor *doctor)
{
    struct client *client = doctor->client;
    void *response;
    if (!client_ask(client, ANY_BROKER, API_API_VERSIONS, 0, &(struct api_versions_request){0},
                    &doctor->arena, &response))
        return;
    if (!client->silent || !client->silent->gone)
        client_exit_unanswered(client);

    fprintf(stderr,
            "cairn: no response from %s. A node that starts keeps this port closed until the metadata quorum "
            "has a leader: its /readyz then names the missing voters, and so does this command with its "
            "controller listener as --bootstrap-server\n",
            client_silence(client));
    exit(1);
}

int cli_doctor(const struct args *args)
{
    struct doctor doctor = {.client = client_open(args)};
    const struct diagnosis *diagnosis = &doctor.diagnosis;
    int64_t until_ms = client_now(doctor.client) + SETTLE_MS;

    exit_if_refused(&doctor);
    examine(&doctor);
    while (diagnosis->transient && diagnosis->transient == diagnosis->findings.count &&
           client_now(doctor.client) < until_ms) {
        forget(&doctor);
        cluster_pause(doctor.client, SETTLE_PAUSE_MS);
        examine(&doctor);
    }

    int status = print_report(&doctor, args);
    client_close(doctor.client);
    forget(&doctor);
    return status;
}

/* true also if no broker says that the principal may describe all topics. */
static bool may_miss_topics(struct doctor *doctor)
{
    for (int32_t i = 0; i < doctor->patient_count; i++) {
        const struct patient *patient = &doctor->patients[i];
        const struct describe_node_response *node =
            map_get_int(&doctor->reachable, patient->broker->broker_id) ? ask_health(doctor, patient) : NULL;
        if (node && !node->error_code)
            return node->hidden_topics > 0;
    }
    return true;
}

int cli_cluster_racks(const struct args *args)
{
    struct doctor doctor = {.client = client_open(args)};

    call_brokers(&doctor, cluster_brokers(doctor.client, true, &doctor.arena));
    check_quorum(&doctor);
    check_partitions(&doctor);

    bool is_complete = !doctor.unread_configs && !may_miss_topics(&doctor);
    rack_table_print(args, &doctor.diagnosis.racks, is_complete);
    if (!is_complete)
        fprintf(stderr, "cairn: not all topics could be examined; that needs Describe on the cluster, and "
                        "Describe and DescribeConfigs on all topics\n");

    client_close(doctor.client);
    forget(&doctor);
    return !is_complete;
}
