/*
 * levels.h - which level of cairn.version the brokers support.
 *
 * What is stored needs a finalized level: see controller_raise_level(). A request that stores nothing only
 * needs its receiver to support the level, so that a rollback stays possible.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_LEVELS_H
#define BROKER_METADATA_LEVELS_H

#include "broker/base/metadata/mirrors.h"

/* The level that has the fence of the remote store, and what mirrors store to keep records and positions. */
enum { CAIRN_SAFEGUARDS = 4 };

/* The level that has the SchemaRegistry request, and the topic configs of the registry and of validation. */
enum { CAIRN_SCHEMAS = 5 };

/* The level that has the balancer's requests, and its marks on brokers and reassignments. */
enum { CAIRN_BALANCER = 6 };

/* The level that has the backup: its records and reports, and version 3 of checkpoints. */
enum { CAIRN_BACKUP = 7 };

/*
 * The level at which the metadata knows each node's directories, configs and clock, so that no node has to be
 * believed. The controller sets it as soon as all nodes support it: see policies/node_checks.h.
 */
enum { CAIRN_NODE_CHECKS = 8 };

static inline bool image_checks_nodes(const struct image *image)
{
    return image_feature(image, CAIRN_FEATURE) >= CAIRN_NODE_CHECKS;
}

/*
 * The level at which log directories have a journal, which an older release would not replay, at which the
 * nodes compare log.write.caching, and which has the defaults of min_isr.h and controller/default_factor.h.
 * The controller sets it in the same way.
 */
enum { CAIRN_JOURNAL = 9 };

/* A broker that supports this level has DescribeConnections and CloseConnections. */
enum { CAIRN_CONNECTIONS = CAIRN_JOURNAL };

/* The level at which every node keeps the groups of a user that another node passes on. */
enum { CAIRN_USER_GROUPS = CAIRN_JOURNAL };

#define USER_GROUPS_NEED "a login with groups needs cairn.version 9; finish the rolling upgrade first"

static inline bool image_carries_groups(const struct image *image)
{
    return image_feature(image, CAIRN_FEATURE) >= CAIRN_USER_GROUPS;
}

bool broker_supports_level(const struct meta_broker *broker, int32_t level);

/* Whether all registered brokers do. Controllers that are not brokers are not examined. */
bool brokers_support_level(const struct image *image, int32_t level);

/* Whether this broker or controller is registered with it. */
bool node_is_registered(const struct image *image, int32_t id); /* As a broker or as a controller. */
bool node_supports_level(const struct image *image, int32_t id, int32_t level);

#endif
