/* coordinator_routes.c - see coordinator_routes.h. */
#include "broker/front/api/coordinator_routes.h"

#include "broker/base/net/migration.h"
#include "broker/front/api/group/group_api.h"
#include "broker/front/api/share/share_api.h"
#include "broker/front/api/split.h"

enum { FIRST_BROKER_ADD_VERSION = 4, FIRST_BATCHED_FETCH_VERSION = 8 };

enum route_kind { UNROUTED, MEMBER, ADMIN_ONE, ADMIN_MANY, BROKER, SHARE_STATE, MARKERS, SHARE_SESSION };

struct route {
    enum route_kind kind;
    size_t id_at; /* Of the only id in the request. */
    struct split_shape shape;
};

#define ONE(kind, coordinator, api, id)           \
    {                                             \
        kind, offsetof(struct api##_request, id), \
        {                                         \
            .type = (coordinator)                 \
        }                                         \
    }
#define MANY(kind, coordinator, asked, answered)                           \
    {                                                                      \
        kind, 0,                                                           \
        {                                                                  \
            .type = (coordinator), .items = (asked), .results = (answered) \
        }                                                                  \
    }
#define GROUP_MEMBER(api) ONE(MEMBER, COORDINATOR_GROUP, api, group_id)
#define GROUP_ADMIN(api) ONE(ADMIN_ONE, COORDINATOR_GROUP, api, group_id)
#define PRODUCER(api) ONE(MEMBER, COORDINATOR_TXN, api, transactional_id)

static const struct route routes[WIRE_API_COUNT] = {
    [API_OFFSET_COMMIT] = GROUP_MEMBER(offset_commit),
    [API_TXN_OFFSET_COMMIT] = GROUP_MEMBER(txn_offset_commit),
    [API_JOIN_GROUP] = GROUP_MEMBER(join_group),
    [API_SYNC_GROUP] = GROUP_MEMBER(sync_group),
    [API_HEARTBEAT] = GROUP_MEMBER(heartbeat),
    [API_LEAVE_GROUP] = GROUP_MEMBER(leave_group),
    [API_CONSUMER_GROUP_HEARTBEAT] = GROUP_MEMBER(consumer_group_heartbeat),
    [API_SHARE_GROUP_HEARTBEAT] = GROUP_MEMBER(share_group_heartbeat),
    [API_STREAMS_GROUP_HEARTBEAT] = GROUP_MEMBER(streams_group_heartbeat),
    [API_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE] = GROUP_MEMBER(streams_group_topology_description_update),
    [API_INIT_PRODUCER_ID] = PRODUCER(init_producer_id),
    [API_ADD_OFFSETS_TO_TXN] = PRODUCER(add_offsets_to_txn),
    [API_END_TXN] = PRODUCER(end_txn),
    [API_SHARE_FETCH] = {.kind = SHARE_SESSION},
    [API_SHARE_ACKNOWLEDGE] = {.kind = SHARE_SESSION},

    [API_ADD_PARTITIONS_TO_TXN] = MANY(BROKER, COORDINATOR_TXN, "transactions", "results_by_transaction"),
    [API_WRITE_TXN_MARKERS] = {.kind = MARKERS},
    [API_INITIALIZE_SHARE_GROUP_STATE] = {.kind = SHARE_STATE},
    [API_READ_SHARE_GROUP_STATE] = {.kind = SHARE_STATE},
    [API_WRITE_SHARE_GROUP_STATE] = {.kind = SHARE_STATE},
    [API_DELETE_SHARE_GROUP_STATE] = {.kind = SHARE_STATE},
    [API_READ_SHARE_GROUP_STATE_SUMMARY] = {.kind = SHARE_STATE},

    [API_OFFSET_DELETE] = GROUP_ADMIN(offset_delete),
    [API_ALTER_SHARE_GROUP_OFFSETS] = GROUP_ADMIN(alter_share_group_offsets),
    [API_DELETE_SHARE_GROUP_OFFSETS] = GROUP_ADMIN(delete_share_group_offsets),
    [API_OFFSET_FETCH] = MANY(ADMIN_MANY, COORDINATOR_GROUP, "groups", "groups"),
    [API_DESCRIBE_GROUPS] = MANY(ADMIN_MANY, COORDINATOR_GROUP, "groups", "groups"),
    [API_CONSUMER_GROUP_DESCRIBE] = MANY(ADMIN_MANY, COORDINATOR_GROUP, "group_ids", "groups"),
    [API_SHARE_GROUP_DESCRIBE] = MANY(ADMIN_MANY, COORDINATOR_GROUP, "group_ids", "groups"),
    [API_STREAMS_GROUP_DESCRIBE] = MANY(ADMIN_MANY, COORDINATOR_GROUP, "group_ids", "groups"),
    [API_DESCRIBE_SHARE_GROUP_OFFSETS] = MANY(ADMIN_MANY, COORDINATOR_GROUP, "groups", "groups"),
    [API_DELETE_GROUPS] = MANY(ADMIN_MANY, COORDINATOR_GROUP, "groups_names", "results"),
    [API_COMMIT_MIRROR_OFFSETS] = {ADMIN_MANY,
                                   0,
                                   {COORDINATOR_GROUP, "groups", "group_errors", .partitions = "shards"}},
    [API_LIST_GROUPS] = MANY(ADMIN_MANY, COORDINATOR_GROUP, NULL, "groups"),
    [API_DESCRIBE_TRANSACTIONS] =
        MANY(ADMIN_MANY, COORDINATOR_TXN, "transactional_ids", "transaction_states"),
    [API_LIST_TRANSACTIONS] = MANY(ADMIN_MANY, COORDINATOR_TXN, NULL, "transaction_states"),
};

static const struct route *route_of(const struct request *request)
{
    static const struct route old_add =
        ONE(MEMBER, COORDINATOR_TXN, add_partitions_to_txn, v3_and_below_transactional_id);
    static const struct route old_fetch = GROUP_ADMIN(offset_fetch);

    if (request->key == API_ADD_PARTITIONS_TO_TXN && request->version < FIRST_BROKER_ADD_VERSION)
        return &old_add;
    if (request->key == API_OFFSET_FETCH && request->version < FIRST_BATCHED_FETCH_VERSION)
        return &old_fetch;
    return &routes[request->key];
}

bool coordinator_route_is_direct(int16_t key)
{
    enum route_kind kind = key >= 0 && key < WIRE_API_COUNT ? routes[key].kind : UNROUTED;
    return key == API_OFFSET_FETCH || (kind != UNROUTED && kind != ADMIN_ONE && kind != ADMIN_MANY);
}

static int loop_of_id(const struct api_common *common, const struct route *route, const void *body)
{
    struct str id;
    memcpy(&id, (const char *)body + route->id_at, sizeof id);
    return id.size < 0 ? NO_COORDINATOR : coordinator_loop(common->coordinators, route->shape.type, id);
}

/* ---- requests of brokers ---- */

/* The loop of its only item; NO_COORDINATOR also if it has several. */
static int loop_of_call(const struct api_common *common, int16_t key, const void *body)
{
    if (routes[key].kind == SHARE_STATE)
        return share_state_loop(common->coordinators, body);

    const struct add_partitions_to_txn_request *add = body;
    if (routes[key].kind != BROKER || add->transactions.count != 1)
        return NO_COORDINATOR;
    return coordinator_loop(common->coordinators, COORDINATOR_TXN,
                            add->transactions.items[0].transactional_id);
}

int coordinator_route_own_call(struct server *server, int16_t key, const void *body)
{
    const struct api_common *common = server->owner;
    enum route_kind kind = routes[key].kind;
    if (kind != BROKER && kind != SHARE_STATE && kind != MARKERS)
        return -1;
    return loops_exist(common->loop->loops) ? split_target(common, loop_of_call(common, key, body))
                                            : CONTROL_LOOP;
}

/* The data loop for a broker's connection that is still on the control loop. */
static int loop_for_connection(const struct api_common *common, const struct request *request, int owner)
{
    const struct conn *conn = request->conn;
    int used = loops_used(common->loop->loops);
    if (common->loop->number != CONTROL_LOOP || !conn->sender.id || conn->standing >= CONN_PENDING || !used)
        return common->loop->number;

    if (request->key == API_WRITE_TXN_MARKERS)
        owner = 1 + (int)(conn->number % (uint64_t)used);
    return split_target(common, owner);
}

static int route_broker_request(struct api_common *common, struct request *request, const struct route *route)
{
    int here = common->loop->number, owner = loop_of_call(common, request->key, request->body);
    if (!request->of_broker) /* Its handler rejects it, unless it is a tool's marker. */
        return here;

    int loop = loop_for_connection(common, request, owner);
    if (loop != here || route->kind == MARKERS)
        return loop;

    bool is_passed;
    if (owner != NO_COORDINATOR)
        is_passed = request_pass_on(request, owner);
    else if (route->kind == SHARE_STATE)
        is_passed = share_state_split(request);
    else
        is_passed = request_split(request, &route->shape);
    return is_passed ? PASSED_ON : here;
}

int coordinator_route(struct api_common *common, struct request *request)
{
    const struct route *route = route_of(request);
    int here = common->loop->number;
    if (route->kind == UNROUTED)
        return here;
    if (route->kind == ADMIN_ONE)
        return request_pass_on(request, loop_of_id(common, route, request->body)) ? PASSED_ON : here;
    if (request->key == API_DELETE_GROUPS)
        distinct_groups_keep(request->body);
    if (route->kind == ADMIN_MANY)
        return request_split(request, &route->shape) ? PASSED_ON : here;

    conn_cancel_return(request->conn);
    if (route->kind == SHARE_SESSION)
        return split_target(common, share_session_loop(common->families.share, request));
    if (route->kind != MEMBER)
        return route_broker_request(common, request, route);

    int loop = loop_of_id(common, route, request->body);
    return loop == NO_COORDINATOR ? CONTROL_LOOP : split_target(common, loop);
}
