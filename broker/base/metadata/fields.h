/*
 * fields.h - a struct as the text of a Config record, read and printed from one list of its members.
 *
 * Other releases read and write the same texts, so a value keeps its syntax and the order of its fields.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_FIELDS_H
#define BROKER_METADATA_FIELDS_H

#include "common/buf.h"
#include "common/uuid.h"

enum fields_syntax {
    FIELDS_LENIENT, /* By blanks, as strtoll() reads: a missing number is 0, and one too large saturates. */
    FIELDS_SIGNED,  /* By single blanks: an optional '-' and digits, which fit in 64 bits. */
    FIELDS_COUNTS,  /* By single blanks: at most 18 digits, and at most INT32_MAX for a member of 32 bits. */
    FIELDS_HEX,     /* By hyphens: 16 hexadecimal digits in lower case. */
    FIELDS_TIMES,   /* By commas, each as fields_time() reads it. Empty items are skipped. */
};

struct field { /* A member of 32 bits takes the low bits of its number. */
    enum field_type { FIELD_END, FIELD_64, FIELD_INT32, FIELD_UINT32, FIELD_BOOL, FIELD_UUID } type;
    size_t offset;
};

struct fields {
    enum fields_syntax syntax;
    size_t size;               /* Of the struct. */
    const struct field *items; /* They end with FIELD_END. */
};

/* clang-format off */
#define FIELD(tag, member) \
    {_Generic(((struct tag *)0)->member, int64_t: FIELD_64, uint64_t: FIELD_64, int32_t: FIELD_INT32, \
              uint32_t: FIELD_UINT32, bool: FIELD_BOOL, struct uuid: FIELD_UUID), offsetof(struct tag, member)}
#define FIELDS(tag, syntax, ...) \
    {syntax, sizeof(struct tag), (const struct field[]){__VA_ARGS__, {FIELD_END, 0}}}
/* clang-format on */

/* Leaves in `text` what follows the last field. false: one is malformed, and `value` may be written in part.
 */
bool fields_take(const struct fields *fields, struct str *text, void *value);
bool fields_parse(const struct fields *fields, struct str text, void *value); /* Nothing may follow. */

/* Appends an array of `count` structs, and a NUL that the buffer's size does not include. */
void fields_print(const struct fields *fields, const void *values, size_t count, struct buf *out);
const char *fields_text(const struct fields *fields, const void *value, char *text, size_t size);

/* The number that a text begins with; 0 if it is NULL or has none. */
int64_t fields_number(const char *text); /* As in FIELDS_LENIENT. */
int64_t fields_count(const char *text);  /* As in FIELDS_COUNTS. A blank or the end must follow. */
int64_t fields_time(const char *text);   /* Also 0 unless it is positive and far from overflow. */

#endif
