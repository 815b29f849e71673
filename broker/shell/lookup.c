/* lookup.c - see lookup.h. */
#define _GNU_SOURCE
#include "broker/shell/lookup.h"

#include "broker/shell/config_file.h"
#include "broker/shell/shell.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

static const char *variable(const char *name)
{
    return getenv(name);
}

static const char *real_path(const char *path, struct arena *arena, struct buf *why)
{
    char real[PATH_MAX];
    if (realpath(path, real))
        return arena_str(arena, str_of(real)).data;
    buf_printf(why, "%s: %s", path, strerror(errno));
    return NULL;
}

/* To open a pipe would hang the start. */
static bool read_plain(const char *path, struct buf *text, struct buf *why)
{
    struct stat found;
    if (stat(path, &found) == 0 && (!S_ISREG(found.st_mode) || found.st_size > 16 * 1024 * 1024)) {
        buf_printf(why, "%s: not a regular file, or larger than 16 MiB", path);
        return false;
    }
    return !shell_read_text(path, text, why);
}

const struct provider_world lookup_world = {variable, real_path, read_plain};

enum err lookup_draft_file(struct draft *draft, const char *path, struct buf *why)
{
    struct buf text = {0};
    enum err err = config_file_read(path, &text, why);
    if (!err)
        draft_add_file(draft, path, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
    return err;
}
