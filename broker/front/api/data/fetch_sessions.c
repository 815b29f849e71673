/* fetch_sessions.c - see fetch_sessions.h. */
#include "broker/front/api/data/fetch_sessions.h"

#include "broker/front/api/data/fetch_posted.h"
#include "broker/front/api/data/fetch_read.h"
#include "common/bugs.h"

enum { EVICT_AFTER_MS = 120000, ASK_EVERY_MS = 100 };
enum { SHARED_MAX = 3 * DATA_LOOPS_MAX }; /* A follower's further sessions count one by one. */

void fetch_slot_ready(struct slot *slot)
{
    if (slot->is_ready)
        return;
    slot->is_ready = true;
    list_push(&slot->session->ready, &slot->ready);
}

void fetch_session_wake(struct fetch_session *session)
{
    if (session->request && !session->is_woken) {
        session->is_woken = true;
        list_push(&session->api->sessions->woken, &session->woken);
    }
}

void fetch_slot_wake(struct slot *slot)
{
    fetch_slot_ready(slot);
    fetch_session_wake(slot->session);
}

static void on_moved(struct partition_watch *watch, bool urgent)
{
    struct slot *slot = (struct slot *)(void *)watch;
    fetch_slot_ready(slot);
    if (urgent)
        fetch_session_wake(slot->session);
}

static void free_slot(struct slot *slot)
{
    slot->session->api->sessions->slot_count--;
    list_unlink(&slot->watch.link);
    list_unlink(&slot->idle.link);
    slot_cancel_watch(slot);
    list_unlink(&slot->ready);
    mem_free(slot);
}

static void count_slots(struct fetch_sessions *sessions)
{
    int64_t added = (int64_t)sessions->slot_count - (int64_t)sessions->counted_slots;
    if (!added)
        return;
    __atomic_add_fetch(&sessions->totals->slots, added, __ATOMIC_RELAXED);
    sessions->counted_slots = sessions->slot_count;
}

void fetch_session_unlist(struct fetch_session *session)
{
    struct fetch_sessions *sessions = session->api->sessions;
    if (!session->id)
        return;
    map_remove_int(&sessions->by_id, session->id);
    __atomic_sub_fetch(&sessions->cached, 1, __ATOMIC_RELAXED);
    if (!session->shared_count || __atomic_sub_fetch(session->shared_count, 1, __ATOMIC_RELAXED) == 0)
        __atomic_sub_fetch(&sessions->totals->cached, 1, __ATOMIC_RELAXED);
    session->shared_count = NULL;
    session->id = 0;
}

void fetch_session_free(struct fetch_session *session)
{
    struct slot *slot;
    fetch_gather_end(session);
    for (size_t at = 0; map_next(&session->slots, &at, &slot);)
        free_slot(slot);
    map_free(&session->slots);
    count_slots(session->api->sessions);
    list_unlink(&session->woken);
    list_unlink(&session->link);
    fetch_session_unlist(session);
    mem_free(session);
}

void fetch_session_end(struct fetch_api *api, int32_t id)
{
    struct fetch_session *session = map_get_int(&api->sessions->by_id, id);
    if (session && !session->request)
        fetch_session_free(session);
}

void fetch_init(struct fetch_api *api)
{
    api->sessions = mem_zalloc(sizeof *api->sessions);
    api->sessions->totals = &api->common->loop->loops->control.api->families.fetch->totals;
    list_init(&api->sessions->all);
    list_init(&api->sessions->woken);
    list_init(&api->sessions->proofs);
}

void fetch_free(struct fetch_api *api)
{
    fetch_proofs_free(api);
    list_each_safe(&api->sessions->all, link) {
        struct fetch_session *session = (struct fetch_session *)(void *)link;
        if (session->request)
            request_done(session->request);
        fetch_session_free(session);
    }
    map_free(&api->sessions->by_id);
    mem_free(api->sessions);
}

/* Nobody would come back to these, and they remember all partitions that the follower copies. */
void fetch_conn_closed(struct fetch_api *api, const struct conn *conn)
{
    if (!conn->copies)
        return;
    list_each_safe(&api->sessions->all, link) {
        struct fetch_session *session = (struct fetch_session *)(void *)link;
        if (session->conn != conn)
            continue;
        session->conn = NULL;
        if (session->request)
            fetch_session_unlist(session);
        else
            fetch_session_free(session);
    }
}

