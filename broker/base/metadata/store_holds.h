/*
 * store_holds.h - objects that stay in a store for a while, because this cluster may be a copy of its disks.
 *
 * policies/store_holds.h has the rule. A HOLD says what a partition, a topic or a table had in the store at
 * each recent move. It is one Config record of RESOURCE_STORE_HOLDS with the name HOLDS_NAME:
 *
 *     key    ID [PARTITION]
 *     text   1 1 END LEADER_EPOCH until UNTIL_MS NUMBER NUMBER [UNTIL_MS NUMBER NUMBER]...
 *
 * Release 1.2.0 keeps the same objects by the first four numbers. Its own holds have a topic's name after
 * them, and are read as one state without an end.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_STORE_HOLDS_H
#define BROKER_METADATA_STORE_HOLDS_H

#include "broker/base/metadata/image.h"

#define HOLDS_NAME "holds"
#define HOLD_DELAY "remote.move.delete.delay.ms"

enum { HOLD_OF_WHOLE = -1 }; /* In place of a partition, for a topic or a table. */
enum { HOLD_KEY_TEXT = UUID_TEXT + NUMBER_TEXT, HELD_STATES_MAX = 9 };

struct held_state {   /* What there was at one move. */
    int64_t until_ms; /* Since 1970. */
    union {
        int64_t numbers[2];
        struct {
            int64_t first_base, end; /* Of its remote segments. */
        } partition;
        struct {
            int64_t deleted_epoch; /* Its objects of earlier leader epochs had been given up already. */
            int64_t moved_ms;      /* By replicas_cut_time(). */
        } topic;
        struct {
            int64_t sequence, nonce; /* Of its last commit. */
        } table;
    };
};

struct store_hold {
    int32_t leader_epoch; /* The partition's, at the last move. Objects of later ones are not held. */
    size_t count;         /* 0: nothing is held. */
    struct held_state states[HELD_STATES_MAX]; /* The oldest is first, and says what may be deleted. */
};

const char *store_hold_key(struct uuid id, int32_t index, char key[HOLD_KEY_TEXT]);
struct store_hold store_hold_parse(const char *text); /* NULL yields no hold. */
void store_hold_print(const struct store_hold *hold, struct buf *out);

const struct config_set *image_store_holds(const struct image *image); /* NULL: there are none. */
struct store_hold image_store_hold(const struct image *image, struct uuid id, int32_t index);
/* Does the topic's deletion (RESOURCE_TIER_DELETED) name objects that are held? */
bool image_holds_deletion(const struct image *image, struct uuid topic_id);
/* The oldest move that an uploaded topic has a hold for; 0: there is none, or its time is not known. */
int64_t image_oldest_move_ms(const struct image *image);

#endif
