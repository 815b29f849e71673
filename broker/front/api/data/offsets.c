/* offsets.c - ListOffsets and OffsetForLeaderEpoch: finding places in a log. */
#include "broker/core/replica/offset_lookup.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/api_common.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/common/seekers.h"
#include "broker/front/api/data/fetch_api.h"

/* Special timestamps came with versions of their own. */
static bool is_known_timestamp(int64_t timestamp, int16_t version)
{
    static const int16_t since[] = {0, 1, 1, 7, 8, 9, 11};
    return timestamp >= 0 || (timestamp >= OFFSET_PENDING && version >= since[-timestamp]);
}

static struct offset_want want_of(const struct request *request,
                                  const struct list_offsets_request_partition *asked)
{
    const struct list_offsets_request *body = request->body;
    return (struct offset_want){.timestamp = asked->timestamp,
                                .leader_epoch = asked->current_leader_epoch,
                                .replica_id = body->replica_id,
                                .committed_only = body->isolation_level == 1};
}

/* How often each partition is named. To look for a time in a log can mean to unpack a lot: that is done once.
 */
struct places {
    struct map topics;     /* Name -> number of the first one that has it, plus one. */
    struct map partitions; /* Number of the topic and of the partition -> times. */
};

/* A longer one is no topic's either, and would be hashed for each partition. */
static struct str shorten(struct str name)
{
    return (struct str){name.data, name.size > TOPIC_NAME_MAX ? TOPIC_NAME_MAX + 1 : name.size};
}

static int64_t key_of(const struct places *places, struct str topic, int32_t partition)
{
    return (int64_t)(intptr_t)map_get_str(&places->topics, shorten(topic)) << 32 | (uint32_t)partition;
}

static void note_places(const struct list_offsets_request *asked, struct places *places)
{
    if (asked->topics.count == 1 && asked->topics.items[0].partitions.count <= 1)
        return;
    for (int32_t t = 0; t < asked->topics.count; t++) {
        const struct list_offsets_request_topic *topic = &asked->topics.items[t];
        if (!map_get_str(&places->topics, shorten(topic->name)))
            map_put_str(&places->topics, shorten(topic->name), (void *)((intptr_t)t + 1));
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            int64_t key = key_of(places, topic->name, topic->partitions.items[p].partition_index);
            intptr_t times = (intptr_t)map_get_int(&places->partitions, key);
            map_put_int(&places->partitions, key, (void *)(times + 1));
        }
    }
}

/* ---- the request ---- */

/*
 * Behind a time there can be a batch that unfolds to a hundred megabytes, in each of a thousand partitions.
 * So the node looks for a few in a turn, or for one that takes long, and then after everybody else.
 */
enum { TIMES_AT_ONCE = 4, LONG_NS = 1000000, SURE_MS = 1000 };
enum { DISK_MS = 10000 }; /* A partition whose disk takes longer is left out, and the client asks again. */

struct finding {      /* In the request's arena. */
    struct list link; /* First: in api->findings. */
    struct request *request;
    struct list_offsets_response *response;
    int32_t topic, partition;     /* It goes on there. */
    bool unsure;                  /* A new leader does not know yet how much was committed. */
    bool again;                   /* It has waited for that. */
    const struct log_dir *hung;   /* It has waited for this one in vain. */
    struct posted_lookup *posted; /* For partitions of data loops; NULL: none was needed yet. */
    int64_t waiting_ms; /* Since when it waits for the data loop of the partition in hand, plus one; 0: it
                           does not. */
};

struct posted_lookup {
    struct offset_lookup lookup;
    struct finding *finding;
};

enum progress { FOUND_ALL, FOUND_SOME, FOUND_COLD, FOUND_LATE, FOUND_POSTED };

static void go_on(struct fetch_api *api, struct finding *finding);
static void await_turn(struct request *request);

static struct partition *in_hand(const struct fetch_api *api, const struct finding *finding)
{
    const struct list_offsets_request *asked = finding->request->body;
    const struct list_offsets_request_topic *topic = &asked->topics.items[finding->topic];
    return replicas_peek_named(api->replicas, topic->name,
                               topic->partitions.items[finding->partition].partition_index);
}

