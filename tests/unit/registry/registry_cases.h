/* registry_cases.h - the driver, the schemas and the assertions that the tests of the registry's calls share.
 */
#ifndef TESTS_UNIT_REGISTRY_CASES_H
#define TESTS_UNIT_REGISTRY_CASES_H

#include "tests/unit/registry/registry_driver.h"

#include <criterion/criterion.h>

#define RECORD(fields) "{`type`:`record`,`name`:`R`,`fields`:[" fields "]}"
#define FIELD(name) "{`name`:`" name "`,`type`:`int`}"
#define OPTIONAL(name) "{`name`:`" name "`,`type`:`int`,`default`:0}"
#define BODY(schema) "{'schema':'" schema "'}"
#define BODY_WITH(schema, more) "{'schema':'" schema "'," more "}"

#define MONEY "{`type`:`fixed`,`name`:`Money`,`size`:8}"
#define ORDER RECORD("{`name`:`price`,`type`:`Money`}")
#define REFERS_TO(subject, version) \
    "'references':[{'name':'Money','subject':'" subject "','version':" #version "}]"

/* They need a `struct registry_driver driver`. */
#define EXPECT(code, ...) \
    cr_assert_eq(driver_run(&driver, __VA_ARGS__), code, "%d %s", driver.status, driver.text)
#define HAS(part) cr_assert(strstr(driver.text, part), "%s", driver.text)
#define LACKS(part) cr_assert(!strstr(driver.text, part), "%s", driver.text)

#define GIVES(expected, ...)                     \
    do {                                         \
        EXPECT(200, __VA_ARGS__);                \
        cr_assert_str_eq(driver.text, expected); \
    } while (0)

#define REGISTERS(id, version, subject, body)                        \
    do {                                                             \
        EXPECT(200, "POST /subjects/%s/versions %s", subject, body); \
        HAS("{'id':" #id ",'version':" #version ",");                \
    } while (0)

#endif
