/*
 * txns.c - what transactional producers ask their coordinator: InitProducerId, AddPartitionsToTxn,
 * AddOffsetsToTxn, EndTxn; and what administrators ask it: DescribeTransactions. ListTransactions is in
 * txn_list.c.
 *
 * Requests that come while the last transaction is still ending wait for that, which takes a moment, instead
 * of being sent away to come back. They must find everything anew then, so each begins again from the start.
 */
#include "broker/coordinators/txn/txn.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/api_common.h"
#include "broker/front/api/common/auto_topics.h"
#include "broker/front/api/common/seekers.h"
#include "broker/front/api/common/txn_guard.h"
#include "broker/front/api/txn/txn_api.h"
#include "common/bugs.h"
#include "common/marks.h"

static int16_t find_txns(struct txn_api *api, struct str id, struct txns **txns)
{
    struct shard *shard;
    *txns = NULL;
    if (str_empty(id) || deferred_markers_own_id(id))
        return KE_INVALID_REQUEST;
    int16_t error = coordinator_find(api->coordinators, COORDINATOR_TXN, id, &shard);
    mark_if(!error && !coordinator_writable(shard), "transactions",
            "a request reaches a transaction coordinator that cannot write");
    if (!error && (!coordinator_writable(shard) || coordinator_batch_is_full(shard)))
        error = KE_COORDINATOR_NOT_AVAILABLE;
    if (!error)
        *txns = shard->state;
    return error;
}

/* PRODUCER_FENCED is younger than some versions (KIP-588). */
static int16_t in_words_of(const struct request *request, int16_t error, int16_t since)
{
    return error == KE_PRODUCER_FENCED && request->version < since ? KE_INVALID_PRODUCER_EPOCH : error;
}

/*
 * Producers give up at such an answer. Another coordinator may be in office without this one knowing, so a
 * record has to prove first that there is none.
 */
static bool is_final(int16_t error)
{
    return error && error != KE_CONCURRENT_TRANSACTIONS;
}

/* ---- InitProducerId with a transactional id ---- */

static struct init_producer_id_response *make_init_refusal(struct request *request, int16_t error)
{
    struct init_producer_id_response *response = wire_new(&request->arena, init_producer_id_response);
    response->producer_epoch = -1;
    response->error_code = in_words_of(request, error, 4);
    return response;
}

static void refuse_init(struct request *request, int16_t error)
{
    request_reply(request, make_init_refusal(request, error));
}

static void init_txn(struct request *request, int64_t fresh_id);

static void init_again(struct request *request)
{
    init_txn(request, -1);
}

static void on_fresh_id(void *context, int64_t id)
{
    mark_if(id < 0, "transactions", "no producer id is available for a transactional id");
    if (id < 0)
        refuse_init(context, KE_COORDINATOR_LOAD_IN_PROGRESS);
    else
        init_txn(context, id);
}

static void init_txn(struct request *request, int64_t fresh_id)
{
    struct txn_api *api = txn_api_of(request);
    const struct init_producer_id_request *body = request->body;
    struct txns *txns;
    struct txn *txn;
    struct txn_init init = {.id = body->transactional_id,
                            .timeout_ms = body->transaction_timeout_ms,
                            .producer_id = body->producer_id,
                            .epoch = body->producer_epoch,
                            .fresh_id = fresh_id};
    int16_t error = find_txns(api, body->transactional_id, &txns);
    if (!error && (init.timeout_ms <= 0 ||
                   init.timeout_ms > config_int(api->runtime->config, "transaction.max.timeout.ms")))
        error = KE_INVALID_TRANSACTION_TIMEOUT;
    if (!error && (init.producer_id >= 0) != (init.epoch >= 0))
        error = KE_INVALID_REQUEST;
    if (!error && !txn_find(txns, init.id) &&
        !coordinators_may_keep(api->coordinators, LASTING_TXNS, init.id.size > 256 ? 1 : 2))
        error = KE_COORDINATOR_NOT_AVAILABLE;
    if (error) {
        refuse_init(request, error);
        return;
    }
    if (fresh_id < 0 && txn_wants_id(txns, &init)) {
        take_producer_id(api, on_fresh_id, request);
        return;
    }
    error = txn_init(txns, &init, &txn);
    if (error == KE_CONCURRENT_TRANSACTIONS) {
        txn_wait_for_end(txn, request, init_again, refuse_init);
    } else if (error) {
        txn_record(txn);
        coordinator_reply(txns->shard, request, make_init_refusal(request, error));
    } else {
        struct init_producer_id_response *response = wire_new(&request->arena, init_producer_id_response);
        response->producer_id = txn->producer_id;
        response->producer_epoch = txn->epoch;
        coordinator_reply(txns->shard, request, response);
    }
}

