/* logs.c - from a plan to a broker's logs; see plan.h. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/drill.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/services/restore/restore_shares.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "storage/log_dir.h"
#include "storage/partition_metadata.h"

#include <stdio.h>

enum { SEGMENT_BYTES = 64 << 20, BATCH_BYTES = 256 * 1024, OFFSET_VALUE_VERSION = 4 };

struct target {
    struct disk *disk;
    const char *path;
    int64_t bytes; /* Of the partitions that it has got so far. */
    VEC(struct checkpoint_entry) starts, ends;
};

struct local_log {
    struct target *target;
    const struct topic *topic;
    int32_t index;
    const char *path;
    bool resumes; /* What an interrupted restore has written of it is kept. */
    struct plog *log;
    enum err removal;
};

static void remove_file(void *context, const char *name)
{
    struct local_log *local = context;
    struct disk *disk = local->target->disk;
    char path[SEGMENT_PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", local->path, name);
    if (!local->removal)
        local->removal = disk->ops->remove(disk, path);
}

/* Without a recovery point, each batch that is kept is checked. */
static enum err open_directory(struct local_log *local, const struct plog_config *config)
{
    static const struct logger silent;
    struct disk *disk = local->target->disk;

    enum err err = disk->ops->make_dir(disk, local->path);
    if (!err && !local->resumes)
        err = disk->ops->list(disk, local->path, remove_file, local);
    if (!err)
        err = local->removal ? local->removal : partition_metadata_write(disk, local->path, local->topic->id);
    if (!err)
        err = plog_open(
            &(struct plog_how){.disk = disk, .logger = &silent, .dir = local->path, .config = config},
            &local->log);
    return err;
}

/* local->log stays NULL if this node has no such replica. */
static bool open_log(struct restore *restore, struct local_log *local)
{
    const struct meta_partition *partition = topic_partition(local->topic, local->index);
    if (!partition || !ids_has(&partition->replicas, restore->node_id) || !topic_has_valid_name(local->topic))
        return true;
    const struct plog_config config = {
        .segment_bytes = SEGMENT_BYTES,
        .segment_ms = INT64_MAX,
        .index_interval_bytes = 4096,
        .segment_index_bytes = 10 << 20,
        .retention_ms = -1,
        .retention_bytes = -1,
        .promoted_epoch =
            image_mirrored_topic(restore->plan.metadata.image, str_of(local->topic->name)).promoted_epoch};
    local->path =
        arena_printf(&restore->arena, "%s/%s-%d", local->target->path, local->topic->name, local->index).data;

    enum err err = open_directory(local, &config);
    if (err && local->resumes) {
        mark_reached("backup", "a restore cannot resume a log and copies it again");
        local->resumes = false;
        err = open_directory(local, &config);
    }
    return restore_check_write(restore, err, local->path);
}

static bool close_log(struct restore *restore, struct local_log *local, enum err err)
{
    struct plog *log = local->log;
    for (size_t i = 0; !err && i < log->garbage.count; i++)
        local->target->disk->ops->remove(local->target->disk, log->garbage.items[i]);
    err = err ? err : plog_save(log);
    err = err ? err : plog_flush_now(log, true);
    vec_push(&local->target->ends,
             ((struct checkpoint_entry){local->topic->name, local->index, log->end_offset, UUID_ZERO}));
    vec_push(&local->target->starts, ((struct checkpoint_entry){local->topic->name, local->index,
                                                                log->start_offset, local->topic->id}));
    plog_close(log);
    return restore_check_write(restore, err, local->path);
}

static bool is_copied_whole(const struct image *image, const struct topic *topic, int32_t index)
{
    return topic && (image_is_backed_up(image, str_of(topic->name)) ||
                     image_backup_state(image, str_of(topic->name), index).version);
}

/* After a gap, the local log alone does not show which transactions have to be aborted. */
static bool has_gap(const struct checkpoint_partition *entries, size_t count)
{
    for (size_t i = 1; i < count; i++)
        if (entries[i].state.first_base > entries[i - 1].state.head.end)
            return true;
    return false;
}

/* The `count` entries are of one partition. */
static bool write_tail(struct restore *restore, struct target *target,
                       const struct checkpoint_partition *entry, size_t count)
{
    const struct restore_plan *plan = &restore->plan;
    struct local_log local = {.target = target,
                              .topic = image_topic_by_id(plan->metadata.image, entry->topic_id),
                              .index = entry->index};
    bool is_whole = is_copied_whole(plan->metadata.image, local.topic, entry->index);
    local.resumes = is_whole && !has_gap(entry, count);

    bool good = open_log(restore, &local);
    if (!good || !local.log)
        return good;
    struct tier_place place = {.topic_id = entry->topic_id, .index = entry->index};
    struct tier_tail tail = {
        .kept = image_tier_state(plan->metadata.image, str_of(local.topic->name), entry->index),
        .cut_ms = plan->cut_ms,
        .leader_epoch = plan->leader_epoch,
        .committing = plan->committing,
        .is_backup = is_whole,
        .end = plan->ends.count ? &plan->ends.items[entry - plan->locals.partitions.items] : NULL};
    struct tier_access access;
    tier_place_cluster(&place, image_store_cluster_id(plan->metadata.image));
    tier_access_init(&access, restore->store, &place, &entry->state);
    for (size_t i = 1; i < count && !has_bug(BUG_ONE_RUN_COPIED); i++) {
        vec_push(&tail.later, entry[i].state);
        restore->tail_bytes += tier_size(&entry[i].state);
    }
    enum err err = tier_copy_tail(&access, &tail, local.log);
    vec_free(&tail.later);
    if (err != ERR_MISSING && tier_is_loss(err) && !tail.local_fault)
        restore_note_damage(restore, &access);
    if (err == ERR_MISSING && !tail.local_fault)
        buf_printf(&access.why, "; if the original cluster has deleted it since, begin again with --new");
    good = !err || tail.local_fault || restore_store_failed(restore, err, &access.why);
    tier_access_free(&access);
    restore->tail_count++;
    restore->tail_bytes += tier_size(&entry->state);
    restore->aborted += tail.aborted;
    return close_log(restore, &local, tail.local_fault ? err : OK) && good;
}

static void add_offset(const struct restore_plan *plan, const struct checkpoint_offset *offset,
                       struct batch_writer *batch)
{
    const struct topic *topic = image_topic_by_id(plan->metadata.image, offset->topic_id);
    struct buf key = {0}, value = {0};
    if (!topic)
        return;
    buf_put_u16(&key, (uint16_t)offset_commit_key_message.max_version);
    wire_encode(&offset_commit_key_message, offset_commit_key_message.max_version,
                &(struct offset_commit_key){offset->group, str_of(topic->name), offset->index}, &key, NULL);
    buf_put_u16(&value, OFFSET_VALUE_VERSION);
    /* The group has no members, so offsets.retention.minutes counts from this commit time. */
    wire_encode(&offset_commit_value_message, OFFSET_VALUE_VERSION,
                &(struct offset_commit_value){.offset = offset->offset,
                                              .leader_epoch = -1,
                                              .metadata = offset->metadata,
                                              .commit_timestamp = plan->made_ms,
                                              .expire_timestamp = -1,
                                              .topic_id = topic->id},
                &value, NULL);
    batch_add(batch, &(struct record_data){.timestamp = restore_plan_begin_ms(plan),
                                           .key = {key.data, (int32_t)key.size},
                                           .value = {value.data, (int32_t)value.size}});
    buf_free(&key);
    buf_free(&value);
}

static enum err append_batch(const struct restore_plan *plan, struct batch_writer *batch, struct plog *log)
{
    struct batch_meta meta = BATCH_META_NONE;
    struct buf bytes = {0};

    meta.base_offset = log->end_offset;
    meta.leader_epoch = plan->leader_epoch;
    batch_finish(batch, &meta, &bytes);
    enum err err = plog_append(log, bytes.data, bytes.size, 0);
    buf_free(&bytes);
    return err;
}

struct record_appender {
    const struct restore_plan *plan;
    struct plog *log;
    struct batch_writer batch;
    enum err err;
};

static void append_record(void *context, const struct buf *key, const struct buf *value)
{
    struct record_appender *self = context;
    if (self->err)
        return;

    batch_add(&self->batch, &(struct record_data){.timestamp = restore_plan_begin_ms(self->plan),
                                                  .key = {key->data, (int32_t)key->size},
                                                  .value = {value->data, (int32_t)value->size}});
    if (self->batch.records.size >= BATCH_BYTES)
        self->err = append_batch(self->plan, &self->batch, self->log);
}

static enum err finish_records(struct record_appender *self)
{
    if (!self->err && self->batch.count > 0)
        self->err = append_batch(self->plan, &self->batch, self->log);

    buf_free(&self->batch.records);
    return self->err;
}

static bool write_shares(struct restore *restore, struct target *target,
                         const struct checkpoint_groups *shares)
{
    const struct restore_plan *plan = &restore->plan;
    struct local_log local = {.target = target,
                              .topic = image_topic(plan->metadata.image, STR(SHARE_STATE_TOPIC)),
                              .index = shares->index};
    bool good = open_log(restore, &local);
    if (!good || !local.log)
        return good;

    struct record_appender appender = {.plan = plan, .log = local.log};
    restore_shares_put_states(plan, shares, (struct share_records){append_record, &appender});
    return close_log(restore, &local, finish_records(&appender));
}

static bool write_groups(struct restore *restore, struct target *target,
                         const struct checkpoint_groups *groups)
{
    const struct restore_plan *plan = &restore->plan;
    struct local_log local = {.target = target,
                              .topic = image_topic(plan->metadata.image, STR(OFFSETS_TOPIC)),
                              .index = groups->index};
    struct batch_writer batch = {0};
    enum err err = OK;
    bool good = open_log(restore, &local);
    if (!good || !local.log)
        return good;
    for (size_t i = 0; !err && i < groups->offsets.count; i++) {
        add_offset(plan, &groups->offsets.items[i], &batch);
        if (batch.count == 0 || (batch.records.size < BATCH_BYTES && i + 1 < groups->offsets.count))
            continue;
        err = append_batch(plan, &batch, local.log);
    }
    buf_free(&batch.records);

    struct record_appender appender = {.plan = plan, .log = local.log, .err = err};
    restore_shares_put_groups(plan, groups->index, (struct share_records){append_record, &appender});
    return close_log(restore, &local, finish_records(&appender));
}

static bool write_schemas(struct restore *restore, struct target *target)
{
    const struct restore_plan *plan = &restore->plan;
    struct local_log local = {.target = target,
                              .topic = image_topic_by_id(plan->metadata.image, plan->schemas.schemas_topic)};
    struct cursor in = plan->schemas.schemas;
    struct batch_writer batch = {0};
    struct str key, value;
    enum err err = OK;

    bool good = open_log(restore, &local);
    if (!good || !local.log)
        return good;

    while (!err && checkpoint_next_schema_record(&in, &key, &value)) {
        batch_add(&batch, &(struct record_data){.timestamp = restore_plan_begin_ms(plan),
                                                .key = {(const uint8_t *)key.data, key.size},
                                                .value = {(const uint8_t *)value.data, value.size}});
        if (batch.records.size >= BATCH_BYTES || !cursor_left(&in))
            err = append_batch(plan, &batch, local.log);
    }
    buf_free(&batch.records);
    return close_log(restore, &local, err);
}

static size_t count_entries(const struct tier_checkpoint *locals, size_t first)
{
    const struct checkpoint_partition *entries = &locals->partitions.items[first];
    size_t count = 1;
    while (first + count < locals->partitions.count && entries[count].index == entries->index &&
           uuid_eq(entries[count].topic_id, entries->topic_id))
        count++;
    return count;
}

static bool write_offsets_files(struct restore *restore, const struct target *target)
{
    struct log_dir dir = {.disk = target->disk, .path = mem_copy_str(str_of(target->path))};
    const struct meta_broker *broker = image_broker(restore->plan.metadata.image, restore->node_id);
    enum err err = log_dir_checkpoint(&dir, CHECKPOINT_RECOVERY, target->ends.items, target->ends.count);
    if (!err)
        err = log_dir_checkpoint(&dir, CHECKPOINT_WATERMARK, target->ends.items, target->ends.count);
    if (!err)
        err = log_dir_checkpoint(&dir, CHECKPOINT_START, target->starts.items, target->starts.count);
    if (!err)
        err = log_dir_mark_clean(&dir, broker->epoch);
    mem_free(dir.path);
    return restore_check_write(restore, err, target->path);
}

/* Each partition goes where the fewest bytes are. Among small ones, their number decides. */
static bool write_tails(struct restore *restore, struct target *targets, size_t count)
{
    enum { PARTITION_BYTES = 1 << 20 };
    const struct tier_checkpoint *locals = &restore->plan.locals;
    bool good = true;

    for (size_t i = 0; good && i < locals->partitions.count; i += count_entries(locals, i)) {
        struct target *emptiest = targets;
        for (struct target *other = targets; other < targets + count; other++)
            emptiest = other->bytes < emptiest->bytes ? other : emptiest;

        int64_t before = restore->tail_bytes + restore->tail_count * PARTITION_BYTES;
        good = write_tail(restore, emptiest, &locals->partitions.items[i], count_entries(locals, i));
        emptiest->bytes += restore->tail_bytes + restore->tail_count * PARTITION_BYTES - before;
    }
    return good;
}

bool restore_logs_write(struct restore *restore, struct disk *disk, const char *const *dirs, size_t count)
{
    const struct tier_checkpoint *locals = &restore->plan.locals;
    struct target *targets = arena_alloc(&restore->arena, count * sizeof *targets);
    verify(count > 0);
    for (size_t i = 0; i < count; i++)
        targets[i] = (struct target){.disk = disk, .path = dirs[i]};

    bool good = write_tails(restore, targets, count);
    for (size_t i = 0; good && i < locals->groups.count; i++)
        good = write_groups(restore, &targets[i % count], &locals->groups.items[i]);
    for (size_t i = 0; good && i < locals->shares.count; i++)
        good = write_shares(restore, &targets[i % count], &locals->shares.items[i]);
    if (good && restore->plan.schemas.kind == CHECKPOINT_SCHEMAS)
        good = write_schemas(restore, &targets[0]);

    for (size_t i = 0; i < count; i++) {
        good = good && write_offsets_files(restore, &targets[i]);
        vec_free(&targets[i].starts);
        vec_free(&targets[i].ends);
    }
    return good;
}
