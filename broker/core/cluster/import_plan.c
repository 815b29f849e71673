/* import_plan.c - see import_plan.h. */
#include "broker/core/cluster/import_plan.h"

#include "broker/core/cluster/replay.h"
#include "broker/core/cluster/snapshot_writer.h"
#include "protocol/record_iter.h"

#define PLAN_MAGIC "cairn import plan"

enum { PLAN_VERSION = 1, BATCH_BYTES = 512 * 1024 };

static void put_record(void *context, const struct meta_record *record)
{
    struct snapshot_writer *writer = context;
    struct buf value = {0};
    meta_encode(record, &value);
    snapshot_add(writer, (struct bytes){NULL, -1}, &value);
    if (writer->batch.records.size > BATCH_BYTES)
        snapshot_end_batch(writer, 0);
}

static void take_voters(struct import_plan *plan, const struct voters_record *voters)
{
    plan->voter_count = 0;
    for (int32_t i = 0; i < voters->voters.count && i < QUORUM_SERVERS_MAX; i++)
        if (!import_plan_has_voter(plan, voters->voters.items[i].voter_id))
            plan->voters[plan->voter_count++] = voters->voters.items[i].voter_id;
}

void import_plan_make(struct import_plan *plan, int32_t node_id, struct kafka_metadata *metadata,
                      const struct voters_record *voters, struct findings *findings)
{
    verify(metadata->image->cluster_id != NULL);
    verify(voters->voters.count > 0);
    *plan = (struct import_plan){.node_id = node_id,
                                 .offset = metadata->image->next_offset,
                                 .epoch = metadata->image->epoch,
                                 .quorum_epoch = metadata->quorum_epoch,
                                 .image = metadata->image,
                                 .findings.differences = findings->differences};
    metadata->image = NULL;
    findings->differences = (finding_list){0};
    take_voters(plan, voters);

    struct snapshot_writer writer = {
        .out = &plan->snapshot, .timestamp_ms = metadata->timestamp, .epoch = plan->epoch};
    snapshot_begin(&writer);
    snapshot_add_control(&writer, CONTROL_VOTERS, &voters_record_message, voters);
    snapshot_end_batch(&writer, BATCH_CONTROL);
    image_each_record(plan->image, put_record, &writer);
    snapshot_end(&writer);
}

void import_plan_free(struct import_plan *plan)
{
    image_free(plan->image);
    findings_free(&plan->findings);
    buf_free(&plan->snapshot);
    *plan = (struct import_plan){0};
}

void import_plan_encode(const struct import_plan *plan, struct buf *out)
{
    struct snapshot_writer writer = {.out = out};
    struct buf value = {0};
    buf_put_u32(&value, PLAN_VERSION);
    buf_put_u32(&value, (uint32_t)plan->node_id);
    buf_put_u64(&value, (uint64_t)plan->offset);
    buf_put_u32(&value, (uint32_t)plan->epoch);
    buf_put_u32(&value, (uint32_t)plan->quorum_epoch);
    buf_put_u64(&value, plan->snapshot.size);
    snapshot_add(&writer, (struct bytes){(const uint8_t *)PLAN_MAGIC, sizeof PLAN_MAGIC - 1}, &value);
    for (size_t i = 0; i < plan->findings.differences.count; i++) {
        buf_printf(&value, "%s", plan->findings.differences.items[i]);
        snapshot_add(&writer, (struct bytes){NULL, -1}, &value);
    }
    snapshot_end_batch(&writer, 0);
    buf_free(&writer.batch.records);
    buf_put(out, plan->snapshot.data, plan->snapshot.size);
}

static struct cursor value_of(const struct record *record)
{
    return cursor_of(record->value.data, record->value.size > 0 ? (size_t)record->value.size : 0);
}

static enum err decode_header(struct import_plan *plan, const struct record_batch *batch,
                              size_t snapshot_size)
{
    struct record_iter iter;
    struct record record;
    enum err err = ERR_CORRUPT;
    if (!record_iter_init(&iter, batch, BATCH_UNPACKED_MAX) && record_next(&iter, &record) &&
        str_is((struct str){(const char *)record.key.data, record.key.size}, PLAN_MAGIC)) {
        struct cursor in = value_of(&record);
        uint32_t version = cursor_u32(&in);
        plan->node_id = (int32_t)cursor_u32(&in);
        plan->offset = (int64_t)cursor_u64(&in);
        plan->epoch = (int32_t)cursor_u32(&in);
        plan->quorum_epoch = (int32_t)cursor_u32(&in);
        bool good = cursor_u64(&in) == snapshot_size && !in.bad && plan->offset >= 0 && plan->epoch >= 0 &&
                    plan->quorum_epoch >= plan->epoch && plan->quorum_epoch < INT32_MAX;
        err = version != PLAN_VERSION ? ERR_UNSUPPORTED : good ? OK : ERR_CORRUPT;
    }
    while (!err && record_next(&iter, &record))
        if (record.value.size > 0)
            findings_differ(&plan->findings, "%.*s", record.value.size, (const char *)record.value.data);
    record_iter_free(&iter);
    return err;
}

static void decode_voters(struct import_plan *plan, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    struct arena arena = {0};
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record)) {
        struct cursor in = value_of(&record);
        void *voters;
        if (record.key.size == 4 && get_be16(record.key.data + 2) == CONTROL_VOTERS &&
            !wire_decode(&voters_record_message, 0, &in, &arena, &voters))
            take_voters(plan, voters);
    }
    record_iter_free(&iter);
    arena_free(&arena);
}

enum err import_plan_decode(struct import_plan *plan, const struct buf *file)
{
    struct record_batch batch = {0};
    enum err err = OK;
    *plan = (struct import_plan){.image = image_new()};
    for (size_t at = 0; !err && at < file->size; at += (size_t)batch.size) {
        if (batch_view(file->data + at, file->size - at, &batch) || !batch_crc_ok(&batch))
            return ERR_CORRUPT;
        if (at == 0) {
            buf_put(&plan->snapshot, file->data + batch.size, file->size - (size_t)batch.size);
            err = decode_header(plan, &batch, plan->snapshot.size);
        } else if (batch.attributes & BATCH_CONTROL) {
            decode_voters(plan, &batch);
        } else {
            err = quorum_replay(plan->image, &batch, NULL, NULL);
        }
    }
    return !err && (!plan->image->cluster_id || plan->voter_count == 0) ? ERR_CORRUPT : err;
}

bool import_plan_has_voter(const struct import_plan *plan, int32_t id)
{
    for (int32_t i = 0; i < plan->voter_count; i++)
        if (plan->voters[i] == id)
            return true;
    return false;
}

bool import_plan_is_newer(const struct import_plan *plan, const struct import_plan *other)
{
    return plan->epoch != other->epoch     ? plan->epoch > other->epoch
           : plan->offset != other->offset ? plan->offset > other->offset
                                           : plan->node_id < other->node_id;
}
