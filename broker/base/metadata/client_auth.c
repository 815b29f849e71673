/* client_auth.c - see client_auth.h. */
#include "broker/base/metadata/client_auth.h"

#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/sasl/groups_claim.h"

#include <stdio.h>

#define OIDC_GROUPS_CLAIM "admin.oidc.groups.claim.name"

const char *client_auth_reported(const struct image *image, int32_t id)
{
    return image_config(image, RESOURCE_NODE_CONFIGS, str_of(id_as_text(id).text), CLIENT_AUTH_CONFIG);
}

const char *client_auth_missing_groups_claim(const struct image *image)
{
    const struct image_broker *broker;
    bool reads_groups = false;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        const char *report = client_auth_reported(image, broker->info.id);
        if (!report)
            continue;

        if (strstr(report, "/" OIDC_GROUPS_CLAIM "=") && !strstr(report, "/" OIDC_GROUPS_CLAIM "=#"))
            return OIDC_GROUPS_CLAIM;
        reads_groups |= strstr(report, "/" OAUTH_GROUPS_CLAIM "=#") != NULL;
    }
    return reads_groups ? NULL : OAUTH_GROUPS_CLAIM;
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

/* The value of this item if it restricts logins, and else an empty one. */
static struct str strict_value(const char *report, struct str wanted)
{
    struct str item, value;
    while (next_listener(&report, &item, &value)) {
        bool is_strict = str_is_any_case(value, "required") || (value.size > 0 && value.data[0] == '#');
        if (is_strict && str_eq(item, wanted))
            return value;
    }
    return STR("");
}

static bool is_http(struct str item)
{
    return item.size > 0 && item.data[0] == HTTP_LISTENER_MARK[0];
}

static struct client_auth_gap describe_gap(struct str item, int32_t requiring_id)
{
    if (is_http(item))
        item = (struct str){item.data + 1, item.size - 1};

    const char *slash = memchr(item.data, '/', (size_t)item.size);
    if (!slash)
        return (struct client_auth_gap){item, STR(CLIENT_AUTH_CONFIG), requiring_id};

    int32_t size = (int32_t)(slash - item.data);
    return (struct client_auth_gap){{item.data, size}, {slash + 1, item.size - size - 1}, requiring_id};
}

bool client_auth_next(const char **at, struct client_auth_gap *item, struct str *value)
{
    struct str name;
    if (!next_listener(at, &name, value))
        return false;

    *item = describe_gap(name, -1);
    return true;
}

/* Nodes may differ in whether they have single sign-on, but not in how they read its claims. */
static bool is_about_claims(struct str item)
{
    struct str config = describe_gap(item, -1).config;
    return str_take_prefix(&config, "admin.oidc.") && !str_is(config, "issuer");
}

static bool falls_short(struct str value, struct str strict)
{
    if (str_empty(strict) || str_eq(value, strict))
        return false;
    return !str_is_any_case(value, "required");
}

static bool has_dynamic_truststore(const struct config_set *own, struct client_auth_gap gap)
{
    char listener[OPTION_NAME_MAX], name[OPTION_NAME_MAX];
    snprintf(listener, sizeof listener, "%.*s", STR_ARG(gap.listener));
    listener_option_name(listener, TRUSTSTORE_CONFIG, name);
    if (!own || !(str_is(gap.config, TRUSTSTORE_CONFIG) || str_is(gap.config, name)))
        return false;
    if (map_get_str(&own->values, str_of(name)))
        return true;

    listener_option_name(listener, "ssl.truststore.certificates", name);
    return map_get_str(&own->values, str_of(name)) != NULL;
}

/* Returns -1 if there is none. One node with the console makes no rule for the others. */
static int32_t find_stricter_node(const struct image *image, const struct rule_nodes *nodes, struct str item,
                                  struct str value)
{
    int needed = str_is(describe_gap(item, -1).config, ADMIN_ACCESS_CONFIG) ? 2 : 1;

    for (size_t i = 0; i < nodes->count; i++) {
        needed -= falls_short(value, strict_value(client_auth_reported(image, nodes->items[i].id), item));
        if (needed == 0)
            return nodes->items[i].id;
    }
    return -1;
}

/* Only an SSL listener inherits the general ssl.client.auth, and only such a listener has mapping rules. */
static bool inherits(const char *report, struct client_auth_gap gap)
{
    struct str item, value;
    while (next_listener(&report, &item, &value)) {
        struct client_auth_gap other = describe_gap(item, -1);
        if (str_eq(other.listener, gap.listener) && str_is(other.config, MAPPING_CONFIG))
            return true;
    }
    return !str_is(gap.config, CLIENT_AUTH_CONFIG);
}

