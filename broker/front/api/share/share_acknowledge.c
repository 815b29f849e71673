/* share_acknowledge.c - ShareAcknowledge: what became of records that a member of a share group got. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/share/share_sessions.h"
#include "common/marks.h"

/*
 * So long an acknowledgement may take to be written down: coordinators that hang are replaced in less, and
 * Kafka's clients wait twice as long for an answer. It is written down later all the same.
 */
enum { SAFE_MS = 15000 };

/* Kafka takes these for a broken request, not for a record in another state. */
static bool is_sound(const struct share_acks *acks, bool renews)
{
    int64_t before = -1;
    for (int32_t i = 0; i < acks->count; i++) {
        const struct share_acks_batch *batch = &acks->items[i];
        int32_t types = batch->acknowledge_types.count;
        if (batch->first_offset <= before || batch->last_offset < batch->first_offset ||
            batch->last_offset == INT64_MAX || types < 1 ||
            (types > 1 && types - 1 != batch->last_offset - batch->first_offset))
            return false;
        for (int32_t t = 0; t < types; t++)
            if (batch->acknowledge_types.items[t] < ACK_GAP ||
                batch->acknowledge_types.items[t] > (renews ? ACK_RENEW : ACK_REJECT))
                return false;
        before = batch->last_offset;
    }
    return true;
}

/* Does any of them renew a delivery, or end one? */
static bool has_any(const struct share_acks *acks, bool renewal)
{
    for (int32_t i = 0; i < acks->count; i++)
        for (int32_t t = 0; t < acks->items[i].acknowledge_types.count; t++)
            if ((acks->items[i].acknowledge_types.items[t] == ACK_RENEW) == renewal)
                return true;
    return false;
}

struct acknowledging { /* For one partition. In the request's arena. */
    struct job job;
    struct share_part *part; /* Only the request's loop follows it. */
    struct share_api *home, *owner;
    struct share_id id;
    char member[SHARE_MEMBER_MAX + 1];
    const struct share_acks *acks;
    struct share_ack *list;
    struct share_wait wait;
    struct timer late;
    int16_t error;
};

static void on_result(struct job *job)
{
    const struct acknowledging *self = container_of(job, struct acknowledging, job);
    self->part->ack_error = self->error;
    self->part->task->uncertain |= self->error == KE_NETWORK_EXCEPTION;
    share_task_done(self->part->task);
}

/* ---- on the loop that owns the partition ---- */

static void on_safe(struct share_wait *wait, int16_t error)
{
    struct acknowledging *self = container_of(wait, struct acknowledging, wait);
    timer_cancel(&self->owner->runtime->timers, &self->late);
    self->error = error;
    self->job.done = on_result;
    share_run_on(self->home, self->owner, &self->job);
}

static void on_late(struct timer *timer)
{
    struct acknowledging *self = container_of(timer, struct acknowledging, late);
    list_unlink(&self->wait.link);
    mark_reached("share-groups", "an acknowledgement times out before its state is written");
    on_safe(&self->wait, KE_COORDINATOR_NOT_AVAILABLE);
}

static int16_t acknowledge(const struct acknowledging *self, struct share_leader *leader)
{
    const struct share_api *api = self->owner;
    const struct partition *partition = replicas_peek(api->replicas, self->id.topic_id, self->id.partition);
    if (!partition || partition_peek_leader(partition, -1))
        return KE_NOT_LEADER_OR_FOLLOWER;
    if (!leader || leader->phase != LEADER_ACTIVE)
        return KE_INVALID_RECORD_STATE;
    const char *renewal =
        group_setting(&api->view->settings, self->id.group, "share.renew.acknowledge.enable");
    if (has_any(self->acks, true) && strcmp(renewal, "true") != 0)
        return KE_INVALID_RECORD_STATE;
    leader_waits_advance(leader);
    return share_acknowledge(&leader->share, self->member, self->list, self->acks->count,
                             env_now(api->runtime->env));
}

static void on_acks(struct job *job)
{
    struct acknowledging *self = container_of(job, struct acknowledging, job);
    struct runtime *runtime = self->owner->runtime;
    struct share_leader *leader = share_leader_find(&self->owner->sharing->leaders, self->id);
    int16_t error = acknowledge(self, leader);
    if (!error)
        share_leader_changed(leader);

    /* Nobody writes down who holds a record, so a renewal waits for nothing. */
    if (!error && has_any(self->acks, false) && share_leader_wait(leader, &self->wait))
        timer_set(&runtime->timers, &self->late, env_now(runtime->env) + SAFE_MS);
    else
        on_safe(&self->wait, error);
}

/* ---- on the request's loop ---- */

static int16_t check_part(const struct share_part *part, const struct share_acker *who,
                          const struct share_acks *acks)
{
    const struct topic *topic = image_visible_topic(part->task->api->view->image, part->topic_id);
    if (!topic)
        return KE_UNKNOWN_TOPIC_ID;
    if (!may(part->task->request, ACL_READ, ACL_TOPIC, str_of(topic->name)))
        return KE_TOPIC_AUTHORIZATION_FAILED;
    if (!share_part_state(part))
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    return is_sound(acks, who->renews) ? KE_NONE : KE_INVALID_REQUEST;
}

