/* restored.c - see restored.h. */
#include "broker/core/cluster/restored.h"

#include "broker/base/metadata/tiers.h"
#include "storage/plog.h"

#include <stdio.h>
#include <stdlib.h>

enum { DECIMAL = 10, HEX = 16 };

/* The log directories, then the metadata's if it has its own; NULL after the last. */
static const struct log_dir *dir_at(const struct log_dirs *log_dirs, size_t index)
{
    if (index < log_dirs->dirs.count)
        return log_dirs->dirs.items[index];
    return index == log_dirs->dirs.count && log_dirs->metadata_apart ? log_dirs->metadata_dir : NULL;
}

static enum err read_marker(struct log_dirs *log_dirs, const struct log_dir *dir, size_t *found,
                            struct buf *why)
{
    char path[SEGMENT_PATH_MAX];
    struct buf text = {0};
    snprintf(path, sizeof path, "%s/" RESTORE_MARKER, dir->path);
    bool marked = !dir->failed && !plog_read_file(dir->disk, path, &text), interrupted = marked && !text.size;
    buf_put_u8(&text, 0);
    if (interrupted)
        buf_printf(
            why,
            "%s: a restore into this directory has not finished. Repeat the same `cairn restore` command",
            dir->path);
    else if (marked)
        log_dirs->restored_generation = strtoull((const char *)text.data, NULL, HEX);
    *found += marked;
    buf_free(&text);
    return interrupted ? ERR_INVALID : OK;
}

/* With the same mistake on every node, the partitions of the missing directory would begin empty. */
static enum err check_complete(const struct log_dir *dir, size_t found, struct buf *why)
{
    char path[SEGMENT_PATH_MAX];
    struct buf text = {0};
    snprintf(path, sizeof path, "%s/" RESTORE_DIRECTORIES, dir->path);

    enum err err = dir->failed ? ERR_MISSING : plog_read_file(dir->disk, path, &text);
    buf_put_u8(&text, 0);
    size_t filled = strtoul((const char *)text.data, NULL, DECIMAL);
    buf_free(&text);
    if (err == ERR_MISSING)
        return OK;

    if (!err && found < filled) {
        buf_printf(
            why,
            "log.dirs and metadata.log.dir have only %zu of the %zu directories that `cairn restore` has "
            "filled; %s lists them. Correct the config, or mount the disk. To start without their "
            "records, delete that file in each directory",
            found, filled, path);
        return ERR_INVALID;
    }

    err = err ? err : dir->disk->ops->remove(dir->disk, path);
    if (err)
        buf_printf(why, "cannot read and delete %s: %s. Check the disk and the file's owner", path,
                   err_text(err));
    return err;
}

enum err restored_open(struct log_dirs *log_dirs, struct buf *why)
{
    enum err err = OK;
    size_t found = 0;
    if (!config_bool(log_dirs->runtime->config, "remote.log.storage.system.enable"))
        return OK;

    for (size_t i = 0; !err && dir_at(log_dirs, i); i++)
        err = read_marker(log_dirs, dir_at(log_dirs, i), &found, why);
    for (size_t i = 0; !err && found && dir_at(log_dirs, i); i++)
        err = check_complete(dir_at(log_dirs, i), found, why);
    return err;
}

bool restored_differs(uint64_t generation, const struct image *image)
{
    const char *first = image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_FIRST);
    return generation && generation != image_tier_generations(image).ids[0] &&
           !(first && generation == strtoull(first, NULL, HEX));
}

void restored_review(struct log_dirs *log_dirs, const struct image *image)
{
    uint64_t own = log_dirs->restored_generation, other = image_tier_generations(image).ids[0];
    if (!restored_differs(own, image))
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
