/* avro_schema_test.c - parsing, printing and comparing Avro. tests/interop/test_avro.py asks Java as well. */
#include "tests/unit/registry/avro_tools.h"

#include <criterion/criterion.h>

#define RECORD(name, fields) "{'type':'record','name':'" name "','fields':[" fields "]}"
#define FIELD(name, type) "{'name':'" name "','type':" type "}"
#define ENUM(symbols) "{'type':'enum','name':'E','symbols':[" symbols "]"

TestSuite(avro_schema, .fini = avro_tools_free);

struct two_texts {
    const char *given, *expected;
};

static void expect_printed(const struct two_texts *cases, size_t count, enum schema_form form)
{
    for (size_t i = 0; i < count; i++) {
        cr_expect_str_eq(avro_printed(avro_new(cases[i].given), form), cases[i].expected);
        cr_expect_str_eq(avro_printed(avro_new(cases[i].expected), form), cases[i].expected);
    }
}

static void expect_refused(struct avro_result result, enum err err, const char *part)
{
    cr_expect(result.err == err && strstr(result.text, part), "wanted %s, got %s", part, result.text);
}

Test(avro_schema, stores_the_text_that_java_prints)
{
    static const struct two_texts cases[] = {
        {"\xef\xbb\xbf// A comment.\r\n{ 'type' : /* another */ 'int', 'doc': 'x' }\r\n", "'int'"},
        {"{'z':1.50,'a':[-0,1e7,1e999,12345678901234567890],'type':'long'}",
         "{'type':'long','z':1.5,'a':[0,1.0E7,'Infinity',12345678901234567890]}"},
        {"{'aliases':['a.X','b.Y','X'],'p':null,'fields':[],'doc':'','name':'a.R','type':'error'}",
         "{'type':'error','name':'R','namespace':'a','doc':'','fields':[],'p':null,'aliases':['X','b.Y']}"},
        {RECORD(
             "R",
             "{'p':1,'aliases':['g'],'order':'IGNORE','default':' 25f','doc':'d','type':'float','name':'f'}"),
         RECORD(
             "R",
             "{'name':'f','type':'float','doc':'d','default':25.0,'order':'ignore','aliases':['g'],'p':1}")},
        {RECORD("R", FIELD("f", "'double','default':'-Infinity'") "," FIELD("g", "'double','default':'NaN'")),
         RECORD("R",
                FIELD("f", "'double','default':'-Infinity'") "," FIELD("g", "'double','default':'NaN'"))},
        {"[{'type':'a.E'},{'type':'array','items':" ENUM("'A'") ",'namespace':'a'}}]",
         "[{'type':'enum','name':'E','namespace':'a','symbols':['A']},{'type':'array','items':'a.E'}]"},
        {RECORD("a.map", FIELD("f", "['null','map']") "," FIELD("g", RECORD(".N", ""))),
         "{'type':'record','name':'map','namespace':'a','fields':[" FIELD("f", "['null','a.map']") "," FIELD(
             "g", "{'type':'record','name':'N','namespace':'','fields':[]}") "]}"},
        {RECORD("R", FIELD("a", ENUM("'A'") "}") "," FIELD("b", ENUM("'A'") ",'doc':'again'}")),
         RECORD("R", FIELD("a", ENUM("'A'") "}") "," FIELD("b", "'E'"))},
        {RECORD("my_db._1.Size", ""), "{'type':'record','name':'Size','namespace':'my_db._1','fields':[]}"},
    };
    expect_printed(cases, countof(cases), SCHEMA_FORM_STORED);
}

Test(avro_schema, normalizes_properties_aliases_and_defaults)
{
    static const struct two_texts cases[] = {
        {"{'type':'bytes','z':{'b':1,'a':2},'scale':2,'a':0,'precision':4,'logicalType':'decimal'}",
         "{'type':'bytes','logicalType':'decimal','precision':4,'scale':2,'a':0,'z':{'a':2,'b':1}}"},
        {"{'type':'string','logicalType':'uuid','avro.java.string':'String'}",
         "{'type':'string','avro.java.string':'String','logicalType':'uuid'}"},
        {"{'type':'error','name':'R','doc':'','aliases':['B','A'],'fields':[" FIELD(
             "f", "[{'type':'map','values':'float'},'null'],'default':{'b':1,'a':0.1234567891}") "]}",
         "{'type':'record','name':'R','fields':[" FIELD("f",
                                                        "[{'type':'map','values':'float'},'null'],'default':{"
                                                        "'a':0.12345679,'b':1.0}") "],"
                                                                                   "'aliases':['A','B']}"},
    };
    expect_printed(cases, countof(cases), SCHEMA_FORM_NORMALIZED);
}

