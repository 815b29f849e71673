/* config_report.h - what a starting node says about its configs; broker/base/config/config_review.h decides
 * it. */
#ifndef BROKER_SERVER_CONFIG_REPORT_H
#define BROKER_SERVER_CONFIG_REPORT_H

#include "common/config.h"

struct logger;

/* ERR_INVALID: the node must not start. `why` gets a line for each key that is the cause. */
NODISCARD enum err config_report_rejected(const struct config *config, struct buf *why);
/* Logs the roles and listeners, and each key that is not in force as written. */
void config_report_log(const struct config *config, const struct logger *logger);
/* For a start that fails before there is a log: prints the ignored keys to stderr, as one may be the cause.
 */
void config_report_print(const struct config *config);

#endif
