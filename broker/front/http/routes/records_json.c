/* records_json.c - see records_json.h. */
#include "broker/front/http/routes/records_json.h"

#include "broker/front/http/json_out.h"
#include "common/crypto.h"
#include "common/utf8.h"

enum { UTF8_SIZE_MAX = 4 };

/* How much of it is shown as text; -1: it is not text. Truncation may have split the last character. */
static int32_t text_size(struct bytes bytes, bool is_truncated)
{
    for (int32_t at = 0, size = 1; at < bytes.size; at += size) {
        uint8_t first = bytes.data[at];
        if ((first < ' ' && first != '\t' && first != '\n' && first != '\r' && first != '\033') ||
            first == 0x7f)
            return -1;
        size = first < 0x80 ? 1 : utf8_size((struct str){(const char *)bytes.data + at, bytes.size - at});
        if (size == 0)
            return is_truncated && at > 0 && bytes.size - at < UTF8_SIZE_MAX ? at : -1;
    }
    return bytes.size;
}

static void put_bytes(struct json_out *out, const char *key, struct bytes bytes, int32_t full_size)
{
    int32_t size = text_size(bytes, bytes.size < full_size);
    if (size >= 0 || bytes.size < 0) {
        json_out_str(out, key, (struct str){(const char *)bytes.data, size});
        return;
    }
    json_out_object(out, key);
    json_out_key(out, STR("base64"));
    buf_put_u8(&out->text, '"');
    buf_put_base64(&out->text, bytes.data, (size_t)bytes.size);
    buf_put_u8(&out->text, '"');
    json_out_end(out);
}

static void put_full_size(struct json_out *out, const char *key, int32_t shown, int32_t full)
{
    if (shown < full)
        json_out_int(out, key, full);
}

void records_json_put(struct buf *out, int32_t partition, const struct search_records_response_record *record,
                      bool decodes)
{
    struct json_out json = {.text = *out};
    json_out_object(&json, NULL);
    json_out_int(&json, "partition", partition);
    json_out_int(&json, "offset", record->offset);
    json_out_count(&json, "timestamp", record->timestamp);
    put_bytes(&json, "key", record->key, record->key_size);
    put_full_size(&json, "keySize", record->key.size, record->key_size);
    put_bytes(&json, "value", record->value, record->value_size);
    put_full_size(&json, "valueSize", record->value.size, record->value_size);
    json_out_array(&json, "headers");
    for (int32_t i = 0; i < record->headers.count; i++) {
        const struct search_records_response_header *header = &record->headers.items[i];
        json_out_object(&json, NULL);
        json_out_str(&json, "name", (struct str){(const char *)header->name.data, header->name.size});
        put_full_size(&json, "nameSize", header->name.size, header->name_size);
        put_bytes(&json, "value", header->value, header->value_size);
        put_full_size(&json, "valueSize", header->value.size, header->value_size);
        json_out_end(&json);
    }
    json_out_end(&json);
    put_full_size(&json, "headerCount", record->headers.count, record->header_count);
    if (decodes)
        records_decoded_put(&json, record);
    json_out_end(&json);
    *out = json.text;
}
