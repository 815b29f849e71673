/* export_dirs.c - what a stopped node has in its log directories, and what Kafka gets of it; see export.h. */
#include "broker/tools/cli/migrate/export.h"

#include "broker/base/metadata/mirrors.h"
#include "broker/shell/shell.h"
#include "broker/tools/cli/migrate/export_log.h"
#include "broker/tools/cli/migrate/export_snapshot.h"
#include "storage/partition_metadata.h"
#include "storage/plog.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static const char *const checkpoint_names[CHECKPOINT_COUNT] = {
    [CHECKPOINT_RECOVERY] = "recovery-point-offset-checkpoint",
    [CHECKPOINT_START] = "log-start-offset-checkpoint",
    [CHECKPOINT_WATERMARK] = "replication-offset-checkpoint",
    [CHECKPOINT_CLEANER] = "cleaner-offset-checkpoint",
};

struct survey { /* Of one directory. */
    struct export *export;
    struct findings *findings;
    const char *path;
    struct export_dir *dir;
    struct map offsets[CHECKPOINT_COUNT]; /* TOPIC-N -> offset plus one. */
};

static const char *join(struct import *run, const char *dir, const char *name)
{
    return arena_printf(&run->arena, "%s/%s", dir, name).data;
}

/* ---- the survey ---- */

/* With a zero behind it that does not count. false: it is missing, or there is a refusal. */
static bool read_text(const struct survey *survey, const char *name, struct buf *text)
{
    const char *path = join(&survey->export->run, survey->path, name);
    enum err err = plog_read_file(&shell_disk, path, text);
    if (err && err != ERR_MISSING)
        findings_refuse(survey->findings, "cannot read %s: %s", path, err_text(err));
    buf_put_u8(text, 0);
    text->size--;
    return !err;
}

static void read_checkpoints(struct survey *survey)
{
    struct buf text = {0};
    for (int which = 0; which < CHECKPOINT_COUNT; which++, buf_free(&text)) {
        if (!read_text(survey, checkpoint_names[which], &text))
            continue;
        enum checkpoint_health health =
            checkpoint_text_read((char *)text.data, text.size, &survey->offsets[which]);
        if (health == CHECKPOINT_MENDED && which == CHECKPOINT_CLEANER) /* See storage/log_dir.c. */
            map_free(&survey->offsets[which]);
        if (health == CHECKPOINT_LOST || health == CHECKPOINT_CUT)
            findings_differ(survey->findings, "%s/%s is corrupt; the offsets that it has lost count as 0",
                            survey->path, checkpoint_names[which]);
    }
    survey->dir->is_clean = read_text(survey, CLEAN_SHUTDOWN_FILE, &text);
    const char *epoch = strstr((char *)text.data, "\"brokerEpoch\":");
    survey->dir->broker_epoch = epoch ? strtoll(strchr(epoch, ':') + 1, NULL, 10) : -1;
    buf_free(&text);
}

/* A dry run may read beside a running node, whose journal would seem corrupt. */
static void read_journal(const struct survey *survey)
{
    struct journal_contents *journal = &survey->dir->journal;
    if (survey->dir->is_clean || survey->export->run.dry_run)
        return;

    enum err err = journal_read(&shell_disk, survey->path, journal);
    if (err)
        findings_refuse(survey->findings, "cannot read %s/" JOURNAL_NAME ": %s", survey->path, err_text(err));

    if (journal->is_corrupt)
        findings_refuse(
            survey->findings,
            "%s/" JOURNAL_NAME " is corrupt or missing, so the replicas there may lack their last "
            "records. Start the cluster so that they are repaired, or move that file and " JOURNAL_MARKER_NAME
            " away to export without those records",
            survey->path);
}

