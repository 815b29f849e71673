/* node_metadata.h - committed metadata goes to each component that it concerns. */
#ifndef BROKER_NODE_NODE_METADATA_H
#define BROKER_NODE_NODE_METADATA_H

#include "broker/node/node.h"

void node_adopt(struct node *node, struct image *image); /* A snapshot took the place of the records. */
void node_apply(struct node *node, const struct meta_record *record);
/* After the last record. Settings of brokers that come in a row cost one look at all partitions. */
void node_take_settings(struct node *node);
/* The same for topics that are deleted in a row, which cost one look at all groups. */
void node_tell_coordinators(struct node *node);

#endif
