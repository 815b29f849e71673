/*
 * owners.h - what the metadata remembers of the node ids: RESOURCE_NODE_OWNERS.
 *
 *   Name      Key            Value
 *   refused   ID/ADDRESS     A process that advertises ADDRESS was refused, because another had the node id.
 *                            "barred": so is every later one with that address. "shared": the id's owner has
 *                            the same address, so the entry is only reported.
 *   removed   ID             The log directories of a broker that was removed, separated by commas.
 *   voters    ID             The directory id of a removed voter. "replaced" once a controller has run with
 *                            that node id and another directory.
 *   cluster   founded.ms     The timestamp of the metadata log's first batch.
 *
 * Nothing is recorded below CAIRN_NODE_CHECKS. PURE.
 */
#ifndef BROKER_CONTROLLER_POLICIES_OWNERS_H
#define BROKER_CONTROLLER_POLICIES_OWNERS_H

#include "broker/core/controller/policies/policies.h"

enum { OWNERS_ADDRESS_MAX = 300 };

/* ---- refused processes ---- */

struct refused_process {
    int32_t node_id;
    struct str address; /* At most OWNERS_ADDRESS_MAX bytes, and no NUL. */
};

/* Records at most 100 of them. */
void owners_refuse(struct controller *controller, struct refused_process process, bool bars_address);
bool owners_bar(const struct image *image, struct refused_process process);
/* Iterates from `*at` = 0. The address is borrowed from the image. */
bool owners_next_refused(const struct image *image, size_t *at, struct refused_process *process);
/* A node runs at this address under this id, so what was refused there under other ids has been corrected. */
void owners_on_corrected(struct controller *controller, int32_t node_id, struct str address);

/* Forgets the refusals and the unfinished replacement of this id. false: there were none. */
bool owners_release(struct controller *controller, int32_t node_id);

/* ---- removed brokers ---- */

/* After a registration. A removed broker that has kept a log directory is marked as being removed again. */
void owners_on_broker_registered(struct controller *controller, int32_t broker_id);

/* ---- replaced voters ---- */

void owners_on_voter_removed(struct controller *controller, int32_t node_id, struct uuid directory);
bool owners_was_voter(const struct image *image, int32_t node_id); /* It was removed, and not released. */
/* A controller runs with this node id and directory, and the id is not among the voters. */
void owners_on_observer(struct controller *controller, int32_t node_id, struct uuid directory);
/* The node is a voter again, or is not meant to become one. */
void owners_end_replacement(struct controller *controller, int32_t node_id);
/* Iterates from `*at` = 0 over the removed voters that have come back with a new directory. */
bool owners_next_replaced(const struct image *image, size_t *at, int32_t *node_id);

/* ---- the cluster ---- */

int64_t owners_founded_ms(const struct image *image); /* 0: it is not recorded. */
void owners_set_founded_ms(struct controller *controller, int64_t founded_ms);

#endif
