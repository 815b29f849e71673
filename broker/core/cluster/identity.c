/*
 * identity.c - to which cluster a node belongs, and what happens when it meets another one.
 *
 * A node that took in the metadata of another cluster would find none of its topics there and remove them
 * all. So ids are compared wherever controllers and nodes talk, before anything is taken in. A wrong address
 * may be mended while both sides run: a node that meets strangers says so and goes on looking.
 */
#include "broker/core/cluster/identity.h"

#include "broker/base/net/conn.h"
#include "broker/base/net/peer.h"
#include "broker/core/replica/replicas.h"
#include "common/bugs.h"
#include "messages.h"

#include <stdio.h>

enum { COMPLAIN_MS = 10000, CALL_TIMEOUT_MS = 2000 };

/* Those for data, and that of the metadata; NULL: there are no more. */
static struct log_dir *dir_at(const struct log_dirs *log_dirs, size_t i)
{
    return i < log_dirs->dirs.count                                ? log_dirs->dirs.items[i]
           : i == log_dirs->dirs.count && log_dirs->metadata_apart ? log_dirs->metadata_dir
                                                                   : NULL;
}

/* `from` tells an operator where it is written. */
static const char *find_id(const struct log_dirs *log_dirs, char from[SEGMENT_PATH_MAX])
{
    const struct log_dir *dir;
    for (size_t i = 0; (dir = dir_at(log_dirs, i)); i++)
        if (dir->cluster_id) {
            snprintf(from, SEGMENT_PATH_MAX, "%s/meta.properties", dir->path);
            return dir->cluster_id;
        }
    snprintf(from, SEGMENT_PATH_MAX, "cluster.id");
    return config_given(log_dirs->runtime->config, "cluster.id");
}

const char *node_cluster_id(const struct log_dirs *log_dirs)
{
    char from[SEGMENT_PATH_MAX];
    return log_dirs->view->image->cluster_id ? log_dirs->view->image->cluster_id : find_id(log_dirs, from);
}

bool node_is_stranger(struct log_dirs *log_dirs, struct str cluster_id, const struct request *request)
{
    const char *own =
        has_bug(BUG_GIVEN_ID_UNUSED) ? log_dirs->view->image->cluster_id : node_cluster_id(log_dirs);
    int64_t now = env_now(log_dirs->runtime->env);
    if (cluster_id.size < 0 || !own || str_is(cluster_id, own))
        return false;
    if (now >= log_dirs->view->complain_ms)
        log_event(&log_dirs->runtime->logger, LOG_WARN, "raft",
                  "rejected a request from a node with a different cluster id (INCONSISTENT_CLUSTER_ID)",
                  "peer=%s its_cluster=%.*s cluster=%s", request->conn ? request->conn->peer : "gone",
                  STR_ARG(cluster_id), own);
    log_dirs->view->complain_ms =
        now >= log_dirs->view->complain_ms ? now + COMPLAIN_MS : log_dirs->view->complain_ms;
    return true;
}

struct question {
    struct log_dirs *log_dirs;
    char host[HOST_MAX];
    int port;
};

static void on_named(void *context, enum err err, void *body, struct arena *arena)
{
    struct question *question = context;
    const struct describe_cluster_response *response = body;
    const struct log_dirs *log_dirs = question->log_dirs;
    struct str theirs = err || response->error_code ? STR_NULL : response->cluster_id;
    char from[SEGMENT_PATH_MAX];
    const char *own = find_id(log_dirs, from);
    (void)arena;
    log_event(&log_dirs->runtime->logger, LOG_ERROR, "raft",
              "a controller has a different cluster id (INCONSISTENT_CLUSTER_ID); check the controller's "
              "address and this node's log directories",
              "controller=%s:%d its_cluster=%.*s cluster=%s known_from=%s", question->host, question->port,
              STR_ARG(theirs.size >= 0 ? theirs : STR("?")), own ? own : "?", from);
    mem_free(question);
}

void node_turned_away(struct log_dirs *log_dirs, struct peer *by)
{
    enum { CONTROLLERS = 2 };
    int64_t now = env_now(log_dirs->runtime->env);
    if (now < log_dirs->view->complain_ms)
        return;
    log_dirs->view->complain_ms = now + COMPLAIN_MS;
    struct question *question = mem_zalloc(sizeof *question);
    question->log_dirs = log_dirs;
    question->port = by->port;
    snprintf(question->host, sizeof question->host, "%s", by->host);
    peer_call(by,
              &(struct call){.on_reply = on_named,
                             .context = question,
                             .key = API_DESCRIBE_CLUSTER,
                             .version = 1,
                             .timeout_ms = CALL_TIMEOUT_MS},
              &(struct describe_cluster_request){.endpoint_type = CONTROLLERS});
}

enum err node_check_dirs(const struct log_dirs *log_dirs, struct buf *why)
{
    char from[SEGMENT_PATH_MAX];
    const char *id = find_id(log_dirs, from), *given = config_given(log_dirs->runtime->config, "cluster.id");
    if (id && given && strcmp(id, given) != 0) {
        buf_printf(why, "inconsistent cluster id: %s has cluster id %s, but cluster.id is %s", from, id,
                   given);
        return ERR_INVALID;
    }
    const struct log_dir *dir, *other;
    for (size_t i = 0; (dir = dir_at(log_dirs, i)); i++) {
        if (dir->cluster_id && strcmp(dir->cluster_id, id) != 0) {
            buf_printf(
                why,
                "inconsistent cluster id: %s/meta.properties has cluster id %s, but %s has cluster id %s",
                dir->path, dir->cluster_id, from, id);
            return ERR_INVALID;
        }
        /* A directory for the metadata alone may have the id of the one that the metadata was moved from. */
        for (size_t j = 0; j < i && i < log_dirs->dirs.count; j++) {
            other = dir_at(log_dirs, j);
            if (dir->failed || other->failed || !uuid_eq(dir->id, other->id))
                continue;
            buf_printf(
                why,
                "%s/meta.properties and %s/meta.properties have the same directory.id: one is a copy of "
                "the other",
                other->path, dir->path);
            return ERR_INVALID;
        }
    }
    return OK;
}

void node_join_cluster(struct log_dirs *log_dirs, struct replicas *replicas)
{
    const char *id = log_dirs->view->image->cluster_id;
    struct log_dir *dir;
    for (size_t i = 0; (dir = dir_at(log_dirs, i)); i++) {
        if (dir->cluster_id && strcmp(dir->cluster_id, id) != 0) {
            log_event(&log_dirs->runtime->logger, LOG_ERROR, "broker",
                      "shutting down because a log directory has a different cluster id",
                      "dir=%s its_cluster=%s cluster=%s", dir->path, dir->cluster_id, id);
            log_dirs->runtime->failed = true;
        } else if (!dir->cluster_id && !dir->failed) {
            enum err err = log_dir_join(dir, id);
            if (err)
                log_event(&log_dirs->runtime->logger, LOG_WARN, "broker",
                          "cannot write the cluster id to meta.properties", "dir=%s error=\"%s\"", dir->path,
                          err_text(err));
            if (err == ERR_IO)
                replicas_dir_failed(replicas, dir, err);
        }
    }
}
