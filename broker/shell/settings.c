/* settings.c - where a node's configs come from; see settings.h. */
#include "broker/shell/settings.h"

#include "broker/shell/log4j.h"
#include "broker/shell/lookup.h"

#include <stdlib.h>
#include <string.h>

extern char **environ;

static void read_environment(struct draft *draft)
{
    enum log_level level;
    if (log4j_level_parse(str_of(getenv("KAFKA_LOG4J_ROOT_LOGLEVEL")), &level))
        draft_add(draft,
                  (struct draft_line){.name = STR("log.level"), .value = str_of(log_level_name(level))});
    for (char **variable = environ; *variable; variable++) {
        char name[256];
        const char *value = strchr(*variable, '=');
        if (value && value[1] && config_env_name(*variable, name, sizeof name))
            draft_add(draft, (struct draft_line){.name = str_of(name),
                                                 .value = str_of(value + 1),
                                                 .variable = {*variable, (int32_t)(value - *variable)}});
    }
    const char *cluster_id = getenv("CLUSTER_ID");
    if (cluster_id && *cluster_id)
        draft_add(draft, (struct draft_line){.name = STR("cluster.id"), .value = str_of(cluster_id)});
}

static enum err read_layers(struct draft *draft, int argc, char **argv, struct buf *why)
{
    const char *path = argc > 0 && strncmp(argv[0], "--", 2) != 0 ? argv[0] : NULL;
    enum err err = path ? lookup_draft_file(draft, path, why) : OK;
    read_environment(draft);
    for (int i = path ? 1 : 0; i < argc && !err; i++) {
        const char *value =
            i + 1 < argc && strcmp(argv[i], "--override") == 0 ? strchr(argv[i + 1], '=') : NULL;
        if (!value) {
            buf_printf(why, "expected --override NAME=VALUE, not %s", argv[i]);
            return ERR_INVALID;
        }
        i++;
        draft_add(draft, (struct draft_line){.name = {argv[i], (int32_t)(value - argv[i])},
                                             .value = str_of(value + 1)});
    }
    return err;
}

enum err read_settings(struct config *config, int argc, char **argv, struct buf *why)
{
    struct draft draft = {0};
    enum err err = read_layers(&draft, argc, argv, why);
    if (!err)
        err = providers_settle(&draft, &lookup_world, config, why);
    draft_free(&draft);
    return err;
}
