/* input.c - times and texts that people hand to the commands; see fuzz.h. */
#include "broker/tools/cli/lines.h"
#include "common/date.h"
#include "common/encoding.h"
#include "common/utf8.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <time.h>

void fuzz_date(const uint8_t *data, size_t size)
{
    struct str text = {(const char *)data, (int32_t)size};
    struct date date, in_query;
    enum date_result query_result = date_parse_query(text, &in_query);
    if (date_parse(text, &date) != DATE_OK)
        return;
    verify(query_result == DATE_OK && in_query.ms == date.ms);
    if (date.has_zone || date.ms < 0)
        return;

    /* The C library names the same day as the text. */
    char *copy = mem_copy_text(text.data, size), *at = copy;
    time_t seconds = date.ms / 1000;
    const struct tm *parts = gmtime(&seconds);
    verify(strtol(at, &at, 10) == parts->tm_year + 1900);
    verify(strtol(at + 1, &at, 10) == parts->tm_mon + 1);
    verify(strtol(at + 1, &at, 10) == parts->tm_mday);
    mem_free(copy);
}

/* Appends each line with an LF, and then how the input ended. */
static void read_lines(struct str bytes, int32_t read_size, struct buf *out)
{
    struct lines lines = {.size_max = 200};
    struct str line;
    enum lines_result result;
    while ((result = lines_peek(&lines, &line)) == LINES_READY || result == LINES_NEED_INPUT) {
        if (result == LINES_READY) {
            buf_put(out, line.data, (size_t)line.size);
            buf_put_u8(out, '\n');
            lines_drop(&lines);
            continue;
        }

        int32_t size = bytes.size < read_size ? bytes.size : read_size;
        lines_add(&lines, (struct str){bytes.data, size});
        bytes = (struct str){bytes.data + size, bytes.size - size};
    }
    buf_put_u8(out, (uint8_t)result);
    lines_free(&lines);
}

/* The lines do not depend on where the reads end. */
static void check_lines(struct str bytes)
{
    struct buf whole = {0}, in_parts = {0};
    read_lines(bytes, INT32_MAX, &whole);
    read_lines(bytes, 1 + bytes.size / 64, &in_parts);
    verify(whole.size == in_parts.size);
    verify(memcmp(whole.data, in_parts.data, whole.size) == 0);
    buf_free(&whole);
    buf_free(&in_parts);
}

void fuzz_encoding(const uint8_t *data, size_t size)
{
    struct str bytes = {(const char *)data, (int32_t)size};
    check_lines(bytes);

    struct buf text = {0};
    encoding_decode(bytes, &text);
    verify(text.size <= size * 3 / 2);
    verify(encoding_of_mark(bytes).unit_size == 1 || utf8_is_valid(buf_text(&text)));
    buf_free(&text);
}
