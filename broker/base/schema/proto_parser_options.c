/* proto_parser_options.c - see proto_parser_options.h. */
#include "broker/base/schema/proto_parser_options.h"

enum { INDENTATION_PER_LEVEL = 8 }; /* Bytes, on a value's first and last line together. */

static void parse_value(struct proto_lexer *lexer, struct proto_value *value, int depth);

/* `depth` includes that of the messages around the option. Printing indents the value by up to twice that. */
static struct proto_value *add_value(struct proto_lexer *lexer, struct proto_values *list, int depth)
{
    struct proto_build *build = lexer->build;
    if (depth > SCHEMA_DEPTH_MAX)
        proto_fail_limit(build, lexer->line, "an option is nested more than %d levels deep",
                         SCHEMA_DEPTH_MAX);
    proto_charge(build, INDENTATION_PER_LEVEL * (size_t)depth);

    struct proto_value *value = proto_new(build->arena, proto_value);
    proto_push(build->arena, list, value);
    return value;
}

/* An extension, or the URL of the type in an Any. */
static struct str take_bracketed_name(struct proto_lexer *lexer)
{
    struct str name = proto_take_name(lexer, "the name of an extension");
    if (proto_accept(lexer, "/")) {
        struct str type = proto_take_name(lexer, "the name of a message");
        name = arena_printf(lexer->build->arena, "%.*s/%.*s", STR_ARG(name), STR_ARG(type));
    }

    proto_expect(lexer, "]");
    return name;
}

static void parse_members(struct proto_lexer *lexer, struct proto_value *value, const char *end, int depth)
{
    value->kind = PROTO_VALUE_MESSAGE;
    while (!proto_ends(lexer, end)) {
        struct proto_value *member = add_value(lexer, &value->items, depth + 1);
        member->is_extension = proto_accept(lexer, "[");
        member->name =
            member->is_extension ? take_bracketed_name(lexer) : proto_take_name(lexer, "the name of a field");

        if (!proto_sees(lexer, "{") && !proto_sees(lexer, "<") && !proto_sees(lexer, "["))
            proto_expect(lexer, ":");
        else
            proto_accept(lexer, ":");
        parse_value(lexer, member, depth + 1);

        if (!proto_accept(lexer, ","))
            proto_accept(lexer, ";");
    }
}

/* Printing makes a list of a repeated key, and the text must parse again. So only a list in a list is a
 * level. */
static void parse_list(struct proto_lexer *lexer, struct proto_value *value, int depth)
{
    value->kind = PROTO_VALUE_LIST;
    while (!proto_ends(lexer, "]")) {
        int item_depth = depth + proto_sees(lexer, "[");
        parse_value(lexer, add_value(lexer, &value->items, item_depth), item_depth);
        if (!proto_sees(lexer, "]"))
            proto_expect(lexer, ",");
    }
}

static void parse_number(struct proto_lexer *lexer, struct proto_value *value)
{
    bool is_negative = proto_accept(lexer, "-");
    double real = 0;
    if (!proto_read_real(lexer->text, &real)) {
        proto_fail_expected(lexer, "a value");
        return;
    }

    value->kind = PROTO_VALUE_NUMBER;
    value->text = arena_printf(lexer->build->arena, "%s%.*s", is_negative ? "-" : "", STR_ARG(lexer->text));
    proto_advance(lexer);
}

static void parse_value(struct proto_lexer *lexer, struct proto_value *value, int depth)
{
    if (proto_accept(lexer, "{")) {
        parse_members(lexer, value, "}", depth);
    } else if (proto_accept(lexer, "<")) {
        parse_members(lexer, value, ">", depth);
    } else if (proto_accept(lexer, "[")) {
        parse_list(lexer, value, depth);
    } else if (lexer->token == PROTO_TOKEN_STRING) {
        value->kind = PROTO_VALUE_STRING;
        value->text = proto_take_string(lexer);
    } else if (lexer->token == PROTO_TOKEN_WORD) {
        value->kind = PROTO_VALUE_WORD;
        value->text = proto_take_name(lexer, "a value");
    } else {
        parse_number(lexer, value);
    }
}

static struct proto_value *parse_assignment(struct proto_lexer *lexer, struct proto_values *list, int depth)
{
    struct proto_value *value = add_value(lexer, list, depth);
    value->is_extension = proto_accept(lexer, "(");
    if (value->is_extension) {
        value->name = proto_take_name(lexer, "the name of an option");
        proto_expect(lexer, ")");
    } else {
        value->name = proto_take_word(lexer, "the name of an option");
    }

    if (proto_accept(lexer, ".")) {
        value->kind = PROTO_VALUE_PATH;
        parse_assignment(lexer, &value->items, depth + 1);
    } else {
        proto_expect(lexer, "=");
        parse_value(lexer, value, depth);
    }
    return value;
}

void proto_parse_option(struct proto_lexer *lexer, enum proto_place place, const struct proto_message *scope,
                        struct proto_options **options)
{
    if (!*options)
        *options = proto_add_options(lexer->build, place, scope);

    parse_assignment(lexer, &(*options)->values, scope->depth);
    proto_expect(lexer, ";");
}

void proto_parse_bracketed(struct proto_lexer *lexer, enum proto_place place,
                           const struct proto_message *scope, struct proto_options **options)
{
    if (!proto_accept(lexer, "["))
        return;

    if (!*options)
        *options = proto_add_options(lexer->build, place, scope);
    while (!proto_ends(lexer, "]")) {
        parse_assignment(lexer, &(*options)->values, scope->depth);
        if (!proto_sees(lexer, "]"))
            proto_expect(lexer, ",");
    }
}

static bool is_standard(const struct proto_value *value, const char *name)
{
    return !value->is_extension && str_is(value->name, name);
}

bool proto_option_is(const struct proto_options *options, const char *name, const char *word)
{
    for (size_t i = options ? options->values.count : 0; i > 0; i--) {
        const struct proto_value *value = options->values.items[i - 1];
        if (is_standard(value, name))
            return value->kind == PROTO_VALUE_WORD && str_is(value->text, word);
    }
    return false;
}

void proto_parse_field_options(struct proto_lexer *lexer, struct proto_field *field)
{
    proto_parse_bracketed(lexer, PROTO_IN_FIELD, field->scope, &field->options);
    if (!field->options)
        return;

    struct proto_values *list = &field->options->values;
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        struct proto_value *value = list->items[i];
        if (is_standard(value, "default")) {
            field->default_value = value;
        } else if (is_standard(value, "json_name")) {
            field->has_json_name = true;
            field->json_name = value->text;
            if (value->kind != PROTO_VALUE_STRING)
                proto_fail(lexer->build, field->line, "json_name must be a string in quotes");
        } else {
            list->items[kept++] = value;
        }
    }
    list->count = kept;

    if (proto_option_is(field->options, "packed", "true"))
        field->packing = PROTO_PACKED;
    else if (proto_option_is(field->options, "packed", "false"))
        field->packing = PROTO_UNPACKED;
}
