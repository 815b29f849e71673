/*
 * share_fetch.c - ShareFetch: records for members of share groups, by long poll.
 *
 * One request does two things at once: it ends deliveries of before, and waits for new records. It is
 * answered when what it ended is safe and there is something to give, or nothing after all that time.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/net/migration.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/common/quotas.h"
#include "broker/front/api/share/share_homes.h"
#include "broker/front/api/share/share_sessions.h"

typedef struct share_fetch_request fetch;

/* ---- the answer ---- */

static void fill(struct share_part *part, struct share_fetch_response *response,
                 struct share_fetch_response_partition *out)
{
    struct share_task *task = part->task;
    const struct meta_partition *partition = share_part_state(part);
    out->partition_index = part->index;
    out->error_code = part->error;
    out->acknowledge_error_code = part->ack_error;
    out->current_leader.leader_id = out->current_leader.leader_epoch = -1; /* See share_acknowledge.c. */
    out->records = (struct records){
        .size = part->taken.slice.size, .file = part->taken.slice.file, .pos = part->taken.slice.pos};
    wire_array(&task->request->arena, &out->acquired_records, share_fetch_response_acquired_record,
               (int32_t)part->taken.records.count);
    for (size_t i = 0; i < part->taken.records.count; i++) {
        const struct share_batch *batch = &part->taken.records.items[i];
        out->acquired_records.items[i] =
            (struct share_fetch_response_acquired_record){batch->first, batch->last, batch->deliveries};
    }
    if ((part->error == KE_NOT_LEADER_OR_FOLLOWER || part->ack_error == KE_NOT_LEADER_OR_FOLLOWER) &&
        partition && task->request->conn)
        HINT_LEADER(task->api->common, task->request, partition, out, response);
}

/* How many parts follow each other for one topic, from `at` on. */
static int32_t count_run(const struct share_task *task, size_t at, struct uuid topic_id)
{
    const struct share_part *part;
    int32_t count = 0;
    while (map_next(&task->parts, &at, &part) && uuid_eq(part->topic_id, topic_id))
        count++;
    return count;
}

static const void *answer(struct share_task *task)
{
    struct arena *arena = &task->request->arena;
    const fetch *asked = task->request->body;
    struct share_fetch_response *response = wire_new(arena, share_fetch_response);
    struct share_fetch_response_response *topic = NULL;
    struct share_part *part;
    int64_t bytes = 0;
    response->acquisition_lock_timeout_ms = (int32_t)group_setting_int(
        &task->api->view->settings, asked->group_id, "share.record.lock.duration.ms");
    wire_array(arena, &response->responses, share_fetch_response_response, (int32_t)task->parts.count);
    response->responses.count = 0;
    for (size_t at = 0; map_next(&task->parts, &at, &part);) {
        if (!topic || !uuid_eq(topic->topic_id, part->topic_id)) {
            topic = &response->responses.items[response->responses.count++];
            topic->topic_id = part->topic_id;
            wire_array(arena, &topic->partitions, share_fetch_response_partition,
                       1 + count_run(task, at, part->topic_id));
            topic->partitions.count = 0;
        }
        fill(part, response, &topic->partitions.items[topic->partitions.count++]);
        bytes += part->taken.slice.size;
    }
    /* He pauses the next time, when he has acknowledged these: their locks would run out meanwhile. */
    int32_t pause_ms = throttle(task->api->common, task->request, QUOTA_FETCH, (double)bytes);
    response->throttle_time_ms = bytes ? 0 : pause_ms;
    return response;
}

/* ---- the request ---- */

static void on_expired(struct timer *timer)
{
    struct share_task *task = container_of(timer, struct request, timer)->context;
    if (task->session) /* Otherwise it waits for acknowledgements alone. */
        share_fetch_serve(task->session, true);
}

static void refuse(struct request *request, int16_t error)
{
    struct share_fetch_response *response = wire_new(&request->arena, share_fetch_response);
    response->error_code = error;
    request_reply(request, response);
}

static bool has_acks(const fetch *asked)
{
    for (int32_t t = 0; t < asked->topics.count; t++)
        for (int32_t p = 0; p < asked->topics.items[t].partitions.count; p++)
            if (asked->topics.items[t].partitions.items[p].acknowledgement_batches.count > 0)
                return true;
    return false;
}

/* KIP-1222: whoever renews wants his answer at once, and no more records. */
static bool asks_for_nothing(const fetch *asked)
{
    return asked->max_bytes == 0 && asked->min_bytes == 0 && asked->max_records == 0 &&
           asked->max_wait_ms == 0;
}

