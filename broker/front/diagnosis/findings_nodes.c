/*
 * findings_nodes.c - what brokers report of themselves in DescribeNode; see findings.h.
 *
 * HANGING TRANSACTIONS. A coordinator knows a transaction from before its first batch until after its last
 * marker. So the brokers are asked twice. A transaction hangs if it is open in the second round, was last
 * written to before the first, and was known to no coordinator in the first.
 */
#include "broker/front/diagnosis/findings.h"
#include "common/minmax.h"

enum { TXN_MARGIN_MS = 1000, TXN_FINDINGS_MAX = 20, DAY_MS = 86400000 };

#define TEXT(...) arena_printf(&diagnosis->arena, __VA_ARGS__)

static void diagnose_controller(struct diagnosis *diagnosis, int32_t id,
                                const struct describe_node_response *node)
{
    if (node->config_is_outdated)
        diagnosis_add(
            diagnosis, TEXT("the config of controller %d names no other controller", id),
            "If it starts with an empty disk while the others cannot reach it, it forms a second cluster.",
            TEXT("on node %d, remove controller.quorum.voters, list all controllers in "
                 "controller.quorum.bootstrap.servers, and restart it",
                 id));

    if (node->has_conflict)
        diagnosis_add(diagnosis,
                      TEXT("nodes of another cluster take node %d for one of their controllers", id),
                      "If it lost its disk, it has formed a second cluster, and the first does not get what "
                      "clients write here.",
                      TEXT("the log of node %d names the sender. If that has a wrong address, correct it. "
                           "Otherwise copy the records that you need, stop node %d and follow 'Replace a "
                           "node' in the operations manual",
                           id, id));
}

static void diagnose_listeners(struct diagnosis *diagnosis, int32_t broker,
                               const struct describe_node_response *node)
{
    for (int32_t i = 0; i < node->listener_problems.count; i++) {
        const struct describe_node_response_listener_problem *entry = &node->listener_problems.items[i];
        diagnosis_add(diagnosis,
                      TEXT("listener %.*s of broker %d %.*s", STR_ARG(entry->listener), broker,
                           STR_ARG(entry->problem)),
                      "It does not admit clients as it is configured to. Other brokers may have the same "
                      "problem after a restart.",
                      arena_str(&diagnosis->arena, entry->remedy));
    }
}

static bool is_reported(const struct diagnosis *diagnosis, struct str text)
{
    for (size_t i = 0; i < diagnosis->findings.count; i++)
        if (str_eq(diagnosis->findings.items[i].text, text))
            return true;
    return false;
}

static void take_findings(struct diagnosis *diagnosis, const struct describe_node_response *node)
{
    struct arena *arena = &diagnosis->arena;
    for (int32_t i = 0; i < node->findings.count; i++) {
        const struct describe_node_response_finding *finding = &node->findings.items[i];
        if (!is_reported(diagnosis, finding->text))
            diagnosis_add(diagnosis, arena_str(arena, finding->text), arena_str(arena, finding->meaning).data,
                          arena_str(arena, finding->cure));
    }
}

static void take_notes(struct diagnosis *diagnosis, const struct describe_node_response *node)
{
    for (int32_t i = 0; i < node->notes.count; i++) {
        bool is_new = true;
        for (size_t k = 0; k < diagnosis->notes.count; k++)
            is_new &= !str_eq(diagnosis->notes.items[k], node->notes.items[i]);
        if (is_new)
            vec_push(&diagnosis->notes, arena_str(&diagnosis->arena, node->notes.items[i]));
    }
}

static void note_coordinators(struct diagnosis *diagnosis, const struct describe_node_response *node)
{
    struct diagnosed_txns *txns = &diagnosis->txns;
    if (node->txn_partitions > txns->partitions)
        txns->partitions = node->txn_partitions;
    for (int32_t i = 0; i < node->txn_loaded.count; i++)
        map_put_int(&txns->loaded, node->txn_loaded.items[i], txns);
    for (int32_t i = 0; i < node->txn_producers.count; i++)
        map_put_int(&txns->producers, node->txn_producers.items[i], txns);
    txns->any_open |= node->open_txns.count > 0;
}

static void compare_authorizers(struct diagnosis *diagnosis, int32_t broker, bool has_authorizer)
{
    diagnosis->has_authorizer |= has_authorizer;
    if (!has_authorizer)
        vec_push(&diagnosis->without_authorizer, broker);
    if (!diagnosis->has_authorizer)
        return;

    for (size_t i = 0; i < diagnosis->without_authorizer.count; i++) {
        int32_t id = diagnosis->without_authorizer.items[i];
        diagnosis_add(
            diagnosis, TEXT("broker %d has no authorizer, but other brokers have one", id),
            "It ignores all ACLs: every client that can connect may read and write its partitions.",
            TEXT("set authorizer.class.name and super.users on broker %d as on the others, and restart it",
                 id));
    }
    diagnosis->without_authorizer.count = 0;
}

