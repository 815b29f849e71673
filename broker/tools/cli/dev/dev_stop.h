/* dev_stop.h - stops the nodes of a cluster of `cairn dev`. The functions with `args` yield the exit status.
 */
#ifndef BROKER_CLI_DEV_STOP_H
#define BROKER_CLI_DEV_STOP_H

#include "broker/tools/cli/args.h"
#include "broker/tools/cli/dev/dev_running.h"

/* Sends the signal and waits up to 15 s. `pids` are by node id; those that have ended become 0. */
void dev_end_processes(pid_t pids[LOCAL_NODES_MAX + 1], int signal);
int dev_stop(const struct args *args, const struct dev_cluster *cluster, bool names_directory);
/* Where no directory says which cluster is meant: stops the only one that runs, and guesses among no others.
 */
int dev_stop_elsewhere(const struct args *args);

#endif
