/* registry_access_test.c - which ACL each call of the schema registry needs. */
#include "tests/unit/registry/registry_cases.h"

#include <stdio.h>

static struct registry_driver driver;
static const char *grants; /* Such as " WRITE:t DESCRIBE:t ". */

static bool is_granted(const struct registry_right *right)
{
    char wanted[100];
    snprintf(wanted, sizeof wanted, " %s:%.*s ", acl_operation_name((int)right->operation),
             STR_ARG(right->resource == ACL_CLUSTER ? STR("*cluster") : right->name));
    return strstr(grants, wanted) != NULL;
}

static void grant(const char *rights)
{
    grants = driver_format(&driver, " %s ", rights).data;
    driver.allows = is_granted;
}

static void begin(void)
{
    driver_init(&driver);
    REGISTERS(1, 1, "t-value", BODY("`int`"));
    REGISTERS(2, 1, "secret-value", BODY("`string`"));
    REGISTERS(3, 1, "money", BODY(MONEY));
    REGISTERS(4, 1, "order-value", BODY_WITH(ORDER, REFERS_TO("money", 1)));
    REGISTERS(1, 1, ":.c:secret-key", BODY("`bytes`"));
}

static void end(void)
{
    driver_free(&driver);
}

TestSuite(registry_access, .init = begin, .fini = end);

Test(registry_access, each_call_needs_exactly_its_right)
{
    const char *const rights[] = {"DESCRIBE:t",
                                  "WRITE:t",
                                  "DELETE:t",
                                  "ALTER_CONFIGS:t",
                                  "DESCRIBE_CONFIGS:*cluster",
                                  "ALTER_CONFIGS:*cluster"};
    const struct {
        size_t right;
        const char *call;
    } cases[] = {
        {0, "GET /schemas/ids/1"},
        {0, "GET /schemas/ids/1/schema"},
        {0, "GET /schemas/ids/1/versions"},
        {0, "GET /subjects/t-value/versions"},
        {0, "GET /subjects/t-value/versions/1"},
        {0, "GET /subjects/t-value/versions/1/schema"},
        {0, "GET /subjects/t-value/versions/1/referencedby"},
        {0, "POST /subjects/t-value " BODY("`int`")},
        {0, "POST /compatibility/subjects/t-value/versions " BODY("`int`")},
        {0, "POST /compatibility/subjects/t-value/versions/1 " BODY("`int`")},
        {0, "GET /config/t-value?defaultToGlobal=true"},
        {0, "GET /mode/t-key?defaultToGlobal=true"},
        {1, "POST /subjects/t-key/versions " BODY_WITH("`long`", "'metadata':{}")},
        {0, "GET /subjects/t-key/metadata"},
        {1, "POST /contexts/.new/subjects/t/versions " BODY("`long`")},
        {3, "PUT /config/t-value {'compatibility':'NONE'}"},
        {3, "DELETE /config/t-value"},
        {3, "PUT /mode/t-value {'mode':'READONLY'}"},
        {3, "DELETE /mode/t-value"},
        {2, "DELETE /subjects/t-value/versions/1"},
        {2, "DELETE /subjects/t-key"},
        {4, "GET /config"},
        {4, "GET /mode/:.c:?defaultToGlobal=true"},
        {5, "PUT /config {'compatibility':'NONE'}"},
        {5, "PUT /contexts/.t/config {'compatibility':'NONE'}"},
        {5, "PUT /mode/:.t: {'mode':'IMPORT'}"},
        {5, "DELETE /mode?recursive=true"},
        {5, "DELETE /contexts/.t"},
    };

    for (size_t i = 0; i < countof(cases); i++) {
        const char *others = "";
        for (size_t j = 0; j < countof(rights); j++)
            if (j != cases[i].right)
                others = driver_format(&driver, "%s %s", others, rights[j]).data;

        grant(others);
        cr_assert_eq(driver_run(&driver, "%s", cases[i].call), 40301, "%s", cases[i].call);
        cr_assert_eq(driver.steps[REGISTRY_DECIDE], 0, "%s", cases[i].call);
        cr_assert_eq(driver.audited, 1, "%s", cases[i].call);

        grant(rights[cases[i].right]);
        cr_assert_lt(driver_run(&driver, "%s", cases[i].call), 300, "%s: %s", cases[i].call, driver.text);
    }
}

