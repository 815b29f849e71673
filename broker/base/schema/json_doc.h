/*
 * json_doc.h - a JSON text as a tree in an arena, with each number as it was written.
 *
 * WHY. jansson refuses comments and integers beyond 64 bits, and prints 0.1 as 0.10000000000000001. A pass
 * before it removes the comments and takes the numbers out.
 *
 * Members keep their order. Of two with one name the last value counts. A byte order mark is skipped.
 * jansson refuses \u0000 in a member's name, and half of a surrogate pair anywhere. PURE.
 */
#ifndef BROKER_SCHEMA_JSON_DOC_H
#define BROKER_SCHEMA_JSON_DOC_H

#include "common/arena.h"
#include "common/buf.h"
#include "common/err.h"

/* Each level of a schema takes up to four levels of JSON. JSON_VALUES_MAX also applies. */
enum { DOC_DEPTH_MAX = 400 };

enum doc_kind { DOC_NULL, DOC_FALSE, DOC_TRUE, DOC_NUMBER, DOC_STRING, DOC_ARRAY, DOC_OBJECT };

struct doc {
    enum doc_kind kind;
    uint32_t count;          /* Of an array's items or an object's members. */
    struct str name;         /* Of a member. */
    struct str text;         /* Of a string or a number. A NUL byte follows it, and a string may hold more. */
    const struct doc *items; /* In the order of the text. */
    const struct doc **sorted; /* An object's members, by name. */
};

enum doc_syntax { DOC_STRICT, DOC_WITH_COMMENTS };

/* NULL: `why` has the reason with its line, and `err` is ERR_INVALID or ERR_LIMIT. */
const struct doc *doc_parse(struct str text, enum doc_syntax syntax, struct arena *arena, enum err *err,
                            struct buf *why);

/* NULL: there is no such member, or `object` is NULL or no object. */
const struct doc *doc_find(const struct doc *object, struct str name);

static inline const struct doc *doc_get(const struct doc *object, const char *name)
{
    return doc_find(object, str_of(name));
}

static inline bool doc_is(const struct doc *value, enum doc_kind kind)
{
    return value && value->kind == kind;
}

/* Null unless `value` is a string. */
static inline struct str doc_string(const struct doc *value)
{
    return value && value->kind == DOC_STRING ? value->text : STR_NULL;
}

/* false: `value` is NULL, no number, has a fraction or an exponent, or does not fit. */
bool doc_int64(const struct doc *value, int64_t *number);

enum doc_order { DOC_AS_WRITTEN, DOC_SORTED };

/* Without white space, and with the escapes that Jackson writes, so that stored texts equal Confluent's. */
void doc_print(const struct doc *value, enum doc_order order, struct buf *out);
void doc_print_string(struct str text, struct buf *out); /* `text` must be UTF-8. */

/* The same as doc_print(), but each number is printed by `print_number`. */
typedef void (*doc_number_printer)(struct str number, struct buf *out);
void doc_print_with(const struct doc *value, enum doc_order order, doc_number_printer print_number,
                    struct buf *out);

#endif
