/* catalog_errors.c - see catalog_errors.h. */
#include "broker/front/http/catalog_errors.h"

#include "broker/front/http/json_out.h"

bool catalog_covers(struct str path)
{
    return str_take_prefix(&path, CATALOG_PATH) && (path.size == 0 || path.data[0] == '/');
}

static const char *exception_of(int status)
{
    switch (status) {
    case 401: return "NotAuthorizedException";
    case 403: return "ForbiddenException";
    case 404: return "NotFoundException";
    case 405: return "UnsupportedOperationException";
    case 429: return "SlowDownException";
    default: return status < 500 ? "BadRequestException" : "ServiceUnavailableException";
    }
}

void catalog_put_error(struct buf *out, int status, const char *type, struct str message)
{
    struct json_out error = {.text = *out};

    json_out_object(&error, NULL);
    json_out_object(&error, "error");
    json_out_str(&error, "message", message);
    json_out_text(&error, "type", type ? type : exception_of(status));
    json_out_int(&error, "code", status);
    json_out_end(&error);
    json_out_end(&error);
    *out = error.text;
}

/* The specification allows six types, and none of them is for a server that is busy. */
static const char *oauth_type_of(int status)
{
    switch (status) {
    case 401: return "invalid_client";
    case 403: return "unauthorized_client";
    default: return "invalid_request";
    }
}

void catalog_put_oauth_error(struct buf *out, int status, const char *type, struct str message)
{
    struct json_out error = {.text = *out};

    json_out_object(&error, NULL);
    json_out_text(&error, "error", type ? type : oauth_type_of(status));
    json_out_str(&error, "error_description", message);
    json_out_end(&error);
    *out = error.text;
}
