/*
 * removed_users.h - the connections of a user end with its last SCRAM credential.
 *
 * That includes logins that are under way, and the connections on which a node acts for that user. Those
 * between nodes stay, or removing the nodes' own user would stop the cluster at once.
 *
 * THREAD: the control loop, with all data loops paused. So no request is read after the removal is applied.
 */
#ifndef BROKER_CLUSTER_REMOVED_USERS_H
#define BROKER_CLUSTER_REMOVED_USERS_H

#include "broker/base/metadata/meta_record.h"
#include "broker/base/net/conn.h"
#include "broker/core/cluster/view.h"

/* A bit for each enum sasl_mechanism for which the user has a credential. */
int8_t user_credentials(const struct image *image, struct str user);

/* It has behaved as a node's, and `user` has the right to. This is for the loop that has the connection. */
bool conn_is_of_node(const struct cluster_view *view, const struct conn *conn, struct str user);

/* Both are called when the view's image has changed. */
void removed_users_on_record(const struct cluster_view *view, struct server *control,
                             const struct meta_record *record);
void removed_users_on_snapshot(const struct cluster_view *view, struct server *control,
                               const struct image *former);

#endif
