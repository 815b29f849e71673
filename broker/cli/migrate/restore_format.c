/* restore_format.c - a plan as an object of the store; see restore.h. */
#include "broker/cli/migrate/restore.h"
#include "common/crc32c.h"
#include "common/cursor.h"

enum { PLAN_MAGIC = 0x43524e50 /* "CRNP" */, PLAN_VERSION = 1, PLAN_VERSION_GAPS = 2, CRC_BYTES = 4 };

void restore_plan_free(struct restore_plan *plan)
{
    import_plan_free(&plan->metadata);
    checkpoint_free(&plan->locals);
    buf_free(&plan->bytes);
    *plan = (struct restore_plan){0};
}

void restore_plan_encode(const struct restore_plan *plan, struct buf *out)
{
    struct buf locals = {0};
    checkpoint_encode(&plan->locals, &locals);
    buf_put_u32(out, PLAN_MAGIC);
    buf_put_u16(out, plan->has_gaps ? PLAN_VERSION_GAPS : PLAN_VERSION);
    buf_put_u64(out, plan->generation);
    buf_put_u64(out, plan->source_generation);
    buf_put_u64(out, (uint64_t)plan->made_ms);
    buf_put_u64(out, (uint64_t)plan->cut_ms);
    buf_put_u32(out, (uint32_t)plan->leader_epoch);
    buf_put_u32(out, (uint32_t)locals.size);
    buf_put(out, locals.data, locals.size);
    import_plan_encode(&plan->metadata, out);
    buf_put_u32(out, crc32c(0, out->data, out->size));
    buf_free(&locals);
}

enum err restore_plan_decode(struct restore_plan *plan)
{
    const struct buf *bytes = &plan->bytes;
    size_t size = bytes->size - CRC_BYTES;
    if (bytes->size <= CRC_BYTES || crc32c(0, bytes->data, size) != get_be32(bytes->data + size))
        return ERR_CORRUPT;
    struct cursor in = cursor_of(bytes->data, size);
    uint16_t version = cursor_u32(&in) == PLAN_MAGIC ? cursor_u16(&in) : 0;
    plan->has_gaps = version == PLAN_VERSION_GAPS;
    if (version != PLAN_VERSION && !plan->has_gaps)
        return ERR_UNSUPPORTED;
    plan->generation = cursor_u64(&in);
    plan->source_generation = cursor_u64(&in);
    plan->made_ms = (int64_t)(cursor_u64(&in) & INT64_MAX);
    plan->cut_ms = (int64_t)(cursor_u64(&in) & INT64_MAX);
    plan->leader_epoch = (int32_t)(cursor_u32(&in) & INT32_MAX);
    size_t locals_size = cursor_u32(&in);
    const uint8_t *locals = cursor_take(&in, locals_size);
    enum err err = in.bad ? ERR_CORRUPT : checkpoint_decode(locals, locals_size, &plan->locals);
    struct buf rest = {bytes->data + (in.at - bytes->data), cursor_left(&in), 0};
    return err ? err : import_plan_decode(&plan->metadata, &rest);
}
