/*
 * envelope.c - requests of clients that a broker passes on to the controller, with the client's name on them
 * (KIP-590).
 *
 * The controller decides, and it has to know for whom: his rights count, and his quotas. So the request
 * travels as it came, inside an Envelope, and only nodes of the cluster may send one.
 */
#include "broker/front/api/common/envelope.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/net/header.h"
#include "broker/core/controller/roster.h"
#include "broker/core/quorum/quorum.h"
#include "broker/front/api/common/access.h"
#include "common/address.h"

enum { FORWARD_MS = 30000, FORWARD_RETRY_MS = 100 };
/* How long DescribeQuorum waits for an election before the broker answers that there is no leader. */
enum { LEADERLESS_WAIT_MS = 1000 };

/* ---- the broker ---- */

struct wrapped {
    struct api_common *common;
    struct call call; /* As the caller of call_controller_for() wants it answered. */
};

static enum err unwrap(const struct wrapped *wrapped, const struct envelope_response *response,
                       struct arena *arena, void **answer)
{
    const struct call *call = &wrapped->call;
    struct bytes data = response->response_data;
    struct cursor in = cursor_of(data.data, data.size > 0 ? (size_t)data.size : 0);
    if (response->error_code == KE_THROTTLING_QUOTA_EXCEEDED) { /* See api/audit_wait.c. */
        if (server_may_complain(wrapped->common->server))
            log_event(&wrapped->common->runtime->logger, LOG_WARN, "api",
                      "a change waits because the active controller cannot write its audit log; check the "
                      "reader of that node's log",
                      "request=%s", wire_apis[call->key].name);
        return ERR_LIMIT;
    }
    if (response->error_code) {
        if (response->error_code != KE_UNSUPPORTED_VERSION && server_may_complain(wrapped->common->server))
            log_event(&wrapped->common->runtime->logger, LOG_WARN, "api",
                      response->error_code == KE_INVALID_REQUEST
                          ? "the controller rejected a forwarded client request as invalid"
                          : "the controller does not accept forwarded client requests from this broker",
                      "error=%s", kafka_error_name(response->error_code));
        return ERR_INVALID;
    }
    arena->limit = 64 * 1024 + (size_t)(in.end - in.at) * 16;
    header_take_answer(&in, call->key, call->version);
    return in.bad ? ERR_CORRUPT
                  : wire_decode(wire_apis[call->key].response, call->version, &in, arena, answer);
}

static void on_answer(void *context, enum err err, void *response, struct arena *arena)
{
    struct wrapped *wrapped = context;
    struct arena inner = {0};
    void *answer = NULL;
    (void)arena;
    if (!err)
        err = unwrap(wrapped, response, &inner, &answer);
    wrapped->call.on_reply(wrapped->call.context, err, err ? NULL : answer, &inner);
    arena_free(&inner);
    mem_free(wrapped);
}

/* An older controller would skip the groups. It refuses any type but User. */
static struct str principal_type(struct user_groups groups)
{
    return groups.count > 0 ? STR("UserWithGroups") : STR("User");
}

static struct bytes principal(const struct request *client, struct buf *out)
{
    struct default_principal name = {.type = principal_type(request_groups(client)),
                                     .name = request_user(client)};
    buf_put_u16(out, 0); /* Its version. */
    wire_encode(&default_principal_message, 0, &name, out, NULL);
    return (struct bytes){out->data, (int32_t)out->size};
}

void call_controller_for(const struct request *client, const struct call *call, const void *body)
{
    struct api_common *common = api_common_of(client);
    struct wrapped *wrapped = mem_alloc(sizeof *wrapped);
    struct address host = address_parse(request_host(client));
    struct buf inner = {0}, user = {0};
    *wrapped = (struct wrapped){common, *call};
    header_put(&inner, &(struct request_header){
                           call->key, call->version, client->correlation_id, client->client_id, {0}});
    wire_encode(wire_apis[call->key].request, call->version, body, &inner, NULL);
    struct envelope_request envelope = {.request_data = {inner.data, (int32_t)inner.size},
                                        .request_principal = principal(client, &user),
                                        .client_host_address = {host.bytes, host.size},
                                        .groups = user_groups_bytes(request_groups(client))};
    if (!str_empty(request_via(client)))
        envelope.via = audit_text(request_via(client));
    channel_call(common->quorum, &(struct call){on_answer, wrapped, API_ENVELOPE, 0, call->timeout_ms},
                 &envelope);
    buf_free(&inner);
    buf_free(&user);
}

