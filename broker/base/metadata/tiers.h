/*
 * tiers.h - what the metadata says of tiered storage.
 *
 * It is kept in Config records of resource types that no request can name, from cairn.version 2 on:
 *
 *     RESOURCE_TIER          name: a topic; key: a partition; value: its struct tier_state
 *     RESOURCE_TIER_CLUSTER  no name; the TIER_KEY_* below, and the claim (tier_claim.h)
 *     RESOURCE_TIER_DELETED  no name; key: a topic id; value: "EPOCH MS PARTITIONS". The objects of
 *                            earlier leader epochs are to be deleted, of the partitions that the topic had
 *                            at that time. One that is added later begins with epoch 0.
 *
 * A GENERATION is a random part of every key that a cluster writes. So two clusters with the same id, such as
 * one and its restored copy, never touch each other's objects.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_TIERS_H
#define BROKER_METADATA_TIERS_H

#include "broker/base/metadata/image.h"
#include "common/tier_state.h"

#define TIER_KEY_GENERATION "generation" /* 16 hex digits. */
#define TIER_KEY_INHERITED "inherited"   /* The generations that a restore took segments from, by commas. */
/* The backup's time at the restore that began the generation. */
#define TIER_KEY_RESTORED "restored.ms"
#define TIER_KEY_FIRST "first" /* The generation that the nodes began with, if they have taken another. */
/* With the id of a log directory of a cluster that this one was restored from. The value is its broker. */
#define TIER_KEY_SOURCE_DIRECTORY "source.directory."

enum { CAIRN_TIERS = 2 }; /* The level of cairn.version that has tiered storage. */
enum { TIER_GENERATIONS_MAX = 32, TIER_INDEX_KEY = 12 };

struct tier_generations {
    uint64_t ids[TIER_GENERATIONS_MAX]; /* The first is the cluster's own. */
    int count;                          /* 0: no topic has been tiered yet. */
};

bool image_is_tiered(const struct image *image, struct str topic);
struct tier_generations image_tier_generations(const struct image *image);
/* Appends the value of TIER_KEY_INHERITED for the next generation, with a NUL. */
void tier_generations_print(const struct tier_generations *generations, struct buf *out);
struct str tier_index_key(int32_t index, char key[TIER_INDEX_KEY]);
struct tier_state image_tier_state(const struct image *image, struct str topic, int32_t index); /* Or zero. */

extern const struct fields tier_state_fields;
void tier_state_print(const struct tier_state *state, struct buf *out);
bool tier_state_parse(struct str text, struct tier_state *state); /* false: it is none. */

#endif
