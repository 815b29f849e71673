/* node_checks.c - see node_checks.h. */
#include "broker/controller/node_checks.h"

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

/* A voter that has never registered has no release to wait for, unless it is about to tell one. */
static bool has_never_joined(const struct controller *controller, int32_t id)
{
    return ids_has(&controller->down_voters, id) && !node_is_registered(controller->image, id) &&
           !image_config_set(controller->image, RESOURCE_UNREGISTERED, str_of(id_as_text(id).text));
}

static bool is_supported(const struct controller *controller)
{
    for (int32_t i = 0; i < controller->voters.count; i++) {
        int32_t id = controller->voters.ids[i];
        if (id != controller->settings.node_id && !has_never_joined(controller, id) &&
            !node_supports_level(controller->image, id, CAIRN_NODE_CHECKS))
            return false;
    }
    return brokers_support_level(controller->image, CAIRN_NODE_CHECKS);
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

    if (is_supported(controller) && !is_held(controller)) {
        controller_raise_level(controller, CAIRN_NODE_CHECKS);
        if (controller->has_seen_older_node)
            login_rules_on_upgrade(controller);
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
