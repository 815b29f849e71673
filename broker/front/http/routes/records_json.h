/*
 * records_json.h - records as the HTTP API shows them: text as a string, other bytes as {"base64": "..."}.
 *
 * TEXT is UTF-8 without control characters other than tab, line feed, carriage return and escape. PURE.
 */
#ifndef BROKER_HTTP_ROUTES_RECORDS_JSON_H
#define BROKER_HTTP_ROUTES_RECORDS_JSON_H

#include "broker/front/http/json_out.h"
#include "common/buf.h"
#include "messages.h"

/* Appends one JSON object. `decodes` is for a record of __consumer_offsets: see records_decoded.c. */
void records_json_put(struct buf *out, int32_t partition, const struct search_records_response_record *record,
                      bool decodes);

/* ---- records_decoded.c ---- */

/* Adds `decoded` to the open object, or else `decodeError` with the reason. */
void records_decoded_put(struct json_out *out, const struct search_records_response_record *record);

#endif