struct retry {        /* Of a request that no controller has taken yet. */
    struct list link; /* First: in common->retries. */
    struct timer timer;
    struct request *request;
};

static struct request *retry_end(struct retry *retry)
{
    struct request *request = retry->request;
    timer_cancel(request->server->timers, &retry->timer);
    list_unlink(&retry->link);
    mem_free(retry);
    return request;
}

void retries_free(struct api_common *common)
{
    while (!list_empty(&common->retries))
        request_abort(retry_end((struct retry *)(void *)common->retries.next));
}

static void forward_again(struct timer *timer)
{
    struct request *request = retry_end(container_of(timer, struct retry, timer));
    if (request->conn)
        forward(request);
    else
        request_abort(request);
}

static void forward_later(struct api_common *common, struct request *request)
{
    struct retry *retry = mem_alloc(sizeof *retry);
    *retry = (struct retry){.timer.fire = forward_again, .request = request};
    list_push(&common->retries, &retry->link);
    timer_set(&common->runtime->timers, &retry->timer, env_now(common->runtime->env) + FORWARD_RETRY_MS);
}

/* As a controller without a leader answers. Epoch and offsets are left out: only a controller authorizes. */
static void reply_leaderless(struct request *request)
{
    struct arena *arena = &request->arena;
    struct describe_quorum_response *response = wire_new(arena, describe_quorum_response);
    wire_array(arena, &response->topics, describe_quorum_response_topic, 1);
    response->topics.items[0].topic_name = STR(METADATA_TOPIC);
    wire_array(arena, &response->topics.items[0].partitions, describe_quorum_response_partition, 1);
    struct describe_quorum_response_partition *partition = response->topics.items[0].partitions.items;
    partition->error_code = KE_NOT_LEADER_OR_FOLLOWER;
    partition->error_message = STR("There is no active controller: the metadata quorum has no leader.");
    partition->leader_id = -1;
    partition->leader_epoch = -1;
    partition->high_watermark = -1;
    request_reply(request, response);
}

static void on_forwarded(void *context, enum err err, void *response, struct arena *arena)
{
    struct request *request = context;
    struct api_common *common = api_common_of(request);
    int64_t now = env_now(common->runtime->env);
    (void)arena;
    if (!err) {
        bool joined = request->key == API_ALTER_CONFIGS || request->key == API_INCREMENTAL_ALTER_CONFIGS;
        request_reply(request, joined ? common->join_configs(request, response) : response);
    } else if (err != ERR_INVALID && request->conn && now - request->arrived_ms < FORWARD_MS &&
               !common->runtime->closing) {
        /* The controller is changing; whoever takes over will do it. */
        forward_later(common, request);
    } else {
        request_abort(request);
    }
}

/* Of cairn.version. 0: every controller knows the request. */
static int32_t level_needed(const struct request *request)
{
    switch (request->key) {
    case API_ALTER_BALANCER:
    case API_DESCRIBE_BALANCER: return CAIRN_BALANCER;
    case API_DROP_TABLE:
    case API_ALTER_DELETED_TOPIC:
    case API_DESCRIBE_DELETED_TOPICS: return CAIRN_NODE_CHECKS;
    default: return 0;
    }
}

/* An older controller would close the connection that all forwarded requests share. */
static bool is_too_new(const struct api_common *common, const struct request *request)
{
    int32_t leader = raft_known_leader(&common->quorum->raft);
    return level_needed(request) && leader >= 0 && leader != common->runtime->id &&
           !node_supports_level(common->view->image, leader, level_needed(request));
}

