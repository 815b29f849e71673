/*
 * restore_target.c - the node's directories; see restore.h.
 *
 * A directory is written to only if it is empty, or if its marker (cluster/restored.h) shows that a restore
 * filled it and no node has run on it since. The marker is also the lock against a second restore.
 */
#define _GNU_SOURCE
#include "broker/cli/restore/restore.h"
#include "broker/cli/restore/restore_shares.h"
#include "broker/cluster/restored.h"
#include "broker/metadata/mirrors.h"
#include "broker/metadata/restored_brokers.h"
#include "broker/shell/shell.h"
#include "storage/log_dir.h"
#include "storage/partition_metadata.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

enum { SEGMENT_BYTES = 64 << 20, BATCH_BYTES = 256 * 1024, OFFSET_VALUE_VERSION = 4 };

struct target {
    struct import_dir *dir;
    int marker; /* Its descriptor. */
    VEC(struct checkpoint_entry) starts, ends;
};

static const char *join(struct restore *restore, const char *dir, const char *name)
{
    return arena_printf(&restore->node.arena, "%s/%s", dir, name).data;
}

/* ---- checks ---- */

static void add_dir(struct import *node, struct str path, bool has_data, bool has_metadata)
{
    const char *target = import_resolve(&node->arena, arena_str(&node->arena, path).data);
    struct import_dir *dir = NULL;
    for (size_t i = 0; i < node->dirs.count; i++)
        dir = strcmp(node->dirs.items[i].target, target) == 0 ? &node->dirs.items[i] : dir;
    dir = dir ? dir : vec_add(&node->dirs);
    dir->source = dir->target = target;
    dir->has_data |= has_data;
    dir->has_metadata |= has_metadata;
    if (strlen(target) > IMPORT_DIR_MAX)
        findings_refuse(&node->findings, "the path is longer than %d bytes: %s", IMPORT_DIR_MAX, target);
}

static bool is_content(const void *context, const char *name)
{
    (void)context;
    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && strcmp(name, "lost+found") != 0 &&
           strcmp(name, RESTORE_MARKER) != 0 && strcmp(name, ".lock") != 0;
}

static bool check_dir(struct restore *restore, const struct import_dir *dir)
{
    struct import *node = &restore->node;
    struct stat marker;
    bool empty = true;
    DIR *entries = opendir(dir->target);
    if (!entries)
        return errno == ENOENT || import_failed(node, "use the directory", dir->target);
    for (const struct dirent *entry; (entry = readdir(entries));)
        empty &= !is_content(NULL, entry->d_name);
    closedir(entries);
    bool unused = stat(join(restore, dir->target, RESTORE_MARKER), &marker) == 0 &&
                  (marker.st_size == 0 || !import_target_was_started_on(node, dir->target));
    if (!empty && !unused)
        findings_refuse(
            &node->findings,
            "%s is not empty, and a restore never overwrites a node's data. Move its content away, or "
            "name other directories in log.dirs and metadata.log.dir",
            dir->target);
    return empty || unused;
}

bool restore_target_check(struct restore *restore)
{
    struct import *node = &restore->node;
    const char *key = config_given(&node->config, "log.dirs") ? "log.dirs" : "log.dir";
    const char *apart = config_given(&node->config, "metadata.log.dir");
    struct str item;
    for (const char *at = config_text(&node->config, key); list_next(&at, &item);)
        add_dir(node, item, true, !apart && node->dirs.count == 0);
    if (node->dirs.count == 0)
        findings_refuse(&node->findings, "%s names no directory", key);
    if (apart)
        add_dir(node, str_of(apart), false, true);
    /* A dry run shows what the store has, also on a node that is running. */
    for (size_t i = 0; !node->dry_run && i < node->dirs.count && !node->findings.refusals.count; i++)
        if (import_source_check_lock(node, &node->dirs.items[i]))
            check_dir(restore, &node->dirs.items[i]);
    return node->findings.refusals.count == 0;
}

/* ---- the directories ---- */

static bool report(struct restore *restore, enum err err, const char *path)
{
    if (err)
        findings_refuse(&restore->node.findings, "cannot write %s: %s. Fix that, then run the restore again",
                        path, err_text(err));
    return !err;
}

