/* aside.c - the directories of records that are set aside, from their creation to their end; see aside.h. */
#include "broker/core/replica/aside.h"

#include "broker/core/replica/aside_rule.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/strays.h"
#include "broker/core/replica/tiered.h"
#include "broker/core/replica/wall_clock.h"
#include "common/minmax.h"

#include <stdio.h>

enum { REVIEWS_PER_SECOND = 100 };

/* ---- the list ---- */

static void log_aside(const struct replicas *replicas, const struct aside *aside, enum log_level level,
                      const char *what)
{
    const struct aside_manifest *manifest = &aside->manifest;
    log_event(replicas->logger, level, "replica", what,
              "topic=%s partition=%d first_offset=%lld end_offset=%lld watermark=%lld dir=%s",
              manifest->topic, manifest->partition, (long long)manifest->first_offset,
              (long long)manifest->end_offset, (long long)manifest->high_watermark, aside->path);
}

static struct aside *enlist(struct replicas *replicas, struct log_dir *dir, const char *path,
                            const struct aside_manifest *manifest)
{
    struct aside *aside = mem_alloc(sizeof *aside);
    *aside = (struct aside){.dir = dir, .path = mem_copy_text(path, strlen(path)), .manifest = *manifest};
    vec_push(&replicas->asides.list, aside);
    return aside;
}

/* The replica that has replaced this log no longer waits for a comparison with it. */
static void release_former(struct replicas *replicas, const struct aside *aside)
{
    struct partition *partition =
        replicas_peek(replicas, aside->manifest.topic_id, aside->manifest.partition);
    if (!partition || !partition->former || strcmp(partition->former, aside->path) != 0)
        return;

    mem_free(partition->former);
    partition->former = NULL;
}

static void forget(struct replicas *replicas, size_t index)
{
    struct aside *aside = replicas->asides.list.items[index];
    release_former(replicas, aside);
    vec_remove(&replicas->asides.list, index);
    mem_free(aside->path);
    mem_free(aside);
}

bool aside_delete_dir(struct replicas *replicas, struct log_dir *dir, const char *path,
                      const struct aside_manifest *manifest)
{
    char name[PARTITION_NAME], deleted[SEGMENT_PATH_MAX];
    if (dir->failed)
        return false;

    snprintf(name, sizeof name, "%s-%d", manifest->topic, manifest->partition);
    strays_path(replicas, dir, name, "delete", deleted);
    enum err err = dir->disk->ops->rename(dir->disk, path, deleted);
    if (!err)
        replicas_remove_later(replicas, deleted, 0);
    return !err || err == ERR_MISSING;
}

static void delete_at(struct replicas *replicas, size_t index, const char *message)
{
    const struct aside *aside = replicas->asides.list.items[index];
    if (!aside_delete_dir(replicas, aside->dir, aside->path, &aside->manifest))
        return;

    log_aside(replicas, aside, LOG_INFO, message);
    forget(replicas, index);
}

/* A crash between a copy and its truncation leaves such a pair. A mirror's epochs prove less. */
static bool is_repeated(const struct replicas *replicas, const struct aside_manifest *earlier,
                        const struct aside_manifest *later)
{
    if (earlier->partition != later->partition || !uuid_eq(earlier->topic_id, later->topic_id))
        return false;

    const struct partition *partition = replicas_peek(replicas, later->topic_id, later->partition);
    bool is_same_range =
        earlier->first_offset == later->first_offset && earlier->end_offset == later->end_offset;
    return partition && partition->mirror.phase == PHASE_LOCAL && earlier->state == later->state &&
           is_same_range && later->last_epoch >= 0 && earlier->last_epoch == later->last_epoch;
}

struct aside *aside_add(struct replicas *replicas, struct log_dir *dir, const char *path,
                        const struct aside_manifest *manifest)
{
    for (size_t i = replicas->asides.list.count; i-- > 0;)
        if (is_repeated(replicas, &replicas->asides.list.items[i]->manifest, manifest))
            delete_at(replicas, i, "deleted records that were set aside twice");

    struct aside *aside = enlist(replicas, dir, path, manifest);
    if (aside_is_reported(aside))
        log_aside(replicas, aside, LOG_ERROR,
                  "set aside records that the partition has lost; run cairn doctor");
    else
        log_aside(replicas, aside, LOG_INFO, "set aside records before a truncation");
    return aside;
}

