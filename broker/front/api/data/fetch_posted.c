/* fetch_posted.c - see fetch_posted.h. */
#include "broker/front/api/data/fetch_posted.h"

#include "broker/core/replica/ownership.h"
#include "broker/front/api/data/fetch_read.h"
#include "common/bugs.h"
#include "storage/proof.h"

struct posted_watch {
    struct partition_watch watch; /* Only its owner uses it. */
    struct job fired, cancel;
    struct loop *owner;
    int from;
    int refs;          /* Atomic. */
    struct slot *slot; /* Only the session's loop uses it. NULL: it is gone. */
};

struct gathered { /* One slot. The owner does not follow `part.slot`. */
    struct part part;
    struct part_query query;
    struct uuid topic_id;
    int32_t index;
    bool watched; /* The slot has a watch already. */
    bool is_read; /* The partition was still on that loop. */
    struct posted_watch *watch;
};

struct posted_read { /* For one owner. */
    struct job job;
    struct gathering *gathering;
    struct fetch_api *owner;
    VEC(struct gathered) slots;
};

struct gathering {
    struct fetch_session *session; /* NULL: it has ended. Only its loop uses this and the next four. */
    int pending;
    bool abandoned;
    bool expired;  /* Of the request that waits, which after `abandoned` is a later one. */
    int64_t bytes; /* That count against the budget. */
    struct fetch_api *api;
    int32_t room, min_bytes;
    struct arena arena;
    struct posted_read *reads[DATA_LOOPS_MAX + 1]; /* By owner. */
};

/* ---- watches ---- */

static void watch_unref(struct posted_watch *watch, int count)
{
    if (__atomic_sub_fetch(&watch->refs, count, __ATOMIC_ACQ_REL) == 0)
        mem_free(watch);
}

static void on_watch_fired(struct job *job)
{
    struct posted_watch *watch = container_of(job, struct posted_watch, fired);
    struct slot *slot = watch->slot;
    if (slot) {
        slot->posted_watch = NULL;
        slot->stale = slot->gathered || slot->idle.is_found;
        fetch_slot_wake(slot);
    }
    watch_unref(watch, slot ? 2 : 1);
}

/* It fires once. So it wakes the session for any move, which then leaves a new one. */
static void on_moved(struct partition_watch *moved, bool urgent)
{
    struct posted_watch *watch = container_of(moved, struct posted_watch, watch);
    (void)urgent;
    list_unlink(&moved->link);
    loop_post(watch->owner, watch->from, &watch->fired);
}

static void on_watch_cancelled(struct job *job)
{
    struct posted_watch *watch = container_of(job, struct posted_watch, cancel);
    bool linked = watch->watch.link.next != NULL;
    list_unlink(&watch->watch.link);
    watch_unref(watch, linked ? 2 : 1);
}

static void cancel_watch(struct fetch_api *api, struct posted_watch *watch)
{
    watch->slot = NULL;
    loop_post(api->common->loop, watch->owner->number, &watch->cancel);
}

void slot_cancel_watch(struct slot *slot)
{
    if (slot->posted_watch)
        cancel_watch(slot->session->api, slot->posted_watch);
    slot->posted_watch = NULL;
}

/* ---- back on the session's loop ---- */

static struct partition *peek(const struct fetch_api *api, const struct gathered *gathered)
{
    return replicas_peek(api->replicas, gathered->topic_id, gathered->index);
}

static void gathering_free(struct gathering *gathering)
{
    verify(gathering->pending == 0);
    for (int owner = 0; owner <= gathering->api->common->loop->loops->started; owner++) {
        struct posted_read *read = gathering->reads[owner];
        for (size_t i = 0; read && i < read->slots.count; i++) {
            struct gathered *gathered = &read->slots.items[i];
            part_drop_records(&gathered->part,
                              gathered->query.follower ? peek(gathering->api, gathered) : NULL);
        }
        if (read)
            vec_free(&read->slots);
    }
    gathering->api->server->budget.used -= gathering->bytes;
    budget_settle(gathering->api->server);
    arena_free(&gathering->arena);
    mem_free(gathering);
}

