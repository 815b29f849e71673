/* cluster.h - what several commands ask a cluster about itself. */
#ifndef BROKER_CLIENT_CLUSTER_H
#define BROKER_CLIENT_CLUSTER_H

#include "broker/tools/client/client.h"

/*
 * All brokers, sorted by id, which can be asked by it afterwards. `fenced`: also those that do not serve.
 */
const struct describe_cluster_response *cluster_brokers(struct client *client, bool fenced,
                                                        struct arena *arena);
void cluster_sort_brokers(const struct describe_cluster_response *cluster);
/* NULL: it is not among them. */
const struct describe_cluster_response_broker *cluster_broker(const struct describe_cluster_response *cluster,
                                                              int32_t id);
/*
 * Topics page by page, a large one in several pieces: `count` names, or all with count 0. Yields 1 if one of
 * them is not there.
 */
typedef void topic_visitor(void *context, const struct describe_topic_partitions_response_topic *topic);
int cluster_topics(struct client *client, const struct str *names, int32_t count, topic_visitor *visit,
                   void *context);
/* NULL: it has no leader at the moment. Whoever may not see it is told so, and the command ends. */
const struct describe_quorum_response_partition *cluster_quorum(struct client *client, struct arena *arena);
/* The same in two halves, for who needs the whole answer to DescribeQuorum. */
const struct describe_quorum_request *quorum_request(struct arena *arena);
const struct describe_quorum_response_partition *
quorum_partition(const struct describe_quorum_response *response);
/* Zero: no observer has this id, or `quorum` is NULL. */
struct uuid quorum_observer_directory(const struct describe_quorum_response_partition *quorum, int32_t id);
enum coordinator_of { COORDINATOR_OF_GROUP, COORDINATOR_OF_TRANSACTIONS }; /* As in the request. */
/* Asks once who coordinates a group or a transactional id, and learns that broker. Yields Kafka's error. */
int16_t cluster_coordinator(struct client *client, enum coordinator_of what, const char *name,
                            int32_t *broker);

struct config_change {
    struct str name, value; /* The value is null for a setting that goes. */
};

/*
 * Changes settings of a topic (2), a broker (4) or the like, and yields what the cluster says to it. No
 * answer ends the command. A broker is asked itself if it can be, since some of its settings only it can
 * judge.
 */
const struct incremental_alter_configs_response_response *
cluster_alter(struct client *client, struct arena *arena, int8_t type, struct str name,
              const struct config_change *changes, int32_t count);
/* Call it if a change goes to another node than its own, which alone can read keystores and truststores. */
void cluster_warn_unchecked(int8_t type, struct str name, const struct config_change *changes, int32_t count);
const struct incremental_alter_configs_request *config_request(struct arena *arena, int8_t type,
                                                               struct str name,
                                                               const struct config_change *changes,
                                                               int32_t count);
/* Adds a partition to a request that has room for it. A count of -1: it stays where it was. */
void reassign_add(struct arena *arena, struct alter_partition_reassignments_request *request,
                  struct str topic, int32_t partition, int32_t *replicas, int32_t count);

/*
 * NULL: at least so many brokers are there and all of them serve; otherwise what is still missing, which
 * holds until the next call.
 */
const char *cluster_lacks(struct client *client, int64_t brokers);
/* The same. `in_service` is left alone unless the brokers were asked for. */
const char *cluster_find_lack(struct client *client, int64_t brokers, struct arena *arena,
                              int32_t *in_service);
/* Those that are not fenced; -1 if the answer does not tell. */
int32_t cluster_count_in_service(const struct describe_cluster_response *cluster);
int32_t cluster_controller(struct client *client);     /* The quorum's leader; -1: none at the moment. */
void cluster_pause(struct client *client, int64_t ms); /* Lets the client's other calls go on meanwhile. */

#endif
