/* wire_print.c - messages as JSON; see wire.h. */
#include "protocol/wire.h"

#include "common/crypto.h"

#include <ctype.h>

struct style {
    int16_t version;
    wire_unwrapper *unwrap; /* May be NULL. */
};

static void print_struct(const struct wire_struct *schema, struct style style, const void *in,
                         struct buf *out);

static void print_bytes(struct bytes bytes, struct buf *out)
{
    if (bytes.size < 0) {
        buf_printf(out, "null");
        return;
    }
    buf_printf(out, "\"");
    buf_put_base64(out, bytes.data, (size_t)bytes.size);
    buf_printf(out, "\"");
}

static void print_value(const struct wire_field *field, struct style style, const void *at, struct buf *out)
{
    char text[UUID_TEXT];
    switch ((enum wire_type)field->type) {
    case WIRE_BOOL: buf_printf(out, *(const bool *)at ? "true" : "false"); return;
    case WIRE_INT8: buf_printf(out, "%d", *(const int8_t *)at); return;
    case WIRE_INT16: buf_printf(out, "%d", *(const int16_t *)at); return;
    case WIRE_UINT16: buf_printf(out, "%u", *(const uint16_t *)at); return;
    case WIRE_INT32: buf_printf(out, "%d", *(const int32_t *)at); return;
    case WIRE_UINT32: buf_printf(out, "%u", *(const uint32_t *)at); return;
    case WIRE_INT64: buf_printf(out, "%lld", *(const long long *)at); return;
    case WIRE_FLOAT64: {
        double value;
        memcpy(&value, at, 8);
        buf_printf(out, "%g", value);
        return;
    }
    case WIRE_UUID: buf_printf(out, "\"%s\"", uuid_print(*(const struct uuid *)at, text)); return;
    case WIRE_STRING: buf_put_json(out, *(const struct str *)at); return;
    case WIRE_BYTES:
        if (!style.unwrap || !style.unwrap(field, *(const struct bytes *)at, out))
            print_bytes(*(const struct bytes *)at, out);
        return;
    case WIRE_RECORDS: buf_printf(out, "\"%d bytes\"", ((const struct records *)at)->size); return;
    case WIRE_STRUCT: print_struct(field->fields, style, at, out); return;
    }
}

static void print_field(const struct wire_field *field, struct style style, const void *in, struct buf *out)
{
    const void *at = (const char *)in + field->offset;
    if (field->array) {
        const struct wire_array *array = at;
        size_t size = wire_value_size(field);
        buf_printf(out, array->count < 0 ? "null" : "[");
        for (int32_t i = 0; i < array->count; i++) {
            buf_printf(out, i ? "," : "");
            print_value(field, style, (const char *)array->items + (size_t)i * size, out);
        }
        buf_printf(out, array->count < 0 ? "" : "]");
    } else if (field->type == WIRE_STRUCT && field->null_version >= 0) {
        const void *inner = *(void *const *)at;
        if (inner)
            print_struct(field->fields, style, inner, out);
        else
            buf_printf(out, "null");
    } else {
        print_value(field, style, at, out);
    }
}

/* commit_timestamp -> commitTimestamp, and kraft_version -> kRaftVersion */
static void print_name(const char *name, struct buf *out)
{
    const char *capital = strncmp(name, "kraft", 5) == 0 ? name + 1 : NULL;
    for (const char *at = name; *at; at++)
        if (*at != '_')
            buf_put_u8(out, at == capital || (at > name && at[-1] == '_')
                                ? (uint8_t)toupper((unsigned char)*at)
                                : (uint8_t)*at);
}

static void print_struct(const struct wire_struct *schema, struct style style, const void *in,
                         struct buf *out)
{
    const char *between = "{";
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct wire_field *field = &schema->fields[i];
        if (style.version < field->min_version || style.version > field->max_version ||
            (field->tag >= 0 && wire_is_default(field, in)))
            continue;
        buf_printf(out, "%s\"", between);
        print_name(field->name, out);
        buf_printf(out, "\":");
        print_field(field, style, in, out);
        between = ",";
    }
    buf_printf(out, *between == '{' ? "{}" : "}");
}

void wire_print(const struct wire_message *message, int16_t version, const void *in, wire_unwrapper *unwrap,
                struct buf *out)
{
    print_struct(message->fields, (struct style){version, unwrap}, in, out);
}
