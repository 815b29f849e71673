/*
 * astray.c - a producer that keeps writing to a former leader hears once that there is none.
 *
 * WHY. Without leader epochs (KIP-320) a client cannot tell old metadata from new, and brokers cannot order
 * what they say on different connections. When librdkafka 2.0 gets an old answer between two new ones, it
 * takes the former leader for a preferred replica, and stays with it for as long as it is told of the same
 * leader: its records time out. Any change sets it free, and LEADER_NOT_AVAILABLE is one that all clients
 * answer by asking again.
 *
 *     refused --refused again, STUBBORN_MS later, in the same epoch--> astray --Metadata--> forgotten
 */
#include "broker/front/api/data/astray.h"

enum { STUBBORN_MS = 1000, KEPT_MS = 30000, KEPT_MAX = 4096 };
enum { PRODUCE_VERSION_MAX = 7, METADATA_VERSION_MAX = 6 }; /* Of clients that know no epochs. */

struct astray_key {
    uint64_t conn;
    struct uuid topic_id;
    int32_t index, leader_epoch;
};

struct astray {
    int64_t first_ms, last_ms; /* When he was refused. */
};

static struct astray_key key_of(const struct conn *conn, const struct meta_partition *partition)
{
    return (struct astray_key){conn->number, partition->topic_id, partition->index, partition->leader_epoch};
}

/* The young stay: if very many went astray at once, none would be remembered until its time has come. */
static bool make_room(struct map *all, int64_t now_ms)
{
    struct str key;
    struct astray *oldest;
    for (size_t at = 0; map_next_key(all, &at, &key, &oldest) && now_ms - oldest->first_ms > KEPT_MS;)
        mem_free(map_remove_str(all, key));
    return all->count < KEPT_MAX;
}

bool astray_may_concern(const struct request *produce)
{
    return produce->version <= PRODUCE_VERSION_MAX;
}

void astray_note(struct astray_producers *producers, const struct request *produce,
                 const struct meta_partition *partition)
{
    if (!astray_may_concern(produce) || partition->leader < 0 || partition->leader == producers->runtime->id)
        return;
    int64_t now = env_now(producers->runtime->env);
    produce->conn->astray = true;
    struct astray_key key = key_of(produce->conn, partition);
    struct astray *astray = map_get(&producers->all, &key, sizeof key);
    if (astray)
        astray->last_ms = now;
    else if (make_room(&producers->all, now))
        map_put(&producers->all, &key, sizeof key, mem_copy(&(struct astray){now, now}, sizeof *astray));
}

void astray_redirect(struct astray_producers *producers, const struct request *metadata,
                     const struct topic *topic, struct metadata_response_topic *out)
{
    for (int32_t i = 0; metadata->version <= METADATA_VERSION_MAX && i < topic->partition_count; i++) {
        struct astray_key key = key_of(metadata->conn, &topic->partitions[i]);
        const struct astray *astray = map_get(&producers->all, &key, sizeof key);
        if (!astray || astray->last_ms - astray->first_ms < STUBBORN_MS)
            continue;
        mem_free(map_remove(&producers->all, &key, sizeof key));
        out->partitions.items[i].leader_id = -1;
        out->partitions.items[i].error_code = KE_LEADER_NOT_AVAILABLE;
        if (server_may_complain(producers->server))
            log_event(&producers->runtime->logger, LOG_INFO, "net",
                      "a producer keeps sending to a former leader; returning LEADER_NOT_AVAILABLE to make "
                      "it refresh its metadata",
                      "peer=%s topic=%s partition=%d", metadata->conn->peer, topic->name, i);
    }
}

void astray_free(struct astray_producers *producers)
{
    map_free_with_values(&producers->all);
}