/* In a cluster that is just forming, the controller's level is not known yet. */
static void refuse_too_new(const struct api_common *common, struct request *request)
{
    if (node_is_registered(common->view->image, raft_known_leader(&common->quorum->raft)))
        request_refuse(
            request, KE_UNSUPPORTED_VERSION,
            arena_printf(&request->arena,
                         "The active controller does not support cairn.version %d, which %s needs; "
                         "finish the rolling upgrade first.",
                         level_needed(request),
                         level_needed(request) == CAIRN_BALANCER ? "the balancer" : "undeleting"));
    else
        request_refuse(request, KE_NOT_CONTROLLER,
                       STR("The active controller has not registered yet; try again in a moment."));
}

void forward(struct request *request)
{
    struct api_common *common = api_common_of(request);
    if (is_too_new(common, request)) {
        refuse_too_new(common, request);
        return;
    }
    if (request->key ==
            API_UNREGISTER_CONTROLLER && /* Below this level the controller may be an older one. */
        image_feature(common->view->image, "metadata.version") < METADATA_UNREGISTER_CONTROLLER) {
        request_refuse(request, KE_UNSUPPORTED_VERSION, STR(UNREGISTER_CONTROLLER_NEEDS));
        return;
    }
    if (request->key == API_DESCRIBE_QUORUM && raft_known_leader(&common->quorum->raft) < 0) {
        if (env_now(common->runtime->env) - request->arrived_ms < LEADERLESS_WAIT_MS &&
            !common->runtime->closing)
            forward_later(common, request);
        else
            reply_leaderless(request);
        return;
    }
    size_t wrapping = (size_t)request_user(request).size + (size_t)audit_text(request_via(request)).size +
                      (size_t)user_groups_bytes(request_groups(request)).size + 128;
    if (request->frame->size + wrapping > (size_t)request->server->limits.request_max) {
        request_abort(request); /* The controller would close the connection that all share. */
        return;
    }
    call_controller_for(request,
                        &(struct call){on_forwarded, request, request->key, request->version, FORWARD_MS},
                        request->body);
}

bool forward_is_wanted(const struct call *call)
{
    const struct wrapped *wrapped = call->on_reply == on_answer ? call->context : NULL;
    return !wrapped || wrapped->call.on_reply != on_forwarded ||
           ((const struct request *)wrapped->call.context)->conn;
}

/* ---- the controller ---- */

static bool read_principal(struct bytes from, struct user_groups groups, struct arena *arena,
                           struct str *user)
{
    struct cursor in = cursor_of(from.data, from.size > 0 ? (size_t)from.size : 0);
    const struct wire_message *message = &default_principal_message;
    int16_t version = (int16_t)cursor_u16(&in);
    void *body;
    if (in.bad || version < message->min_version || version > message->max_version ||
        wire_decode(message, version, &in, arena, &body))
        return false;
    *user = ((const struct default_principal *)body)->name;
    return str_eq(((const struct default_principal *)body)->type, principal_type(groups));
}

static void refuse(struct request *request, int16_t error)
{
    struct envelope_response *response = wire_new(&request->arena, envelope_response);
    response->error_code = error;
    request_reply(request, response);
}

bool envelope_open(struct request *request)
{
    const struct envelope_request *asked = request->body;
    struct address host = {.size = asked->client_host_address.size};
    struct str user;
    struct user_groups groups;
    char text[ADDRESS_TEXT];
    if ((host.size != 0 && host.size != 4 && host.size != 16) || asked->request_data.size < 0 ||
        !user_groups_read(asked->groups, &groups) ||
        !read_principal(asked->request_principal, groups, &request->arena, &user)) {
        refuse(request, KE_INVALID_REQUEST);
        return false;
    }
    if (host.size)
        memcpy(host.bytes, asked->client_host_address.data, (size_t)host.size);
    if (request_unwrap(request, asked->request_data, user,
                       arena_str(&request->arena, address_print(&host, text)), groups)) {
        /* The sender comes first, so that what it claims cannot push its name out of the line. */
        if (audit_is_on(&request->server->audit))
            request->envelope->via = arena_printf(
                &request->arena, "User:%.*s%s%.*s", STR_ARG(audit_text(conn_user(request->conn))),
                str_empty(asked->via) ? "" : ",", STR_ARG(audit_text(asked->via)));
        return true;
    }
    request_abort(request);
    return false;
}
