/* registry_ids_test.c - an id keeps its first schema, and gaps separate the copies of a registry. */
#include "broker/services/registry/state_ids.h"
#include "broker/services/registry/state_parts.h"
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

TestSuite(registry_ids, .init = begin, .fini = end);

#define KEY(subject) "{'keytype':'SCHEMA','subject':'" subject "','version':1,'magic':1}"
#define OTHER_KEY(subject) "{'subject':'" subject "','version':1,'keytype':'SCHEMA'}"
#define VALUE(id, schema) "{'id':" #id ",'schema':'" schema "'}"
#define VALUE_WITH(id, schema, more) "{'id':" #id ",'schema':'" schema "'," more "}"
#define WRITE(key, value) cr_assert(driver_write(&driver, key, value))
#define SKIPS(key, value) cr_assert(!driver_write(&driver, key, value))

static void repair_and_compact(void)
{
    cr_assert(registry_state_needs_repair(driver.state));
    struct driver_call call = driver_begin(&driver, STR(REGISTRY_REPAIR), STR_NULL);
    cr_assert_eq(driver_finish(&driver, &call), 200);

    cr_assert(!registry_state_needs_repair(driver.state));
    driver_check_compaction(&driver, driver.log.count);
    driver_check_export(&driver);
}

Test(registry_ids, a_second_schema_is_skipped_and_does_not_outlive_the_first)
{
    WRITE(KEY("z"), VALUE(1, "`int`"));
    SKIPS(KEY("a"), VALUE(1, "`long`"));
    SKIPS(OTHER_KEY("b"), VALUE_WITH(1, "`int`", "'schemaType':'JSON'"));
    WRITE(KEY(":.c:a"), VALUE(1, "`long`"));
    GIVES("'int'", "GET /schemas/ids/1/schema");
    repair_and_compact();

    REGISTERS(2, 1, "a", BODY("`long`"));
    EXPECT(200, "DELETE /subjects/z");
    EXPECT(200, "DELETE /subjects/z?permanent=true");
    EXPECT(40403, "GET /schemas/ids/1");
    driver_check_compaction(&driver, driver.log.count);
}

Test(registry_ids, a_version_is_written_again_if_its_key_has_a_skipped_record)
{
    WRITE(KEY("a"), VALUE(1, "`int`"));
    SKIPS(KEY("a"), VALUE(1, "`long`"));
    WRITE(OTHER_KEY("b"), VALUE_WITH(2, "`float`", "'deleted':true"));
    SKIPS(OTHER_KEY("b"), VALUE(2, "`double`"));
    repair_and_compact();

    GIVES("'int'", "GET /schemas/ids/1/schema");
    GIVES("'float'", "GET /schemas/ids/2/schema");
    GIVES("['a']", "GET /subjects");
}

Test(registry_ids, another_text_of_the_same_schema_is_kept_but_other_references_are_not)
{
    WRITE(KEY("a"), VALUE(1, "`int`"));
    WRITE(KEY("b"), VALUE(1, "{ `type`: `int` }"));
    WRITE(KEY("m"), VALUE(2, MONEY));
    WRITE(KEY("o"), VALUE_WITH(3, ORDER, REFERS_TO("m", 1)));
    SKIPS(KEY("n"), VALUE_WITH(3, ORDER, REFERS_TO("m", 2)));
    repair_and_compact();

    GIVES("['a','b']", "GET /schemas/ids/1/subjects");
    GIVES("['o']", "GET /schemas/ids/3/subjects");
}