/* Searches in the remote store take a few round trips each, so those of the next partitions begin as well. */
static void search_ahead(struct fetch_api *api, const struct list_offsets_request_topic *topic, int32_t first)
{
    enum { AHEAD = 16 };
    for (int32_t p = first; p < topic->partitions.count && p < first + AHEAD; p++) {
        const struct list_offsets_request_partition *want = &topic->partitions.items[p];
        struct partition *partition = replicas_peek_named(api->replicas, topic->name, want->partition_index);
        if (partition && partition->tier && partition_try_pause(partition))
            tiered_search_waits(partition, want->timestamp);
    }
}

/* KIP-1075: the request's own limit for searches in the remote store. */
static bool is_overdue(const struct fetch_api *api, const struct request *request)
{
    const struct list_offsets_request *asked = request->body;
    return asked->timeout_ms > 0 && env_now(api->runtime->env) - request->arrived_ms >= asked->timeout_ms;
}

/* For the partition in hand. */
static inline enum progress put_result(struct finding *finding, int16_t error, const struct plog_time *found)
{
    struct list_offsets_response_partition *result =
        &finding->response->topics.items[finding->topic].partitions.items[finding->partition];
    bool unsure = error == KE_OFFSET_NOT_AVAILABLE;
    finding->unsure |= unsure;
    finding->waiting_ms = 0;

    result->error_code = unsure && finding->request->version < 5 ? KE_LEADER_NOT_AVAILABLE : error;
    if (!error) {
        result->offset = found->offset;
        result->timestamp = found->timestamp;
        result->leader_epoch = found->epoch;
    }
    return FOUND_ALL;
}

static enum progress give_up_disk(struct finding *finding, const struct partition *partition)
{
    finding->hung = partition->dir;
    return put_result(finding, KE_KAFKA_STORAGE_ERROR, NULL);
}

/* The data loop of the partition in hand is late, or waits for the disk. */
static enum progress wait_for_owner(struct finding *finding, const struct partition *partition)
{
    int64_t now = env_now(partition->replicas->env);
    if (!finding->waiting_ms)
        finding->waiting_ms = now + 1;
    if (now - finding->waiting_ms >= DISK_MS || partition->dir == finding->hung)
        return give_up_disk(finding, partition);
    return FOUND_LATE;
}

static bool is_never_settled(const struct request *request)
{
    (void)request;
    return false;
}

static void retry_soon(struct fetch_api *api, struct finding *finding)
{
    enum { RETRY_MS = 5 };
    static const struct seeking delay = {is_never_settled, await_turn, RETRY_MS, true};
    seek(api->common, finding->request, &delay);
}

static void on_looked_up(struct job *job)
{
    struct posted_lookup *posted = container_of(job, struct posted_lookup, lookup.job);
    struct finding *finding = posted->finding;
    struct fetch_api *api = fetch_api_of(finding->request);
    if (!finding->request->conn || api->runtime->closing) {
        request_abort(finding->request);
        return;
    }

    const struct partition *partition = in_hand(api, finding);
    if (posted->lookup.is_found) {
        put_result(finding, posted->lookup.error, &posted->lookup.found);
    } else if (!partition || wait_for_owner(finding, partition) == FOUND_LATE) {
        retry_soon(api, finding);
        return;
    }
    finding->partition++;
    go_on(api, finding);
}

static enum progress ask_owner(struct finding *finding, const struct partition *partition,
                               struct offset_want want)
{
    if (loop_is_stalled(partition->replicas->loops->at[partition->loop]))
        return wait_for_owner(finding, partition);

    if (!finding->posted)
        finding->posted = arena_alloc(&finding->request->arena, sizeof *finding->posted);
    *finding->posted = (struct posted_lookup){{.want = want, .done = on_looked_up}, finding};
    offset_lookup_post(&finding->posted->lookup, partition);
    return FOUND_POSTED;
}

static bool is_by_time(int64_t timestamp)
{
    return timestamp >= 0 || timestamp == OFFSET_MAX_TIMESTAMP;
}

