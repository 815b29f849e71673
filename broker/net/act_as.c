/* act_as.c - see act_as.h. */
#include "broker/net/act_as.h"

#include "broker/net/peer.h"
#include "messages.h"

enum { ACT_AS_MS = 10000 };

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct peer *peer = context;
    const struct act_as_response *response = body;
    (void)arena;
    if (err)
        return;
    peer->act_as->error = response->error_code;
    peer->act_as->is_accepted = !response->error_code;
    if (peer->act_as->is_accepted)
        peer_greeted(peer, peer->act_as->session_ms);
    else
        peer_give_up(peer);
}

void act_as_begin(struct peer *peer, int64_t session_ms)
{
    verify(peer->greeting == PEER_GREETS);
    verify(!peer->act_as->is_accepted);
    const struct act_as_request request = {str_of(peer->act_as->user), str_of(peer->act_as->host)};
    peer->act_as->session_ms = session_ms;
    peer_greet(peer, &(struct call){on_response, peer, API_ACT_AS, 0, ACT_AS_MS}, &request);
}