Test(registry_access, a_denial_is_the_same_whether_or_not_the_subject_exists)
{
    const char *const calls[] = {
        "GET /subjects/secret-value/versions/1", "DELETE /subjects/secret-value",
        "POST /subjects/t-key/versions " BODY_WITH(ORDER, REFERS_TO("secret-value", 1))};
    const char *texts[countof(calls)];
    grant("WRITE:t DESCRIBE:t");
    for (size_t i = 0; i < countof(calls); i++) {
        EXPECT(40301, "%s", calls[i]);
        texts[i] = driver.text;
    }

    driver_write(&driver, "{'keytype':'SCHEMA','subject':'secret-value','version':1,'magic':1}", NULL);
    for (size_t i = 0; i < countof(calls); i++) {
        EXPECT(40301, "%s", calls[i]);
        cr_assert_str_eq(driver.text, texts[i]);
    }
}

Test(registry_access, lists_and_ids_show_only_readable_subjects)
{
    grant("DESCRIBE:t DESCRIBE:money WRITE:t");
    GIVES("['money','t-value']", "GET /subjects");
    GIVES("['t-value']", "GET /subjects?offset=1");
    GIVES("['.']", "GET /contexts");
    GIVES("[]", "GET /subjects/money/versions/1/referencedby");
    EXPECT(200, "GET /schemas?subjectPrefix=:*:");
    LACKS("secret");
    cr_assert_eq(driver.audited, 0);

    EXPECT(40301, "GET /schemas/ids/2?subject=t-value");
    LACKS("secret");
    EXPECT(40301, "GET /schemas/guids/095d71cf12556b9d5e330ad575b3df5d");
    EXPECT(40301, "GET /contexts/.c/schemas/ids/1");
    EXPECT(40301, "GET /contexts/.c/subjects/secret-key/versions/1");
    EXPECT(40301, "GET /subjects/:.::.c:secret-key/versions/1");

    REGISTERS(2, 1, "t-key", BODY("`string`"));
    EXPECT(200, "GET /schemas/guids/095d71cf12556b9d5e330ad575b3df5d");
    EXPECT(200, "GET /schemas/ids/2?subject=secret-value");
    HAS("'subject':'t-key'");
    GIVES("['t-key']", "GET /schemas/ids/2/subjects");

    grant("DESCRIBE:secret");
    GIVES("['.','.c']", "GET /contexts");
}

Test(registry_access, references_need_the_right_to_read_all_that_they_reach)
{
    const char *body = BODY_WITH("{`type`:`array`,`items`:`R`}",
                                 "'references':[{'name':'R','subject':'order-value','version':1}]");
    grant("WRITE:t DESCRIBE:order");
    EXPECT(40301, "POST /subjects/t-key/versions %s", body);
    HAS("on the topic 'money'");
    EXPECT(200, "GET /schemas/ids/4");
    EXPECT(40301, "GET /schemas/ids/4?format=resolved");

    grant("WRITE:t DESCRIBE:order DESCRIBE:money");
    REGISTERS(5, 1, "t-key", body);
}

Test(registry_access, an_alias_is_no_way_around_an_acl)
{
    grant("ALTER_CONFIGS:t");
    EXPECT(40301, "PUT /config/t-key {'alias':'secret-value'}");
    grant("ALTER_CONFIGS:t ALTER_CONFIGS:secret");
    EXPECT(200, "PUT /config/t-key {'alias':'secret-value'}");

    grant("DESCRIBE:t WRITE:t DELETE:t");
    EXPECT(40301, "GET /subjects/t-key/versions/1");
    EXPECT(40301, "GET /schemas/ids/2?subject=t-key");
    EXPECT(40301, "POST /subjects/t-key/versions " BODY("`bytes`"));
    EXPECT(40301, "DELETE /subjects/t-key");
}

Test(registry_access, choosing_ids_needs_the_cluster)
{
    grant("ALTER_CONFIGS:t WRITE:t");
    EXPECT(40301, "PUT /mode/t-key {'mode':'IMPORT'}");
    grant("ALTER_CONFIGS:t ALTER_CONFIGS:*cluster");
    EXPECT(200, "PUT /mode/t-key {'mode':'IMPORT'}");

    grant("WRITE:t");
    EXPECT(40301, "POST /subjects/t-key/versions " BODY_WITH("`long`", "'id':99"));
    grant("WRITE:t ALTER_CONFIGS:*cluster");
    REGISTERS(99, 1, "t-key", BODY_WITH("`long`", "'id':99"));
}
