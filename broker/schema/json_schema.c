/* json_schema.c - a format that is not implemented. It refuses every schema. */
#include "broker/schema/format.h"

static enum err parse(const struct schema_source *source, enum schema_origin origin, struct schema **schema,
                      struct buf *why)
{
    (void)origin;
    (void)schema;
    buf_printf(why, "Schemas of type %s are not supported.", schema_type_name(source->type));
    return ERR_INVALID;
}

const struct schema_format json_schema_format = {.parse = parse};
