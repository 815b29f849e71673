/* dev_voters.h - makes voters of the nodes by which a cluster of `cairn dev` has grown. */
#ifndef BROKER_CLI_DEV_VOTERS_H
#define BROKER_CLI_DEV_VOTERS_H

#include "broker/tools/client/client.h"

struct dev_voters {
    const char *dir, *host;
    int first_port; /* Of the controller listener of node 1. */
    int nodes;
};

/* Appends the line of controller.quorum.voters for the first `count` nodes, between two line feeds. */
void dev_voters_line(const struct dev_voters *voters, int count, struct buf *out);
/* Appends the replication factors and minimum ISR sizes for a cluster of that many nodes. */
void dev_replication_lines(int nodes, struct buf *out);
/* For how many nodes a new one gets those lines. A cluster that began with two keeps theirs: all must agree.
 */
int dev_replication_nodes(const struct dev_voters *voters);
/* How many voters the node's file lists. 0: it has no file, or the user has changed that line. */
int dev_voters_listed(const struct dev_voters *voters, int id);

/* These return false after they have printed the reason. */
bool dev_voters_add(const struct dev_voters *voters, struct client *client, int id);
bool dev_voters_rewrite(const struct dev_voters *voters, int id); /* Lists all nodes in the node's file. */

#endif
