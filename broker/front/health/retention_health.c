/* retention_health.c - what retention took from the cluster's own readers; see replica/retention_wait.h. */
#include "broker/core/replica/replicas.h"
#include "broker/front/health/node_health.h"

enum { LISTED_MAX = 10 };

static void add_loss(const struct partition *partition, struct arena *arena,
                     struct describe_node_response *response)
{
    const struct retention_wait *wait = &partition->retention_wait;
    struct buf readers = {0};
    retention_readers_print(wait->lost_readers, &readers);

    node_health_add_finding(
        arena, response,
        arena_printf(arena,
                     "broker %d was short of disk space, and removed records of %s-%d at offsets %lld to "
                     "%lld without waiting for %.*s",
                     partition->replicas->node_id, partition->topic, partition->index,
                     (long long)wait->lost_offset, (long long)wait->lost_end - 1, (int)readers.size,
                     (const char *)readers.data),
        STR("Retention and compaction wait for the cluster's own readers only while the disk has room. This "
            "is "
            "reported for an hour."),
        STR("add disk space, and repair the backup or the table if it is failing"));
    buf_free(&readers);
}

void retention_health_describe(const struct health *health, struct arena *arena,
                               struct describe_node_response *response)
{
    const struct partition *partition;
    int64_t now_ms = env_now(health->runtime->env);
    int64_t count = 0;

    for (size_t at = 0;
         health->replicas && map_next(&health->replicas->partitions, &at, (void *)&partition);) {
        const struct retention_wait *wait = &partition->retention_wait;
        bool is_recent = wait->lost_readers && now_ms - wait->lost_ms < RETENTION_LOSS_KEPT_MS;
        if (is_recent && !partition->is_deleted && ++count <= LISTED_MAX)
            add_loss(partition, arena, response);
    }

    if (count > LISTED_MAX)
        node_health_add_finding(arena, response,
                                arena_printf(arena,
                                             "broker %d has removed such records of %lld more partitions",
                                             health->runtime->id, (long long)count - LISTED_MAX),
                                STR("Only the first ones are listed."), STR("read that broker's log"));
}
