/*
 * admin.h - a node explains itself over HTTP, to people and to the programs that watch it.
 *
 *   /livez                         the process turns
 *   /readyz, /v1/ready, /v1/status/ready
 *                                  clients can be sent here; ?verbose says what is missing, as JSON;
 *                                  ?isr also waits until the broker has rejoined its ISRs after a start
 *   /                              the console, a page that reads the next three
 *   /v1/cluster                    brokers, topics, events, and what this node is doing
 *   /v1/topic?name=NAME            its partitions
 *   /v1/groups                     consumer groups, how far behind they are, and why they shared anew
 *   /metrics                       numbers for Prometheus, under the names that Kafka's exporters give them
 *
 *   /v1/session                    who the client is, and logins (access.h)
 *
 * None of these changes anything. With admin.access=full there are also the routes of rest.h. OWNER: the
 * node, on its thread.
 */
#ifndef BROKER_HTTP_ADMIN_H
#define BROKER_HTTP_ADMIN_H

#include "broker/base/net/http.h"
#include "broker/base/telemetry/telemetry.h"
#include "broker/front/health/health.h"
#include "broker/front/http/client_certificates.h"
#include "broker/front/http/configured_auth.h"
#include "broker/front/http/events.h"
#include "broker/front/http/rest.h"
#include "broker/front/http/survey.h"

struct admin {
    struct runtime *runtime;
    struct cluster_view *view;
    struct server *server;
    struct log_dirs *log_dirs;
    struct peers *peers;
    struct listener_auth *auth;
    struct quorum *quorum;
    struct replicas *replicas;
    struct coordinators *coordinators;
    struct telemetry *telemetry;
    const struct meters *meters;
    struct remote_store *remote;
    struct mirrors *mirrors;
    const struct registry *registry;
    const struct tables *tables;
    struct health health;
    const struct rest_route *const *routes; /* The tables of the HTTP API, up to a NULL. */
    void (*answer_metrics)(struct admin *admin, struct http_conn *conn);

    bool full; /* admin.access */
    bool has_admin_listener;
    struct configured_auth configured; /* See access_refresh(). */
    int64_t configured_offset;         /* The end of the metadata that it was read from. */
    struct client_certificates certificates;
    struct logins *logins;
    struct oidc *oidc; /* NULL: there is no single sign-on. */
    struct consoles *consoles;
    struct http http;
    struct rest rest;
    struct events events;
    struct survey own_groups; /* That this broker coordinates... */
    struct survey all_groups; /* ...and those of all brokers. */
    int64_t seen_cpu_ns;      /* When the metrics were asked for a while ago... */
    int64_t seen_ns;          /* ...which was then. */
    double idle; /* Part of the time before that in which the node had nothing to do; -1: not known. */
    uint64_t reports;
    struct list reporting; /* Answers to Prometheus: the first one is being made, the others wait for that. */
    struct buf summary;    /* Of brokers and topics, for status.c... */
    int64_t summary_offset; /* ...as of so much metadata. */
    struct buf openapi;     /* Empty until it is first asked for. */
    int table_loads;        /* The catalog's jobs that wait for the store. */
};

/* `wired` has the pointers to components and handlers, and no more. */
struct admin *admin_new(const struct admin *wired);
void admin_free(struct admin *admin);
void admin_settle(struct admin *admin); /* At the end of each turn. */

void admin_on_record(struct admin *admin, const struct meta_record *record); /* It is about to be applied. */
void admin_on_leader(struct admin *admin, int32_t id, int32_t epoch);        /* Of the quorum. */

/* Answers DescribeNode. */
void admin_describe(struct admin *admin, const struct describe_node_request *request, struct arena *arena,
                    struct describe_node_response *response);

/* min.insync.replicas counts for no more than the replicas there are, as in Kafka's
 * Partition.effectiveMinIsr. */
static inline int32_t effective_min_isr(const struct partition *partition)
{
    int32_t replicas = partition->state.replicas.count;
    return partition->isr.min < replicas ? partition->isr.min : replicas;
}

/* ---- status.c: JSON, with what the connection's principal may describe ---- */
void status_print_cluster(struct admin *admin, const struct http_conn *conn, struct buf *out);
/* false: there is no such topic. */
bool status_print_topic(const struct admin *admin, const struct http_conn *conn, struct str name,
                        struct buf *out);
void status_print_groups(const struct survey *survey, const struct http_conn *conn, struct buf *out);

/* ---- page.c ---- */
bool page_exists(struct str path); /* Is it a file of the console? */
void page_answer(struct http_conn *conn);

void admin_check(const struct admin *admin); /* Its invariants; see node_check(). */

#endif
