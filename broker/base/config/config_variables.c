/*
 * config_variables.c - KAFKA_* variables as configs; see config_sources.h.
 *
 * Kafka's image writes NAME=VALUE into a properties file, so a backslash is an escape and the white space
 * around a value does not count. A value that cannot work when it is read that way is taken as written.
 */
#include "broker/base/config/config_sources.h"

#include "broker/base/sasl/jaas.h"

#include <ctype.h>

#define WHITE_SPACE " \t\r\n\f"
#define SECRETS_DIR "/etc/kafka/secrets/"

/* ---- values ---- */

struct spelling {
    bool is_property; /* It fits on one logical line of a properties file, and its escapes are complete. */
    bool loses_backslash; /* To an escape other than \n or a continued line. */
    bool has_regex_escape;
};

static struct spelling spelling_of(const char *text)
{
    struct spelling found = {.is_property = true};
    for (const char *at = text; *at; at++) {
        if (*at == '\r' || *at == '\n') {
            at += strspn(at, WHITE_SPACE) - 1;
            found.is_property &= !at[1];
        } else if (*at == '\\' && !at[1]) {
            found.is_property = false;
        } else if (*at == '\\') {
            at++;
            found.is_property &= *at != 'u' || strspn(at + 1, "0123456789abcdefABCDEF") >= 4;
            found.loses_backslash |= !strchr("n\r\n", *at);
            found.has_regex_escape |=
                strchr("/.()[]*+?|", *at) || (isalpha((unsigned char)*at) && !strchr("tnrfu", *at));
            at += at[0] == '\r' && at[1] == '\n';
        }
    }
    return found;
}

static struct str trimmed(struct arena *arena, struct str text)
{
    while (text.size > 0 && isspace((unsigned char)text.data[0]))
        text = (struct str){text.data + 1, text.size - 1};
    text = properties_trim(text);
    return text.size > 0 ? arena_str(arena, text) : STR("");
}

/* Continued lines are joined; all other backslashes and line breaks stay. */
static struct str read_as_written(struct arena *arena, const char *text)
{
    struct buf out = {0};
    for (const char *at = text; *at;) {
        if (at[0] == '\\' && (at[1] == '\r' || at[1] == '\n')) {
            at += at[1] == '\r' && at[2] == '\n' ? 3 : 2;
            at += strspn(at, " \t\f");
            continue;
        }
        size_t size = at[0] == '\\' && at[1] ? 2 : 1;
        buf_put(&out, at, size);
        at += size;
    }
    struct str value = trimmed(arena, (struct str){(char *)out.data, (int32_t)out.size});
    buf_free(&out);
    return value;
}

struct parsed {
    struct arena *arena;
    struct str value;
};

static enum err keep_value(void *context, struct str name, struct str value)
{
    struct parsed *parsed = context;
    (void)name;
    parsed->value = trimmed(parsed->arena, value);
    return str_has_nul(value) ? ERR_INVALID : OK;
}

/* Null: it is no value of a config. */
static struct str read_as_property(struct arena *arena, const char *text)
{
    struct parsed parsed = {arena, STR_NULL};
    return properties_parse(arena_printf(arena, "key=%s", text), keep_value, &parsed) ? STR_NULL
                                                                                      : parsed.value;
}

static bool is_jaas(struct str text)
{
    struct jaas jaas;
    struct buf why = {0};
    bool good = !jaas_parse(text, &jaas, &why);
    if (good)
        jaas_free(&jaas);
    buf_free(&why);
    return good;
}

static bool all_exist(struct config_sources *sources, const char *paths)
{
    for (struct str path; list_next(&paths, &path);)
        if (!sources_has_file(sources, arena_str(&sources->arena, path).data))
            return false;
    return true;
}

/* Whether `value` can be seen to work for the config `name`. */
static bool is_usable(struct config_sources *sources, const char *name, struct str value)
{
    if (text_ends_with(name, "sasl.jaas.config"))
        return is_jaas(value);
    return (text_ends_with(name, ".location") || text_ends_with(name, ".dir") ||
            text_ends_with(name, ".dirs")) &&
           all_exist(sources, value.data);
}

