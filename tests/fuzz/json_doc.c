/* json_doc.c - JSON with comments and with numbers of any size; see fuzz.h. */
#include "broker/base/schema/json_doc.h"
#include "common/encoding.h"
#include "tests/fuzz/fuzz.h"

#include <jansson.h>

static void check_members(const struct doc *value)
{
    for (uint32_t i = 0; i < value->count; i++) {
        verify(implies(value->kind == DOC_OBJECT, doc_find(value, value->items[i].name) == &value->items[i]));
        check_members(&value->items[i]);
    }
}

/* What is printed is strict JSON, and is printed the same way again. */
static struct str check_printing(const struct doc *value, enum doc_order order, struct arena *arena)
{
    struct buf first = {0}, second = {0};
    doc_print(value, order, &first);
    struct str text = arena_str(arena, (struct str){(const char *)first.data, (int32_t)first.size});

    enum err err = OK;
    const struct doc *copy = doc_parse(text, DOC_STRICT, arena, &err, &second);
    verify(copy && !second.size);
    doc_print(copy, order, &second);
    verify(str_eq(text, (struct str){(const char *)second.data, (int32_t)second.size}));

    buf_free(&first);
    buf_free(&second);
    return text;
}

static json_t *load(struct str text)
{
    return json_loadb(text.data, (size_t)text.size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
}

/* What jansson refuses is refused too, except for large numbers and a byte order mark. */
static void check_refusals(struct str text, struct arena *arena)
{
    json_error_t failure;
    struct doc_error error;
    const struct doc *value = doc_read(text, DOC_UNIQUE_NAMES, arena, &error);
    text = encoding_skip_mark(text);
    json_t *other = json_loadb(text.data, (size_t)text.size,
                               JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &failure);

    verify(implies(value && !other, json_error_code(&failure) == json_error_numeric_overflow));
    verify(implies(!value && error.fault == DOC_REPEATED_NAME, !other));
    json_decref(other);
}

void fuzz_json_doc(const uint8_t *data, size_t size)
{
    struct str text = {size ? (const char *)data : "", (int32_t)size};
    struct arena arena = {0};
    struct buf why = {0};
    enum err err = OK;
    const struct doc *value = doc_parse(text, DOC_WITH_COMMENTS, &arena, &err, &why);
    verify(!value == (err != OK));
    verify(!value == (why.size > 0));

    /* Whatever jansson accepts by itself has the same meaning, but jansson skips some NUL bytes. */
    json_t *original = str_has_nul(text) ? NULL : load(text);
    verify(implies(original, err != ERR_INVALID));
    if (value) {
        check_members(value);
        check_printing(value, DOC_AS_WRITTEN, &arena);
        json_t *copy = load(check_printing(value, DOC_SORTED, &arena));
        verify(!original || json_equal(original, copy));
        json_decref(copy);
    }

    check_refusals(text, &arena);
    json_decref(original);
    buf_free(&why);
    arena_free(&arena);
}