void handle_init_transactional_id(struct request *request)
{
    init_txn(request, -1);
}

/* ---- AddPartitionsToTxn: from producers up to version 3, from the partitions' leaders since ---- */

typedef struct add_partitions_to_txn_request_transaction added;
typedef struct add_partitions_to_txn_response_results_by_transaction added_out;

static added *from_flat(const struct add_partitions_to_txn_request *body, struct arena *arena)
{
    added *one = wire_new(arena, add_partitions_to_txn_request_transaction);
    one->transactional_id = body->v3_and_below_transactional_id;
    one->producer_id = body->v3_and_below_producer_id;
    one->producer_epoch = body->v3_and_below_producer_epoch;
    wire_array(arena, &one->topics, add_partitions_to_txn_request_topic, body->v3_and_below_topics.count);
    for (int32_t t = 0; t < body->v3_and_below_topics.count; t++) {
        one->topics.items[t].name = body->v3_and_below_topics.items[t].name;
        one->topics.items[t].partitions.items = body->v3_and_below_topics.items[t].partitions.items;
        one->topics.items[t].partitions.count = body->v3_and_below_topics.items[t].partitions.count;
    }
    return one;
}

/*
 * What is said of those that would have been fine. Where a topic is not known yet all of them have to come
 * again: librdkafka gives the transaction up if it hears that some were not tried.
 */
static int16_t not_added(int16_t error_of_others)
{
    return error_of_others == KE_UNKNOWN_TOPIC_OR_PARTITION ? error_of_others : KE_OPERATION_NOT_ATTEMPTED;
}

/* An undeleted topic may still lack the marker of the producer's earlier transaction. */
static bool awaits_marker(const struct txn_api *api, const struct txn *txn, const added *asked)
{
    for (int32_t t = 0; txn->txns->deferred_count > 0 && t < asked->topics.count; t++) {
        const struct add_partitions_to_txn_request_topic *entry = &asked->topics.items[t];
        const struct topic *topic = image_topic(api->view->image, entry->name);

        for (int32_t p = 0; topic && p < entry->partitions.count; p++)
            if (deferred_markers_have(txn, topic, entry->partitions.items[p]))
                return !has_bug(BUG_MARKER_OVERTAKEN);
    }
    return false;
}

