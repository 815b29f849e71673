/* segment_range.c - see segment_range.h. */
#include "storage/segment_range.h"

#include "storage/plog_changes.h"

#include <stdio.h>
#include <stdlib.h>

#define PREFIX "segments"

enum { DECIMAL = 10, NAME_SIZE = sizeof PREFIX + 3 * sizeof "-9223372036854775808" };

static const char *print_name(struct segment_range range, char name[NAME_SIZE])
{
    snprintf(name, NAME_SIZE, PREFIX "-%lld-%lld-%lld", (long long)range.first, (long long)range.last,
             (long long)range.count);
    return name;
}

static const char *locate(const char *dir, struct segment_range range, char path[SEGMENT_PATH_MAX])
{
    char name[NAME_SIZE];
    snprintf(path, SEGMENT_PATH_MAX, "%s/%s", dir, print_name(range, name));
    return path;
}

static int64_t next_number(const char **rest)
{
    char *end;
    if (**rest != '-')
        return -1;

    int64_t number = strtoll(*rest + 1, &end, DECIMAL);
    *rest = end;
    return number;
}

struct segment_range segment_range_parse(const char *name)
{
    struct segment_range range, none = {0};
    char expected[NAME_SIZE];
    if (strncmp(name, PREFIX, sizeof PREFIX - 1) != 0)
        return none;

    const char *rest = name + sizeof PREFIX - 1;
    range.first = next_number(&rest);
    range.last = next_number(&rest);
    range.count = next_number(&rest);

    bool is_valid = range.first >= 0 && range.last >= range.first && range.count > 0;
    return is_valid && strcmp(name, print_name(range, expected)) == 0 ? range : none;
}

static bool is_later(struct segment_range a, struct segment_range b)
{
    if (a.last != b.last)
        return a.last > b.last;
    return a.first != b.first ? a.first > b.first : a.count < b.count;
}

/* There are several after the files of an older copy were put back. */
void segment_range_take(struct plog *log, const char *name)
{
    char path[SEGMENT_PATH_MAX];
    struct segment_range found = segment_range_parse(name), older = found;
    if (!found.count)
        return;

    if (!log->range.count || is_later(found, log->range)) {
        older = log->range;
        log->range = found;
    }
    if (older.count)
        plog_set_aside(log, locate(log->dir, older, path));
}

bool segment_range_lacks(struct segment_range range, const int64_t *bases, size_t count)
{
    int64_t found = 0;
    for (size_t i = 0; i < count; i++)
        found += bases[i] >= range.first && bases[i] <= range.last;
    return found < range.count;
}

struct segment_range segment_range_of(const struct plog *log, size_t from, size_t to)
{
    verify(from <= to);
    verify(to <= log->segments.count);
    if (from == to)
        return (struct segment_range){0};

    return (struct segment_range){log->segments.items[from]->base, log->segments.items[to - 1]->base,
                                  (int64_t)(to - from)};
}

static enum err create(struct disk *disk, const char *path)
{
    struct file *file;
    enum err err = disk->ops->open(disk, path, FILE_CREATE, &file);
    if (!err)
        file_unref(file);
    return err;
}

static enum err replace(struct plog_change *change)
{
    struct disk *disk = change->disk;
    char from[SEGMENT_PATH_MAX], to[SEGMENT_PATH_MAX];
    locate(change->path, change->old_range, from);
    locate(change->path, change->new_range, to);

    bool has_both = change->old_range.count > 0 && change->new_range.count > 0;
    if (has_both && !disk->ops->rename(disk, from, to))
        return OK;

    /* After a change that has failed, the file may have another name than the log expects. */
    enum err err = change->old_range.count ? disk->ops->remove(disk, from) : OK;
    if (err == ERR_MISSING)
        err = segment_range_remove(disk, change->path);

    /* The old name stays, and claims segments that the next changes would delete. */
    if (err == ERR_IO)
        change->failure = CHANGE_FINAL;
    return err || !change->new_range.count ? err : create(disk, to);
}

static void on_replaced(struct plog *log, struct plog_change *change)
{
    if (change->err)
        log->range = (struct segment_range){.count = -1};
}

void segment_range_save(struct plog *log, struct segment_range range)
{
    bool is_wanted = log->range.count || (range.count > 1 && log->keeps_range);
    if (!is_wanted || memcmp(&range, &log->range, sizeof range) == 0)
        return;

    struct plog_change change = {
        .work = replace, .done = on_replaced, .path = log->dir, .old_range = log->range, .new_range = range};
    log->range = range;
    plog_change_later(log, &change);
}

static void find_range(void *context, const char *name)
{
    struct segment_range range = segment_range_parse(name);
    if (range.count)
        *(struct segment_range *)context = range;
}

enum err segment_range_remove(struct disk *disk, const char *dir)
{
    char path[SEGMENT_PATH_MAX];
    struct segment_range range = {0};

    enum err err = disk->ops->list(disk, dir, find_range, &range);
    return err || !range.count ? err : disk->ops->remove(disk, locate(dir, range, path));
}
