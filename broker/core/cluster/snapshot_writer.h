/*
 * snapshot_writer.h - writes a whole snapshot of the metadata log into memory, batch by batch. PURE.
 *
 * The caller sets the first three fields. Without snapshot_end(), it also frees `batch.records`.
 */
#ifndef BROKER_CLUSTER_SNAPSHOT_WRITER_H
#define BROKER_CLUSTER_SNAPSHOT_WRITER_H

#include "broker/base/metadata/kraft_records.h"
#include "messages.h"
#include "protocol/record_batch.h"

struct snapshot_writer {
    struct buf *out;
    int64_t timestamp_ms; /* Of every record. */
    int32_t epoch;        /* The leader epoch of every batch. */
    int64_t next_offset;
    struct batch_writer batch;
};

void snapshot_add(struct snapshot_writer *writer, struct bytes key, struct buf *value); /* Frees `value`. */
void snapshot_add_control(struct snapshot_writer *writer, enum control_type type,
                          const struct wire_message *message, const void *body);
void snapshot_end_batch(struct snapshot_writer *writer, int16_t attributes); /* An empty one is left out. */

void snapshot_begin(
    struct snapshot_writer *writer);               /* Adds the header to a control batch, which stays open. */
void snapshot_end(struct snapshot_writer *writer); /* Ends the open data batch, and writes the footer. */

#endif