struct slot_key {
    struct uuid topic_id;
    int32_t index;
    uint32_t name_hash; /* Unknown topics have no id yet but must be told apart. */
};

static struct slot_key key_of(struct uuid topic_id, struct str name, int32_t index)
{
    struct slot_key key = {topic_id, index, 0};
    for (int32_t i = 0; i < name.size && i <= TOPIC_NAME_MAX && uuid_is_zero(topic_id); i++)
        key.name_hash = key.name_hash * 31 + (uint8_t)name.data[i];
    return key;
}

void fetch_session_put(struct fetch_session *session, struct str name, struct uuid topic_id,
                       const struct fetch_request_partition *asked)
{
    struct fetch_api *api = session->api;
    const struct topic *topic = name.size > 0 ? image_topic(api->view->image, name) : NULL;
    if (topic)
        topic_id = topic->id;
    struct slot_key key = key_of(topic_id, name, asked->partition);
    struct slot *slot = map_get(&session->slots, &key, sizeof key);
    if (!slot) {
        slot = mem_zalloc(sizeof *slot);
        slot->watch.moved = on_moved;
        slot->watch.follower = session->follower;
        slot->session = session;
        slot->topic_id = topic_id;
        slot->topic = name;
        slot->index = asked->partition;
        api->sessions->slot_count++;
        slot->told_watermark = slot->told_start = -2;
        map_put(&session->slots, &key, sizeof key, slot);
    }
    if (session->follower) /* It passes over what it is told of a partition that it names anew meanwhile. */
        slot->told_watermark = slot->told_start = -2;
    slot->offset = asked->fetch_offset;
    slot->start_offset = asked->log_start_offset;
    slot->leader_epoch = asked->current_leader_epoch;
    slot->last_epoch = asked->last_fetched_epoch;
    slot->max_bytes = asked->partition_max_bytes;
    slot->disk_speed = asked->disk_speed;
    fetch_slot_ready(slot);
}

void fetch_session_forget(struct fetch_session *session, const struct fetch_request *asked)
{
    for (int32_t t = 0; t < asked->forgotten.count && !has_bug(BUG_FORGOTTEN_KEPT); t++)
        for (int32_t p = 0; p < asked->forgotten.items[t].partitions.count; p++) {
            struct slot_key key = key_of(asked->forgotten.items[t].topic_id, STR_NULL,
                                         asked->forgotten.items[t].partitions.items[p]);
            struct slot *slot = map_remove(&session->slots, &key, sizeof key);
            if (slot)
                free_slot(slot);
        }
}

/* ---- the limits ---- */

struct eviction {
    struct job job;
    struct fetch_api *api;              /* The loop that is to evict. */
    const struct fetch_session *spared; /* May be NULL. */
    bool for_follower, followers_too;
    int64_t slots; /* Sessions are evicted until so many slots are free, and at least one session. */
};

/* Ends the one that was not used for the longest time. false: none has to go. */
static bool evict(struct eviction *eviction)
{
    struct fetch_api *api = eviction->api;
    struct fetch_session *session, *oldest = NULL;
    for (size_t at = 0; map_next(&api->sessions->by_id, &at, &session);)
        if (session != eviction->spared && !session->request && !session->shared_count &&
            (!session->follower || eviction->followers_too) &&
            (!oldest || session->used_ms < oldest->used_ms))
            oldest = session;
    if (!oldest || (!eviction->for_follower && env_now(api->runtime->env) - oldest->used_ms < EVICT_AFTER_MS))
        return false;
    eviction->slots -= (int64_t)oldest->slots.count;
    fetch_session_free(oldest);
    return true;
}

static void on_asked_to_evict(struct job *job)
{
    struct eviction *eviction = container_of(job, struct eviction, job);
    for (bool more = true; more;)
        more = evict(eviction) && eviction->slots > 0;
    __atomic_store_n(&eviction->api->sessions->asked, false, __ATOMIC_RELAXED);
    mem_free(eviction);
}