/* `line` has the name and the variable, each with a NUL behind it. */
static struct str read_value(struct config_sources *sources, const struct draft_line *line, const char *text)
{
    const char *name = line->name.data;
    text += strspn(text, WHITE_SPACE);
    struct spelling spelling = spelling_of(text);
    struct str written = read_as_written(&sources->arena, text);
    struct str value = spelling.is_property ? read_as_property(&sources->arena, text) : STR_NULL;
    bool is_regex = text_ends_with(name, ".rules") || text_ends_with(name, ".pattern");
    if (!value.data || str_eq(value, written) || (is_regex && spelling.has_regex_escape) ||
        (is_usable(sources, name, written) && !is_usable(sources, name, value)))
        return written;
    if (spelling.loses_backslash)
        sources_warn(sources, arena_printf(&sources->arena,
                                           "%s contains a backslash, which is an escape character as in a "
                                           "properties file; write two for a literal backslash",
                                           line->variable.data));
    return value;
}

static void add_value(struct config_sources *sources, struct draft *draft, struct draft_line line,
                      const char *text)
{
    verify(line.name.data != NULL);
    line.value = read_value(sources, &line, text);
    draft_add(draft, line);
    struct str written = read_as_written(&sources->arena, text);
    if (text_ends_with(line.name.data, ".password") && !str_eq(line.value, written)) {
        struct raw_password raw = {line.name.data, written.data, line.variable.data};
        vec_push(&sources->raw_passwords, raw);
    }
}

/* ---- empty variables ---- */

static bool has_value(const struct draft *draft, const char *name)
{
    const struct draft_line *line = draft_last(draft, str_of(name));
    return line && line->value.size > 0;
}

/*
 * Kafka does not start with the others empty, or loses a protection of the file: such a variable comes from a
 * template with nothing to put in.
 */
static bool may_be_empty(const struct draft *draft, struct str name)
{
    static const char *const never[] = {
        "listeners",        "listener.names", "listener.name", "protocol.map",     "bootstrap.servers",
        "cluster.id",       ".dir",           "log.dirs",      ".location",        ".protocol",
        ".mechanisms",      ".protocols",     ".rules",        ".jaas.config",     ".type",
        "client.auth",      ".roles",         ".class.name",   "config.providers", ".certificates",
        "principal.prefix", "required.claims"};
    const struct option *option = broker_option(name);
    if (!option ||
        (option->type != OPTION_STRING && option->type != OPTION_LIST && option->type != OPTION_PASSWORD))
        return false;
    if (str_is(name, "controller.quorum.voters"))
        return has_value(draft, "controller.quorum.bootstrap.servers");
    if (str_is(name, "admin.listeners") || str_is(name, "schema.registry.listeners") ||
        str_is(name, "cordoned.log.dirs") || str_is(name, "log.cleanup.policy") ||
        strcmp(option->name, "ssl.endpoint.identification.algorithm") == 0)
        return true;
    for (size_t i = 0; i < countof(never); i++)
        if (text_ends_with(option->name, never[i]))
            return false;
    return !option->choices;
}

static void add_empty(struct config_sources *sources, struct draft *draft, struct draft_line line)
{
    const struct draft_line *before = draft_last(draft, line.name);
    if ((before && before->variable.size > 0) || !may_be_empty(draft, line.name)) {
        sources_warn(sources, arena_printf(&sources->arena, "%s is empty and is ignored; set it or remove it",
                                           line.variable.data));
        return;
    }
    if (str_is(line.name, "log.cleanup.policy"))
        sources_warn(
            sources,
            arena_printf(
                &sources->arena,
                "%s is empty, so no record is deleted or compacted; remove it if that is not intended",
                line.variable.data));
    if (before && before->value.size > 0)
        sources_warn(sources,
                     arena_printf(&sources->arena,
                                  "%s is empty and clears %s of %s; remove it to keep the file's value",
                                  line.variable.data, line.name.data, before->file.data));
    draft_add(draft, line);
}

/* ---- /etc/kafka/secrets ---- */

static const struct secret {
    const char *variable, *name; /* The variable names a file. */
    bool is_password;            /* The config is the content of the file, not its path. */
    bool of_truststore;
} secrets[] = {
    {"KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location", false, false},
    {"KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password", true, false},
    {"KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password", true, false},
    {"KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location", false, true},
    {"KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password", true, true},
};

static bool names_a_secret(struct str variable)
{
    for (size_t i = 0; i < countof(secrets); i++)
        if (str_is(variable, secrets[i].variable))
            return true;
    return false;
}

