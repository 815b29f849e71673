/* properties_test.c - the syntax and the encodings of properties files. */
#include "common/properties.h"

#include "common/encoding.h"
#include "common/prng.h"

#include <criterion/criterion.h>

/* Asserts that `file` has the properties "LINE:KEY=VALUE;...". */
static void expect(struct str file, const char *expected)
{
    struct properties reader;
    struct buf found = {0};
    cr_expect_eq(encoding_check(file, &found), OK, "%s", expected);
    properties_init(&reader, file);
    for (struct property property; properties_next(&reader, &property);)
        buf_printf(&found, "%d:%.*s=%.*s;", property.line, STR_ARG(property.name), STR_ARG(property.value));
    buf_put_u8(&found, 0);
    cr_expect_str_eq((char *)found.data, expected);
    properties_deinit(&reader);
    buf_free(&found);
}

Test(properties, lines_are_joined_and_split_as_in_java)
{
    expect(STR("a=1\rb:2\r\n\nc 3\nd"), "1:a=1;2:b=2;4:c=3;5:d=;");
    expect(STR("a \\\n  = 1\nb\\\n c=2"), "1:a=1;3:bc=2;");
    expect(STR("a=\\\n  # value\n# comment \\\nb=2"), "1:a=# value;4:b=2;");
    expect(STR("a=1\\\n\nb=2\\\\\nc=3\\"), "1:a=1;3:b=2\\;4:c=3;");
    expect(STR("\\\n# comment\na = = 1\nb\\:\\ c::2"), "3:a== 1;4:b: c=:2;");
    expect(STR("a=\\u00\\\n  e4"), "1:a=\xc3\xa4;");
    expect(STR(""), "");
}

Test(properties, bytes_are_utf8_or_else_latin1)
{
    expect(STR("# Gr\xfc\xdf\na=\xe4\nb=\xc3\xa4"), "2:a=\xc3\xa4;3:b=\xc3\xa4;");
    expect(STR("\xef\xbb\xbf# one file\n\xef\xbb\xbfx=another"), "2:x=another;");
    expect(STR("a=1\n\0\0\0"), "1:a=1;");
}

Test(properties, utf16_and_utf32_are_read_by_their_mark)
{
    static const uint32_t utf16[] = {0xfeff, 'a', '=', 0xe4, '\r', '\n', 'b', '=', 0xd83d, 0xde00, '\n', 0};
    static const uint32_t utf32[] = {0xfeff, 'a', '=', 0xe4, '\r', '\n', 'b', '=', 0x1f600, '\n', 0};
    for (int variant = 0; variant < 4; variant++) {
        int size = variant & 1 ? 4 : 2;
        struct buf file = {0};
        for (const uint32_t *unit = size == 4 ? utf32 : utf16; *unit; unit++)
            for (int i = 0; i < size; i++)
                buf_put_u8(&file, (uint8_t)(*unit >> 8 * (variant & 2 ? size - 1 - i : i)));
        expect((struct str){(char *)file.data, (int32_t)file.size}, "1:a=\xc3\xa4;2:b=\xf0\x9f\x98\x80;");
        buf_free(&file);
    }
}

Test(properties, a_file_that_would_be_read_in_part_is_rejected_with_its_line)
{
    const struct {
        struct str file;
        const char *cause;
    } cases[] = {
        {STR("a=1\nb=2\0\nc=3\n"), "line 2 has a NUL byte"},
        {STR("\177ELF\2\1\1\0\0\0\3"), "line 1 has a NUL byte"},
        {STR("a=1\r\nb\0=\0x\0\r\0\n\0"), "line 2 has a NUL byte"},
        {STR("x\0=\0y\0\n\0"), "UTF-16 without a byte order mark"},
        {STR("\0x\0=\0y\0\n"), "UTF-16 without a byte order mark"},
        {STR("a=1\rb=2\r\0c=3"), "line 3 has a NUL byte"},
        {STR("\xff\xfex\0=\0y\0\n\0ssl.client.auth=none\r\n"),
         "line 2: the file starts in the encoding UTF-16"},
        {STR("\xff\xfex\0=\0y"), "line 1: the file starts in the encoding UTF-16"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct buf why = {0};
        cr_expect_eq(encoding_check(cases[i].file, &why), ERR_INVALID, "%s", cases[i].cause);
        buf_put_u8(&why, 0);
        cr_expect(strstr((char *)why.data, cases[i].cause), "%s", (char *)why.data);
        buf_free(&why);
    }
}

/* Writes random text with random escapes and continued lines; `plain` gets it as it is meant. */
static void write_part(struct prng *prng, struct buf *file, struct buf *plain)
{
    static const char alphabet[] = "ab.=: #!\\\t", *const breaks[] = {"\\\n", "\\\r\n  ", "\\\r\t"};
    for (uint64_t count = prng_below(prng, 8); count > 0; count--) {
        char letter = alphabet[prng_below(prng, sizeof alphabet - 1)];
        buf_put_u8(plain, (uint8_t)letter);
        buf_printf(file, prng_below(prng, 3) == 0 ? "\\u%04x" : letter == 'a' ? "%c" : "\\%c", letter);
        if (prng_below(prng, 4) == 0)
            buf_printf(file, "%s", breaks[prng_below(prng, countof(breaks))]);
    }
    buf_put_u8(plain, 'z');
    buf_put_u8(file, 'z');
}

Test(properties, any_text_survives_any_way_of_writing_it)
{
    static const char *const separators[] = {"=", ":", " ", "\t= ", " \\\n : "};
    struct prng prng = {34};
    for (int round = 0; round < 2000; round++) {
        struct buf file = {0}, plain = {0};
        buf_printf(&plain, "1:");
        write_part(&prng, &file, &plain);
        buf_printf(&file, "%s", separators[prng_below(&prng, countof(separators))]);
        buf_put_u8(&plain, '=');
        write_part(&prng, &file, &plain);
        buf_put(&plain, ";", 2);
        expect((struct str){(char *)file.data, (int32_t)file.size}, (char *)plain.data);
        buf_free(&file);
        buf_free(&plain);
    }
}
