/*
 * proto_parser.c - reads the text of a .proto file; see proto_steps.h.
 *
 * It descends recursively, and proto_add_message() limits the depth. Comments are not kept.
 */
#include "broker/base/schema/proto_parser_options.h"
#include "broker/base/schema/proto_steps.h"

#include "common/utf8.h"

enum { QUOTED_MAX = 40 };

/* Where a field is declared. At most one of `oneof` and `extend` is set. */
struct field_place {
    struct proto_message *scope;
    struct proto_oneof *oneof;
    struct proto_extend *extend;
};

static void parse_message_body(struct proto_lexer *lexer, struct proto_message *message);

static bool is_proto3(const struct proto_lexer *lexer)
{
    return lexer->build->file->syntax == PROTO_SYNTAX_3;
}

static struct proto_field *add_field(struct proto_lexer *lexer, struct field_place place)
{
    struct arena *arena = lexer->build->arena;
    struct proto_field *field = proto_new(arena, proto_field);
    *field = (struct proto_field){
        .line = lexer->line, .scope = place.scope, .oneof = place.oneof, .extend = place.extend};

    struct proto_fields *list = place.extend ? &place.extend->fields : &place.scope->fields;
    proto_push(arena, list, field);
    if (place.oneof)
        proto_push(arena, &place.oneof->fields, field);
    return field;
}

static void parse_type(struct proto_lexer *lexer, struct proto_field *field)
{
    field->type_name = proto_take_name(lexer, "the type of a field");
    field->type = proto_scalar_type(field->type_name);
}

static void parse_name_and_number(struct proto_lexer *lexer, struct proto_field *field)
{
    field->name = proto_take_word(lexer, "the name of a field");
    proto_expect(lexer, "=");
    field->number = proto_take_int32(lexer, "the number of a field");
    proto_parse_field_options(lexer, field);
}

static struct proto_field *parse_entry_field(struct proto_lexer *lexer, struct proto_message *entry,
                                             struct str name)
{
    struct proto_field *field = add_field(lexer, (struct field_place){.scope = entry});
    field->name = name;
    field->number = (int32_t)entry->fields.count;
    parse_type(lexer, field);
    return field;
}

static struct str entry_name(struct arena *arena, struct str field_name)
{
    struct str capitalized = proto_camel_case(arena, arena_printf(arena, "_%.*s", STR_ARG(field_name)));
    return arena_printf(arena, "%.*sEntry", STR_ARG(capitalized));
}

static void parse_map(struct proto_lexer *lexer, struct proto_field *field)
{
    struct proto_build *build = lexer->build;
    if (field->label || field->oneof || field->extend)
        proto_fail(build, field->line, "a map cannot have a label, be in a oneof, or be an extension");

    struct proto_message *entry = proto_add_message(build, field->scope, field->line);
    entry->is_implicit = entry->has_map_entry_option = true;
    field->type = PROTO_MESSAGE;
    field->message = entry;
    field->is_repeated = true;

    proto_expect(lexer, "map");
    proto_expect(lexer, "<");
    const struct proto_field *key = parse_entry_field(lexer, entry, STR("key"));
    if (!proto_is_map_key(key->type) && proto_is_strict(build))
        proto_fail(build, field->line, "the key of a map must be an integer, a bool or a string, not %.*s",
                   STR_ARG(key->type_name));

    proto_expect(lexer, ",");
    parse_entry_field(lexer, entry, STR("value"));
    proto_expect(lexer, ">");

    parse_name_and_number(lexer, field);
    proto_expect(lexer, ";");
    entry->name = entry_name(build->arena, field->name);
}

static void parse_group(struct proto_lexer *lexer, struct proto_field *field)
{
    if (is_proto3(lexer))
        proto_fail(lexer->build, field->line, "proto3 has no groups; use a nested message");

    parse_name_and_number(lexer, field);
    field->type = PROTO_GROUP;
    field->message = proto_add_message(lexer->build, field->scope, field->line);
    field->message->is_implicit = true;
    field->message->name = field->name;
    field->name = proto_lower_case(lexer->build->arena, field->name);
    parse_message_body(lexer, field->message);
}

