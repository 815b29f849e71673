/*
 * share_serve.c - finds records for the ShareFetch that waits in a session; see share_sessions.h.
 *
 * A pass goes through the session's partitions in their order. Other loops are asked one after the other,
 * each for all its partitions, because a record that is acquired has to fit into the response.
 *
 *     waiting --woken--> measuring, with fetch.min.bytes --enough--> acquiring --records or timeout-->
 * answered
 *
 * A fetch that has to end while another loop reads leaves its session at once. Its response waits for that
 * read.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/share_waits.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/common/quotas.h"
#include "broker/front/api/share/share_sessions.h"
#include "common/minmax.h"

enum { STALLED_RETRY_MS = 50 };

static void begin(struct share_task *task, bool measures);
static void go_on(struct share_task *task);

/* ---- results ---- */

static void note_error(struct share_task *task, struct uuid topic_id, int32_t index, int16_t error)
{
    /* The client can do something about these at once. Other errors would be the same in its next request. */
    bool is_urgent = error == KE_NOT_LEADER_OR_FOLLOWER || error == KE_TOPIC_AUTHORIZATION_FAILED;
    if (task->pass.demand.only_measures)
        return;

    task->pass.is_urgent |= is_urgent;
    if (is_urgent || task->pass.is_last)
        share_task_part(task, topic_id, index)->error = error;
}

static void take_result(struct share_task *task, const struct share_read *read)
{
    struct share_id id = read->reader->id;
    struct share_slot *slot = read->reader->slot;
    if (read->taken.error)
        note_error(task, id.topic_id, id.partition, read->taken.error);
    if (read->taken.count > 0)
        share_task_part(task, id.topic_id, id.partition)->taken = read->taken;
    if (!slot)
        return;

    slot->is_ready |= read->has_more;
    task->pass.repeats |= read->has_moved || read->taken.unfinished;
    if (!task->session) /* The session's next fetch may have passed over this partition. */
        share_session_wake(slot->session);
    else if (read->taken.count > 0 || (read->taken.unfinished && read->had_time))
        vec_push(&task->pass.served, slot);
}

static void rotate(struct share_pass *pass)
{
    for (size_t i = 0; i < pass->served.count; i++)
        share_slot_to_end(pass->served.items[i]);
    vec_free(&pass->served);
}

static void leave_session(struct share_task *task)
{
    rotate(&task->pass);
    task->session->fetch = NULL;
    task->session = NULL;
    timer_cancel(&task->api->runtime->timers, &task->request->timer);
    share_task_done(task);
}

static void end_pass(struct share_task *task)
{
    struct share_pass *pass = &task->pass;
    bool has_measured = pass->demand.only_measures;
    rotate(pass);

    if (!has_measured && (pass->demand.has_records || pass->is_urgent || pass->is_last))
        leave_session(task);
    else if (pass->is_expired || (has_measured && pass->demand.lacking_bytes <= 0))
        begin(task, false);
    else if (pass->repeats)
        share_session_wake(task->session);
}

/* ---- other loops ---- */

static void on_read_back(struct job *job)
{
    struct share_task *task = container_of(job, struct share_task, pass.job);
    struct share_pass *pass = &task->pass;
    for (size_t i = 0; i < pass->reads.count; i++)
        take_result(task, &pass->reads.items[i]);
    vec_free(&pass->reads);

    if (task->session)
        go_on(task);
    share_task_done(task);
}

static void on_read(struct job *job)
{
    struct share_pass *pass = container_of(job, struct share_pass, job);
    const struct share_reader *first = pass->reads.items[0].reader;
    for (size_t i = 0; i < pass->reads.count; i++)
        share_reader_read(&pass->reads.items[i], &pass->demand);

    job->done = on_read_back;
    share_run_on(first->who->home, first->owner, job);
}

static void on_retry(struct timer *timer)
{
    share_session_wake(container_of(timer, struct share_session, retry));
}

/* The last pass asks all owners, since a report may still be on its way. */
static bool asks_owner(struct share_task *task, struct share_slot *slot, int owner)
{
    struct runtime *runtime = task->api->runtime;
    if (task->pass.stays_here || !(slot->is_ready || task->pass.is_last))
        return false;
    if (!loop_is_stalled(task->api->common->loop->loops->at[owner]))
        return true;

    slot->session->retry.fire = on_retry;
    timer_set(&runtime->timers, &slot->session->retry, env_now(runtime->env) + STALLED_RETRY_MS);
    return false;
}

