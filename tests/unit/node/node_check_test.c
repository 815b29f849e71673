/* node_check_test.c - node_check() passes a healthy node, and stops one in which any component is corrupt. */
#include "broker/front/api/apis.h"
#include "broker/front/api/data/fetch_sessions.h"
#include "broker/front/api/share/share_sessions.h"
#include "broker/front/http/admin.h"
#include "broker/node/node.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <signal.h>

Test(node_check, passes_a_cluster_before_and_after_a_failover)
{
    int checked = 0;
    lab_begin(3);
    for (int down = 1; down <= 3; down++) {
        lab_kill(down);
        lab_wait_ms(5000);
        lab_start(down);
        for (int id = 1; id <= 3; id++, checked++)
            node_check(lab_node(id));
    }
    cr_expect_eq(checked, 9);
    lab_end();
}

/* The node is healthy until `damage`, which must make the check abort. */
#define BROKEN(component, damage)                                                               \
    Test(node_check, stops_a_broken_##component, .init = cr_redirect_stderr, .signal = SIGABRT) \
    {                                                                                           \
        lab_begin(1);                                                                           \
        struct node *node = lab_node(1);                                                        \
        damage;                                                                                 \
        node_check(node);                                                                       \
    }

Test(node_check, passes_the_node_that_the_other_tests_damage)
{
    lab_begin(1);
    cr_assert_not_null(lab_node(1));
    node_check(lab_node(1));
    lab_end();
}

BROKEN(runtime, node->runtime.published = false)
BROKEN(view, node->view.settings.image = NULL)
BROKEN(log_dirs, node->log_dirs.metadata_apart = true)
BROKEN(peers, node->view.listeners.ways[REMOTE_BROKER].security = SECURITY_SASL_SSL)
BROKEN(listener_auth, node->view.listeners.list[0].security = SECURITY_SASL_SSL)
BROKEN(quorum, node->quorum.seen_role = RAFT_FOLLOWER)
BROKEN(replication, node->replication.mender.busy = true)
BROKEN(registration, node->replicas.broker_epoch = -1)
BROKEN(api_common, node->apis->common.txn_question_bytes = 1)
BROKEN(produce_api, node->apis->produce.reviewing = -1)
BROKEN(loops, node->loops.paused_count = 1)
BROKEN(fetch_api, node->apis->fetch.sessions->slot_count++)
BROKEN(metadata_api, map_put_int(&node->apis->metadata.fenced_since, 1, node))
BROKEN(txn_api, node->apis->txn.producer_id++)
BROKEN(share_api, node->apis->share.sharing->looks = 0)
BROKEN(admin, node->admin->all_groups.open = 1)
