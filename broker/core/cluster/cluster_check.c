/* cluster_check.c - the invariants of the components in this folder. */
#include "broker/core/cluster/dirs.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/cluster/security.h"

void runtime_check(const struct runtime *runtime)
{
    verify(runtime->roles.broker || runtime->roles.controller);
    verify(runtime->logger.node_id == runtime->id);
    verify(!uuid_is_zero(runtime->incarnation));
    verify(!runtime->closing);
    /* Only a broker registers, and it serves only with the metadata applied to its replicas. */
    verify(implies(runtime->published, runtime->roles.broker));
    verify(implies(runtime->state == NODE_STARTING || runtime->state == NODE_FENCED, runtime->roles.broker));
    verify(implies(runtime->state == NODE_RUNNING && runtime->roles.broker, runtime->published));
}

void view_check(const struct cluster_view *view)
{
    const struct runtime *runtime = view->runtime;
    verify(view->settings.image == view->image);
    verify(view->settings.config == runtime->config);
    verify(implies(runtime->published, view->image->cluster_id != NULL));
    verify((view->listeners.inter_broker >= 0) == runtime->roles.broker);
    verify(implies(runtime->roles.controller, view->listeners.controller >= 0));
    for (int i = 0; i < view->listeners.count; i++) {
        const struct listener *listener = &view->listeners.list[i];
        bool for_nodes = listener->controller || i == view->listeners.inter_broker;
        verify(implies(for_nodes, !listener->added && !listener->removed));
    }
}

void dirs_check(const struct log_dirs *log_dirs)
{
    const char *cluster_id = log_dirs->view->image->cluster_id;
    size_t metadata_count = 0;
    verify(dirs_any_left(log_dirs));
    for (size_t i = 0; i < log_dirs->dirs.count; i++) {
        const struct log_dir *dir = log_dirs->dirs.items[i];
        metadata_count += dir == log_dirs->metadata_dir;
        if (cluster_id && dir->cluster_id)
            verify(strcmp(dir->cluster_id, cluster_id) == 0);
    }
    verify(metadata_count == (log_dirs->metadata_apart ? 0 : 1));
}

void peers_check(const struct peers *peers)
{
    const struct peer *peer;
    for (int remote = 0; remote < REMOTE_KINDS; remote++) {
        bool uses_sasl = peers->view->listeners.ways[remote].security >= SECURITY_SASL_PLAINTEXT;
        verify((peers->logins[remote] != NULL) == uses_sasl);
    }
    for (size_t at = 0; map_next(&peers->colleagues, &at, (void *)&peer);) {
        verify(peer->remote == REMOTE_BROKER);
        verify(peer->login == peers->logins[REMOTE_BROKER]);
    }
}

void security_check(const struct listener_auth *auth)
{
    const struct listeners *listeners = &auth->view->listeners;
    for (int i = 0; i < listeners->count; i++) {
        /* Otherwise a SASL listener would let clients in without authentication. */
        verify((auth->doors[i] != NULL) == (listeners->list[i].security >= SECURITY_SASL_PLAINTEXT));
        verify(!auth->doors[i] || auth->doors[i]->owner == auth);
    }
    verify((size_t)auth->certificate_count <= countof(auth->certificates));
    verify((auth->try_keys != NULL) == (auth->keys != NULL));
}
