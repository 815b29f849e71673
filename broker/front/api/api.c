/* api.c - how a request gets to its handler, and ApiVersions; see api.h. */
#include "broker/front/api/api.h"

#include "broker/base/metadata/signers.h"
#include "broker/base/net/forwarded.h"
#include "broker/base/net/migration.h"
#include "broker/core/controller/controller.h"
#include "broker/core/quorum/quorum.h"
#include "broker/front/api/apis.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/client_activity.h"
#include "broker/front/api/common/envelope.h"
#include "broker/front/api/common/quotas.h"
#include "broker/front/api/coordinator_routes.h"
#include "broker/front/api/request_waits.h"
#include "broker/front/api/requests.h"
#include "broker/front/api/routing.h"
#include "common/version.h"

enum { ON_BOTH = ON_BROKER | ON_CONTROLLER };

static void handle_api_versions(struct apis *all, struct request *request);
static void handle_envelope(struct apis *all, struct request *request);

#define ADAPTER(key, min, max, advertised, on, handler, family)         \
    static void to_##handler(struct apis *all, struct request *request) \
    {                                                                   \
        handler(family, request);                                       \
    }
REQUESTS(ADAPTER)

#define ROW(key, min, max, advertised, on, handler, family) {key, min, max, advertised, on, to_##handler},
const struct api apis[] = {REQUESTS(ROW)};
const size_t api_count = countof(apis);

static const struct api *find_api(int16_t key)
{
    for (size_t i = 0; i < api_count; i++)
        if (apis[i].key == key)
            return &apis[i];
    return NULL;
}

/* ---- dispatch ---- */

static void complain(struct request *request, const char *what)
{
    struct server *server = request->server;
    if (request->conn && !request->envelope)
        activity_note_end(&request->conn->activity, "invalid request");
    if (server_drops(server, DROPPED_GARBAGE))
        log_event(server->logger, LOG_WARN, "api", what, "api=%d version=%d peer=%s client=\"%.*s\"",
                  request->key, request->version, request->conn ? request->conn->peer : "gone",
                  STR_ARG(request->client_id));
}

