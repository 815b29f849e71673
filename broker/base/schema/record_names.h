/* record_names.h - the names under which the record name strategies may register a schema. PURE. */
#ifndef BROKER_SCHEMA_RECORD_NAMES_H
#define BROKER_SCHEMA_RECORD_NAMES_H

#include "broker/base/schema/schema.h"

/*
 * Visits schema_name(), unless that is empty. For Protobuf it visits every message of the file instead,
 * because a serializer names the subject after the message that it writes.
 */
void schema_each_record_name(const struct schema *schema, void (*visit)(void *context, struct str name),
                             void *context);

#endif
