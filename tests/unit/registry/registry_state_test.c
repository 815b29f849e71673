/* registry_state_test.c - replaying _schemas as Confluent and Redpanda write it, and large registries. */
#include "broker/services/registry/call_parts.h"
#include "tests/unit/registry/registry_cases.h"

static struct registry_driver driver;

static void begin(void)
{
    driver_init(&driver);
}

static void end(void)
{
    driver_free(&driver);
}

TestSuite(registry_state, .init = begin, .fini = end);

#define KEY(subject, version) "{'keytype':'SCHEMA','subject':'" subject "','version':" #version ",'magic':1}"
#define SEQ_KEY(seq, rest) "{'keytype':" rest ",'magic':1,'seq':" #seq ",'node':0}"
#define DELETE_KEY "{'keytype':'DELETE_SUBJECT','subject':'s','magic':0}"
#define VALUE(id, schema) "{'id':" #id ",'schema':'" schema "','deleted':false}"
#define WRITE(key, value) cr_assert(driver_write(&driver, key, value))

static void check_every_compaction(void)
{
    for (size_t end = 0; end <= driver.log.count; end++)
        driver_check_compaction(&driver, end);
    driver_check_export(&driver);
}

static void write_version(const char *subject, int version, int id, const char *more)
{
    struct str key = driver_format(&driver, "{'keytype':'SCHEMA','subject':'%s','version':%d,'magic':1}",
                                   subject, version);
    struct str value = driver_format(&driver, "{'id':%d,'schema':'{`type`:`int`,`n`:%d}'%s}", id, id, more);
    cr_assert(driver_append(&driver, (struct registry_record){key, value}));
}

Test(registry_state, other_records_are_skipped)
{
    WRITE("{'keytype':'NOOP','magic':0}", NULL);
    WRITE("{'keytype':'NOOP','magic':0}", "");
    WRITE("{'keytype':'ASSOC','subject':'s','magic':0}", "not JSON");
    WRITE(KEY("s", 1), NULL);
    WRITE(DELETE_KEY, "{'subject':'s','version':3}");
    cr_assert(!driver_write(&driver, "{", "{}"));
    cr_assert(!driver_write(&driver, "{'keytype':'SCHEMA','subject':'s'}", VALUE(1, "`int`")));
    cr_assert(!driver_append(&driver, (struct registry_record){STR_NULL, STR("{}")}));

    GIVES("[]", "GET /subjects?deleted=true");
    REGISTERS(1, 1, "s", BODY("`int`"));
    GIVES("[1]", "GET /subjects/s/versions");
    check_every_compaction();
}

Test(registry_state, an_unreadable_value_replaces_its_key_and_keeps_its_id)
{
    WRITE(KEY("s", 1), VALUE(1, "`int`"));
    cr_assert(!driver_write(&driver, KEY("s", 1), "{'id':9,'schemaType':'XML','schema':'<a/>'}"));
    WRITE("{'keytype':'MODE','subject':'m','magic':0}", "{'mode':'FORWARD'}");
    check_every_compaction();

    EXPECT(40403, "GET /schemas/ids/1");
    EXPECT(42205, "POST /subjects/m/versions " BODY("`int`"));
    REGISTERS(10, 1, "t", BODY("`int`"));
}

Test(registry_state, a_write_that_lost_its_race_is_skipped)
{
    WRITE(SEQ_KEY(0, "'SCHEMA','subject':'s','version':1"), VALUE(1, "`int`"));
    WRITE(SEQ_KEY(0, "'SCHEMA','subject':'t','version':1"), VALUE(1, "`long`"));
    GIVES("['s']", "GET /subjects");
    GIVES("'int'", "GET /schemas/ids/1/schema");
}

Test(registry_state, a_delete_writes_a_tombstone_for_each_spelling)
{
    WRITE(SEQ_KEY(0, "'SCHEMA','subject':'s','version':1"), VALUE(1, "`int`"));
    WRITE("{'subject':'s','version':1,'magic':0,'keytype':'SCHEMA'}", VALUE(1, "`int`"));
    WRITE(SEQ_KEY(2, "'CONFIG','subject':'s'"), "{'compatibilityLevel':'FULL'}");
    WRITE("{'keytype':'CONFIG','magic':0}", "{'compatibilityLevel':'NONE'}");
    GIVES("1", "DELETE /subjects/s/versions/1");
    GIVES("1", "DELETE /subjects/s/versions/1?permanent=true");
    cr_assert_eq(driver.steps[REGISTRY_APPEND_PART], 0);
    GIVES("{'compatibilityLevel':'NONE'}", "DELETE /config");

    check_every_compaction();
    cr_assert_eq(driver.state->spellings.bytes, 0);
}

