/*
 * report.c - UpdateTier: new states and start offsets go to the controller, one request at a time.
 *
 * Whether one was taken shows only in the metadata. Until it does, each pass reports it again.
 */
#include "broker/services/remote/task.h"

#include "broker/core/quorum/channel.h"
#include "common/marks.h"

enum { REPORT_MS = 10000, RETRY_MS = 200 };

static bool has_report(const struct task_queue *queue)
{
    return !list_empty(&queue->reporting) ||
           (queue->kind->has_other_report && queue->kind->has_other_report(queue));
}

static void on_reported(void *context, enum err err, void *body, struct arena *arena)
{
    struct remote_store *remote = context;
    const struct update_tier_response *response = body;
    (void)arena;
    remote->is_reporting = false;
    mark_if(err || response->error_code, "backup", "a report of uploads to the controller fails");
    if (err || response->error_code)
        remote->report_ms = env_now(remote->runtime->env) + RETRY_MS;
    if (!remote->runtime->closing && (has_report(&remote->tiered) || has_report(&remote->backed_up)))
        remote_go_soon(remote);
}

void remote_report(struct remote_store *remote)
{
    struct arena arena = {0};
    if (remote->is_reporting || env_now(remote->runtime->env) < remote->report_ms ||
        (!has_report(&remote->tiered) && !remote->deletions.count && !has_report(&remote->backed_up)))
        return;
    struct update_tier_request *request = wire_new(&arena, update_tier_request);
    bool has_tiered = remote->tiered.kind->put_reports(&remote->tiered, &arena, request);
    deletions_put_swept(remote, &arena, request);
    bool has_backups = remote->backed_up.kind->put_reports(&remote->backed_up, &arena, request);
    request->broker_id = remote->runtime->id;
    request->broker_epoch = remote->replicas->broker_epoch;
    remote->is_reporting = has_tiered || request->swept.count > 0 || has_backups;
    if (remote->is_reporting)
        channel_call(remote->quorum, &(struct call){on_reported, remote, API_UPDATE_TIER, 0, REPORT_MS},
                     request);
    arena_free(&arena);
}
