/*
 * config_jaas.c - the JAAS file that Java's options name, as sasl.jaas.config; see config_sources.h.
 *
 * Kafka's order for one mechanism of one listener: listener.name.NAME.MECHANISM.sasl.jaas.config, the entry
 * name.KafkaServer, the entry KafkaServer. A sasl.jaas.config without a mechanism, which Kafka ignores on a
 * broker, comes last. The file is opened only when something is looked up in it.
 */
#include "broker/base/config/config_sources.h"

#include "broker/base/net/listeners.h"
#include "broker/base/sasl/jaas.h"
#include "broker/base/sasl/jaas_file.h"
#include "broker/base/sasl/oauth.h"
#include "broker/base/sasl/providers.h"
#include "common/java_options.h"

#include <ctype.h>

#define FILE_PROPERTY "java.security.auth.login.config"
#define URLS_PROPERTY "org.apache.kafka.sasl.oauthbearer.allowed.urls"

enum { VALUE_SIZE_MAX = 64 * 1024 };

struct reader {
    struct config_sources *sources;
    struct map properties; /* Of -DNAME=VALUE. */
    const char *path;      /* NULL: no file is named. */
    bool opened, readable;
    struct jaas_file file;
    struct buf fault;
};

/* ---- Java's options ---- */

/* Replaces each ${NAME} with that system property. NULL: reader->fault says why not. */
static const char *expand(struct reader *reader, const char *text)
{
    struct buf out = {0};
    const char *start, *end, *value = "";
    while (value && out.size <= VALUE_SIZE_MAX && (start = strstr(text, "${")) &&
           (end = strchr(start, '}'))) {
        struct str name = {start + 2, (int32_t)(end - start - 2)};
        bool literal = start[2] == '{';
        value = literal ? "" : str_is(name, "/") ? "/" : map_get_str(&reader->properties, name);
        buf_printf(&out, "%.*s%s", (int)((literal ? end + 1 : start) - text), text, value ? value : "");
        text = end + 1;
    }
    const char *expanded = NULL;
    if (!value)
        buf_printf(&reader->fault, "a ${NAME} in it is not set; add -DNAME=VALUE to KAFKA_OPTS");
    else if (out.size > VALUE_SIZE_MAX)
        buf_printf(&reader->fault, "a value exceeds %d bytes after expansion", VALUE_SIZE_MAX);
    else
        expanded = arena_printf(&reader->sources->arena, "%.*s%s", (int)out.size,
                                out.size ? (char *)out.data : "", text)
                       .data;
    buf_free(&out);
    return expanded;
}

static void reader_init(struct reader *reader, struct config_sources *sources)
{
    struct java_options options = {.world = sources->world, .arena = &sources->arena};
    java_options_read(&options, sources->environment);
    *reader = (struct reader){.sources = sources, .properties = options.properties};
    const char *path = map_get_str(&reader->properties, STR(FILE_PROPERTY));
    path = path && *path == '=' ? path + 1 : path;
    reader->path = path && *path ? path : NULL;
}

static void reader_free(struct reader *reader)
{
    map_free(&reader->properties);
    jaas_file_free(&reader->file);
    buf_free(&reader->fault);
}

/* ---- the file ---- */

static bool open_file(struct reader *reader)
{
    if (reader->opened)
        return reader->readable;
    reader->opened = true;
    const char *path = expand(reader, reader->path);
    if (!path)
        return false;
    path += strncmp(path, "file://", 7) == 0 ? 7 : strncmp(path, "file:", 5) == 0 ? 5 : 0;
    struct buf text = {0};
    reader->readable =
        reader->sources->world->read(path, &text, &reader->fault) &&
        !jaas_file_parse((struct str){(char *)text.data, (int32_t)text.size}, &reader->file, &reader->fault);
    buf_free(&text);
    return reader->readable;
}

static struct str describe_fault(struct reader *reader)
{
    return arena_printf(&reader->sources->arena, "the JAAS file %s (-D" FILE_PROPERTY "): %.*s", reader->path,
                        (int)reader->fault.size, (char *)reader->fault.data);
}

