/*
 * fetch_proofs.h - an answer to Fetch that waits while helpers read its old records through
 * (storage/proof.h).
 *
 * The answer is complete by then, and its session has gone on. What does not pass is taken out of it: the
 * reader gets what stands in front of the damage, and an error when that is nothing. His connection is not
 * heard meanwhile, and answers take turns by the megabyte: nobody gets more of a disk by asking for more.
 *
 * OWNER: struct fetch_sessions. Nobody but fetch.c looks in here.
 */
#ifndef BROKER_API_DATA_FETCH_PROOFS_H
#define BROKER_API_DATA_FETCH_PROOFS_H

#include "broker/front/api/data/fetch_read.h"
#include "storage/plog.h"

struct fetch_proofs;

/* The records of `part` stand in `out`. *proofs is NULL before the first one. */
void fetch_proofs_add(struct fetch_proofs **proofs, struct part *part, struct fetch_response_partition *out);
/* Takes over `proofs`, and replies, mostly later. `response` must point to nothing that ends before the
 * request. */
void fetch_proofs_begin(struct fetch_proofs *proofs, struct request *request,
                        const struct fetch_response *response);
void fetch_proofs_free(struct fetch_api *api); /* When all connections are closed. */

#endif
