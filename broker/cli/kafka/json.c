/* json.c - see json.h. */
#include "broker/cli/kafka/json.h"

#include "common/buf.h"

#include <errno.h>
#include <stdlib.h>

enum { DEPTH_MAX = 32 };

struct input {
    struct arena *arena;
    const char *at; /* Ends with a NUL. */
};

static struct json *read_value(struct input *in, int depth);

static void skip_blank(struct input *in)
{
    in->at += strspn(in->at, " \t\r\n");
}

static bool take(struct input *in, const char *word)
{
    size_t size = strlen(word);
    if (strncmp(in->at, word, size) != 0)
        return false;
    in->at += size;
    return true;
}

static bool put_escaped(struct input *in, struct buf *out)
{
    static const char names[] = "\"\\/bfnrt", values[] = "\"\\/\b\f\n\r\t";
    if (!*in->at)
        return false;
    char c = *in->at++, digits[5] = "";
    const char *known = strchr(names, c);
    if (known) {
        buf_put_u8(out, (uint8_t)values[known - names]);
        return true;
    }
    if (c != 'u' || strspn(in->at, "0123456789abcdefABCDEF") < 4)
        return false;
    memcpy(digits, in->at, 4);
    in->at += 4;
    long code = strtol(digits, NULL, 16);
    if (code >= 0x800)
        buf_put_u8(out, (uint8_t)(0xe0 | code >> 12));
    if (code >= 0x80)
        buf_put_u8(out, (uint8_t)(code >= 0x800 ? 0x80 | (code >> 6 & 63) : 0xc0 | code >> 6));
    buf_put_u8(out, (uint8_t)(code >= 0x80 ? 0x80 | (code & 63) : code));
    return true;
}

static bool read_text(struct input *in, struct str *text)
{
    struct buf out = {0};
    bool good = take(in, "\"");
    while (good && *in->at && *in->at != '"') {
        if (*in->at == '\\') {
            in->at++;
            good = put_escaped(in, &out);
        } else {
            buf_put_u8(&out, (uint8_t)*in->at++);
        }
    }
    good = good && take(in, "\"");
    *text = arena_str(in->arena, (struct str){out.data ? (char *)out.data : "", (int32_t)out.size});
    buf_free(&out);
    return good;
}

static bool read_items(struct input *in, struct json *json, const char *end, int depth)
{
    struct json **last = &json->first;
    skip_blank(in);
    if (take(in, end))
        return true;
    for (;;) {
        struct str name = STR_NULL;
        skip_blank(in);
        if (json->type == JSON_OBJECT) {
            if (!read_text(in, &name))
                return false;
            skip_blank(in);
            if (!take(in, ":"))
                return false;
        }
        struct json *item = read_value(in, depth + 1);
        if (!item)
            return false;
        item->name = name;
        *last = item;
        last = &item->next;
        skip_blank(in);
        if (take(in, end))
            return true;
        if (!take(in, ","))
            return false;
    }
}

static struct json *read_value(struct input *in, int depth)
{
    struct json *json = arena_zalloc(in->arena, sizeof *json);
    skip_blank(in);
    size_t digits = strspn(in->at, "+-0123456789.eE");
    if (depth > DEPTH_MAX)
        return NULL;
    if (*in->at == '"') {
        json->type = JSON_TEXT;
        return read_text(in, &json->text) ? json : NULL;
    }
    if (take(in, "{")) {
        json->type = JSON_OBJECT;
        return read_items(in, json, "}", depth) ? json : NULL;
    }
    if (take(in, "[")) {
        json->type = JSON_ARRAY;
        return read_items(in, json, "]", depth) ? json : NULL;
    }
    if (digits) {
        json->type = JSON_NUMBER;
        json->text = arena_str(in->arena, (struct str){in->at, (int32_t)digits});
        in->at += digits;
        return json;
    }
    json->type = take(in, "null")    ? JSON_NULL
                 : take(in, "false") ? JSON_FALSE
                 : take(in, "true")  ? JSON_TRUE
                                     : JSON_ARRAY;
    return json->type == JSON_ARRAY ? NULL : json;
}

const struct json *json_read(struct arena *arena, struct str text)
{
    struct input in = {arena, arena_str(arena, text).data};
    const struct json *json = text.size > 0 ? read_value(&in, 0) : NULL;
    skip_blank(&in);
    return json && !*in.at ? json : NULL;
}

const struct json *json_get(const struct json *object, const char *name)
{
    for (const struct json *item = object && object->type == JSON_OBJECT ? object->first : NULL; item;
         item = item->next)
        if (str_is(item->name, name))
            return item;
    return NULL;
}

bool json_int(const struct json *json, int64_t min, int64_t max, int64_t *value)
{
    char *end = "x";
    errno = 0;
    if (json && json->type == JSON_NUMBER)
        *value = strtoll(json->text.data, &end, 10);
    return !errno && !*end && *value >= min && *value <= max;
}
