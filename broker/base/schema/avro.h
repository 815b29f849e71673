/*
 * avro.h - a parsed Avro schema, and the functions that the files of this format share.
 *
 * WHY JAVA. Confluent Schema Registry calls Apache Avro's Java library, so its parser, its Schema.toString()
 * and its SchemaCompatibility decide wherever the specification leaves room.
 *
 * A schema is a graph: a named type exists once, and may contain itself. Every walk therefore has a limit on
 * its depth, and either visits a named type once or counts its steps. PURE. SPEC: Apache Avro 1.12.
 */
#ifndef BROKER_SCHEMA_AVRO_H
#define BROKER_SCHEMA_AVRO_H

#include "broker/base/schema/format.h"
#include "broker/base/schema/json_doc.h"
#include "common/utf8.h"

enum { AVRO_NAME_MAX = 1024 }; /* Bytes of a full name, a field's name, an alias or a symbol. */

/* The primitive kinds come first, and the named ones last. */
enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION,
    AVRO_RECORD,
    AVRO_ENUM,
    AVRO_FIXED,
    AVRO_KINDS,
};

enum avro_logical {
    AVRO_PLAIN,
    AVRO_DECIMAL,
    AVRO_BIG_DECIMAL,
    AVRO_UUID,
    AVRO_DURATION,
    AVRO_DATE,
    AVRO_TIME,
    AVRO_TIMESTAMP,
    AVRO_LOCAL_TIMESTAMP,
};

enum avro_order { AVRO_ASCENDING, AVRO_DESCENDING, AVRO_IGNORE, AVRO_ORDERS };

enum { AVRO_DOC_KINDS = DOC_OBJECT + 1, AVRO_NONE = -1 };

/* Different names in the order of the text, with an index to find them. */
struct avro_names {
    int32_t count;
    const struct str *items;
    const struct str **sorted;
};

/* `space` and `simple` are parts of `full`. */
struct avro_name {
    struct str full, space, simple;
};

struct avro_field {
    const struct avro_type *type;
    const struct doc *json;
    const struct doc *default_value; /* NULL: it has none. */
    struct avro_names aliases;
    enum avro_order order;
};

struct avro_type {
    enum avro_kind kind;
    const struct doc *json; /* The object that defines it. NULL for a union, and for a primitive's name. */

    struct avro_name name;
    struct avro_names aliases; /* Full names. One without a namespace in a type with one begins with a dot. */
    int32_t index;             /* Among the named types of the schema. */
    bool is_reference;         /* It is the top-level type of a referenced schema. */

    struct avro_names members; /* The names of the fields, of the symbols, or of the branches' types. */
    const struct avro_field *fields;
    const struct avro_type **branches;
    const struct avro_type *items; /* Of an array or a map. */
    int32_t size;                  /* Of a fixed. */

    /* For each kind of JSON value, the one branch of a union that takes it, or AVRO_NONE. */
    int32_t only_branch[AVRO_DOC_KINDS];

    enum avro_logical logical;
    int32_t precision; /* Of a decimal. */
    int32_t scale;     /* Digits after the point of a decimal, or of the seconds of a time. */
};

struct avro_schema {
    struct schema base;
    struct arena arena;
    const struct avro_type *root;
    int32_t named_count;
};

static inline bool avro_is_primitive(const struct avro_type *type)
{
    return type->kind <= AVRO_STRING;
}

static inline bool avro_is_named(const struct avro_type *type)
{
    return type->kind >= AVRO_RECORD;
}

/* Each of these is one level of SCHEMA_DEPTH_MAX. */
static inline bool avro_is_container(const struct avro_type *type)
{
    return type->kind == AVRO_RECORD || type->kind == AVRO_ARRAY || type->kind == AVRO_MAP;
}

/* ---- avro_type.c ---- */

const char *avro_kind_name(enum avro_kind kind);
enum avro_kind avro_kind_of(struct str name); /* AVRO_KINDS: it is none. */
const char *avro_order_name(enum avro_order order);

struct avro_name avro_name_split(struct str full);
struct str avro_type_name(const struct avro_type *type); /* Its full name, or that of its kind. */

/* Builds `sorted`. Returns a name that occurs twice, or NULL. */
const struct str *avro_names_sort(struct avro_names *names, struct arena *arena);
int32_t avro_names_find(const struct avro_names *names, struct str name); /* Its index, or AVRO_NONE. */

/* Whether a type is shown as this kind of JSON value, or at least accepts it. */
enum avro_fit { AVRO_FIT_NONE, AVRO_FIT_ACCEPTED, AVRO_FIT_SHOWN };
enum avro_fit avro_type_fit(const struct avro_type *type, enum doc_kind kind);
void avro_union_find_only_branches(struct avro_type *type);

/* ---- avro_error.c ---- */

/* The way to a field or a value, on the stack of the walk. NULL is the top level. */
struct avro_path {
    const struct avro_path *parent;
    struct str name; /* Of a field, or a map's key. Null for an array's item. */
    int64_t index;   /* Of an item, or AVRO_NONE for any item. */
};

struct avro_error {
    enum err err;
    struct buf *why;
};

/* For "%.*s", to quote a text that may be long. */
#define AVRO_QUOTE(text) STR_ARG(utf8_front(text, 200))

/* As in lines[2].price. Of a long path only the end is shown. */
void avro_path_put(const struct avro_path *path, struct buf *out);

/* They keep the first error, ERR_INVALID or ERR_LIMIT, with "Field 'PATH': text." They return false. */
bool avro_refuse(struct avro_error *error, const struct avro_path *path, const char *format, ...)
    PRINTF(3, 4);
bool avro_exceed(struct avro_error *error, const struct avro_path *path, const char *format, ...)
    PRINTF(3, 4);

/* The same with what the visitor has refused. */
bool avro_relay_refusal(struct avro_error *error, const struct avro_path *path,
                        const struct schema_visitor *visitor);

/* ---- avro_check.c ---- */

bool avro_name_is_valid(struct str name);

/* `steps` is carried from one default to the next. */
bool avro_check_default(const struct avro_field *field, const struct avro_path *path, size_t *steps,
                        struct avro_error *error);

/* Whether each printed form stays within SCHEMA_DEPTH_MAX. Names can nest types deeper than the text does. */
bool avro_check_depth(const struct avro_schema *schema, struct avro_error *error);

/* ---- avro_parse.c, avro_print.c, avro_compare.c, avro_decode.c, avro_encode.c ---- */

/* `schema` is all zero. The caller frees its arena, also after an error. */
NODISCARD enum err avro_parse(const struct schema_source *source, enum schema_origin origin,
                              struct avro_schema *schema, struct buf *why);

void avro_print(const struct avro_schema *schema, enum schema_form form, struct buf *out);

/* Prints what two definitions of one name must agree on. The named types in it are only named. */
void avro_print_identity(const struct avro_type *type, struct buf *out);

void avro_compare(const struct avro_type *reader, const struct avro_type *writer,
                  struct schema_comparison *comparison);

NODISCARD enum err avro_decode(const struct avro_type *type, struct str payload,
                               struct schema_visitor *visitor, struct buf *why);
NODISCARD enum err avro_encode(const struct avro_type *type, const struct doc *value, struct buf *out,
                               struct buf *why);

#endif