/* FOUND_ALL: the partition in hand has its result. */
static enum progress find_one(struct fetch_api *api, struct finding *finding,
                              const struct list_offsets_request_topic *topic)
{
    const struct list_offsets_request_partition *asked = &topic->partitions.items[finding->partition];
    struct partition *partition = replicas_peek_named(api->replicas, topic->name, asked->partition_index);
    struct offset_want want = want_of(finding->request, asked);
    struct plog_time found = {-1, -1, -1};
    if (!is_known_timestamp(want.timestamp, finding->request->version))
        return put_result(finding, KE_UNSUPPORTED_VERSION, &found);
    if (!partition)
        return put_result(finding,
                          absent_error(image_topic(api->view->image, topic->name), asked->partition_index),
                          &found);

    if (partition->loop != CONTROL_LOOP) {
        if (offset_is_published(want.timestamp))
            return put_result(finding, partition_peek_offset(partition, &want, &found), &found);
        if (!partition->tier)
            return ask_owner(finding, partition, want);
        if (!partition_try_pause(partition)) /* Only the control loop can search in the remote store. */
            return wait_for_owner(finding, partition);
    }

    if (is_by_time(want.timestamp)) {
        int64_t now = env_now(api->runtime->env);
        if (partition->tier && !is_overdue(api, finding->request) &&
            tiered_search_waits(partition, want.timestamp)) {
            search_ahead(api, topic, finding->partition + 1);
            return FOUND_COLD;
        }
        if (partition_time_is_cold(partition, want.timestamp, now)) {
            bool waits = now - partition->warmth[WARMTH_SEARCHES].begun_ms < DISK_MS &&
                         partition->dir != finding->hung;
            return waits ? FOUND_COLD : give_up_disk(finding, partition);
        }
    }
    return put_result(finding, partition_find_offset(partition, &want, &found), &found);
}

static enum progress find_some(struct fetch_api *api, struct finding *finding)
{
    const struct list_offsets_request *asked = finding->request->body;
    int64_t begun_ns = env_now_ns(api->runtime->env);
    int times = 0;
    for (; finding->topic < asked->topics.count; finding->topic++, finding->partition = 0) {
        const struct list_offsets_request_topic *topic = &asked->topics.items[finding->topic];
        for (; finding->partition < topic->partitions.count; finding->partition++) {
            const struct list_offsets_request_partition *want = &topic->partitions.items[finding->partition];
            struct list_offsets_response_partition *result =
                &finding->response->topics.items[finding->topic].partitions.items[finding->partition];
            if (result->error_code)
                continue;
            bool by_time = is_by_time(want->timestamp);
            if (by_time && times > 0 &&
                (times == TIMES_AT_ONCE || env_now_ns(api->runtime->env) - begun_ns > LONG_NS))
                return FOUND_SOME;
            times += by_time;
            enum progress progress = find_one(api, finding, topic);
            if (progress != FOUND_ALL)
                return progress;
        }
    }
    return FOUND_ALL;
}

static bool are_sure(const struct request *request)
{
    const struct fetch_api *api = fetch_api_of(request);
    const struct list_offsets_request *asked = request->body;
    for (int32_t t = 0; t < asked->topics.count; t++)
        for (int32_t p = 0; p < asked->topics.items[t].partitions.count; p++) {
            const struct partition *partition =
                replicas_peek_named(api->replicas, asked->topics.items[t].name,
                                    asked->topics.items[t].partitions.items[p].partition_index);
            if (partition && partition_peek_unsure(partition))
                return false;
        }
    return true;
}

static bool is_warm(const struct request *request)
{
    const struct fetch_api *api = fetch_api_of(request);
    const struct partition *partition = in_hand(api, request->context);
    return !partition ||
           !(partition->warmth[WARMTH_SEARCHES].at_work || (partition->tier && partition->tier->searching));
}

static void await_turn(struct request *request)
{
    struct fetch_api *api = fetch_api_of(request);
    list_push(&api->findings, &((struct finding *)request->context)->link);
    timer_set(&api->runtime->timers, &api->finding_turn, env_now(api->runtime->env));
}

static void list_offsets(struct request *request);

/* What new leaders do not know they hear from the others in a moment. Some clients do not ask again. */
static void go_on(struct fetch_api *api, struct finding *finding)
{
    static const struct seeking ends = {are_sure, list_offsets, SURE_MS, true};
    static const struct seeking disk = {is_warm, await_turn, DISK_MS / 20, true};
    enum progress progress = find_some(api, finding);
    if (progress == FOUND_POSTED)
        return;
    if (progress == FOUND_LATE)
        retry_soon(api, finding);
    else if (progress == FOUND_SOME)
        await_turn(finding->request);
    else if (progress == FOUND_COLD)
        seek(api->common, finding->request, &disk);
    else if (finding->unsure && !finding->again)
        seek(api->common, finding->request, &ends);
    else
        request_reply(finding->request, finding->response);
}

