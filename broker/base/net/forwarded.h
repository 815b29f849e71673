/* forwarded.h - the requests that a broker forwards to the active controller (KIP-590). */
#ifndef BROKER_NET_FORWARDED_H
#define BROKER_NET_FORWARDED_H

#include "messages.h"

#include <stdbool.h>

static inline bool needs_controller(int16_t key)
{
    switch (key) {
    case API_CREATE_TOPICS:
    case API_DELETE_TOPICS:
    case API_CREATE_ACLS:
    case API_DELETE_ACLS:
    case API_ALTER_CONFIGS:
    case API_CREATE_PARTITIONS:
    case API_CREATE_DELEGATION_TOKEN:
    case API_RENEW_DELEGATION_TOKEN:
    case API_EXPIRE_DELEGATION_TOKEN:
    case API_ELECT_LEADERS:
    case API_INCREMENTAL_ALTER_CONFIGS:
    case API_ALTER_PARTITION_REASSIGNMENTS:
    case API_LIST_PARTITION_REASSIGNMENTS:
    case API_ALTER_CLIENT_QUOTAS:
    case API_ALTER_USER_SCRAM_CREDENTIALS:
    case API_DESCRIBE_QUORUM:
    case API_UPDATE_FEATURES:
    case API_UNREGISTER_BROKER:
    case API_UNREGISTER_CONTROLLER:
    case API_ALTER_MIRROR:
    case API_ALTER_BALANCER:
    case API_DESCRIBE_BALANCER:
    case API_DROP_TABLE:
    case API_ALTER_DELETED_TOPIC:
    case API_DESCRIBE_DELETED_TOPICS:
    case API_ADD_RAFT_VOTER:
    case API_REMOVE_RAFT_VOTER: return true;
    default: return false;
    }
}

#endif
