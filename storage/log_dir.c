/* log_dir.c - see log_dir.h. */
#include "storage/log_dir.h"

#include "common/bugs.h"
#include "common/crc32c.h"
#include "storage/plog.h"

#include <stdio.h>
#include <stdlib.h>

#define ENDS_ELSEWHERE_FILE "other-dirs-offset-checkpoint"

static const char *const checkpoint_names[] = {
    "recovery-point-offset-checkpoint",
    "log-start-offset-checkpoint",
    "replication-offset-checkpoint",
    "cleaner-offset-checkpoint",
};

void log_dir_path(const struct log_dir *dir, const char *name, char *path)
{
    int size = snprintf(path, SEGMENT_PATH_MAX, "%s/%s", dir->path, name);
    verify(size > 0 && size < SEGMENT_PATH_MAX);
}

/* The value of "name=value" on a line of its own; NULL: not there. To be freed. */
static char *property(const struct buf *text, const char *name)
{
    size_t size = strlen(name);
    const char *at = (const char *)text->data, *end = at + text->size;
    while (at < end) {
        const char *line_end = memchr(at, '\n', (size_t)(end - at));
        if (!line_end)
            line_end = end;
        if ((size_t)(line_end - at) > size && memcmp(at, name, size) == 0 && at[size] == '=') {
            size_t length = (size_t)(line_end - at) - size - 1;
            if (length && at[size + length] == '\r')
                length--;
            return mem_copy_text(at + size + 1, length);
        }
        at = line_end + 1;
    }
    return NULL;
}

/* The first line of meta.properties, a comment to Kafka. With one wrong bit an id is another good one. */
#define CHECKSUM "#crc32c="
enum { CHECKSUM_LINE = sizeof CHECKSUM "01234567\n" - 1 };

static void checksum_line(const struct buf *text, char line[CHECKSUM_LINE + 1])
{
    snprintf(line, CHECKSUM_LINE + 1, CHECKSUM "%08x\n",
             crc32c(0, text->data + CHECKSUM_LINE, text->size - CHECKSUM_LINE));
}

static bool belies_checksum(const struct buf *text)
{
    char line[CHECKSUM_LINE + 1];
    if (text->size < CHECKSUM_LINE || memcmp(text->data, CHECKSUM, strlen(CHECKSUM)) != 0)
        return false;
    checksum_line(text, line);
    return memcmp(text->data, line, CHECKSUM_LINE) != 0;
}

enum err log_dir_save(struct log_dir *dir)
{
    char path[SEGMENT_PATH_MAX], id[UUID_TEXT], line[CHECKSUM_LINE + 1] = "";
    log_dir_path(dir, "meta.properties", path);
    struct buf text = {0};
    buf_put(&text, line, CHECKSUM_LINE);
    buf_printf(&text, "version=1\nnode.id=%d\ndirectory.id=%s\n", dir->node_id, uuid_print(dir->id, id));
    if (dir->cluster_id)
        buf_printf(&text, "cluster.id=%s\n", dir->cluster_id);
    if (dir->of_voter) /* Kafka passes over what it does not know. */
        buf_printf(&text, "cairn.voter=true\n");
    if (!uuid_is_zero(dir->quorum_id) && !uuid_eq(dir->quorum_id, dir->id))
        buf_printf(&text, "cairn.quorum.directory.id=%s\n", uuid_print(dir->quorum_id, id));
    checksum_line(&text, line);
    memcpy(text.data, line, CHECKSUM_LINE);
    enum err err = has_bug(BUG_IDENTITY_UNSYNCED)
                       ? plog_write_file(dir->disk, path, text.data, text.size, NULL)
                       : plog_write_safely(dir->disk, path, text.data, text.size);
    buf_free(&text);
    return err;
}

static void read_quorum_id(struct log_dir *dir, const struct buf *text)
{
    char *id = property(text, "cairn.quorum.directory.id");
    if (!id || !uuid_parse(str_of(id), &dir->quorum_id))
        dir->quorum_id = dir->id;
    mem_free(id);
}

