/* records_offsets.c - see records_offsets.h. */
#include "broker/front/http/routes/records_offsets.h"

#include "messages.h"

int32_t records_leader(const struct topic *topic, int32_t partition)
{
    const struct meta_partition *state = topic_partition(topic, partition);
    return state ? state->leader : -1;
}

int16_t records_error_of(const struct rest_answer *answer)
{
    return !answer->err                 ? KE_NONE
           : answer->err == ERR_TIMEOUT ? KE_REQUEST_TIMED_OUT
           : answer->broker < 0         ? KE_LEADER_NOT_AVAILABLE
                                        : KE_BROKER_NOT_AVAILABLE;
}

struct offset_lookup records_lookup(struct rest_call *call, const struct topic *topic, int32_t partition)
{
    struct topic_partition_id id = {arena_str(&call->answers, str_of(topic->name)), partition};
    return offsets_lookup(id, records_leader(topic, partition));
}

void records_offsets_ask(struct rest_call *call, const struct offset_query *query, struct arena *arena,
                         struct offset_batch **pending)
{
    while (*pending)
        pending = &(*pending)->next;

    *pending = offsets_plan(query, arena);
    for (struct offset_batch *batch = *pending; batch; batch = batch->next)
        batch->context = rest_ask(call, batch->leader, API_LIST_OFFSETS, 7, &batch->request);
}

void records_offsets_take(struct offset_batch **pending)
{
    for (const struct offset_batch *batch = *pending; batch; batch = batch->next) {
        const struct rest_answer *answer = batch->context;
        for (size_t i = 0; i < batch->count; i++)
            batch->lookups[i]->error = answer->err ? records_error_of(answer) : KE_UNKNOWN_SERVER_ERROR;
        offsets_take(batch, answer->response);
    }
    *pending = NULL;
}
