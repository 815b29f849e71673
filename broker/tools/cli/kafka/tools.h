/*
 * tools.h - the names of Kafka's commands, which cairn answers to.
 *
 * `cairn kafka-topics --list`, or a link named kafka-topics or kafka-topics.sh to cairn: same flags, same
 * text, same exit status. They are for scripts that exist; `cairn topic list` is for people.
 */
#ifndef BROKER_CLI_KAFKA_TOOLS_H
#define BROKER_CLI_KAFKA_TOOLS_H

#include "broker/tools/cli/kafka/opts.h"

extern const struct tool kafka_topics, kafka_console_producer, kafka_console_consumer, kafka_consumer_groups,
    kafka_configs, kafka_get_offsets, kafka_delete_records, kafka_leader_election, kafka_log_dirs,
    kafka_reassign_partitions, kafka_metadata_quorum, kafka_broker_api_versions, kafka_cluster,
    kafka_features, kafka_transactions, kafka_producer_perf, kafka_consumer_perf, kafka_dump_log,
    kafka_storage, kafka_acls, kafka_share_groups, kafka_console_share_consumer, kafka_client_metrics,
    kafka_groups, kafka_e2e_latency, kafka_delegation_tokens, kafka_server_start, kafka_replica_verification;

/* "kafka-topics", perhaps with a path before it and .sh behind it. NULL: none of Kafka's commands. */
const struct tool *kafka_tool(const char *name);
int kafka_tool_run(const struct tool *tool, int argc, char **argv);
void kafka_tools_print(FILE *to, const char *between); /* All the names, for help. */
const struct tool *kafka_tool_at(size_t index);        /* NULL after the last one. */

#endif
