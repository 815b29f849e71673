/* home.c - the directory of one replica: its log is opened, begun, moved and removed there; see replicas.h.
 */
#include "broker/core/replica/backed_up.h"
#include "broker/core/replica/replicas.h"

#include "broker/base/metadata/registry_topic.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/strays.h"
#include "broker/core/replica/tiered.h"
#include "common/bugs.h"
#include "storage/partition_metadata.h"

#include <stdio.h>

static void path_of(const struct partition *partition, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/%s-%d", partition->dir->path, partition->home, partition->index);
}

struct partition *partition_add(struct replicas *replicas, struct log_dir *dir, struct str topic,
                                struct uuid topic_id, int32_t index)
{
    struct partition *partition = mem_zalloc(sizeof *partition);
    replicas_pause_all(replicas);
    partition->replicas = replicas;
    partition->on_control = str_is(topic, REGISTRY_TOPIC); /* The schema registry reads and appends there. */
    partition->internal = topic_is_internal(topic) || partition->on_control;
    partition->dir = dir;
    partition->topic = mem_copy_text(topic.data, (size_t)topic.size);
    partition->home = mem_copy_text(topic.data, (size_t)topic.size);
    partition->topic_id = topic_id;
    partition->index = index;
    partition->traffic = traffic_join(&replicas->traffics, topic);
    partition->first_number = partition->number = ++replicas->next_number;
    partition->state.leader = -1;
    list_init(&partition->waits);
    list_init(&partition->start_waits);
    list_init(&partition->watches);
    scrubbing_join(partition);
    dir->partition_count++;
    struct partition_key key = {topic_id, index};
    map_put(&replicas->partitions, &key, sizeof key, partition);
    if (replicas->renames.held.count > 0)
        renames_set_home(partition, str_of(renames_choose_home(replicas, topic, topic_id, index).text));
    return partition;
}

/*
 * After a crash, records that were cut for others may be back in their place. What was flushed is what it
 * was; of the rest the leader tells again how much is committed. With the flush marker, all below the
 * checkpoint's high watermark was durable: see partition_safe_watermark().
 */
static int64_t known_watermark(const struct log_dir *dir, const char *name, const struct plog *log,
                               bool has_flush_marker)
{
    int64_t watermark = log_dir_offset(dir, CHECKPOINT_WATERMARK, name, 0);
    if (watermark > log->recovery_point && !has_flush_marker)
        watermark = log->recovery_point;
    if (watermark < log->start_offset)
        watermark = log->start_offset;
    return watermark < log->end_offset ? watermark : log->end_offset;
}

/* Until partition_configure(). */
static const struct plog_config initial_config = {.segment_bytes = 1 << 30,
                                                  .segment_ms = INT64_MAX,
                                                  .index_interval_bytes = 4096,
                                                  .segment_index_bytes = 10 << 20,
                                                  .retention_ms = -1,
                                                  .retention_bytes = -1};

struct plog *replica_open_new_log(struct disk *disk, const char *path)
{
    static const struct logger silent;
    struct plog *log;
    struct plog_how how = {
        .disk = disk, .logger = &silent, .dir = path, .config = &initial_config, .keeps_range = true};
    return plog_open(&how, &log) ? NULL : log;
}

static enum err replay_journals(const struct replicas *replicas, const struct log_dir *dir,
                                struct journal_key key, struct plog *log)
{
    bool is_complete;
    enum err err = journals_replay(replicas, dir, key, log, &is_complete);
    return err || is_complete ? err : flush_marker_remove(dir->disk, log->dir);
}

