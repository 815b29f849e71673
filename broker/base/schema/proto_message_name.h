/* proto_message_name.h - which of a Protobuf schema's messages a record is. PURE. */
#ifndef BROKER_SCHEMA_PROTO_MESSAGE_NAME_H
#define BROKER_SCHEMA_PROTO_MESSAGE_NAME_H

#include "broker/base/schema/schema.h"

struct proto_message;

/* It lives as long as the schema. NULL: another format, or the indexes name no message. */
const struct proto_message *proto_message_of(const struct schema *schema, struct str payload);

/* Its full name, or an empty text. */
struct str proto_message_name(const struct schema *schema, struct str payload);

#endif
