/* login_rules.c - see login_rules.h. */
#include "broker/core/controller/policies/login_rules.h"

#include "broker/base/metadata/client_auth.h"
#include "broker/core/controller/roster.h"
#include "common/bugs.h"

#define DUE_KEY "due"

static bool has_flag(const struct image *image, const char *set, const char *key)
{
    return image_config(image, RESOURCE_NODE_CONFIGS, str_of(set), key) != NULL;
}

static void set_flag(struct controller *controller, const char *set, const char *key, bool is_set)
{
    if (is_set != has_flag(controller->image, set, key))
        controller_set_config(controller, RESOURCE_NODE_CONFIGS, str_of(set), str_of(key),
                              is_set ? STR("true") : STR_NULL);
}

bool login_rules_is_due(const struct image *image)
{
    return has_flag(image, CLIENT_AUTH_REFUSED, DUE_KEY);
}

bool login_rules_admit(const struct image *image, int32_t id)
{
    return node_has_report(image, id) && !login_rules_is_due(image) && !client_auth_is_refused(image, id);
}

void login_rules_make_due(struct controller *controller)
{
    set_flag(controller, CLIENT_AUTH_REFUSED, DUE_KEY, true);
}

static void refuse_only_lacking(struct controller *controller, const struct rule_nodes *nodes)
{
    set_flag(controller, CLIENT_AUTH_REFUSED, DUE_KEY, false);
    controller->logins_due_ms = 0;

    int32_t id = client_auth_find_only_lacking(controller->image, nodes);
    if (id < 0 || has_bug(BUG_LOGIN_GAP_ADMITTED))
        return;

    log_event(controller->logger, LOG_WARN, "controller",
              "a node lacks a login config of the other nodes, and has to shut down; its log names the line",
              "node=%d", id);
    set_flag(controller, CLIENT_AUTH_REFUSED, id_as_text(id).text, true);
}

void login_rules_review(struct controller *controller, const struct rule_nodes *nodes, bool has_all_reports)
{
    const struct image *image = controller->image;
    if (has_all_reports && login_rules_is_due(image))
        refuse_only_lacking(controller, nodes);

    for (size_t i = 0; i < nodes->count; i++) {
        int32_t id = nodes->items[i].id;
        if (client_auth_is_refused(image, id) &&
            client_auth_find_gap(image, nodes, id, client_auth_reported(image, id), true).requiring_id < 0)
            set_flag(controller, CLIENT_AUTH_REFUSED, id_as_text(id).text, false);
    }
}

void login_rules_tick(struct controller *controller, int64_t now_ms)
{
    if (!login_rules_is_due(controller->image)) {
        controller->logins_due_ms = 0;
        return;
    }

    if (!controller->logins_due_ms)
        controller->logins_due_ms = now_ms + LOGIN_REPORTS_WAIT_MS;
    if (now_ms < controller->logins_due_ms)
        return;

    struct arena arena = {0};
    const struct rule_nodes nodes = rule_nodes_of(controller->image, &arena);
    refuse_only_lacking(controller, &nodes);
    arena_free(&arena);
}

void login_rules_on_upgrade(struct controller *controller)
{
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&controller->image->brokers, &at, &broker);)
        set_flag(controller, CLIENT_AUTH_UPGRADED, id_as_text(broker->info.id).text, true);

    for (int32_t i = 0; i < controller->voters.count; i++)
        set_flag(controller, CLIENT_AUTH_UPGRADED, id_as_text(controller->voters.ids[i]).text, true);

    int32_t id;
    for (size_t at = 0; roster_next(controller->image, &at, &id);)
        set_flag(controller, CLIENT_AUTH_UPGRADED, id_as_text(id).text, true);
}

void login_rules_forget(struct controller *controller, int32_t id)
{
    set_flag(controller, CLIENT_AUTH_REFUSED, id_as_text(id).text, false);
    set_flag(controller, CLIENT_AUTH_UPGRADED, id_as_text(id).text, false);
}
