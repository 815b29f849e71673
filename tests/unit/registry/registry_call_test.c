/* registry_call_test.c - Confluent's REST API, one route after the other. */
#include "tests/unit/registry/registry_cases.h"

static struct registry_driver driver;

static void begin(void)
{
    driver_init(&driver);
}

static void end(void)
{
    driver_check_compaction(&driver, driver.log.count);
    driver_check_export(&driver);
    driver_free(&driver);
}

TestSuite(registry_call, .init = begin, .fini = end);

/* The GUID is what `printf '"int"' | md5sum` prints. */
#define INT_GUID "ef524ea1-b91e-7317-3d93-8ade36c1db32"

Test(registry_call, a_schema_is_registered_and_read_back)
{
    GIVES("{'id':1,'version':1,'guid':'" INT_GUID "','schemaType':'AVRO','schema':'`int`'}",
          "POST /subjects/t-value/versions " BODY("{ `type`: `int` }"));
    cr_assert_str_eq(driver.change, "RegisterSchema");
    cr_assert_eq(driver.log.count, 1);
    cr_assert(
        str_eq(driver.log.items[0].key,
               driver_format(&driver, "{'keytype':'SCHEMA','subject':'t-value','version':1,'magic':1}")));
    cr_assert(str_eq(
        driver.log.items[0].value,
        driver_format(&driver, "{'subject':'t-value','version':1,'id':1,'schema':'`int`','deleted':false}")));

    const char *version = "{'subject':'t-value','version':1,'id':1,'guid':'" INT_GUID
                          "','schemaType':'AVRO','schema':'`int`','deleted':false}";
    GIVES(version, "GET /subjects/t-value/versions/1");
    GIVES(version, "GET /subjects/t-value/versions/latest");
    GIVES(version, "GET /subjects/t-value/versions/-1/");
    GIVES(version, "POST /subjects/t-value " BODY("`int`"));
    GIVES("{'subject':'t-value','version':1,'guid':'" INT_GUID
          "','schemaType':'AVRO','schema':'`int`','maxId':1}",
          "GET /schemas/ids/1?fetchMaxId=true&unknown=1");
    GIVES("{'guid':'" INT_GUID "','schemaType':'AVRO','schema':'`int`'}", "GET /schemas/guids/" INT_GUID);
    GIVES("'int'", "GET /schemas/ids/1/schema");
    GIVES("'int'", "GET /subjects/t-value/versions/1/schema");
    GIVES("['t-value']", "GET /subjects");
    GIVES("[1]", "GET /subjects/t-value/versions");
}

Test(registry_call, only_what_is_needed_is_waited_for)
{
    REGISTERS(1, 1, "money", BODY(MONEY));
    REGISTERS(2, 1, "order", BODY_WITH(ORDER, REFERS_TO("money", 1)));

    const struct {
        const char *call;
        int catch_ups, jobs;
    } cases[] = {
        {"GET /schemas/ids/1", 0, 0},
        {"GET /schemas/ids/1?subject=other", 0, 0},
        {"GET /schemas/ids/3", 1, 0},
        {"GET /subjects/money/versions/1", 0, 0},
        {"GET /subjects/money/versions/latest", 1, 0},
        {"GET /subjects/order/versions/1", 1, 0},
        {"GET /subjects", 1, 0},
        {"GET /associations/resources/-/t", 0, 0},
        {"POST /subjects/money/versions " BODY(MONEY), 1, 0},
        {"POST /subjects/money/versions " BODY(" " MONEY), 1, 1},
        {"POST /subjects/money/versions " BODY("`int`"), 1, 2},
        {"POST /subjects/money/versions " BODY("{"), 1, 1},
        {"DELETE /subjects/none", 1, 0},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        driver_run(&driver, "%s", cases[i].call);
        cr_assert_eq(driver.steps[REGISTRY_CATCH_UP], cases[i].catch_ups, "%s", cases[i].call);
        cr_assert_eq(driver.steps[REGISTRY_WORK], cases[i].jobs, "%s", cases[i].call);
        cr_assert_eq(driver.steps[REGISTRY_DECIDE], 0, "%s", cases[i].call);
    }

    REGISTERS(1, 1, "money", BODY(MONEY));
    cr_assert_null(driver.change);
}

