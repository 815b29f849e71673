/* demo_schema.h - the Avro schema of the demo's shipments, and records that are encoded by it. */
#ifndef BROKER_CLI_DEMO_SCHEMA_H
#define BROKER_CLI_DEMO_SCHEMA_H

#include "broker/tools/client/client.h"

struct demo_schema;

/* Registers the schema. Returns NULL after it has printed the reason, as when no broker has a registry. */
struct demo_schema *demo_schema_register(struct client *client);
void demo_schema_free(struct demo_schema *schema); /* It may be NULL. */

/* The result is valid until the next call. It is null after the reason has been printed. */
struct str demo_schema_encode(struct demo_schema *schema, struct str json);

#endif
