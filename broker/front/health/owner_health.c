/* owner_health.c - the findings of `cairn doctor` about node ids: see policies/owners.h. */
#include "broker/front/health/node_health.h"

#include "broker/core/controller/policies/owners.h"
#include "broker/core/quorum/committed_batch.h"
#include "broker/core/quorum/formation_marker.h"
#include "broker/core/quorum/second_cluster.h"
#include "common/printable.h"
#include "common/shell_word.h"

/* The other findings of a node must still fit into its response. */
enum { REFUSALS_NAMED_MAX = 20 };

static void describe_refused(const struct health *health, struct arena *arena,
                             struct describe_node_response *response)
{
    struct refused_process process;
    int named = 0;

    for (size_t at = 0; named < REFUSALS_NAMED_MAX && owners_next_refused(health->view->image, &at, &process);
         named++) {
        struct buf address = {0};
        printable_put(&address, process.address);
        node_health_add_finding(
            arena, response,
            arena_printf(arena, "a second process with node.id %d, at %.*s, was refused", process.node_id,
                         (int)address.size, (const char *)address.data),
            STR("It may be a replaced machine, a clone, or a node with a copied config. It stays refused, "
                "also "
                "while the node that has the id is down."),
            arena_printf(
                arena,
                "keep the machine that has the newer records. Disable the other one, or give it its own "
                "node.id; then: cairn broker release %d",
                process.node_id));
        buf_free(&address);
    }
}

static const char *address_of(const struct health *health, int32_t id, struct arena *arena)
{
    const struct quorum_server *server = quorum_server_of(health->quorum, id);
    if (!server || !server->port)
        return "HOST:PORT";
    return shell_word(arena, arena_printf(arena, "%s:%d", server->host, server->port));
}

static void describe_replaced(const struct health *health, struct arena *arena,
                              struct describe_node_response *response)
{
    int32_t id;
    for (size_t at = 0; owners_next_replaced(health->view->image, &at, &id);)
        if (!voters_have(health->quorum, id))
            node_health_add_finding(
                arena, response,
                arena_printf(arena, "the replacement of controller %d is unfinished: it is not a voter again",
                             id),
                STR("The quorum has one voter less than before. Another controller failure may stop all "
                    "metadata "
                    "changes."),
                arena_printf(arena,
                             "`cairn quorum add %d@%s`; if it is not meant to vote: cairn broker release %d",
                             id, address_of(health, id, arena), id));
}

/* The list in the file counts only when the cluster forms, and then only that of the node which forms it. */
static void describe_missing_vote(const struct health *health, struct arena *arena,
                                  struct describe_node_response *response)
{
    const struct quorum *quorum = health->quorum;
    int32_t id = health->runtime->id;
    const char *list = config_given(health->runtime->config, "controller.quorum.voters");
    if (!health->runtime->roles.controller || !list || !image_checks_nodes(health->view->image) ||
        voters_have(quorum, id) || owners_was_voter(health->view->image, id))
        return;

    size_t listed = 0;
    for (struct str item; list_next(&list, &item);)
        listed++;

    if (quorum->raft.voters.count < listed)
        node_health_add_finding(
            arena, response,
            arena_printf(arena, "controller %d is in its controller.quorum.voters, but is not a voter", id),
            STR("The quorum has fewer voters than that list, and survives fewer failures."),
            arena_printf(arena,
                         "give all controllers the same list; then run `cairn quorum add %d@%s`. If it is "
                         "not meant to vote, use controller.quorum.bootstrap.servers instead",
                         id, address_of(health, id, arena)));
}

static void describe_rollback(const struct health *health, struct arena *arena,
                              struct describe_node_response *response)
{
    int32_t id = committed_batch_refused_id(health->quorum);
    if (id >= 0)
        node_health_add_finding(
            arena, response,
            arena_printf(arena, "node %d has committed metadata that the quorum lacks, and has shut down",
                         id),
            STR("A controller's volume was rolled back. Newer topics, configs and ACLs are not in force."),
            arena_printf(arena,
                         "keep the directories of node %d, and see \"A controller was rolled back\" in "
                         "docs/operate/operations.md",
                         id));
}

void owner_health_describe(const struct health *health, struct arena *arena,
                           struct describe_node_response *response)
{
    describe_rollback(health, arena, response);
    describe_refused(health, arena, response);
    describe_replaced(health, arena, response);
    describe_missing_vote(health, arena, response);

    if (second_cluster_has_stopped_other(health->quorum))
        node_health_add_finding(
            arena, response,
            STR("other controllers formed a second cluster with this cluster.id, and were stopped"),
            STR("Records that it has acknowledged are only on its own disks."),
            STR("see \"A second cluster\" in docs/operate/operations.md"));

    const char *marker = formation_marker_unwritten(health->quorum);
    if (marker)
        node_health_add_finding(
            arena, response,
            arena_printf(arena, "controller %d cannot write controller.quorum.formation.marker.file",
                         health->runtime->id),
            STR("If all nodes are down and it starts with an empty volume, it may form a second cluster."),
            arena_printf(arena, "create the directory of %s, and let the node write to it", marker));
}
