/* produce_append.c - see produce_append.h. */
#include "broker/front/api/data/produce_append.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/common/client_activity.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/data/astray.h"
#include "broker/front/api/data/produce_validation.h"
#include "broker/front/api/data/producing.h"

enum { KEPT_MOST = 4096 }; /* Bytes of a request that are not worth dropping early. */

/* KIP-951: who leads instead, so that the client needs not ask for metadata first. */
static void hint_leaders(struct produce_api *api, struct request *request, struct produce_response *response)
{
    for (int32_t t = 0; t < response->topics.count; t++) {
        const struct produce_response_topic *topic = &response->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            struct produce_response_partition *result = &topic->partitions.items[p];
            if (result->error_code != KE_NOT_LEADER_OR_FOLLOWER)
                continue;
            const struct topic *known = topic->name.size > 0
                                            ? image_topic(api->view->image, topic->name)
                                            : image_visible_topic(api->view->image, topic->topic_id);
            const struct meta_partition *partition = topic_partition(known, result->index);
            if (!partition)
                continue;
            HINT_LEADER(api->common, request, partition, result, response);
            if (api->astray)
                astray_note(api->astray, request, partition);
        }
    }
}

static bool any_error(const struct produce_response *response)
{
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++)
            if (response->topics.items[t].partitions.items[p].error_code)
                return true;
    return false;
}

static void finish(struct producing *producing)
{
    struct request *request = producing->request;
    for (int32_t i = 0; i < producing->wait_count; i++)
        if (producing->waits[i].reviewing) {
            review_end(&producing->waits[i].reviewing->review);
            validating_end(producing->waits[i].reviewing->validating);
        }
    if (((const struct produce_request *)request->body)->acks == 0) {
        /* Nobody listens for a reply, so a closed connection is the only way to say that it failed. */
        if (any_error(producing->response)) {
            client_activity_on_response(request, producing->response);
            request_abort(request);
        } else {
            request_done(request);
        }
        return;
    }
    if (request->conn)
        hint_leaders(produce_api_of(request), request, producing->response);
    request_reply(request, producing->response);
}

/* Followers copy from the log, and a client may be a hundred megabytes ahead of them. */
static void drop_records(struct producing *producing)
{
    struct request *request = producing->request;
    struct produce_response *response = producing->response;
    if (!request->frame->data || request->frame->size <= KEPT_MOST || request->envelope)
        return;
    for (int32_t t = 0; t < response->topics.count; t++)
        response->topics.items[t].name = arena_str(&request->arena, response->topics.items[t].name);
    request_drop_bytes(request);
}

/* The time begins when all has been tried: what can be appended is, however little patience he has. */
void producing_go_on(struct producing *producing)
{
    struct request *request = producing->request;
    if (!producing->started && producing->waiting) {
        struct produce_api *api = producing_api(producing);
        int32_t patience_ms = request->conn ? ((const struct produce_request *)request->body)->timeout_ms : 0;
        request->impatient = true;
        timer_set(&api->runtime->timers, &request->timer, env_now(api->runtime->env) + patience_ms);
    }
    producing->started = true;
    if (!producing->waiting)
        finish(producing);
    else if (producing->waiting == producing->copied)
        drop_records(producing);
}

static struct produce_api *owner_of(const struct produced *produced)
{
    return produced->posted ? produced->posted->owner : producing_api(produced->producing);
}

struct partition *produced_partition(const struct produced *produced)
{
    const struct produce_api *api = owner_of(produced);
    struct partition *partition = replicas_peek(api->replicas, produced->topic_id, produced->asked->index);
    return partition && partition->loop == api->common->loop->number ? partition : NULL;
}

static void begin_wait(struct produced *produced)
{
    if (produced->posted)
        produced->posted->waits++;
    else
        produced->producing->waiting++;
}

static void end_wait(struct produced *produced)
{
    if (produced->posted) {
        posted_batch_end_wait(produced);
        return;
    }
    produced->producing->waiting--;
    producing_go_on(produced->producing);
}

static uint64_t conn_number(const struct produced *produced)
{
    if (produced->posted)
        return produced->posted->conn;

    const struct conn *conn = produced->producing->request->conn;
    return conn ? conn->number : 0;
}

