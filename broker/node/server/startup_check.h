/*
 * startup_check.h - whether `cairn server` would accept a node's configs, without starting the node.
 *
 * It runs the node's own checks, so the two cannot disagree. It opens no log directory and binds no port.
 */
#ifndef BROKER_SERVER_STARTUP_CHECK_H
#define BROKER_SERVER_STARTUP_CHECK_H

#include "common/buf.h"
#include "common/config.h"

/* The JAAS file of KAFKA_OPTS counts. The caller must have no other threads. false: `why` has the reason. */
bool startup_check(struct config *config, struct buf *why);

#endif
