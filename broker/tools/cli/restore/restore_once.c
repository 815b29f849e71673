/*
 * restore_once.c - `cairn restore --once`, which may run before every start of a node; see restore.h.
 *
 * WHY. An init container runs again with each new pod, and nobody watches it. To such a run, one lost disk
 * looks like a lost cluster whenever no controller responds. So it makes a plan only where nothing shows that
 * the cluster may still exist, and the same arguments never restore a second cluster onto the same voters.
 */
#include "broker/core/cluster/restored.h"
#include "broker/tools/cli/restore/restore.h"
#include "common/config_dirs.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns -1 if there is no such file. */
static int64_t file_size(struct import *node, struct str dir, const char *name)
{
    struct stat status;
    const char *path = arena_printf(&node->arena, "%.*s/%s", STR_ARG(dir), name).data;
    return stat(path, &status) == 0 ? status.st_size : -1;
}

bool restore_once_skips(struct restore_command *restore)
{
    struct import *node = &restore->node;
    if (!arg_flag(node->args, "--once"))
        return false;

    const char *lists[] = {config_log_dirs(&node->config), config_given(&node->config, "metadata.log.dir")};
    bool has_data = false, was_interrupted = false;
    for (size_t i = 0; i < countof(lists); i++)
        for (struct str dir; lists[i] && list_next(&lists[i], &dir);) {
            has_data |= file_size(node, dir, "meta.properties") > 0;
            was_interrupted |= file_size(node, dir, RESTORE_MARKER) == 0;
        }
    if (!has_data || was_interrupted)
        return false;

    puts(arg_json(node->args) ? "[]" : "Nothing was restored: this node's directories have data already.");
    return true;
}

bool restore_once_allows_plan(struct restore_command *restore, const struct restore_history *history)
{
    static const char advice[] = "If only this node has lost its disk, start it without a restore. If the "
                                 "whole cluster is lost,";
    const struct restore_plan *last = &restore->core.plan;
    struct import *node = &restore->node;
    if (!arg_flag(node->args, "--once"))
        return true;

    if (history->started &&
        restore_source_is_wanted(&restore->core, last->metadata.image->cluster_id, last->source_generation)) {
        findings_refuse(&node->findings,
                        "this cluster was restored before and has run since, so --once does not restore it "
                        "again. %s name its generation, as in --from %016llx. To repeat the earlier restore, "
                        "delete the objects under %s",
                        advice, (unsigned long long)last->generation, restore->plans);
        return false;
    }

    const char *marker = config_given(&node->config, "controller.quorum.formation.marker.file");
    if (marker && access(marker, F_OK) == 0) {
        findings_refuse(
            &node->findings,
            "%s shows that this node belongs to a cluster, so --once begins no restore. %s delete "
            "that file or its volume",
            marker, advice);
        return false;
    }
    return true;
}
