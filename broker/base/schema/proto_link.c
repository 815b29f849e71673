/*
 * proto_link.c - resolves the names of a Protobuf schema; see proto_steps.h.
 *
 * A name is looked up from the innermost scope outwards. As on Confluent, it may be in any reference or
 * built-in file, imported or not. It works through the flat lists of each file, so only option values need
 * recursion.
 */
#include "broker/base/schema/proto_steps.h"

#include "broker/base/schema/proto_options.h"
#include "broker/base/schema/proto_wire.h"
#include "common/sort.h"
#include "common/utf8.h"

enum { SEARCHED_MAX = 256 * 1024 * 1024, QUOTED_MAX = 200 };

struct linker {
    struct proto_build *build;
    struct buf name;
    size_t searched; /* Bytes of all names that were tried. */
    bool has_builtins;
};

/* At most one member is set. */
struct symbol {
    struct proto_message *message;
    struct proto_enum *enumeration;
    struct proto_field *extension;
};

enum wanted { WANTS_TYPE, WANTS_MESSAGE, WANTS_EXTENSION };

static struct str full_name(struct proto_build *build, const struct proto_message *scope, struct str name,
                            int line)
{
    if (scope->full_name.size + (scope->full_name.size > 0) + name.size > PROTO_NAME_MAX)
        proto_fail_limit(build, line, "a full name has more than %d bytes", PROTO_NAME_MAX);
    if (!proto_charge(build, (size_t)scope->full_name.size + (size_t)name.size) || !scope->full_name.size)
        return name;
    return arena_printf(build->arena, "%.*s.%.*s", STR_ARG(scope->full_name), STR_ARG(name));
}

static void declare(struct proto_build *build, struct map *map, struct str name, void *declaration, int line)
{
    const struct proto_schema *schema = build->schema;
    if (!map_get_str(&schema->messages, name) && !map_get_str(&schema->enums, name) &&
        !map_get_str(&schema->extensions, name))
        map_put_str(map, name, declaration);
    else if (proto_is_strict(build))
        proto_fail(build, line, "%.*s is defined twice", STR_ARG(name));
}

static void declare_extensions(struct proto_build *build, const struct proto_extend *extend)
{
    for (size_t i = 0; !build->err && i < extend->fields.count; i++) {
        struct proto_field *field = extend->fields.items[i];
        struct str name = full_name(build, field->scope, field->name, field->line);
        field->key = arena_printf(build->arena, "[%.*s]", STR_ARG(name));
        declare(build, &build->schema->extensions, name, field, field->line);
    }
}

void proto_declare(struct proto_build *build)
{
    struct proto_schema *schema = build->schema;
    for (size_t i = 0; !build->err && i < build->file->scopes.count; i++) {
        struct proto_message *scope = build->file->scopes.items[i];
        if (scope->parent)
            scope->full_name = full_name(build, scope->parent, scope->name, scope->line);
        if (scope->parent && !(scope->is_implicit && scope->has_map_entry_option))
            declare(build, &schema->messages, scope->full_name, scope, scope->line);

        for (size_t j = 0; !build->err && j < scope->enums.count; j++) {
            struct proto_enum *enumeration = scope->enums.items[j];
            enumeration->full_name = full_name(build, scope, enumeration->name, enumeration->line);
            declare(build, &schema->enums, enumeration->full_name, enumeration, enumeration->line);
        }
        for (size_t j = 0; j < scope->extends.count; j++)
            declare_extensions(build, scope->extends.items[j]);
    }
}

static bool try_name(struct linker *linker, struct str scope, struct str name, enum wanted wanted,
                     struct symbol *symbol)
{
    linker->name.size = 0;
    buf_put_str(&linker->name, scope);
    buf_put(&linker->name, ".", scope.size > 0);
    buf_put_str(&linker->name, name);

    linker->searched += linker->name.size;
    if (linker->searched > SEARCHED_MAX)
        proto_fail_limit(linker->build, 0, "it has too many long names in too many nested scopes");

    const struct proto_schema *schema = linker->build->schema;
    struct str full = buf_text(&linker->name);
    if (wanted == WANTS_EXTENSION)
        symbol->extension = map_get_str(&schema->extensions, full);
    else
        symbol->message = map_get_str(&schema->messages, full);
    if (wanted == WANTS_TYPE && !symbol->message)
        symbol->enumeration = map_get_str(&schema->enums, full);

    /* The normalized text and the descriptor have the full name in each place. */
    bool is_found = symbol->message || symbol->enumeration || symbol->extension;
    return is_found && proto_charge(linker->build, linker->name.size);
}

static bool search(struct linker *linker, struct str scope, struct str name, enum wanted wanted,
                   struct symbol *symbol)
{
    *symbol = (struct symbol){0};
    if (name.data[0] == '.')
        return try_name(linker, STR(""), (struct str){name.data + 1, name.size - 1}, wanted, symbol);

    while (!try_name(linker, scope, name, wanted, symbol)) {
        if (!scope.size || linker->build->err)
            return false;
        do
            scope.size--;
        while (scope.size > 0 && scope.data[scope.size] != '.');
    }
    return true;
}

