/* delete_protection.c - the controller's part of metadata/delete_protection.h. PURE. */
#include "broker/base/metadata/delete_protection.h"
#include "broker/base/metadata/levels.h"
#include "broker/core/controller/policies/policies.h"

static int16_t check_configs(const struct controller *controller, const struct next_topic *next,
                             struct buf *why)
{
    if (!str_is_any_case(next_topic_config(next, DELETE_PROTECTION), "true") ||
        image_checks_nodes(controller->image))
        return KE_NONE;

    buf_printf(why, DELETE_PROTECTION "=true needs " CAIRN_FEATURE " %d. Upgrade all nodes first.",
               CAIRN_NODE_CHECKS);
    return KE_INVALID_CONFIG;
}

static const char *why_no_deletion(const struct controller *controller, struct str topic)
{
    if (!topic_is_delete_protected(controller->image, topic))
        return NULL;
    return "The topic has " DELETE_PROTECTION "=true. To delete it, first unset that config.";
}

static int32_t level_in_use(const struct image *image)
{
    return image_has_delete_protection(image) ? CAIRN_NODE_CHECKS : 0;
}

const struct policy delete_protection_policy = {
    .check_configs = check_configs, .why_no_deletion = why_no_deletion, .level_in_use = level_in_use};
