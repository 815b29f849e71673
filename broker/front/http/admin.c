/* admin.c - who answers which path; see admin.h. */
#include "broker/front/http/admin.h"

#include "broker/front/health/node_report.h"
#include "broker/front/http/access.h"
#include "broker/front/http/call_limits.h"
#include "broker/front/http/catalog_errors.h"
#include "broker/front/http/consoles.h"
#include "broker/front/http/login.h"
#include "broker/front/http/oidc.h"
#include "broker/front/http/openapi.h"
#include "broker/front/http/origin.h"
#include "messages.h"

#define TEXT "text/plain; charset=utf-8"
#define JSON "application/json"

static void on_alive(struct http_conn *conn, const struct http_request *request)
{
    struct buf body = {0};
    (void)request;
    buf_printf(&body, "ok\n");
    http_reply(conn, 200, TEXT, &body);
}

static void on_ready(struct http_conn *conn, const struct http_request *request)
{
    struct admin *admin = conn->http->owner;
    struct buf body = {0};
    bool verbose = http_value(request, "verbose").size >= 0;
    bool isr = http_value(request, "isr").size >= 0;
    bool ready = health_report(&admin->health, (struct health_query){.json = verbose, .isr = isr}, &body);

    /* A probe may send any Host, but the reasons name directories and partitions. */
    if (origin_is_loopback(conn->peer) && !guards_has_own_host(conn)) {
        verbose = false;
        body.size = 0;
        buf_printf(&body, "%s\n", ready ? "ok" : "not ready");
    }
    http_reply(conn, ready ? 200 : 503, verbose ? JSON : TEXT, &body);
}

static void on_metrics(struct http_conn *conn, const struct http_request *request)
{
    struct admin *admin = conn->http->owner;
    (void)request;
    admin->answer_metrics(admin, conn);
}

static void on_openapi(struct http_conn *conn, const struct http_request *request)
{
    struct admin *admin = conn->http->owner;
    struct buf body = {0};
    (void)request;
    if (admin->openapi.size == 0)
        openapi_print(&admin->openapi);
    buf_put(&body, admin->openapi.data, admin->openapi.size);
    http_reply(conn, 200, JSON, &body);
}

static void on_cluster(struct http_conn *conn, const struct http_request *request)
{
    struct buf body = {0};
    (void)request;
    status_print_cluster(conn->http->owner, conn, &body);
    http_reply(conn, 200, JSON, &body);
}

static void on_topic(struct http_conn *conn, const struct http_request *request)
{
    const struct admin *admin = conn->http->owner;
    struct buf body = {0};
    struct str name = http_value(request, "name"); /* What a topic can be called needs no escaping. */
    if (!str_empty(name) && access_may_describe(conn, ACL_TOPIC, name) &&
        status_print_topic(admin, conn, name, &body)) {
        http_reply(conn, 200, JSON, &body);
        return;
    }
    buf_printf(&body, "Unknown topic. Use /v1/topic?name=NAME; /v1/cluster lists the topics.\n");
    http_reply(conn, 404, TEXT, &body);
}

struct group_question {
    struct survey_wait wait; /* First. */
    struct http_conn *conn;
    struct survey *survey;
};

static void on_surveyed(struct survey_wait *wait)
{
    struct group_question *question = (struct group_question *)(void *)wait;
    struct buf body = {0};
    if (!http_puts_off(question->conn)) {
        status_print_groups(question->survey, question->conn, &body);
        http_reply(question->conn, 200, JSON, &body);
    }
    mem_free(question);
}

static void on_asker_gone(struct http_conn *conn)
{
    struct group_question *question = conn->work;
    list_unlink(&question->wait.link);
    mem_free(question);
}

static void on_groups(struct http_conn *conn, const struct http_request *request)
{
    struct admin *admin = conn->http->owner;
    (void)request;
    if (admin->view->listeners.inter_broker < 0) {
        struct buf body = {0};
        buf_printf(&body, "This node has only the controller role: ask a broker for /v1/groups.\n");
        http_reply(conn, 404, TEXT, &body);
        return;
    }
    if (admin->full && !call_limits_admit(conn, HTTP_CALL_SINGLE))
        return;
    struct group_question *question = mem_zalloc(sizeof *question);
    *question = (struct group_question){{.done = on_surveyed}, conn, &admin->all_groups};
    conn->work = question;
    conn->on_gone = on_asker_gone;
    survey_ask(question->survey, &question->wait);
}