/* An error that concerns all of them; KE_NONE: each partition has its own. */
static int16_t add_or_verify(struct txn_api *api, const struct request *request, const added *asked,
                             struct txns *txns, struct arena *arena, added_out *out)
{
    struct txn *txn = txns ? txn_find(txns, asked->transactional_id) : NULL;
    struct txn_producer producer = {asked->producer_id, asked->producer_epoch};
    bool client = request->version < 4; /* What brokers ask for in his name is checked by them. */
    int16_t denied = client ? check_access(request, ACL_WRITE, ACL_TXN_ID, asked->transactional_id) : KE_NONE;
    int16_t refused = denied, unknown = KE_NONE;
    bool changed = false;
    if (!refused && txns) {
        refused = txn_check_producer(txn, &producer);
        if (!refused && awaits_marker(api, txn, asked))
            refused = KE_CONCURRENT_TRANSACTIONS;
        changed = is_final(refused);
    }
    out->transactional_id = asked->transactional_id;
    wire_array(arena, &out->topic_results, add_partitions_to_txn_response_topic_result, asked->topics.count);
    for (int pass = 0; pass < 2; pass++) /* First look whether all are known: then all are added, or none. */
        for (int32_t t = 0; t < asked->topics.count; t++) {
            const struct topic *topic = image_topic(api->view->image, asked->topics.items[t].name);
            int32_t count = asked->topics.items[t].partitions.count;
            struct add_partitions_to_txn_response_topic_result *result = &out->topic_results.items[t];
            result->name = asked->topics.items[t].name;
            int16_t hidden = KE_NONE;
            if (pass == 0) {
                wire_array(arena, &result->results_by_partition,
                           add_partitions_to_txn_response_results_by_partition, count);
                /* Only brokers put their own topics into a transaction: its markers are written there. */
                hidden = !client || denied ? denied
                         : topic_is_internal(result->name)
                             ? KE_TOPIC_AUTHORIZATION_FAILED
                             : check_access(request, ACL_WRITE, ACL_TOPIC, result->name);
            }
            for (int32_t p = 0; p < count; p++) {
                int32_t partition = asked->topics.items[t].partitions.items[p];
                int16_t *error = &result->results_by_partition.items[p].partition_error_code;
                bool exists = topic && partition >= 0 && partition < topic->partition_count &&
                              txn_means_topic(asked->topics.items[t].topic_id, topic->id);
                result->results_by_partition.items[p].partition_index = partition;
                if (pass == 0) {
                    *error = hidden    ? hidden
                             : refused ? refused
                             : exists  ? KE_NONE
                                       : KE_UNKNOWN_TOPIC_OR_PARTITION;
                    unknown = *error && !refused ? *error : unknown;
                } else if (!txns) {
                    continue; /* Somebody else coordinates it; the caller says so. */
                } else if (!refused && asked->verify_only) {
                    if (txn_has_partition(txn, result->name, partition) && txn->state == TXN_ONGOING)
                        continue;
                    *error = request->version >= 5 ? KE_TRANSACTION_ABORTABLE : KE_INVALID_TXN_STATE;
                    changed = true; /* Only a coordinator in office can write, and so say no. */
                } else if (!refused && unknown) {
                    *error = *error ? *error : not_added(unknown);
                } else if (!refused &&
                           (txn->state != TXN_ONGOING || !txn_has_partition(txn, result->name, partition))) {
                    txn_add_partition(txn, result->name, partition);
                    changed = true;
                }
            }
        }
    if (changed)
        txn_prove(txns, asked->transactional_id);
    return refused;
}

static void fill(added_out *out, int16_t error)
{
    for (int32_t t = 0; t < out->topic_results.count; t++)
        for (int32_t p = 0; p < out->topic_results.items[t].results_by_partition.count; p++)
            out->topic_results.items[t].results_by_partition.items[p].partition_error_code = error;
}

static void answer_add(struct request *request, struct add_partitions_to_txn_response *response,
                       struct shard **shards, int32_t count)
{
    if (request->version < 4) {
        const added_out *one = &response->results_by_transaction.items[0];
        wire_array(&request->arena, &response->results_by_topic_v3_and_below,
                   add_partitions_to_txn_response_results_by_topic_v3_and_below, one->topic_results.count);
        for (int32_t t = 0; t < one->topic_results.count; t++) {
            const struct add_partitions_to_txn_response_topic_result *from = &one->topic_results.items[t];
            struct add_partitions_to_txn_response_results_by_topic_v3_and_below *to =
                &response->results_by_topic_v3_and_below.items[t];
            to->name = from->name;
            wire_array(&request->arena, &to->results_by_partition,
                       add_partitions_to_txn_response_results_by_topic_v3_and_below_results_by_partition,
                       from->results_by_partition.count);
            for (int32_t p = 0; p < from->results_by_partition.count; p++)
                to->results_by_partition.items[p] =
                    (struct
                     add_partitions_to_txn_response_results_by_topic_v3_and_below_results_by_partition){
                        from->results_by_partition.items[p].partition_index,
                        in_words_of(request, from->results_by_partition.items[p].partition_error_code, 2)};
        }
    }
    coordinator_reply_all(shards, count, request, response);
}

