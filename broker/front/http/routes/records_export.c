/*
 * records_export.c - see records_export.h.
 *
 * The line is a string, so that it passes unchanged through a client which reads numbers as doubles.
 */
#include "broker/front/http/routes/records_export.h"

#include "broker/front/http/json_out.h"
#include "broker/front/operations/record_line.h"

static bool is_whole(const struct search_records_response_record *record)
{
    for (int32_t i = 0; i < record->headers.count; i++) {
        const struct search_records_response_header *header = &record->headers.items[i];
        if (header->name.size < header->name_size || header->value.size < header->value_size)
            return false;
    }

    return record->key.size >= record->key_size && record->value.size >= record->value_size &&
           record->headers.count >= record->header_count;
}

void records_export_put(struct buf *out, struct str topic, int32_t partition,
                        const struct search_records_response_record *record,
                        const struct decoded_field *decoded)
{
    struct buf line = {0};
    if (is_whole(record)) {
        record_line_begin(&line, &(struct record_line){.topic = topic,
                                                       .partition = partition,
                                                       .offset = record->offset,
                                                       .timestamp = record->timestamp,
                                                       .key = record->key,
                                                       .value = record->value});
        for (int32_t i = 0; i < record->headers.count; i++) {
            const struct search_records_response_header *header = &record->headers.items[i];
            record_line_add_header(&line, (struct record_line_header){header->name, header->value});
        }
        record_line_end(&line);
    }

    if (line.size && decoded) {
        record_line_add_decoded(&line, "key", decoded[0].outcome, &decoded[0].result);
        record_line_add_decoded(&line, "value", decoded[1].outcome, &decoded[1].result);
    }

    struct json_out json = {.text = *out};
    json_out_object(&json, NULL);
    json_out_int(&json, "partition", partition);
    json_out_int(&json, "offset", record->offset);
    json_out_str(&json, "line",
                 line.size ? (struct str){(const char *)line.data, (int32_t)line.size} : STR_NULL);
    json_out_end(&json);
    *out = json.text;
    buf_free(&line);
}
