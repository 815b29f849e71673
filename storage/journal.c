/* journal.c - see journal.h. */
#include "storage/journal.h"

#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"
#include "storage/segment.h"

#include <stdatomic.h>

/*
 * To overwrite a block is faster than to allocate it, so the file grows ahead of small rounds. Larger steps
 * would show in the tail latency.
 */
enum { GROWTH = 128 << 10 };

/* Several syncs may run at once, so each has its own byte in the note. */
enum syncer { SYNCER_BACKGROUND, SYNCER_ROUND, SYNCER_PREPARATION };

static void check(const struct journal *journal)
{
    verify(journal->tail <= journal->head);
    verify(journal->synced <= journal->head);
    verify(journal->head + JOURNAL_BLOCK - journal->tail <= journal->capacity);
    verify(journal->head % JOURNAL_BLOCK == 0);
}

size_t journal_write_max(const struct journal *journal)
{
    int64_t quarter = journal->capacity / 4;
    return (size_t)min_of(quarter, JOURNAL_ENTRIES_MAX);
}

void journal_hand_in(struct journal *journal, struct journal_write *write)
{
    verify(write->entries.size <= journal_write_max(journal));
    write->is_done = false;
    write->next = journal->handed_in;

    while (!atomic_compare_exchange_weak(&journal->handed_in, &write->next, write))
        continue;
}

/* A failed sync is never tried again, and a file system does not change its kind. */
static enum err note_failure(struct journal *journal, enum err err)
{
    if (err == ERR_IO || err == ERR_UNSUPPORTED)
        journal->failure = err;
    return err;
}

/* ---- syncing the file system ---- */

/* A sync that has not been seen to succeed leaves a note for the next process, as in plog_doubt.c. */
static enum err sync_logs(const struct journal *journal, struct file *file, enum syncer syncer)
{
    struct disk *disk = journal->dir->disk;
    char path[SEGMENT_PATH_MAX];
    struct file *note = NULL;
    if (journal->failure == ERR_IO)
        return ERR_IO;

    log_dir_path(journal->dir, JOURNAL_NOTE_NAME, path);
    enum err err = disk->ops->open(disk, path, FILE_CREATE, &note);
    if (!err)
        err = note->ops->write(note, syncer, "\1", 1);

    bool syncs_by_file = file && file->ops->sync_all;
    if (!err)
        err = syncs_by_file ? file->ops->sync_all(file) : disk->ops->sync_all(disk, journal->dir->path);
    if (!err)
        err = note->ops->write(note, syncer, "\0", 1);

    file_unref(note);
    return err;
}

static void raise_synced(struct journal *journal, int64_t position)
{
    int64_t synced = journal->synced;
    while (synced < position && !atomic_compare_exchange_weak(&journal->synced, &synced, position))
        continue;
}

enum err journal_sync(struct journal *journal, struct journal_sync *sync)
{
    verify(journal->is_syncing);
    enum err err = note_failure(journal, sync_logs(journal, sync->file, SYNCER_BACKGROUND));
    if (!err)
        raise_synced(journal, sync->position);

    file_unref(sync->file);
    sync->file = NULL;
    journal->is_syncing = false;
    return err;
}

enum err journal_prepare_retirement(struct journal *journal)
{
    return note_failure(journal, sync_logs(journal, NULL, SYNCER_PREPARATION));
}

/* ---- the file ---- */

static enum err remove_file(const struct log_dir *dir, const char *name)
{
    char path[SEGMENT_PATH_MAX];
    log_dir_path(dir, name, path);

    enum err err = dir->disk->ops->remove(dir->disk, path);
    return err == ERR_MISSING ? OK : err;
}

static enum err rename_file(const struct log_dir *dir, const char *name, const char *new_name)
{
    char from[SEGMENT_PATH_MAX], to[SEGMENT_PATH_MAX];
    log_dir_path(dir, name, from);
    log_dir_path(dir, new_name, to);
    return dir->disk->ops->rename(dir->disk, from, to);
}

/* The marker comes after the journal and goes before it, so no crash leaves it alone. */
static enum err create_marker(const struct log_dir *dir)
{
    char path[SEGMENT_PATH_MAX];
    struct file *file = NULL;
    log_dir_path(dir, JOURNAL_MARKER_NAME, path);

