/*
 * avro_parse.c - reads an Avro schema, after the schemas that it refers to.
 *
 * A name may be used before its definition, so each text takes two passes. The first builds the types. The
 * second resolves the remaining names, and then checks unions, defaults and repeated definitions.
 */
#include "broker/base/schema/avro_logical.h"

#include "common/map.h"
#include "common/vec.h"

#include <math.h>
#include <stdlib.h>

/* A short name stands for its whole namespace, so the size of the text does not bound that of its names. */
enum { NAMES_SIZE_MAX = 2 * SCHEMA_TOTAL_MAX };

/* Where a type stands in the text. */
struct scope {
    struct str space;
    const struct avro_path *path;
    int depth;
};

struct late_name {
    const struct avro_type **slot;
    struct str full, written;
    const struct avro_path *path;
};

/* A union or a named type that the second pass looks at. */
struct built_type {
    struct avro_type *type;
    const struct avro_path *path;
};

struct parser {
    struct avro_schema *schema;
    struct arena *arena;
    struct arena scratch;
    struct avro_error error;

    struct map types;           /* A full name -> its first definition. */
    struct map reference_names; /* The references that have been read, by name and by address. */
    struct map reference_sources;
    size_t names_size, default_steps;

    /* These concern the text that is being read. */
    bool is_new;
    VEC(struct late_name) late_names;
    VEC(struct built_type) built;
};

static const struct avro_type PRIMITIVES[] = {
    {.kind = AVRO_NULL},  {.kind = AVRO_BOOLEAN}, {.kind = AVRO_INT},   {.kind = AVRO_LONG},
    {.kind = AVRO_FLOAT}, {.kind = AVRO_DOUBLE},  {.kind = AVRO_BYTES}, {.kind = AVRO_STRING}};

static bool read_type(struct parser *parser, const struct doc *json, const struct scope *scope,
                      const struct avro_type **slot);

/* ---- names ---- */

/* The second pass needs the paths, so they are not on the stack. */
static const struct avro_path *path_to(struct parser *parser, const struct avro_path *parent, struct str name)
{
    struct avro_path *path = arena_alloc(&parser->scratch, sizeof *path);
    *path = (struct avro_path){parent, name, AVRO_NONE};
    return path;
}

static bool count_name(struct parser *parser, const struct avro_path *path, struct str name)
{
    if (name.size > AVRO_NAME_MAX)
        return avro_exceed(&parser->error, path, "the name \"%.*s...\" has more than %d bytes",
                           AVRO_QUOTE(name), AVRO_NAME_MAX);

    parser->names_size += (size_t)name.size;
    if (parser->names_size > NAMES_SIZE_MAX)
        return avro_exceed(&parser->error, path,
                           "the full names in the schema have more than %d bytes in all", NAMES_SIZE_MAX);
    return true;
}

static bool check_name(struct parser *parser, const struct avro_path *path, struct str name)
{
    if (!parser->is_new || avro_name_is_valid(name))
        return true;

    return avro_refuse(
        &parser->error, path,
        "the name \"%.*s\" is invalid; use only A-Z, a-z, 0-9 and _, and do not begin with a digit",
        AVRO_QUOTE(name));
}

/* Each part between its dots is a name. */
static bool check_space(struct parser *parser, const struct avro_path *path, struct str space)
{
    if (!parser->is_new || str_empty(space))
        return true;

    struct avro_name rest = {.space = space};
    do {
        rest = avro_name_split(rest.space);
        if (!avro_name_is_valid(rest.simple))
            return avro_refuse(&parser->error, path,
                               "the namespace \"%.*s\" is invalid; between its dots, use only A-Z, a-z, 0-9 "
                               "and _, and do not begin with a digit",
                               AVRO_QUOTE(space));
    } while (rest.simple.size < rest.full.size);
    return true;
}

