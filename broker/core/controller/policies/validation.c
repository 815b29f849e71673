/* validation.c - schema validation needs CAIRN_SCHEMAS: an older broker would accept any record. PURE. */
#include "broker/base/metadata/validation.h"
#include "broker/base/metadata/levels.h"
#include "broker/core/controller/policies/policies.h"

static bool is_used(const struct next_topic *next)
{
    for (size_t i = 0; i < VALIDATION_CONFIGS; i++)
        if (validation_config_is_used(str_of(validation_configs[i]),
                                      next_topic_config(next, validation_configs[i])))
            return true;
    return false;
}

static int16_t check_configs(const struct controller *controller, const struct next_topic *next,
                             struct buf *why)
{
    return !is_used(next) || controller_supports_level(controller, CAIRN_SCHEMAS, why) ? KE_NONE
                                                                                       : KE_INVALID_CONFIG;
}

static void prepare_configs(struct controller *controller, const struct next_topic *next)
{
    if (is_used(next))
        controller_raise_level(controller, CAIRN_SCHEMAS);
}

static int32_t level_in_use(const struct image *image)
{
    return image_has_validation_configs(image) ? CAIRN_SCHEMAS : 0;
}

const struct policy validation_policy = {
    .check_configs = check_configs, .prepare_configs = prepare_configs, .level_in_use = level_in_use};