static void fail_unresolved(struct proto_build *build, struct str name, int line)
{
    for (size_t i = 0; i < build->file->imports.count; i++) {
        const struct proto_import *import = build->file->imports.items[i];
        if (import->file)
            continue;

        proto_fail(
            build, line,
            "the type %.*s is not defined, and the import \"%.*s\" is missing; register that file, and "
            "add a reference with this name",
            STR_ARG(utf8_front(name, QUOTED_MAX)), STR_ARG(utf8_front(import->path, QUOTED_MAX)));
    }
    proto_fail(build, line, "the type %.*s is not defined", STR_ARG(utf8_front(name, QUOTED_MAX)));
}

static struct symbol resolve(struct linker *linker, const struct proto_message *scope, struct str *name,
                             enum wanted wanted, int line)
{
    struct proto_build *build = linker->build;
    struct symbol symbol;
    bool is_found = search(linker, scope->full_name, *name, wanted, &symbol);
    if (!is_found && !linker->has_builtins) {
        linker->has_builtins = true;
        proto_load_builtins(build);
        is_found = search(linker, scope->full_name, *name, wanted, &symbol);
    }

    if (!is_found && proto_is_strict(build))
        fail_unresolved(build, *name, line);

    /* A relative name from a descriptor could be a keyword in the stored text. */
    if (is_found && build->file->is_descriptor && name->data[0] != '.')
        *name = arena_printf(build->arena, ".%.*s", STR_ARG(buf_text(&linker->name)));
    return symbol;
}

/* The text declares the message of a group together with its field. */
static void adopt_group(struct proto_build *build, struct proto_field *field)
{
    struct proto_message *group = field->message;
    if (group && group->parent == field->scope && !group->is_implicit && !group->has_map_entry_option &&
        str_eq(proto_lower_case(build->arena, group->name), field->name))
        group->is_implicit = true;
    else
        proto_fail(build, 0, "the group %.*s needs a message of the same name next to it",
                   STR_ARG(field->name));
}

static void link_field(struct linker *linker, struct proto_field *field)
{
    struct proto_build *build = linker->build;
    if (field->type == PROTO_UNRESOLVED || (field->type == PROTO_GROUP && !field->message)) {
        struct symbol symbol = resolve(linker, field->scope, &field->type_name, WANTS_TYPE, field->line);
        field->message = symbol.message;
        field->enumeration = symbol.enumeration;
        if (field->type == PROTO_GROUP)
            adopt_group(build, field);
        else if (symbol.message || symbol.enumeration)
            field->type = symbol.message ? PROTO_MESSAGE : PROTO_ENUM;
    }

    if (!field->extend)
        field->key = field->name;
    if (!field->has_json_name)
        field->json_name = proto_camel_case(build->arena, field->name);

    bool is_proto3 = build->file->syntax == PROTO_SYNTAX_3;
    bool wants_packing = field->packing == PROTO_PACKING_DEFAULT ? is_proto3 : field->packing == PROTO_PACKED;
    field->is_packed = field->is_repeated && wants_packing && proto_is_packable(field->type);
    field->has_presence = !field->is_repeated &&
                          (!is_proto3 || field->label || field->message || field->oneof || field->extend);
    proto_charge(build, 2 * (size_t)field->scope->depth);
}

static void link_extend(struct linker *linker, const struct proto_message *scope, struct proto_extend *extend)
{
    struct proto_build *build = linker->build;
    extend->message = resolve(linker, scope, &extend->name, WANTS_MESSAGE, extend->line).message;

    for (size_t i = 0; !build->err && i < extend->fields.count; i++) {
        link_field(linker, extend->fields.items[i]);
        if (extend->message) {
            proto_push(build->arena, &extend->message->by_number, extend->fields.items[i]);
            proto_charge(build, (size_t)extend->message->full_name.size);
        }
    }
}

static void link_service(struct linker *linker, const struct proto_service *service)
{
    const struct proto_message *top = &linker->build->file->top;
    for (size_t i = 0; !linker->build->err && i < service->methods.count; i++) {
        struct proto_method *method = service->methods.items[i];
        struct proto_method_side *request = &method->request, *response = &method->response;
        request->message = resolve(linker, top, &request->type_name, WANTS_MESSAGE, method->line).message;
        response->message = resolve(linker, top, &response->type_name, WANTS_MESSAGE, method->line).message;
    }
}

static void link_file(struct linker *linker, const struct proto_file *file)
{
    const struct proto_build *build = linker->build;
    for (size_t i = 0; i < file->scopes.count; i++) {
        const struct proto_message *scope = file->scopes.items[i];
        for (size_t j = 0; !build->err && j < scope->fields.count; j++)
            link_field(linker, scope->fields.items[j]);
        for (size_t j = 0; !build->err && j < scope->extends.count; j++)
            link_extend(linker, scope, scope->extends.items[j]);
    }

    for (size_t i = 0; i < file->services.count; i++)
        link_service(linker, file->services.items[i]);
}

