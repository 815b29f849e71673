/* rules_image.c - reads the nodes' reports and the cluster's rules from the image; see rules.h. */
#include "broker/base/metadata/rules.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/base/metadata/reach.h"
#include "common/bugs.h"

#include <stdlib.h>

/* It runs for each config of each partition, for which snprintf() is too slow. */
struct id_text id_as_text(int32_t id)
{
    struct id_text out = {"-"};
    uint32_t value = id < 0 ? -(uint32_t)id : (uint32_t)id;
    size_t first = id < 0, end = first + 1;
    for (uint32_t rest = value; rest >= 10; rest /= 10)
        end++;

    for (; end > first; value /= 10)
        out.text[--end] = (char)('0' + value % 10);
    return out;
}

/* ---- reports ---- */

const char *rules_roles_text(bool is_broker, bool is_controller)
{
    if (!is_broker)
        return "controller";
    return is_controller ? "broker,controller" : "broker";
}

static const char *reported_roles(const struct image *image, int32_t id)
{
    return image_config(image, RESOURCE_NODE_CONFIGS, STR(RULES_ROLES), id_as_text(id).text);
}

bool node_has_report(const struct image *image, int32_t id)
{
    return reported_roles(image, id) != NULL;
}

const char *rule_reported(const struct image *image, const struct cluster_rule *rule, int32_t id)
{
    return image_config(image, RESOURCE_NODE_CONFIGS, str_of(id_as_text(id).text), rule->name);
}

bool node_report_is_current(const struct image *image, int32_t id, const char *roles,
                            const struct config *config)
{
    struct arena arena = {0};
    bool is_current = str_is(str_of(reported_roles(image, id)), roles);
    int32_t level = image_feature(image, CAIRN_FEATURE);

    /* An older controller drops what it does not know, however often that is reported. */
    for (size_t i = 0; is_current && i < RULE_COUNT; i++)
        is_current = level < rule_level(&cluster_rules[i]) ||
                     str_is(str_of(rule_reported(image, &cluster_rules[i], id)),
                            rule_in_file(&cluster_rules[i], config, &arena));

    arena_free(&arena);
    return is_current;
}

static int compare_ids(const void *a, const void *b)
{
    const struct rule_node *first = a, *second = b;
    return (first->id > second->id) - (first->id < second->id);
}

struct rule_nodes rule_nodes_of(const struct image *image, struct arena *arena)
{
    const struct config_set *set = image_config_set(image, RESOURCE_NODE_CONFIGS, STR(RULES_ROLES));
    struct rule_nodes nodes = {0};
    if (!set)
        return nodes;

    const struct cluster_rule *authorizer = rule_named(STR(AUTHORIZER_CONFIG));
    nodes.items = arena_alloc(arena, set->values.count * sizeof *nodes.items);
    struct str key;
    const char *roles;
    int32_t id;
    for (size_t at = 0; map_next_key(&set->values, &at, &key, &roles);)
        if (item_number(key, &id))
            nodes.items[nodes.count++] =
                (struct rule_node){.id = id,
                                   .is_broker = strstr(roles, "broker") != NULL,
                                   .is_controller = strstr(roles, "controller") != NULL,
                                   .has_authorizer = rule_reported(image, authorizer, id) != NULL,
                                   .level = image_feature(image, CAIRN_FEATURE)};

    qsort(nodes.items, nodes.count, sizeof *nodes.items, compare_ids);
    return nodes;
}

bool rule_applies(const struct cluster_rule *rule, const struct rule_node *node)
{
    if (node->level < rule_level(rule))
        return false;

    switch (rule->scope) {
    case RULE_ON_BROKERS: return node->is_broker;
    case RULE_ON_CONTROLLERS: return node->is_controller;
    case RULE_ON_AUTHORIZERS: return node->has_authorizer;
    default: return true;
    }
}

const char *rule_dynamic(const struct image *image, const struct cluster_rule *rule, int32_t id,
                         struct arena *arena)
{
    if (image->broker_configs == 0 || !option_is_dynamic(broker_option(str_of(rule->name))))
        return NULL;

    const char *value = image_config(image, RESOURCE_BROKER, str_of(id_as_text(id).text), rule->name);
    if (!value)
        value = image_config(image, RESOURCE_BROKER, STR(""), rule->name);
    return rule_normalize(rule, str_of(value), arena);
}

const char *rule_on_node(const struct image *image, const struct cluster_rule *rule, int32_t id,
                         struct arena *arena)
{
    const char *value = rule_dynamic(image, rule, id, arena);
    if (!value)
        value = rule_reported(image, rule, id);
    if (!value)
        value = rule->fallback;
    return value ? value : min_isr_fallback(image);
}

/* ---- what the controller has derived ---- */

const char *rules_value(const struct image *image, const char *set, const char *name)
{
    return image_config(image, RESOURCE_CLUSTER_RULES, str_of(set), name);
}

/* Just after an upgrade a running broker has no report, and the value in force may keep less than its own. */
const char *rule_in_force(const struct settings *settings, const char *name)
{
    const struct image *image = settings->image;
    const char *value =
        image && !has_bug(BUG_OWN_RETENTION) ? rules_value(image, RULES_IN_FORCE, name) : NULL;
    if (value && image_broker(image, settings->node_id) && !node_has_report(image, settings->node_id))
        return NULL;
    return value;
}

int64_t cluster_setting_int(const struct settings *settings, const char *name)
{
    const char *value = rule_in_force(settings, name);
    return value ? strtoll(value, NULL, 10) : broker_setting_int(settings, name);
}

const char *broker_differs_in(const struct image *image, int32_t id)
{
    return image_config(image, RESOURCE_NODE_CONFIGS, STR(RULES_DIFFERS), id_as_text(id).text);
}

bool broker_is_misconfigured(const struct image *image, int32_t id)
{
    enum reach reach = broker_reach(image, id);
    return reach == REACH_NO || reach == REACH_SHARED || broker_differs_in(image, id);
}
