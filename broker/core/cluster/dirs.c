/* dirs.c - see dirs.h. */
#include "broker/core/cluster/dirs.h"

#include "common/config_dirs.h"

#include <stdio.h>

bool dirs_hold_metadata(const struct log_dirs *log_dirs, const char *path)
{
    const char *given = config_given(log_dirs->runtime->config, "metadata.log.dir");
    return strcmp(path, given ? given : log_dirs->dirs.items[0]->path) == 0;
}

bool dirs_any_left(const struct log_dirs *log_dirs)
{
    for (size_t i = 0; i < log_dirs->dirs.count; i++)
        if (!log_dirs->dirs.items[i]->failed)
            return true;
    return false;
}

static void end(struct log_dirs *log_dirs, const char *why, const char *dir, enum err err)
{
    if (!log_dirs->runtime->failed)
        log_event(&log_dirs->runtime->logger, LOG_ERROR, "broker", why, "dir=%s error=\"%s\"", dir,
                  err_text(err));
    log_dirs->runtime->failed = true;
}

void dirs_metadata_failed(struct log_dirs *log_dirs, const char *path, enum err err)
{
    end(log_dirs, "shutting down because the metadata log cannot be written or read", path, err);
}

void dirs_on_failure(struct log_dirs *log_dirs, struct log_dir *dir, enum err err)
{
    if (dirs_hold_metadata(log_dirs, dir->path))
        end(log_dirs, "shutting down because the log directory that holds the metadata log has failed",
            dir->path, err);
    else if (!dirs_any_left(log_dirs))
        end(log_dirs, "shutting down because all log dirs have failed", dir->path, err);
    else
        log_event(&log_dirs->runtime->logger, LOG_ERROR, "replica",
                  "Stopping serving replicas in a log directory because the log directory has failed; its "
                  "replicas are offline",
                  "dir=%s error=\"%s\"", dir->path, err_text(err));
}

/* ---- spellings of a path ---- */

static void drop_last_name(struct buf *out)
{
    while (out->size > 0 && out->data[--out->size] != '/') {
    }
}

static void put_names(struct str path, bool resolves_dots, struct buf *out)
{
    while (path.size > 0) {
        const char *slash = memchr(path.data, '/', (size_t)path.size);
        struct str name = {path.data, slash ? (int32_t)(slash - path.data) : path.size};
        path = str_after(path, name.size + (slash != NULL));

        if (resolves_dots && str_is(name, "..")) {
            drop_last_name(out);
        } else if (name.size > 0 && !(resolves_dots && str_is(name, "."))) {
            buf_put_u8(out, '/');
            buf_put_str(out, name);
        }
    }
}

static struct str spell(const struct log_dirs *log_dirs, struct str path, bool resolves_dots, struct buf *out)
{
    bool is_relative = path.size <= 0 || path.data[0] != '/';
    out->size = 0;
    if (is_relative && !log_dirs->working_dir)
        return path;

    if (is_relative)
        put_names(str_of(log_dirs->working_dir), resolves_dots, out);
    put_names(path, resolves_dots, out);
    return out->size ? buf_text(out) : STR("/");
}

struct str dirs_absolute_path(const struct log_dirs *log_dirs, const struct log_dir *dir, struct arena *arena)
{
    struct buf text = {0};
    struct str path = arena_str(arena, spell(log_dirs, str_of(dir->path), false, &text));
    buf_free(&text);
    return path;
}

static struct log_dir *find_spelled(const struct log_dirs *log_dirs, struct str path, bool resolves_dots)
{
    struct buf wanted = {0}, own = {0};
    struct log_dir *found = NULL;
    path = spell(log_dirs, path, resolves_dots, &wanted);

    for (size_t i = 0; i < log_dirs->dirs.count && !found; i++)
        if (str_eq(path, spell(log_dirs, str_of(log_dirs->dirs.items[i]->path), resolves_dots, &own)))
            found = log_dirs->dirs.items[i];

    buf_free(&wanted);
    buf_free(&own);
    return found;
}

struct log_dir *dirs_named(const struct log_dirs *log_dirs, struct str path)
{
    if (str_empty(path))
        return NULL;

    /* After a link, `..` can make two directories look alike, so the closer spelling comes first. */
    struct log_dir *dir = find_spelled(log_dirs, path, false);
    return dir ? dir : find_spelled(log_dirs, path, true);
}

/* ---- opening and closing ---- */

/*
 * A voter is known by the directory that holds its promises. If it went by another one, it would still be
 * believed after it had lost them.
 */
static enum err find_metadata_dir(struct log_dirs *log_dirs, struct buf *why)
{
    const char *given = config_given(log_dirs->runtime->config, "metadata.log.dir");
    uint8_t random[16];
    if (!given)
        log_dirs->metadata_dir = log_dirs->dirs.items[0];
    for (size_t i = 0; given && i < log_dirs->dirs.count; i++)
        if (strcmp(log_dirs->dirs.items[i]->path, given) == 0)
            log_dirs->metadata_dir = log_dirs->dirs.items[i];
    if (log_dirs->metadata_dir)
        return OK;
    log_dirs->metadata_apart = true;
    log_dirs->runtime->env->ops->random(log_dirs->runtime->env, random, sizeof random);
    return log_dir_open(log_dirs->runtime->env->disk, &log_dirs->runtime->logger, given,
                        log_dirs->runtime->id, uuid_make(random), &log_dirs->metadata_dir, why);
}

enum err dirs_open(struct log_dirs *log_dirs, struct buf *why)
{
    struct str item;
    enum err err = OK;
    for (const char *at = config_log_dirs(log_dirs->runtime->config); !err && list_next(&at, &item);) {
        uint8_t random[16];
        struct log_dir *dir = NULL;
        char path[SEGMENT_PATH_MAX];
        snprintf(path, sizeof path, "%.*s", STR_ARG(item));
        log_dirs->runtime->env->ops->random(log_dirs->runtime->env, random, sizeof random);
        err = log_dir_open(log_dirs->runtime->env->disk, &log_dirs->runtime->logger, path,
                           log_dirs->runtime->id, uuid_make(random), &dir, why);
        if (dir)
            vec_push(&log_dirs->dirs, dir);
        if (err == ERR_IO && !dirs_hold_metadata(log_dirs, path)) {
            log_event(&log_dirs->runtime->logger, LOG_ERROR, "replica",
                      "a log directory has failed at startup; its replicas stay offline",
                      "dir=%s error=\"%s\"", path, err_text(err));
            why->size = 0;
            err = OK;
        }
    }
    if (!err && !dirs_any_left(log_dirs)) {
        buf_printf(why,
                   "log.dirs: all log directories have failed; check the disks and the errors logged above");
        err = ERR_IO;
    }
    return err ? err : find_metadata_dir(log_dirs, why);
}

void dirs_close(struct log_dirs *log_dirs)
{
    for (size_t i = 0; i < log_dirs->dirs.count; i++)
        log_dir_close(log_dirs->dirs.items[i]);
    if (log_dirs->metadata_apart)
        log_dir_close(log_dirs->metadata_dir);
    vec_free(&log_dirs->dirs);
    mem_free(log_dirs->working_dir);
}
