/* skipped.c - see skipped.h. */
#include "broker/services/registry/skipped.h"

#include "broker/services/registry/text.h"

static void forget(struct skipped_records *skipped, struct str key)
{
    struct buf *value = map_remove_str(&skipped->copies, key);
    if (!value)
        return;

    verify(skipped->bytes >= text_size(key) + value->size);
    skipped->bytes -= text_size(key) + value->size;
    buf_free(value);
    mem_free(value);
}

void skipped_note(struct skipped_records *skipped, const struct registry_record *record, bool is_skipped)
{
    if (record->key.size < 0 || (!is_skipped && !skipped->copies.count))
        return;

    struct buf key = {0};
    text_put(&key, "{\"keytype\":\"NOOP\",\"magic\":0,\"skipped\":");
    buf_put_json(&key, record->key);
    text_put(&key, "}");

    /* The record may be a copy, or may replace one that has none yet. */
    forget(skipped, record->key);
    forget(skipped, buf_text(&key));

    if (is_skipped) {
        size_t size = key.size + text_size(record->value);
        struct buf *value = mem_zalloc(sizeof *value);
        if (size <= SKIPPED_RECORD_BYTES_MAX && skipped->bytes + size <= SKIPPED_BYTES_MAX)
            buf_put(value, record->value.data, text_size(record->value));

        map_put_str(&skipped->copies, buf_text(&key), value);
        skipped->bytes += key.size + value->size;
    }
    buf_free(&key);
}

bool skipped_next_copy(const struct skipped_records *skipped, size_t *at, struct registry_record *copy)
{
    const struct buf *value = NULL;
    if (!map_next_key(&skipped->copies, at, &copy->key, (void *)&value))
        return false;

    copy->value = buf_text(value);
    return true;
}

void skipped_free(struct skipped_records *skipped)
{
    struct buf *value = NULL;
    for (size_t at = 0; map_next(&skipped->copies, &at, (void *)&value);) {
        buf_free(value);
        mem_free(value);
    }

    map_free(&skipped->copies);
    skipped->bytes = 0;
}
