/* records_decoded.h - the member `decoded` of a record of __consumer_offsets; see openapi/records.json. PURE.
 */
#ifndef BROKER_HTTP_ROUTES_RECORDS_DECODED_H
#define BROKER_HTTP_ROUTES_RECORDS_DECODED_H

#include "broker/front/http/json_out.h"
#include "messages.h"

/* Adds `decoded` to the open object, or else `decodeError` with the reason. */
void records_decoded_put(struct json_out *out, const struct search_records_response_record *record);

#endif