void fetch_gather_abandon(struct fetch_session *session)
{
    struct gathering *gathering = session->gathering;
    if (!gathering)
        return;
    list_each(&session->ready, link) {
        struct slot *slot = container_of(link, struct slot, ready);
        slot->gathered = NULL;
        slot->idle.is_found = false;
    }
    gathering->abandoned = true;
    gathering->expired = false;
}

void fetch_gather_end(struct fetch_session *session)
{
    fetch_gather_abandon(session);
    if (session->gathering)
        session->gathering->session = NULL;
}

bool slot_take_gathered(struct slot *slot, struct part *part)
{
    struct gathered *gathered = slot->gathered;
    slot->gathered = NULL;
    if (!gathered || !gathered->is_read)
        return false;
    *part = gathered->part;
    gathered->part = (struct part){0};
    return true;
}

/* NULL: the session's loop answers for this slot itself. */
static const struct partition *find_elsewhere(const struct fetch_api *api, const struct slot *slot)
{
    const struct partition *partition = replicas_peek(api->replicas, slot->topic_id, slot->index);
    return partition && partition->loop != api->common->loop->number && !slot_check_access(slot) ? partition
                                                                                                 : NULL;
}

/* The response to a full request names every partition, and one may have come to another loop meanwhile. */
static bool is_incomplete(const struct fetch_session *session)
{
    if (((const struct fetch_request *)session->request->body)->session_epoch > 0)
        return false;
    list_each(&session->ready, link) {
        const struct slot *slot = container_of(link, struct slot, ready);
        bool has_part = slot->idle.is_found || (slot->gathered && slot->gathered->is_read);
        if (!has_part && find_elsewhere(session->api, slot))
            return true;
    }
    return false;
}

static void finish(struct gathering *gathering)
{
    struct fetch_session *session = gathering->session;
    if (session->request && session->request->conn && !gathering->abandoned && is_incomplete(session)) {
        bool expired = gathering->expired;
        fetch_gather_abandon(session);
        gathering->expired = expired;
    }
    session->gathering = NULL;
    if (!session->request)
        return;
    if (gathering->abandoned)
        fetch_serve(session, gathering->expired);
    else
        fetch_serve_gathered(session, gathering->expired || !session->request->conn);
}

static void on_read_back(struct job *job)
{
    struct posted_read *read = container_of(job, struct posted_read, job);
    struct gathering *gathering = read->gathering;
    for (size_t i = 0; i < read->slots.count; i++) {
        struct gathered *gathered = &read->slots.items[i];
        if (gathered->watch && !gathering->abandoned) {
            verify(!gathered->part.slot->posted_watch);
            gathered->watch->slot = gathered->part.slot;
            gathered->part.slot->posted_watch = gathered->watch;
        } else if (gathered->watch) {
            cancel_watch(gathering->api, gathered->watch);
        }
    }
    if (--gathering->pending > 0)
        return;
    if (gathering->session)
        finish(gathering);
    gathering_free(gathering);
}

/* ---- on the owner ---- */

static void leave_watch(const struct posted_read *read, struct partition *partition,
                        struct gathered *gathered)
{
    gathered->watch = mem_alloc(sizeof *gathered->watch);
    *gathered->watch =
        (struct posted_watch){.watch = {.follower = gathered->query.follower, .moved = on_moved},
                              .fired = {.done = on_watch_fired},
                              .cancel = {.done = on_watch_cancelled},
                              .owner = read->owner->common->loop,
                              .from = read->gathering->api->common->loop->number,
                              .refs = 2};
    list_push(&partition->watches, &gathered->watch->watch.link);
}

