/* findings.c - see findings.h. */
#include "broker/front/diagnosis/findings.h"
#include "broker/base/metadata/min_isr.h"
#include "common/minmax.h"
#include "common/shell_word.h"
#include "common/sort.h"

enum { LATE_MS = 1000, BEHIND_MS = 5000, CLOCK_MS = 2000, LAG_MS = 300000, FULL_PERCENT = 90 };

#define TEXT(diagnosis, ...) arena_printf(&(diagnosis)->arena, __VA_ARGS__)

void diagnosis_add(struct diagnosis *diagnosis, struct str text, const char *meaning, struct str cure)
{
    vec_push(&diagnosis->findings, ((struct finding){text, meaning, cure}));
}

void diagnosis_add_transient(struct diagnosis *diagnosis, struct str text, const char *meaning,
                             struct str cure)
{
    diagnosis_add(diagnosis, text, meaning, cure);
    diagnosis->transient++;
}

void diagnosis_add_broker(struct diagnosis *diagnosis, int32_t id, struct str rack, bool is_fenced)
{
    rack = arena_str(&diagnosis->arena, rack);
    vec_push(&diagnosis->brokers,
             ((struct diagnosed_broker){.id = id, .rack = rack, .is_fenced = is_fenced}));
}

void diagnosis_free(struct diagnosis *diagnosis)
{
    vec_free(&diagnosis->findings);
    vec_free(&diagnosis->notes);
    vec_free(&diagnosis->unchecked);
    vec_free(&diagnosis->brokers);
    vec_free(&diagnosis->nodes);
    vec_free(&diagnosis->unregistered);
    vec_free(&diagnosis->without_authorizer);
    map_free(&diagnosis->txns.loaded);
    map_free(&diagnosis->txns.producers);
    racks_free(&diagnosis->racks);
    arena_free(&diagnosis->arena);
}

static struct diagnosed_broker *find_broker(struct diagnosis *diagnosis, int32_t id)
{
    for (size_t i = 0; i < diagnosis->brokers.count; i++)
        if (diagnosis->brokers.items[i].id == id)
            return &diagnosis->brokers.items[i];
    return NULL;
}

/* ---- what was not examined ---- */

void diagnose_failed_check(struct diagnosis *diagnosis, struct str what, int16_t error)
{
    const char *meaning = "Problems there would go unnoticed.";
    struct str text =
        TEXT(diagnosis, "%.*s could not be checked: %s", STR_ARG(what), kafka_error_name(error));
    if (error == KE_TOPIC_AUTHORIZATION_FAILED || error == KE_CLUSTER_AUTHORIZATION_FAILED)
        diagnosis_add(
            diagnosis, text, meaning,
            STR("use a principal with Describe and DescribeConfigs on the cluster and on all topics"));
    else
        diagnosis_add_transient(diagnosis, text, meaning,
                                STR("try again; if it persists, check the logs of the brokers"));
}

void diagnose_unknown_lag(struct diagnosis *diagnosis, int32_t groups)
{
    if (groups)
        vec_push(&diagnosis->unchecked, TEXT(diagnosis,
                                             "the lag of %lld %s: it needs Describe on the group, Read on "
                                             "its topics, and a response from their leaders",
                                             COUNTED(groups, "group", "groups")));
}

void diagnose_dedicated_controllers(struct diagnosis *diagnosis,
                                    const struct describe_quorum_response_partition *quorum)
{
    for (int32_t i = 0; quorum && i < quorum->current_voters.count; i++) {
        int32_t id = quorum->current_voters.items[i].replica_id;
        if (!find_broker(diagnosis, id))
            vec_push(&diagnosis->unchecked, TEXT(diagnosis,
                                                 "the disk, certificates and config of controller %d: it is "
                                                 "not a broker; see its /readyz and /metrics",
                                                 id));
    }
}

