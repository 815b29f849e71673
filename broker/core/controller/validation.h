/* validation.h - schema validation needs CAIRN_SCHEMAS, since an older broker would accept any record. PURE.
 */
#ifndef BROKER_CONTROLLER_VALIDATION_H
#define BROKER_CONTROLLER_VALIDATION_H

#include "broker/core/controller/tiers.h"

/* For a topic that is created or altered. Returns Kafka's error code. */
int16_t controller_check_validation(const struct controller *controller, const struct topic_configs *configs,
                                    struct buf *why);

/* Before a topic's checked configs are decided. */
void controller_prepare_validation(struct controller *controller, const struct topic_configs *configs);

#endif
