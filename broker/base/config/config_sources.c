/* config_sources.c - what the readers of config_sources.h share. */
#include "broker/base/config/config_sources.h"

#include "common/java_options.h"

const char *sources_variable(const struct config_sources *sources, const char *name)
{
    return environment_variable(sources->environment, name);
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
