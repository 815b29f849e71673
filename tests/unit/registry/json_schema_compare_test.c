/* json_schema_compare_test.c - the compatibility of JSON Schemas. */
#include "common/prng.h"
#include "tests/unit/registry/json_schema_tools.h"

TestSuite(json_schema_compare, .fini = free_texts);

/* The rule and the path of each difference, or "limit". */
static const char *differences_of(const char *writer_text, const char *reader_text, bool is_lenient)
{
    struct schema *writer = parse_text(writer_text), *reader = parse_text(reader_text);
    struct schema_comparison comparison = {.reader = reader, .writer = writer, .is_lenient = is_lenient};
    struct buf out = {0}, why = {0};
    enum err err = schema_compare(&comparison, &why);

    const char *at = (const char *)comparison.differences.data;
    for (int i = 0; !err && i < comparison.difference_count; i++, at += strlen(at) + 1) {
        const char *rule = strchr(at, '\'') + 1, *path = strchr(at, '#');
        buf_printf(&out, "%s%.*s %.*s", i ? ", " : "", (int)strcspn(rule, "'"), rule, (int)strcspn(path, "'"),
                   path);
    }

    buf_free(&why);
    buf_free(&comparison.differences);
    schema_free(writer);
    schema_free(reader);
    return err ? "limit" : text_take(&out);
}

static const char *strictly(const char *writer, const char *reader)
{
    return differences_of(writer, reader, false);
}

/* The differences if `b` reads `a`, and if `a` reads `b`. */
struct change {
    const char *a, *b, *backward, *forward;
};

static void check_changes(const struct change *changes, size_t count, bool is_lenient)
{
    for (const struct change *change = changes; change < changes + count; change++) {
        const char *backward = differences_of(change->a, change->b, is_lenient);
        const char *forward = differences_of(change->b, change->a, is_lenient);
        cr_expect_str_eq(backward, change->backward, "%s to %s: %s", change->a, change->b, backward);
        cr_expect_str_eq(forward, change->forward, "%s to %s: %s", change->b, change->a, forward);
    }
}

Test(json_schema_compare, types_and_values)
{
    static const struct change CHANGES[] = {
        {"{'type':'string'}", "{'title':'any'}", "", "TYPE_CHANGED #/"},
        {"false", "{'type':'null'}", "", "TYPE_CHANGED #/"},
        {"{'type':'integer'}", "{'type':'number'}", "", "TYPE_NARROWED #/"},
        {"{'type':'string','connect.type':'bytes'}", "{'type':'number','connect.type':'bytes'}", "", ""},
        {"{'maximum':9007199254740992}", "{'maximum':9007199254740993}", "", "MAXIMUM_DECREASED #/maximum"},
        {"{'exclusiveMinimum':1,'minimum':1}", "{'minimum':1.0}", "",
         "EXCLUSIVE_MINIMUM_ADDED #/exclusiveMinimum"},
        {"{'multipleOf':0.3}", "{'multipleOf':0.1}", "", "MULTIPLE_OF_EXPANDED #/multipleOf"},
        {"{'multipleOf':2}", "{'multipleOf':3}", "MULTIPLE_OF_CHANGED #/multipleOf",
         "MULTIPLE_OF_CHANGED #/multipleOf"},
        {"{'multipleOf':2}", "{'type':'number'}", "", "MULTIPLE_OF_ADDED #/multipleOf"},
        {"{'minLength':2,'pattern':'a'}", "{'minLength':1,'format':'date'}", "",
         "MIN_LENGTH_INCREASED #/minLength, PATTERN_ADDED #/pattern"},
        {"{'pattern':'a'}", "{'pattern':'b'}", "PATTERN_CHANGED #/pattern", "PATTERN_CHANGED #/pattern"},
        {"{'enum':[1,{'a':1,'b':2}]}", "{'enum':[{'b':2,'a':1},2,1.0]}", "", "ENUM_ARRAY_NARROWED #/enum"},
        {"{'const':1}", "{'const':'1'}", "ENUM_ARRAY_CHANGED #/const", "ENUM_ARRAY_CHANGED #/const"},
        {"{'const':1}", "{'enum':[1]}", "TYPE_CHANGED #/", "TYPE_CHANGED #/"},
        {"{'not':{'type':'number'}}", "{'not':{'type':'integer'}}", "", "NOT_TYPE_EXTENDED #/not"},
    };
    check_changes(CHANGES, countof(CHANGES), false);
}

#define CLOSED "'additionalProperties':false"
#define STRINGS "'additionalProperties':{'type':'string'}"
#define WITH_A "'properties':{'a':{'type':'integer'}}"
#define WITH_DEFAULT "'properties':{'a':{'type':'integer','default':1}}"