/* No quota counts what brokers do for one another. Anybody can say that he is one. */
static bool is_of_broker(const struct request *request)
{
    switch (request->key) {
    case API_WRITE_TXN_MARKERS:
    case API_INITIALIZE_SHARE_GROUP_STATE:
    case API_READ_SHARE_GROUP_STATE:
    case API_WRITE_SHARE_GROUP_STATE:
    case API_DELETE_SHARE_GROUP_STATE:
    case API_READ_SHARE_GROUP_STATE_SUMMARY: break;
    case API_ADD_PARTITIONS_TO_TXN:
        if (request->version < 4)
            return false;
        break;
    case API_SCHEMA_REGISTRY:
        if (!((const struct schema_registry_request *)request->body)->forwarded)
            return false;
        break;
    case API_FETCH:
        if (fetch_replica(request) < 0)
            return false;
        break;
    default: return false;
    }
    return may_quietly(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

static bool is_of_node(const struct request *request)
{
    return (request->of_broker || request->conn->sender.id) && !conn_is_unproved(request->conn) &&
           may_quietly(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

/*
 * What coordinators are told they do at once, but records and metadata show only when they are committed.
 * What is passed on may have to be sent again, and would be overtaken. A fetch that waits may bring records
 * behind the end of now. Yet a node speaks for many clients over one connection, and its heartbeats must not
 * wait for them.
 */
bool api_must_wait(const struct request *last, int16_t key)
{
    if (last->is_passed_on)
        return true;
    if (last->key == API_PRODUCE)
        return key != API_PRODUCE;
    /* While it waits for other loops it is not counted, and the next ones would pass its quota too. */
    struct api_common *common = api_common_of(last);
    if (last->key == API_FETCH && !last->answered && !last->of_broker && common->loop->loops->started &&
        request_quota(common, last, QUOTA_FETCH))
        return true;
    return !last->conn->sender.id &&
           (key == API_LIST_OFFSETS || needs_controller(key) || needs_controller(last->key));
}

static inline void handle(struct apis *all, const struct api *api, struct request *request)
{
    quotas_sweep(&all->common.quotas, env_now(all->common.runtime->env));
    struct rate *rate = request->conn->controller || request->of_broker
                            ? NULL
                            : request_quota(&all->common, request, QUOTA_REQUEST);
    if (!rate) {
        api->handle(all, request);
        return;
    }
    int64_t begin_ns = env_now_ns(all->common.runtime->env);
    struct usage_report *report = usage_report_new(&all->common, request, QUOTA_REQUEST);
    api->handle(all, request);
    charge_time(&all->common, rate, begin_ns, report);
}

/* Authorizes it, and hands it to its handler, to the controller or to another loop. */
static inline __attribute__((always_inline)) void dispatch(struct apis *all, const struct api *api,
                                                           struct request *request, bool forwarded)
{
    bool from_controller = request->conn->controller;
    if (!from_controller && forwarded) {
        bool alters = request->key == API_ALTER_CONFIGS || request->key == API_INCREMENTAL_ALTER_CONFIGS;
        if (!alters || !local_configs_take(request))
            forward(request);
        return;
    }
    if (from_controller && local_configs_alone(request) && local_configs_take(request))
        return;
    /* Only the active controller can answer these; whoever asked finds it and asks again. */
    if (from_controller && forwarded && !all->common.quorum->controller &&
        request->key != API_DESCRIBE_QUORUM) {
        request_abort(request);
        return;
    }
    request->of_broker = is_of_broker(request);
    if (all->common.view->acl_rules.on && !access_granted(request))
        return;
    if (request->of_broker && !request->conn->preferred) {
        conn_prefer(request->conn);
        broker_conns_confirm(request->conn, all->common.view->image->brokers.count);
    }
    if (from_controller && request->conn->visit.next && is_of_node(request))
        conn_end_visit(request->conn);
    bool is_data = request->key == API_PRODUCE || request->key == API_FETCH;
    int loop = all->common.loop->number;
    if (all->common.loop->loops->started && !from_controller)
        loop = is_data ? route_data_request(&all->common, request) : coordinator_route(&all->common, request);
    if (loop == all->common.loop->number)
        handle(all, api, request);
    else if (loop != PASSED_ON)
        conn_migrate(request, loop);
}

static void dispatch_after_wait(struct request *request)
{
    struct apis *all = container_of(api_common_of(request), struct apis, common);
    dispatch(all, find_api(request->key), request, needs_controller(request->key));
}

static void admit_after_partitions(struct request *request)
{
    if (!api_common_of(request)->loop->loops->started || !request_awaits_pause(request, dispatch_after_wait))
        dispatch_after_wait(request);
}

static void admit_after_audit(struct request *request)
{
    struct apis *all = container_of(api_common_of(request), struct apis, common);
    if (!request_awaits_partitions(&all->new_partitions, request, admit_after_partitions))
        admit_after_partitions(request);
}

/* Decodes it, and dispatches it as soon as the loops that its handler needs are paused. */
static void admit(struct apis *all, const struct api *api, struct request *request)
{
    bool from_controller = request->conn->controller, forwarded = needs_controller(request->key);
    if (!api || !(api->on & (from_controller ? ON_CONTROLLER : ON_BROKER)) || request->version < api->min ||
        request->version > api->max || (request->envelope && !forwarded)) {
        complain(request,
                 "closing a connection: this listener does not support the API or version of its request");
        request_abort(request);
        return;
    }
    if (request->conn->acts_via && !brokers_act_unsigned(all->common.view->image)) {
        complain(request,
                 "closing a connection: it acts for another principal, and has not proved to be a node");
        request_abort(request);
        return;
    }
    /* librdkafka puts a byte too many behind AlterUserScramCredentials. Kafka does not look there. */
    enum err err = wire_decode_part(wire_apis[request->key].request, request->version, &request->body_bytes,
                                    &request->arena, &request->body);
    if (err) {
        complain(request, err == ERR_LIMIT
                              ? "closing a connection: decoding its request would take too much memory"
                              : "closing a connection: cannot parse its request");
        request_turn_down(request, KE_INVALID_REQUEST);
        return;
    }
    client_activity_on_request(request);
    if (tokens_refuse(request))
        return;
    if (audit_is_on(&request->server->audit) && request_awaits_audit(request, admit_after_audit))
        return;
    if (request_awaits_partitions(&all->new_partitions, request, admit_after_partitions))
        return;
    if (!all->common.loop->loops->started || !request_awaits_pause(request, dispatch_after_wait))
        dispatch(all, api, request, forwarded);
}

void api_on_request(struct request *request)
{
    struct apis *all = container_of(api_common_of(request), struct apis, common);
    const struct api *api = find_api(request->key);
    bool is_nudge = request->key == API_API_VERSIONS && request->version > api->max;
    bool on_control = all->common.loop->number == CONTROL_LOOP;
    if (request->migrated && request->body) {
        handle(all, api, request);
    } else if (!on_control && route_needs_control(request, is_nudge)) {
        conn_migrate(request, CONTROL_LOOP);
    } else if (request->conn->sasl && !sasl_admits(request)) {
        return;
    } else if (is_nudge) { /* See net/nudges.h. A pause would hold up all that stands behind it. */
        request->of_broker = is_of_node(request);
        handle_api_versions(all, request); /* Answers in version 0 what it could have asked. */
    } else {
        admit(all, api, request);
    }
}

static void handle_envelope(struct apis *all, struct request *request)
{
    (void)all;
    if (envelope_open(request))
        api_on_request(request);
}

/* ---- ApiVersions ---- */

static bool is_software_name(struct str name)
{
    for (int32_t i = 0; i < name.size; i++) {
        char c = name.data[i];
        bool alnum = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!alnum && (i == 0 || i == name.size - 1 || (c != '.' && c != '-')))
            return false;
    }
    return name.size > 0;
}

static void put_features(const struct apis *all, int16_t version, struct arena *arena,
                         struct api_versions_response *response)
{
    wire_array(arena, &response->supported_features, api_versions_response_supported_feature,
               (int32_t)feature_count);
    wire_array(arena, &response->finalized_features, api_versions_response_finalized_feature,
               (int32_t)feature_count);
    int32_t supported = 0, finalized = 0;
    for (size_t i = 0; i < feature_count; i++) {
        int16_t level = (int16_t)image_feature(all->common.view->image, features[i].name);
        /* Older clients take a minimum of 0 for an error (KAFKA-17492). */
        if (features[i].min > 0 || version >= 4)
            response->supported_features.items[supported++] =
                (struct api_versions_response_supported_feature){str_of(features[i].name), features[i].min,
                                                                 features[i].max};
        if (level > 0)
            response->finalized_features.items[finalized++] =
                (struct api_versions_response_finalized_feature){str_of(features[i].name), level, level};
    }
    response->supported_features.count = supported;
    response->finalized_features.count = finalized;
    response->finalized_features_epoch =
        finalized ? __atomic_load_n(&all->common.view->image->next_offset, __ATOMIC_RELAXED) : -1;
}

static void handle_api_versions(struct apis *all, struct request *request)
{
    struct arena *arena = &request->arena;
    struct api_versions_response *response = wire_new(arena, api_versions_response);
    const struct api_versions_request *asked = request->body;
    uint8_t here = request->conn->controller ? ON_CONTROLLER : ON_BROKER;
    if (!asked) { /* KIP-511: a version from the future gets the one list that everybody can read. */
        response->error_code = KE_UNSUPPORTED_VERSION;
        wire_array(arena, &response->api_keys, api_versions_response_api_key, 1);
        response->api_keys.items[0] =
            (struct api_versions_response_api_key){API_API_VERSIONS, 0, find_api(API_API_VERSIONS)->max};
        request_reply_as(request, 0, response);
        return;
    }
    bool misnamed = request->version >= 3 && (!is_software_name(asked->client_software_name) ||
                                              !is_software_name(asked->client_software_version));
    bool half_addressed = (asked->cluster_id.size >= 0) != (asked->node_id >= 0);
    bool misrouted = asked->node_id >= 0 && asked->cluster_id.size >= 0 &&
                     (asked->node_id != all->common.runtime->id ||
                      (all->common.view->image->cluster_id &&
                       !str_is(asked->cluster_id, all->common.view->image->cluster_id)));
    response->error_code = misnamed || half_addressed ? KE_INVALID_REQUEST
                           : misrouted                ? KE_REBOOTSTRAP_REQUIRED
                                                      : KE_NONE;
    if (!response->error_code) {
        if (request->version >= 3)
            conn_set_software(request->conn, asked->client_software_name, asked->client_software_version);
        int32_t count = 0;
        wire_array(arena, &response->api_keys, api_versions_response_api_key, (int32_t)api_count);
        for (size_t i = 0; i < api_count; i++)
            if ((apis[i].on & here) && apis[i].key < WIRE_KAFKA_API_COUNT)
                response->api_keys.items[count++] =
                    (struct api_versions_response_api_key){apis[i].key, apis[i].advertised, apis[i].max};
        response->api_keys.count = count;
        put_features(all, request->version, arena, response);
        if (str_is(request->client_id, "cairn-cli")) /* A private tag, which other clients never get. */
            response->cairn_version = STR(CAIRN_VERSION);
    }
    request_reply(request, response);
}
