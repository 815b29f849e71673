/*
 * spare_image.h - a standby controller of a large cluster keeps a second image, for the time that it leads.
 *
 * WHY. The active controller decides on a clone of the committed image. A clone shares its topics until they
 * change, and fencing one broker can change all of them. So the first fencing after a failover would copy all
 * partitions in one call. A standby makes that copy beforehand, a slice in each loop iteration, and applies
 * each committed record to both images.
 *
 * INVARIANTS (spare_image_check). A spare image has the same records as the committed one. The active
 * controller has none.
 */
#ifndef BROKER_QUORUM_SPARE_IMAGE_H
#define BROKER_QUORUM_SPARE_IMAGE_H

#include "broker/base/metadata/image.h"
#include "common/timers.h"

struct quorum;

struct spare_image {
    struct image *image; /* NULL: there is none. */
    size_t next_topic;   /* The position in image->topics at which the next slice begins. */
    struct timer timer;  /* It is set while there are topics left to copy. */
};

void spare_image_settle(struct quorum *quorum); /* Makes one if this node should have one. */
void spare_image_apply(struct quorum *quorum, const struct meta_record *record);
/* The image that a new controller clones, which is the committed one if there is no spare. */
const struct image *spare_image_or_committed(struct quorum *quorum);
/* Call it once a controller has cloned the image, and when a snapshot replaces the committed one. */
void spare_image_drop(struct quorum *quorum);
void spare_image_check(const struct quorum *quorum);

#endif
