/* usage.c - see usage.h. */
#include "broker/core/lifecycle/usage.h"

#include "broker/core/replica/replicas.h"
#include "common/minmax.h"

enum { PAGE_REPLICAS = 2000 }; /* About 60 KB. */

void usage_free(struct usage_pages *usage)
{
    vec_free(&usage->disks);
    vec_free(&usage->replicas);
}

void usage_on_response(struct usage_pages *usage, int32_t wanted)
{
    usage->is_wanted = wanted >= 0;
    usage->first = wanted > 0 && (size_t)wanted < usage->replicas.count ? wanted : 0;
    if (usage->first == 0)
        usage_free(usage);
}

static void measure_disks(struct usage_pages *usage, struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->dirs.count && i < BROKER_DIRECTORIES_MAX; i++) {
        const struct log_dir *dir = replicas->dirs.items[i];
        struct broker_heartbeat_request_usage_disk *disk = vec_add(&usage->disks);

        if (dir->failed ||
            dir->disk->ops->space(dir->disk, dir->path, &disk->total_bytes, &disk->usable_bytes))
            disk->total_bytes = disk->usable_bytes = -1;
        disk->freeing_bytes = moving_freeing(replicas, dir).bytes;
        disk->is_open = !dir->failed && !dir->cordoned;
        disk->is_full = dir->full;
        if (!dir->failed && dir->disk->ops->device)
            disk->device = dir->disk->ops->device(dir->disk, dir->path);
    }
}

static void measure_replicas(struct usage_pages *usage, const struct replicas *replicas)
{
    const struct partition *partition;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);) {
        size_t disk = 0;
        while (disk < replicas->dirs.count && replicas->dirs.items[disk] != partition->dir)
            disk++;
        if (!partition->log || disk >= replicas->dirs.count || disk >= BROKER_DIRECTORIES_MAX)
            continue;

        vec_push(&usage->replicas, ((struct broker_heartbeat_request_usage_replica){
                                       .topic_id = partition->topic_id,
                                       .partition_index = partition->index,
                                       .size = partition_figures(partition).size,
                                       .disk = (int8_t)disk,
                                       .is_in_sync = ids_has(&partition->state.isr, replicas->node_id)}));
    }
}

void usage_put_page(struct usage_pages *usage, struct replicas *replicas,
                    struct broker_heartbeat_request *request)
{
    if (!usage->is_wanted)
        return;

    /* A replica that grows between the two then counts twice against the disk, and never not at all. */
    if (usage->first == 0) {
        usage_free(usage);
        measure_replicas(usage, replicas);
        measure_disks(usage, replicas);
        usage->serial++;
    }

    int32_t total = (int32_t)usage->replicas.count, left = total - usage->first;
    request->usage_total = total;
    request->usage_first = usage->first;
    request->usage_serial = usage->serial;
    request->usage_disks.items = usage->disks.items;
    request->usage_disks.count = (int32_t)usage->disks.count;
    request->usage_replicas.items = total ? usage->replicas.items + usage->first : NULL;
    request->usage_replicas.count = min_of(left, PAGE_REPLICAS);
}
