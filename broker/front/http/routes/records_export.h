/* records_export.h - a record as the route records/export shows it; see openapi/records.json. PURE. */
#ifndef BROKER_HTTP_ROUTES_RECORDS_EXPORT_H
#define BROKER_HTTP_ROUTES_RECORDS_EXPORT_H

#include "broker/base/schema/schema_cache.h"
#include "common/buf.h"
#include "messages.h"

struct decoded_field {
    bool is_known;
    enum schema_outcome outcome;
    struct schema_result result;
};

/*
 * Appends one JSON object. Its `line` is null if the search has truncated any part of the record.
 * `decoded` is NULL, or the key and the value that the line also shows decoded.
 */
void records_export_put(struct buf *out, struct str topic, int32_t partition,
                        const struct search_records_response_record *record,
                        const struct decoded_field *decoded);

#endif
