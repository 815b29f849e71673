/* state_dir.c - see state_dir.h. */
#include "broker/server/state_dir.h"

#include <stdio.h>
#include <stdlib.h>

enum { STATE_DIR_MAX = 512 };

static const char *below(const char *variable, const char *rest)
{
    static char path[STATE_DIR_MAX];
    const char *parent = getenv(variable);
    if (!parent || parent[0] != '/')
        return NULL;

    return snprintf(path, sizeof path, "%s/%s", parent, rest) < STATE_DIR_MAX ? path : NULL;
}

const char *state_dir_find(void)
{
    const char *path = below("XDG_STATE_HOME", "cairn");
    return path ? path : below("HOME", ".local/state/cairn");
}