/* A name with a dot has its own namespace. */
static struct str qualify(struct arena *arena, struct str space, struct str name)
{
    if (str_empty(space) || memchr(name.data, '.', (size_t)name.size))
        return name;

    char *full = arena_alloc(arena, (size_t)space.size + 1 + (size_t)name.size);
    memcpy(full, space.data, (size_t)space.size);
    full[space.size] = '.';
    memcpy(full + space.size + 1, name.data, (size_t)name.size);
    return (struct str){full, space.size + 1 + name.size};
}

static struct str without_empty_space(struct str full)
{
    struct avro_name name = avro_name_split(full);
    return str_empty(name.space) ? name.simple : full;
}

/* `space` is that of a named type, and null for a field. */
static bool read_aliases(struct parser *parser, const struct doc *json, const struct scope *scope,
                         struct avro_names *aliases)
{
    const struct doc *list = doc_get(json, "aliases");
    if (!list)
        return true;

    bool is_valid = list->kind == DOC_ARRAY;
    for (uint32_t i = 0; is_valid && i < list->count; i++)
        is_valid = list->items[i].kind == DOC_STRING;
    if (!is_valid)
        return avro_refuse(&parser->error, scope->path, "\"aliases\" must be an array of strings");

    struct str *items = arena_alloc(parser->arena, list->count * sizeof *items);
    struct map seen = {0};
    for (uint32_t i = 0; is_valid && i < list->count; i++) {
        struct str alias = qualify(parser->arena, scope->space, list->items[i].text);
        if (scope->space.size == 0)
            alias = without_empty_space(alias);

        /* Java checks neither an alias's namespace nor the alias of a field. */
        is_valid = count_name(parser, scope->path, alias) &&
                   (scope->space.size < 0 || check_name(parser, scope->path, avro_name_split(alias).simple));
        if (!map_put_str(&seen, alias, items))
            items[aliases->count++] = alias;
    }
    map_free(&seen);

    aliases->items = items;
    verify(!avro_names_sort(aliases, parser->arena));
    return is_valid;
}

static bool is_complete(const struct avro_type *type)
{
    return type->kind != AVRO_RECORD || type->fields;
}

static bool read_name(struct parser *parser, struct str written, const struct scope *scope,
                      const struct avro_type **slot)
{
    enum avro_kind kind = avro_kind_of(written);
    if (kind < countof(PRIMITIVES)) {
        *slot = &PRIMITIVES[kind];
        return true;
    }

    struct str full = qualify(&parser->scratch, scope->space, written);
    if (!count_name(parser, scope->path, full))
        return false;

    /* A type without a namespace is visible in every namespace, once its definition has ended. */
    const struct avro_type *plain = map_get_str(&parser->types, written);
    *slot = map_get_str(&parser->types, full);
    if (!*slot && plain && is_complete(plain))
        *slot = plain;

    if (!*slot)
        vec_push(&parser->late_names, ((struct late_name){slot, full, written, scope->path}));
    return true;
}

/* ---- records, enums and fixed types ---- */

static bool sort_members(struct parser *parser, struct avro_type *type, const struct avro_path *path)
{
    const struct str *twice = avro_names_sort(&type->members, parser->arena);
    if (!twice)
        return true;

    if (type->kind == AVRO_UNION)
        return avro_refuse(&parser->error, path, "the union has the type %.*s twice", AVRO_QUOTE(*twice));
    return avro_refuse(&parser->error, path, "the %s %.*s has the %s \"%.*s\" twice",
                       avro_kind_name(type->kind), AVRO_QUOTE(type->name.full),
                       type->kind == AVRO_ENUM ? "symbol" : "field", AVRO_QUOTE(*twice));
}

static bool read_order(struct parser *parser, struct avro_field *field, const struct avro_path *path)
{
    const struct doc *order = doc_get(field->json, "order");
    for (int i = 0; order && i < AVRO_ORDERS; i++) {
        field->order = (enum avro_order)i;
        if (str_is_any_case(doc_string(order), avro_order_name(field->order)))
            return true;
    }
    return !order || avro_refuse(&parser->error, path, "\"order\" must be ascending, descending or ignore");
}