    enum err err = dir->disk->ops->open(dir->disk, path, FILE_CREATE, &file);
    file_unref(file);
    return err ? err : dir->disk->ops->sync_dir(dir->disk, dir->path);
}

static enum err remove_marker(const struct log_dir *dir)
{
    char path[SEGMENT_PATH_MAX];
    log_dir_path(dir, JOURNAL_MARKER_NAME, path);

    enum err err = dir->disk->ops->remove(dir->disk, path);
    if (err)
        return err == ERR_MISSING ? OK : err;
    return dir->disk->ops->sync_dir(dir->disk, dir->path);
}

enum err journal_remove(const struct log_dir *dir)
{
    enum err err = remove_marker(dir);
    if (!err)
        err = remove_file(dir, JOURNAL_NAME);
    return err ? err : remove_file(dir, JOURNAL_NOTE_NAME);
}

static enum err keep_corrupt(const struct log_dir *dir)
{
    enum err err = remove_marker(dir);
    if (!err)
        err = rename_file(dir, JOURNAL_NAME, JOURNAL_NAME ".corrupt");
    return err == ERR_MISSING ? OK : err;
}

static enum err retire(struct journal *journal)
{
    const struct log_dir *dir = journal->dir;
    enum err err = has_bug(BUG_RETIRED_UNSYNCED) ? OK : sync_logs(journal, journal->file, SYNCER_ROUND);
    if (!err && journal->is_corrupt)
        err = keep_corrupt(dir);
    if (err)
        return err;

    /* From here on no round may go to this file, whether its name stays or not. */
    file_unref(journal->file);
    journal->file = NULL;
    journal->is_corrupt = false;
    journal->tail = journal->head;
    raise_synced(journal, journal->head);

    err = journal_remove(dir);
    if (!err)
        err = dir->disk->ops->sync_dir(dir->disk, dir->path);
    if (!err)
        journal->file_number++;
    journal->is_left = err != OK;
    journal->has_file = journal->is_left;
    return err;
}

enum err journal_retire(struct journal *journal)
{
    return journal->has_file ? note_failure(journal, retire(journal)) : OK;
}

/* Yields `size` bytes at an address that is a multiple of a block. */
static uint8_t *take_blocks(struct buf *scratch, int64_t size)
{
    buf_reserve(scratch, (size_t)size + JOURNAL_BLOCK);
    return scratch->data + (-(uintptr_t)scratch->data % JOURNAL_BLOCK);
}

static enum err write_blocks(struct file *file, int64_t pos, const uint8_t *data, int64_t size)
{
    enum err err = file->ops->write(file, pos, data, (size_t)size);
    return err || (pos > 0 && has_bug(BUG_ROUND_UNSYNCED)) ? err : file->ops->sync(file);
}

/* The file gets its name with a durable header, so one without a header is corrupt. */
static enum err create(struct journal *journal, struct buf *scratch)
{
    const struct log_dir *dir = journal->dir;
    char path[SEGMENT_PATH_MAX];
    struct file *file = NULL;
    uint8_t *header = take_blocks(scratch, JOURNAL_BLOCK);
    journal_header_put(header, journal->salt);
    log_dir_path(dir, JOURNAL_NAME ".tmp", path);

    enum err err = dir->disk->ops->open(dir->disk, path, FILE_CREATE | FILE_JOURNAL, &file);
    if (!err)
        err = write_blocks(file, 0, header, JOURNAL_BLOCK);
    if (!err)
        err = rename_file(dir, JOURNAL_NAME ".tmp", JOURNAL_NAME);
    journal->has_file |= !err;
    if (!err)
        err = dir->disk->ops->sync_dir(dir->disk, dir->path);
    if (!err)
        err = create_marker(dir);
    if (err) {
        file_unref(file);
        return err_worse(err, remove_file(dir, JOURNAL_NAME ".tmp"));
    }

    /* The first round is at the start of a lap. */
    journal->head += (journal->capacity - journal->head % journal->capacity) % journal->capacity;
    journal->tail = journal->head;
    raise_synced(journal, journal->head);
    journal->file = file;
    journal->file_size = JOURNAL_BLOCK;
    return OK;
}

/* ---- rounds ---- */

/* A round of `size` bytes does not wrap around. */
static int64_t position_for(const struct journal *journal, int64_t size)
{
    int64_t left_in_lap = journal->capacity - journal->head % journal->capacity;
    return journal_pad(size) <= left_in_lap ? journal->head : journal->head + left_in_lap;
}