static enum err read_meta(struct log_dir *dir, int32_t node_id, struct uuid new_id, struct buf *why)
{
    char path[SEGMENT_PATH_MAX];
    log_dir_path(dir, "meta.properties", path);
    struct buf text = {0};
    enum err err = plog_read_file(dir->disk, path, &text);
    if (err == ERR_MISSING) {
        dir->node_id = node_id;
        dir->id = dir->quorum_id = new_id;
        dir->is_new = true;
        /* The directory's own name first: a start that finds the file takes all of that for done. */
        err = plog_sync_parent(dir->disk, dir->path);
        return err ? err : log_dir_save(dir);
    }
    if (!err && belies_checksum(&text)) {
        buf_printf(why,
                   "%s is corrupt: checksum mismatch. If you edited the file, remove its first line; "
                   "otherwise restore it, or treat the disk as lost",
                   path);
        err = ERR_INVALID;
    }
    char *node = err ? NULL : property(&text, "node.id"), *id = err ? NULL : property(&text, "directory.id");
    if (!err && !node)
        node = property(&text, "broker.id");
    dir->cluster_id = err ? NULL : property(&text, "cluster.id");
    char *voter = err ? NULL : property(&text, "cairn.voter");
    dir->of_voter = voter != NULL;
    mem_free(voter);
    dir->node_id = node ? atoi(node) : -1;
    dir->id = new_id;
    bool has_id = id && uuid_parse(str_of(id), &dir->id);
    read_quorum_id(dir, &text);
    if (!err && dir->node_id != node_id) {
        buf_printf(why, "%s belongs to node %d, but node.id is %d; correct node.id or log.dirs", path,
                   dir->node_id, node_id);
        err = ERR_INVALID;
    }
    if (!err && id &&
        !has_id) { /* Under a new one it would be another voter, and its replicas would be lost. */
        buf_printf(
            why, "%s is corrupt: directory.id is not a valid ID. Restore the file, or treat the disk as lost",
            path);
        err = ERR_INVALID;
    }
    if (!err && !id) /* Written by a Kafka that had no directory ids. */
        err = log_dir_save(dir);
    mem_free(node);
    mem_free(id);
    buf_free(&text);
    return err;
}

/* One that is there and cannot be read is not taken for none: a log could begin with records that were
 * deleted. */
static enum err read_checkpoint(struct log_dir *dir, enum checkpoint which)
{
    char path[SEGMENT_PATH_MAX];
    log_dir_path(dir, checkpoint_names[which], path);
    struct buf text = {0};
    enum err err = plog_read_file(dir->disk, path, &text);
    buf_put_u8(&text, 0);
    enum checkpoint_health health =
        err ? CHECKPOINT_GOOD : checkpoint_text_read((char *)text.data, text.size - 1, &dir->offsets[which]);
    /* When Kafka cuts a log it lowers a line of this one and keeps the rest, so the copy may be out of date.
     * To forget it costs a compaction. */
    if (health == CHECKPOINT_MENDED && which == CHECKPOINT_CLEANER) {
        map_free(&dir->offsets[which]);
        health = CHECKPOINT_LOST;
    }
    if (health == CHECKPOINT_MENDED)
        log_event(dir->logger, LOG_WARN, "storage",
                  "checkpoint file is corrupt; using the intact copy inside it", "file=%s", path);
    if (health == CHECKPOINT_CUT)
        log_event(dir->logger, LOG_ERROR, "storage", "checkpoint file is truncated; using its complete lines",
                  "file=%s", path);
    if (health == CHECKPOINT_LOST)
        log_event(dir->logger, LOG_ERROR, "storage", "checkpoint file is corrupt and is ignored", "file=%s",
                  path);
    buf_free(&text);
    return err == ERR_MISSING ? OK : err;
}

