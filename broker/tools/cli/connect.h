/* connect.h - a command's client, by its arguments. */
#ifndef BROKER_CLI_CONNECT_H
#define BROKER_CLI_CONNECT_H

#include "broker/tools/cli/args.h"
#include "broker/tools/client/client.h"

/* By --bootstrap-server, or CAIRN_BOOTSTRAP, or localhost:9092. Ends the process when that is no address. */
struct client *client_open(const struct args *args);

#endif
