/* node_check.c - the invariants of a whole node; see node.h. */
#include "broker/base/net/local_call.h"
#include "broker/base/net/migration.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/coordinators/group/group.h"
#include "broker/coordinators/txn/txn.h"
#include "broker/core/controller/controller.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/api.h"
#include "broker/front/http/admin.h"
#include "broker/node/node.h"
#include "broker/node/node_remote.h"
#include "broker/services/registry/registry.h"
#include "broker/services/table/tables.h"

void node_check(const struct node *node)
{
    verify(!node->runtime.failed);
    verify(!node->due.settings);
    verify(node->due.renamed.by_id.count == 0);
    verify(node->due.gone.by_id.count == 0);
    runtime_check(&node->runtime);
    loops_check(&node->loops);
    migration_check(&node->server);
    local_calls_check(&node->server);
    ownership_check(&node->replicas);
    journaling_check(&node->replicas);
    view_check(&node->view);
    dirs_check(&node->log_dirs);
    peers_check(&node->peers);
    security_check(&node->auth);
    quorum_check(&node->quorum);
    if (node->quorum.controller)
        controller_check(node->quorum.controller);
    backlog_check(&node->replicas);
    renames_check(&node->replicas);
    replication_check(&node->replication);
    lifecycle_check(&node->registration);
    coordinators_check(&node->coordinators);
    groups_check(&node->coordinators);
    txns_check(&node->coordinators);
    mirrors_check(&node->mirrors);
    node_remote_check(node->remote);
    registry_check(node->registry);
    tables_check(node->tables);
    api_check(node->apis);
    admin_check(node->admin);
}