static void on_read(struct job *job)
{
    struct posted_read *read = container_of(job, struct posted_read, job);
    const struct gathering *gathering = read->gathering;
    struct loop *loop = read->owner->common->loop;
    int64_t bytes = 0;
    for (size_t i = 0; i < read->slots.count; i++) {
        struct gathered *gathered = &read->slots.items[i];
        struct partition *partition = peek(read->owner, gathered);
        const struct read_result *result = &gathered->part.read;
        gathered->is_read = partition && partition->loop == loop->number;
        if (!gathered->is_read)
            continue;
        if (has_bug(BUG_POST_EPOCH_LOST))
            gathered->query.want.leader_epoch = -1;
        part_read(read->owner, partition, &gathered->query, (int32_t)(gathering->room - bytes), bytes == 0,
                  &gathered->part);
        bytes += result->slice.size;
        if (result->unproved && result->slice.size) {
            gathered->part.proof = mem_alloc(sizeof *gathered->part.proof);
            proof_begin(gathered->part.proof, partition->log, gathered->query.want.offset, &result->slice);
        }
        bool ends_poll =
            result->error || (result->slice.size && gathered->part.backlog >= gathering->min_bytes);
        if (!gathered->watched && !ends_poll)
            leave_watch(read, partition, gathered);
    }
    job->done = on_read_back;
    loop_post(loop, gathering->api->common->loop->number, job);
}

/* ---- on the session's loop, before ---- */

static struct gathering *gathering_new(struct fetch_session *session)
{
    struct gathering *gathering = mem_zalloc(sizeof *gathering);
    gathering->session = session;
    gathering->api = session->api;
    gathering->room = session_room(session);
    gathering->min_bytes = ((const struct fetch_request *)session->request->body)->min_bytes;
    return gathering;
}

static void add_slot(struct gathering *gathering, struct slot *slot, int owner)
{
    struct posted_read *read = gathering->reads[owner];
    if (!read) {
        read = gathering->reads[owner] = arena_zalloc(&gathering->arena, sizeof *read);
        read->job.done = on_read;
        read->gathering = gathering;
        read->owner = gathering->api->common->loop->loops->at[owner]->api->families.fetch;
        gathering->pending++;
    }
    struct gathered gathered = {.part = {.slot = slot, .preferred = -1},
                                .query = part_query_of(slot),
                                .topic_id = slot->topic_id,
                                .index = slot->index,
                                .watched = slot->posted_watch != NULL};
    /* The request may end first. */
    gathered.query.rack = read->slots.count ? read->slots.items[0].query.rack
                                            : arena_str(&gathering->arena, gathered.query.rack);
    slot->stale = false;
    gathering->bytes += 2 * (int64_t)sizeof gathered; /* The vector doubles. */
    vec_push(&read->slots, gathered);
}

bool fetch_gather(struct fetch_session *session, bool expired)
{
    struct loop *loop = session->api->common->loop;
    if (session->gathering) {
        session->gathering->expired |= expired;
        session->look_again = true;
        return true;
    }
    struct gathering *gathering = NULL;
    list_each(&session->ready, link) {
        struct slot *slot = container_of(link, struct slot, ready);
        const struct partition *partition = find_elsewhere(session->api, slot);
        if (!partition || slot_find_idle(slot, partition))
            continue;
        gathering = gathering ? gathering : gathering_new(session);
        add_slot(gathering, slot, partition->loop);
    }
    if (!gathering)
        return false;
    session->gathering = gathering;
    gathering->expired = expired;
    session->api->server->budget.used += gathering->bytes;
    timer_cancel(&session->api->runtime->timers, &session->request->timer);
    for (int owner = 0; owner <= loop->loops->started; owner++) {
        struct posted_read *read = gathering->reads[owner];
        for (size_t i = 0; read && i < read->slots.count; i++)
            read->slots.items[i].part.slot->gathered = &read->slots.items[i];
        if (read)
            loop_post(loop, owner, &read->job);
    }
    return true;
}
