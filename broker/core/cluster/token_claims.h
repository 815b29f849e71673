/*
 * token_claims.h - a node that reads a token's claims unlike most nodes takes no logins by token.
 *
 * It would give a user another name or other groups, and so lift a DENY. A rolling change of these configs
 * looks the same, so the rule holds only while the ACLs have such a DENY, and never for a super user. The
 * configs of single sign-on other than the groups claim also decide who gets in, so they always count.
 *
 * The nodes' reports (metadata/client_auth.h) are compared for the listeners of one name. For the groups
 * claim, all listeners that expect the same issuer and audience count too. In a tie both sides refuse. A
 * node without a groups claim yields to any node with one.
 *
 * The functions return the reason, as a constant text, or NULL. They only read the view.
 */
#ifndef BROKER_CLUSTER_TOKEN_CLAIMS_H
#define BROKER_CLUSTER_TOKEN_CLAIMS_H

#include "broker/base/metadata/meta_record.h"
#include "broker/base/net/conn.h"
#include "broker/core/cluster/view.h"

/* For a token that this listener has accepted. `is_lasting`: the login may outlast today's ACLs. */
const char *token_claims_problem(const struct cluster_view *view, int listener, struct str user,
                                 bool is_lasting);
/* The same for a Kafka connection, which may be another node's. */
const char *token_claims_conn_problem(const struct cluster_view *view, const struct conn *conn,
                                      struct str user);
const char *token_claims_single_sign_on_problem(const struct cluster_view *view);

/* A listener of that node whose groups claim has to yield, whatever the ACLs are. Null: there is none. */
struct str token_claims_find_odd_listener(const struct image *image, int32_t id);

/* They close the connections whose login would now be refused, on the control loop, with the others paused.
 */
void token_claims_end_connections(const struct cluster_view *view, struct server *control);
void token_claims_on_record(const struct cluster_view *view, struct server *control,
                            const struct meta_record *record);

#endif