/* Asks the next loop that has sessions. */
static void evict_elsewhere(struct eviction eviction)
{
    struct fetch_sessions *sessions = eviction.api->sessions;
    struct loop *loop = eviction.api->common->loop;
    int64_t now = env_now(loop->env);
    if (!eviction.for_follower && now < sessions->ask_ms)
        return;
    sessions->ask_ms = now + ASK_EVERY_MS;

    for (int i = 0; i <= loop->loops->started; i++) {
        sessions->asked_loop = (sessions->asked_loop + 1) % (loop->loops->started + 1);
        eviction.api = loop->loops->at[sessions->asked_loop]->api->families.fetch;
        struct fetch_sessions *other = eviction.api->sessions;
        if (other == sessions || !__atomic_load_n(&other->cached, __ATOMIC_RELAXED) ||
            __atomic_exchange_n(&other->asked, true, __ATOMIC_RELAXED))
            continue;

        eviction.job.done = on_asked_to_evict;
        eviction.spared = NULL;
        struct eviction *posted = mem_copy(&eviction, sizeof eviction);
        loop_post(loop, sessions->asked_loop, &posted->job);
        return;
    }
}

bool fetch_session_fits(const struct fetch_session *session)
{
    struct fetch_api *api = session->api;
    count_slots(api->sessions);
    int64_t excess = __atomic_load_n(&api->sessions->totals->slots, __ATOMIC_RELAXED) * SLOT_BYTES -
                     api->server->budget.most / 8;
    if (excess <= 0 || !session->id)
        return excess <= 0;

    struct eviction eviction = {.api = api,
                                .spared = session,
                                .for_follower = session->follower,
                                .slots = (excess + SLOT_BYTES - 1) / SLOT_BYTES};
    while (eviction.slots > 0)
        if (!evict(&eviction)) {
            evict_elsewhere(eviction);
            return false;
        }
    return true;
}

/* Counts it with the other sessions of a registered broker. Yields their number with it; 0: it does not. */
static int join_follower(struct fetch_session *session, int32_t broker_id)
{
    if (!session->follower || broker_id < 0 || !image_broker(session->api->view->image, broker_id))
        return 0;

    int *count = &session->api->sessions->totals->by_follower[broker_id % FOLLOWER_COUNTS];
    int before = __atomic_load_n(count, __ATOMIC_RELAXED), after;
    do {
        if (before == SHARED_MAX)
            return 0;
        after = before + 1;
    } while (!__atomic_compare_exchange(count, &before, &after, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED));

    session->shared_count = count;
    return after;
}

/* true: the totals count the session. */
static bool make_room(struct fetch_session *session, int32_t broker_id)
{
    struct fetch_api *api = session->api;
    int64_t *cached = &api->sessions->totals->cached;
    int64_t most = config_int(api->runtime->config, "max.incremental.fetch.session.cache.slots");
    struct eviction eviction = {
        .api = api, .for_follower = session->follower, .followers_too = session->follower};
    if (most > 0 && join_follower(session, broker_id) > 1)
        return true;
    if (__atomic_add_fetch(cached, 1, __ATOMIC_RELAXED) <= most || evict(&eviction))
        return true;

    evict_elsewhere(eviction);
    if (session->shared_count) /* Its other loops may have joined already. */
        return true;
    __atomic_sub_fetch(cached, 1, __ATOMIC_RELAXED);
    return false;
}

struct fetch_session *fetch_session_new(struct fetch_api *api, const struct request *request, bool follower)
{
    const struct fetch_request *asked = request->body;
    struct fetch_session *session = mem_zalloc(sizeof *session);
    session->api = api;
    session->follower = follower;
    if (follower && request->conn) {
        session->conn = request->conn;
        request->conn->copies = true;
        request->conn->stream.worker.kind = BULK_REPLICATION;
    }
    list_init(&session->ready);
    list_push(&api->sessions->all, &session->link);
    /* Only clients that go by topic ids get one to keep: names may change their meaning meanwhile. */
    if (request->version >= 13 && asked->session_epoch == 0 && make_room(session, fetch_replica(request))) {
        do
            session->id =
                (int32_t)(prng_next(&api->runtime->prng) & INT32_MAX & ~(uint64_t)SESSION_LOOP_MASK) |
                api->common->loop->number;
        while (session->id == 0 || map_get_int(&api->sessions->by_id, session->id));
        session->epoch = 1;
        __atomic_add_fetch(&api->sessions->cached, 1, __ATOMIC_RELAXED);
        map_put_int(&api->sessions->by_id, session->id, session);
    }
    return session;
}
