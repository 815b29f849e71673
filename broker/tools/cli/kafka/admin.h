/*
 * admin.h - what Kafka's commands need of a cluster, as its admin client gives it to them.
 */
#ifndef BROKER_CLI_KAFKA_ADMIN_H
#define BROKER_CLI_KAFKA_ADMIN_H

#include "broker/tools/cli/kafka/opts.h"
#include "broker/tools/client/cluster.h"

/* How an option of these names is described, the same everywhere. */
#define FLAG_BOOTSTRAP                                     \
    {                                                      \
        "bootstrap-server", "HOST:PORT,...", "The cluster" \
    }
#define FLAG_CONTROLLER                                                                                  \
    {                                                                                                    \
        "bootstrap-controller|C", "HOST:PORT,...", "Its controllers, in the place of --bootstrap-server" \
    }
#define FLAG_CONFIG(name)                                            \
    {                                                                \
        name, "FILE", "Settings of the client, as a properties file" \
    }

struct admin {
    const struct opts *opts;
    struct client *client;
    struct arena arena;                              /* For what lives as long as the command. */
    const struct describe_cluster_response *cluster; /* Its brokers, or its controllers, by id. */
    int32_t anyone; /* Who gets what any broker can answer: ANY_BROKER, or the active controller. */
};

/*
 * By --bootstrap-server or --bootstrap-controller, and --command-config. Waits for a broker as long as
 * Kafka's tools do, since scripts start a cluster and go on at once.
 */
void admin_open(struct admin *admin, const struct opts *opts);
void admin_open_by(struct admin *admin, const struct opts *opts, const char *flag); /* That names the file. */
/* The same with a client id and without a file. `admin` is all zero, or has only its arena. */
void admin_open_as(struct admin *admin, const struct opts *opts, const char *name);
/* The same for a command that has another name for where they are. */
void admin_open_at(struct admin *admin, const struct opts *opts, const char *servers, bool controllers,
                   const char *name);
void admin_close(struct admin *admin);

/* Asks and waits; no answer ends the command. */
void *admin_ask(struct admin *admin, int32_t broker, int16_t key, int16_t version, const void *request);

bool servers_valid(const char *servers); /* "HOST:PORT,..." */

/* cluster_alter() by way of the controllers, if the command asks them. */
const struct incremental_alter_configs_response_response *admin_alter(struct admin *admin, int8_t type,
                                                                      struct str name,
                                                                      const struct config_change *changes,
                                                                      int32_t count);

struct names {
    struct str *items;
    int32_t count;
};

bool names_have(const struct names *names, struct str name);

/* All groups, of any kind. */
struct names admin_groups(struct admin *admin);

/* All topics, sorted by name. */
const struct metadata_response *admin_topics(struct admin *admin);
/* One of what admin_topics() has returned; NULL: there is none of this name. */
const struct metadata_response_topic *admin_find_topic(const struct metadata_response *all, struct str name);
struct pattern *admin_pattern(const struct opts *opts, const char *text); /* The caller frees it. */
/* Those topics, sorted, whose whole name `pattern` matches, as Kafka reads it: "a,b.*". NULL: all. */
struct names admin_select(struct admin *admin, const struct metadata_response *from, const char *pattern,
                          bool internal);

/*
 * In which order a Java HashMap with these keys hands them out: it decides how Kafka's lists look. `sized`:
 * it was made for just so many.
 */
void java_order(const struct str *keys, int32_t count, bool sized, int32_t *order);

/* The width of a column that also holds `text`. */
static inline int widest(int width, struct str text)
{
    return text.size > width ? text.size : width;
}

/* ---- api_versions.c ---- */

/* Asks each node of `admin->cluster` for its API versions, and prints them. */
void api_versions_print(struct admin *admin);

#endif
