/* findings.c - see findings.h. */
#include "broker/diagnosis/findings.h"

enum { BEHIND_MS = 5000, CLOCK_MS = 2000, LAG_MS = 300000, FULL_PERCENT = 90 };

#define TEXT(diagnosis, ...) arena_printf(&(diagnosis)->arena, __VA_ARGS__)

void diagnosis_add(struct diagnosis *diagnosis, struct str text, const char *meaning, struct str cure)
{
    vec_push(&diagnosis->findings, ((struct finding){text, meaning, cure}));
}

void diagnosis_add_broker(struct diagnosis *diagnosis, int32_t id, bool is_fenced)
{
    vec_push(&diagnosis->brokers, ((struct diagnosed_broker){.id = id, .is_fenced = is_fenced}));
}

void diagnosis_free(struct diagnosis *diagnosis)
{
    vec_free(&diagnosis->findings);
    vec_free(&diagnosis->notes);
    vec_free(&diagnosis->brokers);
    arena_free(&diagnosis->arena);
}

/* ---- brokers ---- */

void diagnose_fenced(struct diagnosis *diagnosis, int32_t broker)
{
    diagnosis_add(diagnosis, TEXT(diagnosis, "broker %d is down", broker),
                  "The broker is registered but fenced: the controller receives no heartbeats. Its replicas "
                  "fall behind.",
                  TEXT(diagnosis, "restart broker %d; check its log for the reason that it stopped", broker));
}

void diagnose_versions(struct diagnosis *diagnosis, int32_t one, struct str its_features, int32_t other,
                       struct str other_features)
{
    diagnosis_add(diagnosis, TEXT(diagnosis, "brokers %d and %d have different versions", one, other),
                  "New features stay disabled until all brokers support them.",
                  TEXT(diagnosis, "upgrade the older broker: %d supports %.*s; %d supports %.*s", one,
                       STR_ARG(its_features), other, STR_ARG(other_features)));
}

void diagnose_certificate(struct diagnosis *diagnosis, int32_t broker, double days)
{
    diagnosis_add(
        diagnosis, TEXT(diagnosis, "a TLS certificate of broker %d expires in %.0f days", broker, days),
        "After it expires, TLS handshakes from clients fail, and those from other brokers may fail too.",
        TEXT(diagnosis,
             "replace the certificate in the ssl.keystore.location file of broker %d; it is reloaded "
             "without a restart",
             broker));
}

/* ---- partitions ---- */

