/* connection_query.c - see connection_query.h. */
#include "broker/front/api/admin/connection_query.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/net/migration.h"
#include "broker/core/cluster/removed_users.h"

#include <inttypes.h>
#include <stdio.h>

enum { FILTER_MEMORY_MAX = 1024 * 1024, ID_TEXT = 48, MS_PER_SECOND = 1000 };

struct owned_row {
    connection_row row;
    struct arena arena; /* It holds this struct too. */
};

static bool may_see(const struct connection_query *query, enum acl_resource resource, struct str name)
{
    const struct acl_who who = {&query->view->acl_rules, &query->view->image->acls, query->user, query->host,
                                query->user_groups};
    return name.size > 0 && acl_may(&who, ACL_DESCRIBE, resource, name);
}

static bool read_filter(struct connection_query *query, struct bytes filter)
{
    void *decoded = NULL;
    if (filter.size > FILTER_MEMORY_MAX)
        return false;

    struct str copy = arena_str(&query->arena, str_of_bytes(filter));
    struct cursor in = cursor_of((const uint8_t *)copy.data, (size_t)copy.size);
    query->arena.limit = query->arena.total + FILTER_MEMORY_MAX;
    enum err err = wire_decode(&connection_filter_message, 0, &in, &query->arena, &decoded);
    query->filter = decoded;
    return !err;
}

const char *connection_query_init(struct connection_query *query, const struct request *request,
                                  struct bytes filter)
{
    const struct api_common *common = api_common_of(request);
    struct runtime *runtime = common->runtime;
    struct arena *arena = &query->arena;

    query->view = common->view;
    query->broker = runtime->id;
    query->id_prefix =
        arena_printf(arena, "%d-%08x-", runtime->id, get_be32((const uint8_t *)&runtime->incarnation));
    query->wall_offset_ms = env_wall(runtime->env) - env_now(runtime->env);
    query->user = arena_str(arena, request_user(request));
    query->user_groups = user_groups_copy(arena, request_groups(request));
    query->host = arena_str(arena, request_host(request));
    query->client_id = arena_str(arena, request->conn->activity.client_id);
    query->conn_number = request->conn->number;
    if (!read_filter(query, filter))
        return "the filter is malformed or too large";

    for (int32_t i = 0; i < query->filter->ids.count; i++)
        map_put_str(&query->ids, query->filter->ids.items[i], query);
    for (int32_t i = 0; i < query->filter->topics.count; i++) {
        struct str name = query->filter->topics.items[i];
        const struct topic *topic = image_topic(query->view->image, name);
        if (topic && !topic->is_deleted && may_see(query, ACL_TOPIC, name))
            map_put(&query->topic_ids, &topic->id, sizeof topic->id, query);
    }
    return connection_filter_check(query->filter, request->key == API_CLOSE_CONNECTIONS);
}

void connection_query_free(struct connection_query *query)
{
    map_free(&query->ids);
    map_free(&query->topic_ids);
    arena_free(&query->arena);
}

/* ---- matching ---- */

static struct str print_id(const struct connection_query *query, const struct conn *conn, char text[ID_TEXT])
{
    (void)snprintf(text, ID_TEXT, "%.*s%" PRIu64, STR_ARG(query->id_prefix), conn->number);
    return str_of(text);
}

/* Before a login has succeeded it is the claimed one of a failed attempt, or empty. */
static struct str user_of(const struct conn *conn)
{
    return conn->activity.awaits_login ? conn->activity.claimed_user : conn_user(conn);
}

static const char *listener_of(const struct connection_query *query, const struct conn *conn)
{
    return query->view->listeners.list[conn->listener].name;
}

/* A command has more than the one connection on which it asks. */
static bool is_of_caller(const struct connection_query *query, const struct conn *conn)
{
    const struct activity *activity = &conn->activity;
    bool has_worked = activity->topics[0].uses || activity->group_id.size || activity->transactional_id.size;

    return conn->number == query->conn_number ||
           (!has_worked && query->client_id.size > 0 && str_eq(activity->client_id, query->client_id) &&
            str_eq(user_of(conn), query->user) && str_eq(conn_host(conn), query->host));
}

static bool is_hidden(const struct connection_query *query, const struct conn *conn)
{
    if (conn_is_ending(conn) && !query->with_closed)
        return true;

    bool may_become_node = conn->activity.awaits_login && conn->sender.id && !conn_is_ending(conn);
    if (!query->with_nodes && (may_become_node || conn_is_of_node(query->view, conn, conn_user(conn))))
        return true;
    return is_of_caller(query, conn);
}

static bool has_used_topic(const struct connection_query *query, const struct activity *activity,
                           int64_t now_ms)
{
    for (int i = 0; i < ACTIVITY_TOPICS_MAX && activity->topics[i].uses; i++) {
        const struct used_topic *topic = &activity->topics[i];
        int64_t used_by_ms = activity->opened_ms + ((int64_t)topic->used_s + 1) * MS_PER_SECOND;
        bool is_too_old = query->filter->only_recent && used_by_ms + ACTIVITY_MINUTE_MS <= now_ms;

        if (!is_too_old && map_get(&query->topic_ids, &topic->id, sizeof topic->id))
            return true;
    }
    return false;
}

static bool text_fits(struct str wanted, struct str text)
{
    return wanted.size < 0 || str_eq(wanted, text);
}

