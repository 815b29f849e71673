/* group_record.c - a record of __consumer_offsets over HTTP. The first byte is the size of its key. */
#include "broker/front/http/routes/records_export.h"
#include "broker/front/http/routes/records_json.h"
#include "common/check.h"
#include "tests/fuzz/fuzz.h"

#include <jansson.h>

static void check_is_object(const json_t *string)
{
    json_t *parsed = json_loadb(json_string_value(string), json_string_length(string), JSON_ALLOW_NUL, NULL);
    verify(json_is_object(parsed));
    json_decref(parsed);
}

/* Frees the text. */
static json_t *parse(struct buf *text)
{
    json_t *parsed = json_loadb((const char *)text->data, text->size, 0, NULL);
    verify(json_is_object(parsed));
    buf_free(text);
    return parsed;
}

void fuzz_group_record(const uint8_t *data, size_t size)
{
    if (size == 0 || data[0] >= size)
        return;

    int32_t key_size = data[0], rest = (int32_t)size - 1 - key_size, value_size = rest ? rest : -1;
    const struct search_records_response_record record = {.key = {data + 1, key_size},
                                                          .key_size = key_size,
                                                          .value = {data + 1 + key_size, value_size},
                                                          .value_size = value_size};
    struct buf shown_text = {0}, exported_text = {0};
    records_json_put(&shown_text, 0, &record, true);
    records_export_put(&exported_text, STR("t"), 0, &record, NULL);

    json_t *shown = parse(&shown_text), *exported = parse(&exported_text);
    const json_t *decoded = json_object_get(shown, "decoded");
    verify(!decoded == json_is_string(json_object_get(shown, "decodeError")));
    if (decoded)
        check_is_object(json_object_get(decoded, "key"));
    if (decoded && value_size >= 0)
        check_is_object(json_object_get(decoded, "value"));
    check_is_object(json_object_get(exported, "line"));

    json_decref(shown);
    json_decref(exported);
}
