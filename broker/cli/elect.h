/* elect.h - preferred leader elections, for `cairn topic elect` and `cairn rebalance`. */
#ifndef BROKER_CLI_ELECT_H
#define BROKER_CLI_ELECT_H

#include "broker/client/client.h"

struct table;

/*
 * Lets first replicas lead again and says which of them cannot. Yields the exit status. `elected`, unless it
 * is null, gets topic and partition of the others.
 */
int cluster_elect(struct client *client, const struct elect_leaders_request *request, struct table *elected);

#endif
