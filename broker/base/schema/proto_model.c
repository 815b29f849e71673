/* proto_model.c - see proto_model.h. */
#include "broker/base/schema/proto_model.h"

#include "common/printable.h"
#include "common/sort.h"
#include "common/utf8.h"

#include <stdarg.h>
#include <stdio.h>

enum { REASON_MAX = 1000, QUOTED_PATH_MAX = 200 };

static const char *const TYPE_NAMES[PROTO_TYPES] = {
    "",      "double",  "float", "int64",  "uint64", "int32",    "fixed64",  "fixed32", "bool",   "string",
    "group", "message", "bytes", "uint32", "enum",   "sfixed32", "sfixed64", "sint32",  "sint64",
};

/* The capacity is the next power of two, and at least 2. */
void *proto_grow(struct arena *arena, void *items, size_t count)
{
    bool is_full = count != 1 && !(count & (count - 1));
    if (!is_full)
        return items;

    void *larger = arena_alloc(arena, (count ? 2 * count : 2) * sizeof(void *));
    return count ? memcpy(larger, items, count * sizeof(void *)) : larger;
}

static void merge_sort(const void **items, const void **spare, size_t count, proto_order order)
{
    if (count < 2)
        return;

    size_t half = count / 2;
    merge_sort(items, spare, half, order);
    merge_sort(items + half, spare, count - half, order);
    memcpy((void *)spare, (const void *)items, half * sizeof *items);

    for (size_t left = 0, right = half, to = 0; left < half; to++) {
        bool takes_right = right < count && order(items[right], spare[left]) < 0;
        items[to] = takes_right ? items[right++] : spare[left++];
    }
}

void *proto_sorted(struct arena *arena, const void *items, size_t count, proto_order order)
{
    if (!count)
        return NULL;

    void *copy = memcpy(arena_alloc(arena, count * sizeof(void *)), items, count * sizeof(void *));
    void *spare = mem_alloc(count * sizeof(void *));
    merge_sort((const void **)copy, (const void **)spare, count, order);
    mem_free(spare);
    return copy;
}

int proto_fields_by_number(const void *a, const void *b)
{
    return compare_ints(((const struct proto_field *)a)->number, ((const struct proto_field *)b)->number);
}

static void put_reason(const struct proto_build *build, int line, const char *reason)
{
    buf_printf(build->why, "Invalid Protobuf");
    if (line)
        buf_printf(build->why, " in line %d", line);

    if (build->file && build->file->path.data) {
        buf_printf(build->why, " %s the reference \"", line ? "of" : "in");
        printable_put(build->why, utf8_front(build->file->path, QUOTED_PATH_MAX));
        buf_put_u8(build->why, '"');
    }

    buf_printf(build->why, ": ");
    printable_put(build->why, str_of(reason));
    buf_put_u8(build->why, '.');
}

void proto_fail(struct proto_build *build, int line, const char *format, ...)
{
    if (build->err)
        return;

    char reason[REASON_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);

    build->err = ERR_INVALID;
    put_reason(build, line, reason);
}

void proto_fail_limit(struct proto_build *build, int line, const char *format, ...)
{
    if (build->err)
        return;

    char reason[REASON_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);

    build->err = ERR_LIMIT;
    put_reason(build, line, reason);
}

bool proto_charge(struct proto_build *build, size_t size)
{
    build->charged += size;
    if (build->arena->total + build->charged > PROTO_MEMORY_MAX)
        proto_fail_limit(build, 0, "the schema and its references need more than %d bytes of memory",
                         PROTO_MEMORY_MAX);
    return !build->err;
}

bool proto_is_strict(const struct proto_build *build)
{
    return build->origin == SCHEMA_NEW && !build->file->path.data;
}

struct proto_message *proto_add_message(struct proto_build *build, struct proto_message *parent, int line)
{
    struct proto_message *message = proto_new(build->arena, proto_message);
    *message = (struct proto_message){
        .line = line, .depth = parent->depth + 1, .file = build->file, .parent = parent};
    proto_push(build->arena, &parent->messages, message);
    proto_push(build->arena, &build->file->scopes, message);

    if (message->depth > SCHEMA_DEPTH_MAX)
        proto_fail_limit(build, line, "messages are nested more than %d levels deep", SCHEMA_DEPTH_MAX);
    return message;
}

struct proto_options *proto_add_options(struct proto_build *build, enum proto_place place,
                                        const struct proto_message *scope)
{
    struct proto_options *options = proto_new(build->arena, proto_options);
    options->place = place;
    options->scope = scope;
    proto_push(build->arena, &build->file->option_sets, options);
    return options;
}

struct proto_extends proto_merge_extends(struct arena *arena, struct proto_extends extends)
{
    struct proto_extends merged = {0};
    struct map by_name = {0};

    for (size_t i = 0; i < extends.count; i++) {
        const struct proto_extend *block = extends.items[i];
        struct str name = block->message ? block->message->full_name : block->name;
        struct proto_extend *joined = map_get_str(&by_name, name);
        if (!joined && block->fields.count) {
            joined = proto_new(arena, proto_extend);
            *joined = (struct proto_extend){.name = block->name, .message = block->message};
            map_put_str(&by_name, name, joined);
            proto_push(arena, &merged, joined);
        }

        for (size_t j = 0; j < block->fields.count; j++)
            proto_push(arena, &joined->fields, block->fields.items[j]);
    }

