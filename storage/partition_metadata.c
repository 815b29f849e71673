/* partition_metadata.c - see partition_metadata.h. */
#include "storage/partition_metadata.h"

#include "common/crc32c.h"
#include "storage/plog.h"

#include <stdio.h>

#define ID_NAME "topic_id: "

/* Positions in the text that is written here. */
enum { ID_SIZE = UUID_TEXT - 1, COPY_AT = 50, TEXT_SIZE = 82 };

static void put_text(struct uuid topic_id, char text[TEXT_SIZE + 1])
{
    char id[UUID_TEXT];
    uuid_print(topic_id, id);
    int size = snprintf(text, TEXT_SIZE + 1, "version: 0\n" ID_NAME "%s\ncopy: %s %08x\n", id, id,
                        crc32c(0, id, ID_SIZE));
    verify(size == TEXT_SIZE);
}

/* By its position, as the lines in front of it may be none any more. `good`: what the file should say. */
static bool read_copy(const struct buf *text, struct uuid *topic_id, char good[TEXT_SIZE + 1])
{
    if (text->size < TEXT_SIZE ||
        !uuid_parse((struct str){(const char *)text->data + COPY_AT, ID_SIZE}, topic_id))
        return false;
    put_text(*topic_id, good);
    return memcmp(text->data + COPY_AT, good + COPY_AT, TEXT_SIZE - COPY_AT) == 0;
}

static enum err read_first(struct buf *text, struct uuid *topic_id)
{
    buf_put_u8(text, 0);
    const char *line = strstr((char *)text->data, ID_NAME);
    *topic_id = UUID_ZERO;
    return !line || uuid_parse((struct str){line + strlen(ID_NAME), ID_SIZE}, topic_id) ? OK : ERR_CORRUPT;
}

enum err partition_metadata_read(struct disk *disk, const char *dir, const struct logger *logger,
                                 struct uuid *topic_id)
{
    char path[SEGMENT_PATH_MAX], good[TEXT_SIZE + 1];
    struct buf text = {0};
    snprintf(path, sizeof path, "%s/partition.metadata", dir);
    *topic_id = UUID_ZERO;
    enum err err = plog_read_file(disk, path, &text);
    if (!err && !read_copy(&text, topic_id, good)) {
        err = read_first(&text, topic_id);
    } else if (!err && logger && memcmp(text.data, good, TEXT_SIZE) != 0) {
        log_event(logger, LOG_WARN, "storage",
                  "partition.metadata is corrupt; using the intact copy of the topic ID inside it", "file=%s",
                  path);
        err = plog_write_safely(disk, path, good, TEXT_SIZE) == ERR_IO ? ERR_IO : OK;
    }
    buf_free(&text);
    return err == ERR_MISSING ? OK : err;
}

enum err partition_metadata_write(struct disk *disk, const char *dir, struct uuid topic_id)
{
    char path[SEGMENT_PATH_MAX], text[TEXT_SIZE + 1];
    snprintf(path, sizeof path, "%s/partition.metadata", dir);
    put_text(topic_id, text);
    return plog_write_file(disk, path, text, TEXT_SIZE, NULL);
}

enum err partition_metadata_sync(struct disk *disk, const char *dir)
{
    char path[SEGMENT_PATH_MAX];
    struct file *file;
    snprintf(path, sizeof path, "%s/partition.metadata", dir);
    enum err err = disk->ops->open(disk, path, 0, &file);
    if (err)
        return err;

    /* An earlier sync may have failed: see plog_doubt.c. */
    err = plog_write_again(file, 0, file->ops->size(file));
    if (!err)
        err = file->ops->sync(file);
    file_unref(file);
    return err ? err : disk->ops->sync_dir(disk, dir);
}
