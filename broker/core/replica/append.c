/*
 * append.c - what a leader checks before it takes a batch in, in the order in which Kafka does.
 *
 * The batch is changed only where the leader decides: base offset and epoch, which stand before the
 * checksum; and the timestamps, where the topic stamps or the producer's maximum was a lie. Recompression
 * makes a new batch.
 */
#include "broker/core/replica/replicas.h"

#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "common/bugs.h"

static int16_t refuse(struct append_result *result, int16_t error, const char *reason)
{
    result->reason = reason;
    return error;
}

static int16_t check_batch(const struct partition *partition, const struct record_batch *batch, size_t size,
                           struct append_result *result)
{
    if ((size_t)batch->size != size)
        return refuse(result, KE_INVALID_RECORD,
                      "a produce request must have exactly one record batch per partition");
    if (!batch_crc_ok(batch))
        return refuse(result, KE_CORRUPT_MESSAGE, "the record batch is corrupt: its CRC does not match");
    if (batch->count <= 0 || batch->last_offset_delta != batch->count - 1)
        return refuse(result, KE_INVALID_RECORD,
                      "the record count of the batch does not match its offset range");
    if (batch->base_offset != 0)
        return refuse(result, KE_INVALID_RECORD, "the base offset of a produced batch must be 0");
    if (batch->attributes & BATCH_CONTROL)
        return refuse(result, KE_INVALID_RECORD, "clients cannot write control records");
    if (batch->producer_id >= 0 && (batch->base_sequence < 0 || batch->producer_epoch < 0))
        return refuse(result, KE_INVALID_RECORD,
                      "a batch with a producer id must have a non-negative base sequence and producer epoch");
    if (batch->size > partition->max_message_bytes)
        return refuse(result, KE_MESSAGE_TOO_LARGE, "the batch is larger than max.message.bytes");
    if (batch->size > partition->log->config.segment_bytes)
        return refuse(result, KE_RECORD_LIST_TOO_LARGE, "the batch is larger than segment.bytes");
    return KE_NONE;
}

static int16_t write_batch(struct partition *partition, const struct append_how *how, uint8_t *data,
                           size_t size, struct append_result *result)
{
    struct plog *log = partition->log;
    result->base_offset = log->end_offset;
    batch_stamp(data, log->end_offset, partition->state.leader_epoch);
    enum err err = log_dir_begin_write(partition->dir, size);
    if (!err) {
        err = journaling_append(partition, data, size, how->now_ms);
        log_dir_end_write(partition->dir, size);
    }
    result->disk = err;
    if (err)
        return refuse(result, KE_KAFKA_STORAGE_ERROR, err_text(err));
    isr_on_append(&partition->isr, result->base_offset, how->now_ms);
    if (has_bug(BUG_ACK_AT_WATERMARK) && !how->all && !how->internal)
        result->base_offset = partition->isr.high_watermark;
    result->size = size;
    result->wait_offset = log->end_offset;
    result->start_offset = partition_start_offset(partition);
    return KE_NONE;
}

static int16_t take_reviewed(struct partition *partition, const struct append_how *how, uint8_t *data,
                             const struct review *review, struct append_result *result)
{
    const struct record_batch *batch = review->batch;
    const struct record_report *report = &review->report;
    size_t size = (size_t)batch->size;
    if (report->error) {
        result->bad = report->bad;
        return refuse(result, report->error, report->reason);
    }
    if (review->repacked.size) {
        data = review->repacked.data;
        size = review->repacked.size;
    }
    if (partition->append_time) {
        result->append_time = how->wall_ms;
        batch_set_times(data, how->wall_ms, true);
    } else if (report->max_timestamp != batch->max_timestamp || (batch->attributes & BATCH_APPEND_TIME)) {
        batch_set_times(data, report->max_timestamp, false);
    }
    return write_batch(partition, how, data, size, result);
}

static int16_t take_client_batch(struct partition *partition, const struct append_how *how, uint8_t *data,
                                 const struct record_batch *batch, struct append_result *result)
{
    struct review review;
    if (partition->validation && (!how->review || how->review->validation != partition->validation))
        return refuse(result, KE_NOT_ENOUGH_REPLICAS,
                      "the leader or the topic's schema validation changed while the batch was under way");
    if (how->review)
        return take_reviewed(partition, how, data, how->review, result);
    review_begin(&review, partition, batch, how->wall_ms);
    review_work(&review, BATCH_UNPACKED_MAX);
    int16_t error = take_reviewed(partition, how, data, &review, result);
    review_end(&review);
    return error;
}

static int64_t expired_ms(const struct partition *partition, int64_t wall_ms)
{
    return wall_ms - broker_setting_int(partition->replicas->settings, "producer.id.expiration.ms");
}

/*
 * An unknown producer may begin with any sequence, since what it wrote can have expired here. But its batch
 * may also have overtaken the first one, which another leader has taken or which was refused a moment ago. So
 * it is sent back once (api/data/refusals.c), or the two would change places.
 */
