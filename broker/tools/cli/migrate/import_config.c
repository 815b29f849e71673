/*
 * import_config.c - reads Kafka's server.properties and makes Cairn's; see import.h.
 *
 * The new file is the old one with its comments and its ${provider:...} references, so that no secret is
 * resolved into it. Only lines with paths change.
 */
#include "broker/tools/cli/migrate/import.h"

#include "broker/base/config/config_review.h"
#include "broker/base/config/guards.h"
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/sasl/oauth.h"
#include "broker/node/server/server.h"
#include "broker/shell/config_file.h"
#include "broker/shell/lookup.h"
#include "common/store_config.h"

#include <errno.h>
#include <stdlib.h>

static const char left_out[] = "(left out)"; /* Known by its address. */

static const char *text_of(struct import *import, const struct buf *buf)
{
    return arena_printf(&import->arena, "%.*s", BUF_ARG(*buf)).data;
}

static void change(struct import *import, struct str key, const char *value)
{
    map_put_str(&import->changes, key, (void *)(uintptr_t)value);
}

/* ---- relative paths ---- */

/*
 * Kafka resolved a relative path against its working directory, which no file records. That is taken to be
 * the current one, or else the directory of server.properties or one of the two above it (config/kraft/).
 * Links in the path stay: a renewed certificate is often a link that has moved.
 */
const char *import_config_find(struct import *import, const char *key, struct str path)
{
    enum { LEVELS = 3 };
    struct arena *arena = &import->arena;
    const char *given = arena_printf(arena, "%.*s", STR_ARG(path)).data, *found = NULL;
    const char *base = import->file;
    struct stat status;
    if (stat(given, &status) == 0)
        return *given == '/' ? given : arena_printf(arena, "%s/%s", import_resolve(arena, "."), given).data;
    int error = errno;
    for (int i = 0; *given != '/' && i < LEVELS; i++) {
        base = import_resolve(arena, arena_printf(arena, "%s/..", base).data);
        const char *other = arena_printf(arena, "%s/%s", base, given).data;
        if (stat(other, &status) != 0)
            continue;
        if (found && strcmp(import_resolve(arena, found), import_resolve(arena, other)) != 0) {
            findings_refuse(&import->findings,
                            "%s: %s may be %s or %s. Run the command in the node's working directory", key,
                            given, found, other);
            return NULL;
        }
        found = other;
    }
    if (!found)
        findings_refuse(&import->findings, "%s: %s: %s. %s", key, given, strerror(error),
                        *given == '/' ? "Check the path, and that its disk is mounted"
                                      : "Run the command in the node's working directory");
    return found;
}

static void put_absolute(struct import *import, const char *key, struct str path, struct buf *out)
{
    const char *found = path.size > 0 && *path.data != '/' ? import_config_find(import, key, path) : NULL;
    buf_printf(out, "%.*s", STR_ARG(found ? str_of(found) : path));
}

/* `value` with an absolute PATH in each ${PROVIDER:PATH:KEY}. */
static void put_references(struct import *import, const char *key, const char *value, struct buf *out)
{
    const struct draft_line *providers = draft_last(&import->draft, STR("config.providers"));
    for (const char *at = value, *start, *end;
         providers && (start = strstr(at, "${")) && (end = strchr(start, '}')); at = end) {
        struct str whole = {start, (int32_t)(end + 1 - start)};
        const char *path = memchr(start, ':', (size_t)whole.size);
        const char *path_end = path ? memchr(path + 1, ':', (size_t)(end - path)) : NULL;
        if (!path_end || !providers_are_meant(providers->value.data, whole))
            continue;
        buf_put(out, value, (size_t)(path + 1 - value));
        put_absolute(import, key, (struct str){path + 1, (int32_t)(path_end - path - 1)}, out);
        value = path_end;
    }
    buf_printf(out, "%s", value);
}

