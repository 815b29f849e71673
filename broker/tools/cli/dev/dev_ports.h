/* dev_ports.h - the ports of `cairn dev`: which are free, and which process has the others. */
#ifndef BROKER_CLI_DEV_PORTS_H
#define BROKER_CLI_DEV_PORTS_H

#include "common/buf.h"

/* What is added to a broker's port: the first one of 9092 has its console at 9644. */
enum { DEV_CONTROLLER_PORT = 100, DEV_ADMIN_PORT = 552 };

/* If not, `why` gets sentences that name the address, the cause and the port's owner. It may be NULL. */
bool dev_port_is_free(const char *host, int port, struct buf *why);
/*
 * A first port from which all ports of that many nodes are free. Until this process exits, no other
 * `cairn dev --port 0` chooses any of them. 0: there is none, and stderr says why.
 */
int dev_ports_reserve(const char *host, int nodes);

#endif