/* The batch may be truncated, and this broker may lead again before it reads the next one. */
static void note_uncommitted(const struct produced *produced, int16_t error)
{
    struct offer offer = {.partition = produced_partition(produced),
                          .conn = conn_number(produced),
                          .batch = {.producer_id = produced->producer_id,
                                    .producer_epoch = produced->producer_epoch,
                                    .base_sequence = produced->sequence},
                          .was_appended = true};
    if (produced->producer_id >= 0 && offer.partition && offer.partition->log)
        refusals_note(&owner_of(produced)->refusals, &offer, error);
}

static void on_committed(struct commit_wait *wait, int16_t error)
{
    struct produced *produced = (struct produced *)(void *)wait;
    if (error) {
        produced->result->error_code = error;
        produced->result->base_offset = -1;
        note_uncommitted(produced, error);
    }
    if (!produced->posted)
        produced->producing->copied--;
    end_wait(produced);
}

bool produced_time_out(struct produced *produced)
{
    if (produced->wait.link.next)
        produced->result->error_code = KE_REQUEST_TIMED_OUT;
    else if (produced->guard.link.next)
        produced_refuse(owner_of(produced), produced, KE_REQUEST_TIMED_OUT);
    else
        return false;
    list_unlink(&produced->wait.link);
    list_unlink(&produced->guard.link);
    return true;
}

/* false: the batch is not numbered, or there is no log that could tell what its number means. */
static bool view_offer(const struct produced *produced, const struct partition *partition,
                       struct offer *offer)
{
    const struct records *records = &produced->asked->records;
    offer->partition = partition;
    offer->conn = conn_number(produced);
    offer->was_appended = false;
    return partition && partition->log && !batch_view(records->data, (size_t)records->size, &offer->batch) &&
           offer->batch.producer_id >= 0;
}

static bool is_informed(const struct produce_api *api)
{
    const struct loops *loops = api->common->loop->loops;
    return api->quorum
               ? quorum_is_fresh(api->quorum)
               : env_now(api->runtime->env) < __atomic_load_n(&loops->informed_until_ms, __ATOMIC_RELAXED);
}

/*
 * It was not appended. A producer takes a gap in its sequence for lost records and starts over, which makes
 * duplicates. But a leader that is cut off may only lack what its successor got: the producer shall look who
 * leads. And who has turned away the batch before knows where the gap comes from.
 */
void produced_refuse(struct produce_api *api, const struct produced *produced, int16_t error)
{
    struct offer offer;
    produced->result->error_code = error;
    if (!view_offer(produced, produced_partition(produced), &offer))
        return;
    if (error != KE_OUT_OF_ORDER_SEQUENCE_NUMBER)
        refusals_note(&api->refusals, &offer, error);
    else if (!is_informed(api))
        produced->result->error_code = KE_NOT_LEADER_OR_FOLLOWER;
    else
        produced->result->error_code = refusals_explain(&api->refusals, &offer);
}

void produced_explain(struct arena *arena, const struct append_result *appended,
                      struct produce_response_partition *result)
{
    result->error_message = str_of(appended->reason);
    const struct bad_records *bad = &appended->bad;
    enum { TOLD_BYTES_MAX = 16 * 1024 * 1024 }; /* After that one for each batch is enough. */
    if (bad->count == 0)
        return;
    wire_array(arena, &result->record_errors, produce_response_record_error,
               arena->total < TOLD_BYTES_MAX ? bad->count : 1);
    for (int32_t i = 0, told = 0; told < result->record_errors.count; i++)
        if (bad->marks[i / 8] >> i % 8 & 1)
            result->record_errors.items[told++] =
                (struct produce_response_record_error){bad->first + i, str_of(appended->reason)};
}

/* A client has one producer id, or a few in its life. Who brings ever new ones is not let fill the memory. */
void produced_greet(struct produce_api *api, struct conn *conn, int64_t newcomer)
{
    if (newcomer < 0 || !conn || conn->producer_id == (uint64_t)newcomer + 1)
        return;
    conn->producer_id = (uint64_t)newcomer + 1;
    conn_throttle(conn, expiry_pause_ms(api->replicas, env_now(api->runtime->env)));
}

static bool wants_all(const struct produced *produced)
{
    return ((const struct produce_request *)produced->producing->request->body)->acks == -1;
}