enum audience { PROBES, SCRAPERS, USERS }; /* Only the last may have to log in. */

/* clang-format off */
static const struct route {
    const char *path;
    void (*answer)(struct http_conn *conn, const struct http_request *request);
    enum audience audience;
} routes[] = {
    {"/v1/cluster", on_cluster, USERS},
    {"/v1/topic", on_topic, USERS},
    {"/v1/groups", on_groups, USERS},
    {"/v1/openapi.json", on_openapi, USERS},
    {"/metrics", on_metrics, SCRAPERS},
    {"/livez", on_alive, PROBES},
    {"/readyz", on_ready, PROBES},
    {"/v1/ready", on_ready, PROBES},        /* Where Strimzi looks... */
    {"/v1/status/ready", on_ready, PROBES}, /* ...and Redpanda's friends. */
};
/* clang-format on */

static const struct route *find_route(struct str path)
{
    for (size_t i = 0; i < countof(routes); i++)
        if (str_is(path, routes[i].path))
            return &routes[i];
    return NULL;
}

/* false: it is rejected. */
static bool is_plain_get(struct http_conn *conn)
{
    int status = !str_is(conn->request.method, "GET") ? 405 : conn->request.has_body ? 413 : 0;
    if (status)
        http_reject(conn, status);
    return !status;
}

static void answer_unknown(struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    struct buf body = {0};
    if (admin->full) {
        access_fail(conn, 404, "NOT_FOUND", "unknown path; /v1/openapi.json lists the paths");
        return;
    }
    buf_printf(&body, "Unknown path. The paths are: /");
    for (size_t i = 0; i < countof(routes); i++)
        buf_printf(&body, " %s", routes[i].path);
    buf_printf(&body, "\n");
    http_reply(conn, 404, TEXT, &body);
}

/* `session` NULL: no login is required. */
static void answer(struct http_conn *conn, const struct session *session)
{
    const struct admin *admin = conn->http->owner;
    const struct route *route = find_route(conn->request.path);
    bool is_known = !route && rest_has_path(admin->routes, conn->request.path);

    if (route) {
        /* A probe must not fail because somebody else does not read. */
        if (is_plain_get(conn) && (route->audience == PROBES || !http_puts_off(conn)))
            route->answer(conn, &conn->request);
    } else if (!admin->full && (is_known || catalog_covers(conn->request.path))) {
        access_fail(conn, 403, "READ_ONLY",
                    "this node shows only its status; set admin.access=full for this path");
    } else if (is_known) {
        rest_bridge_dispatch(conn, session);
    } else if (admin->full || is_plain_get(conn)) {
        answer_unknown(conn);
    }
}

static void on_login(struct http_conn *conn, enum login_result result, const struct session *session)
{
    if (!session) {
        login_reject(conn, result);
        return;
    }
    buf_put(&conn->user, session->user, (size_t)session->user_size);
    user_groups_set(&conn->groups, session_groups(session));
    answer(conn, session);
}

/* Other sites may link to the console's files, which hold nothing of the cluster. */
static void admit(struct http_conn *conn)
{
    struct admin *admin = conn->http->owner;

    access_refresh(admin);
    bool requires_login = access_requires_login(admin);
    conn->certificate_user.size = 0;
    access_put_certificate_user(conn, &conn->certificate_user);

    if (page_exists(conn->request.path)) {
        if (is_plain_get(conn) && !http_puts_off(conn))
            page_answer(conn);
    } else if (admin->full && str_is(conn->request.path, CATALOG_TOKENS_PATH)) {
        catalog_tokens_answer(conn);
    } else if ((admin->full || requires_login) && !guards_admit_site(conn)) {
        return;
    } else if (str_is(conn->request.path, "/v1/session")) {
        session_answer(conn);
    } else if (oidc_route_exists(conn->request.path)) {
        oidc_route_answer(conn);
    } else if (requires_login) {
        login_by_request(conn, on_login);
    } else {
        buf_printf(&conn->user, "ANONYMOUS");
        answer(conn, NULL);
    }
}

