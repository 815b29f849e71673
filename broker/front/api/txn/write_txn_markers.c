/* write_txn_markers.c - WriteTxnMarkers: a coordinator says how a transaction ended; the partitions write it
 * down. */
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/txn_guard.h"
#include "broker/front/api/txn/txn_api.h"
#include "common/bugs.h"

enum { MARKERS_MOST = 100000 }; /* That one request writes. The others have to come again. */

struct marking;

struct marked {              /* One partition that waits for its replicas. */
    struct commit_wait wait; /* First. */
    struct marking *marking;
    int16_t *error;
};

struct marking {
    struct request *request;
    struct write_txn_markers_response *response;
    int32_t waiting;
    struct sender_status *sender;
};

static void finish_one(struct marking *marking)
{
    if (--marking->waiting > 0)
        return;
    sender_status_unref(marking->sender);
    request_reply(marking->request, marking->response);
}

static void on_committed(struct commit_wait *wait, int16_t error)
{
    struct marked *marked = (struct marked *)(void *)wait;
    *marked->error = error;
    finish_one(marked->marking);
}

/* On the loop that owns the partition. */
static int16_t write_marker(struct txn_api *api, struct partition *partition,
                            const struct write_txn_markers_request_marker *marker, int64_t *end)
{
    int16_t error = partition_check_leader(partition, -1);
    *end = 0;
    if (!error && partition->mirror.phase != PHASE_LOCAL) /* It has refused the records, too. */
        return KE_NONE;
    if (!error)
        error =
            producers_check_marker(&partition->log->producers, marker->producer_id, marker->producer_epoch,
                                   marker->transaction_version >= 2, marker->coordinator_epoch);
    if (error)
        return error;
    struct buf batch = {0};
    struct append_how how = {.all = true,
                             .internal = true,
                             .now_ms = env_now(api->runtime->env),
                             .wall_ms = replicas_stamp(partition->replicas)};
    struct append_result result;
    /*
     * `cairn restore` keeps or aborts a transaction by this time, so all its markers need the same. That
     * includes a partition whose uploads begin later.
     */
    bool may_be_uploaded = partition->tier || partition->backup || partition->replicas->env->store;
    if (may_be_uploaded && marker->decision_timestamp >= 0)
        how.wall_ms = span_of(marker->decision_timestamp);
    txn_marker_write(marker->producer_id, marker->producer_epoch,
                     (struct txn_marker){marker->transaction_result, marker->coordinator_epoch}, how.wall_ms,
                     &batch);
    error = partition_append(partition, &how, batch.data, batch.size, &result);
    buf_free(&batch);
    if (error)
        return error;
    *end = has_bug(BUG_MARKER_ACKED) ? 0 : result.wait_offset;
    txn_guard_on_marker(api->common, partition, marker->producer_id);
    if (partition->internal)
        coordinators_on_marker(api->replicas->loops->at[partition->loop]->coordinators, partition,
                               marker->producer_id, marker->producer_epoch, marker->transaction_result);
    return KE_NONE;
}

/* ---- markers for the partitions of other loops ---- */

struct posted_marker { /* In the request's arena. */
    struct marked marked;
    struct job job;
    struct txn_api *api;
    const struct write_txn_markers_request_marker *marker;
    struct loop *owner;
    struct partition_key key;
    uint64_t pin;
    int32_t leader_epoch; /* Under a later one the marker might end the producer's next transaction. */
};

static void on_posted_result(struct job *job)
{
    struct posted_marker *posted = container_of(job, struct posted_marker, job);
    partition_unpin(replicas_peek(posted->api->replicas, posted->key.id, posted->key.index), posted->pin);
    finish_one(posted->marked.marking);
}

static void post_result(struct commit_wait *wait, int16_t error)
{
    struct posted_marker *posted = container_of(wait, struct posted_marker, marked.wait);
    *posted->marked.error = error;
    posted->job.done = on_posted_result;
    loop_post(posted->owner, posted->api->common->loop->number, &posted->job);
}

static void on_posted_marker(struct job *job)
{
    struct posted_marker *posted = container_of(job, struct posted_marker, job);
    struct commit_wait *wait = &posted->marked.wait;
    struct partition *partition = replicas_peek(posted->api->replicas, posted->key.id, posted->key.index);
    int16_t error = KE_NOT_LEADER_OR_FOLLOWER;
    if (partition && partition->first_number == posted->pin &&
        partition->state.leader_epoch == posted->leader_epoch &&
        !sender_has_left(posted->marked.marking->sender))
        error = write_marker(posted->api, partition, posted->marker, &wait->offset);

    if (error)
        post_result(wait, error);
    else
        partition_wait(partition, wait);
}