/* ---- a pass ---- */

static int16_t check_slot(const struct share_task *task, const struct share_slot *slot, bool is_here)
{
    const struct topic *topic = image_visible_topic(task->api->view->image, slot->topic_id);
    if (!topic)
        return KE_UNKNOWN_TOPIC_ID;
    if (!may(task->request, ACL_READ, ACL_TOPIC, str_of(topic->name)))
        return KE_TOPIC_AUTHORIZATION_FAILED;
    return is_here ? KE_NONE : absent_error(topic, slot->index);
}

/* Reads its partition, or adds it to the message for another loop. */
static void visit(struct share_task *task, struct share_slot *slot)
{
    struct share_pass *pass = &task->pass;
    const struct partition *partition = replicas_peek(task->api->replicas, slot->topic_id, slot->index);
    struct share_api *owner = partition ? share_api_at(task->api, partition->loop) : task->api;
    if (pass->reads.count && owner != pass->reads.items[0].reader->owner)
        return;

    slot->pass = slot->session->passes;
    int16_t error = check_slot(task, slot, partition != NULL);
    if (error || !partition) {
        note_error(task, slot->topic_id, slot->index, error);
        return;
    }
    if (owner != task->api && !asks_owner(task, slot, partition->loop))
        return;

    struct share_read read = {.reader = share_reader_of(slot, partition)};
    slot->is_ready = false;
    if (owner == task->api) {
        share_reader_read(&read, &pass->demand);
        take_result(task, &read);
    } else {
        vec_push(&pass->reads, read);
    }
}

static void go_on(struct share_task *task)
{
    struct share_pass *pass = &task->pass;
    struct share_session *session = task->session;
    struct share_slot *slot;
    verify(pass->reads.count == 0);

    /* A member that has left would take the records with it. */
    for (size_t at = 0;
         task->request->conn && share_demand_is_open(&pass->demand) && map_next(&session->slots, &at, &slot);)
        if (slot->pass != session->passes)
            visit(task, slot);

    if (pass->reads.count == 0) {
        end_pass(task);
        return;
    }
    task->waiting++;
    pass->job.done = on_read;
    share_run_on(pass->reads.items[0].reader->owner, task->api, &pass->job);
}

/* Of `wanted` records, those that share.member.max.records leaves it. Only a pass raises what it holds. */
static int32_t allowed_records(const struct share_session *session, int32_t wanted)
{
    int64_t room =
        group_setting_int(&session->api->view->settings, session->who->group, SHARE_MEMBER_RECORDS);
    const struct share_slot *slot;
    if (room == 0)
        return wanted;

    for (size_t at = 0; map_next(&session->slots, &at, &slot);)
        room -= slot->reader ? slot->reader->share.held : 0;
    return (int32_t)max_of(0, min_of(room, wanted));
}

static void begin(struct share_task *task, bool measures)
{
    const struct share_fetch_request *asked = task->request->body;
    struct share_pass *pass = &task->pass;
    int64_t most = measures ? INT32_MAX : fetch_bytes_max(task->api->common, task->request);
    /* The locks on its records would run out while it pauses. */
    bool is_throttled = throttle(task->api->common, task->request, QUOTA_FETCH, 0) > 0;

    task->session->passes++;
    pass->is_last = pass->is_expired;
    pass->is_urgent = is_throttled;
    pass->repeats = false;
    pass->demand = (struct share_demand){
        .only_measures = measures,
        .lacking_bytes = asked->min_bytes,
        .records = is_throttled ? 0 : allowed_records(task->session, asked->max_records),
        .bytes = asked->max_bytes < most ? asked->max_bytes : (int32_t)most,
        .batch_size = asked->batch_size > 0 ? asked->batch_size : 1,
        .strict = asked->share_acquire_mode == 1};
    go_on(task);
}

void share_fetch_serve(struct share_session *session, bool expired)
{
    struct share_task *task = session->fetch;
    const struct share_fetch_request *asked = task->request->body;
    task->pass.is_expired |= expired;

    if (task->pass.reads.count)
        task->pass.repeats = true;
    else
        begin(task, !task->pass.is_expired && asked->min_bytes > 1);
}

void share_fetch_end(struct share_session *session)
{
    struct share_task *task = session->fetch;
    task->pass.stays_here = true;

    if (task->pass.reads.count)
        leave_session(task);
    else
        share_fetch_serve(session, true);
    verify(!session->fetch);
}
