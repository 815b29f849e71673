/* rest.c - the life of a call of the HTTP API; see rest.h. */
#include "broker/front/http/rest.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/net/act_as.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/catalog_errors.h"
#include "messages.h"

#include <jansson.h>

/* ---- steps ---- */

static void run_step(struct rest_call *call, rest_step *step)
{
    verify(!call->ended);
    call->next = NULL;
    step(call);
    verify(call->ended || call->next);
}

static void go_on(struct rest_call *call)
{
    if (!call->ended && call->next && call->waiting == 0 && !timer_is_set(&call->timer))
        run_step(call, call->next);
}

static void on_timer(struct timer *timer)
{
    go_on(container_of(timer, struct rest_call, timer));
}

void rest_then_after(struct rest_call *call, int64_t ms, rest_step *next)
{
    struct runtime *runtime = call->admin->runtime;
    if (call->ended)
        return;
    verify(!call->next);
    call->next = next;
    if (ms > 0 || call->waiting == 0)
        timer_set(&runtime->timers, &call->timer, env_now(runtime->env) + ms);
}

void rest_then(struct rest_call *call, rest_step *next)
{
    rest_then_after(call, 0, next);
}

void rest_wake(struct rest_call *call)
{
    timer_cancel(&call->admin->runtime->timers, &call->timer);
    go_on(call);
}

/* ---- requests to brokers ---- */

struct question {
    struct rest_answer answer;
    struct rest_call *call;
    int16_t key, version;
};

/* A response lives only as long as its callback, and points into its frame. */
static enum err keep_response(struct question *question, const void *response)
{
    const struct wire_message *message = wire_apis[question->key].response;
    struct arena *answers = &question->call->answers;
    struct buf bytes = {0};
    wire_encode(message, question->version, response, &bytes, NULL);
    void *copy = arena_try(answers, bytes.size);
    if (copy)
        memcpy(copy, bytes.data, bytes.size);
    struct cursor in = cursor_of(copy, copy ? bytes.size : 0);
    buf_free(&bytes);
    return copy ? wire_decode(message, question->version, &in, answers, &question->answer.response)
                : ERR_LIMIT;
}

static void note_throttle(const struct question *question, const void *response)
{
    const struct wire_struct *fields = wire_apis[question->key].response->fields;
    struct rest_link *link = map_get_int(&question->call->links, question->answer.broker);
    int32_t ms = 0;
    for (uint32_t i = 0; i < fields->field_count; i++)
        if (strcmp(fields->fields[i].name, "throttle_time_ms") == 0)
            memcpy(&ms, (const char *)response + fields->fields[i].offset, sizeof ms);
    link->throttled_ms = env_now(link->peer.env);
    link->throttle_end_ms = link->throttled_ms + ms;
}

static void on_response(void *context, enum err err, void *response, struct arena *arena)
{
    struct question *question = context;
    struct rest_call *call = question->call;
    (void)arena;
    verify(call->waiting > 0);
    call->waiting--;
    if (call->ended)
        return;
    if (!err)
        note_throttle(question, response);
    question->answer.err = err ? err : keep_response(question, response);
    if (question->answer.err)
        question->answer.response = NULL;
    go_on(call);
}

int32_t rest_choose_broker(const struct admin *admin, int32_t level)
{
    const struct image_broker *broker;
    int32_t found = -1;

    for (size_t at = 0; map_next(&admin->view->image->brokers, &at, &broker);) {
        bool is_usable = !broker->info.fenced && (!level || broker_supports_level(&broker->info, level));
        if (is_usable && (found < 0 || broker->info.id == admin->runtime->id))
            found = broker->info.id;
    }
    return found;
}

/* NULL: the broker is down, or the call has ended. */
static struct rest_link *find_link(struct rest_call *call, int32_t broker)
{
    const struct meta_broker *known = image_broker(call->admin->view->image, broker);
    if (call->ended || !known || known->fenced)
        return NULL;
    struct rest_link *link = map_get_int(&call->links, broker);
    if (!link) {
        link = rest_link_take(&call->rest->links, broker, call->user, call->host, call->groups);
        map_put_int(&call->links, broker, link);
    }
    int64_t throttle_ms = link->throttle_end_ms - env_now(link->peer.env);
    if (throttle_ms > call->timeout_ms * 3 / 4)
        rest_fail(call, 429, "THROTTLING_QUOTA_EXCEEDED",
                  "User:%.*s has exceeded a quota; broker %d throttles it for %lld ms", STR_ARG(call->user),
                  broker, (long long)throttle_ms);
    return call->ended ? NULL : link;
}

void rest_require_quota(struct rest_call *call, int32_t broker)
{
    (void)find_link(call, broker);
}

