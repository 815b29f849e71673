/* node_checks.c - see node_checks.h. */
#include "broker/controller/node_checks.h"

#include "broker/controller/deleted_topics.h"
#include "broker/controller/directories.h"
#include "broker/controller/login_rules.h"

#define HOLD_KEY "node.checks"

static bool is_held(const struct controller *controller)
{
    return image_config(controller->image, RESOURCE_LEVEL_HOLD, STR(""), HOLD_KEY) != NULL;
}

static void set_hold(struct controller *controller, bool holds)
{
    if (holds != is_held(controller))
        controller_set_config(controller, RESOURCE_LEVEL_HOLD, STR(""), STR(HOLD_KEY),
                              holds ? STR("true") : STR_NULL);
}

static bool has_never_joined(const struct controller *controller, int32_t id)
{
    return !node_is_registered(controller->image, id) &&
           !image_config_set(controller->image, RESOURCE_UNREGISTERED, str_of(id_as_text(id).text));
}

bool node_checks_leave_out(const struct controller *controller, int32_t id)
{
    return ids_has(&controller->down_voters, id) && has_never_joined(controller, id);
}

enum support { SUPPORTED, AWAITS_FIRST_REGISTRATION, UNSUPPORTED };

static enum support find_support(const struct controller *controller)
{
    enum support support = SUPPORTED;
    for (int32_t i = 0; i < controller->voters.count; i++) {
        int32_t id = controller->voters.ids[i];
        if (id == controller->settings.node_id || node_checks_leave_out(controller, id) ||
            node_supports_level(controller->image, id, CAIRN_NODE_CHECKS))
            continue;

        if (!has_never_joined(controller, id))
            return UNSUPPORTED;
        support = AWAITS_FIRST_REGISTRATION;
    }
    return brokers_support_level(controller->image, CAIRN_NODE_CHECKS) ? support : UNSUPPORTED;
}

bool node_checks_keep_waiting(const struct controller *controller, int32_t id)
{
    if (image_checks_nodes(controller->image))
        return !login_rules_admit(controller->image, id);
    return !controller->has_seen_older_node && !is_held(controller) &&
           find_support(controller) != UNSUPPORTED;
}

static bool has_older_node(const struct controller *controller)
{
    for (int32_t i = 0; i < controller->voters.count; i++) {
        int32_t id = controller->voters.ids[i];
        if (node_is_registered(controller->image, id) &&
            !node_supports_level(controller->image, id, CAIRN_NODE_CHECKS))
            return true;
    }
    return !brokers_support_level(controller->image, CAIRN_NODE_CHECKS);
}

void node_checks_note_releases(struct controller *controller)
{
    if (!image_checks_nodes(controller->image) && has_older_node(controller))
        controller->has_seen_older_node = true;
}

void node_checks_review(struct controller *controller)
{
    if (!controller->image->cluster_id || image_checks_nodes(controller->image))
        return;

    if (has_older_node(controller))
        set_hold(controller, false);

    if (find_support(controller) == SUPPORTED && !is_held(controller)) {
        controller_raise_level(controller, CAIRN_NODE_CHECKS);
        login_rules_make_due(controller);
        if (controller->has_seen_older_node)
            login_rules_on_upgrade(controller);
        else if (controller->image->topics.count == 0) /* The cluster is new. */
            controller_keep_deleted_by_default(controller);
    }
    directories_begin(controller);
}

void node_checks_on_request(struct controller *controller)
{
    set_hold(controller, !image_checks_nodes(controller->image));
    if (image_checks_nodes(controller->image))
        login_rules_on_upgrade(controller);
    directories_begin(controller);
}
