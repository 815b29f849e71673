/*
 * log_dir_room.c - how much of a disk records may take; see log_dir.h.
 *
 * WHY BALLAST. Other programs know nothing of the reserve, and a user's quota shows in no figure of the disk.
 * But to delete takes room: for a record of metadata, a checkpoint, a new segment. So a part of the reserve
 * lies in a file, which goes when there is nothing else. The directory is full until that can be had again.
 */
#include "storage/log_dir.h"

#include "common/bugs.h"
#include "storage/segment.h"

enum { RESERVE_MAX = 64 << 20, BALLAST_MAX = 4 << 20 };

/* A disk is short of space with less than a tenth free, unless that is still so much. */
enum { SHORT_ONE_IN = 10, SHORT_GIB_MAX = 16, GIB = 1 << 30 };

static int64_t ballast_size(const struct log_dir *dir)
{
    return dir->reserve / 4 < BALLAST_MAX ? dir->reserve / 4 : BALLAST_MAX;
}

static bool find_free(struct log_dir *dir, int64_t *total, int64_t *free_bytes)
{
    if (dir->failed || dir->disk->ops->space(dir->disk, dir->path, total, free_bytes))
        return false;
    dir->reserve = *total / 20 < RESERVE_MAX ? *total / 20 : RESERVE_MAX;
    return true;
}

/* ERR_FULL: there is no room for it and as much again. */
static enum err take_ballast(const struct log_dir *dir, const char *path)
{
    struct disk *disk = dir->disk;
    char trial[SEGMENT_PATH_MAX];
    text_join(trial, sizeof trial, str_of(path), ".tmp");
    enum err err = disk->ops->hold(disk, path, ballast_size(dir));
    if (!err)
        err = disk->ops->hold(disk, trial, ballast_size(dir));
    disk->ops->remove(disk, trial);
    return err;
}

void log_dir_trim_ballast(struct log_dir *dir)
{
    char path[SEGMENT_PATH_MAX];
    int64_t total;
    int64_t free_bytes;
    if (!dir->disk->ops->hold || dir->ballast == BALLAST_IMPOSSIBLE || !find_free(dir, &total, &free_bytes))
        return;
    uint32_t denials = __atomic_load_n(&dir->disk->denials, __ATOMIC_RELAXED);
    bool is_tight = free_bytes < ballast_size(dir) * (dir->ballast == BALLAST_DROPPED ? 3 : 1);
    if (dir->ballast == BALLAST_HELD && denials == dir->denials && !is_tight)
        return;
    text_join(path, sizeof path, str_of(dir->path), "/.ballast");
    enum err err = is_tight ? ERR_FULL : take_ballast(dir, path);
    if (err == ERR_FULL) /* No other thread may append to the freed room before log_dir_measure() runs. */
        __atomic_store_n(&dir->room, 0, __ATOMIC_SEQ_CST);
    if (err == ERR_FULL || err == ERR_UNSUPPORTED)
        dir->disk->ops->remove(dir->disk, path);
    else if (err)
        return; /* Nothing is known. What fails here fails for records too, and is dealt with there. */
    dir->ballast = !err ? BALLAST_HELD : err == ERR_FULL ? BALLAST_DROPPED : BALLAST_IMPOSSIBLE;
    dir->denials = denials;
}

void log_dir_measure(struct log_dir *dir)
{
    int64_t total;
    int64_t free_bytes;
    int64_t room_before = __atomic_load_n(&dir->room, __ATOMIC_SEQ_CST);
    int64_t writing = __atomic_load_n(&dir->writing, __ATOMIC_SEQ_CST);
    if (!find_free(dir, &total, &free_bytes))
        return;
    int64_t reserve = dir->reserve;
    if (dir->ballast == BALLAST_HELD)
        free_bytes += ballast_size(dir);
    else if (dir->ballast == BALLAST_DROPPED && free_bytes > reserve) /* Not for this user. */
        free_bytes = ballast_size(dir);
    /* Once full it takes some more until there is room, or each record that is deleted would change it. */
    bool full = free_bytes <= reserve + (dir->full ? reserve / 8 : 0);
    int64_t room = free_bytes - reserve;
    /* The disk may not show the writes that were under way, nor those that have taken room since. */
    __atomic_add_fetch(&dir->room, room - writing - room_before, __ATOMIC_SEQ_CST);
    /* Records stop short of the reserve. But one giant among them does not make a disk full. */
    full |= room < __atomic_load_n(&dir->refused, __ATOMIC_RELAXED) && room < reserve;
    if (!full)
        __atomic_store_n(&dir->refused, 0, __ATOMIC_RELAXED);
    if (full != dir->full && !has_bug(BUG_FULL_UNTOLD))
        log_event(dir->logger, full ? LOG_ERROR : LOG_INFO, "storage",
                  full ? "a disk is full: writes to this log directory are rejected until space is freed"
                       : "disk space is available again: writes to this log directory are accepted",
                  "dir=%s free=%lld reserve=%lld", dir->path, (long long)free_bytes, (long long)reserve);
    dir->is_short = full || (free_bytes < total / SHORT_ONE_IN && free_bytes < (int64_t)SHORT_GIB_MAX * GIB);
    dir->full = full;
}

enum err log_dir_take_room(struct log_dir *dir, size_t size)
{
    int64_t room = __atomic_load_n(&dir->room, __ATOMIC_RELAXED);
    while (!dir->full && room >= (int64_t)size)
        if (__atomic_compare_exchange_n(&dir->room, &room, room - (int64_t)size, true, __ATOMIC_SEQ_CST,
                                        __ATOMIC_RELAXED))
            return OK;
    if (!dir->full)
        __atomic_store_n(&dir->refused, (int64_t)size, __ATOMIC_RELAXED);
    return ERR_FULL;
}

enum err log_dir_begin_write(struct log_dir *dir, size_t size)
{
    __atomic_add_fetch(&dir->writing, (int64_t)size, __ATOMIC_SEQ_CST);
    enum err err = log_dir_take_room(dir, size);
    if (err)
        log_dir_end_write(dir, size);
    return err;
}

void log_dir_end_write(struct log_dir *dir, size_t size)
{
    int64_t left = __atomic_sub_fetch(&dir->writing, (int64_t)size, __ATOMIC_SEQ_CST);
    verify(left >= 0);
}

enum err log_dir_lend_room(struct log_dir *dir, int64_t size)
{
    log_dir_measure(dir);
    int64_t room = __atomic_load_n(&dir->room, __ATOMIC_RELAXED);
    if (dir->ballast == BALLAST_DROPPED) /* That is all there is, and it was kept for this. */
        return size <= room + dir->reserve - ballast_size(dir) / 4 ? OK : ERR_FULL;
    /* A leader stops just short of full when his followers get there first. */
    bool is_tight = dir->full || room <= dir->reserve / 8;
    return size <= room + (is_tight ? dir->reserve / 2 : 0) ? OK : ERR_FULL;
}
