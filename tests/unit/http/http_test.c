/* http_test.c - which heads of HTTP requests are understood, and as what. */
#include "broker/base/net/http.h"

#include "common/prng.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

#define HOST "Host: a\r\n"

static struct http_parser *parser; /* Owns the texts of the last request. */

static int http_parse(struct str data, struct http_request *request, size_t *taken)
{
    if (parser)
        parser->free(parser);
    parser = lab_http_parser();
    return parser->feed(parser, data, taken, request);
}

Test(http, takes_plain_requests_and_refuses_tricks)
{
    static const struct {
        const char *text;
        int status;
    } cases[] = {
        {"GET / HTTP/1.1\r\n" HOST "\r\n", 200},
        {"HEAD / HTTP/1.1\n" HOST "\n", 200},
        {"\r\n\r\nGET / HTTP/1.1\r\n" HOST "\r\n", 200},
        {"GET / HTTP/1.0\r\n\r\n", 200},
        {"GET / HTTP/1.1\r\n\r\n", 400},
        {"GET / HTTP/1.1\r\n" HOST HOST "\r\n", 400},
        {"GET / HTTP/1.1\r\n" HOST, 0},
        {"GET / HT", 0},
        {"", 0},
        {"\x16\x03\x01", 400},
        {"GET /\r\n\r\n", 400},
        {"GET / HTTP/1.x\r\n\r\n", 400},
        {"GET / HTTP/11\r\n\r\n", 400},
        {"GET  HTTP/1.1\r\n\r\n", 400},
        {"GET a HTTP/1.1\r\n\r\n", 400},
        {"GET /\x01 HTTP/1.1\r\n\r\n", 400},
        {"GET / HTTP/2.0\r\n\r\n", 505},
        {"POST / HTTP/1.1\r\n" HOST "\r\n", 200},
        {"BREW / HTTP/1.1\r\n" HOST "\r\n", 405},
        {"CONNECT a:1 HTTP/1.1\r\n" HOST "\r\n", 405},
        {"GET /a b HTTP/1.1\r\n" HOST "\r\n", 400},
        {"PUT / HTTP/1.1\r\n" HOST "Content-Length: 2\r\n\r\n{}", 200},
        {"PUT / HTTP/1.1\r\n" HOST "Content-Length: +2\r\n\r\n{}", 400},
        {"PUT / HTTP/1.1\r\n" HOST "Content-Length: 0\r\nContent-Length: 2\r\n\r\n{}", 400},
        {"PUT / HTTP/1.1\r\n" HOST "Content-Length: 2\r\nExpect: 100-continue\r\n\r\n", HTTP_CONTINUE},
        {"PUT / HTTP/1.1\r\n" HOST "Content-Length: 2\r\nExpect: 100-continue\r\n\r\n{}", 200},
        {"PUT / HTTP/1.1\r\n" HOST "Content-Length: 2\r\nExpect: more\r\n\r\n", 417},
        {"PUT / HTTP/1.1\r\n" HOST "Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n", 200},
        {"PUT / HTTP/1.1\r\n" HOST "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n", 400},
        {"PUT / HTTP/1.1\r\n" HOST "Transfer-Encoding:\tchunked\r\n\r\n0\r\n\r\n", 400},
        {"PUT / HTTP/1.1\r\n" HOST "Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n", 400},
        {"PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n" HOST "\r\n", 400},
        {"PUT / HTTP/1.1\r\n" HOST "Transfer-Encoding: chunked\r\n\r\n0\r\nA: b\r\n \r\n\r\n", 400},
        {"PUT / HTTP/1.1\r\n" HOST "Transfer-Encoding: chunked\r\n\r\n2\r\n\n \r\n0\r\nA: b\r\n\r\n", 200},
        {"PUT / HTTP/1.1\r\n" HOST "Content-Length: 2\r\n\r\n\n ", 200},
        {"GET / HTTP/1.1\r\n" HOST "Origin: a\r\nOrigin: b\r\n\r\n", 400},
        {"GET / HTTP/1.1\r\n" HOST "Content-Length: 0\r\n\r\n", 200},
        {"GET / HTTP/1.1\r\n" HOST "Content-Length: 5\r\n\r\n", HTTP_MORE_BODY},
        {"PUT / HTTP/1.1\r\n" HOST "Content-Length: 4194305\r\n\r\n", 413},
        {"GET / HTTP/1.1\r\n" HOST "transfer-encoding: chunked\r\n\r\n400001\r\n", 413},
        {"GET / HTTP/1.1\r\n" HOST "Content-Length : 5\r\n\r\n", 400},
        {"GET / HTTP/1.1\r\n" HOST " folded\r\n\r\n", 400},
        {"GET / HTTP/1.1\r\n" HOST ": b\r\n\r\n", 400},
        {"GET / HTTP/1.1\r\n" HOST "A: \x02\r\n\r\n", 400}};
    for (size_t i = 0; i < countof(cases); i++) {
        struct http_request request;
        size_t taken = 0;
        int status = http_parse(str_of(cases[i].text), &request, &taken);
        cr_expect_eq(status, cases[i].status, "%s: %d", cases[i].text, status);
        cr_expect(status != 200 || taken == strlen(cases[i].text));
    }
}

Test(http, finds_path_and_query)
{
    struct http_request request;
    size_t taken;
    cr_assert_eq(http_parse(STR("HEAD HTTP://a:1/v1/topic?name=t&x&name=u HTTP/1.1\r\n" HOST "\r\n"),
                            &request, &taken),
                 200);
    cr_assert(request.head && str_is(request.path, "/v1/topic"));
    cr_assert(str_is(http_value(&request, "name"), "t"));
    cr_assert(str_is(http_value(&request, "x"), ""));
    cr_assert_eq(http_value(&request, "nam").size, -1);
    cr_assert_eq(http_parse(STR("GET http://a HTTP/1.0\r\n\r\n"), &request, &taken), 200);
    cr_assert(str_is(request.path, "/") && str_is(request.query, ""));
}