/* The partition of a directory TOPIC-N, if this node has a replica of it. */
static const struct meta_partition *assigned(const struct export *export, const char *name)
{
    const char *dash = strrchr(name, '-');
    int32_t index;
    if (!dash || !item_number(str_of(dash + 1), &index) || (dash[1] == '0' && dash[2]))
        return NULL;
    const struct meta_partition *partition =
        topic_partition(image_topic(export->state.image, (struct str){name, (int32_t)(dash - name)}), index);
    return partition && ids_has(&partition->replicas, export->run.node_id) ? partition : NULL;
}

static void add_log(struct survey *survey, const char *name, const struct meta_partition *partition)
{
    struct export *export = survey->export;
    struct export_log *log = arena_zalloc(&export->run.arena, sizeof *log);
    for (size_t i = 0; i < export->run.dirs.count; i++)
        if (map_get_str(&export->dirs[i].logs, str_of(name)))
            findings_refuse(
                survey->findings,
                "replica %s is in both %s and %s. Start the node, which keeps the longer one, and "
                "stop it again",
                name, export->run.dirs.items[i].source, survey->path);
    const struct image *image = export->state.image;
    struct mirrored_topic mirrored =
        image_mirrored_topic(image, str_of(image_topic_by_id(image, partition->topic_id)->name));
    log->key = (struct journal_key){partition->topic_id, partition->index};
    log->promoted_epoch = partition->index < mirrored.promoted_partitions ? mirrored.promoted_epoch : 0;
    bool is_foreign =
        checkpoint_is_of_other_topic(&survey->offsets[CHECKPOINT_START], name, partition->topic_id);
    for (int which = 0; which < CHECKPOINT_COUNT && !is_foreign; which++) {
        intptr_t plus_one = (intptr_t)map_get_str(&survey->offsets[which], str_of(name));
        log->offsets[which] = plus_one > 0 ? plus_one - 1 : 0;
    }
    map_put_str(&survey->dir->logs, str_of(name), log);
}

static void look_at(void *context, const char *name)
{
    struct survey *survey = context;
    char path[SEGMENT_PATH_MAX];
    struct stat status;
    struct uuid topic_id = UUID_ZERO;
    snprintf(path, sizeof path, "%s/%s", survey->path, name);
    if (strcmp(name, METADATA_PARTITION) == 0 || strcmp(name, "lost+found") == 0 ||
        text_ends_with(name, "-delete") || (stat(path, &status) == 0 && !S_ISDIR(status.st_mode)))
        return;
    const struct meta_partition *partition = assigned(survey->export, name);
    enum err err = partition ? partition_metadata_read(&shell_disk, path, NULL, &topic_id) : OK;
    if (err) {
        findings_refuse(survey->findings, "cannot read %s/partition.metadata: %s", path, err_text(err));
    } else if (partition && uuid_eq(topic_id, partition->topic_id)) {
        add_log(survey, name, partition);
        if (strcmp(image_topic_by_id(survey->export->state.image, topic_id)->name, "__share_group_state") ==
            0)
            export_shares_review(survey->export->state.image, path, survey->findings);
    } else if (export_awaits_rename(survey->export, path)) {
        findings_refuse(
            survey->findings,
            "%s does not have its topic's name yet. Start the node, which renames it, and stop it again",
            path);
    } else {
        survey->export->run.lacks_replicas |=
            partition && meta_counts_on(partition, survey->export->run.node_id);
        findings_differ(survey->findings, "%s is not carried: it is %s", path,
                        text_ends_with(name, "-future")
                            ? "an unfinished move between log directories"
                            : "no replica that the metadata assigns to this node");
    }
}

/* Did the broker shut down cleanly in the epoch that the metadata has for it? */
static bool is_clean(const struct export *export, const struct meta_broker *broker)
{
    for (size_t i = 0; i < export->run.dirs.count; i++)
        if (export->run.dirs.items[i].has_data && export->dirs[i].broker_epoch != broker->epoch)
            return false;
    return true;
}