/* Java reads a string as a number if it is the default of a float or a double. */
static bool read_quoted_number(struct parser *parser, struct avro_field *field, const struct avro_path *path)
{
    struct str text = field->default_value->text;
    const char *start = text.data + strspn(text.data, " \t\r\n");
    char *end = NULL;
    double number = strtod(start, &end);

    const char *word = start + (*start == '+' || *start == '-');
    struct str digits = {word, (int32_t)(end - word)};
    bool is_word = str_is(digits, "NaN") || str_is(digits, "Infinity");
    bool is_digits = end > word && (*word == '.' || (*word >= '0' && *word <= '9'));

    end += is_digits && *end && strchr("fFdD", *end);
    end += strspn(end, " \t\r\n");
    if (!(is_word || is_digits) || end != text.data + text.size)
        return !parser->is_new ||
               avro_refuse(&parser->error, path, "the default \"%.*s\" is not a number", AVRO_QUOTE(text));

    struct doc *value = arena_zalloc(parser->arena, sizeof *value);
    value->kind = isfinite(number) ? DOC_NUMBER : DOC_STRING;
    if (isfinite(number))
        value->text = arena_printf(parser->arena, "%.17e", number);
    else if (isnan(number))
        value->text = STR("NaN");
    else
        value->text = str_of(number < 0 ? "-Infinity" : "Infinity");

    field->default_value = value;
    return true;
}

static bool read_field(struct parser *parser, struct avro_field *field, struct str name,
                       const struct scope *outer)
{
    struct scope scope = {outer->space, path_to(parser, outer->path, name), outer->depth};
    if (!count_name(parser, outer->path, name) || !check_name(parser, scope.path, name))
        return false;

    const struct doc *type = doc_get(field->json, "type");
    if (!type)
        return avro_refuse(&parser->error, scope.path, "\"type\" is missing");
    if (!read_type(parser, type, &scope, &field->type))
        return false;

    scope.space = STR_NULL;
    if (!read_order(parser, field, scope.path) || !read_aliases(parser, field->json, &scope, &field->aliases))
        return false;

    field->default_value = doc_get(field->json, "default");
    bool is_floating = field->type && (field->type->kind == AVRO_FLOAT || field->type->kind == AVRO_DOUBLE);
    if (is_floating && doc_is(field->default_value, DOC_STRING))
        return read_quoted_number(parser, field, scope.path);
    return true;
}

static bool read_record(struct parser *parser, struct avro_type *type, const struct scope *scope)
{
    const struct doc *list = doc_get(type->json, "fields");
    if (!doc_is(list, DOC_ARRAY))
        return avro_refuse(&parser->error, scope->path, "the record %.*s needs an array \"fields\"",
                           AVRO_QUOTE(type->name.full));

    struct avro_field *fields = arena_zalloc(parser->arena, list->count * sizeof *fields);
    struct str *names = arena_alloc(parser->arena, list->count * sizeof *names);
    for (uint32_t i = 0; i < list->count; i++) {
        fields[i].json = &list->items[i];
        names[i] = doc_string(doc_get(fields[i].json, "name"));
        if (names[i].size < 0)
            return avro_refuse(&parser->error, scope->path,
                               "field %u of the record %.*s must be an object with a string \"name\"", i + 1,
                               AVRO_QUOTE(type->name.full));
        if (!read_field(parser, &fields[i], names[i], scope))
            return false;
    }

    type->fields = fields;
    type->members = (struct avro_names){.count = (int32_t)list->count, .items = names};
    return sort_members(parser, type, scope->path);
}