static void add_partitions(struct request *request, bool last_try);

static void add_again(struct request *request)
{
    add_partitions(request, false);
}

static void refuse_add(struct request *request, int16_t error)
{
    (void)error; /* It finds out itself that the transaction is still ending, or that the shard has gone. */
    add_partitions(request, true);
}

static void add_partitions(struct request *request, bool last_try)
{
    struct txn_api *api = txn_api_of(request);
    const struct add_partitions_to_txn_request *body = request->body;
    struct arena *arena = &request->arena;
    struct add_partitions_to_txn_response *response = wire_new(arena, add_partitions_to_txn_response);
    bool flat = request->version < 4;
    int32_t count = flat ? 1 : body->transactions.count, shard_count = 0;
    const added *asked = flat ? from_flat(body, arena) : body->transactions.items;
    struct shard **shards = arena_alloc(arena, ((size_t)count + 1) * sizeof *shards);
    wire_array(arena, &response->results_by_transaction,
               add_partitions_to_txn_response_results_by_transaction, count);
    for (int32_t i = 0; i < count; i++) {
        added_out *out = &response->results_by_transaction.items[i];
        struct txns *txns;
        int16_t error = find_txns(api, asked[i].transactional_id, &txns);
        int16_t refused = add_or_verify(api, request, &asked[i], txns, arena, out);
        struct txn *txn =
            refused == KE_CONCURRENT_TRANSACTIONS ? txn_find(txns, asked[i].transactional_id) : NULL;
        if (txn && txn_is_ending(txn) && count == 1 && !asked[i].verify_only && !last_try) {
            txn_wait_for_end(txn, request, add_again, refuse_add);
            return;
        }
        if (error)
            fill(out, error);
        else
            shards[shard_count++] = txns->shard;
    }
    answer_add(request, response, shards, shard_count);
}

void handle_add_partitions_to_txn(struct txn_api *api, struct request *request)
{
    (void)api;
    if (request->version >= 4 && !may(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME))
        request_refuse(request, KE_CLUSTER_AUTHORIZATION_FAILED, STR_NULL);
    else
        add_partitions(request, false);
}

/* ---- AddOffsetsToTxn: the partition of __consumer_offsets that a group lives in ---- */

static void refuse_offsets(struct request *request, int16_t error)
{
    struct add_offsets_to_txn_response *response = wire_new(&request->arena, add_offsets_to_txn_response);
    response->error_code = in_words_of(request, error, 2);
    request_reply(request, response);
}

static struct str offsets_topic(const struct txn_api *api)
{
    return str_of(api->coordinators->kinds[COORDINATOR_GROUP]->topic);
}

static void add_offsets(struct request *request)
{
    struct txn_api *api = txn_api_of(request);
    const struct add_offsets_to_txn_request *body = request->body;
    const struct topic *offsets = image_topic(api->view->image, offsets_topic(api));
    struct txn_producer producer = {body->producer_id, body->producer_epoch};
    struct txns *txns;
    int16_t error = find_txns(api, body->transactional_id, &txns);
    struct txn *txn = error ? NULL : txn_find(txns, body->transactional_id);
    if (!error)
        error = txn_check_producer(txn, &producer);
    if (!error && !offsets)
        error = KE_COORDINATOR_NOT_AVAILABLE;
    if (error == KE_CONCURRENT_TRANSACTIONS) {
        txn_wait_for_end(txn, request, add_offsets, refuse_offsets);
        return;
    }
    if (error && txns) {
        struct add_offsets_to_txn_response *response = wire_new(&request->arena, add_offsets_to_txn_response);
        response->error_code = in_words_of(request, error, 2);
        txn_prove(txns, body->transactional_id);
        coordinator_reply(txns->shard, request, response);
        return;
    }
    if (error) {
        refuse_offsets(request, error);
        return;
    }
    int32_t partition = coordinator_partition(body->group_id, offsets->partition_count);
    if (txn->state != TXN_ONGOING || !txn_has_partition(txn, str_of(offsets->name), partition)) {
        txn_add_partition(txn, str_of(offsets->name), partition);
        txn_record(txn);
    }
    coordinator_reply(txns->shard, request, wire_new(&request->arena, add_offsets_to_txn_response));
}