Test(json_schema_compare, objects)
{
    static const struct change CHANGES[] = {
        {"{" WITH_A "}", "{'type':'object'}", "",
         "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a"},
        {"{'properties':{'a':true}}", "{'type':'object'}", "", ""},
        {"{" CLOSED "}", "{" CLOSED "," WITH_A "}", "",
         "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a"},
        {"{" CLOSED "}", "{" CLOSED ",'properties':{'a':false}}", "", ""},
        {"{" CLOSED "}", "{" WITH_A ",'required':['a']}",
         "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL #/properties/a",
         "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a, ADDITIONAL_PROPERTIES_REMOVED "
         "#/additionalProperties"},
        {"{" STRINGS "}", "{" STRINGS "," WITH_A "}",
         "TYPE_CHANGED #/properties/a, PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL "
         "#/properties/a",
         "TYPE_CHANGED #/properties/a, PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL "
         "#/properties/a"},
        {"{" STRINGS ",'patternProperties':{'^b':false,'^a':{'type':'integer'}}}", "{" STRINGS "," WITH_A "}",
         "", ""},
        {"{" STRINGS "}", "{'additionalProperties':true}", "",
         "ADDITIONAL_PROPERTIES_NARROWED #/additionalProperties"},
        {"{" WITH_A ",'required':['a']}", "{" WITH_A "}", "", "REQUIRED_ATTRIBUTE_ADDED #/required/a"},
        {"{" WITH_DEFAULT ",'required':['a','undeclared']}", "{" WITH_A "}", "", ""},
        {"{'dependencies':{'a':['b','c'],'d':{}}}", "{'dependencies':{'a':['c']}}", "",
         "DEPENDENCY_ARRAY_EXTENDED #/dependencies/a, DEPENDENCY_SCHEMA_ADDED #/dependencies/d"},
        {"{'dependencies':{'a':['b'],'d':{'maxProperties':1}}}",
         "{" IN_2020 "'dependentRequired':{'a':['b']},'dependentSchemas':{'d':{'maxProperties':2}}}", "",
         "MAX_PROPERTIES_DECREASED #/dependencies/d/maxProperties"},
        {"{" IN_2020 "'unevaluatedProperties':false}", "{" IN_2020 WITH_A "}", "",
         "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a, UNEVALUATED_PROPERTIES_REMOVED "
         "#/unevaluatedProperties"},
    };
    check_changes(CHANGES, countof(CHANGES), false);
}

Test(json_schema_compare, lenient_allows_changes_of_the_content_model)
{
    static const struct change CHANGES[] = {
        {"{" WITH_A "}", "{" CLOSED "}", "", ""},
        {"{" WITH_DEFAULT ",'required':['a']}", "{'type':'object'}", "", ""},
        {"{" WITH_A ",'required':['a']}", "{'type':'object'}", "",
         "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a"},
        {"{" STRINGS "}", "{" WITH_A "}", "TYPE_CHANGED #/properties/a", "TYPE_CHANGED #/properties/a"},
        {"{'additionalItems':false}", "{'type':'array'}", "", "ADDITIONAL_ITEMS_REMOVED #/additionalItems"},
    };
    check_changes(CHANGES, countof(CHANGES), true);
}

Test(json_schema_compare, arrays)
{
    static const struct change CHANGES[] = {
        {"{'items':{'type':'null'},'uniqueItems':true}", "{'type':'array'}", "",
         "SCHEMA_ADDED #/items, UNIQUE_ITEMS_ADDED #/uniqueItems"},
        {"{'items':[{'type':'integer'},{'type':'null'}]}", "{'items':[{'type':'number'}]}", "",
         "TYPE_NARROWED #/items/0, ITEM_ADDED_TO_OPEN_CONTENT_MODEL #/items/1"},
        {"{'items':[{}],'additionalItems':false}", "{" IN_2020 "'prefixItems':[{},{}],'items':false}", "",
         "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL #/items/1"},
        {"{" IN_2020 "'prefixItems':[{},{'type':'integer'}],'items':{'type':'number'}}",
         "{" IN_2019 "'items':[{}],'additionalItems':{'type':'number'}}", "",
         "TYPE_NARROWED #/items/1, ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL #/items/1"},
        {"{" IN_2020 "'contains':{},'unevaluatedItems':{'type':'null'}}", "{'type':'array'}", "",
         "UNEVALUATED_ITEMS_NARROWED #/unevaluatedItems, MIN_CONTAINS_ADDED #/minContains"},
    };
    check_changes(CHANGES, countof(CHANGES), false);
}

