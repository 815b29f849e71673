/*
 * fetch.c - Fetch: records for consumers and followers, by long poll and in sessions (fetch_sessions.h). A
 * request without a session gets one that ends with it: there is one way through here.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/common/quotas.h"
#include "broker/front/api/data/fetch_posted.h"
#include "broker/front/api/data/fetch_read.h"
#include "common/bugs.h"

/* ---- putting an answer together ---- */

static struct partition *partition_of(struct fetch_api *api, const struct slot *slot)
{
    return replicas_peek(api->replicas, slot->topic_id, slot->index);
}

static int16_t missing_error(const struct fetch_api *api, const struct request *request,
                             const struct slot *slot)
{
    const struct topic *topic = image_topic_by_id(api->view->image, slot->topic_id);
    return topic || request->version < 13 ? absent_error(topic, slot->index) : KE_UNKNOWN_TOPIC_ID;
}

static void drop_parts(struct part *parts, int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        const struct slot *slot = parts[i].slot;
        bool counted = parts[i].read.slice.file && slot->session->follower;
        part_drop_records(&parts[i], counted ? partition_of(slot->session->api, slot) : NULL);
    }
}

/* false: its partition is on another loop, which has not read it for this time. */
static bool read_slot(struct fetch_session *session, struct slot *slot, int32_t room, bool first,
                      struct part *part)
{
    struct fetch_api *api = session->api;
    struct partition *partition = partition_of(api, slot);
    *part = (struct part){.slot = slot, .preferred = -1};
    int16_t error = slot_check_access(slot);
    if (error || !partition) {
        slot->gathered = NULL;
        slot->idle.is_found = false;
        part->read = read_failure(error ? error : missing_error(api, session->request, slot));
    } else if (partition->loop == api->common->loop->number) {
        struct part_query query = part_query_of(slot);
        slot->gathered = NULL;
        slot->idle.is_found = false;
        slot->stale = slot->crowded_out = false;
        if (!slot->watch.link.next)
            list_push(&partition->watches, &slot->watch.link);
        part_read(api, partition, &query, room, first, part);
    } else if (slot_take_gathered(slot, part)) {
        part->traffic = partition->traffic;
        slot->crowded_out = !first &&
                            part->read.slice.size > (slot->max_bytes < room ? slot->max_bytes : room) &&
                            part->read.slice.size > 0;
        part->fills = slot->crowded_out && part->read.slice.size > room;
        if (slot->crowded_out)
            drop_parts(part, 1);
    } else if (!slot_take_idle(slot, partition, part)) {
        return false;
    }
    if (part->again_ms && part->again_ms < session->look_ms)
        session->look_ms = part->again_ms;
    return true;
}

static void fill_partition(struct arena *arena, const struct request *request, const struct part *part,
                           struct fetch_response_partition *out)
{
    const struct fetch_request *asked = request->body;
    const struct read_result *read = &part->read;
    out->partition_index = part->slot->index;
    out->error_code = read->error;
    out->high_watermark = read->high_watermark;
    out->last_stable_offset = read->stable_offset;
    out->log_start_offset = read->start_offset;
    out->preferred_read_replica = part->preferred;
    out->records =
        read->slice.size
            ? (struct records){.size = read->slice.size, .file = read->slice.file, .pos = read->slice.pos}
            : (struct records){.size = 0};
    if (read->diverged) {
        out->diverging_epoch.epoch = read->common.epoch;
        out->diverging_epoch.end_offset = read->common.offset;
    }
    out->aborted_transactions.count = asked->isolation_level == 1 ? 0 : -1;
    if (read->aborted.count) {
        wire_array(arena, &out->aborted_transactions, fetch_response_aborted_transaction,
                   (int32_t)read->aborted.count);
        for (size_t i = 0; i < read->aborted.count; i++)
            out->aborted_transactions.items[i] = (struct fetch_response_aborted_transaction){
                read->aborted.items[i].producer_id, read->aborted.items[i].first_offset};
    }
}

static void count_part(const struct part *part, bool follower)
{
    if (part->read.slice.size && !part->read.unproved) /* A proof counts what has passed it. */
        traffic_count(follower ? &part->traffic->replica_bytes_out : &part->traffic->bytes_out,
                      (uint64_t)part->read.slice.size);
    if (traffic_is_failure(part->read.error))
        traffic_count(&part->traffic->failed_fetches, 1);
}

