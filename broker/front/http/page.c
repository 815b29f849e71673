/* page.c - serves the files of the console. */
#include "broker/front/http/admin.h"
#include "broker/front/http/console_files.h"
#include "broker/front/http/consoles.h"

#define ZLIB_CONST
#include <zlib.h>

#define POLICY                                                                                               \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; base-uri 'none'; "       \
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'; " \
    "connect-src 'self'"

bool page_exists(struct str path)
{
    return console_find_file(path) != NULL;
}

/* A client that gives gzip a weight gets the plain bytes, which every client reads. */
static bool takes_gzip(struct str encodings)
{
    return str_find(encodings, "gzip") >= 0 && str_find(encodings, "gzip;") < 0 &&
           str_find(encodings, "gzip ;") < 0;
}

static void put_inflated(const struct console_file *file, struct buf *out)
{
    enum { GZIP = 16 + MAX_WBITS, STEP = 16 * 1024 };
    z_stream stream = {.next_in = file->data, .avail_in = (uInt)file->size};
    int result = inflateInit2(&stream, GZIP);
    while (result == Z_OK) {
        buf_reserve(out, STEP);
        stream.next_out = out->data + out->size;
        stream.avail_out = STEP;
        result = inflate(&stream, Z_NO_FLUSH);
        out->size += STEP - stream.avail_out;
    }
    mem_require(result != Z_MEM_ERROR);
    verify(result == Z_STREAM_END);
    inflateEnd(&stream);
}

/* The HTML is never cached, because its policy names the other consoles. */
void page_answer(struct http_conn *conn)
{
    const struct http_request *request = &conn->request;
    const struct console_file *file = console_find_file(request->path);
    bool is_html = str_find(str_of(file->type), "html") >= 0;
    struct buf body = {0};
    conn->is_page = true;
    buf_printf(&conn->headers, "Content-Security-Policy: " POLICY);
    if (is_html)
        consoles_put_sources(((const struct admin *)conn->http->owner)->consoles, &conn->headers);
    buf_printf(&conn->headers, "\r\nVary: Accept-Encoding\r\n");
    http_add_header(conn, "Cache-Control", is_html ? STR("no-store") : STR("no-cache"));
    buf_printf(&conn->headers, "ETag: W/%s\r\n", file->etag);
    if (!is_html && str_find(request->if_none_match, file->etag) >= 0) {
        http_reply(conn, 304, file->type, &body);
        return;
    }
    if (takes_gzip(request->accept_encoding)) {
        http_add_header(conn, "Content-Encoding", STR("gzip"));
        buf_put(&body, file->data, file->size);
    } else {
        put_inflated(file, &body);
    }
    http_reply(conn, 200, file->type, &body);
}
