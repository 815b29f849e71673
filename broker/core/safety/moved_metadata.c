/*
 * moved_metadata.c - a node keeps its directory id in the quorum when its metadata log moves to another disk.
 *
 * WHY. A voter is known by the directory that holds its log and its vote. An operator who gives the metadata
 * a disk of its own moves `__cluster_metadata-0`, which has both, so the voter has lost nothing.
 *
 * The file `committed-batch` in there is valid only with the id that it was written under. If that is an id
 * that this node has had, the new directory records it in meta.properties and goes by it in the quorum. A log
 * that was copied from another node, or that a replacement has fetched, is valid with no such id.
 *
 * THREAD: the control loop, before the node runs.
 */
#include "broker/core/cluster/dirs.h"
#include "broker/core/safety/safety.h"
#include "common/bugs.h"

#include <stdio.h>

static void locate(const struct log_dir *dir, const char *file, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/" METADATA_TOPIC "-0/%s", dir->path, file);
}

static bool has_metadata(const struct log_dir *dir)
{
    char path[SEGMENT_PATH_MAX];
    locate(dir, "quorum-state", path);
    return !dir->failed && !path_is_gone(dir->disk, path);
}

static bool was_written_under(const struct log_dir *dir, struct uuid id)
{
    char path[SEGMENT_PATH_MAX];
    locate(dir, COMMITTED_BATCH_FILE, path);
    return batch_mark_read(dir->disk, path, id).offset >= 0;
}

static struct uuid find_id(const struct quorum *quorum)
{
    const struct log_dirs *log_dirs = quorum->log_dirs;
    const struct log_dir *dir = log_dirs->metadata_dir;
    if (has_bug(BUG_MOVE_UNPROVED) && !uuid_is_zero(quorum_state_own_directory(quorum)))
        return quorum_state_own_directory(quorum);
    if (was_written_under(dir, dir->quorum_id))
        return dir->quorum_id;

    for (size_t i = 0; i < log_dirs->dirs.count; i++)
        if (was_written_under(dir, log_dirs->dirs.items[i]->quorum_id))
            return log_dirs->dirs.items[i]->quorum_id;

    struct uuid listed = quorum_state_own_directory(quorum);
    return !uuid_is_zero(listed) && was_written_under(dir, listed) ? listed : dir->quorum_id;
}

/* An empty log would take the place of the voter's, and of two copies the older one might vote later. */
static enum err check_none_is_left(const struct log_dirs *log_dirs, struct uuid id, struct buf *why)
{
    const struct log_dir *dir = log_dirs->metadata_dir;

    for (size_t i = 0; i < log_dirs->dirs.count; i++) {
        const struct log_dir *other = log_dirs->dirs.items[i];
        if (other == dir || !other->of_voter || !has_metadata(other))
            continue;

        if (!has_metadata(dir)) {
            buf_printf(why,
                       "the metadata log is in %s, but the config has it in %s. Move " METADATA_TOPIC
                       "-0 there, or set metadata.log.dir=%s",
                       other->path, dir->path, other->path);
            return ERR_INVALID;
        }
        if (uuid_eq(other->quorum_id, id)) {
            buf_printf(why,
                       "the metadata log is in both %s and %s. Move the older " METADATA_TOPIC
                       "-0 out of the log directories, and have metadata.log.dir name the other",
                       other->path, dir->path);
            return ERR_INVALID;
        }
    }
    return OK;
}

static enum err moved_metadata_open(struct quorum *quorum, struct buf *why)
{
    struct log_dir *dir = quorum->log_dirs->metadata_dir;
    struct uuid id = find_id(quorum);

    enum err err = quorum->runtime->roles.controller ? check_none_is_left(quorum->log_dirs, id, why) : OK;
    if (err || uuid_eq(id, dir->quorum_id))
        return err;

    log_event(&quorum->runtime->logger, LOG_INFO, "raft",
              "the metadata log was moved to another directory; this node keeps its place in the quorum",
              "dir=%s", dir->path);
    dir->quorum_id = id;
    return log_dir_save(dir);
}

const struct safety_check MOVED_METADATA_CHECK = {.start[SAFETY_PREPARE] = moved_metadata_open};
