/* act_as.c - see act_as.h. */
#include "broker/base/net/act_as.h"

#include "broker/base/net/peer.h"
#include "messages.h"
#include "protocol/kafka_error.h"

enum { ACT_AS_MS = 10000 };

void act_as_put_message(const struct act_as_request *request, int32_t broker, struct bytes challenge,
                        struct buf *out)
{
    /* An older node skips the groups, and so finds the signature wrong. */
    if (request->groups.size > 0) {
        buf_printf(out, "Groups %d ", request->groups.size);
        buf_put(out, request->groups.data, (size_t)request->groups.size);
    }
    buf_printf(out, "ActAs %d %d %d ", broker, request->user.size, request->host.size);
    buf_put(out, request->user.data, (size_t)request->user.size);
    buf_put(out, request->host.data, (size_t)request->host.size);
    buf_put(out, challenge.data, (size_t)challenge.size);
}

static void on_response(void *context, enum err err, void *body, struct arena *arena);

/* Without a challenge, it asks for one. */
static void send_request(struct peer *peer, struct bytes challenge)
{
    struct act_as *act_as = peer->act_as;
    struct act_as_request request = {.user = str_of(act_as->user),
                                     .host = str_of(act_as->host),
                                     .groups = user_groups_bytes(act_as->groups)};
    uint8_t proof[NODE_PROOF_SIZE];

    act_as->is_signed = challenge.size > 0;
    request.wants_challenge = !act_as->is_signed;
    if (act_as->is_signed) {
        struct buf message = {0};
        act_as_put_message(&request, act_as->broker, challenge, &message);
        node_key_sign(act_as->key, &message, proof);
        request.proof = (struct bytes){proof, sizeof proof};
        buf_free(&message);
    }

    int64_t login_ms = peer->greet_again_ms; /* The SASL session counts from the login, not from ActAs. */
    peer_greet(peer, &(struct call){on_response, peer, API_ACT_AS, 0, ACT_AS_MS}, &request);
    peer->greet_again_ms = login_ms;
}

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct peer *peer = context;
    const struct act_as_response *response = body;
    (void)arena;
    if (err)
        return;
    if (response->challenge.size > 0 && !peer->act_as->is_signed) {
        send_request(peer, response->challenge);
        return;
    }

    /* A node that takes no signature has skipped the groups. */
    bool lost_groups = !response->error_code && !peer->act_as->is_signed && peer->act_as->groups.count > 0;
    peer->act_as->error = lost_groups ? (int16_t)KE_UNSUPPORTED_VERSION : response->error_code;
    peer->act_as->is_accepted = !peer->act_as->error;
    if (peer->act_as->is_accepted)
        peer_greeted(peer, peer->act_as->session_ms);
    else
        peer_give_up(peer);
}

void act_as_begin(struct peer *peer, int64_t session_ms)
{
    verify(peer->greeting == PEER_GREETS);
    verify(!peer->act_as->is_accepted);
    peer->act_as->session_ms = session_ms;
    send_request(peer, (struct bytes){0});
}
