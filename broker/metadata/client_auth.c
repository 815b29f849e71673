/* client_auth.c - see client_auth.h. */
#include "broker/metadata/client_auth.h"

#include "broker/metadata/dynamic_configs.h"

const char *client_auth_reported(const struct image *image, int32_t id)
{
    return image_config(image, RESOURCE_NODE_CONFIGS, str_of(id_as_text(id).text), CLIENT_AUTH_CONFIG);
}

static bool next_listener(const char **at, struct str *listener, struct str *value)
{
    struct str item;
    while (list_next(at, &item)) {
        const char *equals = memchr(item.data, '=', (size_t)item.size);
        if (!equals)
            continue;

        *listener = (struct str){item.data, (int32_t)(equals - item.data)};
        *value = (struct str){equals + 1, item.size - listener->size - 1};
        return true;
    }
    return false;
}

static bool requires_certificate(const char *report, struct str wanted)
{
    struct str listener, value;
    while (next_listener(&report, &listener, &value))
        if (str_eq(listener, wanted) && str_is_any_case(value, "required"))
            return true;
    return false;
}

struct client_auth_gap client_auth_find_gap(const struct image *image, const struct rule_nodes *nodes,
                                            int32_t id, const char *report, bool only_unset)
{
    /* A general dynamic value replaces the one in the file, where an SSL listener inherits that. */
    const struct config_set *own = image_config_set(image, RESOURCE_BROKER, str_of(id_as_text(id).text));
    const char *dynamic = own ? listener_marked_value(&own->values, CLIENT_AUTH_CONFIG) : NULL;

    struct str listener, value;
    while (next_listener(&report, &listener, &value)) {
        if (str_empty(value) && dynamic)
            value = str_of(dynamic);
        if (only_unset ? !str_empty(value) : str_is_any_case(value, "required"))
            continue;

        for (size_t i = 0; i < nodes->count; i++)
            if (requires_certificate(client_auth_reported(image, nodes->items[i].id), listener))
                return (struct client_auth_gap){listener, nodes->items[i].id};
    }
    return (struct client_auth_gap){.requiring_id = -1};
}