static void check_label(struct proto_lexer *lexer, const struct proto_field *field)
{
    struct proto_build *build = lexer->build;
    if (field->oneof && field->label)
        proto_fail(build, field->line, "a field in a oneof cannot be %s", proto_label_name(field->label));
    if (!proto_is_strict(build))
        return;

    if (is_proto3(lexer) && field->label == PROTO_REQUIRED)
        proto_fail(build, field->line, "proto3 has no required fields");
    if (!is_proto3(lexer) && !field->label && !field->oneof)
        proto_fail_expected(lexer, build->file->syntax ? "optional, required or repeated"
                                                       : "optional, required or repeated (the file does not "
                                                         "begin with syntax = \"proto3\";)");
}

static void parse_field(struct proto_lexer *lexer, struct field_place place)
{
    struct proto_field *field = add_field(lexer, place);
    for (int label = PROTO_OPTIONAL; !field->label && label <= PROTO_REPEATED; label++) {
        if (proto_accept(lexer, proto_label_name((enum proto_label)label)))
            field->label = (enum proto_label)label;
    }
    field->is_repeated = field->label == PROTO_REPEATED;

    if (proto_sees_pair(lexer, "map", '<')) {
        parse_map(lexer, field);
        return;
    }

    check_label(lexer, field);
    if (!proto_sees_pair(lexer, "group", '.') && proto_accept(lexer, "group")) {
        parse_group(lexer, field);
        return;
    }

    parse_type(lexer, field);
    parse_name_and_number(lexer, field);
    proto_expect(lexer, ";");
}

static void parse_oneof(struct proto_lexer *lexer, struct proto_message *message)
{
    struct proto_oneof *oneof = proto_new(lexer->build->arena, proto_oneof);
    proto_push(lexer->build->arena, &message->oneofs, oneof);
    oneof->line = lexer->line;
    oneof->name = proto_take_word(lexer, "the name of a oneof");

    proto_expect(lexer, "{");
    while (!proto_ends(lexer, "}")) {
        if (proto_accept(lexer, "option"))
            proto_parse_option(lexer, PROTO_IN_ONEOF, message, &oneof->options);
        else if (!proto_accept(lexer, ";"))
            parse_field(lexer, (struct field_place){.scope = message, .oneof = oneof});
    }
}

static void parse_extend(struct proto_lexer *lexer, struct proto_message *scope)
{
    struct proto_extend *extend = proto_new(lexer->build->arena, proto_extend);
    proto_push(lexer->build->arena, &scope->extends, extend);
    extend->line = lexer->line;
    extend->name = proto_take_name(lexer, "the name of a message");

    proto_expect(lexer, "{");
    while (!proto_ends(lexer, "}")) {
        if (!proto_accept(lexer, ";"))
            parse_field(lexer, (struct field_place){.scope = scope, .extend = extend});
    }
}

/* `max` is what the word of that name stands for. */
static void parse_span(struct proto_lexer *lexer, struct proto_range *range, int32_t max)
{
    int line = lexer->line;
    range->first = range->last = proto_take_int32(lexer, "a number");
    range->is_span = proto_accept(lexer, "to");
    if (range->is_span)
        range->last = proto_accept(lexer, "max") ? max : proto_take_int32(lexer, "a number or max");

    if (range->last > max)
        range->last = max;
    if (range->first > range->last && (!range->is_span || proto_is_strict(lexer->build)))
        proto_fail(lexer->build, line, "the range from %d is empty, or beyond %d", range->first, max);
}

static struct proto_range *add_range(struct proto_lexer *lexer, struct proto_ranges *list, size_t first)
{
    struct proto_range *range = proto_new(lexer->build->arena, proto_range);
    range->starts_statement = list->count == first;
    proto_push(lexer->build->arena, list, range);
    return range;
}

static void parse_reserved(struct proto_lexer *lexer, struct proto_ranges *list, int32_t max)
{
    size_t first = list->count;
    do {
        struct proto_range *range = add_range(lexer, list, first);
        range->is_name = lexer->token == PROTO_TOKEN_STRING;
        if (range->is_name)
            range->name = proto_take_string(lexer);
        else
            parse_span(lexer, range, max);
    } while (proto_accept(lexer, ","));
    proto_expect(lexer, ";");
}

