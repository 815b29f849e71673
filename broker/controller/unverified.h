/*
 * unverified.h - the topics that may have lost acknowledged records in a crash of all their replicas.
 *
 * If none of the crashed replicas has a verified log (replica/log_ends.h), the best one leads all the same,
 * so that a cluster returns from a power failure by itself. The topic is recorded with that election, and
 * `cairn doctor` fails until an operator confirms it. The same goes for a cluster that continues from older
 * copies of all its metadata (quorum/committed_copies.h).
 *
 * STORED as RESOURCE_DIRECTORIES, with the name "unverified": a key is a topic id, its value a partition. The
 * key "metadata" stands for a rollback.
 *
 * PURE. Nothing is recorded below CAIRN_NODE_CHECKS.
 */
#ifndef BROKER_CONTROLLER_UNVERIFIED_H
#define BROKER_CONTROLLER_UNVERIFIED_H

#include "broker/controller/controller.h"

/*
 * Before the record of an election that no operator has asked for. `before` is what the election was given.
 * true: it follows a crash of all replicas, and a verified log shows that no committed record is lost.
 */
bool unverified_on_election(struct controller *controller, const struct meta_partition *before,
                            int32_t leader);
void unverified_on_rollback(struct controller *controller);
bool unverified_has_rollback(const struct image *image);
/* Iterates from `*at` = 0 over those topics that still exist. */
bool unverified_next(const struct image *image, size_t *at, const struct topic **topic);
/* Forgets all that is recorded. false: `cairn doctor` had nothing of it to report. */
bool unverified_confirm(struct controller *controller);

#endif
