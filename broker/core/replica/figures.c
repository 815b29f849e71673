/* figures.c - see figures.h. */
#include "broker/core/replica/figures.h"

#include "broker/core/replica/backed_up.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "common/minmax.h"

#define STORE(field, value) __atomic_store_n(&out->field, value, __ATOMIC_RELEASE)
#define LOAD(field) (figures.field = __atomic_load_n(&published->field, __ATOMIC_ACQUIRE))

/* A segment that is partly uploaded counts by its share of offsets, so that no index has to be read. */
static void store_copy_lag(const struct partition *partition, struct partition_figures *out)
{
    const struct plog *log = partition->log;
    int64_t from = partition->tier ? partition->tier->state.head.end : INT64_MAX, bytes = 0, segments = 0;
    if (partition->backup)
        from = backup_end(&partition->backup->state);
    from = max_of(from, log->start_offset);

    for (size_t next = log->segments.count - 1; next > 0 && log->segments.items[next]->base > from; next--) {
        const struct segment *segment = log->segments.items[next - 1];
        int64_t end = log->segments.items[next]->base;
        double share = from > segment->base ? (double)(end - from) / (double)(end - segment->base) : 1;
        bytes += (int64_t)((double)segment->size * share);
        segments++;
    }

    STORE(copy_lag_bytes, bytes);
    STORE(copy_lag_segments, segments);
}

static void store_oldest_txn(const struct producers *producers, struct oldest_txn *out)
{
    const struct producer *producer =
        producers->open.count ? producers_find(producers, producers->open.items[0].producer_id) : NULL;
    if (producer) {
        STORE(last_ms, producer->last_ms);
        STORE(heard_ms, producer->heard_ms);
        STORE(first_offset, producer->txn_first_offset);
        STORE(producer_epoch, producer->epoch);
        STORE(coordinator_epoch, producer->coordinator_epoch);
    }
    STORE(producer_id, producer ? producer->id : -1);
}

/* What changes with each append. */
static void store_end(const struct partition *partition, struct partition_figures *out)
{
    const struct plog *log = partition->log;
    STORE(end_offset, log->end_offset);
    STORE(high_watermark, partition->isr.high_watermark);
    STORE(stable_offset, partition_stable_offset(partition));
    STORE(recovery_point, log->recovery_point);
    STORE(safe_watermark, partition_safe_watermark(partition));
    STORE(corrupt_ranges, (int64_t)log->rotten.count);
    store_oldest_txn(&log->producers, &out->oldest_txn);
}

static void store_rest(const struct partition *partition, struct partition_figures *out)
{
    const struct plog *log = partition->log;
    int64_t start = partition_start_offset(partition);
    int32_t remote_epoch = tiered_start_epoch(partition);

    STORE(latest_epoch, epochs_last(&log->epochs));
    STORE(end_epoch, epochs_at(&log->epochs, log->end_offset - 1));
    STORE(local_start_epoch, epochs_at(&log->epochs, log->start_offset));
    STORE(start_epoch, remote_epoch >= 0 ? remote_epoch : epochs_at(&log->epochs, start));
    STORE(local_start_offset, log->start_offset);
    STORE(start_offset, start);
    STORE(clean_offset, log->clean_offset);
    STORE(segments, (int64_t)log->segments.count);
    STORE(size, plog_size(log));
    store_copy_lag(partition, out);
}

/* Has the log only grown within its active segment and its epoch? */
static bool has_same_shape(const struct partition *partition)
{
    const struct partition_figures *figures = &partition->published.figures;
    struct plog *log = partition->log;
    int32_t epoch = epochs_last(&log->epochs);
    return partition->published.active_base == plog_active(log)->base &&
           figures->segments == (int64_t)log->segments.count &&
           figures->local_start_offset == log->start_offset && figures->latest_epoch == epoch &&
           figures->end_epoch == epoch && figures->clean_offset == log->clean_offset;
}

void partition_publish(struct partition *partition)
{
    struct published_figures *published = &partition->published;
    struct partition_figures *out = &published->figures;
    if (partition->loop == CONTROL_LOOP || !partition->log)
        return;

    const struct segment *active = plog_active(partition->log);
    store_end(partition, out);
    if (loops_on_data_loop(partition->replicas->loops) && has_same_shape(partition)) {
        STORE(size, published->closed_size + active->size);
        return;
    }

    store_rest(partition, out);
    published->active_base = active->base;
    published->closed_size = out->size - active->size;
}

struct partition_figures partition_figures(const struct partition *partition)
{
    const struct partition_figures *published = &partition->published.figures;
    struct partition_figures figures = {0};
    if (loops_may_use(partition->replicas->loops, partition->loop)) {
        store_end(partition, &figures);
        store_rest(partition, &figures);
        return figures;
    }

    /* The offsets are loaded in the reverse order of their stores. */
    verify(partition->loop != CONTROL_LOOP);
    LOAD(start_offset);
    LOAD(local_start_offset);
    LOAD(safe_watermark);
    LOAD(recovery_point);
    LOAD(stable_offset);
    LOAD(high_watermark);
    LOAD(end_offset);
    LOAD(clean_offset);
    LOAD(size);
    LOAD(segments);
    LOAD(copy_lag_bytes);
    LOAD(copy_lag_segments);
    LOAD(corrupt_ranges);
    LOAD(start_epoch);
    LOAD(local_start_epoch);
    LOAD(end_epoch);
    LOAD(latest_epoch);
    LOAD(oldest_txn.producer_id);
    LOAD(oldest_txn.coordinator_epoch);
    LOAD(oldest_txn.producer_epoch);
    LOAD(oldest_txn.first_offset);
    LOAD(oldest_txn.heard_ms);
    LOAD(oldest_txn.last_ms);
    return figures;
}

struct visible_offsets partition_published_offsets(const struct partition *partition)
{
    const struct partition_figures *published = &partition->published.figures;
    struct visible_offsets figures;
    LOAD(latest_epoch);
    LOAD(start_offset);
    LOAD(stable_offset);
    LOAD(high_watermark);
    return figures;
}

void figures_check(const struct partition *partition)
{
    const struct partition_figures *published = &partition->published.figures;
    const struct plog *log = partition->log;
    if (partition->loop == CONTROL_LOOP || !log || partition->is_touched || partition_dir_failed(partition))
        return;

    verify(published->start_offset == partition_start_offset(partition));
    verify(published->local_start_offset == log->start_offset);
    verify(published->stable_offset == partition_stable_offset(partition));
    verify(published->high_watermark == partition->isr.high_watermark);
    verify(published->end_offset == log->end_offset);
    verify(published->recovery_point <= log->recovery_point);
    verify(published->clean_offset <= log->clean_offset);
}