static void read_manifest(struct aside *aside)
{
    aside->unreadable = aside_manifest_read(aside->dir->disk, aside->path, &aside->manifest);
    if (aside->unreadable)
        aside->manifest = (struct aside_manifest){.state = ASIDE_LOST};
}

void aside_found(struct replicas *replicas, struct log_dir *dir, const char *name)
{
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", dir->path, name);
    struct aside *aside = enlist(replicas, dir, path, &(struct aside_manifest){0});
    read_manifest(aside);
    if (aside->unreadable == ERR_MISSING)
        forget(replicas, replicas->asides.list.count - 1);
}

void aside_topic_deleted(struct replicas *replicas, struct uuid topic_id)
{
    struct aside_task *task;
    for (size_t at = 0; map_next(&replicas->asides.tasks, &at, &task);)
        task->is_deleted |= uuid_eq(task->copy.manifest.topic_id, topic_id);

    for (size_t i = replicas->asides.list.count; i-- > 0;) {
        const struct aside *aside = replicas->asides.list.items[i];
        if (!aside->unreadable && uuid_eq(aside->manifest.topic_id, topic_id))
            delete_at(replicas, i, "deleted records that were set aside, along with their topic");
    }
}

void aside_free(struct replicas *replicas)
{
    aside_free_tasks(replicas);
    while (replicas->asides.list.count)
        forget(replicas, replicas->asides.list.count - 1);
    vec_free(&replicas->asides.list);
}

/* ---- describing a log ---- */

/* The later of the two clocks is noted, so that neither of them shortens the retention. */
static struct aside_manifest describe_partition(const struct partition *partition)
{
    int64_t own_ms = env_wall(partition->replicas->env), believed_ms = replicas_wall(partition->replicas);
    struct aside_manifest manifest = {.topic_id = partition->topic_id,
                                      .partition = partition->index,
                                      .time_ms = max_of(own_ms, believed_ms)};
    snprintf(manifest.topic, sizeof manifest.topic, "%s", partition->topic);
    return manifest;
}

static void describe_committed(struct aside_manifest *manifest, const struct plog *log, int64_t watermark)
{
    manifest->high_watermark = min_of(watermark, log->end_offset);
    manifest->committed_epoch = epochs_at(&log->epochs, manifest->high_watermark - 1);
}

/* After a crash the high watermark starts at the recovery point, though the checkpoint may know more. */
struct aside_manifest aside_describe(const struct partition *partition, int64_t first_offset)
{
    const struct plog *log = partition->log;
    int64_t current = partition->isr.high_watermark, old = partition->old_watermark;
    struct aside_manifest manifest = describe_partition(partition);
    manifest.first_offset = first_offset;
    manifest.end_offset = log->end_offset;
    manifest.last_epoch = epochs_at(&log->epochs, log->end_offset - 1);
    describe_committed(&manifest, log, max_of(current, old));
    return manifest;
}

/* A log that is not open is known by the checkpoints and by its list of epochs. */
struct aside_manifest aside_describe_closed(const struct partition *partition, const char *name, char *path)
{
    const struct log_dir *dir = partition->dir;
    const struct logger *logger = partition->replicas->logger;
    int64_t current = partition->isr.high_watermark;
    struct aside_manifest manifest = describe_partition(partition);
    manifest.first_offset = log_dir_offset(dir, CHECKPOINT_START, name, 0);
    manifest.end_offset = -1;
    manifest.high_watermark = current > 0 ? current : log_dir_offset(dir, CHECKPOINT_WATERMARK, name, 0);
    manifest.committed_epoch = plog_listed_epoch(dir->disk, logger, path, manifest.high_watermark - 1);
    manifest.last_epoch = plog_listed_epoch(dir->disk, logger, path, INT64_MAX);
    return manifest;
}

/* ---- a log that is replaced as a whole ---- */

/*
 * The manifest is written before the rename, so that no crash leaves the records unreported. On a full disk
 * the rename goes ahead without it, which erases nothing.
 */
