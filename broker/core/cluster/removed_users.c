/* removed_users.c - see removed_users.h. */
#include "broker/core/cluster/removed_users.h"

#include "broker/base/net/migration.h"
#include "broker/base/sasl/sasl.h"
#include "messages.h"

#define REASON "its user was removed"

enum { FAREWELL_MS = 1000 };

int8_t user_credentials(const struct image *image, struct str user)
{
    int found = 0;
    for (int mechanism = SASL_SCRAM_256; mechanism <= SASL_SCRAM_512; mechanism++)
        if (user.size > 0 && user.size <= SCRAM_USER_MAX &&
            image_config(image, RESOURCE_SCRAM, user, sasl_names[mechanism]))
            found |= 1 << mechanism;
    return (int8_t)found;
}

bool conn_is_of_node(const struct cluster_view *view, const struct conn *conn, struct str user)
{
    bool is_node_listener = conn->controller || conn->listener == view->listeners.inter_broker;
    if (!is_node_listener || conn->acts_as || !(conn->preferred || conn->sender.id))
        return false;

    const struct acl_who who = {&view->acl_rules, &view->image->acls, user, conn_host(conn), conn->groups};
    return conn->preferred || !view->acl_rules.known ||
           acl_may(&who, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

/* During a SCRAM login it is the claimed one, whose credential the connection has copied. */
static struct str user_of(const struct conn *conn)
{
    const struct sasl *sasl = conn->sasl;
    if (conn->acts_as || conn->user)
        return conn_user(conn);
    if (sasl && sasl->state == SASL_TALKING && sasl_is_scram(sasl->mechanism))
        return (struct str){(const char *)sasl->user.data, (int32_t)sasl->user.size};
    return STR_NULL;
}

static bool alters_credentials(const struct conn *conn)
{
    return !conn->migration.in_transit && !list_empty(&conn->requests) &&
           container_of(conn->requests.next, struct request, link)->key == API_ALTER_USER_SCRAM_CREDENTIALS;
}

/*
 * A user who removes itself gets the response, but nothing more is read. The HTTP API sends a request for
 * each mechanism, and its connection serves no later call, since the user can no longer log in there.
 */
static void end_connection(struct conn *conn)
{
    if (!alters_credentials(conn)) {
        conn_close_or_cancel(conn, REASON);
    } else if (!conn->acts_as) {
        activity_note_end(&conn->activity, REASON);
        conn_close_later(conn, FAREWELL_MS);
    }
}

/* `former` is NULL if only the user `name` was removed. */
static void end_connections(const struct cluster_view *view, struct server *control, struct str name,
                            const struct image *former)
{
    for (struct conn *conn = NULL; (conn = roll_next(&control->roll, conn));) {
        struct str user = conn_is_ending(conn) ? STR_NULL : user_of(conn);
        bool is_removed = former ? user_credentials(former, user) && !user_credentials(view->image, user)
                                 : str_eq(user, name);

        if (is_removed && !conn_is_of_node(view, conn, user))
            end_connection(conn);
    }
}

void removed_users_on_record(const struct cluster_view *view, struct server *control,
                             const struct meta_record *record)
{
    bool is_credential = record->type == META_CONFIG && record->config.type == RESOURCE_SCRAM;
    if (is_credential && !user_credentials(view->image, record->config.name))
        end_connections(view, control, record->config.name, NULL);
}

void removed_users_on_snapshot(const struct cluster_view *view, struct server *control,
                               const struct image *former)
{
    end_connections(view, control, STR_NULL, former);
}
