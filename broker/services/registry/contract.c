/* contract.c - see contract.h. Reading one is merging it with nothing, so one printer gives all texts. */
#include "broker/services/registry/contract.h"

#include "broker/services/registry/text.h"
#include "common/map.h"
#include "common/sort.h"
#include "common/vec.h"

enum shape { TEXT, SET, MAP, MAP_OF_SETS, FLAG, RULES };

struct field {
    const char *name;
    enum shape shape;
    const char *fallback; /* Of a text that is missing. */
};

/* In the order in which a GUID covers them. Each list ends with an entry without a name. */
static const struct field METADATA_FIELDS[] = {
    {"tags", MAP_OF_SETS, NULL}, {"properties", MAP, NULL}, {"sensitive", SET, NULL}, {0}};
static const struct field RULE_SET_FIELDS[] = {{"migrationRules", RULES, NULL},
                                               {"domainRules", RULES, NULL},
                                               {"encodingRules", RULES, NULL},
                                               {"enableAt", TEXT, NULL},
                                               {0}};
static const struct field RULE_FIELDS[] = {
    {"name", TEXT, NULL},        {"doc", TEXT, NULL},      {"kind", TEXT, "TRANSFORM"},
    {"mode", TEXT, "WRITEREAD"}, {"type", TEXT, NULL},     {"tags", SET, NULL},
    {"params", MAP, NULL},       {"expr", TEXT, NULL},     {"onSuccess", TEXT, NULL},
    {"onFailure", TEXT, NULL},   {"disabled", FLAG, NULL}, {0}};

/* Either may be NULL. */
struct layers {
    const struct doc *lower, *upper;
};

static const struct field *fields_of(enum contract_part part)
{
    return part == CONTRACT_METADATA ? METADATA_FIELDS : RULE_SET_FIELDS;
}

static uint32_t count_of(const struct doc *value)
{
    return value ? value->count : 0;
}

/* Confluent takes a number or a boolean for a string. Null: it is none of the three. */
static struct str scalar_text(const struct doc *value)
{
    if (doc_is(value, DOC_TRUE) || doc_is(value, DOC_FALSE))
        return value->kind == DOC_TRUE ? STR("true") : STR("false");
    return doc_is(value, DOC_STRING) || doc_is(value, DOC_NUMBER) ? value->text : STR_NULL;
}

static bool has_fields(const struct doc *object, const struct field *fields);

static bool has_shape(const struct doc *value, enum shape shape)
{
    if (shape == TEXT)
        return scalar_text(value).size >= 0;
    if (shape == FLAG)
        return value->kind == DOC_TRUE || value->kind == DOC_FALSE;
    if (value->kind != (shape == SET || shape == RULES ? DOC_ARRAY : DOC_OBJECT))
        return false;

    for (uint32_t i = 0; i < value->count; i++) {
        const struct doc *item = &value->items[i];
        if (shape == RULES ? !has_fields(item, RULE_FIELDS)
                           : !has_shape(item, shape == MAP_OF_SETS ? SET : TEXT))
            return false;
    }
    return true;
}

static bool has_fields(const struct doc *object, const struct field *fields)
{
    for (; fields->name; fields++) {
        const struct doc *value = text_member(object, fields->name);
        if (value && !has_shape(value, fields->shape))
            return false;
    }
    return object->kind == DOC_OBJECT;
}

static void put_set(struct buf *out, struct layers sets)
{
    VEC(struct str) items = {0};
    for (uint32_t i = 0; sets.lower && i < sets.lower->count; i++)
        vec_push(&items, scalar_text(&sets.lower->items[i]));
    for (uint32_t i = 0; sets.upper && i < sets.upper->count; i++)
        vec_push(&items, scalar_text(&sets.upper->items[i]));
    sort_array(&items, sort_by_str);

    text_put(out, "[");
    for (size_t i = 0; i < items.count; i++) {
        if (i && str_eq(items.items[i], items.items[i - 1]))
            continue;
        text_put_comma(out);
        doc_print_string(items.items[i], out);
    }
    text_put(out, "]");
    vec_free(&items);
}

