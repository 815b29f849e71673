/* exit.h - ends the process of a node, after the reader of its log has had time for the last lines. */
#ifndef BROKER_SERVER_EXIT_H
#define BROKER_SERVER_EXIT_H

_Noreturn void server_exit(int status);

#endif
