/* registry.c - records of _schemas, and calls of the schema registry's REST API; see fuzz.h. */
#include "broker/services/registry/text.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/registry/registry_driver.h"

enum { REGISTRY_LINES_MAX = 64 };

/* Whatever the state holds, a response is JSON, except for a schema's bare text. */
static void run_call(struct registry_driver *driver, struct str line, struct str body)
{
    struct driver_call call = driver_begin(driver, line, body);
    int status = driver_finish(driver, &call);
    verify(status == 200 || status == 204 || (status >= 400 && status < 500));

    bool may_be_text = false;
    for (struct str rest = line; rest.size && !may_be_text; rest = text_skip(rest, 1))
        may_be_text = rest.data[0] == '%' ||
                      (text_begins_with(rest, STR("/schema")) && !text_begins_with(rest, STR("/schemas")));
    if (status == 204 || (status == 200 && may_be_text))
        return;

    enum err err = OK;
    struct buf why = {0};
    doc_parse(buf_text(&driver->body), DOC_STRICT, &driver->arena, &err, &why);
    verify(err != ERR_INVALID);
    buf_free(&why);
}

/* Each line is a key, and after a tab its value. */
void fuzz_registry_records(const uint8_t *data, size_t size)
{
    struct registry_driver driver;
    struct str rest = {(const char *)data, (int32_t)size};
    driver_init(&driver);

    for (int i = 0; i < REGISTRY_LINES_MAX && rest.size; i++) {
        struct str value = text_take_until(&rest, '\n'), key = text_take_until(&value, '\t');
        driver_append(&driver, (struct registry_record){key, value.size ? value : STR_NULL});
    }
    driver_check_export(&driver);

    const char *const calls[] = {"GET /schemas?subjectPrefix=:*:&deleted=true",
                                 "GET /contexts",
                                 "GET /schemas/ids/1?format=resolved",
                                 "GET /config/s?defaultToGlobal=true",
                                 "POST /subjects/s/versions",
                                 "DELETE /subjects/s",
                                 "DELETE /subjects/s?permanent=true"};
    for (size_t i = 0; i < countof(calls); i++)
        run_call(&driver, str_of(calls[i]), STR("{\"schema\":\"\\\"long\\\"\"}"));

    registry_state_check(driver.state);
    driver_free(&driver);
}

/* Each line is a method, a space and a target, and after a tab the body. */
void fuzz_registry_calls(const uint8_t *data, size_t size)
{
    struct registry_driver driver;
    struct str rest = {(const char *)data, (int32_t)size};
    driver_init(&driver);

    for (int i = 0; i < REGISTRY_LINES_MAX && rest.size; i++) {
        struct str body = text_take_until(&rest, '\n'), line = text_take_until(&body, '\t');
        size_t before = driver.log.count;
        run_call(&driver, line, body);
        verify(driver.status < 400 || driver.log.count == before);
    }

    driver_check_compaction(&driver, driver.log.count);
    driver_check_export(&driver);
    driver_free(&driver);
}