static int fields_by_key(const void *a, const void *b)
{
    return str_cmp(((const struct proto_field *)a)->key, ((const struct proto_field *)b)->key);
}

static int fields_by_json_name(const void *a, const void *b)
{
    return str_cmp(((const struct proto_field *)a)->json_name, ((const struct proto_field *)b)->json_name);
}

static int constants_by_number(const void *a, const void *b)
{
    return compare_ints(((const struct proto_constant *)a)->number,
                        ((const struct proto_constant *)b)->number);
}

static int constants_by_name(const void *a, const void *b)
{
    return str_cmp(((const struct proto_constant *)a)->name, ((const struct proto_constant *)b)->name);
}

/* Until here, `by_number` has only the extensions. */
static void index_fields(struct arena *arena, struct proto_message *message)
{
    struct proto_fields all = message->fields, extensions = message->by_number;
    if (extensions.count) {
        all = (struct proto_fields){0};
        for (size_t i = 0; i < message->fields.count; i++)
            proto_push(arena, &all, message->fields.items[i]);
        for (size_t i = 0; i < extensions.count; i++)
            proto_push(arena, &all, extensions.items[i]);
    }

    message->by_number = message->by_key = all;
    message->by_json_name = message->fields;
    proto_sort(arena, &message->by_number, proto_fields_by_number);
    proto_sort(arena, &message->by_key, fields_by_key);
    proto_sort(arena, &message->by_json_name, fields_by_json_name);
}

static bool is_entry_field(const struct proto_field *field, const char *name)
{
    return field && str_is(field->key, name) && !field->is_repeated && !field->oneof &&
           field->type != PROTO_GROUP;
}

static bool is_map_entry(const struct proto_message *message)
{
    const struct proto_field *key = proto_field_by_number(message, 1),
                             *value = proto_field_by_number(message, 2);
    bool declares_nothing = !message->messages.count && !message->enums.count && !message->extends.count;

    return message->has_map_entry_option && declares_nothing && message->by_number.count == 2 &&
           is_entry_field(key, "key") && is_entry_field(value, "value") && proto_is_map_key(key->type) &&
           !(value->message && value->message->has_map_entry_option);
}

static void index_scope(struct arena *arena, struct proto_message *message)
{
    index_fields(arena, message);
    for (size_t i = 0; i < message->by_number.count; i++) {
        const struct proto_field *field = message->by_number.items[i];
        message->required_count += field->label == PROTO_REQUIRED && !field->extend;
        if (field->oneof && field->oneof->lowest_number <= 0)
            field->oneof->lowest_number = field->number;
    }
    for (size_t i = 0, index = 0; i < message->oneofs.count; i++) {
        message->oneofs.items[i]->index = index;
        index += message->oneofs.items[i]->fields.count > 0;
    }

    for (size_t i = 0; i < message->enums.count; i++) {
        struct proto_enum *enumeration = message->enums.items[i];
        enumeration->by_number = enumeration->by_name = enumeration->constants;
        proto_sort(arena, &enumeration->by_number, constants_by_number);
        proto_sort(arena, &enumeration->by_name, constants_by_name);
    }

    message->is_map_entry = is_map_entry(message);
    message->known = proto_known_of(message);
}

/* An extension whose number another field has taken cannot be told from that one, so it counts as undeclared.
 */
static void link_values(struct linker *linker, const struct proto_message *scope,
                        const struct proto_values *values)
{
    for (size_t i = 0; !linker->build->err && i < values->count; i++) {
        struct proto_value *value = values->items[i];
        struct symbol symbol;
        if (value->is_extension && search(linker, scope->full_name, value->name, WANTS_EXTENSION, &symbol)) {
            const struct proto_field *field = symbol.extension;
            const struct proto_message *message = field->extend->message;
            bool is_valid = message && field->number > 0 && field->number <= PROTO_NUMBER_MAX;
            value->extension =
                is_valid && proto_field_by_number(message, field->number) == field ? field : NULL;
        }
        link_values(linker, scope, &value->items);
    }
}

/* Only the schema's own file is ever printed, so only its options matter. */
static void link_options(struct linker *linker, const struct proto_file *file)
{
    struct proto_codec codec = {.schema = linker->build->schema};
    for (size_t i = 0; !linker->build->err && i < file->option_sets.count; i++) {
        struct proto_options *options = file->option_sets.items[i];
        if (file->is_descriptor)
            proto_options_decode(&codec, linker->build, options);
        else
            link_values(linker, options->scope, &options->values);
    }
    proto_codec_deinit(&codec);
}

void proto_link(struct proto_build *build)
{
    struct linker linker = {.build = build};
    const struct proto_files *files = &build->schema->files;
    for (size_t i = 0; !build->err && i < files->count; i++) {
        build->file = files->items[i];
        link_file(&linker, build->file);
    }

    build->file = files->items[0];
    for (size_t i = 0; i < files->count; i++) {
        for (size_t j = 0; proto_charge(build, 0) && j < files->items[i]->scopes.count; j++)
            index_scope(build->arena, files->items[i]->scopes.items[j]);
    }

    link_options(&linker, build->file);
    buf_free(&linker.name);
}
