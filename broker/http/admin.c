/* admin.c - who answers which path; see admin.h. */
#include "broker/http/admin.h"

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
    bool ready = health_report(admin, (struct health_query){.json = verbose, .isr = isr}, &body);
    http_reply(conn, ready ? 200 : 503, verbose ? JSON : TEXT, &body);
}

static void on_metrics(struct http_conn *conn, const struct http_request *request)
{
    (void)request;
    metrics_answer(conn->http->owner, conn);
}

static void on_page(struct http_conn *conn, const struct http_request *request)
{
    struct buf body = {0};
    (void)request;
    page_print(&body);
    http_reply(conn, 200, "text/html; charset=utf-8", &body);
}

static void on_cluster(struct http_conn *conn, const struct http_request *request)
{
    struct buf body = {0};
    (void)request;
    status_print_cluster(conn->http->owner, &body);
    http_reply(conn, 200, JSON, &body);
}

static void on_topic(struct http_conn *conn, const struct http_request *request)
{
    const struct admin *admin = conn->http->owner;
    struct buf body = {0};
    struct str name = http_value(request, "name"); /* What a topic can be called needs no escaping. */
    if (status_print_topic(admin, name, &body)) {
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
        status_print_groups(question->survey, &body);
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
    struct group_question *question = mem_zalloc(sizeof *question);
    *question = (struct group_question){{.done = on_surveyed}, conn, &admin->all_groups};
    conn->work = question;
    conn->on_gone = on_asker_gone;
    survey_ask(question->survey, &question->wait);
}

/* clang-format off */
static const struct {
    const char *path;
    void (*answer)(struct http_conn *conn, const struct http_request *request);
} routes[] = {
    {"/", on_page},
    {"/v1/cluster", on_cluster},
    {"/v1/topic", on_topic},
    {"/v1/groups", on_groups},
    {"/metrics", on_metrics},
    {"/livez", on_alive},
    {"/readyz", on_ready},
    {"/v1/ready", on_ready},        /* Where Strimzi looks... */
    {"/v1/status/ready", on_ready}, /* ...and Redpanda's friends. */
};
/* clang-format on */

static void on_request(struct http_conn *conn, const struct http_request *request)
{
    for (size_t i = 0; i < countof(routes); i++)
        if (str_is(request->path, routes[i].path)) {
            /* A probe must not fail because somebody else does not read. */
            if (routes[i].answer == on_alive || routes[i].answer == on_ready || !http_puts_off(conn))
                routes[i].answer(conn, request);
            return;
        }
    struct buf body = {0};
    buf_printf(&body, "Unknown path. The paths are:");
    for (size_t i = 0; i < countof(routes); i++)
        buf_printf(&body, " %s", routes[i].path);
    buf_printf(&body, "\n");
    http_reply(conn, 404, TEXT, &body);
}

struct admin *admin_new(const struct admin *wired)
{
    struct admin *admin = mem_copy(wired, sizeof *admin);
    admin->idle = -1;
    list_init(&admin->reporting);
    survey_init(&admin->own_groups, admin->peers, false);
    survey_init(&admin->all_groups, admin->peers, true);
    http_init(&admin->http, admin->runtime->env, &admin->runtime->timers);
    rest_init(&admin->rest, admin);
    admin->http.owner = admin;
    admin->http.on_request = on_request;
    return admin;
}

void admin_free(struct admin *admin)
{
    http_close_all(&admin->http);
    rest_free(&admin->rest);
    survey_free(&admin->own_groups);
    survey_free(&admin->all_groups);
    buf_free(&admin->summary);
    mem_free(admin);
}

void admin_on_record(struct admin *admin, const struct meta_record *record)
{
    events_on_record(&admin->events, admin->view->image, admin->runtime->id, record, admin->view->decided_ms);
}

void admin_on_leader(struct admin *admin, int32_t id, int32_t epoch)
{
    events_note(&admin->events, &(struct happening){.wall_ms = env_wall(admin->runtime->env),
                                                    .type = EVENT_CONTROLLER,
                                                    .from = -1,
                                                    .to = id,
                                                    .number = epoch});
}

void admin_settle(struct admin *admin)
{
    http_reap(&admin->http);
    rest_settle(&admin->rest);
}