/* A proof counts what has passed it. */
static int64_t proved_bytes(const struct part *parts, int32_t count)
{
    int64_t bytes = 0;
    for (int32_t i = 0; i < count; i++)
        bytes += parts[i].read.unproved ? 0 : parts[i].read.slice.size;
    return bytes;
}

static bool same_topic(const struct part *a, const struct part *b)
{
    struct str x = a->slot->topic,
               y = b->slot->topic; /* A name may be long, and have a million partitions. */
    return uuid_eq(a->slot->topic_id, b->slot->topic_id) &&
           ((x.data == y.data && x.size == y.size) || str_eq(x, y));
}

/*
 * A mirror takes empty responses below the high watermark for a gap that compaction has left, unless they are
 * throttled. So it gets the shortest throttle time while its records wait for a disk or the remote store.
 */
static int32_t mirror_pause_ms(const struct request *request, const struct part *parts, int32_t count)
{
    for (int32_t i = 0; i < count && !parts[i].read.slice.size; i++)
        if (!parts[i].read.error && (parts[i].read.cold || parts[i].read.remote))
            return str_is(request->client_id, MIRROR_CLIENT_ID) ? 1 : 0;
    return 0;
}

static void send(struct fetch_session *session, struct request *request, struct part *parts, int32_t count)
{
    struct fetch_api *api = session->api;
    struct arena *arena = &request->arena;
    struct fetch_response *response = wire_new(arena, fetch_response);
    response->session_id = session->id;
    response->throttle_time_ms = mirror_pause_ms(request, parts, count);
    wire_array(arena, &response->topics, fetch_response_topic, count);
    struct fetch_proofs *proofs = NULL;
    int32_t topics = 0;
    int64_t bytes = 0;
    for (int32_t i = 0; i < count; i++) {
        const struct slot *slot = parts[i].slot;
        struct fetch_response_topic *topic = &response->topics.items[topics];
        if (i > 0 && same_topic(&parts[i], &parts[i - 1])) {
            topic = &response->topics.items[topics - 1];
        } else {
            int32_t here = 1;
            while (i + here < count && same_topic(&parts[i], &parts[i + here]))
                here++;
            topics++;
            topic->topic = slot->topic;
            topic->topic_id = slot->topic_id;
            wire_array(arena, &topic->partitions, fetch_response_partition, here);
            topic->partitions.count = 0;
        }
        struct fetch_response_partition *out = &topic->partitions.items[topic->partitions.count++];
        fill_partition(arena, request, &parts[i], out);
        if (parts[i].read.unproved && parts[i].read.slice.size && request->conn)
            fetch_proofs_add(&proofs, &parts[i], out);
        const struct meta_partition *partition =
            topic_partition(image_visible_topic(api->view->image, slot->topic_id), slot->index);
        if (partition && request->conn &&
            (out->error_code == KE_NOT_LEADER_OR_FOLLOWER || out->error_code == KE_FENCED_LEADER_EPOCH))
            HINT_LEADER(api->common, request, partition, out, response);
        parts[i].slot->told_watermark = parts[i].read.high_watermark;
        parts[i].slot->told_start = parts[i].read.start_offset;
        bytes += parts[i].read.slice.size;
        if (parts[i].traffic)
            count_part(&parts[i], session->follower);
        parts[i].read.slice.file = NULL; /* Its reference goes out with the answer. */
    }
    response->topics.count = topics;
    if (api->has_rack)
        fetch_count_for_rack(api, request, proved_bytes(parts, count));
    if (!session->follower) /* He has it by then: the next time he pauses. */
        throttle(api->common, request, QUOTA_FETCH, has_bug(BUG_FETCH_UNCOUNTED) ? 0 : (double)bytes);
    session->used_ms = env_now(api->runtime->env);
    if (proofs)
        fetch_proofs_begin(proofs, request, response);
    else
        request_reply(request, response);
    session->request = NULL; /* Only now: the connection may have ended with the answer. */
    drop_parts(parts, count);
    if (!session->id)
        fetch_session_free(session);
}

static bool has_news(const struct part *part, bool full)
{
    const struct slot *slot = part->slot;
    return full || part->read.error || part->read.diverged || part->read.slice.size || part->preferred >= 0 ||
           part->read.high_watermark != slot->told_watermark || part->read.start_offset != slot->told_start;
}

