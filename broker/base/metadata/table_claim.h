/*
 * table_claim.h - the claim that ties the tables to one copy of the cluster.
 *
 * A copy of the cluster's disks has the same tables, and an idle table does not show who uses it. So while a
 * cluster has committed to a table of its own, it makes a new claim once a period: first in the metadata, and
 * then in the store. A copy cannot have the random nonce of a claim that was made after it. One that finds
 * such a claim gives up its tables as a restore does, and its next commit begins another GENERATION of
 * claims.
 *
 * A claim is renewed only after it was seen to be the newest in the store, which CONFIRMS it. A broker
 * commits and deletes only if a claim is confirmed that was made after its registration.
 *
 * The last claim of a cluster that has given up its tables is LOST. It has the nonce 0, and the metadata
 * keeps it until a broker has written it to the store.
 *
 * Each of the two is one Config record of RESOURCE_TABLE. PURE. table/claim.h runs the protocol.
 */
#ifndef BROKER_METADATA_TABLE_CLAIM_H
#define BROKER_METADATA_TABLE_CLAIM_H

#include "broker/base/metadata/image.h"

#define TABLE_CLAIM_NAME "claim" /* The name of both records, and the key of the current claim. */
#define TABLE_LOST_CLAIM_KEY "lost"

enum { TABLE_CLAIM_TEXT = 6 * 17, TABLE_CLAIM_PERIOD_MS_MIN = 1000, TABLE_CLAIM_PERIOD_MS_MAX = 10000 };

struct table_claim { /* All zero: there is none. */
    int64_t generation, number, nonce, period_ms;
    /* Offsets in the metadata log, as a broker's epoch is one: of this claim, and of the last confirmed one.
     */
    int64_t made_offset, confirmed_offset;
};

struct table_claim image_table_claim(const struct image *image);
struct table_claim image_lost_table_claim(const struct image *image);
const char *table_claim_print(const struct table_claim *claim, char text[TABLE_CLAIM_TEXT]);

/* The last part of its key in the store, which lacks the offsets. */
const char *table_claim_print_name(const struct table_claim *claim, char text[TABLE_CLAIM_TEXT]);
bool table_claim_parse_name(const char *text, struct table_claim *claim);

static inline bool is_table_claim_period(int64_t ms)
{
    return ms >= TABLE_CLAIM_PERIOD_MS_MIN && ms <= TABLE_CLAIM_PERIOD_MS_MAX;
}

#endif