static void parse_extension_ranges(struct proto_lexer *lexer, struct proto_message *message)
{
    struct proto_build *build = lexer->build;
    struct proto_ranges *list = &message->extension_ranges;
    size_t first = list->count;
    do
        parse_span(lexer, add_range(lexer, list, first), PROTO_NUMBER_MAX);
    while (proto_accept(lexer, ","));

    int32_t start = lexer->pos;
    struct proto_options *options = NULL;
    proto_parse_bracketed(lexer, PROTO_IN_RANGE, message, &options);

    /* The normalized text and the descriptor repeat the options for each range. */
    for (size_t i = first; options && i < list->count; i++) {
        list->items[i]->options = options;
        if (i > first)
            proto_charge(build, (size_t)(lexer->pos - start) * PROTO_NAME_MAX);
    }
    proto_expect(lexer, ";");
}

static void parse_constant(struct proto_lexer *lexer, const struct proto_message *scope,
                           struct proto_enum *enumeration)
{
    struct proto_constant *constant = proto_new(lexer->build->arena, proto_constant);
    proto_push(lexer->build->arena, &enumeration->constants, constant);
    constant->line = lexer->line;
    constant->name = proto_take_word(lexer, "the name of an enum value");

    proto_expect(lexer, "=");
    constant->number = proto_take_int32(lexer, "the number of an enum value");
    proto_parse_bracketed(lexer, PROTO_IN_CONSTANT, scope, &constant->options);
    proto_expect(lexer, ";");
}

/* A value of an enum may have the name of a keyword. */
static bool accept_enum_keyword(struct proto_lexer *lexer, const char *word)
{
    return !proto_sees_pair(lexer, word, '=') && proto_accept(lexer, word);
}

static void parse_enum(struct proto_lexer *lexer, struct proto_message *scope)
{
    struct proto_enum *enumeration = proto_new(lexer->build->arena, proto_enum);
    proto_push(lexer->build->arena, &scope->enums, enumeration);
    enumeration->line = lexer->line;
    enumeration->name = proto_take_word(lexer, "the name of an enum");

    proto_expect(lexer, "{");
    while (!proto_ends(lexer, "}")) {
        if (accept_enum_keyword(lexer, "option"))
            proto_parse_option(lexer, PROTO_IN_ENUM, scope, &enumeration->options);
        else if (accept_enum_keyword(lexer, "reserved"))
            parse_reserved(lexer, &enumeration->reserved, INT32_MAX);
        else if (!proto_accept(lexer, ";"))
            parse_constant(lexer, scope, enumeration);
    }
}

/* The statements that both a file and a message can have. false: the next one is none of them. */
static bool parse_declaration(struct proto_lexer *lexer, struct proto_message *scope)
{
    if (proto_accept(lexer, "message")) {
        struct proto_message *message = proto_add_message(lexer->build, scope, lexer->line);
        message->name = proto_take_word(lexer, "the name of a message");
        parse_message_body(lexer, message);
        message->has_map_entry_option = proto_option_is(message->options, "map_entry", "true");
    } else if (proto_accept(lexer, "enum")) {
        parse_enum(lexer, scope);
    } else if (proto_accept(lexer, "extend")) {
        parse_extend(lexer, scope);
    } else if (proto_accept(lexer, "option")) {
        proto_parse_option(lexer, scope->parent ? PROTO_IN_MESSAGE : PROTO_IN_FILE, scope, &scope->options);
    } else {
        return proto_accept(lexer, ";");
    }
    return true;
}

static void parse_message_body(struct proto_lexer *lexer, struct proto_message *message)
{
    proto_expect(lexer, "{");
    while (!proto_ends(lexer, "}")) {
        if (proto_accept(lexer, "oneof"))
            parse_oneof(lexer, message);
        else if (proto_accept(lexer, "reserved"))
            parse_reserved(lexer, &message->reserved, PROTO_NUMBER_MAX);
        else if (proto_accept(lexer, "extensions"))
            parse_extension_ranges(lexer, message);
        else if (!parse_declaration(lexer, message))
            parse_field(lexer, (struct field_place){.scope = message});
    }
}

static void parse_method_side(struct proto_lexer *lexer, struct proto_method_side *side)
{
    proto_expect(lexer, "(");
    side->is_stream = proto_accept(lexer, "stream");
    side->type_name = proto_take_name(lexer, "the name of a message");
    proto_expect(lexer, ")");
}

