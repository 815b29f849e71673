/* proto_message_name.h - which of a Protobuf schema's messages a record is. PURE. */
#ifndef BROKER_SCHEMA_PROTO_MESSAGE_NAME_H
#define BROKER_SCHEMA_PROTO_MESSAGE_NAME_H

#include "broker/schema/schema.h"

/* The full name, which lives as long as the schema. Empty: another format, or the indexes name no message. */
struct str proto_message_name(const struct schema *schema, struct str payload);

#endif
