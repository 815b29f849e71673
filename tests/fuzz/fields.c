/* fields.c - the values of Config records, in each syntax of metadata/fields.h; see fuzz.h. */
#include "tests/fuzz/fuzz.h"
#include "tests/unit/metadata/fields_sample.h"

#include <stdlib.h>

static void check_syntax(const struct fields *fields, struct str text)
{
    struct sample value = {0}, again = {0};
    struct str rest = text;
    bool is_taken = fields_take(fields, &rest, &value);
    verify(rest.size >= 0 && rest.size <= text.size);
    verify(rest.data + rest.size == text.data + text.size);
    if (!is_taken)
        return;

    struct buf printed = {0};
    fields_print(fields, &value, 1, &printed);
    verify(fields_parse(fields, buf_text(&printed), &again));
    verify(sample_eq(&value, &again));

    /* A claim is a part of an object's key, so it has only one spelling. */
    if (fields->syntax == FIELDS_HEX)
        verify(str_eq(buf_text(&printed), (struct str){text.data, text.size - rest.size}));
    buf_free(&printed);
}

void fuzz_fields(const uint8_t *data, size_t size)
{
    char *text = mem_copy_text((const char *)data, size);
    int64_t number = strtoll(text, NULL, 10);

    verify(fields_number(text) == number);
    verify(fields_count(text) == 0 || (fields_count(text) == number && number > 0));
    verify(fields_time(text) == 0 || (fields_time(text) == number && number > 0));
    mem_free(text);

    for (size_t i = 0; size > 0 && i < countof(SAMPLE_FIELDS); i++)
        check_syntax(&SAMPLE_FIELDS[i], (struct str){(const char *)data, (int32_t)size});
}
