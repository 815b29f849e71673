/*
 * proto_descriptor_write.c - a Protobuf schema as a FileDescriptorProto; see proto_steps.h.
 *
 * It is what protoc writes, with two differences that Confluent's descriptors also have. The messages of maps
 * and groups come after the declared ones, so that message indexes mean the same in the text and in the
 * descriptor. An import that is missing is left out, so that clients can load the rest.
 */
#include "broker/base/schema/proto_descriptor.h"
#include "broker/base/schema/proto_options.h"
#include "broker/base/schema/proto_steps.h"
#include "broker/base/schema/proto_wire.h"

struct writer {
    struct buf *out;
    struct proto_codec codec;
    struct arena arena;
    bool is_proto3;
};

static struct proto_wire_block begin(const struct writer *writer, int32_t number)
{
    return proto_wire_begin(writer->out, number, PROTO_WIRE_BYTES);
}

static struct proto_wire_block begin_named(const struct writer *writer, int32_t number, struct str name)
{
    struct proto_wire_block block = begin(writer, number);
    proto_wire_put_bytes(writer->out, DESCRIPTOR_NAME, name);
    return block;
}

static void put_full_name(const struct writer *writer, int32_t number, struct str name)
{
    struct proto_wire_block block = begin(writer, number);
    buf_put_u8(writer->out, '.');
    buf_put_str(writer->out, name);
    proto_wire_end(writer->out, block);
}

static void put_message_name(const struct writer *writer, int32_t number, const struct proto_message *message,
                             struct str written)
{
    if (message)
        put_full_name(writer, number, message->full_name);
    else
        proto_wire_put_bytes(writer->out, number, written);
}

static void put_options(struct writer *writer, int32_t number, const struct proto_options *options)
{
    if (!options || !options->values.count)
        return;

    size_t size = writer->out->size;
    struct proto_wire_block block = begin(writer, number);
    proto_options_encode(&writer->codec, options, writer->out);
    if (writer->out->size > block.start)
        proto_wire_end(writer->out, block);
    else
        writer->out->size = size;
}

static void put_escaped(struct buf *out, struct str bytes)
{
    static const char PLAIN[] = "\n\r\t\\'\"", ESCAPED[] = "nrt\\'\"";

    for (int32_t i = 0; i < bytes.size; i++) {
        uint8_t c = (uint8_t)bytes.data[i];
        const char *found = c ? strchr(PLAIN, c) : NULL;
        if (found)
            buf_printf(out, "\\%c", ESCAPED[found - PLAIN]);
        else if (c < ' ' || c > '~')
            buf_printf(out, "\\%03o", c);
        else
            buf_put_u8(out, c);
    }
}

static void put_default(struct writer *writer, const struct proto_field *field)
{
    const struct proto_value *value = writer->is_proto3 ? NULL : proto_normal_default(field, &writer->arena);
    if (!value)
        return;

    struct proto_wire_block block = begin(writer, FIELD_DEFAULT);
    if (field->type == PROTO_BYTES)
        put_escaped(writer->out, value->text);
    else
        buf_put_str(writer->out, value->text);
    proto_wire_end(writer->out, block);
}

static bool is_proto3_optional(const struct writer *writer, const struct proto_field *field)
{
    return writer->is_proto3 && field->label == PROTO_OPTIONAL;
}

/* `oneof_index` is -1 for none. */
static void put_field(struct writer *writer, int32_t number, const struct proto_field *field,
                      int64_t oneof_index)
{
    struct buf *out = writer->out;
    struct proto_wire_block block = begin_named(writer, number, field->name);
    if (field->extend)
        put_message_name(writer, FIELD_EXTENDEE, field->extend->message, field->extend->name);
    proto_wire_put_varint(out, FIELD_NUMBER, field->number);

    enum proto_label label = field->is_repeated ? PROTO_REPEATED : field->label;
    proto_wire_put_varint(out, FIELD_LABEL, label ? label : PROTO_OPTIONAL);
    if (field->type)
        proto_wire_put_varint(out, FIELD_TYPE, field->type);
    if (field->enumeration)
        put_full_name(writer, FIELD_TYPE_NAME, field->enumeration->full_name);
    else if (field->message || !field->type)
        put_message_name(writer, FIELD_TYPE_NAME, field->message, field->type_name);

    put_default(writer, field);
    put_options(writer, FIELD_OPTIONS, field->options);
    if (oneof_index >= 0)
        proto_wire_put_varint(out, FIELD_ONEOF_INDEX, oneof_index);
    if (field->has_json_name)
        proto_wire_put_bytes(out, FIELD_JSON_NAME, field->json_name);
    if (is_proto3_optional(writer, field))
        proto_wire_put_varint(out, FIELD_PROTO3_OPTIONAL, true);
    proto_wire_end(out, block);
}

