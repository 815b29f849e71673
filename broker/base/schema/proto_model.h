/*
 * proto_model.h - a Protobuf schema and all files that it imports, as a tree in one arena.
 *
 * The tree keeps what Confluent's stored text keeps: the order of the declarations, and labels, type names
 * and options as they were written. It is built in three steps, and never changes afterwards:
 *
 *   proto_parser.c or proto_descriptor_read.c   reads one file
 *   proto_link.c                                resolves the names, and fills the members marked "Linked"
 *   proto_check.c                               applies the rules for new schemas
 *
 * PURE. SPEC: protobuf.dev/reference/protobuf/proto2-spec and proto3-spec, and descriptor.proto.
 */
#ifndef BROKER_SCHEMA_PROTO_MODEL_H
#define BROKER_SCHEMA_PROTO_MODEL_H

#include "broker/base/schema/schema.h"
#include "common/arena.h"
#include "common/map.h"

enum {
    PROTO_NUMBER_MAX = 536870911,        /* Of a field. */
    PROTO_NAME_MAX = 1024,               /* Bytes of a full name. */
    PROTO_MEMORY_MAX = 64 * 1024 * 1024, /* Bytes of the tree, and of what printing adds to it. */
};

/* The numbers are those of descriptor.proto. Only a stored schema can have a type that is not resolved. */
enum proto_type {
    PROTO_UNRESOLVED,
    PROTO_DOUBLE,
    PROTO_FLOAT,
    PROTO_INT64,
    PROTO_UINT64,
    PROTO_INT32,
    PROTO_FIXED64,
    PROTO_FIXED32,
    PROTO_BOOL,
    PROTO_STRING,
    PROTO_GROUP,
    PROTO_MESSAGE,
    PROTO_BYTES,
    PROTO_UINT32,
    PROTO_ENUM,
    PROTO_SFIXED32,
    PROTO_SFIXED64,
    PROTO_SINT32,
    PROTO_SINT64,
    PROTO_TYPES
};

enum proto_label { PROTO_NO_LABEL, PROTO_OPTIONAL, PROTO_REQUIRED, PROTO_REPEATED };

/* An array of pointers in an arena. */
#define PROTO_LIST(name, type) \
    struct name {              \
        struct type **items;   \
        size_t count;          \
    }

#define proto_push(arena, list, item)                                         \
    ((list)->items = proto_grow(arena, (void *)(list)->items, (list)->count), \
     (void)((list)->items[(list)->count++] = (item)))

/* Points the list at a sorted copy of its array. Equal items keep their order. */
#define proto_sort(arena, list, order) \
    ((void)((list)->items = proto_sorted(arena, (const void *)(list)->items, (list)->count, order)))

PROTO_LIST(proto_values, proto_value);
PROTO_LIST(proto_option_sets, proto_options);
PROTO_LIST(proto_fields, proto_field);
PROTO_LIST(proto_oneofs, proto_oneof);
PROTO_LIST(proto_ranges, proto_range);
PROTO_LIST(proto_extends, proto_extend);
PROTO_LIST(proto_constants, proto_constant);
PROTO_LIST(proto_enums, proto_enum);
PROTO_LIST(proto_messages, proto_message);
PROTO_LIST(proto_methods, proto_method);
PROTO_LIST(proto_services, proto_service);
PROTO_LIST(proto_imports, proto_import);
PROTO_LIST(proto_files, proto_file);

enum proto_value_kind {
    PROTO_VALUE_STRING,
    PROTO_VALUE_NUMBER,
    PROTO_VALUE_WORD,    /* true, inf, or a constant of an enum. */
    PROTO_VALUE_MESSAGE, /* { a: 1, b: 2 } */
    PROTO_VALUE_LIST,    /* [1, 2] */
    PROTO_VALUE_PATH,    /* The (a) of (a).b = 1, which has b as its only item. */
};

/* An option, a part of one, or the default of a field. */
struct proto_value {
    enum proto_value_kind kind;
    bool is_extension; /* The name is in parentheses or brackets. */
    struct str name, text;
    struct proto_values items;
    const struct proto_field *extension; /* Linked, in the schema's own file. NULL: it is not declared. */
};

