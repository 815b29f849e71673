/* search.c - the parameters of a search over HTTP, and the batches that it reads. */
#include "broker/base/sasl/jwt.h"
#include "broker/front/http/routes/records_cursor.h"
#include "broker/front/http/routes/records_json.h"
#include "common/check.h"
#include "storage/slice_search.h"
#include "tests/fuzz/fuzz.h"

#include <jansson.h>

static struct str text_of(const struct buf *buf)
{
    return (struct str){(const char *)buf->data, (int32_t)buf->size};
}

static void check_cursor(struct str text)
{
    struct records_cursor cursor, again;
    struct buf printed = {0};
    if (!records_cursor_parse(text, &cursor))
        return;
    verify(cursor.first >= 0 && cursor.from.value >= 0 && cursor.from.kind < FROM_KINDS);
    records_cursor_print(&cursor, &printed);
    verify(records_cursor_parse(text_of(&printed), &again));
    verify(again.first == cursor.first && again.count == cursor.count && again.backwards == cursor.backwards);
    verify(memcmp(again.positions, cursor.positions, sizeof cursor.positions) == 0);
    buf_free(&printed);
}

void fuzz_records_cursor(const uint8_t *data, size_t size)
{
    const struct str text = {(const char *)data, (int32_t)size};
    struct records_from from;
    struct buf encoded = {0};
    if (records_from_parse(text, 1767225600000, &from))
        verify(from.value >= 0);
    check_cursor(text);
    jwt_encode(&encoded, data, size);
    check_cursor(text_of(&encoded));
    buf_free(&encoded);
}

struct memory_file {
    struct file file; /* First. */
    uint8_t *data;
};

static const uint8_t *bytes_of(struct file *file)
{
    return ((struct memory_file *)(void *)file)->data;
}

static void close_file(struct file *file)
{
    mem_free(((struct memory_file *)(void *)file)->data);
}

static void check_json(const struct match *match)
{
    const struct search_records_response_record record = {.offset = match->offset,
                                                          .timestamp = match->timestamp,
                                                          .key = match->key.bytes,
                                                          .key_size = match->key.size,
                                                          .value = match->value.bytes,
                                                          .value_size = match->value.size};
    struct buf text = {0};
    records_json_put(&text, 0, &record, false);
    json_t *parsed = json_loadb((const char *)text.data, text.size, 0, NULL);
    verify(json_is_object(parsed));
    json_decref(parsed);
    buf_free(&text);
}

static void search_batches(const uint8_t *data, size_t size, struct record_filter filter, bool keeps_last)
{
    static const struct file_ops ops = {.close = close_file, .bytes = bytes_of};
    struct memory_file file = {{.ops = &ops, .refs = 1}, fuzz_sign_all(data, size)};
    struct slice_search search = {.filter = filter,
                                  .max_records = 5,
                                  .max_field_bytes = 16,
                                  .max_bytes = 1000,
                                  .keeps_last = keeps_last,
                                  .slice = {.file = &file.file, .size = (int32_t)size},
                                  .from = 1,
                                  .end = 1000,
                                  .max_work = 1 << 20};
    vec_push(&search.aborted, ((struct aborted_txn){.producer_id = 1, .first_offset = 2, .last_offset = 4}));
    slice_search_work(&search);
    int64_t next = search.from;
    for (size_t i = search.matches.first; i < search.matches.list.count; i++) {
        const struct match *match = search.matches.list.items[i];
        verify(match->offset >= next && match->offset < search.next);
        verify(match->value.bytes.size <= 16 && match->value.bytes.size <= match->value.size);
        next = match->offset + 1;
        check_json(match);
    }
    slice_search_release(&search);
    match_list_free(&search.matches);
}

void fuzz_search(const uint8_t *data, size_t size)
{
    const struct bytes none = {NULL, -1}, letter = {(const uint8_t *)"e", 1};
    search_batches(data, size, RECORD_FILTER_ALL, size % 2);
    search_batches(data, size, (struct record_filter){letter, none, size % 3 ? none : letter, none},
                   size % 5 < 2);
}
