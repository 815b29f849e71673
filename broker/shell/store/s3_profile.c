/* s3_profile.c - AWS's shared files "credentials" and "config"; see s3.h. */
#include "broker/shell/store/s3.h"

#include <stdlib.h>
#include <unistd.h>

const char *s3_variable(const char *name)
{
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

/* Returns what is before the first `separator`, and leaves in `rest` what follows it. */
static struct str cut(struct str *rest, char separator)
{
    const char *at = rest->size > 0 ? memchr(rest->data, separator, (size_t)rest->size) : NULL;
    struct str front = {rest->data, at ? (int32_t)(at - rest->data) : rest->size};
    *rest = str_after(*rest, front.size + (at != NULL));
    return front;
}

/* ---- profiles ---- */

static struct str unquote(struct str text)
{
    bool quoted =
        text.size >= 2 && (*text.data == '"' || *text.data == '\'') && text.data[text.size - 1] == *text.data;
    return quoted ? (struct str){text.data + 1, text.size - 2} : text;
}

/* A comment after a value begins with white space, since a secret may have '#' or ';'. */
static struct str without_comment(struct str value)
{
    for (int32_t i = 1; i < value.size; i++)
        if ((value.data[i] == '#' || value.data[i] == ';') && (uint8_t)value.data[i - 1] <= ' ')
            value.size = i;
    return str_trim(value);
}

/* The section [KIND NAME]. */
struct section {
    const char *kind, *name;
    bool may_omit_kind;
};

static bool is_section(struct str line, const struct section *section)
{
    const struct str word = str_of(section->kind);
    verify(section->name != NULL);
    line = str_after(line, 1);
    struct str name = str_trim(cut(&line, ']'));
    if (name.size > word.size && memcmp(name.data, word.data, (size_t)word.size) == 0 &&
        (uint8_t)name.data[word.size] <= ' ')
        return str_is(unquote(str_trim(str_after(name, word.size))), section->name);
    return section->may_omit_kind && str_is(name, section->name);
}

/* As in the AWS CLI, the first '=' or ':' ends the key. */
static struct str cut_key(struct str *line)
{
    for (int32_t i = 0; i < line->size && line->data[i] != '='; i++)
        if (line->data[i] == ':')
            return str_trim(cut(line, ':'));
    return str_trim(cut(line, '='));
}

static void take_nested_value(struct str service, struct str key, const char *value,
                              struct s3_profile *profile)
{
    bool is_s3 = str_is_any_case(service, "s3"), is_endpoint = str_is_any_case(key, "endpoint_url");

    if (is_s3 && is_endpoint)
        profile->s3_endpoint = value;
    else if (is_s3 && str_is_any_case(key, "addressing_style"))
        profile->addressing_style = value;
    else if (is_endpoint && str_is_any_case(service, "sts"))
        profile->sts_endpoint = value;
}

static void take_value(struct str key, const char *value, struct s3_profile *profile)
{
    static const char *const unsupported[] = {"credential_process", "credential_source", "source_profile",
                                              "sso_session", "sso_start_url"};
    const struct {
        const char *key, **value;
    } fields[] = {
        {"aws_access_key_id", &profile->id},
        {"aws_secret_access_key", &profile->secret},
        {"aws_session_token", &profile->token},
        {"ca_bundle", &profile->ca_bundle},
        {"endpoint_url", &profile->endpoint},
        {"ignore_configured_endpoint_urls", &profile->ignores_endpoints},
        {"services", &profile->services},
        {"region", &profile->region},
        {"role_arn", &profile->role_arn},
        {"role_session_name", &profile->session_name},
        {"web_identity_token_file", &profile->token_file},
    };
    for (size_t i = 0; i < countof(fields); i++)
        if (str_is_any_case(key, fields[i].key))
            *fields[i].value = value;
    for (size_t i = 0; i < countof(unsupported); i++)
        if (str_is_any_case(key, unsupported[i]))
            profile->unsupported = unsupported[i];
}

/* Returns whether `text` has the section. */
static bool read_section(struct str text, struct section section, struct arena *arena,
                         struct s3_profile *profile)
{
    bool wanted = false, found = false;
    struct str service = STR("");
    int32_t nest_indent = INT32_MAX; /* Lines indented further belong to a key such as "s3 =". */

    while (text.size > 0) {
        struct str raw = cut(&text, '\n'), line = str_trim(raw);
        int32_t indent = (int32_t)(line.data - raw.data);
        if (line.size == 0 || *line.data == '#' || *line.data == ';')
            continue;

        if (*line.data == '[') {
            wanted = is_section(line, &section);
            found |= wanted;
            nest_indent = INT32_MAX;
            continue;
        }
        if (!wanted)
            continue;

        struct str key = cut_key(&line), value = unquote(without_comment(line));
        if (indent <= nest_indent) {
            nest_indent = value.size ? INT32_MAX : indent;
            service = key;
            if (value.size)
                take_value(key, arena_str(arena, value).data, profile);
        } else if (value.size) {
            take_nested_value(service, key, arena_str(arena, value).data, profile);
        }
    }
    return found;
}

void s3_profile_parse(struct str text, bool is_config, struct arena *arena, struct s3_profile *profile)
{
    struct section own = {"profile", profile->name, !is_config || strcmp(profile->name, "default") == 0};
    profile->found |= read_section(text, own, arena, profile);

    if (profile->services)
        profile->services_found |= read_section(
            text, (struct section){.kind = "services", .name = profile->services}, arena, profile);
}

static enum err add_file(const char *variable, bool is_config, struct arena *arena,
                         struct s3_profile *profile, struct buf *why)
{
    const char *home = s3_variable("HOME"), *named = s3_variable(variable);
    const char *path = named ? named : is_config ? "~/.aws/config" : "~/.aws/credentials";
    size_t before = why->size;
    struct str text;
    if (strncmp(path, "~/", 2) == 0 && home)
        path = arena_printf(arena, "%s%s", home, path + 1).data;
    enum err err = s3_read_file(path, arena, &text, why);
    if (!err)
        s3_profile_parse(text, is_config, arena, profile);
    /* A service often may not look into its home directory. A file that was named and exists must be read. */
    if (err != ERR_MISSING || (named && access(path, F_OK) == 0))
        return err;
    why->size = before;
    return OK;
}

enum err s3_profile_read(struct arena *arena, struct s3_profile *profile, struct buf *why)
{
    const char *name = s3_variable("AWS_PROFILE");
    *profile = (struct s3_profile){.name = name ? name : "default"};
    enum err err = add_file("AWS_CONFIG_FILE", true, arena, profile, why);
    if (!err)
        err = add_file("AWS_SHARED_CREDENTIALS_FILE", false, arena, profile, why);
    if (err || !name || profile->found)
        return err ? ERR_INVALID : OK;
    buf_printf(why, "AWS_PROFILE names the profile %s, which is not in AWS's credentials or config file",
               name);
    return ERR_INVALID;
}