enum proto_place {
    PROTO_IN_FILE,
    PROTO_IN_MESSAGE,
    PROTO_IN_FIELD,
    PROTO_IN_ONEOF,
    PROTO_IN_RANGE,
    PROTO_IN_ENUM,
    PROTO_IN_CONSTANT,
    PROTO_IN_SERVICE,
    PROTO_IN_METHOD,
};

/* The options of one declaration. A declaration without any has NULL. */
struct proto_options {
    enum proto_place place;
    const struct proto_message *scope;
    struct proto_values values;
    struct str encoded; /* From a descriptor. Linking decodes it into `values`. */
};

enum proto_packing { PROTO_PACKING_DEFAULT, PROTO_PACKED, PROTO_UNPACKED };

struct proto_field {
    struct str name, type_name, json_name;
    int32_t number;
    int line; /* 0 in a descriptor. */
    enum proto_label label;
    enum proto_type type;
    enum proto_packing packing;
    bool has_json_name; /* It was written. Otherwise linking derives it from the name. */
    bool is_repeated;   /* Also a map, which has no label. */
    struct proto_value *default_value;
    struct proto_options *options;
    struct proto_message *scope;
    struct proto_oneof *oneof;
    struct proto_extend *extend;

    /* Linked. */
    struct str key; /* In JSON: the name, or the full name of an extension in brackets. */
    bool is_packed, has_presence;
    struct proto_message *message;
    struct proto_enum *enumeration;
};

struct proto_oneof {
    struct str name;
    int line;
    size_t index; /* Among the oneofs of its message that have fields. Linked. */
    int32_t lowest_number;
    struct proto_fields fields;
    struct proto_options *options;
};

/* One item of a `reserved` or `extensions` statement. */
struct proto_range {
    bool is_name, is_span, starts_statement;
    struct str name;
    int32_t first, last;
    struct proto_options *options;
};

struct proto_extend {
    struct str name;
    int line;
    struct proto_fields fields;
    struct proto_message *message; /* Linked. */
};

struct proto_constant {
    struct str name;
    int32_t number;
    int line;
    struct proto_options *options;
};

struct proto_enum {
    struct str name, full_name;
    int line;
    struct proto_constants constants;
    struct proto_ranges reserved;
    struct proto_options *options;
    struct proto_constants by_number, by_name; /* Linked. */
};

/* The messages that have a JSON form of their own. */
enum proto_known {
    PROTO_KNOWN_NONE,
    PROTO_KNOWN_WRAPPER,
    PROTO_KNOWN_STRUCT,
    PROTO_KNOWN_LIST,
    PROTO_KNOWN_VALUE,
    PROTO_KNOWN_ANY,
    PROTO_KNOWN_TIMESTAMP,
    PROTO_KNOWN_DURATION,
    PROTO_KNOWN_FIELD_MASK,
    PROTO_KNOWN_DECIMAL,
};

struct proto_message {
    struct str name, full_name;
    int line, depth;
    bool is_implicit; /* A map field or a group declares it, so message indexes do not count it. */
    bool has_map_entry_option;
    struct proto_file *file;
    struct proto_message *parent;
    struct proto_fields fields; /* Also those of the oneofs. */
    struct proto_oneofs oneofs;
    struct proto_ranges reserved, extension_ranges;
    struct proto_extends extends;
    struct proto_messages messages;
    struct proto_enums enums;
    struct proto_options *options;

    /* Linked. The first two lists include the extensions of this message. */
    struct proto_fields by_number, by_key, by_json_name;
    size_t required_count;
    bool is_map_entry; /* It has the option, and a key and a value that a map can have. */
    enum proto_known known;
};

struct proto_method_side {
    struct str type_name;
    bool is_stream;
    struct proto_message *message; /* Linked. */
};

struct proto_method {
    struct str name;
    int line;
    struct proto_method_side request, response;
    struct proto_options *options;
};

struct proto_service {
    struct str name;
    struct proto_methods methods;
    struct proto_options *options;
};

enum proto_import_kind { PROTO_IMPORT_PLAIN, PROTO_IMPORT_PUBLIC, PROTO_IMPORT_WEAK, PROTO_IMPORT_KINDS };

struct proto_import {
    struct str path;
    enum proto_import_kind kind;
    struct proto_file *file; /* Linked. NULL: it is neither a reference nor built in. */
};

