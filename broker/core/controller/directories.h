/*
 * directories.h - the controller's decisions on log directories and blank replicas. metadata/directories.h
 * has the terms and the states. Below CAIRN_NODE_CHECKS nothing here has an effect.
 *
 * PURE.
 */
#ifndef BROKER_CONTROLLER_DIRECTORIES_H
#define BROKER_CONTROLLER_DIRECTORIES_H

#include "broker/base/metadata/directories.h"
#include "broker/core/controller/controller.h"

/* ---- directories.c: numbers and stamps ---- */

struct directory_change {                     /* What a registration changes. */
    uint16_t numbers[BROKER_DIRECTORIES_MAX]; /* Of the request's log_dirs. */
    bool is_known;                            /* The broker has had numbered directories before. */
    struct replica_directory before;          /* Those that it had last, if it lacks one of them. */
};

/* The level has been raised: numbers the directories of the registered brokers. */
void directories_begin(struct controller *controller);
/* Whether one was stamped under a registration that the metadata lacks. Then the metadata has gone back. */
bool directories_are_newer(const struct controller *controller,
                           const struct broker_registration_request *request);
/* Before the registration's record, and after the former process is fenced. */
struct directory_change directories_number(struct controller *controller,
                                           const struct broker_registration_request *request);
void directories_on_heartbeat(struct controller *controller, struct live_broker *live,
                              const struct broker_heartbeat_request *request, int64_t now_ms);
/* Writes the stamps that are only in memory to the metadata. */
void directories_record_stamps(struct controller *controller, int32_t broker_id);

/* ---- blank.c: replicas ---- */

/* After the registration's record: a replica whose directory the broker lacks becomes blank. */
void directories_review_replicas(struct controller *controller, int32_t broker_id,
                                 const struct directory_change *change);
/* Is this directory of an AssignReplicasToDirs request one for directories_assign()? */
bool directories_handle(const struct controller *controller, int32_t broker_id, struct uuid directory);
/* Changes `next`, which the caller settles. */
void directories_assign(struct controller *controller, struct meta_partition *next, int32_t broker_id,
                        struct uuid directory);
/* For controller_settle(): `next->directories` are in the order of `old->replicas`, and are brought in line.
 */
void directories_settle(const struct meta_partition *old, struct meta_partition *next);

#endif
