/*
 * lag.c - whether a topic's copy lag (metadata/copy_lag.h) holds back a partition's next upload.
 *
 * A segment may be uploaded when its latest record is older than the lag in time, or when the segments after
 * it are as large as the lag in bytes. The active segment is judged like any other, so it goes only once the
 * partition has been quiet for that long. Records that a restore has taken from the store never wait.
 *
 * THREAD: the control loop. SPEC: KIP-1241; RLMCopyTask.isEligibleForUpload() of Kafka 4.4.
 */
#include "broker/services/tier/work.h"

#include "broker/base/metadata/tiers.h"
#include "broker/core/replica/replicas.h"

static int64_t add_capped(int64_t value, int64_t more)
{
    return value > INT64_MAX - more ? INT64_MAX : value + more;
}

/* The restored cluster writes no checkpoint until these records are in the store again. */
static bool is_restored(const struct partition *partition, int64_t offset)
{
    const struct image *image = partition->replicas->settings->image;
    return image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_RESTORED) &&
           epochs_at(&partition->log->epochs, offset) < image->fresh_epoch;
}

/* The wall clock time at which the segment is old enough. One of unknown age, or from the future, is. */
static int64_t due_time(const struct partition *partition, struct segment *segment, int64_t lag_ms)
{
    struct file *file;
    if (lag_ms < 0)
        return INT64_MAX;
    if (segment_load_dates(segment, partition->log->config.index_interval_bytes))
        return 0;

    int64_t latest_ms = segment->max_timestamp;
    if (latest_ms < 0 && !segment_file(segment, false, &file))
        latest_ms = file->ops->changed_ms(file);
    return latest_ms < 0 || latest_ms > replicas_stamp(partition->replicas) ? 0
                                                                            : add_capped(latest_ms, lag_ms);
}

/* The size of the log at which enough bytes follow the segment of this number. */
static int64_t due_size(const struct plog *log, size_t number, int64_t lag_bytes)
{
    int64_t size = 0;
    if (lag_bytes < 0)
        return INT64_MAX;

    for (size_t i = 0; i <= number; i++)
        size += log->segments.items[i]->size;
    return add_capped(size, lag_bytes);
}

bool lag_holds_back(struct partition *partition, int64_t base)
{
    struct tiered *tier = partition->tier;
    struct plog *log = partition->log;
    struct copy_lag lag = {.ms = tier->lag.ms < 0 ? log->config.retention_ms : tier->lag.ms,
                           .bytes = tier->lag.bytes < 0 ? log->config.retention_bytes : tier->lag.bytes};

    tier->held_until_ms = tier->held_until_size = 0;
    if (!copy_lag_delays(lag) || base < log->start_offset || base >= log->end_offset ||
        is_restored(partition, base))
        return false;

    size_t number = plog_segment_at(log, base);
    tier->held_until_ms = due_time(partition, log->segments.items[number], lag.ms);
    tier->held_until_size = due_size(log, number, lag.bytes);
    return lag_still_holds(partition, plog_size(log));
}

bool lag_still_holds(const struct partition *partition, int64_t size)
{
    const struct tiered *tier = partition->tier;
    return size < tier->held_until_size && replicas_stamp(partition->replicas) < tier->held_until_ms;
}
