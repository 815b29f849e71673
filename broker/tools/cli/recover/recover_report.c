/* recover_report.c - see recover.h. */
#include "broker/tools/cli/recover/recover.h"

#include "broker/base/metadata/tables.h"
#include "broker/base/metadata/tiers.h"
#include "broker/tools/cli/restore/restore.h"
#include "broker/tools/cli/table.h"
#include "common/sort.h"

#include <stdlib.h>

enum { NAMED_MAX = 10 };

struct losses { /* Partitions, as TOPIC-N. */
    finding_list without_replica, not_in_sync, offline;
};

static void find_losses(struct recover *run, struct losses *losses)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&run->state.image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *partition = &topic->partitions[i];
            char *name = (char *)arena_printf(&run->node.arena, "%s-%d", topic->name, i).data;

            if (!ids_has(&partition->replicas, run->node.node_id))
                vec_push(&losses->without_replica, name);
            else if (!meta_counts_on(partition, run->node.node_id))
                vec_push(&losses->not_in_sync, name);

            if (!recovery_keeps(&run->request, partition))
                vec_push(&losses->offline, name);
        }

    finding_list *lists[] = {&losses->without_replica, &losses->not_in_sync, &losses->offline};
    for (size_t i = 0; i < countof(lists); i++)
        if (lists[i]->count)
            qsort(lists[i]->items, lists[i]->count, sizeof(char *), sort_by_text);
}

static void print_json(const struct recover *run, const struct losses *losses)
{
    struct table table =
        table_of(run->node.args, "node cluster changed voter former_voters metadata_end_offset "
                                 "without_replica not_in_sync offline");
    table_int(&table, run->node.node_id);
    table_text(&table, str_of(run->node.cluster_id));
    table_bool(&table, !run->node.dry_run && !run->is_repeated);
    table_int(&table, run->voter.id);
    table_ids(&table, run->lost_ids, (int32_t)run->request.lost_count);
    table_int(&table, run->made.kept_offset);
    import_report_put_list(&table, &losses->without_replica);
    import_report_put_list(&table, &losses->not_in_sync);
    import_report_put_list(&table, &losses->offline);
    table_print(&table);
}

static void print_partitions(const char *label, const finding_list *names)
{
    if (names->count == 0)
        return;

    printf("  %s (%zu):", label, names->count);
    for (size_t i = 0; i < names->count && i < NAMED_MAX; i++)
        printf(" %s", names->items[i]);
    puts(names->count > NAMED_MAX ? " ...; -o json lists all" : "");
}

static const char *address_of(struct recover *run, struct str host, int port)
{
    bool is_ipv6 = memchr(host.data, ':', (size_t)host.size) != NULL;
    return arena_printf(&run->node.arena, is_ipv6 ? "[%.*s]:%d" : "%.*s:%d", STR_ARG(host), port).data;
}

/* This node if it is a broker, or else any other one; empty without brokers. */
static const char *bootstrap_option(struct recover *run)
{
    const struct meta_broker *chosen = image_broker(run->state.image, run->node.node_id);
    const struct image_broker *broker;
    for (size_t at = 0; !chosen && map_next(&run->state.image->brokers, &at, &broker);)
        if (!broker->info.fenced && !export_state_voter(&run->state, broker->info.id))
            chosen = &broker->info;

    if (!chosen || chosen->endpoint_count == 0)
        return "";
    const char *address = address_of(run, chosen->endpoints[0].host, chosen->endpoints[0].port);
    return arena_printf(&run->node.arena, " --bootstrap-server %s", address).data;
}

static void print_start(const struct recover *run)
{
    printf("\nStart this node's service, or as its user:\n");
    restore_print_server(&run->node);
    putchar('\n');
}