static int16_t produced_write(struct produced *produced, struct partition *partition,
                              struct append_result *appended)
{
    const struct produce_api *api = owner_of(produced);
    int64_t now_ms = env_now(api->runtime->env);
    struct append_how how = {.all = wants_all(produced),
                             .now_ms = now_ms,
                             .wall_ms = replicas_stamp_at(partition->replicas, now_ms),
                             .review = produced->reviewing ? &produced->reviewing->review : NULL};
    const struct records *records = &produced->asked->records;
    /* The frame is ours: the leader writes offset and epoch where the client left room for them. */
    uint8_t *data = (uint8_t *)(uintptr_t)records->data;
    struct offer offer;
    bool numbered = view_offer(produced, partition, &offer);
    produced->producer_id = numbered ? offer.batch.producer_id : -1;
    if (numbered) {
        produced->producer_epoch = offer.batch.producer_epoch;
        produced->sequence = offer.batch.base_sequence;
    }
    /* To a partition that knows nothing of a producer any of his batches could be the first. */
    if (numbered && refusals_await_another(&api->refusals, &offer)) {
        *appended = (struct append_result){0};
        return KE_OUT_OF_ORDER_SEQUENCE_NUMBER;
    }
    int16_t error = partition_write(partition, &how, data, (size_t)records->size, appended);
    if (error != KE_OUT_OF_ORDER_SEQUENCE_NUMBER || !numbered || !refusals_is_back(&api->refusals, &offer))
        return error;
    how.in_turn = true; /* Nothing that he has to write before it is still to come. */
    return partition_write(partition, &how, data, (size_t)records->size, appended);
}

static void produced_conclude(struct produced *produced, struct partition *partition, int16_t error,
                              const struct append_result *appended)
{
    struct producing *producing = produced->producing;
    struct request *request = producing->request;
    struct produce_api *api = owner_of(produced);
    struct produce_response_partition *result = produced->result;
    partition_written(partition, appended);
    traffic_count(&partition->traffic->produces, 1);
    if (error) {
        traffic_count(&partition->traffic->failed_produces, traffic_is_failure(error));
        if (produced->posted)
            produced->posted->rejected = mem_copy(appended, sizeof *appended);
        else
            produced_explain(&request->arena, appended, result);
        produced_refuse(api, produced, error);
        return;
    }
    if (produced->posted)
        produced->posted->newcomer = appended->newcomer;
    else
        produced_greet(api, request->conn, appended->newcomer);
    result->base_offset = appended->base_offset;
    result->log_append_time_ms = appended->append_time;
    result->log_start_offset = appended->start_offset;
    if (!wants_all(produced))
        return;
    produced->wait.offset = appended->wait_offset;
    produced->wait.done = on_committed;
    produced->wait.elsewhere = true;
    begin_wait(produced);
    if (!produced->posted)
        producing->copied++;
    partition_wait(partition, &produced->wait);
}

static void produced_append(struct produced *produced, struct partition *partition)
{
    struct append_result appended;
    int16_t error = produced_write(produced, partition, &appended);
    produced_conclude(produced, partition, error, &appended);
}

/* ---- transactions ---- */

/* Errors that older clients do not know to be temporary become one that they do. */
static int16_t guard_error(const struct request *request, int16_t error)
{
    switch (error) {
    case KE_CONCURRENT_TRANSACTIONS:
    case KE_NETWORK_EXCEPTION:
    case KE_COORDINATOR_LOAD_IN_PROGRESS:
    case KE_COORDINATOR_NOT_AVAILABLE:
    case KE_NOT_COORDINATOR: return KE_NOT_ENOUGH_REPLICAS;
    case KE_PRODUCER_FENCED: return KE_INVALID_PRODUCER_EPOCH;
    case KE_TRANSACTION_ABORTABLE: return request->version >= 11 ? error : KE_INVALID_TXN_STATE;
    default: return error;
    }
}

static void on_guarded(struct txn_guard *guard, int16_t error)
{
    struct produced *produced = container_of(guard, struct produced, guard);
    struct producing *producing = produced->producing;
    struct produce_api *api = owner_of(produced);
    struct partition *partition = produced_partition(produced);
    if (error) {
        produced_refuse(api, produced, guard_error(producing->request, error));
        if (produced->result->error_code != KE_NOT_ENOUGH_REPLICAS && server_may_complain(api->server))
            log_event(&api->runtime->logger, LOG_INFO, "txn",
                      "transaction verification failed; rejected the first batch of the transaction for this "
                      "partition",
                      "id=\"%.*s\" partition=%d error=%s",
                      STR_ARG(((const struct produce_request *)producing->request->body)->transactional_id),
                      produced->asked->index, kafka_error_name(error));
    } else if (!partition) {
        produced->result->error_code = KE_NOT_LEADER_OR_FOLLOWER;
    } else {
        produced_append(produced, partition);
    }
    end_wait(produced);
}

