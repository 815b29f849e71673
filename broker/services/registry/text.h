/* text.h - small steps of reading and writing text, which the registry's files share. PURE. */
#ifndef BROKER_REGISTRY_TEXT_H
#define BROKER_REGISTRY_TEXT_H

#include "broker/base/schema/json_doc.h"

static inline size_t text_size(struct str text)
{
    return text.size > 0 ? (size_t)text.size : 0;
}

static inline bool text_begins_with(struct str text, struct str start)
{
    return text.size >= start.size && str_eq((struct str){text.data, start.size}, start);
}

static inline struct str text_skip(struct str text, int32_t size)
{
    return size < text.size ? (struct str){text.data + size, text.size - size} : STR("");
}

/* Takes what precedes the first `end`, or everything, from `rest`. The `end` itself is dropped. */
static inline struct str text_take_until(struct str *rest, char end)
{
    if (str_empty(*rest))
        return *rest = STR("");

    const char *found = memchr(rest->data, end, (size_t)rest->size);
    struct str front = {rest->data, found ? (int32_t)(found - rest->data) : rest->size};
    *rest = text_skip(*rest, front.size + 1);
    return front;
}

static inline void text_put(struct buf *out, const char *text)
{
    buf_put_str(out, str_of(text));
}

/* Separates an item or a member from the one before it, if its array or object has one. */
static inline void text_put_comma(struct buf *out)
{
    verify(out->size > 0);
    if (out->data[out->size - 1] != '{' && out->data[out->size - 1] != '[')
        buf_put_u8(out, ',');
}

/* Begins a member of the open object. */
static inline void text_put_name(struct buf *out, const char *name)
{
    text_put_comma(out);
    buf_put_u8(out, '"');
    text_put(out, name);
    text_put(out, "\":");
}

static inline void text_put_number(struct buf *out, const char *name, int64_t number)
{
    text_put_name(out, name);
    buf_put_decimal(out, number);
}

/* These two leave the member out if its value is null. */
static inline void text_put_string(struct buf *out, const char *name, struct str text)
{
    if (text.size >= 0) {
        text_put_name(out, name);
        doc_print_string(text, out);
    }
}

static inline void text_put_json(struct buf *out, const char *name, struct str json)
{
    if (json.size >= 0) {
        text_put_name(out, name);
        buf_put_str(out, json);
    }
}

/* NULL if the member is missing or null. */
static inline const struct doc *text_member(const struct doc *object, const char *name)
{
    const struct doc *value = doc_get(object, name);
    return doc_is(value, DOC_NULL) ? NULL : value;
}

/* false: it is not an integer from `least` to INT32_MAX. */
static inline bool text_int32(const struct doc *value, int32_t least, int32_t *number)
{
    int64_t wide = 0;
    if (!doc_int64(value, &wide) || wide < least || wide > INT32_MAX)
        return false;

    *number = (int32_t)wide;
    return true;
}

/* Copies a text to `*at`, which moves past it. Null stays null. */
static inline struct str text_place(char **at, struct str text)
{
    if (text.size < 0)
        return STR_NULL;

    struct str copy = {*at, text.size};
    if (text.size)
        memcpy(*at, text.data, (size_t)text.size);
    *at += text.size;
    return copy;
}

#endif
