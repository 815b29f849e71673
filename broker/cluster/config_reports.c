/* config_reports.c - see config_reports.h. */
#include "broker/cluster/config_reports.h"

#include "broker/metadata/levels.h"
#include "broker/metadata/rules.h"
#include "protocol/wire.h"

struct entries {
    struct {
        struct str name, value;
    } items[1 + RULE_COUNT];
    int32_t count;
};

static const char *own_roles(const struct cluster_view *view)
{
    return rules_roles_text(view->runtime->roles.broker, view->runtime->roles.controller);
}

bool config_reports_is_due(const struct cluster_view *view)
{
    return image_checks_nodes(view->image) &&
           !node_report_is_current(view->image, view->runtime->id, own_roles(view), view->runtime->config);
}

static struct entries list_entries(const struct cluster_view *view, struct arena *arena)
{
    struct entries entries = {.items = {{STR("process.roles"), str_of(own_roles(view))}}, .count = 1};
    for (size_t i = 0; i < RULE_COUNT; i++) {
        const char *value = rule_in_file(&cluster_rules[i], view->runtime->config, arena);
        if (!value)
            continue;

        entries.items[entries.count].name = str_of(cluster_rules[i].name);
        entries.items[entries.count++].value = str_of(value);
    }
    return entries;
}

void config_reports_put_broker(const struct cluster_view *view, struct arena *arena,
                               struct broker_registration_request *request)
{
    struct entries entries = list_entries(view, arena);
    wire_array(arena, &request->configs, broker_registration_request_config, entries.count);
    for (int32_t i = 0; i < entries.count; i++)
        request->configs.items[i] =
            (struct broker_registration_request_config){entries.items[i].name, entries.items[i].value};
}

void config_reports_put_controller(const struct cluster_view *view, struct arena *arena,
                                   struct controller_registration_request *request)
{
    struct entries entries = list_entries(view, arena);
    wire_array(arena, &request->configs, controller_registration_request_config, entries.count);
    for (int32_t i = 0; i < entries.count; i++)
        request->configs.items[i] =
            (struct controller_registration_request_config){entries.items[i].name, entries.items[i].value};
}
