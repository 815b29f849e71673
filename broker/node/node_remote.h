/*
 * node_remote.h - wires the remote store, tiered storage and the backup, and gives their work its order.
 *
 * OWNER: struct node. THREAD: the control loop.
 */
#ifndef BROKER_NODE_NODE_REMOTE_H
#define BROKER_NODE_NODE_REMOTE_H

#include "broker/services/backup/backups.h"
#include "broker/services/tier/tiers.h"

struct node;

struct node_remote {
    struct remote_store remote;
    struct tiers tiers;
    struct backups backups;
    bool backups_go_first; /* The two kinds take turns in who gets the free threads first. */
};

struct node_remote *node_remote_new(struct node *node); /* It only sets the pointers. */
void node_remote_init(struct node_remote *self);        /* Before there are partitions. */
void node_remote_on_record(struct node_remote *self, const struct meta_record *record);
void node_remote_refresh(struct node_remote *self); /* Any of the metadata may have changed. */
/* For a controlled shutdown, which calls this until it has got far enough, or gives up. */
enum final_checkpoint node_remote_stop(struct node_remote *self);
void node_remote_deinit(
    struct node_remote *self); /* After the partitions, while the loops are still there. */
void node_remote_check(const struct node_remote *self);

#endif
