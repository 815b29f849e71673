/*
 * proto_print.c - the stored and the normalized text of a Protobuf schema; see proto_steps.h.
 *
 * The layout is that of Confluent's stored texts, because a schema's GUID is a hash of its text. The
 * statements of one kind form a section, and a line break comes before each section. Messages never change
 * their order, because records name them by their indexes.
 */
#include "broker/base/schema/proto_printer.h"
#include "broker/base/schema/proto_steps.h"

#include "common/sort.h"

static void print_body(struct proto_printer *printer, const struct proto_message *message);

/* Everything is indented, except at the top level. */
static void begin_section(struct proto_printer *printer, size_t count, bool is_nested)
{
    proto_say(printer, count ? "\n" : "");
    printer->depth += is_nested;
}

static void end_section(struct proto_printer *printer, bool is_nested)
{
    printer->depth -= is_nested;
}

static void print_header(struct proto_printer *printer, const char *keyword, struct str name)
{
    proto_say(printer, keyword);
    proto_say_text(printer, name);
    proto_say(printer, " {");
}

static void print_options(struct proto_printer *printer, const struct proto_options *options, bool is_nested)
{
    struct proto_values values = proto_printed_options(printer, options);
    begin_section(printer, values.count, is_nested);
    proto_say_statements(printer, values);
    end_section(printer, is_nested);
}

static void print_name(struct proto_printer *printer, struct str written, const struct str *full)
{
    bool is_qualified = printer->is_normalizing && full;
    proto_say(printer, is_qualified ? "." : "");
    proto_say_text(printer, is_qualified ? *full : written);
}

static void print_message_name(struct proto_printer *printer, struct str written,
                               const struct proto_message *message)
{
    print_name(printer, written, message ? &message->full_name : NULL);
}

static void print_type(struct proto_printer *printer, const struct proto_field *field)
{
    if (field->enumeration)
        print_name(printer, field->type_name, &field->enumeration->full_name);
    else
        print_message_name(printer, field->type_name, field->message);
}

static bool is_printed_as_map(const struct proto_printer *printer, const struct proto_field *field)
{
    if (field->type != PROTO_MESSAGE)
        return false;

    bool is_written_as_map = field->message->is_implicit && field->message->has_map_entry_option;
    return is_written_as_map || (printer->is_normalizing && proto_is_map(field) && !field->extend);
}

static void print_field(struct proto_printer *printer, const struct proto_field *field)
{
    if (is_printed_as_map(printer, field)) {
        proto_say(printer, "map<");
        print_type(printer, proto_field_by_number(field->message, 1));
        proto_say(printer, ", ");
        print_type(printer, proto_field_by_number(field->message, 2));
        proto_say(printer, ">");
    } else {
        proto_say(printer, proto_label_name(field->label));
        proto_say(printer, field->label ? " " : "");
        if (field->type == PROTO_GROUP)
            proto_say(printer, "group");
        else
            print_type(printer, field);
    }

    proto_say(printer, " ");
    proto_say_text(printer, field->type == PROTO_GROUP ? field->message->name : field->name);
    proto_say(printer, " = ");
    proto_say_number(printer, field->number);
    proto_say_bracketed(printer, proto_printed_field_options(printer, field));

    proto_say(printer, field->type == PROTO_GROUP ? " {" : ";\n");
    if (field->type == PROTO_GROUP)
        print_body(printer, field->message);
}

enum field_filter { ALL_FIELDS, PLAIN_FIELDS, GROUP_FIELDS };

static void print_fields(struct proto_printer *printer, const struct proto_fields *all,
                         const struct proto_oneof *oneof, enum field_filter filter)
{
    struct proto_fields fields = {0};
    for (size_t i = 0; i < all->count; i++) {
        bool passes =
            filter == ALL_FIELDS || (all->items[i]->type == PROTO_GROUP) == (filter == GROUP_FIELDS);
        if (passes && all->items[i]->oneof == oneof)
            proto_push(&printer->arena, &fields, all->items[i]);
    }
    if (printer->is_normalizing)
        proto_sort(&printer->arena, &fields, proto_fields_by_number);

    begin_section(printer, fields.count, true);
    for (size_t i = 0; i < fields.count; i++)
        print_field(printer, fields.items[i]);
    end_section(printer, true);
}

static int oneofs_by_number(const void *a, const void *b)
{
    return compare_ints(((const struct proto_oneof *)a)->lowest_number,
                        ((const struct proto_oneof *)b)->lowest_number);
}

