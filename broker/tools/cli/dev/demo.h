/*
 * demo.h - `cairn dev --demo`: sample topics, traffic and consumer groups in a local cluster.
 *
 * WHY PROCESSES. A command's client waits for responses, and exits when the cluster fails it for long. So the
 * producer and each consumer have a process of their own, and a supervisor starts again those that exit.
 *
 * DIR/demo/ holds their log and a lock, which has the supervisor's process id and is held while any of them
 * runs. The supervisor exits on SIGTERM, and when no node of DIR runs.
 */
#ifndef BROKER_CLI_DEMO_H
#define BROKER_CLI_DEMO_H

#include "broker/tools/client/client.h"

#define DEMO_ORDERS "demo-orders"
#define DEMO_PAYMENTS "demo-payments"
#define DEMO_STOCK "demo-stock"
#define DEMO_SHIPMENTS "demo-shipments" /* It has a schema, and exists only with a schema registry. */
#define DEMO_HEALTHY_GROUP "demo-billing"
#define DEMO_LAGGING_GROUP "demo-analytics"

/*
 * Replaces a demo that runs in `dir`, and waits until the topics have records and the groups have members.
 * The caller must have no client open. Returns false after it has printed the reason.
 */
bool demo_start(const char *dir);
void demo_stop(const char *dir); /* It waits for the processes, if there are any. */

/* ---- between demo.c and the workers ---- */

struct demo_worker {
    const char *name;  /* It is the client id, and a consumer's member id. */
    const char *group; /* It is NULL for the producer. */
    int64_t lag;       /* A consumer falls this many records behind in each partition. */
    void (*on_ready)(void);
    struct client *client;
};

/* Both print what has failed and return, or exit. */
void demo_produce(const struct demo_worker *worker);
void demo_consume(const struct demo_worker *worker); /* On SIGTERM it leaves its group and returns. */

/* ---- demo_schema.c ---- */

struct demo_schema;

/* Registers the schema. Returns NULL after it has printed the reason, as when no broker has a registry. */
struct demo_schema *demo_schema_register(struct client *client);
void demo_schema_free(struct demo_schema *schema); /* It may be NULL. */

/* The result is valid until the next call. It is null after the reason has been printed. */
struct str demo_schema_encode(struct demo_schema *schema, struct str json);

#endif
