/*
 * isr_report.c - leaders tell the controller who is in sync with them (KIP-497).
 *
 * All partitions whose ISR should change go into one request. An answer that did not come decides
 * nothing: whoever was proposed goes on counting until the metadata tells what became of it (P4, P7).
 */
#include "broker/core/quorum/channel.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replication/replication.h"
#include "common/bugs.h"
#include "messages.h"

enum { CALL_TIMEOUT_MS = 5000, RETRY_MS = 100, PARTITIONS_MAX = 1000, TOLD_MAX = 10 };

struct reported {
    struct uuid topic_id;
    int32_t index, leader_epoch;
    uint32_t proposal;
};

struct report {
    struct replication *replication;
    size_t count;
    struct reported list[];
};

struct outcome { /* The controller's response for one partition. */
    struct job job;
    struct replication *replication;
    struct reported reported;
    int16_t error;
    int32_t partition_epoch;
};

static void settle(struct partition *partition, const struct reported *reported, int16_t error,
                   int32_t partition_epoch)
{
    if (!partition || partition->role != PARTITION_LEADER ||
        partition->state.leader_epoch != reported->leader_epoch || !partition->isr.proposing ||
        partition->isr.proposals != reported->proposal)
        return;
    partition->retry_ms = env_now(partition->replicas->env) + RETRY_MS;
    if (error == KE_INELIGIBLE_REPLICA || error == KE_INVALID_REQUEST ||
        (error == KE_NETWORK_EXCEPTION && has_bug(BUG_UNANSWERED_VOID)))
        isr_refused(&partition->isr);
    else if (error || partition_epoch == partition->state.partition_epoch)
        isr_uncertain(&partition->isr);
    /* Otherwise the record of the change is on its way here. */
    partition_touch(partition);
}

static void take_outcome(struct job *job)
{
    struct outcome *outcome = container_of(job, struct outcome, job);
    const struct reported *reported = &outcome->reported;
    struct partition *partition =
        replicas_peek(outcome->replication->replicas, reported->topic_id, reported->index);
    if (partition_defer_job(partition, job))
        return;

    settle(partition, reported, outcome->error, outcome->partition_epoch);
    mem_free(outcome);
}

static void on_reply(void *context, enum err err, void *body, struct arena *arena)
{
    struct report *report = context;
    const struct alter_partition_response *response = body;
    (void)arena;
    for (size_t i = 0; i < report->count; i++) {
        int16_t error = err ? KE_NETWORK_EXCEPTION : response->error_code;
        int32_t epoch = -1;
        for (int32_t t = 0; !error && t < response->topics.count; t++)
            for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
                const struct alter_partition_response_partition *result =
                    &response->topics.items[t].partitions.items[p];
                if (!uuid_eq(response->topics.items[t].topic_id, report->list[i].topic_id) ||
                    result->partition_index != report->list[i].index)
                    continue;
                error = result->error_code;
                epoch = result->partition_epoch;
            }
        struct outcome *outcome = mem_alloc(sizeof *outcome);
        *outcome =
            (struct outcome){{.done = take_outcome}, report->replication, report->list[i], error, epoch};
        take_outcome(&outcome->job);
    }
    mem_free(report);
}

static void fill(const struct isr_proposal *proposal, const struct partition *partition, struct arena *arena,
                 struct alter_partition_request_topic *topic)
{
    topic->topic_id = partition->topic_id;
    wire_array(arena, &topic->partitions, alter_partition_request_partition, 1);
    struct alter_partition_request_partition *out = &topic->partitions.items[0];
    out->partition_index = partition->index;
    out->leader_epoch = partition->state.leader_epoch;
    out->partition_epoch = partition->state.partition_epoch;
    wire_array(arena, &out->new_isr_with_epochs, alter_partition_request_new_isr_with_epoch,
               proposal->members.count);
    for (int32_t i = 0; i < proposal->members.count; i++)
        out->new_isr_with_epochs.items[i] = (struct alter_partition_request_new_isr_with_epoch){
            proposal->members.ids[i], proposal->epochs[i]};
}

static const char *describe_change(int32_t size_before, int32_t size_after)
{
    if (size_after == size_before)
        return "Updating ISR without changing its size";
    return size_after < size_before ? "Shrinking ISR" : "Expanding ISR";
}

/* Partitions of a late loop stay in the queue. */
static bool can_report_any(const struct replicas *replicas)
{
    list_each(&replicas->isr_queue, link)
        if (partition_try_pause(container_of(link, struct partition, pending_isr)))
            return true;
    return false;
}

void isr_report(struct replication *replication)
{
    struct replicas *replicas = replication->replicas;
    if (!can_report_any(replicas))
        return;

    int64_t now = env_now(replication->runtime->env);
    struct arena arena = {0};
    struct report *report = mem_alloc(sizeof *report + PARTITIONS_MAX * sizeof report->list[0]);
    struct alter_partition_request *request = wire_new(&arena, alter_partition_request);
    wire_array(&arena, &request->topics, alter_partition_request_topic, PARTITIONS_MAX);
    request->broker_id = replication->runtime->id;
    request->broker_epoch = replication->replicas->broker_epoch;
    *report = (struct report){.replication = replication};
    list_each_safe(&replicas->isr_queue, link) {
        struct partition *partition = container_of(link, struct partition, pending_isr);
        struct isr_proposal proposal;
        if (report->count == PARTITIONS_MAX)
            break;
        if (!partition_try_pause(partition))
            continue;
        list_unlink(link);
        partition->isr_queued = false;
        if (partition->role != PARTITION_LEADER || !partition->log)
            continue;
        struct id_list able;
        partition_able_replicas(partition, &able);
        struct isr_moment moment = {now, replicas->lag_ms, partition->log->end_offset,
                                    replication->replicas->broker_epoch, &able};
        if (!isr_propose(&partition->isr, &moment, &proposal))
            continue;
        if (report->count < TOLD_MAX)
            log_event(&replication->runtime->logger, LOG_INFO, "replica",
                      describe_change(isr_size(&partition->isr), proposal.members.count),
                      "topic=%s partition=%d from=%d to=%d", partition->topic, partition->index,
                      isr_size(&partition->isr), proposal.members.count);
        fill(&proposal, partition, &arena, &request->topics.items[report->count]);
        report->list[report->count++] = (struct reported){
            partition->topic_id, partition->index, partition->state.leader_epoch, partition->isr.proposals};
    }
    if (report->count > TOLD_MAX)
        log_event(&replication->runtime->logger, LOG_INFO, "replica",
                  "ISR changes were requested for more partitions than are logged individually",
                  "partitions=%zu", report->count - TOLD_MAX);
    request->topics.count = (int32_t)report->count;
    if (report->count)
        channel_call(replication->quorum,
                     &(struct call){.on_reply = on_reply,
                                    .context = report,
                                    .key = API_ALTER_PARTITION,
                                    .version = 3,
                                    .timeout_ms = CALL_TIMEOUT_MS},
                     request);
    else
        mem_free(report);
    arena_free(&arena);
}
