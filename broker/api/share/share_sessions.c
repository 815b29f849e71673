/* share_sessions.c - see share_sessions.h. */
#include "broker/api/share/share_sessions.h"

#include "broker/api/common/group_lookup.h"
#include "broker/share/round.h"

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
    return topic_partition(image_topic_by_id(part->task->api->view->image, part->topic_id), part->index);
}

void share_task_done(struct share_task *task)
{
    struct request *request = task->request;
    struct share_part *part;
    if (--task->waiting > 0)
        return;
    timer_cancel(&task->api->runtime->timers, &task->late);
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

static void on_log(struct partition_watch *watch, bool urgent)
{
    (void)urgent;
    share_session_wake(((struct share_slot *)(void *)watch)->session);
}

static void on_share(struct share_watch *watch)
{
    share_session_wake(container_of(watch, struct share_slot, share)->session);
}

static struct share_id id_of(const struct share_slot *slot)
{
    return (struct share_id){slot->session->group, slot->topic_id, slot->index};
}

static void free_slot(struct share_slot *slot)
{
    struct share_leader *leader = share_leader_find(&slot->session->api->sharing->leaders, id_of(slot));
    list_unlink(&slot->log.link);
    list_unlink(&slot->share.link);
    if (leader)
        share_leader_changed(leader);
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
    slot->log.moved = on_log;
    slot->share.moved = on_share;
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
        share_fetch_serve(session, true);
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
        share_fetch_serve(session, true);
    map_remove(&session->api->sharing->sessions, key,
               session_key(session->group, str_of(session->member), key));
    for (size_t at = 0; map_next(&session->slots, &at, &slot);)
        free_slot(slot);
    map_free(&session->slots);
    list_unlink(&session->woken);
    list_unlink(&session->orphan);
    mem_free((char *)(uintptr_t)session->group.data);
    timer_cancel(&session->api->runtime->timers, &session->retry);
    mem_free(session);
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
    session->group = str_of(mem_copy_str(group));
    memcpy(session->member, member.data, (size_t)member.size);
    session->conn = request->conn;
    session->epoch = 1;
    map_put(&api->sharing->sessions, key, session_key(group, member, key), session);
    return session;
}

void share_session_end(struct share_session *session)
{
    struct share_slot *slot;
    for (size_t at = 0; map_next(&session->slots, &at, &slot);) {
        struct share_leader *leader = share_leader_find(&session->api->sharing->leaders, id_of(slot));
        if (leader)
            share_release(&leader->share, session->member);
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
    api->sharing->looks = LOOKS;
    api->sharing->rest.fire = on_rested;
    share_leaders_init(&api->sharing->leaders, api->coordinators);
    list_init(&api->sharing->woken);
    list_init(&api->sharing->orphans);
    list_init(&api->sharing->rounds);
}

void sharing_conn_closed(struct share_api *api, struct conn *conn)
{
    struct share_session *session;
    for (size_t at = 0; map_next(&api->sharing->sessions, &at, &session);)
        if (session->conn == conn) { /* What others get by its end may close their connections as well. */
            session->conn = NULL;
            list_push(&api->sharing->orphans, &session->orphan);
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

void sharing_free(struct share_api *api)
{
    struct share_session *session;
    for (size_t at = 0; map_next(&api->sharing->sessions, &at, &session);)
        forget(session);
    list_each_safe(&api->sharing->rounds, link)
        share_round_drop((struct share_round *)(void *)link);
    share_leaders_free(&api->sharing->leaders);
    map_free(&api->sharing->sessions);
    timer_cancel(&api->runtime->timers, &api->sharing->rest);
    mem_free(api->sharing);
}