/* Before providers read their files. */
static void make_references_absolute(struct import *import)
{
    for (size_t i = 0; i < import->draft.lines.count; i++) {
        struct draft_line *line = &import->draft.lines.items[i];
        struct buf value = {0};
        struct str item;
        if (line != draft_last(&import->draft, line->name))
            continue;
        if (text_ends_with(line->name.data, ".param.allowed.paths") && !strstr(line->value.data, "${")) {
            for (const char *at = line->value.data; list_next(&at, &item);) {
                buf_printf(&value, "%s", value.size ? "," : "");
                put_absolute(import, line->name.data, item, &value);
            }
        } else {
            put_references(import, line->name.data, line->value.data, &value);
        }
        if (!str_eq(line->value, (struct str){(char *)value.data, (int32_t)value.size})) {
            line->value = str_of(text_of(import, &value));
            change(import, line->name, line->value.data);
        }
        buf_free(&value);
    }
}

static void make_stores_absolute(struct import *import)
{
    struct str key;
    const char *value;
    for (size_t at = 0; map_next_key(&import->config.values, &at, &key, &value);) {
        const char *name = arena_str(&import->arena, key).data;
        struct buf path = {0};
        if (!text_ends_with(name, "store.location") || !*value || *value == '/')
            continue;
        put_absolute(import, name, str_of(value), &path);
        change(import, key, text_of(import, &path));
        buf_free(&path);
    }
}

/* ---- reading ---- */

static bool has_value(const struct import *import, const char *key)
{
    const struct draft_line *line = draft_last(&import->draft, str_of(key));
    return line && line->value.size > 0;
}

static void read_overrides(struct import *import)
{
    const char *text;
    for (int at = 0; (text = arg_next(import->args, "--override", &at));) {
        const char *value = strchr(text, '=') + 1;
        struct str key = {text, (int32_t)(value - 1 - text)};
        draft_add(&import->draft, (struct draft_line){.name = key, .value = str_of(value)});
        change(import, key, value);
    }
}

static bool is_overridden(const struct import *import, struct str key)
{
    const char *text;
    for (int at = 0; (text = arg_next(import->args, "--override", &at));)
        if (str_eq(key, (struct str){text, (int32_t)strcspn(text, "=")}))
            return true;
    return false;
}

bool import_config_read(struct import *import)
{
    struct buf why = {0};
    if (!config_file_read(import->file, &import->text, &why)) {
        draft_add_file(&import->draft, import->file,
                       (struct str){(char *)import->text.data, (int32_t)import->text.size});
        read_overrides(import);
        if (!has_value(import, "process.roles"))
            buf_printf(
                &why,
                has_value(import, "zookeeper.connect")
                    ? "%s is the file of a broker in ZooKeeper mode, which cannot be imported. Move that "
                      "cluster "
                      "with `cairn mirror`, or migrate it to KRaft first"
                    : "%s has no process.roles. Name the server.properties that Kafka was started with",
                import->file);
    }
    if (!why.size)
        make_references_absolute(import);
    bool good = !why.size && import->findings.refusals.count == 0 &&
                !providers_settle(&import->draft, &lookup_world, &import->config, &why);
    if (why.size && !good)
        findings_refuse(&import->findings, "%.*s", BUF_ARG(why));
    buf_free(&why);
    if (!good)
        return false;
    if (!config_given(&import->config, "node.id")) {
        findings_refuse(&import->findings, "%s has no node.id. Add it with --override node.id=ID",
                        import->file);
        return false;
    }
    import->node_id = (int32_t)config_int(&import->config, "node.id");
    import->roles = roles_parse(&import->config);
    return true;
}

/* ---- the new file ---- */

