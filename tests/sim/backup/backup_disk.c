/* backup_disk.c - the disk that a restore writes to, on a machine outside the cluster; see backup.h. */
#include "storage/log_dir.h"
#include "tests/sim/backup/backup.h"

#include <stdio.h>

enum { PATH_SIZE = 300 };

struct restored_disk {
    struct process process;
    struct machine machine;
    struct log_dir *logs;    /* The new node would start from this directory. */
    struct log_dir *offsets; /* See write_offsets_backup(). */
};

static const struct logger silent;

static struct log_dir *write_dir(struct restored_disk *self, struct restore *restore, const char *path)
{
    struct disk *disk = &self->machine.disk.disk;
    struct log_dir *dir;
    struct buf why = {0};
    verify(disk->ops->make_dir(disk, path) == OK);

    if (!restore_logs_write(restore, disk, &path, 1))
        world_fail(self->machine.world, "V1", "a restore cannot write its logs: %s",
                   restore->findings->refusals.items[0]);
    if (log_dir_open(disk, &silent, path, restore->node_id, UUID_ZERO, &dir, &why) || !dir->clean)
        world_fail(self->machine.world, "V1", "a restore leaves no clean log directory: %.*s", WHY_ARG(why));

    buf_free(&why);
    return dir;
}

/*
 * A restore replays the backup of __consumer_offsets and writes only the result. V1 to V4 hold for the
 * batches of that backup too, so a second plan has them written like those of any other topic.
 */
static struct log_dir *write_offsets_backup(struct restored_disk *self, const struct restoring *restoring)
{
    const struct topic *topic = image_topic(restoring->cut->settings.image, STR(OFFSETS_TOPIC));
    const struct cut_partition *known;
    if (!topic)
        return NULL;

    struct restore second = *restoring->restore;
    struct tier_checkpoint *locals = &second.plan.locals;
    second.arena = (struct arena){0};
    second.warnings = (finding_list){0};
    second.plan.ends.count = 0;
    second.plan.schemas = *locals = (struct tier_checkpoint){.kind = CHECKPOINT_STATE};
    for (int32_t i = 0; (known = cut_partition_of(restoring->cut, topic->id, i)); i++)
        for (size_t run = 0; run < known->runs.count; run++)
            vec_push(&locals->partitions,
                     ((struct checkpoint_partition){topic->id, i, 0, known->runs.items[run]}));

    struct log_dir *dir = write_dir(self, &second, "/offsets");
    checkpoint_free(locals);
    vec_free(&second.warnings);
    arena_free(&second.arena);
    return dir;
}

/* The next attempt keeps what this one has written. */
static void write_with_error(struct restored_disk *self, const struct restoring *restoring, const char *path)
{
    enum { OPERATIONS = 60 };
    struct flaw *flaw = &self->machine.flaw;
    flaw_init(flaw, &self->machine.disk.disk);
    verify(flaw->disk.ops->make_dir(&flaw->disk, path) == OK);

    flaw->kind = FLAW_DEVICE;
    flaw->at = flaw->seen + world_between(restoring->world, 1, OPERATIONS);
    if (!restore_logs_write(restoring->restore, &flaw->disk, &path, 1) && !flaw->struck)
        world_fail(restoring->world, "V1", "a restore fails on a good disk");
}

struct restored_disk *backup_disk_write(const struct restoring *restoring)
{
    struct restored_disk *self = mem_zalloc(sizeof *self);
    self->machine = (struct machine){.world = restoring->world, .host = "restore", .process = &self->process};
    sim_disk_init(&self->machine.disk, &self->machine);

    if (restoring->demand == RESTORE_REPEATED)
        write_with_error(self, restoring, "/logs");
    self->logs = write_dir(self, restoring->restore, "/logs");
    self->offsets = write_offsets_backup(self, restoring);
    return self;
}

void backup_disk_free(struct restored_disk *disk)
{
    log_dir_close(disk->logs);
    if (disk->offsets)
        log_dir_close(disk->offsets);
    sim_disk_free(&disk->machine.disk);
    mem_free(disk);
}

/* Returns NULL if the restore has written no such log. */
static struct plog *open_log(const struct restoring *restoring, const struct log_dir *dir, struct place place)
{
    static const struct plog_config config = {.segment_bytes = 1 << 30,
                                              .segment_ms = INT64_MAX,
                                              .segment_index_bytes = 1 << 20,
                                              .index_interval_bytes = 4096,
                                              .retention_ms = -1,
                                              .retention_bytes = -1};
    const struct topic *topic = image_topic_by_id(restoring->cut->settings.image, place.topic_id);
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/%s-%d", dir->path, topic->name, place.index);
    if (!sim_disk_find(&restoring->disk->machine.disk, path))
        return NULL;

    const char *name = path + strlen(dir->path) + 1;
    const struct plog_how how = {.disk = dir->disk,
                                 .logger = &silent,
                                 .dir = path,
                                 .config = &config,
                                 .recovery_point = log_dir_offset(dir, CHECKPOINT_RECOVERY, name, 0),
                                 .start_offset = log_dir_offset(dir, CHECKPOINT_START, name, 0),
                                 .clean = true};
    struct plog *log;
    if (plog_open(&how, &log) || log->end_offset != log_dir_offset(dir, CHECKPOINT_WATERMARK, name, 0))
        world_fail(restoring->world, "V1", "the restored %s does not open at its high watermark", name);
    return log;
}

void backup_disk_read(struct restored_log *log)
{
    const struct restored_disk *disk = log->restoring->disk;
    bool is_of_offsets = strcmp(log->topic->name, OFFSETS_TOPIC) == 0;
    struct plog *local = open_log(log->restoring, is_of_offsets ? disk->offsets : disk->logs, log->place);
    struct log_walk walk;
    if (!local && !is_of_offsets && log->known->is_backup && log->known->end > 0)
        world_fail(log->restoring->world, "V2", "%s-%d gets no log", log->topic->name, log->place.index);
    if (!local)
        return;

    if (log->known->is_backup)
        log->start = local->start_offset;
    for (log_walk_init(&walk, &disk->machine, local, local->start_offset); log_walk_next(&walk);)
        buf_put(&log->batches, walk.batch.data, (size_t)walk.batch.size);
    plog_close(local);
}

void backup_disk_each_record(const struct restoring *restoring, struct place place,
                             restored_record_visit *visit, void *context)
{
    struct plog *local = open_log(restoring, restoring->disk->logs, place);
    struct log_walk walk;
    struct record_iter iter;
    struct record record;
    if (!local)
        return;

    for (log_walk_init(&walk, &restoring->disk->machine, local, local->start_offset); log_walk_next(&walk);) {
        verify(record_iter_init(&iter, &walk.batch, BATCH_UNPACKED_MAX) == OK);
        while (record_next(&iter, &record))
            visit(context, &record);
        record_iter_free(&iter);
    }
    plog_close(local);
}
