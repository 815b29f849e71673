/* config_dirs.c - see config_dirs.h. */
#include "common/config_dirs.h"

const char *config_log_dirs(const struct config *config)
{
    const char *list = config_given(config, "log.dirs");
    if (!list)
        list = config_given(config, "log.dir");

    /* A path with a comma cannot stand for a list. */
    bool is_broker = list_has(config_text(config, "process.roles"), STR("broker"));
    const char *metadata = config_given(config, "metadata.log.dir");
    if (!list && metadata && !strchr(metadata, ',') && !is_broker)
        list = metadata;
    return list;
}