Test(registry_state, more_spellings_than_a_batch_holds_are_all_removed)
{
    for (int i = 0; i < REGISTRY_BATCH_RECORDS_MAX + 5; i++)
        WRITE(driver_format(&driver, "{'keytype':'CONFIG','subject':'s','seq':%d}", i).data, "{}");

    GIVES("{'compatibilityLevel':'BACKWARD'}", "DELETE /config/s");
    driver_check_compaction(&driver, driver.log.count);
}

Test(registry_state, a_config_goes_with_the_last_version_although_the_batch_is_full)
{
    for (int i = 0; i < REGISTRY_BATCH_RECORDS_MAX; i++)
        WRITE(driver_format(&driver, "{'keytype':'SCHEMA','subject':'s','version':1,'seq':%d}", i).data,
              VALUE(1, "`int`"));
    EXPECT(200, "PUT /config/s {'compatibility':'NONE'}");
    GIVES("1", "DELETE /subjects/s/versions/1");

    GIVES("1", "DELETE /subjects/s/versions/1?permanent=true");
    cr_assert_gt(driver.steps[REGISTRY_APPEND_PART], 0);
    EXPECT(40408, "GET /config/s");
    driver_check_compaction(&driver, driver.log.count);
}

Test(registry_state, what_another_registry_left_open_is_closed_before_a_change)
{
    WRITE("{'version':1,'subject':'s','keytype':'SCHEMA'}", VALUE(1, "`int`"));
    WRITE(KEY("s", 1), NULL);
    WRITE(KEY("cleared", 1), "{'id':2,'schema':'`long`','deleted':true}");
    WRITE("{'keytype':'CLEAR_SUBJECT','subject':null,'magic':0}", "{}");
    WRITE(KEY(":.c:s", 1), VALUE(7, "`int`"));
    WRITE(KEY(":.c:s", 1), NULL);
    GIVES("[]", "GET /subjects?deleted=true");

    EXPECT(200, "PUT /config {'compatibility':'FULL'}");
    cr_assert_eq(driver.steps[REGISTRY_APPEND_PART], 1);
    check_every_compaction();
    REGISTERS(8, 1, ":.c:s", BODY("`int`"));
    cr_assert_eq(driver.steps[REGISTRY_APPEND_PART], 0);
}

Test(registry_state, a_subjects_delete_covers_only_earlier_records)
{
    WRITE(KEY("s", 1), VALUE(1, "`int`"));
    WRITE(KEY("s", 3), VALUE(3, "`long`"));
    WRITE(DELETE_KEY, "{'version':3}");
    WRITE(KEY("s", 2), VALUE(2, "`float`"));
    GIVES("[2]", "GET /subjects/s/versions");

    GIVES("[2]", "DELETE /subjects/s");
    GIVES("[]", "GET /subjects");
    check_every_compaction();
}

Test(registry_state, imported_text_stays_and_is_found_by_its_parsed_form)
{
    WRITE(KEY("s", 1), VALUE(5, "{ `type` : `int` }"));
    WRITE(KEY("s", 2), VALUE(6, "`long`"));
    for (int i = 0; i < 2; i++) {
        REGISTERS(5, 1, "s", BODY("`int`"));
        HAS("{ `type` : `int` }");
        EXPECT(40403, "POST /subjects/s " BODY("`float`"));
    }
    cr_assert_eq(driver.log.count, 2);
}

Test(registry_state, a_stored_text_that_is_broken_is_served_but_not_compared)
{
    WRITE(KEY("s", 1), VALUE(1, "broken"));
    WRITE(KEY("loop", 1), "{'id':2,'schema':'`int`'," REFERS_TO("loop", 1) "}");
    GIVES("broken", "GET /schemas/ids/1/schema");
    EXPECT(42201, "POST /subjects/s/versions " BODY("`int`"));
    HAS("stored version 1");
    EXPECT(42201, "GET /schemas/ids/2?format=resolved");
    HAS("cycle");

    GIVES("1", "DELETE /subjects/s/versions/1");
    REGISTERS(3, 2, "s", BODY("`int`"));
}

/* The expected GUID is the MD5 of: "int" Money m 00 00 00 02 01 p t k v s 01 r TRANSFORM WRITEREAD X a b 01
 */
Test(registry_state, a_guid_covers_references_metadata_and_rules)
{
    WRITE(
        KEY("s", 1),
        "{'id':1,'schema':'`int`'," REFERS_TO(
            "m", 2) ",'ruleSet':{'domainRules':[{'disabled':true,'params':{'a':'b'},'type':'X','name':'r'}]},"
                    "'metadata':{'sensitive':['s'],'properties':{'k':'v'},'tags':{'p':['t']}}}");
    EXPECT(200, "GET /schemas/guids/fe24c0d718e0b6b8774bfe0a1dc2cd08");

    WRITE(KEY("t", 1), "{'id':2,'md5':'AAECAwQFBgcICQoLDA0ODw==','schema':'`long`'}");
    GIVES("1", "DELETE /subjects/t/versions/1");
    EXPECT(200, "GET /schemas/guids/00010203-0405-0607-0809-0a0b0c0d0e0f");
    check_every_compaction();
}

