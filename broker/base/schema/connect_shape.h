/*
 * connect_shape.h - the shapes of Kafka Connect's data, and of JSON keys that have no schema.
 *
 * Connect has few types, and gives them a meaning by names such as io.debezium.time.MicroTimestamp. Its
 * converters keep the name: Avro's in "connect.name", JSON Schema's in "title", and JsonConverter in the
 * "schema" that it puts beside each "payload". PURE.
 */
#ifndef BROKER_SCHEMA_CONNECT_SHAPE_H
#define BROKER_SCHEMA_CONNECT_SHAPE_H

#include "broker/base/schema/json_doc.h"
#include "broker/base/schema/shape.h"

enum { SHAPE_KEY_MEMBERS_MAX = 16 };

/* Gives a shape the meaning of a name, if the name is known and suits its kind. `parameters` may be NULL. */
void connect_shape_refine(struct shape *shape, struct str name, const struct doc *parameters);

/* The shape of a payload, by JsonConverter's schema. NULL: `why` has the reason. */
struct shape *connect_shape(const struct doc *schema, struct arena *arena, struct buf *why);

/* The kind that a member of a key gets. It is SHAPE_KINDS for null. */
enum shape_kind shape_kind_of_json(const struct doc *value);
/* The shape of an object's first SHAPE_KEY_MEMBERS_MAX members. NULL: all of them are null. */
struct shape *shape_of_json_key(const struct doc *object, struct arena *arena);

#endif
