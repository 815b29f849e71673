/*
 * share_state.c - how far share groups have come: InitializeShareGroupState, Read, Write, Delete and
 * ReadSummary.
 *
 * Brokers ask this of the share coordinator (share/ledger.h). One request may be about partitions that hash
 * to several of its shards; it is answered when all of them have written what it changed.
 */
#include "broker/coordinators/share/letter.h"
#include "broker/front/api/common/group_lookup.h"
#include "broker/front/api/share/share_api.h"
#include "common/bugs.h"
#include "common/marks.h"

struct answer {
    struct shard **shards; /* That had a part in it. */
    int32_t shard_count;
};

/* The ledgers that this partition belongs to, or why they cannot be asked. */
static int16_t find_ledgers(struct share_api *api, struct answer *answer, struct share_id id,
                            struct ledgers **ledgers)
{
    struct shard *shard;
    struct arena arena = {0};
    if (id.group.size > GROUP_ID_MAX)
        return KE_INVALID_REQUEST;
    int16_t error = coordinator_find(api->coordinators, COORDINATOR_SHARE, share_id_key(id, &arena), &shard);
    arena_free(&arena);
    mark_if(!error && !coordinator_writable(shard), "share-groups",
            "a request reaches a share coordinator that cannot write");
    if (!error && (!coordinator_writable(shard) || coordinator_batch_is_full(shard)))
        error = KE_COORDINATOR_NOT_AVAILABLE;
    if (error)
        return error;
    *ledgers = shard->state;
    for (int32_t i = 0; i < answer->shard_count; i++)
        if (answer->shards[i] == shard)
            return KE_NONE;
    answer->shards[answer->shard_count++] = shard;
    return KE_NONE;
}

struct errand {
    const struct wire_struct *asked, *response, *topic, *result;
    int16_t (*run)(struct ledgers *ledgers, struct share_id id, const void *asked, void *result);
};

