/*
 * store_holds.h - objects in the remote store that this cluster has given up, and another may still need.
 *
 * controller/store_holds.h decides them. Each HOLD is one Config record of RESOURCE_STORE_HOLDS, with the
 * name HOLDS_NAME. Its key is one of these:
 *
 *     TOPIC_ID            the objects that the topic's deletion (RESOURCE_TIER_DELETED) names
 *     TOPIC_ID PARTITION  the remote segments that begin below an offset
 *
 * The records that they are decided by are of that resource too. PURE.
 */
#ifndef BROKER_METADATA_STORE_HOLDS_H
#define BROKER_METADATA_STORE_HOLDS_H

#include "broker/metadata/image.h"

#define HOLDS_NAME "holds"
#define PLACES_NAME "places"       /* The key is a broker's id. */
#define OWNERSHIPS_NAME "topics"   /* The key is a topic's id. */
#define CONFIRMED_NAME "confirmed" /* It is also the key. The text is the last confirmation's offset. */

enum { HOLD_OF_TOPIC = -1 }; /* In place of a partition. */
enum { HOLD_KEY_TEXT = UUID_TEXT + NUMBER_TEXT };

struct store_hold {       /* The text is these fields, with spaces between them. */
    int64_t owned_offset; /* The topic's, when the hold was made. */
    int64_t made_offset;  /* In the metadata log. 0: there is no hold. */
    int64_t end;          /* In the partition. */
    int32_t leader_epoch; /* The partition's. Objects of earlier ones after `end` are another cluster's. */
    struct str topic;     /* Its name at that time. It points into the text. */
};

const char *store_hold_key(struct uuid topic_id, int32_t index, char key[HOLD_KEY_TEXT]);
struct store_hold store_hold_parse(const char *text); /* NULL yields no hold. */
void store_hold_print(const struct store_hold *hold, struct buf *out);

const struct config_set *image_store_holds(const struct image *image); /* NULL: there are none. */
struct store_hold image_store_hold(const struct image *image, struct uuid topic_id, int32_t index);
bool image_holds_deletion(const struct image *image, struct uuid topic_id);
/* Does no broker delete anything in the store, as all are of this release and the level is too low? */
bool image_holds_all_objects(const struct image *image);

struct place_record { /* See controller/places.h. The text is the two numbers, with a space between them. */
    int64_t place;    /* 0: the broker has no record. */
    int64_t sole_offset;
};

struct ownership {        /* See controller/store_holds.h. The text is the same. */
    int64_t offset;       /* 0: the topic has no record. */
    int64_t retention_ms; /* INT64_MAX: nothing expires. */
};

struct place_record image_place(const struct image *image, int32_t broker_id);
struct ownership image_ownership(const struct image *image, struct uuid topic_id);
int64_t image_confirmed_offset(const struct image *image);
bool image_is_unconfirmed(const struct image *image, int64_t owned_offset, int64_t sole_offset);

/* May the original of this broker's disks have uploaded segments of the topic that its metadata lacks? */
bool image_holds_orphans(const struct image *image, struct uuid topic_id, int32_t broker_id);

#endif
