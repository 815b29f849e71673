/* json_schema_test.c - parsing and printing JSON Schemas, and validating records. */
#include "common/prng.h"
#include "tests/unit/registry/json_schema_tools.h"

TestSuite(json_schema, .fini = free_texts);

static const char *source_error(const struct schema_source *source, enum err expected)
{
    struct schema *schema = NULL;
    struct buf why = {0};
    cr_expect_eq(schema_parse(source, SCHEMA_NEW, &schema, &why), expected, "%.200s", source->text.data);
    schema_free(schema);
    return text_take(&why);
}

static const char *parse_error(const char *text, enum err expected)
{
    return source_error(&(struct schema_source){.type = SCHEMA_JSON, .text = quoted(text)}, expected);
}

static const char *error_of(const char *schema_text, const char *value)
{
    struct schema *schema = parse_text(schema_text);
    const char *error = validation_error(schema, value);
    schema_free(schema);
    return error;
}

static const char *printed(const struct schema *schema, enum schema_form form)
{
    struct buf out = {0};
    schema_print(schema, form, &out);
    return text_take(&out);
}

Test(json_schema, prints_as_confluent_stores)
{
    struct schema *schema =
        parse_text("\xef\xbb\xbf{\r\n'title': 'T', 'enum': [1e3, 1.50, -0, -0.0, 0.000001, "
                   "0.0000001, 12.5e-1, 0e2, 120e1, 1e99999999999], 'a': {'z': 1, 'b': 2}}");
    const char *numbers = "[1E+3,1.50,0,0.0,0.000001,1E-7,1.25,0E+2,1.20E+3,1e99999999999]";

    cr_expect_str_eq(
        printed(schema, SCHEMA_FORM_STORED),
        arena_printf(&texts, "{\"title\":\"T\",\"enum\":%s,\"a\":{\"z\":1,\"b\":2}}", numbers).data);
    cr_expect_str_eq(
        printed(schema, SCHEMA_FORM_NORMALIZED),
        arena_printf(&texts, "{\"a\":{\"b\":2,\"z\":1},\"enum\":%s,\"title\":\"T\"}", numbers).data);
    cr_expect(str_is(schema_name(schema), "T"));
    schema_free(schema);

    schema = parse_text("true");
    cr_expect(str_is(schema_name(schema), ""));
    schema_free(schema);
}

Test(json_schema, refuses_keywords_of_the_wrong_type)
{
    static const char *const CASES[][2] = {
        {"[]", "# must be a schema"},
        {"{'$schema':7}", "#/$schema must be a string"},
        {"{'type':['string','int']}", "#/type/1 must be \"object\""},
        {"{'properties':{'a':'string'}}", "#/properties/a must be a schema"},
        {"{'properties':{'a':{'required':true}}}", "#/properties/a/required must be an array of strings"},
        {"{'properties':[]}", "#/properties must be an object"},
        {"{'dependencies':{'a':[1]}}", "#/dependencies/a must be an array of strings"},
        {"{'oneOf':{}}", "#/oneOf must be an array of schemas"},
        {"{'items':[{},3]}", "#/items/1 must be a schema"},
        {"{" IN_2020 "'items':[{}]}", "#/items must be one schema"},
        {"{'enum':'a'}", "#/enum must be an array"},
        {"{'uniqueItems':'true'}", "#/uniqueItems must be a boolean"},
        {"{'description':null}", "#/description must be a string"},
        {"{'maxLength':1.5}", "#/maxLength must be an integer"},
        {"{'multipleOf':0.0}", "#/multipleOf must be a number other than 0"},
        {"{'exclusiveMinimum':true}", "#/exclusiveMinimum must be a number"},
        {"{" IN_DRAFT_4 "'exclusiveMinimum':1}", "#/exclusiveMinimum must be a boolean"},
        {"{'pattern':'(a'}", "#/pattern has an invalid regular expression: missing closing parenthesis"},
        {"{'patternProperties':{'*':{}}}", "#/patternProperties/* has an invalid regular expression"},
        {"{'$ref':'#/a','a':{'type':1}}", "#/a/type must be"},
        {"{" IN_2019 "'$defs':{'a':1}}", "#/$defs/a must be a schema"},
        {"{'properties':{'\\u001b':1}}", "#/properties/\\x1b must be"},
        {"{'$ref':'#/definitions/a'}", "#/$ref refers to \"#/definitions/a\", which is neither"},
        {"{'$ref':'https://example.com/a'}", "nothing is fetched"},
        {"{} // a", "comments are not allowed"},
    };

    for (size_t i = 0; i < countof(CASES); i++) {
        const char *error = parse_error(CASES[i][0], ERR_INVALID);
        cr_expect(strstr(error, CASES[i][1]), "%s: %s", CASES[i][0], error);
    }
}

