/*
 * act_as.h - the last step of a peer's login, where it works for a client: ActAs makes the connection that
 * of the client's principal, groups and address. api/security/act_as.c is the other side.
 */
#ifndef BROKER_NET_ACT_AS_H
#define BROKER_NET_ACT_AS_H

#include "common/node_key.h"
#include "common/user_groups.h"

struct act_as_request;
struct peer;

struct act_as {
    char *user, *host;
    struct user_groups groups;
    const struct node_key *key;
    int32_t broker;     /* The one that the peer connects to. */
    bool is_signed;     /* The latest request has a proof. */
    bool is_accepted;   /* On the peer's present connection. */
    int16_t error;      /* Of the latest response. */
    int64_t session_ms; /* Of the SASL login before it. */
};

void act_as_begin(struct peer *peer, int64_t session_ms); /* Ends with peer_greeted() or peer_give_up(). */
/* What a node signs. */
void act_as_put_message(const struct act_as_request *request, int32_t broker, struct bytes challenge,
                        struct buf *out);

#endif
