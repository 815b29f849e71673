/*
 * assigned.h - the partitions that an image assigns to one broker.
 *
 * Finding them takes a pass over all partitions of the cluster, and changes nothing. So with a large image it
 * is done before the loop iteration in which the replicas take their state (whole_image.h): by the job that
 * decodes a snapshot, or in an earlier iteration of a start.
 *
 * The list points into the image. Its owner frees it before a record changes a topic or a partition.
 */
#ifndef BROKER_REPLICA_ASSIGNED_H
#define BROKER_REPLICA_ASSIGNED_H

#include "broker/core/replica/replicas.h"

struct replica_update {
    const struct meta_partition *state;
    struct partition *partition; /* NULL: the broker has no replica of it, or that has not been looked up. */
    uint32_t rank;
};

struct assigned {
    const struct image *image;
    VEC(struct replica_update) list; /* In the order of the image. */
    uint32_t ranks[RANKED_LEADERS];  /* What replicas->ranks is after all partitions of the image. */
};

struct assigned *assigned_list(const struct image *image, int32_t broker_id);
void assigned_free(struct assigned *assigned);            /* NULL is fine. */
bool assigned_survives(const struct meta_record *record); /* Does a list stay valid when this is applied? */

#endif