Test(json_schema, ignores_what_confluent_ignores)
{
    static const char *const TEXTS[] = {
        "{'$schema':'https://example.com/mine','x':{'type':1},'definitions':{'a':{'$ref':'missing'}}}",
        "{'$ref':'#/definitions/a','type':1,'definitions':{'a':{}}}",
        "{'properties':{'$id':'#/properties'},'prefixItems':1,'id':2}",
        ("{" IN_DRAFT_4 "'contains':1,'if':2}"),
        "{'pattern':'(?<=a+)\\\\p{InGreek}^*'}",
        "{'$ref':'#'}",
    };

    for (size_t i = 0; i < countof(TEXTS); i++)
        schema_free(parse_text(TEXTS[i]));
}

Test(json_schema, resolves_uris_by_rfc_3986)
{
    static const char *const CASES[][3] = {
        {"http://h/a/b?q", "c", "http://h/a/c"},
        {"http://h/a/b?q", "", "http://h/a/b?q"},
        {"http://h/a/b?q", "?r", "http://h/a/b?r"},
        {"http://h/a/b", "../../../c", "http://h/c"},
        {"http://h/a/b/", "./c/../d/.", "http://h/a/b/d/"},
        {"http://h/a/b", "/c", "http://h/c"},
        {"http://h/a", "//i/c", "http://i/c"},
        {"http://h", "c", "http://h/c"},
        {"http://h/a", "urn:x:y", "urn:x:y"},
        {"", "./a/b", "a/b"},
        {"a/b", "../c", "c"},
    };

    for (size_t i = 0; i < countof(CASES); i++) {
        struct buf uri = {0};
        json_uri_resolve(str_of(CASES[i][0]), str_of(CASES[i][1]), &uri);
        cr_expect_str_eq(text_take(&uri), CASES[i][2]);
    }
}

struct example {
    const char *schema, *valid, *invalid;
};

static void check_examples(const struct example *examples, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const char *error = error_of(examples[i].schema, examples[i].valid);
        cr_expect_str_empty(error, "%s: %s", examples[i].schema, error);
        error = error_of(examples[i].schema, examples[i].invalid);
        cr_expect(!strncmp(error, "The value at #", 14), "%s: %s", examples[i].schema, error);
    }
}

Test(json_schema, resolves_pointers_ids_and_anchors)
{
    static const struct example EXAMPLES[] = {
        {"{'$ref':'#/x/a~1b%20~0/1','x':{'a/b ~':[{},{'const':1}]}}", "1", "2"},
        {"{'$ref':'#/$defs/a','definitions':{'a':{'const':1}}}", "1", "2"},
        {"{'$ref':'#a','definitions':{'b':{'$id':'#a','const':1}}}", "1", "2"},
        {"{" IN_DRAFT_4 "'$ref':'#a','definitions':{'b':{'id':'#a','enum':[1]}}}", "1", "2"},
        {"{" IN_2019 "'$ref':'#a','$defs':{'b':{'$anchor':'a','const':1}}}", "1", "2"},
        {"{'$id':'http://h/a/b','not':{'$ref':'../c#/x'},'definitions':{'c':{'$id':'/c','x':{'const':2}}}}",
         "1", "2"},
        {"{'items':{'$id':'inner','not':{'$ref':'#/x'}},'x':{'const':2}}", "[1]", "[2]"},
        {"{'type':'array','items':{'$ref':'#'}}", "[[],[[]]]", "[[1]]"},
        {"{'$ref':'#/x','const':2,'x':{'const':1}}", "1", "2"},
        {"{" IN_2019 "'$ref':'#/x','minimum':1,'x':{}}", "1", "0"},
        {"{'$ref':'http://json-schema.org/draft-07/schema#'}", "{}", "1"},
        {"{" IN_2020 "'$ref':'list','$defs':{'a':{'$dynamicAnchor':'item','const':1},'list':{'$id':'list',"
         "'items':{'$dynamicRef':'#item'},'$defs':{'b':{'$dynamicAnchor':'item'}}}}}",
         "[1]", "[2]"},
        {"{" IN_2019 "'$recursiveAnchor':true,'$ref':'tree','maxItems':1,'$defs':{'tree':{'$id':'tree',"
         "'$recursiveAnchor':true,'items':{'$recursiveRef':'#'}}}}",
         "[[1]]", "[[1,2]]"},
    };
    check_examples(EXAMPLES, countof(EXAMPLES));
}

