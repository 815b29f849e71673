/*
 * coordinator_check.h - the invariants that all coordinators share; see node_check().
 */
#ifndef BROKER_COORDINATOR_COORDINATOR_CHECK_H
#define BROKER_COORDINATOR_COORDINATOR_CHECK_H

struct coordinators;

void coordinators_check(const struct coordinators *coordinators);

#endif
