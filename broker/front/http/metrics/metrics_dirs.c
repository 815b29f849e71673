/* metrics_dirs.c - the size, free space and syncs of each log directory. */
#include "broker/base/telemetry/exposition.h"
#include "broker/core/replica/journals.h"
#include "broker/front/http/metrics/metrics.h"

#define SIZE_NAME "cairn_log_directory_size_bytes"
#define AVAILABLE_NAME "cairn_log_directory_available_bytes"
#define SYNC_NAME "cairn_log_sync_seconds"
#define ROUNDS_NAME "cairn_log_journal_writes_total"
#define WRITTEN_NAME "cairn_log_journal_written_bytes_total"

static void put_dir(struct disk *disk, const struct log_dir *dir, struct buf *sizes, struct buf *out)
{
    int64_t size, available;
    struct buf labels = {0};
    if (dir->failed || disk->ops->space(disk, dir->path, &size, &available))
        return;
    label_put(&labels, "path", str_of(dir->path));
    metric_put(sizes, SIZE_NAME, &labels, size);
    metric_put(out, AVAILABLE_NAME, &labels, available);
    buf_free(&labels);
}

static void put_sync_times(const struct sync_times *times, int64_t now_ms, struct buf *labels,
                           struct buf *out)
{
    static const double parts[] = {0.5, 0.75, 0.95, 0.99, 0.999};
    struct quantiles sum;
    sync_times_sum(times, now_ms, &sum);
    metric_put_real(out, SYNC_NAME "_sum", labels, (double)sum.sum / 1e6);
    metric_put(out, SYNC_NAME "_count", labels, (int64_t)sum.count);

    size_t size = labels->size;
    for (size_t i = 0; i < countof(parts); i++) {
        buf_printf(labels, ",quantile=\"%g\"", parts[i]);
        metric_put_real(out, SYNC_NAME, labels, (double)quantiles_at(&sum, parts[i], now_ms) / 1e6);
        labels->size = size;
    }
}

static void put_syncs(const struct admin *admin, struct buf *out)
{
    struct buf labels = {0}, rounds = {0}, written = {0};
    metric_begin(out, SYNC_NAME, "summary",
                 "Time that records wait for a journal write or a log flush; quantiles cover the last 1 to 2 "
                 "minutes");
    metric_begin(&rounds, ROUNDS_NAME, "counter", "Writes to the journal of a log directory");
    metric_begin(&written, WRITTEN_NAME, "counter", "Bytes written to the journal of a log directory");

    for (size_t i = 0; i < admin->log_dirs->dirs.count; i++) {
        const struct log_dir *dir = admin->log_dirs->dirs.items[i];
        if (dir->failed || !dir->journal)
            continue;

        labels.size = 0;
        label_put(&labels, "path", str_of(dir->path));
        put_sync_times(&dir->journal->syncs, env_now(admin->runtime->env), &labels, out);
        metric_put(&rounds, ROUNDS_NAME, &labels, dir->journal->journal.round_count);
        metric_put(&written, WRITTEN_NAME, &labels, dir->journal->journal.written_bytes);
    }

    buf_put(out, rounds.data, rounds.size);
    buf_put(out, written.data, written.size);
    buf_free(&labels);
    buf_free(&rounds);
    buf_free(&written);
}

void metrics_of_dirs(const struct admin *admin, struct buf *out)
{
    const struct log_dirs *log_dirs = admin->log_dirs;
    struct disk *disk = admin->runtime->env->disk;
    struct buf sizes = {0};
    metric_begin(&sizes, SIZE_NAME, "gauge", "Size of the file system that holds a log directory");
    metric_begin(out, AVAILABLE_NAME, "gauge", "Free space of the file system that holds a log directory");
    for (size_t i = 0; i < log_dirs->dirs.count; i++)
        put_dir(disk, log_dirs->dirs.items[i], &sizes, out);
    if (log_dirs->metadata_apart)
        put_dir(disk, log_dirs->metadata_dir, &sizes, out);
    buf_put(out, sizes.data, sizes.size);
    buf_free(&sizes);
    if (admin->runtime->roles.broker)
        put_syncs(admin, out);
}