static bool read_enum(struct parser *parser, struct avro_type *type, const struct avro_path *path)
{
    const struct doc *list = doc_get(type->json, "symbols");
    bool is_valid = doc_is(list, DOC_ARRAY);
    for (uint32_t i = 0; is_valid && i < list->count; i++)
        is_valid = list->items[i].kind == DOC_STRING;
    if (!is_valid)
        return avro_refuse(&parser->error, path, "the enum %.*s needs an array of strings \"symbols\"",
                           AVRO_QUOTE(type->name.full));

    struct str *symbols = arena_alloc(parser->arena, list->count * sizeof *symbols);
    for (uint32_t i = 0; i < list->count; i++) {
        symbols[i] = list->items[i].text;
        if (!count_name(parser, path, symbols[i]) || !check_name(parser, path, symbols[i]))
            return false;
    }

    type->members = (struct avro_names){.count = (int32_t)list->count, .items = symbols};
    if (!sort_members(parser, type, path))
        return false;

    struct str symbol = doc_string(doc_get(type->json, "default"));
    if (parser->is_new && symbol.size >= 0 && avro_names_find(&type->members, symbol) == AVRO_NONE)
        return avro_refuse(&parser->error, path, "the default \"%.*s\" is not a symbol of the enum %.*s",
                           AVRO_QUOTE(symbol), AVRO_QUOTE(type->name.full));
    return true;
}

static bool read_fixed(struct parser *parser, struct avro_type *type, const struct avro_path *path)
{
    enum { JAVA_ARRAY_MAX = INT32_MAX - 8 };

    int64_t size = 0;
    if (!doc_int64(doc_get(type->json, "size"), &size) || size < 0 || size > JAVA_ARRAY_MAX)
        return avro_refuse(&parser->error, path, "the fixed %.*s needs a \"size\" from 0 to %d",
                           AVRO_QUOTE(type->name.full), JAVA_ARRAY_MAX);

    type->size = (int32_t)size;
    return true;
}

static bool read_own_name(struct parser *parser, struct avro_type *type, const struct scope *scope)
{
    struct str written = doc_string(doc_get(type->json, "name"));
    struct str space = doc_string(doc_get(type->json, "namespace"));
    if (written.size < 0)
        return avro_refuse(&parser->error, scope->path, "the %s needs a string \"name\"",
                           avro_kind_name(type->kind));

    struct str full = qualify(parser->arena, space.size >= 0 ? space : scope->space, written);
    type->name = avro_name_split(without_empty_space(full));
    if (avro_kind_of(type->name.full) < countof(PRIMITIVES))
        return avro_refuse(&parser->error, scope->path, "the name \"%.*s\" is that of a primitive type",
                           STR_ARG(type->name.full));

    return count_name(parser, scope->path, full) && check_name(parser, scope->path, type->name.simple) &&
           check_space(parser, scope->path, type->name.space);
}

static bool read_named(struct parser *parser, struct avro_type *type, const struct scope *outer,
                       const struct avro_type **slot)
{
    if (!read_own_name(parser, type, outer))
        return false;

    *slot = map_get_str(&parser->types, type->name.full);
    if (!*slot) {
        type->index = parser->schema->named_count++;
        map_put_str(&parser->types, type->name.full, type);
        *slot = type;
    }
    vec_push(&parser->built, ((struct built_type){type, outer->path}));

    struct scope scope = {type->name.space, outer->path, outer->depth};
    if (!read_aliases(parser, type->json, &scope, &type->aliases))
        return false;

    if (type->kind == AVRO_RECORD)
        return read_record(parser, type, &scope);
    return type->kind == AVRO_ENUM ? read_enum(parser, type, scope.path)
                                   : read_fixed(parser, type, scope.path);
}

/* ---- other types ---- */

static bool read_items(struct parser *parser, struct avro_type *type, const struct scope *outer)
{
    const char *member = type->kind == AVRO_ARRAY ? "items" : "values";
    const struct doc *items = doc_get(type->json, member);
    if (!items)
        return avro_refuse(&parser->error, outer->path, "the %s needs \"%s\"", avro_kind_name(type->kind),
                           member);

    struct scope scope = {outer->space, path_to(parser, outer->path, STR_NULL), outer->depth};
    return read_type(parser, items, &scope, &type->items);
}

