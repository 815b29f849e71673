/* restore_format.c - a plan as an object of the store; see plan.h. */
#include "broker/base/metadata/tiers.h"
#include "broker/services/restore/plan.h"
#include "common/crc32c.h"
#include "common/cursor.h"

#include <stdlib.h>

enum { PLAN_MAGIC = 0x43524e50 /* "CRNP" */, CRC_BYTES = 4 };
/* Version 5 is an encrypted one: see broker/services/checkpoint/encryption.h. */
enum { PLAN_VERSION = 1, PLAN_VERSION_GAPS = 2, PLAN_VERSION_SCHEMAS = 3, PLAN_VERSION_BACKUPS = 4 };
enum { PLAN_VERSION_TIME = 6 };

void restore_plan_free(struct restore_plan *plan)
{
    import_plan_free(&plan->metadata);
    checkpoint_free(&plan->locals);
    checkpoint_free(&plan->schemas);
    vec_free(&plan->committing);
    vec_free(&plan->ends);
    buf_free(&plan->bytes);
    *plan = (struct restore_plan){0};
}

/* The lowest that can hold it, so that as many versions of Cairn as possible can read it. */
static uint16_t version_of(const struct restore_plan *plan)
{
    if (plan->time.is_set)
        return PLAN_VERSION_TIME;
    if (plan->has_backups)
        return PLAN_VERSION_BACKUPS;
    if (plan->schemas.kind == CHECKPOINT_SCHEMAS)
        return PLAN_VERSION_SCHEMAS;
    return plan->has_gaps ? PLAN_VERSION_GAPS : PLAN_VERSION;
}

static void put_checkpoint(struct buf *out, const struct tier_checkpoint *checkpoint)
{
    size_t start = out->size;

    buf_put_u32(out, 0);
    checkpoint_encode(checkpoint, out);
    put_be32(out->data + start, (uint32_t)(out->size - start - sizeof(uint32_t)));
}

static enum err take_checkpoint(struct cursor *in, struct tier_checkpoint *checkpoint)
{
    size_t size = cursor_u32(in);
    const uint8_t *bytes = cursor_take(in, size);

    return in->bad ? ERR_CORRUPT : checkpoint_decode(bytes, size, checkpoint);
}

static void put_backup_part(struct buf *out, const struct restore_plan *plan)
{
    buf_put_u8(out, plan->is_shut_down);
    buf_put_u32(out, (uint32_t)plan->committing.count);
    for (size_t i = 0; i < plan->committing.count; i++)
        buf_put_u64(out, (uint64_t)plan->committing.items[i]);
    buf_put_u8(out, plan->schemas.kind == CHECKPOINT_SCHEMAS);
}

/* Returns whether schemas follow. */
static bool take_backup_part(struct cursor *in, struct restore_plan *plan)
{
    plan->is_shut_down = cursor_u8(in) != 0;
    for (uint32_t left = cursor_u32(in); left > 0 && !in->bad; left--)
        vec_push(&plan->committing, (int64_t)cursor_u64(in));
    return cursor_u8(in) != 0;
}

static void put_time_part(struct buf *out, const struct restore_plan *plan)
{
    verify(plan->has_backups);
    verify(plan->ends.count == plan->locals.partitions.count);

    buf_put_u64(out, (uint64_t)plan->time.at_ms);
    buf_put_u8(out, plan->time.is_relative);
    buf_put_u64(out, (uint64_t)plan->time.ago_ms);
    buf_put_u8(out, plan->time.restores_access);

    for (size_t i = 0; i < plan->ends.count; i++) {
        buf_put_u64(out, (uint64_t)plan->ends.items[i].late);
        buf_put_u64(out, (uint64_t)plan->ends.items[i].end);
    }
}

static void take_time_part(struct cursor *in, struct restore_plan *plan)
{
    plan->time.is_set = true;
    plan->time.at_ms = (int64_t)(cursor_u64(in) & INT64_MAX);
    plan->time.is_relative = cursor_u8(in) != 0;
    plan->time.ago_ms = (int64_t)(cursor_u64(in) & INT64_MAX);
    plan->time.restores_access = cursor_u8(in) != 0;

    while (plan->ends.count < plan->locals.partitions.count) {
        struct tier_end *end = vec_add(&plan->ends);
        end->late = (int64_t)(cursor_u64(in) & INT64_MAX);
        end->end = (int64_t)(cursor_u64(in) & INT64_MAX);
    }
}

void restore_plan_encode(const struct restore_plan *plan, struct buf *out)
{
    buf_put_u32(out, PLAN_MAGIC);
    buf_put_u16(out, version_of(plan));
    buf_put_u64(out, plan->generation);
    buf_put_u64(out, plan->source_generation);
    buf_put_u64(out, (uint64_t)plan->made_ms);
    buf_put_u64(out, (uint64_t)plan->cut_ms);
    buf_put_u32(out, (uint32_t)plan->leader_epoch);
    put_checkpoint(out, &plan->locals);
    if (plan->has_backups)
        put_backup_part(out, plan);
    if (plan->time.is_set)
        put_time_part(out, plan);
    if (plan->schemas.kind == CHECKPOINT_SCHEMAS)
        put_checkpoint(out, &plan->schemas);
    import_plan_encode(&plan->metadata, out);
    buf_put_u32(out, crc32c(0, out->data, out->size));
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
    plan->has_backups = version == PLAN_VERSION_BACKUPS || version == PLAN_VERSION_TIME;
    if (version < PLAN_VERSION || (version > PLAN_VERSION_BACKUPS && version != PLAN_VERSION_TIME))
        return ERR_UNSUPPORTED;
    plan->generation = cursor_u64(&in);
    plan->source_generation = cursor_u64(&in);
    plan->made_ms = (int64_t)(cursor_u64(&in) & INT64_MAX);
    plan->cut_ms = (int64_t)(cursor_u64(&in) & INT64_MAX);
    plan->leader_epoch = (int32_t)(cursor_u32(&in) & INT32_MAX);
    enum err err = take_checkpoint(&in, &plan->locals);
    bool has_schemas = plan->has_backups ? take_backup_part(&in, plan) : version == PLAN_VERSION_SCHEMAS;
    if (!err && version == PLAN_VERSION_TIME)
        take_time_part(&in, plan);
    if (!err && has_schemas)
        err = take_checkpoint(&in, &plan->schemas);
    struct buf rest = {bytes->data + (in.at - bytes->data), cursor_left(&in), 0};
    return err ? err : import_plan_decode(&plan->metadata, &rest);
}

int64_t restore_plan_begin_ms(const struct restore_plan *plan)
{
    const char *text = image_config(plan->metadata.image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_RESTORED);
    return text ? strtoll(text, NULL, 10) & INT64_MAX : plan->made_ms;
}
