/* bootstrap.h - what the first controller of a new cluster takes from bootstrap.checkpoint. */
#ifndef BROKER_QUORUM_BOOTSTRAP_H
#define BROKER_QUORUM_BOOTSTRAP_H

struct node;

/* Its controller is founding the cluster, and decides on the users of the file in the same batch. */
void bootstrap_users(struct node *node);

#endif