/* What was read must not turn into something older when the power fails: the last process may have died
 * early. */
static enum err keep_checkpoints(struct log_dir *dir)
{
    enum err err = OK;
    for (int i = 0; i < CHECKPOINT_COUNT && !err; i++) {
        char path[SEGMENT_PATH_MAX];
        struct file *file;
        log_dir_path(dir, checkpoint_names[i], path);
        err = dir->disk->ops->open(dir->disk, path, 0, &file);
        if (err == ERR_MISSING) {
            err = OK;
        } else if (!err) { /* The last process may have tried that in vain: see plog_doubt.c. */
            err = dir->clean ? OK : plog_write_again(file, 0, file->ops->size(file));
            if (!err)
                err = file->ops->sync(file);
            file_unref(file);
        }
    }
    return err ? err : dir->disk->ops->sync_dir(dir->disk, dir->path);
}

/* If it stayed there unread, a later start would take the crash before it for an orderly end. */
static enum err read_clean_mark(struct log_dir *dir)
{
    char path[SEGMENT_PATH_MAX];
    log_dir_path(dir, ".kafka_cleanshutdown", path);
    struct buf text = {0};
    dir->broker_epoch = -1;
    enum err err = plog_read_file(dir->disk, path, &text);
    dir->clean = !err;
    buf_put_u8(&text, 0);
    const char *epoch = dir->clean ? strstr((char *)text.data, "\"brokerEpoch\":") : NULL;
    if (epoch)
        dir->broker_epoch = strtoll(epoch + 14, NULL, 10);
    buf_free(&text);
    return err == ERR_MISSING ? OK : err;
}

/* Without the file, a log that was moved from a directory that is gone is blank. */
static void read_ends_elsewhere(struct log_dir *dir)
{
    char path[SEGMENT_PATH_MAX];
    struct buf text = {0};
    log_dir_path(dir, ENDS_ELSEWHERE_FILE, path);

    if (!plog_read_file(dir->disk, path, &text)) {
        buf_put_u8(&text, 0);
        checkpoint_text_read((char *)text.data, text.size - 1, &dir->ends_elsewhere);
    }
    buf_free(&text);
}

/* A disk that has failed is often readable: found out now, and not with the first record. A full one will do.
 */
static enum err check_writable(const struct log_dir *dir)
{
    char path[SEGMENT_PATH_MAX];
    log_dir_path(dir, "writable.tmp", path);
    struct file *file;
    enum err err = dir->disk->ops->open(dir->disk, path, FILE_CREATE, &file);
    if (err)
        return err == ERR_FULL ? OK : err;
    err = file->ops->write(file, 0, "", 1);
    file_unref(file);
    enum err removed = dir->disk->ops->remove(dir->disk, path);
    return err && err != ERR_FULL ? err : removed;
}

enum err log_dir_open(struct disk *disk, const struct logger *logger, const char *path, int32_t node_id,
                      struct uuid new_id, struct log_dir **out, struct buf *why)
{
    enum { INSIDE_MAX = 400 }; /* Names of a partition and of a file in it. */
    if (strlen(path) > SEGMENT_PATH_MAX - INSIDE_MAX) {
        buf_printf(why, "%.40s...: the path of a log directory can have at most %d bytes", path,
                   SEGMENT_PATH_MAX - INSIDE_MAX);
        return ERR_INVALID;
    }
    struct log_dir *dir = mem_zalloc(sizeof *dir);
    dir->disk = disk;
    dir->logger = logger;
    dir->path = mem_copy_text(path, strlen(path));
    dir->broker_epoch = -1;
    enum err err = disk->ops->make_dir(disk, path);
    if (!err)
        err = check_writable(dir);
    if (!err)
        err = read_meta(dir, node_id, new_id, why);
    for (int i = 0; i < CHECKPOINT_COUNT && !err; i++)
        err = read_checkpoint(dir, (enum checkpoint)i);
    if (!err)
        err = dir_stamp_read(disk, path, &dir->stamp);
    if (!err)
        err = read_clean_mark(dir);
    if (!err && dir->clean)
        read_ends_elsewhere(dir);
    if (!err) {
        log_dir_measure(dir);
        char mark[SEGMENT_PATH_MAX];
        log_dir_path(dir, ".kafka_cleanshutdown", mark);
        if (dir->clean)
            err = disk->ops->remove(disk, mark);
        if (!err)
            err = keep_checkpoints(dir);
    }
    if (err) {
        if (!why->size)
            buf_printf(why, "%s: %s", path, err_text(err));
        dir->failed = err == ERR_IO;
        dir->clean = false;
        if (!dir->failed) {
            log_dir_close(dir);
            return err;
        }
    }
    *out = dir;
    return err;
}

