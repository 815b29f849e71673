/*
 * requests.h - the table of requests, for api.c alone.
 *
 * A row holds the fields of struct api, the handler, and the one struct of `all` that the handler is given.
 */
#ifndef BROKER_API_REQUESTS_H
#define BROKER_API_REQUESTS_H

#include "messages.h"

#define REQUESTS(ROW)                                                                                        \
    ROW(API_PRODUCE, 3, 13, 0, ON_BROKER, handle_produce, &all->produce)                                     \
    ROW(API_FETCH, 4, 18, 4, ON_BOTH, handle_fetch, &all->fetch)                                             \
    ROW(API_LIST_OFFSETS, 1, 11, 1, ON_BROKER, handle_list_offsets, &all->fetch)                             \
    ROW(API_METADATA, 0, 13, 0, ON_BROKER, handle_metadata, &all->metadata)                                  \
    ROW(API_OFFSET_COMMIT, 2, 10, 2, ON_BROKER, handle_offset_commit, &all->group)                           \
    ROW(API_OFFSET_FETCH, 1, 10, 1, ON_BROKER, handle_offset_fetch, &all->group)                             \
    ROW(API_FIND_COORDINATOR, 0, 6, 0, ON_BROKER, handle_find_coordinator, &all->metadata)                   \
    ROW(API_JOIN_GROUP, 0, 9, 0, ON_BROKER, handle_join_group, &all->group)                                  \
    ROW(API_HEARTBEAT, 0, 4, 0, ON_BROKER, handle_heartbeat, &all->group)                                    \
    ROW(API_LEAVE_GROUP, 0, 5, 0, ON_BROKER, handle_leave_group, &all->group)                                \
    ROW(API_SYNC_GROUP, 0, 5, 0, ON_BROKER, handle_sync_group, &all->group)                                  \
    ROW(API_DESCRIBE_GROUPS, 0, 6, 0, ON_BROKER, handle_describe_groups, &all->group)                        \
    ROW(API_LIST_GROUPS, 0, 5, 0, ON_BROKER, handle_list_groups, &all->group)                                \
    ROW(API_SASL_HANDSHAKE, 0, 1, 0, ON_BOTH, handle_sasl_handshake, &all->security)                         \
    ROW(API_API_VERSIONS, 0, 5, 0, ON_BOTH, handle_api_versions, all)                                        \
    ROW(API_CREATE_TOPICS, 2, 7, 2, ON_BOTH, handle_create_topics, &all->controller)                         \
    ROW(API_DELETE_TOPICS, 1, 6, 1, ON_BOTH, handle_delete_topics, &all->controller)                         \
    ROW(API_DELETE_RECORDS, 0, 2, 0, ON_BROKER, handle_delete_records, &all->fetch)                          \
    ROW(API_INIT_PRODUCER_ID, 0, 5, 0, ON_BROKER, handle_init_producer_id, &all->txn)                        \
    ROW(API_OFFSET_FOR_LEADER_EPOCH, 2, 4, 2, ON_BROKER, handle_offset_for_leader_epoch, &all->fetch)        \
    ROW(API_ADD_PARTITIONS_TO_TXN, 0, 5, 0, ON_BROKER, handle_add_partitions_to_txn, &all->txn)              \
    ROW(API_ADD_OFFSETS_TO_TXN, 0, 4, 0, ON_BROKER, handle_add_offsets_to_txn, &all->txn)                    \
    ROW(API_END_TXN, 0, 5, 0, ON_BROKER, handle_end_txn, &all->txn)                                          \
    ROW(API_WRITE_TXN_MARKERS, 1, 2, 1, ON_BROKER, handle_write_txn_markers, &all->txn)                      \
    ROW(API_TXN_OFFSET_COMMIT, 0, 6, 0, ON_BROKER, handle_txn_offset_commit, &all->group)                    \
    ROW(API_DESCRIBE_ACLS, 1, 3, 1, ON_BOTH, handle_describe_acls, &all->security)                           \
    ROW(API_CREATE_ACLS, 1, 3, 1, ON_BOTH, handle_create_acls, &all->controller)                             \
    ROW(API_DELETE_ACLS, 1, 3, 1, ON_BOTH, handle_delete_acls, &all->controller)                             \
    ROW(API_DESCRIBE_CONFIGS, 1, 4, 1, ON_BOTH, handle_describe_configs, &all->admin)                        \
    ROW(API_ALTER_CONFIGS, 0, 2, 0, ON_BOTH, handle_alter_configs, &all->controller)                         \
    ROW(API_ALTER_REPLICA_LOG_DIRS, 1, 2, 1, ON_BROKER, handle_alter_replica_log_dirs, &all->admin)          \
    ROW(API_DESCRIBE_LOG_DIRS, 1, 5, 1, ON_BROKER, handle_describe_log_dirs, &all->admin)                    \
    ROW(API_SASL_AUTHENTICATE, 0, 2, 0, ON_BOTH, handle_sasl_authenticate, &all->security)                   \
    ROW(API_CREATE_PARTITIONS, 0, 3, 0, ON_BOTH, handle_create_partitions, &all->controller)                 \
    ROW(API_CREATE_DELEGATION_TOKEN, 1, 3, 1, ON_BOTH, handle_create_delegation_token, &all->controller)     \
    ROW(API_RENEW_DELEGATION_TOKEN, 1, 2, 1, ON_BOTH, handle_renew_delegation_token, &all->controller)       \
    ROW(API_EXPIRE_DELEGATION_TOKEN, 1, 2, 1, ON_BOTH, handle_expire_delegation_token, &all->controller)     \
    ROW(API_DESCRIBE_DELEGATION_TOKEN, 1, 3, 1, ON_BOTH, handle_describe_delegation_token, &all->security)   \
    ROW(API_DELETE_GROUPS, 0, 3, 0, ON_BROKER, handle_delete_groups, &all->group)                            \
    ROW(API_ELECT_LEADERS, 0, 2, 0, ON_BOTH, handle_elect_leaders, &all->controller)                         \
    ROW(API_INCREMENTAL_ALTER_CONFIGS, 0, 1, 0, ON_BOTH, handle_incremental_alter_configs, &all->controller) \
    ROW(API_ALTER_PARTITION_REASSIGNMENTS, 0, 1, 0, ON_BOTH, handle_alter_reassignments, &all->controller)   \
    ROW(API_LIST_PARTITION_REASSIGNMENTS, 0, 0, 0, ON_BOTH, handle_list_reassignments, &all->controller)     \
    ROW(API_OFFSET_DELETE, 0, 0, 0, ON_BROKER, handle_offset_delete, &all->group)                            \
    ROW(API_DESCRIBE_CLIENT_QUOTAS, 0, 1, 0, ON_BROKER, handle_describe_client_quotas, &all->admin)          \
    ROW(API_ALTER_CLIENT_QUOTAS, 0, 1, 0, ON_BOTH, handle_alter_client_quotas, &all->controller)             \
    ROW(API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, 0, 0, ON_BROKER, handle_describe_user_scram_credentials,     \
        &all->security)                                                                                      \
    ROW(API_ALTER_USER_SCRAM_CREDENTIALS, 0, 0, 0, ON_BOTH, handle_alter_user_scram_credentials,             \
        &all->controller)                                                                                    \
    ROW(API_VOTE, 0, 2, 0, ON_CONTROLLER, quorum_on_vote, all->common.quorum)                                \
    ROW(API_BEGIN_QUORUM_EPOCH, 0, 1, 0, ON_CONTROLLER, quorum_on_begin, all->common.quorum)                 \
    ROW(API_END_QUORUM_EPOCH, 0, 1, 0, ON_CONTROLLER, quorum_on_end, all->common.quorum)                     \
    ROW(API_DESCRIBE_QUORUM, 0, 2, 0, ON_BOTH, quorum_on_describe, all->common.quorum)                       \
    ROW(API_ALTER_PARTITION, 2, 3, 2, ON_CONTROLLER, handle_alter_partition, &all->controller)               \
    ROW(API_UPDATE_FEATURES, 0, 2, 0, ON_BOTH, handle_update_features, &all->controller)                     \
    ROW(API_ENVELOPE, 0, 0, 0, ON_CONTROLLER, handle_envelope, all)                                          \
    ROW(API_FETCH_SNAPSHOT, 0, 1, 0, ON_CONTROLLER, quorum_on_fetch_snapshot, all->common.quorum)            \
    ROW(API_DESCRIBE_CLUSTER, 0, 2, 0, ON_BOTH, handle_describe_cluster, &all->metadata)                     \
    ROW(API_DESCRIBE_PRODUCERS, 0, 0, 0, ON_BROKER, handle_describe_producers, &all->admin)                  \
    ROW(API_DESCRIBE_TRANSACTIONS, 0, 0, 0, ON_BROKER, handle_describe_transactions, &all->txn)              \
    ROW(API_LIST_TRANSACTIONS, 0, 2, 0, ON_BROKER, handle_list_transactions, &all->txn)                      \
    ROW(API_BROKER_REGISTRATION, 0, 4, 0, ON_CONTROLLER, handle_broker_registration, &all->controller)       \
    ROW(API_BROKER_HEARTBEAT, 0, 2, 0, ON_CONTROLLER, handle_broker_heartbeat, &all->controller)             \
    ROW(API_UNREGISTER_BROKER, 0, 0, 0, ON_BOTH, handle_unregister_broker, &all->controller)                 \
    ROW(API_ALLOCATE_PRODUCER_IDS, 0, 0, 0, ON_CONTROLLER, handle_allocate_producer_ids, &all->controller)   \
    ROW(API_CONSUMER_GROUP_HEARTBEAT, 0, 1, 0, ON_BROKER, handle_consumer_group_heartbeat, &all->group)      \
    ROW(API_CONSUMER_GROUP_DESCRIBE, 0, 1, 0, ON_BROKER, handle_consumer_group_describe, &all->group)        \
    ROW(API_CONTROLLER_REGISTRATION, 0, 0, 0, ON_CONTROLLER, handle_controller_registration,                 \
        &all->controller)                                                                                    \
    ROW(API_SHARE_GROUP_HEARTBEAT, 1, 1, 1, ON_BROKER, handle_share_group_heartbeat, &all->share)            \
    ROW(API_SHARE_GROUP_DESCRIBE, 1, 1, 1, ON_BROKER, handle_share_group_describe, &all->share)              \
    ROW(API_SHARE_FETCH, 1, 2, 1, ON_BROKER, handle_share_fetch, &all->share)                                \
    ROW(API_SHARE_ACKNOWLEDGE, 1, 2, 1, ON_BROKER, handle_share_acknowledge, &all->share)                    \
    ROW(API_ADD_RAFT_VOTER, 0, 1, 0, ON_BOTH, quorum_on_add_voter, all->common.quorum)                       \
    ROW(API_REMOVE_RAFT_VOTER, 0, 0, 0, ON_BOTH, quorum_on_remove_voter, all->common.quorum)                 \
    ROW(API_UPDATE_RAFT_VOTER, 0, 0, 0, ON_CONTROLLER, quorum_on_update_voter, all->common.quorum)           \
    ROW(API_GET_TELEMETRY_SUBSCRIPTIONS, 0, 0, 0, ON_BROKER, handle_get_telemetry_subscriptions,             \
        &all->admin)                                                                                         \
    ROW(API_PUSH_TELEMETRY, 0, 0, 0, ON_BROKER, handle_push_telemetry, &all->admin)                          \
    ROW(API_ASSIGN_REPLICAS_TO_DIRS, 0, 0, 0, ON_CONTROLLER, handle_assign_replicas_to_dirs,                 \
        &all->controller)                                                                                    \
    ROW(API_INITIALIZE_SHARE_GROUP_STATE, 0, 0, 0, ON_BROKER, handle_initialize_share_group_state,           \
        &all->share)                                                                                         \
    ROW(API_READ_SHARE_GROUP_STATE, 0, 0, 0, ON_BROKER, handle_read_share_group_state, &all->share)          \
    ROW(API_WRITE_SHARE_GROUP_STATE, 0, 1, 0, ON_BROKER, handle_write_share_group_state, &all->share)        \
    ROW(API_DELETE_SHARE_GROUP_STATE, 0, 0, 0, ON_BROKER, handle_delete_share_group_state, &all->share)      \
    ROW(API_READ_SHARE_GROUP_STATE_SUMMARY, 0, 1, 0, ON_BROKER, handle_read_share_group_state_summary,       \
        &all->share)                                                                                         \
    ROW(API_STREAMS_GROUP_HEARTBEAT, 0, 1, 0, ON_BROKER, handle_streams_group_heartbeat, &all->group)        \
    ROW(API_STREAMS_GROUP_DESCRIBE, 0, 1, 0, ON_BROKER, handle_streams_group_describe, &all->group)          \
    ROW(API_LIST_CONFIG_RESOURCES, 0, 1, 0, ON_BROKER, handle_list_config_resources, &all->admin)            \
    ROW(API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, 0, ON_BROKER, handle_describe_share_group_offsets,           \
        &all->share)                                                                                         \
    ROW(API_ALTER_SHARE_GROUP_OFFSETS, 0, 0, 0, ON_BROKER, handle_alter_share_group_offsets, &all->share)    \
    ROW(API_DELETE_SHARE_GROUP_OFFSETS, 0, 0, 0, ON_BROKER, handle_delete_share_group_offsets, &all->share)  \
    ROW(API_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, 0, 0, 0, ON_BROKER,                                   \
        handle_streams_group_topology_description_update, &all->group)                                       \
    ROW(API_UNREGISTER_CONTROLLER, 0, 0, 0, ON_BOTH, handle_unregister_controller, &all->controller)         \
    ROW(API_SEARCH_RECORDS, 0, 0, 0, ON_BROKER, handle_search_records, &all->fetch)                          \
    ROW(API_DESCRIBE_TOPIC_PARTITIONS, 0, 0, 0, ON_BROKER, handle_describe_topic_partitions, &all->metadata) \
    ROW(API_ACT_AS, 0, 0, 0, ON_BROKER, handle_act_as, &all->security)                                       \
    ROW(API_UPDATE_TIER, 0, 0, 0, ON_CONTROLLER, handle_update_tier, &all->controller)                       \
    ROW(API_ALTER_MIRROR, 0, 0, 0, ON_BOTH, handle_alter_mirror, &all->controller)                           \
    ROW(API_ALTER_BALANCER, 0, 0, 0, ON_BOTH, handle_alter_balancer, &all->controller)                       \
    ROW(API_DESCRIBE_BALANCER, 0, 0, 0, ON_BOTH, handle_describe_balancer, &all->controller)                 \
    ROW(API_ALTER_DELETED_TOPIC, 0, 0, 0, ON_BOTH, handle_alter_deleted_topic, &all->controller)             \
    ROW(API_DESCRIBE_DELETED_TOPICS, 0, 0, 0, ON_BOTH, handle_describe_deleted_topics, &all->controller)     \
    ROW(API_UPDATE_TABLE, 0, 0, 0, ON_CONTROLLER, handle_update_table, &all->controller)                     \
    ROW(API_DROP_TABLE, 0, 0, 0, ON_BOTH, handle_drop_table, &all->controller)                               \
    ROW(API_DESCRIBE_TABLES, 0, 0, 0, ON_BROKER, handle_describe_tables, &all->admin)                        \
    ROW(API_DESCRIBE_CONNECTIONS, 0, 0, 0, ON_BROKER, handle_describe_connections, &all->admin)              \
    ROW(API_CLOSE_CONNECTIONS, 0, 0, 0, ON_BROKER, handle_close_connections, &all->admin)                    \
    ROW(API_COMMIT_MIRROR_OFFSETS, 0, 0, 0, ON_BROKER, handle_commit_mirror_offsets, &all->group)            \
    ROW(API_DESCRIBE_MIRRORS, 0, 0, 0, ON_BROKER, handle_describe_mirrors, &all->admin)                      \
    ROW(API_DESCRIBE_NODE, 0, 0, 0, ON_BROKER, handle_describe_node, &all->admin)                            \
    ROW(API_SCHEMA_REGISTRY, 0, 0, 0, ON_BROKER, handle_schema_registry, &all->admin)                        \
    ROW(API_VERIFY_MIRROR, 0, 0, 0, ON_BROKER, handle_verify_mirror, &all->admin)                            \
    ROW(API_UPDATE_MIRROR, 0, 0, 0, ON_CONTROLLER, handle_update_mirror, &all->controller)

#endif