/* Until the end the marker is empty, and no node starts on the directory. */
static bool claim(struct restore *restore, struct target *target)
{
    struct import *node = &restore->node;
    const char *dir = target->dir->target, *path = join(restore, dir, RESTORE_MARKER);
    if (shell_disk.ops->make_dir(&shell_disk, dir))
        return import_failed(node, "create", dir);
    if (!import_source_check_lock(node, target->dir) || !check_dir(restore, target->dir))
        return false;
    target->marker = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    if (target->marker >= 0 && flock(target->marker, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        findings_refuse(&node->findings, "another restore is writing to %s. Wait for it to end", dir);
        return false;
    }
    if (target->marker < 0 || ftruncate(target->marker, 0) != 0 || fsync(target->marker) != 0)
        return import_failed(node, "write", path);
    return report(restore, plog_sync_parent(&shell_disk, path), dir) &&
           import_remove_entries(node, dir, is_content, NULL);
}

/* The quorum knows a voter by the directory of its metadata. */
static void choose_id(const struct restore *restore, struct import_dir *dir, size_t number)
{
    dir->id =
        restored_directory_id(restore->plan.generation, restore->node.node_id, number, dir->has_metadata);
}

static bool write_offsets_files(struct restore *restore, const struct target *target)
{
    struct log_dir dir = {.disk = &shell_disk, .path = mem_copy_str(str_of(target->dir->target))};
    const struct meta_broker *broker = image_broker(restore->plan.metadata.image, restore->node.node_id);
    enum err err =
        log_dir_checkpoint(&dir, CHECKPOINT_RECOVERY, target->ends.items, target->ends.count, true);
    if (!err)
        err = log_dir_checkpoint(&dir, CHECKPOINT_WATERMARK, target->ends.items, target->ends.count, true);
    if (!err)
        err = log_dir_checkpoint(&dir, CHECKPOINT_START, target->starts.items, target->starts.count, true);
    if (!err)
        err = log_dir_mark_clean(&dir, broker->epoch);
    mem_free(dir.path);
    return report(restore, err, target->dir->target);
}

static bool write_directory_list(struct restore *restore, const struct target *target)
{
    const char *path = join(restore, target->dir->target, RESTORE_DIRECTORIES);
    struct buf text = {0};

    buf_printf(&text, "%zu\n", restore->node.dirs.count);
    for (size_t i = 0; i < restore->node.dirs.count; i++)
        buf_printf(&text, "%s\n", restore->node.dirs.items[i].target);

    enum err err = plog_write_file(&shell_disk, path, text.data, text.size, NULL);
    buf_free(&text);
    return report(restore, err, path);
}

static bool finish(struct restore *restore, const struct target *target)
{
    char text[NUMBER_TEXT];
    int size = snprintf(text, sizeof text, "%016llx\n", (unsigned long long)restore->plan.generation);
    return (syncfs(target->marker) == 0 && pwrite(target->marker, text, (size_t)size, 0) == size &&
            fsync(target->marker) == 0) ||
           import_failed(&restore->node, "write", join(restore, target->dir->target, RESTORE_MARKER));
}

/* ---- the logs ---- */

struct local_log {
    struct target *target;
    const struct topic *topic;
    int32_t index;
    const char *path;
    struct plog *log;
};

/* local->log stays NULL if this node has no such replica. */
static bool open_log(struct restore *restore, struct local_log *local)
{
    static const struct logger silent;
    const struct meta_partition *partition = topic_partition(local->topic, local->index);
    if (!partition || !ids_has(&partition->replicas, restore->node.node_id) ||
        topic_name_fault(str_of(local->topic->name)))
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
    local->path = arena_printf(&restore->node.arena, "%s/%s-%d", local->target->dir->target,
                               local->topic->name, local->index)
                      .data;
    enum err err = shell_disk.ops->make_dir(&shell_disk, local->path);
    if (!err)
        err = partition_metadata_write(&shell_disk, local->path, local->topic->id);
    if (!err)
        err = plog_open(
            &(struct plog_how){.disk = &shell_disk, .logger = &silent, .dir = local->path, .config = &config},
            &local->log);
    return report(restore, err, local->path);
}

static bool close_log(struct restore *restore, struct local_log *local, enum err err)
{
    struct plog *log = local->log;
    for (size_t i = 0; !err && i < log->garbage.count; i++)
        shell_disk.ops->remove(&shell_disk, log->garbage.items[i]);
    err = err ? err : plog_save(log);
    err = err ? err : plog_flush_now(log, true);
    vec_push(&local->target->ends,
             ((struct checkpoint_entry){local->topic->name, local->index, log->end_offset}));
    vec_push(&local->target->starts,
             ((struct checkpoint_entry){local->topic->name, local->index, log->start_offset}));
    plog_close(log);
    return report(restore, err, local->path);
}

/* The `count` entries are of one partition. */
static bool write_tail(struct restore *restore, struct target *target,
                       const struct checkpoint_partition *entry, size_t count)
{
    const struct restore_plan *plan = &restore->plan;
    struct local_log local = {.target = target,
                              .topic = image_topic_by_id(plan->metadata.image, entry->topic_id),
                              .index = entry->index};
    bool good = open_log(restore, &local);
    if (!good || !local.log)
        return good;
    struct tier_place place = {.topic_id = entry->topic_id, .index = entry->index};
    struct tier_tail tail = {
        .kept = image_tier_state(plan->metadata.image, str_of(local.topic->name), entry->index),
        .cut_ms = plan->cut_ms,
        .leader_epoch = plan->leader_epoch,
        .committing = plan->committing,
        .is_backup = image_is_backed_up(plan->metadata.image, str_of(local.topic->name))};
    struct tier_access access;
    tier_place_cluster(&place, plan->metadata.image->cluster_id);
    tier_access_init(&access, restore->store, &place, &entry->state);
    for (size_t i = 1; i < count; i++) {
        vec_push(&tail.later, entry[i].state);
        restore->tail_bytes += tier_size(&entry[i].state);
    }
    enum err err = tier_copy_tail(&access, &tail, local.log);
    vec_free(&tail.later);
    if (err != ERR_MISSING && tier_is_loss(err) && !tail.local_fault)
        buf_printf(&access.why, "; to do without that object, move it away and begin again with --new");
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
    batch_add(batch, &(struct record_data){.timestamp = plan->made_ms,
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

    batch_add(&self->batch, &(struct record_data){.timestamp = self->plan->made_ms,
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
        batch_add(&batch, &(struct record_data){.timestamp = plan->made_ms,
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

/* The directories with data come first among the targets. */
static bool write_logs(struct restore *restore, struct target *targets)
{
    const struct tier_checkpoint *locals = &restore->plan.locals;
    size_t count = 0;
    bool good = true;
    for (size_t i = 0; i < restore->node.dirs.count; i++)
        count += targets[i].dir->has_data;
    verify(count > 0);
    for (size_t i = 0; good && i < locals->partitions.count; i += count_entries(locals, i))
        good =
            write_tail(restore, &targets[i % count], &locals->partitions.items[i], count_entries(locals, i));
    for (size_t i = 0; good && i < locals->groups.count; i++)
        good = write_groups(restore, &targets[i % count], &locals->groups.items[i]);
    for (size_t i = 0; good && i < locals->shares.count; i++)
        good = write_shares(restore, &targets[i % count], &locals->shares.items[i]);
    if (good && restore->plan.schemas.kind == CHECKPOINT_SCHEMAS)
        good = write_schemas(restore, &targets[0]);
    for (size_t i = 0; good && i < count; i++)
        good = write_offsets_files(restore, &targets[i]);
    return good;
}

bool restore_target_write(struct restore *restore)
{
    struct import *node = &restore->node;
    size_t count = node->dirs.count;
    struct target *targets = arena_zalloc(&node->arena, count * sizeof *targets);
    bool good = true;
    for (size_t i = 0; i < count; i++) {
        targets[i] = (struct target){.dir = &node->dirs.items[i], .marker = -1};
        choose_id(restore, targets[i].dir, i);
        good = good && claim(restore, &targets[i]);
    }
    good = good && (!node->roles.broker || write_logs(restore, targets)) && restore_plan_mark_used(restore);
    node->cluster_id = restore->plan.metadata.image->cluster_id;
    node->plan = restore->plan.metadata; /* Borrowed. */
    good = good && import_target_complete(node);
    node->plan = (struct import_plan){0};
    for (size_t i = 0; i < count; i++) {
        good = good && write_directory_list(restore, &targets[i]) && finish(restore, &targets[i]);
        if (targets[i].marker >= 0)
            close(targets[i].marker);
        vec_free(&targets[i].starts);
        vec_free(&targets[i].ends);
    }
    return good;
}
