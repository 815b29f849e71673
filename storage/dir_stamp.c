/* dir_stamp.c - see dir_stamp.h. */
#include "storage/dir_stamp.h"

#include "common/crc32c.h"
#include "storage/plog.h"

#include <stdio.h>

enum { SLOTS = 2, SLOT_DISTANCE = 4096, NUMBER_AT = 8, CRC_AT = 12, SLOT_SIZE = 16 };

static enum err open_file(struct disk *disk, const char *dir, int flags, struct file **file)
{
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s/" DIR_STAMP_FILE, dir);
    return disk->ops->open(disk, path, flags, file);
}

static enum err write_slot(struct file *file, const struct dir_stamp *stamp)
{
    uint8_t bytes[SLOT_SIZE];
    put_be64(bytes, (uint64_t)stamp->stamp);
    put_be32(bytes + NUMBER_AT, stamp->number);
    put_be32(bytes + CRC_AT, crc32c(0, bytes, CRC_AT));

    enum err err = file->ops->write(file, (int64_t)stamp->slot * SLOT_DISTANCE, bytes, sizeof bytes);
    return err ? err : file->ops->sync(file);
}

static enum err read_slot(struct file *file, uint8_t slot, struct dir_stamp *best)
{
    uint8_t bytes[SLOT_SIZE];
    size_t got = 0;
    enum err err = file->ops->read(file, (int64_t)slot * SLOT_DISTANCE, bytes, sizeof bytes, &got);
    if (err || got < sizeof bytes || get_be32(bytes + CRC_AT) != crc32c(0, bytes, CRC_AT))
        return err;

    if ((int64_t)get_be64(bytes) > best->stamp)
        *best = (struct dir_stamp){(int64_t)get_be64(bytes), (uint16_t)get_be32(bytes + NUMBER_AT), slot};
    return OK;
}

enum err dir_stamp_read(struct disk *disk, const char *dir, struct dir_stamp *stamp)
{
    struct file *file = NULL;
    *stamp = (struct dir_stamp){0};
    enum err err = open_file(disk, dir, 0, &file);
    if (err)
        return err == ERR_MISSING ? OK : err;

    for (uint8_t slot = 0; slot < SLOTS && !err; slot++)
        err = read_slot(file, slot, stamp);

    /* The last process may have died before its sync, and the next write goes to the other slot. */
    if (!err && stamp->stamp && write_slot(file, stamp) == ERR_IO)
        err = ERR_IO;
    file_unref(file);
    return err;
}

enum err dir_stamp_write(struct disk *disk, const char *dir, const struct dir_stamp *stamp, bool syncs_name)
{
    struct file *file = NULL;
    verify(stamp->slot < SLOTS);
    enum err err = open_file(disk, dir, syncs_name ? FILE_CREATE : 0, &file);
    if (err)
        return err;

    err = write_slot(file, stamp);
    file_unref(file);
    return !err && syncs_name ? disk->ops->sync_dir(disk, dir) : err;
}
