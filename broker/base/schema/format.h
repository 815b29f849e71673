/*
 * format.h - what each of the three formats implements for schema.h.
 *
 * schema.c has checked the sizes, the number and the depth of the references, and that all have one type. It
 * calls compare() only with two schemas of this format.
 */
#ifndef BROKER_SCHEMA_FORMAT_H
#define BROKER_SCHEMA_FORMAT_H

#include "broker/base/schema/visitor.h"
#include "common/arena.h"

struct schema_format {
    enum err (*parse)(const struct schema_source *source, enum schema_origin origin, struct schema **schema,
                      struct buf *why);
    void (*free)(struct schema *schema);
    void (*print)(const struct schema *schema, enum schema_form form, struct buf *out);
    struct str (*name)(const struct schema *schema);

    /* It returns early once schema_take_step() has failed. */
    void (*compare)(struct schema_comparison *comparison);

    enum err (*visit)(const struct schema *schema, struct str payload, struct schema_visitor *visitor,
                      struct buf *why);

    /* The input is parsed. */
    enum err (*encode)(const struct schema *schema, const struct schema_input *input, struct buf *out,
                       struct buf *why);
};

extern const struct schema_format avro_format, json_schema_format, protobuf_format;

/* The same as doc_parse(), for the JSON of one record. */
const struct doc *schema_parse_record(struct str text, struct arena *arena, enum err *err, struct buf *why);

/* false: the comparison has used up SCHEMA_STEPS_MAX. */
static inline bool schema_take_step(struct schema_comparison *comparison)
{
    return ++comparison->steps <= SCHEMA_STEPS_MAX;
}

struct schema_difference {
    const char *rule; /* Confluent's name for it, such as READER_FIELD_MISSING_DEFAULT_VALUE. */
    struct str description;
};

/* Counts a difference, and keeps the first SCHEMA_DIFFERENCES_MAX. A long description is cut. */
void schema_add_difference(struct schema_comparison *comparison, struct schema_difference difference);

#endif
