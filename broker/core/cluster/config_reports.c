/* config_reports.c - see config_reports.h. */
#include "broker/core/cluster/config_reports.h"

#include "broker/base/metadata/client_auth.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/rules.h"
#include "broker/core/cluster/login_report.h"
#include "protocol/wire.h"

struct entries {
    struct {
        struct str name, value;
    } items[2 + RULE_COUNT];
    int32_t count;
};

static const char *own_roles(const struct cluster_view *view)
{
    return rules_roles_text(view->runtime->roles.broker, view->runtime->roles.controller);
}

bool config_reports_is_due(const struct cluster_view *view)
{
    const struct runtime *runtime = view->runtime;
    if (!image_checks_nodes(view->image))
        return false;

    struct arena arena = {0};
    bool is_current =
        node_report_is_current(view->image, runtime->id, own_roles(view), runtime->config) &&
        str_is(str_of(client_auth_reported(view->image, runtime->id)), login_report(view, false, &arena));
    arena_free(&arena);
    return !is_current;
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

    const char *client_auth = login_report(view, false, arena);
    if (client_auth) {
        entries.items[entries.count].name = STR(CLIENT_AUTH_CONFIG);
        entries.items[entries.count++].value = str_of(client_auth);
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
