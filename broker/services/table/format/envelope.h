/*
 * envelope.h - the part of a Debezium change event that is the row.
 *
 * An event is a record with "op", and with the row before and after the change. A delete has no "after".
 * PURE.
 */
#ifndef BROKER_TABLE_FORMAT_ENVELOPE_H
#define BROKER_TABLE_FORMAT_ENVELOPE_H

#include "broker/base/schema/json_doc.h"
#include "broker/base/schema/shape.h"
#include "broker/base/schema/visitor.h"

#define NO_ENVELOPE "The value is not a Debezium change event, which has the fields op and after."

/* Both return NULL if it is not an event. The second one's result is DOC_NULL for a delete. */
struct shape *envelope_row_shape(struct shape *event);
const struct doc *envelope_row_json(const struct doc *event);

/* It is given an event, and passes only the row on. */
struct envelope_visitor {
    struct schema_visitor visitor; /* First. */
    struct schema_visitor *inner;
    int depth;
    bool is_inside; /* The present member of the event is the row. */
    bool has_row;
};

void envelope_visitor_init(struct envelope_visitor *envelope, struct schema_visitor *inner);

#endif
