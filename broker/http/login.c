/* login.c - which principal sends an HTTP request; see access.h. */
#include "broker/http/access.h"

void login_require(struct http_conn *conn, void (*then)(struct http_conn *conn))
{
    const struct admin *admin = conn->http->owner;
    if (admin->full && access_has_authentication(admin)) {
        access_fail(conn, 401, "LOGIN_REQUIRED", "this cluster has authentication; log in");
        return;
    }
    if (admin->full)
        buf_printf(&conn->user, "ANONYMOUS");
    then(conn);
}