static void put_fields(struct writer *writer, const struct proto_message *message)
{
    int64_t next_index = 0;
    for (size_t i = 0; i < message->oneofs.count; i++)
        next_index += message->oneofs.items[i]->fields.count > 0;

    for (size_t i = 0; i < message->fields.count; i++) {
        const struct proto_field *field = message->fields.items[i];
        int64_t index = field->oneof ? (int64_t)field->oneof->index : -1;
        put_field(writer, MESSAGE_FIELD, field, is_proto3_optional(writer, field) ? next_index++ : index);
    }
}

static void put_extensions(struct writer *writer, int32_t number, const struct proto_message *scope)
{
    for (size_t i = 0; i < scope->extends.count; i++) {
        const struct proto_fields *fields = &scope->extends.items[i]->fields;
        for (size_t j = 0; j < fields->count; j++)
            put_field(writer, number, fields->items[j], -1);
    }
}

/* An optional field of proto3 gets a oneof with a name that nothing else in the message has. */
static void put_own_oneof(struct writer *writer, const struct proto_field *field, struct map *taken)
{
    char text[2 * PROTO_NAME_MAX + 1], *start = text + PROTO_NAME_MAX;
    struct str name = {memcpy(start, field->name.data, (size_t)field->name.size), field->name.size};

    /* A stored schema may repeat a field's name. Finding a name for each would take quadratic time. */
    bool is_unique = proto_field_by_key(field->scope, field->key) == field;
    for (bool is_taken = is_unique; is_taken && start > text && name.size < PROTO_NAME_MAX;) {
        bool needs_underscore = name.size == field->name.size && *start != '_';
        *--start = needs_underscore ? '_' : 'X';
        name = (struct str){start, name.size + 1};
        is_taken = proto_field_by_key(field->scope, name) || map_get_str(taken, name);
    }

    map_put_str(taken, name, writer);
    proto_wire_end(writer->out, begin_named(writer, MESSAGE_ONEOF, name));
}

static void put_oneofs(struct writer *writer, const struct proto_message *message)
{
    struct map taken = {0};
    for (size_t i = 0; i < message->oneofs.count; i++) {
        const struct proto_oneof *oneof = message->oneofs.items[i];
        if (!oneof->fields.count)
            continue;

        struct proto_wire_block block = begin_named(writer, MESSAGE_ONEOF, oneof->name);
        put_options(writer, ONEOF_OPTIONS, oneof->options);
        proto_wire_end(writer->out, block);
        map_put_str(&taken, oneof->name, writer);
    }

    for (size_t i = 0; i < message->fields.count; i++) {
        if (is_proto3_optional(writer, message->fields.items[i]))
            put_own_oneof(writer, message->fields.items[i], &taken);
    }
    map_free(&taken);
}

enum range_end { END_INCLUDED, END_EXCLUDED };

static void put_ranges(struct writer *writer, int32_t number, const struct proto_ranges *ranges,
                       enum range_end end)
{
    for (size_t i = 0; i < ranges->count; i++) {
        const struct proto_range *range = ranges->items[i];
        if (range->is_name)
            continue;

        struct proto_wire_block block = begin(writer, number);
        proto_wire_put_varint(writer->out, RANGE_START, range->first);
        proto_wire_put_varint(writer->out, RANGE_END, (int64_t)range->last + (end == END_EXCLUDED));
        put_options(writer, RANGE_OPTIONS, range->options);
        proto_wire_end(writer->out, block);
    }
}

static void put_reserved_names(const struct writer *writer, int32_t number, const struct proto_ranges *ranges)
{
    for (size_t i = 0; i < ranges->count; i++) {
        if (ranges->items[i]->is_name)
            proto_wire_put_bytes(writer->out, number, ranges->items[i]->name);
    }
}

static void put_enum(struct writer *writer, int32_t number, const struct proto_enum *enumeration)
{
    struct proto_wire_block block = begin_named(writer, number, enumeration->name);
    for (size_t i = 0; i < enumeration->constants.count; i++) {
        const struct proto_constant *constant = enumeration->constants.items[i];
        struct proto_wire_block inner = begin_named(writer, ENUM_VALUE, constant->name);
        proto_wire_put_varint(writer->out, CONSTANT_NUMBER, constant->number);
        put_options(writer, CONSTANT_OPTIONS, constant->options);
        proto_wire_end(writer->out, inner);
    }

    put_options(writer, ENUM_OPTIONS, enumeration->options);
    put_ranges(writer, ENUM_RESERVED_RANGE, &enumeration->reserved, END_INCLUDED);
    put_reserved_names(writer, ENUM_RESERVED_NAME, &enumeration->reserved);
    proto_wire_end(writer->out, block);
}

static void put_types(struct writer *writer, const struct proto_message *scope);

