/*
 * connection_query.h - which connections a request means, and the row that describes one.
 *
 * Topics, groups and transactional ids that the caller may not describe are neither shown nor matched.
 *
 * THREAD. The control loop makes a query, which is constant from then on. The loop that has a connection
 * (conn_loop()) applies it.
 */
#ifndef BROKER_API_ADMIN_CONNECTION_QUERY_H
#define BROKER_API_ADMIN_CONNECTION_QUERY_H

#include "broker/front/api/common/api_common.h"
#include "broker/front/operations/connections.h"

struct connection_query {
    struct arena arena;
    const struct cluster_view *view;
    struct connection_filter *filter;
    bool with_closed, with_nodes, is_grouped;
    struct map ids, topic_ids; /* The filter's, as sets. */

    int32_t broker;
    struct str id_prefix;
    int64_t wall_offset_ms; /* From env_now() to the time since 1970. */

    /* The caller. */
    struct str user, host, client_id;
    struct user_groups user_groups;
    uint64_t conn_number;
};

/* The query is zero at first, and has to be freed in any case. Returns what is wrong with the filter, or
 * NULL. */
const char *connection_query_init(struct connection_query *query, const struct request *request,
                                  struct bytes filter);
void connection_query_free(struct connection_query *query);

bool connection_query_matches(const struct connection_query *query, const struct conn *conn, int64_t now_ms);
connection_row *connection_query_describe(const struct connection_query *query, const struct conn *conn,
                                          int64_t now_ms);
void connection_row_free(connection_row *row); /* One of that function. */

#endif