bool connection_query_matches(const struct connection_query *query, const struct conn *conn, int64_t now_ms)
{
    const struct connection_filter *filter = query->filter;
    const struct activity *activity = &conn->activity;
    char id[ID_TEXT];

    bool has_texts = text_fits(filter->user, user_of(conn)) &&
                     text_fits(activity_cut(filter->client_id), activity->client_id) &&
                     text_fits(activity_cut(filter->group_id), activity->group_id);
    if (!has_texts || (filter->broker_id >= 0 && filter->broker_id != query->broker))
        return false;
    if (filter->listener.size >= 0 && !str_is_any_case(filter->listener, listener_of(query, conn)))
        return false;
    if (filter->address.size >= 0 && !acl_host_fits(filter->address, conn_host(conn)))
        return false;
    if (filter->group_id.size >= 0 && !may_see(query, ACL_GROUP, filter->group_id))
        return false;
    if (filter->topics.count > 0 && !has_used_topic(query, activity, now_ms))
        return false;
    if (filter->ids.count > 0 && !map_get_str(&query->ids, print_id(query, conn, id)))
        return false;
    return !is_hidden(query, conn);
}

/* ---- describing ---- */

static struct str copy_text(struct arena *arena, struct str text)
{
    return text.size > 0 ? arena_str(arena, activity_cut(text)) : STR_NULL;
}

/* The ACLs of a name that was cut are not known. */
static struct str copy_if_visible(const struct connection_query *query, struct arena *arena,
                                  enum acl_resource resource, struct str name)
{
    enum { CHARACTER_MAX = 4 };
    bool may_be_cut = query->view->acl_rules.on && name.size > ACTIVITY_TEXT_MAX - CHARACTER_MAX;
    return !may_be_cut && may_see(query, resource, name) ? copy_text(arena, name) : STR_NULL;
}

static void describe_use(const struct connection_query *query, const struct activity *activity,
                         struct arena *arena, connection_row *row)
{
    row->has_acks = activity->has_acks;
    row->acks = activity->acks;
    row->rack = copy_text(arena, activity->rack);
    row->group_id = copy_if_visible(query, arena, ACL_GROUP, activity->group_id);
    row->transactional_id = copy_if_visible(query, arena, ACL_TXN_ID, activity->transactional_id);

    row->topics.items = arena_alloc(arena, ACTIVITY_TOPICS_MAX * sizeof *row->topics.items);
    for (int i = 0; i < ACTIVITY_TOPICS_MAX && activity->topics[i].uses; i++) {
        const struct used_topic *used = &activity->topics[i];
        const struct topic *topic = image_visible_topic(query->view->image, used->id);
        if (topic && may_see(query, ACL_TOPIC, str_of(topic->name)))
            row->topics.items[row->topics.count++] = (struct describe_connections_response_topic){
                copy_text(arena, str_of(topic->name)), used->uses & TOPIC_WRITTEN, used->uses & TOPIC_READ};
    }
}

static void describe_one(const struct connection_query *query, const struct conn *conn, struct arena *arena,
                         connection_row *row)
{
    const struct activity *activity = &conn->activity;
    char id[ID_TEXT];

    row->broker_id = query->broker;
    row->id = copy_text(arena, print_id(query, conn, id));
    row->listener = copy_text(arena, str_of(listener_of(query, conn)));
    row->opened_ms = activity->opened_ms + query->wall_offset_ms;
    describe_use(query, activity, arena, row);

    /* After ActAs these are the node's, and not its HTTP client's. */
    if (!conn->acts_as) {
        row->port = conn->port > 0 ? conn->port : -1;
        row->mechanism = str_of(activity->mechanism);
        row->login_expires_ms = activity->login_end_ms ? activity->login_end_ms + query->wall_offset_ms : -1;
    }
    if (activity->error) {
        row->last_error = activity->error;
        row->last_error_api = str_of(wire_apis[activity->error_key].name);
        row->last_error_ms = activity->error_ms + query->wall_offset_ms;
    }
    if (!conn->stream.socket) {
        row->closed_ms = activity->closed_ms + query->wall_offset_ms;
        row->close_reason = str_of(activity->close_reason ? activity->close_reason : "closed by the broker");
    }
}

connection_row *connection_query_describe(const struct connection_query *query, const struct conn *conn,
                                          int64_t now_ms)
{
    struct arena arena = {0};
    struct owned_row *owned = arena_alloc(&arena, sizeof *owned);
    connection_row *row = &owned->row;
    memcpy(row, describe_connections_response_connection_schema.defaults, sizeof *row);

    row->user = copy_text(&arena, user_of(conn));
    row->address = copy_text(&arena, conn_host(conn));
    row->client_id = copy_text(&arena, conn->activity.client_id);
    row->software = copy_text(&arena, str_of(conn->software));
    row->software_version = copy_text(&arena, str_of(conn->software_version));
    row->idle_ms = max_of(now_ms - conn->used_ms, 0);

    row->total.items = arena_alloc(&arena, CONNECTION_COUNTERS * sizeof(int64_t));
    row->last_minute.items = arena_alloc(&arena, CONNECTION_COUNTERS * sizeof(int64_t));
    row->total.count = row->last_minute.count = CONNECTION_COUNTERS;
    for (enum connection_counter i = 0; i < CONNECTION_COUNTERS; i++) {
        row->total.items[i] = activity_total(&conn->activity, i);
        row->last_minute.items[i] = activity_last_minute(&conn->activity, i, now_ms);
    }

    if (!query->is_grouped)
        describe_one(query, conn, &arena, row);
    owned->arena = arena;
    return row;
}

void connection_row_free(connection_row *row)
{
    struct arena arena = container_of(row, struct owned_row, row)->arena;
    arena_free(&arena);
}
