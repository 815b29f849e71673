/* restore_secrets.c - the dynamic configs that a checkpoint has left out (checkpoint/secrets.h). */
#include "broker/services/restore/plan.h"

#include "broker/services/checkpoint/secrets.h"

#include <ctype.h>

static void put_quoted(struct buf *out, struct str word)
{
    buf_put_u8(out, '\'');
    for (int32_t i = 0; i < word.size; i++)
        if (word.data[i] == '\'')
            buf_printf(out, "'\\''");
        else
            buf_put_u8(out, (uint8_t)word.data[i]);
    buf_put_u8(out, '\'');
}

/* A secret becomes a variable, without which the shell does not run the command. */
static void put_value(struct buf *out, struct str key, const char *value)
{
    if (strcmp(value, OMITTED_SECRET) != 0) {
        put_quoted(out, str_of(value));
        return;
    }

    buf_printf(out, "\"${");
    for (int32_t i = 0; i < key.size; i++)
        buf_put_u8(out, isalnum((uint8_t)key.data[i]) ? (uint8_t)toupper((uint8_t)key.data[i]) : '_');
    buf_printf(out, ":?}\"");
}

/* A broker accepts a change of its keystores and truststores only if it can then load all of them. */
static struct str command_of(struct str key)
{
    const struct option *option = dynamic_config_of(key).option;
    return option && strncmp(option->name, "ssl.", strlen("ssl.")) == 0 ? STR("ssl.") : key;
}

/* `cairn config set` rejects unknown names. For kafka-configs, brackets let a value have commas. */
static void name_command(struct restore_draft *draft, const struct config_set *set, struct str first)
{
    bool is_known = dynamic_config_of(first).option != NULL;
    struct buf line = {0};
    struct str mark;
    const char *value;

    if (is_known)
        buf_printf(&line, "config set %s%s", *set->name ? "--broker " : "--all-brokers", set->name);
    else
        buf_printf(&line, "kafka-configs --alter --entity-type brokers %s%s --add-config",
                   *set->name ? "--entity-name " : "--entity-default", set->name);

    for (size_t at = 0; map_next_key(&set->values, &at, &mark, &value);) {
        struct str key = secrets_omitted_key(mark);
        if (key.size < 0 || !str_eq(command_of(key), command_of(first)))
            continue;

        buf_put_u8(&line, ' ');
        put_quoted(&line, key);
        buf_printf(&line, is_known ? "=" : "='['");
        put_value(&line, key, value);
        buf_printf(&line, "%s", is_known ? "" : "']'");
    }

    findings_differ(&draft->findings,
                    "the store has no secrets of dynamic configs. Set them again: cairn %.*s", BUF_ARG(line));
    buf_free(&line);
}

void restore_secrets_name(struct restore_draft *draft)
{
    const struct config_set *set;

    for (size_t at = 0; map_next(&draft->image->configs, &at, &set);) {
        struct map named = {0};
        struct str mark;
        const char *value;

        for (size_t i = 0; set->type == RESOURCE_BROKER && map_next_key(&set->values, &i, &mark, &value);) {
            struct str key = secrets_omitted_key(mark);
            if (key.size > 0 && !map_put_str(&named, command_of(key), &named))
                name_command(draft, set, key);
        }
        map_free(&named);
    }
}

/* The file's password is known to fit only the file's truststore. */
static void check_truststore(struct restore *restore, const struct map *dynamic, const char *listener)
{
    char password[OPTION_NAME_MAX], location[OPTION_NAME_MAX];
    listener_option_name(listener, "ssl.truststore.password", password);
    listener_option_name(listener, "ssl.truststore.location", location);

    const char *path = map_get_str(dynamic, str_of(location));
    const char *in_file = config_listener_text(restore->config, listener, "ssl.truststore.location");
    bool lacks_password =
        map_get_str(dynamic, arena_printf(&restore->arena, OMITTED_MARK_PREFIX "%s", password));
    if (!path || !lacks_password || str_eq(str_of(path), str_of(in_file)))
        return;

    findings_refuse(restore->findings,
                    "the nodes could not connect to each other, because the store does not have the password "
                    "of their dynamic truststore. Put %s=%s and %s into %s, and run the restore again",
                    location, path, password, restore->file);
}

bool restore_secrets_check(struct restore *restore, const struct map *dynamic)
{
    struct listeners listeners;
    struct buf why = {0};
    bool is_parsed = listeners_parse(restore->config, restore->roles, &listeners, &why) == OK;
    buf_free(&why);

    for (int i = 0; is_parsed && i < REMOTE_KINDS; i++)
        if (listeners.ways[i].security == SECURITY_SSL || listeners.ways[i].security == SECURITY_SASL_SSL)
            check_truststore(restore, dynamic, listeners.ways[i].listener);
    return restore->findings->refusals.count == 0;
}
