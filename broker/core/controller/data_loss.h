/*
 * data_loss.h - the unclean election that an operator asks for: which replica leads, and what is lost by it.
 *
 * PURE.
 */
#ifndef BROKER_CONTROLLER_DATA_LOSS_H
#define BROKER_CONTROLLER_DATA_LOSS_H

#include "broker/core/controller/controller.h"

/*
 * The replica with the best log; -1: none may lead yet. `first` is the first one that is in service and not
 * blank, or -1, and is taken where no log is known to be better.
 */
int32_t data_loss_best_replica(const struct controller *controller, const struct meta_partition *partition,
                               int32_t first);
/* Why no replica may lead although a blank one is in service; NULL: that is not the reason. */
const char *data_loss_obstacle(const struct controller *controller, const struct meta_partition *partition);
/* For the operator. `before` is the partition as it was without a leader. */
struct str data_loss_describe(const struct controller *controller, const struct meta_partition *before,
                              int32_t leader, struct arena *arena);

#endif