static bool read_union(struct parser *parser, const struct doc *list, const struct scope *scope,
                       const struct avro_type **slot)
{
    struct avro_type *type = arena_zalloc(parser->arena, sizeof *type);
    type->kind = AVRO_UNION;
    type->members.count = (int32_t)list->count;
    type->branches = arena_alloc(parser->arena, list->count * sizeof(const struct avro_type *));
    *slot = type;

    for (uint32_t i = 0; i < list->count; i++) {
        if (list->items[i].kind == DOC_ARRAY)
            return avro_refuse(&parser->error, scope->path, "a union cannot contain another union");
        if (!read_type(parser, &list->items[i], scope, &type->branches[i]))
            return false;
    }

    vec_push(&parser->built, ((struct built_type){type, scope->path}));
    return true;
}

static bool read_object(struct parser *parser, const struct doc *json, const struct scope *outer,
                        const struct avro_type **slot)
{
    struct str name = doc_string(doc_get(json, "type"));
    if (name.size < 0)
        return avro_refuse(&parser->error, outer->path,
                           "an object that stands for a type needs a string \"type\", such as \"record\"");

    enum avro_kind kind = str_is(name, "error") ? AVRO_RECORD : avro_kind_of(name);
    if (kind == AVRO_KINDS || kind == AVRO_UNION)
        return read_name(parser, name, outer, slot);

    struct avro_type *type = arena_zalloc(parser->arena, sizeof *type);
    type->kind = kind;
    type->json = json;
    *slot = type;

    struct scope scope = {outer->space, outer->path, outer->depth + avro_is_container(type)};
    if (scope.depth > SCHEMA_DEPTH_MAX)
        return avro_exceed(&parser->error, scope.path, "the types are nested more than %d levels deep",
                           SCHEMA_DEPTH_MAX);

    if (avro_is_named(type) && !read_named(parser, type, &scope, slot))
        return false;
    if (kind == AVRO_ARRAY || kind == AVRO_MAP)
        return read_items(parser, type, &scope);

    avro_logical_detect(type);
    return true;
}

/* `slot` stays NULL until the second pass if the type is a name that is not defined yet. */
static bool read_type(struct parser *parser, const struct doc *json, const struct scope *scope,
                      const struct avro_type **slot)
{
    switch (json->kind) {
    case DOC_STRING: return read_name(parser, json->text, scope, slot);
    case DOC_ARRAY: return read_union(parser, json, scope, slot);
    case DOC_OBJECT: return read_object(parser, json, scope, slot);
    default:
        return avro_refuse(&parser->error, scope->path, "a type must be a string, an object or an array%s",
                           json->kind == DOC_NULL ? "; write \"null\" in quotes" : "");
    }
}

/* ---- the second pass ---- */

static bool resolve_name(struct parser *parser, const struct late_name *name)
{
    /* Before Avro 1.12, a type without a namespace was also visible inside its own definition. */
    *name->slot = map_get_str(&parser->types, name->full);
    if (!*name->slot && !parser->is_new)
        *name->slot = map_get_str(&parser->types, name->written);

    return *name->slot || avro_refuse(&parser->error, name->path,
                                      "the type \"%.*s\" is not defined in the schema or its references",
                                      AVRO_QUOTE(name->full));
}

static bool finish_union(struct parser *parser, struct avro_type *type, const struct avro_path *path)
{
    struct str *names = arena_alloc(parser->arena, (size_t)type->members.count * sizeof *names);
    for (int32_t i = 0; i < type->members.count; i++)
        names[i] = avro_type_name(type->branches[i]);

    type->members.items = names;
    avro_union_find_only_branches(type);
    return sort_members(parser, type, path);
}

