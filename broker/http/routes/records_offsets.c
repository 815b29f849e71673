/* records_offsets.c - see records_offsets.h. */
#include "broker/http/routes/records_offsets.h"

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

void records_offsets_ask(struct rest_call *call, const struct topic *topic, bool read_committed,
                         struct records_offset *const *offsets, size_t count)
{
    struct list_offsets_request_partition *wanted = mem_alloc((count + 1) * sizeof *wanted);
    for (size_t i = 0; i < count; i++)
        offsets[i]->answer = NULL;
    for (size_t first = 0; first < count; first++) {
        if (offsets[first]->answer)
            continue;
        int32_t leader = records_leader(topic, offsets[first]->partition);
        struct list_offsets_request_topic asked = {str_of(topic->name), {wanted, 0}};
        for (size_t i = first; i < count; i++)
            if (records_leader(topic, offsets[i]->partition) == leader) {
                offsets[i]->place = asked.partitions.count++;
                wanted[offsets[i]->place] =
                    (struct list_offsets_request_partition){.partition_index = offsets[i]->partition,
                                                            .current_leader_epoch = -1,
                                                            .timestamp = offsets[i]->timestamp};
            }
        const struct list_offsets_request request = {
            .replica_id = -1, .isolation_level = read_committed, .topics = {&asked, 1}};
        struct rest_answer *answer = rest_ask(call, leader, API_LIST_OFFSETS, 7, &request);
        for (size_t i = first; i < count; i++)
            if (records_leader(topic, offsets[i]->partition) == leader)
                offsets[i]->answer = answer;
    }
    mem_free(wanted);
}

void records_offsets_take(struct records_offset *offset)
{
    const struct list_offsets_response *response = offset->answer->response;
    offset->error = records_error_of(offset->answer);
    offset->offset = -1;
    offset->answer = NULL;
    if (offset->error)
        return;
    if (response->topics.count != 1 || response->topics.items[0].partitions.count <= offset->place) {
        offset->error = KE_UNKNOWN_SERVER_ERROR;
        return;
    }
    offset->error = response->topics.items[0].partitions.items[offset->place].error_code;
    offset->offset = response->topics.items[0].partitions.items[offset->place].offset;
}