static void print_oneofs(struct proto_printer *printer, struct proto_oneofs oneofs)
{
    if (printer->is_normalizing)
        proto_sort(&printer->arena, &oneofs, oneofs_by_number);

    begin_section(printer, oneofs.count, true);
    for (size_t i = 0; i < oneofs.count; i++) {
        const struct proto_oneof *oneof = oneofs.items[i];
        print_header(printer, "oneof ", oneof->name);
        print_options(printer, oneof->options, true);
        print_fields(printer, &oneof->fields, oneof, PLAIN_FIELDS);
        print_fields(printer, &oneof->fields, oneof, GROUP_FIELDS);
        proto_say(printer, "}\n");
    }
    end_section(printer, true);
}

static int ranges_in_order(const void *left, const void *right)
{
    const struct proto_range *a = left, *b = right;
    if (a->is_name != b->is_name)
        return a->is_name - b->is_name;
    return a->is_name ? str_cmp(a->name, b->name) : compare_ints(a->first, b->first);
}

static void print_range(struct proto_printer *printer, const struct proto_range *range, int32_t max)
{
    if (range->is_name) {
        proto_say_quoted(printer, range->name);
        return;
    }

    proto_say_number(printer, range->first);
    if (!range->is_span || (printer->is_normalizing && range->first == range->last))
        return;

    proto_say(printer, range->last == max ? " to max" : " to ");
    if (range->last != max)
        proto_say_number(printer, range->last);
}

static void print_ranges(struct proto_printer *printer, const char *keyword, struct proto_ranges ranges,
                         int32_t max)
{
    if (printer->is_normalizing)
        proto_sort(&printer->arena, &ranges, ranges_in_order);

    begin_section(printer, ranges.count, true);
    for (size_t i = 0; i < ranges.count; i++) {
        const struct proto_range *range = ranges.items[i];
        proto_say(printer, printer->is_normalizing || range->starts_statement ? keyword : ", ");
        print_range(printer, range, max);

        if (printer->is_normalizing || i + 1 == ranges.count || ranges.items[i + 1]->starts_statement) {
            proto_say_bracketed(printer, proto_printed_options(printer, range->options));
            proto_say(printer, ";\n");
        }
    }
    end_section(printer, true);
}

static void print_extends(struct proto_printer *printer, const struct proto_message *scope)
{
    struct proto_extends extends = scope->extends;
    if (printer->is_normalizing || scope->file->is_descriptor)
        extends = proto_merge_extends(&printer->arena, extends);

    begin_section(printer, extends.count, scope->parent);
    for (size_t i = 0; i < extends.count; i++) {
        proto_say(printer, "extend ");
        print_message_name(printer, extends.items[i]->name, extends.items[i]->message);
        proto_say(printer, " {");
        print_fields(printer, &extends.items[i]->fields, NULL, ALL_FIELDS);
        proto_say(printer, "}\n");
    }
    end_section(printer, scope->parent);
}

static int constants_in_order(const void *left, const void *right)
{
    const struct proto_constant *a = left, *b = right;
    return a->number != b->number ? compare_ints(a->number, b->number) : str_cmp(a->name, b->name);
}

static void print_enum(struct proto_printer *printer, const struct proto_enum *enumeration)
{
    struct proto_values options = proto_printed_options(printer, enumeration->options);
    struct proto_constants constants = enumeration->constants;
    if (printer->is_normalizing)
        proto_sort(&printer->arena, &constants, constants_in_order);

    print_header(printer, "enum ", enumeration->name);
    print_ranges(printer, "reserved ", enumeration->reserved, INT32_MAX);
    begin_section(printer, enumeration->reserved.count ? 0 : options.count + constants.count, true);
    proto_say_statements(printer, options);

    for (size_t i = 0; i < constants.count; i++) {
        proto_say_text(printer, constants.items[i]->name);
        proto_say(printer, " = ");
        proto_say_number(printer, constants.items[i]->number);
        proto_say_bracketed(printer, proto_printed_options(printer, constants.items[i]->options));
        proto_say(printer, ";\n");
    }
    end_section(printer, true);
    proto_say(printer, "}\n");
}