void diagnose_mirror_responses(struct diagnosis *diagnosis, int32_t responses, int16_t error)
{
    int32_t missing = -responses;
    for (size_t i = 0; i < diagnosis->brokers.count; i++)
        missing += !diagnosis->brokers.items[i].is_fenced;

    if (error)
        diagnose_failed_check(diagnosis, STR("the mirrors"), error);
    else if (missing > 0)
        diagnose_failed_check(
            diagnosis, TEXT(diagnosis, "the mirrors on %lld %s", COUNTED(missing, "broker", "brokers")),
            KE_NETWORK_EXCEPTION);
}

/* ---- brokers ---- */

void diagnose_fenced(struct diagnosis *diagnosis, int32_t broker)
{
    if (diagnosis_is_removed(diagnosis, broker))
        return;

    diagnosis_add(diagnosis, TEXT(diagnosis, "broker %d is down", broker),
                  "The broker is registered but fenced: the controller receives no heartbeats. Its replicas "
                  "fall behind.",
                  TEXT(diagnosis, "restart broker %d; check its log for the reason that it stopped", broker));
}

void diagnose_versions(struct diagnosis *diagnosis, int32_t one, struct str its_features, int32_t other,
                       struct str other_features)
{
    vec_push(
        &diagnosis->notes,
        TEXT(diagnosis,
             "brokers %d and %d have different versions, as is normal during an upgrade. New features stay "
             "disabled until the older one is upgraded: %d supports %.*s; %d supports %.*s",
             one, other, one, STR_ARG(its_features), other, STR_ARG(other_features)));
}

void diagnose_certificate(struct diagnosis *diagnosis, int32_t broker, double days)
{
    struct diagnosed_broker *known = find_broker(diagnosis, broker);
    if (known && known->has_due_certificate)
        return;
    if (known)
        known->has_due_certificate = true;

    diagnosis_add(
        diagnosis, TEXT(diagnosis, "a TLS certificate of broker %d expires in %.0f days", broker, days),
        "After it expires, TLS handshakes from clients fail, and those from other brokers may fail too.",
        TEXT(diagnosis,
             "replace the certificate in the ssl.keystore.location file of broker %d; it is reloaded "
             "without a restart",
             broker));
}

/* ---- partitions ---- */

static void count_one(struct diagnosis *diagnosis, struct partition_tally *tally,
                      const struct diagnosed_partition *partition)
{
    if (tally->count++ > 0)
        return;

    tally->example = TEXT(diagnosis, "%.*s-%d", STR_ARG(partition->topic), partition->index);
    tally->topic = arena_str(&diagnosis->arena, partition->topic);
}

/*
 * One broker down stops acks=all. That is a finding where min.insync.replicas was made to fit the topic, and
 * only a note where the topic has fewer replicas than it, or is an internal one of a cluster of two.
 */
static void report_no_spare_replica(struct diagnosis *diagnosis, const struct diagnosed_partition *partition,
                                    int32_t factor)
{
    struct str text = TEXT(diagnosis, "topic %.*s needs all of its %d replicas in the ISR",
                           STR_ARG(partition->topic), factor);
    struct str cure = TEXT(diagnosis, "cairn config set min.insync.replicas=%d --topic %.*s", factor - 1,
                           STR_ARG(partition->topic));
    if (partition->min_isr > factor || (partition->is_internal && diagnosis->brokers.count <= 2))
        vec_push(&diagnosis->notes,
                 TEXT(diagnosis, "%.*s for acks=all. To tolerate a broker that is down: %.*s", STR_ARG(text),
                      STR_ARG(cure)));
    else
        diagnosis_add(
            diagnosis, text,
            "min.insync.replicas is not below the replication factor: when one broker is down, acks=all "
            "fails.",
            cure);
}

static struct diagnosed_broker *broker_of_replica(struct diagnosis *diagnosis, int32_t id)
{
    struct diagnosed_broker *registered = find_broker(diagnosis, id);
    if (registered)
        return registered;

    for (size_t i = 0; i < diagnosis->unregistered.count; i++)
        if (diagnosis->unregistered.items[i].id == id)
            return &diagnosis->unregistered.items[i];
    vec_push(&diagnosis->unregistered, (struct diagnosed_broker){.id = id});
    return &vec_last(&diagnosis->unregistered);
}

