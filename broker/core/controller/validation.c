/* validation.c - see validation.h. */
#include "broker/core/controller/validation.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/validation.h"

static bool is_used(const struct topic_configs *configs)
{
    for (size_t i = 0; i < VALIDATION_CONFIGS; i++)
        if (validation_config_is_used(str_of(validation_configs[i]),
                                      configs->get(configs, validation_configs[i])))
            return true;
    return false;
}

int16_t controller_check_validation(const struct controller *controller, const struct topic_configs *configs,
                                    struct buf *why)
{
    return !is_used(configs) || controller_supports_level(controller, CAIRN_SCHEMAS, why) ? KE_NONE
                                                                                          : KE_INVALID_CONFIG;
}

void controller_prepare_validation(struct controller *controller, const struct topic_configs *configs)
{
    if (is_used(configs))
        controller_raise_level(controller, CAIRN_SCHEMAS);
}