void import_config_change_directories(struct import *import)
{
    const char *cordoned = config_given(&import->config, "cordoned.log.dirs");
    struct buf data = {0}, cordons = {0};
    struct str item;
    for (size_t i = 0; i < import->dirs.count; i++) {
        const struct import_dir *dir = &import->dirs.items[i];
        if (dir->has_data || !import->roles.broker)
            buf_printf(&data, "%s%s", data.size ? "," : "", dir->target);
        if (dir->has_metadata && config_given(&import->config, "metadata.log.dir"))
            change(import, STR("metadata.log.dir"), dir->target);
    }
    for (const char *at = cordoned; at && strcmp(cordoned, "*") != 0 && list_next(&at, &item);) {
        const char *source = import_config_find(import, "cordoned.log.dirs", item);
        for (size_t i = 0; source && i < import->dirs.count; i++)
            if (strcmp(import_resolve(&import->arena, source), import->dirs.items[i].source) == 0)
                buf_printf(&cordons, "%s%s", cordons.size ? "," : "", import->dirs.items[i].target);
        change(import, STR("cordoned.log.dirs"), text_of(import, &cordons));
    }
    change(import, STR("log.dirs"), text_of(import, &data));
    change(import, STR("log.dir"), left_out);
    buf_free(&data);
    buf_free(&cordons);
}

/* A validator of tokens goes with its listener's JAAS config. */
static bool goes_into_file(struct str key)
{
    char name[OPTION_NAME_MAX];
    text_join(name, sizeof name, key, "");

    return dynamic_config_of(key).effect == DYNAMIC_STATIC_ONLY ||
           text_ends_with(name, ".oauthbearer.sasl.server.callback.handler.class");
}

/* Kafka applies these from the metadata, among them listeners and ssl.client.auth; Cairn only from its file.
 */
static void change_static_only(struct import *import, struct str broker)
{
    const struct config_set *set = image_config_set(import->plan.image, RESOURCE_BROKER, broker);
    struct str key;
    const char *value;
    for (size_t at = 0; set && map_next_key(&set->values, &at, &key, &value);) {
        if (!goes_into_file(key))
            continue;
        if (is_overridden(import, key)) {
            findings_differ(&import->findings,
                            "the dynamic config %.*s has no effect: --override replaces it", STR_ARG(key));
            continue;
        }
        change(import, key, value);
        findings_differ(
            &import->findings,
            "the dynamic config %.*s goes into server.properties, the only place where Cairn reads it",
            STR_ARG(key));
    }
}

/* No topic is tiered, or the import is refused. So a plugin that Cairn cannot replace is not needed. */
static void change_unusable_store(struct import *import)
{
    const struct str key = STR("remote.log.storage.system.enable");
    struct store_location location;
    struct buf why = {0};

    if (config_bool(&import->config, key.data) && !config_given(&import->config, STORE_URL) &&
        !is_overridden(import, key) && store_config_locate(&import->config, &location, &why)) {
        change(import, key, "false");
        findings_differ(&import->findings, "%s becomes false, because Cairn cannot use Kafka's store: %.*s",
                        key.data, BUF_ARG(why));
    }
    buf_free(&why);
}

static void put_escaped(struct buf *out, struct str text, bool is_key)
{
    for (int32_t i = 0; i < text.size; i++) {
        char letter = text.data[i];
        if ((uint8_t)letter < ' ')
            buf_printf(out, "\\u%04x", (unsigned)letter);
        else if (letter == '\\' || ((is_key || i == 0) && strchr(" =:#!", letter)))
            buf_printf(out, "\\%c", letter);
        else
            buf_put_u8(out, (uint8_t)letter);
    }
}

static void put_line(struct buf *out, struct str key, const char *value)
{
    if (value == left_out)
        return;
    put_escaped(out, key, true);
    buf_put_u8(out, '=');
    put_escaped(out, str_of(value), false);
    buf_put_u8(out, '\n');
}

/* The start of the line that is `count` lines after the one at `at`. */
static const char *skip_lines(const char *at, int32_t count)
{
    for (; count > 0 && *at; count--) {
        at += strcspn(at, "\r\n");
        at += (at[0] == '\r' && at[1] == '\n') + (*at != '\0');
    }
    return at;
}

