/* secrets.c - see secrets.h. */
#include "broker/services/checkpoint/secrets.h"

#include "broker/base/metadata/resources.h"

struct str secrets_omitted_key(struct str mark)
{
    const struct str prefix = STR(OMITTED_MARK_PREFIX);
    if (mark.size <= prefix.size || memcmp(mark.data, prefix.data, (size_t)prefix.size) != 0)
        return STR_NULL;
    return (struct str){mark.data + prefix.size, mark.size - prefix.size};
}

/* Any of a listener's configs may follow the name of a SASL mechanism. NULL: it is unknown. */
static const struct option *option_of(struct str key)
{
    const struct option *option = dynamic_config_of(key).option;
    if (option || !dynamic_has_listener_prefix(key))
        return option;

    for (int32_t i = 0; !option && i < key.size; i++)
        if (key.data[i] == '.')
            option = broker_option((struct str){key.data + i + 1, key.size - i - 1});
    return option;
}

/* What the configs of a keystore have in common, such as "listener.name.a.ssl.key". Null: it is of none. */
static struct str keystore_of(struct str key)
{
    const struct option *option = option_of(key);
    if (!option || (!strstr(option->name, "ssl.keystore.") && !strstr(option->name, "ssl.key.")))
        return STR_NULL;
    return (struct str){key.data, key.size - (int32_t)strlen(option->name) + (int32_t)strlen("ssl.key")};
}

static bool is_secret(struct str key, bool is_encrypted)
{
    const struct option *option = option_of(key);
    if (!option)
        return !is_encrypted && !dynamic_is_mark(key);
    if (option->type != OPTION_PASSWORD || strstr(option->name, "certificate"))
        return false;

    return !is_encrypted || !text_ends_with(option->name, ".password");
}

static bool keystore_has_secret(const struct config_set *set, struct str keystore, bool is_encrypted)
{
    struct str key;
    const char *value;

    for (size_t at = 0; keystore.size > 0 && map_next_key(&set->values, &at, &key, &value);)
        if (str_eq(keystore_of(key), keystore) && is_secret(key, is_encrypted))
            return true;
    return false;
}

bool secrets_omit(const struct image *image, bool is_encrypted, struct arena *arena,
                  struct meta_record *record)
{
    enum resource_secrecy secrecy =
        record->type == META_CONFIG ? resource_row(record->config.type).secrecy : SECRECY_NONE;
    if (secrecy != SECRECY_SOME)
        return secrecy == SECRECY_NONE;

    /* The restore that brought such a mark has named its config. */
    struct str key = record->config.key;
    if (secrets_omitted_key(key).size > 0)
        return false;

    const struct config_set *set = image_config_set(image, record->config.type, record->config.name);
    if (!is_secret(key, is_encrypted) && !keystore_has_secret(set, keystore_of(key), is_encrypted))
        return true;

    const struct option *option = option_of(key);
    record->config.key = arena_printf(arena, OMITTED_MARK_PREFIX "%.*s", STR_ARG(key));
    if (!option || option->type == OPTION_PASSWORD)
        record->config.value = STR(OMITTED_SECRET);
    return true;
}