Test(avro_schema, has_the_full_name_of_a_named_type)
{
    cr_expect(str_is(schema_name(avro_new(RECORD("a.b.R", ""))), "a.b.R"));
    cr_expect(str_is(schema_name(avro_new("'string'")), "string"));
    cr_expect(str_is(schema_name(avro_new("['null','int']")), ""));
}

Test(avro_schema, says_what_is_wrong_and_where)
{
    static const struct two_texts cases[] = {
        {"{'type':", "Invalid JSON at column 9"},
        {"[null]", "write 'null' in quotes"},
        {"{'type':['int']}", "needs a string 'type'"},
        {"{'type':'map'}", "The map needs 'values'."},
        {"{'type':'record','fields':[]}", "needs a string 'name'"},
        {"{'type':'record','name':'R'}", "needs an array 'fields'"},
        {"{'type':'fixed','name':'F','size':-1}", "needs a 'size'"},
        {"{'type':'fixed','name':'F','size':1,'aliases':[1]}", "'aliases' must be an array of strings"},
        {RECORD("int", ""), "primitive"},
        {RECORD("R", "5"), "Field 1 of the record R must be an object"},
        {RECORD("R", "{'name':'f'}"), "Field 'f': 'type' is missing."},
        {RECORD("R", FIELD("f", "'int','order':'up'")), "'order' must be"},
        {RECORD("R", FIELD("f", "'int'") "," FIELD("f", "'int'")), "has the field 'f' twice"},
        {RECORD("a.R", FIELD("f", "{'type':'array','items':" RECORD("S", FIELD("g", "'T'")) "}")),
         "Field 'f[].g': the type 'a.T' is not defined"},
        {"'\\u001b[2J'", "The type '\\x1b[2J' is not defined"},
        {ENUM("'A','A'") "}", "has the symbol 'A' twice"},
        {ENUM("1") "}", "array of strings 'symbols'"},
        {"['int',['long']]", "another union"},
        {"['int',{'type':'int','logicalType':'date'}]", "has the type int twice"},
        {RECORD("R", FIELD("a", ENUM("'A'") "}") "," FIELD("b", ENUM("'B'") "}")), "E is defined twice"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        expect_refused(avro_try_parse(cases[i].given, SCHEMA_NEW, NULL), ERR_INVALID, cases[i].expected);
        expect_refused(avro_try_parse(cases[i].given, SCHEMA_STORED, NULL), ERR_INVALID, cases[i].expected);
    }
}

Test(avro_schema, checks_names_and_defaults_only_in_new_schemas)
{
    static const struct two_texts cases[] = {
        {RECORD("1R", ""), "The name '1R' is invalid"},
        {RECORD("R", FIELD("a-b", "'int'")), "the name 'a-b' is invalid"},
        {RECORD("Größe", ""), "is invalid"},
        {RECORD("R", FIELD("größe", "'int'")), "is invalid"},
        {RECORD("my-db.R", ""), "The namespace 'my-db' is invalid"},
        {RECORD("db.1.R", ""), "The namespace 'db.1' is invalid"},
        {RECORD("a..b.R", ""), "The namespace 'a..b' is invalid"},
        {RECORD(".a.R", ""), "The namespace '.a' is invalid"},
        {ENUM("'A'") ",'namespace':'a.'}", "The namespace 'a.' is invalid"},
        {RECORD("R", FIELD("f", ENUM("'A'") ",'namespace':'ö'}")), "Field 'f': the namespace"},
        {ENUM("'A'") ",'aliases':['a.b-c']}", "The name 'b-c' is invalid"},
        {ENUM("'Malmö'") "}", "is invalid"},
        {ENUM("'€'") "}", "is invalid"},
        {ENUM("'𐐀'") "}", "is invalid"},
        {ENUM("'A'") ",'default':'B'}", "is not a symbol"},
        {RECORD("R", FIELD("f", "'int','default':2147483648")), "Field 'f': the default 2147483648 is not"},
        {RECORD("R", FIELD("f", "'double','default':'nan'")), "is not a number"},
        {RECORD("R", FIELD("f", "['null','long'],'default':1.0")), "is not a value of its type"},
        {RECORD("R", FIELD("f", "{'type':'map','values':'boolean'},'default':{'a':0}")), "is not a value"},
        {RECORD("R", FIELD("f", RECORD("S", FIELD("g", "'int'")) ",'default':{}")), "is not a value"},
        {RECORD("R", FIELD("f", RECORD("a.S", FIELD("g", "['null','R']")))), "'a.R' is not defined"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        expect_refused(avro_try_parse(cases[i].given, SCHEMA_NEW, NULL), ERR_INVALID, cases[i].expected);
        cr_expect_eq(avro_try_parse(cases[i].given, SCHEMA_STORED, NULL).err, OK, "%s", cases[i].given);
    }
    avro_new(RECORD("R", FIELD("f", ENUM("'A'") ",'aliases':['my-db.E']},'aliases':['a-b']")));
    avro_new(RECORD("R", FIELD("f", "['null','string'],'default':'any branch'")));
    avro_new(RECORD("R", FIELD("f", RECORD("S", FIELD("g", "'float','default':'NaN'")) ",'default':{}")));
}

Test(avro_schema, keeps_the_names_of_references)
{
    const char *const references[] = {RECORD("A", FIELD("e", ENUM("'X'") "}")),
                                      RECORD("B", FIELD("a", "'A'")), NULL};
    struct schema *schema = avro_try_parse("['B','E']", SCHEMA_NEW, references).schema;
    cr_expect_str_eq(avro_printed(schema, SCHEMA_FORM_STORED), "['B'," ENUM("'X'") "}]");
    cr_expect_str_eq(avro_printed(schema, SCHEMA_FORM_RESOLVED),
                     "[" RECORD("B", FIELD("a", RECORD("A", FIELD("e", ENUM("'X'") "}")))) ",'E']");

    expect_refused(avro_try_parse("'B'", SCHEMA_NEW, references + 1), ERR_INVALID,
                   "In the reference 'r0': Field 'a'");
    expect_refused(avro_try_parse(RECORD("A", ""), SCHEMA_NEW, references), ERR_INVALID,
                   "A is defined twice");
}

/* A union of the records T0 to T`count - 1`. Each has `width` fields of the next one, or of the one before.
 */
static const char *chain(int count, int direction, int width, const char *default_value)
{
    struct buf text = {0};
    for (int i = 0; i < count; i++) {
        buf_printf(&text, "%s{'type':'record','name':'T%d','fields':[", i ? "," : "[", i);
        for (int field = 0; field < width && i + direction >= 0 && i + direction < count; field++)
            buf_printf(&text, "%s{'name':'f%d','type':'T%d'%s}", field ? "," : "", field, i + direction,
                       default_value);
        buf_printf(&text, "]}");
    }
    buf_printf(&text, "]");
    return avro_text_take(&text);
}

Test(avro_schema, limits_the_depth_also_through_names)
{
    const char *nested = "'int'";
    for (int depth = 0; depth < SCHEMA_DEPTH_MAX; depth++)
        nested = avro_text("{'type':'array','items':%s}", nested);
    avro_new(nested);
    nested = avro_text("{'type':'map','values':%s}", nested);
    expect_refused(avro_try_parse(nested, SCHEMA_STORED, NULL), ERR_LIMIT, "more than 100 levels");

    avro_new(chain(SCHEMA_DEPTH_MAX, 1, 1, ""));
    expect_refused(avro_try_parse(chain(SCHEMA_DEPTH_MAX + 1, 1, 1, ""), SCHEMA_STORED, NULL), ERR_LIMIT,
                   "levels");
}

Test(avro_schema, limits_names_defaults_and_the_stored_size)
{
    expect_refused(avro_try_parse(avro_text(RECORD("R%01024d", ""), 0), SCHEMA_STORED, NULL), ERR_LIMIT,
                   "1024 bytes");
    expect_refused(avro_try_parse(RECORD("R", FIELD("f", "'R','default':{}")), SCHEMA_NEW, NULL), ERR_LIMIT,
                   "contains itself");
    expect_refused(avro_try_parse(chain(60, -1, 2, ",'default':{}"), SCHEMA_NEW, NULL), ERR_LIMIT, "steps");

    struct buf aliases = {0};
    for (int i = 0; i < 20000; i++)
        buf_printf(&aliases, "'a',");
    const char *text = avro_text("{'type':'fixed','name':'n%01000d.F','size':1,'aliases':[%s'a']}", 0,
                                 avro_text_take(&aliases));
    expect_refused(avro_try_parse(text, SCHEMA_STORED, NULL), ERR_LIMIT, "in all");

    text = avro_text("{'type':'int','a':1e6,'b':'%0*d'}", SCHEMA_TEXT_MAX - 30, 0);
    expect_refused(avro_try_parse(text, SCHEMA_NEW, NULL), ERR_LIMIT, "in which it would be stored");
}

Test(avro_schema, promotes_primitives_as_the_specification_lists)
{
    static const char *const names[] = {"null",  "boolean", "int",   "long",
                                        "float", "double",  "bytes", "string"};
    static const char promotions[] = " int>long int>float int>double long>float long>double float>double "
                                     "bytes>string string>bytes ";

    for (size_t i = 0; i < countof(names) * countof(names); i++) {
        const char *from = names[i / countof(names)], *to = names[i % countof(names)];
        bool is_expected = from == to || strstr(promotions, avro_text(" %s>%s ", from, to));
        struct schema *writer = avro_new(avro_text("'%s'", from));
        cr_expect_eq(!*avro_try_compare(avro_new(avro_text("'%s'", to)), writer).text, is_expected);
        cr_expect_eq(!*avro_try_compare(avro_new(avro_text("['%s']", to)), writer).text, is_expected);
    }
}

Test(avro_schema, names_the_rule_and_the_field)
{
    static const struct {
        const char *reader, *writer, *difference;
    } cases[] = {
        {"{'type':'long','logicalType':'timestamp-millis'}", "['int','long']", NULL},
        {RECORD("a.R", FIELD("f", "'int','default':1")), RECORD("b.R", FIELD("g", "'int'")), NULL},
        {RECORD("R", FIELD("f", "'long','aliases':['g']")), RECORD("R", FIELD("g", "'int'")), NULL},
        {"{'type':'fixed','name':'a.G','size':1,'aliases':['F']}", "{'type':'fixed','name':'a.F','size':1}",
         NULL},
        {ENUM("'A'") ",'default':'A'}", ENUM("'A','B'") "}", NULL},
        {RECORD("R", FIELD("f", "['null','R','int']")), RECORD("R", FIELD("f", "['R','null']")), NULL},
        {RECORD("R", ""), RECORD("S", ""), "NAME_MISMATCH', description:'The top-level type is R in the new"},
        {"{'type':'fixed','name':'F','size':2}", "{'type':'fixed','name':'F','size':1}",
         "FIXED_SIZE_MISMATCH"},
        {RECORD("R", FIELD("e", ENUM("'A'") "}")), RECORD("R", FIELD("e", ENUM("'A','B'") "}")),
         "MISSING_ENUM_SYMBOLS', description:'The field 'e' has the symbol B in the old schema"},
        {RECORD("R", FIELD("m", "{'type':'map','values':'int'}")),
         RECORD("R", FIELD("m", "{'type':'map','values':'long'}")),
         "TYPE_MISMATCH', description:'The field 'm[]' is int in the new schema, which cannot read long"},
        {"['null','int']", "['null','string']", "MISSING_UNION_BRANCH"},
        {RECORD("R", FIELD("s", "['null'," RECORD("S", FIELD("zip", "'int'")) "]")),
         RECORD("R", FIELD("s", "['null'," RECORD("S", "") "]")),
         "READER_FIELD_MISSING_DEFAULT_VALUE', description:'The field 's.zip' has no default value in the "
         "new"},
        {RECORD("R", FIELD("f", "'int','aliases':['g']")),
         RECORD("R", FIELD("f", "'int'") "," FIELD("g", "'int'")), "AMBIGUOUS_FIELD_ALIAS"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct avro_result result = avro_try_compare(avro_new(cases[i].reader), avro_new(cases[i].writer));
        cr_assert_eq(result.err, OK);
        cr_expect(cases[i].difference ? !!strstr(result.text, cases[i].difference) : !*result.text, "%zu: %s",
                  i, result.text);
    }
}

Test(avro_schema, compares_each_pair_once_and_gives_up_at_its_limits)
{
    struct schema *shared = avro_new(chain(90, 1, 2, ""));
    struct avro_result result = avro_try_compare(shared, shared);
    cr_expect(!result.err && !*result.text, "%s", result.text);

    /* The last record of the reference leads through all the others. */
    const char *const references[] = {chain(1100, -1, 1, ""), NULL};
    struct schema *deep = avro_new(references[0]);
    expect_refused(avro_try_parse("'T1099'", SCHEMA_STORED, references), ERR_LIMIT, "levels");

    const char *first =
        avro_text(RECORD("R", FIELD("all", "%s,'default':{}") "," FIELD("last", "'T1099'")), references[0]);
    const char *second =
        avro_text(RECORD("R", FIELD("other", "%s") "," FIELD("last", "'T1099'")), references[0]);
    expect_refused(avro_try_compare(avro_new(first), avro_new(second)), ERR_LIMIT, "too complex");

    struct schema_comparison comparison = {.reader = deep, .writer = deep, .steps = SCHEMA_STEPS_MAX - 1000};
    struct buf why = {0};
    cr_expect_eq(schema_compare(&comparison, &why), ERR_LIMIT);
    cr_expect_lt(comparison.steps, SCHEMA_STEPS_MAX + 100);
    buf_free(&why);
}
