/*
 * proto_descriptor_read.c - reads a FileDescriptorProto; see proto_steps.h.
 *
 * It builds the tree that the parser builds from the stored text, so it refuses whatever that text could not
 * say. It descends recursively, and proto_add_message() limits the depth. Unknown fields are skipped.
 */
#include "broker/base/schema/proto_descriptor.h"
#include "broker/base/schema/proto_steps.h"
#include "broker/base/schema/proto_wire.h"

#include "common/utf8.h"

enum { QUOTED_MAX = 40, SLOTS = FIELD_PROTO3_OPTIONAL + 1 };

/* The last occurrence of each field of one message. The number of an absent one is 0. */
struct slots {
    struct proto_wire of[SLOTS];
};

static void fail_malformed(struct proto_build *build)
{
    proto_fail(build, 0, "the text is neither a .proto file nor a FileDescriptorProto in base64");
}

static bool next(struct proto_build *build, struct cursor *in, struct proto_wire *wire)
{
    bool is_read = proto_charge(build, 0) && proto_wire_next(in, wire);
    if (in->bad)
        fail_malformed(build);
    return is_read;
}

/* Empty if the field is absent. */
static struct str bytes_of(struct proto_build *build, const struct proto_wire *wire)
{
    if (wire->number && wire->type != PROTO_WIRE_BYTES)
        fail_malformed(build);
    return wire->number ? wire->bytes : STR("");
}

static int32_t int_of(struct proto_build *build, const struct proto_wire *wire)
{
    if (wire->type != PROTO_WIRE_VARINT)
        fail_malformed(build);
    return (int32_t)wire->bits;
}

static struct str checked_name(struct proto_build *build, const struct proto_wire *wire,
                               bool (*is_valid)(struct str))
{
    struct str name = bytes_of(build, wire);
    if (is_valid(name))
        return arena_str(build->arena, name);

    proto_fail(build, 0, "the descriptor has the invalid name \"%.*s\"",
               STR_ARG(utf8_front(name, QUOTED_MAX)));
    return STR("");
}

/* The last occurrence of one field of a message. */
static struct proto_wire find(struct proto_build *build, struct str bytes, int32_t number)
{
    struct proto_wire wire, found = {0};
    for (struct cursor in = proto_cursor(bytes); next(build, &in, &wire);) {
        if (wire.number == number)
            found = wire;
    }
    return found;
}

static void read_slots(struct proto_build *build, struct str bytes, struct slots *slots)
{
    *slots = (struct slots){0};
    struct proto_wire wire;
    for (struct cursor in = proto_cursor(bytes); next(build, &in, &wire);) {
        if (wire.number < SLOTS)
            slots->of[wire.number] = wire;
    }
}

static struct str read_own_name(struct proto_build *build, struct str bytes)
{
    struct proto_wire name = find(build, bytes, DESCRIPTOR_NAME);
    return checked_name(build, &name, proto_is_word);
}

static struct proto_options *read_options(struct proto_build *build, const struct proto_wire *wire,
                                          enum proto_place place, const struct proto_message *scope)
{
    if (!bytes_of(build, wire).size)
        return NULL;

    struct proto_options *options = proto_add_options(build, place, scope);
    options->encoded = arena_str(build->arena, wire->bytes);
    return options;
}

static void read_default(struct proto_build *build, struct proto_field *field, struct str text)
{
    struct proto_value *value = field->default_value = proto_new(build->arena, proto_value);
    value->name = STR("default");

    if (field->type == PROTO_BYTES) {
        struct buf bytes = {0};
        proto_unescape(text, &bytes);
        value->text = arena_str(build->arena, buf_text(&bytes));
        buf_free(&bytes);
        return;
    }

    value->text = arena_str(build->arena, text);
    if (field->type == PROTO_STRING)
        return;

    double real = 0;
    value->kind = proto_is_word(text) ? PROTO_VALUE_WORD : PROTO_VALUE_NUMBER;
    if (value->kind == PROTO_VALUE_NUMBER && !proto_read_real(text, &real))
        proto_fail(build, 0, "the field %.*s has an invalid default", STR_ARG(field->name));
}

static void read_type(struct proto_build *build, struct proto_field *field, const struct slots *slots)
{
    int32_t type = int_of(build, &slots->of[FIELD_TYPE]);
    if (type < 0 || type >= PROTO_TYPES) {
        proto_fail(build, 0, "the field %.*s has the unknown type %d", STR_ARG(field->name), type);
        return;
    }

    field->type_name = str_of(proto_type_name((enum proto_type)type));
    field->type = proto_scalar_type(field->type_name);
    if (field->type)
        return;

    field->type = type == PROTO_GROUP ? PROTO_GROUP : PROTO_UNRESOLVED;
    field->type_name = checked_name(build, &slots->of[FIELD_TYPE_NAME], proto_is_name);
    if (type == PROTO_GROUP && build->file->syntax == PROTO_SYNTAX_3)
        proto_fail(build, 0, "the field %.*s is a group, which proto3 does not have", STR_ARG(field->name));
}