/* What one user of an entry needs from it. */
struct need {
    const char *entry, *fallback; /* The second counts if the file lacks the first. */
    bool login, users;
    enum sasl_mechanism mechanism;
};

static bool is_needed(const struct need *need, const struct jaas_module *module, struct str option)
{
    if (sasl_has_provider(need->mechanism))
        return jaas_known_module(module->class) == jaas_known_module(sasl_login_module(need->mechanism));
    if (strcmp(module->class, JAAS_PLAIN_MODULE) != 0 && strcmp(module->class, JAAS_SCRAM_MODULE) != 0)
        return false;
    if (option.size > 5 && memcmp(option.data, "user_", 5) == 0)
        return need->users && strcmp(module->class, JAAS_PLAIN_MODULE) == 0;
    return need->login &&
           (str_is(option, "username") || str_is(option, "password") || str_is(option, "tokenauth"));
}

static bool is_supported(const char *class)
{
    const char *known = jaas_known_module(class);
    return known && (strcmp(known, class) == 0 || strcmp(known, JAAS_KERBEROS_MODULE) == 0);
}

static bool has_module(const struct reader *reader, const char *entry, const char *class)
{
    for (size_t i = 0; i < reader->file.modules.count; i++) {
        const struct jaas_module *module = &reader->file.modules.items[i];
        if (strcmp(module->entry, entry) == 0 && is_supported(module->class) &&
            strcmp(jaas_known_module(module->class), class) == 0)
            return true;
    }
    return false;
}

/* As in Kafka the first module that has an option wins, whichever mechanism it is for. */
static bool collect(struct reader *reader, const struct need *need, const char *entry, struct map *options)
{
    for (size_t i = 0; i < reader->file.modules.count; i++) {
        const struct jaas_module *module = &reader->file.modules.items[i];
        if (strcmp(module->entry, entry) != 0)
            continue;
        if (!is_supported(module->class)) {
            sources_warn(reader->sources,
                         arena_printf(&reader->sources->arena,
                                      "a login module of the entry %s in %s is ignored: only Kafka's "
                                      "PlainLoginModule, ScramLoginModule and OAuthBearerLoginModule, and "
                                      "Java's Krb5LoginModule are supported",
                                      entry, reader->path));
            continue;
        }
        struct str name;
        const char *value;
        for (size_t at = 0; map_next_key(&module->options, &at, &name, &value);) {
            if (!is_needed(need, module, name) || map_get_str(options, name))
                continue;
            value = expand(reader, value);
            if (!value)
                return false;
            map_put_str(options, name, (void *)(uintptr_t)value);
        }
    }
    return true;
}

static bool is_enough(struct reader *reader, const struct need *need, const char *entry,
                      const struct map *options)
{
    if (sasl_has_provider(need->mechanism)) {
        bool found = has_module(reader, entry, sasl_login_module(need->mechanism));
        if (!found)
            buf_printf(&reader->fault, "the entry %s needs the login module %s for %s", entry,
                       sasl_login_module(need->mechanism), sasl_names[need->mechanism]);
        return found;
    }
    if (!need->login || (map_get_str(options, STR("username")) && map_get_str(options, STR("password"))))
        return true;
    buf_printf(&reader->fault,
               "the entry %s needs a PlainLoginModule or ScramLoginModule with username and password", entry);
    return false;
}

/* Writes what is needed as one sasl.jaas.config. false: reader->fault says why not. */
static bool put_line(struct reader *reader, const struct need *need, struct buf *line)
{
    if (!open_file(reader))
        return false;
    reader->fault.size = 0;
    const char *entry =
        need->fallback && !jaas_file_has(&reader->file, need->entry) ? need->fallback : need->entry;
    if (!jaas_file_has(&reader->file, entry)) {
        buf_printf(&reader->fault, "it has no entry %s%s%s", need->entry, need->fallback ? " or " : "",
                   need->fallback ? need->fallback : "");
        return false;
    }
    struct map options = {0};
    struct str name;
    const char *value;
    bool good = collect(reader, need, entry, &options) && is_enough(reader, need, entry, &options);
    buf_printf(line, "%s required", sasl_login_module(need->mechanism));
    for (size_t at = 0; good && map_next_key(&options, &at, &name, &value);)
        jaas_put_option(line, name, str_of(value));
    buf_put_u8(line, ';');
    map_free(&options);
    return good;
}

