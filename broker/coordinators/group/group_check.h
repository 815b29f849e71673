/*
 * group_check.h - the invariants of the group coordinator; see node_check().
 */
#ifndef BROKER_GROUP_GROUP_CHECK_H
#define BROKER_GROUP_GROUP_CHECK_H

struct coordinators;

/* It assumes that only coordinators have written the records that were loaded. */
void groups_check(const struct coordinators *coordinators);

#endif
