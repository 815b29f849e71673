/*
 * json_doc.h - a JSON text as a tree in an arena, with each number as it was written.
 *
 * WHY. jansson refuses comments and integers beyond 64 bits, prints 0.1 as 0.10000000000000001, and is too
 * slow for records. The faster parsers in Debian 12 are C++ or no longer maintained.
 *
 * Members keep their order. Of two with one name the last value counts. A byte order mark is skipped. \u0000
 * in a member's name is refused, and half of a surrogate pair anywhere. The tree does not point into the
 * text. PURE.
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

enum doc_syntax {
    DOC_STRICT,
    DOC_WITH_COMMENTS,
    DOC_UNIQUE_NAMES, /* This is strict, and refuses two members with one name. */
};

enum doc_fault {
    DOC_MALFORMED,
    DOC_CUT_OFF,
    DOC_TRAILING_TEXT,
    DOC_NOT_UTF8,
    DOC_REPEATED_NAME,
    DOC_TOO_DEEP,
    DOC_TOO_MANY,
};

struct doc_error {
    enum doc_fault fault;
    const char *reason; /* It quotes nothing of the text. */
    int line, column;   /* Both count from 1, and the column counts characters. */
    bool has_lines;     /* The text has an LF. */
};

/* NULL: `error` is filled in. */
const struct doc *doc_read(struct str text, enum doc_syntax syntax, struct arena *arena,
                           struct doc_error *error);

/*
 * NULL: `why` has a sentence, and `err` is ERR_INVALID or ERR_LIMIT. The sentence names no line in a text
 * without line ends, since that is often itself a line of a file.
 */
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