/* Kafka allows no URL without the property. Here only local files can name one, so it is optional. */
static enum err check_url(const struct reader *reader, const struct sasl_setup *setup, const char *name,
                          struct buf *why)
{
    const char *allowed = map_get_str(&reader->properties, STR(URLS_PROPERTY));
    const char *url = allowed && setup->mechanism == SASL_OAUTHBEARER ? sasl_config(setup, name) : NULL;
    for (struct str item; url && list_next(&allowed, &item);)
        if (str_eq(item, properties_trim(str_of(url))))
            return OK;
    if (url)
        buf_printf(why, "%s: %s is not in -D" URLS_PROPERTY "; add it there, or remove the property", name,
                   url);
    return url ? ERR_INVALID : OK;
}

/* ---- nodes ---- */

static const char *lower_case(struct arena *arena, const char *text)
{
    size_t size = strlen(text) + 1;
    char *lower = arena_alloc(arena, size);
    for (size_t i = 0; i < size; i++)
        lower[i] = (char)tolower((unsigned char)text[i]);
    return lower;
}

/* One mechanism at one listener. */
struct use {
    const char *listener;
    int mechanism;
    bool accepts, logs_in;
};

static bool has_users(const struct buf *line)
{
    char *text = mem_copy_text((char *)line->data, line->size);
    bool has = strstr(text, " \"user_") != NULL;
    mem_free(text);
    return has;
}

static enum err configure(struct reader *reader, const struct use *use, struct config *config,
                          struct buf *why)
{
    struct arena *arena = &reader->sources->arena;
    const char *listener = lower_case(arena, use->listener);
    struct str key = arena_printf(arena, LISTENER_PREFIX "%s.%s.sasl.jaas.config", listener,
                                  lower_case(arena, sasl_names[use->mechanism]));
    bool plain = use->mechanism == SASL_PLAIN;
    const struct need need = {.entry = arena_printf(arena, "%s.KafkaServer", listener).data,
                              .fallback = "KafkaServer",
                              .login = use->logs_in,
                              .users = use->accepts && plain,
                              .mechanism = (enum sasl_mechanism)use->mechanism};
    if (config_given(config, key.data))
        return OK;
    const char *general = config_listener_text(config, use->listener, "sasl.jaas.config");
    struct buf line = {0};
    enum err err = OK;
    bool found = put_line(reader, &need, &line);
    if (found && need.users && general && *general && !has_users(&line)) {
        sources_warn(
            reader->sources,
            arena_printf(arena, "%s lists no PLAIN users, so sasl.jaas.config is used", reader->path));
    } else if (found) {
        err = config_set(config, key, (struct str){(char *)line.data, (int32_t)line.size}, why);
        if (general && *general)
            sources_warn(reader->sources,
                         arena_printf(arena,
                                      "sasl.jaas.config is ignored, as %s is used; set %s to override that",
                                      reader->path, key.data));
    } else if ((general && *general) || (!need.login && !need.users)) {
        sources_warn(reader->sources, describe_fault(reader));
    } else {
        buf_printf(why, "%s; the listener %s needs it, or %s", describe_fault(reader).data, use->listener,
                   key.data);
        err = ERR_INVALID;
    }
    buf_free(&line);
    return err;
}

static bool logs_in(const struct config *config, const struct listeners *listeners, const struct use *use)
{
    for (int remote = 0; remote < REMOTE_KINDS; remote++) {
        const struct way *way = &listeners->ways[remote];
        const char *mechanism =
            config_text(config, remote == REMOTE_BROKER ? "sasl.mechanism.inter.broker.protocol"
                                                        : "sasl.mechanism.controller.protocol");
        if (way->security >= SECURITY_SASL_PLAINTEXT && strcmp(way->listener, use->listener) == 0 &&
            str_is_any_case(str_of(mechanism), sasl_names[use->mechanism]))
            return true;
    }
    return false;
}