static bool has_offsets_topic(const struct request *request)
{
    const struct txn_api *api = txn_api_of(request);
    return image_topic(api->view->image, offsets_topic(api)) != NULL;
}

/* A producer looks for the group's coordinator only after this. In a new cluster that would be the first to
 * make the topic, so he would come back here in vain for ever. Some, like KafkaJS, do not even come back. */
void handle_add_offsets_to_txn(struct txn_api *api, struct request *request)
{
    static const struct seeking topic = {has_offsets_topic, add_offsets, TOPIC_MS, false};
    struct str name = offsets_topic(api);
    if (has_offsets_topic(request)) {
        add_offsets(request);
        return;
    }
    create_missing_topics(api->common, NULL, &name, 1);
    seek(api->common, request, &topic);
}

/* ---- EndTxn ---- */

/* `txns` may be NULL. */
static void refuse_end(struct request *request, struct txns *txns, int16_t error)
{
    struct end_txn_response *response = wire_new(&request->arena, end_txn_response);
    response->error_code = in_words_of(request, error, 2);
    if (!txns || !is_final(error)) {
        request_reply(request, response);
        return;
    }
    txn_prove(txns, ((const struct end_txn_request *)request->body)->transactional_id);
    coordinator_reply(txns->shard, request, response);
}

/*
 * To be fenced is the end of a producer by librdkafka, which asks in versions up to 1. If only its time was
 * over, this word lets it abort, ask for its next epoch (KIP-360), and go on.
 */
static int16_t spare(const struct request *request, const struct txn *txn, const struct txn_end *end,
                     int16_t error)
{
    bool slow = txn && end->producer.id == txn->producer_id && end->producer.epoch == txn->last_epoch;
    return error == KE_PRODUCER_FENCED && request->version < 2 && !end->commit && slow
               ? KE_INVALID_PRODUCER_ID_MAPPING
               : error;
}

static void end_txn(struct request *request, int64_t fresh_id)
{
    struct txn_api *api = txn_api_of(request);
    const struct end_txn_request *body = request->body;
    struct txn_end end = {.producer = {body->producer_id, body->producer_epoch},
                          .commit = body->committed,
                          .raises_epoch = request->version >= 5,
                          .fresh_id = fresh_id};
    struct txns *txns;
    int16_t error = find_txns(api, body->transactional_id, &txns);
    struct txn *txn = error ? NULL : txn_find(txns, body->transactional_id);
    if (!error && !txn)
        error = KE_INVALID_PRODUCER_ID_MAPPING;
    enum txn_state before = txn ? txn->state : TXN_EMPTY;
    if (!error)
        error = spare(request, txn, &end, txn_end(txn, &end));
    if (error) {
        refuse_end(request, txns, error);
        return;
    }
    if (txn->state == before) /* That it has ended already only a coordinator in office knows. */
        txn_prove(txns, body->transactional_id);
    struct end_txn_response *response = wire_new(&request->arena, end_txn_response);
    struct txn_producer next = txn_next_producer(txn);
    response->producer_id = next.id;
    response->producer_epoch = next.epoch;
    coordinator_reply(txns->shard, request, response);
}

static void on_id_for_end(void *context, int64_t id)
{
    if (id < 0)
        refuse_end(context, NULL, KE_COORDINATOR_LOAD_IN_PROGRESS);
    else
        end_txn(context, id);
}