/* A proxy that serves the console under the path of admin.advertised.url may or may not remove that path. */
static struct str without_proxy_path(const struct admin *admin, struct str path)
{
    struct str url = str_of(config_text(admin->runtime->config, "admin.advertised.url")), prefix;
    struct origin origin;
    if (!origin_parse_url(url, &origin, &prefix) || path.size <= prefix.size ||
        path.data[prefix.size] != '/' || !str_eq((struct str){path.data, prefix.size}, prefix))
        return path;

    bool is_own = page_exists(path) || find_route(path) || str_is(path, "/v1/session") ||
                  oidc_route_exists(path) || str_is(path, CATALOG_TOKENS_PATH) ||
                  rest_has_path(admin->routes, path);
    return is_own ? path : (struct str){path.data + prefix.size, path.size - prefix.size};
}

static void on_request(struct http_conn *conn, const struct http_request *request)
{
    const struct admin *admin = conn->http->owner;
    verify(request == &conn->request);
    conn->request.path = without_proxy_path(admin, request->path);

    const struct route *route = find_route(request->path);
    enum audience audience = route ? route->audience : USERS;
    bool checks_host = origin_is_loopback(conn->peer) ? audience != PROBES : admin->full && audience == USERS;
    if (checks_host && !guards_admit_host(conn))
        return;

    if (audience == SCRAPERS && !access_admits_scraper(conn)) {
        access_fail(conn, 403, "CERTIFICATE_REQUIRED",
                    "ssl.client.auth=required applies to /metrics; present a trusted client certificate, or "
                    "set listener.name.admin.ssl.client.auth=none");
        return;
    }
    if (audience != USERS) {
        answer(conn, NULL);
        return;
    }

    consoles_refresh(admin->consoles);
    if (page_exists(request->path) || str_is(request->path, "/v1/session") || guards_need_consoles(conn))
        consoles_wait(admin->consoles, conn, admit);
    else
        admit(conn);
}

struct admin *admin_new(const struct admin *wired)
{
    struct admin *admin = mem_copy(wired, sizeof *admin);
    admin->idle = -1;
    admin->full = str_is_any_case(str_of(config_text(admin->runtime->config, "admin.access")), "full");
    list_init(&admin->reporting);
    survey_init(&admin->own_groups, admin->peers, false);
    survey_init(&admin->all_groups, admin->peers, true);
    http_init(&admin->http, admin->runtime->env, &admin->runtime->timers);
    rest_init(&admin->rest, admin);
    admin->health.started_ms = env_now(admin->runtime->env);
    admin->health.report = node_report_new(&admin->health, admin->full);
    admin->logins = logins_new();
    admin->consoles = consoles_new(admin);
    admin->http.owner = admin;
    admin->http.conns_max = admin->full ? HTTP_CONNS_FULL_MAX : HTTP_CONNS_MAX;
    admin->http.on_request = on_request;
    access_init(admin);
    return admin;
}

void admin_free(struct admin *admin)
{
    http_close_all(&admin->http);
    rest_free(&admin->rest);
    node_report_free(admin->health.report);
    logins_free(admin->logins);
    oidc_close(admin->oidc);
    consoles_free(admin->consoles);
    survey_free(&admin->own_groups);
    survey_free(&admin->all_groups);
    buf_free(&admin->summary);
    buf_free(&admin->openapi);
    mem_free(admin);
}

void admin_on_record(struct admin *admin, const struct meta_record *record)
{
    events_on_record(&admin->events, admin->view->image, admin->runtime->id, record, admin->view->decided_ms);
    node_report_on_record(&admin->health, record);
}

void admin_on_leader(struct admin *admin, int32_t id, int32_t epoch)
{
    node_report_on_leader(&admin->health, id, epoch);
    events_note(&admin->events, &(struct happening){.wall_ms = env_wall(admin->runtime->env),
                                                    .type = EVENT_CONTROLLER,
                                                    .from = -1,
                                                    .to = id,
                                                    .number = epoch});
}

void admin_describe(struct admin *admin, const struct describe_node_request *request, struct arena *arena,
                    struct describe_node_response *response)
{
    response->console_url = consoles_describe(admin->consoles, arena);
    response->requires_login = access_requires_login(admin);
    node_report_describe(&admin->health, request, arena, response);
}

void admin_settle(struct admin *admin)
{
    access_refresh(admin);
    http_reap(&admin->http);
    rest_settle(&admin->rest);
}