void diagnose_node(struct diagnosis *diagnosis, int32_t broker, const struct describe_node_response *node)
{
    if (!node || node->error_code) {
        diagnose_failed_check(diagnosis, TEXT("the logs and transactions of broker %d", broker),
                              diagnosis_error_of(node));
        return;
    }
    vec_push(&diagnosis->nodes, node);
    if (node->certificate_is_due)
        diagnose_certificate(diagnosis, broker,
                             ((double)node->certificate_end_ms - (double)node->now_ms) / DAY_MS);
    if (!node->has_health) {
        vec_push(&diagnosis->unchecked, TEXT("corrupt logs, transactions and the quorum config of broker %d: "
                                             "its version does not report them",
                                             broker));
        return;
    }

    diagnose_controller(diagnosis, broker, node);
    compare_authorizers(diagnosis, broker, node->has_authorizer);
    diagnose_listeners(diagnosis, broker, node);
    take_findings(diagnosis, node);
    take_notes(diagnosis, node);
    note_coordinators(diagnosis, node);
    if (node->corrupt_logs > 0)
        diagnosis_add(
            diagnosis, TEXT("broker %d has corrupt records in %d logs", broker, node->corrupt_logs),
            "It cannot serve those records until it has fetched them from another replica.",
            TEXT("/readyz of broker %d names the partitions. Start their other replicas, and check the disk. "
                 "Without another replica, put removed files back, or give up those and all earlier records "
                 "with "
                 "kafka-delete-records, which needs a cleanup.policy with delete",
                 broker));
    if (node->stalled_loop_ms > 0)
        diagnosis_add(diagnosis,
                      TEXT("a data loop of broker %d has been stalled for %lld ms", broker,
                           (long long)node->stalled_loop_ms),
                      "Produce and fetch requests for its partitions wait. The usual cause is a disk that "
                      "does not respond.",
                      TEXT("check the disks of broker %d; stop it to let other replicas lead", broker));
    if (node->awaits_store)
        diagnosis_add_transient(
            diagnosis, TEXT("the remote store has not responded to broker %d yet", broker),
            "It is not known whether the broker can upload and read remote segments.",
            STR("if the broker started recently, wait; otherwise check its network path to the store"));
    if (node->hidden_topics > 0 && !diagnosis->has_hidden_topics) {
        diagnosis->has_hidden_topics = true;
        diagnose_failed_check(diagnosis, TEXT("%lld %s", COUNTED(node->hidden_topics, "topic", "topics")),
                              KE_TOPIC_AUTHORIZATION_FAILED);
    }
}

static void report_txn(struct diagnosis *diagnosis, const struct describe_node_response_open_txn *txn,
                       bool hangs)
{
    const char *topic = arena_str(&diagnosis->arena, txn->topic).data;
    long long producer = txn->producer_id, offset = txn->first_offset;
    if (diagnosis->txns.reported++ == TXN_FINDINGS_MAX)
        vec_push(&diagnosis->notes,
                 TEXT("only the first %d stuck transactions are listed", TXN_FINDINGS_MAX));
    if (diagnosis->txns.reported > TXN_FINDINGS_MAX)
        return;

    if (hangs)
        diagnosis_add(
            diagnosis,
            TEXT("%s-%d has a hanging transaction of producer %lld at offset %lld", topic, txn->partition,
                 producer, offset),
            "No coordinator knows it, so it never ends. read_committed consumers and compaction stop at that "
            "offset.",
            TEXT("cairn txn abort %s --partition %d --producer %lld --epoch %d --coordinator-epoch %d", topic,
                 txn->partition, producer, txn->producer_epoch, max_of(txn->coordinator_epoch, 0)));
    else
        diagnosis_add(diagnosis,
                      TEXT("%s-%d has a transaction of producer %lld at offset %lld that is open beyond "
                           "transaction.max.timeout.ms",
                           topic, txn->partition, producer, offset),
                      "read_committed consumers and compaction stop at that offset. Its coordinator may "
                      "still commit it.",
                      TEXT("start the brokers that are down. If `cairn kafka-transactions find-hanging "
                           "--topic %s` lists it then, `cairn doctor` prints the command that ends it",
                           topic));
}

void diagnose_txns(struct diagnosis *diagnosis, int32_t broker, const struct describe_node_response *node,
                   int64_t elapsed_ms)
{
    const struct diagnosed_txns *txns = &diagnosis->txns;
    if (!node || node->error_code) {
        diagnose_failed_check(diagnosis, TEXT("the open transactions of broker %d", broker),
                              diagnosis_error_of(node));
        return;
    }

    bool knows_all = txns->loaded.count == (size_t)txns->partitions;
    int32_t undecided = 0;
    for (int32_t i = 0; i < node->open_txns.count; i++) {
        const struct describe_node_response_open_txn *txn = &node->open_txns.items[i];
        bool is_suspect =
            txn->idle_ms > elapsed_ms + TXN_MARGIN_MS && !map_get_int(&txns->producers, txn->producer_id);
        bool hangs = is_suspect && knows_all;
        if (hangs || txn->is_late)
            report_txn(diagnosis, txn, hangs);
        else
            undecided += is_suspect;
    }

    if (undecided)
        vec_push(&diagnosis->unchecked,
                 TEXT("%d open transactions on broker %d: some transaction coordinators have not reported",
                      undecided, broker));
}
