/* channel.h - requests from this node to the active controller. */
#ifndef BROKER_QUORUM_CHANNEL_H
#define BROKER_QUORUM_CHANNEL_H

#include "broker/base/net/peer.h"

struct quorum;

/* This node as a client of the active controller, whoever that is. */
struct channel {
    struct peer peer;
    struct peer admin; /* Admin requests have their own connection, so that they hold up no heartbeat. */
    bool at_home; /* Should that be this node, it is called by this machine's name, not as the quorum has it.
                   */
    bool told_of_move; /* In the log. */
};

void channel_init(struct quorum *quorum);
void channel_free(struct quorum *quorum);
void channel_follow(struct quorum *quorum); /* The leader of the quorum may have changed. */
/* Like peer_call(), and waits for a leader when there is none. */
void channel_call(struct quorum *quorum, const struct call *call, const void *request);

#endif