void log_dir_close(struct log_dir *dir)
{
    for (int i = 0; i < CHECKPOINT_COUNT; i++)
        map_free(&dir->offsets[i]);
    map_free(&dir->ends_elsewhere);
    mem_free(dir->cluster_id);
    mem_free(dir->path);
    mem_free(dir);
}

enum err log_dir_join(struct log_dir *dir, const char *cluster_id)
{
    mem_free(dir->cluster_id);
    dir->cluster_id = mem_copy_text(cluster_id, strlen(cluster_id));
    return log_dir_save(dir);
}

int64_t log_dir_offset(const struct log_dir *dir, enum checkpoint which, const char *partition, int64_t none)
{
    intptr_t offset = (intptr_t)map_get_str(&dir->offsets[which], str_of(partition));
    return offset ? offset - 1 : none;
}

void log_dir_forget(struct log_dir *dir, const char *partition)
{
    for (int i = 0; i < CHECKPOINT_COUNT; i++)
        map_remove_str(&dir->offsets[i], str_of(partition));
    map_remove_str(&dir->offsets[CHECKPOINT_START], str_of(checkpoint_id_key(partition).text));
}

static void copy_entry(struct log_dir *dir, const struct log_dir *origin, int which, const char *key)
{
    void *offset_plus_one = map_get_str(&origin->offsets[which], str_of(key));
    if (offset_plus_one)
        map_put_str(&dir->offsets[which], str_of(key), offset_plus_one);
}

void log_dir_copy_offsets(struct log_dir *dir, const struct log_dir *origin, const char *partition)
{
    for (int i = 0; i < CHECKPOINT_COUNT; i++)
        copy_entry(dir, origin, i, partition);
    copy_entry(dir, origin, CHECKPOINT_START, checkpoint_id_key(partition).text);
}

static void prepared_path(const struct log_dir *dir, enum checkpoint which, char path[SEGMENT_PATH_MAX])
{
    char name[64];
    text_join(name, sizeof name, str_of(checkpoint_names[which]), ".next");
    log_dir_path(dir, name, path);
}

/*
 * Releases up to 1.1.0 write the log start offsets without a sync. The name can reach the platter before the
 * bytes do: an empty file, with which all that was ever deleted would come back.
 */
static enum err sync_starts(const struct log_dir *dir)
{
    char path[SEGMENT_PATH_MAX];
    struct file *file;
    log_dir_path(dir, checkpoint_names[CHECKPOINT_START], path);
    enum err err = dir->disk->ops->open(dir->disk, path, 0, &file);
    if (err)
        return err == ERR_MISSING ? OK : err;
    err = file->ops->sync(file);
    file_unref(file);
    return err;
}

static bool has_text(const struct log_dir *dir, enum checkpoint which, const struct buf *text)
{
    char path[SEGMENT_PATH_MAX];
    struct buf old = {0};
    log_dir_path(dir, checkpoint_names[which], path);

    bool is_same = !plog_read_file(dir->disk, path, &old) && old.size == text->size &&
                   memcmp(old.data, text->data, old.size) == 0;
    buf_free(&old);
    return is_same;
}

