/* node_health.c - see node_health.h. */
#include "broker/front/health/node_health.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/store_holds.h"
#include "broker/base/telemetry/exposition.h"
#include "broker/coordinators/coordinator/owners.h"
#include "broker/coordinators/txn/txn.h"
#include "broker/core/replica/ownership.h"
#include "common/minmax.h"

/* The time that a coordinator gets to abort a transaction that has timed out, as in KIP-664. */
enum { LATE_MARGIN_MS = 300000 };

enum { FINDINGS_MAX = 100 };

/* ---- transactions ---- */

static int64_t late_after_ms(const struct health *health)
{
    int64_t timeout_ms = broker_setting_int(&health->view->settings, "transaction.max.timeout.ms");
    return timeout_ms + min_of(timeout_ms, LATE_MARGIN_MS);
}

/* The client's timestamp counts only for a batch that this process did not append. */
static int64_t idle_ms(const struct health *health, int64_t heard_ms, int64_t timestamp)
{
    struct env *env = health->runtime->env;
    if (heard_ms)
        return env_now(env) - heard_ms;

    int64_t age_ms = timestamp > 0 ? env_wall(env) - timestamp : 0, uptime_ms = health_uptime_ms(health);
    return max_of(age_ms, uptime_ms);
}

/* Finds a leader's oldest. The open transactions of a mirrored partition are ended by the source. */
static bool find_open_txn(const struct health *health, const struct partition *partition,
                          struct describe_node_response_open_txn *txn)
{
    if (partition->role != PARTITION_LEADER || partition->mirror.phase != PHASE_LOCAL)
        return false;
    if (!partition->log)
        return false;

    struct oldest_txn oldest = partition_figures(partition).oldest_txn;
    if (oldest.producer_id < 0)
        return false;

    *txn =
        (struct describe_node_response_open_txn){.topic = str_of(partition->topic),
                                                 .partition = partition->index,
                                                 .producer_id = oldest.producer_id,
                                                 .producer_epoch = (int16_t)oldest.producer_epoch,
                                                 .coordinator_epoch = oldest.coordinator_epoch,
                                                 .first_offset = oldest.first_offset,
                                                 .idle_ms = idle_ms(health, oldest.heard_ms, oldest.last_ms)};
    txn->is_late = txn->idle_ms > late_after_ms(health);
    return true;
}

static void *copy_items(struct arena *arena, const void *items, size_t size)
{
    return size ? memcpy(arena_alloc(arena, size), items, size) : NULL;
}

static void describe_partitions(const struct health *health, struct arena *arena,
                                struct describe_node_response *response)
{
    VEC(struct describe_node_response_open_txn) open = {0};
    struct describe_node_response_open_txn txn;
    const struct partition *partition;
    for (size_t at = 0; map_next(&health->replicas->partitions, &at, &partition);) {
        response->corrupt_logs += health_is_corrupt(partition);
        if (find_open_txn(health, partition, &txn))
            vec_push(&open, txn);
    }

    response->open_txns.items = copy_items(arena, open.items, open.count * sizeof txn);
    response->open_txns.count = (int32_t)open.count;
    vec_free(&open);
}

/* A broker with stale metadata reports nothing as loaded: another one may be the coordinator by now. */
static void describe_coordinators(const struct health *health, struct arena *arena,
                                  struct describe_node_response *response)
{
    const struct topic *topic = image_topic(health->view->image, str_of(txn_kind.topic));
    response->txn_partitions = topic ? topic->partition_count : 0;
    if (!topic || !quorum_is_fresh(health->quorum))
        return;

    VEC(int64_t) producers = {0};
    const struct shard *shard;
    response->txn_loaded.items = arena_alloc(arena, (size_t)topic->partition_count * sizeof(int32_t));
    for (struct shard_cursor at = {0};
         (shard = coordinators_next(health->coordinators, COORDINATOR_TXN, &at));) {
        const struct txns *txns = shard->state;
        const struct txn *txn;
        if (shard->loading || shard->lost || !txns)
            continue;

        response->txn_loaded.items[response->txn_loaded.count++] = shard->partition->index;
        for (size_t next = 0; map_next(&txns->by_id, &next, &txn);)
            if (txn->state == TXN_ONGOING || txn_is_ending(txn))
                vec_push(&producers, txn->producer_id);
    }

    response->txn_producers.items = copy_items(arena, producers.items, producers.count * sizeof(int64_t));
    response->txn_producers.count = (int32_t)producers.count;
    vec_free(&producers);
}

void node_health_add_finding(struct arena *arena, struct describe_node_response *response, struct str text,
                             struct str meaning, struct str cure)
{
    size_t count = (size_t)response->findings.count;
    if (count == FINDINGS_MAX)
        return;

    if (count == 0)
        response->findings.items = arena_alloc(arena, FINDINGS_MAX * sizeof *response->findings.items);
    response->findings.items[response->findings.count++] =
        (struct describe_node_response_finding){.text = text, .meaning = meaning, .cure = cure};
}