static void print_types(struct proto_printer *printer, const struct proto_message *scope)
{
    struct proto_messages messages = {0};
    for (size_t i = 0; i < scope->messages.count; i++) {
        struct proto_message *message = scope->messages.items[i];
        if (!message->is_implicit && !(printer->is_normalizing && message->is_map_entry))
            proto_push(&printer->arena, &messages, message);
    }

    begin_section(printer, messages.count + scope->enums.count, scope->parent);
    for (size_t i = 0; i < messages.count; i++) {
        print_header(printer, "message ", messages.items[i]->name);
        print_body(printer, messages.items[i]);
    }
    for (size_t i = 0; i < scope->enums.count; i++)
        print_enum(printer, scope->enums.items[i]);
    end_section(printer, scope->parent);
}

static void print_body(struct proto_printer *printer, const struct proto_message *message)
{
    print_ranges(printer, "reserved ", message->reserved, PROTO_NUMBER_MAX);
    print_options(printer, message->options, true);
    print_fields(printer, &message->fields, NULL, PLAIN_FIELDS);
    print_oneofs(printer, message->oneofs);
    print_fields(printer, &message->fields, NULL, GROUP_FIELDS);
    print_ranges(printer, "extensions ", message->extension_ranges, PROTO_NUMBER_MAX);
    print_extends(printer, message);
    print_types(printer, message);
    proto_say(printer, "}\n");
}

static void print_method_side(struct proto_printer *printer, const struct proto_method_side *side)
{
    proto_say(printer, side->is_stream ? " (stream " : " (");
    print_message_name(printer, side->type_name, side->message);
    proto_say(printer, ")");
}

static void print_method(struct proto_printer *printer, const struct proto_method *method)
{
    proto_say(printer, "rpc ");
    proto_say_text(printer, method->name);
    print_method_side(printer, &method->request);
    proto_say(printer, " returns");
    print_method_side(printer, &method->response);

    struct proto_values options = proto_printed_options(printer, method->options);
    proto_say(printer, options.count ? " {" : "");
    begin_section(printer, options.count, true);
    proto_say_statements(printer, options);
    end_section(printer, true);
    proto_say(printer, options.count ? "};\n" : ";\n");
}

static void print_service(struct proto_printer *printer, const struct proto_service *service)
{
    print_header(printer, "service ", service->name);
    print_options(printer, service->options, true);

    begin_section(printer, service->methods.count, true);
    for (size_t i = 0; i < service->methods.count; i++)
        print_method(printer, service->methods.items[i]);
    end_section(printer, true);
    proto_say(printer, "}\n");
}

static int imports_by_kind(const void *a, const void *b)
{
    return compare_ints(((const struct proto_import *)a)->kind, ((const struct proto_import *)b)->kind);
}

static int imports_by_path(const void *a, const void *b)
{
    int order = imports_by_kind(a, b);
    return order ? order
                 : str_cmp(((const struct proto_import *)a)->path, ((const struct proto_import *)b)->path);
}

static void print_imports(struct proto_printer *printer, struct proto_imports imports)
{
    static const char *const KEYWORDS[PROTO_IMPORT_KINDS] = {"import ", "import public ", "import weak "};

    proto_sort(&printer->arena, &imports, printer->is_normalizing ? imports_by_path : imports_by_kind);
    begin_section(printer, imports.count, false);
    for (size_t i = 0; i < imports.count; i++) {
        if (printer->is_normalizing && i && !imports_by_path(imports.items[i - 1], imports.items[i]))
            continue;

        proto_say(printer, KEYWORDS[imports.items[i]->kind]);
        proto_say_quoted(printer, imports.items[i]->path);
        proto_say(printer, ";\n");
    }
}

void proto_print(const struct proto_schema *schema, enum schema_form form, struct buf *out)
{
    const struct proto_file *file = schema->files.items[0];
    struct proto_printer printer = {
        .out = out, .is_normalizing = form == SCHEMA_FORM_NORMALIZED, .codec = {.schema = schema}};

    /* A descriptor does not say whether its proto2 file had a syntax statement. */
    if (file->syntax == PROTO_SYNTAX_3)
        proto_say(&printer, "syntax = \"proto3\";\n");
    else if (file->syntax == PROTO_SYNTAX_2 && !printer.is_normalizing)
        proto_say(&printer, "syntax = \"proto2\";\n");
    if (file->top.full_name.size)
        buf_printf(out, "package %.*s;\n", STR_ARG(file->top.full_name));

    print_imports(&printer, file->imports);
    print_options(&printer, file->top.options, false);
    print_types(&printer, &file->top);
    print_extends(&printer, &file->top);
    begin_section(&printer, file->services.count, false);
    for (size_t i = 0; i < file->services.count; i++)
        print_service(&printer, file->services.items[i]);

    proto_codec_deinit(&printer.codec);
    arena_free(&printer.arena);
}
