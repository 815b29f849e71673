/*
 * import_copy.c - carries files by reflink, or else by copying; see import.h. Never by hard link: a
 * truncation or a repair would change Kafka's file.
 *
 * REPEATING. A large file gets the modification time of its source only once its data is on disk, so the
 * same size and time mean that it is complete, even after a power failure. Small files are always carried
 * again, which is faster than syncing each. What the source no longer has is removed.
 */
#define _GNU_SOURCE
#include "broker/tools/cli/migrate/import.h"

#include "broker/tools/cli/table.h"
#include "broker/tools/client/terminal.h"
#include "common/minmax.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#ifndef FICLONE
#define FICLONE _IOW(0x94, 9, int) /* Of <linux/fs.h>, which conflicts with the C library's headers. */
#endif

enum { LARGE_FILE = 16 << 20, CHUNK = 8 << 20, BUFFER = 128 << 10, PROGRESS_EVERY_MS = 100, BAR_WIDTH = 30 };

bool import_progress_is_due(struct import *import)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    int64_t now_ms = now.tv_sec * 1000 + now.tv_nsec / 1000000;
    if (now_ms - import->progress_ms < PROGRESS_EVERY_MS)
        return false;
    import->progress_ms = now_ms;
    if (!isatty(STDERR_FILENO))
        return false;

    terminal_erase_line();
    return true;
}

static void show_progress(struct import *import)
{
    char done_text[SIZE_TEXT], all_text[SIZE_TEXT], bar[BAR_WIDTH + 1] = "";
    if (!import_progress_is_due(import))
        return;
    int64_t done = import->cloned_bytes + import->copied_bytes + import->kept_bytes;
    double share = done < import->bytes ? (double)done / (double)import->bytes : 1;
    memset(bar, '#', (size_t)(share * BAR_WIDTH));
    fprintf(stderr, "[%-*s] %3d%%  %s of %s", BAR_WIDTH, bar, (int)(share * 100), size_print(done, done_text),
            size_print(import->bytes, all_text));
    fflush(stderr);
}

/* ---- one file ---- */

bool import_copy_is_done(const char *target, const struct stat *source)
{
    struct stat found;
    return source->st_size >= LARGE_FILE && lstat(target, &found) == 0 && S_ISREG(found.st_mode) &&
           found.st_nlink == 1 && found.st_size == source->st_size &&
           found.st_mtim.tv_sec == source->st_mtim.tv_sec && found.st_mtim.tv_nsec == source->st_mtim.tv_nsec;
}

bool import_copy_can_clone(const char *file, const char *dir)
{
    int from = open(file, O_RDONLY | O_CLOEXEC), to = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    bool can = from >= 0 && to >= 0 && ioctl(to, FICLONE, from) == 0;
    if (from >= 0)
        close(from);
    if (to >= 0)
        close(to);
    return can;
}

struct copy {
    int from, to;
    off_t first, pos, size; /* In the source, whose byte `first` begins the copy. */
};

/* Some of the bytes from copy->pos to `end`. Returns how many, or -1 with errno. */
static ssize_t copy_some(const struct copy *copy, off_t end)
{
    static char buffer[BUFFER];
    off_t from_pos = copy->pos, to_pos = copy->pos - copy->first;
    size_t size = (size_t)min_of(end - copy->pos, CHUNK);
    ssize_t done = copy_file_range(copy->from, &from_pos, copy->to, &to_pos, size, 0);
    if (done <= 0) { /* Between file systems it is not available. A real error comes again. */
        done = pread(copy->from, buffer, min_of(size, sizeof buffer), copy->pos);
        done = done > 0 ? pwrite(copy->to, buffer, (size_t)done, copy->pos - copy->first) : done;
    }
    if (done == 0)
        errno = ENODATA; /* The source has shrunk. */
    return done > 0 ? done : -1;
}

/* Holes stay holes: after a crash each partition has two index files of 10 MB that are nearly all hole. */
static bool copy_bytes(struct import *import, struct copy *copy)
{
    while (copy->pos < copy->size) {
        off_t start = lseek(copy->from, copy->pos, SEEK_DATA);
        start = start >= 0 ? start : errno == ENXIO ? copy->size : copy->pos;
        off_t end = lseek(copy->from, start, SEEK_HOLE);
        end = end > start && end < copy->size ? end : copy->size;
        import->copied_bytes += start - copy->pos;
        for (copy->pos = start; copy->pos < end; show_progress(import)) {
            ssize_t done = copy_some(copy, end);
            if (done < 0)
                return false;
            if (copy->size >= LARGE_FILE) /* The disk writes while the next chunk is read. */
                sync_file_range(copy->to, copy->pos - copy->first, done, SYNC_FILE_RANGE_WRITE);
            copy->pos += done;
            import->copied_bytes += done;
        }
    }
    return ftruncate(copy->to, copy->size - copy->first) == 0;
}

