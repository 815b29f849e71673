/* lenient.c - see lenient.h. */
#include "broker/services/registry/lenient.h"

#include "broker/services/registry/text.h"

#include <stdlib.h>

enum wanted { WANTS_INTEGER, WANTS_BOOLEAN, WANTS_STRING, WANTS_OBJECT, WANTS_OBJECTS };

/* Each list of these ends with an entry without a name. */
struct member {
    const char *name;
    enum wanted wanted;
    const struct member *inner; /* Of an object, or of each object in a list. */
};

/* contract.c itself takes a number or a boolean for each string of a rule and of metadata. */
static const struct member RULE[] = {{"disabled", WANTS_BOOLEAN, NULL}, {0}};

static const struct member RULE_SET[] = {{"migrationRules", WANTS_OBJECTS, RULE},
                                         {"domainRules", WANTS_OBJECTS, RULE},
                                         {"encodingRules", WANTS_OBJECTS, RULE},
                                         {0}};

static const struct member REFERENCE[] = {
    {"name", WANTS_STRING, NULL}, {"subject", WANTS_STRING, NULL}, {"version", WANTS_INTEGER, NULL}, {0}};

static const struct member BODY[] = {{"id", WANTS_INTEGER, NULL},
                                     {"version", WANTS_INTEGER, NULL},
                                     {"schema", WANTS_STRING, NULL},
                                     {"references", WANTS_OBJECTS, REFERENCE},
                                     {"ruleSet", WANTS_OBJECT, RULE_SET},
                                     {"propagateSchemaTags", WANTS_BOOLEAN, NULL},

                                     {"alias", WANTS_STRING, NULL},
                                     {"aliasForDeks", WANTS_STRING, NULL},
                                     {"compatibilityGroup", WANTS_STRING, NULL},
                                     {"normalize", WANTS_BOOLEAN, NULL},
                                     {"validateFields", WANTS_BOOLEAN, NULL},
                                     {"validateNewSchemas", WANTS_BOOLEAN, NULL},
                                     {"validateRules", WANTS_BOOLEAN, NULL},
                                     {"defaultRuleSet", WANTS_OBJECT, RULE_SET},
                                     {"overrideRuleSet", WANTS_OBJECT, RULE_SET},
                                     {0}};

struct str lenient_trim(struct str text)
{
    text = str_trim(text);

    bool has_plus = text.size > 1 && text.data[0] == '+' && text.data[1] >= '0' && text.data[1] <= '9';
    return has_plus ? text_skip(text, 1) : text;
}

static bool is_quoted_null(const struct doc *value)
{
    struct str text = lenient_trim(doc_string(value));
    return str_is(text, "") || str_is(text, "null");
}

static bool read_integer(const struct doc *value, int64_t *number)
{
    if (value->kind == DOC_STRING) {
        const struct doc digits = {.kind = DOC_NUMBER, .text = lenient_trim(value->text)};
        return !str_is(digits.text, "-") && doc_int64(&digits, number);
    }
    if (value->kind != DOC_NUMBER)
        return false;

    double real = strtod(value->text.data, NULL);
    if (real < INT32_MIN || real > INT32_MAX)
        return false;

    *number = (int64_t)real;
    return true;
}

static void convert_integer(struct doc *value, struct arena *arena)
{
    int64_t number = 0;
    if (!read_integer(value, &number))
        return;

    value->kind = DOC_NUMBER;
    value->text = arena_printf(arena, "%lld", (long long)number);
}

static void convert_boolean(struct doc *value)
{
    struct str text = lenient_trim(doc_string(value));
    int64_t number = 0;

    if (doc_int64(value, &number))
        value->kind = number ? DOC_TRUE : DOC_FALSE;
    else if (str_is(text, "true") || str_is(text, "True") || str_is(text, "TRUE"))
        value->kind = DOC_TRUE;
    else if (str_is(text, "false") || str_is(text, "False") || str_is(text, "FALSE"))
        value->kind = DOC_FALSE;
}

static void convert_string(struct doc *value)
{
    if (value->kind == DOC_TRUE)
        value->text = STR("true");
    else if (value->kind == DOC_FALSE)
        value->text = STR("false");
    else if (value->kind != DOC_NUMBER)
        return;

    value->kind = DOC_STRING;
}

/* Points an array or an object at a copy of its items, which may be changed. */
static struct doc *copy_items(struct doc *value, struct arena *arena)
{
    struct doc *items = arena_alloc(arena, value->count * sizeof *items);
    memcpy(items, value->items, value->count * sizeof *items);

    if (value->kind == DOC_OBJECT) {
        const struct doc **sorted =
            (const struct doc **)arena_alloc(arena, value->count * sizeof(const struct doc *));
        for (uint32_t i = 0; i < value->count; i++)
            sorted[i] = &items[value->sorted[i] - value->items];
        value->sorted = sorted;
    }

    value->items = items;
    return items;
}

static void convert(struct doc *value, const struct member *member, struct arena *arena);

static void convert_object(struct doc *object, const struct member *members, struct arena *arena)
{
    if (object->kind != DOC_OBJECT || !object->count)
        return;

    struct doc *items = copy_items(object, arena);
    for (const struct member *member = members; member->name; member++) {
        const struct doc *found = doc_get(object, member->name);
        if (found)
            convert(&items[found - items], member, arena);
    }
}

static void convert_objects(struct doc *list, const struct member *members, struct arena *arena)
{
    if (list->kind != DOC_ARRAY || !list->count)
        return;

    struct doc *items = copy_items(list, arena);
    for (uint32_t i = 0; i < list->count; i++)
        convert_object(&items[i], members, arena);
}

static void convert(struct doc *value, const struct member *member, struct arena *arena)
{
    if ((member->wanted == WANTS_INTEGER || member->wanted == WANTS_BOOLEAN) && is_quoted_null(value)) {
        value->kind = DOC_NULL;
        return;
    }

    switch (member->wanted) {
    case WANTS_INTEGER: convert_integer(value, arena); break;
    case WANTS_BOOLEAN: convert_boolean(value); break;
    case WANTS_STRING: convert_string(value); break;
    case WANTS_OBJECT: convert_object(value, member->inner, arena); break;
    case WANTS_OBJECTS: convert_objects(value, member->inner, arena); break;
    }
}

const struct doc *lenient_convert_body(const struct doc *body, struct arena *arena)
{
    struct doc *copy = arena_alloc(arena, sizeof *copy);
    *copy = *body;
    convert_object(copy, BODY, arena);
    return copy;
}