static bool fits(const struct journal *journal, int64_t size, int64_t tail)
{
    return position_for(journal, size) + journal_pad(size) + JOURNAL_BLOCK - tail <= journal->capacity;
}

/* The round has `size` bytes: its header, and the entries of the first waiting writes. */
static enum err write_round(struct journal *journal, struct buf *scratch, int64_t size)
{
    struct journal_round round = {.size = size,
                                  .salt = journal->salt,
                                  .position = position_for(journal, size),
                                  .previous_end = journal->head,
                                  .tail = journal->synced};
    int64_t pos = JOURNAL_BLOCK + round.position % journal->capacity, end = pos + journal_pad(size);

    if (end > journal->file_size) {
        int64_t ahead = pos + GROWTH, limit = JOURNAL_BLOCK + journal->capacity;
        if (end < ahead)
            end = min_of(ahead, limit);

        enum err err = log_dir_take_room(journal->dir, (size_t)(end - journal->file_size));
        if (err)
            return err;
    }

    uint8_t *data = take_blocks(scratch, end - pos);
    int64_t filled = JOURNAL_ROUND_HEADER;
    for (const struct journal_write *write = journal->waiting; filled < size; write = write->next) {
        memcpy(data + filled, write->entries.data, write->entries.size);
        filled += (int64_t)write->entries.size;
    }
    memset(data + size, 0, (size_t)(end - pos - size));
    journal_round_put(data, &round);

    enum err err = write_blocks(journal->file, pos, data, end - pos);
    if (err)
        return err;

    journal->file_size = max_of(end, journal->file_size);
    journal->head = round.position + journal_pad(size);
    journal->tail = round.tail;
    journal->round_count++;
    journal->written_bytes += end - pos;
    check(journal);
    return OK;
}

/* A round without entries records the new tail, and the block that is always free takes it. */
static enum err make_room(struct journal *journal, struct buf *scratch, int64_t size)
{
    while (!fits(journal, size, journal->tail)) {
        mark_reached("", "a round waits for space in the journal");
        if (!fits(journal, size, journal->synced)) {
            enum err err = sync_logs(journal, journal->file, SYNCER_ROUND);
            if (err)
                return err;
            raise_synced(journal, journal->head);
        }

        enum err err = write_round(journal, scratch, JOURNAL_ROUND_HEADER);
        if (err)
            return err;
    }
    return OK;
}

static void take_handed_in(struct journal *journal)
{
    struct journal_write **end = &journal->waiting;
    while (*end)
        end = &(*end)->next;

    for (struct journal_write *write = atomic_exchange(&journal->handed_in, NULL), *next; write;
         write = next) {
        next = write->next;
        write->next = *end;
        *end = write;
    }
}

static void run_round(struct journal *journal, struct buf *scratch)
{
    size_t size = 0;
    const struct journal_write *later = journal->waiting;
    for (; later && size + later->entries.size <= journal_write_max(journal); later = later->next)
        size += later->entries.size;

    enum err err = journal->failure;
    if (!err && journal->is_left)
        err = retire(journal);
    if (!err && !journal->file)
        err = create(journal, scratch);
    if (!err)
        err = make_room(journal, scratch, JOURNAL_ROUND_HEADER + (int64_t)size);
    if (!err)
        err = write_round(journal, scratch, JOURNAL_ROUND_HEADER + (int64_t)size);
    note_failure(journal, err);

    for (; journal->waiting != later; journal->waiting = journal->waiting->next) {
        journal->waiting->err = err;
        journal->waiting->file_number = journal->file_number;
        journal->waiting->is_done = true;
    }
}

void journal_complete(struct journal *journal, struct journal_write *write)
{
    while (!write->is_done) {
        take_handed_in(journal);
        verify(journal->waiting);
        run_round(journal, &write->scratch);
    }

    bool is_sync_due = journal->file && journal->head - journal->synced >= journal->capacity / 3;
    if (is_sync_due && !journal->is_syncing && !journal->failure) {
        if (has_bug(BUG_RING_REUSED_EARLY))
            raise_synced(journal, journal->head);
        journal->is_syncing = true;
        write->sync = (struct journal_sync){.file = file_ref(journal->file), .position = journal->head};
    }
}

void journal_close(struct journal *journal)
{
    file_unref(journal->file);
    journal->file = NULL;
}
