/*
 * tier_claim.h - the claim that ties a generation in the remote store to one copy of the metadata.
 *
 * WHY. A backup of the disks has the cluster's id and generation, and restarts raise its epochs and offsets
 * past the original's. What it cannot have is a random number that the original drew after the backup.
 *
 * THE RULE. Claims form a chain. The next one is committed to the metadata only after the present one was
 * seen in the store, and is written to the store only after its commit. So, whatever crashes, the newest
 * claim in the store is the metadata's or the one before. Any later one is another copy's, and a store with
 * neither is another store. Two copies that write at once list afterwards, so at least one sees the other.
 *
 * Claim 0 alone is written before its commit. It only says which store is the cluster's.
 *
 * A SEAL is the lower half of a claim's id: a checksum of the incarnation ids of all registered brokers. Each
 * process draws its incarnation id, and seals or compares only once its metadata has that. So two processes
 * with the same seal are each registered in the other's metadata, which is never so across a copy of the
 * disks.
 *
 * PURE. remote/fence.h runs the protocol.
 */
#ifndef BROKER_METADATA_TIER_CLAIM_H
#define BROKER_METADATA_TIER_CLAIM_H

#include "broker/base/metadata/tiers.h"
#include "common/vec.h"

enum { CLAIM_DIGITS = 4 * 17 - 1, CLAIM_TEXT = CLAIM_DIGITS + 1, CLAIM_PERIOD_MS_MAX = 10000 };

struct tier_claim {
    int64_t number;    /* -1: there is no claim. */
    int64_t period_ms; /* A running cluster makes the next claim after this time. */
    uint64_t id, previous_id;
};

#define CLAIM_NONE ((struct tier_claim){.number = -1})

typedef VEC(struct tier_claim) claim_list;

enum claim_match {
    CLAIM_ABSENT,  /* The store has no recent claim of this metadata. */
    CLAIM_PENDING, /* It has a recent one, but not the present one. */
    CLAIM_PRESENT,
    CLAIM_UNKNOWN, /* It has one that this metadata has not made, or not yet. */
};

struct claim_span { /* The metadata's claim when a listing began, and when it ended. */
    struct tier_claim first, last;
};

const char *claim_print(const struct tier_claim *claim, char text[CLAIM_TEXT]);
bool claim_parse(struct str text, struct tier_claim *claim);
bool claim_eq(const struct tier_claim *a, const struct tier_claim *b);
bool claim_follows(const struct tier_claim *next, const struct tier_claim *claim);
/* Sets *found to the newest listed claim that gives the result, or to CLAIM_NONE. */
enum claim_match claims_match(const claim_list *listed, const struct claim_span *own,
                              struct tier_claim *found);

/* Returns 0, which is no seal, unless the image has this registration of the broker. */
uint32_t claim_seal_of(const struct image *image, int32_t broker_id, int64_t broker_epoch);
void claim_set_seal(struct tier_claim *claim, uint32_t seal);
/* Does the list have unknown claims, each of which is later than `own` and has this seal? */
bool claims_show_lag(const claim_list *listed, const struct tier_claim *own, uint32_t seal);

/* Its key in RESOURCE_TIER_CLUSTER. That has the generation, as an earlier release's restore keeps the key.
 */
const char *claim_config_key(const struct image *image, char key[CLAIM_TEXT]);
struct tier_claim image_tier_claim(const struct image *image);

#endif