static void post_marker(struct txn_api *api, struct partition *partition,
                        const struct write_txn_markers_request_marker *marker, struct marked marked)
{
    /* The coordinator sends it again. Waiting would hold up all other responses on its connection. */
    struct loop *owner = api->replicas->loops->at[partition->loop];
    if (loop_hangs(owner)) {
        *marked.error = KE_REQUEST_TIMED_OUT;
        return;
    }

    struct posted_marker *posted = arena_alloc(&marked.marking->request->arena, sizeof *posted);
    *posted = (struct posted_marker){.marked = marked,
                                     .job.done = on_posted_marker,
                                     .api = api,
                                     .marker = marker,
                                     .owner = owner,
                                     .key = {partition->topic_id, partition->index},
                                     .pin = partition_pin(partition),
                                     .leader_epoch = partition->state.leader_epoch};
    posted->marked.wait.done = post_result;
    marked.marking->waiting++;
    loop_post(api->common->loop, owner->number, &posted->job);
}

/* ---- the request ---- */

/* A coordinator's markers are routine. Those of a tool end a transaction against the will of its producer. */
static void audit_marker(const struct request *request, const struct write_txn_markers_request_marker *marker,
                         const struct partition *partition)
{
    if (request->of_broker && (request->conn->sender.id || request->conn->origin == ORIGIN_NODE))
        return;

    audit_request(request, AUDIT_DATA, "transaction marker requested",
                  "resource_type=TOPIC resource=%s partition=%d producer_id=%lld result=%s", partition->topic,
                  partition->index, (long long)marker->producer_id,
                  marker->transaction_result ? "COMMIT" : "ABORT");
}

/* A coordinator names the topic's id, which also finds one that was deleted or undeleted meanwhile. */
static struct partition *find_partition(const struct txn_api *api,
                                        const struct write_txn_markers_request_topic *topic, int32_t index)
{
    return uuid_is_zero(topic->topic_id) ? replicas_peek_named(api->replicas, topic->name, index)
                                         : replicas_peek(api->replicas, topic->topic_id, index);
}

void handle_write_txn_markers(struct txn_api *api, struct request *request)
{
    const struct write_txn_markers_request *body = request->body;
    struct arena *arena = &request->arena;
    struct marking *marking = arena_zalloc(arena, sizeof *marking);
    *marking = (struct marking){request, wire_new(arena, write_txn_markers_response), 1,
                                sender_status_ref(request->conn->status)};
    bool refused = !may_quietly(request, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME) &&
                   !may(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
    wire_array(arena, &marking->response->markers, write_txn_markers_response_marker, body->markers.count);
    for (int32_t m = 0; m < body->markers.count; m++) {
        const struct write_txn_markers_request_marker *marker = &body->markers.items[m];
        struct write_txn_markers_response_marker *out = &marking->response->markers.items[m];
        out->producer_id = marker->producer_id;
        wire_array(arena, &out->topics, write_txn_markers_response_topic, marker->topics.count);
        for (int32_t t = 0; t < marker->topics.count; t++) {
            const struct write_txn_markers_request_topic *topic = &marker->topics.items[t];
            out->topics.items[t].name = topic->name;
            wire_array(arena, &out->topics.items[t].partitions, write_txn_markers_response_partition,
                       topic->partition_indexes.count);
            for (int32_t p = 0; p < topic->partition_indexes.count; p++) {
                struct write_txn_markers_response_partition *result =
                    &out->topics.items[t].partitions.items[p];
                struct partition *partition = find_partition(api, topic, topic->partition_indexes.items[p]);
                int64_t end;
                result->partition_index = topic->partition_indexes.items[p];
                if (partition && !refused && audit_is_on(&request->server->audit))
                    audit_marker(request, marker, partition);
                if (partition && partition->loop != api->common->loop->number && !refused &&
                    marking->waiting <= MARKERS_MOST) {
                    post_marker(api, partition, marker,
                                (struct marked){.marking = marking, .error = &result->error_code});
                    continue;
                }
                result->error_code = refused                           ? KE_CLUSTER_AUTHORIZATION_FAILED
                                     : marking->waiting > MARKERS_MOST ? KE_REQUEST_TIMED_OUT
                                     : partition ? write_marker(api, partition, marker, &end)
                                                 : KE_UNKNOWN_TOPIC_OR_PARTITION;
                if (result->error_code)
                    continue;
                struct marked *marked = arena_zalloc(arena, sizeof *marked);
                *marked =
                    (struct marked){{.offset = end, .done = on_committed}, marking, &result->error_code};
                marking->waiting++;
                partition_wait(partition, &marked->wait);
            }
        }
    }
    finish_one(marking);
}