struct rest_answer *rest_ask(struct rest_call *call, int32_t broker, int16_t key, int16_t version,
                             const void *request)
{
    struct question *question = arena_zalloc(&call->answers, sizeof *question);
    broker = broker == REST_ANY_BROKER ? rest_choose_broker(call->admin, 0) : broker;
    *question = (struct question){{broker, ERR_MISSING, NULL}, call, key, version};
    struct rest_link *link = find_link(call, broker);
    if (!link)
        return &question->answer;
    verify(!call->next);
    call->waiting++;
    peer_to_broker(call->admin->peers, &link->peer, broker);
    peer_call(&link->peer, &(struct call){on_response, question, key, version, call->timeout_ms}, request);
    return &question->answer;
}

static bool may_change(const struct rest_call *call)
{
    return !call->only_reads && !json_is_true(json_object_get(call->body, "dryRun"));
}

/* This node is running, so its broker has waited for a controller. */
static bool lacks_controller(const struct admin *admin, const struct rest_answer *answer)
{
    return answer->broker == admin->runtime->id && raft_known_leader(&admin->quorum->raft) < 0;
}

void *rest_require(struct rest_call *call, const struct rest_answer *answer)
{
    const struct rest_link *link = map_get_int(&call->links, answer->broker);
    if (!answer->err)
        return answer->response;
    if (link && link->act_as->error)
        rest_fail(call, 503, "BROKER_NOT_AVAILABLE",
                  "broker %d does not let this node act for a client (%s); add the nodes to super.users, or "
                  "try again if this node has just started",
                  answer->broker, kafka_error_name(link->act_as->error));
    else if (answer->err == ERR_TIMEOUT && lacks_controller(call->admin, answer))
        rest_fail(call, 504, "REQUEST_TIMED_OUT",
                  "there is no active controller: the metadata quorum has no leader%s",
                  may_change(call) ? "; a change may still take effect" : "");
    else if (answer->err == ERR_TIMEOUT)
        rest_fail(call, 504, "REQUEST_TIMED_OUT", "broker %d did not respond in time%s", answer->broker,
                  may_change(call) ? "; a change may still take effect" : "");
    else if (answer->err == ERR_LIMIT)
        rest_fail(call, 413, "MESSAGE_TOO_LARGE", "the brokers' responses exceed %d bytes; ask for less",
                  REST_MEMORY_MAX);
    else if (answer->broker < 0)
        rest_fail(call, 503, "LEADER_NOT_AVAILABLE", "no broker is available for this request; try again");
    else
        rest_fail(call, 503, "BROKER_NOT_AVAILABLE", "broker %d is down or has closed the connection%s",
                  answer->broker, may_change(call) ? "; a change may have taken effect" : "");
    return NULL;
}

bool rest_has_results(struct rest_call *call, int32_t count, int32_t expected)
{
    if (count != expected)
        rest_fail(call, 503, "UNKNOWN_SERVER_ERROR", "the broker responded with %d results instead of %d",
                  count, expected);
    return count == expected;
}

void rest_forget_answers(struct rest_call *call)
{
    if (call->ended)
        return;
    verify(call->waiting == 0);
    arena_free(&call->answers);
    call->answers = (struct arena){.limit = REST_MEMORY_MAX};
}

/* ---- the beginning ---- */

bool rest_is_supported_by(const struct meta_broker *broker)
{
    return broker_supports_level(broker, CAIRN_HTTP_API);
}

/* Nothing of this level is stored, so it need not be finalized, and a rollback stays possible. */
static void require_brokers(struct rest_call *call)
{
    const struct admin *admin = call->admin;
    const struct image_broker *broker;
    if (admin->view->listeners.inter_broker < 0)
        rest_fail(call, 404, "NOT_A_BROKER",
                  "this node has only the controller role; send the request to a broker");
    if (!admin->runtime->published)
        rest_fail(call, 503, "BROKER_NOT_AVAILABLE", "this broker is still loading the metadata; try again");
    for (size_t at = 0; map_next(&admin->view->image->brokers, &at, &broker);)
        if (!rest_is_supported_by(&broker->info))
            rest_fail(call, 503, "UNSUPPORTED_VERSION",
                      "the HTTP API needs " CAIRN_FEATURE
                      " %d on all brokers; upgrade broker %d, or unregister it",
                      CAIRN_HTTP_API, broker->info.id);
}

/*
 * Browsers and proxies resolve the dots and slashes of a name in a path, even escaped ones, which would turn
 * a request for the group "../topics/t" into one for a topic. So "-" stands for a name that begins the query.
 */
