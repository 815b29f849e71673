/* settings.c - where a node's configs come from; see settings.h. */
#include "broker/node/server/settings.h"

#include "broker/base/config/config_sources.h"
#include "broker/base/net/listeners.h"
#include "broker/front/http/access.h"
#include "broker/node/server/container.h"
#include "broker/node/server/server_parts.h"
#include "broker/shell/kerberos.h"
#include "broker/shell/lookup.h"
#include "broker/shell/shell.h"
#include "broker/shell/tls.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MOUNTED_FILE "/mnt/shared/config/server.properties"

extern char **environ;

static struct config_sources sources = {.world = &lookup_world}; /* Its warnings wait for the log. */
static bool has_own_listeners;

struct layers {
    bool in_image;         /* The file is the image's own. */
    struct draft defaults; /* Its lines. */
    struct draft given;    /* All that the user wrote. */
};

/* The image keeps a second copy of its file, so one that was mounted over it or edited is the user's. */
static bool is_image_file(const char *path)
{
    const char *original = getenv("CAIRN_IMAGE_CONFIG");
    struct buf ours = {0}, theirs = {0}, why = {0};
    bool same = original && lookup_world.read(original, &ours, &why) &&
                lookup_world.read(path, &theirs, &why) && ours.size > 0 && ours.size == theirs.size &&
                memcmp(ours.data, theirs.data, ours.size) == 0;
    buf_free(&ours);
    buf_free(&theirs);
    buf_free(&why);
    return same;
}

static enum err read_files(struct layers *layers, const char *path, struct buf *why)
{
    layers->in_image = is_image_file(path);
    enum err err = lookup_draft_file(layers->in_image ? &layers->defaults : &layers->given, path, why);
    bool mounted = access(MOUNTED_FILE, F_OK) == 0 || errno == EACCES;
    if (!err && mounted && layers->in_image)
        return lookup_draft_file(&layers->given, MOUNTED_FILE, why);
    if (mounted && getenv("CAIRN_IMAGE_CONFIG") && strcmp(path, MOUNTED_FILE) != 0)
        sources_warn(&sources,
                     arena_printf(&sources.arena,
                                  MOUNTED_FILE " is ignored, as %s is not the image's own file", path));
    return err;
}

static enum err read_environment(struct draft *draft, struct buf *why)
{
    enum log_level level;
    if (log4j_level_parse(properties_trim(str_of(getenv("KAFKA_LOG4J_ROOT_LOGLEVEL"))), &level))
        draft_add(draft,
                  (struct draft_line){.name = STR("log.level"), .value = str_of(log_level_name(level))});
    sources.environment = environ;
    return variables_read(&sources, draft, why);
}

static enum err read_overrides(struct draft *draft, int argc, char **argv, struct buf *why)
{
    for (int i = 0; i < argc; i++) {
        const char *word = argv[i], *setting = "";
        int32_t name_size = (int32_t)strcspn(word, "=");
        bool is_override = str_is((struct str){word, name_size}, "--override");
        if (is_override && word[name_size])
            setting = word + name_size + 1;
        else if (is_override && i + 1 < argc)
            setting = argv[++i];

        const char *value = strchr(setting, '=');
        if (!value) { /* What follows "=" may be a password. */
            buf_printf(why, "expected --override NAME=VALUE, not %.*s%s", name_size, word,
                       word[name_size] ? "=..." : "");
            return ERR_INVALID;
        }
        draft_add(draft, (struct draft_line){.name = {setting, (int32_t)(value - setting)},
                                             .value = str_of(value + 1)});
    }
    return OK;
}

/* The image's own volume is anonymous, and goes with the container. One that the user has mounted stays. */
static void prefer_mounted_volume(struct layers *layers, const struct config *config)
{
    const struct draft_line *own = draft_last(&layers->defaults, STR("log.dirs"));
    bool is_chosen = config_given(config, "log.dirs") || config_given(config, "log.dir");
    char volume[VOLUME_PATH_MAX];

    if (own && !is_chosen && container_find_data_volume(own->value.data, volume))
        draft_add(&layers->defaults, (struct draft_line){.name = STR("log.dirs"), .value = str_of(volume)});
}

/* `path` NULL: there is no file. */
static enum err read_layers(struct layers *layers, const char *path, int argc, char **argv,
                            struct config *config, struct buf *why)
{
    enum err err = path ? read_files(layers, path, why) : OK;
    if (!err)
        err = read_environment(&layers->given, why);
    if (!err)
        err = read_overrides(&layers->given, argc, argv, why);
    if (!err)
        err = providers_settle(&layers->given, &lookup_world, config, why);
    if (err || !layers->in_image)
        return err;

    prefer_mounted_volume(layers, config);
    return image_defaults_apply(&sources, &layers->defaults, &layers->given, config, why);
}

static void layers_free(struct layers *layers)
{
    draft_free(&layers->defaults);
    draft_free(&layers->given);
}