enum proto_syntax { PROTO_NO_SYNTAX, PROTO_SYNTAX_2, PROTO_SYNTAX_3 };

struct proto_file {
    struct str path; /* Null for the schema's own file. */
    enum proto_syntax syntax;
    bool is_descriptor;
    struct proto_imports imports;
    struct proto_message top; /* The top-level declarations. Its full name is the package. */
    struct proto_services services;
    struct proto_messages scopes; /* `top` and all messages, each after its parent. */
    struct proto_option_sets option_sets;
};

struct proto_schema {
    struct schema base;
    struct arena arena;
    struct proto_files files;               /* The first is the schema's own. */
    struct map messages, enums, extensions; /* By full name. Of two with one name, the first counts. */
};

/* The state of one parse. After the first error, every step does nothing. */
struct proto_build {
    struct proto_schema *schema;
    struct arena *arena;
    struct proto_file *file; /* The one that is being worked on. */
    enum schema_origin origin;
    struct map paths; /* The path of an import -> struct proto_file. */
    size_t charged;   /* Bytes that count towards PROTO_MEMORY_MAX beside the arena. */
    enum err err;
    struct buf *why;
};

#define proto_new(arena, type) ((struct type *)arena_zalloc(arena, sizeof(struct type)))

typedef int (*proto_order)(const void *a, const void *b);

void *proto_grow(struct arena *arena, void *items, size_t count); /* For proto_push(). */
void *proto_sorted(struct arena *arena, const void *items, size_t count,
                   proto_order order); /* For proto_sort(). */
int proto_fields_by_number(const void *a, const void *b);

/* Records the first error. The reason is the end of a sentence, without the full stop. */
void proto_fail(struct proto_build *build, int line, const char *format, ...) PRINTF(3, 4);
void proto_fail_limit(struct proto_build *build, int line, const char *format, ...) PRINTF(3, 4);

/* Counts `size` bytes towards PROTO_MEMORY_MAX. false: there has been an error, this one or an earlier one.
 */
bool proto_charge(struct proto_build *build, size_t size);

/* Whether the rules for new schemas apply to the current file. */
bool proto_is_strict(const struct proto_build *build);

/* These add a declaration to the current file. */
struct proto_message *proto_add_message(struct proto_build *build, struct proto_message *parent, int line);
struct proto_options *proto_add_options(struct proto_build *build, enum proto_place place,
                                        const struct proto_message *scope);

/* Joins the blocks that extend the same message, and drops the empty ones. */
struct proto_extends proto_merge_extends(struct arena *arena, struct proto_extends extends);

const char *proto_type_name(enum proto_type type);
enum proto_type proto_scalar_type(struct str name); /* PROTO_UNRESOLVED: it is not the name of a scalar. */
const char *proto_label_name(enum proto_label label);
bool proto_is_map_key(enum proto_type type);

/* foo_bar becomes fooBar. */
struct str proto_camel_case(struct arena *arena, struct str name);
struct str proto_lower_case(struct arena *arena, struct str name);

/* Each returns NULL if there is none. They need a linked schema. */
const struct proto_field *proto_field_by_number(const struct proto_message *message, int64_t number);
const struct proto_field *proto_field_by_key(const struct proto_message *message, struct str key);
const struct proto_field *proto_field_by_json_name(const struct proto_message *message, struct str name);
const struct proto_constant *proto_constant_by_number(const struct proto_enum *enumeration, int32_t number);
const struct proto_constant *proto_constant_by_name(const struct proto_enum *enumeration, struct str name);

/*
 * The scope in which message indexes start. If the schema has no types and one import, which is public, this
 * is the imported file, as in Confluent's serializers.
 */
const struct proto_message *proto_record_scope(const struct proto_schema *schema);

/* The nested message that a message index names, or NULL. */
const struct proto_message *proto_nested_at(const struct proto_message *scope, int64_t index);

static inline bool proto_is_map(const struct proto_field *field)
{
    return field->is_repeated && field->type == PROTO_MESSAGE && field->message->is_map_entry;
}

static inline struct str proto_extension_name(const struct proto_field *extension)
{
    return (struct str){extension->key.data + 1, extension->key.size - 2};
}

#endif