static void write_text(struct import *import)
{
    struct buf *out = &import->new_text;
    struct properties reader;
    struct property property;
    struct map replaced = {0};
    properties_init(&reader, (struct str){(char *)import->text.data, (int32_t)import->text.size});
    const char *text = (const char *)reader.text.data, *at = text, *value;
    for (int32_t line = 1; properties_next(&reader, &property); line = reader.line) {
        const char *end = text + reader.pos;
        value = map_get_str(&import->changes, property.name);
        buf_put(out, at, (size_t)((value ? skip_lines(at, property.line - line) : end) - at));
        if (value && !map_put_str(&replaced, property.name, &replaced))
            put_line(out, property.name, value);
        at = end;
    }
    buf_printf(out, "%s", at);
    struct str key;
    const char *heading = "\n\n# Added by `cairn import`.\n"; /* The empty line ends a continued one. */
    for (size_t i = 0; map_next_key(&import->changes, &i, &key, &value);)
        if (value != left_out && !map_get_str(&replaced, key)) {
            buf_printf(out, "%s", heading);
            put_line(out, key, value);
            heading = "";
        }
    map_free(&replaced);
    properties_deinit(&reader);
}

/* ---- what Cairn makes of it ---- */

/* Without an authorizer or a validator of tokens, Kafka admits everybody. So those are replaced, not dropped.
 */
static const char *advise_override(struct import *import, struct str key)
{
    const char *name = arena_printf(&import->arena, "%.*s", STR_ARG(key)).data;
    bool is_needed = strcmp(name, "authorizer.class.name") == 0 || oauth_class_advice(name, "");

    return arena_printf(&import->arena, "To import %s, add --override %s=%s",
                        is_needed ? "with another class" : "without it", name, is_needed ? "CLASS" : "")
        .data;
}

static void review_keys(struct import *import, const struct config *config)
{
    struct config_review review;
    struct buf inert = {0};
    config_review_init(&review, config);
    for (size_t i = 0; i < review.findings.count; i++) {
        const struct config_finding *found = &review.findings.items[i];
        if (found->verdict == CONFIG_REJECTED)
            findings_refuse(&import->findings, "config %s: %s. %s", found->name, found->reason,
                            advise_override(import, str_of(found->name)));
        else if (found->verdict == CONFIG_NO_EFFECT)
            buf_printf(&inert, "%s%s", inert.size ? ", " : "", found->name);
        else
            findings_differ(&import->findings, "config %s is %s: %s", found->name,
                            found->verdict == CONFIG_IGNORED ? "ignored" : "not used as written",
                            found->reason);
    }
    if (inert.size)
        findings_differ(&import->findings, "these configs have no effect in Cairn: %.*s", BUF_ARG(inert));
    buf_free(&inert);
    config_review_deinit(&review);
}

/* The dynamic configs of `broker` that `above` (may be NULL) does not replace. */
static void review_dynamic_plugins(struct import *import, const struct config *config,
                                   const struct config_set *broker, const struct config_set *above)
{
    struct str key;
    const char *value;
    for (size_t at = 0; broker && map_next_key(&broker->values, &at, &key, &value);) {
        struct dynamic_config dynamic = dynamic_config_of(key);
        struct buf why = {0};
        /* Those that went into the new file are reviewed with it. */
        if (!dynamic.option || goes_into_file(key) || is_overridden(import, key) ||
            (above && map_get_str(&above->values, key)))
            continue;
        if (guard_needs_java(config, dynamic.option->name, value, &why))
            findings_refuse(&import->findings, "dynamic config %.*s of broker %s: %.*s. %s", STR_ARG(key),
                            *broker->name ? broker->name : "<default>", BUF_ARG(why),
                            advise_override(import, key));
        buf_free(&why);
    }
}

static void review_dynamic_configs(struct import *import, const struct config *config)
{
    const struct image *image = import->plan.image;
    const struct config_set *own =
        image_config_set(image, RESOURCE_BROKER, arena_printf(&import->arena, "%d", import->node_id));
    review_dynamic_plugins(import, config, own, NULL);
    review_dynamic_plugins(import, config, image_config_set(image, RESOURCE_BROKER, STR("")), own);
}

static bool has_jaas_config(const struct config *config)
{
    struct str key;
    const char *value;
    const struct str ending = STR("sasl.jaas.config");
    for (size_t at = 0; map_next_key(&config->values, &at, &key, &value);)
        if (key.size >= ending.size &&
            str_eq((struct str){key.data + key.size - ending.size, ending.size}, ending))
            return true;
    return false;
}

