/* elect.h - leader elections, for `cairn topic elect-leaders` and `cairn rebalance`. */
#ifndef BROKER_CLI_ELECT_H
#define BROKER_CLI_ELECT_H

#include "broker/tools/client/client.h"

struct table;

/*
 * Holds the elections and says which of them fail. Yields the exit status. `elected`, unless it
 * is null, gets topic and partition of the others, and for an unclean election what is lost.
 */
int cluster_elect(struct client *client, const struct elect_leaders_request *request, struct table *elected);

#endif
