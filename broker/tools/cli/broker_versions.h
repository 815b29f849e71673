/*
 * broker_versions.h - which Cairn version each broker runs.
 *
 * A broker reports it in a private tagged field of its ApiVersions response, and only to the client id
 * "cairn-cli". Apache Kafka and Cairn before 1.0.0 do not send the field.
 */
#ifndef BROKER_CLI_BROKER_VERSIONS_H
#define BROKER_CLI_BROKER_VERSIONS_H

#include "broker/tools/client/client.h"

/*
 * One version for each broker of `cluster`, which must come from cluster_brokers(). It is null for a broker
 * that is fenced, reports none or does not respond in time. All brokers are queried at once, so they share
 * one timeout.
 */
const struct str *broker_versions(struct client *client, const struct describe_cluster_response *cluster,
                                  struct arena *arena);

#endif
