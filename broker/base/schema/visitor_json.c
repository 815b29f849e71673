/* visitor_json.c - see visitor_json.h. */
#include "broker/base/schema/visitor_json.h"

#include "broker/base/schema/avro_logical.h"
#include "broker/base/schema/json_number.h"
#include "broker/base/schema/proto_json.h"
#include "common/crypto.h"
#include "common/minmax.h"
#include "common/printable.h"

static struct json_visitor *json_of(struct schema_visitor *visitor)
{
    return container_of(visitor, struct json_visitor, visitor);
}

static void put(const struct json_visitor *json, const char *text)
{
    buf_put(json->out, text, strlen(text));
}

static void put_comma(struct json_visitor *json)
{
    if (json->needs_comma)
        buf_put_u8(json->out, ',');
    json->needs_comma = false;
}

static void put_string(const struct json_visitor *json, struct str text)
{
    if (json->format == SCHEMA_JSON)
        doc_print_string(text, json->out);
    else
        printable_put_json(json->out, text);
}

static bool has_room(struct json_visitor *json, int32_t size)
{
    return json->out->size + (size_t)max_of(size, 0) <= json->out_size_max ||
           visitor_refuse(&json->visitor, ERR_LIMIT, "the record has more than %d bytes as JSON",
                          SCHEMA_DECODED_MAX);
}

/* ---- values ---- */

static void put_time(const struct json_visitor *json, const struct schema_value *value)
{
    put(json, "\"");
    if (avro_time_put(value->type, value->integer, json->out)) {
        put(json, "\"");
        return;
    }

    json->out->size--;
    buf_put_decimal(json->out, value->integer);
}

static bool put_quoted(struct json_visitor *json, const struct schema_value *value)
{
    put(json, "\"");
    if (value->kind == VALUE_BYTES) {
        buf_put_base64(json->out, value->text.data, (size_t)value->text.size);
    } else if (value->kind == VALUE_INSTANT) {
        const struct proto_wire parts[PROTO_TEXT_PARTS] = {{.bits = (uint64_t)value->integer},
                                                           {.bits = (uint64_t)value->nanos}};
        proto_text_put(PROTO_KNOWN_TIMESTAMP, parts, json->out);
    } else if (!avro_decimal_put(value->type, value->text, json->out)) {
        return visitor_refuse(&json->visitor, ERR_LIMIT, "the decimal has more than %d digits",
                              AVRO_DECIMAL_DIGITS_MAX);
    }

    put(json, "\"");
    return true;
}

static void begin_object(struct json_visitor *json)
{
    put(json, "{");
    if (json->format == SCHEMA_AVRO)
        json->only_keys[json->object_count++] = STR_NULL;
}

static bool on_value(struct schema_visitor *visitor, const struct schema_value *value)
{
    struct json_visitor *json = json_of(visitor);
    if (!has_room(json, value->text.size))
        return false;

    put_comma(json);
    switch (value->kind) {
    case VALUE_NULL: put(json, "null"); break;
    case VALUE_BOOLEAN: put(json, value->integer ? "true" : "false"); break;
    case VALUE_INTEGER: buf_put_decimal(json->out, value->integer); break;
    case VALUE_UNSIGNED:
        proto_put_integer(json->out, (struct proto_integer){false, (uint64_t)value->integer});
        break;
    case VALUE_FLOAT: json_number_put_float(json->out, (float)value->real); break;
    case VALUE_DOUBLE: json_number_put_double(json->out, value->real); break;
    case VALUE_NUMBER: buf_put(json->out, value->text.data, (size_t)value->text.size); break;
    case VALUE_STRING: put_string(json, value->text); break;
    case VALUE_TIME: put_time(json, value); break;
    case VALUE_LIST: put(json, "["); break;
    case VALUE_RECORD:
    case VALUE_MAP: begin_object(json); break;
    default:
        if (!put_quoted(json, value))
            return false;
    }

    json->needs_comma = value->kind < VALUE_RECORD;
    return has_room(json, 0);
}

static bool on_member(struct schema_visitor *visitor, int32_t key, struct str name)
{
    struct json_visitor *json = json_of(visitor);
    (void)key;
    if (!has_room(json, name.size))
        return false;

    /* A key that is repeated counts once. */
    if (json->format == SCHEMA_AVRO) {
        struct str *only_key = &json->only_keys[json->object_count - 1];
        *only_key = !json->needs_comma || str_eq(*only_key, name) ? name : STR_NULL;
    }

    put_comma(json);
    put_string(json, name);
    put(json, ":");
    return true;
}

static bool on_end(struct schema_visitor *visitor, enum value_kind kind)
{
    struct json_visitor *json = json_of(visitor);
    if (json->format == SCHEMA_AVRO && kind != VALUE_LIST)
        json->last_only_key = json->only_keys[--json->object_count];

    put(json, kind == VALUE_LIST ? "]" : "}");
    json->needs_comma = true;
    return has_room(json, 0);
}

/* ---- unions ---- */

static bool on_branch(struct schema_visitor *visitor, const struct avro_type *type, int32_t index)
{
    struct json_visitor *json = json_of(visitor);
    (void)type;
    (void)index;

    put_comma(json);
    json->union_starts[json->union_count++] = json->out->size;
    return true;
}

static enum doc_kind kind_by_first_byte(uint8_t byte)
{
    switch (byte) {
    case 'n': return DOC_NULL;
    case 'f': return DOC_FALSE;
    case 't': return DOC_TRUE;
    case '"': return DOC_STRING;
    case '[': return DOC_ARRAY;
    case '{': return DOC_OBJECT;
    default: return DOC_NUMBER;
    }
}

static void wrap(struct buf *out, size_t start, struct str name)
{
    struct buf prefix = {0};
    buf_put_u8(&prefix, '{');
    printable_put_json(&prefix, name);
    buf_put_u8(&prefix, ':');

    buf_reserve(out, prefix.size);
    memmove(out->data + start + prefix.size, out->data + start, out->size - start);
    memcpy(out->data + start, prefix.data, prefix.size);
    out->size += prefix.size;
    buf_put_u8(out, '}');
    buf_free(&prefix);
}

static bool on_end_branch(struct schema_visitor *visitor, const struct avro_type *type, int32_t index)
{
    struct json_visitor *json = json_of(visitor);
    size_t start = json->union_starts[--json->union_count];

    enum doc_kind kind = kind_by_first_byte(json->out->data[start]);
    bool looks_wrapped =
        kind == DOC_OBJECT && avro_names_find(&type->members, json->last_only_key) != AVRO_NONE;
    if (type->only_branch[kind] != index || looks_wrapped)
        wrap(json->out, start, type->members.items[index]);
    return has_room(json, 0);
}

void json_visitor_init(struct json_visitor *json, enum schema_type format, struct buf *out)
{
    json->visitor = (struct schema_visitor){.value = on_value,
                                            .member = on_member,
                                            .end = on_end,
                                            .branch = on_branch,
                                            .end_branch = on_end_branch};
    json->format = format;
    json->out = out;
    json->out_size_max = out->size + SCHEMA_DECODED_MAX;
    json->needs_comma = false;
    json->object_count = json->union_count = 0;
}
