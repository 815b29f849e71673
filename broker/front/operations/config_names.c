/* config_names.c - see config_names.h. */
#include "broker/front/operations/config_names.h"

#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/image.h"

bool config_names_at(int8_t type, size_t i, const struct topic_option **owned, const struct option **option)
{
    *owned = NULL;
    if (type == RESOURCE_BROKER) {
        *option = broker_option_at(i);
        return *option;
    }
    if (i < (type == RESOURCE_TOPIC ? topic_option_count : group_option_count))
        *owned = type == RESOURCE_TOPIC ? &topic_options[i] : &group_options[i];
    *option = *owned ? &(*owned)->option : NULL;
    return *option;
}

/* Some static configs can be set for the listeners that are added later. */
static bool can_be_set(const struct option *option)
{
    return option->scope != OPTION_STATIC || dynamic_needs_mark(str_of(option->name));
}

static const struct option *find_option(int8_t type, const char *name, struct guess *guess)
{
    const struct topic_option *owned = NULL;
    const struct option *option = NULL;
    for (size_t i = 0; config_names_at(type, i, &owned, &option); i++) {
        if (strcmp(option->name, name) == 0)
            return option;
        if (guess && can_be_set(option))
            guess_try_option(guess, name, option);
    }
    return type == RESOURCE_BROKER ? broker_option(str_of(name)) : NULL; /* One listener's. */
}

const char *config_names_unknown(const char *name, const char *of, const struct guess *guess,
                                 struct arena *arena)
{
    const char *hint = guess_hint(guess, name);
    if (hint)
        return arena_printf(arena, "unknown config %s%s; did you mean %s?", name, of, hint).data;
    return arena_printf(arena, "unknown config %s%s", name, of).data;
}

const char *config_names_check(int8_t type, const char *name, struct arena *arena)
{
    struct guess guess = {0};
    if (find_option(type, name, NULL)) /* Guessing is slow, and a request can have a thousand names. */
        return NULL;

    find_option(type, name, &guess);
    if (type == RESOURCE_BROKER)
        return config_names_unknown(name, " for brokers", &guess, arena);
    return config_names_unknown(name, type == RESOURCE_TOPIC ? " for topics" : " for groups", &guess, arena);
}

const char *config_names_static_effect(const char *name)
{
    if (dynamic_defines_listeners(str_of(name)) ||
        dynamic_config_of(str_of(name)).effect != DYNAMIC_STATIC_ONLY)
        return NULL;

    if (dynamic_needs_mark(str_of(name)))
        return "applies to listeners that are added, and to the others when the broker restarts";
    if (strncmp(name, LISTENER_PREFIX, strlen(LISTENER_PREFIX)) == 0)
        return "applies only to a listener that is added dynamically, when it is opened; for any other, set "
               "it in server.properties and restart";
    return "has no effect as a dynamic config; set it in server.properties and restart";
}

const char *config_names_note(int8_t type, const char *name, struct arena *arena)
{
    const struct option *option = find_option(type, name, NULL);
    if (!option)
        return NULL;
    if (option_is_inert(option))
        return arena_printf(arena, "%s is accepted, but has no effect in Cairn", name).data;

    const char *effect = type == RESOURCE_BROKER ? config_names_static_effect(name) : NULL;
    return effect ? arena_printf(arena, "%s %s", name, effect).data : NULL;
}

const char *config_names_listener(const char *name, struct arena *arena)
{
    if (strncmp(name, LISTENER_PREFIX, strlen(LISTENER_PREFIX)) != 0)
        return NULL;

    const char *listener = name + strlen(LISTENER_PREFIX);
    return arena_str(arena, (struct str){listener, (int32_t)strcspn(listener, ".")}).data;
}

const char *config_names_listener_note(const char *name, const char *listeners, struct arena *arena)
{
    const char *listener = config_names_listener(name, arena);
    if (!listener || listener_is_listed(listeners, listener))
        return NULL;
    return arena_printf(arena, "%s has no effect until a broker has a listener named %s", name, listener)
        .data;
}
