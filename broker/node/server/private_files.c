/* private_files.c - files with credentials that other users can read when a node starts. */
#include "broker/node/server/server_parts.h"

#include "broker/base/metadata/dynamic_configs.h"
#include "broker/shell/lookup.h"
#include "common/store_config.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- Cairn's own files ---- */

/* Returns an errno if all users can still read it. Under Kubernetes' fsGroup it may belong to another user.
 */
static int restrict_file(const char *path)
{
    struct stat status;
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC), error = 0;
    if (fd < 0)
        return 0;

    bool is_shared =
        fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && (status.st_mode & (S_IRWXG | S_IRWXO));
    if (is_shared && fchmod(fd, status.st_mode & S_IRWXU) && (status.st_mode & S_IROTH))
        error = errno;
    close(fd);
    return error;
}

static void restrict_matches(const struct logger *logger, const char *dir, const char *pattern)
{
    struct buf full = {0};
    for (const char *at = dir; *at; at++)
        buf_printf(&full, "%s%c", strchr("*?[\\", *at) ? "\\" : "", *at);
    buf_printf(&full, "/%s%c", pattern, '\0');

    glob_t found = {0};
    bool has_warned = false;
    glob((const char *)full.data, GLOB_NOSORT, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        int error = restrict_file(found.gl_pathv[i]);
        if (error && !has_warned)
            log_event(
                logger, LOG_WARN, "config",
                "all users can read a file that may hold credentials, and its mode cannot be changed; as "
                "its owner, run chmod -R o= on its directory",
                "file=\"%s\" error=\"%s\"", found.gl_pathv[i], strerror(error));
        has_warned |= error != 0;
    }

    globfree(&found);
    buf_free(&full);
}

static void restrict_log_dir(const struct logger *logger, const struct log_dir *dir)
{
    if (dir->failed)
        return;

    restrict_matches(logger, dir->path, METADATA_TOPIC "-0/*");
    restrict_matches(logger, dir->path, "bootstrap.checkpoint");
    restrict_matches(logger, dir->path, "bootstrap.checkpoint.tmp");
}

void private_files_restrict(const struct log_dirs *log_dirs)
{
    const struct logger *logger = &log_dirs->runtime->logger;
    for (size_t i = 0; i < log_dirs->dirs.count; i++)
        restrict_log_dir(logger, log_dirs->dirs.items[i]);
    if (log_dirs->metadata_apart)
        restrict_log_dir(logger, log_dirs->metadata_dir);

    struct store_location store;
    struct buf why = {0};
    if (log_dirs->runtime->env->store && !store_config_locate(log_dirs->runtime->config, &store, &why) &&
        *store.dir) {
        restrict_matches(logger, store.dir, "*/*/checkpoints/*/*.metadata*");
        restrict_matches(logger, store.dir, "restores/*/*.plan*");
    }
    buf_free(&why);
}

/* ---- the operator's files ---- */

/* A group is the operator's choice, and so is a directory that others cannot enter. */
static bool is_readable_by_all(const char *path)
{
    char real[PATH_MAX];
    struct stat status;
    if (!realpath(path, real) || stat(real, &status) || !S_ISREG(status.st_mode) ||
        !(status.st_mode & S_IROTH))
        return false;

    for (char *slash; (slash = strrchr(real, '/')) && slash != real;) {
        *slash = '\0';
        if (stat(real, &status) == 0 && !(status.st_mode & S_IXOTH))
            return false;
    }
    return true;
}

static bool has_password(const char *config_path)
{
    struct draft draft = {0};
    struct buf why = {0};
    bool found = false, is_read = !lookup_draft_file(&draft, config_path, &why);

    for (size_t i = 0; is_read && i < draft.lines.count && !found; i++) {
        const struct option *option = dynamic_config_of(draft.lines.items[i].name).option;
        const char *value = arena_str(&draft.arena, draft.lines.items[i].value).data;
        if (!option || option->type != OPTION_PASSWORD || strstr(option->name, "certificate") || !*value ||
            strstr(value, "${"))
            continue;
        found = !strstr(option->name, "jaas") || strstr(value, "password") || strstr(value, "user_") ||
                strstr(value, "Secret");
    }

    draft_free(&draft);
    buf_free(&why);
    return found;
}

/* The path that follows `key` in `text`. Empty: there is none. */
static struct str path_after(const char *text, const char *key)
{
    const char *at = text ? strstr(text, key) : NULL;
    if (!at)
        return STR("");

    at += strlen(key);
    bool is_quoted = *at == '"';
    at += is_quoted;
    return (struct str){at, (int32_t)strcspn(at, is_quoted ? "\"" : " \t\n;")};
}

static void warn_once(const struct runtime *runtime, struct map *seen, struct str file)
{
    char path[PATH_MAX];
    text_join(path, sizeof path, file, "");

    if (is_readable_by_all(path) && !map_put_str(seen, file, seen))
        log_event(&runtime->logger, LOG_WARN, "config",
                  "all users can read a file with passwords or keys; give it to the node's user or group, "
                  "and run chmod o= on it",
                  "file=\"%s\"", path);
}

void private_files_log_warnings(const struct runtime *runtime, const char *config_path)
{
    struct map seen = {0};
    if (config_path && is_readable_by_all(config_path) && has_password(config_path))
        warn_once(runtime, &seen, str_of(config_path));
    warn_once(runtime, &seen, path_after(getenv("KAFKA_OPTS"), "-Djava.security.auth.login.config="));

    struct str name;
    const char *value;
    for (size_t at = 0; map_next_key(&runtime->config->values, &at, &name, &value);) {
        const struct option *option = broker_option(name);
        bool is_keystore = option && strcmp(option->name, "ssl.keystore.location") == 0;
        warn_once(runtime, &seen, is_keystore ? str_of(value) : path_after(value, "keyTab="));
    }
    map_free(&seen);
}
