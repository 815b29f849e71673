/* share_sessions.c - see share_sessions.h. */
#include "broker/front/api/share/share_sessions.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/share/round.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/common/group_lookup.h"
#include "broker/front/api/share/share_homes.h"

/* ---- requests that wait ---- */

struct share_task *share_task_new(struct share_api *api, struct request *request,
                                  const void *(*answer)(struct share_task *task))
{
    struct share_task *task = arena_zalloc(&request->arena, sizeof *task);
    task->api = api;
    task->request = request;
    task->waiting = 1;
    task->answer = answer;
    return task;
}

struct place { /* What slots and parts are found by. */
    struct uuid topic_id;
    int32_t index;
};

struct share_part *share_task_part(struct share_task *task, struct uuid topic_id, int32_t index)
{
    struct place place = {topic_id, index};
    struct share_part *part = map_get(&task->parts, &place, sizeof place);
    if (part)
        return part;
    part = arena_zalloc(&task->request->arena, sizeof *part);
    part->task = task;
    part->topic_id = topic_id;
    part->index = index;
    map_put(&task->parts, &place, sizeof place, part);
    return part;
}

const struct meta_partition *share_part_state(const struct share_part *part)
{
    return topic_partition(image_visible_topic(part->task->api->view->image, part->topic_id), part->index);
}

void share_task_done(struct share_task *task)
{
    struct request *request = task->request;
    struct share_part *part;
    if (--task->waiting > 0)
        return;
    const void *response = task->uncertain ? NULL : task->answer(task);
    for (size_t at = 0; map_next(&task->parts, &at, &part);) {
        vec_free(&part->taken.records);
        if (!response)
            file_unref(part->taken.slice.file);
    }
    map_free(&task->parts);
    if (response)
        request_reply(request, response); /* And with it the task ends. */
    else
        request_abort(request);
}

/* ---- slots ---- */

void share_session_wake(struct share_session *session)
{
    if (session->fetch && !session->woken.next)
        list_push(&session->api->sharing->woken, &session->woken);
}

static void free_slot(struct share_slot *slot)
{
    share_reader_end(slot, false);
    mem_free(slot);
}

void share_session_add(struct share_session *session, struct uuid topic_id, int32_t index)
{
    enum { SPARE = 1000 }; /* For those that this broker has not heard of yet. */
    struct place place = {topic_id, index};
    /* Whoever wants more partitions than there are only wants our memory. */
    if (map_get(&session->slots, &place, sizeof place) ||
        (int64_t)session->slots.count >= session->api->view->image->partition_count + SPARE)
        return;
    struct share_slot *slot = mem_zalloc(sizeof *slot);
    slot->is_ready = true;
    slot->session = session;
    slot->topic_id = topic_id;
    slot->index = index;
    map_put(&session->slots, &place, sizeof place, slot);
}

void share_session_remove(struct share_session *session, struct uuid topic_id, int32_t index)
{
    struct place place = {topic_id, index};
    struct share_slot *slot = map_remove(&session->slots, &place, sizeof place);
    if (slot)
        free_slot(slot);
}

void share_slot_to_end(struct share_slot *slot)
{
    struct place place = {slot->topic_id, slot->index};
    map_remove(&slot->session->slots, &place, sizeof place);
    map_put(&slot->session->slots, &place, sizeof place, slot);
}

/* ---- sessions ---- */

int16_t share_check_member(const struct share_api *api, struct str group, struct str member)
{
    if (image_feature(api->view->image, "share.version") < 1)
        return KE_UNSUPPORTED_VERSION;
    return str_empty(group) || group.size > GROUP_ID_MAX || str_empty(member) ||
                   member.size > SHARE_MEMBER_MAX || memchr(member.data, '\0', (size_t)member.size)
               ? KE_INVALID_REQUEST
               : KE_NONE;
}

enum { SESSION_KEY_MAX = SHARE_MEMBER_MAX + 1 + GROUP_ID_MAX };

static size_t session_key(struct str group, struct str member, uint8_t key[SESSION_KEY_MAX])
{
    size_t size = group.size < GROUP_ID_MAX ? (size_t)group.size : GROUP_ID_MAX;
    memset(key, 0, SHARE_MEMBER_MAX + 1);
    memcpy(key, member.data, (size_t)member.size);
    memcpy(key + SHARE_MEMBER_MAX + 1, group.data, size);
    return SHARE_MEMBER_MAX + 1 + size;
}

struct share_session *share_session_find(struct share_api *api, struct str group, struct str member)
{
    uint8_t key[SESSION_KEY_MAX];
    return map_get(&api->sharing->sessions, key, session_key(group, member, key));
}

int16_t share_session_next(struct share_session *session, int32_t epoch)
{
    if (!session)
        return KE_SHARE_SESSION_NOT_FOUND;
    /* The client has something new to ask: its last question need not wait any longer. */
    if (session->fetch)
        share_fetch_end(session);
    if (epoch == -1)
        return KE_NONE;
    if (epoch != session->epoch)
        return KE_INVALID_SHARE_SESSION_EPOCH;
    session->epoch = epoch == INT32_MAX ? 1 : epoch + 1;
    return KE_NONE;
}