/* See share/letter.h. */
#define CHECK_SHAPE(api)                                                                     \
    _Static_assert(sizeof(struct api##_request) == sizeof(struct share_question) &&          \
                       sizeof(struct api##_request_topic) == sizeof(struct share_topic) &&   \
                       sizeof(struct api##_response) == sizeof(struct share_answer) &&       \
                       sizeof(struct api##_response_result) == sizeof(struct share_topic) && \
                       offsetof(struct api##_request_partition, partition) == 0 &&           \
                       offsetof(struct api##_response_partition, error_code) ==              \
                           offsetof(struct share_result, error_code),                        \
                   "another shape")
#define ERRAND(api, run)                                                                        \
    {                                                                                           \
        &api##_request_partition_schema, &api##_response_schema, &api##_response_result_schema, \
            &api##_response_partition_schema, run                                               \
    }

static void run(struct share_api *api, struct request *request, const struct errand *errand)
{
    const struct share_question *body = request->body;
    struct arena *arena = &request->arena;
    struct share_answer *response = wire_make(arena, errand->response, 1);
    size_t most = api->coordinators->shards[COORDINATOR_SHARE].count + 1;
    struct answer answer = {arena_alloc(arena, most * sizeof(struct shard *)), 0};
    response->results.items = wire_make(arena, errand->topic, body->topics.count);
    response->results.count = body->topics.count;
    for (int32_t t = 0; t < body->topics.count; t++) {
        const struct share_topic *topic = &body->topics.items[t];
        struct share_topic *out = &response->results.items[t];
        out->topic_id = topic->topic_id;
        out->partitions.items = wire_make(arena, errand->result, topic->partitions.count);
        out->partitions.count = topic->partitions.count;
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const void *asked = (const char *)topic->partitions.items + (size_t)p * errand->asked->size;
            struct share_result *result =
                (void *)((char *)out->partitions.items + (size_t)p * errand->result->size);
            struct share_id id = {body->group_id, topic->topic_id, *(const int32_t *)asked};
            struct ledgers *ledgers;
            result->partition = id.partition;
            result->error_code = find_ledgers(api, &answer, id, &ledgers);
            if (!result->error_code)
                result->error_code = errand->run(ledgers, id, asked, result);
        }
    }
    while (has_bug(BUG_STATE_ACKED) && answer.shard_count > 0)
        coordinator_write(answer.shards[--answer.shard_count]);
    coordinator_reply_all(answer.shards, answer.shard_count, request, response);
}

/* ---- for one partition each ---- */

CHECK_SHAPE(initialize_share_group_state);
CHECK_SHAPE(read_share_group_state);
CHECK_SHAPE(write_share_group_state);
CHECK_SHAPE(delete_share_group_state);
CHECK_SHAPE(read_share_group_state_summary);

static int16_t begin(struct ledgers *ledgers, struct share_id id, const void *asked, void *result)
{
    const struct initialize_share_group_state_request_partition *partition = asked;
    (void)result;
    return ledger_begin(ledgers, id, partition->state_epoch, partition->start_offset);
}

static int16_t read_state(struct ledgers *ledgers, struct share_id id, const void *asked, void *result)
{
    const struct read_share_group_state_request_partition *partition = asked;
    struct read_share_group_state_response_partition *out = result;
    struct ledger *ledger;
    int16_t error = ledger_lead(ledgers, id, partition->leader_epoch, &ledger);
    if (error)
        return error;
    out->state_epoch = ledger->state_epoch;
    out->start_offset = ledger->start;
    /* The answer is encoded before the ledger can change. */
    SHARE_BATCHES_OUT(out->state_batches, ledger->batches.items, ledger->batches.count);
    return KE_NONE;
}

static int16_t write_state(struct ledgers *ledgers, struct share_id id, const void *asked, void *result)
{
    const struct write_share_group_state_request_partition *partition = asked;
    struct ledger_news news = {.state_epoch = partition->state_epoch,
                               .leader_epoch = partition->leader_epoch,
                               .start = partition->start_offset,
                               .done = partition->delivery_complete_count,
                               .batches = (const void *)partition->state_batches.items,
                               .count = (size_t)partition->state_batches.count};
    (void)result;
    return ledger_write(ledgers, id, &news);
}

static int16_t end(struct ledgers *ledgers, struct share_id id, const void *asked, void *result)
{
    (void)asked;
    (void)result;
    return ledger_end(ledgers, id);
}

static int16_t sum_up(struct ledgers *ledgers, struct share_id id, const void *asked, void *result)
{
    struct read_share_group_state_summary_response_partition *out = result;
    const struct ledger *ledger = ledger_find(ledgers, id);
    (void)asked;
    out->start_offset = ledger ? ledger->start : -1;
    out->delivery_complete_count = ledger ? ledger->done : -1;
    out->leader_epoch = ledger && ledger->leader_epoch > 0 ? ledger->leader_epoch : 0;
    out->state_epoch = ledger ? ledger->state_epoch : 0;
    return KE_NONE;
}

void handle_initialize_share_group_state(struct share_api *api, struct request *request)
{
    static const struct errand errand = ERRAND(initialize_share_group_state, begin);
    run(api, request, &errand);
}

void handle_read_share_group_state(struct share_api *api, struct request *request)
{
    static const struct errand errand = ERRAND(read_share_group_state, read_state);
    run(api, request, &errand);
}

void handle_write_share_group_state(struct share_api *api, struct request *request)
{
    static const struct errand errand = ERRAND(write_share_group_state, write_state);
    run(api, request, &errand);
}

void handle_delete_share_group_state(struct share_api *api, struct request *request)
{
    static const struct errand errand = ERRAND(delete_share_group_state, end);
    run(api, request, &errand);
}

void handle_read_share_group_state_summary(struct share_api *api, struct request *request)
{
    static const struct errand errand = ERRAND(read_share_group_state_summary, sum_up);
    run(api, request, &errand);
}