enum err aside_replace_log(struct partition *partition, bool is_duplicate)
{
    struct replicas *replicas = partition->replicas;
    struct log_dir *dir = partition->dir;
    char name[PARTITION_NAME], from[SEGMENT_PATH_MAX], to[SEGMENT_PATH_MAX];
    snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
    snprintf(from, sizeof from, "%s/%s", dir->path, name);
    strays_path(replicas, dir, name, "stray", to);

    const struct plog *log = partition->log;
    struct aside_manifest manifest =
        log ? aside_describe(partition, log->start_offset) : aside_describe_closed(partition, name, from);
    snprintf(manifest.directory, sizeof manifest.directory, "%s", strrchr(to, '/') + 1);

    /* No election has chosen between duplicates, so any record of this one may have been acknowledged. */
    manifest.state = is_duplicate && !log ? ASIDE_LOST : ASIDE_REPLACED;
    if (is_duplicate && log)
        describe_committed(&manifest, log, log->end_offset);
    partition_close_log(partition);

    bool is_saved = aside_manifest_write(dir->disk, from, &manifest) == OK;
    enum err err = dir->disk->ops->rename(dir->disk, from, to);
    if (err) {
        log_event(replicas->logger, LOG_ERROR, "replica", "cannot rename a replica directory to set it aside",
                  "dir=%s error=\"%s\"", from, err_text(err));
        return err;
    }

    enlist(replicas, dir, to, &manifest)->is_unsaved = !is_saved;
    mem_free(partition->former);
    partition->former = mem_copy_text(to, strlen(to));
    return OK;
}

bool aside_is_current(const struct replicas *replicas, const struct meta_partition *state)
{
    return ids_has(&state->isr, replicas->node_id) || ids_has(&state->adding, replicas->node_id);
}

void aside_remove_replica(struct partition *partition, bool was_current, bool keeps)
{
    const struct topic *topic = image_topic_by_id(partition->replicas->settings->image, partition->topic_id);
    const struct meta_partition *state = topic_partition(topic, partition->index);
    if (state && partition->log && !was_current) {
        struct aside_manifest manifest = aside_describe(partition, partition->log->start_offset);
        if (aside_is_missed(&manifest, NULL, state->unclean_epoch))
            keeps = aside_replace_log(partition, false) != OK;
    }

    if (keeps)
        partition_disown(partition);
    else
        partition_remove(partition);
}

/* The same batch at the same offset proves that two logs agree up to there, also if they are compacted. */
static bool has_last_batch(const struct partition *partition, const struct aside_manifest *former)
{
    struct plog *log = partition->log;
    int64_t last = former->end_offset - 1;
    if (partition->mirror.phase != PHASE_LOCAL || last < log->start_offset || last >= log->end_offset)
        return false;

    struct plog_want want = {last, log->end_offset, 1, .whole_batch = true};
    struct buf bytes = {0};
    struct record_batch batch;
    bool has_it = plog_read_into(log, &want, &bytes) == OK &&
                  batch_view(bytes.data, bytes.size, &batch) == OK && batch.base_offset <= last &&
                  batch.leader_epoch == former->last_epoch;

    buf_free(&bytes);
    return has_it;
}

/* false: it cannot be told yet whether the partition has the records of this replaced log. */
static bool compare_replaced(const struct replicas *replicas, const struct aside *aside, bool *is_missed)
{
    const struct aside_manifest *former = &aside->manifest;
    const struct meta_partition *state =
        topic_partition(image_topic_by_id(replicas->settings->image, former->topic_id), former->partition);
    const struct partition *partition = replicas_peek(replicas, former->topic_id, former->partition);
    if (!state || state->leader < 0)
        return false;

    if (ids_has(&state->isr, replicas->node_id)) {
        if (!partition || !partition->log || !partition_try_pause(partition))
            return false;
        *is_missed = aside_is_missed(former, partition->log, state->unclean_epoch) &&
                     !has_last_batch(partition, former);
        return true;
    }

    *is_missed = aside_is_missed(former, NULL, state->unclean_epoch);
    if (!ids_has(&state->replicas, replicas->node_id))
        return true;

    /* Without room for both logs, two other replicas that were elected cleanly must do. */
    return aside->dir->full && state->isr.count >= 2 && !*is_missed;
}