static void take_turn(struct timer *timer)
{
    struct fetch_api *api = container_of(timer, struct fetch_api, finding_turn);
    struct finding *finding = (struct finding *)(void *)api->findings.next;
    list_unlink(&finding->link);
    if (!finding->request->conn)
        request_abort(finding->request);
    else
        go_on(api, finding);
    if (!list_empty(&api->findings))
        timer_set(&api->runtime->timers, timer, env_now(api->runtime->env));
}

void offsets_init(struct fetch_api *api)
{
    list_init(&api->findings);
    api->finding_turn.fire = take_turn;
}

void offsets_free(struct fetch_api *api)
{
    timer_cancel(&api->runtime->timers, &api->finding_turn);
    list_each_safe(&api->findings, link) {
        list_unlink(link);
        request_abort(((struct finding *)(void *)link)->request);
    }
}

static void list_offsets(struct request *request)
{
    struct fetch_api *api = fetch_api_of(request);
    struct arena *arena = &request->arena;
    const struct list_offsets_request *asked = request->body;
    struct finding *finding = arena_zalloc(arena, sizeof *finding);
    struct places places = {0};
    note_places(asked, &places);
    finding->request = request;
    finding->again = request->context != NULL;
    request->context = finding;
    finding->response = wire_new(arena, list_offsets_response);
    wire_array(arena, &finding->response->topics, list_offsets_response_topic, asked->topics.count);
    for (int32_t t = 0; t < asked->topics.count; t++) {
        const struct list_offsets_request_topic *topic = &asked->topics.items[t];
        struct list_offsets_response_topic *out = &finding->response->topics.items[t];
        out->name = topic->name;
        wire_array(arena, &out->partitions, list_offsets_response_partition, topic->partitions.count);
        int16_t refused = check_access(request, ACL_DESCRIBE, ACL_TOPIC, topic->name);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            int32_t index = topic->partitions.items[p].partition_index;
            bool again = (intptr_t)map_get_int(&places.partitions, key_of(&places, topic->name, index)) > 1;
            out->partitions.items[p] =
                (struct list_offsets_response_partition){.partition_index = index,
                                                         .error_code = refused ? refused
                                                                       : again ? KE_INVALID_REQUEST
                                                                               : KE_NONE,
                                                         .offset = -1,
                                                         .timestamp = -1,
                                                         .leader_epoch = -1,
                                                         .next_due_ms = -1,
                                                         .lag_offset = -1};
        }
    }
    map_free(&places.topics);
    map_free(&places.partitions);
    if (!str_empty(asked->share_group))
        waiting_records_describe(request, finding->response);
    go_on(api, finding);
}

void handle_list_offsets(struct fetch_api *api, struct request *request)
{
    (void)api;
    offsets_await_syncs(request, list_offsets);
}

void handle_offset_for_leader_epoch(struct fetch_api *api, struct request *request)
{
    struct arena *arena = &request->arena;
    const struct offset_for_leader_epoch_request *asked = request->body;
    struct offset_for_leader_epoch_response *response = wire_new(arena, offset_for_leader_epoch_response);
    bool of_broker = may_quietly(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
    wire_array(arena, &response->topics, offset_for_leader_epoch_response_topic, asked->topics.count);
    for (int32_t t = 0; t < asked->topics.count; t++) {
        const struct offset_for_leader_epoch_request_topic *topic = &asked->topics.items[t];
        struct offset_for_leader_epoch_response_topic *out = &response->topics.items[t];
        out->topic = topic->topic;
        wire_array(arena, &out->partitions, offset_for_leader_epoch_response_partition,
                   topic->partitions.count);
        int16_t refused = of_broker ? KE_NONE : check_access(request, ACL_DESCRIBE, ACL_TOPIC, topic->topic);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct offset_for_leader_epoch_request_partition *want = &topic->partitions.items[p];
            struct offset_for_leader_epoch_response_partition *result = &out->partitions.items[p];
            struct partition *partition = replicas_find_named(api->replicas, topic->topic, want->partition);
            struct epoch_start end = {-1, -1};
            result->partition = want->partition;
            result->error_code =
                refused ? refused
                : partition
                    ? partition_end_of_epoch(partition, want->current_leader_epoch, want->leader_epoch, &end)
                    : absent_error(image_topic(api->view->image, topic->topic), want->partition);
            result->leader_epoch = end.epoch;
            result->end_offset = end.offset;
        }
    }
    request_reply(request, response);
}
