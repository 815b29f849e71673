/* avro.c - Avro behind the interface of format.h. See avro.h. */
#include "broker/base/schema/avro.h"

static const struct avro_schema *avro_of(const struct schema *schema)
{
    verify(schema->type == SCHEMA_AVRO);
    return (const struct avro_schema *)schema;
}

/*
 * What a registry stores must parse again. Printing can lengthen the text, and it moves a definition to the
 * type's first use, which can nest the JSON deeper or hide a type that has no namespace behind another.
 */
static enum err check_stored_form(const struct avro_schema *schema, const struct schema_source *source,
                                  struct buf *why)
{
    struct buf text = {0}, reason = {0};
    avro_print(schema, SCHEMA_FORM_STORED, &text);

    struct schema_source stored = *source;
    stored.text = (struct str){(const char *)text.data, (int32_t)text.size};
    struct schema *again = NULL;
    enum err err = schema_parse(&stored, SCHEMA_STORED, &again, &reason);
    if (err)
        buf_printf(why, "The schema is invalid in the form in which it would be stored: %.*s",
                   (int)reason.size, (const char *)reason.data);

    schema_free(again);
    buf_free(&text);
    buf_free(&reason);
    return err;
}

static void destroy(struct schema *schema)
{
    arena_free(&((struct avro_schema *)schema)->arena);
    mem_free(schema);
}

static enum err parse(const struct schema_source *source, enum schema_origin origin, struct schema **schema,
                      struct buf *why)
{
    struct avro_schema *avro = mem_zalloc(sizeof *avro);
    avro->base.type = SCHEMA_AVRO;

    enum err err = avro_parse(source, origin, avro, why);
    if (!err && origin == SCHEMA_NEW)
        err = check_stored_form(avro, source, why);

    if (err)
        destroy(&avro->base);
    else
        *schema = &avro->base;
    return err;
}

static void print(const struct schema *schema, enum schema_form form, struct buf *out)
{
    avro_print(avro_of(schema), form, out);
}

static struct str name(const struct schema *schema)
{
    const struct avro_type *root = avro_of(schema)->root;
    return root->kind == AVRO_UNION ? STR("") : avro_type_name(root);
}

static void compare(struct schema_comparison *comparison)
{
    avro_compare(avro_of(comparison->reader)->root, avro_of(comparison->writer)->root, comparison);
}

static enum err visit(const struct schema *schema, struct str payload, struct schema_visitor *visitor,
                      struct buf *why)
{
    return avro_decode(avro_of(schema)->root, payload, visitor, why);
}

static enum err encode(const struct schema *schema, const struct schema_input *input, struct buf *out,
                       struct buf *why)
{
    if (!str_empty(input->message)) {
        buf_printf(why, "Only Protobuf schemas have messages to choose from, and this is an Avro schema.");
        return ERR_INVALID;
    }
    return avro_encode(avro_of(schema)->root, input->parsed, out, why);
}

const struct schema_format avro_format = {.parse = parse,
                                          .free = destroy,
                                          .print = print,
                                          .name = name,
                                          .compare = compare,
                                          .visit = visit,
                                          .encode = encode};