    map_free(&by_name);
    return merged;
}

const char *proto_type_name(enum proto_type type)
{
    return TYPE_NAMES[type];
}

enum proto_type proto_scalar_type(struct str name)
{
    for (int type = PROTO_DOUBLE; type < PROTO_TYPES; type++) {
        bool is_scalar = type != PROTO_GROUP && type != PROTO_MESSAGE && type != PROTO_ENUM;
        if (is_scalar && str_is(name, TYPE_NAMES[type]))
            return (enum proto_type)type;
    }
    return PROTO_UNRESOLVED;
}

const char *proto_label_name(enum proto_label label)
{
    static const char *const NAMES[] = {"", "optional", "required", "repeated"};
    return NAMES[label];
}

bool proto_is_map_key(enum proto_type type)
{
    bool is_scalar = proto_scalar_type(str_of(TYPE_NAMES[type])) != PROTO_UNRESOLVED;
    return is_scalar && type != PROTO_DOUBLE && type != PROTO_FLOAT && type != PROTO_BYTES;
}

struct str proto_camel_case(struct arena *arena, struct str name)
{
    if (!memchr(name.data, '_', (size_t)name.size))
        return name;

    char *text = arena_alloc(arena, (size_t)name.size);
    int32_t size = 0;
    for (int32_t i = 0; i < name.size; i++) {
        char c = name.data[i];
        if (i && name.data[i - 1] == '_' && c >= 'a' && c <= 'z')
            c = (char)(c - 'a' + 'A');
        if (c != '_')
            text[size++] = c;
    }
    return (struct str){text, size};
}

struct str proto_lower_case(struct arena *arena, struct str name)
{
    char *text = arena_alloc(arena, (size_t)name.size);
    for (int32_t i = 0; i < name.size; i++) {
        char c = name.data[i];
        text[i] = (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
    }
    return (struct str){text, name.size};
}

/* The first item of a sorted list that equals `key`, or NULL. */
static const void *search(const void *list, size_t count, const void *key, proto_order order)
{
    const void *const *items = (const void *const *)list;
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (order(items[middle], key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < count && !order(items[low], key) ? items[low] : NULL;
}

static int field_to_number(const void *field, const void *number)
{
    return compare_ints(((const struct proto_field *)field)->number, *(const int64_t *)number);
}

static int field_to_key(const void *field, const void *key)
{
    return str_cmp(((const struct proto_field *)field)->key, *(const struct str *)key);
}

static int field_to_json_name(const void *field, const void *name)
{
    return str_cmp(((const struct proto_field *)field)->json_name, *(const struct str *)name);
}

static int constant_to_number(const void *constant, const void *number)
{
    return compare_ints(((const struct proto_constant *)constant)->number, *(const int32_t *)number);
}

static int constant_to_name(const void *constant, const void *name)
{
    return str_cmp(((const struct proto_constant *)constant)->name, *(const struct str *)name);
}

const struct proto_field *proto_field_by_number(const struct proto_message *message, int64_t number)
{
    const struct proto_fields *list = &message->by_number;

    /* Most messages number their fields from 1, without gaps. Of equal numbers the first one counts. */
    bool is_in_place =
        number >= 1 && number <= (int64_t)list->count && list->items[number - 1]->number == number;
    if (is_in_place && (number == 1 || list->items[number - 2]->number < number))
        return list->items[number - 1];
    return search((const void *)list->items, list->count, &number, field_to_number);
}

const struct proto_field *proto_field_by_key(const struct proto_message *message, struct str key)
{
    const struct proto_fields *list = &message->by_key;
    return search((const void *)list->items, list->count, &key, field_to_key);
}

const struct proto_field *proto_field_by_json_name(const struct proto_message *message, struct str name)
{
    const struct proto_fields *list = &message->by_json_name;
    return search((const void *)list->items, list->count, &name, field_to_json_name);
}

const struct proto_constant *proto_constant_by_number(const struct proto_enum *enumeration, int32_t number)
{
    const struct proto_constants *list = &enumeration->by_number;
    return search((const void *)list->items, list->count, &number, constant_to_number);
}

const struct proto_constant *proto_constant_by_name(const struct proto_enum *enumeration, struct str name)
{
    const struct proto_constants *list = &enumeration->by_name;
    return search((const void *)list->items, list->count, &name, constant_to_name);
}

const struct proto_message *proto_record_scope(const struct proto_schema *schema)
{
    const struct proto_file *file = schema->files.items[0];
    if (file->top.messages.count || file->top.enums.count || file->imports.count != 1)
        return &file->top;

    const struct proto_import *import = file->imports.items[0];
    return import->kind == PROTO_IMPORT_PUBLIC && import->file ? &import->file->top : &file->top;
}

const struct proto_message *proto_nested_at(const struct proto_message *scope, int64_t index)
{
    for (size_t i = 0; index >= 0 && i < scope->messages.count; i++) {
        if (!scope->messages.items[i]->is_implicit && !index--)
            return scope->messages.items[i];
    }
    return NULL;
}