void export_dirs_survey(struct export *export)
{
    struct import *run = &export->run;
    const struct meta_broker *broker = image_broker(export->state.image, run->node_id);
    for (size_t i = 0; i < run->dirs.count; i++) {
        struct survey survey = {export, &run->findings, run->dirs.items[i].source, &export->dirs[i], {{0}}};
        if (!run->dirs.items[i].has_data)
            continue;
        read_checkpoints(&survey);
        read_journal(&survey);
        if (shell_disk.ops->list(&shell_disk, survey.path, look_at, &survey))
            import_failed(run, "list", survey.path);
        for (int which = 0; which < CHECKPOINT_COUNT; which++)
            map_free(&survey.offsets[which]);
    }
    if (broker && run->findings.refusals.count == 0 && !is_clean(export, broker))
        findings_differ(
            &run->findings,
            "broker %d did not shut down cleanly, and Kafka treats it as crashed. If all replicas of "
            "a partition lost power, start Cairn first: it elects the longest log, and Kafka the last "
            "leader",
            run->node_id);
}

/* ---- writing ---- */

static bool check(struct import *run, enum err err, const char *path)
{
    if (err)
        findings_refuse(&run->findings, "cannot write %s: %s. Fix that, then run the export again", path,
                        err_text(err));
    return !err;
}

/* Frees `text`. */
static bool write_file(struct import *run, const char *dir, const char *name, struct buf *text)
{
    const char *path = join(run, dir, name);
    enum err err = plog_write_safely(&shell_disk, path, text->data, text->size);
    buf_free(text);
    return check(run, err, path);
}

/* A replica may have been moved by hand since the crash: see broker/core/replica/journals.c. */
static void find_journals(struct export *export, const struct export_dir *dir, struct export_log *log)
{
    size_t dir_count = export->run.dirs.count, own = (size_t)(dir - export->dirs), count = 0;
    log->journals = arena_zalloc(&export->run.arena, (dir_count + 1) * sizeof(struct journal_contents *));

    for (size_t i = 0; i < dir_count; i++) {
        const struct journal_contents *journal = &export->dirs[(own + i) % dir_count].journal;
        if (map_get(&journal->runs, &log->key, sizeof log->key))
            log->journals[count++] = journal;
    }
}

static bool convert_logs(struct export *export, const struct import_dir *place, struct export_dir *dir)
{
    struct import *run = &export->run;
    char path[SEGMENT_PATH_MAX];
    struct str name;
    struct export_log *log;
    for (size_t at = 0; map_next_key(&dir->logs, &at, &name, &log);) {
        snprintf(path, sizeof path, "%s/%.*s", place->target, STR_ARG(name));
        find_journals(export, dir, log);
        enum err err = export_log_convert(&shell_disk, path, dir->is_clean, log);
        if (err == ERR_CORRUPT)
            findings_refuse(
                &run->findings,
                "%s/%.*s is corrupt, and Kafka would drop its records in silence. Start the cluster so "
                "that the replica is repaired, or move its directory away to export without it",
                place->source, STR_ARG(name));
        if (err == ERR_CORRUPT || !check(run, err, path))
            return false;
    }
    return check(run, shell_disk.ops->sync_all(&shell_disk, place->target), place->target);
}

/* Kafka's cleaner starts at the beginning of a log that has no line. */
static void put_checkpoint(const struct export_dir *dir, int which, struct buf *text)
{
    struct buf lines = {0};
    size_t count = 0;
    struct str name;
    const struct export_log *log;
    for (size_t at = 0; map_next_key(&dir->logs, &at, &name, &log);) {
        if (which == CHECKPOINT_CLEANER && log->offsets[which] == 0)
            continue;
        int32_t dash = name.size - 1;
        while (name.data[dash] != '-')
            dash--;
        buf_printf(&lines, "%.*s %.*s %lld\n", dash, name.data, name.size - dash - 1, name.data + dash + 1,
                   (long long)log->offsets[which]);
        count++;
    }
    buf_printf(text, "0\n%zu\n%.*s", count, BUF_ARG(lines));
    buf_free(&lines);
}