Test(registry_ids, an_id_that_lost_its_version_takes_no_second_schema)
{
    WRITE(KEY("g"), VALUE(1, "`int`"));
    WRITE(KEY("g"), VALUE(2, "`float`"));
    SKIPS(KEY("h"), VALUE(1, "`long`"));
    SKIPS(OTHER_KEY("i"), VALUE(1, "`long`"));
    WRITE(KEY("t"), VALUE(3, "`int`"));
    WRITE(KEY("t"), VALUE_WITH(3, "`int`", "'deleted':true"));
    WRITE(KEY("t"), NULL);
    SKIPS(KEY("u"), VALUE(3, "`long`"));

    EXPECT(40403, "GET /schemas/ids/1");
    EXPECT(40403, "GET /schemas/ids/3?subject=u");

    struct buf exported = driver_export(driver.state);
    buf_put_u32(&exported, 0);
    cr_assert(!strstr((const char *)exported.data, "long"));
    buf_free(&exported);
    repair_and_compact();

    EXPECT(40403, "GET /schemas/ids/1");
    GIVES("['g']", "GET /subjects?deleted=true");
    REGISTERS(4, 1, "h", BODY("`long`"));
    cr_assert_eq(driver.state->retired_bytes, 0);
}

Test(registry_ids, an_id_that_lost_its_version_takes_the_same_schema_or_an_import)
{
    WRITE(KEY("a"), VALUE(1, "`int`"));
    WRITE(KEY("a"), NULL);
    WRITE(KEY("b"), VALUE(1, "{ `type`: `int` }"));
    WRITE(KEY("b"), NULL);
    WRITE("{'keytype':'MODE','subject':null,'magic':0}", "{'mode':'IMPORT'}");
    WRITE(KEY("c"), VALUE(1, "`long`"));

    GIVES("'long'", "GET /schemas/ids/1/schema");
    cr_assert(!registry_state_needs_repair(driver.state));
}

Test(registry_ids, a_broker_that_compaction_overtakes_agrees_on_an_import)
{
    WRITE(KEY("a"), VALUE(1, "`int`"));
    WRITE(KEY("z"), VALUE(2, "`float`"));
    WRITE(KEY("a"), NULL);
    EXPECT(200, "PUT /mode/b {'mode':'IMPORT'}");
    REGISTERS(1, 1, "b", BODY_WITH("`long`", "'id':1"));
    EXPECT(200, "DELETE /mode/b");
    REGISTERS(3, 1, "c", BODY("`bytes`"));
    EXPECT(200, "DELETE /subjects/c");
    EXPECT(200, "DELETE /subjects/c?permanent=true");

    /* This broker reads the first record, and after it only the last record of each key. */
    struct registry_driver writer = driver;
    driver_init(&driver);
    for (size_t i = 0; i < writer.log.count; i++) {
        bool is_replaced = false;
        for (size_t j = i + 1; i && j < writer.log.count; j++)
            is_replaced |= str_eq(writer.log.items[i].key, writer.log.items[j].key);
        if (!is_replaced)
            driver_append(&driver, writer.log.items[i]);
    }
    driver_free(&writer);

    GIVES("'long'", "GET /schemas/ids/1/schema");
    cr_assert(!registry_state_needs_repair(driver.state));
}

Test(registry_ids, the_schemas_of_retired_ids_take_limited_memory)
{
    driver.state->retired_bytes = STATE_RETIRED_BYTES_MAX;
    WRITE(KEY("a"), VALUE(1, "`int`"));
    WRITE(KEY("a"), NULL);
    cr_assert_eq(driver.state->retired_bytes, STATE_RETIRED_BYTES_MAX);
}

Test(registry_ids, a_gap_passes_the_floor_and_leaves_ids)
{
    cr_assert_eq(id_gap_end(&(struct id_gap){.floor_id = 5}, 7), 7 + ID_GAP_MIN);
    cr_assert_eq(id_gap_end(&(struct id_gap){.floor_id = 9, .random = 3}, 7), 9 + ID_GAP_MIN + 3);
    cr_assert_eq(id_gap_end(&(struct id_gap){.floor_id = INT32_MAX}, 7), 7 + ID_GAP_MIN);
    cr_assert_eq(id_gap_end(&(struct id_gap){.random = UINT32_MAX}, INT32_MAX), INT32_MAX);

    int32_t last_id = 0;
    for (int i = 0; i < 50; i++)
        last_id = id_gap_end(&(struct id_gap){.random = (uint32_t)(INT32_MAX - last_id) / 16}, last_id);
    cr_assert_gt(INT32_MAX - last_id, 50000000);
}