Test(json_schema, resolves_a_name_among_the_references_of_its_own_document_first)
{
    const struct schema_source first = {.type = SCHEMA_JSON, .text = quoted("{'$id':'urn:n','const':1}")};
    const struct schema_source second = {.type = SCHEMA_JSON,
                                         .text = quoted("{'$id':'urn:n','x':{'const':2}}")};
    const struct schema_source middle = {SCHEMA_JSON, quoted("{'$ref':'n.json#/x'}"),
                                         &(struct schema_reference){STR("n.json"), &second}, 1};
    const struct schema_reference references[] = {{STR("m.json"), &middle}, {STR("n.json"), &first}};
    struct schema_source source = {
        SCHEMA_JSON,
        quoted("{'$id':'http://h/s/','items':[{'$ref':'./n.json'},{'$ref':'http://h/s/m.json'}]}"),
        references, 2};

    struct schema *schema = parse_source(&source, SCHEMA_NEW);
    cr_expect_str_empty(validation_error(schema, "[1,2]"));
    cr_expect_str_eq(validation_error(schema, "[1,1]"),
                     "The value at #/1 violates \"const\": 2 (schema n.json#/x/const).");
    schema_free(schema);

    source.references =
        &(struct schema_reference){STR("n.json"), &(struct schema_source){SCHEMA_JSON, STR("{"), NULL, 0}};
    source.reference_count = 1;
    cr_expect(
        strstr(source_error(&source, ERR_INVALID), "In the reference \"n.json\": Invalid JSON at column"));
}

Test(json_schema, validates_each_keyword)
{
    static const struct example EXAMPLES[] = {
        {"{'type':['integer','null']}", "1.20e1", "1.25e1"},
        {"{" IN_DRAFT_4 "'type':'integer'}", "1", "1.0"},
        {"{'enum':[0,{'a':1,'b':[null]}]}", "{'b':[null],'a':1.0}", "{'a':1,'c':[null]}"},
        {"{'maximum':9007199254740992}", "9007199254740992.0", "9007199254740993"},
        {"{'exclusiveMinimum':-1e-400,'minimum':-1}", "-0", "-0.1e-399"},
        {"{" IN_DRAFT_4 "'maximum':1,'exclusiveMaximum':true}", "0.999", "1"},
        {"{'multipleOf':0.01}", "19.99", "19.999"},
        {"{'multipleOf':1024}", "1e9999999", "1e9"},
        {"{'minLength':2,'maxLength':2}", "'\\ud83d\\ude00a'", "'\\ud83d\\ude00'"},
        {"{'pattern':'^[\\\\w-.]+$'}", "'a-.'", "'a\\n'"},
        {"{'pattern':'^[\\\\u00e0-\\\\u00ff]\\\\ud83d\\\\ude00'}", "'\\u00e9\\ud83d\\ude00'",
         "'e\\ud83d\\ude00'"},
        {"{'pattern':'\\\\p{Upper}[+-\\\\p{Digit}]\\\\p{IsGreek}\\\\P{L}'}", "'.A-\\u03b1.'", "'a-\\u03b1.'"},
        {"{'items':[{'const':1}],'additionalItems':{'const':2}}", "[1,2]", "[1,1]"},
        {"{" IN_2020 "'prefixItems':[{'const':1}],'items':false}", "[1]", "[1,1]"},
        {"{'minItems':1,'maxItems':2,'uniqueItems':true}", "[1,'1']", "[{'a':10,'b':0},{'b':-0,'a':1e1}]"},
        {"{'contains':{'const':1}}", "[2,1]", "[]"},
        {"{" IN_2019 "'contains':{'const':1},'minContains':0,'maxContains':1}", "[]", "[1,1]"},
        {"{'properties':{'a':{}},'patternProperties':{'^x':{}},'additionalProperties':false}",
         "{'a':1,'x1':2}", "{'b':1}"},
        {"{'patternProperties':{'a':{'minimum':1},'b':{'maximum':1}}}", "{'ab':1}", "{'ab':2}"},
        {"{'propertyNames':{'maxLength':1},'maxProperties':1}", "{'a':1}", "{'ab':1}"},
        {"{'dependencies':{'a':['b'],'b':{'minProperties':2}}}", "{'a':1,'b':2}", "{'b':1}"},
        {"{" IN_2020 "'dependentRequired':{'a':['b']}}", "{'b':1}", "{'a':1}"},
        {"{'oneOf':[{'minimum':1},{'maximum':2}]}", "0", "1"},
        {"{'allOf':[{'minimum':1},{'anyOf':[{'const':0},{'const':2}]}]}", "2", "0"},
        {"{'if':{'minimum':1},'then':{'const':2},'else':{'const':0}}", "0", "1"},
        {"{" IN_2020
         "'unevaluatedProperties':false,'anyOf':[{'properties':{'a':{'const':1}}},{'properties':{'b':{}}}]}",
         "{'a':1,'b':1}", "{'a':2,'b':1}"},
        {"{" IN_2020 "'unevaluatedItems':false,'prefixItems':[{}],'contains':{'const':1}}", "[0,1]",
         "[0,1,2]"},
    };
    check_examples(EXAMPLES, countof(EXAMPLES));
}

