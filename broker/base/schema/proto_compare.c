/*
 * proto_compare.c - whether one Protobuf schema can read what another writes, by Confluent 8.3.1's rules.
 *
 * Messages are matched by name, and fields by number. Enums, services, extensions and options are not
 * compared. The messages of a reference are compared only where a field leads to them. Those may form long
 * chains, so they wait in a queue. Each pair of messages is compared once.
 */
#include "broker/base/schema/format.h"
#include "broker/base/schema/proto_steps.h"

#include "common/vec.h"

struct pair {
    const struct proto_message *writer, *reader;
};

struct field_pair {
    const struct proto_field *writer, *reader;
};

struct comparer {
    struct schema_comparison *comparison;
    const char *reader_age, *writer_age; /* "new" or "old". */
    struct map seen;                     /* By struct pair. */
    VEC(struct pair) queue;
    bool is_in_reference;
    size_t found; /* Differences between these two schemas. */
    struct buf text;
};

enum kind { KIND_SCALAR, KIND_MAP, KIND_MESSAGE, KIND_GROUP };

static void compare_messages(struct comparer *comparer, struct pair pair);

/* false: there is no step left, or no room for another difference. */
static bool take_step(const struct comparer *comparer)
{
    return comparer->found < SCHEMA_DIFFERENCES_MAX && schema_take_step(comparer->comparison);
}

/* Without the package. */
static struct str local_name(const struct proto_message *message)
{
    verify(message->full_name.data);
    int32_t package_size = message->file->top.full_name.size;
    int32_t skipped = package_size ? package_size + 1 : 0;
    return (struct str){message->full_name.data + skipped, message->full_name.size - skipped};
}

/* Starts a description with what it is about, and with Confluent's path to it. */
static struct buf *describe(struct comparer *comparer, const struct proto_message *message,
                            const struct proto_field *field)
{
    struct buf *text = &comparer->text;
    text->size = 0;
    buf_printf(text, "The %s %.*s", field ? "field" : "message", STR_ARG(message->full_name));
    if (field)
        buf_printf(text, ".%.*s", STR_ARG(field->name));

    struct str name = local_name(message);
    buf_printf(text, " at path '#/");
    for (int32_t i = 0; i < name.size; i++)
        buf_put_u8(text, name.data[i] == '.' ? '/' : (uint8_t)name.data[i]);

    if (field && field->oneof)
        buf_printf(text, "/%.*s", STR_ARG(field->oneof->name));
    if (field)
        buf_printf(text, "/%d", field->number);
    buf_printf(text, "' ");
    return text;
}

static void report(struct comparer *comparer, const char *rule)
{
    comparer->found++;
    schema_add_difference(comparer->comparison, (struct schema_difference){rule, buf_text(&comparer->text)});
}

static struct str type_name(const struct proto_field *field)
{
    if (field->enumeration)
        return field->enumeration->full_name;
    return field->message ? field->message->full_name : field->type_name;
}

static void put_type(struct buf *text, const struct proto_field *field)
{
    if (field->message && field->message->is_map_entry) {
        buf_printf(text, "map<%.*s, %.*s>", STR_ARG(type_name(field->message->by_number.items[0])),
                   STR_ARG(type_name(field->message->by_number.items[1])));
        return;
    }

    buf_printf(text, "%s%s%s%.*s", proto_label_name(field->label), field->label ? " " : "",
               field->type == PROTO_GROUP ? "group " : "", STR_ARG(type_name(field)));
}

static void report_type(struct comparer *comparer, struct field_pair fields, const char *rule)
{
    struct buf *text = describe(comparer, fields.reader->scope, fields.reader);
    buf_printf(text, "is ");
    put_type(text, fields.reader);
    buf_printf(text, " in the %s schema, but ", comparer->reader_age);
    put_type(text, fields.writer);
    buf_printf(text, " in the %s schema", comparer->writer_age);
    report(comparer, rule);
}

static enum kind kind_of(const struct proto_field *field)
{
    if (field->type == PROTO_GROUP)
        return KIND_GROUP;
    if (field->type == PROTO_MESSAGE)
        return field->message->is_map_entry ? KIND_MAP : KIND_MESSAGE;
    return field->type == PROTO_UNRESOLVED ? KIND_MESSAGE : KIND_SCALAR;
}

/* Scalars that have the same encoding give the same type. */
static enum proto_type scalar_group(enum proto_type type)
{
    switch (type) {
    case PROTO_INT32:
    case PROTO_UINT32:
    case PROTO_UINT64:
    case PROTO_BOOL:
    case PROTO_ENUM: return PROTO_INT64;
    case PROTO_SINT32: return PROTO_SINT64;
    case PROTO_BYTES: return PROTO_STRING;
    case PROTO_SFIXED32: return PROTO_FIXED32;
    case PROTO_SFIXED64: return PROTO_FIXED64;
    default: return type;
    }
}

