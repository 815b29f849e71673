/* restored.c - see restored.h. */
#include "broker/cluster/restored.h"

#include "broker/metadata/tiers.h"
#include "storage/plog.h"

#include <stdio.h>
#include <stdlib.h>

enum { HEX = 16 };

static enum err read_marker(struct log_dirs *log_dirs, const struct log_dir *dir, struct buf *why)
{
    char path[SEGMENT_PATH_MAX];
    struct buf text = {0};
    snprintf(path, sizeof path, "%s/" RESTORE_MARKER, dir->path);
    bool marked = !dir->failed && !plog_read_file(dir->disk, path, &text), interrupted = marked && !text.size;
    buf_put_u8(&text, 0);
    if (interrupted)
        buf_printf(why, "%s: a restore into this directory has not finished. Run `cairn restore` again",
                   dir->path);
    else if (marked)
        log_dirs->restored_generation = strtoull((const char *)text.data, NULL, HEX);
    buf_free(&text);
    return interrupted ? ERR_INVALID : OK;
}

enum err restored_open(struct log_dirs *log_dirs, struct buf *why)
{
    enum err err = OK;
    if (!config_bool(log_dirs->runtime->config, "remote.log.storage.system.enable"))
        return OK;
    for (size_t i = 0; !err && i < log_dirs->dirs.count; i++)
        err = read_marker(log_dirs, log_dirs->dirs.items[i], why);
    return err || !log_dirs->metadata_apart ? err : read_marker(log_dirs, log_dirs->metadata_dir, why);
}

void restored_review(struct log_dirs *log_dirs, const struct image *image)
{
    uint64_t own = log_dirs->restored_generation, other = image_tier_generations(image).ids[0];
    const char *first = image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_FIRST);
    if (!own || own == other || (first && own == strtoull(first, NULL, HEX)))
        return;
    if (!log_dirs->runtime->failed)
        log_event(
            &log_dirs->runtime->logger, LOG_ERROR, "broker",
            "shutting down because this node was restored separately from the cluster that it has joined. "
            "Empty its directories and start it like a node whose disk was replaced",
            "generation=%016llx cluster_generation=%016llx", (unsigned long long)own,
            (unsigned long long)other);
    log_dirs->runtime->failed = true;
}
