/* traffic.c - see traffic.h. */
#include "broker/core/replica/traffic.h"

#include "common/mem.h"

struct topic_traffic *traffic_join(struct traffics *traffics, struct str topic)
{
    struct topic_traffic *traffic = map_get_str(&traffics->topics, topic);
    if (!traffic) {
        traffic = mem_zalloc(sizeof *traffic);
        map_put_str(&traffics->topics, topic, traffic);
    }
    traffic->partitions++;
    return traffic;
}

void traffic_leave(struct traffics *traffics, struct str topic)
{
    struct topic_traffic *traffic = map_get_str(&traffics->topics, topic);
    if (--traffic->partitions > 0)
        return;
    traffic_add(&traffics->gone, traffic);
    map_remove_str(&traffics->topics, topic);
    mem_free(traffic);
}

void traffic_add(struct topic_traffic *sum, const struct topic_traffic *traffic)
{
    sum->partitions += traffic->partitions;
    sum->records_in += traffic_read(&traffic->records_in);
    sum->bytes_in += traffic_read(&traffic->bytes_in);
    sum->bytes_out += traffic_read(&traffic->bytes_out);
    sum->produces += traffic_read(&traffic->produces);
    sum->fetches += traffic_read(&traffic->fetches);
    sum->failed_produces += traffic_read(&traffic->failed_produces);
    sum->failed_fetches += traffic_read(&traffic->failed_fetches);
    sum->replica_records_in += traffic_read(&traffic->replica_records_in);
    sum->replica_bytes_in += traffic_read(&traffic->replica_bytes_in);
    sum->replica_bytes_out += traffic_read(&traffic->replica_bytes_out);
}

bool traffic_is_failure(int16_t error)
{
    switch (error) {
    case KE_NONE:
    case KE_UNKNOWN_TOPIC_OR_PARTITION:
    case KE_UNKNOWN_TOPIC_ID:
    case KE_NOT_LEADER_OR_FOLLOWER:
    case KE_FENCED_LEADER_EPOCH:
    case KE_UNKNOWN_LEADER_EPOCH:
    case KE_OFFSET_OUT_OF_RANGE:
    case KE_MESSAGE_TOO_LARGE:
    case KE_RECORD_LIST_TOO_LARGE:
    case KE_CORRUPT_MESSAGE:
    case KE_KAFKA_STORAGE_ERROR: return false;
    default: return true;
    }
}
