/* envelope.h - requests that a broker forwards to the controller (KIP-590). */
#ifndef BROKER_API_COMMON_ENVELOPE_H
#define BROKER_API_COMMON_ENVELOPE_H

#include "broker/base/net/peer.h"
#include "broker/front/api/common/api_common.h"

/* On the controller: `request` becomes the one inside the Envelope. false: it is answered or aborted. */
bool envelope_open(struct request *request);
/* Like channel_call(), in the name of a client. ERR_INVALID: the controller does not trust this broker. */
void call_controller_for(const struct request *client, const struct call *call, const void *body);
/* Lets the controller answer, as soon as there is one. */
void forward(struct request *request);
void retries_free(struct api_common *common);
/*
 * A client that gave up may have asked another broker meanwhile, and have gone on from there: a deletion that
 * came late would hit the topic that he has created anew.
 */
bool forward_is_wanted(const struct call *call);

#endif