static void print_steps(struct recover *run, const struct losses *losses)
{
    const char *bootstrap = bootstrap_option(run);
    print_start(run);
    if (run->voter.id != run->node.node_id)
        printf("Then start controller %d with empty directories, unless it runs. It takes the metadata from "
               "this node.\n",
               run->voter.id);
    printf(
        "Brokers follow by themselves. A former voter with its old disk exits, as does a broker with newer\n"
        "metadata; its log has the command that lets it join.\n");

    for (size_t i = 0; i < run->former.count; i++) {
        const struct quorum_server *former = &run->former.items[i];
        if (former->id != run->voter.id)
            printf("Start node %d, with empty directories if its disk is lost. Make it a voter again:\n"
                   "  cairn quorum add %d@%s%s\n",
                   former->id, former->id, address_of(run, str_of(former->host), former->port), bootstrap);
    }

    if (losses->offline.count)
        printf("Once all nodes run, accept the loss in the partitions that are still offline:\n"
               "  cairn topic elect-leaders --unclean --all%s\n",
               bootstrap);
    printf("A partition rejects acks=all until min.insync.replicas of its replicas are back.\n");
}

static void print_text(struct recover *run, const struct losses *losses)
{
    if (run->is_repeated)
        printf("The quorum has been recovered already. ");
    printf("Node %d %s the only voter of cluster %s.\n", run->voter.id,
           run->node.dry_run && !run->is_repeated ? "would become" : "is", run->node.cluster_id);

    printf(
        "\nWhat may be lost:\n  Metadata from offset %lld on (after epoch %d): later topics, configs, users "
        "and ACLs\n  Records that only the lost nodes had\n",
        (long long)run->made.kept_offset, run->made.kept_epoch);
    if (run->node.roles.broker) {
        print_partitions("Partitions without a replica on this node", &losses->without_replica);
        print_partitions("Partitions whose replica on this node was not in sync", &losses->not_in_sync);
    }
    print_partitions("Partitions that stay offline, as only former voters had them in sync",
                     &losses->offline);

    if (image_tier_generations(run->state.image).count)
        printf(
            "If the remote store is ahead of this metadata, uploads wait for up to 5 minutes. Then they, and "
            "the backup,\nbegin a new generation: choose it with --from to verify or restore.\n");
    if (image_table_count(run->state.image))
        printf("Tables that are ahead of this metadata become before-restore, and new ones begin from the "
               "topics.\n");

    if (!run->node.dry_run)
        print_steps(run, losses);
}

static void print_joined(const struct recover *run)
{
    struct table table = table_of(run->node.args, "node cluster changed set_aside");
    table_int(&table, run->node.node_id);
    table_text(&table, str_of(run->node.cluster_id));
    table_bool(&table, !run->node.dry_run && run->aside);
    table_text(&table, str_of(run->aside));
    table_print_if_json(&table);
    if (arg_json(run->node.args))
        return;

    printf("Node %d %s without metadata until it reaches a quorum that has a leader.\n", run->node.node_id,
           run->node.dry_run ? "would be" : "is");
    if (run->aside)
        printf("Its own metadata goes to %s.\nRecords and topics that the cluster lacks will be kept in "
               "*-stray directories; `cairn set-aside list` names them.\n",
               run->aside);
    if (run->undo && !run->node.dry_run)
        printf(
            "No recovered quorum has contacted this node. If there is none, put its metadata back:\n  %s\n",
            run->undo);
    if (!run->node.dry_run)
        print_start(run);
}

void recover_report(struct recover *run)
{
    struct losses losses = {0};
    if (!run->joins)
        find_losses(run, &losses);

    if (run->joins)
        print_joined(run);
    else if (arg_json(run->node.args))
        print_json(run, &losses);
    else
        print_text(run, &losses);
    if (run->node.dry_run && !arg_json(run->node.args))
        printf("\nThis was a dry run: nothing was changed.\n");

    vec_free(&losses.without_replica);
    vec_free(&losses.not_in_sync);
    vec_free(&losses.offline);
}
