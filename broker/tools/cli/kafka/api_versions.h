/* api_versions.h - what `kafka-broker-api-versions` and `kafka-cluster api-versions` print. */
#ifndef BROKER_CLI_KAFKA_API_VERSIONS_H
#define BROKER_CLI_KAFKA_API_VERSIONS_H

#include "broker/tools/cli/kafka/admin.h"

/* Asks each node of `admin->cluster` for its API versions, and prints them. */
void api_versions_print(struct admin *admin);

#endif
