/* protobuf.c - Protobuf behind format.h. proto_model.h describes the parts. */
#include "broker/base/schema/format.h"
#include "broker/base/schema/proto_steps.h"

#include "common/crypto.h"

/* The registry has to parse again what it stores. */
static enum err check_printed_size(const struct proto_schema *schema, enum schema_form form, struct buf *why)
{
    struct buf text = {0};
    proto_print(schema, form, &text);
    size_t size = text.size;
    buf_free(&text);

    if (!size) {
        buf_printf(why, "Invalid Protobuf: the schema is empty.");
        return ERR_INVALID;
    }
    if (size > SCHEMA_TEXT_MAX) {
        buf_printf(why, "The schema has %zu bytes when it is %s, and the limit is %d.", size,
                   form == SCHEMA_FORM_STORED ? "formatted" : "normalized", SCHEMA_TEXT_MAX);
        return ERR_LIMIT;
    }
    return OK;
}

static enum err parse(const struct schema_source *source, enum schema_origin origin, struct schema **result,
                      struct buf *why)
{
    enum err err = OK;
    struct proto_schema *schema = proto_load(source, origin, &err, why);
    if (!schema)
        return err;

    if (origin == SCHEMA_NEW)
        err = check_printed_size(schema, SCHEMA_FORM_STORED, why);
    if (origin == SCHEMA_NEW && !err)
        err = check_printed_size(schema, SCHEMA_FORM_NORMALIZED, why);

    if (err)
        proto_free(schema);
    else
        *result = &schema->base;
    return err;
}

static void destroy(struct schema *schema)
{
    proto_free((struct proto_schema *)schema);
}

static void print(const struct schema *base, enum schema_form form, struct buf *out)
{
    const struct proto_schema *schema = (const struct proto_schema *)base;
    if (form != SCHEMA_FORM_SERIALIZED) {
        proto_print(schema, form, out);
        return;
    }

    struct buf descriptor = {0};
    proto_write_descriptor(schema, &descriptor);
    buf_put_base64(out, descriptor.data, descriptor.size);
    buf_free(&descriptor);
}

static struct str name(const struct schema *schema)
{
    const struct proto_message *first =
        proto_nested_at(proto_record_scope((const struct proto_schema *)schema), 0);
    return first ? first->full_name : STR("");
}

const struct schema_format protobuf_format = {
    .parse = parse,
    .free = destroy,
    .print = print,
    .name = name,
    .compare = proto_compare,
    .visit = proto_decode,
    .encode = proto_encode,
};