static void send_to_owner(struct share_part *part, const struct share_acker *who,
                          const struct share_acks *acks)
{
    struct share_api *api = part->task->api;
    struct arena *arena = &part->task->request->arena;
    const struct partition *partition = replicas_peek(api->replicas, part->topic_id, part->index);
    if (partition && partition->loop != api->common->loop->number &&
        loop_hangs(api->replicas->loops->at[partition->loop])) {
        part->ack_error = KE_REQUEST_TIMED_OUT;
        return;
    }

    struct acknowledging *self = arena_alloc(arena, sizeof *self);
    *self = (struct acknowledging){.job.done = on_acks,
                                   .part = part,
                                   .home = api,
                                   .owner = partition ? share_api_at(api, partition->loop) : api,
                                   .id = {who->group, part->topic_id, part->index},
                                   .acks = acks,
                                   .list = arena_alloc(arena, (size_t)acks->count * sizeof *self->list),
                                   .wait.done = on_safe,
                                   .late.fire = on_late};
    memcpy(self->member, who->member.data, (size_t)who->member.size);
    for (int32_t i = 0; i < acks->count; i++)
        self->list[i] = (struct share_ack){acks->items[i].first_offset, acks->items[i].last_offset,
                                           acks->items[i].acknowledge_types.items,
                                           acks->items[i].acknowledge_types.count};

    part->task->waiting++;
    share_run_on(self->owner, api, &self->job);
}

void share_acknowledge_part(struct share_task *task, const struct share_acker *who, struct uuid topic_id,
                            int32_t index, const struct share_acks *acks)
{
    struct share_part *part = share_task_part(task, topic_id, index);
    if (part->acknowledged) { /* Named twice: only one of them can be told. */
        part->ack_error = KE_INVALID_REQUEST;
        return;
    }
    part->acknowledged = true;
    if (acks->count > 0)
        part->ack_error = check_part(part, who, acks);
    if (acks->count > 0 && !part->ack_error)
        send_to_owner(part, who, acks);
}

/* ---- ShareAcknowledge ---- */

static const void *answer(struct share_task *task)
{
    struct arena *arena = &task->request->arena;
    const struct share_acknowledge_request *asked = task->request->body;
    struct share_acknowledge_response *response = wire_new(arena, share_acknowledge_response);
    response->acquisition_lock_timeout_ms = (int32_t)group_setting_int(
        &task->api->view->settings, asked->group_id, "share.record.lock.duration.ms");
    wire_array(arena, &response->responses, share_acknowledge_response_response, asked->topics.count);
    for (int32_t t = 0; t < asked->topics.count; t++) {
        const struct share_acknowledge_request_topic *topic = &asked->topics.items[t];
        struct share_acknowledge_response_response *out = &response->responses.items[t];
        out->topic_id = topic->topic_id;
        wire_array(arena, &out->partitions, share_acknowledge_response_partition, topic->partitions.count);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            struct share_acknowledge_response_partition *result = &out->partitions.items[p];
            const struct share_part *part =
                share_task_part(task, topic->topic_id, topic->partitions.items[p].partition_index);
            const struct meta_partition *partition = share_part_state(part);
            result->partition_index = part->index;
            result->error_code = part->ack_error;
            /* Kafka leaves 0 there, and at any error franz-go before 1.22.3 turns to a broker 0 for good. */
            result->current_leader.leader_id = result->current_leader.leader_epoch = -1;
            if (part->ack_error == KE_NOT_LEADER_OR_FOLLOWER && partition && task->request->conn)
                HINT_LEADER(task->api->common, task->request, partition, result, response);
        }
    }
    return response;
}

void handle_share_acknowledge(struct share_api *api, struct request *request)
{
    const struct share_acknowledge_request *asked = request->body;
    struct share_session *session = NULL;
    int16_t error = share_check_member(api, asked->group_id, asked->member_id);
    if (!error && asked->share_session_epoch == 0)
        error = KE_INVALID_SHARE_SESSION_EPOCH;
    if (!error) {
        session = share_session_find(api, asked->group_id, asked->member_id);
        error = share_session_next(session, asked->share_session_epoch);
    }
    if (error) {
        struct share_acknowledge_response *response = wire_new(&request->arena, share_acknowledge_response);
        response->error_code = error;
        request_reply(request, response);
        return;
    }
    struct share_task *task = share_task_new(api, request, answer);
    struct share_acker who = {asked->group_id, asked->member_id,
                              request->version >= 2 && asked->is_renew_ack};
    for (int32_t t = 0; t < asked->topics.count; t++)
        for (int32_t p = 0; p < asked->topics.items[t].partitions.count; p++) {
            const struct share_acknowledge_request_partition *partition =
                &asked->topics.items[t].partitions.items[p];
            _Static_assert(sizeof *partition->acknowledgement_batches.items ==
                               sizeof(struct share_acks_batch),
                           "another layout");
            share_acknowledge_part(task, &who, asked->topics.items[t].topic_id, partition->partition_index,
                                   (const void *)&partition->acknowledgement_batches);
        }
    if (asked->share_session_epoch == -1)
        share_session_end(session);
    share_task_done(task);
}
