/*
 * bootstrap.h - the records of bootstrap.checkpoint, which `kafka-storage format` writes and a node reads.
 *
 * Each begins with three varints: the version of this frame, its kind, and its own version.
 */
#ifndef BROKER_QUORUM_BOOTSTRAP_H
#define BROKER_QUORUM_BOOTSTRAP_H

enum { BOOTSTRAP_FRAME_VERSION = 1 };

enum bootstrap_kind {
    BOOTSTRAP_USER = 11,  /* Name, mechanism (1 or 2), salt, stored key, server key, rounds: KIP-900. */
    BOOTSTRAP_LEVEL = 12, /* Name and level of a feature. */
};

struct node;

/* Its controller is founding the cluster, and decides on the users of the file in the same batch. */
void bootstrap_users(struct node *node);

#endif