static bool overtakes(const struct partition *partition, const struct record_batch *batch)
{
    return batch->base_sequence != 0 && !producers_find(&partition->log->producers, batch->producer_id);
}

int16_t partition_write(struct partition *partition, const struct append_how *how, uint8_t *data, size_t size,
                        struct append_result *result)
{
    *result =
        (struct append_result){.base_offset = -1, .append_time = -1, .start_offset = -1, .newcomer = -1};
    int16_t error =
        partition->replicas->is_frozen ? KE_NOT_LEADER_OR_FOLLOWER : partition_check_leader(partition, -1);
    if (error)
        return error;
    if (partition->mirror.phase != PHASE_LOCAL && !how->promotes)
        return refuse(result, KE_POLICY_VIOLATION,
                      "the topic is mirrored from another cluster and is read-only until `cairn mirror "
                      "promote`");
    if (partition->registry_managed && !how->internal)
        return refuse(result, KE_POLICY_VIOLATION,
                      "only the built-in schema registry writes this topic while it has "
                      "schema.registry.managed=true");
    if (how->all && !how->internal && partition->stuck)
        return refuse(result, KE_NOT_LEADER_OR_FOLLOWER,
                      "this broker has lost contact with the cluster and may no longer be the leader");
    if (has_bug(BUG_LONE_LEADER_DROPS) && how->all && !how->internal && !isr_suffices(&partition->isr) &&
        plog_cut_end(partition->log, partition->isr.high_watermark))
        return KE_KAFKA_STORAGE_ERROR;
    if (how->all && !isr_suffices(&partition->isr) && !has_bug(BUG_TOO_FEW_TAKE))
        return refuse(result, KE_NOT_ENOUGH_REPLICAS, "the ISR is smaller than min.insync.replicas");
    if (how->internal)
        return write_batch(partition, how, data, size, result);

    struct record_batch batch;
    enum err err = batch_view(data, size, &batch);
    if (err == ERR_UNSUPPORTED)
        return refuse(result, KE_INVALID_RECORD,
                      "only record batches with magic 2 (message format v2) are supported");
    if (err && (batch.base_offset < 0 || batch.last_offset_delta < 0 || batch.count < 0))
        return refuse(result, KE_INVALID_RECORD,
                      "the base offset, last offset delta and record count of a batch must not be negative");
    if (err)
        return refuse(result, KE_CORRUPT_MESSAGE, "the record batch is truncated or malformed");
    error = check_batch(partition, &batch, size, result);
    if (error)
        return error;
    if (batch.producer_id >= 0) {
        const struct producer_batch *duplicate = NULL;
        error = overtakes(partition, &batch)
                    ? KE_OUT_OF_ORDER_SEQUENCE_NUMBER
                    : producers_check(&partition->log->producers, &batch, &duplicate);
        if (tiered_lacks_producers(partition) &&
            (error || producers_lack(&partition->log->producers, &batch)))
            return refuse(result, KE_KAFKA_STORAGE_ERROR,
                          "the producer state is being loaded from the remote store");
        if (error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER)
            producers_doubt(&partition->log->producers, batch.producer_id,
                            expired_ms(partition, how->wall_ms));
        if (error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER && how->in_turn &&
            producers_lack(&partition->log->producers, &batch))
            error = KE_NONE;
        if (error && has_bug(BUG_LOSS_FENCES) && partition->state.recovering)
            return KE_INVALID_PRODUCER_EPOCH;
        if (error)
            return error;
        if (duplicate && !has_bug(BUG_REPEAT_WRITTEN)) { /* It came twice: say where it stands, and wait for
                                                            that like the first time. */
            result->base_offset = duplicate->last_offset - duplicate->offset_delta;
            result->append_time = partition->append_time ? duplicate->timestamp : -1;
            result->start_offset = partition_start_offset(partition);
            result->wait_offset = duplicate->last_offset + 1;
            return KE_NONE;
        }
        if (!producers_find(&partition->log->producers, batch.producer_id))
            result->newcomer = batch.producer_id;
    }
    return take_client_batch(partition, how, data, &batch, result);
}

void partition_written(struct partition *partition, const struct append_result *result)
{
    if (result->disk == ERR_IO || result->disk == ERR_MISSING) /* As when a disk is unmounted. */
        partition_fail_dir(partition, result->disk);
    if (result->disk)
        replicas_complain(partition, result->disk);
    if (!result->size)
        return;
    traffic_count(&partition->traffic->bytes_in, result->size);
    traffic_count(&partition->traffic->records_in, (uint64_t)(result->wait_offset - result->base_offset));
    partition_touch(partition);
    if (partition->loop == CONTROL_LOOP)
        return;

    /* With acks=1 the response can leave before the iteration ends, and ListOffsets must not be behind it. */
    if (partition->role == PARTITION_LEADER && isr_size(&partition->isr) == 1)
        partition_advance(partition);
    partition_publish(partition);
}

int16_t partition_append(struct partition *partition, const struct append_how *how, uint8_t *data,
                         size_t size, struct append_result *result)
{
    int16_t error = partition_write(partition, how, data, size, result);
    partition_written(partition, result);
    return error;
}