static void read_label(struct proto_build *build, struct proto_field *field, const struct slots *slots)
{
    int32_t label = int_of(build, &slots->of[FIELD_LABEL]);
    bool is_proto3 = build->file->syntax == PROTO_SYNTAX_3;
    bool is_proto3_optional = is_proto3 && int_of(build, &slots->of[FIELD_PROTO3_OPTIONAL]);

    field->is_repeated = label == PROTO_REPEATED;
    if (field->is_repeated || (label == PROTO_REQUIRED && !is_proto3))
        field->label = (enum proto_label)label;
    else if (!is_proto3 || is_proto3_optional)
        field->label = PROTO_OPTIONAL;

    if (!slots->of[FIELD_ONEOF_INDEX].number || is_proto3_optional || field->extend)
        return;

    uint32_t index = (uint32_t)int_of(build, &slots->of[FIELD_ONEOF_INDEX]);
    if (index >= field->scope->oneofs.count || field->is_repeated) {
        proto_fail(build, 0, "the field %.*s is repeated, or in a oneof that does not exist",
                   STR_ARG(field->name));
        return;
    }

    field->label = PROTO_NO_LABEL;
    field->oneof = field->scope->oneofs.items[index];
    proto_push(build->arena, &field->oneof->fields, field);
}

static void read_field(struct proto_build *build, struct str bytes, struct proto_field *field)
{
    struct slots slots;
    read_slots(build, bytes, &slots);
    field->name = checked_name(build, &slots.of[DESCRIPTOR_NAME], proto_is_word);
    field->number = int_of(build, &slots.of[FIELD_NUMBER]);
    read_type(build, field, &slots);
    read_label(build, field, &slots);

    if (field->extend)
        field->extend->name = checked_name(build, &slots.of[FIELD_EXTENDEE], proto_is_name);
    if (slots.of[FIELD_DEFAULT].number && build->file->syntax != PROTO_SYNTAX_3)
        read_default(build, field, bytes_of(build, &slots.of[FIELD_DEFAULT]));

    field->has_json_name = slots.of[FIELD_JSON_NAME].number;
    field->json_name = arena_str(build->arena, bytes_of(build, &slots.of[FIELD_JSON_NAME]));
    field->options = read_options(build, &slots.of[FIELD_OPTIONS], PROTO_IN_FIELD, field->scope);

    struct proto_wire packed = find(build, bytes_of(build, &slots.of[FIELD_OPTIONS]), OPTION_PACKED);
    if (packed.number)
        field->packing = packed.bits ? PROTO_PACKED : PROTO_UNPACKED;
}

static void read_own_field(struct proto_build *build, struct str bytes, struct proto_message *message)
{
    struct proto_field *field = proto_new(build->arena, proto_field);
    field->scope = message;
    proto_push(build->arena, &message->fields, field);
    read_field(build, bytes, field);
}

static void read_extension(struct proto_build *build, struct str bytes, struct proto_message *scope)
{
    struct proto_field *field = proto_new(build->arena, proto_field);
    field->scope = scope;
    field->extend = proto_new(build->arena, proto_extend);
    proto_push(build->arena, &field->extend->fields, field);
    proto_push(build->arena, &scope->extends, field->extend);
    read_field(build, bytes, field);
}

static struct proto_range *add_range(struct proto_build *build, struct proto_ranges *list)
{
    struct proto_range *range = proto_new(build->arena, proto_range);
    range->starts_statement = true;
    proto_push(build->arena, list, range);
    return range;
}

static void read_reserved_name(struct proto_build *build, struct str name, struct proto_ranges *list)
{
    struct proto_range *range = add_range(build, list);
    range->is_name = true;
    range->name = arena_str(build->arena, name);
}

/* The range of an enum, whose `max` is INT32_MAX, includes its end. That of a message does not. */
static struct proto_range *read_range(struct proto_build *build, struct str bytes, struct proto_ranges *list,
                                      int32_t max)
{
    struct proto_wire start = find(build, bytes, RANGE_START), end = find(build, bytes, RANGE_END);
    int64_t last = (int64_t)int_of(build, &end) - (max != INT32_MAX);
    if (last > max)
        last = max;

    struct proto_range *range = add_range(build, list);
    range->first = int_of(build, &start);
    if (range->first > last) {
        proto_fail(build, 0, "the range from %d is empty, or beyond %d", range->first, max);
        return range;
    }

    range->last = (int32_t)last;
    range->is_span = range->first != range->last;
    return range;
}

