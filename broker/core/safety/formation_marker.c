/*
 * formation_marker.c - remembers outside the data volume that this controller's cluster exists.
 *
 * WHY. If all nodes are down and the first one starts with an empty volume, nobody can tell it that it is not
 * new. So a controller writes its cluster id to controller.quorum.formation.marker.file, which belongs on
 * another file system, and forms no cluster while that file exists. Where there is no place for such a file,
 * controller.quorum.formation.enable=false has the same effect.
 */
#include "broker/core/safety/safety.h"

enum { WRITE_AGAIN_MS = 10000 };

const char *formation_marker_path(const struct quorum *quorum)
{
    const char *path = config_given(quorum->runtime->config, "controller.quorum.formation.marker.file");
    return quorum->runtime->roles.controller && path && *path ? path : NULL;
}

enum err formation_marker_open(struct quorum *quorum, struct buf *why)
{
    const char *path = formation_marker_path(quorum);
    struct buf content = {0};
    enum err err = path ? plog_read_file(quorum->runtime->env->disk, path, &content) : ERR_MISSING;
    buf_free(&content);
    if (err && err != ERR_MISSING) {
        buf_printf(why, "controller.quorum.formation.marker.file: cannot read %s (%s).", path, err_text(err));
        return err;
    }

    bool is_empty = quorum->raft.durable.epoch == 0 && quorum->log->end_offset == 0;
    bool is_enabled = config_bool(quorum->runtime->config, "controller.quorum.formation.enable");
    quorum->safety->founding.is_marked = !path || !err;
    quorum->safety->founding.is_forbidden = is_empty && raft_is_voter(&quorum->raft) && (!err || !is_enabled);
    if (!quorum->safety->founding.is_forbidden)
        return OK;

    log_event(&quorum->runtime->logger, LOG_WARN, "raft",
              "not forming a new cluster: the metadata log is empty, but the cluster has been formed before. "
              "Check that the data volume is mounted",
              "dir=%s known_from=%s", quorum->dir, err ? "controller.quorum.formation.enable" : path);
    return OK;
}

void formation_marker_settle(struct quorum *quorum)
{
    struct founding *founding = &quorum->safety->founding;
    const char *cluster_id = quorum->view->image->cluster_id;
    if (founding->is_marked || !cluster_id || env_now(quorum->runtime->env) < founding->mark_again_ms)
        return;

    struct buf content = {0};
    buf_printf(&content, "%s\n", cluster_id);
    enum err err = plog_write_safely(quorum->runtime->env->disk, formation_marker_path(quorum), content.data,
                                     content.size);
    buf_free(&content);

    if (err && !founding->mark_again_ms)
        log_event(
            &quorum->runtime->logger, LOG_ERROR, "raft",
            "cannot write controller.quorum.formation.marker.file, so this node could form a second cluster "
            "from an empty volume. Create the file's directory and let the node write to it",
            "file=%s error=\"%s\"", formation_marker_path(quorum), err_text(err));
    founding->is_marked = !err;
    founding->mark_again_ms = err ? env_now(quorum->runtime->env) + WRITE_AGAIN_MS : 0;
}

void formation_marker_findings(struct quorum *quorum, const struct safety_report *report)
{
    if (quorum->safety->founding.mark_again_ms)
        report->add_finding(
            report->arena, report->response,
            arena_printf(report->arena, "controller %d cannot write controller.quorum.formation.marker.file",
                         quorum->runtime->id),
            STR("If all nodes are down and it starts with an empty volume, it may form a second cluster."),
            arena_printf(report->arena, "create the directory of %s, and let the node write to it",
                         formation_marker_path(quorum)));
}
