/*
 * reply.c - sends a response of the schema registry with the content type that the client accepts.
 *
 * The body is the same JSON under each of Confluent's three types. A client that accepts none of them gets
 * the first one. SPEC: RFC 9110, section 12.5.1.
 */
#include "broker/front/http/registry/listener_parts.h"

#include "broker/services/registry/call.h"
#include "broker/services/registry/lenient.h"
#include "broker/services/registry/text.h"
#include "common/http_headers.h"

#include <stdlib.h>

/* Of those that a client accepts equally, the first is sent. */
static const char *const TYPES[] = {REGISTRY_CONTENT_TYPE, "application/vnd.schemaregistry+json",
                                    "application/json"};

/* How exactly a media range names a type. */
enum match { MATCH_NONE, MATCH_ANY, MATCH_APPLICATION, MATCH_EXACT };

struct preference {
    double quality;
    enum match match;
};

static enum match match_of(struct str range, const char *type)
{
    if (str_is_any_case(range, type))
        return MATCH_EXACT;
    if (str_is_any_case(range, "application/*"))
        return MATCH_APPLICATION;
    return str_is(range, "*/*") ? MATCH_ANY : MATCH_NONE;
}

/* The parameters are followed by a comma, at which strtod() stops. */
static double quality_of(struct str parameters)
{
    while (parameters.size) {
        struct str value = text_take_until(&parameters, ';'), name = text_take_until(&value, '=');
        if (value.size && str_is_any_case(lenient_trim(name), "q"))
            return strtod(value.data, NULL);
    }
    return 1;
}

/* The range that names the type most exactly decides. */
static struct preference preference_for(struct str accept, const char *type)
{
    struct preference found = {0, MATCH_NONE};
    while (accept.size) {
        struct str parameters = text_take_until(&accept, ',');
        enum match match = match_of(lenient_trim(text_take_until(&parameters, ';')), type);
        if (match > found.match)
            found = (struct preference){quality_of(parameters), match};
    }
    return found;
}

static const char *choose_type(struct str accept)
{
    const char *chosen = TYPES[0];
    struct preference best = {0, MATCH_EXACT};
    for (size_t i = 0; i < countof(TYPES); i++) {
        struct preference own = preference_for(accept, TYPES[i]);
        if (own.quality > best.quality || (own.quality >= best.quality && own.match > best.match)) {
            chosen = TYPES[i];
            best = own;
        }
    }
    return chosen;
}

void registry_http_reply(struct http_conn *conn, int status, struct buf *body)
{
    struct buf accept = {0};
    if (conn->socket)
        http_headers_put(conn->parser, "Accept", &accept);

    const char *type = choose_type(buf_text(&accept));
    buf_free(&accept);

    http_add_header(conn, "Vary", STR("Accept"));
    http_reply(conn, status, type, body);
}