static void read_extension_range(struct proto_build *build, struct str bytes, struct proto_message *message)
{
    struct proto_wire options = find(build, bytes, RANGE_OPTIONS);
    struct proto_range *range = read_range(build, bytes, &message->extension_ranges, PROTO_NUMBER_MAX);
    range->options = read_options(build, &options, PROTO_IN_RANGE, message);
}

static void read_constant(struct proto_build *build, struct str bytes, const struct proto_message *scope,
                          struct proto_enum *enumeration)
{
    struct slots slots;
    read_slots(build, bytes, &slots);

    struct proto_constant *constant = proto_new(build->arena, proto_constant);
    proto_push(build->arena, &enumeration->constants, constant);
    constant->name = checked_name(build, &slots.of[DESCRIPTOR_NAME], proto_is_word);
    constant->number = int_of(build, &slots.of[CONSTANT_NUMBER]);
    constant->options = read_options(build, &slots.of[CONSTANT_OPTIONS], PROTO_IN_CONSTANT, scope);
}

static void read_enum(struct proto_build *build, struct str bytes, struct proto_message *scope)
{
    struct proto_enum *enumeration = proto_new(build->arena, proto_enum);
    proto_push(build->arena, &scope->enums, enumeration);
    enumeration->name = read_own_name(build, bytes);

    struct proto_wire wire;
    for (struct cursor in = proto_cursor(bytes); next(build, &in, &wire);) {
        if (wire.number == ENUM_VALUE)
            read_constant(build, bytes_of(build, &wire), scope, enumeration);
        else if (wire.number == ENUM_OPTIONS)
            enumeration->options = read_options(build, &wire, PROTO_IN_ENUM, scope);
        else if (wire.number == ENUM_RESERVED_RANGE)
            read_range(build, bytes_of(build, &wire), &enumeration->reserved, INT32_MAX);
        else if (wire.number == ENUM_RESERVED_NAME)
            read_reserved_name(build, bytes_of(build, &wire), &enumeration->reserved);
    }
}

static void read_oneofs(struct proto_build *build, struct str bytes, struct proto_message *message)
{
    struct proto_wire wire;
    for (struct cursor in = proto_cursor(bytes); next(build, &in, &wire);) {
        if (wire.number != MESSAGE_ONEOF)
            continue;

        struct proto_oneof *oneof = proto_new(build->arena, proto_oneof);
        struct proto_wire options = find(build, bytes_of(build, &wire), ONEOF_OPTIONS);
        proto_push(build->arena, &message->oneofs, oneof);
        oneof->name = read_own_name(build, wire.bytes);
        oneof->options = read_options(build, &options, PROTO_IN_ONEOF, message);
    }
}

/* Each optional field of proto3 has a oneof in the descriptor, but none in the text. */
static void drop_empty_oneofs(struct proto_oneofs *oneofs)
{
    size_t kept = 0;
    for (size_t i = 0; i < oneofs->count; i++) {
        if (oneofs->items[i]->fields.count)
            oneofs->items[kept++] = oneofs->items[i];
    }
    oneofs->count = kept;
}

static void read_message(struct proto_build *build, struct str bytes, struct proto_message *parent)
{
    struct proto_message *message = proto_add_message(build, parent, 0);
    message->name = read_own_name(build, bytes);
    read_oneofs(build, bytes, message);

    struct proto_wire wire;
    for (struct cursor in = proto_cursor(bytes); next(build, &in, &wire);) {
        struct str part = wire.number <= MESSAGE_RESERVED_NAME ? bytes_of(build, &wire) : STR("");
        switch (wire.number) {
        case MESSAGE_FIELD: read_own_field(build, part, message); break;
        case MESSAGE_NESTED: read_message(build, part, message); break;
        case MESSAGE_ENUM: read_enum(build, part, message); break;
        case MESSAGE_EXTENSION_RANGE: read_extension_range(build, part, message); break;
        case MESSAGE_EXTENSION: read_extension(build, part, message); break;
        case MESSAGE_OPTIONS: message->options = read_options(build, &wire, PROTO_IN_MESSAGE, message); break;
        case MESSAGE_RESERVED_RANGE: read_range(build, part, &message->reserved, PROTO_NUMBER_MAX); break;
        case MESSAGE_RESERVED_NAME: read_reserved_name(build, part, &message->reserved); break;
        default: break;
        }
    }

    drop_empty_oneofs(&message->oneofs);
    if (message->options) {
        struct proto_wire option = find(build, message->options->encoded, OPTION_MAP_ENTRY);
        message->has_map_entry_option = option.bits;
    }
}

