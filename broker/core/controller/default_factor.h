/*
 * default_factor.h - the replication factor of a topic that is created without one.
 *
 * That is default.replication.factor. Where nothing sets it, the topic gets a replica on each registered
 * broker, up to the default of 3. One that gets fewer is marked, and its leaders add replicas when more
 * brokers are there: see lifecycle/internal_topics.h. The mark ends when the topic has them all, or when an
 * operator chooses its factor or takes a replica away.
 *
 *   RESOURCE_GROWING_TOPIC   a topic's name; key GROWING_FACTOR: the factor that it grows to
 *
 * Marks need CAIRN_JOURNAL, and are dropped when the level is lowered.
 *
 * PURE.
 */
#ifndef BROKER_CONTROLLER_DEFAULT_FACTOR_H
#define BROKER_CONTROLLER_DEFAULT_FACTOR_H

#include "broker/core/controller/controller.h"

#define DEFAULT_FACTOR_CONFIG "default.replication.factor"
#define GROWING_FACTOR "replication.factor"

int32_t default_factor(const struct settings *settings);

/* The topic has just been created with default_factor(). */
void default_factor_mark(struct controller *controller, struct str topic);
void default_factor_unmark(struct controller *controller, struct str topic);
/* After reassignments of a topic's partitions. */
void default_factor_review(struct controller *controller, struct str topic);

int32_t image_growing_factor(const struct image *image, struct str topic); /* 0: it has no mark. */

#endif
