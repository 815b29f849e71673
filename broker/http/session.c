/* session.c - /v1/session; see access.h. */
#include "broker/http/access.h"

void session_answer(struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    struct json_out out = {0};
    bool required = admin->full && access_has_authentication(admin);
    if (!str_is(conn->request.method, "GET")) {
        http_reject(conn, 405);
        return;
    }
    json_out_object(&out, NULL);
    json_out_text(&out, "access", admin->full ? "full" : "read-only");
    json_out_bool(&out, "loginRequired", required);
    json_out_text(&out, "principal", admin->full && !required ? "User:ANONYMOUS" : NULL);
    json_out_array(&out, "methods");
    json_out_end(&out);
    json_out_int(&out, "node", admin->runtime->id);
    json_out_array(&out, "consoles");
    json_out_end(&out);
    json_out_end(&out);
    http_reply(conn, 200, "application/json", &out.text);
}