static void read_method(struct proto_build *build, struct str bytes, struct proto_service *service)
{
    struct slots slots;
    read_slots(build, bytes, &slots);

    struct proto_method *method = proto_new(build->arena, proto_method);
    proto_push(build->arena, &service->methods, method);
    method->name = checked_name(build, &slots.of[DESCRIPTOR_NAME], proto_is_word);
    method->request.type_name = checked_name(build, &slots.of[METHOD_INPUT], proto_is_name);
    method->response.type_name = checked_name(build, &slots.of[METHOD_OUTPUT], proto_is_name);
    method->request.is_stream = int_of(build, &slots.of[METHOD_CLIENT_STREAM]);
    method->response.is_stream = int_of(build, &slots.of[METHOD_SERVER_STREAM]);
    method->options = read_options(build, &slots.of[METHOD_OPTIONS], PROTO_IN_METHOD, &build->file->top);
}

static void read_service(struct proto_build *build, struct str bytes, struct proto_file *file)
{
    struct proto_service *service = proto_new(build->arena, proto_service);
    proto_push(build->arena, &file->services, service);
    service->name = read_own_name(build, bytes);

    struct proto_wire wire;
    for (struct cursor in = proto_cursor(bytes); next(build, &in, &wire);) {
        if (wire.number == SERVICE_METHOD)
            read_method(build, bytes_of(build, &wire), service);
        else if (wire.number == SERVICE_OPTIONS)
            service->options = read_options(build, &wire, PROTO_IN_SERVICE, &file->top);
    }
}

static void read_import(struct proto_build *build, struct str path, struct proto_file *file)
{
    struct proto_import *import = proto_new(build->arena, proto_import);
    import->path = arena_str(build->arena, path);
    proto_push(build->arena, &file->imports, import);
}

static void mark_import(struct proto_build *build, uint64_t index, enum proto_import_kind kind)
{
    if (index < build->file->imports.count)
        build->file->imports.items[index]->kind = kind;
    else
        proto_fail(build, 0, "the descriptor marks an import that it does not have as public or weak");
}

/* The indexes may be packed or not. */
static void read_import_kinds(struct proto_build *build, struct str bytes)
{
    struct proto_wire wire;
    for (struct cursor in = proto_cursor(bytes); next(build, &in, &wire);) {
        if (wire.number != FILE_PUBLIC_DEPENDENCY && wire.number != FILE_WEAK_DEPENDENCY)
            continue;

        enum proto_import_kind kind =
            wire.number == FILE_WEAK_DEPENDENCY ? PROTO_IMPORT_WEAK : PROTO_IMPORT_PUBLIC;
        if (wire.type == PROTO_WIRE_VARINT) {
            mark_import(build, wire.bits, kind);
            continue;
        }

        struct cursor packed = proto_cursor(bytes_of(build, &wire));
        while (cursor_left(&packed) && !packed.bad)
            mark_import(build, cursor_uvarint(&packed), kind);
        if (packed.bad)
            fail_malformed(build);
    }
}

static void read_syntax_and_package(struct proto_build *build, struct str bytes, struct proto_file *file)
{
    struct proto_wire syntax = find(build, bytes, FILE_SYNTAX), package = find(build, bytes, FILE_PACKAGE);
    struct str name = bytes_of(build, &syntax);
    if (str_is(name, "proto3"))
        file->syntax = PROTO_SYNTAX_3;
    else if (str_is(name, "proto2"))
        file->syntax = PROTO_SYNTAX_2;
    else if (str_is(name, "editions"))
        proto_fail(build, 0, "editions are not supported; use syntax = \"proto3\" or \"proto2\"");
    else if (name.size)
        proto_fail(build, 0, "the syntax of the descriptor must be \"proto3\" or \"proto2\"");

    if (!bytes_of(build, &package).size)
        return;

    file->top.full_name = checked_name(build, &package, proto_is_name);
    if (package.bytes.data[0] == '.')
        proto_fail(build, 0, "the package of the descriptor begins with a dot");
}

void proto_read_descriptor(struct proto_build *build, struct str bytes)
{
    struct proto_file *file = build->file;
    file->is_descriptor = true;
    read_syntax_and_package(build, bytes, file);

    struct proto_wire wire;
    for (struct cursor in = proto_cursor(bytes); next(build, &in, &wire);) {
        struct str part = wire.number <= FILE_OPTIONS ? bytes_of(build, &wire) : STR("");
        switch (wire.number) {
        case FILE_DEPENDENCY: read_import(build, part, file); break;
        case FILE_MESSAGE: read_message(build, part, &file->top); break;
        case FILE_ENUM: read_enum(build, part, &file->top); break;
        case FILE_SERVICE: read_service(build, part, file); break;
        case FILE_EXTENSION: read_extension(build, part, &file->top); break;
        case FILE_OPTIONS: file->top.options = read_options(build, &wire, PROTO_IN_FILE, &file->top); break;
        default: break;
        }
    }
    read_import_kinds(build, bytes);
}
