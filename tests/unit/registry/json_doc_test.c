/* json_doc_test.c - JSON texts as trees, with numbers as they were written. */
#include "broker/base/schema/json_doc.h"
#include "common/json_limit.h"

#include <criterion/criterion.h>

static struct arena arena;

static void free_arena(void)
{
    arena_free(&arena);
}

TestSuite(json_doc, .fini = free_arena);

/* It frees `buf`. */
static const char *text_take(struct buf *buf)
{
    const char *text = arena_str(&arena, (struct str){(const char *)buf->data, (int32_t)buf->size}).data;
    buf_free(buf);
    return text;
}

/* The printed text, or the error. */
static const char *reprint(const char *text, enum doc_syntax syntax, enum doc_order order)
{
    struct buf out = {0};
    enum err err = OK;
    const struct doc *value = doc_parse(str_of(text), syntax, &arena, &err, &out);
    cr_assert_eq(!value, err != OK);
    if (value)
        doc_print(value, order, &out);
    return text_take(&out);
}

static const char *strict(const char *text)
{
    return reprint(text, DOC_STRICT, DOC_AS_WRITTEN);
}

static const char *commented(const char *text)
{
    return reprint(text, DOC_WITH_COMMENTS, DOC_AS_WRITTEN);
}

static const struct doc *parse(const char *text)
{
    struct buf why = {0};
    enum err err = OK;
    const struct doc *value = doc_parse(str_of(text), DOC_STRICT, &arena, &err, &why);
    cr_assert_not_null(value, "%s", text);
    return value;
}

Test(json_doc, keeps_numbers_as_written)
{
    cr_expect_str_eq(strict("[0.1, -0, 1.50E+3, 1e999, 123456789012345678901234567890, \"7\"]"),
                     "[0.1,-0,1.50E+3,1e999,123456789012345678901234567890,\"7\"]");
    cr_expect_str_eq(strict("5"), "5");
}

Test(json_doc, keeps_the_order_of_members_and_the_last_value_of_a_name)
{
    const char *text = "{\"b\": 1, \"a\": {\"y\": [], \"x\": {}}, \"b\": 2, \"\": null}";
    cr_expect_str_eq(strict(text), "{\"b\":2,\"a\":{\"y\":[],\"x\":{}},\"\":null}");
    cr_expect_str_eq(reprint(text, DOC_STRICT, DOC_SORTED), "{\"\":null,\"a\":{\"x\":{},\"y\":[]},\"b\":2}");

    const struct doc *object = parse(text);
    cr_expect(doc_is(doc_get(object, ""), DOC_NULL));
    cr_expect(doc_is(doc_get(doc_get(object, "a"), "y"), DOC_ARRAY));
    cr_expect_null(doc_get(object, "c"));
    cr_expect_null(doc_get(doc_get(object, "b"), "b"));
    cr_expect_null(doc_get(NULL, "b"));
}

Test(json_doc, escapes_strings_as_jackson_does)
{
    cr_expect_str_eq(strict("\"\\u0000\\u001f\\b\\t\\n\\f\\r\\\"\\\\\\/\\u00e9\\ud83d\\ude00\""),
                     "\"\\u0000\\u001F\\b\\t\\n\\f\\r\\\"\\\\/\xc3\xa9\xf0\x9f\x98\x80\"");
}

Test(json_doc, skips_comments_only_if_they_are_allowed)
{
    cr_expect_str_eq(commented("\xef\xbb\xbf/* \"1 */[1,// 2\r\n\"/* // */\"/***/]// end"),
                     "[1,\"/* // */\"]");
    cr_expect_str_eq(commented("[1/**/2]"), "Invalid JSON at column 7: ',' or ']' is expected.");
    cr_expect_str_eq(commented("/*\n\n*/ [,]"), "Invalid JSON in line 3 at column 5: a value is expected.");
    cr_expect_str_eq(commented("1 /*/"), "Invalid JSON at column 3: a comment does not end.");
    cr_expect_str_eq(strict("[\n// a\n]"), "Invalid JSON in line 2 at column 1: comments are not allowed.");
}