/* A replica that a reassignment adds is not expected in the ISR yet, as long as its broker is up. */
static bool is_catching_up(struct diagnosis *diagnosis, const struct diagnosed_partition *partition,
                           int32_t id)
{
    if (!ids_include(partition->adding, partition->adding_count, id))
        return false;

    const struct diagnosed_broker *broker = find_broker(diagnosis, id);
    return broker && !broker->is_fenced;
}

/* Returns how many replicas are out of the ISR although they should be in it. */
static int32_t count_out_of_sync(struct diagnosis *diagnosis, const struct diagnosed_partition *partition)
{
    int32_t count = 0;
    for (int32_t i = 0; i < partition->replica_count; i++) {
        int32_t id = partition->replicas[i];
        if (partition->leader < 0 && find_broker(diagnosis, id))
            find_broker(diagnosis, id)->has_offline = true;
        if (ids_include(partition->isr, partition->isr_count, id) || is_catching_up(diagnosis, partition, id))
            continue;

        struct diagnosed_broker *broker = broker_of_replica(diagnosis, id);
        count_one(diagnosis, &broker->out_of_sync, partition);
        broker->factor_max = max_of(broker->factor_max, partition->replica_count - partition->adding_count);
        count++;
    }
    return count;
}

static bool could_elect_preferred(const struct diagnosis *diagnosis,
                                  const struct diagnosed_partition *partition)
{
    if (partition->leader < 0 || partition->replica_count == 0)
        return false;

    int32_t preferred = partition->replicas[0];
    return partition->leader != preferred && ids_include(partition->isr, partition->isr_count, preferred) &&
           !diagnosis_is_in_maintenance(diagnosis, preferred);
}

/*
 * A partition that is being reassigned has no final spread yet. One with two replicas has its ISR in one rack
 * at every restart.
 */
static void count_for_racks(struct diagnosis *diagnosis, const struct diagnosed_partition *partition,
                            int32_t min_isr)
{
    struct racked_partition facts = {.leader = partition->leader,
                                     .min_isr = min_of(min_isr, partition->replica_count),
                                     .replicas = partition->replicas,
                                     .replica_count = partition->replica_count,
                                     .isr = partition->isr,
                                     .isr_count = partition->isr_count};
    struct rack_spread spread = racks_add_partition(&diagnosis->racks, &facts);
    if (partition->adding_count > 0)
        return;

    if (spread.shares_needlessly)
        count_one(diagnosis, &diagnosis->shares_rack, partition);
    if (spread.has_isr_in_one && partition->replica_count > 2)
        count_one(diagnosis, &diagnosis->isr_in_one_rack, partition);
}

void diagnose_partition(struct diagnosis *diagnosis, const struct diagnosed_partition *partition)
{
    int32_t out_of_sync = count_out_of_sync(diagnosis, partition);
    int32_t factor = partition->replica_count - partition->adding_count;
    int32_t min_isr = min_isr_for((int32_t)partition->min_isr, factor);
    bool is_under_min_isr = partition->isr_count < min_isr && partition->isr_count < partition->replica_count;

    if (partition->leader < 0)
        count_one(diagnosis, &diagnosis->offline, partition);
    else if (is_under_min_isr)
        count_one(diagnosis, out_of_sync ? &diagnosis->unwritable : &diagnosis->unwritable_by_move,
                  partition);

    count_for_racks(diagnosis, partition, min_isr);
    diagnosis->moved += could_elect_preferred(diagnosis, partition);
    diagnosis->reassigned += partition->adding_count > 0;
    if (partition->index == 0 && factor > 1 && min_isr >= factor)
        report_no_spare_replica(diagnosis, partition, factor);
    if (partition->replica_count == 1 && min_isr > 1 && diagnosis->brokers.count > 1)
        count_one(diagnosis, &diagnosis->single_copy, partition);
}