void node_health_add_note(struct arena *arena, struct describe_node_response *response, struct str text)
{
    if (response->notes.count == 0)
        response->notes.items = arena_alloc(arena, FINDINGS_MAX * sizeof *response->notes.items);
    if (response->notes.count < FINDINGS_MAX)
        response->notes.items[response->notes.count++] = text;
}

static void describe_store_holds(const struct health *health, struct arena *arena,
                                 struct describe_node_response *response)
{
    static const char note[] =
        "all brokers have rebooted or moved, or a before-restore table was dropped. So deleted records and "
        "tables stay in the store for up to " HOLD_DELAY " (a day by default), in case another copy "
        "of the cluster needs them. If none does, this frees them now: cairn cluster confirm-store";

    if (image_store_holds(health->view->image))
        node_health_add_note(arena, response, str_of(note));
}

void node_health_describe(const struct health *health, struct arena *arena,
                          struct describe_node_response *response)
{
    struct safety_status status = safety_status(health->quorum);
    struct safety_report report = {arena, response, node_health_add_finding, node_health_add_note};

    response->has_health = true;
    response->has_authorizer = health->view->acl_rules.on;
    response->config_is_outdated = status.config_is_outdated;
    response->has_conflict = status.has_conflict;
    response->awaits_store = health_awaits_store(health);
    response->stalled_loop_ms = health_stalled_loop_ms(health);
    response->corrupt_logs = health->quorum->scrubber.damaged > 0;

    safety_findings(health->quorum, SAFETY_TIME, &report);
    listener_health_describe(health, arena, response);
    safety_findings(health->quorum, SAFETY_IDENTITY, &report);
    describe_partitions(health, arena, response);
    describe_coordinators(health, arena, response);
    directory_health_describe(health, arena, response);
    aside_health_describe(health, arena, response);
    node_backup_add_findings(health, arena, response);
    describe_store_holds(health, arena, response);
    registry_health_describe(health, arena, response);
    queue_health_describe(health, arena, response);
    retention_health_describe(health, arena, response);
    table_health_describe(health, arena, response);
    rule_findings_describe(health, arena, response);
}

/* ---- metrics ---- */

static void put_broker_metrics(const struct health *health, struct buf *out)
{
    struct describe_node_response_open_txn txn;
    const struct partition *partition;
    int64_t late = 0, longest_ms = 0;
    for (size_t at = 0; map_next(&health->replicas->partitions, &at, &partition);)
        if (find_open_txn(health, partition, &txn)) {
            late += txn.is_late;
            longest_ms = max_of(txn.idle_ms, longest_ms);
        }

    metric_gauge(
        out, "kafka_server_replicamanager_partitionswithlatetransactionscount",
        "Partitions that this broker leads with a transaction that is open beyond transaction.max.timeout.ms",
        late);
    metric_gauge(out, "cairn_transaction_idle_seconds",
                 "Longest time without a write of a transaction that holds back the last stable offset of a "
                 "partition that this broker leads",
                 longest_ms / 1000);
    aside_health_put_metrics(health, out);
    queue_health_put_metrics(health, out);
    table_health_put_metrics(health, out);
}

static void put_controller_metrics(const struct health *health, struct buf *out)
{
    const struct image *image = health->view->image;
    const struct topic *topic;
    struct safety_status status = safety_status(health->quorum);
    int64_t fenced = 0, unregistered = 0;
    for (size_t at = 0; health->quorum->controller && image_next_visible(image, &at, &topic);)
        for (int32_t p = 0; p < topic->partition_count; p++) {
            const struct meta_partition *partition = &topic->partitions[p];
            for (int32_t r = 0;
                 partition->isr.count < partition->replicas.count && r < partition->replicas.count; r++) {
                const struct meta_broker *broker = image_broker(image, partition->replicas.ids[r]);
                unregistered += !broker;
                fenced += broker && broker->fenced;
            }
        }

    metric_gauge(out, "cairn_replicas_on_fenced_brokers",
                 "Replicas assigned to fenced brokers; 0 on a standby controller", fenced);
    metric_gauge(out, "cairn_replicas_on_unregistered_brokers",
                 "Replicas assigned to brokers that are not registered; 0 on a standby controller",
                 unregistered);
    metric_gauge(out, "cairn_quorum_config_outdated",
                 "1 if the quorum has other voters and this controller's config names none of them",
                 status.config_is_outdated);
    metric_gauge(out, "cairn_quorum_conflict",
                 "1 if this controller is contacted by a cluster whose metadata it does not have",
                 status.has_conflict || status.is_blocked);
}

void node_health_put_metrics(const struct health *health, struct buf *out)
{
    if (health->runtime->roles.broker)
        put_broker_metrics(health, out);
    if (health->runtime->roles.controller)
        put_controller_metrics(health, out);
}
