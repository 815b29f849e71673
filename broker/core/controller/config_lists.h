/* config_lists.h - the items that a list may have in a config that a request sets. PURE. */
#ifndef BROKER_CONTROLLER_CONFIG_LISTS_H
#define BROKER_CONTROLLER_CONFIG_LISTS_H

#include "common/config.h"

/* Is it a list with an empty item that Kafka rejects? Lists of throttled replicas may have them. */
bool config_list_has_gap(const struct option *option, struct str value);

/* Any value passes for an option that is no list. */
bool config_list_check(const struct option *option, struct str value, struct buf *why);

#endif