Test(json_schema, an_error_names_the_value_and_the_keyword)
{
    const char *schema = "{'required':['id'],'additionalProperties':false,'properties':{'id':{},"
                         "'list':{'oneOf':[{'type':'null'},{'items':{'maximum':9},'type':'array'}]}}}";
    cr_expect_str_eq(error_of(schema, "{}"),
                     "The value at # lacks the property \"id\" that is required (schema #/required).");
    cr_expect_str_eq(error_of(schema, "{'id':1,'a\\n':2}"),
                     "The value at #/a\\n is not allowed (schema #/additionalProperties).");
    cr_expect_str_eq(
        error_of(schema, "{'id':1,'list':[1,10]}"),
        "The value at #/list/1 violates \"maximum\": 9 (schema #/properties/list/oneOf/1/items/maximum).");
    cr_expect(strstr(error_of(schema, "{'id':1,'list':1}"), "#/list violates \"oneOf\": [{"));
}

Test(json_schema, decodes_without_validating)
{
    struct schema *schema = parse_text("false");
    struct buf out = {0}, why = {0};
    cr_expect_eq(schema_decode(schema, quoted("{ 'b': 1.10,\n'a': 1e400 }"), &out, &why), OK);
    cr_expect_str_eq(text_take(&out), quoted("{'b':1.10,'a':1e400}").data);

    cr_expect_eq(schema_decode(schema, STR("{} x"), &out, &why), ERR_INVALID);
    cr_expect_str_eq(text_take(&why), "Invalid JSON at column 4: more text follows the value.");
    cr_expect_eq(schema_decode(schema, (struct str){"", SCHEMA_DECODED_MAX + 1}, &out, &why), ERR_LIMIT);
    cr_expect_str_eq(text_take(&why), "The record has 16777217 bytes, and the limit is 16777216.");
    schema_free(schema);
}

Test(json_schema, a_stored_schema_that_is_invalid_decodes_but_does_not_validate)
{
    struct schema_source source = {.type = SCHEMA_JSON, .text = quoted("{'$ref':'https://example.com/a'}")};
    struct schema *schema = parse_source(&source, SCHEMA_STORED);
    struct buf out = {0}, why = {0};
    cr_expect_eq(schema_decode(schema, STR("1"), &out, &why), OK);
    cr_expect(strstr(validation_error(schema, "1"),
                     "The stored schema cannot validate records. The value at #/$ref"));

    buf_free(&out);
    schema_free(schema);
}