Test(json_doc, refuses_what_is_not_json)
{
    static const char *const TEXTS[] = {"",      " ",        "01",     "-",           "1.",   ".5",
                                        "1e",    "+1",       "1.2.3",  "1-1",         "1 2",  "NaN",
                                        "[1,]",  "{1:2}",    "{}}",    "\"a",         "\"\\", "tru",
                                        "true1", "\"\xff\"", "\"\n\"", "\"\\ud800\"", NULL};

    for (size_t i = 0; i < countof(TEXTS); i++)
        cr_expect(!strncmp(strict(TEXTS[i]), "Invalid JSON ", 13), "text %zu", i);
}

Test(json_doc, names_a_line_only_if_the_text_has_several)
{
    cr_expect_str_eq(strict("[\"\xc3\xa9\", x]"), "Invalid JSON at column 7: a value is expected.");
    cr_expect_str_eq(strict("[x,\n1]"), "Invalid JSON in line 1 at column 2: a value is expected.");
    cr_expect_str_eq(strict("[1,\r\n2,\r x]"), "Invalid JSON in line 2 at column 5: a value is expected.");
    cr_expect_str_eq(strict("{\"a\": "), "Invalid JSON at column 7: the text ends too early.");
}

Test(json_doc, merges_or_refuses_repeated_names_in_objects_of_any_size)
{
    for (int count = 1; count < 40; count++) {
        struct buf twice = {0}, once = {0};
        for (int i = 0; i < 3 * count; i++)
            buf_printf(&twice, "%c\"m%d\":%d", i ? ',' : '{', count - i % count, i);
        for (int i = 0; i < count; i++)
            buf_printf(&once, "%c\"m%d\":%d", i ? ',' : '{', count - i, 2 * count + i);
        buf_put_u8(&twice, '}');
        buf_put_u8(&once, '}');

        const char *given = text_take(&twice), *merged = text_take(&once);
        cr_expect_str_eq(strict(given), merged);
        cr_expect_str_eq(reprint(merged, DOC_UNIQUE_NAMES, DOC_AS_WRITTEN), merged);
        cr_expect(strstr(reprint(given, DOC_UNIQUE_NAMES, DOC_AS_WRITTEN), "a member's name is repeated"));
        cr_expect_not_null(doc_get(parse(given), "m1"));
    }
}

static const char *repeated(const char *first, const char *second, int count)
{
    struct buf text = {0};
    buf_put_u8(&text, '[');
    for (int i = 0; i < 2 * count; i++) {
        const char *piece = i < count ? first : second;
        buf_put(&text, piece, strlen(piece));
    }
    buf_printf(&text, "%s]", *second ? "" : "0");
    return text_take(&text);
}

Test(json_doc, limits_the_depth_and_the_number_of_values)
{
    const char *deepest = repeated("[", "]", DOC_DEPTH_MAX - 1);
    cr_expect_str_eq(strict(deepest), deepest);
    cr_expect_str_eq(strict(repeated("[", "]", DOC_DEPTH_MAX)),
                     "The JSON is nested more than 400 levels deep.");

    cr_expect_str_eq(strict(repeated("1,", "", JSON_VALUES_MAX)), "The JSON has more than 250000 values.");
    cr_expect_str_eq(strict(repeated("\"\",", "", JSON_VALUES_MAX)), "The JSON has more than 250000 values.");
}

Test(json_doc, reads_integers_that_fit)
{
    int64_t number = 0;
    cr_expect(doc_int64(parse("9223372036854775807"), &number) && number == INT64_MAX);
    cr_expect(doc_int64(parse("-9223372036854775808"), &number) && number == INT64_MIN);

    static const char *const OTHERS[] = {"9223372036854775808", "-9223372036854775809", "1.0", "1e2",
                                         "\"1\""};
    for (size_t i = 0; i < countof(OTHERS); i++)
        cr_expect_not(doc_int64(parse(OTHERS[i]), &number), "%s", OTHERS[i]);
    cr_expect_not(doc_int64(NULL, &number));
}
