/*
 * id_claim.h - this process claims its node id from the quorum leader, and gives up if another one has it.
 *
 * Each metadata fetch names the process. Until the leader has accepted one (id_holders.h), the process
 * neither registers nor asks for a change of the voters. One with the leader's own id cannot follow that
 * leader, so it sends its claim to the address that the other controllers give for it.
 *
 * A refused process exits, and leaves the file `id-in-use` beside its metadata log. No process starts from
 * that directory again until an operator deletes the file. So a supervisor cannot restart it at a moment when
 * the id's owner is down, and a copy of a voter's directory cannot vote then.
 *
 * OWNER: struct quorum. THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_ID_CLAIM_H
#define BROKER_QUORUM_ID_CLAIM_H

#include "broker/base/net/listeners.h"
#include "messages.h"

struct peer;
struct quorum;
struct quorum_peer;

enum { CLAIM_ADDRESS_MAX = HOST_MAX + sizeof ":65535" };

void id_claim_init(struct quorum *quorum);
void id_claim_free(struct quorum *quorum);
/* After the log is open. ERR_INVALID: a process was refused in this directory. */
NODISCARD enum err id_claim_open(struct quorum *quorum, struct buf *why);

struct str id_claim_address(struct str host, int port, char text[static CLAIM_ADDRESS_MAX]);
struct fetch_request_caller id_claim_describe(const struct quorum *quorum, struct arena *arena);
/* Adds this process to a metadata fetch. `to` is NULL if the recipient is not one of the quorum's peers. */
void id_claim_sign(const struct quorum *quorum, const struct quorum_peer *to, struct fetch_request *request,
                   struct arena *arena);

/*
 * Sends a fetch without a replica id and an epoch. It changes nothing in a quorum, but shows who this process
 * is and that it has metadata. Nothing is sent while another request to that peer is in flight.
 */
void id_claim_call(struct quorum *quorum, struct quorum_peer *to);
/* The same to the quorum leader, on a connection where no fetch is waiting. */
void id_claim_call_leader(struct quorum *quorum);

void id_claim_on_response(struct quorum *quorum, const struct fetch_response *response);
void id_claim_on_accepted(struct quorum *quorum); /* The leader has served a fetch, or this process leads. */
bool id_claim_is_accepted(const struct quorum *quorum);

/* The controller's response to a broker registration. It may end the process. */
void id_claim_on_registration(struct quorum *quorum, int16_t error);

#endif
