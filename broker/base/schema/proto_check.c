/*
 * proto_check.c - the rules for a new Protobuf schema; see proto_steps.h.
 *
 * They refuse what makes a record ambiguous, and what no Protobuf library can load. Confluent accepts much
 * that protoc refuses, such as an enum that does not begin with 0, so rules of style are not checked.
 */
#include "broker/base/schema/proto_steps.h"

#include "broker/base/schema/proto_options.h"
#include "common/sort.h"

/* Tells for rising numbers whether they are reserved. */
struct sweep {
    struct proto_ranges ranges;
    size_t next;
    int64_t reserved_to;
};

static int ranges_by_first(const void *a, const void *b)
{
    return compare_ints(((const struct proto_range *)a)->first, ((const struct proto_range *)b)->first);
}

static struct sweep sweep_of(struct arena *arena, struct proto_ranges ranges)
{
    proto_sort(arena, &ranges, ranges_by_first);
    return (struct sweep){ranges, 0, INT64_MIN};
}

static bool is_reserved(struct sweep *sweep, int32_t number)
{
    for (; sweep->next < sweep->ranges.count && sweep->ranges.items[sweep->next]->first <= number;
         sweep->next++) {
        const struct proto_range *range = sweep->ranges.items[sweep->next];
        if (!range->is_name && range->last > sweep->reserved_to)
            sweep->reserved_to = range->last;
    }
    return number <= sweep->reserved_to;
}

/* The normalized text has no entry messages, so only a map may name one. */
static void check_not_entry(struct proto_build *build, const struct proto_message *message, int line)
{
    if (message && message->has_map_entry_option)
        proto_fail(build, line,
                   "%.*s has the option map_entry, so it can only be the type of a repeated field",
                   STR_ARG(message->full_name));
}

static void check_field(struct proto_build *build, const struct proto_message *message,
                        const struct proto_field *field)
{
    if (field->number < 1 || field->number > PROTO_NUMBER_MAX)
        proto_fail(build, field->line, "the field %.*s has the number %d, which must be from 1 to %d",
                   STR_ARG(field->name), field->number, PROTO_NUMBER_MAX);

    const struct proto_field *first = proto_field_by_number(message, field->number);
    if (first != field)
        proto_fail(build, field->line, "the fields %.*s and %.*s of %.*s have the same number %d",
                   STR_ARG(first->name), STR_ARG(field->name), STR_ARG(message->full_name), field->number);
    if (proto_field_by_key(message, field->key) != field)
        proto_fail(build, field->line, "%.*s has two fields named %.*s", STR_ARG(message->full_name),
                   STR_ARG(field->name));

    if (field->extend || !proto_is_map(field))
        check_not_entry(build, field->message, field->line);

    bool needs_valid_default = field->default_value && build->file->syntax != PROTO_SYNTAX_3;
    if (needs_valid_default && !proto_normal_default(field, build->arena))
        proto_fail(build, field->line, "the default of the field %.*s does not fit its type",
                   STR_ARG(field->name));
}

static void check_reserved_fields(struct proto_build *build, const struct proto_message *message)
{
    struct sweep sweep = sweep_of(build->arena, message->reserved);
    for (size_t i = 0; i < message->by_number.count; i++) {
        const struct proto_field *field = message->by_number.items[i];
        if (!field->extend && is_reserved(&sweep, field->number))
            proto_fail(build, field->line, "the field %.*s has the reserved number %d", STR_ARG(field->name),
                       field->number);
    }

    for (size_t i = 0; i < message->reserved.count; i++) {
        const struct proto_range *range = message->reserved.items[i];
        const struct proto_field *field = range->is_name ? proto_field_by_key(message, range->name) : NULL;
        if (field)
            proto_fail(build, field->line, "the field %.*s has a reserved name", STR_ARG(field->name));
    }
}

static void check_enum(struct proto_build *build, const struct proto_enum *enumeration)
{
    if (!enumeration->constants.count)
        proto_fail(build, enumeration->line, "the enum %.*s has no values", STR_ARG(enumeration->full_name));

    struct sweep sweep = sweep_of(build->arena, enumeration->reserved);
    for (size_t i = 0; i < enumeration->by_number.count; i++) {
        const struct proto_constant *constant = enumeration->by_number.items[i];
        if (proto_constant_by_name(enumeration, constant->name) != constant)
            proto_fail(build, constant->line, "the enum %.*s has two values named %.*s",
                       STR_ARG(enumeration->full_name), STR_ARG(constant->name));
        if (is_reserved(&sweep, constant->number))
            proto_fail(build, constant->line, "the enum value %.*s has the reserved number %d",
                       STR_ARG(constant->name), constant->number);
    }

    for (size_t i = 0; i < enumeration->reserved.count; i++) {
        const struct proto_range *range = enumeration->reserved.items[i];
        const struct proto_constant *constant =
            range->is_name ? proto_constant_by_name(enumeration, range->name) : NULL;
        if (constant)
            proto_fail(build, constant->line, "the enum value %.*s has a reserved name",
                       STR_ARG(constant->name));
    }
}

static void check_oneofs(struct proto_build *build, const struct proto_message *message)
{
    struct map names = {0};
    for (size_t i = 0; i < message->oneofs.count; i++) {
        struct proto_oneof *oneof = message->oneofs.items[i];
        if (!oneof->fields.count)
            proto_fail(build, oneof->line, "the oneof %.*s has no fields", STR_ARG(oneof->name));
        if (map_put_str(&names, oneof->name, oneof))
            proto_fail(build, oneof->line, "%.*s has two oneofs named %.*s", STR_ARG(message->full_name),
                       STR_ARG(oneof->name));
    }
    map_free(&names);
}

static void check_scope(struct proto_build *build, const struct proto_message *scope)
{
    for (size_t i = 0; i < scope->fields.count; i++)
        check_field(build, scope, scope->fields.items[i]);
    check_reserved_fields(build, scope);
    check_oneofs(build, scope);

    for (size_t i = 0; i < scope->enums.count; i++)
        check_enum(build, scope->enums.items[i]);

    for (size_t i = 0; i < scope->extends.count; i++) {
        const struct proto_extend *extend = scope->extends.items[i];
        check_not_entry(build, extend->message, extend->line);
        for (size_t j = 0; j < extend->fields.count; j++)
            check_field(build, extend->message, extend->fields.items[j]);
    }

    if (scope->has_map_entry_option && !scope->is_map_entry)
        proto_fail(build, scope->line,
                   "%.*s has the option map_entry, so it must have only the fields key = 1 and value = 2",
                   STR_ARG(scope->full_name));
}

void proto_check(struct proto_build *build)
{
    const struct proto_file *file = build->schema->files.items[0];

    /* Nested messages come first, because a wrong entry message also makes the field of its map wrong. */
    for (size_t i = file->scopes.count; !build->err && i > 0; i--)
        check_scope(build, file->scopes.items[i - 1]);

    for (size_t i = 0; !build->err && i < file->services.count; i++) {
        const struct proto_methods *methods = &file->services.items[i]->methods;
        for (size_t j = 0; j < methods->count; j++) {
            check_not_entry(build, methods->items[j]->request.message, methods->items[j]->line);
            check_not_entry(build, methods->items[j]->response.message, methods->items[j]->line);
        }
    }
}