/*
 * The converted logs need no recovery, so Kafka always gets the clean shutdown file. Only the epoch in it
 * tells the controller that the broker has lost nothing and stays an eligible leader (KIP-966).
 */
static bool write_checkpoints(struct export *export, size_t index)
{
    struct import *run = &export->run;
    const char *target = run->dirs.items[index].target;
    const struct meta_broker *broker = image_broker(export->state.image, run->node_id);
    bool is_whole = broker && is_clean(export, broker) && !run->lacks_replicas;
    struct buf text = {0};
    for (int which = 0; which < CHECKPOINT_COUNT; which++) {
        put_checkpoint(&export->dirs[index], which, &text);
        if (!write_file(run, target, checkpoint_names[which], &text))
            return false;
    }
    buf_printf(&text, "{\"version\":0,\"brokerEpoch\":%lld}\n", is_whole ? (long long)broker->epoch : -1);
    return write_file(run, target, CLEAN_SHUTDOWN_FILE, &text);
}

/* The node starts in Cairn's last epoch, with no leader and no vote. */
static bool write_metadata(struct export *export, const char *target)
{
    struct import *run = &export->run;
    const struct image *image = export->state.image;
    const char *dir = join(run, target, METADATA_PARTITION);
    const char *name = arena_printf(&run->arena, "%020lld-%010d.checkpoint",
                                    (long long)export_snapshot_offset(image), image->epoch)
                           .data;
    struct buf state = {0};
    if (!check(run, shell_disk.ops->make_dir(&shell_disk, dir), dir) ||
        !write_file(run, dir, name, &export->snapshot))
        return false;
    buf_printf(&state, "{\"leaderId\":-1,\"leaderEpoch\":%d,\"votedId\":-1,%s}", run->plan.quorum_epoch,
               export_quorum_is_dynamic(&export->state)
                   ? "\"votedDirectoryId\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"data_version\":1"
                   : "\"clusterId\":\"\",\"appliedOffset\":0,\"currentVoters\":[],\"data_version\":0");
    return write_file(run, dir, "quorum-state", &state);
}

bool export_dirs_write(struct export *export)
{
    struct import *run = &export->run;
    const struct import_dir *places = run->dirs.items;
    bool good = true;
    for (size_t i = 0; good && i < run->dirs.count; i++) {
        good = !places[i].has_data ||
               (convert_logs(export, &places[i], &export->dirs[i]) && write_checkpoints(export, i));
        good = good && (!places[i].has_metadata || write_metadata(export, places[i].target));
    }
    for (size_t i = 0; good && i < run->dirs.count; i++) {
        char id[UUID_TEXT];
        struct buf text = {0};
        buf_printf(&text, "version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", run->cluster_id,
                   run->node_id, uuid_print(places[i].id, id));
        good = write_file(run, places[i].target, "meta.properties", &text);
    }
    return good;
}

/*
 * Kafka removes its .lock when it stops. But it adds partition.metadata to the metadata log, and it removes
 * the clean shutdown file of a data directory, or writes one without the newline that an export ends it with.
 */
bool export_dir_was_started_on(struct import *run, const char *dir)
{
    struct buf text = {0};
    bool is_data = access(join(run, dir, "meta.properties"), F_OK) == 0 &&
                   access(join(run, dir, checkpoint_names[CHECKPOINT_RECOVERY]), F_OK) == 0;
    bool is_as_written = !plog_read_file(&shell_disk, join(run, dir, CLEAN_SHUTDOWN_FILE), &text) &&
                         text.size > 0 && text.data[text.size - 1] == '\n';
    buf_free(&text);
    return (is_data && !is_as_written) || access(join(run, dir, ".lock"), F_OK) == 0 ||
           access(join(run, dir, METADATA_PARTITION "/partition.metadata"), F_OK) == 0;
}
