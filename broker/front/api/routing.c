/* routing.c - see routing.h. */
#include "broker/front/api/routing.h"

#include "broker/base/net/migration.h"
#include "broker/base/sasl/sasl.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/common/quotas.h"
#include "broker/front/api/coordinator_routes.h"
#include "broker/front/api/data/astray.h"
#include "broker/front/api/data/fetch_sessions.h"
#include "broker/front/api/security/security_api.h"

enum { NO_LOOP = -1 };
enum { STREAK_FIRST = 4, DOUBLINGS_MAX = 10 };
/* A connection stays on its data loop if more than a third of its recent requests were Produce or Fetch. */
enum { CREDIT_PER_DATA_REQUEST = 2, CREDIT_TO_STAY = 16, CREDIT_MAX = 64 };

static bool has_request_quota(const struct api_common *common, const struct request *request)
{
    uint64_t hash;
    return common->view->image->quota_count && request_quota_hash(common, request, QUOTA_REQUEST, &hash);
}

static bool works_on_any_loop(const struct request *request)
{
    switch (request->key) {
    case API_API_VERSIONS:
    case API_SASL_HANDSHAKE:
    case API_SASL_AUTHENTICATE:
    case API_METADATA: return !has_request_quota(api_common_of(request), request);
    default: return false;
    }
}

bool route_needs_control(const struct request *request, bool is_keep_alive)
{
    struct conn *conn = request->conn;
    struct migration *migration = &conn->migration;
    if (conn->sasl && conn->sasl->state == SASL_TALKING && sasl_needs_control(request))
        return true;
    if (request->key == API_PRODUCE || request->key == API_FETCH || is_keep_alive ||
        coordinator_route_is_direct(request->key))
        return false;
    if (!works_on_any_loop(request)) {
        migration->data_credit = 0;
        return true;
    }

    migration->data_credit -= migration->data_credit > 0;
    if (migration->data_credit < CREDIT_TO_STAY) /* The other requests are the start of a longer exchange. */
        conn_return(conn, request->key == API_METADATA);
    return false;
}

static bool is_reachable(const struct api_common *common, int loop)
{
    return loop == common->loop->number || !loop_is_stalled(common->loop->loops->at[loop]);
}

static int loop_of_quota(struct api_common *common, const struct request *request)
{
    if (request->of_broker || common->view->image->quota_count == 0)
        return NO_LOOP;
    if (has_request_quota(common, request))
        return CONTROL_LOOP;
    int loop = request_quota_loop(common, request, request->key == API_FETCH ? QUOTA_FETCH : QUOTA_PRODUCE);
    return loop == NO_LOOP || is_reachable(common, loop) ? loop : CONTROL_LOOP;
}

static const struct partition *find(const struct api_common *common, struct str name, struct uuid id,
                                    int32_t index)
{
    return name.size > 0 ? replicas_peek_named(common->replicas, name, index)
                         : replicas_peek(common->replicas, id, index);
}

/* The first partition that it names, or the last. */
static const struct partition *named_partition(const struct api_common *common, const struct request *request,
                                               bool last)
{
    if (request->key == API_PRODUCE) {
        const struct produce_request *asked = request->body;
        if (asked->topics.count <= 0)
            return NULL;
        const struct produce_request_topic *topic = &asked->topics.items[last ? asked->topics.count - 1 : 0];
        int32_t count = topic->partitions.count;
        return count > 0 ? find(common, topic->name, topic->topic_id,
                                topic->partitions.items[last ? count - 1 : 0].index)
                         : NULL;
    }
    const struct fetch_request *asked = request->body;
    if (asked->topics.count <= 0)
        return NULL;
    const struct fetch_request_topic *topic = &asked->topics.items[last ? asked->topics.count - 1 : 0];
    int32_t count = topic->partitions.count;
    return count > 0 ? find(common, topic->topic, topic->topic_id,
                            topic->partitions.items[last ? count - 1 : 0].partition)
                     : NULL;
}

static int clients_of(const struct loops *loops, int number)
{
    return __atomic_load_n(&loops->at[number]->clients, __ATOMIC_RELAXED);
}

