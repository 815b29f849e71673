/*
 * internal_topics.h - topics get the replicas that they were created without.
 *
 * WHY. Where its replication factor is not configured, an internal topic is created with one replica for each
 * registered broker, up to the default of 3, so that a small cluster works. If a broker was only late, the
 * offsets and transactions of the cluster would stay short of replicas for good. The same holds for any
 * other topic that was left to the default, and that the controller has marked: controller/default_factor.h.
 *
 * The leader of such a partition adds brokers by an ordinary reassignment. For an internal topic a process
 * does so only until it has seen the whole topic with that many replicas, so an operator can take some away,
 * for example to remove a broker. A factor that is configured is never adapted, as in Kafka. A step below the
 * factor is left out unless it exceeds min.insync.replicas.
 *
 * OWNER: struct registration. THREAD: the node's.
 */
#ifndef BROKER_LIFECYCLE_INTERNAL_TOPICS_H
#define BROKER_LIFECYCLE_INTERNAL_TOPICS_H

#include "broker/core/cluster/view.h"

enum { INTERNAL_TOPICS = 3, GROWING_TOPICS = INTERNAL_TOPICS + 1 }; /* The last is a managed _schemas. */

/* The names of the configs that an internal topic is created by. */
struct internal_topic {
    const char *name, *cleanup;
    const char *replicas, *partitions, *segment, *min_isr; /* The last NULL: that of all topics. */
};

const struct internal_topic *internal_topic_at(int index); /* 0 to INTERNAL_TOPICS - 1. */

struct internal_growth {
    struct runtime *runtime;
    struct cluster_view *view;
    struct quorum *quorum;
    struct timer timer;
    int32_t reached[GROWING_TOPICS]; /* Replicas that all partitions of each have been seen with. */
    bool is_calling;                 /* A request to the controller is in flight; the timer is not set. */
};

void internal_growth_start(
    struct internal_growth *growth); /* When the broker is unfenced. Only the first call counts. */

#endif
