/* avro_check.c - the rules for an Avro schema's names, defaults and depth. See avro.h. */
#include "broker/base/schema/avro.h"

bool avro_name_is_valid(struct str name)
{
    for (int32_t i = 0; i < name.size; i++) {
        uint8_t c = (uint8_t)name.data[i];
        bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
        if (!is_letter && !(i > 0 && c >= '0' && c <= '9'))
            return false;
    }
    return name.size > 0;
}

struct default_check {
    size_t steps;
    bool is_too_deep;
};

static bool fits(struct default_check *check, const struct avro_type *type, const struct doc *value,
                 int depth);

static bool items_fit(struct default_check *check, const struct avro_type *type, const struct doc *value,
                      int depth)
{
    for (uint32_t i = 0; i < value->count; i++) {
        if (!fits(check, type->items, &value->items[i], depth + 1))
            return false;
    }
    return true;
}

/* The parser has read the string of a float or a double as a number. Only NaN and Infinity are left. */
static bool default_fits(struct default_check *check, const struct avro_field *field, int depth)
{
    bool is_floating = field->type->kind == AVRO_FLOAT || field->type->kind == AVRO_DOUBLE;
    if (is_floating && doc_is(field->default_value, DOC_STRING))
        return ++check->steps <= SCHEMA_STEPS_MAX;
    return fits(check, field->type, field->default_value, depth);
}

static bool fields_fit(struct default_check *check, const struct avro_type *type, const struct doc *value,
                       int depth)
{
    for (int32_t i = 0; i < type->members.count; i++) {
        const struct avro_field *field = &type->fields[i];
        const struct doc *given = doc_find(value, type->members.items[i]);
        if (!(given ? fits(check, field->type, given, depth + 1) : default_fits(check, field, depth + 1)))
            return false;
    }
    return true;
}

static bool any_branch_fits(struct default_check *check, const struct avro_type *type,
                            const struct doc *value, int depth)
{
    for (int32_t i = 0; i < type->members.count && check->steps <= SCHEMA_STEPS_MAX; i++) {
        if (fits(check, type->branches[i], value, depth))
            return true;
    }
    return false;
}

/* Java looks neither at an enum's symbols nor at the size of a fixed. */
static bool fits(struct default_check *check, const struct avro_type *type, const struct doc *value,
                 int depth)
{
    check->is_too_deep |= depth > SCHEMA_DEPTH_MAX;
    if (++check->steps > SCHEMA_STEPS_MAX || check->is_too_deep || !value)
        return false;

    int64_t whole = 0;
    switch (type->kind) {
    case AVRO_NULL: return value->kind == DOC_NULL;
    case AVRO_BOOLEAN: return value->kind == DOC_TRUE || value->kind == DOC_FALSE;
    case AVRO_INT: return doc_int64(value, &whole) && whole >= INT32_MIN && whole <= INT32_MAX;
    case AVRO_LONG: return doc_int64(value, &whole);
    case AVRO_FLOAT:
    case AVRO_DOUBLE: return value->kind == DOC_NUMBER;
    case AVRO_ARRAY: return value->kind == DOC_ARRAY && items_fit(check, type, value, depth);
    case AVRO_MAP: return value->kind == DOC_OBJECT && items_fit(check, type, value, depth);
    case AVRO_RECORD: return value->kind == DOC_OBJECT && fields_fit(check, type, value, depth);
    case AVRO_UNION: return any_branch_fits(check, type, value, depth);
    default: return value->kind == DOC_STRING;
    }
}

bool avro_check_default(const struct avro_field *field, const struct avro_path *path, size_t *steps,
                        struct avro_error *error)
{
    const struct doc *value = field->default_value;
    if (!value)
        return true;

    struct default_check check = {.steps = *steps};
    bool is_valid = default_fits(&check, field, 0);
    *steps = check.steps;

    if (check.is_too_deep)
        return avro_exceed(error, path, "the default contains itself, or is nested more than %d levels deep",
                           SCHEMA_DEPTH_MAX);
    if (check.steps > SCHEMA_STEPS_MAX)
        return avro_exceed(error, path, "the defaults are too complex to check in %d steps",
                           SCHEMA_STEPS_MAX);
    if (is_valid)
        return true;

    struct buf text = {0};
    doc_print(value, DOC_AS_WRITTEN, &text);
    struct str shown = {(const char *)text.data, (int32_t)text.size};
    avro_refuse(error, path, "the default %.*s is not a value of its type, %.*s", AVRO_QUOTE(shown),
                AVRO_QUOTE(avro_type_name(field->type)));
    buf_free(&text);
    return false;
}

/* It visits the types in the order in which they are printed. */
static bool is_shallow(const struct avro_type *type, enum schema_form form, bool *is_printed, int depth)
{
    if (avro_is_named(type)) {
        if (is_printed[type->index] || (type->is_reference && form != SCHEMA_FORM_RESOLVED))
            return true;
        is_printed[type->index] = true;
    }

    depth += avro_is_container(type);
    if (depth > SCHEMA_DEPTH_MAX)
        return false;
    if (type->items)
        return is_shallow(type->items, form, is_printed, depth);

    for (int32_t i = 0; type->kind != AVRO_ENUM && i < type->members.count; i++) {
        const struct avro_type *member = type->kind == AVRO_RECORD ? type->fields[i].type : type->branches[i];
        if (!is_shallow(member, form, is_printed, depth))
            return false;
    }
    return true;
}

bool avro_check_depth(const struct avro_schema *schema, struct avro_error *error)
{
    size_t count = (size_t)schema->named_count;
    bool *is_printed = mem_zalloc(2 * count + 1);
    bool is_valid = is_shallow(schema->root, SCHEMA_FORM_STORED, is_printed, 0) &&
                    is_shallow(schema->root, SCHEMA_FORM_RESOLVED, is_printed + count, 0);
    mem_free(is_printed);

    return is_valid ||
           avro_exceed(error, NULL, "the types are nested more than %d levels deep", SCHEMA_DEPTH_MAX);
}
