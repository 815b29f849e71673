/* produce.c - Produce: append to each partition, then wait for as many replicas as the client wants. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/common/quotas.h"
#include "broker/front/api/data/produce_append.h"
#include "broker/front/api/data/produce_review.h"
#include "broker/front/api/data/produce_validation.h"
#include "broker/front/api/data/producing.h"

static void on_timeout(struct timer *timer)
{
    struct request *request = container_of(timer, struct request, timer);
    struct producing *producing = request->context;
    producing->expired = true;
    for (int32_t i = 0; i < producing->wait_count; i++) {
        struct produced *produced = &producing->waits[i];
        if (produced->posted) {
            produced_post_timeout(produced);
        } else if (reviewing_withdraw(produced)) {
            /* What no helper has begun to look at would only keep them from what somebody still waits for. */
            produced_reject(produced, KE_REQUEST_TIMED_OUT);
            producing->waiting--;
        } else { /* Otherwise it is done, or will come to produced_resume(). */
            producing->copied -= produced->wait.link.next != NULL;
            producing->waiting -= produced_time_out(produced);
        }
    }
    producing_go_on(producing);
}

/* Consumers of that time cannot read it (KIP-110). */
static bool is_too_new(const struct request *request, const struct produce_request_partition *asked)
{
    struct record_batch batch;
    return request->version < 7 && !batch_view(asked->records.data, (size_t)asked->records.size, &batch) &&
           batch_codec(&batch) == CODEC_ZSTD;
}

static void count_batch(struct conn *conn, const struct partition *partition, int32_t size)
{
    if (!conn)
        return;

    conn->activity.current[COUNTER_PRODUCED_BYTES] += size;
    conn->activity.current[COUNTER_PRODUCED_BATCHES]++;
    activity_note_topic(&conn->activity, partition->topic_id, TOPIC_WRITTEN, conn->used_ms);
}

static void produce_one(struct produce_api *api, struct producing *producing, struct str topic_name,
                        struct uuid topic_id, const struct produce_request_partition *asked,
                        struct produce_response_partition *result)
{
    struct partition *partition = topic_name.size > 0
                                      ? replicas_peek_named(api->replicas, topic_name, asked->index)
                                      : replicas_peek(api->replicas, topic_id, asked->index);
    result->index = asked->index;
    result->base_offset = -1;
    if (!partition) {
        const struct topic *known = topic_name.size > 0 ? image_topic(api->view->image, topic_name)
                                                        : image_visible_topic(api->view->image, topic_id);
        result->error_code =
            known || topic_name.size > 0 ? absent_error(known, asked->index) : KE_UNKNOWN_TOPIC_ID;
        return;
    }
    if (topic_is_internal(str_of(partition->topic)) &&
        !str_is(producing->request->client_id, "__admin_client")) {
        result->error_code = KE_INVALID_TOPIC_EXCEPTION;
        return;
    }
    if (asked->records.size <= 0) {
        result->error_code = KE_INVALID_RECORD;
        return;
    }
    if (is_too_new(producing->request, asked)) {
        result->error_code = KE_UNSUPPORTED_COMPRESSION_TYPE;
        return;
    }
    count_batch(producing->request->conn, partition, asked->records.size);
    struct produced *produced = &producing->waits[producing->wait_count++];
    *produced = (struct produced){
        .producing = producing, .asked = asked, .result = result, .topic_id = partition->topic_id};
    produced_take(produced, partition);
}

/* An error that concerns all of it. */
static int16_t check_request(const struct produce_api *api, const struct request *request)
{
    const struct produce_request *asked = request->body;
    struct record_batch batch;
    if (asked->acks < -1 || asked->acks > 1)
        return KE_INVALID_REQUIRED_ACKS;
    for (int32_t t = 0; t < asked->topics.count && api->view->acl_rules.on; t++)
        for (int32_t p = 0; p < asked->topics.items[t].partitions.count; p++) {
            const struct records *records = &asked->topics.items[t].partitions.items[p].records;
            if (records->size > 0 && !batch_view(records->data, (size_t)records->size, &batch) &&
                (batch.attributes & BATCH_TRANSACTIONAL))
                return check_access(request, ACL_WRITE, ACL_TXN_ID, asked->transactional_id);
        }
    return KE_NONE;
}

void handle_produce(struct produce_api *api, struct request *request)
{
    struct arena *arena = &request->arena;
    const struct produce_request *asked = request->body;
    struct produce_response *response = wire_new(arena, produce_response);
    struct producing *producing = arena_zalloc(arena, sizeof *producing);
    int32_t partitions = 0;
    for (int32_t t = 0; t < asked->topics.count; t++)
        partitions += asked->topics.items[t].partitions.count;
    *producing = (struct producing){.request = request, .response = response};
    producing->waiting = 1; /* Until all has been handed in. */
    producing->waits = arena_zalloc(arena, (size_t)partitions * sizeof *producing->waits);
    request->context = producing;
    request->timer.fire = on_timeout; /* producing_go_on() sets the timer. */
    wire_array(arena, &response->topics, produce_response_topic, asked->topics.count);
    int16_t refused = check_request(api, request);
    for (int32_t t = 0; t < asked->topics.count; t++) {
        const struct produce_request_topic *topic = &asked->topics.items[t];
        struct produce_response_topic *out = &response->topics.items[t];
        out->name = topic->name;
        out->topic_id = topic->topic_id;
        wire_array(arena, &out->partitions, produce_response_partition, topic->partitions.count);
        int16_t error =
            refused ? refused : check_topic_access(request, ACL_WRITE, topic->name, topic->topic_id);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            if (!error) {
                produce_one(api, producing, topic->name, topic->topic_id, &topic->partitions.items[p],
                            &out->partitions.items[p]);
                continue;
            }
            out->partitions.items[p].index = topic->partitions.items[p].index;
            out->partitions.items[p].base_offset = -1;
            out->partitions.items[p].error_code = error;
        }
    }
    response->throttle_time_ms = throttle(api->common, request, QUOTA_PRODUCE, (double)request->frame->size);
    if (asked->acks == 0)
        throttle_pause(api->common, request, QUOTA_PRODUCE, response->throttle_time_ms);
    producing->waiting--;
    producing_go_on(producing);
}

void produce_init(struct produce_api *api)
{
    reviews_init(api);
}

void produce_free(struct produce_api *api)
{
    refusals_free(&api->refusals);
    validator_free(api->validator);
    codec_spare_free(&api->codec_spare);
}
