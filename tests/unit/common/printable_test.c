/* printable_test.c - text that clients chose, as it is shown. */
#include "common/printable.h"
#include "common/prng.h"
#include "common/utf8.h"

#include <criterion/criterion.h>
#include <jansson.h>

static struct str text_of(const struct buf *buf)
{
    return (struct str){(const char *)buf->data, (int32_t)buf->size};
}

Test(printable, escapes_controls_and_keeps_letters)
{
    static const struct {
        const char *text, *field, *lines, *json;
    } cases[] = {
        {"a\\\"\xc3\xa9\xd7\x90", "a\\\"\xc3\xa9\xd7\x90", "a\\\"\xc3\xa9\xd7\x90",
         "\"a\\\\\\\"\xc3\xa9\xd7\x90\""},
        {"\n\t\r", "\\n\\t\\r", "\n\t\\r", "\"\\u000a\\u0009\\u000d\""},
        {"\x1b[m\x7f", "\\x1b[m\\x7f", "\\x1b[m\\x7f", "\"\\u001b[m\\u007f\""},
        {"\xc2\x9b\xc2\xa0", "\\u009b\xc2\xa0", "\\u009b\xc2\xa0", "\"\\u009b\xc2\xa0\""},
        {"\xe2\x80\xae\xe2\x81\xa6", "\\u202e\\u2066", "\\u202e\\u2066", "\"\\u202e\\u2066\""},
        {"\x9b\xe2\x80", "\\x9b\\xe2\\x80", "\\x9b\\xe2\\x80", "\"\\ufffd\\ufffd\\ufffd\""},
        {"\xc0\x80", "\\x00", "\\x00", "\"\\u0000\""},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct buf field = {0}, lines = {0}, json = {0};
        printable_put(&field, str_of(cases[i].text));
        printable_put_lines(&lines, str_of(cases[i].text));
        printable_put_json(&json, str_of(cases[i].text));
        cr_expect(str_is(text_of(&field), cases[i].field), "field %zu", i);
        cr_expect(str_is(text_of(&lines), cases[i].lines), "lines %zu", i);
        cr_expect(str_is(text_of(&json), cases[i].json), "json %zu", i);
        buf_free(&field);
        buf_free(&lines);
        buf_free(&json);
    }
}

static bool is_printable(struct str text)
{
    for (int32_t pos = 0, size; pos < text.size; pos += size) {
        size = printable_size((struct str){text.data + pos, text.size - pos});
        if (size == 0)
            return false;
    }
    return true;
}

Test(printable, any_bytes_become_printable_and_json_gives_text_back)
{
    static const uint32_t starts[] = {0, 0x60, 0x600, 0x2000, 0x2050, 0x1f600};
    struct prng prng = {1};
    for (int round = 0; round < 2000; round++) {
        struct buf text = {0}, field = {0}, json = {0};
        bool valid = round % 2;
        for (int i = 0; i < 12; i++)
            if (valid || prng_below(&prng, 2))
                utf8_put(&text,
                         starts[prng_below(&prng, countof(starts))] + (uint32_t)prng_below(&prng, 0x50));
            else
                buf_put_u8(&text, (uint8_t)prng_below(&prng, 256));
        printable_put(&field, text_of(&text));
        printable_put_json(&json, text_of(&text));
        cr_assert(is_printable(text_of(&field)) && is_printable(text_of(&json)), "round %d", round);
        json_t *parsed =
            json_loadb((const char *)json.data, json.size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
        cr_assert(parsed, "round %d", round);
        struct str back = {json_string_value(parsed), (int32_t)json_string_length(parsed)};
        cr_assert(!valid || str_eq(back, text_of(&text)), "round %d", round);
        json_decref(parsed);
        buf_free(&text);
        buf_free(&field);
        buf_free(&json);
    }
}