Test(json_schema_compare, combinations)
{
    static const struct change CHANGES[] = {
        {"{'type':'string','maxLength':1}", "{'type':['null','string'],'maxLength':2}", "",
         "TYPE_CHANGED #/"},
        {"{'type':['null','string']}", "{'type':['string','array','null']}", "", "SUM_TYPE_NARROWED #/"},
        {"{'type':'string','enum':['a']}", "{'enum':['a','b'],'type':'string'}", "",
         "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/"},
        {"{'type':'string','enum':['a']}", "{'type':'string'}", "", "TYPE_CHANGED #/"},
        {"{'allOf':[{'minimum':1},{'maximum':2}]}", "{'allOf':[{'maximum':2}]}", "",
         "PRODUCT_TYPE_EXTENDED #/"},
        {"{'oneOf':[{'const':1},{'const':2}]}", "{'anyOf':[{'const':2},{'const':1}]}", "",
         "COMBINED_TYPE_CHANGED #/"},
        {"{'oneOf':[{'const':1}]}", "{'allOf':[{'const':1}]}", "", ""},
        {"{'anyOf':[{'const':1},{'const':1},{'const':2}]}", "{'anyOf':[{'const':2},{'const':1}]}", "", ""},
        /* The first two alternatives have to give up their first partners. */
        {"{'anyOf':[{'maximum':1},{'maximum':2},{'maximum':3}]}",
         "{'anyOf':[{'maximum':3},{'maximum':2},{'maximum':1}]}", "", ""},
        {"{'anyOf':[{'maximum':1},{'maximum':2}]}", "{'anyOf':[{'maximum':2},{'type':'null'}]}",
         "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/", "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/"},
        {"{'oneOf':[{'type':'string','const':'a'},{'type':'null'}]}",
         "{" IN_2020 "'oneOf':[{'type':'string','const':'a'},{'type':'null'}]}", "",
         "SUM_TYPE_NARROWED #/, COMBINED_TYPE_SUBSCHEMAS_CHANGED #/"},
    };
    check_changes(CHANGES, countof(CHANGES), false);
}

Test(json_schema_compare, follows_chains_and_cycles_of_refs)
{
    cr_expect_str_eq(
        strictly(chain_of(3000, "@", "{'type':'number'}"), chain_of(2, "@", "{'type':'integer'}")),
        "TYPE_NARROWED #/");
    cr_expect_str_eq(strictly("{'$ref':'#'}", chain_of(9, "@", "{'$ref':'#/definitions/d4'}")), "");
    cr_expect_str_eq(strictly("{'items':{'$ref':'#'}}", "{'items':{'items':{'$ref':'#'},'maxItems':1}}"),
                     "MAX_ITEMS_ADDED #/items/maxItems");
}

/* While `x` is tried as an alternative, `y` passes only because `x` is assumed to. */
Test(json_schema_compare, takes_back_what_followed_from_a_wrong_assumption)
{
    const char *start = "{'properties':{'first':{'anyOf':[{'$ref':'#/x'},{}]},'second':{'$ref':'#/y'}},"
                        "'y':{'items':{'$ref':'#/x'}},'x':{'properties':{'y':{'$ref':'#/y'},'z':{'type':";
    cr_expect_str_eq(strictly(arena_printf(&texts, "%s'number'}}}}", start).data,
                              arena_printf(&texts, "%s'integer'}}}}", start).data),
                     "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/properties/first, TYPE_NARROWED "
                     "#/properties/second/items/properties/z");
}

/* A oneOf of `count` constants, in rising or in falling order. */
static const char *constants(int count, int sign)
{
    struct buf text = {0};
    buf_printf(&text, "{'oneOf':[");
    for (int i = 0; i < count; i++)
        buf_printf(&text, "%s{'const':%d}", i ? "," : "", sign > 0 ? i : count - 1 - i);
    buf_printf(&text, "]}");
    return text_take(&text);
}

Test(json_schema_compare, the_work_is_limited)
{
    const char *doubling = chain_of(200, "{'properties':{'a':@,'b':@}}", "{}");
    cr_expect_str_eq(strictly(doubling, doubling), "");
    cr_expect_str_eq(strictly(constants(3000, 1), constants(3001, 1)), "");
    cr_expect_str_eq(strictly(constants(3000, 1), constants(3000, -1)), "limit");

    const char *deep = chain_of(JSON_SCHEMA_NESTING_MAX, "{'not':@}", "{}");
    cr_expect_str_eq(strictly(deep, deep), "limit");
    cr_expect_str_eq(strictly("{'patternProperties':{'(?<=a+)':{}}}", "{" WITH_A "}"), "limit");
}