static void parse_method(struct proto_lexer *lexer, struct proto_service *service)
{
    struct proto_build *build = lexer->build;
    struct proto_method *method = proto_new(build->arena, proto_method);
    proto_push(build->arena, &service->methods, method);
    method->line = lexer->line;

    proto_expect(lexer, "rpc");
    method->name = proto_take_word(lexer, "the name of a method");
    parse_method_side(lexer, &method->request);
    proto_expect(lexer, "returns");
    parse_method_side(lexer, &method->response);
    if (!proto_accept(lexer, "{")) {
        proto_expect(lexer, ";");
        return;
    }

    while (!proto_ends(lexer, "}")) {
        if (proto_accept(lexer, ";"))
            continue;
        proto_expect(lexer, "option");
        proto_parse_option(lexer, PROTO_IN_METHOD, &build->file->top, &method->options);
    }
}

static void parse_service(struct proto_lexer *lexer, struct proto_file *file)
{
    struct proto_service *service = proto_new(lexer->build->arena, proto_service);
    proto_push(lexer->build->arena, &file->services, service);
    service->name = proto_take_word(lexer, "the name of a service");

    proto_expect(lexer, "{");
    while (!proto_ends(lexer, "}")) {
        if (proto_accept(lexer, "option"))
            proto_parse_option(lexer, PROTO_IN_SERVICE, &file->top, &service->options);
        else if (!proto_accept(lexer, ";"))
            parse_method(lexer, service);
    }
}

static void parse_import(struct proto_lexer *lexer, struct proto_file *file)
{
    struct proto_import *import = proto_new(lexer->build->arena, proto_import);
    proto_push(lexer->build->arena, &file->imports, import);
    if (proto_accept(lexer, "public"))
        import->kind = PROTO_IMPORT_PUBLIC;
    else if (proto_accept(lexer, "weak"))
        import->kind = PROTO_IMPORT_WEAK;

    import->path = proto_take_string(lexer);
    proto_expect(lexer, ";");
}

static void parse_package(struct proto_lexer *lexer, struct proto_file *file)
{
    if (file->top.full_name.size)
        proto_fail(lexer->build, lexer->line, "the file has more than one package");
    if (proto_sees(lexer, "."))
        proto_fail_expected(lexer, "the name of a package");

    file->top.full_name = proto_take_name(lexer, "the name of a package");
    proto_expect(lexer, ";");
}

static void parse_syntax(struct proto_lexer *lexer, struct proto_file *file)
{
    int line = lexer->line;
    if (proto_sees(lexer, "edition"))
        proto_fail(lexer->build, line, "editions are not supported; use syntax = \"proto3\" or \"proto2\"");
    if (!proto_accept(lexer, "syntax"))
        return;

    proto_expect(lexer, "=");
    struct str syntax = proto_take_string(lexer);
    file->syntax = str_is(syntax, "proto3") ? PROTO_SYNTAX_3 : PROTO_SYNTAX_2;
    if (!str_is(syntax, "proto3") && !str_is(syntax, "proto2"))
        proto_fail(lexer->build, line, "the syntax must be \"proto3\" or \"proto2\", not \"%.*s\"",
                   STR_ARG(utf8_front(syntax, QUOTED_MAX)));
    proto_expect(lexer, ";");
}

void proto_parse_text(struct proto_build *build, struct str text)
{
    struct proto_file *file = build->file;
    struct proto_lexer lexer;
    proto_lexer_init(&lexer, build, text);
    parse_syntax(&lexer, file);

    while (!build->err && lexer.token != PROTO_TOKEN_END) {
        if (proto_accept(&lexer, "package"))
            parse_package(&lexer, file);
        else if (proto_accept(&lexer, "import"))
            parse_import(&lexer, file);
        else if (proto_accept(&lexer, "service"))
            parse_service(&lexer, file);
        else if (proto_sees(&lexer, "syntax"))
            proto_fail(build, lexer.line, "syntax must be the first statement of the file");
        else if (!parse_declaration(&lexer, &file->top))
            proto_fail_expected(&lexer, "message, enum, import, package, option, extend or service");
    }
    proto_lexer_deinit(&lexer);
}