static bool finish_named(struct parser *parser, const struct avro_type *type, const struct avro_path *path)
{
    for (int32_t i = 0; parser->is_new && type->kind == AVRO_RECORD && i < type->members.count; i++) {
        struct avro_path field_path = {path, type->members.items[i], AVRO_NONE};
        if (!avro_check_default(&type->fields[i], &field_path, &parser->default_steps, &parser->error))
            return false;
    }

    const struct avro_type *first = map_get_str(&parser->types, type->name.full);
    if (first == type)
        return true;

    struct buf texts = {0};
    avro_print_identity(first, &texts);
    size_t size = texts.size;
    avro_print_identity(type, &texts);
    bool is_same = texts.size == 2 * size && !memcmp(texts.data, texts.data + size, size);
    buf_free(&texts);

    return is_same || avro_refuse(&parser->error, path, "the type %.*s is defined twice, in different ways",
                                  AVRO_QUOTE(type->name.full));
}

static bool finish_text(struct parser *parser)
{
    for (size_t i = 0; i < parser->late_names.count; i++) {
        if (!resolve_name(parser, &parser->late_names.items[i]))
            return false;
    }

    for (size_t i = 0; i < parser->built.count; i++) {
        const struct built_type *built = &parser->built.items[i];
        bool is_valid = built->type->kind == AVRO_UNION ? finish_union(parser, built->type, built->path)
                                                        : finish_named(parser, built->type, built->path);
        if (!is_valid)
            return false;
    }
    return true;
}

/* ---- texts ---- */

/* It sets the schema's root. */
static bool read_text(struct parser *parser, struct str text)
{
    parser->late_names.count = 0;
    parser->built.count = 0;
    arena_free(&parser->scratch);

    const struct doc *json =
        doc_parse(text, DOC_WITH_COMMENTS, parser->arena, &parser->error.err, parser->error.why);
    struct scope scope = {.space = STR("")};
    return json && read_type(parser, json, &scope, &parser->schema->root) && finish_text(parser);
}

static bool read_reference(struct parser *parser, const struct schema_reference *reference)
{
    struct buf *why = parser->error.why;
    size_t start = why->size;
    buf_printf(why, "In the reference \"");
    avro_path_put(&(struct avro_path){.name = reference->name.size > 0 ? reference->name : STR("")}, why);
    buf_printf(why, "\": ");
    if (!read_text(parser, reference->source->text))
        return false;

    why->size = start;
    const struct avro_type *root = parser->schema->root;
    if (avro_is_named(root)) {
        struct avro_type *type = map_get_str(&parser->types, root->name.full);
        type->is_reference = true;
    }
    return true;
}

/* As on Confluent, of several references with one name the first counts, wherever the others lead. */
static bool read_references(struct parser *parser, const struct schema_source *source)
{
    for (size_t i = 0; i < source->reference_count; i++) {
        const struct schema_reference *reference = &source->references[i];
        if (map_put_str(&parser->reference_names, reference->name, parser) ||
            map_put_int(&parser->reference_sources, (int64_t)(intptr_t)reference->source, parser))
            continue;

        if (!read_references(parser, reference->source) || !read_reference(parser, reference))
            return false;
    }
    return true;
}

enum err avro_parse(const struct schema_source *source, enum schema_origin origin, struct avro_schema *schema,
                    struct buf *why)
{
    struct parser parser = {.schema = schema, .arena = &schema->arena, .error = {.why = why}};
    bool is_valid = read_references(&parser, source);

    parser.is_new = origin == SCHEMA_NEW;
    is_valid = is_valid && read_text(&parser, source->text) && avro_check_depth(schema, &parser.error);
    verify(is_valid == !parser.error.err);

    arena_free(&parser.scratch);
    map_free(&parser.types);
    map_free(&parser.reference_names);
    map_free(&parser.reference_sources);
    vec_free(&parser.late_names);
    vec_free(&parser.built);
    return parser.error.err;
}