Test(registry_call, errors_have_confluents_codes_and_words)
{
    REGISTERS(1, 1, "s", BODY("`int`"));
    const struct {
        const char *call;
        int code;
        const char *message;
    } cases[] = {
        {"GET /nope", 404, "HTTP 404 Not Found"},
        {"GET /schemas/ids/abc", 404, "HTTP 404 Not Found"},
        {"PUT /subjects/s", 405, "HTTP 405 Method Not Allowed"},
        {"GET /subjects/%zz/versions", 400, "hex digits"},
        {"GET /subjects/%ff/versions", 400, "not UTF-8"},
        {"GET /subjects?limit=x", 400, "limit must be an integer"},
        {"GET /subjects/x/versions", 40401, "'Subject 'x' not found."},
        {"GET /subjects/x/versions/1", 40401, "'Subject 'x' not found."},
        {"POST /subjects/x " BODY("`int`"), 40401, "'Subject 'x' not found."},
        {"GET /subjects/s/versions/2", 40402, "'Version 2 not found"},
        {"GET /schemas/ids/7", 40403, "'Schema 7 not found"},
        {"GET /schemas/guids/00", 40403, "'Schema 00 not found"},
        {"POST /subjects/s " BODY("`long`"), 40403, "'Schema not found"},
        {"GET /config/s", 40408, "subject-level compatibility"},
        {"GET /mode/s", 40409, "subject-level mode"},
        {"GET /subjects/s/versions/0", 42202, "'The specified version '0' is not a valid version id"},
        {"GET /subjects/s/versions/2147483648", 42202, "not a valid version id"},
        {"POST /subjects/s/versions", 422, "needs a JSON object"},
        {"POST /subjects/s/versions {", 400, "Invalid JSON"},
        {"POST /subjects/s/versions []", 400, "must be a JSON object"},
        {"POST /subjects/n/versions {}", 42201, "Empty schema"},
        {"POST /subjects/s/versions {'schema':{}}", 42201, "must be a string"},
        {"POST /subjects/s/versions " BODY("`nope`"), 42201, "'Invalid schema"},
        {"POST /subjects/s/versions " BODY_WITH("`int`", "'schemaType':'XML'"), 42201,
         "AVRO, JSON or PROTOBUF"},
        {"POST /subjects/s/versions " BODY_WITH("`int`", "'schemaTagsToAdd':[{}]"), 42205, "not supported"},
        {"POST /subjects/a%0Ab/versions " BODY("`int`"), 42208, "control character"},
        {"POST /subjects/:.c:/versions " BODY("`int`"), 42208, "empty"},
        {"POST /subjects/:.__GLOBAL:x/versions " BODY("`int`"), 42208, "has no subjects"},
        {"PUT /config {'compatibility':'SIDEWAYS'}", 42203, "'Invalid compatibility level"},
        {"PUT /config {'compatibilityPolicy':'LOGICAL'}", 42203, "STRICT or LENIENT"},
        {"PUT /config {'validateFields':true}", 42203, "not checked"},
        {"PUT /config {'alias':'s'}", 42203, "only a subject"},
        {"PUT /config {'defaultRuleSet':{'domainRules':[{'name':'r'}]}}", 42210, "a name and a type"},
        {"PUT /mode {'mode':'FORWARD'}", 42204, "'Invalid mode"},
        {"POST /associations {}", 42205, "not supported"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        EXPECT(cases[i].code, "%s", cases[i].call);
        HAS(cases[i].message);
    }
    cr_assert_eq(driver.log.count, 1);
}

Test(registry_call, equal_content_has_one_id_in_a_context)
{
    REGISTERS(1, 1, "a%2Fb+c", BODY("`int`"));
    REGISTERS(2, 2, "a%2Fb+c", BODY("`long`"));
    REGISTERS(2, 1, "z", BODY("`long`"));
    REGISTERS(1, 1, "a%2Fb+c", BODY("`int`"));
    REGISTERS(1, 1, ":.c:z", BODY("`string`"));
    EXPECT(200, "POST /contexts/.c/subjects/y/versions " BODY("`long`"));
    HAS("{'id':2,");

    GIVES("['a/b+c','z',':.c:y',':.c:z']", "GET /subjects");
    GIVES("[':.c:y',':.c:z']", "GET /contexts/c/subjects");
    GIVES("['a/b+c','z']", "GET /contexts/./subjects");
    GIVES("['z',':.c:z']", "GET /subjects?subjectPrefix=:*:z");
    GIVES("['a/b+c']", "GET /subjects?subjectPrefix=a%%2F");
    GIVES("['z',':.c:y']", "GET /subjects?offset=1&limit=2");
    GIVES("['a/b+c','z']", "GET /schemas/ids/2/subjects");
    GIVES("[{'subject':'a/b+c','version':2},{'subject':'z','version':1}]", "GET /schemas/ids/2/versions");
    GIVES("['.','.c']", "GET /contexts");

    GIVES("'int'", "GET /schemas/ids/1/schema");
    GIVES("'string'", "GET /schemas/ids/1/schema?subject=:.c:");
    GIVES("'string'", "GET /contexts/:.c:/schemas/ids/1/schema");
    GIVES("'string'", "GET /schemas/ids/1/schema?subject=z");
    GIVES("'long'", "GET /subjects/:.:y/versions/1/schema");

    EXPECT(200, "GET /schemas?latestOnly=true");
    HAS("[{'subject':'a/b+c','version':2,");
    HAS("},{'subject':'z','version':1,");
    LACKS(".c");

    EXPECT(42211, "DELETE /contexts/.c");
    for (const char *name = "yz"; *name; name++) {
        GIVES("[1]", "DELETE /subjects/:.c:%c", *name);
        GIVES("[1]", "DELETE /subjects/:.c:%c?permanent=true", *name);
    }
    EXPECT(204, "DELETE /contexts/.c");
    GIVES("['.']", "GET /contexts");
    REGISTERS(3, 1, ":.c:z", BODY("`string`"));
}

Test(registry_call, a_version_is_deleted_softly_and_then_permanently)
{
    REGISTERS(1, 1, "s", BODY("`int`"));
    REGISTERS(2, 2, "s", BODY("`long`"));
    EXPECT(40407, "DELETE /subjects/s/versions/2?permanent=true");
    GIVES("2", "DELETE /subjects/s/versions/latest");
    EXPECT(40406, "DELETE /subjects/s/versions/2");

    GIVES("[1]", "GET /subjects/s/versions");
    GIVES("[1,2]", "GET /subjects/s/versions?deleted=TRUE");
    GIVES("[2]", "GET /subjects/s/versions?deletedOnly=true");
    EXPECT(40402, "GET /subjects/s/versions/2");
    EXPECT(200, "GET /subjects/s/versions/2?deleted=true");
    EXPECT(40403, "POST /subjects/s " BODY("`long`"));
    EXPECT(200, "POST /subjects/s?deleted=true " BODY("`long`"));
    EXPECT(200, "GET /schemas/ids/2");

    REGISTERS(2, 3, "s", BODY("`long`"));
    GIVES("[1,3]", "GET /subjects/s/versions?deleted=true");
    GIVES("3", "DELETE /subjects/s/versions/3");
    GIVES("3", "DELETE /subjects/s/versions/3?permanent=true");
    EXPECT(40403, "GET /schemas/ids/2");
    driver_check_compaction(&driver, driver.log.count);
    REGISTERS(3, 2, "s", BODY("`long`"));
}

Test(registry_call, a_subject_is_deleted_softly_and_then_permanently)
{
    REGISTERS(1, 1, "s", BODY("`int`"));
    REGISTERS(2, 2, "s", BODY("`long`"));
    EXPECT(200, "PUT /config/s {'compatibility':'FULL'}");
    EXPECT(40405, "DELETE /subjects/s?permanent=true");
    GIVES("[1,2]", "DELETE /subjects/s");
    EXPECT(40404, "DELETE /subjects/s");
    EXPECT(40401, "GET /subjects/s/versions");
    GIVES("[]", "GET /subjects");
    GIVES("['s']", "GET /subjects?deletedOnly=true");

    REGISTERS(3, 3, "s", BODY("`string`"));
    GIVES("[]", "GET /subjects?deletedOnly=true");
    GIVES("[3]", "DELETE /subjects/s");
    GIVES("[1,2,3]", "DELETE /subjects/s?permanent=true");
    GIVES("[]", "GET /subjects?deleted=true");
    EXPECT(40408, "GET /config/s");
    REGISTERS(4, 1, "s", BODY("`int`"));
}

Test(registry_call, references_resolve_and_protect_their_targets)
{
    EXPECT(42201, "POST /subjects/order/versions " BODY_WITH(ORDER, REFERS_TO("money", 1)));
    HAS("No schema reference found for subject `money` and version 1");
    REGISTERS(1, 1, "money", BODY(MONEY));
    REGISTERS(2, 1, "order", BODY_WITH(ORDER, REFERS_TO("money", -1)));
    HAS(REFERS_TO("money", 1));
    GIVES("[2]", "GET /subjects/money/versions/1/referencedby");

    EXPECT(200, "GET /schemas/ids/2?format=resolved");
    HAS(MONEY);
    REGISTERS(2, 1, "order", BODY(RECORD("{`name`:`price`,`type`:" MONEY "}")));

    EXPECT(42206, "DELETE /subjects/money");
    EXPECT(42206, "DELETE /subjects/money/versions/1");
    EXPECT(200, "DELETE /subjects/order");
    GIVES("[]", "GET /subjects/money/versions/1/referencedby");
    EXPECT(200, "DELETE /subjects/money");
    EXPECT(42201, "POST /subjects/other/versions " BODY_WITH(ORDER, REFERS_TO("money", 1)));
    EXPECT(42206, "DELETE /subjects/money?permanent=true");
    EXPECT(200, "DELETE /subjects/order?permanent=true");
    EXPECT(200, "DELETE /subjects/money?permanent=true");

    REGISTERS(1, 1, ":.c:money", BODY(MONEY));
    REGISTERS(2, 1, ":.c:order", BODY_WITH(ORDER, REFERS_TO("money", 1)));
    EXPECT(42206, "DELETE /subjects/:.c:money");
    EXPECT(200, "GET /subjects/:.c:order/versions/1?referenceFormat=qualified");
    HAS(REFERS_TO(":.c:money", 1));
}

Test(registry_call, each_level_compares_with_its_versions_in_its_directions)
{
    const char *const levels[] = {"NONE",           "BACKWARD",           "BACKWARD_TRANSITIVE",
                                  "FORWARD",        "FORWARD_TRANSITIVE", "FULL",
                                  "FULL_TRANSITIVE"};
    const struct {
        const char *schema, *verdicts;
    } cases[] = {
        {RECORD(OPTIONAL("a") "," OPTIONAL("b") "," OPTIONAL("c")), "yyyyyyy"},
        {RECORD(OPTIONAL("a") "," OPTIONAL("b") "," FIELD("c")), "ynnyynn"},
        {RECORD(FIELD("a") "," FIELD("b")), "yynyyyn"},
        {RECORD(OPTIONAL("b")), "yyyynyn"},
        {RECORD("{`name`:`a`,`type`:`long`}"), "yyynnnn"},
    };
    REGISTERS(1, 1, "s", BODY(RECORD(FIELD("a"))));
    REGISTERS(2, 2, "s", BODY(RECORD(OPTIONAL("a") "," OPTIONAL("b"))));

    for (size_t level = 0; level < countof(levels); level++) {
        EXPECT(200, "PUT /config/s {'compatibility':'%s'}", levels[level]);
        for (size_t i = 0; i < countof(cases); i++) {
            bool passes = cases[i].verdicts[level] == 'y';
            GIVES(passes ? "{'is_compatible':true}" : "{'is_compatible':false}",
                  "POST /compatibility/subjects/s/versions " BODY("%s"), cases[i].schema);
            EXPECT(passes ? 200 : 40901, "POST /subjects/s/versions " BODY("%s"), cases[i].schema);
            if (passes) {
                GIVES("3", "DELETE /subjects/s/versions/3");
                GIVES("3", "DELETE /subjects/s/versions/3?permanent=true");
            }
        }
    }
}

Test(registry_call, a_refusal_carries_the_differences)
{
    REGISTERS(1, 1, "s", BODY(RECORD(FIELD("a"))));
    REGISTERS(2, 2, "s", BODY(RECORD(FIELD("a") "," OPTIONAL("extra"))));
    EXPECT(40901, "POST /subjects/s/versions " BODY(RECORD(FIELD("missing"))));
    HAS("'Schema being registered is incompatible with an earlier schema for subject `s`, details: [{");
    HAS("READER_FIELD_MISSING_DEFAULT_VALUE");
    HAS("missing");
    HAS("{oldSchemaVersion: 2}");

    EXPECT(200, "POST /compatibility/subjects/s/versions/1?verbose=true " BODY(RECORD(FIELD("extra"))));
    HAS("{'is_compatible':false,'messages':['{errorType:");
    GIVES("{'is_compatible':true,'messages':[]}",
          "POST /compatibility/subjects/s/versions/latest?verbose=true " BODY(RECORD(FIELD("extra"))));
    GIVES("{'is_compatible':true}", "POST /compatibility/subjects/new/versions/latest " BODY("`int`"));
    EXPECT(40402, "POST /compatibility/subjects/s/versions/3 " BODY("`int`"));
    EXPECT(42201, "POST /compatibility/subjects/s/versions " BODY("{"));
    EXPECT(200, "POST /compatibility/subjects/s/versions?verbose=true " BODY("{"));
    HAS("{'is_compatible':false,'messages':['Invalid schema");
}

Test(registry_call, configs_are_merged_inherited_and_deleted)
{
    GIVES("{'compatibilityLevel':'BACKWARD'}", "GET /config");
    GIVES("{'compatibility':'NONE'}", "PUT /config {'compatibility':'none'}");
    GIVES("{'compatibilityLevel':'NONE'}", "GET /config/s?defaultToGlobal=true");
    GIVES("{'compatibilityLevel':'BACKWARD'}", "GET /config/:.c:s?defaultToGlobal=true");
    EXPECT(200, "PUT /config/:.__GLOBAL: {'compatibility':'FULL'}");
    GIVES("{'compatibilityLevel':'FULL'}", "GET /config/:.c:s?defaultToGlobal=true");
    EXPECT(200, "PUT /contexts/.c/config {'compatibility':'FORWARD'}");
    GIVES("{'compatibilityLevel':'FORWARD'}", "GET /config/:.c:s?defaultToGlobal=true");

    GIVES("{'normalize':true}", "PUT /config/s {'normalize':true,'unknown':1}");
    GIVES("{'normalize':true,'compatibilityLevel':'NONE'}", "GET /config/s");
    GIVES("{'normalize':true,'compatibility':'FULL'}", "PUT /config/s {'compatibility':'FULL'}");
    GIVES("{'compatibility':'FULL'}", "PUT /config/s {'normalize':null}");
    GIVES("{'compatibilityLevel':'FULL'}", "DELETE /config/s");
    EXPECT(40401, "DELETE /config/s");
    GIVES("{'compatibilityLevel':'NONE'}", "DELETE /config");
    GIVES("{'compatibilityLevel':'FULL'}", "GET /config");
}

Test(registry_call, normalize_comes_from_the_call_or_the_config)
{
    const char *xy = BODY("{`type`:`int`,`x`:1,`y`:2}"), *yx = BODY("{`type`:`int`,`y`:2,`x`:1}");
    REGISTERS(1, 1, "s", xy);
    EXPECT(40403, "POST /subjects/s %s", yx);
    EXPECT(200, "POST /subjects/s?normalize=true %s", yx);
    EXPECT(200, "PUT /config {'normalize':true}");
    REGISTERS(1, 1, "s", yx);
    EXPECT(200, "PUT /config/s {'normalize':false}");
    REGISTERS(2, 2, "s", yx);
}

Test(registry_call, an_invalid_default_is_refused_only_in_a_new_schema)
{
    const char *body = BODY(RECORD("{`name`:`a`, `type`:`int`, `default`:`x`}"));
    EXPECT(42201, "POST /subjects/s/versions %s", body);
    EXPECT(200, "PUT /config {'validateNewSchemas':false}");
    REGISTERS(1, 1, "s", body);
    EXPECT(200, "DELETE /config");
    REGISTERS(1, 1, "s", body);
    EXPECT(42201, "POST /subjects/t/versions %s", body);
}

Test(registry_call, an_alias_stands_for_another_subject)
{
    REGISTERS(1, 1, "real", BODY("`int`"));
    EXPECT(200, "PUT /config/nick {'alias':'real'}");
    REGISTERS(2, 2, "nick", BODY("`long`"));
    GIVES("[1,2]", "GET /subjects/nick/versions");
    GIVES("['real']", "GET /subjects");
    EXPECT(200, "PUT /config/nick {'alias':''}");
    EXPECT(40401, "GET /subjects/nick/versions");
}

#define MAJOR(n) "'metadata':{'properties':{'major':'" #n "'}}"
#define RULE(name, expr) \
    "{'name':'" name "','kind':'CONDITION','mode':'WRITE','type':'CEL','expr':'" expr "','disabled':false}"

Test(registry_call, an_earlier_version_is_found_with_the_metadata_that_it_has_inherited)
{
    EXPECT(200, "PUT /config/s {'compatibility':'NONE','overrideMetadata':{'properties':{'k':'v'}}}");
    REGISTERS(1, 1, "s", BODY("`int`"));
    REGISTERS(2, 2, "s", BODY("`long`"));
    REGISTERS(1, 1, "s", BODY("`int`"));
    cr_expect_eq(driver.steps[REGISTRY_WORK], 0);
}

Test(registry_call, metadata_and_rules_are_stored_inherited_and_merged)
{
    REGISTERS(
        1, 1, "s",
        BODY_WITH("`int`", "'metadata':{'sensitive':['b','a','b'],'properties':{'z':1,'k':'v'},'tags':{}}"));
    HAS("'metadata':{'properties':{'k':'v','z':'1'},'sensitive':['a','b']}");
    REGISTERS(1, 1, "s", BODY("`int`"));
    REGISTERS(2, 2, "s", BODY("`long`"));
    HAS("'k':'v'");
    REGISTERS(3, 3, "s", "{'ruleSet':{'domainRules':[" RULE("a", "1") "]}}");
    HAS("'ruleSet':{'domainRules':[" RULE("a", "1") "]},'schema':'`long`'");

    EXPECT(200, "PUT /config/s {'defaultMetadata':{'properties':{'k':'default','d':'1'}},"
                "'overrideRuleSet':{'domainRules':[" RULE("b", "2") "," RULE("a", "3") "]}}");
    REGISTERS(4, 4, "s", BODY("`long`"));
    HAS("'properties':{'d':'1','k':'v','z':'1'}");
    HAS("[" RULE("b", "2") "," RULE("a", "3") "]");
    REGISTERS(4, 4, "s", BODY("`long`"));

    EXPECT(200, "GET /subjects/s/metadata?key=k&value=v&key=d&value=1");
    HAS("'version':4");
    EXPECT(40403, "GET /subjects/s/metadata?key=k&value=w");
    GIVES("[]", "GET /schemas?ruleType=JSONATA");
    EXPECT(200, "GET /schemas?ruleType=CEL");
    HAS("[{'subject':'s','version':3,");
}

Test(registry_call, a_lookup_prefers_the_given_metadata_to_the_merged_default)
{
    REGISTERS(1, 1, "s", BODY("`int`"));
    EXPECT(200, "PUT /config/s {'defaultMetadata':{'properties':{'k':'v'}}}");
    REGISTERS(2, 2, "s", BODY_WITH("`int`", "'metadata':{'properties':{'k':'v'}}"));
    REGISTERS(3, 3, "s", BODY("`long`"));

    EXPECT(200, "POST /subjects/s " BODY("`int`"));
    HAS("'version':1,'id':1,");

    EXPECT(200, "POST /subjects/s " BODY("`long`"));
    HAS("'version':3,'id':3,");
    cr_assert_eq(driver.steps[REGISTRY_WORK], 0);
}

Test(registry_call, a_given_version_must_be_the_next_one)
{
    EXPECT(42201, "POST /subjects/s/versions " BODY_WITH("`int`", "'version':2"));
    REGISTERS(1, 1, "s", BODY_WITH("`int`", "'version':1"));
    HAS("'confluent:version':'1'");
    REGISTERS(1, 1, "s", BODY("`int`"));
    REGISTERS(2, 2, "s", BODY("`long`"));
    HAS("'confluent:version':'2'");

    EXPECT(200, "PUT /config/s {'compatibility':'NONE'}");
    REGISTERS(3, 3, "s", BODY_WITH("`int`", "'version':-1"));
    REGISTERS(3, 3, "s", BODY_WITH("`int`", "'version':-1"));
}

Test(registry_call, a_compatibility_group_is_compared_only_within)
{
    EXPECT(200, "PUT /config/s {'compatibilityGroup':'major'}");
    REGISTERS(1, 1, "s", BODY_WITH("`int`", MAJOR(1)));
    EXPECT(40901, "POST /subjects/s/versions " BODY("`string`"));
    REGISTERS(2, 2, "s", BODY_WITH("`string`", MAJOR(2)));
    EXPECT(40901, "POST /subjects/s/versions " BODY_WITH("`bytes`", MAJOR(1)));
    REGISTERS(3, 3, "s", BODY_WITH("`long`", MAJOR(1)));
}

Test(registry_call, a_read_only_mode_refuses_changes)
{
    REGISTERS(1, 1, "s", BODY("`int`"));
    GIVES("{'mode':'READWRITE'}", "GET /mode");
    GIVES("{'mode':'READONLY'}", "PUT /mode {'mode':'readonly'}");
    REGISTERS(1, 1, "s", BODY("`int`"));
    EXPECT(42205, "POST /subjects/s/versions " BODY("`long`"));
    HAS("Subject s is in read-only mode");
    EXPECT(42205, "DELETE /subjects/s");
    EXPECT(42205, "DELETE /subjects/s/versions/1");
    EXPECT(42205, "PUT /config/s {'compatibility':'NONE'}");

    EXPECT(200, "PUT /mode/s {'mode':'READWRITE'}");
    REGISTERS(2, 2, "s", BODY("`long`"));
    EXPECT(200, "PUT /mode {'mode':'READONLY_OVERRIDE'}");
    GIVES("{'mode':'READONLY_OVERRIDE'}", "GET /mode/s?defaultToGlobal=true");
    EXPECT(42205, "DELETE /subjects/s");
    GIVES("{'mode':'READONLY_OVERRIDE'}", "DELETE /mode?recursive=true");
    EXPECT(40409, "GET /mode/s");

    driver.why_read_only = "It is mirrored.";
    REGISTERS(2, 2, "s", BODY("`long`"));
    EXPECT(42205, "PUT /mode {'mode':'READWRITE'}");
    HAS("It is mirrored.");
}

Test(registry_call, a_context_without_a_mode_has_its_subjects_modes_deleted_recursively)
{
    EXPECT(200, "PUT /mode/:.c:s {'mode':'READONLY'}");
    EXPECT(200, "PUT /mode/:.d:s {'mode':'READONLY'}");
    EXPECT(40401, "DELETE /mode/:.c:");
    GIVES("{'mode':'READONLY'}", "GET /mode/:.c:s");

    GIVES("{}", "DELETE /mode/:.c:?recursive=true");
    EXPECT(40409, "GET /mode/:.c:s");
    GIVES("{'mode':'READONLY'}", "GET /mode/:.d:s");
}

Test(registry_call, an_import_takes_ids_and_versions_without_comparing)
{
    REGISTERS(1, 1, "old", BODY("`int`"));
    EXPECT(42205, "POST /subjects/s/versions " BODY_WITH("`long`", "'id':9"));
    EXPECT(42205, "PUT /mode {'mode':'IMPORT'}");
    EXPECT(200, "PUT /mode?force=true {'mode':'IMPORT'}");
    EXPECT(42205, "POST /subjects/s/versions " BODY("`long`"));

    REGISTERS(42, 5, "s", BODY_WITH("`long`", "'id':42,'version':5"));
    REGISTERS(42, 5, "s", BODY_WITH("`long`", "'id':42,'version':5"));
    REGISTERS(7, 2, "s", BODY_WITH("`string`", "'id':7,'version':2"));
    REGISTERS(8, 6, "s", BODY_WITH("`int`", "'id':8"));
    EXPECT(42205, "POST /subjects/t/versions " BODY_WITH("`bytes`", "'id':42"));
    HAS("Overwrite new schema with id 42 is not permitted.");
    EXPECT(42205, "POST /subjects/s/versions " BODY_WITH("`bytes`", "'id':50,'version':5"));

    EXPECT(200, "DELETE /mode");
    REGISTERS(43, 1, "t", BODY("`bytes`"));

    EXPECT(200, "PUT /mode/u {'mode':'IMPORT'}");
    REGISTERS(2147483647, 1, "u", BODY_WITH("`null`", "'id':2147483647"));
    EXPECT(42205, "POST /subjects/v/versions " BODY("`float`"));
}

Test(registry_call, a_registration_is_judged_again_if_the_subject_has_changed)
{
    REGISTERS(1, 1, "s", BODY(RECORD("")));
    struct driver_call call = driver_begin(&driver, STR("POST /subjects/s/versions"),
                                           driver_format(&driver, BODY(RECORD(OPTIONAL("a")))));
    while (driver_step(&driver, &call) != REGISTRY_DECIDE)
        continue;

    REGISTERS(2, 2, "s", BODY(RECORD("{`name`:`a`,`type`:`string`,`default`:``}")));
    cr_assert_eq(driver_finish(&driver, &call), 409);
}

Test(registry_call, a_job_outlives_the_state_that_it_began_with)
{
    REGISTERS(1, 1, "money", BODY(MONEY));
    REGISTERS(2, 1, "order", BODY_WITH(ORDER, REFERS_TO("money", 1)));
    struct driver_call call = driver_begin(&driver, STR("GET /schemas/ids/2?format=resolved"), STR_NULL);
    cr_assert_eq(registry_call_step(call.call, &(struct registry_moment){.state = driver.state}),
                 REGISTRY_WORK);

    driver_free(&driver);
    driver_init(&driver);
    registry_call_work(call.call);
    cr_assert_eq(driver_finish(&driver, &call), 200);
    HAS(MONEY);
}

Test(registry_call, sizes_have_limits)
{
    EXPECT(200, "POST /subjects/%01000d/versions " BODY("`int`"), 1);
    EXPECT(42208, "POST /subjects/%01001d/versions " BODY("`int`"), 1);
    EXPECT(414, "GET /subjects/%017000d/versions", 1);
    EXPECT(413, "POST /subjects/s/versions %0*d", REGISTRY_BODY_MAX + 1, 1);
    EXPECT(42209, "POST /subjects/s/versions " BODY_WITH("`int`", "'metadata':{'sensitive':['%070000d']}"),
           1);
    EXPECT(42209, "POST /subjects/s/versions " BODY("%0*d"), SCHEMA_TEXT_MAX + 1, 1);
    EXPECT(42209, "POST /subjects/s/versions " BODY("{`type`:`int`,`x`:`%0*d`}"), REGISTRY_BATCH_SIZE_MAX, 1);
    EXPECT(200, "POST /subjects/s/versions " BODY("{`type`:`int`,`x`:`%0100000d`}"), 1);
    cr_assert_eq(driver.steps[REGISTRY_WORK], 2);
}

Test(registry_call, a_guid_is_never_shared_by_two_schemas_of_a_type)
{
    REGISTERS(1, 1, "s", BODY_WITH("`int`", "'metadata':{'properties':{'ab':'c'}}"));
    EXPECT(42205, "POST /subjects/t/versions " BODY_WITH("`int`", "'metadata':{'properties':{'a':'bc'}}"));
}

Test(registry_call, a_stored_schema_finds_its_references_by_name)
{
    REGISTERS(1, 1, "a", BODY_WITH("{`type`:`integer`}", "'schemaType':'JSON'"));
    REGISTERS(2, 1, "b",
              BODY_WITH("{`$ref`:`a.json`}",
                        "'schemaType':'JSON','references':[{'name':'a.json','subject':'a','version':1}]"));

    EXPECT(40901, "POST /subjects/b/versions " BODY_WITH("{`type`:`string`}", "'schemaType':'JSON'"));
    REGISTERS(3, 2, "b", BODY_WITH("{`type`:`number`}", "'schemaType':'JSON'"));
}
