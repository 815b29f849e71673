/* confirmations.c - `cairn cluster confirm-recovery` and `cairn cluster confirm-store`. */
#include "broker/tools/cli/balancer_client.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/confirm_deletion.h"

#include <stdio.h>

static int confirm(const struct args *args, enum balancer_action action, struct str purpose,
                   const char *result)
{
    const struct balancer_change change = {.action = action};
    const struct alter_balancer_request request = balancer_client_request(&change);
    struct client *client = balancer_client_open(args);
    bool is_changed = !balancer_client_alter(client, &request, purpose);

    if (arg_json(args)) {
        struct table table = table_of(args, "is_changed");
        table_bool(&table, is_changed);
        table_print(&table);
    } else if (is_changed) {
        printf("%s\n", result);
    }

    client_close(client);
    return 0;
}

/* See controller/lost_records.h. */
int cli_cluster_confirm_recovery(const struct args *args)
{
    return confirm(args, BALANCER_CONFIRM_RECOVERY, STR("confirm the recovery"),
                   "The recovery is confirmed: the topics go on with the records that they have.");
}

/* See policies/store_holds.h. */
int cli_cluster_confirm_store(const struct args *args)
{
    if (!confirm_on_terminal(args,
                             STR("this lets the cluster delete objects in the remote store that another "
                                 "copy of its disks may still need")))
        return 1;

    return confirm(args, BALANCER_CONFIRM_STORE, STR("confirm the remote store"),
                   "The store is confirmed as this cluster's: deleted records and dropped tables leave it.");
}