static bool includes(const int32_t *ids, int32_t count, int32_t id)
{
    for (int32_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

static void count_one(struct diagnosis *diagnosis, struct partition_tally *tally,
                      const struct diagnosed_partition *partition)
{
    if (tally->count++ == 0)
        tally->example = TEXT(diagnosis, "%.*s-%d", STR_ARG(partition->topic), partition->index);
}

/*
 * One broker down stops acks=all. That is a finding where min.insync.replicas was made to fit the topic, and
 * only a note where the topic has fewer replicas than it, or is an internal one of a cluster of two.
 */
static void report_no_spare_replica(struct diagnosis *diagnosis, const struct diagnosed_partition *partition)
{
    struct str text = TEXT(diagnosis, "topic %.*s needs all of its %d replicas in the ISR",
                           STR_ARG(partition->topic), partition->replica_count);
    struct str cure = TEXT(diagnosis, "cairn config set min.insync.replicas=%d --topic %.*s",
                           partition->replica_count - 1, STR_ARG(partition->topic));
    if (partition->min_isr > partition->replica_count ||
        (partition->is_internal && diagnosis->brokers.count <= 2))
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

void diagnose_partition(struct diagnosis *diagnosis, const struct diagnosed_partition *partition)
{
    int32_t replicas = partition->replica_count;
    if (partition->leader < 0)
        count_one(diagnosis, &diagnosis->offline, partition);
    else if (partition->isr_count < partition->min_isr && partition->isr_count < replicas)
        count_one(diagnosis, &diagnosis->unwritable, partition);
    for (size_t i = 0; i < diagnosis->brokers.count; i++) {
        struct diagnosed_broker *broker = &diagnosis->brokers.items[i];
        if (includes(partition->replicas, replicas, broker->id) &&
            !includes(partition->isr, partition->isr_count, broker->id))
            count_one(diagnosis, &broker->out_of_sync, partition);
    }
    diagnosis->moved += partition->leader >= 0 && replicas > 0 &&
                        partition->leader != partition->replicas[0] &&
                        includes(partition->isr, partition->isr_count, partition->replicas[0]);
    if (partition->index == 0 && replicas > 1 && partition->min_isr >= replicas)
        report_no_spare_replica(diagnosis, partition);
}

void diagnose_partition_totals(struct diagnosis *diagnosis)
{
    if (diagnosis->offline.count)
        diagnosis_add(
            diagnosis,
            TEXT(diagnosis, "%lld partitions are offline (no leader), for example %.*s",
                 (long long)diagnosis->offline.count, STR_ARG(diagnosis->offline.example)),
            "Produce and fetch requests fail: no replica that has all committed records is online.",
            STR("start the brokers that are down; `cairn topic describe` shows the eligible leader replicas "
                "(ELIGIBLE). To accept data loss instead: cairn kafka-leader-election --election-type "
                "unclean"));
    if (diagnosis->unwritable.count)
        diagnosis_add(diagnosis,
                      TEXT(diagnosis, "%lld partitions are under min ISR, for example %.*s",
                           (long long)diagnosis->unwritable.count, STR_ARG(diagnosis->unwritable.example)),
                      "The ISR is smaller than min.insync.replicas: produce requests with acks=all fail.",
                      STR("start the brokers that are down"));
    for (size_t i = 0; i < diagnosis->brokers.count; i++) {
        const struct diagnosed_broker *broker = &diagnosis->brokers.items[i];
        if (broker->out_of_sync.count)
            diagnosis_add(diagnosis,
                          TEXT(diagnosis, "broker %d is out of the ISR of %lld partitions, for example %.*s",
                               broker->id, (long long)broker->out_of_sync.count,
                               STR_ARG(broker->out_of_sync.example)),
                          "These partitions are under-replicated.",
                          broker->is_fenced ? TEXT(diagnosis, "restart broker %d", broker->id)
                                            : STR("if it started recently, wait for it to catch up; "
                                                  "otherwise check its disk and network"));
    }
    if (diagnosis->moved)
        diagnosis_add(
            diagnosis,
            TEXT(diagnosis, "%lld partitions are not led by their preferred replica",
                 (long long)diagnosis->moved),
            "After a broker restart, other brokers keep its load until the next preferred leader election.",
            STR("cairn topic elect-leaders"));
}

/* ---- groups ---- */

void diagnose_lag(struct diagnosis *diagnosis, const struct lag *lag)
{
    if (lag->age_ms > LAG_MS)
        diagnosis_add(
            diagnosis,
            TEXT(diagnosis, "group %.*s has a lag of %lld minutes in %.*s-%d (%lld records)",
                 STR_ARG(lag->group), (long long)(lag->age_ms / 60000), STR_ARG(lag->topic), lag->partition,
                 (long long)lag->records),
            "The consumers are slower than the producers, or have stalled. Records older than "
            "retention.ms are deleted even if they were not consumed.",
            TEXT(diagnosis,
                 "cairn group describe %.*s shows the assigned consumer; check its log. If it is slow, "
                 "add consumers, up to one per partition",
                 STR_ARG(lag->group)));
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

void diagnose_quorum(struct diagnosis *diagnosis, const struct describe_quorum_response_partition *quorum,
                     int64_t sent_ms, int64_t received_ms)
{
    int64_t there = 0;
    if (!quorum) {
        diagnosis_add(
            diagnosis, STR("the metadata quorum has no leader"),
            "There is no active controller: metadata cannot be changed, and no partition leaders are "
            "elected.",
            STR("start controllers until more than half of controller.quorum.voters are up"));
        return;
    }
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        if (quorum->current_voters.items[i].replica_id == quorum->leader_id)
            there = quorum->current_voters.items[i].last_fetch_timestamp;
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
                TEXT(diagnosis, "cairn quorum remove %d, then cairn quorum add %d@HOST:PORT",
                     voter->replica_id, voter->replica_id));
        else if (voter->log_end_offset < 0 || voter->last_fetch_timestamp < there - BEHIND_MS)
            diagnosis_add(
                diagnosis,
                TEXT(diagnosis, "controller %d is not fetching from the quorum leader", voter->replica_id),
                "It still counts as a voter. Another controller failure may stop all metadata changes.",
                TEXT(diagnosis, "start it; if it is permanently lost: cairn quorum remove %d",
                     voter->replica_id));
        else if (voter->last_caught_up_timestamp < there - BEHIND_MS)
            diagnosis_add(diagnosis,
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
        most = size > most ? size : most;
    }
    return name;
}

void diagnose_log_dirs(struct diagnosis *diagnosis, int32_t broker,
                       const struct describe_log_dirs_response *response)
{
    if (!str_empty(response->store_problem))
        diagnosis_add(
            diagnosis, TEXT(diagnosis, "broker %d cannot use the remote store", broker),
            "Tiered topics keep their local segments, so its disks fill up. Consumers of older records wait.",
            arena_str(&diagnosis->arena, response->store_problem));
    for (int32_t i = 0; i < response->results.count; i++) {
        const struct describe_log_dirs_response_result *dir = &response->results.items[i];
        int64_t used = dir->total_bytes > 0 ? 100 - dir->usable_bytes / (dir->total_bytes / 100 + 1) : 0;
        if (dir->error_code)
            diagnosis_add(
                diagnosis,
                TEXT(diagnosis, "log directory %.*s on broker %d has failed", STR_ARG(dir->log_dir), broker),
                "The log directory and all replicas in it are offline.",
                TEXT(diagnosis, "repair or replace the disk, then restart broker %d", broker));
        else if (used >= FULL_PERCENT)
            diagnosis_add(
                diagnosis,
                TEXT(diagnosis, "the disk of %.*s on broker %d is %lld %% full", STR_ARG(dir->log_dir),
                     broker, (long long)used),
                "When it is full the broker cannot write, and its replicas go offline.",
                TEXT(diagnosis,
                     "reduce the retention of the largest topic: cairn config set retention.ms=... --topic "
                     "%.*s",
                     STR_ARG(largest_topic(dir))));
    }
}