/* The dedicated controller whose file has a line that would apply to this listener, or -1. */
static int32_t find_stating_controller(const struct image *image, const struct rule_nodes *nodes,
                                       const char *report, struct client_auth_gap gap)
{
    char item[2 * OPTION_NAME_MAX];
    snprintf(item, sizeof item, STATED_MARK "%.*s/%.*s", STR_ARG(gap.listener), STR_ARG(gap.config));
    for (char *at = item; *at; at++)
        *at = (char)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at);

    int32_t id = find_stricter_node(image, nodes, str_of(item), STR(""));
    if (id >= 0 || !inherits(report, gap))
        return id;

    snprintf(item, sizeof item, STATED_MARK "/%.*s", STR_ARG(gap.config));
    return find_stricter_node(image, nodes, str_of(item), STR(""));
}

static struct client_auth_gap find_gap(const struct image *image, const struct rule_nodes *nodes, int32_t id,
                                       const char *report, bool only_unset, bool is_new)
{
    /* A general dynamic value replaces the one in the file, where an SSL listener inherits that. */
    const struct config_set *own = image_config_set(image, RESOURCE_BROKER, str_of(id_as_text(id).text));
    const char *dynamic = own ? listener_marked_value(&own->values, CLIENT_AUTH_CONFIG) : NULL;
    const char *last_report = client_auth_reported(image, id);
    if (image_config(image, RESOURCE_NODE_CONFIGS, STR(CLIENT_AUTH_UPGRADED), id_as_text(id).text))
        is_new = false;

    bool is_first = image->brokers.count == (size_t)(image_broker(image, id) != NULL);
    struct str item, value;
    for (const char *at = report; next_listener(&at, &item, &value);) {
        if (str_empty(value) && dynamic && str_is(describe_gap(item, id).config, CLIENT_AUTH_CONFIG))
            value = str_of(dynamic);
        if (only_unset && !str_empty(value))
            continue;
        if (falls_short(value, strict_value(last_report, item)))
            return describe_gap(item, id);

        bool is_free_choice = !str_empty(value) && !is_about_claims(item);
        bool may_differ = is_http(item) && (is_free_choice || (only_unset && !is_new));
        if (may_differ || has_dynamic_truststore(own, describe_gap(item, id)))
            continue;

        int32_t other = find_stricter_node(image, nodes, item, value);
        if (other < 0 && is_new && is_first && str_empty(value) && !is_http(item))
            other = find_stating_controller(image, nodes, report, describe_gap(item, id));
        if (other >= 0)
            return describe_gap(item, other);
    }
    return (struct client_auth_gap){.requiring_id = -1};
}

bool client_auth_is_refused(const struct image *image, int32_t id)
{
    return image_config(image, RESOURCE_NODE_CONFIGS, STR(CLIENT_AUTH_REFUSED), id_as_text(id).text) != NULL;
}

struct client_auth_gap client_auth_find_gap(const struct image *image, const struct rule_nodes *nodes,
                                            int32_t id, const char *report, bool only_unset)
{
    bool is_new = !client_auth_reported(image, id) && !image_broker(image, id);
    return find_gap(image, nodes, id, report, only_unset, is_new || client_auth_is_refused(image, id));
}

/* A controller, or a broker of a cluster that is in use, may well have no console. */
static bool lacks_line(const struct image *image, const struct rule_nodes *nodes,
                       const struct rule_node *node, bool with_http)
{
    struct client_auth_gap gap =
        find_gap(image, nodes, node->id, client_auth_reported(image, node->id), true, with_http);
    if (str_is(gap.config, ADMIN_ACCESS_CONFIG))
        return node->is_broker && image->partition_count == 0;
    return gap.requiring_id >= 0;
}

static int32_t find_only_lacking(const struct image *image, const struct rule_nodes *nodes, bool with_http)
{
    int32_t found = -1;
    for (size_t i = 0; i < nodes->count; i++) {
        if (!lacks_line(image, nodes, &nodes->items[i], with_http))
            continue;
        if (found >= 0)
            return -1;
        found = nodes->items[i].id;
    }
    return found;
}

/* HTTP listeners that differ on several nodes must not hide the one node whose Kafka listener does. */
static int32_t find_among(const struct image *image, const struct rule_nodes *nodes)
{
    int32_t id = find_only_lacking(image, nodes, false);
    return id >= 0 ? id : find_only_lacking(image, nodes, true);
}

static int32_t find_in_role(const struct image *image, const struct rule_nodes *nodes, bool of_brokers)
{
    struct arena arena = {0};
    struct rule_nodes some = {arena_alloc(&arena, (nodes->count + 1) * sizeof *some.items), 0};
    for (size_t i = 0; i < nodes->count; i++)
        if (nodes->items[i].is_broker == of_brokers)
            some.items[some.count++] = nodes->items[i];

    int32_t id = find_among(image, &some);
    arena_free(&arena);
    return id;
}

/* Nor must dedicated controllers hide a broker, or brokers a controller. */
int32_t client_auth_find_only_lacking(const struct image *image, const struct rule_nodes *nodes)
{
    int32_t id = find_in_role(image, nodes, true);
    if (id < 0)
        id = find_in_role(image, nodes, false);
    return id >= 0 ? id : find_among(image, nodes);
}