static bool carry_file(struct import *import, const char *source, const char *target,
                       const struct stat *found, off_t first)
{
    if (import_copy_is_done(target, found)) {
        import->kept_bytes += found->st_size;
        return true;
    }
    struct copy copy = {.from = open(source, O_RDONLY | O_CLOEXEC),
                        .to = -1,
                        .first = first,
                        .pos = first,
                        .size = found->st_size};
    if (copy.from < 0)
        return import_failed(import, "read", source);
    if (unlink(target) == 0 || errno == ENOENT)
        copy.to = open(target, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool cloned = copy.to >= 0 && first == 0 && ioctl(copy.to, FICLONE, copy.from) == 0;
    import->cloned_bytes += cloned ? found->st_size : 0;
    /* Retention goes by the modification time where records have no timestamps. */
    bool good = copy.to >= 0 && (cloned || copy_bytes(import, &copy)) &&
                (found->st_size < LARGE_FILE || fsync(copy.to) == 0) &&
                futimens(copy.to, (const struct timespec[]){found->st_atim, found->st_mtim}) == 0;
    int error = errno;
    close(copy.from);
    if (copy.to >= 0 && close(copy.to) != 0 && good) {
        good = false;
        error = errno;
    }
    if (!good)
        findings_refuse(&import->findings, "cannot copy %s to %s: %s. Fix that, then run the %s again",
                        source, target, strerror(error), import->direction->command);
    return good;
}

/* ---- what an earlier run left ---- */

/* A file, or a directory of files. */
static bool remove_entry(int parent, const char *name)
{
    if (unlinkat(parent, name, 0) == 0)
        return true;
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *files = fd >= 0 ? fdopendir(fd) : NULL;
    if (!files)
        return false;
    for (const struct dirent *file; (file = readdir(files));)
        unlinkat(fd, file->d_name, 0); /* If one stays, the directory does. */
    closedir(files);
    return unlinkat(parent, name, AT_REMOVEDIR) == 0;
}

bool import_remove_entries(struct import *import, const char *dir,
                           bool (*goes)(const void *context, const char *name), const void *context)
{
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *entries = fd >= 0 ? fdopendir(fd) : NULL;
    if (!entries)
        return errno == ENOENT || import_failed(import, "list", dir);
    bool good = true;
    for (const struct dirent *entry; good && (entry = readdir(entries));) {
        const char *name = entry->d_name;
        if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && goes(context, name) &&
            !remove_entry(fd, name))
            good = import_failed(import, "remove", arena_printf(&import->arena, "%s/%s", dir, name).data);
    }
    closedir(entries);
    return good;
}

static bool is_not_in(const void *source_dir, const char *name)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", (const char *)source_dir, name);
    return access(path, F_OK) != 0;
}

static bool is_obsolete(const void *source_dir, const char *name)
{
    return import_is_checkpoint(name) || (import_is_partition(name) && is_not_in(source_dir, name));
}

/* ---- a log directory ---- */

static bool carry_entry(struct import *import, struct import_dir *dir, enum import_entry kind,
                        const char *name, const struct stat *found)
{
    char source[PATH_MAX], target[PATH_MAX];
    struct import_part part = import_formats_part(import, dir, name);
    snprintf(source, sizeof source, "%s/%s", dir->source, name);
    snprintf(target, sizeof target, "%s/%s", dir->target, name);
    show_progress(import);
    if (kind == ENTRY_LEFT || (import->lacks_replicas && strcmp(name, CLEAN_SHUTDOWN_FILE) == 0))
        return true;

    if (part.name != name) { /* An earlier run may have copied all of it. */
        if (unlink(target) != 0 && errno != ENOENT)
            return import_failed(import, "remove", target);
        if (!part.name)
            return true;
        snprintf(target, sizeof target, "%s/%s", dir->target, part.name);
    }

    if (kind == ENTRY_FILE)
        return carry_file(import, source, target, found, part.from);
    if (mkdir(target, 0700) == 0)
        return true;
    return errno == EEXIST ? import_remove_entries(import, target, is_not_in, source)
                           : import_failed(import, "create", target);
}

bool import_copy_dir(struct import *import, struct import_dir *dir)
{
    bool good = import_remove_entries(import, dir->target, is_obsolete, dir->source) &&
                import_walk(import, dir, carry_entry);
    if (isatty(STDERR_FILENO))
        terminal_erase_line();
    return good;
}