struct opened_log replica_open_log(const struct replicas *replicas, const struct log_dir *dir,
                                   const struct log_to_open *wanted)
{
    const struct logger *logger = wanted->logger;
    const char *name = wanted->name;
    char path[SEGMENT_PATH_MAX];
    struct plog *log = NULL;
    snprintf(path, sizeof path, "%s/%s", dir->path, name);
    struct plog_how how = {.disk = dir->disk,
                           .logger = logger,
                           .dir = path,
                           .config = &initial_config,
                           .recovery_point = log_dir_offset(dir, CHECKPOINT_RECOVERY, name, 0),
                           .start_offset = log_dir_offset(dir, CHECKPOINT_START, name, 0),
                           .clean = wanted->clean,
                           .keeps_range = true,
                           .lacks_start = log_dir_offset(dir, CHECKPOINT_START, name, -1) < 0};
    if (!how.lacks_start) /* Otherwise all records may have been deleted. */
        how.committed_end = log_dir_offset(dir, CHECKPOINT_WATERMARK, name, 0);
    /* A journaled log's recovery point lags, but the marker vouches for all below the high watermark. */
    if (!wanted->clean && flush_marker_exists(dir->disk, path))
        how.durable_end = journals_durable_end(replicas, wanted->key, how.committed_end);
    if (has_bug(BUG_DAMAGE_CUT))
        how.recovery_point = how.durable_end = 0;
    enum err err = plog_open(&how, &log);
    if (!err)
        log->producers_provisional = true;
    if (!err && !wanted->clean)
        err = replay_journals(replicas, dir, wanted->key, log);

    bool has_flush_marker = !err && flush_marker_exists(dir->disk, path);
    int64_t watermark = err ? 0 : known_watermark(dir, name, log, has_flush_marker);
    if (!err)
        err = plog_find_unreplicated(log, watermark);
    if (err && log)
        plog_close(log);
    if (err) {
        log_event(logger, LOG_ERROR, "replica", "cannot open the log of a partition", "dir=%s error=\"%s\"",
                  path, err_text(err));
        return (struct opened_log){.err = err};
    }
    int64_t compacted = log_dir_offset(dir, CHECKPOINT_CLEANER, name, 0);
    log->clean_offset = compacted <= log->end_offset ? compacted : 0;
    return (struct opened_log){.log = log,
                               .watermark = watermark,
                               .has_flush_marker = has_flush_marker,
                               .old_watermark = log_dir_offset(dir, CHECKPOINT_WATERMARK, name, 0)};
}

enum err partition_take_log(struct partition *partition, struct opened_log opened)
{
    partition->configured = false;
    partition->compact_ms = 0;
    partition->log = opened.log;
    partition->damaged = opened.err == ERR_CORRUPT;
    if (opened.err) {
        partition->waiting = err_may_pass(opened.err);
        return opened.err;
    }
    partition->log->logger = partition->replicas->logger;
    partition->isr.high_watermark = opened.watermark;
    partition->old_watermark = opened.old_watermark;
    partition->flush_marker.state = opened.has_flush_marker ? FLUSH_MARKER_PRESENT : FLUSH_MARKER_ABSENT;
    partition->awaits_first_flush =
        opened.has_flush_marker && opened.log->recovery_point < opened.log->end_offset;
    partition->looked_base = plog_active(partition->log)->base;
    journaling_begin_log(partition);
    return OK;
}

/* A new log gets no key, because a journal's entries for the partition are those of an earlier log. */
static enum err open_log(struct partition *partition, bool is_new)
{
    char name[PARTITION_NAME];
    const struct log_dir *dir = partition->dir;
    struct log_to_open wanted = {.name = name,
                                 .key = {is_new ? UUID_ZERO : partition->topic_id, partition->index},
                                 .clean = dir->clean && !partition->damaged,
                                 .logger = partition->replicas->logger};
    snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
    return partition_take_log(partition, replica_open_log(partition->replicas, dir, &wanted));
}

enum err partition_open_log(struct partition *partition)
{
    return open_log(partition, false);
}

static void skip_name(void *context, const char *name)
{
    (void)context;
    (void)name;
}

static bool is_home_of(const struct partition *partition, const char *name)
{
    return str_is((struct str){name, (int32_t)(strrchr(name, '-') - name)}, partition->home);
}

/*
 * The same name under another id, or under none, is a stray (strays.h). Only one with neither id nor records
 * is deleted: a crash left it. An assigned replica in another log directory is not in the way: a disk that
 * was away during a rename brings back the old name. ERR_SCARCE: there may be one.
 */
enum err partition_make_way(struct partition *partition, const char *name)
{
    struct replicas *replicas = partition->replicas;
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        struct log_dir *dir = replicas->dirs.items[i];
        char path[SEGMENT_PATH_MAX];
        struct uuid old = UUID_ZERO;
        snprintf(path, sizeof path, "%s/%s", dir->path, name);
        enum err err = dir->failed ? ERR_MISSING : dir->disk->ops->list(dir->disk, path, skip_name, NULL);
        bool there = !err;
        if (there)
            err = partition_metadata_read(dir->disk, path, NULL, &old);
        if (err_may_pass(err))
            return err;
        struct partition *left = there && !err ? replicas_find(replicas, old, partition->index) : NULL;
        if (left && !is_home_of(left, name))
            left = NULL;
        bool is_neighbor =
            left && dir != partition->dir && replicas_assigned_topic(replicas, old, partition->index);
        if (!there || left == partition || is_neighbor)
            continue;
        if (left && has_bug(BUG_NAME_INHERITS)) {
            partition_close(left);
            continue;
        }
        if (left)
            partition_disown(left);
        bool gone = left && dir->disk->ops->list(dir->disk, path, skip_name, NULL) == ERR_MISSING;
        bool keep = err || !uuid_is_zero(old) || strays_may_hold_records(dir, name);
        err = gone ? OK : replicas_set_aside(replicas, dir, name, keep);
        if (err && dir == partition->dir) /* Its records must not pass for those of this topic (M5). */
            return err_may_pass(err) ? err : ERR_IO;
    }
    return OK;
}

