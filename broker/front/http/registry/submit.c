/*
 * submit.c - an HTTP request as a call of the registry, with the principal's ACLs and its audit lines.
 */
#include "broker/front/http/registry/listener_parts.h"

#include "broker/base/net/conn.h"
#include "broker/front/http/admin.h"

struct submission {
    struct http_conn *conn;
    struct registry_task *task;
    bool lacks_audit_room; /* A change was stopped, because its audit line might be lost. */
};

static struct str user_of(const struct http_conn *conn)
{
    return (struct str){(const char *)conn->user.data, (int32_t)conn->user.size};
}

static void put_off(struct http_conn *conn, const char *reason)
{
    http_add_header(conn, "Retry-After", STR("1"));
    conn->http->reject(conn, 503, reason);
}

/* ---- ACLs ---- */

static void report_denial(const struct http_conn *conn, const struct registry_right *right)
{
    struct admin *admin = conn->http->owner;
    const char *operation = acl_operation_name(right->operation),
               *resource = acl_resource_name(right->resource);

    audit_event(&admin->server->audit, AUDIT_DENIAL, "authorization denied", user_of(conn),
                str_of(conn->peer), "request=%s operation=%s resource_type=%s resource=%.*s client=%s",
                "SchemaRegistry", operation, resource, STR_ARG(audit_text(right->name)), "");
    if (server_may_complain(admin->server))
        log_event(&admin->runtime->logger, LOG_INFO, "acl",
                  "authorization failed: the principal is Denied this operation",
                  "principal=\"User:%.*s\" host=%s operation=%s resource=%s:%.*s request=SchemaRegistry",
                  STR_ARG(user_of(conn)), conn->peer, operation, resource, STR_ARG(audit_text(right->name)));
}

static bool lacks_audit_room(const struct audit *audit, enum acl_operation operation)
{
    bool is_read = operation == ACL_READ || operation == ACL_DESCRIBE || operation == ACL_DESCRIBE_CONFIGS;
    return !is_read && audit_is_on(audit) && audit->output->backlog(AUDIT_CHANGE).is_full;
}

static bool allows(void *context, const struct registry_right *right)
{
    struct submission *submission = context;
    const struct http_conn *conn = submission->conn;
    const struct admin *admin = conn->http->owner;
    const struct acl_who who = {&admin->view->acl_rules, &admin->view->image->acls, user_of(conn),
                                str_of(conn->peer), conn->groups};

    if (who.rules->on && !acl_may(&who, right->operation, right->resource, right->name)) {
        if (!right->is_filter)
            report_denial(conn, right);
        return false;
    }

    submission->lacks_audit_room |= lacks_audit_room(&admin->server->audit, right->operation);
    return !submission->lacks_audit_room;
}

/* ---- the response ---- */

static void audit_change(const struct http_conn *conn, const struct registry_outcome *outcome)
{
    struct admin *admin = conn->http->owner;
    int status = outcome->response->status;

    /* The status may be that of a time-out or a failover, after which the change may have been made. */
    if (outcome->change)
        audit_event(&admin->server->audit, AUDIT_CHANGE, "schema registry changed", user_of(conn),
                    str_of(conn->peer), "change=%s subject=%.*s status=%d", outcome->change,
                    STR_ARG(audit_text(outcome->subject)), status);
}

static void on_done(void *context, const struct registry_outcome *outcome)
{
    struct submission *submission = context;
    struct http_conn *conn = submission->conn;
    struct registry_response *response = outcome->response;

    audit_change(conn, outcome);
    if (submission->lacks_audit_room)
        put_off(conn, "The change was not made, because the audit log cannot be written; try again");
    else if (response->body.size > HTTP_SMALL && conn->http->out_bytes > HTTP_OUT_MAX)
        put_off(conn, "Too many responses wait to be read; try again");
    else
        registry_http_reply(conn, response->status, &response->body);
    mem_free(submission);
}

static void on_gone(struct http_conn *conn)
{
    struct submission *submission = conn->work;
    registry_cancel(submission->task);
    mem_free(submission);
}

void registry_http_submit(struct registry *registry, struct http_conn *conn)
{
    const struct http_request *request = &conn->request;
    struct submission *submission = mem_zalloc(sizeof *submission);
    verify(conn->busy && !conn->watches);
    verify(conn->user.size > 0);

    submission->conn = conn;
    struct registry_task *task = registry_submit(registry,
                                                 &(struct registry_request){.method = request->method,
                                                                            .path = request->path,
                                                                            .query = request->query,
                                                                            .body = request->body,
                                                                            .caller = {allows, submission}},
                                                 on_done, submission);
    if (!task)
        return;

    submission->task = task;
    conn->work = submission;
    conn->on_gone = on_gone;
}
