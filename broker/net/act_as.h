/*
 * act_as.h - the last step of a peer's login, where it works for a client: ActAs makes the connection that
 * of the client's principal and address. api/security/act_as.c is the other side.
 */
#ifndef BROKER_NET_ACT_AS_H
#define BROKER_NET_ACT_AS_H

#include <stdbool.h>
#include <stdint.h>

struct peer;

struct act_as {
    char *user, *host;
    bool is_accepted;   /* On the peer's present connection. */
    int16_t error;      /* Of the latest response. */
    int64_t session_ms; /* Of the SASL login before it. */
};

void act_as_begin(struct peer *peer, int64_t session_ms); /* Ends with peer_greeted() or peer_give_up(). */

#endif