static bool accepts(const struct config *config, const struct listeners *listeners, const struct use *use)
{
    const char *enabled = NULL;
    for (int i = 0; i < listeners->count; i++)
        if (listeners->list[i].security >= SECURITY_SASL_PLAINTEXT &&
            strcmp(listeners->list[i].name, use->listener) == 0)
            enabled = config_listener_text(config, use->listener, "sasl.enabled.mechanisms");
    for (struct str item; list_next(&enabled, &item);)
        if (str_is_any_case(item, sasl_names[use->mechanism]))
            return true;
    return false;
}

enum err jaas_configure_node(struct config_sources *sources, struct config *config, struct buf *why)
{
    struct reader reader;
    struct listeners listeners;
    struct buf ignored = {0}; /* The node reports it. */
    enum err err = OK;
    reader_init(&reader, sources);
    bool wanted = (reader.path || map_get_str(&reader.properties, STR(URLS_PROPERTY))) &&
                  !listeners_parse(config, roles_parse(config), &listeners, &ignored);
    /* A broker logs in at the controllers' listener without having it itself. */
    for (int i = 0; wanted && !err && i <= listeners.count; i++)
        for (int mechanism = 0; !err && mechanism < SASL_MECHANISMS; mechanism++) {
            struct use use = {.listener = i < listeners.count ? listeners.list[i].name
                                                              : listeners.ways[REMOTE_CONTROLLER].listener,
                              .mechanism = mechanism};
            use.accepts = accepts(config, &listeners, &use);
            use.logs_in = logs_in(config, &listeners, &use);
            const struct sasl_setup setup = {
                .config = config, .listener = use.listener, .mechanism = (enum sasl_mechanism)mechanism};
            if ((use.accepts && check_url(&reader, &setup, OAUTH_JWKS_URL, why)) ||
                (use.logs_in && check_url(&reader, &setup, OAUTH_TOKEN_URL, why)))
                err = ERR_INVALID;
            else if (reader.path && (use.accepts || use.logs_in))
                err = configure(&reader, &use, config, why);
        }
    buf_free(&ignored);
    reader_free(&reader);
    return err;
}

/* ---- commands ---- */

enum err jaas_configure_client(struct config_sources *sources, enum sasl_mechanism mechanism,
                               struct config *config, struct buf *why)
{
    const struct need need = {.entry = "KafkaClient", .login = true, .mechanism = mechanism};
    struct reader reader;
    struct buf line = {0};
    enum err err = OK;
    reader_init(&reader, sources);
    if (reader.path && put_line(&reader, &need, &line)) {
        err = config_set(config, STR("sasl.jaas.config"), (struct str){(char *)line.data, (int32_t)line.size},
                         why);
    } else if (reader.path) {
        buf_printf(why, "%s; correct that, or set sasl.jaas.config", describe_fault(&reader).data);
        err = ERR_INVALID;
    }
    buf_free(&line);
    reader_free(&reader);
    return err;
}

/* ---- Kerberos ---- */

const char *jaas_kerberos_config(struct config_sources *sources)
{
    static const char *const ignored[][2] = {{"java.security.krb5.realm", "default_realm in krb5.conf"},
                                             {"java.security.krb5.kdc", "kdc in krb5.conf"},
                                             {"sun.security.krb5.principal", "the JAAS option principal"}};
    struct reader reader;
    reader_init(&reader, sources);
    for (size_t i = 0; i < countof(ignored); i++)
        if (map_get_str(&reader.properties, str_of(ignored[i][0])))
            sources_warn(sources, arena_printf(&sources->arena, "-D%s has no effect; set %s instead",
                                               ignored[i][0], ignored[i][1]));
    const char *path = map_get_str(&reader.properties, STR("java.security.krb5.conf"));
    if (path && *path && !sources->world->real_path(path, &sources->arena, &reader.fault))
        sources_warn(sources, arena_printf(&sources->arena, "-Djava.security.krb5.conf: %.*s",
                                           (int)reader.fault.size, (char *)reader.fault.data));
    reader_free(&reader);
    return path && *path ? path : NULL;
}
