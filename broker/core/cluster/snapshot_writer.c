/* snapshot_writer.c - see snapshot_writer.h. */
#include "broker/core/cluster/snapshot_writer.h"

void snapshot_add(struct snapshot_writer *writer, struct bytes key, struct buf *value)
{
    batch_add(&writer->batch, &(struct record_data){.timestamp = writer->timestamp_ms,
                                                    .key = key,
                                                    .value = {value->data, (int32_t)value->size}});
    buf_free(value);
}

void snapshot_add_control(struct snapshot_writer *writer, enum control_type type,
                          const struct wire_message *message, const void *body)
{
    const uint8_t key[4] = {0, 0, 0, (uint8_t)type};
    struct buf value = {0};
    wire_encode(message, 0, body, &value, NULL);
    snapshot_add(writer, (struct bytes){key, sizeof key}, &value);
}

void snapshot_end_batch(struct snapshot_writer *writer, int16_t attributes)
{
    struct batch_meta meta = BATCH_META_NONE;
    meta.base_offset = writer->next_offset;
    meta.leader_epoch = writer->epoch;
    meta.attributes = attributes;

    writer->next_offset += writer->batch.count;
    if (writer->batch.count > 0)
        batch_finish(&writer->batch, &meta, writer->out);
}

void snapshot_begin(struct snapshot_writer *writer)
{
    snapshot_add_control(
        writer, CONTROL_HEADER, &snapshot_header_record_message,
        &(struct snapshot_header_record){.last_contained_log_timestamp = writer->timestamp_ms});
}

void snapshot_end(struct snapshot_writer *writer)
{
    snapshot_end_batch(writer, 0);
    snapshot_add_control(writer, CONTROL_FOOTER, &snapshot_footer_record_message,
                         &(struct snapshot_footer_record){0});
    snapshot_end_batch(writer, BATCH_CONTROL);
    buf_free(&writer->batch.records);
}
