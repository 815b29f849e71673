/* settling.h - controller_settle() for a caller that changes many partitions, and reads a topic's config
 * once. */
#ifndef BROKER_CONTROLLER_SETTLING_H
#define BROKER_CONTROLLER_SETTLING_H

#include "broker/core/controller/controller.h"

struct settling {
    enum election how;
    int32_t min_isr; /* The topic's min_isr_config(). */
};

bool controller_settle_with(struct controller *controller, const struct topic *topic,
                            struct meta_partition *next, struct settling settling);

#endif