static void report_out_of_sync(struct diagnosis *diagnosis, const struct diagnosed_broker *broker)
{
    const char *meaning = "These partitions are under-replicated.";
    struct str text = TEXT(diagnosis, "broker %d is out of the ISR of %lld %s, for example %.*s", broker->id,
                           COUNTED(broker->out_of_sync.count, "partition", "partitions"),
                           STR_ARG(broker->out_of_sync.example));
    if (broker->is_fenced)
        diagnosis_add(diagnosis, text, meaning, diagnosis_cure_for_down(diagnosis, broker));
    else
        diagnosis_add_transient(
            diagnosis, text, meaning,
            STR("if it started recently, wait for it to catch up; otherwise check its disk and network"));
}

static void report_unregistered(struct diagnosis *diagnosis, const struct diagnosed_broker *broker)
{
    diagnosis_add(
        diagnosis,
        TEXT(diagnosis, "broker %d is not registered but has replicas of %lld %s, for example %.*s",
             broker->id, COUNTED(broker->out_of_sync.count, "partition", "partitions"),
             STR_ARG(broker->out_of_sync.example)),
        "These partitions stay under-replicated until a node with that id starts, or the replicas move to a "
        "broker that has none of them.",
        diagnosis_cure_for_down(diagnosis, broker));
}

void diagnose_partition_totals(struct diagnosis *diagnosis)
{
    if (diagnosis->offline.count)
        diagnosis_add_transient(
            diagnosis,
            TEXT(diagnosis, "%lld %s offline (no leader), for example %.*s",
                 COUNTED(diagnosis->offline.count, "partition is", "partitions are"),
                 STR_ARG(diagnosis->offline.example)),
            "Produce and fetch requests fail: no replica that has all committed records is online.",
            TEXT(
                diagnosis,
                "start the brokers that are down; `cairn topic describe` shows the eligible leader replicas "
                "(ELIGIBLE). If a broker came back with an empty or an older disk, put back the disk that it "
                "had last. With a backup, or on a broker that a restore has skipped, `cairn restore` brings "
                "the records back. To accept data loss instead, for each topic: cairn topic elect-leaders "
                "--unclean %s",
                shell_operand(&diagnosis->arena, diagnosis->offline.topic)));
    if (diagnosis->unwritable.count)
        diagnosis_add_transient(
            diagnosis,
            TEXT(diagnosis, "%lld %s under min ISR, for example %.*s",
                 COUNTED(diagnosis->unwritable.count, "partition is", "partitions are"),
                 STR_ARG(diagnosis->unwritable.example)),
            "The ISR is smaller than min.insync.replicas: produce requests with acks=all fail.",
            STR("start the brokers that are down"));
    if (diagnosis->unwritable_by_move.count)
        diagnosis_add_transient(
            diagnosis,
            TEXT(diagnosis, "%lld %s under min ISR until the reassignment ends, for example %.*s",
                 COUNTED(diagnosis->unwritable_by_move.count, "partition is", "partitions are"),
                 STR_ARG(diagnosis->unwritable_by_move.example)),
            "They have fewer replicas than min.insync.replicas, so a new replica counts toward it at once: "
            "produce "
            "requests with acks=all fail until that has caught up.",
            STR("wait, or lower min.insync.replicas of the topic to its former replication factor"));
    for (size_t i = 0; i < diagnosis->brokers.count; i++)
        if (diagnosis->brokers.items[i].out_of_sync.count)
            report_out_of_sync(diagnosis, &diagnosis->brokers.items[i]);
    for (size_t i = 0; i < diagnosis->unregistered.count; i++)
        report_unregistered(diagnosis, &diagnosis->unregistered.items[i]);
    if (diagnosis->single_copy.count)
        vec_push(&diagnosis->notes,
                 TEXT(diagnosis,
                      "%lld %s one replica although min.insync.replicas is higher, so acks=all "
                      "waits for one disk only, for example %.*s. See cairn help topic set-replication",
                      COUNTED(diagnosis->single_copy.count, "partition has", "partitions have"),
                      STR_ARG(diagnosis->single_copy.example)));
    if (diagnosis->moved)
        vec_push(&diagnosis->notes,
                 TEXT(diagnosis,
                      "%lld %s not led by the preferred replica, as is normal after a restart. "
                      "To move the leadership back at once: cairn topic elect-leaders",
                      COUNTED(diagnosis->moved, "partition is", "partitions are")));
}