static void review_listeners(struct import *import, const struct config *config)
{
    struct listeners listeners;
    struct buf why = {0};
    bool sasl = false;
    if (listeners_parse(config, import->roles, &listeners, &why))
        findings_refuse(&import->findings, "%.*s", BUF_ARG(why));
    for (int i = 0; !why.size && i < listeners.count; i++) {
        const struct listener *listener = &listeners.list[i];
        if (listener->security != SECURITY_SASL_PLAINTEXT && listener->security != SECURITY_SASL_SSL)
            continue;
        sasl = true;
    }
    if (sasl && !has_jaas_config(config))
        findings_differ(
            &import->findings,
            "server.properties has no sasl.jaas.config. If Kafka had a JAAS file, start Cairn with "
            "KAFKA_OPTS=-Djava.security.auth.login.config=FILE too, with an absolute path");
    buf_free(&why);
}

static bool names_jaas_file(void)
{
    const char *options = getenv("KAFKA_OPTS");
    return options && strstr(options, "java.security.auth.login.config");
}

static void review_startup(struct import *import, struct config *config)
{
    const char *cluster_id = config_given(config, "cluster.id");
    struct buf why = {0};

    if (cluster_id && strcmp(cluster_id, import->cluster_id) != 0)
        findings_refuse(&import->findings,
                        "cluster.id is %s, but Kafka's directories belong to %s. Add --override cluster.id=",
                        cluster_id, import->cluster_id);

    if (startup_check(config, &why))
        return;

    const char *reason = text_of(import, &why);
    bool may_have_jaas_file = !has_jaas_config(config) && !names_jaas_file();
    if (may_have_jaas_file && strstr(reason, "sasl.jaas.config"))
        findings_skip(&import->findings,
                      "the SASL logins, which need Kafka's JAAS file in KAFKA_OPTS. Without it the node does "
                      "not start: %s",
                      reason);
    else
        findings_refuse(&import->findings,
                        "the node would not start: %s. Correct that in %s or with --override, and give the "
                        "import the KAFKA_OPTS that the node will have",
                        reason, import->file);
    buf_free(&why);
}

void import_config_convert(struct import *import)
{
    struct draft draft = {0};
    struct config config = {0};
    struct buf why = {0};
    size_t refusals = import->findings.refusals.count;
    import_config_change_directories(import);
    make_stores_absolute(import);
    change_unusable_store(import);
    if (import->plan.image) {
        change_static_only(import, STR(""));
        change_static_only(import, arena_printf(&import->arena, "%d", import->node_id));
    }
    write_text(import);
    draft_add_file(&draft, "server.properties",
                   (struct str){(char *)import->new_text.data, (int32_t)import->new_text.size});
    if (providers_settle(&draft, &lookup_world, &config, &why)) {
        findings_refuse(&import->findings, "%.*s", BUF_ARG(why));
    } else {
        review_keys(import, &config);
        review_listeners(import, &config);
        if (import->plan.image)
            review_dynamic_configs(import, &config);
        if (import->findings.refusals.count == refusals)
            review_startup(import, &config);
        else
            findings_skip(&import->findings,
                          "whether the node starts once the refused configs are corrected");
    }
    const char *key = config_given(&config, "delegation.token.secret.key");
    if (import->plan.image && import->plan.image->tokens.count > 0 && !(key && *key))
        findings_differ(&import->findings,
                        "delegation tokens work only once delegation.token.secret.key is set to Kafka's");
    if (import->roles.broker && !config_bool(&config, "log.write.caching"))
        findings_differ(&import->findings,
                        "acks=all waits until the replicas have flushed the records; for Kafka's behaviour, "
                        "set log.write.caching=true");
    if (getenv("KAFKA_LOG_DIRS") || getenv("KAFKA_METADATA_LOG_DIR"))
        findings_differ(&import->findings, "KAFKA_LOG_DIRS and KAFKA_METADATA_LOG_DIR would override the new "
                                           "server.properties: unset them for `cairn server`");
    buf_free(&why);
    config_free(&config);
    draft_free(&draft);
}