/* Of a new partition, or one that begins anew; or once more, since it could not be opened. */
void partition_begin_log(struct partition *partition, bool anew)
{
    struct log_dir *dir = partition->dir;
    char path[SEGMENT_PATH_MAX], name[PARTITION_NAME];
    struct uuid id = UUID_ZERO;
    path_of(partition, path);
    snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
    partition->damaged = partition->waiting = false;
    bool is_new = anew || partition->is_new;
    enum err err = is_new ? partition_make_way(partition, name) : OK;
    /* What is left is for deleting. A damaged log can go only when there is one in its place. */
    if (!err && is_new && dir->ballast == BALLAST_DROPPED && !partition->former)
        err = ERR_FULL;
    if (!err && is_new)
        err = replicas_forget_name(partition->replicas, dir, name);
    partition->is_new = err != OK;
    partition->created = is_new && !partition->former;
    partition->assignment.is_durable &= !is_new;
    /* The id is there before the first record, or a crash would leave a log without an owner. */
    if (!err)
        err = dir->disk->ops->make_dir(dir->disk, path);
    if (!err)
        err = partition_metadata_read(dir->disk, path, NULL, &id);
    if (!err && uuid_is_zero(id))
        err = partition_metadata_write(dir->disk, path, partition->topic_id);
    if (!err)
        err = open_log(partition, is_new);
    partition->waiting = err_may_pass(err);
    replicas_complain(partition, err);
    if (err == ERR_IO)
        replicas_dir_failed(partition->replicas, dir, err);
}

void partition_reopen(struct partition *partition)
{
    if (partition->dir->full || partition->dir->failed)
        return;
    partition_begin_log(partition, false);
    partition_renew(partition, &partition->state);
    partition->replicas->offline_changed |= partition->damaged; /* Until now it could only say: offline. */
    if (!partition->log || !partition->replicas->settled)
        return; /* Its topic's settings are not known yet: by the defaults it would delete what has to stay.
                 */
    partition_configure(partition);
    if (partition->role == PARTITION_LEADER) {
        partition->role = PARTITION_IDLE;
        partition_lead(partition);
    }
    partition->replicas->offline_changed = true;
    assignment_review(partition);
    partition_tell_role(partition);
}

/* Returns its log, which the caller closes; NULL: it had none. */
static struct plog *close_but_log(struct partition *partition)
{
    struct replicas *replicas = partition->replicas;
    replicas_pause_all(replicas);
    partition->role = PARTITION_IDLE;
    partition->state.leader = -1;
    if (replicas->on_role)
        replicas->on_role(replicas, partition);
    partition_fail_waits(partition, KE_NOT_LEADER_OR_FOLLOWER);
    partition_end_watches(partition);
    list_unlink(&partition->report.link);
    list_unlink(&partition->checkpoint.start.link);
    list_unlink(&partition->owned);
    list_unlink(&partition->touched);
    list_unlink(&partition->pending_isr);
    scrubbing_leave(partition);
    moving_leave(partition);
    renames_leave(partition);
    tiered_free(partition);
    backed_up_free(partition);
    struct partition_key key = {partition->topic_id, partition->index};
    map_remove(&replicas->partitions, &key, sizeof key);
    partition->dir->partition_count--;
    struct plog *log = partition_release_log(partition);
    list_unlink(&partition->assignment.link);
    traffic_leave(&replicas->traffics, str_of(partition->topic));
    mem_free(partition->former);
    mem_free(partition->topic);
    mem_free(partition->home);
    mem_free(partition);
    return log;
}

void partition_close(struct partition *partition)
{
    struct plog *log = close_but_log(partition);
    if (log)
        plog_close(log);
}

enum err replicas_rename_aside(struct replicas *replicas, struct log_dir *dir, const char *name,
                               const char *ending, char to[SEGMENT_PATH_MAX])
{
    char from[SEGMENT_PATH_MAX];
    snprintf(from, sizeof from, "%s/%s", dir->path, name);
    strays_path(replicas, dir, name, ending, to);
    enum err err = dir->disk->ops->rename(dir->disk, from, to);
    if (err && err != ERR_MISSING)
        log_event(replicas->logger, LOG_ERROR, "replica", "cannot rename a replica directory to set it aside",
                  "dir=%s error=\"%s\"", from, err_text(err));
    return err;
}

