/*
 * dev_running.h - finds the running clusters of `cairn dev` among this user's processes.
 *
 * A node's command line names DIR/N/server.properties, so no file has to list the clusters, and none can be
 * out of date. Processes in other network namespaces, such as those of containers, are not looked at.
 */
#ifndef BROKER_CLI_DEV_RUNNING_H
#define BROKER_CLI_DEV_RUNNING_H

#include "broker/tools/cli/args.h"
#include "broker/tools/cli/dev/local.h"
#include "common/vec.h"

struct dev_cluster {
    char dir[LOCAL_PATH];
    pid_t pids[LOCAL_NODES_MAX + 1]; /* By node id; 0: it does not run. */
};
typedef VEC(struct dev_cluster) dev_clusters;

dev_clusters dev_clusters_running(void); /* The caller frees the vector. */
/* The cluster in this directory, by the locks of its nodes. */
struct dev_cluster dev_cluster_in(const char *dir);
/* Drops the nodes that have exited, and adds those that were started again. false: none is running. */
bool dev_cluster_refresh(struct dev_cluster *cluster);
/* The node id of this process, and in `dir` its cluster's directory. 0: it is no node of `cairn dev`. */
int dev_node_of_process(pid_t pid, char dir[LOCAL_PATH]);

/* ---- dev_stop.c ---- */

/* Sends the signal and waits up to 15 s. `pids` are by node id; those that have ended become 0. */
void dev_end_processes(pid_t pids[LOCAL_NODES_MAX + 1], int signal);
int dev_stop(const struct args *args, const struct dev_cluster *cluster, bool names_directory);
/* Where no directory says which cluster is meant: stops the only one that runs, and guesses among no others.
 */
int dev_stop_elsewhere(const struct args *args);

#endif