static bool variable_has(const struct config_sources *sources, const char *variable, const char *part)
{
    const char *value = sources_variable(sources, variable);
    return value && strstr(value, part);
}

/* Where Kafka's image reads the file, it overrides the config and has to exist. Elsewhere it fills a gap. */
static bool is_required(const struct config_sources *sources, const struct secret *secret)
{
    return variable_has(sources, "KAFKA_ADVERTISED_LISTENERS", "SSL://") &&
           (!secret->of_truststore || variable_has(sources, "KAFKA_SSL_CLIENT_AUTH", "required") ||
            variable_has(sources, "KAFKA_SSL_CLIENT_AUTH", "requested"));
}

/* `fault` gets the reason for an error. */
static enum err add_secret(struct config_sources *sources, struct draft *draft, const struct secret *secret,
                           struct str file, struct buf *fault)
{
    struct draft_line line = {.name = str_of(secret->name), .variable = str_of(secret->variable)};
    struct str path = arena_printf(&sources->arena, SECRETS_DIR "%s", file.data);
    struct buf text = {0};
    /* Without its trust store a listener would trust the system's CAs: whatever uses it has to fail. */
    bool is_kept = secret->of_truststore && !secret->is_password && !is_required(sources, secret);
    if (!is_kept && !sources->world->real_path(path.data, &sources->arena, fault))
        return ERR_MISSING;
    if (!secret->is_password) {
        line.value = path;
        draft_add(draft, line);
        return OK;
    }
    bool good = sources->world->read(path.data, &text, fault);
    while (text.size > 0 && text.data[text.size - 1] == '\n')
        text.size--;
    buf_put_u8(&text, 0);
    if (good)
        add_value(sources, draft, line, (char *)text.data);
    buf_free(&text);
    return good ? OK : ERR_IO;
}

static enum err read_secret(struct config_sources *sources, struct draft *draft, const struct secret *secret,
                            struct buf *why)
{
    struct str file = trimmed(&sources->arena, str_of(sources_variable(sources, secret->variable)));
    bool required = is_required(sources, secret);
    struct buf fault = {0};
    enum err err = OK;
    if (file.size == 0)
        return OK;
    if (!required && has_value(draft, secret->name))
        buf_printf(&fault, "%s is set", secret->name);
    else
        err = add_secret(sources, draft, secret, file, &fault);
    struct str reason = {(char *)fault.data, (int32_t)fault.size};
    if (err && required)
        buf_printf(why, "%s: %.*s; the variable must name a readable file in " SECRETS_DIR, secret->variable,
                   STR_ARG(reason));
    else if (reason.size > 0)
        sources_warn(sources,
                     arena_printf(&sources->arena, "%s is ignored: %.*s", secret->variable, STR_ARG(reason)));
    buf_free(&fault);
    return required ? err : OK;
}

/* ---- all of them ---- */

static void read_variables(struct config_sources *sources, struct draft *draft, bool empty_ones)
{
    for (char *const *at = sources->environment; *at; at++) {
        char name[OPTION_NAME_MAX];
        const char *equals = strchr(*at, '=');
        if (!equals || !config_env_name(*at, name, sizeof name))
            continue;
        struct str variable = {*at, (int32_t)(equals - *at)};
        bool empty = read_as_written(&sources->arena, equals + 1).size == 0;
        if (empty != empty_ones || names_a_secret(variable))
            continue;
        struct draft_line line = {.name = arena_str(&sources->arena, str_of(name)),
                                  .variable = arena_str(&sources->arena, variable)};
        if (empty)
            add_empty(sources, draft, line);
        else
            add_value(sources, draft, line, equals + 1);
    }
}

enum err variables_read(struct config_sources *sources, struct draft *draft, struct buf *why)
{
    read_variables(sources, draft, false);
    read_variables(sources, draft, true); /* What these mean depends on the others. */
    struct str cluster_id = trimmed(&sources->arena, str_of(sources_variable(sources, "CLUSTER_ID")));
    if (cluster_id.size > 0)
        draft_add(draft, (struct draft_line){
                             .name = STR("cluster.id"), .value = cluster_id, .variable = STR("CLUSTER_ID")});
    enum err err = OK;
    for (size_t i = 0; i < countof(secrets) && !err; i++)
        err = read_secret(sources, draft, &secrets[i], why);
    return err;
}
