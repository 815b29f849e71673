/* json_schema_uri.c - resolves the URIs of $id and $ref; see json_schema.h. SPEC: RFC 3986, section 5.2. */
#include "broker/base/schema/json_schema.h"

/* Each part includes its delimiter, and is empty if it is absent. */
struct uri {
    struct str scheme, authority, path, query;
};

/* The position of the first of `stops` from `pos` on, or the size. */
static int32_t find_any(struct str text, int32_t pos, const char *stops)
{
    while (pos < text.size && !(text.data[pos] && strchr(stops, text.data[pos])))
        pos++;
    return pos;
}

static struct str take(struct str *text, int32_t size)
{
    struct str front = {text->data, size};
    *text = (struct str){text->data + size, text->size - size};
    return front;
}

struct str json_uri_without_fragment(struct str uri)
{
    return take(&uri, find_any(uri, 0, "#"));
}

struct str json_uri_fragment(struct str uri)
{
    int32_t pos = find_any(uri, 0, "#");
    take(&uri, pos < uri.size ? pos + 1 : pos);
    return uri;
}

static struct uri split(struct str text)
{
    struct uri uri = {0};
    int32_t colon = find_any(text, 0, ":/?");
    if (colon > 0 && colon < text.size && text.data[colon] == ':')
        uri.scheme = take(&text, colon + 1);
    if (text.size >= 2 && text.data[0] == '/' && text.data[1] == '/')
        uri.authority = take(&text, find_any(text, 2, "/?"));

    uri.path = take(&text, find_any(text, 0, "?"));
    uri.query = text;
    return uri;
}

/* Removes the last segment of the path that begins at `start`, but not the slash before it. */
static void drop_segment(struct buf *out, size_t start)
{
    while (out->size > start && out->data[out->size - 1] != '/')
        out->size--;
}

/* Appends the segments of `path` to the path that begins at `start`, and applies "." and "..". */
static void put_segments(struct buf *out, size_t start, struct str path)
{
    while (path.size > 0) {
        int32_t slash = find_any(path, 0, "/");
        struct str segment = take(&path, slash < path.size ? slash + 1 : slash);
        struct str name = {segment.data, slash};

        if (str_is(name, "..") && out->size > start + 1) {
            out->size--;
            drop_segment(out, start);
        } else if (!str_is(name, "..") && !str_is(name, ".")) {
            buf_put_str(out, segment);
        }
    }
}

void json_uri_resolve(struct str base, struct str reference, struct buf *out)
{
    struct uri from = split(base), to = split(reference);
    bool has_own_host = to.scheme.size || to.authority.size;
    buf_put_str(out, to.scheme.size ? to.scheme : from.scheme);
    buf_put_str(out, has_own_host ? to.authority : from.authority);

    size_t start = out->size;
    if (!has_own_host && !to.path.size) {
        buf_put_str(out, from.path);
        buf_put_str(out, to.query.size ? to.query : from.query);
        return;
    }

    if (!has_own_host && to.path.data[0] != '/') {
        buf_put_str(out, from.authority.size && !from.path.size ? STR("/") : from.path);
        drop_segment(out, start);
    }
    put_segments(out, start, to.path);
    buf_put_str(out, to.query);
}
