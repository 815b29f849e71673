/* http.c - HTTP requests through evhttp, and the logins and origins in them. */
#include "broker/base/net/http.h"
#include "broker/front/http/origin.h"
#include "tests/bench/lab.h"
#include "tests/fuzz/fuzz.h"

static void note_request(const struct http_request *request, struct buf *log)
{
    verify(request->path.size > 0 && *request->path.data == '/');
    verify(request->is_old || request->host.size >= 0);
    verify(request->body.size <= HTTP_BODY_MAX && (request->has_body || request->body.size == 0));
    buf_printf(log, "%.*s %.*s %.*s %.*s %.*s %d\n", STR_ARG(request->method), STR_ARG(request->path),
               STR_ARG(http_value(request, "name")), STR_ARG(request->host), STR_ARG(request->authorization),
               request->keep);
    buf_put(log, request->body.data, (size_t)request->body.size);
}

/* Logs the requests in `data`, of which `step` bytes arrive at a time. */
static void parse_all(struct str data, int32_t step, struct buf *log)
{
    struct http_parser *parser = lab_http_parser();
    for (int32_t at = 0, end = 0;;) {
        struct http_request request;
        size_t taken = 0;
        int status = parser->feed(parser, (struct str){data.data + at, end - at}, &taken, &request);
        verify(taken <= (size_t)(end - at));
        at += (int32_t)taken;
        if (status == HTTP_COMPLETE)
            note_request(&request, log);
        if (status == HTTP_COMPLETE && request.keep)
            parser->release(parser);
        else if (status >= HTTP_COMPLETE || end == data.size)
            break;
        else
            end = data.size - end > step ? end + step : data.size;
    }
    parser->free(parser);
}

/* However they are cut into pieces on their way, the requests are the same. */
void fuzz_http(const uint8_t *data, size_t size)
{
    struct buf whole = {0}, pieces = {0};
    if (size == 0 || size > HTTP_HEAD_MAX)
        return;
    struct str text = {(const char *)data, (int32_t)size};
    parse_all(text, text.size, &whole);
    parse_all(text, 1 + data[size - 1], &pieces);
    verify(whole.size == pieces.size &&
           (whole.size == 0 || memcmp(whole.data, pieces.data, whole.size) == 0));
    buf_free(&whole);
    buf_free(&pieces);
}

/* What is printed reads as the same origin, and holds nothing that could end a header or a directive. */
void fuzz_origin(const uint8_t *data, size_t size)
{
    struct origin origin, again;
    char text[ORIGIN_MAX];
    struct str path;
    if (size > HTTP_HEAD_MAX ||
        !origin_parse_url((struct str){(const char *)data, (int32_t)size}, &origin, &path))
        return;
    verify(path.size <= ORIGIN_PATH_MAX);
    verify(path.size == 0 || (path.data[0] == '/' && path.data[path.size - 1] != '/'));
    origin_print(&origin, text);
    verify(text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789.-_:/[]")] == '\0');
    verify(origin_parse(str_of(text), &again) && origin_eq(&origin, &again));
}

#define LOGIN_SETTINGS                                                                                 \
    "admin.access=full\nlisteners=PLAINTEXT://n1:9092,CONTROLLER://n1:9093,SASL_PLAINTEXT://n1:9094\n" \
    "sasl.enabled.mechanisms=PLAIN\nconnection.failed.authentication.max.rate=1000000\n"               \
    "listener.name.sasl_plaintext.plain.sasl.jaas.config="                                             \
    "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"mE7xqLw2Vd9s\";\n"

/* The input is the header Authorization, or after a zero the body of a login. It has no valid credential. */
void fuzz_login(const uint8_t *data, size_t size)
{
    enum { PATIENCE_MS = 1000 };
    static bool begun;
    struct buf request = {0}, answer = {0};
    if (size == 0 || size > HTTP_HEAD_MAX / 2 || (data[0] && memchr(data, '\n', size)))
        return;
    if (!begun)
        lab_begin_wild(LOGIN_SETTINGS, NULL);
    begun = true;
    buf_printf(&request, "POST /v1/session HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n");
    if (data[0])
        buf_printf(&request, "Authorization: ");
    else
        buf_printf(&request, "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n", size - 1);
    buf_put(&request, data + !data[0], size - !data[0]);
    buf_printf(&request, "%s", data[0] ? "\r\n\r\n" : "");
    struct tube *tube = lab_dial_http(lab_http_parser());
    lab_say(tube, request.data, request.size, PATIENCE_MS, &answer);
    verify(lab_is_up() && answer.size > 12);
    verify(memcmp(answer.data, "HTTP/1.1 401", 12) == 0 || memcmp(answer.data, "HTTP/1.1 400", 12) == 0);
    lab_hang_up(tube);
    lab_wait_ms(1);
    buf_free(&request);
    buf_free(&answer);
}
