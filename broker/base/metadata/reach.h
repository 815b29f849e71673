/*
 * reach.h - whether other brokers reach a broker at its advertised address.
 *
 * safety/address_checks.h finds out, and policies/reachability.c records it: in RESOURCE_NODE_CONFIGS
 * "reach", with the broker's id as the key and "EPOCH RESULT" as the value. A result counts only for that
 * broker epoch.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_REACH_H
#define BROKER_METADATA_REACH_H

#include "broker/base/metadata/image.h"

#define REACH_SET "reach"

enum { REACH_CHECKS_MAX = 3 }; /* The brokers that one broker checks. */

/* The numbers are stored, and sent in heartbeats. */
enum reach {
    REACH_UNKNOWN,
    REACH_YES,
    REACH_NO,
    REACH_SHARED, /* Brokers reach it, but a listener for clients has the address of another broker's. */
};

struct reach_record {
    int64_t epoch, result;
};

extern const struct fields reach_fields;

enum reach broker_reach(const struct image *image, int32_t id);

/* It runs, and has reported its configs. Such brokers check each other. */
bool broker_is_checked(const struct image *image, int32_t id);
bool broker_awaits_check(const struct image *image, int32_t id); /* Another one has yet to check it. */

/* A running broker that advertises the same address for this listener; -1: there is none. */
int32_t broker_sharing_address(const struct image *image, int32_t id, const struct endpoint *endpoint);

#endif
