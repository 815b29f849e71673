/* http.c - HTTP requests through evhttp and the checks around it. */
#include "broker/net/http.h"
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