/* ---- groups ---- */

void diagnose_lag(struct diagnosis *diagnosis, const struct lag *lag)
{
    if (lag->age_ms > LAG_MS)
        diagnosis_add(diagnosis,
                      TEXT(diagnosis, "group %.*s has a lag of %lld minutes in %.*s-%d (%lld records)",
                           STR_ARG(lag->group), (long long)(lag->age_ms / 60000), STR_ARG(lag->topic),
                           lag->partition, (long long)lag->records),
                      "The consumers are slower than the producers, or have stalled. Records older than "
                      "retention.ms are deleted even if they were not consumed.",
                      TEXT(diagnosis,
                           "check the log of the assigned consumer. If it is slow, add consumers, up to one "
                           "per partition. To see which it is: cairn group describe %s",
                           shell_operand(&diagnosis->arena, lag->group)));
}

/* ---- quorum, clocks, disks ---- */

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

static const char *address_of_voter(struct diagnosis *diagnosis, int32_t id)
{
    for (int32_t i = 0; diagnosis->voters && i < diagnosis->voters->nodes.count; i++) {
        const struct describe_quorum_response_node *node = &diagnosis->voters->nodes.items[i];
        if (node->node_id == id && node->listeners.count > 0)
            return shell_word(&diagnosis->arena,
                              TEXT(diagnosis, "%.*s:%d", STR_ARG(node->listeners.items[0].host),
                                   node->listeners.items[0].port));
    }
    return "HOST:PORT";
}

static int64_t leader_time(const struct describe_quorum_response_partition *quorum)
{
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        if (quorum->current_voters.items[i].replica_id == quorum->leader_id)
            return quorum->current_voters.items[i].last_fetch_timestamp;
    return 0;
}

bool quorum_majority_is_late(const struct describe_quorum_response_partition *quorum)
{
    int64_t since_ms = leader_time(quorum) - LATE_MS;
    int32_t heard = 0;
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        heard += quorum->current_voters.items[i].last_fetch_timestamp >= since_ms;
    return heard <= quorum->current_voters.count / 2;
}

bool quorum_voter_is_silent(const struct describe_quorum_response_partition *quorum,
                            const struct describe_quorum_response_current_voter *voter)
{
    return voter->log_end_offset < 0 || voter->last_fetch_timestamp < leader_time(quorum) - BEHIND_MS;
}

void diagnose_no_quorum(struct diagnosis *diagnosis, struct str voters)
{
    struct str text = STR("the metadata quorum has no leader");
    if (!str_empty(voters))
        text = TEXT(diagnosis, "%.*s: %.*s", STR_ARG(text), STR_ARG(voters));

    diagnosis->lacks_quorum = true;
    diagnosis_add(diagnosis, text,
                  "There is no active controller: metadata cannot be changed, no partition leaders are "
                  "elected, and brokers that start do not serve.",
                  STR("start the controllers that are down, and repair those that are unreachable or "
                      "withhold their vote, until more than half of the voters can vote. If that many are "
                      "lost for good, see `cairn help quorum recover`"));
    vec_push(&diagnosis->unchecked,
             STR("the balancer, mirrors and the lag of groups: there is no active controller"));
}

void diagnose_unfenced_absence(struct diagnosis *diagnosis, int32_t broker)
{
    vec_push(&diagnosis->unchecked, TEXT(diagnosis, "broker %d: it does not respond", broker));
}

