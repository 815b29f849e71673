/* metrics_dirs.c - the size and free space of the file system under each log directory. */
#include "broker/http/metrics/metrics.h"
#include "broker/telemetry/exposition.h"

#define SIZE_NAME "cairn_log_directory_size_bytes"
#define AVAILABLE_NAME "cairn_log_directory_available_bytes"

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
}