static enum err remove_prepared(const struct log_dir *dir, enum checkpoint which)
{
    char path[SEGMENT_PATH_MAX];
    prepared_path(dir, which, path);
    enum err err = dir->disk->ops->remove(dir->disk, path);
    return err == ERR_MISSING ? OK : err;
}

enum err log_dir_prepare_checkpoint(const struct log_dir *dir, enum checkpoint which, const struct buf *text,
                                    bool *is_prepared)
{
    *is_prepared = false;
    if (has_text(dir, which, text))
        return OK;

    char path[SEGMENT_PATH_MAX];
    struct file *file = NULL;
    prepared_path(dir, which, path);
    enum err err = remove_prepared(dir, which);
    if (!err)
        err = dir->disk->ops->open(dir->disk, path, FILE_CREATE, &file);
    if (err)
        return err;

    err = file->ops->write(file, 0, text->data, text->size);
    if (!err)
        err = file->ops->sync(file);
    file_unref(file);
    *is_prepared = !err;
    return err;
}

enum err log_dir_adopt_checkpoints(const struct log_dir *dir, unsigned files)
{
    _Static_assert(CHECKPOINT_RECOVERY == 0, "the countdown ends with the recovery points");
    for (int which = CHECKPOINT_COUNT - 1; which >= 0; which--) {
        char from[SEGMENT_PATH_MAX], to[SEGMENT_PATH_MAX];
        prepared_path(dir, (enum checkpoint)which, from);
        log_dir_path(dir, checkpoint_names[which], to);

        enum err err = files >> which & 1 ? dir->disk->ops->rename(dir->disk, from, to) : OK;
        if (err && err != ERR_MISSING) /* A missing one is superseded. */
            return err;
    }

    /* The name of a file of log start offsets must not become durable before its bytes. */
    enum err err = sync_starts(dir);
    return err ? err : dir->disk->ops->sync_dir(dir->disk, dir->path);
}

/*
 * A prepared file is older than what is about to be written. Another thread may be renaming it: once it is
 * removed, that rename has either happened or will fail.
 */
static enum err supersede(struct log_dir *dir, enum checkpoint which)
{
    dir->superseded |= 1U << which;
    return dir->adopting >> which & 1 ? remove_prepared(dir, which) : OK;
}

enum err log_dir_checkpoint(struct log_dir *dir, enum checkpoint which,
                            const struct checkpoint_entry *entries, size_t count)
{
    char path[SEGMENT_PATH_MAX];
    log_dir_path(dir, checkpoint_names[which], path);
    enum err err = supersede(dir, which);
    if (err)
        return err;
    struct buf text = {0};
    checkpoint_text_put(entries, count, &text);
    err = plog_write_safely(dir->disk, path, text.data, text.size);
    buf_free(&text);
    return err;
}

bool log_dir_is_gone(const struct log_dir *dir)
{
    char path[SEGMENT_PATH_MAX];
    log_dir_path(dir, "meta.properties", path);
    return path_is_gone(dir->disk, path);
}

enum err log_dir_save_ends_elsewhere(const struct log_dir *dir, const struct checkpoint_entry *entries,
                                     size_t count)
{
    char path[SEGMENT_PATH_MAX];
    struct buf text = {0};
    log_dir_path(dir, ENDS_ELSEWHERE_FILE, path);
    checkpoint_text_put(entries, count, &text);

    enum err err = plog_write_safely(dir->disk, path, text.data, text.size);
    buf_free(&text);
    return err;
}

enum err log_dir_mark_clean(struct log_dir *dir, int64_t broker_epoch)
{
    char path[SEGMENT_PATH_MAX], text[80];
    log_dir_path(dir, ".kafka_cleanshutdown", path);
    int size = snprintf(text, sizeof text, "{\"version\":0,\"brokerEpoch\":%lld}", (long long)broker_epoch);
    return plog_write_safely(dir->disk, path, text, (size_t)size);
}
