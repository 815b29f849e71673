/*
 * view.h - the cluster as this node knows it: committed metadata, dynamic configs, ACL rules, and its own
 * listeners.
 *
 * A snapshot replaces the image, so a component keeps a pointer to the view and never to the image.
 *
 * OWNER: the node, on its thread.
 */
#ifndef BROKER_CLUSTER_VIEW_H
#define BROKER_CLUSTER_VIEW_H

#include "broker/base/acl/acl.h"
#include "broker/base/metadata/image.h"
#include "broker/base/metadata/settings.h"
#include "broker/core/cluster/runtime.h"

struct cluster_view {
    struct runtime *runtime;
    struct image *image;      /* All committed metadata that this node has... */
    int64_t decided_ms;       /* ...and when the controller decided what is being applied, since 1970. */
    struct settings settings; /* With the committed metadata. */
    struct listeners listeners;
    char host_name[HOST_MAX]; /* Told to others for listeners without an address; empty: there are none. */
    struct acl_rules acl_rules;
    struct image *logged_access; /* See access_rules_read_log(). NULL: the metadata decides. */
    int64_t complain_ms;         /* A node of another cluster is not logged again before this time. */
};

void view_init(struct cluster_view *view, struct runtime *runtime); /* `view` must be zeroed. */
/* Reads the listeners and the authorizer's configs. ERR_INVALID: `why` names the one that is wrong. */
NODISCARD enum err view_read_config(struct cluster_view *view, struct buf *why);
void view_free(struct cluster_view *view);

bool view_is_own_name(const struct cluster_view *view, struct str name); /* Of a broker config resource. */
/* What the metadata says of this broker alone (name -> text); NULL: nothing. */
const struct map *node_own_settings(const struct cluster_view *view, const struct image *image);

/* What other nodes are told to connect to. */
static inline const char *node_host(const struct cluster_view *view, const struct listener *listener)
{
    return *listener->advertised ? listener->advertised : view->host_name;
}

void view_check(const struct cluster_view *view); /* Its invariants; see node_check(). */

#endif
