/*
 * lead.c - the leader of _schemas appends what a call has decided; see parts.h.
 *
 * A change is decided only while the whole log is committed and in the state, and is appended in the same
 * event. So whatever becomes of an earlier batch after a timeout or a failover, no id is given twice.
 */
#include "broker/services/registry/parts.h"

#include "common/bugs.h"
#include "common/marks.h"

bool lead_may_decide(const struct registry *registry)
{
    const struct partition *partition = registry_led_partition(registry);
    const struct registry_follower *follower = &registry->follower;

    if (!partition || !partition->registry_managed || !isr_suffices(&partition->isr))
        return false;
    if (has_bug(BUG_DECIDED_UNREAD))
        return true;
    return follower->is_loaded && follower->read_epoch == partition->state.leader_epoch &&
           follower->next_offset == partition->log->end_offset;
}

static void encode(const struct registry_task *task, int64_t wall_ms, struct buf *batch)
{
    struct batch_writer writer = {0};
    size_t count;
    const struct registry_record *records = registry_call_records(task->call, &count);
    verify(count > 0);

    for (size_t i = 0; i < count; i++)
        batch_add(&writer, &(struct record_data){
                               .timestamp = wall_ms,
                               .key = {(const uint8_t *)records[i].key.data, records[i].key.size},
                               .value = {(const uint8_t *)records[i].value.data, records[i].value.size}});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, batch);
    buf_free(&writer.records);
}

void lead_append(struct registry_task *task, bool has_more_parts)
{
    struct registry *registry = task->registry;
    struct partition *partition = registry_led_partition(registry);
    const struct append_how how = {.all = true,
                                   .internal = true,
                                   .now_ms = registry_now(registry),
                                   .wall_ms = env_wall(registry->parts.runtime->env)};
    struct append_result result = {.reason = "the batch is larger than max.message.bytes"};
    struct buf batch = {0};
    verify(registry->decider == task);
    verify(lead_may_decide(registry));

    encode(task, how.wall_ms, &batch);
    int16_t error = KE_MESSAGE_TOO_LARGE;
    if (batch.size <= (size_t)partition->max_message_bytes)
        error = partition_append(partition, &how, batch.data, batch.size, &result);
    buf_free(&batch);

    /* A failed write may leave a whole batch in the file, which the next start finds. */
    task->may_have_written |= !error || result.disk == ERR_IO;
    if (error) {
        mark_reached("schemas", "an append to _schemas fails");
        task_fail(task, REGISTRY_STORE_FAILED, "Writing to " REGISTRY_TOPIC " on broker %d failed: %s.",
                  registry->parts.runtime->id, result.reason ? result.reason : kafka_error_name(error));
        return;
    }

    task->has_more_parts = has_more_parts;
    task->topic_id = registry->topic.id;
    task->leader_epoch = registry->topic.leader_epoch;
    task->end_offset = result.wait_offset;
    task_move(task, TASK_APPENDED);
}

/* The next leader may or may not have the batch. */
static void give_up(struct registry_task *task)
{
    struct registry *registry = task->registry;

    if (!task_is_repeatable(task)) {
        mark_reached("schemas", "the _schemas leadership ends with a deletion uncommitted");
        task_fail(task, REGISTRY_STORE_FAILED,
                  "Broker %d lost the leadership of " REGISTRY_TOPIC " before the change was committed.",
                  registry->parts.runtime->id);
        return;
    }

    mark_reached("schemas", "a schema change is retried after a lost leadership");
    registry->decider = NULL;
    task->current_generation = 0;
    task_restart(task);
    task_step(task);
}

void lead_settle(struct registry *registry)
{
    struct registry_task *task = registry_first(registry, TASK_APPENDED);
    if (!task)
        return;
    verify(registry->decider == task);

    bool still_leads = registry_led_partition(registry) && uuid_eq(task->topic_id, registry->topic.id) &&
                       task->leader_epoch == registry->topic.leader_epoch;
    if (!still_leads)
        give_up(task);
    else if (registry->follower.next_offset < task->end_offset)
        return;
    else if (task->has_more_parts)
        task_step(task);
    else
        task_respond(task);
}