static int16_t open_session(struct share_api *api, struct request *request, struct share_session **session)
{
    const fetch *asked = request->body;
    int16_t error = share_check_member(api, asked->group_id, asked->member_id);
    if (!error && request->version >= 2 && asked->is_renew_ack && !asks_for_nothing(asked))
        error = KE_INVALID_REQUEST;
    if (!error && asked->share_session_epoch == 0 && has_acks(asked))
        error = KE_INVALID_REQUEST;
    if (error)
        return error;
    *session = share_session_find(api, asked->group_id, asked->member_id);
    if (asked->share_session_epoch != 0)
        return share_session_next(*session, asked->share_session_epoch);
    if (!*session &&
        api->sharing->homes->sessions >= config_int(api->runtime->config, "group.share.max.share.sessions"))
        return KE_SHARE_SESSION_LIMIT_REACHED;
    *session = share_session_new(api, request, asked->group_id, asked->member_id);
    return KE_NONE;
}

static bool wants_records(const fetch *asked)
{
    return asked->max_records > 0 && asked->max_bytes > 0;
}

/* A partition that is new to the session is in the response even without records. Errors come when it is
 * read. */
static void add_partition(struct share_task *task, struct share_session *session, struct uuid topic_id,
                          int32_t index)
{
    size_t before = session->slots.count;
    share_session_add(session, topic_id, index);
    if (session->slots.count == before || !wants_records(task->request->body))
        return;

    const struct topic *topic = image_visible_topic(task->api->view->image, topic_id);
    if (topic_partition(topic, index) && may_quietly(task->request, ACL_READ, ACL_TOPIC, str_of(topic->name)))
        share_task_part(task, topic_id, index);
}

/* Partitions that the member gives up may be named for the sake of their last acknowledgements. */
static void update_session(struct share_task *task, struct share_session *session)
{
    const fetch *asked = task->request->body;
    for (int32_t t = 0; t < asked->topics.count; t++)
        for (int32_t p = 0; p < asked->topics.items[t].partitions.count; p++)
            add_partition(task, session, asked->topics.items[t].topic_id,
                          asked->topics.items[t].partitions.items[p].partition_index);
    for (int32_t t = 0; t < asked->forgotten_topics_data.count; t++)
        for (int32_t p = 0; p < asked->forgotten_topics_data.items[t].partitions.count; p++)
            share_session_remove(session, asked->forgotten_topics_data.items[t].topic_id,
                                 asked->forgotten_topics_data.items[t].partitions.items[p]);
}

static void take_acks(struct share_task *task)
{
    const fetch *asked = task->request->body;
    struct share_acker who = {asked->group_id, asked->member_id,
                              task->request->version >= 2 && asked->is_renew_ack};
    for (int32_t t = 0; t < asked->topics.count; t++)
        for (int32_t p = 0; p < asked->topics.items[t].partitions.count; p++) {
            const struct share_fetch_request_partition *partition =
                &asked->topics.items[t].partitions.items[p];
            _Static_assert(sizeof *partition->acknowledgement_batches.items ==
                               sizeof(struct share_acks_batch),
                           "another layout");
            if (partition->acknowledgement_batches.count > 0)
                share_acknowledge_part(task, &who, asked->topics.items[t].topic_id,
                                       partition->partition_index,
                                       (const void *)&partition->acknowledgement_batches);
        }
}

void handle_share_fetch(struct share_api *api, struct request *request)
{
    const fetch *asked = request->body;
    struct share_session *session = NULL;
    bool opens = asked->share_session_epoch == 0;
    int home = opens ? share_home_claim(api, asked->group_id, asked->member_id) : api->common->loop->number;
    bool is_home = home == api->common->loop->number;
    if (!is_home && !loop_hangs(api->common->loop->loops->at[home])) {
        conn_migrate(request, home); /* Another session has chosen that loop since the request was routed. */
        return;
    }
    int16_t error = is_home ? open_session(api, request, &session) : KE_SHARE_SESSION_LIMIT_REACHED;
    if (opens && is_home)
        share_home_release(api, asked->group_id, asked->member_id);
    if (error == KE_SHARE_SESSION_LIMIT_REACHED) /* He will ask again and again: not too often. */
        conn_throttle(request->conn, asked->max_wait_ms < 500 ? asked->max_wait_ms : 500);
    if (error) {
        refuse(request, error);
        return;
    }
    struct share_task *task = share_task_new(api, request, answer);
    take_acks(task);
    if (asked->share_session_epoch == -1) {
        share_session_end(session);
    } else {
        update_session(task, session);
        if (wants_records(asked) && session->slots.count > 0) {
            session->fetch = task;
            task->session = session;
            task->waiting++;
            request->context = task;
            request->impatient = true;
            request->timer.fire = on_expired;
            timer_set(&api->runtime->timers, &request->timer,
                      env_now(api->runtime->env) + asked->max_wait_ms);
            share_fetch_serve(session, asked->max_wait_ms <= 0);
        }
    }
    share_task_done(task);
}