/* A log that could not be opened is known only by checkpoints, and its segment files may be gone. */
static bool has_no_records(const struct aside *aside)
{
    return aside->manifest.end_offset < 0 &&
           !strays_may_hold_records(aside->dir, strrchr(aside->path, '/') + 1);
}

static void review_replaced(struct replicas *replicas, size_t index)
{
    struct aside *aside = replicas->asides.list.items[index];
    bool is_missed;
    if (!compare_replaced(replicas, aside, &is_missed))
        return;

    if (is_missed && has_no_records(aside)) {
        delete_at(replicas, index, "deleted the former log of a replica, since it has no records");
        return;
    }

    if (!is_missed) {
        delete_at(replicas, index,
                  "deleted the former log of a replica, since the partition has its records");
        return;
    }

    aside->manifest.state = ASIDE_LOST;
    aside->is_unsaved = true;
    release_former(replicas, aside);
    log_aside(
        replicas, aside, LOG_ERROR,
        "keeping the former log of a replica: it has records that the partition has lost; run cairn doctor");
}

/* ---- the regular review ---- */

/* -1: there is no limit in time, or the topic is not known. */
static int64_t retention_ms_of(const struct replicas *replicas, const struct aside_manifest *manifest)
{
    const struct partition *partition = replicas_peek(replicas, manifest->topic_id, manifest->partition);
    if (partition && partition->log && partition->configured) {
        if (partition->tier)
            return partition->tier->retention_ms;
        return partition->log->config.remove ? partition->log->config.retention_ms : -1;
    }

    /* Without a replica here only the topic's own configs count, since this broker's defaults may differ. */
    const struct image *image = replicas->settings->image;
    const struct topic *topic = image_topic_by_id(image, manifest->topic_id);
    if (!topic || !image_config(image, RESOURCE_TOPIC, str_of(topic->name), "retention.ms") ||
        !topic_setting_has(replicas->settings, str_of(topic->name), "cleanup.policy", "delete"))
        return -1;
    return topic_setting_int(replicas->settings, str_of(topic->name), "retention.ms");
}

static bool has_expired(const struct replicas *replicas, const struct aside_manifest *manifest)
{
    int64_t retention_ms = retention_ms_of(replicas, manifest);
    int64_t wall_ms = wall_clock_for_retention(replicas, retention_ms);
    return retention_ms >= 0 && wall_ms > manifest->time_ms && wall_ms - manifest->time_ms > retention_ms;
}

static void review(struct replicas *replicas, size_t index)
{
    struct aside *aside = replicas->asides.list.items[index];
    struct disk *disk = aside->dir->disk;
    if (aside->dir->failed)
        return;

    if (aside->unreadable)
        read_manifest(aside);
    if (aside->unreadable == ERR_MISSING || path_is_gone(disk, aside->path)) {
        log_aside(replicas, aside, LOG_INFO, "records that were set aside have been removed externally");
        forget(replicas, index);
        return;
    }

    if (aside->unreadable || !replicas_are_informed(replicas))
        return;

    if (has_expired(replicas, &aside->manifest))
        delete_at(replicas, index,
                  "deleted records that were set aside, since the topic's retention has passed");
    else if (aside->manifest.state == ASIDE_REPLACED)
        review_replaced(replicas, index);
    else if (has_no_records(aside))
        delete_at(replicas, index, "deleted a directory that was set aside, since it has no records");
}

/* One at a time, since the loop waits for its sync. */
static void save_one(const struct asides *asides)
{
    for (size_t i = 0; i < asides->list.count; i++) {
        struct aside *aside = asides->list.items[i];
        if (aside->is_unsaved && !aside->dir->failed &&
            aside_manifest_write(aside->dir->disk, aside->path, &aside->manifest) == OK) {
            aside->is_unsaved = false;
            return;
        }
    }
}

/* It goes from the last to the first, since a review may remove its own entry. */
void aside_review(struct replicas *replicas)
{
    struct asides *asides = &replicas->asides;
    aside_review_tasks(replicas);

    if (asides->unreviewed == 0 || asides->unreviewed > asides->list.count)
        asides->unreviewed = asides->list.count;
    for (int i = 0; i < REVIEWS_PER_SECOND && asides->unreviewed > 0; i++)
        review(replicas, --asides->unreviewed);
    save_one(asides);
}
