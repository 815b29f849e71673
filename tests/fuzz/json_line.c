/* json_line.c - lines for `cairn produce --input json`; see fuzz.h. */
#include "broker/tools/cli/json_line.h"
#include "common/printable.h"
#include "tests/fuzz/fuzz.h"

static void encode(const struct record_data *record, struct buf *out)
{
    struct batch_writer writer = {0};
    batch_add(&writer, record);
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, out);
    buf_free(&writer.records);
}

/* What `cairn consume -o json` prints of a record is read as the same record. */
static void check_copy(const struct record_data *original)
{
    struct buf batch = {0}, text = {0}, copy = {0}, error = {0};
    struct record_batch view;
    struct record_iter iter;
    struct record record;
    encode(original, &batch);
    verify(!batch_view(batch.data, batch.size, &view));
    verify(!record_iter_init(&iter, &view, BATCH_UNPACKED_MAX));
    verify(record_next(&iter, &record));
    json_line_put(&text, "topic", 7, &record);
    record_iter_free(&iter);

    struct json_line line = {0};
    verify(!memchr(text.data, '\n', text.size - 1));
    verify(json_line_read(&line, (struct str){(char *)text.data, (int32_t)text.size - 1}, 0, &error));
    verify(line.partition == 7);
    encode(&line.record, &copy);
    verify(copy.size == batch.size);
    verify(memcmp(copy.data, batch.data, batch.size) == 0);

    json_line_free(&line);
    buf_free(&batch);
    buf_free(&text);
    buf_free(&copy);
}

static void check_printable(const struct buf *error)
{
    verify(error->size > 0);
    for (size_t pos = 0; pos < error->size;) {
        int32_t size = printable_size((struct str){(char *)error->data + pos, (int32_t)(error->size - pos)});
        verify(size > 0);
        pos += (size_t)size;
    }
}

void fuzz_json_line(const uint8_t *data, size_t size)
{
    struct str text = {size ? (const char *)data : "", (int32_t)size};
    struct json_line line = {0};
    struct buf error = {0};
    if (json_line_read(&line, text, 1, &error))
        check_copy(&line.record);
    else
        check_printable(&error);
    json_line_free(&line);
    buf_free(&error);

    /* Any bytes can also be the contents of a record. */
    struct bytes bytes = {(const uint8_t *)text.data, text.size};
    const struct record_header header = {text, bytes};
    check_copy(&(struct record_data){.key = bytes, .value = bytes, .headers = &header, .header_count = 1});
}
