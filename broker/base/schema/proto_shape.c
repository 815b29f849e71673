/* proto_shape.c - the shape of a Protobuf message; see shape.h. */
#include "broker/base/schema/proto_json.h"
#include "broker/base/schema/proto_message_name.h"
#include "broker/base/schema/shape.h"

enum { UINT64_DIGITS = 20 };

static void fill_message(struct shape_builder *builder, const struct proto_message *message,
                         struct shape *shape);

static enum shape_kind kind_of_scalar(const struct proto_field *field)
{
    switch (field->type) {
    case PROTO_DOUBLE: return SHAPE_DOUBLE;
    case PROTO_FLOAT: return SHAPE_FLOAT;
    case PROTO_BOOL: return SHAPE_BOOLEAN;
    case PROTO_STRING: return SHAPE_STRING;
    case PROTO_BYTES: return SHAPE_BYTES;
    case PROTO_ENUM: return proto_is_null_enum(field) ? SHAPE_JSON : SHAPE_STRING;
    case PROTO_INT32:
    case PROTO_SINT32:
    case PROTO_SFIXED32: return SHAPE_INT;
    case PROTO_UINT64:
    case PROTO_FIXED64: return SHAPE_DECIMAL;
    case PROTO_UNRESOLVED: return SHAPE_JSON;
    default: return SHAPE_LONG;
    }
}

static void fill_single(struct shape_builder *builder, const struct proto_field *field, struct shape *shape)
{
    if (field->message) {
        fill_message(builder, field->message, shape);
        return;
    }

    shape->kind = kind_of_scalar(field);
    shape->precision = shape->kind == SHAPE_DECIMAL ? UINT64_DIGITS : 0;
}

static void fill_field(struct shape_builder *builder, const struct proto_field *field, struct shape *shape)
{
    const struct proto_field *items = field;
    if (!field->is_repeated) {
        fill_single(builder, field, shape);
        return;
    }

    shape->kind = SHAPE_LIST;
    if (proto_is_map(field) && field->message->by_number.items[1]->type != PROTO_UNRESOLVED) {
        shape->kind = SHAPE_MAP;
        items = field->message->by_number.items[1];
    }
    if (shape_open(builder, shape, field, 1)) {
        fill_single(builder, items, shape->children);
        shape_close(builder);
    }
}

static struct str zero_text_of(struct shape_builder *builder, const struct proto_field *field)
{
    if (!field->enumeration)
        return STR("");

    const struct proto_constant *constant = proto_constant_by_number(field->enumeration, 0);
    return constant ? arena_str(builder->arena, constant->name) : STR("0");
}

static void fill_struct(struct shape_builder *builder, const struct proto_message *message,
                        struct shape *shape)
{
    shape->kind = SHAPE_STRUCT;
    shape->type_name = arena_str(builder->arena, message->full_name);
    if (!shape_open(builder, shape, message, (int32_t)message->by_number.count))
        return;

    for (int32_t i = 0; i < shape->child_count; i++) {
        const struct proto_field *field = message->by_number.items[i];
        struct shape *member = &shape->children[i];

        member->key = field->number;
        member->name = arena_str(builder->arena, field->name);
        member->identity =
            arena_printf(builder->arena, "%.*s#%d", STR_ARG(message->full_name), field->number);
        fill_field(builder, field, member);

        member->has_zero =
            member->kind != SHAPE_JSON && (field->is_repeated || (!field->has_presence && !field->message));
        member->zero_text = zero_text_of(builder, field);
    }
    shape_close(builder);
}

static void fill_message(struct shape_builder *builder, const struct proto_message *message,
                         struct shape *shape)
{
    switch (message->known) {
    case PROTO_KNOWN_NONE: fill_struct(builder, message, shape); break;
    case PROTO_KNOWN_WRAPPER: fill_single(builder, message->by_number.items[0], shape); break;
    case PROTO_KNOWN_TIMESTAMP: shape->kind = SHAPE_INSTANT; break;
    case PROTO_KNOWN_DURATION:
    case PROTO_KNOWN_FIELD_MASK:
    case PROTO_KNOWN_DECIMAL: shape->kind = SHAPE_STRING; break;
    default: shape->kind = SHAPE_JSON;
    }
}

void proto_shape(struct shape_builder *builder, const struct schema *schema, struct str payload,
                 struct shape *shape)
{
    const struct proto_message *message = proto_message_of(schema, payload);
    shape->kind = SHAPE_JSON;
    if (message)
        fill_message(builder, message, shape);
}