/* Without giving back what the member holds: it may still be at work on it. */
static void forget(struct share_session *session)
{
    uint8_t key[SESSION_KEY_MAX];
    struct share_slot *slot;
    if (session->fetch)
        share_fetch_end(session);
    map_remove(&session->api->sharing->sessions, key,
               session_key(session->who->group, str_of(session->who->member), key));
    session->api->sharing->homes->sessions--;
    for (size_t at = 0; map_next(&session->slots, &at, &slot);)
        free_slot(slot);
    map_free(&session->slots);
    list_unlink(&session->woken);
    list_unlink(&session->orphan);
    share_identity_unref(session->who);
    timer_cancel(&session->api->runtime->timers, &session->retry);
    mem_free(session);
}

static uint64_t bit_of(int loop)
{
    return loop == CONTROL_LOOP ? 0 : UINT64_C(1) << (loop - 1);
}

struct share_session *share_session_new(struct share_api *api, struct request *request, struct str group,
                                        struct str member)
{
    uint8_t key[SESSION_KEY_MAX];
    struct share_session *session = share_session_find(api, group, member);
    if (session)
        forget(session);
    session = mem_zalloc(sizeof *session);
    session->api = api;
    session->who = share_identity_new(api, group, member);
    api->sharing->homes->sessions++;
    if (request->conn) {
        session->conn = request->conn->number;
        request->conn->share_loops |= bit_of(api->common->loop->number);
    } else { /* The response to the old session's fetch has closed it. */
        list_push(&api->sharing->orphans, &session->orphan);
    }
    session->epoch = 1;
    map_put(&api->sharing->sessions, key, session_key(group, member, key), session);
    return session;
}

void share_session_end(struct share_session *session)
{
    struct share_slot *slot;
    if (session->fetch)
        share_fetch_end(session);
    for (size_t at = 0; map_next(&session->slots, &at, &slot);) {
        const struct partition *partition =
            replicas_peek(session->api->replicas, slot->topic_id, slot->index);
        if (partition) /* The member may hold records from its previous session. */
            share_reader_of(slot, partition);
        share_reader_end(slot, true);
    }
    forget(session);
}

/* ---- the node's ---- */

/*
 * A member can be led through a long stretch of the log in which nothing is for him: aborted transactions,
 * say. That takes its time, and so he goes on when the node has looked after everything else.
 */
enum { LOOKS = 1000 };

static void on_rested(struct timer *timer)
{
    container_of(timer, struct sharing, rest)->looks = LOOKS;
}

void sharing_init(struct share_api *api)
{
    api->sharing = mem_zalloc(sizeof *api->sharing);
    const struct share_api *control = share_api_at(api, CONTROL_LOOP);
    api->sharing->homes = api == control ? mem_zalloc(sizeof(struct share_homes)) : control->sharing->homes;
    api->sharing->looks = LOOKS;
    api->sharing->rest.fire = on_rested;
    share_leaders_init(&api->sharing->leaders, api->coordinators);
    list_init(&api->sharing->woken);
    list_init(&api->sharing->orphans);
    list_init(&api->sharing->rounds);
}

static void orphan_sessions(struct share_api *api, uint64_t conn)
{
    struct share_session *session;
    for (size_t at = 0; map_next(&api->sharing->sessions, &at, &session);)
        if (session->conn == conn) { /* What others get by its end may close their connections as well. */
            session->conn = 0;
            list_push(&api->sharing->orphans, &session->orphan);
        }
}

struct closed_conn {
    struct job job;
    struct share_api *api;
    uint64_t number;
};

static void on_closed_elsewhere(struct job *job)
{
    struct closed_conn *closed = container_of(job, struct closed_conn, job);
    orphan_sessions(closed->api, closed->number);
    mem_free(closed);
}

void sharing_conn_closed(struct share_api *api, struct conn *conn)
{
    if (api->common->loop->number == CONTROL_LOOP)
        orphan_sessions(api, conn->number);

    for (int loop = 1; conn->share_loops; loop++) {
        if (!(conn->share_loops & bit_of(loop)))
            continue;
        struct closed_conn *closed = mem_alloc(sizeof *closed);
        *closed = (struct closed_conn){{.done = on_closed_elsewhere}, share_api_at(api, loop), conn->number};
        conn->share_loops &= ~bit_of(loop);
        share_run_on(closed->api, api, &closed->job);
    }
}

void sharing_settle(struct share_api *api)
{
    while (!list_empty(&api->sharing->orphans))
        share_session_end(container_of(api->sharing->orphans.next, struct share_session, orphan));
    while (!list_empty(&api->sharing->woken) && api->sharing->looks > 0) {
        struct share_session *session = container_of(api->sharing->woken.next, struct share_session, woken);
        list_unlink(&session->woken);
        if (session->fetch)
            share_fetch_serve(session, false);
    }
    if (api->sharing->looks <= 0 && !timer_is_set(&api->sharing->rest))
        timer_set(&api->runtime->timers, &api->sharing->rest, env_now(api->runtime->env));
}

void sharing_close(struct share_api *api)
{
    struct share_session *session;
    for (size_t at = 0; map_next(&api->sharing->sessions, &at, &session);)
        forget(session);
    list_each_safe(&api->sharing->rounds, link)
        share_round_drop((struct share_round *)(void *)link);
    share_leaders_free(&api->sharing->leaders);
    map_free(&api->sharing->sessions);
    timer_cancel(&api->runtime->timers, &api->sharing->rest);
}

void sharing_free(struct share_api *api)
{
    if (api->common->loop->number == CONTROL_LOOP)
        mem_free(api->sharing->homes);
    mem_free(api->sharing);
}
