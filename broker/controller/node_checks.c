/* node_checks.c - see node_checks.h. */
#include "broker/controller/node_checks.h"

#include "broker/controller/directories.h"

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

void node_checks_review(struct controller *controller)
{
    if (!controller->image->cluster_id || image_checks_nodes(controller->image))
        return;

    struct buf why = {0};
    bool is_supported = controller_supports_level(controller, CAIRN_NODE_CHECKS, &why);
    buf_free(&why);

    if (!is_supported)
        set_hold(controller, false);
    else if (!is_held(controller))
        controller_raise_level(controller, CAIRN_NODE_CHECKS);
    directories_begin(controller);
}

void node_checks_on_request(struct controller *controller)
{
    set_hold(controller, !image_checks_nodes(controller->image));
    directories_begin(controller);
}
