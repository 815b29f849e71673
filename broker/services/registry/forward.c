/*
 * forward.c - passes an authorized change to the leader of _schemas; see parts.h.
 *
 * The response waits until the change is in this broker's state too. If that takes long, it is sent without:
 * a read that the state cannot answer catches up by itself.
 */
#include "broker/services/registry/parts.h"

#include "common/marks.h"
#include "common/minmax.h"
#include "messages.h"

/* The leader gives up this much sooner than this broker, so that its reason arrives in time. */
enum { RESPONSE_MS = 250 };

static void retry(struct registry_task *task)
{
    task->registry->change_retry_ms = registry_now(task->registry) + REGISTRY_RETRY_MS;
    task_move(task, TASK_QUEUED);
}

static void on_no_response(struct registry_task *task, enum err err)
{
    struct registry *registry = task->registry;

    task->may_have_written |= task->is_sent;
    registry_note_obstacle(registry, "Forwarding to the leader of " REGISTRY_TOPIC " failed: %s.",
                           err_text(err));
    mark_if(task->is_sent, "schemas", "a forwarded schema change gets no response");
    if (!task->is_sent || task_is_repeatable(task))
        retry(task);
    else
        task_fail(task, REGISTRY_FORWARDING_FAILED, "%s", registry->obstacle);
}

static void take_response(struct registry_task *task, const struct schema_registry_response *from)
{
    struct registry_response *response = registry_call_response(task->call);

    response->status = from->status;
    response->body.size = 0;
    if (from->body.size > 0)
        buf_put(&response->body, from->body.data, (size_t)from->body.size);

    task->target = from->offset;
    if (from->offset >= 0 && from->status < 300)
        task_move(task, TASK_REPLICATING);
    else
        task_respond(task);
}

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct registry_task *task = context;
    const struct schema_registry_response *response = body;
    (void)arena;
    if (!task_take_back(task))
        return;

    if (!err && !response->error_code && (response->status < 200 || response->status > 599))
        err = ERR_CORRUPT;
    if (err) {
        on_no_response(task, err);
        return;
    }

    task->may_have_written |= response->offset >= 0;
    if (response->error_code == KE_NOT_LEADER_OR_FOLLOWER)
        retry(task);
    else if (response->error_code)
        task_fail(task, REGISTRY_FORWARDING_FAILED,
                  "The leader of " REGISTRY_TOPIC " rejected the request of broker %d with %s.",
                  task->registry->parts.runtime->id, kafka_error_name(response->error_code));
    else
        take_response(task, response);
}

bool forward_on_connected(const struct call *call)
{
    struct registry_task *task = call->context;

    if (call->key != API_SCHEMA_REGISTRY)
        return true;
    mark_if(task->has_ended, "schemas", "a schema change ends before it can be forwarded");
    task->is_sent = !task->has_ended;
    return task->is_sent;
}

void forward_send(struct registry_task *task)
{
    struct registry *registry = task->registry;
    struct peer *link = &registry->links[LINK_CHANGES];
    const struct registry_request *request = registry_call_request(task->call);
    int64_t left_ms = task->deadline_ms - registry_now(registry) - RESPONSE_MS;
    struct buf target = {0};
    verify(!task->is_forwarded);

    buf_put(&target, request->path.data, (size_t)request->path.size);
    if (request->query.size > 0) {
        buf_put_u8(&target, '?');
        buf_put(&target, request->query.data, (size_t)request->query.size);
    }

    task->is_sent = link->connected;
    task->topic_id = registry->topic.id;
    task_move(task, TASK_FORWARDED);

    /* Responses come in order, so each request gets as long as any before it can take. */
    peer_call(link,
              &(struct call){on_response, task, API_SCHEMA_REGISTRY, 0, REGISTRY_TIMEOUT_MS + RESPONSE_MS},
              &(struct schema_registry_request){
                  .method = request->method,
                  .target = {(const char *)target.data, (int32_t)target.size},
                  .body = {(const uint8_t *)request->body.data, max_of(request->body.size, 0)},
                  .forwarded = true,
                  .timeout_ms = left_ms > 1 ? (int32_t)left_ms : 1,
                  .topic_id = registry->topic.id});
    buf_free(&target);
}

void forward_settle(struct registry *registry)
{
    struct registry_task *task;

    while ((task = registry_first(registry, TASK_REPLICATING)) &&
           (registry->follower.next_offset >= task->target || !uuid_eq(task->topic_id, registry->topic.id)))
        task_respond(task);
}