Test(json_schema_compare, a_message_says_which_schema_is_the_new_one)
{
    struct schema *plain = parse_text("{'type':'string'}"), *bounded = parse_text("{'maxLength':1}");
    struct schema *invalid =
        parse_source(&(struct schema_source){.type = SCHEMA_JSON, .text = STR("1")}, SCHEMA_STORED);
    struct schema_comparison comparisons[] = {{.writer = plain, .reader = bounded, .reader_is_new = true},
                                              {.writer = plain, .reader = bounded},
                                              {.writer = invalid, .reader = plain, .reader_is_new = true}};
    static const char *const MESSAGES[] = {
        "{errorType:'MAX_LENGTH_ADDED', description:'At path '#/maxLength', the new schema has a constraint "
        "that is not in the old schema'}",
        "the old schema has a constraint that is not in the new schema",
        "{errorType:'INVALID_SCHEMA', description:'The old schema cannot be compared. The value at # must "
        "be"};

    for (size_t i = 0; i < countof(comparisons); i++) {
        struct buf why = {0};
        cr_expect_eq(schema_compare(&comparisons[i], &why), OK);
        cr_expect(strstr(text_take(&comparisons[i].differences), MESSAGES[i]), "%s", MESSAGES[i]);
    }
    schema_free(plain);
    schema_free(bounded);
    schema_free(invalid);
}

/* Writes a schema and a looser one side by side. */
struct twins {
    struct prng prng;
    struct buf tight, loose;
    int loosened;
};

static void put_both(struct twins *twins, const char *text)
{
    buf_printf(&twins->tight, "%s", text);
    buf_printf(&twins->loose, "%s", text);
}

static void put_either(struct twins *twins, const char *tight, const char *loose)
{
    bool loosens = prng_below(&twins->prng, 4) == 0;
    twins->loosened += loosens;
    buf_printf(&twins->tight, "%s", tight);
    buf_printf(&twins->loose, "%s", loosens ? loose : tight);
}

/* In a pattern, @ is a subschema, and (a|b) is the tight and the loose text. */
static void put_twins(struct twins *twins, int depth)
{
    static const char *const PATTERNS[] = {
        "{'type':'(integer|number)','maximum':(5|5.5)(,'minimum':0|),'multipleOf':(1.5|0.5)}",
        "{'type':('string'|['null','string']),'minLength':(2|1)(,'pattern':'^a'|)}",
        "{'type':'string','enum':['a'(|,'b')]}",
        "{'not':{'type':'(number|integer)'}}",
        "{'$ref':'#'}",
        "{'type':'array','items':@,'maxItems':(1|2)(,'uniqueItems':true|)}",
        "{'properties':{'a':@(,'b':{'type':'null'}|)},'required':[('a'|)]}",
        "{'properties':{'a':@,'b':@(|,'c':{'type':'null'})},'additionalProperties':(false|true)}",
        "{'type':['object','null'],'additionalProperties':@,'minProperties':(2|1)}",
        "{'anyOf':[{'type':'array','items':@},{'additionalProperties':@}(|,{'type':'null'})]}",
        "{'allOf':[{'items':@}(,{'minimum':1}|)]}",
    };
    const size_t leaf_count = 5;

    for (const char *at = PATTERNS[prng_below(&twins->prng, depth ? countof(PATTERNS) : leaf_count)]; *at;
         at++) {
        if (*at == '@') {
            put_twins(twins, depth - 1);
        } else if (*at == '(') {
            const char *bar = strchr(at, '|'), *end = strchr(at, ')');
            put_either(twins, arena_str(&texts, (struct str){at + 1, (int32_t)(bar - at - 1)}).data,
                       arena_str(&texts, (struct str){bar + 1, (int32_t)(end - bar - 1)}).data);
            at = end;
        } else {
            put_both(twins, (const char[]){*at, '\0'});
        }
    }
}

static const char *reprinted(const char *text, enum schema_form form)
{
    struct schema *schema = parse_text(text);
    struct buf out = {0};
    schema_print(schema, form, &out);
    schema_free(schema);
    return text_take(&out);
}

Test(json_schema_compare, a_looser_schema_reads_a_tighter_one_and_not_the_reverse)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct twins twins = {.prng = {seed}};
        put_both(&twins, seed % 2 ? "{" IN_2020 "'items':" : "{'items':");
        put_twins(&twins, 3);
        put_both(&twins, "}");
        const char *tight = text_take(&twins.tight), *loose = text_take(&twins.loose);
        const char *normalized = reprinted(tight, SCHEMA_FORM_NORMALIZED);

        cr_assert_str_eq(reprinted(reprinted(tight, SCHEMA_FORM_STORED), SCHEMA_FORM_NORMALIZED), normalized);
        cr_assert_str_empty(strictly(tight, normalized), "%s", tight);
        cr_assert_str_empty(strictly(normalized, loose), "%s to %s", tight, loose);
        cr_assert_str_empty(differences_of(tight, loose, true), "%s to %s", tight, loose);
        cr_assert_eq(*strictly(loose, tight) != '\0', twins.loosened > 0, "%s to %s", loose, tight);
    }
}
