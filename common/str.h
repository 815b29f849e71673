/*
 * str.h - borrowed pieces of text and bytes, as they stand in a request.
 *
 * A size of -1 is Kafka's null, which differs from empty. All zero is an empty text.
 */
#ifndef COMMON_STR_H
#define COMMON_STR_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

struct str {
    const char *data;
    int32_t size;
};

struct bytes {
    const uint8_t *data;
    int32_t size;
};

#define STR(literal) ((struct str){literal, (int32_t)sizeof(literal) - 1})
#define STR_NULL ((struct str){NULL, -1})

/* For printf's "%.*s". */
#define STR_ARG(s) ((s).size > 0 ? (int)(s).size : 0), ((s).data ? (s).data : "")

static inline struct str str_of(const char *text)
{
    return text ? (struct str){text, (int32_t)strlen(text)} : STR_NULL;
}

/* As strcmp() has it. Null is in front of the empty one. */
static inline int str_cmp(struct str a, struct str b)
{
    int32_t shorter = a.size < b.size ? a.size : b.size;
    int order = shorter > 0 ? memcmp(a.data, b.data, (size_t)shorter) : 0;
    return order ? order : (a.size > b.size) - (a.size < b.size);
}

static inline bool str_eq(struct str a, struct str b)
{
    return a.size == b.size && (a.size <= 0 || memcmp(a.data, b.data, (size_t)a.size) == 0);
}

static inline bool str_is(struct str a, const char *text)
{
    return str_eq(a, str_of(text));
}

static inline bool str_is_any_case(struct str a, const char *text)
{
    return a.size == (int32_t)strlen(text) && (a.size == 0 || strncasecmp(a.data, text, (size_t)a.size) == 0);
}

/* Writes one behind the other; what does not fit is cut off. Yields the size, without the NUL. */
static inline size_t text_join(char *out, size_t room, struct str a, const char *b)
{
    size_t left = room - 1, more = strlen(b), size = a.size > 0 ? (size_t)a.size : 0;
    size = size < left ? size : left;
    more = more < left - size ? more : left - size;
    if (size)
        memcpy(out, a.data, size);
    memcpy(out + size, b, more);
    out[size + more] = '\0';
    return size + more;
}

static inline bool text_ends_with(const char *text, const char *ending)
{
    size_t a = strlen(text), b = strlen(ending);
    return a >= b && strcmp(text + a - b, ending) == 0;
}

/* What stands before the last slash; empty if there is none. */
static inline struct str path_directory(const char *path)
{
    const char *slash = strrchr(path, '/');
    return (struct str){path, slash ? (int32_t)(slash - path) : 0};
}

static inline bool str_empty(struct str a)
{
    return a.size <= 0;
}

static inline bool str_has_char(struct str text, char c)
{
    return text.size > 0 && memchr(text.data, c, (size_t)text.size);
}

/* Messages can carry one; what is kept as a text of C would end there. */
static inline bool str_has_nul(struct str a)
{
    return a.size > 0 && memchr(a.data, '\0', (size_t)a.size);
}

static inline struct str str_of_bytes(struct bytes bytes)
{
    return (struct str){(const char *)bytes.data, bytes.size};
}

static inline bool text_starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* What follows the first `size` bytes, which the text must have. */
static inline struct str str_after(struct str text, int32_t size)
{
    return (struct str){text.data + size, text.size - size};
}

/* Removes `prefix` from the front of `text`, if it is there. */
static inline bool str_take_prefix(struct str *text, const char *prefix)
{
    int32_t size = (int32_t)strlen(prefix);
    if (text->size < size || memcmp(text->data, prefix, (size_t)size) != 0)
        return false;

    *text = str_after(*text, size);
    return true;
}

/* Without control characters and spaces at either end, as by Java's String.trim(). */
static inline struct str str_trim(struct str text)
{
    while (text.size > 0 && (uint8_t)text.data[0] <= ' ')
        text = str_after(text, 1);
    while (text.size > 0 && (uint8_t)text.data[text.size - 1] <= ' ')
        text.size--;
    return text;
}

/* Where `part` first begins; -1: nowhere. */
static inline int32_t str_find(struct str text, const char *part)
{
    int32_t size = (int32_t)strlen(part);
    for (int32_t at = 0; at + size <= text.size; at++)
        if (memcmp(text.data + at, part, (size_t)size) == 0)
            return at;
    return -1;
}

static inline bool str_contains_any_case(struct str text, struct str part)
{
    for (int32_t at = 0; part.size > 0 && at + part.size <= text.size; at++)
        if (strncasecmp(text.data + at, part.data, (size_t)part.size) == 0)
            return true;
    return str_empty(part);
}

/* `names` ends with NULL. */
static inline bool str_is_among(struct str name, const char *const *names)
{
    while (*names && !str_is(name, *names))
        names++;
    return *names != NULL;
}

static inline bool char_is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static inline bool char_is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

/* -1: it is no hex digit. */
static inline int hex_digit_value(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    if ((c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F'))
        return (c | ' ') - 'a' + 10;
    return -1;
}

#endif