static void compare_scalars(struct comparer *comparer, struct field_pair types, struct field_pair fields)
{
    enum proto_type group = scalar_group(types.writer->type);
    enum proto_label was = fields.writer->label, is = fields.reader->label;
    bool is_in_map = types.writer != fields.writer;

    if (group != scalar_group(types.reader->type))
        report_type(comparer, fields, "FIELD_SCALAR_KIND_CHANGED");
    else if (!is_in_map && group != PROTO_STRING && was && is && was != is)
        report_type(comparer, fields, "FIELD_NUMERIC_LABEL_CHANGED");
}

static void compare_referenced(struct comparer *comparer, struct pair pair, const struct proto_field *field)
{
    vec_push(&comparer->queue, pair);
    if (comparer->is_in_reference)
        return;

    size_t found = comparer->found;
    comparer->is_in_reference = true;
    for (size_t i = 0; i < comparer->queue.count; i++)
        compare_messages(comparer, comparer->queue.items[i]);
    comparer->is_in_reference = false;
    comparer->queue.count = 0;

    if (comparer->found > found) {
        buf_printf(describe(comparer, field->scope, field),
                   "has the type %.*s, whose change is not compatible", STR_ARG(pair.reader->full_name));
        report(comparer, "FIELD_NAMED_TYPE_CHANGED");
    }
}

static void compare_named_types(struct comparer *comparer, struct field_pair types, struct field_pair fields)
{
    struct pair pair = {types.writer->message, types.reader->message};
    bool is_resolved = pair.writer && pair.reader;
    bool has_same_name = is_resolved ? str_eq(local_name(pair.writer), local_name(pair.reader))
                                     : str_eq(types.writer->type_name, types.reader->type_name);
    if (!has_same_name)
        report_type(comparer, fields, "FIELD_NAMED_TYPE_CHANGED");
    else if (is_resolved && (pair.writer->file->path.data || pair.reader->file->path.data))
        compare_referenced(comparer, pair, fields.reader);
}

/* `types` are `fields` themselves, or the keys or the values of these maps. */
static void compare_types(struct comparer *comparer, struct field_pair types, struct field_pair fields)
{
    enum kind kind = kind_of(types.writer);
    if (kind != kind_of(types.reader)) {
        report_type(comparer, fields, "FIELD_KIND_CHANGED");
    } else if (kind == KIND_SCALAR) {
        compare_scalars(comparer, types, fields);
    } else if (kind != KIND_MAP) {
        compare_named_types(comparer, types, fields);
    } else {
        for (size_t i = 0; i < 2; i++) {
            struct field_pair parts = {types.writer->message->by_number.items[i],
                                       types.reader->message->by_number.items[i]};
            compare_types(comparer, parts, fields);
        }
    }
}

static const struct proto_field *own_field(const struct proto_message *message, int32_t number)
{
    const struct proto_field *field = proto_field_by_number(message, number);
    return field && !field->extend ? field : NULL;
}

static void compare_plain_fields(struct comparer *comparer, struct pair pair)
{
    for (size_t i = 0; i < pair.writer->fields.count && take_step(comparer); i++) {
        const struct proto_field *field = pair.writer->fields.items[i];
        struct field_pair fields = {field, own_field(pair.reader, field->number)};
        if (!field->oneof && fields.reader && !fields.reader->oneof) {
            compare_types(comparer, fields, fields);
        } else if (!fields.reader && field->label == PROTO_REQUIRED) {
            buf_printf(describe(comparer, pair.writer, field),
                       "is required in the %s schema, but missing in the %s schema", comparer->writer_age,
                       comparer->reader_age);
            report(comparer, "REQUIRED_FIELD_REMOVED");
        }
    }

    for (size_t i = 0; i < pair.reader->fields.count && take_step(comparer); i++) {
        const struct proto_field *field = pair.reader->fields.items[i],
                                 *written = own_field(pair.writer, field->number);
        if (field->label == PROTO_REQUIRED && (!written || written->oneof)) {
            buf_printf(describe(comparer, pair.reader, field),
                       "is required in the %s schema, but %s in the %s schema", comparer->reader_age,
                       written ? "in a oneof" : "missing", comparer->writer_age);
            report(comparer, "REQUIRED_FIELD_ADDED");
        }
    }
}

