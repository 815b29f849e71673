/*
 * stored_test.c - resource types and stored values mean what they mean to the other releases.
 *
 * resources.tsv has a type and what becomes of it, and values.tsv a kind, a text and what is read from it:
 * see describe.h. A new type or value gets new lines. A line that changes is a change of the stored format.
 */
#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/resources.h"
#include "broker/base/metadata/tiers.h"
#include "tests/unit/metadata/describe.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { LINE_SIZE = 2048, VALUES_MIN = 500 };

/* Ends `text` at the first `separator`, and returns what follows. */
static char *split(char *text, char separator)
{
    char *end = strchr(text, separator);
    cr_assert_not_null(end, "%s", text);
    *end = '\0';
    return end + 1;
}

Test(stored, each_resource_type_is_treated_as_recorded)
{
    FILE *file = fopen("tests/unit/metadata/resources.tsv", "r");
    size_t known = 0;
    cr_assert_not_null(file);

    for (char line[LINE_SIZE]; fgets(line, sizeof line, file);) {
        struct buf found = {0};
        int32_t type = (int32_t)fields_number(line);
        split(line, '\n');
        describe_resource(type, &found);

        cr_expect(str_is(buf_text(&found), split(line, '\t')), "type %d: %.*s", type,
                  STR_ARG(buf_text(&found)));
        known += resource_row(type).name != NULL;
        buf_free(&found);
    }

    cr_assert_eq(known, resource_row_count, "each type needs a line");
    fclose(file);
}

/* The audit log has the names. The other levels show in resources.tsv. */
Test(stored, rows_have_their_names_and_levels)
{
    cr_assert_str_eq(resource_row(RESOURCE_TOPIC).name, "TOPIC");
    cr_assert_str_eq(resource_row(RESOURCE_CLIENT_METRICS).name, "CLIENT_METRICS");

    cr_assert_eq(resource_row(RESOURCE_MIRROR_ACL).level, CAIRN_MIRRORS);
    for (int32_t type = RESOURCE_TIER; type <= RESOURCE_TIER_DELETED; type++)
        cr_assert_eq(resource_row(type).level, CAIRN_TIERS);
    cr_assert_eq(resource_row(RESOURCE_TABLE).level, CAIRN_NODE_CHECKS);
}

Test(stored, each_value_is_read_and_printed_as_recorded)
{
    FILE *file = fopen("tests/unit/metadata/values.tsv", "r");
    size_t count = 0;
    cr_assert_not_null(file);

    for (char line[LINE_SIZE]; fgets(line, sizeof line, file); count++) {
        struct buf found = {0};
        split(line, '\n');
        char *text = split(line, '\t');
        const char *recorded = split(text, '\t');
        describe_value(line, text, &found);

        cr_expect(str_eq(str_trim(buf_text(&found)), str_of(recorded)), "%s \"%s\": %.*s", line, text,
                  STR_ARG(buf_text(&found)));
        buf_free(&found);
    }

    cr_assert_geq(count, VALUES_MIN);
    fclose(file);
}