static void take_name_from_query(struct rest_call *call)
{
    const struct str key = STR("pathName=");
    struct str query = call->query;
    if (!str_is(call->params[0], "-") || query.size <= key.size ||
        !str_eq((struct str){query.data, key.size}, key))
        return;

    const char *name = query.data + key.size;
    call->params[0] = (struct str){name, (int32_t)strcspn(name, "&")};
    call->query = str_of(name + call->params[0].size);
    if (str_empty(call->params[0]))
        rest_fail(call, 400, "INVALID_REQUEST", "pathName is empty");
}

static void read_params(struct rest_call *call)
{
    take_name_from_query(call);
    for (int i = 0; i < REST_PARAMS_MAX && call->params[i].size >= 0; i++)
        if (!rest_decode(&call->arena, call->params[i], false, &call->params[i]) ||
            !wire_take_text(&call->arena, &call->params[i]))
            rest_fail(call, 400, "INVALID_REQUEST",
                      "a name in the path is too long, or has a %% without two hexadecimal digits");
}

void rest_dispatch(struct rest *rest, struct rest_client *client, const struct rest_request *request)
{
    struct rest_call *call = mem_alloc(sizeof *call);
    struct buf allow = {0};
    verify(!client->call);
    verify(!str_empty(request->user));
    *call = (struct rest_call){.rest = rest,
                               .admin = rest->admin,
                               .client = client,
                               .is_for_catalog = catalog_covers(request->path),
                               .timeout_ms = REST_TIMEOUT_MS,
                               .answers.limit = REST_MEMORY_MAX,
                               .timer.fire = on_timer};
    call->user = arena_str(&call->arena, request->user);
    call->groups = user_groups_copy(&call->arena, request->groups);
    call->host = arena_str(&call->arena, request->host);
    call->query = arena_str(&call->arena, request->query);
    client->call = call;
    list_push(&rest->calls, &call->link);
    const struct rest_route *route =
        rest_find_route(rest->admin->routes, request->method, request->path, call->params, &allow);
    if (!route) {
        text_join(client->allow, sizeof client->allow, (struct str){(char *)allow.data, (int32_t)allow.size},
                  "");
        rest_fail(call, 405, "METHOD_NOT_ALLOWED", "this path has the methods %s", client->allow);
    }
    buf_free(&allow);
    if (!route)
        return;
    require_brokers(call);
    read_params(call);
    if (!str_empty(request->body) && (str_is(request->method, "GET") || str_is(request->method, "DELETE")))
        rest_fail(call, 400, "INVALID_REQUEST", "%.*s takes no body", STR_ARG(request->method));
    call->handler = route->handler;
    call->body_text = request->body;
    call->only_reads = str_is(request->method, "GET") || strstr(route->path, "/preview") != NULL;
    call->reads_doc = strcmp(route->path, REST_RECORDS_PATH) == 0;
    if (!call->ended)
        run_step(call, rest_start);
}

/* ---- the end ---- */

struct rest_client *rest_end(struct rest_call *call)
{
    struct rest_client *client = call->client;
    verify(!call->ended);
    verify(client->call == call);
    call->ended = true;
    call->client = NULL;
    client->call = NULL;
    timer_cancel(&call->admin->runtime->timers, &call->timer);
    list_unlink(&call->link);
    list_push(&call->rest->ended, &call->link);
    return client;
}

void rest_client_gone(struct rest_client *client)
{
    if (client->call)
        rest_end(client->call);
}

static void call_free(struct rest_call *call)
{
    struct rest_link *link;
    for (size_t at = 0; map_next(&call->links, &at, &link);)
        rest_link_return(&call->rest->links, link);
    verify(call->waiting == 0);
    if (call->on_free)
        call->on_free(call);
    map_free(&call->links);
    rest_drop_body(call);
    buf_free(&call->out.text);
    arena_free(&call->answers);
    arena_free(&call->arena);
    mem_free(call);
}

void rest_settle(struct rest *rest)
{
    list_each_safe(&rest->ended, link) {
        list_unlink(link);
        call_free(container_of(link, struct rest_call, link));
    }
}

void rest_init(struct rest *rest, struct admin *admin)
{
    rest->admin = admin;
    rest_links_init(&rest->links, admin->peers);
    list_init(&rest->calls);
    list_init(&rest->ended);
}

void rest_free(struct rest *rest)
{
    list_each_safe(&rest->calls, link)
        rest_end(container_of(link, struct rest_call, link));
    rest_settle(rest);
    rest_links_free(&rest->links);
}

void rest_check(const struct rest *rest)
{
    verify(rest->links.idle_count <= REST_LINKS_IDLE_MAX);
    list_each(&rest->calls, link) {
        const struct rest_call *call = container_of(link, struct rest_call, link);
        verify(!call->ended && call->client->call == call);
        verify(call->next && (call->waiting > 0 || timer_is_set(&call->timer)));
    }
}