Test(registry_state, subjects_versions_and_schemas_are_counted)
{
    write_version("a", 1, 1, "");
    write_version(":.c:b", 1, 1, "");
    write_version(":.c:b", 2, 2, ",'deleted':true");
    WRITE(KEY("a", 1), NULL);

    struct registry_counts counts = registry_state_counts(driver.state);
    cr_assert(counts.subjects == 1 && counts.versions == 1 && counts.deleted_versions == 1);
    cr_assert_eq(counts.schemas[SCHEMA_AVRO], 2);
}

enum { MANY = CALL_EFFORT_MAX + 100 };

static size_t count_entries(void)
{
    enum err err = OK;
    struct buf why = {0};
    const struct doc *list = doc_parse(buf_text(&driver.body), DOC_STRICT, &driver.arena, &err, &why);
    cr_assert(doc_is(list, DOC_ARRAY));
    return list->count;
}

static bool allows_last(const struct registry_right *right)
{
    return str_is(right->name, "z");
}

Test(registry_state, long_lists_take_several_steps)
{
    for (int i = MANY; i > 0; i--)
        write_version(i == 1 ? "z" : driver_format(&driver, "s%d", i).data, 1, 1, "");
    cr_assert_eq(registry_state_counts(driver.state).schemas[SCHEMA_AVRO], 1);

    const char *const lists[] = {"/subjects", "/schemas", "/schemas/ids/1/subjects",
                                 "/schemas/ids/1/versions"};
    for (size_t i = 0; i < countof(lists); i++) {
        EXPECT(200, "GET %s", lists[i]);
        cr_assert_eq(count_entries(), MANY, "%s", lists[i]);
        cr_assert_geq(driver.steps[REGISTRY_WORK], 1);
    }

    driver.allows = allows_last;
    GIVES("['z']", "GET /schemas/ids/1/subjects");
    EXPECT(200, "GET /schemas/ids/1");
    HAS("'subject':'z'");
}

Test(registry_state, a_subject_with_many_versions_is_removed_in_parts)
{
    enum { VERSIONS = 2 * REGISTRY_BATCH_RECORDS_MAX + 10 };
    for (int i = VERSIONS; i > 0; i--)
        write_version("s", i, i, "");
    EXPECT(200, "DELETE /subjects/s");

    struct driver_call call = driver_begin(&driver, STR("DELETE /subjects/s?permanent=true"), STR_NULL);
    while (driver_step(&driver, &call) != REGISTRY_APPEND_PART)
        continue;
    driver_check_compaction(&driver, driver.log.count);
    cr_assert_eq(registry_state_counts(driver.state).versions, 0);

    cr_assert_eq(driver_finish(&driver, &call), 200);
    cr_assert_eq(driver.steps[REGISTRY_APPEND_PART], 2);
    cr_assert_eq(count_entries(), VERSIONS);
    cr_assert_lt(registry_state_counts(driver.state).bytes, 1000);
    REGISTERS(2011, 1, "s", BODY("`int`"));
}

Test(registry_state, a_comparison_reads_a_limited_number_of_bytes)
{
    enum { SIZE = 900000 };
    const char *padding = driver_format(&driver, ",'metadata':{'sensitive':['%0*d']}", SIZE, 1).data;
    write_version("s", 1, 1, padding);
    for (int i = 2; i <= CALL_PARSED_MAX / SIZE + 2; i++) {
        struct entry entry =
            state_entry_of(state_version(state_subject(driver.state, subject_split(STR("s"))), 1));
        entry.key.version = i;
        state_put_version(driver.state, &entry);
    }
    write_version("s", 100, 2, "");

    GIVES("{'is_compatible':true}", "POST /compatibility/subjects/s/versions " BODY("`long`"));
    EXPECT(200, "PUT /config {'compatibility':'BACKWARD_TRANSITIVE'}");
    EXPECT(42209, "POST /compatibility/subjects/s/versions " BODY("`long`"));
    HAS("too large for a comparison");
}

Test(registry_state, a_full_registry_refuses_only_what_is_new)
{
    REGISTERS(1, 1, "s", BODY("`int`"));
    driver.state->counts.bytes += CALL_STATE_BYTES_MAX;

    REGISTERS(1, 1, "s", BODY("`int`"));
    EXPECT(42209, "POST /subjects/s/versions " BODY("`long`"));
    HAS("limit of 256 MiB");
    EXPECT(42209, "PUT /config/t {'compatibility':'NONE'}");
    EXPECT(200, "DELETE /subjects/s");
    EXPECT(200, "DELETE /subjects/s?permanent=true");
    EXPECT(200, "PUT /mode {'mode':'READONLY'}");
}