/* ---- passwords with a backslash ---- */

static bool stores_open_for(const struct config *config, const char *listener)
{
    struct tls *tls = NULL;
    struct buf why = {0};
    enum err err = tls_open(config, listener, TLS_CLIENT, &(struct tls_owner){0}, &tls, &why);
    tls_free(tls);
    buf_free(&why);
    return !err;
}

static bool stores_open(const struct config *config)
{
    struct listeners listeners;
    struct admin_listeners admin, registry;
    struct buf why = {0};
    bool good = !listeners_parse(config, roles_parse(config), &listeners, &why) &&
                !admin_listeners_parse(config, &admin, &why) &&
                !access_parse_addresses(config, REGISTRY_LISTENER, &registry, &why);
    buf_free(&why);
    for (int i = 0; good && i < listeners.count; i++)
        good =
            !security_has_tls(listeners.list[i].security) || stores_open_for(config, listeners.list[i].name);
    for (int i = 0; good && i < admin.count; i++)
        good = !admin.list[i].tls || stores_open_for(config, "admin");
    for (int i = 0; good && i < registry.count; i++)
        good = !registry.list[i].tls || stores_open_for(config, "registry");
    const struct way *way = &listeners.ways[REMOTE_CONTROLLER];
    return good && (!security_has_tls(way->security) || stores_open_for(config, way->listener));
}

/* Exchanges the passwords in `config` with those in sources.raw_passwords. */
static enum err swap_passwords(const struct draft *given, struct config *config, struct buf *why)
{
    enum err err = OK;
    for (size_t i = 0; i < sources.raw_passwords.count && !err; i++) {
        struct raw_password *raw = &sources.raw_passwords.items[i];
        struct str name = str_of(raw->name), other = str_of(raw->value);
        const char *current = config_given(config, raw->name);
        if (!current || !broker_option(name) || !str_is(draft_last(given, name)->variable, raw->variable))
            continue;
        raw->value = arena_str(&sources.arena, str_of(current)).data;
        err = config_set(config, name, other, why);
    }
    return err;
}

/* A password that opens its store only as it was written is taken as written. */
static enum err choose_passwords(const struct draft *given, struct config *config, struct buf *why)
{
    if (sources.raw_passwords.count == 0 || stores_open(config))
        return OK;
    enum err err = swap_passwords(given, config, why);
    if (err || !stores_open(config))
        return err ? err : swap_passwords(given, config, why);
    sources_warn(&sources, STR("using the keystore and truststore passwords from the environment literally: "
                               "the stores do not open if the values are unescaped as in a properties file"));
    return OK;
}

/* ---- the image's admin listener ---- */

/* Containers on the host's network, or in one pod, share a port that their user never asked for. */
static enum err check_default_admin_listener(struct config *config, struct buf *why)
{
    struct admin_listeners admin;
    enum err err = admin_listeners_parse(config, &admin, why);
    if (err || admin.count == 0)
        return err;
    int fd = shell_bind(admin.list[0].host, admin.list[0].port);
    if (fd >= 0) {
        close(fd);
        return OK;
    }
    sources_warn(&sources, arena_printf(&sources.arena,
                                        "metrics and the console are disabled: cannot listen on %s:%d: %s; "
                                        "choose another address with KAFKA_ADMIN_LISTENERS",
                                        admin.list[0].host, admin.list[0].port, strerror(errno)));
    return config_set(config, STR("admin.listeners"), STR(""), why);
}

enum err read_settings(struct config *config, int argc, char **argv, struct buf *why)
{
    struct layers layers = {0};
    int files = argc > 0 && strncmp(argv[0], "--", 2) != 0;
    enum err err = read_layers(&layers, files ? argv[0] : NULL, argc - files, argv + files, config, why);
    if (!err)
        err = choose_passwords(&layers.given, config, why);
    if (!err)
        err = jaas_configure_node(&sources, config, why);
    if (!err)
        shell_kerberos_use_config(jaas_kerberos_config(&sources));
    if (!err && layers.in_image && !draft_last(&layers.given, STR("admin.listeners")))
        err = check_default_admin_listener(config, why);
    has_own_listeners = draft_last(&layers.given, STR("listeners")) != NULL;
    layers_free(&layers);
    return err;
}

bool settings_has_own_listeners(void)
{
    return has_own_listeners;
}

void settings_log_warnings(const struct logger *logger)
{
    for (size_t i = 0; i < sources.warnings.count; i++)
        log_event(logger, LOG_WARN, "config", "check this node's configs", "reason=\"%s\"",
                  sources.warnings.items[i]);
    sources_free(&sources);
}

enum err settings_of_running_node(struct config *config, const char *path, struct buf *why)
{
    struct layers layers = {0};
    enum err err = read_layers(&layers, path, 0, NULL, config, why);
    layers_free(&layers);
    sources_free(&sources);
    return err;
}
