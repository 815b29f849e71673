/* input.c - times and texts that people hand to the commands; see fuzz.h. */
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

void fuzz_encoding(const uint8_t *data, size_t size)
{
    struct str bytes = {(const char *)data, (int32_t)size};
    for (int evidence = ENCODING_MARK_ONLY; evidence <= ENCODING_TWO_ASCII; evidence++) {
        struct encoding encoding = encoding_detect(bytes, (enum encoding_evidence)evidence);
        struct buf text = {0};
        encoding_decode(bytes, encoding, &text);
        verify(text.size <= size * 3 / 2);

        for (size_t pos = 0; encoding.unit_size > 1 && pos < text.size;) {
            int32_t step = utf8_size((struct str){(char *)text.data + pos, (int32_t)(text.size - pos)});
            verify(step > 0);
            pos += (size_t)step;
        }
        buf_free(&text);
    }
}