/* A writer may have set several of the fields that are in the reader's oneof. */
static void check_moves(struct comparer *comparer, struct pair pair, const struct proto_oneof *oneof)
{
    const struct proto_field *moved = NULL, *also_moved = NULL, *existing = NULL;
    for (size_t i = 0; i < oneof->fields.count && take_step(comparer); i++) {
        const struct proto_field *field = oneof->fields.items[i],
                                 *written = own_field(pair.writer, field->number);
        if (written && written->oneof)
            existing = field;
        else if (written && moved)
            also_moved = field;
        else if (written)
            moved = field;
    }

    const struct proto_field *other = also_moved ? also_moved : existing;
    if (!moved || !other)
        return;

    buf_printf(describe(comparer, pair.reader, moved),
               "shares the oneof %.*s with %.*s in the %s schema, but both can be set in the %s schema",
               STR_ARG(oneof->name), STR_ARG(other->name), comparer->reader_age, comparer->writer_age);
    report(comparer, also_moved ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF" : "FIELD_MOVED_TO_EXISTING_ONEOF");
}

static void compare_oneof_fields(struct comparer *comparer, struct pair pair,
                                 const struct proto_oneof *written)
{
    for (size_t i = 0; i < written->fields.count && take_step(comparer); i++) {
        const struct proto_field *field = written->fields.items[i];
        struct field_pair fields = {field, own_field(pair.reader, field->number)};
        if (fields.reader && fields.reader->oneof && str_eq(fields.reader->oneof->name, written->name)) {
            compare_types(comparer, fields, fields);
            continue;
        }

        buf_printf(describe(comparer, pair.writer, field),
                   "is in the oneof %.*s in the %s schema, but not in the %s schema", STR_ARG(written->name),
                   comparer->writer_age, comparer->reader_age);
        report(comparer, "ONEOF_FIELD_REMOVED");
    }
}

static void compare_oneofs(struct comparer *comparer, struct pair pair)
{
    struct map read = {0};
    for (size_t i = 0; i < pair.reader->oneofs.count && take_step(comparer); i++) {
        struct proto_oneof *oneof = pair.reader->oneofs.items[i];
        check_moves(comparer, pair, oneof);
        map_put_str(&read, oneof->name, oneof);
    }

    for (size_t i = 0; i < pair.writer->oneofs.count && take_step(comparer); i++) {
        if (map_get_str(&read, pair.writer->oneofs.items[i]->name))
            compare_oneof_fields(comparer, pair, pair.writer->oneofs.items[i]);
    }
    map_free(&read);
}

/* The entries of maps are compared with their fields. */
static void compare_nested(struct comparer *comparer, struct pair pair)
{
    struct map read = {0};
    for (size_t i = 0; i < pair.reader->messages.count && take_step(comparer); i++) {
        struct proto_message *message = pair.reader->messages.items[i];
        if (!map_get_str(&read, message->name))
            map_put_str(&read, message->name, message);
    }

    for (size_t i = 0; i < pair.writer->messages.count && take_step(comparer); i++) {
        const struct proto_message *written = pair.writer->messages.items[i];
        const struct proto_message *message = map_get_str(&read, written->name);
        if (written->is_map_entry)
            continue;

        if (message && !message->is_map_entry) {
            compare_messages(comparer, (struct pair){written, message});
        } else if (!written->is_implicit) {
            buf_printf(describe(comparer, written, NULL), "is in the %s schema, but missing in the %s schema",
                       comparer->writer_age, comparer->reader_age);
            report(comparer, "MESSAGE_REMOVED");
        }
    }
    map_free(&read);
}

static void compare_messages(struct comparer *comparer, struct pair pair)
{
    if (!take_step(comparer) || map_put(&comparer->seen, &pair, sizeof pair, comparer))
        return;

    compare_oneofs(comparer, pair);
    compare_plain_fields(comparer, pair);
    compare_nested(comparer, pair);
}

static const struct proto_message *top_of(const struct schema *schema)
{
    return &((const struct proto_schema *)schema)->files.items[0]->top;
}

void proto_compare(struct schema_comparison *comparison)
{
    struct pair pair = {top_of(comparison->writer), top_of(comparison->reader)};
    struct comparer comparer = {.comparison = comparison,
                                .reader_age = comparison->reader_is_new ? "new" : "old",
                                .writer_age = comparison->reader_is_new ? "old" : "new"};

    if (!str_eq(pair.writer->full_name, pair.reader->full_name)) {
        buf_printf(&comparer.text,
                   "The package at path '#/' is '%.*s' in the %s schema, but '%.*s' in the %s schema",
                   STR_ARG(pair.reader->full_name), comparer.reader_age, STR_ARG(pair.writer->full_name),
                   comparer.writer_age);
        report(&comparer, "PACKAGE_CHANGED");
    }
    compare_nested(&comparer, pair);

    map_free(&comparer.seen);
    vec_free(&comparer.queue);
    buf_free(&comparer.text);
}
