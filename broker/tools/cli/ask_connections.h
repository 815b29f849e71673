/* ask_connections.h - asks all brokers about their connections; see operations/connections.h. */
#ifndef BROKER_CLI_ASK_CONNECTIONS_H
#define BROKER_CLI_ASK_CONNECTIONS_H

#include "broker/front/operations/connections.h"
#include "broker/tools/client/client.h"

/* Asks all at once, and replaces the former result. */
void ask_connections(struct client *client, struct connections *connections);

/* Before topics are deleted: names the clients that have used them in the last minute, if it can find out. */
void connections_warn_of_clients(struct client *client, struct str *topics, int32_t count);

/*
 * Waits until all brokers have applied the removal of these credentials, a bit for each enum sasl_mechanism.
 * Names what still lets the user in. Returns the exit status.
 */
int connections_await_removal(struct client *client, struct str user, int credentials);

#endif
