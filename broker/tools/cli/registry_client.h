/*
 * registry_client.h - the commands' calls to the schema registry, by the SchemaRegistry request.
 *
 * It has connections of its own, so a command may call it while it handles a response on its other ones.
 */
#ifndef BROKER_CLI_REGISTRY_CLIENT_H
#define BROKER_CLI_REGISTRY_CLIENT_H

#include "broker/base/schema/json_doc.h"
#include "broker/base/schema/schema_cache.h"
#include "broker/tools/cli/args.h"
#include "broker/tools/client/client.h"

struct registry_client {
    struct client *client;
    struct arena arena; /* Holds the last reply. */
};

struct registry_reply {
    int status; /* Of HTTP. */
    struct str body;
    const struct doc *json; /* NULL: the body is not JSON. */
    int64_t error_code;     /* The registry's own, such as 40401; 0 for a success. */
};

/* Ends the command if the cluster is Kafka, or a Cairn that has no registry. */
void registry_client_open(struct registry_client *registry, const struct args *args);
void registry_client_close(struct registry_client *registry);

struct registry_question {
    const char *method;
    struct str target, body;
};

/* The reply is valid until the next call. The command ends if the registry is not available. */
struct registry_reply registry_client_ask(struct registry_client *registry,
                                          struct registry_question question);

/* Prints "cairn: WHAT NAME: message (error code)" for a refusal and returns true; false for a success. */
bool registry_client_complain(const struct registry_reply *reply, const char *what, const char *name);

/* Fetches the schema that the cache lacks. */
void registry_client_supply(struct registry_client *registry, struct schema_cache *cache);

#endif