/* false: it belongs to no transaction. What is wrong with it, if anything, the log finds out. */
static bool view_writer(const struct produced *produced, struct txn_producer_id *producer)
{
    struct record_batch batch;
    if (batch_view(produced->asked->records.data, (size_t)produced->asked->records.size, &batch))
        return false;
    *producer = (struct txn_producer_id){batch.producer_id, batch.producer_epoch};
    return (batch.attributes & BATCH_TRANSACTIONAL) && batch.producer_id >= 0;
}

static int16_t check_for_txn(const struct produce_request *body)
{
    return body->acks != -1                    ? KE_INVALID_REQUIRED_ACKS
           : str_empty(body->transactional_id) ? KE_INVALID_TXN_STATE
                                               : KE_NONE;
}

/* Older clients add partitions to their transactions themselves. */
static bool adds_to_txn(const struct request *request)
{
    return request->version >= 12;
}

static bool produced_needs_guard(const struct produced *produced, const struct partition *partition)
{
    const struct request *request = produced->producing->request;
    struct txn_producer_id producer;
    return partition->log && view_writer(produced, &producer) &&
           (check_for_txn(request->body) ||
            txn_guard_needed(owner_of(produced)->common, partition, producer, !adds_to_txn(request)));
}

/* The transaction's coordinator is asked first. */
static void produced_guard(struct produced *produced, struct partition *partition)
{
    const struct request *request = produced->producing->request;
    const struct produce_request *body = request->body;
    struct txn_guard_how how = {.txn_id = body->transactional_id, .add = adds_to_txn(request)};
    produced->result->error_code = check_for_txn(body);
    if (produced->result->error_code)
        return;
    view_writer(produced, &how.producer);
    const struct txn_guard *first = produced->posted ? NULL : produced->producing->first_guard;
    if (first && (first->producer.id != how.producer.id || first->producer.epoch != how.producer.epoch)) {
        produced->result->error_code = KE_INVALID_PRODUCER_ID_MAPPING; /* A request is of one producer. */
        return;
    }
    if (!produced->posted)
        produced->producing->first_guard = &produced->guard;
    produced->guard.go = on_guarded;
    begin_wait(produced);
    txn_guard(owner_of(produced)->common, partition, &how, &produced->guard);
}

void produced_verify_and_append(struct produced *produced, struct partition *partition)
{
    if (partition->role == PARTITION_LEADER && produced_needs_guard(produced, partition))
        produced_guard(produced, partition);
    else
        produced_append(produced, partition);
}

/* ---- to the owner ---- */

/* A request is of one transactional producer, which its owners cannot check among themselves. */
static bool has_other_writer(struct produced *produced)
{
    struct producing *producing = produced->producing;
    struct txn_producer_id writer;
    if (check_for_txn(producing->request->body) || !view_writer(produced, &writer))
        return false;
    if (!producing->has_writer)
        producing->writer = writer;
    producing->has_writer = true;
    return producing->writer.id != writer.id || producing->writer.epoch != writer.epoch;
}

void produced_hand_in(struct produced *produced, struct partition *partition)
{
    const struct loop *loop = producing_api(produced->producing)->common->loop;
    if (loop->loops->started && partition->role == PARTITION_LEADER && has_other_writer(produced))
        produced->result->error_code = KE_INVALID_PRODUCER_ID_MAPPING;
    else if (partition->loop == loop->number)
        produced_verify_and_append(produced, partition);
    else
        produced_post(produced, partition, KE_NONE);
}

void produced_reject(struct produced *produced, int16_t error)
{
    struct produce_api *api = producing_api(produced->producing);
    struct partition *partition = replicas_peek(api->replicas, produced->topic_id, produced->asked->index);
    if (partition && partition->loop != api->common->loop->number)
        produced_post(produced, partition, error);
    else
        produced_refuse(api, produced, error);
}