static void end_txn_again(struct request *request)
{
    handle_end_txn(txn_api_of(request), request);
}

void handle_end_txn(struct txn_api *api, struct request *request)
{
    const struct end_txn_request *body = request->body;
    struct txn_end end = {.producer = {body->producer_id, body->producer_epoch},
                          .raises_epoch = request->version >= 5};
    struct txns *txns;
    if (loads_first(api->common, request, COORDINATOR_TXN, body->transactional_id, end_txn_again))
        return;
    const struct txn *txn =
        find_txns(api, body->transactional_id, &txns) ? NULL : txn_find(txns, body->transactional_id);
    if (txn && txn_end_wants_id(txn, &end))
        take_producer_id(api, on_id_for_end, request);
    else
        end_txn(request, -1);
}

/* ---- administration ---- */

typedef struct describe_transactions_response_topic topic_out;

static void describe(const struct txn *txn, struct request *request,
                     struct describe_transactions_response_transaction_state *out)
{
    struct arena *arena = &request->arena;
    struct txn_partition *partition;
    struct map topics = {0}; /* Name -> its place in the answer. */
    topic_out *topic, hidden = {0};
    out->transaction_state = str_of(txn_state_name(txn->state));
    out->transaction_timeout_ms = txn->timeout_ms;
    out->transaction_start_time_ms = txn->start_ms;
    out->producer_id = txn->producer_id;
    out->producer_epoch = txn->epoch;
    wire_array(arena, &out->topics, describe_transactions_response_topic, (int32_t)txn->partitions.count);
    out->topics.count = 0;
    for (size_t at = 0; map_next(&txn->partitions, &at, &partition); topic->partitions.count++) {
        if ((topic = map_get_str(&topics, str_of(partition->topic))))
            continue;
        topic = may_describe(request, partition->topic) ? &out->topics.items[out->topics.count++] : &hidden;
        topic->topic = str_of(partition->topic);
        map_put_str(&topics, topic->topic, topic);
    }
    for (int32_t t = 0; t < out->topics.count; t++) {
        topic = &out->topics.items[t];
        topic->partitions.items = arena_alloc(arena, (size_t)topic->partitions.count * sizeof(int32_t));
        topic->partitions.count = 0;
    }
    for (size_t at = 0; map_next(&txn->partitions, &at, &partition);)
        if ((topic = map_get_str(&topics, str_of(partition->topic))) != &hidden)
            topic->partitions.items[topic->partitions.count++] = partition->partition;
    map_free(&topics);
}

void handle_describe_transactions(struct txn_api *api, struct request *request)
{
    const struct describe_transactions_request *body = request->body;
    struct arena *arena = &request->arena;
    struct describe_transactions_response *response = wire_new(arena, describe_transactions_response);
    struct shard **shards = arena_alloc(arena, ((size_t)body->transactional_ids.count + 1) * sizeof *shards);
    int32_t shard_count = 0;
    wire_array(arena, &response->transaction_states, describe_transactions_response_transaction_state,
               body->transactional_ids.count);
    for (int32_t i = 0; i < body->transactional_ids.count; i++) {
        if (request_outgrows(request))
            return;
        struct describe_transactions_response_transaction_state *out = &response->transaction_states.items[i];
        struct txns *txns;
        out->transactional_id = body->transactional_ids.items[i];
        out->error_code = check_access(request, ACL_DESCRIBE, ACL_TXN_ID, out->transactional_id);
        if (!out->error_code)
            out->error_code = find_txns(api, out->transactional_id, &txns);
        const struct txn *txn = out->error_code ? NULL : txn_find(txns, out->transactional_id);
        if (!out->error_code && !txn)
            out->error_code = KE_TRANSACTIONAL_ID_NOT_FOUND;
        if (out->error_code)
            continue;
        shards[shard_count++] = txns->shard;
        describe(txn, request, out);
    }
    coordinator_reply_all(shards, shard_count, request, response);
}
