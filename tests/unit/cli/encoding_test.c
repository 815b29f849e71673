/* encoding_test.c - any text comes back from any Unicode encoding. */
#include "broker/tools/cli/lines.h"
#include "common/encoding.h"
#include "common/prng.h"
#include "common/utf8.h"

#include <criterion/criterion.h>

static const struct encoding encodings[] = {{1, false}, {2, false}, {2, true}, {4, false}, {4, true}};

static struct str text_of(const struct buf *buf)
{
    return (struct str){(const char *)buf->data, (int32_t)buf->size};
}

static void put_unit(struct buf *out, uint32_t unit, struct encoding encoding)
{
    for (int32_t i = 0; i < encoding.unit_size; i++)
        buf_put_u8(out, (uint8_t)(unit >> 8 * (encoding.big_endian ? encoding.unit_size - 1 - i : i)));
}

static void put_character(struct buf *out, uint32_t code, struct encoding encoding)
{
    if (encoding.unit_size == 1) {
        utf8_put(out, code);
    } else if (encoding.unit_size == 2 && code > 0xffff) {
        put_unit(out, 0xd800 + ((code - 0x10000) >> 10), encoding);
        put_unit(out, 0xdc00 + (code & 0x3ff), encoding);
    } else {
        put_unit(out, code, encoding);
    }
}

/* Any character but a line end or a byte order mark. */
static uint32_t any_character(struct prng *prng)
{
    static const uint32_t limits[] = {0x80, 0x800, 0x10000, 0x110000};
    uint32_t code = (uint32_t)prng_below(prng, limits[prng_below(prng, countof(limits))]);
    return (code >= 0xd800 && code < 0xe000) || code == '\n' || code == '\r' || code == 0xfeff ? 'x' : code;
}

Test(encoding, any_text_comes_back)
{
    for (uint64_t seed = 0; seed < 2000; seed++) {
        struct prng prng = {seed};
        struct encoding encoding = encodings[seed % countof(encodings)];
        struct buf file = {0}, expected = {0}, decoded = {0};
        if (seed % 2 || encoding.unit_size > 1)
            put_character(&file, 0xfeff, encoding);
        for (int i = 0; i < 40; i++) {
            uint32_t code = i < 2 ? 'a' : any_character(&prng);
            put_character(&file, code, encoding);
            utf8_put(&expected, code);
        }

        encoding_decode(text_of(&file), &decoded);
        cr_assert(str_eq(text_of(&decoded), text_of(&expected)), "seed %d", (int)seed);
        buf_free(&file);
        buf_free(&expected);
        buf_free(&decoded);
    }
}

Test(encoding, an_invalid_unit_is_replaced_or_ends_the_valid_part)
{
    const struct str texts[] = {STR("\xff\xfex\0\0\xd8y\0"), STR("\xfe\xff\0x\xdc\0\0y"),
                                STR("\xff\xfe\0\0x\0\0\0\0\0\x11\0y\0\0\0")};
    for (size_t i = 0; i < countof(texts); i++) {
        struct buf out = {0};
        struct encoding encoding = encoding_of_mark(texts[i]);

        encoding_decode(texts[i], &out);
        cr_expect(str_is(text_of(&out), "x\xef\xbf\xbdy"), "case %zu", i);
        cr_expect_eq(encoding_decode_valid(texts[i], encoding, &out), 2 * encoding.unit_size);
        buf_free(&out);
    }
}

/* Reads a few bytes at a time, and appends each line with an LF. */
static void read_lines(struct prng *prng, struct str file, struct buf *out)
{
    struct lines lines = {.size_max = INT32_MAX};
    struct str line;
    for (int32_t pos = 0, size; !lines.ended; pos += size) {
        size = 1 + (int32_t)prng_below(prng, 9);
        size = size < file.size - pos ? size : file.size - pos;
        lines_add(&lines, (struct str){file.data + pos, size});

        for (; lines_peek(&lines, &line) == LINES_READY; lines_drop(&lines)) {
            buf_put(out, line.data, (size_t)line.size);
            buf_put_u8(out, '\n');
        }
    }
    cr_assert_eq(lines_peek(&lines, &line), LINES_END);
    lines_free(&lines);
}

Test(encoding, lines_come_back_wherever_the_reads_end)
{
    for (uint64_t seed = 0; seed < 2000; seed++) {
        struct prng prng = {seed};
        struct encoding encoding = encodings[seed % countof(encodings)];
        struct buf file = {0}, expected = {0}, read = {0};
        for (int line = 0; line < 8; line++) {
            if (line % 4 == 0)
                put_character(&file, 0xfeff, encoding);
            for (uint64_t i = 0, count = prng_below(&prng, 5) + (line == 7); i < count; i++) {
                uint32_t code = i ? any_character(&prng) : 0x4e0a; /* One of its bytes is that of an LF. */
                put_character(&file, code, encoding);
                utf8_put(&expected, code);
            }
            if (prng_below(&prng, 2))
                put_character(&file, '\r', encoding);
            if (line < 7 || seed % 2)
                put_character(&file, '\n', encoding);
            buf_put_u8(&expected, '\n');
        }

        read_lines(&prng, text_of(&file), &read);
        cr_assert(str_eq(text_of(&read), text_of(&expected)), "seed %d", (int)seed);
        buf_free(&file);
        buf_free(&expected);
        buf_free(&read);
    }
}