/* `owner`, or without one or room there the loop with the fewest clients. */
static int loop_with_room(const struct loops *loops, int owner)
{
    int used = loops_used(loops), total = 0, emptiest = 1;
    if (!used)
        return CONTROL_LOOP;
    for (int number = 1; number <= used; number++) {
        total += clients_of(loops, number);
        emptiest = clients_of(loops, number) < clients_of(loops, emptiest) ? number : emptiest;
    }
    bool has_room =
        owner != NO_LOOP && owner <= used && clients_of(loops, owner) <= total / used + total / used / 4 + 2;
    return has_room ? owner : emptiest;
}

/* A follower has a connection for each of its own loops, which are as evenly loaded as it can tell. */
static int loop_of_client(const struct loops *loops, const struct request *request, int owner)
{
    struct conn *conn = request->conn;
    struct migration *migration = &conn->migration;
    int home = migration->home;
    bool goes_to_owner = request->of_broker && owner != NO_LOOP;
    if (home == CONTROL_LOOP || home > loops_used(loops)) {
        conn_set_home(conn, goes_to_owner ? owner : loop_with_room(loops, owner));
        return migration->home;
    }
    migration->streak =
        owner != NO_LOOP && owner != home && owner == migration->other ? migration->streak + 1 : 0;
    migration->other = owner;
    if (migration->streak < STREAK_FIRST << migration->moves)
        return home;
    migration->streak = 0;
    migration->moves += migration->moves < DOUBLINGS_MAX;
    if (goes_to_owner || loop_with_room(loops, owner) == owner)
        conn_set_home(conn, owner);
    return migration->home;
}

/* A move waits for all earlier requests. Others than Produce may take long, and this one need not wait. */
static bool is_behind_slow_request(const struct request *request)
{
    const struct list *before = request->link.prev;
    return before != &request->conn->requests &&
           container_of(before, struct request, link)->key != API_PRODUCE;
}

/* Its connection may also carry EndTxn, and would then move there and back for each transaction. */
static bool is_transactional(const struct request *request)
{
    return request->key == API_PRODUCE &&
           ((const struct produce_request *)request->body)->transactional_id.size > 0;
}

static int loop_of_partitions(const struct api_common *common, const struct request *request)
{
    const struct partition *partition = named_partition(common, request, false);
    bool is_fetch = request->key == API_FETCH;
    if (!is_fetch && astray_may_concern(request) && (!partition || partition->role != PARTITION_LEADER))
        return CONTROL_LOOP;
    /* A broker that repairs its log asks once, on a connection that it has for other things. */
    bool once =
        is_fetch && request->of_broker && ((const struct fetch_request *)request->body)->session_epoch < 0;
    if (!partition || partition->internal || once || is_behind_slow_request(request))
        return common->loop->number;
    const struct partition *last = named_partition(common, request, true);
    bool is_mixed = last && last->loop != partition->loop;
    if (is_mixed && common->loop->number != CONTROL_LOOP && is_transactional(request))
        return common->loop->number;
    int loop = loop_of_client(common->loop->loops, request, is_mixed ? NO_LOOP : partition->loop);
    return is_reachable(common, loop) ? loop : common->loop->number;
}

/* A session cannot move. One that is on the wrong loop ends, and its client opens the next on the right one.
 */
static int loop_of_fetch(struct api_common *common, const struct request *request)
{
    const struct fetch_request *asked = request->body;
    int here = common->loop->number, session = fetch_session_loop(asked->session_id);
    if (!asked->session_id || session > common->loop->loops->started || !is_reachable(common, session))
        return loop_of_partitions(common, request);
    if (session == here && asked->session_epoch > 0 && request->conn->in_flight == 1 &&
        loop_of_partitions(common, request) != here)
        fetch_session_end(common->families.fetch, asked->session_id);
    return session;
}

int route_data_request(struct api_common *common, struct request *request)
{
    bool is_fetch = request->key == API_FETCH;
    struct migration *migration = &request->conn->migration;
    conn_cancel_return(request->conn);
    if (migration->data_credit < CREDIT_MAX)
        migration->data_credit += CREDIT_PER_DATA_REQUEST;

    if (is_fetch && fetch_is_for_metadata(request))
        return CONTROL_LOOP;
    int quota = loop_of_quota(common, request);
    if (quota != NO_LOOP)
        return quota;
    return is_fetch ? loop_of_fetch(common, request) : loop_of_partitions(common, request);
}
