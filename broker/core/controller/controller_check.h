/*
 * controller_check.h - the invariants of the active controller; see node_check().
 */
#ifndef BROKER_CONTROLLER_CONTROLLER_CHECK_H
#define BROKER_CONTROLLER_CONTROLLER_CHECK_H

struct controller;

void controller_check(const struct controller *controller);

#endif
