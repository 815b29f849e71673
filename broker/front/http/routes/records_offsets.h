/* records_offsets.h - sends the requests of operations/offsets.h for the routes of records and topics. */
#ifndef BROKER_HTTP_ROUTES_RECORDS_OFFSETS_H
#define BROKER_HTTP_ROUTES_RECORDS_OFFSETS_H

#include "broker/base/metadata/image.h"
#include "broker/front/http/rest.h"
#include "broker/front/operations/offsets.h"

/* Adds to the list `pending`. The query's items and the arena have to last until the next step. */
void records_offsets_ask(struct rest_call *call, const struct offset_query *query, struct arena *arena,
                         struct offset_batch **pending);
void records_offsets_take(struct offset_batch **pending); /* Stores the results and empties the list. */
/* Returns a lookup whose topic name lasts until rest_forget_answers(). */
struct offset_lookup records_lookup(struct rest_call *call, const struct topic *topic, int32_t partition);
int16_t records_error_of(const struct rest_answer *answer); /* Kafka's code for a missing response. */
int32_t records_leader(const struct topic *topic, int32_t partition); /* -1: none. */

#endif