void diagnose_quorum(struct diagnosis *diagnosis, const struct describe_quorum_response_partition *quorum,
                     int64_t sent_ms, int64_t received_ms)
{
    int64_t there = leader_time(quorum);
    for (int32_t i = 0; i < quorum->current_voters.count; i++) {
        const struct describe_quorum_response_current_voter *voter = &quorum->current_voters.items[i];
        if (has_new_disk(quorum, voter))
            diagnosis_add(
                diagnosis,
                TEXT(diagnosis,
                     "controller %d has a new directory id (its disk was replaced or erased) and is only an "
                     "observer",
                     voter->replica_id),
                "It counts as a voter but cannot vote. Another controller failure may stop all metadata "
                "changes.",
                TEXT(diagnosis, "`cairn quorum remove %d`, then `cairn quorum add %d@%s`", voter->replica_id,
                     voter->replica_id, address_of_voter(diagnosis, voter->replica_id)));
        else if (quorum_voter_is_silent(quorum, voter))
            diagnosis_add(
                diagnosis,
                TEXT(diagnosis, "controller %d is not fetching from the quorum leader", voter->replica_id),
                "It still counts as a voter. Another controller failure may stop all metadata changes.",
                TEXT(diagnosis, "start it; if it is permanently lost: cairn quorum remove %d",
                     voter->replica_id));
        else if (voter->last_caught_up_timestamp < there - BEHIND_MS)
            diagnosis_add_transient(diagnosis,
                                    TEXT(diagnosis, "controller %d lags the metadata log by %lld records",
                                         voter->replica_id,
                                         (long long)(quorum->high_watermark - voter->log_end_offset)),
                                    "It cannot become the active controller until it has caught up.",
                                    STR("check its disk and network; `cairn quorum describe` shows its lag"));
    }
    /* It read its clock at some time between the two. */
    int64_t differs = there > received_ms ? there - received_ms : sent_ms - there;
    if (there > 0 && differs > CLOCK_MS)
        diagnosis_add(diagnosis,
                      TEXT(diagnosis,
                           "the clock of controller %d differs from this machine's clock by %lld ms",
                           quorum->leader_id, (long long)differs),
                      "Retention, offset lookups by timestamp and lag in seconds depend on these clocks.",
                      STR("run chrony or another NTP client on all machines"));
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
        most = max_of(size, most);
    }
    return name;
}

void diagnose_log_dirs(struct diagnosis *diagnosis, int32_t broker,
                       const struct describe_log_dirs_response *response)
{
    if (!response || response->error_code) {
        diagnose_failed_check(diagnosis, TEXT(diagnosis, "the disks of broker %d", broker),
                              diagnosis_error_of(response));
        return;
    }
    if (!str_empty(response->store_problem))
        diagnosis_add(
            diagnosis, TEXT(diagnosis, "broker %d cannot use the remote store", broker),
            "A restore would lack its newest records. Tiered topics keep their local segments, so its disks "
            "fill up, and consumers of their older records wait.",
            arena_str(&diagnosis->arena, response->store_problem));
    diagnose_stuck_tiers(diagnosis, broker, response);
    for (int32_t i = 0; i < response->results.count; i++) {
        const struct describe_log_dirs_response_result *dir = &response->results.items[i];
        int64_t used = dir->total_bytes > 0 ? 100 - dir->usable_bytes / (dir->total_bytes / 100 + 1) : 0;
        if (dir->error_code)
            diagnosis_add(
                diagnosis,
                TEXT(diagnosis, "log directory %.*s on broker %d has failed", STR_ARG(dir->log_dir), broker),
                "The log directory and all replicas in it are offline.",
                TEXT(diagnosis, "repair or replace the disk, then restart broker %d", broker));
        else if (dir->total_bytes <= 0)
            vec_push(&diagnosis->unchecked,
                     TEXT(diagnosis, "the free space of %.*s on broker %d: the broker does not know it",
                          STR_ARG(dir->log_dir), broker));
        else if (used >= FULL_PERCENT)
            diagnosis_add(diagnosis,
                          TEXT(diagnosis, "the disk of %.*s on broker %d is %lld %% full",
                               STR_ARG(dir->log_dir), broker, (long long)used),
                          "When it is full the broker cannot write, and its replicas go offline.",
                          TEXT(diagnosis,
                               "add disk space, or reduce the retention of the largest topic. To see it: "
                               "cairn config get retention.ms retention.bytes --topic %.*s",
                               STR_ARG(largest_topic(dir))));
    }
}