/* Whoever had something comes after those for whom there was no room, or he would starve them. */
static void pass_turn(const struct part *part)
{
    const struct read_result *read = &part->read;
    if (has_bug(BUG_CROWDED_OUT) && !part->slot->session->follower && !read->slice.size)
        list_unlink(&part->slot->ready);
    if (read->error || read->diverged || (read->more && !read->slice.size))
        return;
    list_unlink(&part->slot->ready);
    part->slot->is_ready = false;
    if (read->more || part->slot->stale)
        fetch_slot_ready(part->slot);
}

/* For a disk. false: it has had its time. */
static bool hold(struct fetch_session *session, int64_t until_ms)
{
    until_ms = until_ms < session->used_ms + COLD_MS ? until_ms : session->used_ms + COLD_MS;
    if (until_ms <= env_now(session->api->runtime->env))
        return false;
    session->look_ms = until_ms;
    return true;
}

void fetch_serve_gathered(struct fetch_session *session, bool expired)
{
    struct fetch_api *api = session->api;
    struct request *request = session->request;
    const struct fetch_request *asked = request->body;
    int32_t room = session_room(session);
    bool full = asked->session_epoch <= 0,
         urgent = expired || asked->max_wait_ms <= 0 || session->slots.count == 0;
    urgent |= session->follower && session->id &&
              full; /* It cannot name more partitions until it knows the session. */
    int64_t bytes = 0, backlog = 0, awaited_ms = 0;
    int32_t count = 0;
    urgent |= session->look_ms > session->expires_ms &&
              env_now(api->runtime->env) >= session->expires_ms; /* See hold(). */
    size_t left = 0;
    session->look_ms = session->expires_ms;
    list_each(&session->ready, link)
        left++;
    struct part *parts = mem_alloc(left * sizeof *parts);
    list_each_safe(&session->ready, link) {
        if (left-- == 0)
            break;
        struct slot *slot = container_of(link, struct slot, ready);
        struct part *part = &parts[count];
        if (!read_slot(session, slot, room - (int32_t)bytes, bytes == 0, part)) {
            session->look_again = true;
            continue;
        }
        bytes += part->read.slice.size;
        backlog += part->backlog;
        awaited_ms = part->awaited_ms > awaited_ms ? part->awaited_ms : awaited_ms;
        urgent |= part->read.error && !part->hides_end;
        urgent |= part->read.diverged || part->preferred >= 0 || part->is_behind || part->fills;
        if (has_news(part, full)) {
            count++;
            continue;
        }
        pass_turn(part);
        drop_parts(part, 1);
    }
    bool held = awaited_ms && !expired && hold(session, awaited_ms);
    bool enough = bytes >= asked->min_bytes || (bytes > 0 && (backlog >= asked->min_bytes || bytes >= room));
    if (!held && (urgent || enough)) {
        for (int32_t i = 0; i < count; i++)
            pass_turn(&parts[i]);
        send(session, request, parts, count);
    } else {
        /* Whatever was found waits with the request: look at all of it again next time. In this order, since
         * Sarama forgets the first part of a topic that stands twice in an answer. */
        drop_parts(parts, count);
        timer_set(&api->runtime->timers, &request->timer, session->look_ms);
        if (session->look_again)
            fetch_session_wake(session);
        session->look_again = false;
    }
    mem_free(parts);
}

static void serve_at_once(struct fetch_session *session)
{
    fetch_gather_abandon(session);
    fetch_serve_gathered(session, true);
}

void fetch_serve(struct fetch_session *session, bool expired)
{
    if (!session->request->conn)
        serve_at_once(session);
    else if (!session->api->common->loop->loops->started || !fetch_gather(session, expired))
        fetch_serve_gathered(session, expired);
}

static void on_expired(struct timer *timer)
{
    struct fetch_session *session = container_of(timer, struct request, timer)->context;
    fetch_serve(session,
                !session->request->conn || env_now(session->api->runtime->env) >= session->expires_ms);
}

void fetch_settle(struct fetch_api *api)
{
    while (!list_empty(&api->sessions->woken)) {
        struct list *link = api->sessions->woken.next;
        struct fetch_session *session = container_of(link, struct fetch_session, woken);
        list_unlink(link);
        session->is_woken = false;
        if (session->request)
            fetch_serve(session, session->request->conn == NULL);
    }
}

