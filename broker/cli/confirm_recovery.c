/* confirm_recovery.c - `cairn cluster confirm-recovery`; see controller/unverified.h. */
#include "broker/cli/balancer_client.h"
#include "broker/cli/cli.h"

#include <stdio.h>

int cli_cluster_confirm_recovery(const struct args *args)
{
    const struct balancer_change change = {.action = BALANCER_CONFIRM_RECOVERY};
    const struct alter_balancer_request request = balancer_client_request(&change);
    struct client *client = balancer_client_open(args);
    bool is_changed = !balancer_client_alter(client, &request, STR("confirm the recovery"));

    if (arg_json(args)) {
        struct table table = table_of(args, "is_changed");
        table_bool(&table, is_changed);
        table_print(&table);
    } else if (is_changed) {
        printf("The recovery is confirmed: the topics go on with the records that they have.\n");
    }

    client_close(client);
    return 0;
}