Test(http, a_connection_stays_open_as_both_sides_want_it)
{
    static const struct {
        const char *version, *connection;
        bool keep;
    } cases[] = {{"1.1", "", true},
                 {"1.0", "", false},
                 {"1.1", "Connection: close\r\n", false},
                 {"1.1", "connection: upgrade, Close\r\n", false},
                 {"1.0", "Connection: Keep-Alive\r\n", true},
                 {"1.0", "Connection: keep-alive, close\r\n", false}};
    for (size_t i = 0; i < countof(cases); i++) {
        struct http_request request;
        struct buf text = {0};
        size_t taken;
        buf_printf(&text, "GET / HTTP/%s\r\n" HOST "%s\r\n", cases[i].version, cases[i].connection);
        cr_assert_eq(http_parse((struct str){(char *)text.data, (int32_t)text.size}, &request, &taken), 200);
        cr_expect_eq(request.keep, cases[i].keep, "%s", (char *)text.data);
        buf_free(&text);
    }
}

/* ---- places ---- */

/* Somebody who asks, and never takes his answer. */
struct visitor {
    struct socket socket; /* First. */
    bool asked, closed;
};

static int64_t ask(struct socket *socket, void *data, size_t size)
{
    static const char text[] = "GET / HTTP/1.1\r\n" HOST "\r\n";
    struct visitor *visitor = (struct visitor *)(void *)socket;
    if (visitor->asked)
        return SOCKET_AGAIN;
    cr_assert(size >= sizeof text);
    memcpy(data, text, sizeof text - 1);
    visitor->asked = true;
    return sizeof text - 1;
}

static int64_t take_nothing(struct socket *socket, const struct iovec *parts, int count)
{
    (void)socket;
    (void)parts;
    (void)count;
    return SOCKET_AGAIN;
}

static void want(struct socket *socket, int events)
{
    (void)socket;
    (void)events;
}

static void leave(struct socket *socket)
{
    ((struct visitor *)(void *)socket)->closed = true;
}

static int64_t no_time(struct env *env)
{
    (void)env;
    return 0;
}

static void answer(struct http_conn *conn, const struct http_request *request)
{
    struct buf body = {0};
    (void)request;
    buf_printf(&body, "ok");
    http_reply(conn, 200, "text/plain", &body);
}

Test(http, who_does_not_take_his_answer_leaves_for_the_next_one)
{
    static const struct socket_ops ops = {.read = ask, .write = take_nothing, .want = want, .close = leave};
    static const struct env_ops env_ops = {.now_ms = no_time};
    static struct visitor visitors[HTTP_CONNS_MAX + 1];
    struct env env = {.ops = &env_ops};
    struct timers timers = {0};
    struct http http = {.on_request = answer};
    http_init(&http, &env, &timers);
    for (int i = 0; i <= HTTP_CONNS_MAX; i++) {
        struct socket *socket = &visitors[i].socket;
        socket->ops = &ops;
        http_accept(&http, socket, lab_http_parser(), "127.0.0.1");
        if (!visitors[i].closed)
            socket->ready(socket, SOCKET_READ);
    }
    cr_assert(visitors[0].closed && !visitors[1].closed);
    cr_assert(visitors[HTTP_CONNS_MAX].asked && !visitors[HTTP_CONNS_MAX].closed);
    http_close_all(&http);
    vec_free(&timers.heap);
}

Test(http, unread_streams_do_not_hold_up_other_responses)
{
    struct http http = {0};
    struct http_conn tail = {.streams = true, .body_size = HTTP_OUT_MAX}, page = {.body_size = HTTP_OUT_MAX};
    http_init(&http, NULL, NULL);
    list_push(&http.conns, &tail.link);
    list_push(&http.conns, &page.link);
    cr_assert(!http_has_backlog(&http));

    page.body_size++;
    cr_assert(http_has_backlog(&http));
}

static void put_padded_line(struct buf *head, const char *name, size_t size)
{
    size_t end = head->size + size - 2;
    buf_printf(head, "%s: ", name);
    while (head->size < end)
        buf_put_u8(head, 'a');
    buf_printf(head, "\r\n");
}

Test(http, authorization_has_its_own_limit_however_the_head_arrives)
{
    struct prng prng = {1};
    for (int round = 0; round < 60; round++) {
        size_t authorization_size = HTTP_AUTHORIZATION_MAX - 1 + prng_next(&prng) % 3;
        size_t other_size = HTTP_HEAD_MAX - 1 + prng_next(&prng) % 3;
        struct buf head = {0};
        buf_printf(&head, "GET / HTTP/1.0\r\n");
        put_padded_line(&head, round % 2 ? "Authorization" : "authorization", authorization_size);
        put_padded_line(&head, "Cookie", other_size + authorization_size - head.size - 2);
        buf_printf(&head, "\r\n");

        struct http_parser *fresh = lab_http_parser();
        struct http_request request;
        int status = HTTP_MORE_HEAD;
        for (size_t end = 0, taken; status == HTTP_MORE_HEAD && end < head.size;) {
            end += 1 + prng_next(&prng) % (head.size - end);
            status = fresh->feed(fresh, (struct str){(char *)head.data, (int32_t)end}, &taken, &request);
        }

        bool fits = authorization_size <= HTTP_AUTHORIZATION_MAX && other_size <= HTTP_HEAD_MAX;
        cr_assert_eq(status, fits ? HTTP_COMPLETE : 431, "round %d", round);
        fresh->free(fresh);
        buf_free(&head);
    }
}
