/*
 * share_homes.h - which event loop has a member's share session.
 *
 * A member may continue or replace its session over any connection, so all loops must find the same one. They
 * share a table, by a hash of group and member id. The first session of an entry chooses the loop, which is
 * the owner of one of its partitions, and that holds until the last one has released its records.
 */
#ifndef BROKER_API_SHARE_SHARE_HOMES_H
#define BROKER_API_SHARE_SHARE_HOMES_H

#include "broker/front/api/share/share_api.h"

enum { SHARE_HOMES = 1021 };

struct share_homes {                       /* Of the node. */
    _Atomic uint32_t entries[SHARE_HOMES]; /* The number of claims, and in the lowest byte their loop. */
    _Atomic int64_t sessions;
};

/* Yields the member's loop. If that is the caller's, it stays so until share_home_release(). */
int share_home_claim(struct share_api *api, struct str group, struct str member);
void share_home_release(struct share_api *api, struct str group, struct str member);

#endif
