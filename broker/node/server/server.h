/* server.h - the command that runs a node. */
#ifndef BROKER_SERVER_SERVER_H
#define BROKER_SERVER_SERVER_H

int cli_server(int argc, char **argv); /* Reads its own arguments. */

#endif