Test(json_schema, validation_has_limits)
{
    const char *too_deep =
        "Limit: The validation enters more than 1000 nested schemas, or $ref forms a cycle.";
    cr_expect_str_eq(error_of("{'not':{'$ref':'#'}}", "1"), too_deep);
    cr_expect_str_eq(error_of(chain_of(2000, "@", "{}"), "1"), too_deep);
    cr_expect_str_empty(error_of(chain_of(900, "@", "{}"), "1"));

    /* A limit inside "not" must not make the record valid. */
    cr_expect_str_eq(error_of("{'not':{'pattern':'(?<=a+)b'}}", "'c'"),
                     "Limit: The pattern \"(?<=a+)b\" is not supported, or takes too long for this record.");
    cr_expect(strstr(error_of("{'not':{'pattern':'^(a+)+$'}}", "'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab'"),
                     "takes too long"));

    const char *ranges = "[a-\\\\uffff][a-\\\\uffff][a-\\\\uffff][a-\\\\uffff][a-\\\\uffff][a-\\\\uffff]";
    cr_expect_str_empty(error_of(arena_printf(&texts, "{'pattern':'(?i)%s'}", ranges).data, "'ABCDEF'"));
    cr_expect(
        strstr(error_of(arena_printf(&texts, "{'pattern':'(?i)%s%s%s'}", ranges, ranges, ranges).data, "''"),
               "is not supported"));

    const char *digits = arena_printf(&texts, "1%020000d", 1).data;
    cr_expect_str_eq(error_of(arena_printf(&texts, "{'not':{'multipleOf':%s}}", digits).data, digits),
                     "Limit: The record is too complex to validate in 10000000 steps.");
}

Test(json_schema, limits_the_memory_of_patterns_and_uris)
{
    const char *message = "The schema's URIs and patterns need more than 16777216 bytes.";
    struct buf text = {0};
    buf_printf(&text, "{'allOf':[");
    for (int i = 0; i < 600; i++)
        buf_printf(&text, "{'pattern':'%d(?:[ab]){700}'},", i);
    buf_printf(&text, "{}]}");
    cr_expect_str_eq(parse_error(text_take(&text), ERR_LIMIT), message);

    buf_printf(&text, "{'$id':'http://h/%0100000d/','allOf':[", 0);
    for (int i = 0; i < 200; i++)
        buf_printf(&text, "{'$id':'%d'},", i);
    buf_printf(&text, "{}]}");
    cr_expect_str_eq(parse_error(text_take(&text), ERR_LIMIT), message);
}

/* One of several spellings of `thousandths` / 1000. */
static struct str spell(struct prng *prng, int64_t thousandths)
{
    const char *sign = thousandths < 0 ? "-" : "";
    long long size = llabs(thousandths);
    switch (prng_below(prng, 3)) {
    case 0: return arena_printf(&texts, "%s%llde-3", sign, size);
    case 1: return arena_printf(&texts, "%s%lld.%03lld", sign, size / 1000, size % 1000);
    default: return arena_printf(&texts, "%s%lld.%05lld00E+2", sign, size / 100000, size % 100000);
    }
}

Test(json_schema, decimals_agree_with_integers)
{
    static const int64_t FACTORS[] = {1, -1, 10, 125, 1000, 100000};
    struct prng prng = {52};
    struct json_budget budget = {INT32_MAX};

    for (int i = 0; i < 5000; i++) {
        int64_t a = (int64_t)prng_below(&prng, 40) * FACTORS[prng_below(&prng, countof(FACTORS))];
        int64_t b = (int64_t)prng_below(&prng, 40) * FACTORS[prng_below(&prng, countof(FACTORS))];
        struct str left = spell(&prng, a), right = spell(&prng, b);
        struct buf stored = {0};
        json_decimal_print_stored(left, &stored);

        bool agrees = json_decimal_compare(left, right, &budget) == (a > b) - (a < b) &&
                      json_decimal_is_multiple(left, right, &budget) == (b ? a % b == 0 : a == 0) &&
                      json_decimal_is_integer(left) == (a % 1000 == 0) &&
                      json_decimal_compare(left, str_of(text_take(&stored)), &budget) == 0;
        if (!agrees)
            cr_assert_fail("%s and %s", left.data, right.data);
    }
}
