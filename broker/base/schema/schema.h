/*
 * schema.h - Avro, JSON Schema and Protobuf behind one interface: parse, print, compare, decode and encode.
 *
 * PURE. Any thread may call these functions. A parsed schema is immutable, so threads may share it. The work
 * of each call is bounded by the limits below, but is too long for an event loop: a node calls them in a job.
 *
 * Nothing is ever fetched. A schema sees only its own text and the references that the caller has resolved.
 *
 * ERRORS. ERR_INVALID is a text or record that is wrong, and ERR_LIMIT one that exceeds a limit. Both append
 * one sentence to `why` that says what is wrong and where. What was appended to `out` is then undefined.
 */
#ifndef BROKER_SCHEMA_SCHEMA_H
#define BROKER_SCHEMA_SCHEMA_H

#include "common/buf.h"
#include "common/err.h"

enum {
    SCHEMA_TEXT_MAX = 1024 * 1024,         /* Bytes of one schema. */
    SCHEMA_TOTAL_MAX = 8 * 1024 * 1024,    /* Bytes of a schema and all that it refers to. */
    SCHEMA_REFERENCES_MAX = 1000,          /* Schemas that one refers to, directly or not. */
    SCHEMA_DEPTH_MAX = 100,                /* Nesting of types, of references and of a record's values. */
    SCHEMA_STEPS_MAX = 2000000,            /* Pairs of types or keywords that one comparison looks at. */
    SCHEMA_DIFFERENCES_MAX = 20,           /* That one comparison reports. */
    SCHEMA_DECODED_MAX = 16 * 1024 * 1024, /* Bytes of one record, as JSON or encoded. */
};

enum schema_type { SCHEMA_AVRO, SCHEMA_JSON, SCHEMA_PROTOBUF, SCHEMA_TYPES };

const char *schema_type_name(enum schema_type type); /* AVRO, JSON or PROTOBUF. */
bool schema_type_parse(struct str name, enum schema_type *type);

struct schema_reference {
    struct str name; /* An Avro type's full name, the path of an import, or the URL in a $ref. */
    const struct schema_source *source;
};

/* Several references may lead to the same source, which is then parsed once. */
struct schema_source {
    enum schema_type type;
    struct str text; /* For Protobuf, a .proto file or a FileDescriptorProto in base64. */
    const struct schema_reference *references;
    size_t reference_count;
};

enum schema_origin {
    SCHEMA_STORED, /* A registry has accepted it, so rules that only apply to new schemas are skipped. */
    SCHEMA_NEW,
};

/* Each format's own struct begins with this one. */
struct schema {
    enum schema_type type;
};

/* The result does not point into `source`. */
NODISCARD enum err schema_parse(const struct schema_source *source, enum schema_origin origin,
                                struct schema **schema, struct buf *why);
void schema_free(struct schema *schema); /* It may be NULL. */

enum schema_form {
    SCHEMA_FORM_STORED,     /* The text that a registry stores. Equal texts are the same schema. */
    SCHEMA_FORM_NORMALIZED, /* The same for normalize=true. */
    SCHEMA_FORM_SERIALIZED, /* Protobuf: a FileDescriptorProto in base64. Others: the stored form. */
    SCHEMA_FORM_RESOLVED,   /* Avro: with the referenced types written out. Others: the stored form. */
};

void schema_print(const struct schema *schema, enum schema_form form, struct buf *out);

/*
 * The name that the record name strategies use: an Avro type's full name, a JSON Schema's title, or the full
 * name of the first Protobuf message. It is empty if there is none, and lives as long as the schema.
 */
struct str schema_name(const struct schema *schema);

struct schema_comparison {
    const struct schema *reader, *writer;
    bool reader_is_new; /* For messages, which speak of the "new" and the "old" schema. */
    bool is_lenient;    /* JSON Schema's compatibilityPolicy=LENIENT. */

    size_t steps;           /* Taken so far. The caller may carry it from one comparison to the next. */
    int difference_count;   /* 0: the reader can read all that the writer writes. */
    struct buf differences; /* Each names the field and the rule, and ends with a NUL byte. */
};

/* ERR_LIMIT: there is no verdict within SCHEMA_STEPS_MAX. The caller frees `differences`. */
NODISCARD enum err schema_compare(struct schema_comparison *comparison, struct buf *why);

/*
 * Appends a record as one line of JSON. `payload` is what follows the schema id, so for Protobuf it begins
 * with the message indexes. Bytes that are left over are an error.
 */
NODISCARD enum err schema_decode(const struct schema *schema, struct str payload, struct buf *out,
                                 struct buf *why);

struct doc;

struct schema_input {
    struct str json;    /* As schema_decode() prints it. */
    struct str message; /* Which Protobuf message it is. Empty: the first one. */

    const struct doc *parsed; /* Unless it is NULL, it takes the place of `json`. */
};

/* The reverse of schema_decode(). The JSON must be valid by the schema. */
NODISCARD enum err schema_encode(const struct schema *schema, const struct schema_input *input,
                                 struct buf *out, struct buf *why);

/* ---- record_names.c ---- */

/*
 * Visits schema_name(), unless that is empty. For Protobuf it visits every message of the file instead,
 * because a serializer names the subject after the message that it writes.
 */
void schema_each_record_name(const struct schema *schema, void (*visit)(void *context, struct str name),
                             void *context);

#endif
