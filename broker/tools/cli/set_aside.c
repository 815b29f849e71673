/*
 * set_aside.c - `cairn set-aside`: lists and removes records that a broker has set aside.
 *
 * It works on the broker's files, whether that runs or not, since the container image has neither ls nor rm.
 */
#include "broker/shell/shell.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/table.h"
#include "storage/aside_dir.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

typedef VEC(char *) path_list;

struct listing {
    const char *dir;
    path_list paths;
};

static void note_path(void *context, const char *name)
{
    struct listing *listing = context;
    struct buf path = {0};
    buf_printf(&path, "%s/%s", listing->dir, name);
    vec_push(&listing->paths, mem_copy_text((const char *)path.data, path.size));
    buf_free(&path);
}

/* false: it cannot be listed, which is printed. The caller frees the paths in any case. */
static bool list_dir(const char *dir, path_list *paths)
{
    struct listing listing = {.dir = dir};
    enum err err = shell_disk.ops->list(&shell_disk, dir, note_path, &listing);
    *paths = listing.paths;
    if (err)
        fprintf(stderr, "cairn: cannot list %s: %s\n", dir, err_text(err));
    return !err;
}

static enum err read_manifest(const char *path, struct aside_manifest *manifest)
{
    if (!text_ends_with(path, "-stray") || strlen(path) >= SEGMENT_PATH_MAX)
        return ERR_MISSING;
    return aside_manifest_read(&shell_disk, path, manifest);
}

/* ---- list ---- */

static void put_row(struct table *table, const struct aside_manifest *manifest, const char *path,
                    const path_list *files)
{
    struct buf segments = {0};
    for (size_t i = 0; i < files->count; i++)
        if (text_ends_with(files->items[i], ".log"))
            buf_printf(&segments, "%s%s", segments.size ? "," : "", files->items[i]);

    table_text(table, str_of(manifest->topic));
    table_int(table, manifest->partition);
    table_text(table, str_of(aside_state_name(manifest->state)));
    table_int(table, manifest->first_offset);
    table_int(table, manifest->end_offset);
    table_text(table, str_of(path));
    table_text(table,
               segments.size ? (struct str){(const char *)segments.data, (int32_t)segments.size} : STR_NULL);
    buf_free(&segments);
}

static bool list_one(struct table *table, const char *path)
{
    struct aside_manifest manifest;
    enum err err = read_manifest(path, &manifest);
    if (err == ERR_MISSING && text_ends_with(path, "-stray"))
        fprintf(stderr,
                "cairn: note: %s is not part of the cluster, and may have the only copy of acknowledged "
                "records or of metadata. Read it with `cairn kafka-dump-log` before you delete it\n",
                path);
    if (err == ERR_MISSING)
        return true;
    if (err) {
        fprintf(stderr, "cairn: cannot read %s/" ASIDE_MANIFEST ": %s\n", path, err_text(err));
        return false;
    }

    path_list files;
    bool is_listed = list_dir(path, &files);
    put_row(table, &manifest, path, &files);
    vec_free_with_items(&files);
    return is_listed;
}

int cli_set_aside_list(const struct args *args)
{
    struct table table = table_of(args, "topic partition state first_offset end_offset path files");
    bool is_complete = true;
    const char *dir;
    table.tall = true;

    for (int at = 0; (dir = arg_operand(args, &at));) {
        path_list paths;
        is_complete &= list_dir(dir, &paths);
        for (size_t i = 0; i < paths.count; i++)
            is_complete &= list_one(&table, paths.items[i]);
        vec_free_with_items(&paths);
    }

    table_print(&table);
    return is_complete ? 0 : 1;
}

/* ---- remove ---- */

static bool remove_path(const char *path)
{
    enum err err = shell_disk.ops->remove(&shell_disk, path);
    if (err)
        fprintf(stderr, "cairn: cannot remove %s: %s\n", path, err_text(err));
    return !err;
}

/* The manifest goes last, so that the command can be repeated after an error. */
static bool remove_dir(const char *path)
{
    path_list files;
    const char *manifest = NULL;
    bool is_removed = list_dir(path, &files);
    for (size_t i = 0; i < files.count && is_removed; i++)
        if (text_ends_with(files.items[i], "/" ASIDE_MANIFEST))
            manifest = files.items[i];
        else
            is_removed = remove_path(files.items[i]);

    is_removed = is_removed && (!manifest || remove_path(manifest)) && remove_path(path);
    vec_free_with_items(&files);
    return is_removed;
}

static bool remove_one(const char *given)
{
    char path[PATH_MAX];
    struct aside_manifest manifest;
    if (!realpath(given, path)) {
        fprintf(stderr, "cairn: cannot remove %s: %s. Run this on the broker's machine\n", given,
                strerror(errno));
        return false;
    }

    enum err err = read_manifest(path, &manifest);
    if (err == ERR_MISSING)
        fprintf(stderr,
                "cairn: %s is not a directory of records that were set aside, and was not removed. "
                "`cairn set-aside list LOG_DIR` shows those\n",
                given);
    else if (err && err != ERR_CORRUPT)
        fprintf(stderr, "cairn: cannot read %s/" ASIDE_MANIFEST ": %s\n", given, err_text(err));
    else
        return remove_dir(path);
    return false;
}

int cli_set_aside_remove(const struct args *args)
{
    struct table table = table_of(args, "path removed");
    bool is_complete = true;
    const char *path;

    for (int at = 0; (path = arg_operand(args, &at));) {
        bool is_removed = remove_one(path);
        table_text(&table, str_of(path));
        table_bool(&table, is_removed);
        is_complete &= is_removed;
    }

    table_print_if_json(&table);
    return is_complete ? 0 : 1;
}
