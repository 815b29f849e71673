/*
 * records_decoded.c - the member `decoded` of a record of __consumer_offsets; see openapi/records.json. PURE.
 *
 * The key and the value are strings that hold JSON, so that a client which reads numbers as doubles can still
 * show 64-bit hashes and offsets exactly.
 */
#include "broker/front/http/routes/records_json.h"

#include "broker/front/operations/coordinator_records.h"

struct decoding {
    const struct coordinator_record *type;
    struct buf key, value;
    struct buf error; /* It stays empty if the record decodes. */
};

static void decode_value(struct decoding *decoding, const struct search_records_response_record *record)
{
    if (record->value.size < record->value_size) {
        buf_printf(&decoding->error, "only %d of the value's %d bytes were read", record->value.size,
                   record->value_size);
        return;
    }

    const char *name = decoding->type->name;
    enum err err = coordinator_record_print(decoding->type->value, record->value, true, &decoding->value);
    if (err == ERR_UNSUPPORTED)
        buf_printf(&decoding->error, "the value has version %d of %s, which this broker does not know",
                   (int16_t)get_be16(record->value.data), name);
    else if (err)
        buf_printf(&decoding->error, "the value is not a valid value of %s", name);
}

static void decode(struct decoding *decoding, const struct search_records_response_record *record)
{
    if (record->key.size < record->key_size) {
        buf_printf(&decoding->error, "only %d of the key's %d bytes were read", record->key.size,
                   record->key_size);
        return;
    }
    if (record->key.size < 2) {
        buf_printf(&decoding->error, "the key is too short to hold a record type");
        return;
    }

    int16_t type = (int16_t)get_be16(record->key.data);
    decoding->type = coordinator_record_find(coordinator_group_records, type);
    if (!decoding->type)
        buf_printf(&decoding->error, "the key has record type %d, which this broker does not know", type);
    else if (coordinator_record_print(decoding->type->key, record->key, true, &decoding->key))
        buf_printf(&decoding->error, "the key is not a valid key of %s", decoding->type->name);
    else if (record->value.size >= 0)
        decode_value(decoding, record);
}

void records_decoded_put(struct json_out *out, const struct search_records_response_record *record)
{
    struct decoding decoding = {0};
    decode(&decoding, record);

    if (decoding.type && decoding.error.size == 0) {
        json_out_object(out, "decoded");
        json_out_text(out, "type", decoding.type->name);
        json_out_str(out, "key", buf_text(&decoding.key));
        json_out_str(out, "value", record->value.size < 0 ? STR_NULL : buf_text(&decoding.value));
        json_out_end(out);
    } else {
        json_out_str(out, "decodeError", buf_text(&decoding.error));
    }

    buf_free(&decoding.key);
    buf_free(&decoding.value);
    buf_free(&decoding.error);
}