/* A member that is null in the upper map removes the lower one. */
static void put_map(struct buf *out, struct layers maps)
{
    text_put(out, "{");
    for (uint32_t lower = 0, upper = 0;;) {
        const struct doc *below = maps.lower && lower < maps.lower->count ? maps.lower->sorted[lower] : NULL;
        const struct doc *above = maps.upper && upper < maps.upper->count ? maps.upper->sorted[upper] : NULL;
        if (!below && !above)
            break;

        bool takes_below = below && (!above || str_cmp(below->name, above->name) < 0);
        const struct doc *member = takes_below ? below : above;
        lower += below && str_eq(below->name, member->name);
        upper += !takes_below;
        if (member->kind == DOC_NULL)
            continue;

        text_put_comma(out);
        doc_print_string(member->name, out);
        text_put(out, ":");
        if (member->kind == DOC_ARRAY)
            put_set(out, (struct layers){.upper = member});
        else
            doc_print_string(scalar_text(member), out);
    }
    text_put(out, "}");
}

static void put_object(struct buf *out, const struct field *fields, struct layers objects);

static struct str rule_name(const struct doc *rule)
{
    return scalar_text(doc_get(rule, "name"));
}

static void put_rules(struct buf *out, struct layers lists)
{
    struct map replaced = {0};
    for (uint32_t i = 0; lists.upper && i < lists.upper->count; i++)
        map_put_str(&replaced, rule_name(&lists.upper->items[i]), out);

    text_put(out, "[");
    for (uint32_t i = 0; lists.lower && i < lists.lower->count; i++) {
        if (map_get_str(&replaced, rule_name(&lists.lower->items[i])))
            continue;
        text_put_comma(out);
        put_object(out, RULE_FIELDS, (struct layers){.upper = &lists.lower->items[i]});
    }
    for (uint32_t i = 0; lists.upper && i < lists.upper->count; i++) {
        text_put_comma(out);
        put_object(out, RULE_FIELDS, (struct layers){.upper = &lists.upper->items[i]});
    }
    text_put(out, "]");
    map_free(&replaced);
}

static void put_field(struct buf *out, const struct field *field, struct layers values)
{
    const struct doc *top = values.upper ? values.upper : values.lower;
    if (field->shape == TEXT) {
        text_put_string(out, field->name, top ? scalar_text(top) : str_of(field->fallback));
        return;
    }
    if (field->shape == FLAG) {
        text_put_json(out, field->name, doc_is(top, DOC_TRUE) ? STR("true") : STR("false"));
        return;
    }

    size_t before = out->size;
    text_put_name(out, field->name);
    size_t start = out->size;
    if (field->shape == SET)
        put_set(out, values);
    else if (field->shape == RULES)
        put_rules(out, values);
    else
        put_map(out, values);

    /* An empty list or map is left out. */
    if (out->size - start == 2)
        out->size = before;
}

static void put_object(struct buf *out, const struct field *fields, struct layers objects)
{
    text_put(out, "{");
    for (; fields->name; fields++)
        put_field(out, fields,
                  (struct layers){text_member(objects.lower, fields->name),
                                  text_member(objects.upper, fields->name)});
    text_put(out, "}");
}

static struct str print(enum contract_part part, struct layers objects, struct arena *arena)
{
    struct buf out = {0};
    put_object(&out, fields_of(part), objects);
    struct str text = arena_str(arena, buf_text(&out));
    buf_free(&out);
    return text;
}

/* NULL for a null text, and for one that has outgrown the limits of JSON, which then counts as empty. */
static const struct doc *parse(struct str text, struct arena *arena)
{
    if (text.size < 0)
        return NULL;

    enum err err = OK;
    struct buf why = {0};
    const struct doc *value = doc_parse(text, DOC_STRICT, arena, &err, &why);
    buf_free(&why);
    return value;
}

const char *contract_read(enum contract_part part, const struct doc *value, struct arena *arena,
                          struct str *text)
{
    *text = STR_NULL;
    if (!value || value->kind == DOC_NULL)
        return NULL;

    if (has_fields(value, fields_of(part))) {
        *text = print(part, (struct layers){.upper = value}, arena);
        return NULL;
    }
    if (part == CONTRACT_METADATA)
        return "metadata must be an object with tags (lists by path), properties (strings by name) and "
               "sensitive (a list)";
    return "a ruleSet must be an object with the lists migrationRules, domainRules and encodingRules, in "
           "which a rule has strings, tags (a list), params (strings by name) and disabled (a boolean)";
}

