/*
 * lost_records.h - the topics whose elections have lost records that no replica can set aside.
 *
 * After a crash of all replicas, the best log leads (recovery.c). That is no unclean election, unless there
 * is evidence of a loss: a replica knows of a high watermark beyond the end of that log. The topic is then
 * recorded, and `cairn doctor` fails until an operator confirms it. The same goes for an out-of-sync replica
 * that unclean.leader.election.enable elects in place of a blank one. A replica that still has lost records
 * reports them itself (replica/aside.h).
 *
 * STORED as RESOURCE_DIRECTORIES, with the name "unverified": a key is a topic id, and its value is "lost".
 * Release 1.2.0 reads the keys, and writes other values after any reboot. Those are no evidence.
 *
 * PURE. Nothing is recorded below CAIRN_NODE_CHECKS.
 */
#ifndef BROKER_CONTROLLER_LOST_RECORDS_H
#define BROKER_CONTROLLER_LOST_RECORDS_H

#include "broker/core/controller/controller.h"

void lost_records_add(struct controller *controller, const struct meta_partition *partition);
/* Iterates from `*at` = 0 over those topics that still exist. */
bool lost_records_next(const struct image *image, size_t *at, const struct topic **topic);
/* Forgets all that is recorded. false: `cairn doctor` had nothing of it to report. */
bool lost_records_confirm(struct controller *controller);

#endif
