/* delete_protection.c - see delete_protection.h. */
#include "broker/core/controller/delete_protection.h"

#include "broker/base/metadata/levels.h"

int16_t controller_check_delete_protection(const struct controller *controller,
                                           const struct topic_configs *configs, struct buf *why)
{
    if (!str_is_any_case(configs->get(configs, DELETE_PROTECTION), "true") ||
        image_checks_nodes(controller->image))
        return KE_NONE;

    buf_printf(why, DELETE_PROTECTION "=true needs " CAIRN_FEATURE " %d. Upgrade all nodes first.",
               CAIRN_NODE_CHECKS);
    return KE_INVALID_CONFIG;
}
