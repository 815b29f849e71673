/* cluster.c - `cairn cluster describe`. */
#include "broker/tools/client/cluster.h"
#include "broker/tools/cli/broker_versions.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"

int cli_cluster_describe(const struct args *args)
{
    struct arena arena = {0};
    struct client *client = client_open(args);
    const struct describe_cluster_response *cluster = cluster_brokers(client, true, &arena);
    struct table table = table_of(args, "cluster broker host port rack fenced version");
    const struct str *versions = broker_versions(client, cluster, &arena);
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        const struct describe_cluster_response_broker *broker = &cluster->brokers.items[i];
        table_text(&table, cluster->cluster_id);
        table_int(&table, broker->broker_id);
        table_text(&table, broker->host);
        table_int(&table, broker->port);
        table_text(&table, broker->rack);
        table_bool(&table, broker->is_fenced);
        table_text(&table, versions[i]);
    }
    table_print(&table);
    client_close(client);
    arena_free(&arena);
    return 0;
}