static void refuse(struct request *request, int16_t error)
{
    struct fetch_response *response = wire_new(&request->arena, fetch_response);
    response->error_code = error;
    request_reply(request, response);
}

/* A consumer that had more than he may gets nothing at all, at once, and pauses (KIP-219). */
static bool is_held_back(struct fetch_session *session, struct request *request)
{
    int32_t ms = session->follower ? 0 : throttle(session->api->common, request, QUOTA_FETCH, 0);
    if (ms <= 0)
        return false;
    struct fetch_response *response = wire_new(&request->arena, fetch_response);
    bool stays = ((const struct fetch_request *)request->body)->session_epoch > 0;
    response->throttle_time_ms = ms;
    response->session_id = stays ? session->id : 0;
    if (!stays) /* He does not know of it, and opens it again. */
        fetch_session_free(session);
    request_reply(request, response);
    return true;
}

static struct fetch_session *find_session(struct fetch_api *api, struct request *request, bool follower,
                                          int16_t *error)
{
    const struct fetch_request *asked = request->body;
    *error = KE_NONE;
    struct fetch_session *session = map_get_int(&api->sessions->by_id, asked->session_id);
    bool anew = asked->session_epoch <= 0; /* 0 opens one, -1 wants none; both end an older one. */
    /* The client has something new to ask, or goes: its last question need not wait any longer. */
    if (session && session->request && (anew || session->epoch == asked->session_epoch)) {
        serve_at_once(session);
        session = map_get_int(&api->sessions->by_id, asked->session_id); /* It may have ended with that. */
    }
    if (anew) {
        if (session)
            fetch_session_free(session);
        return fetch_session_new(api, request, follower);
    }
    if (!session)
        *error = KE_FETCH_SESSION_ID_NOT_FOUND;
    else if (session->epoch != asked->session_epoch || session->request)
        *error = KE_INVALID_FETCH_SESSION_EPOCH;
    else if (request->version < 13) /* Its names would be gone with it, and the session goes on. */
        *error = KE_FETCH_SESSION_TOPIC_ID_ERROR;
    else
        session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    return *error ? NULL : session;
}

bool fetch_is_for_metadata(const struct request *request)
{
    const struct fetch_request *asked = request->body;
    return asked->topics.count == 1 && asked->topics.items[0].partitions.count == 1 &&
           (request->version < 13 ? str_is(asked->topics.items[0].topic, METADATA_TOPIC)
                                  : uuid_eq(asked->topics.items[0].topic_id, METADATA_TOPIC_ID));
}

void handle_fetch(struct fetch_api *api, struct request *request)
{
    const struct fetch_request *asked = request->body;
    bool metadata = fetch_is_for_metadata(request);
    if (request->conn->controller) {
        if (!may(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME))
            refuse(request, KE_CLUSTER_AUTHORIZATION_FAILED);
        else if (metadata)
            quorum_on_fetch(api->quorum, request);
        else
            refuse(request, KE_INVALID_REQUEST);
        return;
    }
    if (metadata && request->of_broker) {
        quorum_on_seek(api->quorum, request);
        return;
    }
    int16_t error;
    struct fetch_session *session = find_session(api, request, request->of_broker, &error);
    if (error) {
        refuse(request, error);
        return;
    }
    /* A partition that went and came back meanwhile is named in both lists: it stays. */
    fetch_session_forget(session, asked);
    for (int32_t t = 0; t < asked->topics.count; t++)
        for (int32_t p = 0; p < asked->topics.items[t].partitions.count; p++)
            fetch_session_put(session, request->version < 13 ? asked->topics.items[t].topic : STR_NULL,
                              asked->topics.items[t].topic_id, &asked->topics.items[t].partitions.items[p]);
    bool fits = fetch_session_fits(session);
    if (!fits && asked->session_epoch > 0) {
        fetch_session_free(session); /* He opens another, and gets none that stays. */
        refuse(request, KE_FETCH_SESSION_ID_NOT_FOUND);
        return;
    }
    if (!fits)
        fetch_session_unlist(session);
    if (is_held_back(session, request))
        return;
    session->request = request;
    session->look_again = false;
    if (!session->id)
        request->apart_bytes = session->slots.count * SLOT_BYTES;
    session->used_ms = env_now(api->runtime->env);
    session->expires_ms = session->used_ms + asked->max_wait_ms;
    request->context = session;
    request->timer.fire = on_expired;
    request->impatient = true;
    fetch_serve(session, false);
}