static void put_message(struct writer *writer, const struct proto_message *message)
{
    int32_t number = message->depth == 1 ? (int32_t)FILE_MESSAGE : (int32_t)MESSAGE_NESTED;
    struct proto_wire_block block = begin_named(writer, number, message->name);
    put_fields(writer, message);
    put_types(writer, message);
    put_ranges(writer, MESSAGE_EXTENSION_RANGE, &message->extension_ranges, END_EXCLUDED);
    put_extensions(writer, MESSAGE_EXTENSION, message);

    put_options(writer, MESSAGE_OPTIONS, message->options);
    if (message->is_implicit && message->has_map_entry_option) {
        struct proto_wire_block options = begin(writer, MESSAGE_OPTIONS);
        proto_wire_put_varint(writer->out, OPTION_MAP_ENTRY, true);
        proto_wire_end(writer->out, options);
    }

    put_oneofs(writer, message);
    put_ranges(writer, MESSAGE_RESERVED_RANGE, &message->reserved, END_EXCLUDED);
    put_reserved_names(writer, MESSAGE_RESERVED_NAME, &message->reserved);
    proto_wire_end(writer->out, block);
}

static void put_types(struct writer *writer, const struct proto_message *scope)
{
    for (int is_implicit = 0; is_implicit <= 1; is_implicit++) {
        for (size_t i = 0; i < scope->messages.count; i++) {
            if (scope->messages.items[i]->is_implicit == is_implicit)
                put_message(writer, scope->messages.items[i]);
        }
    }

    for (size_t i = 0; i < scope->enums.count; i++)
        put_enum(writer, scope->parent ? (int32_t)MESSAGE_ENUM : (int32_t)FILE_ENUM, scope->enums.items[i]);
}

static void put_service(struct writer *writer, const struct proto_service *service)
{
    struct proto_wire_block block = begin_named(writer, FILE_SERVICE, service->name);
    for (size_t i = 0; i < service->methods.count; i++) {
        const struct proto_method *method = service->methods.items[i];
        struct proto_wire_block inner = begin_named(writer, SERVICE_METHOD, method->name);
        put_message_name(writer, METHOD_INPUT, method->request.message, method->request.type_name);
        put_message_name(writer, METHOD_OUTPUT, method->response.message, method->response.type_name);
        put_options(writer, METHOD_OPTIONS, method->options);

        if (method->request.is_stream)
            proto_wire_put_varint(writer->out, METHOD_CLIENT_STREAM, true);
        if (method->response.is_stream)
            proto_wire_put_varint(writer->out, METHOD_SERVER_STREAM, true);
        proto_wire_end(writer->out, inner);
    }

    put_options(writer, SERVICE_OPTIONS, service->options);
    proto_wire_end(writer->out, block);
}

/* Each path once, and only those that exist. */
static struct proto_imports usable_imports(struct writer *writer, const struct proto_file *file)
{
    struct proto_imports imports = {0};
    struct map paths = {0};
    for (size_t i = 0; i < file->imports.count; i++) {
        struct proto_import *import = file->imports.items[i];
        if (import->file && !map_put_str(&paths, import->path, import))
            proto_push(&writer->arena, &imports, import);
    }

    map_free(&paths);
    return imports;
}

static void put_import_indexes(const struct writer *writer, int32_t number, struct proto_imports imports,
                               enum proto_import_kind kind)
{
    for (size_t i = 0; i < imports.count; i++) {
        if (imports.items[i]->kind == kind)
            proto_wire_put_varint(writer->out, number, (int64_t)i);
    }
}

void proto_write_descriptor(const struct proto_schema *schema, struct buf *out)
{
    const struct proto_file *file = schema->files.items[0];
    struct writer writer = {
        .out = out, .codec = {.schema = schema}, .is_proto3 = file->syntax == PROTO_SYNTAX_3};
    struct proto_imports imports = usable_imports(&writer, file);

    /* A registry keeps no file names. Confluent gives each descriptor this one. */
    proto_wire_put_bytes(out, DESCRIPTOR_NAME, STR("default"));
    if (file->top.full_name.size)
        proto_wire_put_bytes(out, FILE_PACKAGE, file->top.full_name);
    for (size_t i = 0; i < imports.count; i++)
        proto_wire_put_bytes(out, FILE_DEPENDENCY, imports.items[i]->path);

    put_types(&writer, &file->top);
    for (size_t i = 0; i < file->services.count; i++)
        put_service(&writer, file->services.items[i]);
    put_extensions(&writer, FILE_EXTENSION, &file->top);
    put_options(&writer, FILE_OPTIONS, file->top.options);

    put_import_indexes(&writer, FILE_PUBLIC_DEPENDENCY, imports, PROTO_IMPORT_PUBLIC);
    put_import_indexes(&writer, FILE_WEAK_DEPENDENCY, imports, PROTO_IMPORT_WEAK);
    if (writer.is_proto3)
        proto_wire_put_bytes(out, FILE_SYNTAX, STR("proto3"));

    proto_codec_deinit(&writer.codec);
    arena_free(&writer.arena);
}
