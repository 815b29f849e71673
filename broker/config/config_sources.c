/* config_sources.c - what the readers of config_sources.h share. */
#include "broker/config/config_sources.h"

const char *sources_variable(const struct config_sources *sources, const char *name)
{
    size_t size = strlen(name);
    for (char *const *at = sources->environment; *at; at++)
        if (strncmp(*at, name, size) == 0 && (*at)[size] == '=')
            return *at + size + 1;
    return NULL;
}

bool sources_has_file(struct config_sources *sources, const char *path)
{
    struct buf why = {0};
    bool found = sources->world->real_path(path, &sources->arena, &why) != NULL;
    buf_free(&why);
    return found;
}

void sources_warn(struct config_sources *sources, struct str text)
{
    for (size_t i = 0; i < sources->warnings.count; i++)
        if (str_is(text, sources->warnings.items[i]))
            return;
    vec_push(&sources->warnings, arena_str(&sources->arena, text).data);
}

void sources_free(struct config_sources *sources)
{
    vec_free(&sources->warnings);
    vec_free(&sources->raw_passwords);
    arena_free(&sources->arena);
}