/* Out of the way first, so that no restart finds it; the bytes go later. */
enum err replicas_set_aside(struct replicas *replicas, struct log_dir *dir, const char *name, bool keep)
{
    char to[SEGMENT_PATH_MAX];
    enum err err = replicas_rename_aside(replicas, dir, name, keep ? "stray" : "delete", to);
    if (err)
        return err;
    if (keep)
        log_event(
            replicas->logger, LOG_WARN, "replica",
            "found a stray replica: the cluster metadata does not assign this directory to this broker. It "
            "was renamed and is never opened or deleted; remove it once you are sure that its records are "
            "not needed",
            "replica=%s dir=%s", name, to);
    else
        replicas_remove_later(replicas, to,
                              broker_setting_int(replicas->settings, "log.segment.delete.delay.ms"));
    return err;
}

/*
 * Both logs hold the same, so what is known of the old one is true of the new one. No file tells all of it:
 * not which transactions ended a moment ago, nor an epoch without records.
 */
static void hand_on_knowledge(struct plog *old, struct plog *log)
{
    struct producers producers = log->producers;
    struct epochs epochs = log->epochs;
    log->producers = old->producers;
    log->epochs = old->epochs;
    log->clean_offset = old->clean_offset;
    old->producers = producers;
    old->epochs = epochs;
}

enum err partition_change_dir(struct partition *partition, struct log_dir *dir, const char *ready)
{
    char path[SEGMENT_PATH_MAX], name[PARTITION_NAME];
    struct replicas *replicas = partition->replicas;
    struct log_dir *left = partition->dir;
    struct plog *log;
    replicas_pause_all(replicas);
    snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
    snprintf(path, sizeof path, "%s/%s", dir->path, name);
    replicas_note_gone(replicas, name);
    enum err err = replicas_forget_name(replicas, dir, name);
    if (err)
        return err;
    struct plog_how how = {.disk = dir->disk,
                           .logger = replicas->logger,
                           .dir = path,
                           .config = &partition->log->config,
                           .start_offset = partition->log->start_offset,
                           .clean = true,
                           .keeps_range = true};
    err = dir->disk->ops->rename(dir->disk, ready, path);
    if (!err)
        err = dir->disk->ops->sync_dir(dir->disk, dir->path);
    if (!err)
        err = plog_open(&how, &log);
    if (err) {
        replicas_set_aside(replicas, dir, name, false);
        return err;
    }
    compaction_leave(partition);
    scrubbing_stop_reading(partition);
    hand_on_knowledge(partition->log, log);
    plog_close(partition->log);
    left->partition_count--;
    dir->partition_count++;
    partition->log = log;
    partition->looked_base = plog_active(log)->base;
    partition->dir = dir;
    partition->number = ++replicas->next_number; /* A flush of the old log says nothing of this one. */
    partition->flushing = false;
    if (partition->flush_marker.state == FLUSH_MARKER_PRESENT)
        partition->flush_marker.state = FLUSH_MARKER_CHANGING;
    journaling_begin_log(partition);
    replicas_checkpoint(replicas); /* Until then only the old one knows what was deleted: keep_one(). */
    if (!replicas_set_aside(replicas, left, name,
                            false)) /* The metadata is about to name the new one alone. */
        replicas_note_failure(replicas, left, left->disk->ops->sync_dir(left->disk, left->path));
    if (replicas->on_flushed)
        replicas->on_flushed(replicas, partition);
    partition_touch(partition);
    return OK;
}

static void put_away(struct partition *partition, bool keep)
{
    char name[PARTITION_NAME];
    struct replicas *replicas = partition->replicas;
    struct log_dir *dir = partition->dir;
    snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
    struct plog *log = close_but_log(partition);
    replicas_note_gone(replicas, name);
    if (log && !keep)
        moving_note_freed(replicas, dir, log);
    /* Or it would be noted again when the name comes back, each time with its syncs. */
    log_dir_forget(dir, name);
    map_remove_str(&replicas->wanted_dirs, str_of(name));

    /* The planted bug renames at once, so that the simulator's check of deletions (D2) sees it. */
    if (!keep && !backlog_admit(replicas, has_bug(BUG_REMOVED_EARLY))) {
        backlog_add_deletion(replicas, dir, name, log);
        return;
    }
    if (log)
        plog_close(log);
    if (!dir->failed)
        replicas_set_aside(replicas, dir, name, keep);
}

void partition_remove(struct partition *partition)
{
    put_away(partition, false);
}

void partition_disown(struct partition *partition)
{
    put_away(partition, true);
}
