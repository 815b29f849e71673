/* call_limits.c - see call_limits.h. */
#include "broker/front/http/call_limits.h"

#include "broker/front/http/access.h"

struct call_counts {
    int of_kind, of_client, of_client_and_kind;
};

static struct str client_of(const struct http_conn *conn, bool has_logins)
{
    return has_logins ? (struct str){(const char *)conn->user.data, (int32_t)conn->user.size}
                      : str_of(conn->peer);
}

static struct call_counts count_calls(const struct http_conn *conn, enum http_call kind, bool has_logins)
{
    struct call_counts counts = {0};
    list_each(&conn->http->conns, link) {
        const struct http_conn *other = container_of(link, struct http_conn, link);
        if (other->call == HTTP_CALL_NONE)
            continue;

        bool is_own = str_eq(client_of(other, has_logins), client_of(conn, has_logins));
        counts.of_kind += other->call == kind;
        counts.of_client += is_own;
        counts.of_client_and_kind += is_own && other->call == kind;
    }
    return counts;
}

/* Appends nothing if the call may begin. */
static void put_refusal(const struct http_conn *conn, enum http_call kind, struct buf *why)
{
    const struct admin *admin = conn->http->owner;
    bool has_logins = access_requires_login(admin);
    bool is_super = has_logins && map_get_str(&admin->view->acl_rules.super_users, client_of(conn, true));
    struct call_counts counts = count_calls(conn, kind, has_logins);

    int limit = CALLS_SHARED_MAX;
    if (is_super && counts.of_client_and_kind < CALLS_MAX - CALLS_ORDINARY_MAX)
        limit = CALLS_MAX;
    else if (counts.of_client_and_kind < CALLS_FEW)
        limit = CALLS_ORDINARY_MAX;

    if (has_logins && kind == HTTP_CALL_STREAM && counts.of_client_and_kind >= TAILS_PER_USER_MAX)
        buf_printf(why, "a user may have %d tails open on one node", TAILS_PER_USER_MAX);
    else if (counts.of_client >= CALLS_PER_CLIENT_MAX)
        buf_printf(why, "a client may have %d tails and other calls in progress on one node",
                   CALLS_PER_CLIENT_MAX);
    else if (counts.of_kind >= limit)
        buf_printf(why, "this node has too many %s in progress, %d of them for this client",
                   kind == HTTP_CALL_STREAM ? "tails" : "calls", counts.of_client_and_kind);
}

bool call_limits_admit(struct http_conn *conn, enum http_call kind)
{
    struct buf why = {0};
    verify(conn->call == HTTP_CALL_NONE);
    verify(kind != HTTP_CALL_NONE);

    put_refusal(conn, kind, &why);
    if (why.size == 0) {
        conn->call = kind;
        return true;
    }

    buf_printf(&why, "; try again when one has ended, or ask another broker");
    buf_put_u8(&why, '\0');
    http_add_header(conn, "Retry-After", STR("1"));
    access_fail(conn, 429, "TOO_MANY_REQUESTS", (const char *)why.data);
    buf_free(&why);
    return false;
}
