/*
 * api.h - Kafka's requests: which ones this broker answers, in which versions, and who does it.
 *
 * ONE TABLE (requests.h) says for each API the versions, the listeners it is served on, and its handler.
 * ApiVersions is answered from the same table, so what is advertised is what is there. Each folder below this
 * one holds a family of handlers, which get that family's struct and nothing else.
 */
#ifndef BROKER_API_API_H
#define BROKER_API_API_H

#include "broker/base/metadata/meta_record.h"
#include "broker/base/net/conn.h"
#include "broker/front/api/admin/describer.h"

struct apis;
struct meters;
struct partition;

/* The components that handlers work with. Each family is given those that it uses. */
struct api_parts {
    struct runtime *runtime;
    struct cluster_view *view;
    struct server *server;
    struct log_dirs *log_dirs;
    struct peers *peers;
    struct listener_auth *auth;
    struct quorum *quorum;
    struct replicas *replicas;
    struct replication *replication;
    struct coordinators *coordinators;
    struct telemetry *telemetry;
    struct remote_store *remote;
    struct mirrors *mirrors;
    struct registry *registry;
    struct tables *tables;
    struct node_describer describer;
};

/* Becomes the owner of parts->server, and sets its callbacks other than on_closed. */
struct apis *api_new(const struct api_parts *parts);
void api_close(struct apis *all); /* Ends the requests that wait. All connections must be closed. */
const struct meters *api_meters(const struct apis *all); /* They live until api_free(). */
void api_free(struct apis *all);                         /* After the last call to another node has ended. */

/* The same for a data loop, which has only the requests of routing.h, and the parts that those need. */
struct apis *api_new_for_loop(const struct api_parts *parts);
void api_close_loop(struct apis *all);
void api_check_loop(const struct apis *all);

bool api_must_wait(const struct request *last, int16_t key); /* The server's callbacks. */
void api_on_request(struct request *request);
void api_on_closed(struct apis *all, struct conn *conn);

void api_on_metadata(struct apis *all, const struct meta_record *record);
void api_on_partition_moved(struct apis *all, const struct partition *partition, int from_loop);
void api_on_running(struct apis *all);  /* The broker is unfenced. */
void api_on_registry(struct apis *all); /* Its state may have changed. */
void api_settle(struct apis *all);
void api_check(const struct apis *all); /* The invariants of each family; see node_check(). */

struct api {
    int16_t key;
    int16_t min, max;   /* Served and advertised... */
    int16_t advertised; /* ...but from here on, where clients judge by it (KAFKA-18659). */
    uint8_t on;         /* ON_BROKER, ON_CONTROLLER */
    void (*handle)(struct apis *all, struct request *request);
};
enum { ON_BROKER = 1, ON_CONTROLLER = 2 };
extern const struct api apis[];
extern const size_t api_count;

#endif