static const char *rule_fault(const struct doc *rule, bool is_migration)
{
    struct str kind = doc_string(doc_get(rule, "kind")), mode = doc_string(doc_get(rule, "mode"));
    if (str_empty(rule_name(rule)) || !doc_get(rule, "type"))
        return "a rule needs a name and a type";
    if (!str_is(kind, "TRANSFORM") && !str_is(kind, "CONDITION"))
        return "the kind of a rule must be TRANSFORM or CONDITION";
    if (is_migration && !str_is(mode, "UPGRADE") && !str_is(mode, "DOWNGRADE") && !str_is(mode, "UPDOWN"))
        return "the mode of a migration rule must be UPGRADE, DOWNGRADE or UPDOWN";
    if (!is_migration && !str_is(mode, "WRITE") && !str_is(mode, "READ") && !str_is(mode, "WRITEREAD"))
        return "the mode of a domain rule or an encoding rule must be WRITE, READ or WRITEREAD";
    return NULL;
}

const char *contract_rules_fault(struct str rule_set)
{
    struct arena arena = {0};
    struct map names = {0};
    const struct doc *object = parse(rule_set, &arena);
    const char *fault = NULL;

    for (const struct field *field = RULE_SET_FIELDS; field->shape == RULES; field++) {
        const struct doc *rules = doc_get(object, field->name);
        for (uint32_t i = 0; !fault && i < count_of(rules); i++) {
            fault = rule_fault(&rules->items[i], field == RULE_SET_FIELDS);
            if (!fault && map_put_str(&names, rule_name(&rules->items[i]), &names))
                fault = "two rules have the same name";
        }
    }

    map_free(&names);
    arena_free(&arena);
    return fault;
}

struct str contract_merge(enum contract_part part, struct str lower, struct str upper, struct arena *arena)
{
    if (lower.size < 0 || upper.size < 0)
        return lower.size < 0 ? upper : lower;

    struct arena scratch = {0};
    struct str text = print(part, (struct layers){parse(lower, &scratch), parse(upper, &scratch)}, arena);
    arena_free(&scratch);
    return text;
}

struct str contract_property(struct str metadata, struct str name, struct arena *arena)
{
    struct arena scratch = {0};
    const struct doc *properties = doc_get(parse(metadata, &scratch), "properties");
    struct str value = arena_str(arena, doc_string(doc_find(properties, name)));
    arena_free(&scratch);
    return value;
}

bool contract_has_rule_type(struct str rule_set, struct str type)
{
    struct arena arena = {0};
    const struct doc *object = parse(rule_set, &arena);
    bool found = false;
    for (const struct field *field = RULE_SET_FIELDS; field->shape == RULES; field++) {
        const struct doc *rules = doc_get(object, field->name);
        for (uint32_t i = 0; i < count_of(rules); i++)
            found = found || str_eq(doc_string(doc_get(&rules->items[i], "type")), type);
    }

    arena_free(&arena);
    return found;
}

struct str contract_with_version(struct str metadata, int32_t version, struct arena *arena)
{
    if (!version && metadata.size < 0)
        return STR_NULL;

    struct str change = STR("{\"properties\":{\"" CONTRACT_VERSION "\":null}}");
    if (version)
        change = arena_printf(arena, "{\"properties\":{\"" CONTRACT_VERSION "\":\"%d\"}}", version);

    struct str merged = contract_merge(CONTRACT_METADATA, metadata, change, arena);
    return str_is(merged, "{}") ? STR_NULL : merged;
}

/* The names of fields do not count, but the keys of maps do. */
static void put_hashed(const struct doc *value, bool is_map, struct buf *out)
{
    if (value->kind == DOC_TRUE)
        buf_put_u8(out, 1);
    buf_put_str(out, doc_string(value));

    for (uint32_t i = 0; i < value->count; i++) {
        if (is_map && value->kind == DOC_OBJECT)
            buf_put_str(out, value->items[i].name);
        put_hashed(&value->items[i], value->kind == DOC_OBJECT, out);
    }
}

void contract_put_hashed(struct str text, struct buf *out)
{
    struct arena arena = {0};
    const struct doc *object = parse(text, &arena);
    if (object) {
        buf_put_u8(out, 1);
        put_hashed(object, false, out);
    }
    arena_free(&arena);
}
