/* safety.c - see safety.h. */
#include "broker/core/safety/safety.h"

#include "broker/core/cluster/identity.h"

#include <stdio.h>

bool safety_is_other_cluster(const struct quorum *quorum, struct str cluster_id)
{
    const char *own = node_cluster_id(quorum->log_dirs);
    return own && cluster_id.size >= 0 && !str_is(cluster_id, own);
}

bool safety_write_marker(const struct quorum *quorum, const char *name, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/%s", quorum->dir, name);
    return plog_write_safely(quorum->runtime->env->disk, path, "\n", 1) == OK;
}

enum err safety_refuse_marker(const struct quorum *quorum, const char *name, struct buf *why)
{
    char path[SEGMENT_PATH_MAX];
    struct buf content = {0};
    snprintf(path, sizeof path, "%s/%s", quorum->dir, name);
    enum err err = plog_read_file(quorum->runtime->env->disk, path, &content);
    buf_free(&content);
    if (err == ERR_MISSING)
        return OK;

    buf_printf(why, "%s: ", path);
    if (err)
        buf_printf(why, "cannot check whether this file exists (%s).", err_text(err));
    return err ? err : ERR_INVALID;
}
